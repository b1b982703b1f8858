"""Compares `turnpike apply` of many routes with `turnpike import` of the same document."""

import argparse
import json
import pathlib
import statistics
import tempfile
import time
from collections.abc import Callable

from api_files import ApiFile, Calling
from conftest import Node, free_port, nodes
from targets import Target


def timed(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def measure(
    cluster: list[Node], directory: pathlib.Path, routes: int, rounds: int
) -> dict[str, object]:
    urls = [f"http://{Target('127.0.0.1', free_port()).address}" for _ in range(3)]
    file = ApiFile(cluster[1], directory, backend=urls[:2], openapi="openapi.json")
    file.write(plans={"free": {"quota": "10000000/day"}}, allow="127.0.0.0/8")
    document = file.path.parent / "openapi.json"
    paths: dict[str, object] = {f"/r{it}/{{id}}": {"get": {}} for it in range(routes)}
    document.write_text(json.dumps({"openapi": "3.0.3", "paths": paths}))
    seconds: dict[str, list[float]] = {"create": [timed(file.apply)]}
    key = file.key("free")

    def import_it(url: str) -> None:
        words = ["--name=imported", "--type=http", "--stage=live", "--quota=10/day"]
        done = cluster[1].command("import", document, "--backend", url, *words, "--yes")
        assert done.returncode == 0, done.stderr

    calls = [
        lambda node=node: file.call("/r0/a", node, headers=key) for node in cluster
    ]
    with Calling(*calls) as callers:
        for number in range(1, rounds + 1):
            pool = [urls[number % 3], urls[(number + 1) % 3]]
            file.write(backend=pool, headers={"request": {"x-round": number}})
            for name, action in [
                ("change", file.apply),
                ("unchanged", file.apply),
                ("import", lambda url=pool[0]: import_it(url)),
            ]:
                seconds.setdefault(name, []).append(timed(action))
    medians = {name: round(statistics.median(it), 2) for name, it in seconds.items()}
    return {
        "medianSeconds": medians,
        "slowestChangeSeconds": round(max(seconds["change"]), 2),
        "changeDividedByImport": round(medians["change"] / medians["import"], 1),
        "requests": sum(seen.total() for seen in callers.seen),
        "failedRequests": sum(seen.total() - seen[200] for seen in callers.seen),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--routes", type=int, default=200)
    parser.add_argument("--rounds", type=int, default=9)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name, nodes(pathlib.Path(name), 3) as cluster:
        result = measure(cluster, pathlib.Path(name), options.routes, options.rounds)
    print(json.dumps(result, indent=2))


if __name__ == "__main__":
    main()
