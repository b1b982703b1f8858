"""Times `turnpike apply` on three nodes: folders, small and large files, and a cluster with many services."""

import argparse
import collections
import json
import os
import pathlib
import statistics
import tempfile
import time
from collections.abc import Callable

from api_files import ApiFile, Calling, Folder
from conftest import Node, free_port, nodes
from shared_host import node_seconds, ratios
from targets import Target

Figures = dict[str, float]


def cpu_seconds(cluster: list[Node]) -> float:
    """The CPU time of the nodes, and of the commands that have ended."""
    times, of_nodes = os.times(), sum(map(node_seconds, cluster))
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


def folders(
    cluster: list[Node], directory: pathlib.Path, rounds: int
) -> dict[str, Figures]:
    """Folders of 200 services on one host, each with a pool, routes, a test and a shared plan."""
    urls = [f"http://{Target('127.0.0.1', free_port()).address}" for _ in range(2)]
    routes = {
        "/v1/{rest+}": {"rewrite": "/api/{rest}"},
        "GET /health": {"respond": "ok", "auth": "none"},
        "/admin": {"allow": "192.0.2.0/24"},
    }
    test = {"request": "GET /admin", "auth": "key", "expect": 403}
    folder, seconds = Folder(cluster[1], directory), collections.defaultdict(list)

    def write(count: int, version: int) -> None:
        headers = {"request": {"x-version": version}}
        for number in range(count):
            settings = {"backend": urls, "routes": routes, "headers": headers}
            folder.write(
                f"s{number}", f"/s{number}", plans=["gold"], tests=test, **settings
            )

    def apply(label: str) -> None:
        began = time.monotonic()
        folder.apply("--owner", "bench", "--prune")
        seconds[label].append(time.monotonic() - began)

    folder.write_file("plans", {"plans": {"gold": {"quota": "100000/month"}}})
    folder.write("stays", "", routes={"/": {"respond": "ok"}}).apply()
    for _ in range(rounds):
        write(200, 0)
        apply("200 new services")
        apply("200 unchanged services")
        write(1, 1)
        apply("1 of 200 services changed")
        write(200, 2)
        apply("200 changed services")
        for number in range(200):
            (folder.path / f"s{number}.yaml").unlink()
        apply("200 pruned services")
    return {
        label: {"seconds": round(statistics.median(all), 3)}
        for label, all in seconds.items()
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--services", type=int, default=2000)
    parser.add_argument("--rounds", type=int, default=9)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name, nodes(pathlib.Path(name), 3) as cluster:
        result = folders(cluster, pathlib.Path(name), options.rounds)
        result |= measure(cluster, pathlib.Path(name), options.services, options.rounds)
    with tempfile.TemporaryDirectory() as name, nodes(pathlib.Path(name), 1) as (node,):
        result["CPU time of a request"] = ratios(node, pathlib.Path(name))
    print(json.dumps(result, indent=2))


if __name__ == "__main__":
    main()
