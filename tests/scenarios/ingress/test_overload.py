"""Load shedding. The controller's unit tests have the cases in which nothing may be rejected."""

import concurrent.futures
import http.client
import socket

from conftest import fetch, nodes, serve
from integrations import mock
from raw_sockets import connection_fields

# The caller chooses how much CPU time a request takes.
WORK = """#set($n = $util.parseJson($input.params('n')))
#foreach($i in [1..$n])#foreach($j in [1..20])#set($x = "$i$j")#end#end done"""
HANDSHAKE = "".join(f"{name}: {value}\r\n" for name, value in connection_fields().items())
PAIRS = 600


def pipelined(node, path):
    """Sends requests and WebSocket handshakes in turn, without waiting for responses. The backlog
    is in the node's socket, so it does not depend on how fast this process runs."""
    head = f"GET {path} HTTP/1.1\r\nHost: localhost\r\n"
    with (
        socket.create_connection((node.host, node.ports["gateway"]), timeout=60) as connection,
        connection.makefile("rb") as stream,
        concurrent.futures.ThreadPoolExecutor() as sender,
    ):
        sender.submit(connection.sendall, f"{head}\r\n{head}{HANDSHAKE}\r\n".encode() * PAIRS)
        responses = []
        for _ in range(2 * PAIRS):
            status, headers = int(stream.readline().split()[1]), http.client.parse_headers(stream)
            body = stream.read(int(headers["Content-Length"]))
            responses.append((status, headers["Retry-After"], body))
        return responses


def test_an_overloaded_node_rejects_the_excess_and_recovers(tmp_path):
    environment = {"TURNPIKE_SHED_DELAY_MS": "20"}
    with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
        url = serve(node, {"/work": {"GET": (mock(response=WORK), {})}})("/work")
        path = url.split(node.address("gateway"))[1]
        rejection = (503, "1", b'{"message":"Service Unavailable"}')
        # The work grows until it is too much for any build on any machine.
        for work in (4, 16, 64, 256, 1000):
            responses = pipelined(node, f"{path}?n={work}")
            if rejection in responses:
                break
        requests, handshakes = responses[::2], responses[1::2]
        assert rejection in requests and rejection in handshakes
        assert {it[0] for it in requests if it != rejection} == {200}
        # Requests are still served between the rejections.
        assert 200 in (it[0] for it in requests[requests.index(rejection) :])
        assert fetch(f"{url}?n=1").status == 200
        assert node.figures()["turnpike_shed_requests_total"] == str(responses.count(rejection))
        assert node.tail().count("the node is overloaded") == 1
