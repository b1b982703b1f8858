"""Samples of tests/rollouts/matrix.txt on real nodes, and the evidence that a promotion needs."""

import concurrent.futures
import pathlib
import re

import pytest

from canaries import Callers, Stage
from conftest import eventually, fetch
from pools import metric, started_targets

MATRIX = pathlib.Path(__file__).parents[2] / "rollouts/matrix.txt"
STATES = {"P": {"promoted"}, "R": {"rolled-back"}, "S": {"paused"}, "K": {"running", "paused"}}
STATES["H"] = STATES["K"] | STATES["R"]
# Every fault, every kind of stage, and every state that takes less than half an hour.
SAMPLES = """
    first none cached       first none keyed        full none streaming     first 201 pooled
    first none websocket    first none idle         first none broken-base  first none outage
    mirror 500 outage       mirror none cached      mirror html plain       mirror hidden-500 plain
    first redirect plain    first empty websocket   first cut streaming     first some-500 cached
    first hidden-500 plain  first 404-to-401 plain  first slow cached       first rare-hang plain
    first lost cached       first needs-key plain   first 500 idle          first redirect broken-base
    last 404 keyed          last some-slow plain    paused 500 plain        paused 429 websocket
    paused none plain       pausing 401 pooled      full 500 plain          full html cached
    full rare-500 pooled    full empty streaming    only 500 keyed          only none plain
    first stall streaming
"""


def expected_for(state, fault, kind):
    for table in MATRIX.read_text().split("\n\n")[1:]:
        head, *rows = (line.split() for line in table.splitlines() if not line.startswith("#"))
        if head[0] == state:
            return next(row[head.index(kind)] for row in rows if row[0] == fault)
    raise KeyError(state)


@pytest.fixture
def start():
    with started_targets() as function:
        yield function


def last(standing):
    return standing["rollout"]["decisions"][-1]


def is_held(standing):
    return last(standing)["action"] == "held"


def has_waited(standing):
    """Whether the step has had twice its time and twice its requests."""
    now = standing["now"]
    return now["heldSeconds"] >= 4 and now["canary"]["requests"] >= 60


@pytest.mark.parametrize(("state", "fault", "kind"), re.findall(r"(\S+) (\S+) (\S+)", SAMPLES))
def test_a_cell_of_the_matrix_gets_its_decision(three, start, state, fault, kind):
    expected = expected_for(state, fault, kind)
    timeout = {"timeoutInMillis": 4000} if fault == "rare-hang" else {}
    stage = Stage(three, start, "mapped" if fault == "hidden-500" else kind, **timeout)
    stage.change_draft(fault)
    plan = {
        "mirror": {"mirror": "2s", "mirrorSample": 50},
        "last": {"steps": [40, 50]},
        "pausing": {"onFailure": "pause"},
        "full": {"steps": [50, 100]},
        "only": {"steps": [100]},
    }.get(state, {})
    if "slow" in fault:
        plan["maxSlowdown"] = "+50%"
    if fault in ("some-slow", "404-to-401"):
        # Faults in a part of the responses need the default number of requests.
        plan["minRequests"] = 200
    stage.start(**plan)
    if state in ("last", "full", "paused"):
        # The pause keeps the rollout from ending before its fault starts.
        stage.admin("/pause")
        with Callers(stage):
            stage.wait(lambda it: it["now"]["base"]["requests"] >= 100)
    stage.backend.faults["canary"] = "503" if kind == "outage" else fault
    stage.backend.faults["base"] = "503" if kind in ("outage", "broken-base") else "none"
    if state in ("last", "full"):
        stage.admin("/set", percentTraffic=plan["steps"][-1])
        stage.admin("/resume")
    is_decided = {"S": lambda it: last(it)["action"] == "paused", "K": has_waited, "H": has_waited}
    strangers = Callers(stage, ["list", "wp-login.php"], {}, per_node=int(kind == "keyed"))
    with Callers(stage, per_node=4 if fault.endswith(("slow", "hang", "stall")) else 1), strangers:
        standing = stage.wait(is_decided.get(expected, lambda _: False))
        stage.targets[0].released.set()
    assert standing["rollout"]["state"] in STATES[expected], last(standing)["reason"]
    if standing["rollout"]["state"] == "running":
        assert "waiting for" in standing["now"]["heldBy"]
    if standing["now"]:
        stage.admin("/rollback")


@pytest.mark.parametrize("route", ["list", "wp-login.php"])
def test_requests_that_the_gateway_rejects_are_no_evidence(one, start, route):
    stage = Stage([one], start, "keyed")
    stage.start(minRequests=10)
    with Callers(stage, [route], {}) as strangers:
        standing = stage.wait(lambda it: is_held(it) and strangers.seen[403] > 100)
    reason = "waiting for 10 successful responses from the canary's integrations: 0 so far"
    assert last(standing)["reason"] == standing["now"]["heldBy"] == reason
    canary, findings = standing["now"]["canary"], standing["now"]["comparison"]["findings"]
    assert findings and all(it["unmeasured"] for it in [canary, *findings])
    assert [canary[name] for name in ("p50", "p90", "p99")] == [0, 0, 0]


def test_a_failure_that_a_gateway_response_reports_as_200_is_a_failure(one, start):
    stage = Stage([one], start)
    stage.client.put_gateway_response(
        restApiId=stage.api, responseType="DEFAULT_5XX", statusCode="200"
    )
    stage.backend.faults["canary"] = "cut"
    stage.start()
    with Callers(stage, ["list"]) as callers:
        assert last(stage.wait())["comparison"]["cause"] == "5xx responses"
    assert set(callers.seen) == {200}


def test_a_step_waits_for_its_open_requests(one, start):
    stage = Stage([one], start)
    stage.backend.faults["canary"] = "rare-hang"
    stage.start(minRequests=10)
    with concurrent.futures.ThreadPoolExecutor(30) as threads:
        for _ in range(30):
            threads.submit(fetch, one.url(stage.api, "prod", "/rare"), timeout=90)
        eventually(lambda: "canary" in stage.backend.calls)
        with Callers(stage, ["list"]):
            standing = stage.wait(has_waited)
        stage.targets[0].released.set()
    assert "waiting for the canary's requests to end" in standing["now"]["heldBy"]
    assert stage.wait()["rollout"]["state"] == "promoted"


def test_an_intended_change_of_outcomes_can_be_allowed(one, start):
    stage = Stage([one], start)
    stage.backend.faults["canary"] = "redirect"
    stage.start(maxOutcomeShift="off")
    with Callers(stage, ["list"]):
        assert stage.wait()["rollout"]["state"] == "promoted"


def test_an_error_that_a_selection_pattern_expects_is_a_success(one, start):
    stage = Stage([one], start, "mapped")
    stage.backend.faults = {"base": "410", "canary": "410"}
    stage.start()
    with Callers(stage, ["list"]):
        assert stage.wait()["rollout"]["state"] == "promoted"


def test_cache_hits_do_not_make_an_equal_canary_look_slow(one, start):
    stage = Stage([one], start, "cached")
    stage.backend.faults = {"base": "slow", "canary": "slow"}
    stage.start(maxP50="+500%")
    with Callers(stage, ["list"], per_node=12):
        assert stage.wait()["rollout"]["state"] == "promoted"


def test_the_cache_does_not_repeat_an_error_of_the_canary(one, start):
    stage = Stage([one], start, "cached")
    stage.backend.faults["canary"] = "404"
    stage.start(hold="1h")
    eventually(lambda: fetch(one.url(stage.api, "prod", "/list")).status == 404)
    stage.backend.faults["canary"] = "none"
    with Callers(stage, ["list"], per_node=8) as callers:
        eventually(lambda: callers.seen.total() > 400, within=120)
    assert set(callers.seen) == {200}


def test_the_cache_protects_backends_and_callers_during_a_rollout(one, start):
    stage = Stage([one], start, "cached")
    stage.start(hold="1h")
    with Callers(stage, ["list"], per_node=8) as callers:
        eventually(lambda: callers.seen[200] > 1000, within=120)
        stage.backend.faults = {"base": "503", "canary": "503"}
        stage.wait(lambda it: it["now"]["base"]["serverErrors"] >= 3)
    now = stage.admin()["now"]
    # Each side has a burst of 60 and 5.2 per second. The base's first miss may be unmeasured.
    assert len(stage.backend.calls) <= 2 * (62 + 5.2 * (now["heldSeconds"] + 1))
    assert set(callers.seen) == {200}


@pytest.mark.parametrize("fault", ["none", "500"])
def test_a_mirror_step_is_invisible_to_a_pool(one, start, fault):
    stage = Stage([one], start, "pooled")
    stage.backend.faults["canary"] = fault
    stage.start(mirror="1h", onFailure="pause")
    with Callers(stage, ["list", "rare"], per_node=4) as callers:
        is_judged = lambda it: fault == "none" or it["rollout"]["state"] == "paused"
        stage.wait(lambda it: it["rollout"]["mirror"]["compared"] >= 40 and is_judged(it))
    calls = stage.backend.calls[:]
    assert 0 < calls.count("copy") <= 0.2 * callers.seen.total() and set(callers.seen) == {200}
    assert metric(one, "backend_ejections_total", pool=stage.group.name) == 0
    assert metric(one, "backend_failures_total", pool=stage.group.name) == 0


@pytest.mark.parametrize(("fault", "cause"), [("price", "changed value"), ("none", None)])
def test_a_mirror_step_can_compare_values(one, start, fault, cause):
    stage = Stage([one], start)
    stage.backend.faults["canary"] = fault
    stage.start(mirror="2s", mirrorSample=100, mirrorValues=True, mirrorIgnore="side")
    with Callers(stage, ["list"]):
        standing = stage.wait()
    assert last(standing)["comparison"]["cause"] == cause
    subjects = [it["subject"] for it in standing["rollout"]["mirror"]["differences"]]
    assert subjects == (["$.price"] if cause else [])
