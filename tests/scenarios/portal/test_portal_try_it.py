"""Try-it: the request that a backend receives, the checks that apply, and the calls it rejects."""

import html
import json
import re

import pytest

from conftest import Node, replace, serve
from consoles import words
from integrations import parameter
from plans import COMPONENTS, KEYED, keyed_api
from portal_accounts import Store
from portals import Page, Portal, Product, Visitor

SIGV4 = {
    "type": "apiKey",
    "name": "Authorization",
    "in": "header",
    "x-amazon-apigateway-authtype": "awsSigv4",
}


def send(visitor: Visitor, path: str, fields: dict | None = None, **options: object) -> Page:
    return visitor.submit(visitor.get(path), path, fields, **options)


def result(page: Page) -> str:
    return words(page.text.split('id="try-result"')[1].partition(">")[2].split("<nav")[0])


def received(page: Page) -> dict:
    """The request that the echo backend received."""
    block = re.findall("<pre.*?</pre>", page.text, re.S)[-1]
    return json.loads(html.unescape(re.sub("<[^>]*>", "", block)))


class Site:
    """A portal without plans. `pages` has the paths of its endpoint pages."""

    def __init__(self, node: Node, backend: str) -> None:
        def proxy(path: str, *parameters: dict, **method: object) -> tuple[dict, dict]:
            names = [it["name"] for it in parameters if it["in"] == "path"]
            mapped = {f"integration.request.path.{it}": f"method.request.path.{it}" for it in names}
            integration = {"type": "http_proxy", "httpMethod": "ANY", "requestParameters": mapped}
            method["parameters"] = list(parameters)
            return integration | {"uri": f"http://{backend}{path}"}, method

        pet = [parameter("path", "id"), parameter("query", "q"), parameter("header", "X-Note")]
        methods = {
            ("PUT", "/pets/{id}"): proxy("/pets/{id}", *pet),
            ("PUT", "/pets/secret"): proxy("/secret"),
            ("ANY", "/files/{name+}"): proxy("/files/{name}", parameter("path", "name")),
            ("DELETE", "/files/{name+}"): proxy("/secret", parameter("path", "name")),
            ("POST", "/say"): proxy("/say"),
            ("GET", "/signed"): proxy("/secret", security=[{"sigv4": []}]),
            ("GET", "/disabled"): proxy("/secret"),
            ("GET", "/keyed"): proxy("/keyed", **KEYED),
        }
        paths = {}
        for (verb, path), method in methods.items():
            name = "x-amazon-apigateway-any-method" if verb == "ANY" else verb
            paths.setdefault(path, {})[name] = method
        schemes = COMPONENTS["securitySchemes"] | {"sigv4": SIGV4}
        self.api = serve(node, paths, components={"securitySchemes": schemes})("").split("/")[-2]
        product, self.node, self.pages = Product(node.client("apigatewayv2")), node, {}
        elsewhere = {"Overrides": {"Endpoint": "http://127.0.0.1:9/elsewhere"}}
        for verb, path in methods:
            if "secret" not in path and verb != "DELETE":
                state = "DISABLED" if path == "/disabled" else "ENABLED"
                self.pages[path.split("/")[1]] = product.endpoint(
                    self.api, "prod", verb, path, TryItState=state, DisplayContent=elsewhere
                )
        self.portal = Portal(node, [product]).publish()


@pytest.fixture
def site(node: Node, backend: str):
    """Each portal has its own rate limits."""
    made = Site(node, backend)
    yield made
    made.portal.delete()


def test_the_backend_receives_the_values_and_nothing_else(site: Site) -> None:
    visitor = site.portal.visitor()
    visitor.cookies["session"] = "private"
    fields = {"path.id": "a b?#", "query.q": "x&y=é", "header.X-Note": "<b>", "body": "{\r\n}"}
    undeclared = {"header.X-HTTP-Method-Override": "DELETE", "method": "DELETE", "url": "/secret"}
    page = send(visitor, site.pages["pets"], fields | undeclared)
    echo = received(page)
    assert result(page).startswith("200 OK") and "x-backend: echo" in result(page).lower()
    assert (echo["method"], echo["body"]) == ("PUT", "{\n}")
    assert echo["path"] == "/pets/a%20b%3F%23?q=x%26y%3D%C3%A9"
    headers = {name.lower(): values for name, values in echo["headers"].items()}
    assert headers["x-note"] == ["<b>"] and headers["x-forwarded-for"] == ["127.0.0.1"]
    assert "cookie" not in headers and "<b>" not in page.text
    assert page.forms[-1]["fields"]["query.q"] == "x&y=é"

    fields = {"method": "PATCH", "path.name": "a/b", "query": "?a=1&b=2"}
    echo = received(send(visitor, site.pages["files"], fields))
    assert (echo["method"], echo["path"]) == ("PATCH", "/files/a/b?a=1&b=2")
    page = send(visitor, site.pages["say"], {"body": "<script>alert(1)</script>"})
    assert "<script>alert(1)</script>" in result(page) and page.text.count("<script") == 1


def test_a_call_reaches_only_the_method_of_its_page(site: Site) -> None:
    visitor = site.portal.visitor()
    for name, fields, message in [
        ("pets", {"path.id": "secret"}, "does not lead to this endpoint"),
        ("pets", {"path.id": ".."}, "path parameter id is invalid"),
        ("pets", {"path.id": ""}, "path parameter id is invalid"),
        ("pets", {"header.X-Note": "a\r\nHost: b"}, "printable ASCII"),
        ("files", {"path.name": "../pets/secret"}, "path parameter name is invalid"),
        ("files", {"method": "DELETE"}, "does not lead to this endpoint"),
    ]:
        page = send(visitor, site.pages[name], fields)
        assert page.status == 400 and message in result(page), fields
    for name, status in [("signed", 409), ("disabled", 404)]:
        assert ">Send<" not in visitor.get(site.pages[name]).text
        assert visitor.post(site.pages[name], {}).status == status
    assert "requires an AWS signature" in visitor.get(site.pages["signed"]).text
    foreign = {"Sec-Fetch-Site": "same-site"}
    assert send(visitor, site.pages["say"], headers=foreign).status == 403

    site.portal.client.preview_portal(PortalId=site.portal.id)
    url = site.portal.get()["Preview"]["PreviewUrl"]
    preview = Visitor(visitor.address, url.split("/")[2])
    assert preview.get(url).status == 200 and preview.post(site.pages["say"], {}).status == 404


def test_the_checks_of_the_api_and_the_rate_limit_apply(site: Site) -> None:
    visitor, client = site.portal.visitor(), site.node.client()
    assert result(send(visitor, site.pages["keyed"])).startswith("403 Forbidden")
    statement = {"Principal": "*", "Action": "execute-api:Invoke", "Resource": "*"}
    local = {"IpAddress": {"aws:SourceIp": "127.0.0.1/32"}}
    statements = [
        statement | {"Effect": "Allow"},
        statement | {"Effect": "Deny", "Condition": local},
    ]
    policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
    client.update_rest_api(restApiId=site.api, patchOperations=replace("/policy", policy))
    client.create_deployment(restApiId=site.api, stageName="prod")
    assert "explicit deny" in result(send(visitor, site.pages["say"]))
    pages = (visitor.post(site.pages["say"], {}) for _ in range(200))
    assert int(next(it for it in pages if it.status == 429).headers["Retry-After"]) == 1
    client.delete_stage(restApiId=site.api, stageName="prod")
    assert "no longer deployed" in visitor.get(site.pages["say"]).text


def test_a_customer_calls_with_their_own_key(node: Node) -> None:
    store = Store(node)
    other = Product(node.client("apigatewayv2"), "Other")
    unsubscribed = other.endpoint(keyed_api(node)[0], "prod", "GET", "/pets")
    arns = store.portal.get()["IncludedPortalProductArns"]
    store.portal.update(IncludedPortalProductArns=[*arns, other.arn])
    store.portal.publish()
    ann, bob = store.customer(), store.customer()
    for client in (ann, bob):
        account = client.act(f"/account/plans/{store.free}/subscribe")
    path = next(it for it in account.links if it.endswith("#try-it")).removesuffix("#try-it")
    key, value = ann.keys()[0].split("/")[-1], ann.value(ann.keys()[0])
    assert value not in ann.get(path).text
    assert f"key={value}" in result(send(ann, path))

    assert send(ann, path, {"csrf": "wrong"}).status == 403
    assert send(bob, path, {"key": key}).status == 404
    assert send(store.client(), path, {"key": key}).status == 404
    assert send(ann, unsubscribed, {"key": key}).status == 404
    stranger = store.client()
    assert "Sign in to use your own" in words(stranger.get(path).text)
    assert result(send(stranger, path, {"secret.header.x-api-key": value})).startswith("200 OK")
    statuses = [result(send(ann, path))[:3] for _ in range(4)]
    assert statuses == ["200", "200", "200", "429"]
