"""Compares the CPU time of a request to one of 200 services on a host with that to a lone service."""

import contextlib
import pathlib
import socket
import statistics

from api_files import Folder
from conftest import Node

CONNECTIONS = 32
REQUESTS = 6400
ROUNDS = 41
#: Without a backend, finding the service is a larger share of a request's time.
ROUTES = {"/{rest+}": {"respond": "ok"}}
UNUSED = {
    "/old/{rest+}": {"redirect": "/new/{rest}"},
    "/admin": {"allow": "192.0.2.0/24"},
    "POST /login": {"limits": {"per-address": "5/minute", "body": "10KB"}},
}


def node_seconds(node: Node) -> float:
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")
    return sum(int(it.read_text().split()[0]) for it in threads) / 1e9


def seconds(node: Node, connections: list[socket.socket], host: str) -> float:
    """The node's CPU time for one round."""
    request = f"GET /s100/a HTTP/1.1\r\nHost: {host}\r\n\r\n".encode()
    used = node_seconds(node)
    for _ in range(REQUESTS // CONNECTIONS):
        for connection in connections:
            connection.sendall(request)
        for connection in connections:
            assert connection.recv(4096).endswith(b"\r\n\r\nok")
    return node_seconds(node) - used


def ratios(node: Node, directory: pathlib.Path) -> dict[str, float]:
    """The median ratios of alternating rounds on one node."""
    lone, shared, unused = (Folder(node, directory) for _ in range(3))
    lone.write("s100", "/s100", routes=ROUTES).apply()
    unused.write("s100", "/s100", routes=ROUTES | UNUSED).apply()
    for number in range(200):
        shared.write(f"s{number}", f"/s{number}", routes=ROUTES)
    shared.apply()
    address = (node.host, node.ports["gateway"])
    with contextlib.ExitStack() as stack:
        connections = [
            stack.enter_context(socket.create_connection(address))
            for _ in range(CONNECTIONS)
        ]
        rounds = [
            [seconds(node, connections, it.host) for it in (shared, lone, unused)]
            for _ in range(ROUNDS)
        ]
    return {
        label: round(statistics.median(it[index] / it[1] for it in rounds), 3)
        for label, index in (("among200Services", 0), ("besideOtherRoutes", 2))
    }
