"""Bills and allowances survive the ways in which nodes join and leave a cluster."""

import contextlib
import json
import os
import shutil
import time

import pytest

import sockets
from conftest import Node, eventually, free_port, nodes
from customers import Customers, month, waits
from plans import Load, keyed_api
from shrinking import learners, states

QUOTA = 10_000


@pytest.fixture
def voter(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        yield node


def plan(node, count=1, **settings):
    return Customers(node, keyed_api(node)[0], count, **settings)


def assert_nothing_is_withheld_or_missing(node):
    report = node.command("usage", "report", "--output", "json")
    assert (report.returncode, report.stderr) == (0, "")
    rows = [json.loads(line) for line in report.stdout.splitlines()]
    assert rows and not any("withheld" in row for row in rows), rows


def test_a_failed_join_leaves_later_nodes_their_allowances(voter, tmp_path):
    customers = plan(voter, 20, quota=month(QUOTA)).wait_for_allowances([voter])
    failed = Node(tmp_path, 99, join=voter.address("cluster"))
    try:
        failed.start("--learner", "--advertise", f"127.0.0.1:{free_port()}")
        eventually(lambda: len(states(voter)) == 2, what="the new member")
    finally:
        failed.kill()
    voter.stop()
    voter.start().wait_ready()
    assert (customers.call(voter), waits([voter])) == ({200: 20}, 0)
    with learners(tmp_path, voter, 1) as (learner,):
        voter.kill()
        assert customers.call(learner) == {200: 20}


def open_if_read(pipe):
    with contextlib.suppress(OSError):
        return os.fdopen(os.open(pipe, os.O_WRONLY | os.O_NONBLOCK), "w")


def test_a_signal_during_the_start_returns_the_allowances(voter, tmp_path):
    assert plan(voter, quota=month(QUOTA)).call(voter) == {200: 1}
    node = Node(tmp_path, 100, join=voter.address("cluster"))
    # The node reads this file after it has begun to report. A pipe holds the start at that point.
    pipe = node.data / "quota-tokens"
    node.data.mkdir()
    os.mkfifo(pipe)
    node.start("--ephemeral")
    try:
        with eventually(lambda: open_if_read(pipe), what="the node's read"):
            node.process.terminate()
        assert node.process.wait(60) == 0, node.tail()
    finally:
        node.kill()
    assert list(states(voter)) == [voter.number]
    assert_nothing_is_withheld_or_missing(voter)


def test_a_node_that_is_removed_while_it_serves_reports_everything(voter, tmp_path):
    customers = plan(voter, quota=month(10**6))
    with learners(tmp_path, voter, 1) as (node,):
        with Load([node.url(customers.api, "prod", "/pets")], customers.keys[0], 1) as load:
            eventually(lambda: load.allowed > 20)
            voter.command("cluster", "remove", node.number).check_returncode()
            assert node.process.wait(60) != 0
        assert customers.billed().total() == load.allowed
    assert_nothing_is_withheld_or_missing(voter)


def test_a_removed_node_admits_nothing_while_its_connections_close(voter, tmp_path):
    customers, chat = plan(voter), sockets.make(voter, {"$default": sockets.mock("{}")})
    with learners(tmp_path, voter, 1) as (node,), sockets.Socket(node, chat):
        assert customers.call(node) == {200: 1}
        voter.command("cluster", "remove", node.number).check_returncode()
        # After a removal that has failed, the node would resume by then.
        end = time.monotonic() + 12

        def has_ended():
            with contextlib.suppress(OSError):
                assert customers.ask(node, customers.keys[0]).status == 429
            return time.monotonic() > end or node.process.poll() is not None

        eventually(has_ended)
    assert_nothing_is_withheld_or_missing(voter)


def test_a_rejected_removal_stops_no_request(voter, tmp_path):
    customers = plan(voter, quota=month(QUOTA))
    assert voter.command("cluster", "remove", voter.number).returncode != 0
    assert customers.call(voter) == {200: 1}
    with learners(tmp_path, voter, 1):
        assert voter.command("cluster", "remove", voter.number).returncode != 0
        assert customers.call(voter) == {200: 1}


def test_an_older_copy_of_a_data_directory_is_not_billed_again(voter, tmp_path):
    customers, copy = plan(voter), tmp_path / "copy"
    with learners(tmp_path, voter, 1) as (node,):
        assert customers.call(node) == {200: 1}
        node.stop()
        voter.kill()
        # Without a majority, the node counts these requests before it has a seat.
        node.start("--learner").wait_ready()
        assert customers.call(node, customers.keys * 10) == {200: 10}
        node.stop()
        shutil.copytree(node.data, copy)
        voter.start().wait_ready()
        node.start("--learner").wait_ready()
        assert customers.billed() == customers.served
        node.stop()

        shutil.rmtree(node.data)
        shutil.copytree(copy, node.data)
        voter.command("cluster", "repair", "--data", node.data).check_returncode()
        voter.command("cluster", "remove", node.number).check_returncode()
        node.start("--learner").wait_ready()
        assert customers.call(node) == {200: 1}
        assert customers.billed() == customers.served
