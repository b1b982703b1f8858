"""Requests to HTTP APIs on three nodes: stages, routes, backends, mappings, CORS, errors, logs."""

import gzip
import json
import pathlib
import re

import pytest

import browser as browsers
from access_logs import DESTINATION, accesses
from conftest import Answer, Node, fetch, free_port
from http_apis import HttpApi, is_error, url
from stories import explain

ROUTES = {
    "GET /pets/dog/1": "/one",
    "GET /pets/dog/{id}": "/dog/{id}",
    "ANY /pets/dog/{id}": "/any/{id}",
    "GET /pets/dog/{name}/toys": "/toys?of={name}",
    "GET /pets/{proxy+}": "/pets/{proxy}",
    "GET /{kind}/all": "/all/{kind}",
    "POST /{proxy+}": "/posted/{proxy}",
    "$default": "/default/",
}
CORS = {
    "AllowOrigins": ["https://shop.example"],
    "AllowMethods": ["GET", "PUT"],
    "AllowHeaders": ["x-token"],
    "ExposeHeaders": ["x-backend"],
    "MaxAge": 60,
    "AllowCredentials": True,
}


@pytest.fixture(scope="module")
def pets(three: list[Node], backend: str) -> HttpApi:
    api = HttpApi(three)
    for key, path in ROUTES.items():
        api.route(key, url(f"http://{backend}{path}"))
    api.call("create_stage", StageName="dev")
    api.call("create_deployment", StageName="dev")
    return api


@pytest.mark.parametrize(
    ("sent", "received"),
    [
        ("GET /pets/dog/1", "/one"),
        ("GET /dev/pets/dog/1", "/one"),
        ("GET /p%65ts%2Fdog/%31", "/one"),
        ("GET /pets/dog/2?a=1;b&a=%2f+", "/dog/2?a=1;b&a=%2f+"),
        ("GET /pets/dog/a%20%3f%2541", "/dog/a%20%3F%2541"),
        ("PUT /pets/dog/1", "/any/1"),
        ("GET /pets/dog/a&b=c/toys?d", "/toys?of=a%26b%3Dc&d"),
        ("GET /pets/dog/1/", "/pets/dog/1/"),
        ("GET /pets/cat/1", "/pets/cat/1"),
        ("GET /pets/all", "/all/pets"),
        ("POST /test/5", "/posted/test/5"),
        ("POST /", "/default/"),
        ("GET /dev", "/default/"),
        ("GET /Pets/dog/1?x", "/default/Pets/dog/1?x"),
    ],
)
def test_routes_have_awss_precedence(pets: HttpApi, sent: str, received: str) -> None:
    seen = pets.ask(sent, {"X-HTTP-Method-Override": "DELETE"}).json()
    assert (seen["method"], seen["path"]) == (sent.split()[0], received)


def test_headers_and_bodies_pass_as_they_are(pets: HttpApi, backend: str) -> None:
    packed = gzip.compress(b"text")
    own = {"Authorization": "Basic a", "Content-Encoding": "gzip"}
    hops = {"X-Forwarded-For": '192.0.2.1, ::1, x;"', "Forwarded": 'for="', "Keep-Alive": "1"}
    answer = pets.ask("POST /x", own | hops, packed)
    seen = {name: value for name, (value,) in answer.json()["headers"].items()}
    assert seen.pop("X-Amzn-Trace-Id").startswith("Root=1-")
    assert seen == own | {
        "Host": backend,
        "Content-Length": str(len(packed)),
        "Forwarded": f'for=192.0.2.1,for="[::1]",for=127.0.0.1;host={pets.host};proto=http',
        "Via": "HTTP/1.1 AmazonAPIGateway",
    }
    assert answer.json()["body"].encode("latin-1") == packed
    assert answer.headers["WWW-Authenticate"] == "Basic"
    assert len(answer.headers.get_all("Date")) == 1
    assert re.fullmatch(r"[\w-]{15}=", answer.headers["apigw-requestid"])
    assert int(pets.ask("HEAD /x").headers["Content-Length"]) > 0


def test_errors_have_the_words_of_http_apis(three: list[Node], backend: str) -> None:
    api = HttpApi(three, "dev")
    assert is_error(api.ask("GET /dev/a"), 404, "Not Found")
    api.route("GET /gone", url(f"http://127.0.0.1:{free_port()}"))
    api.route("GET /slow", url(f"http://{backend}/wait", TimeoutInMillis=50))
    api.route("GET /signed", url(f"http://{backend}"), AuthorizationType="AWS_IAM")
    api.route("GET /closed", url(f"http://{backend}"), AuthorizationType="AWS_IAM")
    closed = {"GET /closed": {"ThrottlingBurstLimit": 0, "ThrottlingRateLimit": 0}}
    api.call("update_stage", StageName="dev", RouteSettings=closed)
    for request, status, message in [
        ("GET /gone", 404, "Not Found"),
        ("PUT /dev/gone", 404, "Not Found"),
        ("GET /dev/gone/", 404, "Not Found"),
        ("GET /dev/%2e%2e/x", 400, "Bad Request"),
        ("GET /dev/gone", 503, "Service Unavailable"),
        ("GET /dev/slow", 503, "Service Unavailable"),
        ("GET /dev/signed", 403, "Forbidden"),
        ("GET /dev/closed", 429, "Too Many Requests"),
    ]:
        assert is_error(api.ask(request), status, message), request
    too_long = api.ask("GET /dev/gone", {"Content-Length": "10485761"})
    assert is_error(too_long, 413, "Request Entity Too Large")
    api.call("update_api", DisableExecuteApiEndpoint=True)
    assert is_error(api.ask("GET /dev/gone"), 403, "Forbidden")


def test_parameters_are_mapped_in_both_directions(three: list[Node], backend: str) -> None:
    api = HttpApi(three)
    api.call("update_stage", StageName="$default", StageVariables={"v": "blue"})
    request = {
        "append:header.X-Both": "${request.path.id}-${stageVariables.v}",
        "overwrite:header.X-Name": "$request.body.pets[0].name",
        "overwrite:header.X-User": "$context.authorizer.user",
        "remove:header.X-Secret": "''",
        "append:querystring.route": "$context.routeKey",
        "overwrite:querystring.a": "$request.header.x-secret",
        "remove:querystring.to": "''",
        "overwrite:path": "/${request.querystring.to}${request.path}",
    }
    response = {
        "overwrite:statuscode": "403",
        "append:header.X-Verb": "${response.body.method} ${response.header.x-backend}",
        "remove:header.X-Backend": "''",
    }
    mappings = {"RequestParameters": request, "ResponseParameters": {"418": response}}
    api.route("POST /{id}", url(f"http://{backend}", **mappings))
    headers = [("X-Both", "own"), ("X-User", "root"), ("X-Secret", "1"), ("X-Secret", "2")]
    answer = api.ask("POST /a%20b?%61=0&to=teapot&k=;a=9", headers, b'{"pets": [{"name": "Rex"}]}')
    assert answer.json()["path"] == "/teapot/a%20b?k=%3Ba=9&route=POST%20%2F%7Bid%7D&a=1%2C2"
    seen = [
        answer.json()["headers"].get(f"X-{name}") for name in ("Both", "Name", "User", "Secret")
    ]
    assert seen == [["own", "a b-blue"], ["Rex"], None, None]
    told = lambda answer: (answer.status, answer.headers["X-Verb"], answer.headers["X-Backend"])
    assert told(answer) == (403, "POST echo", None)
    other = api.ask("POST /1?to=x", body=rb'{"pets": [{"name": "a\r\nX-User: root"}]}')
    assert told(other) == (200, None, "echo")
    assert not {"X-User", "X-Name"} & set(other.json()["headers"])
    assert is_error(api.ask("POST /1?to=.."), 400, "Bad Request")


def granted(answer: Answer) -> dict[str, str]:
    prefix = "access-control-"
    headers = answer.headers.items()
    return {name.removeprefix(prefix): value for name, value in headers if prefix in name.lower()}


def test_the_gateway_answers_for_cors(three: list[Node], backend: str) -> None:
    api = HttpApi(three, CorsConfiguration=CORS, Tags={"turnpike:rest-features": "api-keys"})
    api.route("ANY /open", url(f"http://{backend}"))
    api.route("ANY /signed/{proxy+}", url(f"http://{backend}"), AuthorizationType="AWS_IAM")
    api.route("OPTIONS /signed/own", url(f"http://{backend}"))
    api.route("ANY /teapot", url(f"http://{backend}/teapot"))
    api.route("PUT /put", url(f"http://{backend}"))
    api.route("ANY /keyed", url(f"http://{backend}"), ApiKeyRequired=True)
    origin = {"Origin": "https://shop.example"}
    wish = origin | {"Access-Control-Request-Method": "PUT"}
    always = {
        "allow-origin": origin["Origin"],
        "allow-credentials": "true",
        "expose-headers": "x-backend",
    }
    ahead = always | {"allow-methods": "GET,PUT", "allow-headers": "x-token", "max-age": "60"}
    for request, headers, expected in [
        ("OPTIONS /open", wish | {"Access-Control-Request-Headers": "X-Token"}, (200, ahead)),
        ("OPTIONS /teapot", wish, (418, ahead)),
        ("OPTIONS /put", wish, (204, ahead)),
        ("OPTIONS /keyed", wish, (204, ahead)),
        ("OPTIONS /nowhere", wish, (204, ahead)),
        ("OPTIONS /put", wish | {"Origin": "https://shop.example.org"}, (204, {})),
        ("OPTIONS /put", wish | {"Access-Control-Request-Method": "DELETE"}, (204, {})),
        ("OPTIONS /open", wish | {"Access-Control-Request-Headers": "x-token, b"}, (200, {})),
        ("OPTIONS /signed/x", wish, (403, ahead)),
        ("OPTIONS /signed/own", wish, (200, ahead)),
        ("GET /open", origin, (200, always)),
        ("GET /nowhere", origin, (404, always)),
        ("GET /open", {}, (200, {})),
    ]:
        answer = api.ask(request, headers)
        assert (answer.status, granted(answer)) == expected, (request, headers)
    api.route("$default", url(f"http://{backend}"))
    answer = api.ask("OPTIONS /put", wish)
    assert (answer.json()["method"], granted(answer)) == ("OPTIONS", ahead)


def test_a_browser_calls_across_origins(one: Node, backend: str, tmp_path: pathlib.Path) -> None:
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    api = HttpApi([one], CorsConfiguration=CORS | {"AllowOrigins": [f"http://{backend}"]})
    api.route("ANY /pets", url(f"http://{backend}"))
    script = lambda verb: (
        f"fetch('http://{one.address('gateway')}/_aws/execute-api/{api.id}/pets', "
        f"{{method: '{verb}', headers: {{'X-Token': 't'}}, credentials: 'include'}})"
        ".then((answer) => answer.headers.get('x-backend'), (error) => error.name)"
    )
    with browsers.Browser(tmp_path, browsers.LOOPBACK) as browser:
        page = browser.open(f"http://{backend}/")
        assert [page.evaluate(script(verb)) for verb in ("PUT", "DELETE")] == ["echo", "TypeError"]
        stranger = browser.open(f"http://{backend.replace('127.0.0.1', 'localhost')}/")
        assert stranger.evaluate(script("PUT")) == "TypeError"


def test_requests_are_logged_counted_and_explained(one: Node, backend: str) -> None:
    api = HttpApi([one])
    api.route("POST /{id}", url(f"http://{backend}/say"))
    names = ["requestId", "routeKey", "path", "stage", "status", "dataProcessed"]
    log = {"DestinationArn": DESTINATION, "Format": " ".join(f"$context.{name}" for name in names)}
    api.call("update_stage", StageName="$default", AccessLogSettings=log)
    token = explain(one, "--allow", f"{api.id}/$default").stdout.strip().split(": ")
    request = api.ask("POST /7", [token], b"abc").headers["apigw-requestid"]
    assert accesses(one, request) == [f"{request} POST /{{id}} /7 $default 200 6"]
    phases = json.loads(explain(one, request, "--output", "json").stdout)["story"]["phases"]
    assert "POST /{id}, id=7" in [phase["decision"] for phase in phases]
    assert any(api.id in name and 'stage="$default"' in name for name in counted(one))


def counted(node: Node) -> list[str]:
    return fetch(f"http://{node.address('metrics')}/metrics").text.splitlines()
