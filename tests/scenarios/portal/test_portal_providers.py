"""Sign-in at a scripted OpenID provider and a scripted Cognito user pool, over plain HTTP."""

import base64
import hashlib
import json
import re
from collections.abc import Iterator
from urllib.parse import parse_qsl, urlencode, urlsplit

import pytest

from conftest import Node, free_port, nodes
from portal_accounts import BEHIND_PROXY, PASSWORD, Client, Store, numbers
from portals import Page
from user_pools import Answering, Issuer, Key, arn, encoded

POOL_ISSUER = "https://cognito-idp.us-east-1.amazonaws.com/us-east-1_Pool"


class Provider(Issuer):
    """Redeems codes that carry their own script: the challenge, the claims and the user info."""

    def __init__(self) -> None:
        super().__init__()
        self.RequestHandlerClass = Redeeming

    def answer(self, path: str) -> object:
        if path == "/us-east-1_Pool/.well-known/jwks.json":
            return super().answer("/cognito/.well-known/jwks.json")
        found = super().answer(path)
        if tenant := re.fullmatch(r"/([\w-]+)/v2.0/.well-known/openid-configuration", path):
            # Entra ID's endpoint for all tenants has a placeholder in its issuer.
            issuer = f"{self.url}/{tenant[1].replace('common', '{tenantid}')}/v2.0"
            found = {"issuer": issuer, "jwks_uri": f"{self.url}/keys?p=sign_in"}
        names = ["authorization", "token", "userinfo"]
        return found and found | {f"{name}_endpoint": f"{self.url}/{name}" for name in names}


class Redeeming(Answering):
    def do_GET(self) -> None:
        if not self.path.lower().endswith("/userinfo"):
            return super().do_GET()
        self.say(json.loads(self.headers["Authorization"].removeprefix("Bearer ")))

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        challenge, claims, info = json.loads(form["code"])
        if self.path == "/oauth2/token":
            is_client = form["client_id"] == "client-1" and "Authorization" not in self.headers
        else:
            is_client = base64.b64decode(self.headers["Authorization"][6:]) == b"client-1:hush"
        proof = encoded(hashlib.sha256(form["code_verifier"].encode()).digest())
        if not is_client or proof != challenge:
            return self.say({"error": "invalid_grant"}, 400)
        token = self.server.token("own", **claims)
        if "forged" in claims:
            header, body = (base64.urlsafe_b64decode(it + "==") for it in token.split(".")[:2])
            token = Key("first").sign(json.loads(header), json.loads(body))
        self.say({"id_token": token, "access_token": json.dumps(info)})

    def say(self, body: object, status: int = 200) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.fixture(scope="module")
def provider() -> Iterator[Provider]:
    with Provider() as started:
        yield started
        started.shutdown()


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, provider: Provider) -> Iterator[Node]:
    environment = BEHIND_PROXY | {"AWS_ENDPOINT_URL": provider.url}
    directory = tmp_path_factory.mktemp("providers")
    with nodes(directory, 1, lambda _: {"environment": environment}) as (started,):
        yield started


def connect(store: Store, issuer: str, client: str = "client-1", **more: object) -> Store:
    settings = {"issuer": issuer, "clientId": client, "clientSecret": "hush"}
    store.admin("PUT", "settings", provider=settings, **more)
    return store


@pytest.fixture(scope="module")
def store(node: Node, provider: Provider) -> Store:
    return connect(Store(node), f"{provider.url}/own", openSignUp=True)


def sign_in(
    client: Client,
    claims: dict,
    info: dict | None = None,
    start: str = "/sign-in/provider?next=/account/settings",
    **callback: str | None,
) -> Page:
    """Plays the browser's part. `callback` replaces parameters; None removes one."""
    client.sent_to = client.get(start).headers["Location"]
    asked = dict(parse_qsl(urlsplit(client.sent_to).query))
    code = json.dumps([asked["code_challenge"], {"nonce": asked["nonce"]} | claims, info or {}])
    query = {"code": code, "state": asked["state"]} | callback
    return client.get(f"{asked['redirect_uri']}?{urlencode({k: v for k, v in query.items() if v})}")


@pytest.mark.parametrize(
    ("claims", "callback", "expected"),
    [
        ({}, {"state": "another"}, "started in another browser"),
        ({}, {"code": None, "error_description": "<b>No"}, "rejected the sign-in: &lt;b&gt;No"),
        ({}, {"code": '["stolen", {}, {}]'}, "invalid_grant"),
        ({"nonce": "another"}, {}, "the nonce is different"),
        ({"aud": "another"}, {}, "the audience is different"),
        ({"aud": ["client-1", "another"], "azp": "another"}, {}, "the audience is different"),
        ({"iss": "https://example.com"}, {}, "the issuer is different"),
        ({"exp": 1}, {}, "the token has expired"),
        ({"sub": None}, {}, "the subject is missing"),
        ({"forged": True}, {}, "the signature is invalid"),
        ({"header": {"alg": "none"}}, {}, "the signature is invalid"),
    ],
)
def test_rejected_sign_ins(store: Store, claims: dict, callback: dict, expected: str) -> None:
    client = store.client()
    page = sign_in(client, claims, **callback)
    assert page.status == 403 and expected in page.text and not client.is_signed_in()


@pytest.mark.parametrize(
    ("source", "verified", "is_invited"),
    [
        ("token", True, True),
        ("token", "true", True),
        ("token", "false", False),
        ("token", None, False),
        ("user info", True, True),
        ("user info of another person", True, False),
    ],
)
def test_only_a_verified_address_takes_an_invitation(
    store: Store, source: str, verified: object, is_invited: bool
) -> None:
    invitation, client, subject = store.invite(), store.client(), {"sub": f"s{next(numbers)}"}
    email = {"email": invitation["customer"]["email"], "email_verified": verified}
    claims, info = {
        "token": (subject | email, None),
        "user info": (subject, subject | email),
        "user info of another person": (subject, {"sub": "another"} | email),
    }[source]
    assert sign_in(client, claims, info).path == "/account/settings"
    status = store.admin("GET", f"customers/{invitation['customer']['id']}")["status"]
    assert client.is_signed_in() and status == ("active" if is_invited else "invited")


def test_an_address_counts_only_once_it_is_verified(store: Store) -> None:
    client, claims = store.client(), {"sub": "late", "email": "late@example.com"}
    sign_in(client, claims)
    client.act(f"/account/plans/{store.pro}/subscribe")
    command = lambda *words: store.node.command("portal", words[0], store.portal.id, *words[1:])
    assert "late@example.com false" in " ".join(command("pending").stdout.split())
    assert "has verified the address" in command("approve", "late@example.com").stderr
    for email in ["late@example.com", "moved@example.com"]:
        sign_in(store.client(), claims | {"email": email, "email_verified": True})
        (customer,) = store.admin("GET", f"customers?email={email.split('@')[0]}")["customers"]
        assert customer["emailVerified"] and customer["subscriptions"]
    assert store.admin("GET", "customers?email=late")["customers"] == []
    assert command("approve", "moved@example.com").returncode == 0


def test_sign_ups_are_limited_but_known_customers_are_not(store: Store) -> None:
    client = store.client()
    pages = [sign_in(client, {"sub": f"flood {number}"}) for number in range(11)]
    assert [page.status for page in pages] == [200] * 10 + [429]
    assert int(pages[-1].headers["Retry-After"]) > 0
    assert sign_in(client, {"sub": "flood 0"}).status == 200


def test_a_new_provider_ends_sessions_and_passwords(node: Node, provider: Provider) -> None:
    store = Store(node)
    client, stranger = store.customer(), store.client()
    form = stranger.get("/sign-in")
    connect(store, f"{provider.url}/own")
    assert not client.is_signed_in()
    store.admin("PUT", "settings", provider=None)
    assert not client.is_signed_in()
    connect(store, f"{provider.url}/own")
    page = stranger.submit(form, "/sign-in", {"email": client.email, "password": PASSWORD})
    assert page.status == 403 and not stranger.is_signed_in()
    page = sign_in(client, {"email": client.email, "email_verified": True})
    assert client.email in page.text and "Change password" not in page.text
    connect(store, f"{provider.url}/own", "client-2")
    assert not client.is_signed_in()
    for issuer in [f"{provider.url}/broken", f"http://127.0.0.1:{free_port()}"]:
        page = connect(store, issuer).client().get("/sign-in/provider")
        assert page.status == 502 and "127.0.0.1" not in page.text
    # The node's own admin listener is not an allowed destination.
    assert connect(store, node.admin).client().get("/sign-in/provider").status == 502
    assert "denied" in node.tail()


def test_a_user_pool_guards_all_pages(node: Node, provider: Provider) -> None:
    pool = {"UserPoolArn": arn("Pool"), "UserPoolDomain": provider.url, "AppClientId": "client-1"}
    store = Store(node, Authorization={"CognitoConfig": pool})
    assert store.admin("GET", "settings")["openSignUp"]
    client = store.client()
    for path in ["/", "/account/plans"]:
        page = client.get(path)
        assert page.path.startswith("/sign-in?next=") and "250,000" not in page.text
    (start,) = [link for link in page.links if link.startswith("/sign-in/provider")]
    assert sign_in(client, {}, start=start).status == 403
    assert "250,000" in sign_in(client, {"iss": POOL_ISSUER}, start=start).text
    assert client.sent_to.startswith(f"{provider.url}/oauth2/authorize?")
    updated = POOL_ISSUER.replace("//", "//issuer-")
    assert "250,000" in sign_in(store.client(), {"iss": updated}, start=start).text


def test_a_provider_does_not_open_a_portal(node: Node, provider: Provider) -> None:
    store = connect(Store(node), f"{provider.url}/own")
    store.admin("POST", "invitations", email="kate@example.com")
    for email, is_admitted in [
        ("stranger@example.com", False),
        ("\N{KELVIN SIGN}ate@example.com", False),
        ("Kate@example.com", True),
    ]:
        client = store.client()
        sign_in(client, {"sub": email, "email": email, "email_verified": True})
        assert client.is_signed_in() == is_admitted, email


@pytest.mark.parametrize(
    ("has_link", "claims", "is_admitted"),
    [
        (True, {}, True),
        (True, {"email": None}, True),
        (False, {}, False),
        (False, {"xms_edov": True}, True),
        (False, {"xms_edov": True, "email_verified": False}, False),
        (True, {"tid": "0" * 36}, False),
    ],
)
def test_invitations_with_entra_id(node, provider, has_link, claims, is_admitted):
    store = connect(Store(node), f"{provider.url}/common/v2.0")
    invitation, tenant = store.invite(), "9188040d-6c67-4c5b-b112-36a304b66dad"
    token = {"iss": f"{provider.url}/{tenant}/v2.0", "tid": tenant, "name": "Bo"}
    token |= {"email": invitation["customer"]["email"]} | claims
    start = invitation["url"] if has_link else "/sign-in/provider"
    assert sign_in(store.client(), token, start=start).status == (200 if is_admitted else 403)
    (customer,) = store.admin("GET", "customers")["customers"]
    assert customer["name"] == ("Bo" if is_admitted else None)
    assert sign_in(store.client(), token | {"sub": "another"}, start=start).status == 403
    store.portal.delete()


def test_the_name_of_a_token_and_the_address_of_user_info_are_combined(store):
    client, info = store.client(), {"sub": "cy", "email": "cy@example.com", "email_verified": True}
    sign_in(client, {"sub": "cy", "name": "Cy"}, info)
    assert "scope=openid+email+profile&" in client.sent_to
    assert store.admin("GET", "customers?email=cy")["customers"][0]["name"] == "Cy"
    retry = sign_in(store.client(), {}, code=None, error="invalid_scope")
    assert "scope=openid+email&" in retry.headers["Location"]


def test_the_seller_learns_of_a_dead_issuer_and_a_wrong_secret(node, provider, tmp_path):
    store, issuer, secret = Store(node), f"{provider.url}/own", tmp_path / "secret"
    client, portal = store.customer(), store.portal
    secret.write_text("wrong")
    flags = ["--client-id", "client-1", "--client-secret-file", secret, "--issuer"]
    set_issuer = lambda *words: node.command("portal", "provider", portal.id, *flags, *words)
    for wrong, advice in [
        (f"http://127.0.0.1:{free_port()}", "Check the URL"),
        (f"{issuer}/.well-known/openid-configuration", f"The issuer is probably {issuer}."),
    ]:
        done = set_issuer(wrong)
        assert done.returncode == 1 and advice in done.stderr and client.is_signed_in()
    assert set_issuer(wrong, "--force").returncode == 0
    assert f"{portal.url}/sign-in/callback" in set_issuer(issuer).stdout
    assert sign_in(client, {}).status == 403
    assert "invalid_grant" in node.command("portal", "settings", portal.id).stdout
    assert "invalid_grant" in node.tail()
    assert connect(store, issuer).admin("GET", "settings")["lastSignInError"] is None


def test_a_stale_link_or_a_retry_creates_no_second_account(store):
    stale, link = [store.admin("POST", "invitations", email="di@example.com")["url"] for _ in "ab"]
    client, claims = store.client(), {"sub": "di", "email": "di@example.com"}
    assert "was used or replaced" in sign_in(client, claims, start=stale).text
    failure = sign_in(client, claims, start=link, code=None)
    sign_in(client, claims, start=failure.links[-1])
    (customer,) = store.admin("GET", "customers?email=di")["customers"]
    assert customer["status"] == "active"
