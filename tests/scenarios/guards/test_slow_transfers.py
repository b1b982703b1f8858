"""A steady transfer succeeds, however long it takes. `test_hostile.py` has callers that drip."""

import concurrent.futures
import contextlib
import http.client
import json
import socket
import time
import urllib.parse

import botocore.auth
import botocore.awsrequest
import botocore.credentials

from conftest import KEY, SECRET, serve
from functions import ECHO, make
from http2 import Client
from http_apis import HttpApi, url
from portals import Portal, Product

#: Each transfer has one step per second, and takes longer than a request may fall behind.
STEPS = 35
PIECE = 4000
BODY = json.dumps({"name": "slow"}).encode().ljust(STEPS * PIECE)
LENGTH = {"content-length": str(len(BODY))}


def pieces():
    for start in range(0, len(BODY), PIECE):
        yield BODY[start : start + PIECE]
        time.sleep(1)


def upload(target, headers):
    parts = urllib.parse.urlsplit(target)
    connection = http.client.HTTPConnection("127.0.0.1", parts.port, timeout=60)
    with contextlib.closing(connection):
        connection.request("POST", parts.path, pieces(), {"Host": parts.netloc, **headers})
        return connection.getresponse().status


def connect(node, **options):
    return Client(socket.create_connection(("127.0.0.1", node.ports["gateway"]), 60), **options)


def upload_over_http2(node, api, headers):
    with connect(node) as client:
        number = client.begin("/", *headers.items(), method="POST", host=api.host, ends=False)
        for piece in pieces():
            while client.http.local_flow_control_window(number) < PIECE and client.is_open:
                client.hear()
            client.http.send_data(number, piece)
            client.flush()
        client.http.end_stream(number)
        client.flush()
        return client.answer(number).status


def download_over_http2(node, api):
    with connect(node, window=0) as client:
        number = client.begin("/", method="POST", host=api.host, ends=False)
        client.send(number, BODY)
        for window in [*(500 for _ in range(STEPS)), len(BODY)]:
            client.http.increment_flow_control_window(window, number)
            client.flush()
            time.sleep(1)
        answer = client.answer(number)
        return answer.body == BODY and answer.status


def function_url(node):
    client = node.client("lambda")
    make(client, "slow", ECHO, Timeout=20)
    public = {"Action": "lambda:InvokeFunctionUrl", "Principal": "*", "FunctionUrlAuthType": "NONE"}
    client.add_permission(FunctionName="slow", StatementId="public", **public)
    return client.create_function_url_config(FunctionName="slow", AuthType="NONE")["FunctionUrl"]


def test_steady_transfers_outlast_every_fixed_limit(node, backend):
    api = HttpApi([node])
    api.route("POST /", url(f"http://{backend}/say", TimeoutInMillis=10_000))
    proxy = {"type": "http_proxy", "httpMethod": "POST", "uri": f"http://{backend}/say"}
    rest = serve(node, {"/a": {"POST": (proxy | {"timeoutInMillis": 10_000}, {})}})("/a")
    portal = Portal(node, [Product(node.client("apigatewayv2"))]).publish().host
    call = botocore.awsrequest.AWSRequest("POST", f"{node.admin}/restapis", LENGTH, BODY)
    credentials = botocore.credentials.Credentials(KEY, SECRET)
    botocore.auth.SigV4Auth(credentials, "apigateway", "us-east-1").add_auth(call)
    transfers = {
        "passed through": (200, upload, rest, LENGTH),
        "buffered": (200, upload, rest, {}),
        "passed through from HTTP/2": (200, upload_over_http2, node, api, LENGTH),
        "buffered from HTTP/2": (200, upload_over_http2, node, api, {}),
        "download": (200, download_over_http2, node, api),
        "function URL": (200, upload, function_url(node), LENGTH),
        # The portal reads the form, and finds no token in it.
        "portal": (403, upload, f"http://{node.address('gateway')}/sign-in", {"Host": portal}),
        "control plane": (201, upload, call.url, dict(call.headers)),
    }
    with concurrent.futures.ThreadPoolExecutor(len(transfers)) as pool:
        running = {name: pool.submit(*it[1:]) for name, it in transfers.items()}
    results = {name: it.exception() or it.result() for name, it in running.items()}
    assert results == {name: it[0] for name, it in transfers.items()}
