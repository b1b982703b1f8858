"""Members of a cluster: they leave, are called by their addresses, and metrics count them."""

import json
import time

from conftest import eventually, nodes


def leave(node, *words):
    return node.command("cluster", "leave", *words)


def numbers(node):
    return [member["id"] for member in node.status()["members"]]


def test_nodes_leave_one_after_the_other_and_the_last_keeps_everything(tmp_path):
    with nodes(tmp_path, 3) as (first, second, third):
        api = third.client().create_rest_api(name="stays")["id"]
        number = third.number
        done = leave(third, "--output", "json")
        assert json.loads(done.stdout) == {"node": number, "state": "left"}, done.stderr
        assert third.process.wait(20) == 0
        assert number not in numbers(first) and len(numbers(first)) == 2

        # On the same directory a new node joins, with the same command.
        third.start().wait_ready()
        assert third.number > 3
        eventually(lambda: len(numbers(first)) == 3, what="the new node")
        assert third.client().get_rest_api(restApiId=api)["name"] == "stays"

        # In an update nodes stop, and stay members; this one was told that it won't come back.
        leave(third, "--when-stopped")
        said = leave(third, "--undo").stdout
        assert said == f"node {third.number} will stay in the cluster when it is stopped\n"
        said = leave(third, "--when-stopped").stdout
        assert said == f"node {third.number} will leave the cluster when it is stopped\n"
        assert third.number in numbers(first)
        assert third.stop() == 0
        assert len(numbers(first)) == 2

        second.kill()
        refused = leave(first).stderr
        assert "without node 1 the cluster would have no majority: only 0 of the other 1" in refused
        second.start().wait_ready()
        eventually(lambda: leave(second).returncode == 0, what="the second node's end")
        assert second.process.wait(20) == 0

        assert (
            leave(first).stdout
            == "node 1 was the last member; it is shutting down and keeps its data\n"
        )
        assert first.process.wait(20) == 0
        first.start().wait_ready()
        assert first.client().get_rest_api(restApiId=api)["name"] == "stays"


def test_members_are_called_by_their_addresses(tmp_path):
    with nodes(tmp_path, 3) as (first, second, third):
        address = third.address("cluster")
        done = first.command("cluster", "drain", address)
        assert done.stdout.startswith(f"node {third.number} is drained"), done.stderr
        done = first.command("cluster", "drain", address, "--undo")
        assert done.stdout == f"node {third.number} is in service\n", done.stderr
        # All three are on one machine.
        done = first.command("cluster", "remove", "127.0.0.1")
        assert done.returncode == 1 and "several members are named 127.0.0.1" in done.stderr
        assert all(
            f"{node.number} ({node.address('cluster')})" in done.stderr
            for node in (first, second, third)
        )
        done = first.command("cluster", "remove", address)
        assert done.stdout == f"node {third.number} is no longer a member\n", done.stderr
        assert numbers(first) == sorted([first.number, second.number])


def test_metrics_tell_who_is_there_and_who_leads(tmp_path):
    role = lambda name: f'turnpike_raft_role{{role="{name}"}}'
    members = 'turnpike_cluster_%s{kind="voter"}'

    def reports(node, **expected):
        figures = node.figures()
        found = {
            "voters": figures[members % "members"],
            "live": figures[members % "live_members"],
            "has_leader": figures["turnpike_cluster_has_leader"],
            "leads": figures[role("leader")],
            "asks": figures[role("candidate")],
        }
        return {name: found[name] for name in expected} == expected

    with nodes(tmp_path, 3) as cluster:
        well = {"voters": "3", "live": "3", "has_leader": "1", "asks": "0"}
        eventually(lambda: all(reports(node, **well) for node in cluster), what="three voters")
        (leader,) = [node for node in cluster if reports(node, leads="1")]
        for node in cluster:
            if node is not leader:
                node.kill()
        alone = {"voters": "3", "live": "1", "has_leader": "0", "leads": "0", "asks": "1"}
        eventually(lambda: reports(leader, **alone), what="a leader without followers")


def test_processor_time_and_certificates_are_told_exactly(one):
    cpu = lambda: float(one.figures()["process_cpu_seconds_total"])
    eventually(lambda: not cpu().is_integer(), what="a part of a second")
    client, name = one.client(), "turnpike_client_certificate_expiry_timestamp_seconds"
    made = client.generate_client_certificate()
    expires = made["expirationDate"].timestamp()
    first = eventually(
        lambda: (at := float(one.figures()[name])) != float("inf") and at, what="an expiry"
    )
    assert time.time() < first <= expires
    client.delete_client_certificate(clientCertificateId=made["clientCertificateId"])


def test_the_leader_of_two_voters_is_removed_and_the_other_goes_on(tmp_path):
    with nodes(tmp_path, 2) as pair:
        roles = {member["id"]: member["role"] for member in pair[0].status()["members"]}
        other, leader = sorted(pair, key=lambda node: roles[node.number] == "leader")
        done = other.command("cluster", "remove", str(leader.number))
        assert done.returncode == 0, done.stderr
        assert other.client().create_rest_api(name="alone")["name"] == "alone"
        assert numbers(other) == [other.number]
