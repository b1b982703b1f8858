"""Compares default settings: what does each fault, or each harmless signal, cost?"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import pathlib
import tempfile
import time
from collections.abc import Callable

from calls import send
from conftest import eventually
from dns_server import DnsServer
from gateways import Declared, DefaultHaProxy, Named, Nginx
from pools import node_with, started_targets
from targets import Exchange, Target, dropping, failing, hanging, ok

COLUMNS = ["Turnpike, target group", "Turnpike, host name", "HAProxy", "nginx"]
#: The requests that are sent before a case to open connections, and after it to find the targets.
PROBES = 24


def application(exchange: Exchange) -> None:
    """Serves /ROUTE/GATEWAY/NUMBER."""
    route = exchange.path.split("/")[1]
    time.sleep({"slow": 7, "report": 3, "abort": 2}.get(route, 0))
    {"bug": failing, "abort": dropping, "crash": dropping}.get(route, ok)(exchange)


def fail(target: Target) -> None:
    target.behaviour = failing


def freeze(target: Target) -> None:
    target.behaviour, target.health = hanging, 503


@dataclasses.dataclass
class Case:
    name: str
    routes: list[str]
    per_second: float
    #: Happens to the first target before the requests.
    fault: Callable[[Target], None] = lambda _: None
    #: Seconds after which a caller hangs up.
    patience: float = 60


CASES = [
    Case("24 requests take 7 s each", ["slow"] * 24, 1),
    Case("20 requests to a route that always returns 500", ["bug"] * 20, 50),
    Case("40 such requests among 80 others", ["a"] * 40 + ["bug"] * 40 + ["a"] * 40, 50),
    Case("4 callers hang up after 1.5 s of 3 s", ["report"] * 4, 50, patience=1.5),
    Case("4 requests lose their connection after 2 s", ["abort"] * 4, 50),
    Case("4 requests lose their connection at once", ["crash"] * 4, 50),
    Case("400 requests; one target has exited", ["a"] * 400, 50, Target.stop),
    Case("400 requests; one target drops all packets", ["a"] * 400, 50, Target.black_hole),
    Case("400 requests; one target hangs and fails its checks", ["a"] * 400, 50, freeze),
    Case("400 requests; one target returns 500 but passes its checks", ["a"] * 400, 50, fail),
]


def targets_in_use(url: str) -> int:
    return len({send(url, "GET", patience=0.5).host for _ in range(PROBES)} - {None})


def row(case: Case, peers: pathlib.Path) -> list[str]:
    """Runs a case through all gateways at the same time, on the same targets."""

    def cell(column: int, url: str) -> str:
        with concurrent.futures.ThreadPoolExecutor(len(case.routes)) as threads:
            sent = []
            for number, route in enumerate(case.routes):
                target = f"{url.removesuffix('/a')}/{route}/{column}/{number}"
                sent.append(threads.submit(send, target, "GET", case.patience))
                time.sleep(1 / case.per_second)
        failed = sum(not it.result().host for it in sent)
        paths = (it.path for target in targets for it in list(target.requests))
        runs = collections.Counter(path for path in paths if f"/{column}/" in path)
        # A gateway needs a moment to notice that a caller has left.
        time.sleep(0.5)
        return f"{failed}; {runs.total() - len(runs)}; {targets_in_use(url)}"

    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        targets = stack.enter_context(started_targets())(*[application] * 4)
        dns = stack.enter_context(DnsServer())
        node = stack.enter_context(node_with(directory, dns_server=dns.address))
        urls = [Declared(node, targets).url, Named(node, dns, targets).url]
        for peer in DefaultHaProxy(directory, targets), Nginx(directory, targets):
            urls.append(stack.enter_context(peer.running(peers)).url)
        for url in urls:
            eventually(lambda: targets_in_use(url) == len(targets), what=url, pause=0.2)
        case.fault(targets[0])
        with concurrent.futures.ThreadPoolExecutor(len(urls)) as threads:
            return [case.name, *threads.map(cell, range(len(urls)), urls)]
