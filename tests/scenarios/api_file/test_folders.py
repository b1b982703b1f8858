"""Folders of API files, whose services share hosts and plans."""

import collections
import concurrent.futures
import functools
import http.client
import json
import random
import ssl
import subprocess
import zlib

import pytest

from api_files import Calling, Folder, as_user
from certificates import Authority
from conftest import fetch, free_port, nodes
from identities import statement, user
from targets import Target

ORDERS = """\
name: orders
domain: {name: HOST/orders, certificate: api.pem, key: api.key}
backend:
  url: [https://localhost:FIRST, https://localhost:SECOND]
  tls: {ca: ca.pem, certificate: gateway.pem, key: gateway.key}
plans: [gold]
compress: on
headers: {response: {strict-transport-security: max-age=60}}
routes:
  /v1/{rest+}: {backend: "http://LEGACY/api/{rest}"}
  /old/{rest+}: {redirect: "/new/{rest}", auth: none}
  GET /health: {respond: ok, auth: none}
  /billing/{rest+}: {respond: {status: 503, body: Back at noon}}
  POST /login: {auth: none, limits: {per-address: 2/minute, body: 10KB}}
  /admin: {allow: [192.0.2.0/24]}
tests:
  - {request: GET /admin/users, from: 203.0.113.9, auth: key, expect: 403}
  - {request: GET /admin/users, from: 192.0.2.9, auth: key, expect: backend}
  - {request: GET /v1/items, auth: key, expect: "http://LEGACY/api/items"}
  - {request: GET /v1/items, expect: 401}
  - {request: GET /old/a, expect: /orders/new/a}
"""
TEXT = "".join(f"line {number}\n" for number in range(500))


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    place = {"environment": {"TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}"}}
    with nodes(tmp_path_factory.mktemp("secured"), 1, lambda _: place) as (node,):
        yield node


@pytest.fixture
def folder(secured, tmp_path):
    return Folder(secured, tmp_path)


def new_key(node, plan):
    done = node.command("keys", "create", "ann", "--plan", plan)
    assert done.returncode == 0, done.stderr
    return {"x-api-key": done.stdout.strip()}


def context(purpose, directory, own=None):
    made = ssl.create_default_context(purpose, cafile=directory / "ca.pem")
    made.verify_flags &= ~ssl.VERIFY_X509_STRICT
    made.verify_mode = ssl.CERT_REQUIRED
    if own:
        made.load_cert_chain(directory / f"{own}.pem", directory / f"{own}.key")
    return made


def application(exchange):
    exchange.read()
    cookies = "Set-Cookie: a=1; Path=/", "Set-Cookie: __Host-b=1; Path=/; Secure"
    exchange.reply(302, exchange.path, "Location: /next", *cookies)


def test_a_folder_with_every_kind_of_route(folder, backend):
    authority, node = Authority(folder.path, "ca"), folder.node
    for name, host in ("api", folder.host), ("gateway", "gateway"), ("server", "localhost"):
        authority.sign(name, host)
    mutual = context(ssl.Purpose.CLIENT_AUTH, folder.path, "server")
    ports = [Target("127.0.0.1", free_port(), application, mutual).port for _ in range(2)]
    text = ORDERS.replace("HOST", folder.host).replace("LEGACY", backend)
    text = text.replace("FIRST", str(ports[0])).replace("SECOND", str(ports[1]))
    (folder.path / "orders.yaml").write_text(text)
    offers = {"name": "Acme", "offers": {"gold": {"price": "$49 per month"}}}
    folder.write_file("plans", {"plans": {"gold": {"quota": "7/day"}}, "portal": offers})
    domain = {"name": f"{folder.host}/users", "certificate": "api.pem", "key": "api.key"}
    folder.write(
        "users", domain=domain, backend=f"http://{backend}", plans=["gold"], openapi="a.json"
    )
    (folder.path / "a.json").write_text('{"openapi": "3.0.3", "paths": {"/a": {"get": {}}}}')
    assert "5 tests passed" in folder.run("apply", "--check").stdout
    services = folder.apply()["services"]
    assert all(it["portalUrl"] and list(it["plans"]) == ["gold"] for it in services)
    folder.run("diff")

    key = new_key(node, "gold")
    call = functools.partial(folder.call, tls=context(ssl.Purpose.SERVER_AUTH, folder.path))
    first = call("/orders/1", headers=key)
    assert (first.text, first.headers["location"]) == ("/1", "/orders/next")
    cookies = ["a=1; Path=/orders", "__Host-b=1; Path=/; Secure"]
    assert first.headers.get_all("set-cookie") == cookies
    assert call("/orders/old/").status == 401 and call("/orders/billing", headers=key).status == 503
    assert call("/orders/v1/a%2Fb?c", headers=key).json()["path"] == "/api/a%2Fb?c"
    moved = call("/orders/old/a?b")
    assert (moved.status, moved.headers["location"]) == (308, "/orders/new/a?b")
    for path, headers, status, body in [
        ("/orders/health", {}, 200, "ok"),
        ("/orders/billing/a", key, 503, "Back at noon"),
        ("/orders/1", {}, 401, ""),
        ("/orders/admin/users", key, 403, ""),
        ("/orders/v1/%2e%2e/secret", key, 400, ""),
        ("/orders/v1/a/..%2f..%2fsecret", key, 400, ""),
    ]:
        response = call(path, headers=headers)
        assert response.status == status and body in response.text, path
        assert status == 400 or response.headers["strict-transport-security"] == "max-age=60", path
    assert call("/ordersx", headers=key).status == call("/other").status
    logins = [call("/orders/login", method="POST", body=b"x" * it) for it in (10_001, 10_000, 1)]
    assert [it.status for it in logins] == [413, 302, 429] and logins[2].headers["retry-after"]
    assert [call("/users/a", headers=key).status for _ in range(4)] == [200, 200, 200, 429]
    assert "gold" in node.command("usage", "report", "--plan", "gold").stdout

    exported = node.command("export", "orders", "--format", "file").stdout
    assert "gold: shared" in exported and f"{folder.host}/orders" in exported
    (folder.path / "orders.yaml").write_text(
        text.replace("  /admin: {allow: [192.0.2.0/24]}\n", "")
    )
    failed = folder.run("apply", "--yes", "--allow-unprotected", status=1).stderr
    assert "orders.yaml: line 16: tests: expected 403, but GET /admin/users goes to" in failed


def test_a_host_belongs_to_all_its_services(folder, backend):
    authority, node, url = Authority(folder.path, "ca"), folder.node, f"http://{backend}"
    for name, host in ("api", folder.host), ("other", folder.host), ("ann", "ann"):
        authority.sign(name, host)

    def write(name, certificate="api", **more):
        files = {"certificate": f"{certificate}.pem", "key": f"{certificate}.key"}
        folder.write(name, backend=url, domain={"name": f"{folder.host}/{name}"} | files | more)

    def status(path, own=None):
        trusting = context(ssl.Purpose.SERVER_AUTH, folder.path, own)
        try:
            return folder.call(path, tls=trusting).status
        except OSError:
            return None

    write("a", clients="ca.pem"), write("b", clients="ca.pem")
    first = folder.apply()["services"][0]
    assert first["url"] == f"https://{folder.host}/a"
    assert [status("/a/1", "ann"), status("/a/1")] == [200, None]
    assert (folder.call("/a/1").status, fetch(node.url(first["api"], "live")).status) == (308, 403)

    other = {"certificate": "other", "clients": "ca.pem"}
    for change, setting in (other, "certificate"), ({}, "clients"):
        write("b", **change)
        conflict = f"another setting of {setting}"
        assert conflict in folder.run("apply", "--check", status=1).stderr
        assert conflict in folder.run("diff", only="b.yaml", status=1).stderr
    write("a")
    assert "certificates of clients" in folder.run("apply", "--yes", status=1).stderr
    write("a", "other", clients=False), write("b", "other", clients=False)
    folder.apply()

    folder.run("delete", "--yes", only="a.yaml")
    assert status("/b/1") == 200 and status("/a/1") != 200
    folder.run("delete", "--yes", only="b.yaml")
    assert folder.host not in str(node.client("apigatewayv2").get_domain_names())
    assert folder.host not in str(node.client("acm").list_certificates())


def test_a_team_cannot_take_the_paths_of_another(folder, backend):
    folder.write("site", "", backend=f"http://{backend}").apply()
    folder.write("team", "/login", backend=f"http://{backend}/team")
    own = statement(["turnpike:ApplyService"], f"arn:aws:turnpike:*:*:/services/{folder.id}-team")
    with user(folder.node.client("iam"), folder.id, own) as key:
        for only, resource in ("", f"{folder.id}-site"), ("team.yaml", f"/domains/{folder.host}"):
            denied = folder.run("apply", "--yes", only=only, status=1, **as_user(key))
            assert resource in denied.stderr
    unconfirmed = folder.run("apply", only="team.yaml", status=1)
    assert f"no longer go to the service {folder.id}-site" in unconfirmed.stdout
    assert folder.call("/login").json()["path"] == "/login"


def test_an_owner_prunes_only_its_own_services_of_one_environment(folder, tmp_path, backend):
    url, other, plan = f"http://{backend}", Folder(folder.node, tmp_path), f"{folder.id}gold"
    both = {"backend": url, "plans": [plan], "environments": {"test": {}, "live": {}}}
    folder.write("a", **both).write("b", **both).write_file("plans", {"plans": {plan: {}}})
    other.write("c", backend=url).apply("--owner", "other", "--env", "live")
    live = ["--owner", folder.id, "--env", "live", "--prune"]
    folder.apply(*live), folder.apply("--owner", folder.id, "--env", "test")
    taken = folder.run("apply", "--yes", "--owner", "x", "--env", "live", status=1)
    assert "belongs to the owner" in taken.stderr

    def names():
        found = folder.node.client("apigatewayv2").get_apis()["Items"]
        parts = [it["Name"].partition("-") for it in found]
        return sorted(name for start, _, name in parts if start in (folder.id, other.id))

    (folder.path / "b.yaml").rename(folder.path / ".b.yaml")
    (folder.path / "bad.yml").write_text("name: bad\nbakend: http://a\n")
    assert "bad.yml: line 2" in folder.run("apply", "--yes", *live, status=1).stderr
    (folder.path / "bad.yml").unlink()
    assert "b-live is deleted" in folder.run("diff", *live, status=3).stdout
    assert folder.apply("--env", "live")["pruned"] == [] and len(names()) == 5
    assert [it["name"] for it in folder.apply(*live)["pruned"]] == [f"{folder.id}-b-live"]
    assert names() == ["a-live", "a-test", "b-test", "c"]

    new_key(folder.node, f"{plan}-live")
    (folder.path / "plans.yaml").unlink()
    assert "still names the plan" in folder.run("apply", "--yes", *live, status=1).stderr
    folder.write("a", **both | {"plans": {"own": {}}})
    assert "--remove-plans-with-keys" in folder.run("apply", "--yes", *live, status=1).stderr
    assert "stays for its keys" in str(folder.apply(*live, "--remove-plans-with-keys"))
    (folder.path / "a.yaml").unlink()
    assert "has no API file" in folder.run("apply", "--yes", *live, status=1).stderr


def test_no_address_loses_its_guard_to_another_service(folder, backend):
    url, prune = f"http://{backend}", ["--yes", "--owner", folder.id, "--prune"]
    folder.write("site", "", backend=url, routes={"/private": {"allow": "192.0.2.1"}})
    folder.write("admin", "/admin", backend=url, auth="key").apply(*prune[1:])
    new_key(folder.node, f"{folder.id}-admin-default")
    folder.write("reports", "/private/reports", backend=url)
    assert "with fewer checks" in folder.run("apply", *prune, status=1).stderr
    (folder.path / "reports.yaml").unlink()
    domain = {"name": f"{folder.host}/admin", "tls": False}
    folder.write_file("admin", {"name": "renamed", "domain": domain, "backend": url, "auth": "key"})
    assert "would stop working" in folder.run("apply", *prune, status=1).stderr
    (folder.path / "admin.yaml").unlink()
    assert "with fewer checks" in folder.run("apply", *prune, status=1).stderr
    delete = ["delete", f"{folder.id}-admin", "--yes"]
    assert "with fewer checks" in folder.node.command(*delete).stderr
    assert [folder.call(it).status for it in ("/admin/a", "/private/reports")] == [401, 403]
    assert folder.node.command(*delete, "--allow-unprotected").returncode == 0
    assert folder.call("/admin/a").status == 200


def test_a_service_for_all_other_hosts(folder, backend):
    routes = {"/p/{id}": {"rewrite": "/index?id={id}&role=guest"}}
    folder.write("named", "", backend=f"http://{backend}/named")
    folder.write("any", backend=f"http://{backend}", domain="*", routes=routes)
    first = folder.apply()["services"][0]
    assert fetch(first["url"] + "/a").json()["path"] == "/a"
    assert folder.call("/a").json()["path"] == "/named/a"
    for host, is_known in ("localhost", True), ("chosen.example", False):
        echoed = folder.call("/p/1?Role=admin&id[]=2&b=3", headers={"Host": host}).json()
        assert echoed["path"] == "/index?id=1&role=guest&b=3"
        assert (echoed["headers"]["Host"][0].split(":")[0] == host) == is_known
    settings = {"backend": f"http://{backend}/kept", "backend-host": "public", "domain-only": True}
    routes = {"/v1/{rest+}": {"rewrite": "/api/{rest}"}}
    folder.write("any", domain="*/kept", routes=routes, **settings).apply()
    for end, path in ("", ""), ("/", "/"), ("/v1", "/api"), ("/v1/", "/api/"):
        echoed = folder.call(f"/kept{end}", headers={"Host": "chosen.example"}).json()
        assert (echoed["path"], echoed["headers"]["Host"]) == (f"/kept{path}", ["chosen.example"])
    folder.run("delete", "--yes", only="any.yaml")
    assert folder.call("/a", headers={"Host": "localhost"}).status == 403


def test_compression(folder):
    def behaviour(exchange):
        fields = ["Content-Type: application/x-ndjson", 'ETag: "a"']
        if exchange.path == "/stream":
            exchange.start(200, *fields, "Transfer-Encoding: chunked")
            exchange.chunk(b"first\n")
            exchange.server.released.wait(60)
            return exchange.chunk(b"")
        more = {"/fixed": ["Cache-Control: no-transform"], "/part": ["Content-Range: bytes 0-1/9"]}
        status = 206 if exchange.path == "/part" else 200
        exchange.reply(status, TEXT, *fields, *more.get(exchange.path, []))

    target = Target("127.0.0.1", free_port(), behaviour)
    settings = {"backend": f"http://{target.address}", "compress": True}
    folder.write("plain", "", **settings).write("cached", "/cached", cache="1m", **settings).apply()
    address = f"http://{folder.node.address('gateway')}"
    for coding in ["zstd", "br", "gzip", "identity"] * 2:
        command = ["curl", "-sS", "--compressed", "-D", "-", "-H", f"Host: {folder.host}"]
        command += ["-H", f"Accept-Encoding: {coding}", f"{address}/cached/a"]
        head, body = subprocess.check_output(command, text=True).lower().split("\n\n", 1)
        assert body == TEXT and "vary: accept-encoding" in head
        is_coded = coding != "identity"
        assert (f"content-encoding: {coding}" in head) == ('w/"a"' in head) == is_coded
    assert len(target.requests) == 4
    gzip = {"Accept-Encoding": "gzip", "Host": folder.host}
    assert [folder.call(path, headers=gzip).text for path in ("/fixed", "/part")] == [TEXT] * 2

    connection = http.client.HTTPConnection(folder.node.address("gateway"), timeout=20)
    connection.request("GET", "/stream", headers=gzip)
    response, decoder, received = connection.getresponse(), zlib.decompressobj(31), b""
    while received != b"first\n":
        received += decoder.decompress(response.read1())
    target.released.set()
    connection.close()


def test_a_path_moves_between_services_without_a_gap(three, tmp_path, backend):
    folder, url = Folder(three[1], tmp_path), f"http://{backend}"
    closed = {"unlisted": "reject", "routes": {"/other": {}}}
    folder.write("a", "/moved", backend=f"{url}/a").write("b", "/b", backend=url).apply()
    with Calling(*(lambda node=node: folder.call("/moved/1", node) for node in three)) as callers:
        for owner, former in ["ba", "ab"] * 2:
            folder.write(owner, "/moved", backend=f"{url}/{owner}")
            folder.write(former, "", backend=url, **closed).apply("--allow-unprotected")
            assert {folder.call("/moved/1", it).json()["path"] for it in three} == {f"/{owner}/1"}
    assert callers.statuses == [{200}] * 3


@pytest.mark.parametrize("threads", [1, 12])
def test_a_limit_of_each_address_holds_on_three_nodes(three, tmp_path, threads):
    folder = Folder(three[0], tmp_path)
    folder.write("a", "", routes={"/": {"respond": "ok"}}, limits={"per-address": "10/minute"})
    folder.apply()
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        responses = pool.map(lambda it: folder.call("/", three[it % 3]), range(60))
        seen = collections.Counter(it.status for it in responses)
    assert set(seen) == {200, 429} and 10 <= seen[200] <= 13


def test_large_documents_are_written_ahead_of_the_commit(folder, backend):
    for number in range(4):
        described = {"get": {"description": random.Random(number).randbytes(200_000).hex()}}
        document = {"openapi": "3.0.3", "paths": {f"/{number}": described}}
        (folder.path / f"{number}.json").write_text(json.dumps(document))
        settings = {"backend": f"http://{backend}", "openapi": f"{number}.json"}
        folder.write(f"s{number}", f"/s{number}", **settings)
    before = folder.node.status()["members"][0]["applied"]
    folder.apply()
    assert folder.node.status()["members"][0]["applied"] - before > 2
    assert [folder.call(f"/s{it}/{it}").status for it in range(4)] == [200] * 4
    folder.run("diff")
