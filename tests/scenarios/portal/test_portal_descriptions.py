"""Imports keep the details that readers need, and each deployment shows its own."""

import json

import pytest

from conftest import replace
from portals import Portal, Product

PET = {"$ref": "#/components/schemas/Pet"}
LIMIT = {"type": "integer", "maximum": 50, "default": 10}


def document(summary="first", path="/pets", limit=LIMIT):
    """The verb and the URL of the integration suit both types of API."""
    integration = {"type": "http_proxy", "httpMethod": "GET", "uri": "http://127.0.0.1:1/"}
    pets = {"application/json": {"schema": {"type": "array", "items": PET}}}
    operation = {
        "summary": summary,
        "tags": ["Pets"],
        "parameters": [{"name": "limit", "in": "query", "schema": limit}],
        "responses": {"200": {"description": "The pets", "content": pets}},
        "x-amazon-apigateway-integration": integration,
    }
    pet = {"type": "object", "properties": {"parent": PET}, "example": {"parent": {}}}
    return {
        "openapi": "3.0.3",
        "info": {"title": "described", "version": "1"},
        "tags": [{"name": "Pets", "description": "All pets"}],
        "paths": {path: {"get": operation}},
        "components": {"schemas": {"Pet": pet}},
    }


def published(node, api, *paths):
    """The OpenAPI file of a portal that has GET pages for these paths of the stage `live`."""
    product = Product(node.client("apigatewayv2"))
    for path in paths or ["/pets"]:
        product.endpoint(api, "live", "GET", path)
    portal = Portal(node, [product]).publish()
    visitor = portal.visitor()
    [link] = [it for it in visitor.get(product.path).links if it.endswith("openapi.json")]
    described = visitor.get(link).json()
    portal.delete()
    product.client.delete_portal_product(PortalProductId=product.id)
    return described


def operation(node, api):
    return published(node, api)["paths"]["/pets"]["get"]


class Rest:
    def __init__(self, node):
        self.client = node.client()
        self.id = self.client.import_rest_api(body=json.dumps(document()))["id"]

    def reimport(self, described, mode="overwrite"):
        self.client.put_rest_api(restApiId=self.id, mode=mode, body=json.dumps(described))

    def deploy(self, **members):
        return self.client.create_deployment(restApiId=self.id, stageName="live", **members)["id"]

    def update_stage(self, patch):
        self.client.update_stage(restApiId=self.id, stageName="live", patchOperations=patch)

    def recreate(self):
        resources = self.client.get_resources(restApiId=self.id)["items"]
        [resource] = [it["id"] for it in resources if it["path"] == "/pets"]
        place = {"restApiId": self.id, "resourceId": resource, "httpMethod": "GET"}
        self.client.delete_method(**place)
        self.client.put_method(**place, authorizationType="NONE")
        self.client.put_integration(**place, type="MOCK")

    def delete_deployment(self, deployment):
        self.client.delete_deployment(restApiId=self.id, deploymentId=deployment)

    def delete(self):
        self.client.delete_rest_api(restApiId=self.id)


class Http:
    def __init__(self, node):
        self.client = node.client("apigatewayv2")
        self.id = self.client.import_api(Body=json.dumps(document()))["ApiId"]
        self.client.create_stage(ApiId=self.id, StageName="live")

    def reimport(self, described):
        self.client.reimport_api(ApiId=self.id, Body=json.dumps(described))

    def deploy(self):
        return self.client.create_deployment(ApiId=self.id, StageName="live")["DeploymentId"]

    def recreate(self):
        [route] = self.client.get_routes(ApiId=self.id)["Items"]
        self.client.delete_route(ApiId=self.id, RouteId=route["RouteId"])
        self.client.create_route(ApiId=self.id, RouteKey="GET /pets", Target=route["Target"])

    def delete_deployment(self, deployment):
        self.client.delete_deployment(ApiId=self.id, DeploymentId=deployment)

    def delete(self):
        self.client.delete_api(ApiId=self.id)


@pytest.mark.parametrize("kind", [Rest, Http])
def test_each_deployment_has_the_details_of_its_import(one, kind):
    api = kind(one)
    api.deploy()
    api.reimport(document("second"))
    described, source = published(one, api.id), document()
    del source["paths"]["/pets"]["get"]["x-amazon-apigateway-integration"]
    for member in ["paths", "components", "tags"]:
        assert described[member] == source[member]

    api.deploy()
    assert operation(one, api.id)["summary"] == "second"
    done = one.command("rollback", api.id, "live")
    assert done.returncode == 0, done.stderr
    assert operation(one, api.id)["summary"] == "first"

    api.recreate()
    api.deploy()
    assert operation(one, api.id) == {"responses": {"default": {"description": "Response"}}}


@pytest.mark.parametrize("kind", [Rest, Http])
def test_annotations_are_deleted_with_their_deployment_and_api(one, kind, tmp_path):
    def stored(name):
        done = one.command("cluster", "backup", tmp_path / name)
        assert done.returncode == 0, done.stderr
        return (tmp_path / name).read_bytes().count(f"/{api.id}/annotations".encode())

    api = kind(one)
    first, _ = api.deploy(), api.deploy()
    assert stored("all") == 3
    api.delete_deployment(first)
    assert stored("fewer") == 2
    api.delete()
    assert stored("none") == 0


def test_a_change_of_annotations_alone_is_deployed_automatically(one):
    api = Http(one)
    api.client.update_stage(ApiId=api.id, StageName="live", AutoDeploy=True)
    api.reimport(document(limit={"type": "boolean"}))
    assert operation(one, api.id)["parameters"][0]["schema"] == {"type": "boolean"}


def test_merges_clones_and_promoted_canaries_have_annotations(one):
    api = Rest(one)
    api.deploy()
    api.reimport(document("merged", "/toys"), "merge")
    api.reimport(document(limit={"type": "boolean"}), "merge")
    canary = api.deploy(canarySettings={"percentTraffic": 10})
    assert operation(one, api.id)["parameters"][0]["schema"] == LIMIT
    api.update_stage(replace("/deploymentId", canary))
    described = published(one, api.id, "/pets", "/toys")
    assert described["paths"]["/toys"]["get"]["summary"] == "merged"
    assert described["paths"]["/pets"]["get"]["parameters"][0]["schema"] == {"type": "boolean"}

    api.id = api.client.create_rest_api(name="clone", cloneFrom=api.id)["id"]
    api.deploy()
    cloned = published(one, api.id, "/pets", "/toys")
    assert (cloned["paths"], cloned["components"]) == (described["paths"], described["components"])


def test_edited_parts_and_documentation_versions_replace_imported_texts(one):
    api = Rest(one)
    api.deploy()
    [part] = api.client.get_documentation_parts(restApiId=api.id, type="METHOD")["items"]

    def edit(summary):
        patch = replace("/properties", json.dumps({"summary": summary}))
        api.client.update_documentation_part(
            restApiId=api.id, documentationPartId=part["id"], patchOperations=patch
        )

    edit("edited")
    assert operation(one, api.id)["summary"] == "edited"
    api.client.create_documentation_version(
        restApiId=api.id, documentationVersion="1", stageName="live"
    )
    edit("edited again")
    assert operation(one, api.id)["summary"] == "edited"


def test_a_websocket_api_has_routes_and_message_models(one):
    client = one.client("apigatewayv2")
    api = client.create_api(
        Name="chat", ProtocolType="WEBSOCKET", RouteSelectionExpression="$request.body.action"
    )["ApiId"]
    for name in ["Say", "Said"]:
        schema = json.dumps({"type": ["string", "null"]})
        client.create_model(ApiId=api, Name=name, ContentType="application/json", Schema=schema)
    client.create_route(
        ApiId=api,
        RouteKey="$connect",
        AuthorizationType="AWS_IAM",
        ApiKeyRequired=True,
        RequestParameters={"route.request.querystring.room": {"Required": True}},
    )
    route = client.create_route(ApiId=api, RouteKey="say", RequestModels={"$default": "Say"})
    client.create_route_response(
        ApiId=api,
        RouteId=route["RouteId"],
        RouteResponseKey="$default",
        ResponseModels={"$default": "Said"},
    )
    client.create_stage(ApiId=api, StageName="live", AutoDeploy=True)

    described = published(one, api, "/")
    socket, components = described["x-turnpike-websocket"], described["components"]
    say, said = ({"$ref": f"#/components/schemas/{name}"} for name in ["Say", "Said"])
    assert socket["routes"] == [{"routeKey": "say", "request": say, "response": said}]
    assert socket["connect"]["security"] == [{"sigv4": [], "api_key": []}]
    assert [it["name"] for it in socket["connect"]["parameters"]] == ["room"]
    assert components["schemas"]["Said"] == {"type": "string", "nullable": True}
    assert set(components["securitySchemes"]) == {"sigv4", "api_key"}
    assert described["servers"][0]["url"].startswith("ws")
