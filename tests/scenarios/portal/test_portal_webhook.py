"""The webhook of a portal: events, signatures, and receivers that fail."""

import json
from collections.abc import Iterator

import pytest

from conftest import Node, eventually, nodes, replace
from plans import make_plan
from portal_accounts import BEHIND_PROXY, Store
from portal_webhooks import Receiver


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with nodes(
        tmp_path_factory.mktemp("webhook"), 1, lambda _: {"environment": BEHIND_PROXY}
    ) as it:
        yield it[0]


@pytest.fixture(scope="module")
def store(node: Node) -> Store:
    return Store(node)


def test_each_threshold_is_reported_once_and_only_for_served_requests(store: Store) -> None:
    client = store.node.client()
    plan = make_plan(client, store.url("").split("/")[-2], quota={"limit": 20, "period": "MONTH"})
    store.admin("PUT", f"offers/{plan}", requiresApproval=True)
    set_limit = lambda limit: client.update_usage_plan(
        usagePlanId=plan, patchOperations=replace("/quota/limit", str(limit))
    )
    with Receiver(store) as receiver:
        customer = store.customer()
        customer.act(f"/account/plans/{plan}/subscribe")
        store.admin("POST", f"customers/{customer.id}/subscriptions/{plan}/approve")
        value = customer.value(customer.act("/account/keys", name="mine").path.split("?")[0])
        assert {store.call(value) for _ in range(16)} == {200}
        receiver.summary(3)
        for limit in 16, 17, 15:
            set_limit(limit)
            receiver.summary(4)
        # Another customer's threshold shows that the changes above have been checked.
        other = store.customer()
        other.act(f"/account/plans/{store.free}/subscribe")
        assert {store.call(other.value(other.keys()[0])) for _ in range(4)} == {200}
        assert receiver.summary(6) == [
            ("subscription.requested", None, None),
            ("subscription.activated", None, None),
            ("quota.threshold_reached", 80, 16),
            ("quota.threshold_reached", 100, 16),
            ("subscription.activated", None, None),
            ("quota.threshold_reached", 80, 4),
        ]
        assert receiver.events[2]["data"]["customer"]["email"] == customer.email
        assert receiver.secret not in json.dumps(receiver.status())


def test_a_failing_receiver_gets_its_events_later_and_delays_no_other(store: Store) -> None:
    neighbor = Store(store.node)
    with Receiver(store, 307, None) as failing, Receiver(neighbor) as healthy:
        store.customer().act(f"/account/plans/{store.free}/subscribe")
        eventually(lambda: len(failing.attempts) == 2, what="a second attempt")
        neighbor.customer().act(f"/account/plans/{neighbor.free}/subscribe")
        healthy.summary(1)
        status = failing.status()
        assert (status["pendingEvents"], len(failing.attempts)) == (1, 2)
        assert status["lastError"]["message"] == "the receiver responded with status 307"
        failing.released.set()
        failing.summary(1)
        assert failing.attempts == failing.attempts[:1] * 3
        eventually(lambda: failing.status()["pendingEvents"] == 0)
        assert failing.status()["lastError"] is None
    metric = f'turnpike_portal_webhook_events_total{{portal="{store.portal.id}",result="failed"}}'
    assert store.node.figures()[metric] == "2"


def test_a_webhook_cannot_reach_the_admin_address(store: Store) -> None:
    store.admin("PUT", "settings", webhook={"url": f"{store.node.admin}/health/live"})
    store.customer().act(f"/account/plans/{store.free}/subscribe")
    error = eventually(lambda: store.admin("GET", "settings")["webhook"]["lastError"])
    assert "responded" not in error["message"], error
    store.admin("PUT", "settings", webhook=None)


def test_an_attempt_times_out(store: Store) -> None:
    with Receiver(store, None) as receiver:
        store.customer().act(f"/account/plans/{store.free}/subscribe")
        error = eventually(lambda: receiver.status()["lastError"])
        assert error["message"] == "the receiver did not respond within 15 s"
        receiver.summary(1)
