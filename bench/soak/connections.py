"""Persistent connections to the nodes that are ready."""

import contextlib
import http.client
import random
import threading
from collections.abc import Callable, Iterator
from typing import Any

from conftest import Answer, Node
from rig import Rig

TIMEOUT = 30
#: The share of uses that close their connection, so that a leak per connection shows.
CHURN = 0.02


class Connections(threading.local):
    """Each thread has one connection to each node, until that node restarts."""

    def __init__(self, rig: Rig, connect: Callable[[Node], Any]) -> None:
        self.rig, self.connect = rig, connect
        self.idle: dict[Node, tuple[int, Any]] = {}

    @contextlib.contextmanager
    def use(self) -> Iterator[Any]:
        node = self.rig.pick()
        pid, connection = self.idle.pop(node, (0, None))
        if pid != node.process.pid or random.random() < CHURN:
            if connection:
                connection.close()
            pid, connection = node.process.pid, self.connect(node)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(connection.close)
            yield connection
            on_failure.pop_all()
        self.idle[node] = (pid, connection)


class Http:
    """A client that never retries. With an `address`, it bypasses the nodes."""

    def __init__(self, rig: Rig, host: str, address: str = "") -> None:
        connect = lambda node: http.client.HTTPConnection(
            address or node.address("gateway"), timeout=TIMEOUT
        )
        self.connections = Connections(rig, connect)
        self.headers = {"Host": host, "User-Agent": "soak"}

    def get(self, path: str, headers: dict[str, str] | None = None, status: int = 200) -> Answer:
        with self.connections.use() as connection:
            connection.request("GET", path, headers=self.headers | (headers or {}))
            response = connection.getresponse()
            answer = Answer(response.status, response.headers, response.read())
        assert answer.status == status, f"expected {status}, got {answer.status}: {answer.text}"
        return answer
