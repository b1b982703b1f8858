"""Measures the cost of resumable connections, and what clients notice of restarts and crashes."""

import argparse
import contextlib
import json
import os
import pathlib
import tempfile
import time
from collections.abc import Iterator

from conftest import Node, free_port, nodes
from resumable import Crowd, balancer, child, make
from sockets import mock, signed
from workload import leader_of

HERE = pathlib.Path(__file__).parent
MESSAGE = b"x" * 100
# Broadcasts per second. Clients acknowledge once a second, so a low rate costs more per delivery.
RATES = (1, 5)
# The clients that warm a server up before its memory is first read.
WARM = 300
# The scenarios turn this default off.
DEFAULTS = {"TURNPIKE_SHUTDOWN_DELAY_SECONDS": "5"}

Figures = dict[str, object]


def usage(processes: list[int]) -> tuple[float, int]:
    """The processes' CPU seconds and anonymous resident bytes."""

    def read(name: str) -> list[str]:
        return [pathlib.Path(f"/proc/{it}/{name}").read_text() for it in processes]

    ticks = sum(
        int(it)
        for text in read("stat")
        for it in text.rpartition(")")[2].split()[11:13]
    )
    kib = sum(int(text.partition("RssAnon:")[2].split()[0]) for text in read("status"))
    return ticks / os.sysconf("SC_CLK_TCK"), kib * 1024


@contextlib.contextmanager
def cluster() -> Iterator[list[Node]]:
    with (
        tempfile.TemporaryDirectory() as directory,
        nodes(directory, 3, lambda _: {"environment": DEFAULTS}) as started,
    ):
        yield started


@contextlib.contextmanager
def server(kind: str) -> Iterator[tuple[list[int], list[str], str]]:
    """Yields the processes, the URLs for clients, and the URL for broadcasts."""
    if kind == "socket.io":
        port = free_port()
        with child(["node", HERE / "socketio.cjs", str(port)]) as peer:
            peer.stdout.readline()
            url = f"http://127.0.0.1:{port}/"
            yield [peer.pid], [f"{url}socket.io/?EIO=4&transport=websocket"], url
        return
    with cluster() as started:
        api = make(started[0], {"$connect": mock(headers={"turnpike-join": "'room'"})})
        urls = [node.url(api, "prod") for node in started]
        yield [node.process.pid for node in started], urls, f"{urls[0]}/@groups/room"


def cost(kind: str, clients: int, seconds: int) -> Figures:
    with (
        server(kind) as (processes, urls, target),
        child(["node", HERE / "listeners.cjs", kind, *urls]) as listeners,
    ):

        def reach(count: int, deliveries: int) -> tuple[float, int]:
            listeners.stdin.write(f"{count} {deliveries}\n")
            reached = listeners.stdout.readline().split()
            assert reached == [str(count), str(deliveries)], (
                f"the clients report {reached}"
            )
            # The last acknowledgments count too.
            time.sleep(1)
            return usage(processes)

        _, empty = reach(WARM, 0)
        before, full = reach(clients, 0)
        figures: Figures = {"bytes per connection": (full - empty) // (clients - WARM)}
        delivered = 0
        for rate in RATES:
            began = time.monotonic()
            for number in range(rate * seconds):
                time.sleep(max(0, began + number / rate - time.monotonic()))
                assert signed("POST", target, MESSAGE).status == 200
            deliveries = rate * seconds * clients
            delivered += deliveries
            after, _ = reach(clients, delivered)
            figures[f"µs per delivery at {rate}/s"] = round(
                (after - before) * 1e6 / deliveries, 1
            )
            before = after
        return figures


def fault(kind: str, clients: int, seconds: int) -> Figures:
    with cluster() as started, balancer(started) as url:
        crowd = Crowd(started[0])
        with crowd.talking(url(crowd.api), clients, pause=seconds * 1000):
            if kind == "kill":
                leader_of(started).kill()
            for node in started if kind == "restarts" else []:
                node.process.terminate()
                node.process.wait(120)
                node.start().wait_ready()
                crowd.wait_for_progress()
        return crowd.report


def main() -> None:
    jobs = dict.fromkeys(["ordinary", "resumable", "moved", "socket.io"], cost)
    jobs |= dict.fromkeys(["restarts", "kill"], fault)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", nargs="+", choices=jobs, default=list(jobs))
    parser.add_argument("--clients", type=int, default=5000)
    parser.add_argument(
        "--seconds",
        type=int,
        default=10,
        help="the duration of a rate, and the pause of a client",
    )
    options = parser.parse_args()
    if options.clients <= WARM or options.seconds < 1:
        parser.error(f"expected more than {WARM} clients and at least one second")
    for job in options.jobs:
        figures = jobs[job](job, options.clients, options.seconds)
        print(json.dumps({"job": job} | figures, ensure_ascii=False), flush=True)


if __name__ == "__main__":
    main()
