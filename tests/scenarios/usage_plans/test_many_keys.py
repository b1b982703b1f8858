"""In a plan with many active keys, idle keys keep reserves. Quotas and usage stay exact."""

import collections
import concurrent.futures
import datetime

import pytest

from conftest import eventually, nodes, replace
from plans import ask, day, keyed_api, make_plan

QUOTA = 3000
pytestmark = pytest.mark.alone


class Seller:
    def __init__(self, cluster, keys):
        self.client, (self.api, _) = cluster[0].client(), keyed_api(cluster[0])
        self.plan = make_plan(self.client, self.api, quota=day(QUOTA))
        self.keys = [f"{self.plan}{number:030}" for number in range(keys)]
        rows = [f"caller,{key},{self.plan}" for key in self.keys]
        self.client.import_api_keys(body="\n".join(["Name,Key,UsagePlanIds", *rows]), format="csv")

    def call(self, node, keys):
        url = node.url(self.api, "prod", "/pets")
        with concurrent.futures.ThreadPoolExecutor(64) as pool:
            return collections.Counter(pool.map(lambda key: ask(url, key).status, keys))

    def set_quota(self, limit):
        patch = replace("/quota/limit", str(limit))
        self.client.update_usage_plan(usagePlanId=self.plan, patchOperations=patch)

    def usage(self):
        """Counts the keys by their number of requests."""
        today = datetime.datetime.now(datetime.UTC).date().isoformat()
        pages = self.client.get_paginator("get_usage").paginate(
            usagePlanId=self.plan, startDate=today, endDate=today, limit=500
        )
        return collections.Counter(it[0][0] for page in pages for it in page["items"].values())


@pytest.fixture
def cluster(tmp_path):
    with nodes(tmp_path, 3) as started:
        yield started


def test_reserves_are_not_billed_even_if_the_whole_cluster_stops(cluster):
    # More keys than one commit holds.
    seller = Seller(cluster, 600)
    for node in cluster[1:]:
        assert seller.call(node, seller.keys) == {200: 600}
    assert seller.usage() == {2: 600}
    for node in cluster:
        node.stop()
    saved = cluster[2].data / "quota-tokens"
    lines = saved.read_bytes()
    for node in [node.start() for node in cluster[:2]]:
        node.wait_ready()
    (key,) = seller.client.get_usage_plan_keys(usagePlanId=seller.plan, limit=1)["items"]
    patch = replace("/remaining", "0")
    seller.client.update_usage(usagePlanId=seller.plan, keyId=key["id"], patchOperations=patch)
    cluster[2].start().wait_ready()
    assert seller.usage() == {2: 600}
    assert seller.call(cluster[2], [key["value"]]) == {429: 1}
    # A file that is read again, and that ends in the middle of a line, changes nothing.
    cluster[2].stop()
    saved.write_bytes(lines[:-9])
    cluster[2].start().wait_ready()
    eventually(lambda: not saved.exists())
    assert seller.usage() == {2: 600}


def test_saved_tokens_do_not_delay_a_node_that_starts_without_a_majority(cluster):
    seller, last = Seller(cluster, 600), cluster[2]
    assert seller.call(last, seller.keys) == {200: 600}
    for node in cluster:
        node.stop()
    last.start().wait_ready()
    saved = last.data / "quota-tokens"
    assert saved.exists()
    assert "waiting for the return" not in last.data.with_suffix(".log").read_text()
    cluster[0].start().wait_ready()
    eventually(lambda: not saved.exists())
    assert seller.usage() == {1: 600}


def test_many_keys_get_their_last_tokens_from_other_nodes_reserves(cluster):
    seller = Seller(cluster, 300)
    assert seller.call(cluster[1], seller.keys) == {200: 300}
    listed = seller.client.get_usage_plan_keys(usagePlanId=seller.plan, limit=60)["items"]
    for key in listed:
        patch = replace("/remaining", "8")
        seller.client.update_usage(usagePlanId=seller.plan, keyId=key["id"], patchOperations=patch)
    keys = [key["value"] for key in listed]
    assert seller.call(cluster[2], keys) == {200: 60}
    assert seller.call(cluster[0], keys * 7) == {200: 420}
    assert seller.call(cluster[1], keys) == {429: 60}


def test_a_lower_quota_rejects_no_key_for_its_reserves(cluster):
    seller = Seller(cluster, 300)
    for node in cluster:
        assert seller.call(node, seller.keys) == {200: 300}
    seller.set_quota(4)
    assert seller.call(cluster[0], seller.keys) == {200: 300}
    assert seller.call(cluster[1], seller.keys[:20]) == {429: 20}


def test_a_crash_loses_at_most_one_percent_of_each_quota(cluster):
    seller = Seller(cluster, 200)
    assert seller.call(cluster[1], seller.keys) == {200: 200}
    cluster[1].kill()
    assert 1 < max(seller.usage()) <= QUOTA // 100
