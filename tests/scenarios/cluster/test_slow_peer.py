"""A voter whose answers take long: the others don't wait for it, and keep little for it."""

import contextlib
import re

import pytest

from conftest import Node, build, eventually
from paced import PacedWorkload
from relay import Relay
from workload import incompressible

# Size of one change, in bytes.
SIZE = 400_000


@pytest.fixture
def cluster(tmp_path):
    """Three nodes, and the relay on the way to the third."""
    relay = Relay()
    with contextlib.ExitStack() as stack:
        # Otherwise, glibc keeps freed changes, which would count as memory in use.
        returning = {"MALLOC_MMAP_THRESHOLD_": str(SIZE // 4)}
        first = Node(tmp_path, 1, environment=returning).start().wait_ready()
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


# The changes must far exceed the 24 MiB to which a log grows before it is truncated.
@pytest.mark.parametrize(
    "warm_up, changes", [(70, 130), pytest.param(200, 200, marks=pytest.mark.long)]
)
def test_nobody_waits_for_a_slow_voter_or_keeps_much_for_it(cluster, warm_up, changes):
    (first, second, third), relay = cluster
    client = first.client()
    api, resource = build(client, None, integration={"type": "MOCK"})
    place = {"restApiId": api, "resourceId": resource, "httpMethod": "GET", "type": "MOCK"}

    def change(count):
        """Changes a document again and again: only the log grows."""
        for _ in range(count):
            template = {"application/json": incompressible(SIZE)}
            client.put_integration(**place, requestTemplates=template)

    change(warm_up)
    before = resident(first)
    with relay.held():
        # Not one answer of the third node arrives until all of this is committed.
        change(changes)
        grown = resident(first) - before
    print(f"grown by {grown >> 20} MiB for {changes * SIZE >> 20} MiB of changes")
    assert grown < changes * SIZE / 2
    with PacedWorkload([first, second, third]) as workload:
        workload.progress(20)
    for node in (first, second, third):
        workload.check(node)
