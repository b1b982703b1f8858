"""Keys that are far from their limits need no other node. Near a limit, quotas stay exact."""

import json
import os
import pathlib
import subprocess
import sys

import pytest

from conftest import BINARY
from customers import PREFER_SERVING, THROTTLE, Customers, commits, month, waits
from plans import day, keyed_api

BENCHMARK = pathlib.Path(__file__).parents[3] / "bench/billing/run"
PLANS = {
    "small quota": {"quota": day(100)},
    "quota and rate": {"quota": month(10_000), "throttle": THROTTLE},
    "rate": {"throttle": THROTTLE},
    "prefer-serving": {"quota": month(10_000), "tags": PREFER_SERVING},
}


@pytest.fixture(scope="module")
def api(three):
    return keyed_api(three[0])[0]


@pytest.mark.parametrize("plan", PLANS)
def test_first_requests_wait_for_no_node_and_share_their_commits(three, api, plan):
    customers = Customers(three[0], api, 60, **PLANS[plan]).wait_for_allowances(three)
    waited, committed = waits(three), commits(three)
    statuses = {customers.ask(node, key).status for key in customers.keys for node in three}
    assert statuses == {200} and waits(three) == waited
    assert commits(three) - committed < 60
    assert customers.billed() == customers.served


def test_many_keys_get_the_rest_of_their_quotas_from_other_nodes(three, api):
    customers = Customers(three[0], api, 30, quota=day(3000))
    assert customers.call(three[1]) == {200: 30}
    for key in customers.keys:
        customers.set_remaining(key, 8)
    assert customers.call(three[2]) == {200: 30}
    assert customers.call(three[0], customers.keys * 7) == {200: 210}
    assert customers.call(three[1]) == {429: 30}
    assert customers.billed() == customers.served


@pytest.mark.parametrize("quota", [4, 200])
def test_a_lowered_quota_rejects_only_the_keys_that_reach_it(three, api, quota):
    customers = Customers(three[0], api, 100, quota=day(1_000_000))
    for node in three:
        assert customers.call(node) == {200: 100}
    customers.set_quota(quota)
    assert customers.call(three[0]) == {200: 100}
    assert [customers.use_up(*it) for it in zip(three, customers.keys, strict=False)] == [quota] * 3
    assert customers.billed() == customers.served


def test_the_benchmark_finds_a_true_bill_after_all_nodes_are_killed():
    done = subprocess.run(
        ["timeout", "400", BENCHMARK, BINARY, "--rows", "kill-all", "--scale", "0.1"],
        env=os.environ | {"TURNPIKE_PYTHON": sys.executable},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    assert (found["served"], found["billed"], found["keysOverbilled"]) == (300, 300, 0)
