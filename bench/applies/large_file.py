"""Times `turnpike apply` on three nodes: small and large files, and a cluster with many services."""

import argparse
import json
import os
import pathlib
import statistics
import tempfile
import time
from collections.abc import Callable

from api_files import ApiFile, Calling
from conftest import Node, free_port, nodes
from targets import Target

Figures = dict[str, float]


def cpu_seconds(cluster: list[Node]) -> float:
    """The CPU time of the nodes, and of the commands that have ended."""
    threads = [
        it
        for node in cluster
        for it in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")
    ]
    times = os.times()
    of_nodes = sum(int(it.read_text().split()[0]) for it in threads) / 1e9
    return of_nodes + times.children_user + times.children_system


def median(
    cluster: list[Node], rounds: int, prepare: Callable[[int], ApiFile]
) -> Figures:
    """The median times of applying the files that `prepare` writes."""
    seconds, cpu = [], []
    for number in range(rounds):
        file = prepare(number)
        began, used = time.monotonic(), cpu_seconds(cluster)
        file.apply()
        seconds.append(time.monotonic() - began)
        cpu.append(cpu_seconds(cluster) - used)
    return {
        "seconds": round(statistics.median(seconds), 3),
        "cpuSeconds": round(statistics.median(cpu), 3),
    }


def new_file(cluster: list[Node], directory: pathlib.Path, urls: list[str]) -> ApiFile:
    file = ApiFile(cluster[1], directory, backend=urls[:2], allow="127.0.0.0/8")
    return file.write(plans={"free": {"quota": "10000000/day"}})


def changes(
    cluster: list[Node], file: ApiFile, urls: list[str], rounds: int
) -> Figures:
    """Each round changes the pool, and a header of every route."""

    def change(number: int) -> ApiFile:
        pool = [urls[(number + 1) % 3], urls[(number + 2) % 3]]
        return file.write(backend=pool, headers={"request": {"x-round": number}})

    key = file.apply().key("free")
    figures = median(cluster, rounds, change)
    calls = [
        lambda node=node: file.call("/r0/a", node, headers=key) for node in cluster
    ]
    with Calling(*calls) as callers:
        median(cluster, 3, change)
    failed = sum(seen.total() - seen[200] for seen in callers.seen)
    return figures | {"failedRequests": failed}


def measure(
    cluster: list[Node], directory: pathlib.Path, services: int, rounds: int
) -> dict[str, Figures]:
    urls = [f"http://{Target('127.0.0.1', free_port()).address}" for _ in range(3)]
    result = {}
    for count in (2, 200, 2000):
        own = [{"auth": "none"}, {"rate": "100000/second"}]
        routes = {f"GET /r{it}/{{id}}": dict(own[it % 2]) for it in range(count)}
        file = new_file(cluster, directory, urls).write(routes=routes)
        result[f"{count} routes"] = changes(cluster, file, urls, rounds)
        file.run("delete", "--yes")
    for _ in range(services - rounds):
        new_file(cluster, directory, urls).apply()
    last = median(cluster, rounds, lambda _: new_file(cluster, directory, urls))
    return result | {f"the last of {services} services": last}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--services", type=int, default=2000)
    parser.add_argument("--rounds", type=int, default=9)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name, nodes(pathlib.Path(name), 3) as cluster:
        result = measure(cluster, pathlib.Path(name), options.services, options.rounds)
    print(json.dumps(result, indent=2))


if __name__ == "__main__":
    main()
