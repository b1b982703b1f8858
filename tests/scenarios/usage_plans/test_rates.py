"""Rates of keys across nodes that are gone, silent, distant or of the previous release."""

import collections
import signal
import time

import pytest

from conftest import BINARY, eventually, nodes
from links import distant_nodes
from plans import ask, keyed_api, make_key, make_plan
from releases import PREVIOUS, needs_previous


@pytest.mark.parametrize("end", [signal.SIGKILL, signal.SIGSTOP])
def test_no_key_is_refused_because_a_node_that_counted_for_it_is_gone(tmp_path, end):
    with nodes(tmp_path, 3) as three:
        client = three[0].client()
        api, _ = keyed_api(three[0])
        plan = make_plan(client, api, throttle={"rateLimit": 1000, "burstLimit": 100})
        values = [make_key(client, plan)[1] for _ in range(30)]
        survivors = [node.url(api, "prod", "/pets") for node in three[:2]]
        assert [ask(url, value).status for value in values for url in survivors] == [200] * 60
        # A third of the keys is counted on the one that goes; what the others have drawn is soon
        # worthless.
        three[2].process.send_signal(end)
        for _ in range(3):
            assert [ask(url, value).status for value in values for url in survivors] == [200] * 60


def test_a_burst_is_not_had_again_when_the_node_that_counted_it_is_gone(tmp_path):
    with nodes(tmp_path, 3) as three:
        client = three[0].client()
        api, _ = keyed_api(three[0])
        rate, burst = 2, 100
        plan = make_plan(client, api, throttle={"rateLimit": rate, "burstLimit": burst})
        values = [make_key(client, plan)[1] for _ in range(12)]
        survivors = [node.url(api, "prod", "/pets") for node in three[:2]]

        begun = time.monotonic()

        def drain():
            """Asks both with each key until neither lets anything through; how often they did."""
            counts = collections.Counter()
            for value in values:
                while let_through := [ask(url, value).status for url in survivors].count(200):
                    counts[value] += let_through
            return counts

        first = drain()
        assert min(first[value] for value in values) >= burst * 0.9
        three[2].process.kill()
        # Who was told that there is nothing for a while asks nobody meanwhile.
        later = drain()
        eventually(lambda: later.update(drain()) or all(later[value] for value in values))
        for value in values:
            assert (
                first[value] + later[value] <= burst * 1.01 + (time.monotonic() - begun) * rate + 1
            ), later


def waits(node, plan):
    return int(node.figures()[f'turnpike_rate_waits_total{{plan="{plan}"}}'])


def test_occasional_callers_wait_neither_for_distant_nodes_nor_for_a_majority(tmp_path):
    with distant_nodes(tmp_path, 80, 100) as (first, *others):
        client, (api, url) = first.client(), keyed_api(first, paths=("/pets", "/toys"))
        limit = {"rateLimit": 5, "burstLimit": 10}
        plan = make_plan(client, api, throttle=limit, stage_throttle={"/toys/GET": limit})
        values = [make_key(client, plan)[1] for _ in range(12)]
        _, greedy = make_key(client, make_plan(client, api, throttle=limit))

        def statuses(values):
            paths = ("/pets", "/toys")
            return {ask(url(path), value).status for value in values for path in paths * 3}

        assert statuses(values[:6]) == {200}
        for node in others:
            node.process.send_signal(signal.SIGSTOP)
        assert statuses(values[6:]) == {200}
        eventually(lambda: [it["state"] for it in first.status()["members"]].count("silent") == 2)
        eventually(lambda: ask(url("/pets"), greedy).status == 429, pause=0.01)
        # The node's share, a third of the rate, takes 12 seconds to allow 20 requests.
        began, passed = time.monotonic(), collections.Counter()
        call = lambda: passed.update([ask(url("/pets"), greedy).status])
        eventually(lambda: call() or passed[200] >= 20, within=60, pause=0.1)
        assert passed[200] <= 3 + (time.monotonic() - began) * 5 / 3 * 1.05
        assert statuses(values) == {200} and waits(first, plan) == 0


@needs_previous
def test_nodes_of_two_releases_share_the_buckets_of_keys(tmp_path):
    binaries = iter([PREVIOUS, BINARY])
    with nodes(tmp_path, 2, lambda _: {"binary": next(binaries)}) as (old, new):
        client, (api, _) = old.client(), keyed_api(old)
        plan = make_plan(client, api, throttle={"rateLimit": 1, "burstLimit": 10})
        urls = [node.url(api, "prod", "/pets") for node in (new, old)]
        # Each node owns the buckets of about half of the keys.
        for value in [make_key(client, plan)[1] for _ in range(20)]:
            began = time.monotonic()
            statuses = [ask(url, value).status for url in urls * 9]
            assert statuses[:9] == [200] * 9 and set(statuses) <= {200, 429}
            assert statuses.count(200) <= 10 + 3 + time.monotonic() - began
        assert waits(new, plan) > 0, "near the limit, requests ask the owner"
