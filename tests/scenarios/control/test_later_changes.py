"""Automation does not revert what an operator has done since, and says what it is about to do."""

import json

import pytest

from conftest import eventually, fetch, replace
from imports import Service
from stacks import Stack, mock_api, resource

SLOW = ("--steps", "50", "--hold", "1h")


@pytest.fixture(params=["rest", "http"])
def service(one, backend, tmp_path, request):
    return Service(one, backend, tmp_path, request.param)


def canary(service, *words, stage="live"):
    done = service.node.command("canary", words[0], service.id, stage, *words[1:])
    return done.returncode, done.stdout + done.stderr


def set_variable(service, value, stage="live"):
    if service.kind == "rest":
        patch = replace("/variables/side", value)
        service.call("update_stage", stageName=stage, patchOperations=patch)
    else:
        service.call("update_stage", StageName=stage, StageVariables={"side": value})


def test_a_deployment_ends_the_rollout(service):
    service.imports()
    assert canary(service, "start", *SLOW)[0] == 0
    assert "ends its rollout" in service.run("--quota", "9/day", "--dry-run").stderr
    service.imports("--quota", "9/day", "--wait")
    assert "will not be promoted" in service.printed
    assert {service.get().status for _ in range(20)} == {403}
    eventually(lambda: service.standing()["rollout"]["state"] not in ("running", "paused"))
    assert canary(service, "promote")[0] == 1
    assert {service.get().status for _ in range(20)} == {403}


def test_a_promotion_keeps_a_variable_that_was_changed_since(service):
    service.imports(backend=service.backend + "/${stageVariables.side}")
    set_variable(service, "old")
    assert canary(service, "start", *SLOW, "--variable", "side=canary")[0] == 0
    set_variable(service, "fixed")
    assert canary(service, "promote")[0] == 0
    assert service.get().json()["path"] == "/fixed/orders"


def test_a_rollout_shows_that_it_takes_the_backend_of_another_stage(service):
    service.imports()
    service.imports(stage="staging", backend="http://127.0.0.1:1")
    assert "all stages share one definition" in service.printed
    _, printed = canary(service, "start", *SLOW, "--dry-run")
    assert f"{service.backend}/orders → http://127.0.0.1:1/orders" in printed
    assert "the backend of the stage staging" in printed


def test_a_rollout_warns_of_what_nothing_uses(service):
    service.imports(backend=service.backend + "/${stageVariables.side}")
    start = ("start", *SLOW, "--dry-run")
    assert "warning" not in canary(service, *start, "--variable", "side=a")[1]
    assert "did you mean side?" in canary(service, *start, "--variable", "sdie=a")[1]
    watch = ("--watch", "$context.authorizer.faild:+1%")
    assert "may never be set" in canary(service, *start, *watch)[1]


def test_a_misspelled_stage_is_named_with_the_others(service):
    service.imports()
    done = service.run("--quota", "9/day", stage="lvie")
    assert done.returncode == 1 and "did you mean live?" in done.stdout + done.stderr
    messages = set()
    for command in [
        "canary start",
        "canary status",
        "deployments",
        "rollback",
        "export",
        "failures",
        "logs",
    ]:
        done = service.node.command(*command.split(), service.id, "lvie")
        assert done.returncode == 1, command
        messages.add(done.stderr)
    (message,) = messages
    assert "lvie" in message and "live" in message


def test_the_rollback_of_a_stack_keeps_a_later_deployment(one):
    stack = Stack(one).create(mock_api(1))
    api, client = stack.ids()["Api"], one.client()
    served = lambda: client.get_stage(restApiId=api, stageName="prod")["deploymentId"]
    first, template = served(), mock_api(1, "two")
    template["Resources"]["Waiting"] = resource("CloudFormation::WaitCondition") | {
        "DependsOn": "Stage",
        "CreationPolicy": {"ResourceSignal": {"Timeout": "PT10M"}},
    }
    stack.send("update_stack", template)
    eventually(lambda: "Stage UPDATE_COMPLETE" in stack.steps())
    fix = client.create_deployment(restApiId=api, stageName="prod")["id"]
    stack.call("cancel_update_stack")
    stack.wait("UPDATE_ROLLBACK_COMPLETE")
    assert served() == fix != first
    assert fetch(one.url(api, "prod", "/p0")).text == "two"
    assert "keeps the deployment" in json.dumps(stack.events(), default=str)
