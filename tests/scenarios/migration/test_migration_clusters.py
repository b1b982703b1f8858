"""Between two clusters, Turnpike's own resources move too, or are reported."""

import datetime
import json
import pathlib

import pytest

from billing import Billing
from conftest import eventually, fetch, free_port, replace
from identities import statement, user
from migrations import migrate, pair
from plans import ask, make_key, used
from pools import proxy
from portal_accounts import BEHIND_PROXY, PASSWORD, Store
from signatures import signed

PARCELS = pathlib.Path(__file__).parents[1] / "portal/parcels.yaml"


@pytest.fixture
def both(tmp_path):
    with pair(tmp_path, BEHIND_PROXY, BEHIND_PROXY) as started:
        yield started


def test_a_pool_moves_with_its_api_unless_the_cluster_has_its_own(both, backend):
    source, target = both
    for node, pool, address in [
        (source, "shop", backend),
        (source, "unused", backend),
        (source, "shared", f"127.0.0.1:{free_port()}"),
        (target, "shared", backend),
    ]:
        node.command("backends", "add", pool, address).check_returncode()
    for pool in ("shop", "shared"):
        api = proxy(source, f"{pool}.elb.turnpike.internal")("").split("/")[-2]
        migrate(source.admin, target, "--api", api)
        assert fetch(target.url(api, "prod", "/a")).json()["path"] == "/a"
        assert migrate(source.admin, target, "--api", api).writes == 0
    assert "unused" not in target.command("backends", "list").stdout


def test_whatever_stays_behind_is_reported(both, backend):
    source, target = both
    source.command("backends", "add", "shop", backend)
    proxy(source, "shop.elb.turnpike.internal")
    source.client("s3").create_bucket(Bucket="uploads")
    portal = Store(source).portal
    denied = statement("turnpike:ExportDocuments", effect="Deny")
    with user(source.client("iam"), "reader", statement("*"), denied) as keys:
        limited = migrate(source.admin, target, key=keys["key"], secret=keys["secret"], check=False)
        result = migrate(source.admin, target, "--leave-portals")
    assert limited.returncode == 1 and limited.findings("backend pool shop")
    for name in ("uploads", "reader", f"Shop ({portal.id})", "the audit trail"):
        assert result.findings(name), name
    assert not result.findings("does not know")


def test_a_validating_http_api_moves_in_one_run_with_its_reference(both, backend):
    flags = ["--backend", f"http://{backend}", "--type", "http", "--validate", "--stage", "live"]
    done = both[0].command("import", PARCELS, *flags, "--output", "json")
    api = json.loads(done.stdout)["api"]["apiId"]
    result = migrate(both[0].admin, both[1])
    assert [it for it in result.findings(api) if it["level"] != "note"] == []
    old, new = [fetch(it.command("docs", api, "live").stdout.strip()).text for it in both]
    addresses = [it.address("gateway") for it in both]
    assert old.replace(*addresses) == new and "Not scanned yet" in new


def test_a_portal_moves_with_its_customers_and_follows_their_changes(both):
    (source, target), store = both, Store(both[0])
    staying, suspended, deleted = customers = [store.customer() for _ in range(3)]
    for customer in customers:
        customer.act(f"/account/plans/{store.free}/subscribe")
    values, adopted = [it.value(it.keys()[0]) for it in customers], {}
    for action in ("roll", "revoke"):
        key, value = make_key(source.client(), store.pro)
        link = store.admin("POST", "invitations", email=f"{action}@example.com", key=key)["url"]
        adopted[action] = key, link
        values.append(value)
    statuses = lambda: [ask(target.url(store.api, "prod", "/pets"), it).status for it in values]
    with Billing(store) as billing:
        dry = migrate(source.admin, target, "--dry-run")
        assert dry.report["resources"] == migrate(source.admin, target).report["resources"]
        assert statuses() == [200] * 5 and migrate(source.admin, target).writes == 0

        store.admin("POST", f"customers/{suspended.id}/suspend")
        store.admin("DELETE", f"customers/{deleted.id}")
        for action, (key, link) in adopted.items():
            holder = store.client()
            holder.submit(holder.get(link), "/invitation", {"password": PASSWORD})
            holder.act(f"/account/keys/{key}/{action}")
        billing.expect("customer.suspended", "subscription.canceled", "customer.deleted")
        migrate(source.admin, target)
        assert statuses() == [200, 403, 403, 200, 403]
        assert [used(target.client(), store.pro, key)[0][0] for key, _ in adopted.values()] == [
            2,
            1,
        ]

        # The target signs with the same secret, and has not repeated the source's events.
        moved = store.client(target)
        moved.sign_in(staying.email)
        moved.act(f"/account/plans/{store.pro}/subscribe")
        billing.expect("subscription.requested")
    trail = eventually(lambda: target.command("audit", "--output", "json").stdout)
    assert "ImportDocuments" in trail and "sales/portals" not in trail


def test_the_routes_for_documents_reach_no_identities_or_keys(one):
    make_key(one.client())
    url = f"{one.admin}/_turnpike/documents"
    for prefix in ("apikeys", "identity"):
        assert signed(f"{url}?prefix={prefix}", service="apigateway").json()["item"] == []
    body = json.dumps({"identity/users/eve": "e30="}).encode()
    assert signed(url, method="PUT", body=body, service="apigateway").status == 400


@pytest.mark.parametrize("has_earlier_runs", [False, True])
def test_ended_subscriptions_are_billed_after_a_move(both, has_earlier_runs):
    (source, target), store = both, Store(both[0])
    patch = replace("/quota/period", "DAY")
    source.client().update_usage_plan(usagePlanId=store.free, patchOperations=patch)
    canceled, switched, deleted = customers = [store.customer() for _ in range(3)]
    for customer in customers:
        customer.act(f"/account/plans/{store.free}/subscribe")
    if has_earlier_runs:
        migrate(source.admin, target)
    assert [store.call(it.value(it.keys()[0])) for it in customers] == [200] * 3
    # Requests on the month's first day.
    key = store.admin("GET", f"customers/{canceled.id}")["accountKeyId"]
    first = datetime.datetime.now(datetime.UTC).date().replace(day=1)
    url = f"{source.admin}/_turnpike/migrations/other/usage/{store.free}?startDate={first}"
    signed(url, method="PUT", body=json.dumps({key: [[2, 3]]}).encode(), service="apigateway")
    canceled.act(f"/account/plans/{store.free}/cancel")
    source.command("portal", "change-plan", "Shop", switched.id, store.pro)
    store.admin("DELETE", f"customers/{deleted.id}")
    if has_earlier_runs:
        migrate(source.admin, target, "--api", store.api)
    migrate(source.admin, target)
    old, new = [
        json.loads(it.command("portal", "usage", "Shop", "--output", "json").stdout) for it in both
    ]
    assert old == new and sorted(it["requests"] for it in new["usage"]) == [0, 1, 1, 3]
