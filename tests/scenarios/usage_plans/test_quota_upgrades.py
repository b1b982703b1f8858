"""Quotas and bills stay exact beside nodes of 0.4.0, which count their leases as usage."""

import functools

import pytest

from conftest import BINARY, eventually, nodes
from customers import Customers, start_together
from migrations import migrate
from plans import Load, ask, day, keyed_api, make_key, make_plan, used
from releases import PREVIOUS, needs_previous
from shrinking import Callers, stop_together

QUOTA = 200
ARN = "arn:aws:apigateway:us-east-1::"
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
    steps = [(node, BINARY) for node in cluster] + [(cluster[1], PREVIOUS), (cluster[1], BINARY)]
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


def test_tokens_that_the_previous_release_saved_are_returned_once(cluster):
    last, saved = cluster[2], cluster[2].data / "quota-tokens"
    # In 0.4.0, idle keys keep their tokens only if the plan has many active keys.
    customers = Customers(cluster[0], keyed_api(cluster[0])[0], 200, quota=day(3000))
    assert customers.call(last) == {200: 200}
    stop_together(cluster[:2])
    stop_together([last])
    lines = saved.read_bytes()
    for node in cluster:
        node.binary = BINARY
    last.start().wait_ready()
    assert saved.read_bytes() == lines
    start_together(cluster[:2])
    eventually(lambda: not saved.exists())
    assert customers.billed() == customers.served
    # A file that is read again, and that ends in the middle of a line, changes nothing.
    assert customers.call(last) == {200: 200}
    last.stop()
    assert not saved.exists()
    saved.write_bytes(lines[:-9])
    last.start().wait_ready()
    eventually(lambda: not saved.exists())
    assert customers.billed() == customers.served


def test_units_and_rotations_wait_until_no_member_would_ignore_them(cluster):
    def upgrade(node):
        assert node.stop() == 0
        node.binary = BINARY
        node.start().wait_ready()

    api, client = keyed_api(cluster[0])[0], cluster[0].client()
    key, _ = make_key(client, plan := make_plan(client, api))
    expiring = ["keys", "create", "trial", "--expires", "1d"]
    assert "upgrade the cluster" in cluster[0].command(*expiring).stderr
    upgrade(cluster[0])
    changes = [
        functools.partial(client.tag_resource, resourceArn=f"{ARN}/{path}", tags=tags)
        for path, tags in [
            (f"usageplans/{plan}", {"turnpike:counts": "units"}),
            (f"restapis/{api}", {"turnpike:cost:GET /pets": "5"}),
        ]
    ]
    for change in changes:
        with pytest.raises(client.exceptions.ClientError, match=r"0\.5"):
            change()
    for words in (expiring, ["keys", "rotate", key]):
        assert "0.5" in cluster[0].command(*words).stderr
    for node in cluster[1:]:
        upgrade(node)
    value = eventually(lambda: cluster[0].command("keys", "rotate", key).stdout.strip(), pause=0.5)
    for change in changes:
        change()
    client.create_deployment(restApiId=api, stageName="prod")
    assert [ask(it.url(api, "prod", "/pets"), value).status for it in cluster] == [200] * 3
    assert used(client, plan, key)[0][0] == 15


def test_a_source_that_does_not_show_its_deployed_tags_can_be_migrated(cluster, tmp_path):
    api, _ = keyed_api(cluster[0])
    (tmp_path / "target").mkdir()
    with nodes(tmp_path / "target", 1) as [target]:
        assert not migrate(cluster[0].admin, target).findings("current tags")
        assert ask(target.url(api, "prod", "/open")).status == 200
