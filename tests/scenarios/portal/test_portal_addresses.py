"""The address and the description that a stage's pages show, and the warnings of a publication."""

import json

import pytest

from certificates import Issued
from conftest import fetch, nodes, replace, serve
from consoles import words
from integrations import mock
from portals import Portal, Product
from sellers import visitor

DESCRIPTION = "Sells **tea**.\n\n## Pagination\n\nFollow the cursor."


@pytest.fixture
def node(tmp_path):
    with nodes(tmp_path, 1) as (started,):
        info = {"title": "shop", "version": "1", "description": DESCRIPTION}
        url = serve(started, {"/teas": {"GET": (mock(response="tea"), {})}}, info=info)
        started.api = url("").split("/")[-2]
        yield started


def publish(node, *flags, stage="prod"):
    return node.command("portal", "publish", "Tea", "--api", "shop", "--stage", stage, *flags)


def overview(node):
    (portal,) = json.loads(node.command("portal", "list", "--output", "json").stdout)["portals"]
    site = visitor(portal["portalUrl"])
    return site, site.get(next(it for it in site.get().links if it.startswith("/products/")))


def address(node):
    """The address in the OpenAPI download, which the endpoint page must show too."""
    site, page = overview(node)
    linked = lambda part: site.get(next(it for it in page.links if part in it))
    url = linked("openapi").json()["servers"][0]["url"]
    assert f"{url}/teas" in linked("/endpoints/").text
    return url


def test_pages_show_an_address_that_works(node):
    client, port = node.client(), node.ports["gateway"]
    assert "Expected prod" in publish(node, stage="live").stderr
    assert "only this machine can reach" in publish(node).stderr
    assert fetch(f"{address(node)}/teas").text == "tea"
    node.stop()
    node.start("--public-url", f"http://apis.example.com:{port}").wait_ready()
    assert address(node) == f"http://apis.example.com:{port}/_aws/execute-api/{node.api}/prod"

    patch = replace("/disableExecuteApiEndpoint", "true")
    client.update_rest_api(restApiId=node.api, patchOperations=patch)
    client.create_deployment(restApiId=node.api, stageName="prod")
    assert "which the API has disabled" in publish(node).stderr
    certificate = Issued("*.example.com").import_to(node.client("acm"))
    for name, mapping in [("a", {"basePath": "shop", "stage": "prod"}), ("b", {})]:
        domain = {"domainName": f"{name}.example.com"}
        client.create_domain_name(**domain, certificateArn=certificate)
        client.create_base_path_mapping(**domain, restApiId=node.api, **mapping)
    for flags, expected, message in [
        ([], "a.example.com:%d/shop", "choose one with --address"),
        (["--address", "b.example.com"], "b.example.com:%d/prod", ""),
        ([], "b.example.com:%d/prod", ""),
        (["--address", "c.example.com"], "b.example.com:%d/prod", "does not lead to the stage"),
    ]:
        printed, url = publish(node, *flags).stderr, address(node)
        assert message in printed and bool(printed) == bool(message)
        assert url == f"http://{expected % port}" and visitor(url).get(f"{url}/teas").text == "tea"
    (api,) = json.loads(node.command("apis", "--output", "json").stdout)["apis"]
    assert api["stages"][0]["urls"] == [f"http://a.example.com:{port}/shop", url]


def test_the_whole_description_is_shown_and_found(node):
    publish(node)
    site, page = overview(node)
    assert "Sells tea . Pagination Follow the cursor." in words(page.text)
    assert "Follow the" in site.get("/search?q=cursor").text


def test_a_page_from_another_site(node):
    product = Product(node.client("apigatewayv2"))
    body = "\ufeff---\r\nsidebar: 1\r\n---\r\n# Start\r\n<!-- private -->\r\n[Keys](auth.md)"
    path, portal = product.page("Start", body), Portal(node, [product])
    assert "cannot show: auth.md" in node.command("portal", "publish", portal.id).stderr
    assert "Pets Start Keys" in words(portal.visitor().get(path).text)
