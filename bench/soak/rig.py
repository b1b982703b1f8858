"""Three nodes, the servers that they call, and a load balancer's view of the nodes."""

import contextlib
import pathlib
import random
import subprocess
import sys
import time

from mmdb_writer import MMDBWriter
from netaddr import IPSet

from certificates import self_signed
from conftest import Node, eventually, fetch, free_port, nodes
from distant_queue import Queue
from event_sources import environment, json_server

ORIGIN = "uvicorn origin:app --lifespan off --no-access-log --timeout-keep-alive 600"

WORKERS = 4
#: The memory of a node in the Helm chart, in bytes. The sizes of some caches follow from it.
MEMORY = 1 << 30
#: Small limits, which an hour reaches.
LIMITS = {
    "TURNPIKE_AUDIT_EVENTS": "2000",
    "TURNPIKE_CLOUDWATCH_MIB": "2",
    "TURNPIKE_LOGS_MIB": "8",
}


def responds(url: str) -> bool:
    with contextlib.suppress(OSError):
        return fetch(url, timeout=2).status == 200
    return False


class Rig:
    def __init__(self, stack: contextlib.ExitStack, directory: pathlib.Path) -> None:
        self.stack, self.directory = stack, directory
        self.origins = [self.serve(ORIGIN) for _ in range(2)]
        self.origin = f"http://{self.origins[0]}"
        self.queue = Queue(messages=0, delay=0.1)
        self.certificate = directory / "tls/default.crt"
        shared = self.settings()
        own = lambda _: {
            "environment": shared | LIMITS | {"TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}"},
            "workers": WORKERS,
            "inside": ["prlimit", f"--data={MEMORY}"],
        }
        self.nodes: list[Node] = stack.enter_context(nodes(directory, 3, own))
        self.first, self.ready = self.nodes[0], self.nodes
        self.started = dict.fromkeys(self.nodes, time.monotonic())

    def serve(self, module: str, probe: str = "/") -> str:
        """Runs a Python module as a server, and returns its address."""
        port = free_port()
        command = [sys.executable, "-m", *f"{module} --host 127.0.0.1 --port {port}".split()]
        with open(self.directory / "servers.log", "ab") as log:
            process = subprocess.Popen(
                command, cwd=pathlib.Path(__file__).parent, stdout=log, stderr=log
            )
        self.stack.callback(self.stack.enter_context(process).kill)
        eventually(lambda: responds(f"http://127.0.0.1:{port}{probe}"), 120, module)
        return f"127.0.0.1:{port}"

    def settings(self) -> dict[str, str]:
        self.certificate.parent.mkdir()
        self_signed(self.certificate, self.certificate.with_suffix(".key"), "localhost")
        countries, database = MMDBWriter(), str(self.directory / "geo.mmdb")
        countries.insert_network(IPSet(["127.0.0.0/8"]), {"country": {"iso_code": "US"}})
        countries.to_db_file(database)
        emulator = "http://" + self.serve("moto.server", "/moto-api/data.json")
        return environment(emulator) | {
            "AWS_ENDPOINT_URL_SQS": self.stack.enter_context(json_server(self.queue.respond)),
            "TURNPIKE_AWS_ENDPOINT": emulator,
            "TURNPIKE_GEO_DATABASE": database,
            "TURNPIKE_TLS_CERTIFICATES": str(self.certificate.parent),
            # The scenarios turn this default off.
            "TURNPIKE_SHUTDOWN_DELAY_SECONDS": "5",
        }

    def check_health(self, _: int) -> None:
        self.ready = [node for node in self.nodes if responds(f"{node.admin}/health/ready")]
        assert len(self.ready) >= 2, f"only {len(self.ready)} nodes are ready"

    def pick(self) -> Node:
        return random.choice(self.ready or self.nodes)

    def restart(self, turn: int) -> Node:
        """Restarts the other nodes in turn. The first one shows where memory levels off."""
        node = self.nodes[1 + turn % (len(self.nodes) - 1)]
        print(f"restarting {node.data.name}", file=sys.stderr)
        del self.started[node]
        node.process.terminate()
        status = node.process.wait(120)
        node.start().wait_ready()
        self.started[node] = time.monotonic()
        assert status == 0, f"{node.data.name} exited with status {status}"
        return node

    def check_running(self, _: int) -> None:
        for node in self.nodes:
            assert node.process.poll() is None, f"{node.data.name} has exited: {node.tail()}"
