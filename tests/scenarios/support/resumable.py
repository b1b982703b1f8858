"""Stages with resumable connections, their clients, and a load balancer."""

import contextlib
import json
import os
import pathlib
import resource
import shutil
import socket
import subprocess
import threading
import urllib.parse

import pytest
from websockets.exceptions import ConnectionClosed

import sockets
from acl_rules import stage_arn
from conftest import KEY, SECRET, TOOLS, eventually, free_port

PROTOCOL = "json.reliable.webpubsub.azure.v1"
MODULES = TOOLS / "webpubsub/node_modules"
NODE_ENVIRONMENT = os.environ | {"NODE_PATH": str(MODULES)}
needs_clients = pytest.mark.skipif(
    not (MODULES.exists() and shutil.which("haproxy")),
    reason="run `tests/fetch-tools webpubsub haproxy`",
)


def tag(node, api, value="on", stage="prod"):
    arn = stage_arn(f"/apis/{api}/stages/{stage}")
    node.client("apigatewayv2").tag_resource(
        ResourceArn=arn, Tags={"turnpike:websocket-resume": value}
    )


def make(node, routes, **settings):
    api = sockets.make(node, routes, **settings)
    tag(node, api)
    return api


class Raw(sockets.Socket):
    """A socket that speaks the subprotocol step by step. `ticket` is the query that resumes it."""

    def __init__(self, node, api, query="", **options):
        super().__init__(node, api, query=query, subprotocols=[PROTOCOL], max_queue=None, **options)
        self.greeting, self.early = json.loads(self.hear()), []
        self._id, self.token = map(self.greeting.get, ("connectionId", "reconnectionToken"))
        self.ticket = ticket(self._id, self.token)

    def next(self, kind="message"):
        while not (found := [it for it in self.early if it["type"] == kind]):
            self.early.append(json.loads(self.hear(60)))
        self.early.remove(found[0])
        return found[0]

    def texts(self, count):
        return [self.next()["data"] for _ in range(count)]

    def request(self, ack, kind="event", **members):
        """Returns the name of the acknowledgment's error, or None."""
        self.say({"type": kind, "ackId": ack, **members})
        answer = self.next("ack")
        assert (answer["ackId"], answer["success"]) == (ack, "error" not in answer)
        return answer.get("error", {}).get("name")

    def drop(self):
        """Loses the socket without a close frame."""
        self.connection.socket.shutdown(socket.SHUT_RDWR)
        return self

    def closed(self):
        """Reads to the end, and returns the close code."""
        with pytest.raises(ConnectionClosed) as caught:
            self.next("nothing")
        return caught.value.rcvd.code if caught.value.rcvd else 1006


def ticket(connection, token):
    names = {"awps_connection_id": connection, "awps_reconnection_token": token}
    return "?" + urllib.parse.urlencode(names)


@contextlib.contextmanager
def balancer(cluster, balance="roundrobin", *more):
    """Runs HAProxy in front of the ready nodes. Yields a function from an API to its URL."""
    port, file = free_port(), cluster[0].data.parent / "haproxy.cfg"
    limit = min(9000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 2 - 100)
    lines = ["global", "nbthread 1", f"maxconn {limit}", "listen nodes", f"bind 127.0.0.1:{port}"]
    lines += [f"timeout {name} 10m" for name in ("client", "server", "connect", "check")]
    lines += [f"balance {balance}", "option redispatch 1", "option httpchk GET /health/ready"]
    for node in cluster:
        check = f"check port {node.ports['admin']} inter 200 fall 1 rise 1"
        lines.append(f"server node{node.number} {node.address('gateway')} {check}")
    file.write_text("\n".join([*lines, *more, ""]))

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with child(["haproxy", "-q", "-db", "-f", file]):
        eventually(listens, what="HAProxy")
        yield lambda api: f"http://127.0.0.1:{port}/_aws/execute-api/{api}/prod"


@contextlib.contextmanager
def child(command, **options):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "bufsize": 1}
    with subprocess.Popen(command, env=NODE_ENVIRONMENT, **pipes, **options) as process:
        # It ends a read that would wait forever.
        watchdog = threading.Timer(900, process.kill)
        watchdog.start()
        try:
            yield process
        finally:
            watchdog.cancel()
            process.kill()


class Crowd:
    """The clients of crowd.cjs. Nodes that cannot reach loopback get a mock as the backend."""

    def __init__(self, node, has_backend=True):
        self.port = has_backend and free_port()
        backend = lambda path: sockets.http_proxy(f"http://127.0.0.1:{self.port}/{path}")
        routes = {"$default": backend("") | {"replies": True}, "$disconnect": backend("disconnect")}
        self.api = make(node, routes if has_backend else {"$default": sockets.mock("reply")})

    @contextlib.contextmanager
    def talking(self, url, count, pause=300, key=KEY, secret=SECRET):
        """Each client sends, and is posted to, every `pause` ms. Sets `report` at the end."""
        settings = {"url": url, "count": count, "pause": pause, "port": self.port}
        settings["credentials"] = {"accessKeyId": key, "secretAccessKey": secret}
        script = pathlib.Path(__file__).with_name("crowd.cjs")
        with child(["node", script, json.dumps(settings)]) as self.process:
            self.wait_for_progress()
            yield
            self.wait_for_progress()
            self.report = json.loads(self.process.communicate(timeout=300)[0])

    def wait_for_progress(self):
        self.process.stdin.write("progress\n")
        assert self.process.stdout.readline() == "progress\n"
