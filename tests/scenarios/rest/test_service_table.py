"""The table by which AWS's services are called, compared with botocore for each service."""

import json

import pytest
from botocore.configprovider import ConfiguredEndpointProvider

from service_table import HOME, TABLE, USUAL, Models, partitions, text

# An ARN names a service by its endpoint prefix, so services that share a prefix share a row. These
# endpoints differ from those of the service that has the prefix as its name.
NOT_IN_THE_TABLE = {("connectscheduling", "aws-us-gov", "fips")}


@pytest.fixture(scope="module")
def models():
    return Models()


def test_the_table_is_up_to_date(models):
    written = TABLE.read_text() == text(models)
    assert written, "`python tests/scenarios/support/service_table.py` writes the table anew"


def test_services_are_where_botocore_finds_them(models):
    table = json.loads(TABLE.read_text())

    def endpoint(name, partition, region, option):
        """Host, name and region of the signature, by the table's rules."""
        row = table["services"][name]
        rules = {place: more for place, known, *more in row.get("hosts", []) if known == option}
        places = (place for place in (region, partition["id"], "*") if place in rules)
        host, signing = [*rules.get(next(places, None), [USUAL[option]]), "{region}"][:2]
        values = {**partition, "name": name, "region": region}
        return host.format(**values), row.get("signing", name), signing.format(**values)

    wrong = []
    for service in models.names:
        metadata, resolve = models.service(service)["metadata"], models.resolve(service)
        name = metadata["endpointPrefix"]
        # Where an endpoint names no service for signatures, it is the one of the others.
        usual = (resolve(HOME, "") or ("", None))[1] or metadata.get("signingName", name)
        setting = ConfiguredEndpointProvider({}, {}, service, {})._get_service_env_var_name()
        if setting.removeprefix("AWS_ENDPOINT_URL_") not in table["services"][name]["settings"]:
            wrong.append((service, setting))
        for partition, regions in partitions(models):
            for region in {regions[0], regions[-1]}:
                for option in USUAL:
                    if (service, partition["id"], option) in NOT_IN_THE_TABLE:
                        continue
                    known = resolve(region, option)
                    found = endpoint(name, partition, region, option)
                    if known and found != (known[0], known[1] or usual, known[2]):
                        wrong.append((service, region, option, found, known))
    assert not wrong, "\n".join(map(repr, wrong))
