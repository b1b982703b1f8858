"""API Gateway's resource types in stacks.

A resource in `tests/stacks/apis/` has the properties that it `always` has, and those of a `first`
and a `second` version. `<Name>` is a reference.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from conftest import Node, eventually, fetch, nodes, refused, replace
from stacks import Stack, client_of, failing, ref, resource

CASES = {
    path.stem: yaml.safe_load(path.read_text())
    for path in (Path(__file__).parents[2] / "stacks" / "apis").glob("*.yaml")
}
# The lists of all that there is: for each, the parameters that its items give to those below it.
LISTS = yaml.safe_load("""
apigateway:
  get_rest_apis restApiId=id:
    {get_resources, get_authorizers, get_models, get_request_validators, get_gateway_responses,
     get_documentation_parts, get_documentation_versions, get_deployments, get_stages}
  get_usage_plans usagePlanId=id: {get_usage_plan_keys}
  get_domain_names domainName=domainName domainNameId=domainNameId: {get_base_path_mappings}
  get_api_keys:
  get_client_certificates:
  get_domain_name_access_associations:
  get_vpc_links:
apigatewayv2:
  get_apis ApiId=ApiId:
    get_routes RouteId=RouteId: {get_route_responses}
    get_integrations IntegrationId=IntegrationId: {get_integration_responses}
    get_authorizers:
    get_models:
    get_stages:
  get_domain_names DomainName=DomainName: {list_routing_rules}
  get_vpc_links:
  list_portal_products:
""")
# Members whose values are drawn at random or read from the clock.
VARYING = re.compile(
    "(?i).*(id|date|modified|message|(name|association|rule|product)arn|.domainname)"
    "|value|target|apiEndpoint|cacheNamespace|stageKeys|pem.*|aws:cloudformation:stack-name"
)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """One of their own, since the tests compare all that it has."""
    with nodes(tmp_path_factory.mktemp("stack-apis"), 1) as (started,):
        yield started


@pytest.fixture
def stack(node: Node) -> Iterator[Stack]:
    made = Stack(node)
    yield made
    made.delete()
    assert state(node) == {}


def listed(client: Any, lists: dict | None, **given: str) -> dict:
    found = {}
    for line, below in (lists or {}).items():
        operation, *names = line.split()
        more = {"embed": ["methods"]} if operation == "get_resources" else {}
        answer = getattr(client, operation)(**given, **more)
        found[operation] = next((it for it in answer.values() if isinstance(it, list)), [])
        for item in found[operation]:
            own = {to: item[of] for to, of in (it.split("=") for it in names) if of in item}
            item |= listed(client, below, **given, **own)
    return found


def comparable(value: Any) -> Any:
    if isinstance(value, list):
        return sorted(map(comparable, value), key=str)
    if not isinstance(value, dict):
        return value
    members = {name: comparable(value[name]) for name in sorted(value)}
    return {name: "set" if VARYING.fullmatch(name) else it for name, it in members.items() if it}


def state(node: Node) -> dict:
    return comparable({name: listed(client_of(node, name), it) for name, it in LISTS.items()})


def template(case: str, version: str) -> dict:
    def substituted(text: re.Match) -> str:
        return json.dumps({"Fn::Sub": f"{text[1]}${{{text[2]}}}"})

    resources = {
        name: resource(it["type"], **it.get("always", {}) | it.get(version, {}))
        | {"DependsOn": it.get("after", [])}
        for name, it in CASES[case].items()
    }
    written = re.sub(r'"([\w/]*)<([\w.]+)>"', substituted, json.dumps(resources))
    return {"Resources": json.loads(written)}


def doomed(whole: dict) -> dict:
    return {"Resources": whole["Resources"] | {"Failing": failing(*whole["Resources"])}}


@pytest.mark.parametrize("case", sorted(CASES))
def test_an_update_ends_as_a_creation_would(node: Node, stack: Stack, case: str) -> None:
    created = {}
    for version in ["second", "always"]:
        other = Stack(node).create(template(case, version))
        created[version] = state(node)
        other.delete()
    stack.create(template(case, "first"))
    first, ids = state(node), stack.ids()
    assert first != created["second"] != created["always"]
    stack.update(doomed(template(case, "second")), ends="UPDATE_ROLLBACK_COMPLETE")
    assert list(stack.failures()) == ["Failing"]
    assert (stack.drifts(), stack.ids(), state(node)) == ({}, ids, first)
    for version, expected in created.items():
        stack.update(template(case, version))
        assert (stack.failures(), stack.drifts(), state(node)) == ({}, {}, expected)


@pytest.mark.parametrize(
    ("name", "wrong"),
    [
        ("Get", {"AuthorizerId": "nobody"}),
        ("Get", {"Integration": {"Type": "HTTP"}}),
        ("Stage", {"CacheClusterSize": "3"}),
        ("Plan", {"Throttle": {"RateLimit": -1}}),
    ],
)
def test_a_half_applied_update_is_undone(node: Node, stack: Stack, name: str, wrong: dict) -> None:
    stack.create(template("rest", "first"))
    before, second = state(node), template("rest", "second")
    second["Resources"][name]["Properties"] |= wrong
    stack.update(second, ends="UPDATE_ROLLBACK_COMPLETE")
    assert (list(stack.failures()), state(node)) == ([name], before)


def test_changes_by_hand_are_drift(node: Node, stack: Stack) -> None:
    ids, client = stack.create(template("rest", "first")).ids(), client_of(node, "apigateway")
    api = {"restApiId": ids["Api"]}
    limit, uri = replace("/~1pets/GET/throttling/rateLimit", "9"), replace("/uri", "http://a.test")
    client.update_stage(**api, stageName="live", patchOperations=limit)
    client.update_integration(**api, resourceId=ids["Pets"], httpMethod="GET", patchOperations=uri)
    client.update_model(
        **api, modelName="Animal", patchOperations=replace("/schema", '{"id": "a"}')
    )
    client.delete_gateway_response(**api, responseType="THROTTLED")
    client.delete_api_key(apiKey=ids["Key"])
    assert stack.drifts() == {
        "Get": ["/Integration/Uri"],
        "Model": ["/Schema/type", "/Schema/properties/Name/type"],
        "Stage": ["/MethodSettings"],
    } | dict.fromkeys(["Key", "PlanKey", "Response"], "DELETED")


def test_an_empty_schema_and_what_a_mock_drops_are_no_drift(node: Node, stack: Stack) -> None:
    dropped = {
        "ConnectionType": "INTERNET",
        "IntegrationHttpMethod": "POST",
        "Uri": "http://a.test",
    }
    resources = {
        "Api": resource("ApiGateway::RestApi", Name="empty"),
        "Model": resource("ApiGateway::Model", RestApiId=ref("Api"), Name="Any", Schema={}),
        "Get": resource(
            "ApiGateway::Method",
            RestApiId=ref("Api"),
            ResourceId={"Fn::GetAtt": ["Api", "RootResourceId"]},
            HttpMethod="GET",
            Integration={"Type": "MOCK", **dropped},
        ),
    }
    model = {"restApiId": stack.create({"Resources": resources}).ids()["Api"], "modelName": "Any"}
    client = client_of(node, "apigateway")
    assert client.get_model(**model)["schema"] == "{}"
    assert stack.drifts() == {}


def saying(word: str) -> dict:
    """The document of an API that answers with a word and a stage variable."""
    answer = {"application/json": f"{word} $stageVariables.word"}
    integration = {
        "type": "mock",
        "requestTemplates": {"application/json": '{"statusCode": 200}'},
        "responses": {"default": {"statusCode": "200", "responseTemplates": answer}},
    }
    get = {"responses": {"200": {}}, "x-amazon-apigateway-integration": integration}
    return {"swagger": "2.0", "info": {"title": word}, "paths": {"/": {"get": get}}}


def release(word: str, **more: Any) -> dict:
    """As SAM makes it: each deployment has a logical ID of its own."""
    more = more or {"StageDescription": {"Variables": {"word": word}}}
    deployment = resource("ApiGateway::Deployment", RestApiId=ref("Api"), StageName="live", **more)
    api = resource("ApiGateway::RestApi", Body=saying(word))
    return {"Resources": {"Api": api, word: deployment}}


def test_a_stage_outlives_all_deployments_but_the_last(node: Node, stack: Stack) -> None:
    api, client = stack.create(release("one")).ids()["Api"], client_of(node, "apigateway")
    stack.update(release("two"))
    before = state(node)
    for more in [{}, {"DeploymentCanarySettings": {"PercentTraffic": 100}}]:
        stack.update(doomed(release("three", **more)), ends="UPDATE_ROLLBACK_COMPLETE")
        assert (fetch(node.url(api, "live", "/")).text, state(node)) == ("two two", before)
    assert len(client.get_deployments(restApiId=api)["items"]) == 1
    stack.update({"Resources": {"Api": release("two")["Resources"]["Api"]}})
    assert client.get_stages(restApiId=api)["item"] == []


def test_a_stage_stays_when_a_canary_succeeds_its_deployment(node: Node, stack: Stack) -> None:
    api = stack.create(release("one")).ids()["Api"]
    stack.update(release("two", DeploymentCanarySettings={"PercentTraffic": 100}))
    assert fetch(node.url(api, "live", "/")).text == "two one"


def test_a_stage_of_version_2_returns_to_its_deployment(node: Node, stack: Stack) -> None:
    whole = template("websocket", "first")
    ids = stack.create(whole).ids()
    whole["Resources"]["Next"] = whole["Resources"].pop("Deployment")
    stack.update(doomed(whole), ends="UPDATE_ROLLBACK_COMPLETE")
    found = client_of(node, "apigatewayv2").get_stage(ApiId=ids["Api"], StageName="live")
    assert found["DeploymentId"] == ids["Deployment"]


def test_a_document_comes_from_a_bucket(node: Node, stack: Stack) -> None:
    place, whole = {"Bucket": "documents", "Key": "a/api.yaml"}, release("one")
    client_of(node, "s3").create_bucket(Bucket="documents")
    client_of(node, "s3").put_object(**place, Body=yaml.safe_dump(saying("stored")))
    properties = whole["Resources"]["Api"]["Properties"]
    properties["BodyS3Location"] = place
    refused(lambda: stack.create(whole), "ValidationError", 400)
    del properties["Body"]
    assert fetch(node.url(stack.create(whole).ids()["Api"], "live", "/")).text == "stored one"


def test_what_exists_is_neither_taken_nor_deleted(node: Node, stack: Stack) -> None:
    whole = template("rest", "always")
    stack.create(whole)
    before, resources = state(node), whole["Resources"]
    for name in ["Get", "Model", "PlanKey", "Stage"]:
        twice = {"Resources": resources | {"Again": resources[name]}}
        stack.update(twice, ends="UPDATE_ROLLBACK_COMPLETE")
        assert "already" in stack.failures()["Again"]
    assert state(node) == before


def test_only_a_rollback_takes_the_role_of_the_account_back(node: Node) -> None:
    def account(role: str) -> dict:
        return {"Resources": {"A": resource("ApiGateway::Account", CloudWatchRoleArn=role)}}

    role = "arn:aws:iam::123456789012:role/logs"
    Stack(node).create(account(f"{role}1")).update(account(role)).delete()
    Stack(node).create(doomed(account(f"{role}2")), ends="ROLLBACK_COMPLETE")
    assert client_of(node, "apigateway").get_account()["cloudwatchRoleArn"] == role


def test_stages_deploy_by_themselves_though_the_node_is_killed(node: Node, stack: Stack) -> None:
    quick, client = (
        template("http", "always")["Resources"]["Quick"],
        client_of(node, "apigatewayv2"),
    )
    stack.send("create_stack", {"Resources": {f"Api{at}": quick for at in range(40)}})
    eventually(lambda: client.get_apis()["Items"])
    node.kill()
    node.start().wait_ready()
    for api in stack.wait("CREATE_COMPLETE").ids().values():
        assert "DeploymentId" in client.get_stage(ApiId=api, StageName="$default")


def test_routes_share_automatic_deployments(node: Node, stack: Stack) -> None:
    parts = template("http", "first")["Resources"]
    guarded = parts["Route"]["Properties"] | {"AuthorizationType": "AWS_IAM"}
    stage = resource("ApiGatewayV2::Stage", ApiId=ref("Api"), StageName="live", AutoDeploy=True)
    resources = {"Api": parts["Api"], "Integration": parts["Integration"], "Stage": stage}
    for at in range(20):
        route = resource("ApiGatewayV2::Route", **guarded | {"RouteKey": f"GET /{at}/{{id}}"})
        resources[f"Route{at}"] = route | {"DependsOn": "Stage"}
    api = stack.create({"Resources": resources}).ids()["Api"]
    statuses = [fetch(node.url(api, "live", f"/{at}/a")).status for at in range(21)]
    assert statuses == [403] * 20 + [404]
    assert len(client_of(node, "apigatewayv2").get_deployments(ApiId=api)["Items"]) < 10
