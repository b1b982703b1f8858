"""Makes the table of AWS's services from botocore's models: names, protocols, hosts.

`python tests/scenarios/support/service_table.py` writes src/base/aws/client/services.json.
src/base/aws/client/services.rs says what the table means.
"""

import functools
import itertools
import json
import pathlib
import re

import botocore
import botocore.endpoint_provider
import botocore.exceptions
import botocore.loaders

TABLE = pathlib.Path(__file__).parents[3] / "src/base/aws/client/services.json"
#: Services whose models name only the JSON protocol, and which API Gateway calls by query. The
#: value says whether JSON is spoken as well.
BY_QUERY = {"sqs": False, "ssm": True}
#: The host of a service that has no rule, by the options that were chosen.
USUAL = {
    "": "{name}.{region}.{suffix}",
    "fips": "{name}-fips.{region}.{suffix}",
    "dualstack": "{name}.{region}.{dualstack}",
    "fips+dualstack": "{name}-fips.{region}.{dualstack}",
}
#: A region that no service's rules make an exception of.
HOME = "eu-west-1"
#: What has no model of its own: hosts of one account or resource, and names that are in use.
MORE = {
    "*.iot": {"signing": "iotdata", "settings": ["IOT_DATA_PLANE"]},
    "*.jobs.iot": {"signing": "iot-jobs-data", "settings": ["IOT_JOBS_DATA_PLANE"]},
    "*.s3-outposts": {"settings": ["S3"], "s3": True},
    "appsync-api": {"signing": "appsync", "settings": ["APPSYNC"]},
    "s3-accesspoint": {"signing": "s3", "settings": ["S3"], "s3": True},
    "s3-object-lambda": {"settings": ["S3"], "s3": True},
    "ses": {"as": "email"},
}


class Files(botocore.loaders.JSONFileLoader):
    """Reads models without their shapes, which would take most of the time and the memory."""

    def _load_file(self, full_path, open_method):
        if not pathlib.Path(full_path).is_file():
            return None
        with open_method(full_path, "rb") as file:
            content = json.load(file)
        content.pop("shapes", None)
        return content


class Library(botocore.endpoint_provider.RuleSetStandardLibrary):
    """The functions of endpoint rules. All services call these two with the same few arguments."""

    def __init__(self, partitions):
        super().__init__(partitions)
        self.aws_partition = functools.cache(self.aws_partition)
        self.convert_func_name = functools.cache(self.convert_func_name)


class Models:
    """What botocore knows."""

    def __init__(self):
        self.loader = botocore.loaders.Loader(file_loader=Files())
        self.partitions = self.loader.load_data("partitions")
        self.library = Library(self.partitions)
        self.names = self.loader.list_available_services("service-2")

    def service(self, name):
        return self.loader.load_service_model(name, "service-2")

    def resolve(self, name):
        """Where a service is, as a function of region and options: the host, and the name and the
        region in the scope of signatures. None where there is no such endpoint."""
        rules = self.loader.load_service_model(name, "endpoint-rule-set-1")
        provider = botocore.endpoint_provider.EndpointProvider(rules, self.partitions)
        provider.ruleset.rule_lib = self.library
        known = rules["parameters"]
        constant = {name: value["default"] for name, value in known.items() if "default" in value}

        def endpoint(region, options):
            chosen = {
                "Region": region,
                "UseFIPS": "fips" in options,
                "UseDualStack": "dualstack" in options,
            }
            chosen = {name: value for name, value in chosen.items() if name in known}
            try:
                found = provider.resolve_endpoint(**{**constant, **chosen})
            except botocore.exceptions.BotoCoreError:
                return None
            scheme = (found.properties.get("authSchemes") or [{}])[0]
            host = found.url.removeprefix("https://").split("/")[0]
            return host, scheme.get("signingName"), scheme.get("signingRegion") or region

        return endpoint


def partitions(models):
    """The partitions with their regions; what their regions begin with tells them apart."""
    for partition in models.partitions["partitions"]:
        said = partition["outputs"]
        start = re.match("[a-z-]*", partition["regionRegex"].replace("\\-", "-").lstrip("^"))[0]
        row = {
            "id": partition["id"],
            "regions": start,
            "suffix": said["dnsSuffix"],
            "dualstack": said["dualStackDnsSuffix"],
            "global": said["implicitGlobalRegion"],
        }
        yield row, [region for region in partition["regions"] if not region.endswith("-global")]


def templates(host, signing, region, partition):
    """All ways to write an endpoint with placeholders."""
    for suffix in ("dualstack", "suffix"):
        if host.endswith("." + partition[suffix]):
            host = host.removesuffix(partition[suffix]) + "{" + suffix + "}"
            break
    ways = [{}, {region: "{region}"}, {partition["global"]: "{global}"}]
    written = lambda text, way: ".".join(way.get(label, label) for label in text.split("."))
    for one, other in itertools.product(ways, ways):
        yield written(host, one), written(signing, other)


def rules(name, option, found):
    """The fewest rules that say the same as `found`, which has each partition with the endpoints in
    its regions. A rule is for a region, for a partition, or for all."""
    usual = (USUAL[option].replace("{name}", name), "{region}")

    def missed(way, partition, regions):
        host, signing = (text.format(**partition, region="@") for text in way)
        said = lambda region: (host.replace("@", region), signing.replace("@", region))
        return [region for region, known in regions.items() if said(region) != known]

    if not any(missed(usual, *one) for one in found):
        return []
    ways = {
        way
        for partition, regions in found
        for region, known in regions.items()
        for way in templates(*known, region, partition)
    }
    ways = [usual, *sorted(ways - {usual})]
    lacks = {way: [missed(way, *one) for one in found] for way in ways}
    general = min(ways, key=lambda way: sum(map(bool, lacks[way])) + (way != usual))
    written = [] if general == usual else [("*", general)]
    for at, (partition, regions) in enumerate(found):
        best = min([general, *ways], key=lambda way: len(lacks[way][at]))
        if best != general:
            written.append((partition["id"], best))
        written += [(region, regions[region]) for region in lacks[best][at]]
    return [
        [place, option, host] if signing in ("{region}", place) else [place, option, host, signing]
        for place, (host, signing) in written
    ]


def protocol(metadata, operations):
    """How operations are named in calls: `query` has the version, `json` the prefix of the target
    and the version of the content type."""
    name, row = metadata["endpointPrefix"], {}
    spoken = {metadata["protocol"], *metadata.get("protocols", [])}
    if spoken & {"query", "ec2"} or name in BY_QUERY:
        row["query"] = metadata["apiVersion"]
    if "json" in spoken and BY_QUERY.get(name, "query" not in row):
        row["json"] = [metadata["targetPrefix"], metadata["jsonVersion"]]
    prefixes = {
        name: operation["endpoint"]["hostPrefix"]
        for name, operation in operations.items()
        if "hostPrefix" in operation.get("endpoint", {})
    }
    if row and prefixes:
        row["prefixes"] = prefixes
    return row


def described(models, name, places):
    """One of botocore's services: its name, how its host's name begins, its version, its row."""
    model, resolve = models.service(name), models.resolve(name)
    metadata = model["metadata"]
    called = metadata["endpointPrefix"]
    row = {"settings": [re.sub("[ -]", "_", metadata["serviceId"]).upper()]}
    host, signing, _ = resolve(HOME, "") or (called, None, None)
    signing = signing or metadata.get("signingName", called)
    if signing != called:
        row["signing"] = signing
    row |= protocol(metadata, model["operations"])
    if metadata["signatureVersion"].startswith("s3"):
        row["s3"] = True
    hosts = []
    for option in USUAL:
        found = [
            (
                partition,
                {region: (at[0], at[2]) for region in regions if (at := resolve(region, option))},
            )
            for partition, regions in places
        ]
        hosts += rules(called, option, found)
    if hosts:
        row["hosts"] = hosts
    stem, regional, _ = host.partition(f".{HOME}.")
    return called, stem if regional else called, metadata["apiVersion"], row


def table(models):
    """The whole table."""
    places = list(partitions(models))
    services, names = {}, {}
    for service in models.names:
        called, stem, version, row = described(models, service, places)
        # Several services may have one name: the one whose actions can be called comes first.
        rank = ("query" in row or "json" in row, service == called, version)
        services.setdefault(called, []).append((rank, service, row))
        names[stem] = {"as": called}
    rows = {}
    for called, several in services.items():
        several.sort(reverse=True, key=lambda one: one[0])
        rows[called] = several[0][2]
        rows[called]["settings"] = [row["settings"][0] for _, _, row in several]
    rows = {**names, **rows, **MORE}
    return {
        "source": f"the models of botocore {botocore.__version__}, by service_table.py",
        "partitions": [partition for partition, _ in places],
        "services": dict(sorted(rows.items())),
    }


def text(models):
    """The table as it is in the file: a service is a line."""
    known = table(models)
    services = known.pop("services")
    line = lambda name, row: f"{json.dumps(name)}: {json.dumps(row)}"
    partitions = ",\n".join(map(json.dumps, known["partitions"]))
    rows = ",\n".join(line(*pair) for pair in services.items())
    return (
        f'{{"source": {json.dumps(known["source"])},\n"partitions": [\n{partitions}\n],\n'
        f'"services": {{\n{rows}\n}}}}\n'
    )


if __name__ == "__main__":
    TABLE.write_text(text(Models()))
