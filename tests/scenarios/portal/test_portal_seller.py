"""The seller's tools: `turnpike portal` and the console's Portals pages."""

import csv
import json
import pathlib
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

import browser as browsers
from conftest import Node, eventually, fetch, free_port, nodes
from consoles import FLAGS, ROOT, Tab, Visitor, faults, words
from sellers import accept, subscribe, visitor
from signatures import signed


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with nodes(tmp_path_factory.mktemp("seller"), 1) as (started,):
        yield started


def portal(node: Node, *arguments: object) -> dict:
    done = node.command("portal", *arguments, "--output", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def failure(node: Node, *arguments: object) -> str:
    done = node.command("portal", *arguments)
    assert done.returncode != 0 and done.stdout == "", done.stdout
    return done.stderr


def deploy(node: Node, backend: str, name: str, paths: list[str], api: str | None = None) -> str:
    """Deploys a REST API whose methods require a key to the stage `live`."""
    target = {"type": "http_proxy", "httpMethod": "GET", "uri": f"http://{backend}/"}
    get = {"security": [{"key": []}], "responses": {}, "x-amazon-apigateway-integration": target}
    scheme = {"type": "apiKey", "in": "header", "name": "x-api-key"}
    document = {
        "openapi": "3.0.3",
        "info": {"title": name, "version": "1"},
        "paths": {path: {"get": get} for path in paths},
        "components": {"securitySchemes": {"key": scheme}},
    }
    client, body = node.client(), json.dumps(document)
    if api:
        client.put_rest_api(restApiId=api, mode="overwrite", body=body)
    api = api or client.import_rest_api(body=body)["id"]
    client.create_deployment(restApiId=api, stageName="live")
    return api


def plan(node: Node, api: str, name: str, limit: int) -> str:
    stages, quota = [{"apiId": api, "stage": "live"}], {"limit": limit, "period": "MONTH"}
    return node.client().create_usage_plan(name=name, apiStages=stages, quota=quota)["id"]


def endpoints(url: str) -> set[str]:
    """The links to the endpoint pages of a site."""
    site = visitor(url)
    products = {it for it in site.get(url).links if re.fullmatch(r"/products/\w+", it)}
    return {link for it in products for link in site.get(it).links if "/endpoints/" in link}


def test_publishing_follows_the_stage(node: Node, backend: str) -> None:
    paths = [f"/things{number}" for number in range(45)]
    api = deploy(node, backend, "Things", paths)
    publish = ["publish", "Docs", "--api", "Things", "--stage"]
    assert "Invalid stage" in failure(node, *publish, "typo")
    assert "Docs" not in node.command("portal", "list").stdout
    first = portal(node, *publish, "live")
    url, before = first["portalUrl"], endpoints(first["portalUrl"])
    assert len(before) == 45
    again = node.command("portal", *publish, "live").stdout
    assert again.endswith(f"45 endpoint pages (0 added, 0 removed)\npublished: {url}\n")
    assert endpoints(url) == before

    deploy(node, backend, "Things", [*paths[2:], "/new"], api)
    assert (
        "The page for GET /things0 is left out" in node.command("portal", "publish", "Docs").stderr
    )
    # A display order with sections hides the pages that it omits.
    v2, (product,) = node.client("apigatewayv2"), first["includedPortalProductArns"]
    named = {"PortalProductId": product.split("/")[-1]}
    pages = v2.list_product_rest_endpoint_pages(**named, MaxResults="100")["Items"]
    arns = [it["ProductRestEndpointPageArn"] for it in pages if not it["Endpoint"].endswith("s44")]
    section = {"SectionName": "All", "ProductRestEndpointPageArns": arns}
    v2.update_portal_product(**named, DisplayOrder={"Contents": [section]})
    added = portal(node, "add-stage", first["portalId"], api, "live")
    assert (added["pages"], added["added"], added["removed"]) == (44, 1, 2)
    previewed = endpoints(portal(node, "preview", "Docs")["previewUrl"])
    assert len(previewed - before) == 1 and len(before - previewed) == 3
    assert not endpoints(url) - before

    domain = {"DomainName": "not a name", "CertificateArn": "arn:aws:acm:us-east-1:0:certificate/a"}
    v2.update_portal(PortalId=first["portalId"], EndpointConfiguration={"AcmManaged": domain})
    assert "can't publish the portal: The domain name" in failure(node, "publish", "Docs")
    portal(node, "disable", "Docs")
    assert visitor(url).get().status == 404


def test_http_and_websocket_apis_get_pages(node: Node, backend: str) -> None:
    v2 = node.client("apigatewayv2")
    http = v2.create_api(Name="Routes", ProtocolType="HTTP", Target=f"http://{backend}/")["ApiId"]
    v2.create_route(ApiId=http, RouteKey="ANY /files/{path+}")
    expression = {"RouteSelectionExpression": "$request.body.action"}
    chat = v2.create_api(Name="Chat", ProtocolType="WEBSOCKET", **expression)["ApiId"]
    mock = v2.create_integration(ApiId=chat, IntegrationType="MOCK")["IntegrationId"]
    v2.create_route(ApiId=chat, RouteKey="send", Target=f"integrations/{mock}")
    v2.create_stage(ApiId=chat, StageName="live", AutoDeploy=True)
    assert portal(node, "add-stage", "Mixed", "Routes", "$default")["pages"] == 2
    published = portal(node, "publish", "Mixed", "--api", "Chat", "--stage", "live")
    assert "statusException" not in published and len(endpoints(published["portalUrl"])) == 3


def test_customers_are_managed_by_name(node: Node, backend: str) -> None:
    api = deploy(node, backend, "Maps", ["/tiles"])
    small, large = plan(node, api, "Small", 10), plan(node, api, "Large", 100)
    portal(node, "publish", "Atlas", "--api", api, "--stage", "live")
    portal(node, "offer", "Atlas", "Small")
    portal(node, "offer", "Atlas", large, "--requires-approval")
    portal(node, "invite", "Atlas", "ada@example.com.au")
    customer = accept(portal(node, "invite", "Atlas", "ada@example.com", "--name", "=1+1")["url"])
    key, ada = subscribe(customer, small), ["Atlas", "ADA@example.com"]
    status = lambda: fetch(node.url(api, "live", "/tiles"), headers={"x-api-key": key}).status
    held = lambda it: {each["planName"]: each["status"] for each in it["subscriptions"]}
    assert status() == 200
    printed = node.command("portal", "usage", "Atlas", "--output", "csv").stdout
    (row,) = csv.DictReader(printed.splitlines())
    assert (row["name"], row["plan_name"], row["requests"]) == ("'=1+1", "Small", "1")

    subscribe(customer, large)
    assert re.search(
        r"ada@example.com +true +\w+ +Large", node.command("portal", "pending", "Atlas").stdout
    )
    assert held(portal(node, "reject", *ada)) == {"Small": "active"}
    subscribe(customer, large)
    assert held(portal(node, "approve", *ada, "Large")) == {"Large": "active"}
    assert held(portal(node, "change-plan", "Atlas", row["customer"], "Small")) == {
        "Small": "active"
    }
    for command, expected in [("suspend", 403), ("resume", 200), ("cancel", 403)]:
        portal(node, command, *ada)
        assert status() == expected, command
    for arguments, message in [
        (["approve", *ada], "has no pending subscription"),
        (["customer", "Atlas", "ada@example.co"], "no customer has the address"),
        (["offer", "Atlas", "Huge"], "no usage plan has the ID or name Huge"),
        (["offers", "Atlantis"], "no portal has the ID or name Atlantis"),
        (["usage", "Atlas", "--from", "2020-01-01", "--output", "csv"], "90 days"),
        (["suspend", *ada, "--output", "csv"], "only `portal usage` supports CSV"),
    ]:
        assert message in failure(node, *arguments)
    portal(node, "delete-customer", *ada)
    assert [it["email"] for it in portal(node, "customers", "Atlas")["customers"]] == [
        "ada@example.com.au"
    ]


def test_lists_and_exports_have_all_pages(node: Node, backend: str) -> None:
    api = deploy(node, backend, "Crowd", ["/all"])
    made = portal(node, "publish", "Crowd", "--api", api, "--stage", "live")["portalId"]
    free = portal(node, "offer", "Crowd", plan(node, api, "Crowd", 10))["planId"]

    def invite(number: int) -> None:
        body = json.dumps({"email": f"user{number:03}@example.com"}).encode()
        url = f"{node.admin}/_turnpike/portals/{made}/invitations"
        assert signed(url, method="POST", body=body, service="apigateway").status < 300

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(invite, range(500)))
    subscribe(accept(portal(node, "invite", "Crowd", "zoe@example.com")["url"]), free)
    assert len(portal(node, "customers", "Crowd")["customers"]) == 501
    assert len(portal(node, "customers", "Crowd", "--search", "user12")["customers"]) == 10
    printed = node.command("portal", "usage", "Crowd", "--output", "csv").stdout
    console, path = Visitor(node).as_root(), f"/portals/{made}/customers"
    assert "zoe@example.com" in printed and console.submit(f"{path}?do=export").text == printed
    following = re.search(r'href="([^"]*)">Next', console.page(path))[1]
    assert re.findall(r"user(\d+)@", console.page(following))[0] == "050"
    assert re.findall(r"\w+@example", words(console.page(f"{path}?q=z"))) == ["zoe@example"]


def test_a_seller_uses_the_console(node: Node, backend: str, tmp_path: pathlib.Path) -> None:
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    api = deploy(node, backend, "Orders", ["/orders"])
    gold, silver = plan(node, api, "Gold", 1000), plan(node, api, "Silver", 100)
    with browsers.Browser(tmp_path, *FLAGS) as browser:
        tab, found = Tab(browser, node.admin).sign_in(), []

        def submit(button: str, fields: dict, then: str = "") -> None:
            tab.follow(button)
            for label, value in fields.items():
                tab.fill(label, value)
            tab.wait("document.querySelector('main form.form').requestSubmit(), true")
            tab.sees(then)

        tab.follow("Portals")
        submit("Create portal", {"Name": "Acme <img src=x>"}, "Portal created.")
        submit("Add stage", {"API": api, "Stage": "live"}, "Stage added.")
        submit("Publish portal", {}, "PUBLISHED")
        found += faults(tab, "portal site")
        assert len(endpoints(tab.page.text("main .facts a"))) == 1
        tab.follow("Offers")
        tab.follow("Offer plan")
        tab.fill("Usage plan", gold)
        tab.page.click("main input[type=checkbox]")
        tab.follow("Offer plan")
        tab.follow("Sign-in and webhook")
        submit("Set webhook", {"URL": f"http://127.0.0.1:{free_port()}/"}, "whsec_")
        tab.follow("Cancel")
        tab.follow("Customers")
        submit("Invite customer", {"Email": "ada@example.com"}, "Send this link")
        key = subscribe(accept(tab.page.text(".result code")), gold)
        call = lambda: fetch(node.url(api, "live", "/orders"), headers={"x-api-key": key}).status
        assert call() == 403
        base = tab.page.evaluate("location.pathname").removeprefix(ROOT).removesuffix("/customers")
        tab.go(f"{base}/pending")
        submit("Approve", {}, "Request approved.")
        assert call() == 200
        tab.follow("Customers")
        tab.follow("ada@example.com")
        tab.sees("999", "tbody")
        found += faults(tab, "portal customer")
        submit("Change plan", {"Usage plan": silver}, "Plan changed.")
        tab.sees("Silver", "tbody")
        for button, notice, status in [("Suspend", "suspended.", 403), ("Resume", "resumed.", 200)]:
            submit(button, {}, notice)
            assert call() == status
        eventually(lambda: portal(node, "settings", base.split("/")[-1])["webhook"]["lastError"])
        tab.look(390, "dark")
        tab.go(f"{base}/settings")
        tab.sees("Deliveries have failed")
        found += faults(tab, "portal settings")
    assert not found, "\n".join(found)
