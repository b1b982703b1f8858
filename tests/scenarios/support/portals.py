"""Creates and publishes portals, and visits their sites over plain HTTP."""

import http.client
from collections.abc import Iterable
from html.parser import HTMLParser
from http.cookies import SimpleCookie
from urllib.parse import urlencode, urljoin, urlsplit

from botocore.client import BaseClient

from conftest import Answer, Node

COLORS = {
    "AccentColor": "#4f46e5",
    "BackgroundColor": "#ffffff",
    "ErrorValidationColor": "#b91c1c",
    "HeaderColor": "#111827",
    "NavigationColor": "#f9fafb",
    "TextColor": "#1f2937",
}


class Product:
    """A portal product. `client` is a client of `apigatewayv2`."""

    def __init__(self, client: BaseClient, name: str = "Pets", **members: object) -> None:
        made = client.create_portal_product(DisplayName=name, **members)
        self.client, self.id, self.arn = client, made["PortalProductId"], made["PortalProductArn"]
        self.path = f"/products/{self.id}"

    def page(self, title: str, body: str) -> str:
        """Adds a Markdown page, and returns its path on a site."""
        made = self.client.create_product_page(
            PortalProductId=self.id, DisplayContent={"Title": title, "Body": body}
        )
        return f"{self.path}/pages/{made['ProductPageId']}"

    def endpoint(self, api: str, stage: str, method: str, path: str, **members: object) -> str:
        """Adds an endpoint page, and returns its path on a site."""
        parts = {"RestApiId": api, "Stage": stage, "Method": method, "Path": path}
        made = self.client.create_product_rest_endpoint_page(
            PortalProductId=self.id, RestEndpointIdentifier={"IdentifierParts": parts}, **members
        )
        return f"{self.path}/endpoints/{made['ProductRestEndpointPageId']}"

    def page_arn(self, path: str) -> str:
        """The ARN of the page at a path."""
        kind, page = path.split("/")[-2:]
        collection = "productpages" if kind == "pages" else "productrestendpointpages"
        return f"{self.arn}/{collection}/{page}"


class Portal:
    """A portal that is not published yet. `members` replace those of CreatePortal."""

    def __init__(
        self, node: Node, products: Iterable[Product] = (), name: str = "Shop", **members: object
    ) -> None:
        self.node, self.client = node, node.client("apigatewayv2")
        defaults = {
            "Authorization": {"None": {}},
            "EndpointConfiguration": {"None": {}},
            "IncludedPortalProductArns": [product.arn for product in products],
            "PortalContent": {"DisplayName": name, "Theme": {"CustomColors": COLORS}},
        }
        made = self.client.create_portal(**defaults | members)
        self.id, self.arn = made["PortalId"], made["PortalArn"]
        name = made["EndpointConfiguration"]["PortalDefaultDomainName"]
        self.host = f"{name}:{node.address('gateway').rpartition(':')[2]}"
        self.url = f"http://{self.host}"

    def get(self) -> dict:
        return self.client.get_portal(PortalId=self.id)

    def update(self, **members: object) -> None:
        self.client.update_portal(PortalId=self.id, **members)

    def publish(self) -> "Portal":
        self.client.publish_portal(PortalId=self.id)
        return self

    def delete(self) -> None:
        """An account can have only 15 portals."""
        if self.get()["PublishStatus"] != "DISABLED":
            self.client.disable_portal(PortalId=self.id)
        self.client.delete_portal(PortalId=self.id)

    def visitor(self, node: Node | None = None) -> "Visitor":
        """A new visitor without cookies, whose requests go to a node's gateway."""
        return Visitor((node or self.node).address("gateway"), self.host)


class Page(Answer, HTMLParser):
    """A response, with the links and forms of its HTML.

    `links` has the targets of links. Each of `forms` has an `action` and the `fields` that a
    browser would send unchanged.
    """

    def __init__(self, path: str, response: http.client.HTTPResponse) -> None:
        Answer.__init__(self, response.status, response.headers, response.read())
        HTMLParser.__init__(self)
        self.path, self.links, self.forms = path, [], []
        self._select = self._textarea = None
        if self.headers.get_content_type() == "text/html":
            self.feed(self.text)

    def handle_starttag(self, tag: str, attrs: list) -> None:
        given = dict(attrs)
        name, value = given.get("name"), given.get("value") or ""
        fields = self.forms[-1]["fields"] if self.forms else {}
        if tag == "a" and "href" in given:
            self.links.append(given["href"])
        elif tag == "form":
            self.forms.append({"action": given.get("action") or self.path, "fields": {}})
        elif tag == "input" and name:
            if given.get("type") not in ("checkbox", "radio") or "checked" in given:
                fields[name] = value
        elif tag == "textarea":
            self._textarea, fields[name] = name, ""
        elif tag == "select":
            self._select = name
        elif tag == "option" and (self._select not in fields or "selected" in given):
            fields[self._select] = value

    def handle_data(self, data: str) -> None:
        if self._textarea:
            self.forms[-1]["fields"][self._textarea] += data

    def handle_endtag(self, tag: str) -> None:
        self._textarea = None


class Visitor:
    """A client that keeps cookies. It connects to `address` only, and sends `host` as `Host`."""

    def __init__(self, address: str, host: str) -> None:
        self.address, self.host, self.cookies = address, host, {}

    def request(
        self,
        method: str,
        path: str,
        body: bytes | str | None = None,
        headers: dict | None = None,
        follow: bool = True,
    ) -> Page:
        """Sends a request for a path or a URL of the site. Follows redirects within the site."""
        path = urlsplit(path)._replace(scheme="", netloc="", fragment="").geturl() or "/"
        sent = {"Host": self.host}
        if self.cookies:
            sent["Cookie"] = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        connection = http.client.HTTPConnection(self.address, timeout=30)
        try:
            connection.request(method, path, body, sent | (headers or {}))
            page = Page(path, connection.getresponse())
        finally:
            connection.close()
        for field in page.headers.get_all("Set-Cookie") or []:
            for name, cookie in SimpleCookie(field).items():
                self.cookies[name] = cookie.value
                if cookie["max-age"] == "0":
                    del self.cookies[name]
        location = page.headers.get("Location")
        if follow and location and urlsplit(location).netloc in ("", self.host):
            return self.get(urljoin(path, location))
        return page

    def get(self, path: str = "/", **options: object) -> Page:
        return self.request("GET", path, **options)

    def post(self, path: str, fields: dict, headers: dict | None = None, **options: object) -> Page:
        """Posts fields with the headers that a browser sends from a page of the site."""
        usual = {
            "Content-Type": "application/x-www-form-urlencoded",
            "Origin": f"http://{self.host}",
            "Sec-Fetch-Site": "same-origin",
        }
        return self.request("POST", path, urlencode(fields), usual | (headers or {}), **options)

    def submit(
        self, page: Page, action: str, fields: dict | None = None, **options: object
    ) -> Page:
        """Posts the first form whose action ends with `action`, with `fields` filled in."""
        forms = [form for form in page.forms if urlsplit(form["action"]).path.endswith(action)]
        assert forms, f"{page.path} ({page.status}) has no form for {action}: {page.forms}"
        return self.post(forms[0]["action"], forms[0]["fields"] | (fields or {}), **options)
