"""A repeated import keeps what an operator has set, and shows what it changes."""

import json

import pytest

from conftest import BINARY, Node, plain, replace
from http_apis import url
from imports import ORIGIN, PREFLIGHT, Service, operation
from releases import PREVIOUS, needs_previous

FUNCTION = "arn:aws:lambda:us-east-1:123456789012:function:check"
INVOKE = f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{FUNCTION}/invocations"
ROLE = "arn:aws:iam::123456789012:role/caller"
OFFICE = {
    "Effect": "Allow",
    "Principal": "*",
    "Action": "execute-api:Invoke",
    "Resource": "*",
    "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}},
}
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [OFFICE]})
#: The members of AWS's shapes that are no settings, or that this kind of API cannot have.
OTHERS = {
    "RestApi": "id name version createdDate warnings rootResourceId apiStatus apiStatusMessage",
    "Method": "httpMethod methodIntegration",
    "Integration": "type integrationTarget connectionId connectionType",
    "UpdateApiRequest": "ApiId Name ApiKeySelectionExpression RouteSelectionExpression "
    "CredentialsArn RouteKey Target",
    "UpdateRouteRequest": "ApiId RouteId RouteKey Target ModelSelectionExpression "
    "RouteResponseSelectionExpression",
    "UpdateIntegrationRequest": "ApiId IntegrationId IntegrationType IntegrationSubtype "
    "ConnectionId ConnectionType PayloadFormatVersion ContentHandlingStrategy PassthroughBehavior "
    "RequestTemplates TemplateSelectionExpression",
}
#: The settings that the document or --backend declares, which an import therefore resets.
DECLARED = {
    "uri": "integration.uri",
    "httpMethod": "integration.httpMethod",
    "Version": "version",
    "IntegrationUri": "integration.uri",
    "IntegrationMethod": "integration.method",
}


@pytest.fixture(params=["rest", "http"])
def service(one, backend, tmp_path, request):
    return Service(one, backend, tmp_path, request.param)


def add(path, value):
    return [{"op": "add", "path": path, "value": value}]


def rest_settings(service):
    """Yields each shape and member after setting it."""
    call, place = service.call, service.place()
    for member, patch in {
        "description": replace("/description", "Ours"),
        "binaryMediaTypes": add("/binaryMediaTypes/image~1png", ""),
        "minimumCompressionSize": replace("/minimumCompressionSize", "100"),
        "apiKeySource": replace("/apiKeySource", "AUTHORIZER"),
        "endpointConfiguration": replace("/endpointConfiguration/types/EDGE", "REGIONAL"),
        "policy": replace("/policy", POLICY),
        "disableExecuteApiEndpoint": replace("/disableExecuteApiEndpoint", "true"),
        "securityPolicy": replace("/securityPolicy", "SecurityPolicy_TLS13_1_3_2025_09")
        + replace("/endpointAccessMode", "BASIC"),
        "endpointAccessMode": replace("/endpointAccessMode", "STRICT"),
    }.items():
        call("update_rest_api", patchOperations=patch)
        yield "RestApi", member
    service.tag("", {"team": "orders", "turnpike:cors": ORIGIN})
    yield "RestApi", "tags"
    pool = "arn:aws:cognito-idp:us-east-1:123456789012:userpool/us-east-1_a"
    source = {"identitySource": "method.request.header.Authorization"}
    call("create_authorizer", name="unused", type="TOKEN", authorizerUri=INVOKE, **source)
    users = call(
        "create_authorizer", name="users", type="COGNITO_USER_POOLS", providerARNs=[pool], **source
    )
    validator = call("create_request_validator", name="ours", validateRequestBody=True)
    call("create_model", name="Ours", contentType="application/json", schema='{"type": "object"}')
    call("put_gateway_response", responseType="THROTTLED", statusCode="503")
    call("create_documentation_part", location={"type": "API"}, properties='{"a": "b"}')
    call("put_method", **service.place("PUT"), authorizationType="NONE")
    call("put_integration", **service.place("PUT"), type="MOCK")
    yield "parts", ""
    for member, patch in {
        "authorizationType": replace("/authorizationType", "AWS_IAM"),
        "authorizerId": replace("/authorizationType", "COGNITO_USER_POOLS")
        + replace("/authorizerId", users["id"]),
        "authorizationScopes": add("/authorizationScopes", "orders"),
        "apiKeyRequired": replace("/apiKeyRequired", "true"),
        "requestValidatorId": replace("/requestValidatorId", validator["id"]),
        "operationName": replace("/operationName", "list"),
        "requestParameters": add("/requestParameters/method.request.header.x-a", "true"),
        "requestModels": add("/requestModels/application~1json", "Ours"),
    }.items():
        call("update_method", **place, patchOperations=patch)
        yield "Method", member
    call("put_method_response", **place, statusCode="404")
    yield "Method", "methodResponses"
    for member, patch in {
        "httpMethod": replace("/httpMethod", "POST"),
        "uri": replace("/uri", "http://127.0.0.1:1/"),
        "credentials": replace("/credentials", ROLE),
        "requestParameters": add("/requestParameters/integration.request.header.x-b", "'b'"),
        "requestTemplates": add("/requestTemplates/application~1json", "{}"),
        "passthroughBehavior": replace("/passthroughBehavior", "NEVER"),
        "contentHandling": replace("/contentHandling", "CONVERT_TO_TEXT"),
        "timeoutInMillis": replace("/timeoutInMillis", "1234"),
        "cacheNamespace": replace("/cacheNamespace", "ours"),
        "cacheKeyParameters": add("/cacheKeyParameters/method.request.header.x-a", ""),
        "tlsConfig": replace("/tlsConfig/insecureSkipVerification", "true"),
    }.items():
        call("update_integration", **place, patchOperations=patch)
        yield "Integration", member
    call("put_integration_response", **place, statusCode="404", selectionPattern="404")
    yield "Integration", "integrationResponses"
    patch = replace("/responseTransferMode", "STREAM")
    call("update_integration", **service.place("POST"), patchOperations=patch)
    yield "Integration", "responseTransferMode"


def http_settings(service):
    call, route = service.call, service.place()
    service.tag("", {"team": "orders", "turnpike:rest-features": "api-keys validation"})
    for member, value in {
        "CorsConfiguration": {"AllowOrigins": [ORIGIN], "MaxAge": 5},
        "Description": "Ours",
        "DisableSchemaValidation": True,
        "DisableExecuteApiEndpoint": True,
        "IpAddressType": "dualstack",
        "Version": "7",
    }.items():
        call("update_api", **{member: value})
        yield "UpdateApiRequest", member
    users = call(
        "create_authorizer",
        Name="users",
        AuthorizerType="JWT",
        IdentitySource=["$request.header.Authorization"],
        JwtConfiguration={"Issuer": service.issuer, "Audience": ["shop"]},
    )
    call("create_model", Name="Ours", ContentType="application/json", Schema='{"type": "object"}')
    call("create_route", RouteKey="PUT /orders", Target=service.place("POST")["Target"])
    call("create_route", RouteKey="$default")
    yield "parts", ""
    for member, members in {
        "AuthorizationType": {"AuthorizationType": "AWS_IAM"},
        "AuthorizerId": {"AuthorizationType": "JWT", "AuthorizerId": users["AuthorizerId"]},
        "AuthorizationScopes": {"AuthorizationScopes": ["orders"]},
        "ApiKeyRequired": {"ApiKeyRequired": True},
        "OperationName": {"OperationName": "list"},
        "RequestModels": {"RequestModels": {"application/json": "Ours"}},
        "RequestParameters": {"RequestParameters": {"route.request.header.a": {"Required": True}}},
    }.items():
        call("update_route", RouteId=route["RouteId"], **members)
        yield "UpdateRouteRequest", member
    for member, value in {
        "IntegrationMethod": "POST",
        "IntegrationUri": "http://127.0.0.1:1/",
        "CredentialsArn": ROLE,
        "Description": "Ours",
        "RequestParameters": {"overwrite:header.x-b": "b"},
        "ResponseParameters": {"500": {"overwrite:statuscode": "503"}},
        "TimeoutInMillis": 1234,
        "TlsConfig": {"ServerNameToVerify": "shop.example.com"},
    }.items():
        target = service.place()["Target"].split("/")[1]
        call("update_integration", IntegrationId=target, **{member: value})
        yield "UpdateIntegrationRequest", member


def definition(service):
    """All that AWS's operations show of an API."""
    if service.kind == "rest":
        lists = "authorizers request_validators models gateway_responses documentation_parts"
        found = {it: service.call(f"get_{it}")["items"] for it in lists.split()}
        found["resources"] = service.call("get_resources", embed=["methods"])["items"]
        return found | plain(service.call("get_rest_api"))
    lists = "authorizers models routes integrations"
    found = {it: service.call(f"get_{it}")["Items"] for it in lists.split()}
    return found | plain(service.call("get_api"))


def test_every_setting_is_kept_or_its_change_is_reported(service, issuer):
    service.imports()
    service.issuer = f"{issuer.url}/own"
    walk, seen = rest_settings if service.kind == "rest" else http_settings, {}
    last = definition(service)
    for shape, member in walk(service):
        seen.setdefault(shape, set()).add(member)
        before = definition(service)
        assert before != last, f"{member} was not set"
        reported = {it["member"] for it in service.imports("--allow-unprotected")["differences"]}
        last = definition(service)
        if member in DECLARED:
            assert reported == {DECLARED[member]}
        else:
            assert (last, reported) == (before, set()), member
    del seen["parts"]
    for shape, members in seen.items():
        known = service.client.meta.service_model.shape_for(shape).members
        assert set(known) - members - set(OTHERS[shape].split()) == set(), shape


def test_an_allow_list_survives_unless_the_import_overwrites(one, backend, tmp_path):
    service = Service(one, backend, tmp_path, "rest")
    service.imports()
    service.call("update_rest_api", patchOperations=replace("/policy", POLICY))
    service.paths["/more"] = {"get": operation()}
    assert service.imports("--fail-on-warnings")["kept"] == [{"of": "API", "member": "policy"}]
    assert service.get().status == 403

    service.paths["/a"] = {"get": operation()}
    lines = service.run("--mode", "overwrite", "--dry-run").stdout.splitlines()
    assert "192.0.2.0/24" in lines[1] and lines[1].endswith("→ nothing  (may let someone in)")
    assert "policy" in service.call("get_rest_api")
    service.imports("--mode", "overwrite", "--allow-unprotected")
    assert service.get().status == 200


def test_aws_operations_keep_nothing(service):
    service.imports()
    service.require_signatures("GET")
    body = json.dumps(service.document)
    if service.kind == "rest":
        service.call("put_rest_api", mode="overwrite", body=body.encode())
        assert service.call("get_method", **service.place())["authorizationType"] == "NONE"
    else:
        service.call("reimport_api", Body=body)
        assert service.place()["AuthorizationType"] == "NONE"


def test_a_new_route_is_protected_like_its_neighbors(service):
    service.imports()
    for verb in ("GET", "POST"):
        service.require_signatures(verb)
        service.set_header(verb, "x-tenant", "acme")
    service.paths["/refunds"] = {"get": operation()}
    service.paths["/health"] = {"get": operation(security=[])}
    inherited = service.imports()["inherited"]
    assert {it["route"] for it in inherited if "authorization" in it["setting"]} == {"GET /refunds"}
    assert [service.get(it).status for it in ("/orders", "/refunds")] == [403, 403]
    received = service.get("/health", headers={"x-tenant": "other"}).json()["headers"]
    assert {name.lower(): it for name, it in received.items()}["x-tenant"] == ["acme"]


def test_an_open_route_beside_declared_protection_needs_confirmation(service):
    signed = {"type": "apiKey", "name": "Authorization", "in": "header"}
    signed["x-amazon-apigateway-authtype"] = "awsSigv4"
    service.document["components"] = {"securitySchemes": {"sigv4": signed}}
    for it in service.paths["/orders"].values():
        it["security"] = [{"sigv4": []}]
    service.paths["/health"] = {"get": operation(security=[])}
    service.imports()
    assert service.get().status == 403
    service.paths["/refunds"] = {"get": operation()}
    done = service.run("--yes")
    assert done.returncode == 1 and "add GET /refunds without protection" in done.stderr
    service.imports("--allow-unprotected")
    assert service.get("/refunds").status == 200


def test_a_protected_path_is_not_left_to_an_open_route(service):
    words = ("--route", "ANY /{proxy+}")
    service.imports(*words)
    service.require_signatures("POST")
    del service.paths["/orders"]
    done = service.run(*words, "--yes")
    assert done.returncode == 1 and "POST /orders (an open route gets" in done.stderr


@pytest.mark.parametrize("way", ["PutRestApi", "merge", "export"])
def test_a_policy_in_another_document_is_still_the_operators(one, backend, tmp_path, way):
    service = Service(one, backend, tmp_path, "rest")
    service.imports()
    own = service.document
    service.document = own | {"paths": {}, "x-amazon-apigateway-policy": json.loads(POLICY)}
    if way == "PutRestApi":
        service.call("put_rest_api", mode="merge", body=json.dumps(service.document).encode())
    elif way == "merge":
        service.paths["/more"] = service.document["paths"]["/more"] = {"get": operation()}
        service.imports("--mode", "merge")
    else:
        service.document = own
        service.call("update_rest_api", patchOperations=replace("/policy", POLICY))
        service.imports()
        export = one.command("export", service.id, "live", "--extensions", "apigateway")
        service.document = json.loads(export.stdout)
        service.imports()
        assert "may let someone in" not in service.printed
    service.document = own
    service.imports()
    assert service.get().status == 403


def test_a_renamed_variable_takes_mappings_along(service):
    def declare(name):
        parameter = {"name": name, "in": "path", "required": True, "schema": {"type": "string"}}
        service.paths.clear()
        service.paths[f"/o/{{{name}}}"] = {"get": operation(parameters=[parameter])}

    declare("id")
    service.imports()
    place = service.place(path="/o/{id}")
    if service.kind == "rest":
        mapping = add(
            "/requestParameters/integration.request.header.x-id", "method.request.path.id"
        )
        service.call("update_integration", **place, patchOperations=mapping)
    else:
        mapping = {"RequestParameters": {"overwrite:header.x-id": "$request.path.id"}}
        service.call("update_integration", IntegrationId=place["Target"].split("/")[1], **mapping)
    declare("order")
    service.imports()
    received = service.get("/o/7").json()["headers"]
    assert {name.lower(): it for name, it in received.items()}["x-id"] == ["7"]


def test_a_route_that_the_document_takes_over_leaves_a_shared_integration(one, backend, tmp_path):
    service = Service(one, backend, tmp_path, "http")
    service.imports()
    target = service.call("create_integration", **url(f"{service.backend}/ours"))["IntegrationId"]
    for key in ("GET /a", "GET /b"):
        service.call("create_route", RouteKey=key, Target=f"integrations/{target}")
    service.paths["/a"] = {"get": operation()}
    service.imports()
    assert [service.get(it).json()["path"] for it in ("/a", "/b")] == ["/a", "/ours"]


def test_a_merge_removes_only_from_its_own_methods(one, backend, tmp_path):
    service = Service(one, backend, tmp_path, "rest")
    service.imports("--require-api-key")
    del service.paths["/orders"]["post"]
    service.imports("--mode", "merge", "--allow-unprotected")
    assert [service.get(method=it).status for it in ("GET", "POST")] == [200, 403]


def test_what_a_document_no_longer_declares_is_removed(service):
    service.paths["/old"] = {"get": operation()}
    service.paths["/orders"]["get"]["operationId"] = "list"
    service.imports("--require-api-key")
    service.set_header("GET", "x-tenant", "acme")
    del service.paths["/old"], service.paths["/orders"]["get"]["operationId"]
    assert "would remove the protection" in service.run("--yes").stderr
    differences = service.imports("--allow-unprotected")["differences"]
    opening = [it.get("opensAccess", False) for it in differences]
    assert opening[0] and opening == sorted(opening, reverse=True)
    assert ("operationName", "list") in {
        (it["member"], str(it.get("before"))) for it in differences
    }
    assert "acme" in service.get().text and service.get("/old").status in (403, 404)


def test_a_dry_run_shows_values_and_changes_nothing(service):
    assert "is new" in service.run("--dry-run").stdout
    assert service.name not in service.node.command("apis").stdout
    service.imports()
    before = definition(service)
    shown = service.run("--dry-run", backend="http://127.0.0.1:1").stdout
    assert f"{service.backend}/orders → http://127.0.0.1:1/orders" in shown
    assert definition(service) == before


def test_an_option_without_effect_gets_a_warning(service):
    service.imports()
    assert "--validate has no effect" in " ".join(service.imports("--validate")["warnings"])
    export = service.node.command("export", service.id, "live", "--extensions", "apigateway")
    service.document = json.loads(export.stdout)
    done = service.run("--yes", "--fail-on-warnings", backend="http://127.0.0.1:1")
    assert done.returncode == 1 and "--backend has no effect" in done.stderr


@needs_previous
@pytest.mark.parametrize("kind", ["rest", "http"])
def test_an_api_that_the_previous_release_imported(backend, tmp_path, monkeypatch, kind):
    node = Node(tmp_path, 1, binary=PREVIOUS).start().wait_ready()
    try:
        service = Service(node, backend, tmp_path, kind)
        service.paths["/old"] = {"get": operation()}
        with monkeypatch.context() as patch:
            patch.setattr("conftest.BINARY", PREVIOUS)
            service.imports()
        service.require_signatures("POST")
        service.set_header("GET", "x-tenant", "acme")
        node.stop()
        node.binary = BINARY
        node.start().wait_ready()
        del service.paths["/old"]
        service.imports()
        assert "acme" in service.get().text and service.get(method="POST").status == 403
        assert service.get("/old").status in (403, 404)
    finally:
        node.kill()


def test_a_browser_can_call_the_api_and_read_its_errors(service):
    key = service.imports("--quota", "1/day", "--cors", f"{ORIGIN}/")["apiKey"]["value"]
    # A later import keeps the setting.
    assert service.imports("--quota", "1/day")["changes"] == []
    asking = PREFLIGHT | {"Access-Control-Request-Headers": "x-api-key,authorization"}
    preflight = service.get(method="OPTIONS", headers=asking)
    assert preflight.status == 204 and preflight.headers["access-control-allow-origin"] == ORIGIN
    assert "authorization" in preflight.headers["access-control-allow-headers"]
    for path, value, statuses in [
        ("/orders", "wrong", {403}),
        ("/orders", key, {200}),
        ("/orders", key, {429}),
        ("/missing", key, {403, 404}),
    ]:
        response = service.get(path, headers={"Origin": ORIGIN, "x-api-key": value})
        assert response.status in statuses
        assert response.headers["access-control-allow-origin"] == ORIGIN
    other = service.get(headers={"Origin": "https://other.example.com"})
    assert "access-control-allow-origin" not in other.headers
    service.imports(
        "--quota", "1/day", "--cors", "https://other.example.com", "--allow-unprotected"
    )
    assert "access-control-allow-origin" not in service.get(headers={"Origin": ORIGIN}).headers


@pytest.mark.parametrize("route", ["OPTIONS /{proxy+}", "ANY /{proxy+}"])
def test_only_a_true_preflight_needs_no_key(service, route):
    words = ("--quota", "5/day", "--route", route)
    service.imports(*words)
    assert service.get("/a", "OPTIONS", PREFLIGHT).status == 403
    service.tag("", {"turnpike:preflights": "open"})
    service.imports(*words, "--allow-unprotected")
    preflight = service.get("/a", "OPTIONS", PREFLIGHT)
    assert (preflight.status, preflight.headers["x-backend"], preflight.body) == (200, "echo", b"")
    for path, method, headers, body in [
        ("/a", "OPTIONS", {}, None),
        ("/orders", "GET", PREFLIGHT, None),
        ("/a", "OPTIONS", PREFLIGHT, b"{}"),
        ("/a", "OPTIONS", PREFLIGHT | {"X-HTTP-Method-Override": "DELETE"}, None),
        ("/a", "OPTIONS", PREFLIGHT | {"X_METHOD_OVERRIDE": "DELETE"}, None),
        ("/a?_method=DELETE", "OPTIONS", PREFLIGHT, None),
        ("/a?%5Fmethod=DELETE", "OPTIONS", PREFLIGHT, None),
    ]:
        assert "x-backend" not in service.get(path, method, headers, body).headers, (path, headers)
    service.node.client("apigatewayv2").untag_resource(
        ResourceArn=service.arn(), TagKeys=["turnpike:preflights"]
    )
    service.imports(*words)
    assert service.get("/a", "OPTIONS", PREFLIGHT).status == 403


def test_a_preflight_that_becomes_another_call_needs_a_key(service):
    integration = {"type": "http_proxy", "httpMethod": "DELETE", "uri": service.backend}
    integration["payloadFormatVersion"] = "1.0"
    service.paths["/orders"]["options"] = {"x-amazon-apigateway-integration": integration}
    service.imports("--quota", "5/day")
    service.tag("", {"turnpike:preflights": "open"})
    result = service.imports("--quota", "5/day", "--allow-unprotected")
    assert "--backend does not apply to OPTIONS /orders" in " ".join(result["warnings"])
    assert service.get("/orders", "OPTIONS", PREFLIGHT).status == 403
