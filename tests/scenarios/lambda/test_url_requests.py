"""What callers and functions observe of a function URL.

The values are in docs/internals/aws/functions.md#function-urls with their sources.
"""

import http.client
import json
import urllib.parse

import pytest

from browser import Browser, program
from conftest import fetch, nodes
from functions import NODE, make
from releases import founded_by_previous, needs_previous
from signatures import sign, signed
from stacks import WITH_FUNCTIONS

# Returns the result in the request's body, or else its event.
BUFFERED = """exports.handler = async (event, context) => {
  if (event.body === 'throw') throw new Error('secret')
  if (event.requestContext.http.method === 'OPTIONS') return {statusCode: +event.rawQueryString || 405}
  return event.body ? JSON.parse(event.body) : {...event, id: context.awsRequestId}
}"""
STREAMING = """exports.handler = awslambda.streamifyResponse(async (event, out) => {
  const {type, text, head, waits} = JSON.parse(event.body)
  if (type) out.setContentType(type)
  if (head) out = awslambda.HttpResponseStream.from(out, head)
  out.write(text)
  if (!waits) out.end()
})"""
CORS = {"AllowOrigins": ["http://app.test"], "AllowMethods": ["PUT"], "AllowHeaders": ["*"]}
PREFLIGHT = {"Origin": "http://app.test", "Access-Control-Request-Method": "PUT"}
NUL = "\0" * 8


class Url:
    def __init__(self, node, name, code=BUFFERED, **settings):
        self.client, self.name = node.client("lambda"), name
        make(self.client, name, {"app.js": code}, NODE, Timeout=60)
        settings = {"AuthType": "NONE"} | settings
        self.url = self.client.create_function_url_config(FunctionName=name, **settings)[
            "FunctionUrl"
        ]
        grant = {"Action": "lambda:InvokeFunctionUrl", "FunctionUrlAuthType": "NONE"}
        self.client.add_permission(FunctionName=name, StatementId="a", Principal="*", **grant)

    def update(self, **settings):
        self.client.update_function_url_config(FunctionName=self.name, **settings)

    def open(self, path="", method="GET", headers=None, body=None):
        parts = urllib.parse.urlsplit(self.url)
        connection = http.client.HTTPConnection(parts.netloc, timeout=50)
        connection.request(method, parts.path + path, body, headers or {})
        return connection.getresponse()

    def event(self, path="", **headers):
        return json.load(self.open(path, headers=headers))

    def post(self, given, **headers):
        body = given if isinstance(given, str) else json.dumps(given)
        return self.open("", "POST", {"Content-Type": "text/plain"} | headers, body)


def shown(response):
    return response.status, response.headers["Content-Type"], response.read().decode()


@pytest.fixture(scope="module")
def url(node):
    return Url(node, "buffered", Cors=CORS)


@pytest.fixture(scope="module")
def stream(node):
    return Url(node, "streaming", STREAMING, InvokeMode="RESPONSE_STREAM")


@pytest.mark.parametrize(
    ("path", "decoded"),
    [
        ("", "/"),
        ("a%2Fb/%E2%98%83", "/a/b/\N{SNOWMAN}"),
        ("what%3F/100%25", "/what?/100%"),
        ("pa2%Fth/1", "/pa2%Fth/1"),
        ("$default/a", "/$default/a"),
        ("/a//b/", "//a//b/"),
    ],
)
def test_the_function_gets_the_path_as_it_was_sent(url, path, decoded):
    event = url.event(path)
    assert (event["rawPath"], event["requestContext"]["http"]["path"]) == (f"/{path}", decoded)


def test_api_gateways_limits_for_a_head_do_not_apply(url):
    event = url.event("?a={b|c}&d=" + "e" * 12_000, token="f" * 30_000)
    assert (event["queryStringParameters"]["a"], len(event["headers"]["token"])) == (
        "{b|c}",
        30_000,
    )


def test_a_path_that_leaves_its_folder_is_rejected(url):
    assert [url.open(it).status for it in ("a/../b", "%zz/%2e%2e/b", "%/%00")] == [400] * 3


def test_an_event_has_lambdas_members(url):
    response = url.open("?a=1&a=2&b=c+d", headers={"Cookie": "a=1; b=2", "x-amzn-tls-version": "9"})
    event = json.load(response)
    about = event["requestContext"]
    assert (about["accountId"], about["stage"], about["routeKey"]) == (
        "anonymous",
        *["$default"] * 2,
    )
    assert about["requestId"] == event["id"] == response.headers["x-amzn-RequestId"]
    assert (event["cookies"], event["headers"]["cookie"]) == (["a=1", "b=2"], "a=1; b=2")
    assert event["queryStringParameters"] == {"a": "1,2", "b": "c d"}
    assert "x-amzn-tls-version" not in event["headers"]
    assert response.headers["X-Amzn-Trace-Id"] and not response.headers["apigw-requestid"]


def test_a_caller_cannot_choose_the_functions_request_id(url):
    chosen = "11111111-1111-4111-8111-111111111111"
    event = url.event(**{"x-amzn-RequestId": chosen})
    assert event["id"] == event["requestContext"]["requestId"] != chosen


def test_a_result_becomes_the_response(url):
    json_type = "application/json"
    assert shown(url.post({"statusCode": 200, "body": "{}"})) == (200, json_type, "{}")
    assert shown(url.post({"statusCode": 302, "body": {"a": 1}})) == (302, json_type, '{"a":1}')
    own = {"WWW-Authenticate": "Basic", "Access-Control-Allow-Origin": "http://other.test"}
    headers = url.post({"statusCode": 401, "headers": own}, Origin="http://other.test").headers
    assert (headers["WWW-Authenticate"], headers["x-amzn-Remapped-WWW-Authenticate"]) == (
        None,
        "Basic",
    )
    assert headers.get_all("Access-Control-Allow-Origin") == ["http://other.test"]


def test_errors_are_lambdas(node):
    url = Url(node, "failing")
    error = lambda it: (it.status, it.headers["x-amzn-ErrorType"], json.load(it))
    for result in ("throw", {"statusCode": 700}):
        assert shown(url.post(result)) == (502, "application/json", "Internal Server Error")
    listed = node.command("failures", url.url.split("/")[-2], "$default")
    assert "customer function error" in listed.stdout, listed
    assert error(url.post("a" * 6_300_000))[:2] == (413, "RequestEntityTooLargeException")
    url.client.put_function_concurrency(FunctionName=url.name, ReservedConcurrentExecutions=0)
    status, _, body = error(url.open())
    assert (status, body["Reason"]) == (429, "ReservedFunctionConcurrentInvocationLimitExceeded")
    url.client.remove_permission(FunctionName=url.name, StatementId="a")
    assert "urls-auth" in error(url.open())[2]["Message"]
    url.update(AuthType="AWS_IAM")
    assert error(url.open()) == (403, "AccessDeniedException", {"Message": "Forbidden"})
    assert "correct service" in signed(url.url).json()["message"]
    url.client.delete_function_url_config(FunctionName=url.name)
    assert error(url.open()) == (403, "AccessDeniedException", {"Message": None})


@pytest.mark.parametrize("kind", ["NONE", "AWS_IAM"])
def test_the_settings_answer_a_preflight(node, kind):
    url = Url(node, f"preflight-{kind}", AuthType=kind, Cors=CORS)
    for origin, expected in [("http://app.test", "PUT"), ("http://other.test", None)]:
        response = url.open("?204", "OPTIONS", PREFLIGHT | {"Origin": origin})
        assert (response.status, response.headers["Access-Control-Allow-Methods"]) == (
            200,
            expected,
        )
    assert url.open("", "OPTIONS").status == (405 if kind == "NONE" else 403)


@pytest.mark.skipif(not program(), reason="run `tests/fetch-tools chromium`")
def test_a_page_of_another_origin_calls_a_signed_url(node, backend, tmp_path):
    cors = CORS | {"AllowOrigins": [f"http://{backend}"]}
    url = Url(node, "browsed", AuthType="AWS_IAM", Cors=cors).url
    _, headers = sign(url, method="PUT", service="lambda")
    with Browser(tmp_path) as browser:
        call = f"fetch('{url}', {json.dumps({'method': 'PUT', 'headers': headers})})"
        event = browser.open(f"http://{backend}/").evaluate(f"{call}.then(it => it.json())")
    assert event["requestContext"]["accountId"] == "000000000000"


@pytest.mark.parametrize(
    ("given", "status", "kind"),
    [
        ({"type": "text/event-stream", "text": "data: a\n\n"}, 200, "text/event-stream"),
        ({"text": f"PK{NUL}"}, 200, "application/octet-stream"),
        ({"text": '{"token":"a"}'}, 200, "application/octet-stream"),
        ({"text": f'{{"statusCode":500}}{NUL}'}, 200, "application/octet-stream"),
        (
            {"head": {"statusCode": 201, "headers": {"content-type": "a/b"}}, "text": "c"},
            201,
            "a/b",
        ),
    ],
)
def test_the_runtime_says_whether_a_stream_has_a_head(stream, given, status, kind):
    assert shown(stream.post(given)) == (status, kind, given["text"])


def test_a_streams_first_bytes_do_not_wait_for_its_end(node):
    url = Url(node, "waiting", STREAMING, InvokeMode="RESPONSE_STREAM")
    assert url.post({"text": '{"token":"a"}', "waits": True}).read(13) == b'{"token":"a"}'


def test_a_handler_and_a_url_may_differ_in_streaming(node):
    result = '{"statusCode":201,"body":"a"}'
    url = Url(node, "whole", InvokeMode="RESPONSE_STREAM")
    assert shown(url.post(result)) == (201, "application/json", result)
    url = Url(node, "collected", STREAMING)
    assert shown(url.post({"text": "a"})) == (200, "application/octet-stream", "a")


@needs_previous
def test_a_new_url_is_the_same_on_a_node_of_the_previous_release(tmp_path):
    place = lambda number: WITH_FUNCTIONS | founded_by_previous(number)
    with nodes(tmp_path, 2, place) as cluster:
        api = Url(cluster[1], "mixed").url.split("/")[-2]
        assert [fetch(it.url(api, "a%2Fb")).json()["rawPath"] for it in cluster] == ["/a%2Fb"] * 2


@pytest.mark.parametrize("public", ["http://apis.test", "http://{api}.apis.test"])
def test_a_url_follows_the_public_address(tmp_path, public):
    environment = WITH_FUNCTIONS["environment"] | {"TURNPIKE_PUBLIC_URL": public}
    with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
        url = urllib.parse.urlsplit(Url(node, "public").url)
        address = f"http://{node.address('gateway')}{url.path}$default/a%2Fb"
        event = fetch(address, headers={"Host": url.netloc}).json()
        assert url.netloc.endswith("apis.test") and event["rawPath"] == "/$default/a%2Fb"
