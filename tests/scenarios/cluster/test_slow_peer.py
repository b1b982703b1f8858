"""A voter whose answers take long: the others don't wait for it, and keep little for it."""

import contextlib
import re

import pytest

from conftest import Node, build, eventually
from relay import Relay
from workload import Workload, incompressible

# Size of one change, and number of changes while the answers are kept back.
SIZE, CHANGES = 400_000, 200


@pytest.fixture
def cluster(tmp_path):
    """Three nodes, and the relay on the way to the third."""
    relay = Relay()
    with contextlib.ExitStack() as stack:
        first = Node(tmp_path, 1).start().wait_ready()
        stack.callback(first.stop)
        others = [Node(tmp_path, number, join=first.address("cluster")) for number in (2, 3)]
        others[0].start().wait_ready()
        stack.callback(others[0].stop)
        relay.open(others[1].address("cluster"))
        stack.callback(relay.close)
        others[1].start("--advertise", relay.address).wait_ready()
        stack.callback(others[1].stop)
        eventually(lambda: voters(first) == 3, what="three voters")
        yield [first, *others], relay


def voters(node):
    status = node.status()
    roles = [member["role"] for member in status["members"]] if status else []
    return sum(role in ("leader", "follower") for role in roles)


def resident(node):
    """Bytes of memory that a node has."""
    with open(f"/proc/{node.process.pid}/status", encoding="utf-8") as status:
        return int(re.search(r"VmRSS:\s+(\d+) kB", status.read()).group(1)) * 1024


def test_nobody_waits_for_a_slow_voter_or_keeps_much_for_it(cluster):
    (first, second, third), relay = cluster
    client = first.client()
    api, resource = build(client, None, integration={"type": "MOCK"})
    place = {"restApiId": api, "resourceId": resource, "httpMethod": "GET", "type": "MOCK"}

    def change():
        """Changes a document again and again: only the log grows."""
        for _ in range(CHANGES):
            template = {"application/json": incompressible(SIZE)}
            client.put_integration(**place, requestTemplates=template)

    change()
    before = resident(first)
    with relay.held():
        # Not one answer of the third node arrives until all of this is committed.
        change()
        grown = resident(first) - before
    print(f"grown by {grown >> 20} MiB for {CHANGES * SIZE >> 20} MiB of changes")
    assert grown < CHANGES * SIZE / 2
    with Workload([first, second, third]) as workload:
        workload.progress(20)
    for node in (first, second, third):
        workload.check(node)
