"""The gateways that are compared, each in front of the same targets."""

import contextlib
import csv
import json
import pathlib
import socket
import subprocess
import typing
from collections.abc import Iterator

from conftest import Node, fetch, free_port
from declared_pools import QUICK_CHECKS, Balancer, Group
from dns_server import DnsServer
from pools import metric, named, proxy
from server_processes import Server


class Gateway(typing.Protocol):
    url: str

    def set_member(self, target: Server, is_member: bool) -> None:
        """Registers or deregisters a target."""

    def attempts(self, requests: int) -> float:
        """The number of attempts that the gateway reports for all requests so far."""


class Named:
    """Turnpike with a plain host name: no health checks and no settings."""

    def __init__(self, node: Node, dns: DnsServer, targets: list[Server]) -> None:
        self.node, self.dns, self.pool = node, dns, named(dns, targets)
        self.name = self.pool.partition(":")[0]
        self.url = proxy(node, self.pool)("/a")

    def set_member(self, target: Server, is_member: bool) -> None:
        others = [host for host in self.dns.records[self.name] if host != target.host]
        self.dns.records[self.name] = others + [target.host] * is_member

    def attempts(self, requests: int) -> float:
        return metric(self.node, "backend_attempts_total", pool=self.pool)


class Declared:
    """Turnpike with a target group."""

    def __init__(self, node: Node, targets: list[Server]) -> None:
        self.node = node
        elb = node.client("elbv2", parameter_validation=False)
        self.group = Group(elb, targets, **QUICK_CHECKS)
        self.url = proxy(node, Balancer(elb, self.group.forward).host)("/a")
        self.group.wait_until("healthy")

    def set_member(self, target: Server, is_member: bool) -> None:
        (self.group.register if is_member else self.group.deregister)(target)

    def attempts(self, requests: int) -> float:
        return metric(self.node, "backend_attempts_total", pool=self.group.name)


class Peer:
    """Another proxy, configured by a file in this directory."""

    program: str
    config: str
    arguments: tuple[str, ...]

    def __init__(self, directory: pathlib.Path, targets: list[Server]) -> None:
        self.directory, self.upstream = directory, targets[0].port
        self.port, self.admin = free_port(), free_port()
        self.url = f"http://127.0.0.1:{self.port}/a"

    @contextlib.contextmanager
    def running(self, programs: pathlib.Path) -> Iterator[typing.Self]:
        text = pathlib.Path(__file__).with_name(self.config).read_text()
        for name, port in ("PORT", self.port), ("ADMIN", self.admin), ("UPSTREAM", self.upstream):
            text = text.replace(f"@{name}@", str(port))
        (self.directory / self.config).write_text(text)
        command = [str(programs / self.program), *self.arguments, self.config]
        with subprocess.Popen(command, cwd=self.directory) as process:
            try:
                yield self
            finally:
                process.kill()


class HaProxy(Peer):
    program, config, arguments = "haproxy", "haproxy.cfg", ("-q", "-f")

    def command(self, line: str) -> list[str]:
        with socket.create_connection(("127.0.0.1", self.admin), 30) as connection:
            connection.sendall(f"{line}\n".encode())
            return connection.makefile().readlines()

    def set_member(self, target: Server, is_member: bool) -> None:
        self.command(f"set server pool/{target.host} state {'ready' if is_member else 'maint'}")

    def attempts(self, requests: int) -> float:
        rows = csv.DictReader(self.command("show stat"))
        (row,) = (row for row in rows if row["svname"] == "BACKEND")
        return requests + int(row["wretr"]) + int(row["wredis"])


class DefaultHaProxy(HaProxy):
    config = "haproxy-default.cfg"


class Nginx(Peer):
    program, config, arguments = "nginx", "nginx.conf", ("-p", ".", "-e", "stderr", "-c")


class Envoy(Peer):
    program, config = "envoy", "envoy.yaml"
    arguments = ("--concurrency", "1", "--disable-hot-restart", "--log-level", "error", "-c")

    def __init__(self, directory: pathlib.Path, targets: list[Server]) -> None:
        super().__init__(directory, targets)
        self.members: set[str] = set()
        for target in targets:
            self.set_member(target, True)

    def set_member(self, target: Server, is_member: bool) -> None:
        (self.members.add if is_member else self.members.discard)(target.host)
        addresses = ({"address": host, "port_value": self.upstream} for host in self.members)
        endpoints = [{"endpoint": {"address": {"socket_address": it}}} for it in addresses]
        assignment = {
            "@type": "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
            "cluster_name": "pool",
            "endpoints": [{"lb_endpoints": endpoints}],
        }
        # Envoy watches for a file that is moved into place.
        (self.directory / "next").write_text(json.dumps({"resources": [assignment]}))
        (self.directory / "next").rename(self.directory / "endpoints.json")

    def attempts(self, requests: int) -> float:
        stats = fetch(f"http://127.0.0.1:{self.admin}/stats?filter=pool.upstream_rq_retry$").text
        return requests + int(stats.split()[-1])
