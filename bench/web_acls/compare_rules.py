"""Compares the managed rule groups with ModSecurity and the Core Rule Set on the same requests."""

import argparse
import contextlib
import http.client
import json
import sys
from collections import Counter
from pathlib import Path

from rule_servers import Server, nginx, peer, turnpike
from traffic import ORDINARY, Request, Traffic, neutral

PRODUCTS = {"turnpike": turnpike, "peer": peer}
ROUND = 500
# The peer inspects few values in path segments, so one row leaves them out.
OUTSIDE_PATHS = "attacks, not paths"
# Repetitions that keep the tokenizers busy. The last one is quadratic in libinjection.
EXPENSIVE = ("*/a=", "<a=", "a--", "a=&", "mod.")
# The keys are the product and whether its rules are enabled.
Servers = dict[tuple[str, bool], Server]


def send(server: Server, requests: list[Request]) -> list[int]:
    statuses = []
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, 30)) as client:
        for it in requests:
            client.request(
                it.method, it.target, it.body.encode() or None, {"Host": server.host, **it.headers}
            )
            response = client.getresponse()
            response.read()
            statuses.append(response.status)
    return statuses


def cpu_times(server: Server) -> Counter[str]:
    """Returns nanoseconds by thread, because a thread that exits would reduce a total."""
    times: Counter[str] = Counter()
    for task in Path(f"/proc/{server.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            times[task.name] = int((task / "schedstat").read_text().split()[0])
    return times


def cost(servers: Servers, requests: list[Request]) -> dict[str, float]:
    """Measures CPU time per request. The order of the servers reverses in each round."""
    spent, order = dict.fromkeys(servers, 0.0), list(servers)
    for server in servers.values():
        send(server, requests[:100])
    for start in range(0, len(requests), ROUND):
        for key in order:
            before = cpu_times(servers[key])
            statuses = {*send(servers[key], requests[start : start + ROUND])}
            spent[key] += (cpu_times(servers[key]) - before).total() / 1000 / len(requests)
            assert statuses == {200}, f"{key} responded with {statuses}; expected only 200"
        order.reverse()
    added = {name: spent[name, True] - spent[name, False] for name in PRODUCTS}
    result: dict[str, float] = {"requests": len(requests)}
    for name in PRODUCTS:
        result[f"{name}MicrosWithoutRules"] = round(spent[name, False], 1)
        result[f"{name}MicrosWithRules"] = round(spent[name, True], 1)
    return result | {"addedRatio": round(added["turnpike"] / added["peer"], 4)}


def growth(server: Server) -> dict[str, float]:
    """Measures the CPU time for each byte of the most expensive body, at several sizes."""

    def nanos_per_byte(unit: str, size: int) -> float:
        request, before = neutral(ORDINARY), cpu_times(server)
        body = unit * (size // len(unit)) + "=#'\"%41\n--"
        request.post("application/x-www-form-urlencoded", body)
        send(server, [request] * 20)
        return (cpu_times(server) - before).total() // (20 * size)

    return {
        f"worstNanosPerByteAt{size}": max(nanos_per_byte(it, size) for it in EXPENSIVE)
        for size in (1000, 2000, 4000, 8000)
    }


def tally(
    traffic: Traffic, requests: list[Request], statuses: dict[str, list[int]]
) -> dict[str, Counter[str]]:
    """Counts by class. "Blocked" is status 403, and "other" is any status but 200 and 403."""
    rows = {kind: Counter(strings=len(it)) for kind, it in traffic.strings["attacks"].items()}
    for row, table in (("all attacks", "attacks"), (ORDINARY, ORDINARY)):
        rows[row] = Counter(strings=sum(map(len, traffic.strings[table].values())))
    rows[OUTSIDE_PATHS] = Counter()
    for index, request in enumerate(requests):
        totals = ["all attacks"] + [OUTSIDE_PATHS] * (request.carrier not in ("path", "location"))
        for row in [ORDINARY] if request.kind == ORDINARY else [request.kind, *totals]:
            rows[row]["requests"] += 1
            for name in PRODUCTS:
                rows[row][f"{name}Blocked"] += statuses[name][index] == 403
                rows[row][f"{name}Other"] += statuses[name][index] not in (200, 403)
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--part", choices=["tuning", "held-out"], default="held-out")
    parser.add_argument("--count", type=int, default=10_000, help="number of ordinary requests")
    parser.add_argument("--show", action="store_true", help="print Turnpike's mistakes to stderr")
    parser.add_argument("--no-cost", action="store_true", help="do not measure CPU time")
    parser.add_argument("--output", choices=["table", "json"], default="table")
    given = parser.parse_args()
    traffic = Traffic(given.part)
    requests = [*traffic.attacks(), *traffic.ordinary(given.count)]
    with contextlib.ExitStack() as stack:
        backend = stack.enter_context(nginx("return 200;"))
        servers = {
            (name, rules): stack.enter_context(start(backend, rules))
            for name, start in PRODUCTS.items()
            for rules in ([True] if given.no_cost else [False, True])
        }
        for key, server in servers.items():
            assert send(server, [neutral(ORDINARY)]) == [200], f"{key} rejects a neutral request"
        statuses = {name: send(servers[name, True], requests) for name in PRODUCTS}
        # A blocked request skips the backend, so the cost uses only requests that both allow.
        allowed = []
        for request, ours, theirs in zip(requests, *statuses.values(), strict=True):
            if request.kind == ORDINARY and ours == theirs == 200:
                allowed.append(request)
            if given.show and ours != (200 if request.kind == ORDINARY else 403):
                print(f"turnpike={ours} peer={theirs} {request}", file=sys.stderr)
        cpu = cost(servers, allowed) if allowed and not given.no_cost else {}
        cpu |= growth(servers["turnpike", True]) if cpu else {}
    rows = tally(traffic, requests, statuses)
    if given.output == "json":
        print(json.dumps({"part": given.part, "classes": rows, "cost": cpu}))
        return
    columns = list(rows["all attacks"])
    print(f"{given.part:18}", *columns, sep="  ")
    for kind, row in rows.items():
        print(f"{kind:18}", *(f"{row[it]:{len(it)}}" for it in columns), sep="  ")
    for name, value in cpu.items():
        print(f"cost: {name:28}{value:10}")


if __name__ == "__main__":
    main()
