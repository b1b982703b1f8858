"""1,200 keys in six plans call a mock, each request on a random node. No key is near a limit."""

import argparse
import collections
import concurrent.futures
import contextlib
import functools
import json
import random
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from conftest import Node, nodes
from customers import (
    PREFER_SERVING,
    THROTTLE,
    Customers,
    commits,
    month,
    start_together,
    waits,
)
from links import distant_nodes
from plans import ask, day, keyed_api
from shrinking import learners
from workload import leader_of

# Each plan's number of keys, its percentage of the requests, and its settings.
PLANS: dict[str, tuple[int, int, dict[str, Any]]] = {
    "trial": (300, 10, {"quota": day(100)}),
    "starter": (200, 15, {"quota": month(10_000), "throttle": THROTTLE}),
    "business": (560, 55, {"quota": month(1_000_000)}),
    "enterprise": (20, 10, {"quota": month(10_000_000)}),
    "rateOnly": (60, 5, {"throttle": THROTTLE}),
    "preferServing": (60, 5, {"quota": month(10_000), "tags": PREFER_SERVING}),
}
# An occasional caller sends at most this number of requests in a run.
OCCASIONAL = 3
# Without a majority, a key must be served until it has used this part of its quota on the node.
PROTECTED = 0.005
MAX_IN_FLIGHT = 1000

Figures = dict[str, object]


class Outcome(NamedTuple):
    plan: str
    key: str
    node: int
    # Zero if no response arrived.
    status: int
    seconds: float


class Market:
    """The plans and their callers."""

    def __init__(self, node: Node, options: argparse.Namespace) -> None:
        self.api, _ = keyed_api(node)
        self.chance, self.scale = random.Random(options.seed), options.scale
        self.plans: dict[str, Customers] = {}
        self.weights: dict[tuple[str, str], float] = {}
        for name, (count, share, settings) in PLANS.items():
            plan = self.plans[name] = Customers(node, self.api, count, **settings)
            parts = [
                1 / (rank + 1) if name == "business" else 1 for rank in range(count)
            ]
            for key, part in zip(plan.keys, parts, strict=True):
                self.weights[name, key] = share * part / sum(parts)

    def call(self, node: Node, plan: str = "", key: str = "") -> Outcome:
        began, status = time.monotonic(), 0
        with contextlib.suppress(OSError):
            url = node.url(self.api, "prod", "/open")
            status = (self.plans[plan].ask(node, key) if key else ask(url)).status
        return Outcome(plan, key, node.number, status, time.monotonic() - began)

    def send(
        self, cluster: list[Node], count: int, rate: int, keyed: bool = True
    ) -> list[Outcome]:
        """Sends requests on schedule, even if earlier ones are waiting."""
        count = max(1, round(count * self.scale))
        print(f"  {count} requests in {count / rate:.0f} s", file=sys.stderr)
        callers = self.chance.choices(
            list(self.weights), list(self.weights.values()), k=count
        )
        began, sent = time.monotonic(), []
        with concurrent.futures.ThreadPoolExecutor(MAX_IN_FLIGHT) as pool:
            for number, caller in enumerate(callers):
                time.sleep(max(0, began + number / rate - time.monotonic()))
                node = self.chance.choice(cluster)
                sent.append(pool.submit(self.call, node, *(caller if keyed else ())))
        return [request.result() for request in sent]

    def bill(self) -> Figures:
        served: collections.Counter[str] = sum(
            (plan.served for plan in self.plans.values()), collections.Counter()
        )
        billed: collections.Counter[str] = sum(
            (plan.billed() for plan in self.plans.values()), collections.Counter()
        )
        return {
            "served": served.total(),
            "billed": billed.total(),
            "keysOverbilled": len(billed - served),
            "keysUnderbilled": len(served - billed),
        }


def summary(outcomes: Iterable[Outcome]) -> Figures:
    ordered = sorted(outcomes, key=lambda it: it.seconds)
    return {"statuses": collections.Counter(it.status for it in ordered)} | {
        f"p{rank}Milliseconds": round(
            ordered[len(ordered) * rank // 100].seconds * 1000, 1
        )
        for rank in (50, 99)
        if ordered
    }


def by_plan(outcomes: list[Outcome]) -> Figures:
    plans = {name: summary(it for it in outcomes if it.plan == name) for name in PLANS}
    return {"all": summary(outcomes), **plans}


@contextlib.contextmanager
def members(directory: str, count: int = 3) -> Iterator[list[Node]]:
    """Three voters, of which the first leads, and learners. Each node has one worker."""
    with (
        nodes(directory, 3, lambda _: {"workers": 1}) as voters,
        learners(directory, voters[0], count - 3, workers=1) as added,
    ):
        leader = leader_of(voters)
        yield sorted(voters + added, key=lambda node: node is not leader)


def kill(count: int, directory: str, options: argparse.Namespace) -> Figures:
    with members(directory) as cluster:
        market = Market(cluster[0], options)
        market.send(cluster, 3000, 150)
        for node in cluster[:count]:
            node.kill()
        start_together(cluster[:count])
        leader_of(cluster)
        return market.bill()


def steady(
    count: int, rate: int, directory: str, options: argparse.Namespace
) -> Figures:
    with members(directory, count) as cluster:
        market = Market(cluster[0], options)
        before = commits(cluster[:1])
        outcomes = market.send(cluster, 20 * rate, rate)
        return {
            "commitsPer1000": round(
                (commits(cluster[:1]) - before) * 1000 / len(outcomes), 1
            ),
            "waitsPercent": round(waits(cluster) * 100 / len(outcomes), 2),
            "waits": {
                name: waits(cluster, it.plan) for name, it in market.plans.items()
            },
            **summary(outcomes),
            **market.bill(),
        }


def distant(directory: str, options: argparse.Namespace) -> Figures:
    with distant_nodes(directory, 80, 1000, workers=1) as cluster:
        market = Market(cluster[0], options)
        outcomes = market.send(cluster, 3000, 150)
        sent = collections.Counter(it.key for it in outcomes)
        return {
            "occasional": summary(it for it in outcomes if sent[it.key] <= OCCASIONAL),
            "withoutKey": summary(market.send(cluster, 750, 150, keyed=False)),
            **by_plan(outcomes),
        }


def outage(directory: str, options: argparse.Namespace) -> Figures:
    with members(directory) as cluster:
        market = Market(cluster[0], options)
        last_second = market.send(cluster, 3000, 150)[-150:]
        for node in cluster[:2]:
            node.kill()
        outcomes = market.send(cluster[2:], 6000, 50)
        used: collections.Counter[str] = collections.Counter()
        failed: collections.Counter[str] = collections.Counter()
        unrenewed = {it.key for it in last_second if it.node == cluster[2].number}
        for plan, key, _, status, _ in outcomes:
            quota = PLANS[plan][2].get("quota")
            if status == 200:
                used[key] += 1
            elif not quota or used[key] < quota["limit"] * PROTECTED:
                failed[f"{plan}, just used" if key in unrenewed else plan] += 1
        start_together(cluster[:2])
        leader_of(cluster)
        return {"failedBelowHalfPercent": failed, **by_plan(outcomes), **market.bill()}


def lowered(directory: str, options: argparse.Namespace) -> Figures:
    with members(directory) as cluster:
        market = Market(cluster[0], options)
        plan = Customers(
            cluster[0], market.api, round(20_000 * options.scale), quota=month(10**6)
        )
        market.plans, market.weights = (
            {"large": plan},
            {("large", key): 1 for key in plan.keys},
        )
        for node in cluster:
            print(
                f"  first requests on node {node.number}: {plan.call(node)}",
                file=sys.stderr,
            )
        plan.set_quota(30)
        return summary(market.send(cluster, 1200, 100)) | market.bill()


ROWS: dict[str, Callable[[str, argparse.Namespace], Figures]] = {
    "kill-one": functools.partial(kill, 1),
    "kill-all": functools.partial(kill, 3),
    "3-nodes": functools.partial(steady, 3, 150),
    "25-nodes": functools.partial(steady, 25, 60),
    "distant": distant,
    "outage": outage,
    "lowered": lowered,
}


def main() -> None:
    parser = argparse.ArgumentParser("bench/billing/run [BINARY]", description=__doc__)
    parser.add_argument(
        "--rows", nargs="+", choices=ROWS, default=list(ROWS), help="default: all"
    )
    parser.add_argument(
        "--scale", type=float, default=1, help="a factor for each load's duration"
    )
    parser.add_argument(
        "--seed", type=int, default=1, help="selects the callers and their nodes"
    )
    options = parser.parse_args()
    for number, row in enumerate(options.rows, 1):
        print(f"{number} of {len(options.rows)}: {row}", file=sys.stderr)
        with tempfile.TemporaryDirectory() as directory:
            print(json.dumps({"row": row} | ROWS[row](directory, options)), flush=True)


if __name__ == "__main__":
    main()
