"""Each fault is named by `turnpike status`, the overview, a panel and an alert, until its repair.

With `-s`, the scenarios print how long that takes.
"""

import contextlib
import json
import time

import pytest

import outages
from conftest import eventually, free_port, nodes
from consoles import Visitor, words
from monitoring import DASHBOARDS, Prometheus, chosen, needs_prometheus, panels
from outages import Callers, World

# The faults of one list happen together.
WAVES = {
    "APIs and settings": [
        outages.dead_backend,
        outages.backend_with_errors,
        outages.hanging_backend,
        outages.bad_deployment,
        outages.dead_websocket_backend,
        outages.dead_target,
        outages.held_rollout,
        outages.expiring_file,
        outages.expiring_domain_name,
        outages.expiring_client_certificate,
        outages.misspelled_tag,
    ],
    # Its alert takes two minutes, for which the callers of other faults would have to go on.
    "impatient callers": [outages.callers_who_give_up],
    "budgets": [outages.full_catalog, outages.full_memory, outages.few_files],
    "overload": [outages.overload],
    "disk": [outages.full_disk],
    "node": [outages.dead_node],
    "majority": [outages.lost_majority],
}
EXIT_STATUS = {None: 0, "warning": 3, "critical": 4}


@pytest.fixture
def cluster(tmp_path_factory):
    certificates = tmp_path_factory.mktemp("certificates")
    outages.write_certificate(certificates)
    tls = lambda: {
        "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}",
        "TURNPIKE_TLS_CERTIFICATES": str(certificates),
    }
    with nodes(tmp_path_factory.mktemp("nodes"), 3, lambda _: {"environment": tls()}) as started:
        yield started, certificates


def problems(node):
    done = node.command("status", "--allow-incomplete", "--output", "json")
    found = json.loads(done.stdout)["problems"]
    assert done.returncode == EXIT_STATUS[found[0]["severity"] if found else None]
    return found


def find(expected, found):
    is_it = lambda it: it["kind"] == expected.kind and expected.words[0] in it["summary"]
    return next(filter(is_it, found), None)


def is_named(expected, found):
    problem = find(expected, found)
    return (
        problem
        and problem["severity"] == expected.severity
        and all(word in problem["summary"] for word in expected.words)
    )


def wait_for_each(node, began, holds, what):
    """Waits until `holds(expected, problems)` for each fault in `began`."""
    waiting, found = dict(began), []

    def is_done():
        found[:] = problems(node)
        for name, (expected, start) in list(waiting.items()):
            if holds(expected, found):
                print(f"{name}: {what} after {time.monotonic() - start:.1f} s")
                del waiting[name]
        return not waiting

    try:
        eventually(is_done, within=90, pause=0.5)
    except AssertionError as error:
        error.add_note(f"not {what}: {list(waiting)}; listed: {json.dumps(found, indent=1)}")
        raise


def is_shown(prometheus, expected):
    dashboard, title, label = expected.panel
    (file,) = [it for it in DASHBOARDS if it.stem == dashboard]
    queries = [query for name, query in panels(file).items() if name.startswith(f"{title}:")]
    asked = [chosen(query, __rate_interval="30s", __range="5m") for query in queries]
    found = [series for query in asked for series in prometheus.ask(query)]
    return any(label in it["metric"].values() and float(it["value"][1]) > 0 for it in found)


@needs_prometheus
@pytest.mark.parametrize("wave", WAVES)
def test_faults_are_named_until_they_are_repaired(cluster, wave, tmp_path):
    started, certificates = cluster
    with contextlib.ExitStack() as cleanup, Callers() as callers:
        world = World(started, tmp_path, certificates, callers, cleanup)
        faults = {fault.__name__: fault(world) for fault in WAVES[wave]}
        for fault in faults.values():
            next(fault)
        node, console = world.node, Visitor(world.node).as_root()
        overview = lambda: words(console.page("/?problems=all"))
        eventually(lambda: not problems(node), what="a healthy cluster")
        assert "No current problems" in overview()
        prometheus = cleanup.enter_context(Prometheus(tmp_path, started).running())

        # Some alerts compare the traffic with its past.
        eventually(lambda: len(prometheus.ask("count_over_time(up[1m]) >= 3")) == len(started))

        before, began = time.time(), {}
        for name, fault in faults.items():
            start = time.monotonic()
            began[name] = next(fault), start
        wait_for_each(node, began, is_named, "named")
        found, page, printed = problems(node), overview(), node.command("status").stdout
        for name, (expected, _) in began.items():
            problem = find(expected, found)
            assert problem["next"] and problem["since"] <= time.time(), problem
            # A certificate file is due since a time that it states itself.
            assert problem["since"] >= before - 6 or expected.kind == "certificate-file", problem
            assert expected.change is None or expected.change in problem["change"]["what"], problem
            for word in expected.words:
                assert word in page and word in printed, (name, word)
            eventually(lambda it=expected: is_shown(prometheus, it), what=f"the panel of {name}")
            alert = f'ALERTS{{alertname="{expected.alert}"}}'
            eventually(lambda it=alert: prometheus.ask(it), within=180, what=f"the alert of {name}")

        for name, fault in faults.items():
            began[name] = began[name][0], time.monotonic()
            next(fault, None)
        wait_for_each(node, began, lambda *it: not find(*it), "dropped")
        eventually(lambda: "No current problems" in overview(), what="a clean overview")
