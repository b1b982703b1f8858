"""A portal that sells an API, and its customers."""

import itertools
import json
import re

from botocore.credentials import Credentials

from conftest import Node
from plans import ask, keyed_api, make_plan
from portals import Page, Portal, Product, Visitor
from signatures import signed

PASSWORD = "correct horse battery"
# A node with this environment lets each visitor have its own address, and so its own rate limits.
BEHIND_PROXY = {"TURNPIKE_TRUSTED_PROXIES": "127.0.0.1"}
numbers = itertools.count(1)


class Client(Visitor):
    """A visitor whose requests appear to come through a proxy, from an address of its own."""

    def __init__(self, node: Node, portal: Portal) -> None:
        super().__init__(node.address("gateway"), portal.host)
        self.headers = {"X-Forwarded-For": f"2001:db8:{next(numbers):x}::1"}

    def request(self, method, path, body=None, headers=None, follow=True) -> Page:
        return super().request(method, path, body, self.headers | (headers or {}), follow)

    def sign_in(self, email: str, password: str = PASSWORD, **options: object) -> Page:
        fields = {"email": email, "password": password}
        return self.submit(self.get("/sign-in"), "/sign-in", fields, **options)

    def is_signed_in(self) -> bool:
        return self.get("/account/keys", follow=False).status == 200

    def act(self, path: str, **fields: str) -> Page:
        """Posts to a path with the session's CSRF token, even if no page offers the form."""
        return self.post(path, {"csrf": self.csrf()} | fields)

    def csrf(self) -> str:
        return re.search(r'name="csrf" value="([^"]+)"', self.get("/account/settings").text)[1]

    def keys(self) -> list[str]:
        """The paths of the customer's keys."""
        return [it for it in self.get("/account/keys").links if it.startswith("/account/keys/")]

    def value(self, key: str) -> str:
        return re.search(r'class="key-value">([^<]+)', self.get(key).text)[1]


class Store:
    """A published portal with one endpoint, the plan `free`, and the plan `pro` on approval."""

    def __init__(self, node: Node, **members: object) -> None:
        self.node, client = node, node.client()
        api, self.url = keyed_api(node)
        self.api = api
        product = Product(node.client("apigatewayv2"))
        product.endpoint(api, "prod", "GET", "/pets", TryItState="ENABLED")
        self.portal = Portal(node, [product], **members).publish()
        self.free, self.pro, self.hidden = [
            make_plan(client, api, description=description, quota=quota, throttle=throttle)
            for description, quota, throttle in [
                ("For <b>trials</b>.", {"limit": 5, "period": "MONTH"}, {}),
                (
                    "For production.",
                    {"limit": 250_000, "period": "MONTH"},
                    {"rateLimit": 50, "burstLimit": 100},
                ),
                ("Not on offer.", {"limit": 1, "period": "DAY"}, {}),
            ]
        ]
        self.admin("PUT", f"offers/{self.free}")
        self.admin("PUT", f"offers/{self.pro}", requiresApproval=True)

    def admin(self, method: str, path: str, **members: object) -> dict:
        url = f"{self.node.admin}/_turnpike/portals/{self.portal.id}/{path}"
        body, headers = json.dumps(members).encode(), {"Content-Type": "application/json"}
        names = ("TURNPIKE_ROOT_ACCESS_KEY_ID", "TURNPIKE_ROOT_SECRET_ACCESS_KEY")
        by = Credentials(*(self.node.environment[name] for name in names))
        answer = signed(url, by, method, body, headers=headers, service="apigateway")
        assert answer.status < 300, answer.text
        return answer.json()

    def client(self, node: Node | None = None) -> Client:
        return Client(node or self.node, self.portal)

    def invite(self) -> dict:
        return self.admin("POST", "invitations", email=f"customer{next(numbers)}@example.com")

    def customer(self) -> Client:
        """A new customer who is signed in. The client also has the customer's `id` and `email`."""
        invitation, client = self.invite(), self.client()
        client.id, client.email = invitation["customer"]["id"], invitation["customer"]["email"]
        page = client.submit(client.get(invitation["url"]), "/invitation", {"password": PASSWORD})
        assert page.path == "/account/plans", page.text
        return client

    def call(self, key: str) -> int:
        return ask(self.url("/pets"), key).status
