"""Load shedding. The controller's unit tests have the cases in which nothing may be rejected."""

import concurrent.futures
import http.client
import socket

from conftest import eventually, fetch, nodes, serve
from integrations import mock

# The caller chooses how much CPU time a request takes.
WORK = """#set($n = $util.parseJson($input.params('n')))
#foreach($i in [1..$n])#foreach($j in [1..20])#set($x = "$i$j")#end#end done"""
REQUESTS = 1600
REJECTED = (503, "1", b'{"message":"Service Unavailable"}')
SERVED = (200, None, b"done")


def pipelined(node, path):
    """Sends requests without waiting for responses. The backlog is in the node's socket, so it does
    not depend on how fast this process runs."""
    request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()
    with (
        socket.create_connection((node.host, node.ports["gateway"]), timeout=60) as connection,
        connection.makefile("rb") as stream,
        concurrent.futures.ThreadPoolExecutor() as sender,
    ):
        sender.submit(connection.sendall, request * REQUESTS)
        responses = []
        for _ in range(REQUESTS):
            status, headers = int(stream.readline().split()[1]), http.client.parse_headers(stream)
            body = stream.read(int(headers["Content-Length"])).strip()
            responses.append((status, headers["Retry-After"], body))
        return responses


def test_an_overloaded_node_rejects_the_excess_and_recovers(tmp_path):
    environment = {"TURNPIKE_SHED_DELAY_MS": "20"}
    with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
        url = serve(node, {"/work": {"GET": (mock(response=WORK), {})}})("/work")
        path, responses = url.split(node.address("gateway"))[1], []
        # The work grows until it is too much for any build on any machine.
        for work in (4, 16, 64, 256, 1000):
            responses += pipelined(node, f"{path}?n={work}")
            if REJECTED in responses and SERVED in responses[responses.index(REJECTED) :]:
                break
        else:
            raise AssertionError("the node served no request between rejections")
        assert set(responses) == {SERVED, REJECTED}
        assert fetch(f"{url}?n=1").status == 200
        count = str(responses.count(REJECTED))
        eventually(lambda: node.figures()["turnpike_shed_requests_total"] == count)
        eventually(lambda: "the node is overloaded" in node.tail())
