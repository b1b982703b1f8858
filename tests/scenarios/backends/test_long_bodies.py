"""Bodies around the sizes at which a node reads them differently arrive unchanged, in both
directions and with readers that fall behind. The long ones bypass the node's memory."""

import gzip
import http.client
import os
import random
import socket
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest

import restricted
from conftest import Node, serve

KIB = 1024
SIZES = [1, 4 * KIB + 1, 16 * KIB, 33 * KIB, 64 * KIB, 64 * KIB + 1, 300 * KIB, 6000 * KIB]


def echo_url(node, backend, **more):
    integration = {"type": "http_proxy", "httpMethod": "POST", "uri": f"http://{backend}/say"}
    return urlsplit(serve(node, {"/echo": {"POST": (integration, {})}}, **more)("/echo"))


def connect(url, window):
    connection = http.client.HTTPConnection(url.netloc, timeout=60)
    connection.sock = socket.socket()
    if window:
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
    connection.sock.settimeout(60)
    connection.sock.connect((url.hostname, url.port))
    return connection


@pytest.mark.parametrize("window", [None, 8 * KIB])
def test_concurrent_callers_get_their_own_bytes(one, backend, window):
    url = echo_url(one, backend)

    def call_with_each_size(seed):
        dice, connection = random.Random(seed), connect(url, window)
        for size in dice.sample(SIZES, len(SIZES)):
            body = dice.randbytes(size)
            connection.request("POST", url.path, body)
            assert connection.getresponse().read() == body, size

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(call_with_each_size, range(4)))


def test_a_sandbox_may_deny_splice(tmp_path, backend):
    node = Node(tmp_path, 1, inside=restricted.command(os.geteuid(), "splice"))
    url = echo_url(node.start().wait_ready(), backend)
    body, connection = random.Random(1).randbytes(6000 * KIB), connect(url, None)
    connection.request("POST", url.path, body)
    assert connection.getresponse().read() == body
    node.kill()


def test_a_long_response_is_compressed_from_its_real_bytes(one, backend):
    url = echo_url(one, backend, **{"x-amazon-apigateway-minimum-compression-size": 0})
    body, connection = random.Random(1).randbytes(700 * KIB), connect(url, None)
    connection.request("POST", url.path, body, {"Accept-Encoding": "gzip"})
    assert gzip.decompress(connection.getresponse().read()) == body


def test_an_urgent_byte_does_not_stall_an_upload(one, backend):
    url = echo_url(one, backend)
    body, connection = random.Random(1).randbytes(300 * KIB), connect(url, None)
    connection.request("POST", url.path, body[: 200 * KIB], {"Content-Length": str(len(body))})
    connection.sock.send(b"!", socket.MSG_OOB)
    connection.send(body[200 * KIB :])
    assert connection.getresponse().read() == body
