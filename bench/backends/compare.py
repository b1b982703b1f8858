"""Counts the requests that Turnpike and its peers lose or repeat when backends fail or restart."""

import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import pathlib
import tempfile
import time
from collections.abc import Callable, Iterator

import signals
from calls import Result, send
from conftest import eventually, free_port
from dns_server import DnsServer
from gateways import Declared, Envoy, Gateway, HaProxy, Named
from pools import node_with
from server_processes import FAULTS, KEEP_ALIVE, Server, running

COLUMNS = ["Turnpike, target group", "Turnpike, host name", "HAProxy", "Envoy"]
#: Seconds between the deregistration of a target and its shutdown. The DNS record's TTL is 1.
DRAINING = 3
#: Seconds for a restarted target to get requests again.
RECOVERY = 3
#: The most requests in flight for each gateway.
MAX_CALLERS = 512


def under_load(
    gateways: list[Gateway], methods: list[str], rate: int, event: Callable[[], None]
) -> list[list[Result]]:
    """Sends requests to each gateway at a fixed rate for as long as `event` runs."""
    sent: list[list[concurrent.futures.Future[Result]]] = [[] for _ in gateways]
    with concurrent.futures.ThreadPoolExecutor(MAX_CALLERS * len(gateways)) as threads:
        happening, started = threads.submit(event), time.monotonic()
        for number, method in enumerate(itertools.cycle(methods)):
            time.sleep(max(0, started + number / rate - time.monotonic()))
            if happening.done():
                break
            for futures, gateway in zip(sent, gateways, strict=True):
                futures.append(threads.submit(send, gateway.url, method))
        happening.result()
    return [[future.result() for future in futures] for futures in sent]


@contextlib.contextmanager
def arena(kind: str, peers: pathlib.Path) -> Iterator[tuple[list[Server], list[Gateway]]]:
    """Three new targets of one kind, and new gateways in the order of `COLUMNS`."""
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        targets = stack.enter_context(running([kind] * 3, free_port()))
        dns = stack.enter_context(DnsServer())
        node = stack.enter_context(node_with(directory, dns_server=dns.address))
        gateways: list[Gateway] = [Declared(node, targets), Named(node, dns, targets)]
        gateways.append(stack.enter_context(HaProxy(directory, targets).running(peers)))
        gateways.append(stack.enter_context(Envoy(directory, targets).running(peers)))
        for gateway in gateways:
            eventually(lambda: send(gateway.url, "GET").host, what=gateway.url, pause=0.2)
        yield targets, gateways


def set_member(gateways: list[Gateway], target: Server, is_member: bool) -> None:
    for gateway in gateways:
        gateway.set_member(target, is_member)


def fault_row(fault: str, options: argparse.Namespace) -> list[str]:
    def event() -> None:
        time.sleep(2)
        if fault == "deregistered":
            set_member(gateways, targets[0], False)
            time.sleep(DRAINING)
            targets[0].kill()
            time.sleep(options.seconds - DRAINING)
        else:
            targets[0].process.send_signal(FAULTS[fault])
            time.sleep(options.seconds)

    def cell(gateway: Gateway, results: list[Result]) -> str:
        failed, count = sum(not it.host for it in results), len(results)
        slow = sum(it.seconds > 1 for it in results)
        # One request has checked that the gateway is ready.
        return f"{failed} of {count}; {gateway.attempts(count + 1) / (count + 1):.3f}; {slow}"

    with arena("target", options.peers) as (targets, gateways):
        results = under_load(gateways, ["GET"], options.rate, event)
        return [fault, *map(cell, gateways, results)]


def restart_row(kind: str, is_announced: bool, options: argparse.Namespace) -> list[str]:
    def event() -> None:
        time.sleep(1)
        for target in targets:
            if is_announced:
                set_member(gateways, target, False)
                time.sleep(DRAINING)
            target.stop()
            target.start().wait_ready()
            if is_announced:
                set_member(gateways, target, True)
            time.sleep(RECOVERY)

    def cell(results: list[Result]) -> str:
        failed = collections.Counter(it.method for it in results if not it.host)
        return f"{failed['GET']} + {failed['POST']} of {len(results)}"

    with arena(kind, options.peers) as (targets, gateways):
        results = under_load(gateways, ["GET", "POST"], options.rate, event)
    return [
        f"{kind}, {'deregistered first' if is_announced else 'only SIGTERM'}",
        *map(cell, results),
    ]


def dns_row(ttl: int) -> list[str]:
    """The record changes right after a query, which is the worst moment."""

    def event() -> None:
        # The first requests cause queries of their own.
        time.sleep(3)
        queries = dns.queries[gateway.name]
        eventually(lambda: dns.queries[gateway.name] > queries, within=ttl + 60, what="a query")
        dns.records[gateway.name] = [new.host]
        changed.append(time.monotonic())
        time.sleep(ttl + 7)

    changed: list[float] = []
    with (
        tempfile.TemporaryDirectory() as directory,
        running(["target"] * 2, free_port()) as (old, new),
        DnsServer(ttl=ttl) as dns,
        node_with(directory, dns_server=dns.address) as node,
    ):
        gateway = Named(node, dns, [old])
        (results,) = under_load([gateway], ["GET"], 20, event)
    last = max(it.started for it in results if it.host == old.host) - changed[0]
    followed = f"{last:.1f} s" if results[-1].host == new.host else "never"
    return [f"{ttl} s", followed, str(sum(not it.host for it in results))]


def print_table(title: str, head: list[str], rows: Iterator[list[str]]) -> None:
    print(f"\n{title}\n")
    for row in itertools.chain([head, ["---"] * len(head)], rows):
        print("|", " | ".join(row), "|", flush=True)


def main() -> None:
    jobs = ["signals", "faults", "restarts", "dns"]
    parser = argparse.ArgumentParser(prog="bench/backends/run", description=__doc__)
    parser.add_argument("--jobs", nargs="+", choices=jobs, default=jobs)
    parser.add_argument("--rate", type=int, default=100, help="requests per second and gateway")
    parser.add_argument("--seconds", type=int, default=10, help="duration of load after a fault")
    parser.add_argument("--peers", type=pathlib.Path, required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.rate < 1 or options.seconds < DRAINING:
        parser.error(f"--rate must be at least 1, and --seconds at least {DRAINING}")
    if "signals" in options.jobs:
        rows = (signals.row(case, options.peers) for case in signals.CASES)
        title = "With default settings: failed GETs; repeated GETs; targets in use afterward"
        print_table(title, ["four targets", *signals.COLUMNS], rows)
    if "faults" in options.jobs:
        rows = (fault_row(fault, options) for fault in [*FAULTS, "deregistered"])
        title = "Failed GETs; attempts per request; requests that took more than 1 s"
        print_table(title, ["one of three targets is", *COLUMNS], rows)
    if "restarts" in options.jobs:
        rows = (restart_row(kind, it, options) for it in (True, False) for kind in KEEP_ALIVE)
        print_table("Failed GETs + POSTs", ["rolling restart", *COLUMNS], rows)
    if "dns" in options.jobs:
        head = ["TTL", "last request to the old address", "failed requests"]
        print_table("A changed DNS record", head, map(dns_row, [1, 5, 30]))


if __name__ == "__main__":
    main()
