"""A stop or a killed process loses no count and no quota, with or without a majority."""

import socket

import pytest

import http2
import sockets
from conftest import Node, eventually
from customers import PREFER_SERVING, THROTTLE, Customers, month, start_together, waits
from plans import Load, day, keyed_api
from shrinking import states
from workload import leader_of

QUOTA = 300


@pytest.fixture(scope="module")
def api(three):
    return keyed_api(three[0])[0]


def recover(cluster):
    start_together([node for node in cluster if node.process.poll() is not None])
    for node in cluster:
        eventually(lambda: node.command("cluster", "status", "--check").returncode == 0)


@pytest.fixture
def cluster(three):
    """The three nodes, with the leader first."""
    recover(three)
    leader = leader_of(three)
    return sorted(three, key=lambda node: node is not leader)


@pytest.mark.parametrize("victims", [[0], [1], [0, 1, 2]], ids=["leader", "follower", "all"])
def test_a_kill_changes_neither_the_bill_nor_the_quota(cluster, api, victims):
    # The smaller quota has no allowances, so its requests need leases.
    plans = {it: Customers(cluster[0], api, 10, quota=day(it)) for it in (20, QUOTA)}
    unlimited = Customers(cluster[0], api, 10)
    for customers in [*plans.values(), unlimited]:
        for node in cluster:
            assert customers.call(node) == {200: 10}
    for place in victims:
        cluster[place].kill()
    recover(cluster)
    assert unlimited.billed() == unlimited.served
    for quota, customers in plans.items():
        assert customers.billed() == customers.served
        assert customers.use_up(cluster[2], customers.keys[0]) == quota
        assert customers.billed() == customers.served


def test_a_kill_under_load_bills_every_response_and_at_most_the_requests_in_flight(cluster, api):
    customers, victim = Customers(cluster[0], api, 1, quota=day(1_000_000)), cluster[1]
    with Load([victim.url(api, "prod", "/pets")], customers.keys[0], clients=4) as load:
        eventually(lambda: load.allowed > 200)
        victim.kill()
    recover(cluster)
    assert load.allowed <= customers.billed().total() <= load.allowed + 4


def test_streams_and_websocket_messages_are_billed_after_a_kill(cluster, api):
    victim = cluster[1]
    chat = sockets.make(victim, {"$default": sockets.mock("{}") | {"ApiKeyRequired": True}})
    streams, messages = [Customers(victim, it, 1, quota=day(100_000)) for it in (api, chat)]
    with (
        http2.Client(
            socket.create_connection((victim.host, victim.ports["gateway"]), 30)
        ) as client,
        sockets.Socket(victim, chat, additional_headers={"x-api-key": messages.keys[0]}) as talker,
    ):
        path = f"/_aws/execute-api/{api}/prod/pets"
        begun = [client.begin(path, ("x-api-key", streams.keys[0])) for _ in range(9)]
        assert [client.answer(number).status for number in begun] == [200] * 9
        assert [talker.ask("hello") for _ in range(7)] == [{}] * 7
        victim.kill()
    recover(cluster)
    assert (streams.billed().total(), messages.billed().total()) == (9, 7)


def test_a_node_that_is_down_does_not_block_a_lowered_quota(cluster, api):
    customers = Customers(cluster[0], api, 20, quota=day(1_000_000))
    for node in cluster:
        assert customers.call(node) == {200: 20}
    cluster[2].kill()
    for node in cluster[:2]:
        eventually(lambda: states(node)[cluster[2].number] != "serving", pause=0.5)
    customers.set_quota(30)
    assert customers.call(cluster[1]) == {200: 20}
    recover(cluster)
    assert customers.use_up(cluster[2], customers.keys[0]) == 30
    assert customers.billed() == customers.served


def test_the_whole_cluster_stops_with_more_keys_than_one_report_holds(cluster, api):
    customers = Customers(cluster[0], api, 600, quota=day(3000)).wait_for_allowances(cluster)
    assert [node.stop() for node in cluster[:2]] == [0, 0]
    assert customers.call(cluster[2]) == {200: 600}
    assert cluster[2].stop() == 0
    recover(cluster)
    assert customers.billed() == customers.served


@pytest.mark.parametrize("end", [Node.stop, Node.kill])
def test_a_node_without_a_majority_serves_at_once_and_keeps_its_counts(cluster, api, end):
    alone = cluster[2]
    settings = [
        {"quota": day(QUOTA)},
        {"quota": month(10_000), "throttle": THROTTLE},
        {"quota": month(10_000), "tags": PREFER_SERVING},
        {"throttle": THROTTLE},
        {},
    ]
    plans = [Customers(alone, api, 10, **it).wait_for_allowances(cluster) for it in settings]
    for node in cluster[:2]:
        node.kill()
    waited = waits([alone])
    assert [customers.call(alone) for customers in plans] == [{200: 10}] * len(plans)
    assert waits([alone]) == waited
    end(alone)
    alone.start().wait_ready()
    assert [customers.call(alone) for customers in plans] == [{200: 10}] * len(plans)
    # The restart has not renewed the allowance, of which one request is left.
    strict, key = plans[0], plans[0].keys[0]
    assert strict.call(alone, [key] * 3) == {200: 1, 429: 2}
    alone.kill()
    recover(cluster)
    assert [it.billed() for it in plans] == [it.served for it in plans]
    assert strict.use_up(cluster[0], key) == QUOTA


def test_an_idle_node_that_restarts_without_a_majority_keeps_its_allowances(cluster, api):
    customers = Customers(cluster[0], api, 3, quota=day(QUOTA)).wait_for_allowances(cluster)
    for node in cluster[:2]:
        node.kill()
    assert cluster[2].stop() == 0
    assert customers.call(cluster[2].start().wait_ready()) == {200: 3}


def test_prefer_serving_exceeds_its_allowance_without_waiting_for_each_key(cluster, api):
    alone = cluster[2]
    customers = Customers(alone, api, 20, quota=day(100), tags=PREFER_SERVING)
    is_cut_off = lambda: float(alone.figures().get("turnpike_plans_cut_off", 0)) > 0
    eventually(lambda: not is_cut_off())
    for node in cluster[:2]:
        node.kill()
    # The node notices the outage when its report of these requests is overdue.
    assert customers.call(alone, customers.keys[:1] * 3) == {200: 3}
    eventually(is_cut_off, within=60)
    waited = waits([alone])
    assert customers.call(alone, customers.keys * 3) == {200: 60}
    assert waits([alone]) == waited
    recover(cluster)
    assert customers.billed() == customers.served
