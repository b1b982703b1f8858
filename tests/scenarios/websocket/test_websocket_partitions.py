"""Connections of nodes that are cut off from others: `$disconnect` runs at most once for each, and
no answer claims what is not known."""

import contextlib

import botocore.exceptions
import pytest
from websockets.exceptions import ConnectionClosed

from conftest import eventually, refused
from networks import healed, ip
from sockets import (
    DISCONNECTED,
    GONE,
    ME,
    Socket,
    Told,
    http_proxy,
    make,
    management,
    posts,
    recorded,
    sockets,
    wait_until_replicated,
)


@pytest.fixture
def backend(network):
    """The backend of `$disconnect`. Every node reaches it, whatever is cut."""
    address = f"10.211.{network.third}.254"
    ip("addr", "add", f"{address}/24", "dev", network.bridge)
    return Told(address)


@pytest.fixture
def api(cluster, backend):
    return make(cluster[0], {"me": ME, "$disconnect": http_proxy(backend.url, DISCONNECTED)})


def in_order(cluster, first):
    """A node, the one that has the replica of its connections, and the third."""
    others = sorted(
        (node for node in cluster if node is not first),
        key=lambda node: (node.number < first.number, node.number),
    )
    return first, *others


def post(node, api, identifier, text):
    """The status that a post is answered with."""
    try:
        management(node, api).post_to_connection(ConnectionId=identifier, Data=text.encode())
    except botocore.exceptions.ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
    return 200


def both_ways(network, one, other):
    network.cut(one, other)
    network.cut(other, one)


def heard_until(client, last):
    """All that a client hears, up to this text."""
    heard = [client.hear(30)]
    while heard[-1] != last:
        heard.append(client.hear(30))
    return heard


@pytest.mark.parametrize("deaf", ["the one who asks", "the one who is asked"])
def test_a_connection_that_cannot_be_reached_is_not_reported_as_gone(
    network, cluster, api, backend, deaf
):
    """The link between two nodes is cut in one direction; the third node reaches both."""
    owner, asking, third = cluster
    with Socket(owner, api) as client:
        identifier = client.id
        wait_until_replicated(owner)
        assert post(asking, api, identifier, "before") == 200
        with healed(network):
            network.cut(*((owner, asking) if deaf == "the one who asks" else (asking, owner)))
            # The message may have arrived or not, and the answer says so.
            assert post(asking, api, identifier, "who knows") == 500
            assert post(third, api, identifier, "by another way") == 200
            # The same holds in the other direction.
            with Socket(asking, api) as other:
                assert post(owner, api, other.id, "who knows") == 500
        eventually(
            lambda: post(asking, api, identifier, "after") == 200, what="the way to be there again"
        )
        assert post(third, api, identifier, "last") == 200
        heard = heard_until(client, "last")
        assert heard.count("who knows") <= 1, heard
        assert [text for text in heard if text not in ("who knows", "after")] == [
            "before",
            "by another way",
            "last",
        ], heard
    eventually(lambda: len(backend.told) == 2, what="the ends of both")
    assert {code for _, code in recorded(backend.told)} == {"1000"}


def test_disconnect_runs_once_if_a_live_node_is_taken_for_dead(network, cluster, api, backend):
    owner, _, third = in_order(cluster, cluster[2])
    clients = [Socket(owner, api) for _ in range(5)]
    identifiers = [client.id for client in clients]
    wait_until_replicated(owner)
    with Socket(third, api) as elsewhere, contextlib.ExitStack() as stack:
        with healed(network):
            network.isolate(owner, cluster)
            # It ends while the others can't know: they will run its `$disconnect`, and its own
            # node must not.
            clients[0].close()
            eventually(
                lambda: len(backend.told) >= 5,
                within=60,
                what="$disconnect for those of the node that is cut off",
            )
            refused(
                lambda: management(third, api).post_to_connection(
                    ConnectionId=identifiers[1], Data=b"x"
                ),
                *GONE,
            )
            # The node goes on by itself, and does not claim what it can't know of others.
            fresh = stack.enter_context(Socket(owner, api))
            assert post(owner, api, fresh.id, "alone") == 200
            assert fresh.hear() == "alone"
            passing = Socket(owner, api)
            passing_id = passing.id
            passing.close()
            assert post(owner, api, elsewhere.id, "x") == 500
        for client in clients[1:]:
            with pytest.raises(ConnectionClosed):
                client.hear(30)
            assert client.connection.close_code == 1001
        # A connection that was not replicated could not be taken over: it is still open, and every
        # node reaches it.
        for node in cluster:
            eventually(
                lambda node=node: post(node, api, fresh.id, f"again {node.number}") == 200,
                what="the node to be reached",
            )
        assert {f"again {node.number}" for node in cluster} <= set(
            heard_until(fresh, f"again {cluster[-1].number}")
        )
    expected = [(each, "1006") for each in identifiers] + [
        (each, "1000") for each in (fresh.id, elsewhere.id, passing_id)
    ]
    eventually(lambda: len(backend.told) >= len(expected), what="the last ends")
    assert recorded(backend.told) == sorted(expected)


def test_disconnect_waits_until_a_node_that_was_cut_off_is_back(network, cluster, api, backend):
    owner, _, third = in_order(cluster, cluster[1])
    with sockets(*[(owner, api)] * 2) as (leaving, staying):
        identifiers = [leaving.id, staying.id]
        wait_until_replicated(owner)
        with healed(network):
            network.isolate(owner, cluster)
            leaving.close()
        eventually(lambda: recorded(backend.told) == [(identifiers[0], "1000")], what="its end")
        eventually(lambda: posts(third, api, identifiers[1]), what="the other one to be reached")
        assert staying.hear() == "x"
    eventually(lambda: len(backend.told) >= 2, what="the other one's end")
    assert recorded(backend.told) == sorted((each, "1000") for each in identifiers)


def test_a_replica_that_was_cut_off_is_worthless_once_there_is_another(
    network, cluster, api, backend
):
    owner, replica, _ = in_order(cluster, cluster[0])
    clients = [Socket(owner, api) for _ in range(6)]
    identifiers = [client.id for client in clients]
    wait_until_replicated(owner)
    with healed(network):
        both_ways(network, owner, replica)
        clients[0].close()
        # `$disconnect` runs once the old replica can't be used for a takeover any more. Its node
        # still has the records.
        eventually(
            lambda: recorded(backend.told) == [(identifiers[0], "1000")],
            within=60,
            what="another replica",
        )
        wait_until_replicated(owner)
        owner.kill()
        eventually(lambda: len(backend.told) >= 6, within=60, what="$disconnect for the others")
    expected = [(identifiers[0], "1000")] + [(each, "1006") for each in identifiers[1:]]
    assert recorded(backend.told) == sorted(expected)
    # When the node is back, no `$disconnect` runs again.
    owner.start()
    owner.wait_ready()
    with Socket(owner, api) as fresh:
        eventually(lambda: posts(replica, api, fresh.id), what="the node to be reached again")
        expected.append((fresh.id, "1000"))
    eventually(lambda: len(backend.told) >= 7, what="the last end")
    assert recorded(backend.told) == sorted(expected)
