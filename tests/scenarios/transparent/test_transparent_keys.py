"""Keys arrive as clients send them, and a backend gets a credential of its own."""

import base64
import contextlib
import itertools
import json

import pytest

from conftest import eventually, fetch, nodes
from consoles import Visitor, words
from http_apis import url
from imports import PREFLIGHT
from passthrough import command
from plans import make_key, make_plan
from portals import Portal, Product
from raw_sockets import Client
from sockets import make, mock
from transparent_apis import OK, Published, Scripted

SECRET = "the-backends-own-token"


@pytest.fixture
def service():
    with contextlib.closing(Scripted()) as made:
        yield made


def basic(pair):
    return "Basic " + base64.b64encode(pair.encode()).decode()


def test_the_backend_gets_the_identity_of_a_key_and_never_its_value(one, service):
    api = Published([one], service.url)
    key, value = make_key(one.client(), api.result["usagePlanId"], customerId="acme")
    forged = [("X-Turnpike-Key-Id", "x"), ("x_turnpike_customer", "x")]
    for fields, authorization in [
        ([("x-api-key", value)], None),
        ([("Authorization", f"Bearer {value}")], None),
        ([("Authorization", basic(f"anyone:{value}"))], None),
        ([("Authorization", basic(f"{value}:"))], None),
        ([("x-api-key", value), ("Authorization", "Bearer own")], "Bearer own"),
        ([("x-api-key", value), ("Authorization", f"Bearer {value}")], None),
    ]:
        received, _ = api.through(service, "GET /a", *fields, *forged, keyed=False)
        told = [
            received[it] for it in ("x-turnpike-key-id", "x-turnpike-customer", "authorization")
        ]
        assert told == [key, "acme", authorization]
        assert not received["x-api-key"] and not received["x_turnpike_customer"]
    challenge = f'Basic realm="API key for {api.id}"'
    for fields, expected in [
        ([], (401, challenge)),
        ([("Authorization", "Bearer wrong")], (401, challenge)),
        ([("x-api-key", "wrong"), ("Authorization", f"Bearer {value}")], (403, None)),
    ]:
        answer = api.begin("GET /a", *fields, keyed=False).message()
        assert (answer.status, answer["www-authenticate"]) == expected
    bearer, denied = ("Authorization", f"Bearer {value}"), OK.replace(b"200", b"401")
    assert api.through(service, "GET /a", bearer, keyed=False, response=denied)[1].status == 401
    eventually(lambda: "--backend-credential-file" in str(command(one, "failures", api.id, "live")))
    api.imports("--key-sources", "bearer")
    answer = api.begin("GET /a").message()
    assert (answer.status, answer["www-authenticate"].split()[0]) == (401, "Bearer")


def test_a_rest_api_and_its_portal_use_the_named_source(one, backend):
    route = ["--route", "GET /pets", "--backend", f"http://{backend}", "--stage", "live"]
    made = command(one, "import", "--name", "bearers", *route, "--require-api-key")
    api, key, pets = made["api"]["id"], made["apiKey"]["value"], made["url"] + "/pets"
    bearer = {"Authorization": f"Bearer {key}"}
    assert fetch(pets, headers=bearer).status == 403
    arn = f"arn:aws:apigateway:us-east-1::/restapis/{api}"
    one.client().tag_resource(resourceArn=arn, tags={"turnpike:key-sources": "bearer"})
    one.client().create_deployment(restApiId=api, stageName="live")
    assert fetch(pets, headers={"x-api-key": key}).status == 401
    echo = fetch(pets, headers=bearer).text
    assert "X-Turnpike-Key-Id" in echo and key not in echo

    product = Product(one.client("apigatewayv2"))
    path = product.endpoint(api, "live", "GET", "/pets", TryItState="ENABLED")
    portal = Portal(one, [product]).publish()
    visitor = portal.visitor()
    page = visitor.get(path)
    assert "Authorization: Bearer YOUR_API_KEY" in words(page.text) and "x-api-key" not in page.text
    assert "200 OK" in words(visitor.submit(page, path, {"secret.header.Authorization": key}).text)
    portal.delete()


def test_a_websocket_api_uses_the_named_source(one):
    tags = {"turnpike:key-sources": "bearer"}
    api = make(one, {"$connect": mock() | {"ApiKeyRequired": True}}, Tags=tags)
    _, key = make_key(one.client(), make_plan(one.client(), api))
    for line, expected in [(f"Authorization: Bearer {key}", 101), (f"x-api-key: {key}", 401)]:
        with Client(one.address("gateway"), f"/_aws/execute-api/{api}/prod", more=[line]) as client:
            assert client.status == expected


def test_the_credential_reaches_only_the_backend(one, service, tmp_path):
    file, client = tmp_path / "token", one.client("apigatewayv2")
    file.write_text(f"{SECRET}\r\n")
    option = ["--backend-credential-file", file]
    api = Published([one], service.url, *option, "--cors", "https://other.test")
    received, _ = api.through(service, "GET /a", ("Authorization", "Bearer the-callers"))
    assert received["authorization"] == f"Bearer {SECRET}"
    assert api.begin("TRACE /a").message().status == 404

    file.write_text(f"X-Token: {SECRET}-2")
    preview = one.command(*api.words, *option, "--dry-run")
    assert api.through(service, "GET /a")[0]["authorization"] == f"Bearer {SECRET}"
    shown = [preview.stdout, preview.stderr, api.result, api.imports(*option)]
    received, _ = api.through(service, "GET /a", ("X_Token", "forged"))
    assert (received["x-token"], received["x_token"]) == (f"{SECRET}-2", None)

    export = client.export_api(ApiId=api.id, Specification="OAS30", OutputType="JSON")
    shown += [export["body"].read(), client.get_integrations(ApiId=api.id)]
    shown += [one.client("cloudtrail").lookup_events(), one.data.with_suffix(".log").read_text()]
    shown.append(Visitor(one).as_root().page(f"/apis/{api.id}/routes"))
    assert SECRET not in json.dumps(shown, default=str)
    stored = [it for it in one.data.rglob("*") if it.is_file()]
    assert not [it for it in stored if it.exists() and SECRET.encode() in it.read_bytes()]

    name, ssm = f"/turnpike/apis/{api.id}/backend-credential", one.client("ssm")
    ssm.put_parameter(Name=name, Value="rotated", Type="SecureString", Overwrite=True)
    assert api.through(service, "GET /a")[0]["x-token"] == "rotated"
    unconfirmed = one.command(*(it for it in api.words if it != "--yes"), *option)
    assert unconfirmed.returncode == 1 and "replaces the backend's credential" in unconfirmed.stdout
    other = {"live": "test", service.url: "http://localhost:9"}
    assert one.command(*(other.get(it, it) for it in api.words), *option).returncode == 0
    assert api.through(service, "GET /a")[0]["x-token"] == "rotated"
    client.delete_api(ApiId=api.id)
    assert ssm.get_parameters(Names=[name])["Parameters"] == []


def test_a_preflight_without_a_key_gets_neither_the_credential_nor_a_body(one, service, tmp_path):
    (tmp_path / "token").write_text(SECRET)
    api = Published([one], service.url, "--backend-credential-file", tmp_path / "token")
    assert api.result["warnings"] == []
    unkeyed = Published(
        [one], service.url, "--backend-credential-file", tmp_path / "token", keyed=False
    )
    assert "anyone can use the backend's credential" in unkeyed.result["warnings"][0]
    assert fetch(api.url(is_by_path=True) + "/a", "OPTIONS", PREFLIGHT).status == 401
    arn = f"arn:aws:apigateway:us-east-1::/apis/{api.id}"
    one.client("apigatewayv2").tag_resource(ResourceArn=arn, Tags={"turnpike:preflights": "open"})
    one.client("apigatewayv2").create_deployment(ApiId=api.id, StageName="live")
    for status in (200, 404):
        response = b"HTTP/1.1 %d Text\r\nContent-Length: 4\r\n\r\ndata" % status
        received, answer = api.through(
            service, "OPTIONS /a", *PREFLIGHT.items(), keyed=False, response=response
        )
        assert (received["authorization"], answer.status, answer.body()) == (None, status, b"")


def test_an_open_route_does_not_pass_a_key_on(one, service):
    api, client = Published([one], service.url), one.client("apigatewayv2")
    target = client.create_integration(ApiId=api.id, **url(f"{service.url}/open"))["IntegrationId"]
    client.create_route(ApiId=api.id, RouteKey="GET /open", Target=f"integrations/{target}")
    client.create_deployment(ApiId=api.id, StageName="live")
    key, own = ("Authorization", f"Bearer {api.key}"), ("Authorization", "Bearer own")
    for fields in ([key], [key, own], [own]):
        received, _ = api.through(service, "GET /open", *fields)
        assert api.key not in str(received.fields)
    assert received["authorization"] == "Bearer own"


def test_a_backup_keeps_the_credential_and_a_conversion_reports_its_loss(service, tmp_path):
    (tmp_path / "token").write_text(SECRET)
    (tmp_path / "new").mkdir()
    backup = tmp_path / "backup"
    with nodes(tmp_path, 1) as old, nodes(tmp_path / "new", 1) as new:
        api = Published(old, service.url, "--backend-credential-file", tmp_path / "token")
        for node, verb in [(old[0], "backup"), (new[0], "restore")]:
            done = node.command("cluster", verb, backup)
            assert done.returncode == 0, done.stderr
        assert SECRET.encode() not in backup.read_bytes()
        api.nodes = itertools.cycle(new)
        assert api.through(service, "GET /a")[0]["authorization"] == f"Bearer {SECRET}"
        assert "backend credential" in new[0].command("convert", api.id).stdout
