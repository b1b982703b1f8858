"""A customer in a browser: from an invitation to a counted call, and at a real OpenID provider."""

import pathlib
import subprocess
from collections.abc import Iterator

import pytest

import browser as browsers
from conftest import Node, free_port
from consoles import AXE, FAULTS, FLAGS, PICTURES, Tab
from portal_accounts import PASSWORD, Store

OPENID = AXE.parents[3] / "openid/node_modules/oidc-provider/lib/index.js"
WATCH = """window.violations = [];
    addEventListener("securitypolicyviolation", (it) => violations.push(it.blockedURI))"""
FOREIGN = """performance.getEntriesByType("resource").map((it) => it.name)
    .filter((url) => new URL(url).origin !== location.origin)"""

LOOKS = [(390, "dark"), *([(390, "light"), (1280, "dark")] if PICTURES else []), (1280, "light")]


class Customer(Tab):
    """A tab that counts its clicks."""

    def __init__(self, browser: browsers.Browser, store: Store) -> None:
        self.origin, self.page, self.clicks = store.portal.url, browser.open(store.portal.url), 0
        self.page.call("Page.enable")
        self.page.call("Page.addScriptToEvaluateOnNewDocument", source=WATCH)
        self.look(1280, "light")

    def open(self, url: str) -> None:
        self.wait("window.isLeft = true")
        self.page.call("Page.navigate", url=url)
        self.wait("true")
        self.clicks += 1

    def follow(self, label: str) -> None:
        super().follow(label)
        self.clicks += 1

    def faults(self, name: str) -> list[str]:
        """The faults of the current page on a phone and on a desktop."""
        self.page.evaluate(AXE.read_text() + ";0")
        found = []
        for width, scheme in LOOKS:
            self.look(width, scheme)
            self.picture(f"portal {name} {width} {scheme}")
            found += self.page.evaluate(FAULTS)
            if self.page.evaluate("document.documentElement.scrollWidth > innerWidth"):
                found.append(f"wider than {width}")
        return found + self.page.evaluate(f"[...violations, ...{FOREIGN}]")

    def check(self, name: str, text: str) -> None:
        self.sees(text)
        assert not self.faults(name), name


@pytest.fixture(scope="module")
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[browsers.Browser]:
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    with browsers.Browser(tmp_path_factory.mktemp("browser"), *FLAGS) as started:
        yield started


@pytest.fixture
def store(one: Node) -> Iterator[Store]:
    made = Store(one)
    yield made
    made.portal.delete()


def test_from_an_invitation_to_a_counted_call(browser: browsers.Browser, store: Store) -> None:
    if not AXE.exists():
        pytest.skip("axe is missing: run tests/fetch-tools axe")
    tab, invitation = Customer(browser, store), store.invite()
    tab.open(invitation["url"])
    tab.check("invitation", "Accept your invitation")
    tab.fill("Password", PASSWORD)
    tab.follow("Save and continue")
    tab.check("plans", "250,000")
    tab.follow("Subscribe")
    tab.follow("Try the API")
    tab.follow("Send")
    tab.check("call", "200")
    customer = store.admin("GET", f"customers/{invitation['customer']['id']}")
    assert customer["subscriptions"][0]["usage"]["used"] == 1 and tab.clicks <= 6

    tab.open(f"{tab.origin}/account/plans")
    tab.follow("Request access")
    tab.page.click("summary")
    tab.check("usage", "1 request in the last 31 days")
    for label, name, text in [
        ("Cancel subscription", "cancel", "stop working"),
        ("API keys", None, None),
        ("Show key", None, None),
        ("Roll key", "key", "This is your new key"),
        ("Revoke key", "revoke", "cannot undo"),
        ("API keys", "keys", "Rolled: works until"),
        ("Settings", "settings", "Change password"),
        ("Sign out", None, None),
        ("Sign in", None, None),
    ]:
        tab.follow(label)
        if name:
            tab.check(name, text)
    tab.fill("Email address", invitation["customer"]["email"])
    tab.fill("Password", "wrong")
    tab.follow("Sign in")
    tab.check("sign-in", "incorrect")
    tab.open(invitation["url"])
    tab.check("failure", "already used")

    # The checks must be able to fail.
    image = f"<img src='http://{store.node.address('gateway')}/image'>"
    tab.page.evaluate(f'document.querySelector("main").innerHTML += "{image}"')
    tab.wait("violations.length")
    assert "image-alt" in str(tab.faults("faulty"))


def test_sign_in_at_a_real_provider(browser: browsers.Browser, store: Store) -> None:
    if not OPENID.exists():
        pytest.skip("oidc-provider is missing: run tests/fetch-tools openid")
    port, script = free_port(), pathlib.Path(__file__).with_name("openid_provider.mjs")
    command = ["node", script, OPENID, str(port), f"{store.portal.url}/sign-in/callback"]
    settings = {"clientId": "portal", "clientSecret": "a secret+/"}
    store.admin("PUT", "settings", provider={"issuer": f"http://127.0.0.1:{port}", **settings})
    store.admin("PUT", "settings", openSignUp=False)
    invitation = store.invite()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as provider:
        try:
            assert "listening\n" in provider.stdout
            tab = Customer(browser, store)
            tab.follow("Sign in")
            tab.follow("Continue to sign in")
            tab.follow("[ Cancel ]")
            tab.sees("The sign-in provider rejected the sign-in")
            tab.clicks = 0
            tab.open(invitation["url"])
            name = invitation["customer"]["email"].partition("@")[0]
            tab.page.evaluate(f"forms = document.forms[0], forms.login.value = '{name}'")
            tab.page.evaluate("forms.password.value = 'any'")
            for label in ["Sign-in", "Continue", "Subscribe", "Try the API", "Send"]:
                tab.follow(label)
            tab.sees("200")
        finally:
            provider.kill()
    customer = store.admin("GET", f"customers/{invitation['customer']['id']}")
    assert customer["subscriptions"][0]["usage"]["used"] == 1 and tab.clicks <= 6


def test_a_customer_reads_copies_and_goes_to_the_checkout(browser, store, backend):
    if not AXE.exists():
        pytest.skip("axe is missing: run tests/fetch-tools axe")
    node, document = store.node, pathlib.Path(__file__).with_name("parcels.yaml")
    name, stage = "Parcel service", ["--stage", "live"]
    node.command("import", document, "--backend", f"http://{backend}", "--name", name, *stage)
    assert node.command("portal", "publish", store.portal.id, "--api", name, *stage).returncode == 0
    checkout = f"http://{backend}/pay?customer={{customer}}"
    store.admin("PUT", f"offers/{store.pro}", price="$49 per month", checkoutUrl=checkout)
    tab, invitation = Customer(browser, store), store.invite()
    tab.page.call("Emulation.setFocusEmulationEnabled", enabled=True)
    permissions = ["clipboardReadWrite", "clipboardSanitizedWrite"]
    tab.page.call("Browser.grantPermissions", origin=tab.origin, permissions=permissions)

    def copied(selector):
        tab.page.evaluate(f"document.querySelector('{selector} + button').click()")
        tab.sees("Copied", f"{selector} + button")
        return tab.page.evaluate("navigator.clipboard.readText()")

    tab.follow(name)
    tab.check("overview", "Models")
    backgrounds = set()
    for scheme in ("dark", "light"):
        tab.look(1280, scheme)
        backgrounds.add(tab.page.evaluate("getComputedStyle(document.body).backgroundColor"))
    assert len(backgrounds) == 2
    tab.open(tab.page.evaluate("document.querySelector('.endpoint-list a').href"))
    tab.check("endpoint", "Copy")
    assert copied(".ref-panel .ref-code").startswith("curl ")

    tab.open(invitation["url"])
    tab.fill("Password", PASSWORD)
    tab.follow("Save and continue")
    tab.check("prices", "$49 per month")
    tab.follow("Continue to checkout")
    tab.sees(f"/pay?customer={invitation['customer']['id']}", "body")
    store.admin(
        "POST", f"customers/{invitation['customer']['id']}/subscriptions/{store.pro}/approve"
    )
    tab.open(f"{tab.origin}/account/keys")
    tab.follow("Show key")
    assert store.call(copied(".key-value")) == 200
