"""Nodes that are cut off from each other, or stand still: the others go on, and nothing that was
acknowledged is lost.

Each node is in a network namespace of its own, with one way to its clients and another to the other
nodes. A way from one node to another is cut by giving it a neighbour that is not there: what is
sent is lost without a word, in that direction alone. TURNPIKE_CRASH_ROUNDS says how many rounds are
run.
"""

import os
import random
import signal

import pytest

from conftest import build, eventually, fetch, replace
from identities import arn, user
from networks import healed
from paced import PacedLoad, PacedWorkload
from plans import day, keyed_api, make_key, make_plan, used
from workload import UNCERTAIN, leader_of

ROUNDS = int(os.environ.get("TURNPIKE_CRASH_ROUNDS", "5"))
MOCK = {"type": "MOCK", "requestTemplates": {"application/json": '{"statusCode": 200}'}}


def deploy(node):
    client = node.client()
    api, resource = build(client, None, integration=MOCK)
    place = {"restApiId": api, "resourceId": resource, "httpMethod": "GET", "statusCode": "200"}
    client.put_method_response(**place)
    client.put_integration_response(**place)
    client.create_deployment(restApiId=api, stageName="prod")
    return api


def serves(node, api):
    return fetch(node.url(api, "prod", "/pets")).status == 200


def same_everywhere(workload, cluster):
    for node in cluster:
        eventually(lambda node=node: works(node), what=f"node {node.number} takes part again")
        workload.check(node)


def works(node):
    try:
        return node.client().get_rest_apis(limit=1)["items"]
    except UNCERTAIN:
        return False


def test_a_leader_that_is_cut_off_is_replaced_and_goes_on_serving(network, cluster):
    api = deploy(cluster[0])
    with PacedWorkload(cluster) as workload:
        workload.progress(5)
        leader = leader_of(cluster)
        others = [node for node in cluster if node is not leader]
        with healed(network):
            network.isolate(leader, cluster)

            def replaced():
                status = others[0].status()
                return status and status["node"]["leader"] not in (None, leader.number)

            eventually(replaced, what="another leader")
            assert others[1].client().create_rest_api(name="among-the-others")["id"]
            # What it served it serves; nothing new can be agreed on with it.
            assert all(serves(node, api) for node in cluster)
            with pytest.raises(UNCERTAIN):
                leader.client().create_rest_api(name="alone")
    same_everywhere(workload, cluster)


def test_ways_that_come_and_go_lose_nothing(network, cluster):
    chance = random.Random(7)
    api = deploy(cluster[0])
    with PacedWorkload(cluster) as workload:
        for _ in range(ROUNDS):
            with healed(network):
                # One of the two: with both there may be no majority left.
                if chance.random() < 0.5:
                    network.cut(*chance.sample(cluster, 2))
                else:
                    network.isolate(chance.choice(cluster), cluster)
                assert all(serves(node, api) for node in cluster)
                workload.progress(5)
            workload.progress(5)
    same_everywhere(workload, cluster)


def test_a_leader_that_stands_still_is_replaced(cluster):
    with PacedWorkload(cluster) as workload:
        for _ in range(min(ROUNDS, 3)):
            workload.progress(5)
            leader = leader_of(cluster)
            others = [node for node in cluster if node is not leader]
            leader.process.send_signal(signal.SIGSTOP)
            try:
                assert eventually(lambda: written(others[0]), what="a write among the others")
            finally:
                leader.process.send_signal(signal.SIGCONT)
    same_everywhere(workload, cluster)


def written(node):
    try:
        return node.client().create_rest_api(name="meanwhile")["id"]
    except UNCERTAIN:
        return None


def test_a_node_that_is_cut_off_lets_in_nobody_who_may_be_deleted(network, cluster):
    deploy(cluster[0])
    iam = cluster[0].client("iam")
    alone = cluster[2]
    with user(iam, "ann") as ann:
        caller = lambda **made: alone.client("sts", **made).get_caller_identity()["Arn"]
        assert caller(**ann) == arn("user", "ann")
        with healed(network):
            network.isolate(alone, cluster)
            with pytest.raises(UNCERTAIN):
                caller(**ann)
            # The root user can always see to a node.
            assert caller().endswith(":root")
        eventually(lambda: works(alone), what="the node takes part again")


def test_a_node_that_is_cut_off_spends_no_more_of_a_quota_than_it_holds(cluster, network):
    quota = 1000
    client = cluster[0].client()
    api, _ = keyed_api(cluster[0])
    plan = make_plan(client, api, quota=day(quota))
    key, value = make_key(client, plan)
    alone, others = cluster[2], cluster[:2]
    url = lambda node: node.url(api, "prod", "/pets")
    with (
        PacedLoad([url(node) for node in others], value, clients=2) as load,
        PacedLoad([url(alone)], value, clients=2) as cut,
    ):
        eventually(lambda: load.allowed + cut.allowed > quota / 10, what="some use")
        with healed(network):
            network.isolate(alone, cluster)
            # Nobody can tell it whether anything is left: it lets nobody through whom it has no
            # token for.
            eventually(
                lambda: cut.counts[429, "Too Many Requests"] > 2,
                within=60,
                what="refusals without a majority",
            )
            eventually(lambda: load.refused > 50, within=60, what="a quota that is used up")
            assert load.allowed + cut.allowed <= quota
        eventually(
            lambda: cut.refused > 50 and load.allowed + cut.allowed == quota,
            within=60,
            what="all of the quota",
        )
    assert load.allowed + cut.allowed == quota, (load.counts, cut.counts)
    assert used(client, plan, key) == [[quota, 0]]
    # One that may serve anyway does, and counts afterwards.
    client.tag_resource(
        resourceArn=f"arn:aws:apigateway:us-east-1::/usageplans/{plan}",
        tags={"turnpike:availability": "prefer-serving"},
    )
    client.update_usage(usagePlanId=plan, keyId=key, patchOperations=replace("/remaining", "1000"))
    with healed(network):
        network.isolate(alone, cluster)
        with PacedLoad([url(alone)], value, clients=1) as load:
            eventually(
                lambda: load.allowed > 30,
                within=90,
                what="requests that are let through without tokens",
            )
        assert set(load.counts) == {(200, "")}
    eventually(
        lambda: used(client, plan, key)[0][0] == quota + load.allowed,
        within=60,
        what="usage that is counted",
    )
