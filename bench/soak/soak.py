"""Checks that memory, open files and latency stay flat under mixed load with restarts.

Exits with 0 if they do, 1 if they do not or a workload failed, and 3 if the run cannot be judged.
"""

import argparse
import contextlib
import json
import pathlib
import signal
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import chores
import http_load
import socket_load
from flatness import Check, History, judge, levels
from metered import Metered
from pacing import Step, Workload, stop
from rig import Rig
from sampling import watch
from shop import Shop

#: The shares of --rate. Requests with API keys get the rest.
SHARES = {
    http_load.jwt: 0.12,
    http_load.web_acl: 0.12,
    http_load.sticky_pool: 0.06,
    http_load.streaming: 0.04,
    http_load.function_url: 0.04,
    http_load.portal: 0.04,
    socket_load.tls_http2: 0.10,
    socket_load.grpc_calls: 0.04,
    socket_load.tunnels: 0.04,
}
#: The shares of --rate that the shop's streams and pages have, beside those.
SHOP_SHARE = 0.04
#: The seconds between the steps of workloads whose latency is not judged.
PERIODS = {
    socket_load.broadcasts: 0.5,
    http_load.identity_pool: 1,
    chores.event_source: 2,
    chores.deployments: 10,
    chores.scrapes: 15,
    chores.cluster_status: 30,
    chores.problems: 30,
    chores.backup: 120,
    chores.upgrade_check: 120,
}
#: The seconds that a request can take without delaying another. An idle key waits for a lease.
SLACK, LEASE_SLACK = 0.1, 0.5
EXIT_STATUS = {"flat": 0, "not flat": 1, "failed": 1}


def fill_caches(rig: Rig, count: int) -> None:
    """Fills the caches without a setting: each worker's 4,096 signers, and 16,384 commits."""
    for make in http_load.identity_pool, chores.changes:
        print(f"filling caches with {count} steps of {make.__name__}", file=sys.stderr)
        step = make(rig)
        # Changes of one key would conflict.
        with ThreadPoolExecutor(1 if make is chores.changes else 4) as pool:
            list(pool.map(step, range(count)))


def plan(
    rig: Rig, metered: Metered, shop: Shop, rate: float
) -> tuple[list[Workload], list[Workload]]:
    """Returns the timed workloads, starting with the API keys, and the periodic workloads."""
    rest = 1 - sum(SHARES.values()) - 2 * SHOP_SHARE
    timed = [
        Workload("api_keys", metered.call, rate * rest, LEASE_SLACK),
        Workload("direct", http_load.direct(rig), rate / 10, SLACK),
        Workload("token_streams", shop.chat, rate * SHOP_SHARE, SLACK),
        Workload("cached_pages", shop.browse, rate * SHOP_SHARE, SLACK),
        *(
            Workload(make.__name__, make(rig), rate * share, SLACK)
            for make, share in SHARES.items()
        ),
    ]
    periodic = [
        Workload("rollouts", metered.roll_out, 1 / 60),
        Workload("access_log", metered.read_log, 1 / 60),
        Workload("applies", shop.apply, 1 / 30),
        Workload("rotations", shop.rotate, 1 / 10),
        *(Workload(make.__name__, make(rig), 1 / period) for make, period in PERIODS.items()),
    ]
    return timed, periodic


def run(rig: Rig, options: argparse.Namespace) -> tuple[list[Workload], History]:
    metered, shop = Metered(rig, options.keys), Shop(rig)
    timed, periodic = plan(rig, metered, shop, options.rate)
    fill_caches(rig, 2 * options.keys)
    health = Workload("health_checks", rig.check_health, 4)
    began = time.monotonic()
    end = began + options.minutes * 60
    for workload in [health, *timed, *periodic]:
        workload.start(began)
    restarts = []
    if began + options.restart_every + 1 < end:
        restart: Step = lambda turn: metered.warm_up(rig.restart(turn))
        restarts.append(Workload("restarts", restart, 1 / options.restart_every))
        restarts[0].start(began + options.restart_every, end)
    try:
        history = watch(rig, timed, began, end)
    finally:
        # After an interrupt, a restart in progress would leave a node behind.
        stop(restarts)
    # The traffic stops last, because a rollout in progress needs requests.
    stop(periodic)
    stop([health, *timed])
    final = [
        Workload("usage_total", lambda _: metered.check_usage(timed[0].successes)),
        Workload("tokens_total", shop.check_usage),
        Workload("nodes_running", rig.check_running),
    ]
    for workload in final:
        workload.attempt(0, end)
    return [*timed, *periodic, health, *restarts, *final], history


def print_tables(workloads: list[Workload], checks: list[Check]) -> None:
    print(f"{'workload':16}{'successes':>10}{'failures':>10}")
    for it in workloads:
        print(f"{it.name:16}{it.successes:10}{it.failures:10}", *it.errors[:1])
    if checks:
        print("\n{:16}{:16}{:12}{:>10}{:>10}{:>10}".format(*Check._fields))
    for check in checks:
        mark = "  grew" if check.after > check.limit else ""
        print("{:16}{:16}{:12}{:10.2f}{:10.2f}{:10.2f}".format(*check) + mark)


def report(workloads: list[Workload], history: History, output: str) -> int:
    flatness, checks = judge(history)
    has_failed = any(it.failures or not it.successes for it in workloads)
    verdict = "failed" if has_failed else flatness
    if output == "json":
        counts = {
            it.name: {"successes": it.successes, "failures": it.failures, "errors": it.errors}
            for it in workloads
        }
        details = {
            "workloads": counts,
            "checks": [it._asdict() for it in checks],
            "levels": levels(history),
            "samples": history,
        }
        print(json.dumps({"verdict": verdict, "flatness": flatness, **details}))
    else:
        print_tables(workloads, checks)
        for subject, medians in levels(history).items():
            print(f"\n{subject}, RssAnon MiB by five minutes:", *medians)
        print(f"\nflatness: {flatness}\nverdict: {verdict}")
    return EXIT_STATUS.get(verdict, 3)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("bench/soak/run", description=__doc__)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--restart-every", type=float, default=600, metavar="SECONDS")
    parser.add_argument("--rate", type=float, default=300, help="requests per second, in total")
    parser.add_argument("--keys", type=int, default=10_000)
    parser.add_argument("--output", choices=["table", "json"], default="table")
    parser.add_argument("--keep", type=pathlib.Path, help="a new directory for the data and logs")
    options = parser.parse_args()
    if min(options.minutes, options.restart_every, options.rate, options.keys) <= 0:
        parser.error("expected numbers above 0")
    if options.keep and options.keep.exists():
        parser.error(f"{options.keep} exists; expected a new directory")
    return options


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    with contextlib.ExitStack() as stack:
        directory = options.keep or pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        directory.mkdir(parents=True, exist_ok=True)
        return report(*run(Rig(stack, directory.resolve()), options), options.output)


if __name__ == "__main__":
    sys.exit(main())
