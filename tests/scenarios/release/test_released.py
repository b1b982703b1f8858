"""The data directory and the backup of every release open whole, and serve as they did.

tests/released/README.md describes the records, and what a conversion may change.
"""

import ast
import contextlib
import dataclasses
import datetime
import hashlib
import http.server
import json
import pathlib
import re
import threading
import types
import urllib.parse

import botocore.response
import pytest

from api_files import Calling
from conftest import Echo, Node, eventually, fetch, nodes, plain, refused, replace
from customers import today
from portal_accounts import Client
from resumable import Raw
from stacks import Stack
from stored_files import unpack

RELEASED = pathlib.Path(__file__).parents[2] / "released"
# The newest comes first, so that a release has the same position in every list of `since`. Pytest
# shares a fixture by that position.
COMMITS = {
    "0.5.0": "ec30d97",
    "0.4.0": "b34ef75",
    "0.3.0": "126afe7",
    "0.2.0": "71f42e1",
    "0.1.0": "e5a54ed",
}
ENVIRONMENT = {
    "TURNPIKE_CLUSTER_SECRET": "a-secret-of-the-cluster",
    "TURNPIKE_FUNCTIONS": "on",
    # The recorded log events must not expire.
    "TURNPIKE_LOGS_DAYS": "36500",
}
# The backends of the APIs that 0.5.0 added.
BACKENDS = [("127.77.5.1", 18000), ("127.77.5.2", 18000)]
RENAMED_TAGS = {
    name: f"turnpike:{name}"
    for name in (
        "rate-limit-headers",
        "rest-features",
        "websocket-passthrough",
        "websocket-resume",
    )
}
BEHAVIOR_TAG = "turnpike:behavior-version"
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


def file_of(version, name):
    return RELEASED / COMMITS[version] / name


def recorded(version, name):
    """A release's record. `reads.json` has what each release from 0.3.0 added in its own member."""
    if (version, name) == ("0.1.0", "reads.json"):
        return {"reads": [], "requests": []}
    return json.loads(file_of(version, name).read_text())


def of_all_releases(reads, member):
    """The `reads` or the `requests` of a `reads.json`, with those that each release added."""
    parts = [reads, *(reads[version] for version in sorted(COMMITS) if version in reads)]
    return [it for part in parts for it in part[member]]


def output(node, *words, statuses=(0,)):
    done = node.command(*words, "--output", "json")
    assert done.returncode in statuses, done.stdout + done.stderr
    return json.loads(done.stdout)


@contextlib.contextmanager
def opened(version, source, directory, **environment):
    """Today's node on a copy of a release's data directory, or after a restore of its backup."""
    node = Node(directory, 1, environment=ENVIRONMENT | environment)
    if source == "data":
        unpack(file_of(version, "data.tar.gz"), directory)
        (directory / "data").rename(node.data)
    try:
        node.start().wait_ready()
        if source == "backup":
            done = node.command("cluster", "restore", file_of(version, "backup"))
            assert done.returncode == 0, done.stderr
            assert ("upload the code of each function" in done.stdout) == (version == "0.1.0")
        yield node
    finally:
        status = node.stop()
    assert status == 0


def upload_code_of_0_1_0(node, directory):
    """A backup of 0.1.0 has no packages, so its function gets the one of the data directory."""
    unpack(file_of("0.1.0", "data.tar.gz"), directory)
    [package], client = (directory / "data").glob("blob-*"), node.client("lambda")
    [function] = client.list_functions()["Functions"]
    client.update_function_code(FunctionName=function["FunctionName"], ZipFile=package.read_bytes())


@dataclasses.dataclass
class Released:
    """A node with a release's data, and that release's records."""

    node: Node
    version: str
    seen: dict
    reads: dict
    #: What `turnpike status` listed before the first request, so no failed request is its cause.
    problems: list
    #: How the reads differed from the records, before any scenario changed a resource.
    changed: list

    def is_closed(self, response, name):
        """Whether a route fails closed. Both commands must then name its API or its function."""
        if response.status != 503:
            return False
        assert name in json.dumps(self.problems), self.problems
        backup = file_of(self.version, "backup")
        check = output(self.node, "upgrade", "check", "--backup", backup, statuses=[3])
        assert name in json.dumps([it["subjects"] for it in check["findings"]]), check
        return True

    def expect(self, response, api, status, body):
        if not self.is_closed(response, api):
            assert (response.status, response.text) == (status, body), api

    def expect_of_function_url(self, url, **headers):
        """Returns the response, unless the URL fails closed."""
        client, url_id = self.node.client("lambda"), url["path"].split("/")[3]
        [function] = (
            name
            for name in (it["FunctionName"] for it in client.list_functions()["Functions"])
            if url_id in str(plain(client.list_function_url_configs(FunctionName=name)))
        )
        address = f"http://{self.node.address('gateway')}{url['path']}"
        response = fetch(address, headers={"Host": url["host"], **headers})
        if self.is_closed(response, function):
            return None
        assert (response.status, response.text) == (url["status"], url["body"])
        return response


def since(first):
    """The data directory and the backup of a release, and of all later ones."""
    return [
        pytest.param((version, source), id=f"{version}-{source}")
        for version in COMMITS
        if version >= first
        for source in ("data", "backup")
    ]


def released_since(first):
    return pytest.mark.parametrize("released", since(first), indirect=True)


@pytest.fixture(scope="module")
def released(request, tmp_path_factory):
    """The scenarios that share a node change different resources."""
    (version, source), directory = request.param, tmp_path_factory.mktemp("released")
    with opened(version, source, directory) as node:
        records = [recorded(version, name) for name in ("seen.json", "reads.json")]
        changed = changed_reads(node, source, *records)
        if (version, source) == ("0.1.0", "backup"):
            upload_code_of_0_1_0(node, directory)
        problems = output(node, "status", statuses=[0, 3, 4])["problems"]
        yield Released(node, version, *records, problems, changed)


class Backend(Echo):
    """Records each request's headers. For `/answer`, the body is the query parameter `body`."""

    def do_GET(self):
        self.server.received.append(self.headers)
        query = urllib.parse.parse_qs(self.path.partition("?")[2])
        self.say(query.get("body", ["{}"])[0].encode())


@pytest.fixture(scope="module")
def received():
    """The headers of the requests that `BACKENDS` have received."""
    requests = []
    with contextlib.ExitStack() as stack:
        for address in BACKENDS:
            server = stack.enter_context(http.server.ThreadingHTTPServer(address, Backend))
            server.received = requests
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
        yield requests


def go_to(moment, day, days_later):
    """Sets the time to the start of a day after a recorded one. Returns how far that is ahead."""
    then = datetime.datetime.fromisoformat(f"{day}T00:01Z") + datetime.timedelta(days_later)
    moment.ahead = int((then - datetime.datetime.now(datetime.UTC)).total_seconds())
    return moment.ahead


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


def converted_tags(tags):
    # If a resource has both names of a tag, the one with the prefix has always decided.
    renamed = {RENAMED_TAGS[name]: it for name, it in tags.items() if name in RENAMED_TAGS}
    kept = {name: it for name, it in tags.items() if name not in (*RENAMED_TAGS, BEHAVIOR_TAG)}
    return renamed | kept


def converted(value, name=""):
    """A record with the tags that its resources have today."""
    if isinstance(value, list):
        return [converted(it) for it in value]
    if not isinstance(value, dict):
        return value
    if name in ("tags", "Tags"):
        return converted_tags(value)
    return {name: converted(it, name) for name, it in value.items()}


def at_aws(value):
    """Names AWS where today's addresses of APIs name the node."""
    own = r"(http|ws)://127\.0\.0\.1:\d+/_aws/execute-api/(\w+)"
    return re.sub(own, r"\1s://\2.execute-api.us-east-1.amazonaws.com", str(value))


def uncorrected(before, now, path=""):
    """The differences that neither today's tags and addresses nor `CORRECTED` explain."""
    return [
        (path, was, is_now)
        for path, was, is_now in differences(converted(before), written(now), path)
        if path not in CORRECTED or is_now != CORRECTED[path][0]
        if at_aws(is_now) != was
        # A response omits the member if a resource has lost its last tag.
        if not (path.endswith("/tags") and (was, is_now) == ({}, None))
    ]


def changed_reads(node, source, seen, reads):
    """Repeats a release's recorded reads, and returns the differences that nothing explains."""
    calls = of_all_releases(reads, "reads")
    other_apis = {sent["api"] for sent in of_all_releases(reads, "requests")}
    resources = {name: it for name, it in seen.items() if name != "calls"}
    found = uncorrected(resources, read(node, other_apis))
    clients = {name: node.client(name) for name in {call["service"] for call in calls}}
    for call in calls:
        service, operation = call["service"], call["operation"]
        # A backup has no log events.
        if (source, operation) == ("backup", "filter_log_events"):
            continue
        now = plain(getattr(clients[service], operation)(**call["input"]))
        # The record leaves out this deprecated member, which is always empty.
        assert not now.pop("searchedLogStreams", None)
        found += uncorrected(call["output"], now, f"{service}/{operation}")
    return found


def test_every_folder_is_tested():
    assert {path.name for path in RELEASED.iterdir() if path.is_dir()} == {*COMMITS.values()}


@released_since("0.1.0")
def test_clients_read_what_they_read_of_the_release(released):
    assert not released.changed
    alarms = released.node.client("cloudwatch").describe_alarms()["MetricAlarms"]
    assert len(alarms) == (0 if released.version == "0.1.0" else 1)


@released_since("0.1.0")
def test_apis_answer_as_they_did_at_the_release(released):
    node, [api] = released.node, released.seen["rest"]
    for call, (status, body) in released.seen["calls"].items():
        method, path, rest = call.split(" ", 2)
        # Headers are a list as Python writes it; the body is everything behind it.
        headers, _, sent = rest.partition("] ")
        answer = fetch(
            node.url(api, "live", path),
            method,
            dict(ast.literal_eval(headers + "]")),
            None if sent == "None" else sent.encode(),
        )
        released.expect(answer, api, status, body)
    for sent in of_all_releases(released.reads, "requests"):
        # The requests without a body need backends, and have a scenario of their own.
        if "body" in sent:
            url = node.url(sent["api"], sent["stage"], sent["path"])
            answer = fetch(url, headers=sent["headers"])
            released.expect(answer, sent["api"], sent["status"], sent["body"])


@released_since("0.1.0")
def test_throttles_keep_their_scope(released):
    node, settings = released.node, output(released.node, "cluster", "throttles")
    # Until 0.2.0, throttles counted per node.
    assert settings["scope"] == ("node" if released.version <= "0.2.0" else "cluster")
    assert output(node, "cluster", "throttles", "--scope", "cluster")["scope"] == "cluster"


@pytest.mark.parametrize("version", COMMITS)
def test_a_backup_is_rejected_with_a_different_cluster_secret(version, tmp_path):
    with nodes(tmp_path, 1) as (node,):
        done = node.command("cluster", "restore", file_of(version, "backup"))
        assert done.returncode == 1 and "made with a different cluster secret" in done.stderr
        assert node.client().get_rest_apis()["items"] == []


@released_since("0.2.0")
def test_the_reader_can_still_read_and_not_write(released):
    key = released.reads["access key of the user reader"]
    client = released.node.client(key=key["AccessKeyId"], secret=key["SecretAccessKey"])
    assert "library" in [api["name"] for api in client.get_rest_apis()["items"]]
    refused(lambda: client.create_rest_api(name="forbidden"), "AccessDeniedException", 403)


@released_since("0.2.0")
def test_the_rollout_is_still_paused_and_can_be_resumed(released):
    api = released.reads["paused rollout"]
    state = lambda action: output(released.node, "canary", action, api, "live")["rollout"]["state"]
    assert state("status") == "paused"
    assert state("resume") == "running"


@released_since("0.2.0")
def test_the_stack_still_accepts_an_update(released):
    node, stack = released.node, Stack(released.node)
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


@released_since("0.3.0")
def test_the_customer_can_sign_in_and_has_the_same_key(released):
    customer = released.reads["0.3.0"]["customer"]
    client = Client(released.node, types.SimpleNamespace(host=customer["site"]))
    client.sign_in(customer["email"], customer["password"])
    assert list(map(client.value, client.keys())) == [customer["key"]]


@released_since("0.4.0")
def test_the_portal_keeps_its_offers_and_its_subscriptions(released):
    node, added = released.node, released.reads["0.4.0"]
    for command in added["commands"]:
        found = differences(command["output"], output(node, *command["arguments"]))
        left_out = ("redirectUri", "previousSecretExpires")
        assert [it for it in found if not it[0].endswith(left_out)] == []
    day, rows = added["subscriptions"]["day"], added["subscriptions"]["rows"]
    now = output(node, "portal", "usage", "Acme", "--from", day, "--to", day)["usage"]
    # Ended subscriptions expire after 400 days.
    if datetime.date.today() - datetime.date.fromisoformat(day) < datetime.timedelta(399):
        assert [{name: row[name] for name in rows[0]} for row in now] == rows


@released_since("0.4.0")
def test_a_function_url_answers_as_it_did(released):
    origin = "https://shop.example.test"
    url = released.reads["0.4.0"]["function URL"]
    if response := released.expect_of_function_url(url, Origin=origin):
        assert response.headers.get_all("Access-Control-Allow-Origin") == [origin]


@released_since("0.4.0")
def test_a_resumable_client_gets_a_token(released):
    with Raw(released.node, released.reads["0.4.0"]["resumable API"], stage="live") as client:
        assert client.token


@released_since("0.4.0")
def test_equal_deployments_can_still_be_served(released):
    equal, client = released.reads["0.4.0"]["equal deployments"], released.node.client()
    pages = client.get_paginator("get_deployments").paginate(
        restApiId=equal["api"], PaginationConfig={"PageSize": 500}
    )
    assert sum(len(page["items"]) for page in pages) == equal["count"]
    for deployment in equal["unserved"]:
        change = replace("/deploymentId", deployment)
        client.update_stage(restApiId=equal["api"], stageName="live", patchOperations=change)
        body = fetch(released.node.url(equal["api"], "live", "/text")).body
        assert hashlib.sha256(body).hexdigest() == equal["sha256 of GET /text"]


@released_since("0.5.0")
def test_backends_get_the_same_requests(released, received):
    for sent in released.reads["0.5.0"]["requests"]:
        received.clear()
        url = released.node.url(sent["api"], sent["stage"], sent["path"])
        response = fetch(url, headers=sent["headers"])
        assert response.status == sent["status"], sent
        # The record leaves out the window, whose length depends on the month.
        policy = response.headers.get("RateLimit-Policy", "").partition(";w=")[0]
        assert (policy or None) == sent["RateLimit-Policy"], sent
        assert len(received) == len(sent["backend got"]), sent
        for headers, expected in zip(received, sent["backend got"], strict=True):
            assert {name: headers[name] for name in expected} == expected


@released_since("0.5.0")
def test_routes_keep_their_costs(released, received):
    client, first_day = released.node.client(), today()

    def used(cost):
        days = {"startDate": first_day, "endDate": today()}
        found = client.get_usage(usagePlanId=cost["plan"], keyId=cost["key"], **days)["items"]
        return sum(amount for amount, _ in found.get(cost["key"], []))

    for cost in released.reads["0.5.0"]["costs"]:
        before, key = used(cost), {"Authorization": f"Bearer {cost['value']}"}
        url = released.node.url(cost["api"], "live", cost["path"])
        assert fetch(url, headers=key).status == 200
        eventually(lambda: used(cost) == before + cost["units"], what="the cost")


@released_since("0.5.0")
def test_a_dormant_tag_does_not_act_after_a_deployment(released):
    node, api = released.node, released.reads["0.5.0"]["API with a dormant tag"]
    node.client().create_deployment(restApiId=api, stageName="live")
    key, url = "inherited-0123456789-0123456789", node.url(api, "live", "/x")
    assert fetch(url, headers={"Authorization": f"Bearer {key}"}).status == 403
    assert fetch(url, headers={"x-api-key": key}).status == 200
    assert "turnpike:key-sources" not in node.client().get_rest_api(restApiId=api).get("tags", {})


@released_since("0.5.0")
def test_a_function_url_of_0_4_0_decodes_its_path_or_fails_closed(released):
    released.expect_of_function_url(released.reads["0.5.0"]["function URL of 0.4.0"])


@pytest.mark.parametrize("stored", since("0.5.0"))
def test_the_api_file_takes_over_its_stacks(stored, tmp_path, received):
    added, file = recorded(stored[0], "reads.json")["0.5.0"], tmp_path / "api.yaml"
    file.write_text(added["file"])
    with opened(*stored, tmp_path) as node:
        api, expected = added["rollout"]["api"], added["rollout"]
        rollout = output(node, "canary", "status", api, "live")["rollout"]
        assert rollout["state"] == expected["state"]
        assert rollout["percentTraffic"] == expected["percent"]
        assert output(node, "canary", "promote", api, "live")["rollout"]["state"] == "promoted"

        assert "turnpike apply" in node.command("status").stdout
        kept = lambda: (
            node.client().get_usage_plans()["items"],
            node.client().get_api_keys()["items"],
        )
        ids = lambda: [sorted(it["id"] for it in all) for all in kept()]
        before = ids()
        for environment, known in [([], added["costs"][0]["api"]), (["--env", "production"], api)]:
            with Calling(
                lambda known=known: fetch(node.url(known, "live", "/echo/health"))
            ) as callers:
                eventually(lambda: callers.seen[0])
                applied = output(node, "apply", file, "--yes", *environment)
            assert (applied["api"], callers.statuses) == (known, [{200}])
            assert output(node, "diff", file, *environment)["differences"] == []
        assert ids() == before
        eventually(lambda: "turnpike apply" not in node.command("status").stdout, pause=0.3)

        file.write_text(added["file"].replace("x-tenant: acme", "x-tenant: changed"))
        api = output(node, "apply", file, "--yes")["api"]
        assert fetch(node.url(api, "live", "/echo/health")).status == 200
        assert received[-1]["x-tenant"] == "changed"


@pytest.mark.parametrize("stored", since("0.5.0"))
def test_usage_and_a_grace_period_last_as_long_as_they_should(
    stored, tmp_path, received, clocks, moment
):
    added = recorded(stored[0], "reads.json")["0.5.0"]
    usage, grace = added["usage"], added["grace period"]
    # Usage expires after four months, so the node starts shortly after it was recorded.
    place = clocks.place(1, go_to(moment, usage["day"], 2))
    with opened(*stored, tmp_path, **place["environment"]) as node:
        days = {"startDate": usage["day"], "endDate": usage["day"]}
        found = node.client().get_usage(usagePlanId=usage["plan"], keyId=usage["key"], **days)
        assert found["items"][usage["key"]][0][0] == usage["units"]

        key = {"Authorization": f"Bearer {grace['former value']}"}
        for days_later, status in [(0, 200), (1, 401)]:
            node.stop()
            clocks.set(1, go_to(moment, grace["last day"], days_later))
            node.start().wait_ready()
            assert fetch(node.url(grace["api"], "live", "/echo"), headers=key).status == status


@contextlib.contextmanager
def stored_cluster(directory, clocks, ahead):
    """Today's nodes on the data directories of an unpacked `cluster.tar.gz`."""
    with contextlib.ExitStack() as stack:
        cluster = []
        for number in (1, 2, 3):
            # The data directories have these addresses.
            place = {"peers": f"127.77.4.{number}"} | clocks.place(number, ahead)
            place["environment"]["TURNPIKE_CLUSTER_SECRET"] = ENVIRONMENT["TURNPIKE_CLUSTER_SECRET"]
            node = Node(directory, number, **place)
            node.ports["cluster"], node.data = 19400, directory / f"cluster/{number}"
            stack.callback(node.start("--node-id", str(number)).kill)
            cluster.append(node)
        yield [node.wait_ready() for node in cluster]


def total_usage(node, usage):
    """A plan's usage on a day. `None` while the response warns that it is incomplete."""
    days = {"startDate": usage["day"], "endDate": usage["day"], "limit": 500}
    found = node.client().get_usage(usagePlanId=usage["plan"], **days)
    if "x-turnpike-warning" in found["ResponseMetadata"]["HTTPHeaders"]:
        return None
    return sum(used for [(used, _)] in found["items"].values())


def test_a_cluster_of_0_4_0_returns_the_quota_tokens_that_it_saved_once(tmp_path, clocks, moment):
    usage = recorded("0.4.0", "reads.json")["0.4.0"]["usage in cluster.tar.gz"]
    unpack(file_of("0.4.0", "cluster.tar.gz"), tmp_path)
    saved = tmp_path / "cluster/3/quota-tokens"
    lines = saved.read_bytes()
    with stored_cluster(tmp_path, clocks, go_to(moment, usage["day"], 2)) as (*_, last):
        is_returned = lambda: not saved.exists() and total_usage(last, usage) == usage["requests"]
        eventually(is_returned, what="the saved tokens", pause=0.2)
        # A file that is read again, and that ends in the middle of a line, changes nothing.
        last.stop()
        saved.write_bytes(lines[:-9])
        last.start("--node-id", "3").wait_ready()
        eventually(is_returned, what="the same usage", pause=0.2)


def test_a_killed_cluster_of_0_5_0_bills_what_only_a_journal_has(tmp_path, clocks, moment):
    plans = recorded("0.5.0", "reads.json")["0.5.0"]["usage in cluster.tar.gz"]
    unpack(file_of("0.5.0", "cluster.tar.gz"), tmp_path)
    # A journal names the kernel's boot. After another boot, a node must assume a power cut.
    boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_bytes().strip()
    for journal in tmp_path.glob("cluster/*/usage-journal"):
        head, _, frames = journal.read_bytes().partition(b"\n")
        journal.write_bytes(head[: -len(boot)] + boot + b"\n" + frames)
    with stored_cluster(tmp_path, clocks, go_to(moment, plans[0]["day"], 2)) as cluster:
        totals = lambda: [total_usage(cluster[0], usage) for usage in plans]
        eventually(lambda: totals() == [it["amount"] for it in plans], what="the usage", pause=0.2)
