"""Generated APIs and requests run on the previous release, and then on today's binary.

Every difference in what callers and backends see must be listed in tests/previous/traffic.toml.
"""

import collections
import gzip
import json
import os
import pathlib
import re
import tomllib
from collections.abc import Iterator

from conftest import BINARY, Node, lambda_environment, nodes
from generated_apis import Deployer, GeneratedApi, Request, key_of
from origins import Origin, host, joined, running_origin, send
from releases import PREVIOUS, PREVIOUS_VERSION, needs_previous
from signatures import sign

ROOT = pathlib.Path(__file__).resolve().parents[3]
LISTED = tomllib.loads((ROOT / "tests/previous/traffic.toml").read_text()).get("difference", [])
SEEDS, LONG_SEEDS, BATCH = 28, 420, 70
#: Values that differ between two runs of one binary. Only their presence is compared.
VARYING = re.compile(
    r".*\.(age|date|x-amz-date|x-amzn-trace-id|x-amz-apigw-id|\S*requestid|resourceid|apikeyid"
    r"|connection|deploymentid|(request)?time(epoch)?|integrationlatency)",
    re.IGNORECASE,
)
#: If one of these fields differs, the other differences of the request follow from it.
DECISIVE = ["status", "calls", "headers.content-encoding"]


def flattened(value: object, name: str = "") -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for key, member in value.items():
            yield from flattened(member, f"{name}.{key}".lstrip("."))
    else:
        yield name, "present" if VARYING.fullmatch(name) else str(value)


def observe(node: Node, origins: list[Origin], api: str, request: Request) -> dict[str, str]:
    """What the caller and the backends see of one request."""
    headers = {name: it.replace("$key", key_of(api)) for name, it in request.headers.items()}
    if request.credential == "iam":
        url = f"http://{host(api)}{request.target}"
        headers |= sign(url, method=request.verb, body=request.body)[1]
    response = send(node, api, f"{request.verb} {request.target}", headers, request.body)
    calls = [it | {"number": number} for number, origin in enumerate(origins) for it in origin.seen]
    for origin in origins:
        origin.seen.clear()
    body, fields = response.body, joined(response.headers)
    if body.startswith(b"\x1f\x8b"):
        # The compressed bytes depend on the library's version.
        body, fields["content-length"] = b"gzip of " + gzip.decompress(body), "present"
    seen = {"status": response.status, "headers": fields, "body": body, "calls": len(calls)}
    seen["backend"] = calls[0] if calls else {}
    return {
        name: re.sub("AWS4-HMAC.*", "signature", it.replace(api, "API"))
        for name, it in flattened(seen)
    }


def differences(old: dict[str, str], new: dict[str, str]) -> list[dict[str, str]]:
    fields = sorted(name for name in old | new if old.get(name) != new.get(name))
    fields = [name for name in DECISIVE if name in fields][:1] or fields
    return [
        {"field": it, "old": old.get(it, "absent"), "new": new.get(it, "absent")} for it in fields
    ]


def circumstances(api: GeneratedApi, request: Request, seen: dict[str, str]) -> dict[str, str]:
    """The facts that an entry of the list can require."""
    called = re.match(r"\w+ \d+(/(?!2015-03-31)[^?]*)", seen.get("backend.target", ""))
    is_exposed = bool(called) and api.exposes(request, int(seen["backend.number"]), called[1])
    settings = ("seed", "kind", "cache", "compression", "cors", "rule", "grant", "denial")
    return {name: str(getattr(api, name)) for name in settings} | {
        "routes": ", ".join(map(str, api.routes)),
        "request": f"{request.verb} {request.target.partition('?')[0]}",
        "headers": str({name: it for name, it in request.headers.items() if name != "X-Reply"}),
        "earlier": str(request.earlier),
        "reply": request.headers["X-Reply"],
        "status": seen["status"],
        "exposed": str(is_exposed),
        # Only integrations without a proxy drop the backend's tag.
        "mapped": str("headers.etag" not in seen),
        "vary": seen.get("headers.vary", "absent"),
        "called": seen.get("backend.target", "nothing"),
    }


def covers(entry: dict[str, str], difference: dict[str, str]) -> bool:
    return all(re.fullmatch(entry[name], difference[name]) for name in entry if name != "changelog")


def compare(directory: pathlib.Path, apis: list[GeneratedApi]) -> Iterator[dict[str, str]]:
    with running_origin() as first, running_origin() as second:
        place = {"binary": PREVIOUS, "environment": lambda_environment(first)}
        with nodes(directory, 1, lambda _: place) as [node]:

            def run(api: GeneratedApi, made: str) -> list[dict[str, str]]:
                return [observe(node, [first, second], made, it) for it in api.requests]

            stored = list(map(Deployer(node, [first.url, second.url]).deploy, apis))
            before = list(map(run, apis, stored))
            statuses = collections.Counter(it["status"] for seen in before for it in seen)
            assert statuses["200"] > statuses.total() / 3, f"too few requests succeed: {statuses}"
            node.stop()
            node.binary = BINARY
            node.start().wait_ready()
            deployer = Deployer(node, [first.url, second.url])
            for api, upgraded, expected in zip(apis, stored, before, strict=True):
                for age, made in [("upgraded", upgraded), ("new", deployer.deploy(api))]:
                    for request, old, new in zip(
                        api.requests, expected, run(api, made), strict=True
                    ):
                        for difference in differences(old, new):
                            yield difference | {"api": age} | circumstances(api, request, new)


@needs_previous
def test_every_difference_from_the_previous_release_is_listed(tmp_path, pytestconfig):
    count = LONG_SEEDS if pytestconfig.getoption("--long") else SEEDS
    count = int(os.environ.get("TURNPIKE_DIFFERENTIAL_SEEDS", count))
    found = []
    # Each batch gets a new cluster, because a cluster can have only 100 web ACLs.
    for first in range(0, count, BATCH):
        (directory := tmp_path / str(first)).mkdir()
        found += compare(directory, [GeneratedApi(it) for it in range(count)[first:][:BATCH]])
    unlisted = [it for it in found if not any(covers(entry, it) for entry in LISTED)]
    report = tmp_path / "unlisted.json"
    report.write_text(json.dumps(unlisted, indent=1))
    examples = list({(it["field"], it["status"]): it for it in unlisted}.values())[:5]
    assert not examples, (
        f"{report} has {len(unlisted)} differences:\n{json.dumps(examples, indent=1)}"
    )
    if count >= LONG_SEEDS:
        unused = [entry for entry in LISTED if not any(covers(entry, it) for it in found)]
        assert not unused, f"remove the entries that match no difference: {unused}"
    assert found or not LISTED, "the comparison has missed all listed differences"


def test_every_listed_difference_is_narrow_and_quotes_the_changelog():
    unreleased = (ROOT / "docs/changelog.md").read_text().partition(f"\n## {PREVIOUS_VERSION}")[0]
    text = " ".join(unreleased.replace("**", "").split())
    for entry in LISTED:
        assert entry.keys() > {"changelog", "field", "old", "new"}, entry
        assert entry["changelog"] in text, entry
