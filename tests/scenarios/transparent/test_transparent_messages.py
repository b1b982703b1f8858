"""A transparent API passes messages on unchanged, and tells the service its public address."""

import contextlib
import itertools
import random
import string

import pytest

from conftest import nodes
from http_apis import HttpApi, url
from raw_sockets import accepted, connection_fields
from stacks import Stack, ref, resource
from transparent_apis import CHUNKED, OK, Published, Scripted, Wire, chunk, head

# The table in docs/services.md#headers.
FRAMING = {"connection", "content-length", "transfer-encoding"}
ADDED = {"forwarded", "via", "x-amzn-trace-id", "x-real-ip", "x-turnpike-key-id"}
ADDED |= {f"x-forwarded-{it}" for it in ("for", "host", "port", "proto")}

METHODS = "GET HEAD POST PUT PATCH DELETE OPTIONS PROPFIND MKCOL REPORT QUERY M-SEARCH"
SEGMENTS = "a B v1 a.b ... %2F %2f a%2Fb %41 %C3%A9 %ff %25 %20 a;b=c @ : , + ~ * ' (x) {x|y}"
QUERIES = 'a=1 a=2 flag = a=b;c %ff %zz % + a[]=1 q={x|y} "q" <b> ? / é'
# AWS drops, renames or rewrites most of these.
NAMES = """Accept Accept-Encoding Authorization Cache-Control Content-Encoding Content-MD5
    Content-Type Cookie Depth ETag If-None-Match Max-Forwards Origin Pragma Range Server Set-Cookie
    User-Agent Warning WWW-Authenticate X-HTTP-Method-Override X-Amz-Date x-amzn-RequestId x_under
    x-lower X-UPPER"""
STATUSES = [200, 201, 204, 206, 207, 299, 304, 400, 401, 403, 404, 418, 429, 500, 502, 503, 504]
SIZES = [0, 1, 100, 8192, 8193, 65536, 65537, 300_000]


@pytest.fixture
def service():
    with contextlib.closing(Scripted()) as made:
        yield made


def generated_fields(dice):
    letters = string.ascii_letters + string.digits + string.punctuation + "  \xe9\xff"
    value = lambda: "".join(dice.choices(letters, k=dice.choice([1, 5, 40, 3000]))).strip(" ")
    return [(dice.choice(NAMES.split()), value()) for _ in range(dice.randrange(8))]


def framed(dice, line, fields, has_body):
    if not has_body:
        return head(line, fields)
    body = dice.randbytes(dice.choice(SIZES))
    if dice.random() < 0.5:
        return head(line, [*fields, ("Content-Length", str(len(body)))]) + body
    cuts = sorted({0, len(body), *(dice.randint(0, len(body)) for _ in range(3))})
    pieces = [chunk(body[start:end]) for start, end in itertools.pairwise(cuts)]
    return head(line, [*fields, CHUNKED]) + b"".join(pieces) + chunk(b"")


def end_to_end(message, ignored):
    kept = [(name.lower(), value) for name, value in message.fields]
    return [it for it in kept if it[0] not in ignored]


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(it, marks=pytest.mark.long) for it in range(1, 20))]
)
def test_generated_messages_differ_only_in_the_documented_headers(one, service, seed):
    api, dice = Published([one], service.url), random.Random(seed)
    callers = [Wire.to(service.address), Wire.to(one.address("gateway"))]
    for case in range(300):
        method, status = dice.choice(METHODS.split()), dice.choice(STATUSES)
        target = "/" + "/".join(dice.choices(SEGMENTS.split(), k=dice.randrange(4)))
        target += dice.choice(["", "/"]) if target != "/" else ""
        if dice.random() < 0.6:
            target += "?" + "&".join(dice.choices(QUERIES.split(), k=dice.randrange(4)))
        line = f"{method} {target} HTTP/1.1".encode().decode("latin-1")
        fields = [("Host", api.host), ("x-api-key", api.key), *generated_fields(dice)]
        request = framed(dice, line, fields, method != "HEAD" and dice.random() < 0.6)
        fields = [*generated_fields(dice), ("Date", "Sun, 06 Nov 1994 08:49:37 GMT")]
        has_body = method != "HEAD" and status not in (204, 304)
        fields += (
            [("Content-Length", "1200")] if method == "HEAD" and status not in (204, 304) else []
        )
        response = framed(dice, f"HTTP/1.1 {status} Text", fields, has_body)
        seen = []
        for caller, is_direct in zip(callers, [True, False], strict=True):
            caller.send_later(request)
            received = service.request()
            uploaded = received.body()
            received.wire.send_later(response)
            answer = caller.message()
            ignored = FRAMING | ({"x-api-key"} if is_direct else ADDED)
            # Some servers require a length in a PUT or POST without a body.
            lengths = [received["content-length"] or "0", answer["content-length"]]
            seen.append(
                {
                    "request": (received.line, end_to_end(received, ignored), uploaded),
                    "response": (answer.status, end_to_end(answer, FRAMING | {"apigw-requestid"})),
                    "body": answer.body() if has_body else None,
                    "lengths": lengths,
                }
            )
        assert seen[0] == seen[1], (case, line, status)


def test_a_websocket_passes_without_a_further_setting(one, service):
    fields = connection_fields()
    caller = Published([one], service.url).begin("GET /ws?a;b", *fields.items())
    received = service.request()
    assert received.line == "GET /ws?a;b HTTP/1.1" and not received["x-api-key"]
    key = accepted(received["sec-websocket-key"])
    upgrade = [("Upgrade", "websocket"), ("Connection", "Upgrade"), ("Sec-WebSocket-Accept", key)]
    received.wire.send(head("HTTP/1.1 101 Switching Protocols", upgrade) + b"\x81\x02hi")
    assert caller.message().status == 101 and caller.exactly(4) == b"\x81\x02hi"


def test_ambiguous_and_smuggled_requests_are_still_rejected(one, service):
    api = Published([one], service.url, keyed=False)
    client = one.client("apigatewayv2")
    admin = url(f"{service.url}/admin")
    target = client.create_integration(ApiId=api.id, **admin)["IntegrationId"]
    route = {"RouteKey": "ANY /admin", "Target": f"integrations/{target}"}
    client.create_route(ApiId=api.id, AuthorizationType="AWS_IAM", **route)
    client.create_deployment(ApiId=api.id, StageName="live")
    for request, fields, status in [
        ("PROPFIND /admin", [], 403),
        ("GET /%61dmin", [], 403),
        ("GET /admin/", [], 400),
        ("PROPFIND /admin;a", [], 400),
        ("GET /a/..%2Fadmin", [], 400),
        ("GET /a/../admin", [], 400),
        ("get /admin", [], 404),
        ("POST /a", [("Content-Length", "4"), CHUNKED], 400),
        ("POST /a", [("Content-Length", "4"), ("Content-Length", "5")], 400),
    ]:
        assert api.begin(request, *fields).message().status == status, request
    received, _ = api.through(service, "GET /a", ("Connection", "x-hop, host"), ("X-Hop", "1"))
    assert (received.line, received["x-hop"]) == ("GET /a HTTP/1.1", None) and received["host"]


TRUSTED = """Forwarded X-Forwarded-Host X_Forwarded_Host X-Forwarded-Prefix X-Forwarded-Port
    X-Forwarded-Proto X-Forwarded-For X-Real-IP X-Script-Name X-Turnpike-Customer"""
FORGED = [(name, "evil.test") for name in TRUSTED.split()]


def address(received):
    parts = [received[f"x-forwarded-{it}"] or "" for it in ("proto", "host", "prefix")]
    assert "evil" not in str(received.fields) and received["host"] == parts[1]
    return "{}://{}{}".format(*parts), received["x-forwarded-port"]


def test_the_service_has_the_root_of_its_host_or_learns_its_prefix(one, service):
    api, here = Published([one], service.url), one.address("gateway")
    assert api.result["url"] == one.url(api.id, "live")
    moved = head(
        "HTTP/1.1 302 Found", [("Location", f"{service.url}/\xe9?c"), ("Content-Length", "0")]
    )
    for host, prefix in [
        (f"{api.host}:8443", ""),
        (f"{api.id}.execute-api.localhost:8443", "/live"),
        (here, api.prefix),
    ]:
        request = f"GET {prefix}/a/"
        received, answer = api.through(service, request, *FORGED, host=host, response=moved)
        assert received.line == "GET /a/ HTTP/1.1"
        assert address(received) == (f"http://{host}{prefix}", host.split(":")[1])
        assert received["forwarded"] == f'for=127.0.0.1;host="{host}";proto=http'
        assert answer["location"] == f"http://{host}{prefix}/%E9?c"


def test_a_caller_cannot_replace_the_public_url(tmp_path, service):
    place = lambda _: {"environment": {"TURNPIKE_PUBLIC_URL": "https://{api}.apis.test"}}
    with nodes(tmp_path, 1, place) as cluster:
        api = Published(cluster, service.url, "--backend-host", "public")
        own = f"{api.id}-live.apis.test"
        assert api.result["url"] == f"https://{own}"
        assert f"https://{own}\n" in cluster[0].command("apis").stdout
        for host, path, expected in [
            (own, "", f"https://{own}"),
            (f"{own}:666", "", f"https://{own}"),
            ("evil.apis.test", api.prefix, f"https://{api.id}.apis.test/live"),
            ("evil.test:81", api.prefix, f"https://{api.id}.apis.test/live"),
            (f"{api.id}-live.execute-api.evil.test", "", f"https://{api.id}.apis.test/live"),
        ]:
            received, _ = api.through(service, f"GET {path}/a", *FORGED, host=host)
            assert address(received) == (expected, "443"), host


def test_a_backend_can_get_its_own_host(one, service):
    api = Published([one], service.url)
    caller = api.begin("POST /a", ("Content-Length", "2"))
    caller.send(b"hi")
    for host, response in [(api.host, OK.replace(b"200", b"421")), (service.address, OK)]:
        received = service.request()
        assert (received["host"], received.body()) == (host, b"hi")
        received.wire.send(response)
    assert caller.message().status == 200
    # A body that streams cannot be sent again, so the node remembers the rejection.
    for host, expected in [(api.host, service.address), (f"{api.host}:81", f"{api.host}:81")]:
        assert api.through(service, "POST /a", CHUNKED, host=host)[0]["host"] == expected
    api.imports("--backend-host", "own")
    # A later import keeps the setting.
    api.imports()
    received, _ = api.through(service, "GET /a")
    assert (received["host"], received["x-forwarded-host"]) == (service.address, api.host)
    own, other = f"http://{api.host}", f"http://{api.host}.other.test"
    for origin, expected in [(own, service.url), (other, other)]:
        received, _ = api.through(service, "GET /a", ("Origin", origin), ("Referer", f"{origin}/b"))
        assert (received["origin"], received["referer"]) == (expected, f"{expected}/b")


def test_a_stack_makes_a_transparent_api_with_a_tag(one, service):
    tags = {"turnpike:transparent": "on"}
    api = resource(
        "ApiGatewayV2::Api", Name="s", ProtocolType="HTTP", Target=service.url, Tags=tags
    )
    stack = Stack(one).create({"Resources": {"Api": api}, "Outputs": {"Id": {"Value": ref("Api")}}})
    caller = Wire.to(one.address("gateway"))
    host = f"{stack.outputs()['Id']}.execute-api.localhost"
    caller.send(head("MKCOL /a%2Fb/ HTTP/1.1", [("Host", host)]))
    received = service.request()
    assert (received.line, received["host"]) == ("MKCOL /a%2Fb/ HTTP/1.1", host)


def test_the_tag_is_deployed_like_any_other_change(one, backend):
    def paths():
        return {api.ask("GET /a%2Fb").json()["path"] for _ in range(40)}

    def set_tag(value):
        arn = f"arn:aws:apigateway:us-east-1::/apis/{api.id}"
        api.client.tag_resource(ResourceArn=arn, Tags={"turnpike:transparent": value})

    api = HttpApi([one])
    api.route("$default", url(f"http://{backend}"))
    for value, expected in [("on", "/a%2Fb"), ("off", "/a/b")]:
        set_tag(value)
        assert paths() == {expected}
    api.call("update_stage", StageName="$default", AutoDeploy=False)
    set_tag("on")
    started = one.command("canary", "start", api.id, "$default", "--steps", "50", "--hold", "1h")
    assert "turnpike:transparent" in started.stdout, started.stderr
    assert paths() == {"/a/b", "/a%2Fb"}
    one.command("canary", "rollback", api.id, "$default")


def test_a_get_with_a_body_bypasses_the_cache(one, backend):
    api = HttpApi([one], Tags={"turnpike:transparent": "on"})
    api.route("$default", url(f"http://{backend}"))
    api.tag_stage({"turnpike:response-cache": "ttl=300"})
    assert api.ask("GET /a").json() == api.ask("GET /a").json()
    assert [api.ask("GET /a", body=it).json()["body"] for it in (b"1", b"2")] == ["1", "2"]


def test_other_http_apis_keep_the_rules_of_aws(one, backend):
    api = HttpApi([one])
    api.route("$default", url(f"http://{backend}"))
    assert [api.ask(it).status for it in ("PROPFIND /a", "GET /a?{x|y}", 'GET /a?"')] == [
        404,
        400,
        400,
    ]
    api.host = f"{api.id}.execute-api.localhost:8443"
    echo = api.ask("GET /a%2Fb", {"x-api-key": "k"}).json()
    headers = {name.lower(): values for name, values in echo["headers"].items()}
    assert (echo["path"], headers["host"], headers["x-api-key"]) == ("/a/b", [backend], ["k"])
    assert headers["forwarded"] == [f'for=127.0.0.1;host="{api.host}";proto=http']
