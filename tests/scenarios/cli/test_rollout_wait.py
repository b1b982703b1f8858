"""A pipeline learns whether its deployment is live."""

import json
import types
import uuid

import pytest

from canaries import Backend, Callers, Stage
from pools import started_targets

QUICK = "--steps 50 --hold 1s --min-requests 10 --max-slowdown off --variable side=canary"
TAGS = {"turnpike:canary-rollout": "steps=50 hold=1s min-requests=10 max-slowdown=off"}


@pytest.fixture
def start():
    with started_targets() as function:
        yield function


@pytest.mark.parametrize(
    ("kind", "fault", "words", "state", "error"),
    [
        ("plain", "none", [], "promoted", None),
        ("websocket", "500", [], "rolled-back", "was rolled back"),
        ("plain", "500", ["--on-failure", "pause"], "paused", "its rollout is paused"),
        ("plain", "none", ["--mirror", "1h", "--wait-timeout", "1s"], "running", "timed out"),
    ],
)
def test_start_deploys_the_draft_and_exits_with_the_result(
    one, start, kind, fault, words, state, error
):
    stage = Stage([one], start, kind)
    stage.backend.faults["canary"] = fault
    with Callers(stage, ["list"], per_node=2):
        words = [stage.api, "prod", *QUICK.split(), *words, "--wait", "--output", "json"]
        done = one.command("canary", "start", *words, timeout=120)
    assert json.loads(done.stdout)["rollout"]["state"] == state
    assert done.returncode == bool(error) and (error or "started at 50") in done.stderr
    if state == "promoted":
        one.command("rollback", stage.api, "prod").check_returncode()
        assert one.command("canary", "status", stage.api, "prod", "--wait").returncode == 1


def test_a_start_that_does_not_happen_leaves_no_deployment(one, start):
    stage = Stage([one], start)
    run = lambda *words: one.command("canary", "start", stage.api, "prod", *words)
    assert "warning: the plan starts at 100 percent" in run("--steps", "100", "--dry-run").stdout
    assert "expected increasing percentages" in run("--steps", "5,1").stderr
    assert len(stage.client.get_deployments(restApiId=stage.api)["items"]) == 1


@pytest.mark.parametrize("kind", ["rest", "http", "auto-deploy"])
def test_an_import_says_whether_its_deployment_is_live(one, start, tmp_path, kind):
    backend = Backend()
    backend.faults |= {"broken": "500", "later": "none"}
    (target,) = start(backend)
    file = tmp_path / "api.json"
    paths = {"/list": {"get": {"responses": {"200": {"description": ""}}}}}
    info = {"title": uuid.uuid4().hex, "version": "1"}
    file.write_text(json.dumps({"openapi": "3.0.1", "info": info, "paths": paths}))

    def run(side, *words):
        words = ["--backend", f"http://{target.address}/{side}", "--yes", *words]
        return one.command("import", file, "--type", "rest" if kind == "rest" else "http", *words)

    first = json.loads(run("base", "--stage", "prod", "--wait", "--output", "json").stdout)
    assert first["isLive"] and first["rollout"] is None
    api = first["api"].get("id") or first["api"]["apiId"]
    arn = f"arn:aws:apigateway:us-east-1::/%s/{api}/stages/prod"
    if kind == "rest":
        one.client().tag_resource(resourceArn=arn % "restapis", tags=TAGS)
    else:
        client = one.client("apigatewayv2")
        client.update_stage(ApiId=api, StageName="prod", AutoDeploy=kind == "auto-deploy")
        client.tag_resource(ResourceArn=arn % "apis", Tags=TAGS)
    said = run("broken", "--stage", "prod").stdout
    assert "not live yet" in said and "deployed" not in said
    with Callers(types.SimpleNamespace(nodes=[one], api=api, kind=kind, headers={}), ["list"]):
        done = one.command("canary", "status", api, "prod", "--wait")
        assert done.returncode == 1 and "was rolled back" in done.stderr
        # A pipeline that runs again must fail again.
        done = run("broken", "--stage", "prod", "--wait")
        assert done.returncode == 1 and "was rolled back" in done.stderr
        assert "deployed" not in done.stdout
        done = run("canary", "--stage", "prod", "--wait")
        assert done.returncode == 0 and "deployed to stage prod" in done.stdout
    advice = "a rollout starts" if kind == "auto-deploy" else "--stage-name prod"
    assert advice in run("later").stdout
