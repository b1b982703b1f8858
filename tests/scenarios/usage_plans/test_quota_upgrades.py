"""Quotas and bills stay exact beside nodes of the previous release."""

import pytest

from conftest import BINARY, eventually, nodes
from customers import Customers
from plans import Load, day, keyed_api
from releases import PREVIOUS, needs_previous
from shrinking import Callers

QUOTA = 200
pytestmark = needs_previous


@pytest.fixture
def cluster(tmp_path):
    with nodes(tmp_path, 3, lambda _: {"binary": PREVIOUS}) as started:
        yield started


def exhaust(customers, key, cluster):
    """All nodes compete for the rest of a key's quota."""
    with Load([it.url(customers.api, "prod", "/pets") for it in cluster], key, clients=1) as load:
        is_reached = lambda: customers.served[key] + load.allowed >= QUOTA
        eventually(lambda: is_reached() and load.refused > 10, what="the whole quota")
    customers.served[key] += load.allowed
    assert customers.served[key] == QUOTA
    assert set(load.counts) == {(200, ""), (429, "Limit Exceeded")}


def test_a_rolling_upgrade_and_a_downgrade_fail_no_request(cluster):
    api, _ = keyed_api(cluster[0])
    # The way back is open only until the last node is upgraded.
    steps = [(cluster[1], BINARY), (cluster[1], PREVIOUS), *((node, BINARY) for node in cluster)]
    tight = Customers(cluster[0], api, len(steps), quota=day(QUOTA))
    steady = [Customers(cluster[0], api, 1, **it) for it in ({"quota": day(100_000)}, {})]
    calls = [lambda node, it=it: it.ask(node, it.keys[0]).status for it in steady]
    for (node, binary), key in zip(steps, tight.keys, strict=True):
        with Callers(calls, [it for it in cluster if it is not node]) as callers:
            assert [tight.ask(it, key).status for it in cluster] == [200] * 3
            assert node.stop() == 0
            node.binary = binary
            node.start().wait_ready()
            exhaust(tight, key, cluster)
        assert set(callers.statuses) == {200}
        for client in [it.client() for it in cluster]:
            for customers in [tight, *steady]:
                customers.client = client
                assert customers.billed() == customers.served
