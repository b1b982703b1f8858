"""A node that loses counts bills too little, never too much, and withholds little of a quota."""

import contextlib
import os
import random
import shutil
import uuid

import pytest

from conftest import Node, eventually, nodes
from customers import Customers
from disks import disks
from plans import day, keyed_api
from shrinking import learners

QUOTA = 300


@pytest.fixture
def voter(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        yield node


def after_power_cut(journal):
    """The machine has another boot ID, and the end of the file has not reached the disk."""
    head, _, rest = journal.partition(b"\n")
    assert head.startswith(b"turnpike-usage 1 ")
    return f"turnpike-usage 1 {uuid.UUID(int=1)}\n".encode() + rest[: len(rest) // 2]


def with_flipped_bit(journal):
    return journal[:-20] + bytes([journal[-20] ^ 4]) + journal[-19:]


# Each function turns the latest journal and an earlier one into the damaged file.
DAMAGES = {
    "power cut": lambda latest, _: after_power_cut(latest),
    "flipped bit": lambda latest, _: with_flipped_bit(latest),
    "noise": lambda latest, _: random.Random(1).randbytes(len(latest)),
    "empty": lambda *_: b"",
    "earlier copy": lambda _, earlier: earlier,
}


def use_before_loss(customers, node):
    """Each key makes two reported requests and a recent one."""
    for _ in range(3):
        assert customers.billed() == customers.served
        assert set(customers.call(node)) == {200}


def check_after_loss(customers, node):
    billed = customers.billed()
    assert all(served - billed[key] in (0, 1) for key, served in customers.served.items()), billed
    assert QUOTA * 0.99 <= customers.use_up(node, customers.keys[-1]) <= QUOTA
    assert customers.billed() <= customers.served


@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_journal_costs_only_the_latest_counts(voter, damage):
    customers = Customers(voter, keyed_api(voter)[0], 3, quota=day(QUOTA))
    journal = voter.data / "usage-journal"
    assert set(customers.call(voter)) == {200}
    earlier = journal.read_bytes()
    use_before_loss(customers, voter)
    voter.kill()
    journal.write_bytes(DAMAGES[damage](journal.read_bytes(), earlier))
    check_after_loss(customers, voter.start().wait_ready())


def test_a_lost_disk_costs_only_the_latest_counts(voter, tmp_path):
    customers = Customers(voter, keyed_api(voter)[0], 3, quota=day(QUOTA))
    with learners(tmp_path, voter, 1) as (node,):
        use_before_loss(customers, node)
        node.kill()
        shutil.rmtree(node.data)
        voter.command("cluster", "remove", node.number).check_returncode()
        check_after_loss(customers, node.start("--learner").wait_ready())


def test_learners_that_are_lost_repeatedly_leave_an_idle_customer_its_quota(voter, tmp_path):
    api, _ = keyed_api(voter)
    # Two plans get their final quota only after the losses.
    plans = [Customers(voter, api, 2, quota=day(it)) for it in (QUOTA, 10 * QUOTA, 10**6)]
    for number in range(100, 108):
        node = Node(tmp_path, number, join=voter.address("cluster"))
        try:
            node.start("--ephemeral").wait_ready()
            assert [it.ask(node, it.keys[0]).status for it in plans] == [200] * 3
        finally:
            node.kill()
        voter.command("cluster", "remove", node.number).check_returncode()
    for customers in plans:
        assert customers.billed() <= customers.served
        customers.set_quota(QUOTA)
    usable = [it.use_up(voter, it.keys[1]) for it in plans]
    assert all(QUOTA * 0.97 <= it <= QUOTA for it in usable), usable


def test_requests_are_served_on_a_full_disk_and_billed_later(tmp_path):
    with disks(tmp_path, 1, 192) as (disk,), nodes(tmp_path, 1) as (node,):
        api, _ = keyed_api(node)
        plans = [Customers(node, api, 100, **it) for it in ({"quota": day(10_000)}, {})]
        plans[0].wait_for_allowances([node])
        eventually(lambda: os.path.exists(f"{node.data}/snapshot"), what="the first snapshot")
        # The filler needs blocks for its own extents, so the last ones may be unavailable.
        with contextlib.suppress(OSError):
            disk.fill(0)
        assert shutil.disk_usage(node.data).free == 0
        for customers in plans:
            assert customers.call(node, customers.keys * 2) == {200: 200}
        disk.free()
        eventually(lambda: all(it.billed() == it.served for it in plans), what="the bills")
        node.kill()
        node.start().wait_ready()
        assert [it.billed() for it in plans] == [it.served for it in plans]
