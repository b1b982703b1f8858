"""A store that is damaged is not used: the node says so, and comes back, repaired, as a new one
with everything."""

import json
import random
import shutil
import time

import pytest

from conftest import eventually, nodes
from paced import PacedWorkload
from workload import grow_log

# A start must be over within this time, in seconds, however the store is damaged.
DEADLINE = 30


def flip(path, start=0):
    """Bits here and there, as a disk that lies gives them back."""
    chance = random.Random(1)
    content = bytearray(path.read_bytes())
    used = len(content.rstrip(b"\0"))
    for _ in range(200):
        content[chance.randrange(start, used)] ^= 1 << chance.randrange(8)
    path.write_bytes(content)


def truncate(path):
    """The end is missing, as after a restore of an older copy; sled itself would open this and say
    nothing."""
    content = path.read_bytes()
    path.write_bytes(content[: len(content.rstrip(b"\0")) * 2 // 3])


def remove(path):
    path.unlink()


def cluster_command(node, *words):
    return node.command("cluster", *words, timeout=30)


def refusal(node):
    """Why a node does not start: its last line, and nothing but logs before it."""
    node.start()
    assert node.process.wait(DEADLINE) == 1
    lines = node.tail().strip().splitlines()
    assert lines[-1].startswith("turnpike: ")
    assert all(line.startswith(("{", "turnpike: ")) for line in lines[-3:]), lines[-3:]
    return lines[-1]


def members(node):
    status = node.status()
    return {member["id"]: member["role"] for member in status["members"]} if status else {}


@pytest.mark.parametrize("damage", [flip, truncate, remove])
def test_a_damaged_node_comes_back_as_a_new_one(tmp_path, damage):
    with nodes(tmp_path, 3) as cluster:
        first, second, third = cluster
        with PacedWorkload(cluster) as workload:
            workload.progress(40)
            # The first node: what it was started with, --bootstrap, must not begin another cluster
            # afterwards.
            first.kill()
            damage(first.data / "store" / "db")
            why = refusal(first)
            assert "is damaged; run" in why
            assert f"turnpike cluster repair --data {first.data}" in why
            workload.progress(20)

            refused = cluster_command(second, "repair", "--data", str(second.data))
            assert (
                refused.returncode == 1
                and "another process is using this data directory" in refused.stderr
            )
            done = cluster_command(first, "repair", "--data", str(first.data))
            assert done.returncode == 0, done.stderr
            assert f"moved the damaged store of node 1 to {first.data}/damaged-1" in done.stdout
            assert "turnpike cluster remove 1" in done.stdout and "--join" in done.stdout
            assert (first.data / "damaged-1" / "store").is_dir()
            again = cluster_command(first, "repair", "--data", str(first.data))
            assert again.returncode == 1 and "contains no node data" in again.stderr

            assert "was repaired" in refusal(first)
            first.join = f"{second.address('cluster')},{third.address('cluster')}"
            begun = time.monotonic()
            first.start().wait_ready(DEADLINE)

            def votes():
                return members(second).get(4) in ("leader", "follower")

            eventually(votes, what="the vote of the new node")
            assert sorted(members(second)) == [2, 3, 4]
            print(
                f"{damage.__name__}: a member with a vote {time.monotonic() - begun:.1f} s after its start"
            )
            workload.progress(20)
        for node in cluster:
            workload.check(node)
        # The new node counts: one of the others may go.
        third.kill()
        assert eventually(
            lambda: first.client().create_rest_api(name="with-the-new-one"), what="a write"
        )["id"]


def test_what_is_repaired_is_told_to_scripts(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        node.kill()
        done = cluster_command(node, "repair", "--data", str(node.data), "--output", "json")
        assert json.loads(done.stdout) == {"aside": f"{node.data}/damaged-1", "node": 1}
        nowhere = tmp_path / "nowhere"
        done = cluster_command(node, "repair", "--data", str(nowhere))
        assert (
            done.returncode == 1 and "contains no node data" in done.stderr and not nowhere.exists()
        )


@pytest.mark.parametrize("name", ["identity", "vote", "reach"])
def test_small_files_that_are_damaged_are_found(tmp_path, name):
    with nodes(tmp_path, 1) as (node,):
        node.kill()
        path = node.data / name
        path.write_bytes(bytes(byte ^ 0x55 for byte in path.read_bytes()))
        assert f"{name} is damaged" in refusal(node)


def test_a_store_without_its_identity_is_not_used(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        node.kill()
        (node.data / "identity").unlink()
        assert "the identity file is missing, so the data directory is damaged" in refusal(node)


def test_a_damaged_snapshot_is_found_at_the_start(tmp_path):
    with nodes(tmp_path, 3) as cluster:
        first, second, third = cluster
        snapshot = first.data / "snapshot"
        grow_log(cluster, first)
        with PacedWorkload(cluster) as workload:
            workload.progress(10)
            first.kill()
            # The first bytes name the format, and have errors of their own.
            flip(snapshot, start=8)
            why = refusal(first)
            assert "is damaged; run" in why and "the snapshot can't be used" in why
            assert f"turnpike cluster repair --data {first.data}" in why
            assert cluster_command(first, "repair", "--data", str(first.data)).returncode == 0
            first.join = f"{second.address('cluster')},{third.address('cluster')}"
            first.start().wait_ready(DEADLINE)
            workload.progress(10)
        for node in cluster:
            workload.check(node)


def test_a_node_does_not_start_on_an_older_copy_of_its_data(tmp_path):
    with nodes(tmp_path, 3) as cluster:
        first, _, third = cluster
        assert third.stop() == 0
        copy = tmp_path / "copy"
        shutil.copytree(third.data, copy)
        third.start().wait_ready()
        with PacedWorkload(cluster) as workload:
            workload.progress(20)
        assert third.stop() == 0
        third.data.rename(tmp_path / "newest")
        copy.rename(third.data)
        why = refusal(third)
        assert "is an older copy of node" in why and "turnpike cluster repair" in why
        assert first.client().create_rest_api(name="without-it")["id"]
        # On its own data it goes on.
        shutil.rmtree(third.data)
        (tmp_path / "newest").rename(third.data)
        third.start().wait_ready()
        workload.check(third)
