"""Names of header fields keep the spelling that they were given, on all ways through a node."""

import http.client
import json

import pytest

from authorizers import guarded
from conftest import serve
from integrations import http as mapped
from integrations import mock
from invocations import invoke, told
from lambda_api import proxy

# What a caller sends, and the names that everybody behind the gateway sees.
SENT = {
    "x-ORDER-id": "x-ORDER-id",
    "X-Plain": "X-Plain",
    "x-small": "x-small",
    "DNT": "DNT",
    "accept": "accept",
    "authorization": "Authorization",
    "user-agent": "User-Agent",
}
# The gateway's own fields, and what a function answers besides.
OWN = {
    "Connection",
    "Content-Length",
    "Content-Type",
    "Date",
    "X-Amzn-Trace-Id",
    "x-amzn-RequestId",
    "x-amz-apigw-id",
}


@pytest.fixture
def node(calling):
    return calling[0]


def ask(node, url, fields=(), connection=None, version=11):
    """A request with exactly these fields and a host, and what it is answered."""
    connection = connection or http.client.HTTPConnection(node.address("gateway"), timeout=30)
    connection._http_vsn, connection._http_vsn_str = version, f"HTTP/1.{version % 10}"
    target = url.partition(node.address("gateway"))[2]
    connection.putrequest("GET", target, skip_host=True, skip_accept_encoding=True)
    for name, value in [("host", node.address("gateway")), *fields]:
        connection.putheader(name, value)
    connection.endheaders()
    answer = connection.getresponse()
    return answer, answer.read()


def seen(names):
    """Those of the names that the caller sent, in whatever spelling."""
    return {name for name in names if name.lower() in {sent.lower() for sent in SENT}}


def test_names_reach_everybody_as_they_were_sent(node, functions, backend):
    allow = {"Statement": [{"Action": "*", "Effect": "Allow", "Resource": "*"}]}
    functions.functions["guard"] = lambda event: {"principalId": "me", "policyDocument": allow}
    functions.functions["told"] = lambda event: {"body": json.dumps(event)}
    passing = {"type": "http_proxy", "httpMethod": "GET", "uri": f"http://{backend}/"}
    _, _, url = guarded(node, "guard", type="request", integration=passing)
    fields = [(name, "v") for name in SENT]
    echoed = json.loads(ask(node, url("/pets"), fields)[1])
    asked = json.loads(functions.of("guard")[-1].payload)
    names = "#foreach($name in $input.params().header.keySet())$name #end"
    url = serve(
        node, {"/told": {"GET": (proxy("told"), {})}, "/names": {"GET": (mock(response=names), {})}}
    )
    event = json.loads(ask(node, url("/told"), fields)[1])
    for who, found in {
        "a backend": echoed["headers"],
        "an authorizer": asked["headers"],
        "an authorizer, all values": asked["multiValueHeaders"],
        "a function": event["headers"],
        "a function, all values": event["multiValueHeaders"],
        "a template": ask(node, url("/names"), fields)[1].decode().split(),
    }.items():
        assert seen(found) == set(SENT.values()), who


def test_names_are_answered_as_function_backend_or_mapping_spells_them(node, functions, backend):
    functions.functions["spells"] = lambda event: {
        "headers": {"x-ORDER-id": "7", "etag": '"1"', "x-Twice": "3"},
        "multiValueHeaders": {"X-TWICE": ["1", "2"]},
    }
    parameters = {"method.response.header.x-OWN-name": "'v'"}
    answers = {"default": {"statusCode": "200", "responseParameters": parameters}}
    passing = {"type": "http_proxy", "httpMethod": "GET", "uri": f"http://{backend}/"}
    paths = {
        "/function": (proxy("spells"), ["x-ORDER-id", "etag", "X-TWICE", "X-TWICE", "X-TWICE"]),
        "/mapped": (mapped(backend, responses=answers), ["x-OWN-name"]),
        "/passing": (
            passing,
            [
                "X-Backend",
                "x-amzn-Remapped-Content-Length",
                "x-amzn-Remapped-Date",
                "x-amzn-Remapped-Server",
                "x-amzn-Remapped-WWW-Authenticate",
                "x-amzn-Remapped-X-Amzn-RequestId",
            ],
        ),
    }
    url = serve(
        node, {path: {"GET": (integration, {})} for path, (integration, _) in paths.items()}
    )
    for path, (_, names) in paths.items():
        answer, _ = ask(node, url(path))
        own = OWN - {"X-Amzn-Trace-Id"} if path == "/passing" else OWN
        assert sorted(name for name, _ in answer.getheaders()) == sorted([*names, *own]), path
    assert answer.headers["Connection"] == "keep-alive"


def test_answers_say_whether_the_connection_stays(node):
    url = serve(node, {"/": {"GET": (mock(), {})}})
    connection = http.client.HTTPConnection(node.address("gateway"), timeout=30)
    for path, status in [("/", 200), ("/none", 403), ("/", 200)]:
        answer, _ = ask(node, url(path), connection=connection)
        assert (answer.status, answer.headers["Connection"]) == (status, "keep-alive"), path
    for version, said, expected in [
        (11, "close", "close"),
        (10, "keep-alive", "keep-alive"),
        (10, None, None),
    ]:
        fields = [("Connection", said)] if said else []
        answer, _ = ask(node, url("/"), fields, version=version)
        assert (answer.status, answer.headers["Connection"]) == (200, expected), (version, said)


def test_logs_of_test_invocations_have_the_names_as_given(node, functions):
    functions.functions["tested"] = lambda event: {"headers": {"x-OWN": "1"}}
    url = serve(node, {"/": {"GET": (proxy("tested"), {})}})
    client, api = node.client(), url("").split("/")[-2]
    resource = client.get_resources(restApiId=api)["items"][0]["id"]
    answer = invoke(client, api, resource, headers={"x-ORDER-id": "7"})
    assert answer["headers"]["x-OWN"] == "1"
    lines = told(answer)
    assert "Method request headers: {x-ORDER-id=7}" in lines
    sent = next(line for line in lines if line.startswith("Endpoint request headers: "))
    names = [field.split("=")[0] for field in sent.partition("{")[2].split(", ")]
    # The line ends with the signature or behind it, where it is cut.
    assert names[:3] == ["x-amzn-lambda-integration-tag", "Authorization", "X-Amz-Date"]
