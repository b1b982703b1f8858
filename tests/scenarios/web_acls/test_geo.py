"""Geo matches, and the file that they read."""

import gzip
import json
import time
from unittest import mock

import pytest
from botocore.exceptions import ClientError
from mmdb_writer import MMDBWriter
from netaddr import IPSet

from acl_rules import (
    AS_IS,
    BLOCK,
    COUNT,
    counted,
    doctor,
    listed,
    managed,
    protect,
    protected_api,
    samples,
    update,
)
from conftest import Node, build, eventually, fetch, nodes
from manual import block, free_ports, quickstart, replaced, run
from migrations import migrate, pair

OREGON = {"country": {"iso_code": "US"}, "subdivisions": [{"iso_code": "OR"}]}
NETWORKS = {
    "127.0.0.0/8": OREGON,
    "192.0.2.0/25": OREGON,
    "192.0.2.128/25": {"registered_country": {"iso_code": "US"}},
    "198.51.100.0/24": {"country": "DE"},
    "2001:db8::/32": {"country_code": "DE"},
}
FORWARDED = {"ForwardedIPConfig": {"HeaderName": "origin-ip", "FallbackBehavior": "MATCH"}}


def write(path, networks, days_old=0):
    writer = MMDBWriter(ip_version=6, ipv4_compatible=True)
    for network, record in networks.items():
        writer.insert_network(IPSet([network]), record)
    with mock.patch("mmdb_writer.time") as clock:
        clock.time.return_value = time.time() - days_old * 86_400
        writer.to_db_file(str(path))
    return path


@pytest.fixture
def file(tmp_path):
    return write(tmp_path / "geo.mmdb", NETWORKS)


def using(file):
    return {"TURNPIKE_GEO_DATABASE": str(file)}


@pytest.fixture
def node(tmp_path, file):
    with nodes(tmp_path, 1, lambda _: {"environment": using(file)}) as (started,):
        yield started


def geo(*codes, **more):
    return {"GeoMatchStatement": {"CountryCodes": codes, **more}}


def label(key):
    return {"LabelMatchStatement": {"Scope": "LABEL", "Key": key}}


def test_countries_match_and_every_request_gets_labels(node, backend):
    keys = [{"LabelNamespace": {"Namespace": "awswaf:forwardedip:geo:country:"}}]
    rate = {"Limit": 10, "AggregateKeyType": "CUSTOM_KEYS", "CustomKeys": keys}
    rules = {
        "early": (label("awswaf:clientip:geo:country:US"), BLOCK),
        "own": (geo("AQ"), COUNT),
        "germany": (geo("DE", **FORWARDED), BLOCK),
        "oregon": (label("forwardedip:geo:region:US-OR"), BLOCK),
        "unknown": (label("awswaf:forwardedip:geo:country:XX"), BLOCK),
        "rate": ({"RateBasedStatement": rate}, BLOCK),
    }
    api, acl = protected_api([node], backend, rules)
    status = lambda address: api.ask("GET /", headers={"origin-ip": address}).status
    for address in "2001:db8::1", "::ffff:198.51.100.1", "oops", "192.0.2.1, ::1", "203.0.113.1":
        assert status(address) == 403, address
    assert [status(f"192.0.2.{200 + n}") for n in range(11)] == [200] * 10 + [403]
    assert api.ask("GET /").status == 200 and len(samples(node, acl, "germany")) == 3
    [sample] = samples(node, acl, "rate")
    assert sample["Request"]["Country"] == "US"
    assert [it["Name"].removeprefix("awswaf:") for it in sample["Labels"]] == [
        "clientip:geo:country:US",
        "clientip:geo:region:US-OR",
        "forwardedip:geo:country:US",
        "forwardedip:geo:region:US-XX",
    ]


def test_the_file_is_replaced_without_a_restart_unless_it_is_unusable(node, file, backend):
    api, _ = protected_api([node], backend, {"germany": (geo("DE"), BLOCK)})
    assert api.ask("GET /").status == 200
    write(file.with_name("new"), {"127.0.0.0/8": {"country": "DE"}}, days_old=60).rename(file)
    eventually(lambda: api.ask("GET /").status == 403)
    assert "warning geo database of node 1: the database is 60 days old" in doctor(node)
    file.unlink()
    eventually(lambda: "the previous one stays in use" in node.tail())
    assert "error geo database of node 1: the file is unusable" in str(doctor(node))
    assert api.ask("GET /").status == 403


def test_a_node_does_not_start_with_an_unusable_file(tmp_path, file):
    whole = file.read_bytes()
    for content, message in [
        (gzip.compress(whole), "extract the .mmdb file"),
        (whole[: len(whole) // 2], "expected a complete .mmdb file"),
        (write(file, {"192.0.2.0/24": {"asn": 1}}).read_bytes(), "no country codes"),
    ]:
        file.write_bytes(content)
        node = Node(tmp_path, 1, environment=using(file)).start()
        assert node.process.wait(60) != 0 and message in node.tail()


def test_every_node_needs_the_file_and_adding_it_blocks_nothing(tmp_path, file, backend):
    settings = [{"TURNPIKE_WEB_ACL_UNSUPPORTED": "store"}, using(file)]
    rules = {"home": (geo("US"), BLOCK)}

    def restart(node, *arguments):
        node.stop()
        node.start(*arguments).wait_ready()

    with nodes(tmp_path, 2, lambda n: {"environment": settings[n - 1]}) as both:
        with pytest.raises(ClientError, match=r"Node 1 has no geo database.*--geo-database"):
            protect(both[1], "", rules)
        api, acl = protected_api(both, backend, rules)
        statuses = lambda: {api.ask("GET /").status for _ in both}
        restart(both[0], "--geo-database", str(file))
        assert statuses() == {200}
        eventually(lambda: counted(both[0], acl) == {("home", "$default", True): 2})
        update(both[0], acl, rules)
        assert statuses() == {403}
        restart(both[0])
        assert "error geo database of node 1: the file is missing" in str(doctor(both[0]))


def test_geo_matches_and_managed_groups_migrate(tmp_path, file, backend):
    with pair(tmp_path, using(file), using(file)) as (source, target):
        api, _ = build(source.client(), backend)
        source.client().create_deployment(restApiId=api, stageName="prod")
        rules = {"sql": (managed("SQLi", ScopeDownStatement=geo("US")), AS_IS)}
        protect(source, f"/restapis/{api}/stages/prod", rules)
        for arguments in ["--dry-run"], []:
            assert migrate(source.admin, target, *arguments).findings("Turnpike's own patterns")
        url = target.url(api, "prod", "/pets?a=b")
        assert [fetch(url + it).status for it in ("", "'--")] == [200, 403]
        assert migrate(source.admin, target).writes == 0


def test_a_quickstart_has_geo_matches_and_can_store_unsupported_rules(tmp_path, file, backend):
    rules = listed({"bots": (managed("BotControl"), AS_IS), "home": (geo("US"), BLOCK)})
    closing = block("closed_stage").replace(
        "'Block={}'", f"'Allow={{}}' --rules '{json.dumps(rules)}'"
    )
    ports, flags = free_ports(), ["--geo-database", file, "--web-acl-unsupported", "store"]
    script = replaced(block("protect_api") + closing, ports | {"7002": backend.split(":")[1]})
    with quickstart(tmp_path, ports, arguments=flags):
        assert "GeoMatch" in script and run(script, tmp_path).endswith('{"message":"Forbidden"}')
