"""Undeployed changes and rollouts in the console, without a browser."""

import html
import json
import re
from collections.abc import Iterator

import pytest

from conftest import Node, build, eventually, fetch, nodes, replace
from consoles import ROOT, Visitor, attribute, words
from identities import statement, user
from signatures import signed

MARK = "Undeployed changes."
#: A plan that compares every second, and never leaves its first step.
PLAN = {"steps": "50,90", "hold": "1h", "interval": "1s", "minRequests": "10"}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with nodes(tmp_path_factory.mktemp("deployments"), 1) as (started,):
        yield started


@pytest.fixture(scope="module")
def root(node: Node) -> Visitor:
    return Visitor(node).as_root()


def shown(visitor: Visitor, path: str) -> str:
    return words(visitor.page(path).split("<main")[-1])


def preview(visitor: Visitor, path: str, **values: str) -> str:
    sent = visitor.filled(path, values) | {"preview": True}
    return words(visitor.post(ROOT + path, sent).json()["trial"])


def pending(node: Node, api: str) -> dict[str, list[str]]:
    url = f"{node.admin}/_turnpike/deployments/{api}"
    stages = signed(url, service="apigateway").json()["stages"]
    return {stage["stageName"]: stage["changed"] for stage in stages}


def deployed(node: Node, backend: str, name: str = "api") -> tuple[str, dict[str, str]]:
    """A REST API with the stage `prod`, and the address of its method."""
    api, resource = build(node.client(), backend, name)
    node.client().create_deployment(restApiId=api, stageName="prod")
    return api, {"restApiId": api, "resourceId": resource, "httpMethod": "GET"}


def test_each_kind_of_change_is_reported_until_it_is_deployed(node: Node, backend: str) -> None:
    (api, method), client = deployed(node, backend), node.client()
    own = {"restApiId": api}
    model = own | {"name": "Pet", "contentType": "application/json", "schema": '{"type":"string"}'}
    token = own | {"name": "guard", "type": "TOKEN", "identitySource": "method.request.header.A"}
    token["authorizerUri"] = "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/"
    token["authorizerUri"] += "arn:aws:lambda:us-east-1:000000000000:function:guard/invocations"
    for operation, given, item in [
        (
            "update_integration",
            method | {"patchOperations": replace("/timeoutInMillis", "999")},
            "GET /pets",
        ),
        (
            "update_rest_api",
            own | {"patchOperations": replace("/apiKeySource", "AUTHORIZER")},
            "API",
        ),
        ("create_model", model, "model Pet"),
        ("delete_model", own | {"modelName": "Pet"}, "model Pet"),
        ("create_authorizer", token, "authorizer guard"),
        ("create_request_validator", own | {"name": "all"}, "request validator all"),
        ("put_gateway_response", own | {"responseType": "THROTTLED"}, "gateway response THROTTLED"),
    ]:
        assert pending(node, api) == {"prod": []}
        getattr(client, operation)(**given)
        assert pending(node, api) == {"prod": [item]}, operation
        client.create_deployment(**own, stageName="prod")


def test_a_rest_api_its_method_and_its_stage_are_marked(
    node: Node, root: Visitor, backend: str
) -> None:
    (api, method), client = deployed(node, backend), node.client()
    base = f"/restapis/{api}"
    page = f"{base}/resources/{method['resourceId']}/GET"
    require_key = lambda it: client.update_method(
        **method, patchOperations=replace("/apiKeyRequired", it)
    )
    assert MARK not in shown(root, page)
    require_key("true")
    client.create_deployment(restApiId=api, stageName="beta")
    assert f"{MARK} Review them for prod (1 item) ." in shown(root, f"{base}/models")
    assert shown(root, page).count("Not deployed to prod ") == 2
    assert MARK in shown(root, f"{base}/stages/prod")
    assert MARK not in shown(root, f"{base}/stages/beta")
    difference = "changed GET /pets apiKeyRequired Before: false After: true"
    assert difference in shown(root, f"{base}/stages/prod/history")
    for stage, expected in [
        ("prod", difference),
        ("beta", "No changes."),
        ("new", "added GET /pets"),
        ("", "Enter a stage"),
    ]:
        assert expected in preview(root, f"{base}/stages?do=deploy", stageName=stage), stage
    require_key("false")
    assert pending(node, api) == {"beta": ["GET /pets"], "prod": []}


@pytest.mark.parametrize(("protocol", "key"), [("HTTP", "GET /a"), ("WEBSOCKET", "send")])
def test_a_route_is_marked_unless_its_stage_deploys_automatically(
    node: Node, root: Visitor, backend: str, protocol: str, key: str
) -> None:
    client = node.client("apigatewayv2")
    selection = {"RouteSelectionExpression": "$request.body.action"} if key == "send" else {}
    api = client.create_api(Name="v2", ProtocolType=protocol, **selection)["ApiId"]
    integration = client.create_integration(
        ApiId=api,
        IntegrationType="HTTP_PROXY",
        IntegrationMethod="GET",
        IntegrationUri=f"http://{backend}/old",
        PayloadFormatVersion="1.0",
    )["IntegrationId"]
    route = client.create_route(ApiId=api, RouteKey=key, Target=f"integrations/{integration}")
    client.create_stage(ApiId=api, StageName="auto", AutoDeploy=True)
    client.create_stage(ApiId=api, StageName="prod")
    assert f"route {key}" in pending(node, api)["prod"]
    client.create_deployment(ApiId=api, StageName="prod")
    assert pending(node, api) == {"prod": []}
    client.update_integration(
        ApiId=api, IntegrationId=integration, IntegrationUri=f"http://{backend}/new"
    )
    for page in ["routes", f"routes/{route['RouteId']}"]:
        text = shown(root, f"/apis/{api}/{page}")
        assert MARK in text and "Not deployed to prod" in text and "auto (" not in text
    assert f"After: http://{backend}/new" in preview(root, f"/apis/{api}/stages/prod?do=deploy")


def test_the_preview_says_that_a_tag_starts_a_rollout(
    node: Node, root: Visitor, backend: str
) -> None:
    api, _ = deployed(node, backend)
    form, note = f"/restapis/{api}/stages?do=deploy", "starts a rollout for every deployment"
    assert note not in preview(root, form, stageName="prod")
    arn = f"arn:aws:apigateway:us-east-1::/restapis/{api}/stages/prod"
    node.client().tag_resource(
        resourceArn=arn, tags={"turnpike:canary-rollout": "steps=50 hold=1h"}
    )
    assert note in preview(root, form, stageName="prod")
    assert note not in preview(root, f"/restapis/{api}/stages/prod/canary?do=start")
    # The tag has no effect on a stage with canary settings.
    canary = {"percentTraffic": 10}
    node.client().create_deployment(restApiId=api, stageName="prod", canarySettings=canary)
    assert note not in preview(root, form, stageName="prod")


def test_changes_are_hidden_from_a_user_who_may_not_read_them(node: Node, backend: str) -> None:
    api, method = deployed(node, backend)
    uri = replace("/uri", f"http://{backend}/confidential")
    node.client().update_integration(**method, patchOperations=uri)
    reads, compares = statement("apigateway:GET"), statement("turnpike:GetDeployments")
    denial = statement("apigateway:GET", "arn:aws:apigateway:*::/restapis/*/resources*", "Deny")
    for statements, may_read in [
        ([reads, compares], True),
        ([reads], False),
        ([reads, compares, denial], False),
    ]:
        with user(node.client("iam"), "limited", *statements) as keys:
            visitor, stage = Visitor(node), f"/restapis/{api}/stages/prod"
            visitor.sign_in(key=keys["key"], secret=keys["secret"])
            assert (MARK in shown(visitor, stage)) == may_read
            assert ("confidential" in preview(visitor, f"{stage}?do=deploy")) == may_read


def test_the_deploy_form_starts_a_rollout_after_its_warnings(
    node: Node, root: Visitor, backend: str
) -> None:
    (api, method), client = deployed(node, backend, "shop"), node.client()
    url, stage = node.url(api, "prod", "/pets"), f"/restapis/{api}/stages/prod"
    base = client.get_stage(restApiId=api, stageName="prod")["deploymentId"]
    assert fetch(url).status == 200
    client.update_method(**method, patchOperations=replace("/apiKeyRequired", "true"))
    form = f"{stage}?do=deploy"
    sent = root.filled(form, PLAN | {"strategy": "rollout", "description": "With a key"})
    elsewhere = sent | {"values": sent["values"] | {"stageName": "new"}}
    assert "must be an existing stage" in root.post(ROOT + form, elsewhere).text

    question = root.post(ROOT + form, sent).json()["result"]
    assert "GET /pets" in words(question) and "No canary" in shown(root, f"{stage}/canary")
    started = root.post(ROOT + form, sent | {"accepted": attribute(question, "value")}).json()
    assert started == {"location": f"{ROOT}{stage}/canary", "notice": "Rollout started."}
    (canary,) = [it for it in client.get_deployments(restApiId=api)["items"] if it["id"] != base]
    assert canary["description"] == "With a key"
    running = shown(root, f"{stage}/canary")
    assert "50 % In progress 90 % Pending" in running and "0 of 10" in running
    assert MARK not in running

    def is_rolled_back() -> bool:
        return all(fetch(url) for _ in range(20)) and "Rolled back" in shown(
            root, f"{stage}/canary"
        )

    eventually(is_rolled_back, 60, "the rollback")
    page = root.page(f"{stage}/canary")
    text = words(page)
    assert f"Base deployment {base} Canary deployment {canary['id']}" in text
    assert re.search("Rolled back: [^.]*4", text) and "% (worse)" in text
    assert "50 % Rolled back 90 % Skipped" in text and "No canary" not in text and MARK in text
    charts = [json.loads(html.unescape(it)) for it in re.findall('data-chart="([^"]*)"', page)]
    (rates,) = [chart["series"] for chart in charts if chart["title"].startswith("4xx")]
    peaks = {it["name"]: max(value or 0 for value in it["values"]) for it in rates}
    assert peaks["Base"] == 0 and peaks["Canary"] > 50

    assert "shop / prod was rolled back" in shown(root, "/")
    denial = statement("turnpike:*", f"arn:aws:turnpike:*:*:/rollouts/{api}/*", "Deny")
    with user(node.client("iam"), "outsider", statement("*"), denial) as keys:
        visitor = Visitor(node)
        visitor.sign_in(key=keys["key"], secret=keys["secret"])
        assert "shop / prod" not in shown(visitor, "/")


def test_the_mirror_step_shows_its_differences(node: Node, root: Visitor, backend: str) -> None:
    api, method = deployed(node, backend)
    url, page = node.url(api, "prod", "/pets"), f"/restapis/{api}/stages/prod/canary"
    uri = replace("/uri", f"http://{backend}/teapot")
    node.client().update_integration(**method, patchOperations=uri)
    plan = PLAN | {"mirror": "1h", "mirrorSample": "100", "onFailure": "pause"}
    assert "location" in root.submit(f"{page}?do=start", **plan).json()
    assert "Mirror In progress 50 % Pending" in shown(root, page)

    def is_paused() -> bool:
        assert {fetch(url).status for _ in range(10)} == {200}
        return "Mirror Paused" in shown(root, page)

    eventually(is_paused, 60, "the pause")
    assert re.search(r"Status GET /pets \S+ 200 [▲△] 418", shown(root, page))
