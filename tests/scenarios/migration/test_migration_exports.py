"""Stages move from a source whose exports lose information, as AWS's do."""

import json

import pytest

from conftest import build, fetch, nodes, replace
from identities import statement, user
from lossy_source import like_aws
from migrations import migrate, pair
from releases import THIRD, needs_third

JSON = "application/json"
NULLABLE = {"oneOf": [{"type": "string"}, {"type": "null"}]}


@pytest.fixture(scope="module")
def both(tmp_path_factory):
    with pair(tmp_path_factory.mktemp("exports")) as started:
        yield started


def schema(note=NULLABLE, required=("note", "id")):
    draft = "http://json-schema.org/draft-04/schema#"
    members = {"type": "object", "required": required, "properties": {"note": note}}
    return json.dumps({"$schema": draft} | members)


def deploy(node, backend, model):
    """Builds a method as AWS's console does, and validates its body. Returns the method's IDs."""
    client = node.client()
    integration = {"type": "HTTP", "integrationHttpMethod": "POST", "uri": f"http://{backend}/old"}
    api, resource = build(
        client,
        backend,
        path="{pet}",
        verb="POST",
        integration=integration,
        parameters={"method.request.multivaluequerystring.tag": True},
    )
    method = {"restApiId": api, "resourceId": resource, "httpMethod": "POST"}
    headers = {"method.response.header.Access-Control-Allow-Origin": True}
    client.put_method_response(
        **method, statusCode="200", responseModels={JSON: "Empty"}, responseParameters=headers
    )
    client.put_integration_response(**method, statusCode="200", responseTemplates={JSON: ""})
    client.create_model(restApiId=api, name="Pet", contentType=JSON, schema=model)
    validator = client.create_request_validator(restApiId=api, name="all", validateRequestBody=True)
    patch = [{"op": "add", "path": "/requestModels/application~1json", "value": "Pet"}]
    patch += replace("/requestValidatorId", validator["id"])
    client.update_method(**method, patchOperations=patch)
    client.create_deployment(restApiId=api, stageName="prod")
    return method


def move(both, api):
    """Moves an API, which must then validate and proxy as deployed. Returns its warnings."""
    with like_aws(both[0]) as relay:
        runs = [migrate(relay.url, both[1], "--api", api, *it) for it in (["--dry-run"], [])]
    assert runs[0].findings() == runs[1].findings()
    url = both[1].url(api, "prod", "/rex")
    post = lambda **body: fetch(url, "POST", {"Content-Type": JSON}, json.dumps(body).encode())
    assert post(id=1, note=None).json()["path"] == "/old"
    assert [post(id=1, note=5).status, post(note="a").status] == [400, 400]
    return [it for it in runs[1].findings() if it["level"] != "note" and api in it["resource"]]


def test_an_api_without_undeployed_changes_has_no_difference(both, backend):
    assert move(both, deploy(both[0], backend, schema())["restApiId"]) == []


@pytest.mark.parametrize("part", ["method POST /{pet}", "model Pet"])
def test_only_the_changed_part_comes_from_the_export(both, backend, part):
    method, client = deploy(both[0], backend, schema()), both[0].client()
    api = method["restApiId"]
    if part == "model Pet":
        patch = replace("/schema", schema(required=["note"]))
        client.update_model(restApiId=api, modelName="Pet", patchOperations=patch)
    else:
        patch = replace("/uri", f"http://{backend}/new")
        client.update_integration(**method, patchOperations=patch)
    assert [it["details"] for it in move(both, api)] == [[f"{part} differs"]]


def test_the_draft_serves_if_a_model_makes_the_export_fail(both, backend):
    api = deploy(both[0], backend, schema({"type": ["string", "null"]}))["restApiId"]
    (warning,) = move(both, api)
    assert "the list of types in the model Pet" in warning["message"]


def test_an_empty_template_hides_the_body_only_in_an_older_behavior_version(both, backend):
    source, api = both[0], deploy(both[0], backend, "{}")["restApiId"]
    body = lambda node: fetch(node.url(api, "prod", "/rex"), "POST", body=b"{}").body
    assert b"/old" in body(source)
    assert "POST /{pet}" in source.command("upgrade", "api", api, "--to", "0.3", "--yes").stdout
    source.client().create_deployment(restApiId=api, stageName="prod")
    migrate(source.admin, both[1], "--api", api)
    assert list(map(body, both)) == [b"", b""]
    source.command("upgrade", "api", api, "--yes")
    source.client().create_deployment(restApiId=api, stageName="prod")
    migrate(source.admin, both[1], "--api", api)
    assert b"/old" in body(both[1])


@needs_third
def test_an_api_of_0_3_0_keeps_its_behavior(both, backend, tmp_path):
    target = both[1]
    body = lambda node, api: fetch(node.url(api, "prod", "/rex"), "POST", body=b"{}").body
    with nodes(tmp_path, 1, lambda number: {"binary": THIRD}) as (source,):
        api, tagged, denied = (deploy(source, backend, "{}")["restApiId"] for _ in range(3))
        tags = {"turnpike:behavior-version": "0.2"}
        arn = f"arn:aws:apigateway:us-east-1::/restapis/{tagged}"
        source.client().tag_resource(resourceArn=arn, tags=tags)
        migrate(source.admin, target, "--api", api, "--api", tagged)
        assert body(source, api) == body(target, api) == body(target, tagged) == b""
        assert target.client().get_tags(resourceArn=arn)["tags"] == tags
        assert migrate(source.admin, target, "--api", api, "--api", tagged).writes == 0

        # A user with the permissions that 0.3.0 required can still migrate.
        denial = statement("turnpike:ManageDeployments", effect="Deny")
        with user(target.client("iam"), "limited", statement("*"), denial) as limited:
            keys = {
                "TURNPIKE_ROOT_ACCESS_KEY_ID": limited["key"],
                "TURNPIKE_ROOT_SECRET_ACCESS_KEY": limited["secret"],
            }
            result = migrate(source.admin, target, "--api", denied, environment=keys)
        assert len(result.findings(f"turnpike upgrade api {denied} --to 0.3")) == 1
        # A later run does not change the version of an API that the cluster serves.
        migrate(source.admin, target, "--api", denied)
        target.client().create_deployment(restApiId=denied, stageName="prod")
        assert b"/old" in body(target, denied)
