"""An import, a rollback or an apply that lets more callers in says so, and stops."""

import copy
import json

import pytest

from api_files import ELSEWHERE, ApiFile
from conftest import replace
from consoles import ROOT, Visitor, words
from imports import ORIGIN, Service, operation

FLAG = "--allow-unprotected"
POLICY = "x-amazon-apigateway-policy"
KEYED = [{"api_key": []}]
SCHEMES = {"securitySchemes": {"api_key": {"type": "apiKey", "in": "header", "name": "x-api-key"}}}
EVERYTHING = ("--route", "ANY /{proxy+}")
RARE = {"rateLimit": "0.0001", "burstLimit": "1"}


@pytest.fixture
def rest(one, backend, tmp_path):
    return Service(one, backend, tmp_path, "rest")


@pytest.fixture(params=["rest", "http"])
def service(one, backend, tmp_path, request):
    return Service(one, backend, tmp_path, request.param)


def allowing(network):
    allow = {"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "*"}
    allow["Condition"] = {"IpAddress": {"aws:SourceIp": network}}
    return {POLICY: {"Version": "2012-10-17", "Statement": [allow]}}


def is_refused(done, reason):
    return done.returncode == 1 and reason in done.stderr and FLAG in done.stderr


def roll_back(service, *flags):
    return service.node.command("rollback", service.id, "live", *flags)


def reports(name):
    parameter = {"name": name, "in": "path", "required": True, "schema": {"type": "string"}}
    return {f"/r/{{{name}}}": {"get": operation(parameters=[parameter])}}


def throttle_reports(service):
    if service.kind == "rest":
        patch = [replace(f"/~1r~1{{id}}/GET/throttling/{it}", RARE[it])[0] for it in RARE]
        service.call("update_stage", stageName="live", patchOperations=patch)
    else:
        settings = {"GET /r/{id}": {"ThrottlingRateLimit": 0.0001, "ThrottlingBurstLimit": 1}}
        service.call("update_stage", StageName="live", RouteSettings=settings)


def passing(service, headers=None):
    return [service.get("/r/1", headers=headers).status for _ in range(6)].count(200)


@pytest.mark.parametrize(
    "strict, loose, reason",
    [
        (allowing(ELSEWHERE), {}, "resource policy"),
        (allowing(ELSEWHERE), allowing("0.0.0.0/0"), "resource policy"),
        ({"security": KEYED}, {}, "GET /orders (API key)"),
    ],
)
def test_only_the_looser_direction_needs_the_flag(rest, strict, loose, reason):
    plain = rest.document | {"components": SCHEMES}
    for members in (loose, strict):
        rest.document = plain | members
        rest.imports()
    rest.document = plain | loose
    assert is_refused(rest.run("--yes"), reason) and is_refused(roll_back(rest), reason)
    assert reason in " ".join(rest.imports("--dry-run")["openings"]) and FLAG in rest.printed
    assert rest.get().status == 403

    assert roll_back(rest, FLAG).returncode == 0 and rest.get().status == 200
    assert roll_back(rest).returncode == 0 and rest.get().status == 403
    rest.imports(FLAG)
    assert rest.get().status == 200


def test_an_import_is_compared_with_its_own_stage(service):
    service.imports("--cors", ORIGIN)
    service.imports("--cors", "*", FLAG, stage="test")
    # The shared draft has the other stage's origins by now.
    service.imports("--cors", ORIGIN)
    service.imports("--cors", "*", stage="test")
    assert is_refused(service.run("--yes"), "more CORS origins")


def test_a_new_route_does_not_take_requests_past_a_guard(service):
    service.document["paths"] = reports("id")
    service.imports(*EVERYTHING)
    throttle_reports(service)
    for paths in ({}, reports("id") | {"/r/all": {"get": operation()}}):
        service.document["paths"] = paths
        assert is_refused(service.run(*EVERYTHING, "--yes"), "lift the throttle of GET /r/{id}")
    service.document["paths"] = reports("id") | {"/more": {"get": operation()}}
    service.imports(*EVERYTHING)


def test_a_throttle_follows_a_renamed_variable(service):
    service.document["paths"] = reports("id")
    service.imports()
    throttle_reports(service)
    service.document["paths"] = reports("reportId")
    service.imports()
    assert passing(service) <= 1
    assert roll_back(service).returncode == 0 and passing(service) <= 1


def test_a_plans_throttle_follows_a_renamed_variable(rest):
    rest.document["paths"] = reports("id")
    first = rest.imports("--require-api-key")
    place = f"/apiStages/{rest.id}:live/throttle/~1r~1{{id}}/GET"
    patch = [replace(f"{place}/{it}", RARE[it])[0] for it in RARE]
    rest.client.update_usage_plan(usagePlanId=first["usagePlanId"], patchOperations=patch)
    rest.document["paths"] = reports("reportId")
    rest.imports("--require-api-key")
    assert passing(rest, {"x-api-key": first["apiKey"]["value"]}) == 1


def test_a_misspelled_guard_stops_even_a_first_import(service):
    plain = service.document | {"components": SCHEMES}
    for keys, name, value in [
        ([], "secuirty", KEYED),
        (["paths", "/orders", "get"], "Security", KEYED),
        (["paths", "/orders"], "security", KEYED),
        (["paths", "/orders", "get"], "x-amazon-apigateway-auht", {"type": "AWS_IAM"}),
        (["paths", "/orders"], "secuirty", KEYED),
        (["paths", "/orders"], "x-amazon-apigateway-auth", {"type": "AWS_IAM"}),
        (["paths", "/orders", "get"], "securities", KEYED),
        (["paths", "/orders", "get", "responses", "200"], "security", KEYED),
        (["components", "securitySchemes"], "security", KEYED),
        (["info"], POLICY, allowing(ELSEWHERE)[POLICY]),
        ([], "x-amazon-apigateway-polcy", allowing(ELSEWHERE)[POLICY]),
    ]:
        place = service.document = copy.deepcopy(plain)
        for key in keys:
            place = place[key]
        place[name] = value
        assert is_refused(service.run("--yes"), name), name
    assert service.name not in service.node.command("apis").stdout
    service.imports(FLAG)
    service.document = plain | {"sevrers": []}
    service.imports()


def test_a_rollback_does_not_open_a_websocket_api(one):
    v2 = one.client("apigatewayv2")
    made = v2.create_api(
        Name="chat", ProtocolType="WEBSOCKET", RouteSelectionExpression="$request.body.a"
    )
    api = {"ApiId": made["ApiId"]}
    target = v2.create_integration(**api, IntegrationType="MOCK")["IntegrationId"]
    v2.create_stage(**api, StageName="live")
    for key, members in [("$default", {}), ("$connect", {"ApiKeyRequired": True})]:
        v2.create_route(**api, RouteKey=key, Target=f"integrations/{target}", **members)
        v2.create_deployment(**api, StageName="live")
    assert is_refused(one.command("rollback", made["ApiId"], "live"), "$connect (API key)")


def test_the_console_shows_an_opening_and_asks(rest):
    earlier = rest.imports()["deploymentId"]
    rest.imports("--require-api-key")
    console, label = Visitor(rest.node).as_root(), "Allow changes that let more callers in"
    form = f"/restapis/{rest.id}/import?do=import"
    values = {"body": json.dumps(rest.document), "backend": rest.backend, "stage": "live"}
    refusal = console.submit(form, **values).text
    assert "GET /orders (API key)" in refusal and label in refusal
    review = console.submit(form, **values, **{FLAG[2:]: True}).text
    assert "This import would remove the protection of GET /orders" in review

    form = f"/restapis/{rest.id}/stages/live/history?do=rollback&on={earlier}"
    assert "would remove the protection of GET /orders" in words(console.page(ROOT + form))
    assert label in console.submit(form).text and rest.get().status == 403
    console.submit(form, allowUnprotected=True)
    assert rest.get().status == 200


@pytest.mark.parametrize(
    "before, omitted, stated, reason",
    [
        ({"plans": {"a": {}}}, {"plans": None}, {"auth": "none"}, "(API key)"),
        ({"allow": ELSEWHERE}, {"allow": None}, {"allow": "off"}, "allow more addresses"),
        (
            {"limits": {"rate": "9/hour"}},
            {"limits": None},
            {"limits": {"rate": "99/hour"}},
            "lift the rate",
        ),
        (
            {"auth": "none", "routes": {"/a": {"auth": "key"}}},
            {"routes": None},
            {"routes": {"/a": {"auth": "none"}}},
            "ANY /a (an open route",
        ),
        (
            {"routes": {"/{r+}": {"rate": "999/second"}, "/a": {"rate": "9/hour"}}},
            {"routes": {"/{r+}": {"rate": "999/second"}}},
            {"routes": {"/{r+}": {"rate": "999/second"}, "/a": {"rate": "99/hour"}}},
            "lift the rate",
        ),
        (
            {"plans": {"a": {"quota": "9/day"}}},
            {"plans": {"a": {}}},
            {"plans": None, "auth": "none"},
            "quota of the plan a",
        ),
        ({}, {"backend_credential": {"env": "TOKEN"}}, {"auth": "none"}, "backend's credential"),
    ],
)
def test_a_file_must_state_an_opening(one, backend, tmp_path, before, omitted, stated, reason):
    file = ApiFile(one, tmp_path, backend=f"http://{backend}", **before)
    file.variables = {"TOKEN": "secret"}
    file.apply().write(**omitted)
    assert reason in (
        refusal := file.run("apply", "--yes", "--remove-plans-with-keys", status=1).stderr
    )
    assert FLAG in refusal and file.differences()
    assert file.write(**stated).apply().call("/a").status == 200


def test_a_file_must_state_the_loss_of_a_second_check_or_its_document(
    one, backend, issuer, tmp_path
):
    tokens = {"jwt": {"issuer": f"{issuer.url}/own", "audience": "shop"}}
    both = tokens | {"key": True}
    info, paths = {"title": "a", "version": "1"}, {"/a": {"get": operation()}}
    document = tmp_path / "document.json"
    document.write_text(json.dumps({"openapi": "3.0.1", "info": info, "paths": paths}))
    for before, omitted, stated in [
        ({"auth": both}, {"auth": tokens}, {"auth": tokens | {"key": False}}),
        (
            {"auth": "none", "routes": {"/a": {"auth": both}}},
            {"auth": "key", "routes": None},
            {"routes": {"/a": {"auth": "key"}}},
        ),
        ({"openapi": str(document)}, {"openapi": None}, {"openapi": "off"}),
    ]:
        file = ApiFile(one, tmp_path, backend=f"http://{backend}", **before).apply()
        assert FLAG in file.write(**omitted).run("apply", "--yes", status=1).stderr, omitted
        file.write(**stated).apply()


@pytest.mark.parametrize(
    "kind, integration, target, fixed, chosen",
    [
        ("rest", "http", "integration.request.header.x-a", "'a'", "method.request.header.x-tenant"),
        (
            "rest",
            "http_proxy",
            "integration.request.path.t",
            "'a'",
            "method.request.header.x-tenant",
        ),
        ("http", "http_proxy", "overwrite:path", "/t/a", "/t/${request.header.x-tenant}"),
    ],
)
def test_an_import_does_not_hand_a_fixed_input_to_the_caller(
    one, backend, tmp_path, kind, integration, target, fixed, chosen
):
    service, mappings = Service(one, backend, tmp_path, kind), {target: fixed}
    uri = service.backend + "/{t}" * target.endswith(".t")
    call = {"type": integration, "httpMethod": "GET", "uri": uri, "requestParameters": mappings}
    call |= {"payloadFormatVersion": "1.0"} if kind == "http" else {}
    header = {"name": "x-tenant", "in": "header", "schema": {"type": "string"}}
    members = {"parameters": [header], "x-amazon-apigateway-integration": call}
    service.document["paths"] = {"/orders": {"get": operation(**members)}}
    service.imports()
    mappings[target] = chosen
    assert is_refused(service.run("--yes"), "let callers of GET /orders set the")


def test_route_settings_are_one_entry_under_any_names_of_variables(one, backend, tmp_path):
    service = Service(one, backend, tmp_path, "http")
    settings = lambda: list(service.call("get_stage", StageName="live")["RouteSettings"])
    service.document["paths"] = reports("id")
    service.imports()
    service.document["paths"] = reports("other")
    service.imports()
    throttle_reports(service)
    renamed = {"GET /r/{other}": {"ThrottlingRateLimit": 1}}
    service.call("update_stage", StageName="live", RouteSettings=renamed)
    assert settings() == ["GET /r/{other}"]
    service.call("delete_route_settings", StageName="live", RouteKey="GET /r/{id}")
    assert settings() == []
