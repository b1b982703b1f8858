"""A node that may open few files: it refuses new connections while it has none left for them, and
everything else goes on."""

import contextlib
import http.client
import socket

from conftest import eventually, fetch, nodes, serve
from integrations import mock
from workload import UNCERTAIN, Workload, grow_log

FILES = 256
# Callers leave a quarter of the files to the node.
FILES_OF_CALLERS = FILES * 3 // 4


def connect(node):
    """A connection to the port of APIs, and whether the node keeps it."""
    host, port = node.address("gateway").split(":")
    connection = socket.create_connection((host, int(port)), timeout=10)
    with contextlib.suppress(ConnectionError):
        connection.sendall(b"GET /nowhere HTTP/1.1\r\nHost: here\r\n\r\n")
        if connection.recv(1):
            return connection
    connection.close()
    return None


def test_a_node_without_files_for_new_connections_serves_those_that_it_has(tmp_path):
    place = lambda number: {"inside": ["prlimit", f"--nofile={FILES}"]} if number == 1 else {}
    with nodes(tmp_path, 3, place) as cluster, contextlib.ExitStack() as stack:
        node = cluster[0]
        url = serve(node, {"/pets": {"GET": (mock(response="cat"), {})}})
        path = url("/pets").partition(node.address("gateway"))[2]
        kept = http.client.HTTPConnection(node.address("gateway"), timeout=10)
        stack.callback(kept.close)

        def ask():
            kept.request("GET", path)
            answer = kept.getresponse()
            return answer.status, answer.read()

        first = ask()
        assert first == (200, b"cat")
        taken = []

        def fill():
            # The node can close one of its own files at any time, which admits one more caller.
            while connection := connect(node):
                taken.append(connection)
                stack.callback(connection.close)
                assert len(taken) < FILES_OF_CALLERS

        # Whoever comes now is told so at once: nobody waits in a queue that the node would have to
        # look at over and over.
        for _ in range(FILES):
            fill()
        assert [ask() for _ in range(100)] == [first] * 100
        # Operators still reach it, and it stores what the cluster commits.
        assert fetch(f"{node.admin}/health/ready").status == 200
        grow_log(cluster, node)
        with Workload(cluster[1:]) as workload:
            workload.progress(20)
        workload.check(node)
        fill()
        assert ask() == first

        for connection in taken:
            connection.close()
        eventually(lambda: fetch_or_none(url("/pets")) == 200, what="new connections")
        with Workload(cluster) as workload:
            workload.progress(20)
        for one in cluster:
            workload.check(one)


def fetch_or_none(url):
    try:
        return fetch(url).status
    except (OSError, *UNCERTAIN):
        return None
