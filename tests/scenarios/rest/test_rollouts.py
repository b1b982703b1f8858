"""Rollouts: canaries that the cluster promotes, or rolls back, by itself."""

import http.server
import json
import pathlib
import threading

import pytest

import sockets
from conftest import Turns, eventually, fetch, free_port, nodes, refused, replace, serve
from consoles import Visitor
from consoles import words as text_of
from integrations import mock
from workload import Threads, leader_of

QUICK = {"--hold": "1s", "--interval": "1s", "--min-requests": "30"}
# Seconds between two looks at a rollout, each of which starts a process.
POLL = 0.5
# What the canary does is a stage variable's affair, which it alone has.
STATUS = """#set($now = "$context.requestTimeEpoch"){"statusCode":
#if($stageVariables.mode == "fail") 500
#elseif($stageVariables.mode == "flap" && $now.matches(".*[0-4]...")) 500
#else 200 #end}"""
TOLD = """#if($stageVariables.mode == "override")
#set($context.responseOverride.header.X-Old = "yes")#end"$context.deploymentId\""""


class Callers(Threads):
    """Requests to all nodes, and how they were answered."""

    def __init__(self, nodes, api, path="/c"):
        self.urls = [node.url(api, "prod", path) for node in nodes]
        self.over = threading.Event()
        self.statuses = set()
        self.threads = [threading.Thread(target=self.call, args=(url,)) for url in self.urls]

    def call(self, url):
        while not self.over.wait(0.05):
            try:
                self.statuses.add(fetch(url).status)
            except OSError:
                self.statuses.add("down")


class Stage:
    """A stage, and a second deployment that it does not serve yet."""

    def __init__(self, nodes, backend):
        self.nodes = nodes
        answer = mock(request=STATUS, response=TOLD)
        answer["responses"]["500"] = {"statusCode": "500"}
        slow = {
            "type": "http_proxy",
            "httpMethod": "GET",
            "uri": f"http://{backend}/${{stageVariables.path}}",
        }
        url = serve(
            nodes[0],
            {"/c": {"GET": (answer, {})}, "/slow": {"GET": (slow, {})}},
            variables={"path": "echo", "mode": "fine"},
        )
        self.api = url("").split("/")[-2]
        self.client = Turns(nodes)
        self.place = {"restApiId": self.api, "stageName": "prod"}
        self.base = self.shown()["deploymentId"]
        self.next = self.client.create_deployment(restApiId=self.api)["id"]

    def shown(self):
        return self.client.get_stage(**self.place)

    def run(self, *words, node=1):
        done = self.nodes[node].command(*words, "--output", "json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def canary(self, action, *words, **where):
        return self.run("canary", action, self.api, "prod", *words, **where)

    def start(self, *words):
        quick = [word for flag in QUICK.items() if flag[0] not in words for word in flag]
        return self.canary("start", "--deployment", self.next, *quick, *words)["rollout"]

    def rollout(self):
        return self.canary("status")["rollout"]

    def ends(self):
        """Waits until the rollout is over."""
        over = lambda: (found := self.rollout())["state"] not in ("running", "paused") and found
        return eventually(over, within=90, what="the end of the rollout", pause=POLL)


def actions(rollout):
    """The decisions, without those that only say that nothing happened."""
    return [
        (decision["action"], decision["percentTraffic"])
        for decision in rollout["decisions"]
        if decision["action"] != "held"
    ]


@pytest.fixture
def stage(three, backend):
    return Stage(three, backend)


def test_a_good_canary_is_promoted_step_by_step_and_no_request_fails(stage):
    with Callers(stage.nodes, stage.api) as callers:
        stage.start("--steps", "10,60", "--variable", "color=new")
        canary = stage.shown()["canarySettings"]
        assert (canary["deploymentId"], canary["percentTraffic"]) == (stage.next, 10)
        rollout = stage.ends()
    assert actions(rollout) == [("started", 10), ("raised", 60), ("promoted", 100)]
    assert callers.statuses == {200}
    shown = stage.shown()
    assert shown["deploymentId"] == stage.next and "canarySettings" not in shown
    assert shown["variables"] == {"path": "echo", "mode": "fine", "color": "new"}
    assert all(
        fetch(node.url(stage.api, "prod", "/c")).json() == stage.next for node in stage.nodes
    )


@pytest.mark.parametrize(
    ("path", "words", "reason"),
    [
        ("/c", ["--variable", "mode=fail"], "5xx responses"),
        ("/c", ["--variable", "mode=flap"], "5xx responses"),
        ("/slow", ["--variable", "path=wait", "--max-p99", "+50%"], "99th percentile"),
        ("/slow", ["--variable", "path=teapot", "--max-client-error-rate", "+1%"], "4xx responses"),
        ("/slow", ["--variable", "path=teapot"], "4xx responses"),
        ("/slow", ["--variable", "path=teapot", "--max-error-rate", "+0.5%"], "4xx responses"),
        (
            "/slow",
            ["--variable", "path=teapot", "--watch", "$context.isCanaryRequest"],
            "failures by field 1",
        ),
        # The stage has no access log, so only the rollout needs this variable.
        (
            "/c",
            ["--variable", "mode=override", "--watch", "$context.responseOverride.header.X-Old"],
            "failures by field 1",
        ),
    ],
)
def test_a_canary_that_is_worse_is_rolled_back(stage, path, words, reason):
    with Callers(stage.nodes, stage.api, path):
        stage.start("--steps", "30,60", "--hold", "60s", *words)
        rollout = stage.ends()
    assert actions(rollout) == [("started", 30), ("rolled-back", 0)]
    assert reason in rollout["decisions"][-1]["reason"]
    shown = stage.shown()
    assert shown["deploymentId"] == stage.base and "canarySettings" not in shown
    assert "path" in shown["variables"] and shown["variables"]["mode"] == "fine"


def test_client_errors_of_both_sides_do_not_hold_a_canary_back(stage):
    with Callers(stage.nodes, stage.api), Callers(stage.nodes[:1], stage.api, "/missing") as lost:
        stage.start("--steps", "50")
        assert stage.ends()["state"] == "promoted"
    assert lost.statuses == {403}


def test_a_plan_can_turn_off_the_comparison_of_client_errors(stage):
    with Callers(stage.nodes, stage.api, "/slow"):
        stage.start("--steps", "50", "--variable", "path=teapot", "--max-client-error-rate", "off")
        assert stage.ends()["state"] == "promoted"


def test_the_console_marks_the_figure_that_is_worse(stage):
    resources = stage.client.get_resources(restApiId=stage.api)["items"]
    lost = next(resource["id"] for resource in resources if resource["path"] == "/c")
    stage.client.delete_resource(restApiId=stage.api, resourceId=lost)
    visitor, page = Visitor(stage.nodes[0]).as_root(), f"/restapis/{stage.api}/stages/prod/canary"
    plan = {"steps": "50", "hold": "2s", "onFailure": "pause", "watch": "context.a, context.b:+1"}
    assert visitor.submit(f"{page}?do=start", **plan, minRequests="30").status == 200
    with Callers(stage.nodes, stage.api):
        eventually(lambda: stage.rollout()["state"] == "paused", what="the verdict", pause=POLL)
    shown = visitor.page(page)
    assert '<mark class="badge bad" title="worse">' in shown
    assert "GET /c" in text_of(shown) and "lost route" in text_of(shown)
    assert "$context.b" in text_of(shown)


def test_a_canary_without_requests_keeps_its_share(stage):
    stage.start("--steps", "50")
    held = lambda: stage.rollout()["decisions"][-1]["action"] == "held"
    eventually(held, what="the note that there is not enough yet", pause=POLL)
    assert stage.shown()["canarySettings"]["percentTraffic"] == 50


def test_operators_steer_a_rollout(stage):
    stage.start("--steps", "10,60", "--hold", "1h")
    stage.canary("pause")
    assert stage.canary("set", "25")["rollout"]["state"] == "paused"
    assert stage.shown()["canarySettings"]["percentTraffic"] == 25
    assert stage.canary("resume")["rollout"]["state"] == "running"
    rollout = stage.canary("promote")["rollout"]
    assert actions(rollout) == [
        ("started", 10),
        ("paused", 10),
        ("set", 25),
        ("resumed", 25),
        ("promoted", 100),
    ]
    assert all(
        "AKIATESTTESTTESTTEST, turnpike/" in entry["reason"] for entry in rollout["decisions"]
    )
    # And back, by the stage's history.
    served = stage.run("deployments", stage.api, "prod")["deployments"]
    assert [past["deploymentId"] for past in served] == [stage.next, stage.base]
    assert stage.run("rollback", stage.api, "prod") == {"deploymentId": stage.base}
    assert stage.shown()["deploymentId"] == stage.base


@pytest.mark.parametrize("by", ["command", "UpdateStage", "rollout"])
def test_a_rollback_warns_if_its_target_was_rolled_back(stage, by):
    def switch(deployment):
        patch = replace("/deploymentId", deployment)
        stage.client.update_stage(**stage.place, patchOperations=patch)

    if by == "rollout":
        stage.start("--hold", "1h")
        assert "warning" not in stage.run("rollback", stage.api, "prod")
    else:
        switch(stage.next)
        if by == "command":
            assert "warning" not in stage.run("rollback", stage.api, "prod")
        else:
            switch(stage.base)
        path = f"/restapis/{stage.api}/stages/prod/history?do=rollback&on={stage.next}"
        assert "was itself rolled back" in Visitor(stage.nodes[1]).as_root().page(path)
    target = ["--to", stage.next] if by == "rollout" else []
    done = stage.nodes[1].command("rollback", stage.api, "prod", *target, "--output", "json")
    warning = f"deployment {stage.next} was itself rolled back"
    assert done.returncode == 0 and f"warning: {warning}" in done.stderr
    assert warning in json.loads(done.stdout)["warning"]
    assert stage.shown()["deploymentId"] == stage.next


def test_calls_of_aws_adjust_a_rollout_or_end_it(stage):
    stage.start("--steps", "10,60", "--hold", "1h")
    change = lambda *patch: stage.client.update_stage(**stage.place, patchOperations=list(patch))
    change(*replace("/canarySettings/percentTraffic", "20"))
    last = lambda: (stage.rollout()["state"], *actions(stage.rollout())[-1])
    eventually(lambda: last() == ("running", "set", 20), what="the new share")
    change({"op": "remove", "path": "/canarySettings"})
    eventually(lambda: last()[:2] == ("ended", "ended"), what="the end of the rollout")
    stage.start("--steps", "10", "--hold", "1h")
    change(
        *replace("/canarySettings/percentTraffic", "0.0"),
        {"op": "copy", "from": "/canarySettings/deploymentId", "path": "/deploymentId"},
    )
    eventually(lambda: last()[:2] == ("promoted", "promoted"), what="the promotion")
    assert stage.shown()["canarySettings"]["percentTraffic"] == 0


def test_a_tag_rolls_new_deployments_out_unseen_by_clients_of_aws(stage):
    tag = "steps=10/60 hold=1s interval=1s min-requests=30"
    arn = f"arn:aws:apigateway:us-east-1::/restapis/{stage.api}/stages/prod"
    stage.client.tag_resource(resourceArn=arn, tags={"turnpike:canary-rollout": tag})
    with Callers(stage.nodes, stage.api) as callers:
        stage.client.update_stage(
            **stage.place,
            patchOperations=replace("/deploymentId", stage.next)
            + replace("/variables/mode", "new"),
        )
        shown = stage.shown()
        assert shown["deploymentId"] == stage.next and "canarySettings" not in shown
        assert shown["variables"]["mode"] == "new"
        # As Terraform does, which has replaced it.
        stage.client.delete_deployment(restApiId=stage.api, deploymentId=stage.base)
        stage.client.update_stage(**stage.place, patchOperations=replace("/description", "new"))
        begun = lambda: stage.canary("status")["rollout"]
        eventually(begun, what="the rollout")
        assert begun()["baseDeploymentId"] == stage.base
        rollout = stage.ends()
    assert actions(rollout) == [("started", 10), ("raised", 60), ("promoted", 100)]
    assert stage.shown()["deploymentId"] == stage.next
    assert stage.shown()["variables"] == {"path": "echo", "mode": "new"}
    assert callers.statuses == {200}


def test_a_deleted_deployment_is_served_as_long_as_a_stage_needs_it(stage):
    other = {"restApiId": stage.api, "stageName": "other"}
    held = {"turnpike:canary-rollout": "steps=50 hold=1h"}
    stage.client.create_stage(**other, deploymentId=stage.base, variables={"mode": "fine"})
    for place in (stage.place, other):
        arn = f"arn:aws:apigateway:us-east-1::/restapis/{stage.api}/stages/{place['stageName']}"
        stage.client.tag_resource(resourceArn=arn, tags=held)
        stage.client.update_stage(**place, patchOperations=replace("/deploymentId", stage.next))
    stage.client.delete_deployment(restApiId=stage.api, deploymentId=stage.base)
    eventually(lambda: stage.rollout(), what="the rollout")
    stage.canary("promote")
    stage.client.update_stage(**other, patchOperations=replace("/description", "x"))
    served = {fetch(stage.nodes[0].url(stage.api, "other", "/c")).json() for _ in range(40)}
    assert stage.base in served
    # The way back has the deployment again.
    assert stage.run("canary", "rollback", stage.api, "other")["rollout"]["state"] == "rolled-back"
    assert stage.client.get_stage(**other)["deploymentId"] == stage.base
    assert stage.client.get_deployment(restApiId=stage.api, deploymentId=stage.base)


def test_what_is_wrong_is_told(stage):
    for words, message in [
        (("start", "--deployment", "zzz"), "the API has no deployment zzz"),
        (("start", "--deployment", stage.base), f"already serves deployment {stage.base}"),
        (
            ("start", "--deployment", stage.next, "--steps", "5,1"),
            "expected increasing percentages",
        ),
        (("start", "--deployment", stage.next, "--hold", "soon"), "such as 90s, 2m or 1h30m"),
        (("start", "--deployment", stage.next, "--variable", "a=b c"), "variable value 'b c'"),
        (("pause",), "no rollout of this stage is in progress"),
    ]:
        action, *rest = words
        done = stage.nodes[2].command("canary", action, stage.api, "prod", *rest)
        assert (done.returncode, message in done.stderr) == (1, True), done.stderr
    done = stage.nodes[2].command("canary", "status", stage.api, "none")
    assert "the stage does not exist" in done.stderr
    stage.start("--hold", "1h")
    done = stage.nodes[0].command("canary", "start", stage.api, "prod", "--deployment", stage.next)
    assert "a rollout of this stage is in progress" in done.stderr
    stage.canary("rollback")
    arn = f"arn:aws:apigateway:us-east-1::/restapis/{stage.api}/stages/prod"
    wrong = lambda: stage.client.tag_resource(
        resourceArn=arn, tags={"turnpike:canary-rollout": "steps=x"}
    )
    refused(wrong, "BadRequestException", 400)


def test_a_webhook_is_told_how_a_rollout_ends(stage):
    told = []

    class Hook(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            told.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            # The first attempt fails, as if the address were not ready.
            self.send_response(200 if len(told) > 1 else 503)
            self.end_headers()

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stage.start("--hold", "1h", "--webhook", f"http://127.0.0.1:{server.server_address[1]}/")
        stage.canary("promote")
        eventually(lambda: len(told) == 2, what="the second attempt")
        server.shutdown()
    # Each decision is counted once, whatever is stored besides.
    counted = f'turnpike_rollout_decisions_total{{api="{stage.api}",stage="prod",action="%s"}}'
    figures = [node.figures() for node in stage.nodes]
    for action in ("started", "promoted"):
        assert sum(float(each.get(counted % action, 0)) for each in figures) == 1, action
    assert (told[1]["state"], told[1]["stage"]) == ("promoted", "prod")
    assert told[1]["deployment"] == stage.next


def test_a_failing_background_job_is_counted_and_logged_once(stage):
    series = 'turnpike_background_failures_total{task="rollouts"}'
    failures = lambda: sum(float(node.figures().get(series, 0)) for node in stage.nodes)
    before = failures()
    stage.start("--hold", "1h", "--webhook", f"http://127.0.0.1:{free_port()}/")
    stage.canary("promote")
    eventually(lambda: failures() >= before + 2, what="two failed attempts", pause=1)
    logs = [pathlib.Path(f"{node.data}.log").read_text().splitlines() for node in stage.nodes]
    is_warning = lambda line: stage.api in line and "failed to call a rollout's webhook" in line
    assert max(sum(map(is_warning, log)) for log in logs) == 1


def test_deployments_are_compared(stage):
    client = stage.client
    resources = client.get_resources(restApiId=stage.api)["items"]
    slow = next(found["id"] for found in resources if found["path"] == "/slow")
    method = {"restApiId": stage.api, "resourceId": slow, "httpMethod": "GET"}
    client.update_integration(**method, patchOperations=replace("/uri", "http://new.example/"))
    client.update_method(**method, patchOperations=replace("/apiKeyRequired", "true"))
    later = client.create_deployment(restApiId=stage.api)["id"]
    compared = stage.run("deployments", stage.api, "prod", "--diff", stage.next, later)
    found = {(one["of"], one["member"]): one.get("after") for one in compared["differences"]}
    assert found == {
        ("GET /slow", "apiKeyRequired"): True,
        ("GET /slow", "integration.uri"): "http://new.example/",
    }


def test_a_rollout_survives_the_kill_of_the_leader_at_each_step(tmp_path, backend):
    with nodes(tmp_path, 3) as cluster:
        stage = Stage(cluster, backend)
        with Callers(cluster, stage.api) as callers:
            stage.start("--steps", "10,40,80", "--hold", "2s")
            for share in (10, 40, 80):
                log = lambda node: actions(stage.canary("status", node=node)["rollout"])
                leader = leader_of(cluster)
                other = (cluster.index(leader) + 1) % 3
                reached = lambda: any(percent == share for _, percent in log(other))
                eventually(reached, within=60, what=f"a share of {share} percent", pause=POLL)
                leader.kill()
                leader_of(cluster)
                leader.start().wait_ready()
            rollout = stage.ends()
        assert actions(rollout) == [
            ("started", 10),
            ("raised", 40),
            ("raised", 80),
            ("promoted", 100),
        ]
        assert callers.statuses <= {200, "down"}


def test_connections_stay_on_their_side_while_a_websocket_api_is_rolled_out(three):
    api = sockets.make(three[0], {"$default": sockets.mock('{"canary": $context.isCanaryRequest}')})
    client = three[1].client("apigatewayv2")
    place = {"ApiId": api, "StageName": "prod"}
    shown = lambda: client.get_stage(**place)["DeploymentId"]
    base, later = shown(), client.create_deployment(ApiId=api)["DeploymentId"]
    canary = lambda *words: three[2].command("canary", *words, "--output", "json")
    begun = canary("start", api, "prod", "--deployment", later, "--steps", "40", "--hold", "1h")
    assert begun.returncode == 0, begun.stderr
    with sockets.sockets(*[(node, api) for node in three for _ in range(10)]) as connections:
        sides = lambda: [connection.ask({"action": "x"})["canary"] for connection in connections]
        first = sides()
        assert set(first) == {True, False} and sides() == first
        assert canary("set", api, "prod", "70").returncode == 0
        assert all(now or not before for before, now in zip(first, sides(), strict=True))
        # AWS has no canaries of WebSocket APIs, so its clients see none.
        assert shown() == base and "CanarySettings" not in client.get_stage(**place)
        refused(
            lambda: client.delete_deployment(ApiId=api, DeploymentId=later),
            "BadRequestException",
            400,
        )
        assert canary("promote", api, "prod").returncode == 0
        assert shown() == later
        assert connections[0].connection.state.name == "OPEN"
