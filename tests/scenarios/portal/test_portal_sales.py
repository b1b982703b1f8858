"""A customer's keys share the subscription's quota, and the seller manages both."""

import datetime
import json
import pathlib
from collections.abc import Iterator

import botocore.credentials
import pytest

import http_apis
import sockets
from conftest import Answer, Node, eventually, nodes, refused, replace
from identities import statement, user
from plans import Load, ask, make_plan
from portal_accounts import BEHIND_PROXY, Client, Store
from signatures import ROOT, signed


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    with nodes(tmp_path_factory.mktemp("sales"), 3, lambda _: {"environment": BEHIND_PROXY}) as all:
        yield all


@pytest.fixture(scope="module")
def store(three: list[Node]) -> Store:
    return Store(three[0])


def api_of(store: Store) -> str:
    return store.url("").split("/")[-2]


def offer(store: Store, limit: int | None, api: str = "", stage: str = "prod", **more) -> str:
    quota = {"quota": {"limit": limit, "period": "MONTH"}} if limit else {}
    plan = make_plan(store.node.client(), api or api_of(store), stage, **quota, **more)
    store.admin("PUT", f"offers/{plan}")
    return plan


def subscriber(store: Store, plan: str) -> tuple[Client, str]:
    """A new customer of a plan, and the path of the customer's first key."""
    customer = store.customer()
    customer.act(f"/account/plans/{plan}/subscribe")
    return customer, customer.keys()[0]


def shown(store: Store, customer: Client) -> dict:
    return store.admin("GET", f"customers/{customer.id}")


def statuses(three: list[Node], store: Store, value: str) -> list[int]:
    return [ask(node.url(api_of(store), "prod", "/pets"), value).status for node in three]


def request(store: Store, method: str, path: str, body: object = None, by=ROOT) -> Answer:
    url = f"{store.node.admin}/_turnpike/portals/{store.portal.id}/{path}"
    headers = {"Content-Type": "application/json"}
    return signed(
        url, by, method, json.dumps(body or {}).encode(), headers=headers, service="apigateway"
    )


def today() -> str:
    date = datetime.datetime.now(datetime.UTC).date()
    return f"from={date}&to={date}"


def test_a_roll_under_load_fails_no_call_and_brings_no_quota(three, store: Store) -> None:
    urls, plan = [node.url(api_of(store), "prod", "/pets") for node in three], offer(store, 100_000)
    store.admin("PUT", "settings", gracePeriodSeconds=3600)
    customer, key = subscriber(store, plan)
    values = [customer.value(key)]
    with Load(urls, values[0], clients=1) as old:
        eventually(lambda: old.allowed > 30)
        values.append(customer.value(customer.act(f"{key}/roll").path.split("?")[0]))
        with Load(urls, values[1], clients=1) as new:
            before = old.allowed
            eventually(lambda: new.allowed > 30 and old.allowed > before + 30)
    assert set(old.counts) | set(new.counts) == {(200, "")}
    # The limit is set only now, so that the roll comes before it on a machine of any speed.
    limit = old.allowed + new.allowed + 150
    lower = replace("/quota/limit", str(limit))
    store.node.client().update_usage_plan(usagePlanId=plan, patchOperations=lower)
    with Load(urls, values[0], clients=1) as old, Load(urls, values[1], clients=1) as new:
        eventually(lambda: old.refused and new.refused and old.allowed + new.allowed >= 150)
    assert set(old.counts) | set(new.counts) == {(200, ""), (429, "Limit Exceeded")}
    assert old.allowed + new.allowed == 150
    usage = shown(store, customer)["subscriptions"][0]["usage"]
    assert (usage["used"], usage["remaining"]) == (limit, 0)


def test_a_rolled_key_ends_with_its_grace_period_on_every_api(three, store: Store, backend) -> None:
    http = http_apis.HttpApi(three, Tags={"turnpike:rest-features": "api-keys"})
    http.route("GET /pets", http_apis.url(f"http://{backend}"), ApiKeyRequired=True)
    paid = sockets.mock('{"paid": true}') | {"ApiKeyRequired": True}
    socket_api = sockets.make(three[0], {"$default": paid})
    customer, key = subscriber(store, offer(store, None))
    headers = {"turnpike:rate-limit-headers": "on"}
    for plan in offer(store, 500, http.id, "$default", tags=headers), offer(store, 500, socket_api):
        customer.act(f"/account/plans/{plan}/subscribe")
    old = {"X-Api-Key": customer.value(key)}
    assert "r=499" in http.ask("GET /pets", old).headers["RateLimit"]
    store.admin("PUT", "settings", gracePeriodSeconds=2)
    with sockets.Socket(three[1], socket_api, additional_headers=old) as socket:
        assert socket.ask("hello") == {"paid": True}
        new = customer.act(f"{key}/roll").path.split("?")[0]
        eventually(lambda: store.call(old["X-Api-Key"]) == 403)
        assert socket.ask("hello")["message"] == "Forbidden"
    assert {http.ask("GET /pets", old).status for _ in three} == {403}
    assert f"id={new.split('/')[-1]} " in ask(store.url("/pets"), customer.value(new)).text
    remaining = lambda: store.node.client().get_api_keys(customerId=customer.id)["items"]
    eventually(lambda: len(remaining()) == 2, what="the deletion of the old key")
    tags = {"turnpike:portal": store.portal.id, "turnpike:customer": customer.id}
    assert [it["tags"] for it in remaining()] == [tags, tags]


def test_keys_and_rolls_are_bounded(three, store: Store) -> None:
    store.admin("PUT", "settings", gracePeriodSeconds=3600)
    customer = store.customer()
    # Each node has its own rate limit for new keys.
    other = store.client(three[1])
    other.cookies = customer.cookies
    for number in range(10):
        assert customer.act("/account/keys", name=f"key {number}").status == 200
    assert "at most 10 keys" in customer.act("/account/keys", name="one more").text
    first = key = customer.keys()[0]
    for _ in range(10):
        key = other.act(f"{key}/roll").path.split("?")[0]
    assert "At most 10 rolled keys" in other.act(f"{key}/roll").text
    assert "already rolled" in other.act(f"{first}/roll").text
    assert len(shown(store, customer)["keys"]) == 20


def test_switching_plans_brings_no_quota(three, store: Store) -> None:
    small, large = offer(store, 3), offer(store, 5)
    customer, key = subscriber(store, small)
    value = customer.value(key)
    assert [store.call(value) for _ in range(4)] == [200, 200, 200, 429]
    customer.act(f"/account/plans/{small}/cancel")
    assert statuses(three, store, value) == [403] * 3
    customer.act(f"/account/plans/{large}/subscribe")
    assert [store.call(value) for _ in range(3)] == [200, 200, 429]
    for old, new in (large, small), (small, large):
        store.admin("POST", f"customers/{customer.id}/subscriptions/{old}/move", planId=new)
        assert statuses(three, store, value) == [429] * 3
    usage = shown(store, customer)["subscriptions"][0]["usage"]
    assert (usage["used"], usage["limit"], usage["remaining"]) == (5, 5, 0)
    rows = store.admin("GET", f"usage?{today()}")["usage"]
    own = {
        it["planId"]: (it["subscribed"], it["days"])
        for it in rows
        if it["customerId"] == customer.id
    }
    assert own == {small: (False, [3]), large: (True, [2])}


def test_the_portal_follows_aws_operations(three, store: Store) -> None:
    client, plan = three[2].client(), offer(store, None)
    customer, key = subscriber(store, plan)
    value, key_id = customer.value(key), key.split("/")[-1]
    account = shown(store, customer)["accountKeyId"]
    enable = lambda key, state: client.update_api_key(
        apiKey=key, patchOperations=replace("/enabled", state)
    )
    member = {"usagePlanId": plan, "keyId": account}
    suspension = f"customers/{customer.id}/"
    for change, status, expected in [
        (lambda: None, 200, ("active", 1, [True])),
        (lambda: enable(key_id, "false"), 403, ("active", 1, [False])),
        (lambda: enable(key_id, "true"), 200, ("active", 1, [True])),
        (lambda: enable(account, "false"), 403, ("suspended", 1, [True])),
        (lambda: store.admin("POST", suspension + "resume"), 200, ("active", 1, [True])),
        (lambda: client.delete_usage_plan_key(**member), 403, ("active", 0, [True])),
        (
            lambda: client.create_usage_plan_key(**member, keyType="API_KEY"),
            200,
            ("active", 1, [True]),
        ),
        (lambda: store.admin("POST", suspension + "suspend"), 403, ("suspended", 1, [True])),
        (lambda: client.delete_api_key(apiKey=account), 403, ("suspended", 0, [True])),
        (lambda: store.admin("POST", suspension + "resume"), 403, ("active", 0, [True])),
        (
            lambda: client.create_usage_plan_key(**member, keyType="API_KEY"),
            200,
            ("active", 1, [True]),
        ),
    ]:
        change()
        assert statuses(three, store, value) == [status] * 3, expected
        now = shown(store, customer)
        enabled = [it["enabled"] for it in now["keys"]]
        assert (now["status"], len(now["subscriptions"]), enabled) == expected
    assert shown(store, customer)["subscriptions"][0]["usage"]["used"] == 15
    direct = member | {"keyId": key_id, "keyType": "API_KEY"}
    refused(lambda: client.create_usage_plan_key(**direct), "ConflictException", 409)
    client.delete_api_key(apiKey=key_id)
    assert (statuses(three, store, value), shown(store, customer)["keys"]) == ([403] * 3, [])


def test_customers_actions_are_audited_without_secrets(store: Store) -> None:
    customer, key = subscriber(store, store.free)
    value = customer.value(key)
    customer.act(f"{key}/revoke")
    by_user = [{"AttributeKey": "Username", "AttributeValue": customer.email}]
    events = store.node.client("cloudtrail").lookup_events(LookupAttributes=by_user)["Events"]
    assert [it["EventName"] for it in reversed(events)] == [
        "AcceptPortalInvitation",
        "CreatePortalSubscription",
        "CreatePortalKey",
        "RevokePortalKey",
    ]
    assert value not in str(events) and "2001:db8" in events[0]["CloudTrailEvent"]


def test_handing_out_a_plan_needs_its_permission(store: Store) -> None:
    customer, _ = subscriber(store, store.free)
    customer.act(f"/account/plans/{store.pro}/subscribe")
    pending = store.admin("GET", "subscriptions")["subscriptions"]
    assert [(it["customerId"], it["replaces"]) for it in pending] == [(customer.id, [store.free])]
    own = statement("turnpike:*PortalSales", f"arn:aws:turnpike:*:*:/portals/{store.portal.id}/*")
    free = statement("apigateway:POST", f"arn:aws:apigateway:*::/usageplans/{store.free}/keys")
    plans = f"customers/{customer.id}/subscriptions"
    with user(store.node.client("iam"), "seller", own, free) as keys:
        seller = botocore.credentials.Credentials(keys["key"], keys["secret"])
        for method, path, body, status in [
            ("PUT", f"offers/{store.free}", {}, 200),
            ("PUT", f"offers/{store.hidden}", {}, 403),
            ("POST", f"{plans}/{store.pro}/approve", {}, 403),
            ("POST", f"{plans}/{store.free}/move", {"planId": store.hidden}, 403),
            ("PUT", "settings", {"webhook": {"url": "http://127.0.0.1:1/"}}, 403),
        ]:
            assert request(store, method, path, body, seller).status == status, path
    approved = store.admin("POST", f"{plans}/{store.pro}/approve")["subscriptions"]
    assert [(it["planId"], it["status"]) for it in approved] == [(store.pro, "active")]


@pytest.mark.parametrize(
    ("method", "path", "body", "status"),
    [
        ("PUT", "settings", {"gracePeriod": 1}, 400),
        ("PUT", "settings", {"gracePeriodSeconds": 10**8}, 400),
        ("PUT", "settings", {"webhook": {"url": "ftp://example.com"}}, 400),
        ("PUT", "settings", {"provider": {"issuer": "https://example.com"}}, 400),
        ("PUT", "offers/unknown", {}, 404),
        ("POST", "invitations", {"email": "nobody"}, 400),
        ("POST", "invitations", {"email": "a@example.com", "validSeconds": 0}, 400),
        ("GET", "customers?limit=501", {}, 400),
        ("POST", "customers/unknown/suspend", {}, 404),
        ("GET", "usage?from=2026-01-01&to=2026-04-01", {}, 400),
        ("GET", "usage?from=2026-01-02&to=2026-01-01", {}, 400),
    ],
)
def test_invalid_calls(store: Store, method: str, path: str, body: dict, status: int) -> None:
    assert request(store, method, path, body).status == status


def test_customers_are_paged_and_deleted_with_their_portal(three) -> None:
    store, client = Store(three[1]), three[0].client()
    emails = ["A/b@example.com", "a@example.co", "a@example.com", "b@example.com", "A@Example.com"]
    ids = [store.admin("POST", "invitations", email=it)["customer"]["id"] for it in emails]
    assert ids[2] == ids[4]
    found, position = [], ""
    while position is not None:
        page = store.admin("GET", f"customers?email=A&limit=2&position={position}")
        found, position = [*found, [it["id"] for it in page["customers"]]], page["position"]
    assert found == [ids[:2], ids[2:3]]
    keys = lambda: [key for it in ids[:4] for key in client.get_api_keys(customerId=it)["items"]]
    store.admin("DELETE", f"customers/{ids[0]}")
    assert len(keys()) == 3
    store.portal.delete()
    eventually(lambda: not keys(), what="the deletion of the customers' keys")


def test_the_export_fails_while_a_node_is_silent(tmp_path: pathlib.Path) -> None:
    with nodes(tmp_path, 3, lambda _: {"environment": BEHIND_PROXY}) as three:
        store = Store(three[0])
        customer, key = subscriber(store, store.free)
        assert statuses(three, store, customer.value(key)) == [200] * 3
        assert store.admin("GET", f"usage?{today()}")["usage"][0]["requests"] == 3
        three[2].kill()
        answer = request(store, "GET", f"usage?{today()}")
        assert answer.status == 503 and f"[{three[2].number}]" in answer.text
