"""What a billing system needs: events, the export, checkouts, and customers who have a key."""

import csv
import json
from urllib.parse import quote

import pytest

from billing import Billing
from conftest import eventually, replace
from identities import statement, user
from plans import keyed_api, make_key, make_plan, used
from portal_accounts import BEHIND_PROXY, PASSWORD, Store

NODE_ENVIRONMENT = BEHIND_PROXY
ACTIVATED, CANCELED = "subscription.activated", "subscription.canceled"
REQUESTED = "subscription.requested"


@pytest.fixture
def store(node):
    made = Store(node)
    yield made
    made.portal.delete()


def command(store, verb, *words, **environment):
    return store.node.command("portal", verb, store.portal.id, *words, **environment)


def export(store, *words):
    return json.loads(command(store, "usage", *words, "--output", "json").stdout)["usage"]


def subscriber(store):
    customer = store.customer()
    customer.act(f"/account/plans/{store.free}/subscribe")
    return customer


def test_every_change_sends_an_event(store):
    free, pro, client = store.free, store.pro, store.node.client()
    with Billing(store, events=["*"]) as billing:
        customer = store.customer()
        billing.expect("customer.created", "customer.updated")
        key = store.admin("GET", f"customers/{customer.id}")["accountKeyId"]
        own = lambda plan, verb: customer.act(f"/account/plans/{plan}/{verb}")
        seller = lambda verb, *words: command(store, verb, customer.id, *words).check_returncode()
        aws = lambda operation, members: getattr(client, operation)(**members)
        member = {"usagePlanId": free, "keyId": key}
        joining = member | {"keyType": "API_KEY"}
        disabling = {"apiKey": key, "patchOperations": replace("/enabled", "false")}
        for (act, *arguments), events, plan in [
            ((own, pro, "subscribe"), [REQUESTED], pro),
            ((own, pro, "cancel"), ["subscription.withdrawn"], pro),
            ((own, pro, "subscribe"), [REQUESTED], pro),
            ((seller, "reject"), ["subscription.rejected"], pro),
            ((own, free, "subscribe"), [ACTIVATED], free),
            ((own, free, "cancel"), [CANCELED], free),
            ((own, free, "subscribe"), [ACTIVATED], free),
            ((own, pro, "subscribe"), [REQUESTED], pro),
            ((seller, "approve"), [CANCELED, ACTIVATED], pro),
            ((seller, "change-plan", free), [CANCELED, ACTIVATED], free),
            ((seller, "suspend"), ["customer.suspended"], None),
            ((seller, "resume"), ["customer.resumed"], None),
            ((aws, "delete_usage_plan_key", member), [CANCELED], free),
            ((aws, "create_usage_plan_key", joining), [ACTIVATED], free),
            ((aws, "update_api_key", disabling), ["customer.suspended"], None),
            ((seller, "delete-customer"), [CANCELED, "customer.deleted"], None),
        ]:
            act(*arguments)
            data = billing.expect(*events)
            assert (data["customer"]["email"], data["plan"]["id"]) == (customer.email, plan)


def test_deleting_a_plan_or_a_portal_ends_its_subscriptions(node):
    store, client = Store(node), node.client()
    subscriber(store).act(f"/account/plans/{store.pro}/subscribe")
    command(store, "change-plan", subscriber(store).id, store.pro)
    with Billing(store, events=["subscription.*"]) as billing:
        removal = {"op": "remove", "path": "/apiStages", "value": f"{store.api}:prod"}
        client.update_usage_plan(usagePlanId=store.pro, patchOperations=[removal])
        client.delete_usage_plan(usagePlanId=store.pro)
        assert billing.expect("subscription.rejected", CANCELED)["plan"]["id"] == store.pro
        assert [it["planId"] for it in export(store) if it["planDeleted"]] == [store.pro]
        store.portal.delete()
        assert billing.expect(CANCELED)["plan"]["id"] == store.free


def test_the_export_has_every_subscription_of_the_period(store):
    idle, canceled, deleted = [subscriber(store) for _ in range(3)]
    canceled.act(f"/account/plans/{store.free}/cancel")
    assert store.call(deleted.value(deleted.keys()[0])) == 200
    store.admin("DELETE", f"customers/{deleted.id}")
    store.customer().act(f"/account/plans/{store.pro}/subscribe")
    rows = list(csv.DictReader(command(store, "usage", "--output", "csv").stdout.splitlines()))
    assert {it["customer"]: (it["email"], it["requests"], bool(it["end"])) for it in rows} == {
        idle.id: (idle.email, "0", False),
        canceled.id: (canceled.email, "0", True),
        deleted.id: ("", "1", True),
    }
    assert all(it["start"].endswith("Z") for it in rows)
    assert export(store, "--from", "2020-01-01", "--to", "2020-01-31") == []


def test_deliveries_follow_standard_webhooks(store):
    with Billing(store) as billing:
        billing.script = [(429, {"Retry-After": "3"}), (410, {})]
        subscriber(store)
        billing.expect(ACTIVATED)
        first = billing.headers
        billing.expect(ACTIVATED)
        assert int(billing.headers["webhook-timestamp"]) >= int(first["webhook-timestamp"]) + 3
        eventually(lambda: "stopped after status 410" in command(store, "settings").stdout)
        billing.secrets.append(billing.register(rotateSecret=True)["secret"])
        billing.expect(ACTIVATED)
        assert billing.headers["webhook-id"] == first["webhook-id"]
        assert len(set(billing.secrets)) == 2


def test_a_plan_has_a_price_a_checkout_or_a_message(store):
    url = "https://pay.example.com/?reference={customer}&email={email}"
    assert not command(store, "offer", store.free, "--price", "<b>$9", "--checkout-url", url).stderr
    customer = store.customer()
    assert "&lt;b&gt;$9" in customer.get("/account/plans").text
    page = customer.act(f"/account/plans/{store.free}/subscribe")
    assert url.format(customer=customer.id, email=quote(customer.email)) in page.links
    assert store.call(customer.value(customer.keys()[0])) == 403
    # A new price leaves the need for approval as it is.
    command(store, "offer", store.pro, "--price", "$59").check_returncode()
    with Billing(store) as billing:
        customer.act(f"/account/plans/{store.pro}/subscribe", message="Order\r\n17")
        assert billing.expect(REQUESTED)["message"] == "Order 17"
    assert "Order 17" in command(store, "pending").stdout


def test_a_plan_without_a_stage_of_the_portal_gets_a_warning(store):
    client = store.node.client()
    empty = client.create_usage_plan(name="empty")["id"]
    for plan in (empty, make_plan(client, keyed_api(store.node)[0])):
        assert "includes no stage of this portal" in command(store, "offer", plan).stderr


@pytest.mark.parametrize(("action", "status"), [("roll", 200), ("revoke", 403)])
def test_an_existing_key_keeps_its_value_and_its_usage(store, action, status):
    client, customer = store.node.client(), store.client()
    key, value = make_key(client, store.free)
    assert store.call(value) == 200
    link = command(store, "invite", "old@example.com", "--key", key).stdout.split()[-1]
    customer.submit(customer.get(link), "/invitation", {"password": PASSWORD})
    (path,) = customer.keys()
    assert customer.value(path) == value and store.call(value) == 200
    assert [it["requests"] for it in export(store)] == [2]
    assert "already belongs" in command(store, "invite", "new@example.com", "--key", key).stderr

    second = customer.value(customer.act("/account/keys", name="second").path)
    customer.act(f"{path}/{action}")
    statuses = [store.call(it) for it in [value] + [second] * 4]
    assert (statuses[0], statuses.count(200), statuses[-1]) == (status, 3, 429)
    assert used(client, store.free, key) == [[5, 0]]


def test_the_seller_can_correct_an_invitation_and_revoke_its_key(store):
    key, value = make_key(store.node.client(), store.pro)
    with Billing(store) as billing:
        command(store, "invite", "typo@example.com", "--key", key)
        assert billing.expect(ACTIVATED)["existingKey"]
    command(store, "delete-customer", "typo@example.com").check_returncode()
    assert store.call(value) == 200
    customer = store.customer()
    second = customer.value(customer.act("/account/keys", name="second").path)
    command(store, "invite", customer.email, "--key", key).check_returncode()
    assert [it["requests"] for it in export(store)] == [1]
    store.node.command("keys", "revoke", key).check_returncode()
    assert [store.call(value), store.call(second)] == [403, 200]
    assert "portal suspend" in store.node.command("keys", "revoke", key).stderr


def test_giving_away_a_key_needs_permissions_for_the_key(store):
    key, _ = make_key(store.node.client(), store.free)
    statements = statement("*"), statement("apigateway:DELETE", effect="Deny")
    with user(store.node.client("iam"), "seller", *statements) as seller:
        keys = {
            "TURNPIKE_ROOT_ACCESS_KEY_ID": seller["key"],
            "TURNPIKE_ROOT_SECRET_ACCESS_KEY": seller["secret"],
        }
        done = command(store, "invite", "a@example.com", "--key", key, **keys)
    assert "apigateway:DELETE" in done.stderr and not store.admin("GET", "customers")["customers"]


def test_a_customer_sees_the_last_use_of_each_key(store):
    customer = subscriber(store)
    customer.act("/account/keys", name="spare")
    first, spare = customer.keys()
    assert store.call(customer.value(first)) == 200
    eventually(lambda: "Last used" in customer.get(first).text)
    assert "No recorded use" in customer.get(spare).text
