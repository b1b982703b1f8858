"""Customers' pages over plain HTTP: sessions, CSRF, isolation, plans, keys and rate limits."""

import pathlib
from collections.abc import Iterator

import pytest

from clocks import Clocks
from conftest import Node, fetch, nodes, replace
from consoles import Visitor as Operator
from portal_accounts import BEHIND_PROXY, PASSWORD, Client, Store
from portals import Page, Portal

WRONG = "The email address or password is incorrect."


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    directory = tmp_path_factory.mktemp("accounts")
    with nodes(directory, 1, lambda _: {"environment": BEHIND_PROXY}) as (first,):
        second = Node(directory, 2, join=first.address("cluster"), environment=BEHIND_PROXY)
        try:
            yield [first, second.start().wait_ready()]
        finally:
            second.kill()


@pytest.fixture(scope="module")
def store(pair: list[Node]) -> Store:
    return Store(pair[0])


@pytest.fixture(scope="module")
def ann(store: Store) -> Client:
    """A subscriber whom the scenarios leave unchanged."""
    client = store.customer()
    client.act(f"/account/plans/{store.free}/subscribe")
    return client


def copy(client: Client, to: Client) -> Client:
    to.cookies = dict(client.cookies)
    return to


def is_limited(page: Page) -> bool:
    return page.status == 429 and int(page.headers["Retry-After"]) > 0


def test_strangers_see_only_the_plans(store: Store) -> None:
    stranger = store.client()
    text = stranger.get("/account/plans").text
    for expected in ["250,000", "per month", "50 requests per second", "For &lt;b&gt;trials"]:
        assert expected in text
    assert "Not on offer" not in text
    for path in ["/account", "/account/keys", "/account/settings"]:
        assert stranger.get(path).path.startswith("/sign-in?next=")
    assert stranger.post("/account/keys", {"name": "a"}).path.startswith("/sign-in")


def test_an_invitation_works_once_and_opening_it_changes_nothing(store: Store) -> None:
    url, client, other = store.invite()["url"], store.client(), store.client()
    page, stale = client.get(url), other.get(url)
    assert not client.is_signed_in()
    for password in ["a" * 11, "a" * 257]:
        short = client.submit(page, "/invitation", {"password": password})
        assert short.status == 400 and "12 to 256 characters" in short.text
    client.submit(short, "/invitation", {"password": PASSWORD})
    assert client.is_signed_in()
    assert other.submit(stale, "/invitation", {"password": PASSWORD}).status == 404
    assert other.get(url).status == 404 and not other.is_signed_in()


def test_a_new_password_and_a_suspension_end_an_invitation(store: Store) -> None:
    client = store.customer()
    for change in [
        lambda: client.act("/account/settings", current=PASSWORD, password=PASSWORD + "!"),
        lambda: [
            store.admin("POST", f"customers/{client.id}/{it}") for it in ("suspend", "resume")
        ],
    ]:
        url = store.admin("POST", "invitations", email=client.email)["url"]
        assert store.client().get(url).status == 200
        change()
        assert store.client().get(url).status == 404


def test_a_suspension_outlives_a_disabled_account_key(store: Store) -> None:
    path, client = f"customers/{store.customer().id}", store.node.client()
    key = store.admin("GET", path)["accountKeyId"]
    client.update_api_key(apiKey=key, patchOperations=replace("/enabled", "false"))
    store.admin("POST", f"{path}/suspend")
    client.delete_api_key(apiKey=key)
    assert store.admin("GET", path)["status"] == "suspended"


def test_keys_share_a_quota_from_subscription_to_cancellation(store: Store) -> None:
    client = store.customer()
    page = client.submit(client.get("/account/plans"), f"{store.free}/subscribe")
    assert "You are subscribed" in page.text
    (first,) = client.keys()
    old = client.value(first)
    assert old not in client.get("/account/keys").text and store.call(old) == 200

    assert "continues to work for 24 hours" in client.get(first).text
    rolled = client.submit(client.get(first), "/roll").path.partition("?")[0]
    new = client.value(rolled)
    assert "Rolled: works until" in client.get("/account/keys").text
    assert [store.call(old), store.call(new)] == [200, 200]
    assert "&lt;i&gt;CI" in client.act(rolled, name="<i>CI").text
    assert client.act(rolled, name="a" * 65).status == 400

    confirmation = client.get(f"{first}/revoke")
    assert store.call(old) == 200
    client.submit(confirmation, "/revoke")
    assert client.keys() == [rolled]
    assert [store.call(it) for it in (old, new, new)] == [403, 200, 429]
    text = client.get("/account").text
    for expected in ["Used</dt><dd>5<", "Remaining</dt><dd>0<", "5 requests in the last 31 days"]:
        assert expected in text

    client.submit(client.get(f"/account/plans/{store.free}/cancel"), "/cancel")
    assert store.call(new) == 403 and "no subscription" in client.get("/account").text


def test_the_pages_show_the_decisions_of_the_seller(store: Store) -> None:
    client = store.customer()
    seller = f"customers/{client.id}"
    assert client.act(f"/account/plans/{store.hidden}/subscribe").status == 404
    for decision, expected, status in [("reject", "rejected your", 403), ("approve", "Used", 200)]:
        text = client.act(f"/account/plans/{store.pro}/subscribe").text
        assert "Awaiting approval" in text and "rejected" not in text
        store.admin("POST", f"{seller}/subscriptions/{store.pro}/{decision}")
        assert expected in client.get("/account").text
        (key,) = client.keys()
        assert store.call(client.value(key)) == status

    csrf = client.csrf()
    store.admin("POST", f"{seller}/suspend")
    assert client.get(key, follow=False).status != 200
    assert client.post(f"{key}/roll", {"csrf": csrf}, follow=False).status in (303, 403)
    assert "Your account is suspended" in store.client().sign_in(client.email).text
    store.admin("POST", f"{seller}/resume")
    client.sign_in(client.email)
    assert client.keys() == [key]


def test_a_customer_cannot_name_what_belongs_to_another(store: Store, ann: Client) -> None:
    eve, (key,) = store.customer(), ann.keys()
    account_key = store.admin("GET", f"customers/{eve.id}")["accountKeyId"]
    cancel = f"/account/plans/{store.free}/cancel"
    for path in [key, f"{key}/revoke", cancel, f"/account/keys/{account_key}"]:
        assert eve.get(path).status == 404, path
    for path in [key, f"{key}/roll", f"{key}/revoke", cancel]:
        assert eve.act(path, name="stolen").status == 404, path
    assert ann.keys() == [key] and store.call(ann.value(key)) == 200
    assert "Used" not in eve.get("/account").text


@pytest.mark.parametrize(
    ("headers", "token", "expected"),
    [
        ({"Sec-Fetch-Site": "same-origin"}, "own", 303),
        ({"Origin": "http://{host}"}, "own", 303),
        ({"Sec-Fetch-Site": "same-origin"}, "none", 403),
        ({"Sec-Fetch-Site": "same-origin"}, "foreign", 403),
        ({"Sec-Fetch-Site": "same-site"}, "own", 403),
        ({"Sec-Fetch-Site": "cross-site"}, "own", 403),
        ({"Origin": "http://sibling.{host}"}, "own", 403),
        ({"Origin": "null"}, "own", 403),
    ],
)
def test_forged_forms(store: Store, ann: Client, headers: dict, token: str, expected: int) -> None:
    token_of = lambda client: client.get("/sign-in").forms[-1]["fields"]["csrf"]
    stranger, foreign = store.client(), token_of(store.client())
    headers = {name: value.format(host=ann.host) for name, value in headers.items()}
    for client, own, path, fields in [
        (ann, ann.csrf(), ann.keys()[0], "name=Default"),
        (stranger, token_of(stranger), "/sign-in", f"email={ann.email}&password={PASSWORD}"),
    ]:
        csrf = {"own": own, "none": "", "foreign": foreign}[token]
        page = client.request("POST", path, f"csrf={csrf}&{fields}", headers, follow=False)
        assert page.status == expected, path


def test_a_session_is_valid_only_on_its_own_portal(store: Store, ann: Client) -> None:
    node, session = store.node, ann.cookies["portal-session"]
    operator = Operator(node).as_root()
    name, _, console = operator.cookie.partition("=")
    assert not copy(ann, Client(node, Portal(node).publish())).is_signed_in()
    for value in [console, ann.cookies["portal-form"], session[::-1], ""]:
        client = store.client()
        client.cookies = {"portal-session": value}
        assert not client.is_signed_in()
    assert copy(ann, store.client()).is_signed_in() and operator.is_in()
    operator.cookies = {name: session, "portal-session": session}
    assert not operator.is_in()
    assert fetch(f"{node.admin}/apikeys", headers={"Cookie": operator.cookie}).status == 403


@pytest.mark.parametrize(("scheme", "prefix"), [("http", ""), ("https", "__Host-")])
def test_cookie_attributes(store: Store, ann: Client, scheme: str, prefix: str) -> None:
    client = store.client()
    client.headers["X-Forwarded-Proto"] = scheme
    fields = {"email": ann.email.upper(), "password": PASSWORD, "next": "//example.com"}
    page = client.submit(client.get("/sign-in"), "/sign-in", fields, follow=False)
    assert page.headers["Location"] == "/account" and f"{prefix}portal-session" in client.cookies
    for cookie in page.headers.get_all("Set-Cookie"):
        assert "; Path=/;" in cookie and "; HttpOnly; SameSite=Lax" in cookie
        assert cookie.endswith("; Secure") == bool(prefix)


def test_changes_and_the_end_of_sessions_reach_all_nodes(store: Store, pair: list[Node]) -> None:
    here = store.customer()
    there = copy(here, store.client(pair[1]))
    created = here.post("/account/keys", {"csrf": here.csrf(), "name": "a"}, follow=False)
    assert "key-value" in there.get(created.headers["Location"]).text

    new = "another long password"
    assert here.act("/account/settings", current="wrong", password=new).status == 403
    assert "was changed" in here.act("/account/settings", current=PASSWORD, password=new).text
    assert not there.is_signed_in() and WRONG in there.sign_in(here.email).text
    there.sign_in(here.email, new)
    kept = copy(there, store.client())
    assert kept.is_signed_in()
    there.submit(there.get("/account/settings"), "/sign-out")
    assert not kept.is_signed_in() and not here.is_signed_in()


def test_guesses_are_limited_without_locking_the_customer_out(store: Store) -> None:
    owner = store.customer()
    owner.act("/account/sign-out")
    for email in [owner.email, "unknown@example.com"]:
        guesser = store.client()
        for host in range(1, 6):  # All addresses of a /64 share a limit.
            guesser.headers["X-Forwarded-For"] = f"2001:db8:ffff::{host}"
            page = guesser.sign_in(email, "guess")
            assert page.status == 403 and WRONG in page.text
        assert is_limited(guesser.sign_in(email))
    assert store.client().sign_in(owner.email).path == "/account"
    assert any(is_limited(store.client().sign_in(owner.email, "guess")) for _ in range(25))
    assert owner.sign_in(owner.email).path == "/account"


def test_addresses_and_customers_are_limited(store: Store, ann: Client) -> None:
    stranger = store.client()
    fields = stranger.get("/sign-in").forms[-1]["fields"] | {"token": "guess"}
    statuses = {stranger.post("/sign-in/invitation", fields).status for _ in range(90)}
    assert statuses == {404, 429} and is_limited(stranger.sign_in(ann.email))

    client = store.customer()
    fields = {"csrf": client.csrf(), "name": "a"}
    statuses = [client.post("/account/keys", fields, follow=False).status for _ in range(22)]
    assert statuses[:20] == [303] * 10 + [409] * 10 and statuses[-1] == 429
    assert any(is_limited(client.post("/account/keys/unknown", fields)) for _ in range(90))
    assert ann.act(ann.keys()[0], name="Default").status == 200


def test_a_session_expires(tmp_path: pathlib.Path, clocks: Clocks) -> None:
    with nodes(tmp_path, 1, clocks.place) as (node,):
        client = Store(node).customer()
        for hours, expected in [(11, True), (12, False)]:
            clocks.set(1, hours * 3600)
            assert client.is_signed_in() == expected
