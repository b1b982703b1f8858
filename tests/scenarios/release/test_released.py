"""What a release left behind: its data opens and serves as before; its flags and metrics stay."""

import ast
import contextlib
import datetime
import hashlib
import json
import pathlib
import re
import subprocess
import types

import botocore.response
import pytest

from conftest import BINARY, Node, eventually, fetch, nodes, plain, refused, replace
from portal_accounts import Client
from resumable import Raw
from stacks import Stack
from stored_files import unpack

ROOT = pathlib.Path(__file__).parents[3]
RELEASES = sorted(path for path in (ROOT / "tests/released").iterdir() if path.is_dir())
RELEASED = [pytest.param(path, id=path.name) for path in RELEASES]
WITH_READS = [release for release in RELEASED if (release.values[0] / "reads.json").exists()]
FOURTH = ROOT / "tests/released/b34ef75"
SECRET = "a-secret-of-the-cluster"
# 0.1.0 and 0.2.0, whose throttles count per node.
BEFORE_SCOPES = [release for release in RELEASED if release.id in ("e5a54ed", "71f42e1")]
# Where today's answer differs from a release's because that was wrong: the path of the value in
# `seen.json`, as `rest/1wh2v7asyp/api/version`, or in `reads.json`, as `iam/get_user/User/Path`,
# with what it is now and why.
CORRECTED = {
    f"rest/{api}/gateway_responses/{at}/{member}": (
        now,
        "a 4xx type that is not customized shows what it inherits from DEFAULT_4XX, as at AWS",
    )
    for api in ("1wh2v7asyp", "rx13fosacn")
    # The positions of those types in alphabetical order.
    for at in (0, 4, 5, 8, *range(11, 21))
    for member, now in [
        ("responseParameters/gatewayresponse.header.Access-Control-Allow-Origin", "'*'"),
        ("responseTemplates/application/json", '{"oops": $context.error.messageString}'),
    ]
}


@contextlib.contextmanager
def opened(release, directory):
    """Today's node on a copy of a release's data."""
    unpack(release / "data.tar.gz", directory)
    environment = {"TURNPIKE_CLUSTER_SECRET": SECRET}
    node = Node(directory, 1, environment=environment)
    (directory / "data").rename(node.data)
    try:
        # The release's log events must not expire.
        yield node.start("--functions", "on", "--logs-days", "36500").wait_ready()
    finally:
        status = node.stop()
    assert status == 0


def recorded(release, name):
    """A release's record. `reads.json` has what each release from 0.3.0 added in its own member."""
    file = release / name
    record = json.loads(file.read_text()) if file.exists() else {}
    for member in ("reads", "requests"):
        for version in record.keys() & {"0.3.0", "0.4.0"}:
            record[member] += record[version][member]
    return record


@pytest.fixture(scope="module", params=RELEASED)
def released(request, tmp_path_factory):
    """A node on a release's data, its `seen.json`, and the APIs that `reads.json` has instead."""
    requests = recorded(request.param, "reads.json").get("requests", [])
    with opened(request.param, tmp_path_factory.mktemp("released")) as node:
        yield node, recorded(request.param, "seen.json"), {one["api"] for one in requests}


@pytest.fixture(params=WITH_READS)
def services(request, tmp_path):
    """A node on a release's data that a scenario may change, and the release's `reads.json`."""
    with opened(request.param, tmp_path) as node:
        yield node, recorded(request.param, "reads.json")


def in_order(answers, *names):
    """A list by the first of these names that its parts have; lists have no order of their own."""
    key = next((name for name in names if answers and name in answers[0]), None)
    return sorted(answers, key=lambda part: part[key]) if key else answers


def read_rest(client, api):
    """Everything that belongs to a REST API."""
    of = {"restApiId": api["id"]}
    items = lambda call, *names, **more: in_order(
        plain(call(**of, **more)).get("items", []), *names
    )
    export = client.get_export(
        **of, stageName="live", exportType="oas30", parameters={"extensions": "apigateway"}
    )
    return {
        "api": api,
        "authorizers": items(client.get_authorizers, "id"),
        "deployments": items(client.get_deployments, "id"),
        "documentation_parts": items(client.get_documentation_parts, "id"),
        "documentation_versions": items(client.get_documentation_versions, "version"),
        "export": json.loads(export["body"].read()),
        "gateway_responses": items(client.get_gateway_responses, "responseType"),
        "models": items(client.get_models, "id"),
        "request_validators": items(client.get_request_validators, "id"),
        "resources": items(client.get_resources, "path", embed=["methods"]),
        "stages": in_order(client.get_stages(**of)["item"], "stageName"),
        "tags": client.get_tags(resourceArn=f"arn:aws:apigateway:us-east-1::/restapis/{api['id']}")[
            "tags"
        ],
    }


def read_websocket(client, api):
    """Everything that belongs to a WebSocket API."""
    of = {"ApiId": api["ApiId"]}
    integrations = client.get_integrations(**of)["Items"]
    routes = client.get_routes(**of)["Items"]
    return {
        "api": api,
        "deployments": client.get_deployments(**of)["Items"],
        "integrations": integrations,
        "integration responses": {
            one["IntegrationId"]: client.get_integration_responses(
                **of, IntegrationId=one["IntegrationId"]
            )["Items"]
            for one in integrations
        },
        "routes": routes,
        "route responses": {
            one["RouteKey"]: client.get_route_responses(**of, RouteId=one["RouteId"])["Items"]
            for one in routes
        },
        "stages": client.get_stages(**of)["Items"],
    }


def read_function(client, function):
    """Everything that belongs to a function."""
    of = {"FunctionName": function["FunctionName"]}
    return {
        "function": function,
        "aliases": client.list_aliases(**of)["Aliases"],
        "policy": json.loads(client.get_policy(**of)["Policy"]),
        "versions": client.list_versions_by_function(**of)["Versions"],
    }


def read(node, other_apis):
    """What `seen.json` holds, as this node tells it."""
    rest, websocket = node.client(), node.client("apigatewayv2")
    functions = node.client("lambda")
    plans = rest.get_usage_plans()["items"]
    domains = rest.get_domain_names()["items"]
    return {
        "account": plain(rest.get_account()),
        "certificates": rest.get_client_certificates()["items"],
        "domains": {
            domain["domainName"]: {
                "domain": domain,
                "mappings": rest.get_base_path_mappings(domainName=domain["domainName"])["items"],
            }
            for domain in domains
        },
        "functions": {
            function["FunctionName"]: read_function(functions, function)
            for function in functions.list_functions()["Functions"]
        },
        "keys": in_order(rest.get_api_keys(includeValues=True)["items"], "id"),
        "plans": {
            plan["name"]: {
                "plan": plan,
                "keys": in_order(rest.get_usage_plan_keys(usagePlanId=plan["id"])["items"], "id"),
            }
            for plan in plans
        },
        "rest": {
            api["id"]: read_rest(rest, api)
            for api in rest.get_rest_apis()["items"]
            if api["id"] not in other_apis
        },
        "websocket": {
            api["ApiId"]: read_websocket(websocket, api)
            for api in websocket.get_apis()["Items"]
            if api["ApiId"] not in other_apis
        },
    }


def written(value):
    """A value as JSON has it; times in UTC."""

    def other(value):
        if isinstance(value, datetime.datetime):
            return str(value.astimezone(datetime.UTC))
        if isinstance(value, bytes):
            return str(value)
        if isinstance(value, botocore.response.StreamingBody):
            return value.read().decode()
        raise TypeError(type(value))

    return json.loads(json.dumps(value, default=other))


def differences(before, now, path=""):
    """The paths at which two values differ, each with both."""
    if isinstance(before, dict) and isinstance(now, dict):
        for name in sorted(before.keys() | now.keys()):
            inner = f"{path}/{name}".lstrip("/")
            yield from differences(before.get(name), now.get(name), inner)
    elif isinstance(before, list) and isinstance(now, list) and len(before) == len(now):
        for at, pair in enumerate(zip(before, now, strict=True)):
            yield from differences(*pair, f"{path}/{at}")
    elif before != now:
        yield path, before, now


def uncorrected(before, now, path=""):
    """The differences that `CORRECTED` does not explain."""
    return [
        (path, was, is_now)
        for path, was, is_now in differences(before, written(now), path)
        if path not in CORRECTED or is_now != CORRECTED[path][0]
    ]


def test_clients_read_what_they_read_of_the_release(released):
    node, seen, other_apis = released
    before = {name: value for name, value in seen.items() if name != "calls"}
    assert not uncorrected(before, read(node, other_apis))


def test_apis_answer_as_they_did_at_the_release(released):
    node, seen, _ = released
    [api] = seen["rest"]
    for call, (status, body) in seen["calls"].items():
        method, path, rest = call.split(" ", 2)
        # Headers are a list as Python writes it; the body is everything behind it.
        headers, _, sent = rest.partition("] ")
        answer = fetch(
            node.url(api, "live", path),
            method,
            dict(ast.literal_eval(headers + "]")),
            None if sent == "None" else sent.encode(),
        )
        assert (answer.status, answer.text) == (status, body), call


@pytest.mark.parametrize("released", BEFORE_SCOPES, indirect=True)
def test_throttles_count_per_node_after_an_upgrade_and_after_its_restore(released, tmp_path):
    node, file = released[0], tmp_path / "backup"
    unchosen = {"scope": "node", "scopeChosen": False, "account": None}

    def settings(of, *flags):
        return json.loads(of.command("cluster", "throttles", *flags, "--output", "json").stdout)

    def doctor():
        addresses = [word for name in node.ports for word in (f"--{name}", node.address(name))]
        done = node.command("doctor", "--data", node.data, *addresses, "--output", "json")
        return next(it for it in json.loads(done.stdout)["findings"] if it["check"] == "throttles")

    assert settings(node) == unchosen
    finding = doctor()
    assert finding["state"] == "warning" and "--scope cluster" in finding["advice"]
    assert node.command("cluster", "backup", file).returncode == 0
    new = Node(tmp_path, 1, environment=node.environment).start()
    try:
        assert settings(new.wait_ready())["scope"] == "cluster"
        assert new.command("cluster", "restore", file).returncode == 0
        assert settings(new) == unchosen
    finally:
        new.stop()
    assert settings(node, "--scope", "cluster")["scope"] == "cluster"


def test_recorded_calls_and_requests_get_the_same_responses(services):
    node, reads = services
    clients = {name: node.client(name) for name in {call["service"] for call in reads["reads"]}}
    found = []
    for call in reads["reads"]:
        service, operation = call["service"], call["operation"]
        now = plain(getattr(clients[service], operation)(**call["input"]))
        # The record leaves out this deprecated member, which is always empty.
        assert not now.pop("searchedLogStreams", None)
        found += uncorrected(call["output"], now, f"{service}/{operation}")
    assert clients and not found
    for sent in reads["requests"]:
        answer = fetch(node.url(sent["api"], sent["stage"], sent["path"]), headers=sent["headers"])
        assert (answer.status, answer.text) == (sent["status"], sent["body"]), sent
    assert len(node.client("cloudwatch").describe_alarms()["MetricAlarms"]) == 1


def test_the_reader_can_still_read_and_not_write(services):
    node, reads = services
    key = reads["access key of the user reader"]
    client = node.client(key=key["AccessKeyId"], secret=key["SecretAccessKey"])
    assert "library" in [api["name"] for api in client.get_rest_apis()["items"]]
    refused(lambda: client.create_rest_api(name="forbidden"), "AccessDeniedException", 403)


def test_the_rollout_is_still_paused_and_can_be_resumed(services):
    node, reads = services

    def state(action):
        done = node.command("canary", action, reads["paused rollout"], "live", "--output", "json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)["rollout"]["state"]

    assert state("status") == "paused"
    assert state("resume") == "running"


@pytest.mark.parametrize("commit", ["126afe7", "b34ef75"])
def test_a_cluster_keeps_its_throttle_scope_and_its_customer(tmp_path, commit):
    release = ROOT / "tests/released" / commit
    customer = recorded(release, "reads.json")["0.3.0"]["customer"]
    with opened(release, tmp_path) as node:
        throttles = node.command("cluster", "throttles", "--output", "json")
        assert json.loads(throttles.stdout)["scope"] == "cluster"
        client = Client(node, types.SimpleNamespace(host=customer["site"]))
        client.sign_in(customer["email"], customer["password"])
        assert list(map(client.value, client.keys())) == [customer["key"]]


def check_additions_of_0_4_0(node):
    added = recorded(FOURTH, "reads.json")["0.4.0"]

    def output(*words):
        done = node.command(*words, "--output", "json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    for api, version in added["behavior versions"].items():
        assert output("upgrade", "api", api, "--dry-run")["from"] == version
    for command in added["commands"]:
        found = differences(command["output"], output(*command["arguments"]))
        left_out = ("redirectUri", "previousSecretExpires")
        assert [it for it in found if not it[0].endswith(left_out)] == []
    day, rows = added["subscriptions"]["day"], added["subscriptions"]["rows"]
    now = output("portal", "usage", "Acme", "--from", day, "--to", day)["usage"]
    # Ended subscriptions expire after 400 days.
    if datetime.date.today() - datetime.date.fromisoformat(day) < datetime.timedelta(399):
        assert [{name: row[name] for name in rows[0]} for row in now] == rows

    url, origin = added["function URL"], "https://shop.example.test"
    headers = {"Host": url["host"], "Origin": origin}
    response = fetch(f"http://{node.address('gateway')}{url['path']}", headers=headers)
    assert (response.status, response.text) == (url["status"], url["body"])
    assert response.headers["Access-Control-Allow-Origin"] == origin
    with Raw(node, added["resumable API"], stage="live") as client:
        assert client.token

    equal, client = added["equal deployments"], node.client()
    pages = client.get_paginator("get_deployments").paginate(
        restApiId=equal["api"], PaginationConfig={"PageSize": 500}
    )
    assert sum(len(page["items"]) for page in pages) == equal["count"]
    for deployment in equal["unserved"]:
        change = replace("/deploymentId", deployment)
        client.update_stage(restApiId=equal["api"], stageName="live", patchOperations=change)
        body = fetch(node.url(equal["api"], "live", "/text")).body
        assert hashlib.sha256(body).hexdigest() == equal["sha256 of GET /text"]


def test_what_0_4_0_added_still_works(tmp_path):
    with opened(FOURTH, tmp_path) as node:
        check_additions_of_0_4_0(node)


def test_the_backup_of_0_4_0_is_restored_whole(tmp_path):
    environment = {"TURNPIKE_CLUSTER_SECRET": SECRET, "TURNPIKE_FUNCTIONS": "on"}
    seen, reads = (recorded(FOURTH, name) for name in ("seen.json", "reads.json"))
    del seen["calls"]
    with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
        node.command("cluster", "restore", FOURTH / "backup").check_returncode()
        assert not uncorrected(seen, read(node, {sent["api"] for sent in reads["requests"]}))
        check_additions_of_0_4_0(node)


def test_a_cluster_of_0_4_0_returns_the_quota_tokens_that_it_saved(tmp_path, clocks, moment):
    usage = recorded(FOURTH, "reads.json")["0.4.0"]["usage in cluster.tar.gz"]
    # Usage expires after four months, so the cluster starts shortly after it was recorded.
    then = datetime.date.fromisoformat(usage["day"]) + datetime.timedelta(2)
    moment.ahead = int((then - moment.now().date()).total_seconds())
    unpack(FOURTH / "cluster.tar.gz", tmp_path)
    with contextlib.ExitStack() as stack:
        for number in (1, 2, 3):
            # The data directories have these addresses.
            place = {"peers": f"127.77.4.{number}"} | clocks.place(number, moment.ahead)
            place["environment"]["TURNPIKE_CLUSTER_SECRET"] = SECRET
            node = Node(tmp_path, number, **place)
            node.ports["cluster"], node.data = 19400, tmp_path / f"cluster/{number}"
            stack.callback(node.start("--node-id", str(number)).kill)
        client = node.wait_ready().client()

        def total():
            days = {"startDate": usage["day"], "endDate": usage["day"], "limit": 500}
            found = client.get_usage(usagePlanId=usage["plan"], **days)["items"]
            return sum(used for [(used, _)] in found.values())

        eventually(lambda: total() == usage["requests"], what="the saved tokens", pause=0.2)


def test_the_stack_still_accepts_an_update(services):
    node, _ = services
    stack = Stack(node)
    stack.id = "books"
    before = stack.ids()
    parameters = [
        {"ParameterKey": "Word", "ParameterValue": "second"},
        {"ParameterKey": "Secret", "UsePreviousValue": True},
    ]
    stack.call("update_stack", UsePreviousTemplate=True, Parameters=parameters)
    assert stack.wait("UPDATE_COMPLETE").ids() == before
    assert node.client().get_rest_api(restApiId=before["Api"])["description"] == "second"
    assert fetch(node.url(before["Api"], "live", "/")).json() == ["from a stack"]


@pytest.mark.parametrize("release", RELEASED)
def test_every_command_and_flag_of_the_release_is_there(release):
    offered = {}

    def offers(command, word):
        """Whether the help of a command names a flag or another command."""
        if command not in offered:
            done = subprocess.run(
                [BINARY, *command, "--help"],
                capture_output=True,
                text=True,
                timeout=60,
                check=False,
            )
            offered[command] = done.stdout if done.returncode == 0 else ""
        start = r"(^|[ ,])" if word.startswith("-") else r"^ +"
        return re.search(rf"{start}{re.escape(word)}([ =,\[]|$)", offered[command], re.MULTILINE)

    lines = (release / "flags.txt").read_text().splitlines()
    missing = [line for line in lines if not offers(tuple(line.split()[:-1]), line.split()[-1])]
    # The record of 0.3.0 has this line because the command's help mentions the flag of `serve`.
    no_flags = ["cluster drain --websocket-drain-seconds"] if release.name == "126afe7" else []
    assert lines and missing == no_flags


@pytest.mark.parametrize("release", RELEASED)
def test_every_metric_of_the_release_is_there(release):
    """The crate's own tests compare `docs/metrics.md` with what a node registers."""
    page = (ROOT / "docs/metrics.md").read_text()
    today = set(re.findall(r"^\| `(\w+)` \| (\w+) \| (.*?) \|", page, re.MULTILINE))
    lines = (release / "metrics.txt").read_text().splitlines()
    before = {
        (name, kind.lower(), ", ".join(f"`{label}`" for label in json.loads(labels or "[]")))
        for kind, name, labels in (
            re.fullmatch(r"(\w+) (\w+)(\[.*\])?", line).groups() for line in lines
        )
    }
    # This metric has gained the labels `api` and `stage`, which changes no sum.
    unrouted = ("turnpike_unrouted_requests_total", "counter")
    has_old_labels = release.name in ("e5a54ed", "71f42e1")
    assert before - today == ({(*unrouted, "`status`")} if has_old_labels else set())
    assert (*unrouted, "`api`, `stage`, `status`") in today
