"""Limits: AWS's, unless a node is given others."""

import concurrent.futures
import socket
import subprocess

import pytest

from conftest import BINARY, Node, fetch, refused, serve
from functions import make
from integrations import http, mock
from lambda_api import proxy, uri


@pytest.fixture
def generous(tmp_path):
    node = Node(tmp_path, 1)
    node.start(
        "--max-integration-timeout-ms", "60000", "--max-request-mib", "12", "--max-answer-mib", "1"
    ).wait_ready()
    yield node
    node.kill()


def echoing(backend, **words):
    return {"type": "http_proxy", "httpMethod": "POST", "uri": f"http://{backend}/say", **words}


def test_integrations_may_wait_as_long_as_the_node_lets_them(one, generous):
    for node, longest in [(one, 29_000), (generous, 60_000)]:
        client = node.client()
        api = client.create_rest_api(name="patient")
        place = {"restApiId": api["id"], "resourceId": api["rootResourceId"], "httpMethod": "GET"}
        client.put_method(**place, authorizationType="NONE")
        put = lambda timeout, **words: client.put_integration(
            **place,
            type="HTTP_PROXY",
            integrationHttpMethod="GET",
            uri="http://localhost/",
            timeoutInMillis=timeout,
            **words,
        )
        assert put(longest)["timeoutInMillis"] == longest
        message = f"Timeout should be between 50 ms and {longest} ms"
        refused(lambda: put(longest + 1), "BadRequestException", 400, message)
        refused(lambda: put(49), "BadRequestException", 400, message)
        assert put(900_000, responseTransferMode="STREAM")["timeoutInMillis"] == 900_000
        refused(lambda: put(900_001, responseTransferMode="STREAM"), "BadRequestException", 400)


def test_bodies_may_be_as_long_as_the_node_lets_them(one, generous, backend):
    mebibyte = 1 << 20
    paths = {
        "/say": {"POST": (echoing(backend), {})},
        "/mapped": {"POST": (http(backend, "/say"), {})},
        "/stream": {"POST": (echoing(backend, responseTransferMode="STREAM"), {})},
    }
    few, many = serve(one, paths), serve(generous, paths)
    post = lambda url, length: fetch(url, method="POST", body=b"x" * length)
    assert len(post(few("/say"), 10 * mebibyte).body) == 10 * mebibyte
    assert post(few("/say"), 10 * mebibyte + 1).status == 413
    assert len(post(many("/stream"), 12 * mebibyte).body) == 12 * mebibyte
    refusal = post(many("/stream"), 12 * mebibyte + 1)
    assert (refusal.status, refusal.body) == (413, b"HTTP content length exceeded 12582912 bytes.")
    for path in ("/say", "/mapped"):
        assert len(post(many(path), mebibyte).body) == mebibyte
        answer = post(many(path), mebibyte + 1)
        assert (answer.status, answer.body) == (500, b'{"message": "Internal server error"}'), path


def test_strictly_aws_is_strictly_aws(tmp_path):
    command = [
        BINARY,
        "serve",
        "--data",
        str(tmp_path / "data"),
        "--bootstrap",
        "--aws-strict",
        "--max-request-mib",
        "11",
    ]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode != 0
    assert (
        "--max-request-mib 11 differs from AWS, which --aws-strict does not allow" in ended.stderr
    )


def test_long_bodies_share_the_memory_that_the_node_gives_them(tmp_path, backend):
    node = Node(tmp_path, 1, environment={"TURNPIKE_FUNCTIONS": "on"})
    node.start("--bodies-mib", "1").wait_ready()
    silent = socket.create_server(("127.0.0.1", 0))
    stalled = http(f"127.0.0.1:{silent.getsockname()[1]}")
    later = http(backend) | {
        "type": "aws",
        "uri": uri("waits"),
        "requestParameters": {"integration.request.header.X-Amz-Invocation-Type": "'Event'"},
    }
    paths = {
        "/stalled": stalled,
        "/say": http(backend, "/say"),
        "/much": proxy("much"),
        "/later": later,
    }
    url = serve(node, {path: {"POST": (integration, {})} for path, integration in paths.items()})
    client = node.client("lambda")
    handler = "def handler(event, context):\n    "
    for name, body in {
        "much": "return {'body': 'x' * 900_000}",
        "waits": "import time; time.sleep(60)",
    }.items():
        make(client, name, {"app.py": handler + body}, Timeout=60)
        client.add_permission(
            FunctionName=name,
            StatementId="all",
            Action="lambda:InvokeFunction",
            Principal="apigateway.amazonaws.com",
        )
    post = lambda path, length: fetch(
        url(path), method="POST", body=b'"' + b"x" * (length - 2) + b'"'
    )
    assert len(post("/much", 2).body) == 900_000
    # An event that waits for its function takes nothing from requests.
    assert post("/later", 900_000).status == 200
    assert len(post("/say", 900_000).body) == 900_000
    with concurrent.futures.ThreadPoolExecutor() as others:
        first = others.submit(post, "/stalled", 900_000)
        connection, _ = silent.accept()
        refusal = post("/say", 900_000)
        assert (refusal.status, refusal.json()) == (503, {"message": "Service Unavailable"})
        assert len(post("/say", 60_000).body) == 60_000
        assert node.figures()["turnpike_bodies_refused_total"] == "1"
        # What a function of the node's own answers is a body like others.
        assert post("/much", 2).status == 503
        assert node.figures()["turnpike_bodies_refused_total"] == "2"
        connection.close()
        silent.close()
        assert first.result().status == 504
    assert len(post("/say", 900_000).body) == 900_000
    node.kill()


@pytest.mark.parametrize("flag", ["--drain-seconds", "--settle-seconds"])
def test_the_largest_wait_is_no_overflow(tmp_path, flag):
    node = Node(tmp_path, 1).start(flag, str(2**64 - 1)).wait_ready()
    assert fetch(serve(node, {"/": {"GET": (mock(), {})}})("/")).status == 200
    assert node.stop() == 0 and "panicked" not in node.tail()
