"""Rollouts that judge each route, warn before they start, and mirror requests."""

import collections
import gzip
import http.client
import http.server
import itertools
import json
import random
import threading
import time

import pytest

import sockets
from conftest import eventually, fetch, nodes, replace, serve
from releases import founded_by_previous, needs_previous
from workload import Threads, leader_of

# The criteria keep their defaults. Only the pace differs.
QUICK = {"steps": [50], "hold": "1h", "interval": "1s"}
# On a busy test machine, latencies reflect the load rather than the deployment.
MIRROR = {"mirror": "1h", "mirrorSample": 100, "interval": "1s", "maxSlowdown": "off"}
SECRET = "ann@example.com"
Arrival = collections.namedtuple("Arrival", "mode method path marker body")


class Shop(http.server.BaseHTTPRequestHandler):
    """Serves /MODE/ROUTE. The base's mode is `base`; other modes name a fault of the canary."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        _, mode, route = self.path.split("/", 2)
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        marker = self.headers.get("X-Turnpike-Mirror")
        self.server.arrivals.append(Arrival(mode, self.command, route, marker, sent))
        fault = mode.removeprefix("rare-") if route == "rare" else mode
        item = {"id": random.random(), "price": "1" if fault == "type" else 1}
        document = {"items": [item], "owners": {SECRET: {"name": "Ann", "age": 7}}}
        if random.random() < 0.5:
            document["hint"] = "an optional field"
        if fault == "field":
            del document["owners"][SECRET]["age"]
        if fault == "added":
            document["color"] = "red"
        # The backend's latency is the input of the scenario, not a wait for a result.
        time.sleep(self.server.latency * (2 if fault == "slow" else 1))
        body = gzip.compress(json.dumps(document).encode())
        self.send_response(int(fault) if fault.isdigit() else 200)
        self.send_header("X-Mode", mode)
        self.send_header("Cache-Control", "no-store" if fault == "header" else "max-age=5")
        self.send_header("Content-Encoding", "gzip")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.wfile.write(b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body))

    do_POST = do_GET

    def log_message(self, *_):
        pass


@pytest.fixture
def shop():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Shop) as server:
        server.arrivals, server.latency = [], 0
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


class Stage:
    """A REST API with the routes GET /busy, GET /rare and POST /order."""

    def __init__(self, cluster, shop):
        self.nodes, self.client = cluster, cluster[0].client()
        self.backend = f"http://127.0.0.1:{shop.server_address[1]}/${{stageVariables.mode}}"
        paths = {}
        for verb, path in [("GET", "/busy"), ("GET", "/rare"), ("POST", "/order")]:
            proxy = {"type": "http_proxy", "httpMethod": verb, "uri": self.backend + path}
            paths[path] = {verb: (proxy, {})}
        self.api = serve(cluster[0], paths, variables={"mode": "base"})("").split("/")[-2]
        self.arn = f"arn:aws:apigateway:us-east-1::/restapis/{self.api}/stages/prod"

    def method(self, path):
        resources = self.client.get_resources(restApiId=self.api)["items"]
        resource = next(found["id"] for found in resources if found["path"] == path)
        return {"restApiId": self.api, "resourceId": resource, "httpMethod": "GET"}

    def break_rare(self, fault):
        if fault == "lost":
            self.client.delete_method(**self.method("/rare"))
        if fault == "closed":
            patch = replace("/disableExecuteApiEndpoint", "true")
            self.client.update_rest_api(restApiId=self.api, patchOperations=patch)
        if fault == "key":
            patch = replace("/apiKeyRequired", "true")
            self.client.update_method(**self.method("/rare"), patchOperations=patch)

    def deploy(self):
        return self.client.create_deployment(restApiId=self.api)["id"]

    def command(self, action, *words, node=0):
        return self.nodes[node].command("canary", action, self.api, "prod", *words)

    def canary(self, action, *words, node=0):
        done = self.command(action, *words, "--output", "json", node=node)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def flags(self, mode, plan):
        words = ["--deployment", self.deploy(), "--variable", f"mode={mode}"]
        for name, value in plan.items():
            flag = "".join(f"-{it.lower()}" if it.isupper() else it for it in name)
            words += [f"--{flag}", ",".join(map(str, value)) if type(value) is list else str(value)]
        return words

    def start(self, mode, **plan):
        return self.canary("start", *self.flags(mode, plan))["rollout"]

    def wait(self, condition, node=0, within=120):
        def look():
            rollout = self.canary("status", node=node)["rollout"]
            return rollout and condition(rollout) and rollout

        return eventually(look, within=within, what="the rollout's progress", pause=0.5)

    def ends(self, **options):
        return self.wait(lambda rollout: rollout["state"] != "running", **options)

    def call(self, path, node=0, **options):
        return fetch(self.nodes[node].url(self.api, "prod", path), **options)


class Callers(Threads):
    """Requests to all nodes. `seen` has the status and the backend's mode of the responses."""

    def __init__(self, stage, paths, pause=0.005):
        self.stage, self.paths, self.pause = stage, paths, pause
        self.over, self.seen = threading.Event(), set()
        places = range(len(stage.nodes))
        self.threads = [threading.Thread(target=self.call, args=(node,)) for node in places]

    def call(self, node):
        for path in itertools.cycle(self.paths):
            if self.over.wait(self.pause):
                return
            try:
                response = self.stage.call(path, node)
                self.seen.add((response.status, response.headers["X-Mode"]))
            except (OSError, http.client.HTTPException):
                self.over.wait(0.05)


@pytest.fixture
def stage(three, shop):
    return Stage(three, shop)


def verdict(rollout):
    last = rollout["decisions"][-1]
    return rollout["state"], last["comparison"]["route"], last["comparison"]["cause"]


TWO_PERCENT = ["/busy"] * 49 + ["/rare"]
FAULTS = [
    ("500", "GET /busy", "5xx responses"),
    ("lost", "GET /rare", "lost route"),
    ("key", "GET /rare", "401 or 403 responses"),
    ("slow", "GET /busy", "median latency"),
    ("rare-502", "GET /rare", "5xx responses"),
]


@pytest.mark.parametrize(
    ("plan", "fault", "route", "cause"),
    [
        *((QUICK, *case) for case in FAULTS),
        ({}, *FAULTS[0]),
        # The same faults at the default plan's pace, which only takes more time.
        *(pytest.param({}, *case, marks=pytest.mark.long) for case in FAULTS[1:]),
    ],
)
def test_default_criteria_roll_back_each_fault_and_name_it(stage, shop, plan, fault, route, cause):
    shop.latency = 0.3 if fault == "slow" else 0
    stage.break_rare(fault)
    # The quick plan gives the rare route 7 percent, which is still within the stage's tolerance.
    with Callers(stage, TWO_PERCENT[-15:] if plan and route == "GET /rare" else TWO_PERCENT):
        stage.start(fault, **plan)
        rollout = stage.ends(within=120 if plan else 1800)
    assert verdict(rollout) == ("rolled-back", route, cause)
    assert f"{route}: {cause}" in rollout["decisions"][-1]["reason"]
    assert any(point["base"]["requests"] for point in rollout["timeline"])


def test_a_canary_whose_endpoint_is_disabled_is_rolled_back(stage):
    stage.break_rare("closed")
    with Callers(stage, ["/busy"]):
        stage.start("x", **QUICK)
        assert verdict(stage.ends()) == ("rolled-back", "GET /busy", "401 or 403 responses")


def test_a_route_that_falls_to_the_default_route_does_not_hide(stage):
    client = stage.nodes[0].client("apigatewayv2")
    stage.api = api = client.create_api(Name="falls", ProtocolType="HTTP")["ApiId"]
    routes = {}
    base = stage.backend.replace("${stageVariables.mode}", "base")
    for key, uri in [("GET /a/{id}", f"{base}/a"), ("$default", base.replace("base", "404/x"))]:
        integration = client.create_integration(
            ApiId=api,
            IntegrationType="HTTP_PROXY",
            IntegrationMethod="GET",
            IntegrationUri=uri,
            PayloadFormatVersion="1.0",
        )
        target = f"integrations/{integration['IntegrationId']}"
        routes[key] = client.create_route(ApiId=api, RouteKey=key, Target=target)["RouteId"]
    stage.deploy = lambda: client.create_deployment(ApiId=api)["DeploymentId"]
    client.create_stage(ApiId=api, StageName="prod", DeploymentId=stage.deploy())
    assert stage.call("/a/1").status == 200
    client.delete_route(ApiId=api, RouteId=routes["GET /a/{id}"])
    with Callers(stage, ["/a/1", "/other"]):
        assert [it["route"] for it in stage.start("x", **QUICK)["warnings"]] == ["GET /a/{id}"]
        rollout = stage.ends()
    assert verdict(rollout) == ("rolled-back", "GET /a/{id}", "lost route")
    assert "its requests go to $default" in rollout["decisions"][-1]["reason"]


@pytest.mark.parametrize(("fault", "kind"), [("lost", "missing"), ("key", "needs-api-key")])
def test_a_rollout_warns_only_about_routes_with_traffic(stage, fault, kind):
    stage.break_rare(fault)
    flags = [*stage.flags("x", {}), "--dry-run"]
    assert stage.canary("start", *flags) == {"warnings": []}
    stage.call("/rare", node=2)
    assert "warning: GET /rare has traffic, but" in stage.command("start", *flags).stdout
    assert stage.canary("status")["rollout"] is None
    stage.client.tag_resource(resourceArn=stage.arn, tags={"turnpike:canary-rollout": "hold=1h"})
    stage.client.create_deployment(restApiId=stage.api, stageName="prod")
    warnings = stage.wait(bool)["warnings"]
    assert [(it["route"], it["kind"]) for it in warnings] == [("GET /rare", kind)]


@pytest.mark.parametrize(
    ("fault", "cause", "subject"),
    [
        ("rare-500", "5xx responses", ""),
        ("lost", "lost route", ""),
        ("key", "401 or 403 responses", ""),
        ("rare-field", "removed field", "$.owners.*.age"),
        ("rare-type", "changed type", "$.items[].price"),
        ("rare-header", "changed header", "cache-control"),
    ],
)
def test_a_mirror_step_stops_a_canary_that_is_broken_on_a_rare_route(stage, fault, cause, subject):
    stage.break_rare(fault)
    stage.start(fault, **MIRROR, mirrorHeaders="Cache-Control")

    # The other route pays for the repetitions.
    def is_over(rollout):
        assert {stage.call("/order", method="POST").status for _ in range(20)} == {200}
        assert stage.call("/rare").headers["X-Mode"] == "base"
        return rollout["state"] != "running"

    rollout = stage.wait(is_over)
    assert verdict(rollout) == ("rolled-back", "GET /rare", cause)
    assert rollout["mirror"]["differences"][0]["subject"] == subject
    shown = stage.command("status", "--once").stdout
    assert f"worse      GET /rare: {cause}" in shown and SECRET not in shown + json.dumps(rollout)


def test_a_mirror_step_stops_a_slow_canary(stage, shop):
    shop.latency = 0.3
    stage.start("slow", mirror="1h", mirrorSample=100, interval="1s")
    with Callers(stage, ["/busy"]) as callers:
        assert verdict(stage.ends()) == ("rolled-back", "GET /busy", "median latency")
    assert callers.seen == {(200, "base")}


def test_a_healthy_canary_passes_the_mirror_step_despite_noise_and_new_fields(stage):
    rollout = stage.start("added", **{**MIRROR, **QUICK, "mirror": "1s"}, mirrorHeaders="x-absent")
    assert rollout["isMirroring"] and rollout["percentTraffic"] == 0
    held = stage.wait(lambda rollout: rollout["decisions"][-1]["action"] == "held")
    assert held["isMirroring"] and held["mirror"]["compared"] == 0
    with Callers(stage, ["/busy"], pause=0.02):
        rollout = stage.wait(lambda rollout: not rollout["isMirroring"])
    assert (rollout["state"], rollout["percentTraffic"]) == ("running", 50)
    found = {(it["kind"], it["subject"], it["result"]) for it in rollout["mirror"]["differences"]}
    assert ("field-added", "$.color", "tolerated") in found


def test_copies_are_marked_and_are_not_callers_requests(stage, shop):
    client, stages = stage.client, [{"apiId": stage.api, "stage": "prod"}]
    stage.break_rare("key")
    client.create_deployment(restApiId=stage.api, stageName="prod")
    quota = {"limit": 25, "period": "MONTH"}
    plan = client.create_usage_plan(name=stage.api, apiStages=stages, quota=quota)["id"]
    key = client.create_api_key(name=stage.api, enabled=True)
    client.create_usage_plan_key(usagePlanId=plan, keyId=key["id"], keyType="API_KEY")
    stage.start("same", **MIRROR)
    forged = {"X-Api-Key": key["value"], "X-Turnpike-Mirror": "forged"}
    for _ in range(25):
        assert stage.call("/order", method="POST", body=b"once").status == 200
        assert stage.call("/rare", headers=forged).status == 200
    stage.wait(lambda rollout: rollout["mirror"]["compared"] > 0)
    arrivals = collections.Counter((it.mode, it.method, it.marker) for it in list(shop.arrivals))
    assert arrivals.pop(("base", "GET", None)) == arrivals.pop(("base", "POST", None)) == 25
    assert set(arrivals) - {("base", "GET", "true")} == {("same", "GET", "true")}
    figures = stage.nodes[0].figures().items()
    counted = [it for it in figures if stage.api in it[0] and "Canary" in it[0] and float(it[1])]
    assert not counted


@pytest.mark.parametrize("rare", ["open", "lost"])
def test_requests_that_the_base_rejects_are_not_mirrored_whatever_their_status(stage, shop, rare):
    client = stage.client
    stage.break_rare("key")
    client.put_gateway_response(restApiId=stage.api, responseType="DEFAULT_4XX", statusCode="402")
    client.create_deployment(restApiId=stage.api, stageName="prod")
    patch = replace("/apiKeyRequired", "false")
    client.update_method(**stage.method("/rare"), patchOperations=patch)
    stage.break_rare(rare)
    stage.start("same", **MIRROR)

    def has_compared(rollout):
        assert (stage.call("/rare").status, stage.call("/busy").status) == (402, 200)
        return rollout["state"] != "running" or rollout["mirror"]["compared"] >= 3

    rollout = stage.wait(has_compared)
    assert rollout["state"] == "running"
    assert {it["route"] for it in rollout["mirror"]["differences"]} <= {"GET /busy"}
    assert {it.path for it in list(shop.arrivals)} == {"busy"}


def test_requests_with_side_effects_are_copied_once_and_never_repeated(stage, shop):
    stage.start("500", **MIRROR, mirrorMethods="POST")
    numbers = itertools.count()

    def is_over(rollout):
        for number in itertools.islice(numbers, 10):
            assert stage.call("/order", method="POST", body=b"%9999d" % number).status == 200
        return rollout["state"] != "running"

    assert verdict(stage.wait(is_over)) == ("rolled-back", "POST /order", "5xx responses")
    arrivals = collections.Counter((it.mode, it.body) for it in list(shop.arrivals))
    assert set(arrivals.values()) == {1}
    assert all(("base", body) in arrivals for _, body in arrivals)


@pytest.mark.parametrize("method", ["GET", "POST"])
def test_many_healthy_routes_do_not_use_up_the_copies_of_a_broken_one(stage, method):
    proxy = lambda verb, path: {
        "type": "http_proxy",
        "httpMethod": verb,
        "uri": stage.backend + path,
    }
    healthy = [f"/r{number}" for number in range(25)]
    paths = {path: {"GET": (proxy("GET", path), {})} for path in healthy}
    paths["/rare"] = {method: (proxy(method, "/rare"), {})}
    stage.api = serve(stage.nodes[0], paths, variables={"mode": "base"})("").split("/")[-2]
    stage.start(
        "rare-field", **MIRROR | {"mirrorSample": 20}, mirrorMethods="POST", mirrorIgnore="hint"
    )

    def is_over(rollout):
        for number, path in enumerate(healthy * 2):
            assert stage.call(path).status == 200
            if number % (5 if method == "POST" else 50) == 4:
                assert stage.call("/rare", method=method).status == 200
        return rollout["state"] != "running"

    assert verdict(stage.wait(is_over)) == ("rolled-back", f"{method} /rare", "removed field")


def test_callers_never_reach_a_tagged_canary_although_the_leader_dies(tmp_path, shop):
    with nodes(tmp_path, 3) as cluster:
        stage = Stage(cluster, shop)
        tags = {
            "turnpike:canary-rollout": "mirror=1h mirror-sample=100 interval=1s max-slowdown=off",
            "turnpike:canary-sticky": "source-ip",
        }
        stage.client.tag_resource(resourceArn=stage.arn, tags=tags)
        leader = leader_of(cluster)
        other = (cluster.index(leader) + 1) % 3
        with Callers(stage, ["/busy"], pause=0.02) as callers:
            stage.client.create_deployment(
                restApiId=stage.api, stageName="prod", variables={"mode": "rare-500"}
            )
            stage.wait(lambda rollout: rollout["mirror"]["compared"] > 0)
            leader.kill()
            with Callers(stage, ["/rare"], pause=0.1) as rare:
                rollout = stage.ends(node=other)
        assert verdict(rollout) == ("rolled-back", "GET /rare", "5xx responses")
        assert {decision["percentTraffic"] for decision in rollout["decisions"]} == {0}
        assert callers.seen | rare.seen == {(200, "base")}


def test_websocket_apis_are_judged_by_route_and_cannot_be_mirrored(stage):
    reply = sockets.mock("{}")
    stage.api = api = sockets.make(stage.nodes[0], {"kept": reply, "gone": reply})
    client = stage.nodes[0].client("apigatewayv2")
    stage.deploy = lambda: client.create_deployment(ApiId=api)["DeploymentId"]
    gone = next(it for it in client.get_routes(ApiId=api)["Items"] if it["RouteKey"] == "gone")
    client.delete_route(ApiId=api, RouteId=gone["RouteId"])
    done = stage.command("start", *stage.flags("x", MIRROR))
    assert done.returncode == 1 and "WebSocket APIs can't be mirrored" in done.stderr
    with sockets.sockets(*[(stage.nodes[0], api)] * 30) as connections:
        connections[0].ask({"action": "gone"})
        assert [it["route"] for it in stage.start("x", **QUICK)["warnings"]] == ["gone"]

        def is_over(rollout):
            for connection in connections:
                connection.ask({"action": "gone"})
            return rollout["state"] != "running"

        assert verdict(stage.wait(is_over)) == ("rolled-back", "gone", "lost route")


def hand_over(node, successor):
    """Makes the successor lead a cluster of two. A leader that stops transfers its role."""

    def leads():
        if leader_of([node, successor]) is successor:
            return True
        node.stop()
        node.start().wait_ready()

    eventually(leads, within=90, what="another leader")


@needs_previous
def test_a_node_of_the_previous_release_mirrors_requests(tmp_path, shop):
    with nodes(tmp_path, 2, founded_by_previous) as (old, new):
        hand_over(old, new)
        stage = Stage([new, old], shop)
        stage.start("rare-500", **MIRROR)
        rollout = stage.wait(lambda it: stage.call("/rare", node=1) and it["state"] != "running")
        assert verdict(rollout) == ("rolled-back", "GET /rare", "5xx responses")


@needs_previous
@pytest.mark.parametrize("leader", [0, 1], ids=["previous", "current"])
def test_a_rollout_is_decided_with_a_node_of_the_previous_release(tmp_path, shop, leader):
    with nodes(tmp_path, 2, founded_by_previous) as cluster:
        hand_over(cluster[1 - leader], cluster[leader])
        stage = Stage([cluster[leader], cluster[1 - leader]], shop)
        with Callers(stage, ["/busy"]):
            for fault, state in ("500", "rolled-back"), ("same", "promoted"):
                stage.start(fault, steps=[30, 60], hold="1s", minRequests=30, maxSlowdown="off")
                assert [stage.ends(node=node)["state"] for node in (0, 1)] == [state] * 2
