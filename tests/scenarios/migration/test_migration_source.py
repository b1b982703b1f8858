"""`turnpike migrate` as a client: its calls, faults, interruptions, secrets and permissions."""

import contextlib
import datetime
import functools
import json
import pathlib
import re
import signal
import subprocess

import pytest

from conftest import SECRET, eventually, nodes, refused
from identities import ACCOUNT, statement, user
from migrations import SOURCE_ACCOUNT, TIMEOUT, invocation, migrate
from plans import ask, keyed_api, make_key, make_plan
from source_accounts import (
    CERTIFICATE,
    differences,
    fill,
    fill_rest,
    fill_version_2,
    read_everything,
    read_operations,
)
from source_relay import FAULTS, UNKNOWN_MEMBER, Interrupter, Relay
from stored_files import contents

POLICY = pathlib.Path(__file__).resolve().parents[3] / "docs/policies/migration-source.json"
FUNCTIONS = {"TURNPIKE_FUNCTIONS": "on"}
SERVICES = ("apigateway", "apigatewayv2")
# The relay's quotas at this speed are to `--rate 1000` as AWS's are to the default rate.
SPEED = 250
# Sentences of the report, with patterns for the operations and members that they apply to.
REPORTED = {
    "Stages and documentation versions get new creation times": "(Stage|Documentation).* createdDate$",
    "all resources get new modification times": " (lastUpdated|CertificateUpload)Date$",
    "Web ACLs and certificates have other IDs": "(webAcl|Certificate)Arn$",
    "execute-api host names": " (servers 0 url|ApiEndpoint)$",
    "domain names have other DNS targets": " (regional|ApiGateway)DomainName$",
}
# The read operations for which the account has no resource, because those do not move.
UNREAD = {
    *("GetClientCertificate", "GetVpcLink", "GetSdk", "GetSdkType", "GetRoutingRule"),
    *("GetPortal", "GetPortalProduct", "GetProductPage", "GetProductRestEndpointPage"),
    *("GetPortalProductSharingPolicy", "ListProductPages", "ListProductRestEndpointPages"),
}


@contextlib.contextmanager
def empty_source(directory):
    place = lambda _: {"environment": FUNCTIONS | {"TURNPIKE_ACCOUNT": SOURCE_ACCOUNT}}
    with nodes(directory, 1, place) as (node,):
        yield node


@pytest.fixture(scope="module")
def source(tmp_path_factory, backend):
    """A node with a complete account. `values` has the values of its keys."""
    with empty_source(tmp_path_factory.mktemp("source")) as node:
        node.values = fill(node, backend)
        yield node


@contextlib.contextmanager
def prepared_target(directory, **environment):
    """A node that runs functions, and has a certificate for the source's domain name."""
    with nodes(directory, 1, lambda _: {"environment": FUNCTIONS | environment}) as (node,):
        CERTIFICATE.import_to(node.client("acm"))
        yield node


@pytest.fixture
def target(tmp_path):
    with prepared_target(tmp_path) as node:
        yield node


@pytest.fixture(scope="module")
def moved(source, tmp_path_factory):
    """The target, the result, the relay and the directory of a run with every kind of fault.

    The source's user has exactly the published policy.
    """
    directory = tmp_path_factory.mktemp("moved")
    faults = {7 + 23 * number: fault for number, fault in enumerate(FAULTS)}
    statements = json.loads(POLICY.read_text())["Statement"]
    with (
        prepared_target(directory, TMPDIR=str(directory), RUST_LOG="debug") as target,
        user(source.client("iam"), "reader", *statements) as reader,
    ):
        with Relay(source.admin, SPEED, page_size=2, faults=faults) as relay:
            keys = {"key": reader["key"], "secret": reader["secret"]}
            result = migrate(relay.url, target, "--serve-drafts", **keys)
        yield target, result, relay, directory


def is_reported(path, one, other, result):
    """Whether the report announces a difference between two responses."""
    if isinstance(one, str) and one.replace(SOURCE_ACCOUNT, ACCOUNT) == other:
        return result.findings("The ARNs of moved resources were changed")
    place = " ".join(map(str, (path[0][0], *path[1:])))
    texts = [text for text, places in REPORTED.items() if re.search(places, place, re.IGNORECASE)]
    return one and other and any(map(result.findings, texts))


@functools.cache
def read_source(source, service, _day):
    """No scenario changes a source's APIs, but the responses about usage depend on the day."""
    return read_everything(source.client(service))


def assert_same(source, target, result):
    """Returns the read operations for which the source has no resource."""
    today, unread = datetime.datetime.now(datetime.UTC).date(), set()
    for service in SERVICES:
        client = target.client(service)
        expected, found = read_source(source, service, today), read_everything(client)
        others = [it for it in differences(expected, found) if not is_reported(*it, result)]
        assert not others, "\n".join(map(str, others))
        succeeded = {name for (name, *_), response in expected.items() if "error" not in response}
        unread |= read_operations(client).keys() - succeeded
    return unread


def test_an_account_moves_through_faults_and_small_pages_with_the_published_policy(source, moved):
    target, result, relay, _ = moved
    assert (relay.faults, relay.rejections, relay.denied) == ({}, 0, [])
    assert result.report["sourceCalls"] == relay.calls.total()
    assert result.counts("API key") == {"created": len(source.values)}
    assert result.counts("function") == result.counts("web ACL") == {"created": 1}
    assert assert_same(source, target, result) - UNREAD == set()
    assert migrate(source.admin, target).writes == 0


def test_key_values_reach_no_output_log_audit_event_or_temporary_file(source, moved):
    target, result, _, directory = moved
    keys = target.client().get_api_keys(includeValues=True)["items"]
    assert sorted(key["value"] for key in keys) == sorted(source.values)

    def trail():
        events = target.command("audit", "--operation", "CreateApiKey", "--output", "json").stdout
        return all(key["id"] in events for key in keys) and events

    table = migrate(source.admin, target, "--dry-run", "--output", "table")
    texts = [result.stdout, result.stderr, table.stdout, table.stderr, eventually(trail)]
    files = {it: data for it, data in contents(directory).items() if target.data not in it.parents}
    assert pathlib.Path(f"{target.data}.log") in files
    texts += [data.decode(errors="replace") for data in files.values()]
    assert not [secret for secret in (*source.values, SECRET) if secret in "".join(texts)]


def test_unknown_members_are_reported(source, moved):
    lists = {
        "GetRestApis": "REST API",
        "GetRoutes": "HTTP API",
        "GetIntegrations": "WebSocket API",
        "GetStages": "stage",
        "GetUsagePlans": "usage plan",
        "GetApiKeys": "API key",
    }
    with Relay(source.admin, SPEED, unknown=lists) as relay:
        result = migrate(relay.url, moved[0])
    findings = result.findings(UNKNOWN_MEMBER)
    for kind in lists.values():
        assert any(finding["resource"].startswith(kind) for finding in findings), kind
    assert result.writes == 0


def test_the_environment_does_not_override_the_profile(source, moved):
    with Relay(source.admin) as other:
        environment = {
            "AWS_ACCESS_KEY_ID": "AKIAOTHEROTHEROTHER0",
            "AWS_SECRET_ACCESS_KEY": "other",
            "AWS_SESSION_TOKEN": "other",
            "AWS_PROFILE": "other",
            "AWS_REGION": "eu-west-1",
            "AWS_ENDPOINT_URL": other.url,
            "AWS_ENDPOINT_URL_API_GATEWAY": other.url,
            "AWS_ENDPOINT_URL_STS": other.url,
        }
        result = migrate(source.admin, moved[0], "--dry-run", environment=environment)
    assert f"account {SOURCE_ACCOUNT} in us-east-1" in result.stderr
    assert result.counts("API key") == {"unchanged": len(source.values)}
    assert not other.calls


def fill_keys(node, _backend):
    client, (api, url) = node.client(), keyed_api(node)
    plan = make_plan(client, api, quota={"limit": 100, "period": "MONTH"}, tags={"team": "pets"})
    values = [make_key(client, plan, tags={"team": "pets"})[1] for _ in range(2)]
    assert [ask(url("/pets"), value).status for value in values] == [200] * 2


# The call after which the command is killed, by the part of the account that it belongs to, and by
# the state that it leaves.
INTERRUPTIONS = {
    fill_rest: {
        "draft replaced by an export": r"PUT /restapis/{pets}\?mode=overwrite",
        "empty API": r"POST /restapis\?",
        "stage without settings": r"POST /restapis/{pets}/stages",
        "documentation replaced by an export": r"PUT /restapis/\w+/documentation/parts",
        "domain name without mappings": r"POST /domainnames",
    },
    fill_version_2: {
        "function without record": r"POST /2015-03-31/functions ",
        "route without stage": r"POST /v2/apis/\w+/routes",
    },
    fill_keys: {
        "plan without stages": r"POST /usageplans\?",
        "key without plan": r"POST /apikeys",
        "usage without response": r"PUT /_turnpike/migrations/\S+/usage/",
    },
}
IN_PARTS = [
    pytest.param(part, pattern, id=state)
    for part, patterns in INTERRUPTIONS.items()
    for state, pattern in patterns.items()
]
IN_WHOLE = [
    pytest.param(fill, it.values[1], id=f"{it.id}, whole account", marks=pytest.mark.long)
    for it in IN_PARTS
]


@pytest.fixture(scope="module")
def filled(request, tmp_path_factory, backend):
    """A source with what the function in the parameter creates."""
    with empty_source(tmp_path_factory.mktemp("filled")) as node:
        request.param(node, backend)
        yield node


@pytest.mark.parametrize(("filled", "pattern"), IN_PARTS + IN_WHOLE, indirect=["filled"])
def test_a_killed_run_is_resumed(filled, target, pattern):
    apis = filled.client().get_rest_apis()["items"]
    pets = next((it["id"] for it in apis if it["name"] == "pets"), None)
    with Relay(target.admin) as relay:
        relay.RequestHandlerClass, relay.pattern = Interrupter, pattern.format(pets=pets)
        environment = {"TURNPIKE_ADMIN_URL": relay.url}
        with invocation(filled.admin, target, environment=environment) as (command, options):
            relay.process = subprocess.Popen(command, **options)
            output = relay.process.communicate(timeout=TIMEOUT)
    assert relay.process.returncode == -signal.SIGKILL, output
    assert_same(filled, target, migrate(filled.admin, target))


def test_choosing_ids_needs_its_own_permission(source, target):
    denied = statement("turnpike:ImportResources", effect="Deny")
    with user(target.client("iam"), "writer", statement("*"), denied) as writer:
        environment = {
            "TURNPIKE_ROOT_ACCESS_KEY_ID": writer["key"],
            "TURNPIKE_ROOT_SECRET_ACCESS_KEY": writer["secret"],
        }
        result = migrate(source.admin, target, check=False, environment=environment)
        assert result.returncode == 1
        assert "turnpike:ImportResources" in result.stdout + result.stderr
        client = target.client(**writer)
        assert client.get_rest_apis()["items"] == client.get_api_keys()["items"] == []
        client.create_api_key(name="random ID")
        root = target.client()
        for each in (client, root):
            each.meta.events.register("before-sign.*.CreateApiKey", choose_id)
        refused(lambda: client.create_api_key(name="chosen"), "AccessDeniedException", 403)
        assert root.create_api_key(name="chosen")["id"] == "chosen"


def choose_id(request, **_):
    request.url += "?turnpike-id=chosen"
