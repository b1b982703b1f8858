"""Ephemeral learners leave the cluster when they stop, and are removed when they are lost."""

import signal

import pytest

from conftest import Node, eventually, nodes
from plans import ask, day, keyed_api, make_key, make_plan, used
from releases import PREVIOUS, needs_previous
from workload import leader_of

SOON = ("--ephemeral", "--ephemeral-timeout-seconds", "3")
LATE = ("--ephemeral", "--ephemeral-timeout-seconds", "3600")


@pytest.fixture(scope="module")
def voter(tmp_path_factory):
    with nodes(tmp_path_factory.mktemp("ephemeral"), 1) as (node,):
        yield node


@pytest.fixture
def learner(tmp_path):
    """Makes nodes that join a member, and ends them with the test."""
    made = []

    def make(member):
        made.append(Node(tmp_path, 100 + len(made), join=member.address("cluster")))
        return made[-1]

    yield make
    for node in made:
        node.kill()


def members(node):
    return {member["id"] for member in node.status()["members"]}


def wait_until_removed(voter, node):
    eventually(lambda: node.number not in members(voter), within=90, what="the removal", pause=0.5)


def test_a_stopped_learner_leaves_and_returns_its_quota(voter, learner):
    api, _ = keyed_api(voter)
    plan = make_plan(voter.client(), api, quota=day(100_000))
    key, value = make_key(voter.client(), plan)
    node = learner(voter).start(*LATE).wait_ready()
    first = node.number
    assert first in voter.status()["ephemeral"]
    rejected = voter.command("cluster", "promote", first)
    assert rejected.returncode == 1 and "ephemeral learner" in rejected.stderr
    assert ask(node.url(api, "prod", "/pets"), value).status == 200
    assert node.stop() == 0, node.tail()
    assert first not in members(voter)
    assert used(voter.client(), plan, key) == [[1, 99_999]]

    # A container restarts with the same directory, and a new pod gets a dead one's address.
    assert node.start(*LATE).wait_ready().number != first
    node.kill()
    successor = learner(voter)
    successor.ports = node.ports
    successor.start(*LATE).wait_ready()
    assert node.number not in members(voter)
    assert successor.stop() == 0 and successor.number not in members(voter)


def test_a_lost_learner_is_removed_and_joins_again(voter, learner):
    ordinary, node = learner(voter).start(*LATE).wait_ready(), learner(voter)
    # A learner that restarts without the flag is an ordinary one.
    ordinary.kill()
    ordinary.start("--learner").wait_ready()
    eventually(lambda: ordinary.number not in voter.status()["ephemeral"], pause=0.2)
    ordinary.kill()
    numbers = [node.start(*SOON).wait_ready().number]
    node.kill()
    wait_until_removed(voter, node)
    numbers.append(node.start(*SOON).wait_ready().number)

    # To the others, a paused process looks like a partition.
    node.process.send_signal(signal.SIGSTOP)
    wait_until_removed(voter, node)
    node.process.send_signal(signal.SIGCONT)
    assert node.process.wait(90) == 1 and "was removed" in node.tail()
    numbers.append(node.start(*LATE).wait_ready().number)
    assert len(set(numbers)) == 3
    assert members(voter) >= {voter.number, ordinary.number, node.number}


@pytest.mark.parametrize(
    ("joins", "flags", "message"),
    [
        (False, ["--ephemeral"], "--ephemeral requires --join"),
        (True, ["--ephemeral", "--node-id", "7"], "--node-id"),
        (True, ["--ephemeral-timeout-seconds", "9"], "requires --ephemeral"),
    ],
)
def test_contradictory_flags_are_rejected(voter, tmp_path, joins, flags, message):
    node = Node(tmp_path, 1, join=joins and voter.address("cluster")).start(*flags)
    assert node.process.wait(60) == 1 and message in node.tail()
    assert not node.data.exists()


def test_a_voter_cannot_become_ephemeral(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        node.stop()
        node.join = node.address("cluster")
        assert node.start("--ephemeral").process.wait(60) == 1 and "never a voter" in node.tail()
        assert node.start().wait_ready().number == 1


def test_a_new_leader_removes_learners_and_never_a_voter(tmp_path, learner):
    with nodes(tmp_path, 3) as cluster:
        lost = [learner(cluster[0]).start(*SOON) for _ in range(3)]
        leader = leader_of(cluster)
        for node in [*(node.wait_ready() for node in lost), leader]:
            node.kill()
        survivor = next(node for node in cluster if node is not leader)
        for node in lost:
            wait_until_removed(survivor, node)
        assert members(survivor) == {node.number for node in cluster}


@needs_previous
def test_an_ephemeral_learner_joins_and_leaves_the_previous_release(tmp_path, learner):
    with nodes(tmp_path, 1, lambda _: {"binary": PREVIOUS}) as (previous,):
        node = learner(previous).start(*LATE).wait_ready()
        assert node.number in previous.status()["ephemeral"]
        assert node.stop() == 0, node.tail()
        assert members(previous) == {1}
