"""Each setting of an API file, as callers see it."""

import json
import ssl

import grpc
import pytest

from api_files import ELSEWHERE, ApiFile
from certificates import Authority, self_signed
from conftest import Node, eventually, fetch, free_port
from passthrough import Orders
from pebble import pebble
from tls_clients import connected

ORIGIN = "https://app.example.com"
PREFLIGHT = {"Origin": ORIGIN, "Access-Control-Request-Method": "POST"}
BOOK = {"type": "object", "required": ["title"], "properties": {"Ref": {"type": "string"}}}
BODY = {"required": True, "content": {"application/json": {"schema": BOOK}}}
DOCUMENT = {
    "openapi": "3.1.0",
    "info": {
        "title": "Books",
        "version": "1",
        "description": "{{resolve:ssm:/none}} ${AWS::Region}",
    },
    "servers": [{"url": "/v1"}],
    "paths": {
        "/books/": {"get": {"responses": {}}, "post": {"requestBody": BODY, "responses": {}}},
        "/books/{book}": {"get": {"security": [], "responses": {}}},
        "/admin/users": {"get": {"responses": {}}},
    },
}


@pytest.fixture
def file(one, backend, tmp_path):
    return ApiFile(one, tmp_path, backend=f"http://{backend}")


def jwt(issuer, **more):
    return {"issuer": f"{issuer.url}/own", "audience": "client-1", **more}


def bearer(issuer, **claims):
    return {"Authorization": f"Bearer {issuer.token('own', **claims)}"}


def test_a_name_and_a_backend_give_a_transparent_api(file):
    assert "anyone can call this API" in file.run("apply").stdout
    applied = file.apply().applied
    assert (applied["stage"], applied["plans"], applied["differences"]) == ("live", {}, [])
    echoed = fetch(applied["url"] + "/a%2Fb?c=1&c=2", "PUT", body=b"x" * (11 << 20)).json()
    assert (echoed["path"], len(echoed["body"])) == ("/a%2Fb?c=1&c=2", 11 << 20)


def test_keys_plans_cors_addresses_headers_and_an_open_route(file):
    file.write(
        auth="key",
        plans={"free": {"quota": "2/day", "rate": "10/second", "rate-limit-headers": True}},
        cors={"origins": [ORIGIN]},
        allow=["127.0.0.0/8", "::1"],
        headers={"request": {"X-Tenant": "acme", "x-debug": None}, "response": {"x-backend": 1.5}},
        routes={"GET /health": {"auth": "none"}},
    ).apply()
    key = file.key("free") | {"x-tenant": "other", "x-debug": "1", "Origin": ORIGIN}
    assert [file.call(path).status for path in ("/a", "/health")] == [401, 200]
    first, second = file.call("/a", headers=key), file.call("/teapot", headers=key)
    received = {name.lower(): value for name, value in first.json()["headers"].items()}
    assert received["x-tenant"] == ["acme"] and "x-debug" not in received
    assert [it.headers["x-backend"] for it in (first, second)] == ["1.5", "1.5"]
    assert first.headers["access-control-allow-origin"] == ORIGIN
    assert first.headers["ratelimit-policy"].startswith('"quota";q=2;')
    assert file.call("/a", headers=key).status == 429
    assert file.call("/a", method="OPTIONS", headers=PREFLIGHT).status == 204

    file.write(plans={"free": {"quota": "3/day", "availability": "prefer-serving"}})
    file.apply("--allow-unprotected")
    assert [file.call("/a", headers=key).status for _ in "ab"] == [200, 429]
    assert file.write(allow=[ELSEWHERE]).apply().call("/health").status == 403
    assert file.write(allow="off", deny="127.0.0.1").apply().call("/health").status == 403
    assert file.write(deny="off").apply().call("/health").status == 200


def test_protection_covers_paths_below_and_preflights(file):
    routes = {"/admin": {"auth": "key"}, "GET /admin/health": {"auth": "none"}}
    file.write(routes=routes | {"/a/{rest+}": {"auth": "key"}}).apply()
    paths = ["/admin", "/admin/", "/admin/users", "/a", "/a/", "/admin/health", "/administrator"]
    for method in "GET", "HEAD":
        assert [file.call(it, method=method).status for it in paths] == [401] * 5 + [200] * 2
    preflight = lambda: file.call("/admin", method="OPTIONS", headers=PREFLIGHT)
    assert preflight().status == 401
    file.write(cors="backend").apply()
    assert preflight().status == 200 and file.call("/admin", method="OPTIONS").status == 401


def test_the_rate_is_one_bucket_that_strangers_cannot_use_up(file):
    file.write(auth="key", limits={"rate": "4/hour"}, routes={"/a": {}, "GET /b": {}}).apply()
    paths, key = ["/", "/a", "/b", "/c"] * 2, file.key("default")
    assert {file.call(it).status for it in paths} == {401}
    assert [file.call(it, headers=key).status for it in paths] == [200] * 4 + [429] * 4


def test_tokens_alone_with_keys_and_with_scopes(file, issuer):
    routes = {
        "/both": {"auth": "both"},
        "/admin/{rest+}": {"auth": {"jwt": {"scopes": "admin"}}},
        "GET /admin/slow": {"rate": "100/second"},
    }
    file.write(auth={"jwt": jwt(issuer)}, routes=routes, cors=[ORIGIN]).apply()
    token, admin, key = bearer(issuer), bearer(issuer, scope="admin"), file.key("default")
    for path, headers, status in [
        ("/a", {}, 401),
        ("/a", bearer(issuer, aud="other"), 401),
        ("/a", token, 200),
        ("/both", token, 401),
        ("/both", key, 401),
        ("/both", key | token, 200),
        ("/both/", token, 401),
        ("/both/", key | token, 200),
        ("/admin/slow", token, 403),
        ("/admin/slow", admin, 200),
    ]:
        assert file.call(path, headers=headers).status == status, (path, headers)
    assert file.call("/a", method="OPTIONS", headers=PREFLIGHT).status == 204


def test_a_document_gives_routes_validation_and_reference_pages(file, one, backend):
    (file.path.parent / "openapi.json").write_text(json.dumps(DOCUMENT), encoding="utf-16")
    routes = {
        "GET /health": {"backend": f"http://{backend}/own"},
        "GET /books/{id}": {"auth": "key"},
        "/admin/{rest+}": {"auth": "key"},
    }
    file.write(openapi="openapi.json", routes=routes).apply()
    post = lambda body: file.call(
        "/books", method="POST", headers={"content-type": "application/json"}, body=body
    )
    assert [file.call(it).json()["path"] for it in ("/books/", "/health")] == [
        "/v1/books/",
        "/own/health",
    ]
    statuses = [file.call(it).status for it in ("/books/1", "/admin/users", "/other")]
    assert statuses == [401, 401, 404]
    assert [post(b'{"title": "Emma"}').status, post(b"{}").status] == [200, 400]
    page = fetch(one.command("docs", file.name, "live").stdout.strip()).text
    assert "{{resolve:ssm:/none}} ${AWS::Region}" in page
    assert file.differences() == {}

    assert list(file.write(validate=False).differences()) == ["validate", "openapi"]
    assert file.apply() and post(b"{}").status == 200
    file.write(routes=routes | {"POST /books": {"validate": True}}).apply()
    assert post(b"{}").status == 400
    file.write(validate=None, routes=routes | {"POST /books": {"validate": False}}).apply()
    assert post(b"{}").status == 200


def test_limits_attacks_the_cache_and_the_log(file, one):
    limits = {"per-address": "10/minute", "body": "1MiB", "timeout": "30s"}
    routes = {"POST /rare": {"rate": "1/hour"}}
    file.write(limits=limits, attacks="block", cache="5m", logs=True, routes=routes).apply()
    assert file.call("/a?id=1'+or+1=1--").status == 403
    assert file.call("/a", method="POST", body=b"a" * 100_000).status == 200
    too_long = {"Content-Length": str(2 << 20)}
    assert file.call("/a", method="POST", headers=too_long, body=b"a" * 20_000).status == 413
    assert file.call("/a").json()["count"] == file.call("/a").json()["count"]
    assert [file.call("/rare", method="POST").status for _ in "ab"] == [200, 429]
    assert [file.call("/b").status for _ in range(5)][-1] == 429
    logged = lambda: one.command("logs", file.name, "live").stdout
    eventually(lambda: '"route":"POST /rare","status":"429"' in logged())

    file.write(limits=None, attacks={"action": "count"}, cache="off", logs=None, routes=None).apply(
        "--allow-unprotected"
    )
    assert file.call("/a?id=1'+or+1=1--").status == 200
    assert file.call("/a").json()["count"] != file.call("/a").json()["count"]
    assert file.differences() == {}


def test_a_secret_comes_from_a_variable_or_a_file_and_shows_nowhere(file, one):
    file.write(
        auth="key", backend_credential={"env": "TOKEN"}, headers={"request": {"x-a": "constant"}}
    )
    assert "line 3: backend-credential: the variable TOKEN" in file.run("apply", status=1).stderr
    file.variables["TOKEN"] = "first-secret"
    key = file.apply().key("default")
    received = lambda: {n.lower(): v for n, v in file.call(headers=key).json()["headers"].items()}
    assert received()["authorization"] == ["Bearer first-secret"]

    file.variables["TOKEN"] = "second-secret"
    shown = file.run("diff", status=3).stdout
    assert "not compared" in file.run("diff", TOKEN="").stderr
    shown += json.dumps(file.apply().applied)
    assert received()["authorization"] == ["Bearer second-secret"]
    (file.path.parent / "token").write_bytes(b"\xef\xbb\xbfthird-secret\r\n")
    file.write(backend_credential={"file": "token", "header": "X-Token"}).apply()
    assert received()["x-token"] == ["third-secret"] and "authorization" not in received()

    for words in ["--format=file"], ["live", "--extensions=apigateway"]:
        shown += one.command("export", file.name, *words).stdout
    trail = str(one.client("cloudtrail").lookup_events())
    assert "ApplyService" in trail and "constant" not in trail
    shown += trail + one.tail()
    assert not any(f"{it}-secret" in shown for it in ("first", "second", "third"))
    assert file.write(backend_credential=None).apply() and "x-token" not in received()


def test_a_pool_of_grpc_servers(file, one):
    with Orders() as server:
        file.write(backend={"url": [f"http://{server.address}"], "protocol": "grpc"})
        file.write(stage="$default", auth="key").apply()
        authority = ("grpc.default_authority", f"{file.api}.execute-api.localhost")
        with grpc.insecure_channel(one.address("gateway"), [authority]) as channel:
            echo = channel.unary_unary("/shop.Orders/Echo")
            assert echo(b"hello", metadata=list(file.key("default").items())) == b"hello"
        assert file.differences() == {}


def test_a_portal_shows_the_api_and_outlasts_it(file, one):
    (file.path.parent / "openapi.json").write_text(json.dumps(DOCUMENT))
    portal = {"name": f"Portal {file.name}", "offers": {"free": {}, "pro": {"price": "$49"}}}
    file.write(openapi="openapi.json", plans={"free": {}, "pro": {}, "staff": {}}, portal=portal)
    assert file.apply().applied["portalUrl"] and file.differences() == {}

    def offers():
        listed = one.command("portal", "offers", portal["name"], "--output", "json").stdout
        return {it["planName"]: it["price"] for it in json.loads(listed)["offers"]}

    assert offers() == {f"{file.name}-free": None, f"{file.name}-pro": "$49"}
    one.command("portal", "withdraw", portal["name"], f"{file.name}-pro")
    assert list(file.differences()) == ["portal.offers.pro"]
    file.write(portal=portal | {"offers": {"pro": {}}}, routes={"GET /more": {}}).apply()
    assert offers() == {f"{file.name}-pro": None} and file.differences() == {}
    one.command("portal", "disable", portal["name"])
    assert "the portal is disabled" in file.run("diff").stdout
    assert file.write(cache="1s").apply().applied["portalUrl"] is None
    file.write(portal=None).apply()
    assert offers() == {} and file.differences() == {}
    client = one.client("apigatewayv2")
    [left] = [it for it in client.list_portals()["Items"] if portal["name"] in str(it)]
    assert left["IncludedPortalProductArns"] == []
    one.command("portal", "disable", portal["name"])
    client.delete_portal(PortalId=left["PortalId"])


def test_a_domain_name_by_acme_from_files_and_behind_a_proxy(tmp_path, backend):
    node, tls, host = Node(tmp_path, 1), free_port(), "api.example.com"
    with pebble(tmp_path, httpPort=node.ports["gateway"], tlsPort=tls) as variables:
        node.environment |= variables | {"TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{tls}"}
        node.start().wait_ready()
        try:
            file = ApiFile(node, tmp_path, backend=f"http://{backend}", domain=host).apply()
            acm, anyone = node.client("acm"), ssl._create_unverified_context()
            with connected(node, anyone, host) as connection:
                assert b"Pebble" in connection.getpeercert(True)

            authority = Authority(file.path.parent, "own")
            certificate, _ = authority.sign("api", host)
            file.write(domain={"name": host, "certificate": "api.pem", "key": "api.key"})
            file.apply()
            certificate.write_text(certificate.read_text() + authority.pem)
            assert list(file.differences()) == ["domain.certificate"]
            file.apply()
            trusting = ssl.create_default_context(cadata=authority.pem)
            trusting.verify_flags &= ~ssl.VERIFY_X509_STRICT
            with connected(node, trusting, host) as connection:
                connection.sendall(f"GET /a HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
                assert connection.recv(12) == b"HTTP/1.1 200"
            assert file.differences() == {}

            self_signed(certificate, file.path.parent / "api.key", "other.example.com")
            assert "is for [other.example.com]" in file.run("apply", status=1).stderr
            file.write(domain={"name": host, "tls": False}).apply()
            assert acm.list_certificates()["CertificateSummaryList"] == []
            assert (
                fetch(f"http://{node.address('gateway')}/a", headers={"Host": host}).status == 200
            )
            assert file.differences() == {}
        finally:
            node.stop()
