"""Publishing portals, and the sites that nodes serve for them."""

import io
import json
import pathlib
import re
import ssl
import zipfile
from collections.abc import Callable, Iterator
from urllib.parse import quote, urlsplit

import pytest
from cryptography import x509

import http2
from certificates import Issued
from conftest import Node, free_port, nodes
from identities import statement, user
from operations import CERTIFICATE, refusal
from portals import COLORS, Portal, Product, Visitor
from tls_clients import connected

PNG = b"\x89PNG\r\n\x1a\n" + bytes(range(256)) * 400
POOL = {
    "AppClientId": "client",
    "UserPoolArn": "arn:aws:cognito-idp:us-east-1:000000000000:userpool/us-east-1_pool",
    "UserPoolDomain": "https://sign-in.example.test",
}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A node with every kind of listener, which trusts proxies on loopback."""
    environment = {
        "TURNPIKE_EDGE": f"127.0.0.1:{free_port()}",
        "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}",
        "TURNPIKE_TRUSTED_PROXIES": "127.0.0.1",
    }
    place = lambda _: {"environment": environment}
    with nodes(tmp_path_factory.mktemp("site"), 1, place) as started:
        yield started[0]


@pytest.fixture
def create(site: Node) -> Iterator[Callable[..., Portal]]:
    made = []

    def portal(*products: Product, **members: object) -> Portal:
        made.append(Portal(site, products, **members))
        return made[-1]

    yield portal
    for one in made:
        one.delete()


@pytest.fixture
def product(site: Node) -> Product:
    return Product(site.client("apigatewayv2"), "Pets", Description="All about *pets*")


def deploy(node: Node, operations: dict[str, dict]) -> str:
    """Deploys a REST API with a GET method for each path to the stage `live`."""
    mock = {"responses": {}, "x-amazon-apigateway-integration": {"type": "mock"}}
    paths = {path: {"get": mock | operation} for path, operation in operations.items()}
    document = {"openapi": "3.0.1", "info": {"title": "Zoo", "version": "1"}, "paths": paths}
    api = node.client().import_rest_api(body=json.dumps(document))["id"]
    node.client().create_deployment(restApiId=api, stageName="live")
    return api


@pytest.fixture(scope="module")
def api(site: Node) -> str:
    return deploy(
        site,
        {
            "/cats": {"summary": "List cats", "description": "Purring only", "tags": ["Felines"]},
            "/dogs": {"summary": "List dogs", "description": "Barking", "tags": ["Canines"]},
            "/internal": {"summary": "Unpublished payroll"},
        },
    )


def own_domain(name: str, certificate: str = CERTIFICATE) -> dict:
    managed = {"DomainName": name, "CertificateArn": certificate}
    return {"EndpointConfiguration": {"AcmManaged": managed}}


def problem(portal: Portal) -> str:
    found = portal.get()
    return f"{found['PublishStatus']} {found.get('StatusException', {}).get('Message', '')}".strip()


def test_a_site_shows_only_what_is_published(create, product: Product, api: str) -> None:
    guide = product.page("Start <here>", "Get a **key**. <script>alert(1)</script>\n# Content")
    cats = product.endpoint(api, "live", "GET", "/cats")
    overrides = {"OperationName": "Hounds", "Body": "Woof", "Endpoint": "https://zoo.test/v1/dogs"}
    dogs = product.endpoint(api, "live", "GET", "/dogs", DisplayContent={"Overrides": overrides})
    portal = create(product).publish()
    assert problem(portal) == "PUBLISHED"
    visitor = portal.visitor()
    for path, texts in [
        ("/", ["Shop", "All about pets", "2 endpoints · 1 guide"]),
        (product.path, ["<em>pets</em>", "Felines", "Canines", "/cats", "Python SDK"]),
        (guide, ["Start &lt;here&gt;", "<strong>key</strong>", '<h2 id="content-1">']),
        (cats, ["List cats", "Purring only", f"/_aws/execute-api/{api}/live"]),
        (dogs, ["Hounds", "Woof", "https://zoo.test/v1/dogs"]),
        ("/search?q=PURRING+cats", ["1 result", cats]),
        ("/search?q=key", [guide]),
        ("/search?q=%3Cscript%3E+unpublished", ["No page contains"]),
    ]:
        page = visitor.get(path)
        assert page.status == 200 and [it for it in texts if it not in page.text] == [], path
        assert page.text.count("<script") == 1 and "payroll" not in page.text, path
        assert page.headers["Content-Security-Policy"].startswith("default-src 'none'")
        assert page.headers["X-Content-Type-Options"] == "nosniff"
    downloads = [link for link in visitor.get(product.path).links if "/downloads/" in link]
    assert list(visitor.get(downloads[0]).json()["paths"]) == ["/cats", "/dogs"]
    operation = visitor.get(downloads[0]).json()["paths"]["/dogs"]["get"]
    assert (operation["summary"], operation["description"]) == ("Hounds", "Woof")
    for link in downloads[1:]:
        archive = zipfile.ZipFile(io.BytesIO(visitor.get(link).body))
        code = b"".join(map(archive.read, archive.namelist()))
        assert b"/cats" in code and b"/internal" not in code, link
        assert b"Woof" in code and b"Barking" not in code and b"List dogs" not in code, link
    for path in ["/none", f"{product.path}/pages/none", downloads[1] + "x", "/assets/0/site.css"]:
        assert visitor.get(path).status == 404, path
    head, whole = visitor.request("HEAD", "/"), visitor.get("/")
    assert (head.status, int(head.headers["Content-Length"])) == (200, len(whole.body))
    assert visitor.request("POST", "/search", b"x" * (256 * 1024 + 1)).status == 413
    assert float(portal.node.figures()['turnpike_portal_requests_total{status="404"}']) >= 4


def test_the_display_order_sorts_pages_and_hides_drafts(create, product: Product, api: str) -> None:
    first, second, overview, draft = (product.page(it, f"Text {it}") for it in "ABCD")
    cats, dogs, hidden = (
        product.endpoint(api, "live", "GET", path) for path in ("/cats", "/dogs", "/internal")
    )
    arns = lambda *paths: [product.page_arn(path) for path in paths]
    order = {
        "OverviewPageArn": product.page_arn(overview),
        "ProductPageArns": arns(second, first),
        "Contents": [{"SectionName": "Animals", "ProductRestEndpointPageArns": arns(dogs, cats)}],
    }
    product.client.update_portal_product(PortalProductId=product.id, DisplayOrder=order)
    visitor = create(product).publish().visitor()
    page = visitor.get(product.path)
    links = [link for link in page.links if link.startswith(product.path + "/")]
    assert links[:4] == [second, first, dogs, cats]
    assert "Text C" in page.text and "Animals" in page.text and "Felines" not in page.text
    assert [visitor.get(path).status for path in (draft, hidden)] == [404, 404]
    assert "/internal" not in visitor.get(f"{product.path}/downloads/{api}/live/openapi.json").text


def test_pages_document_http_and_websocket_apis(site: Node, create, product: Product) -> None:
    client = site.client("apigatewayv2")
    http = client.create_api(Name="Web", ProtocolType="HTTP", Target="http://127.0.0.1:9")["ApiId"]
    socket = client.create_api(
        Name="Chat", ProtocolType="WEBSOCKET", RouteSelectionExpression="$request.body.action"
    )["ApiId"]
    mock = client.create_integration(ApiId=socket, IntegrationType="MOCK")["IntegrationId"]
    client.create_route(ApiId=socket, RouteKey="whisper", Target=f"integrations/{mock}")
    client.create_stage(ApiId=socket, StageName="live")
    client.create_deployment(ApiId=socket, StageName="live")
    with pytest.raises(client.exceptions.BadRequestException, match="Use GET / for the whole API"):
        product.endpoint(socket, "live", "GET", "/whisper")
    route = product.endpoint(http, "$default", "ANY", "/$default")
    chat = product.endpoint(socket, "live", "GET", "/")
    portal = create(product).publish()
    visitor = portal.visitor()
    assert problem(portal) == "PUBLISHED"
    assert http in visitor.get(route).text and "ws://localhost:" in visitor.get(chat).text
    assert chat in visitor.get("/search?q=whisper").links
    assert visitor.get(f"{product.path}/downloads/{http}/$default/openapi.json").status == 200


def test_changes_wait_for_the_next_publication(three: list[Node]) -> None:
    product = Product(three[0].client("apigatewayv2"))
    first = product.page("First", "one")
    portal = Portal(three[0], [product])
    statuses = lambda path: {portal.visitor(node).get(path, follow=False).status for node in three}
    portal.publish()
    assert statuses(first) == {200}
    second = product.page("Second", "two")
    portal.update(Authorization={"CognitoConfig": POOL}, **own_domain("later.example.test"))
    assert (statuses(first), statuses(second)) == ({200}, {404})
    portal.update(EndpointConfiguration={"None": {}})
    portal.publish()
    for path in ["/", second, "/search?q=two", f"{product.path}/downloads/a/b/openapi.json"]:
        assert statuses(path) == {303}, path
    portal.client.disable_portal(PortalId=portal.id)
    assert statuses(first) == {404}
    portal.delete()


def test_a_preview_needs_its_token(create, product: Product) -> None:
    page = product.page("Soon", "Not public")
    portal = create(product, Authorization={"CognitoConfig": POOL})

    def preview() -> tuple[Visitor, str]:
        portal.client.preview_portal(PortalId=portal.id)
        url = portal.get()["Preview"]["PreviewUrl"]
        return Visitor(portal.node.address("gateway"), urlsplit(url).netloc), url

    visitor, url = preview()
    assert [visitor.get(it).status for it in (page, url + "x")] == [404, 404]
    home = visitor.get(url, headers={"X-Forwarded-Proto": "https", "X-Forwarded-For": "192.0.2.1"})
    assert home.headers["X-Robots-Tag"] == "noindex" and "; Secure" in home.headers["Set-Cookie"]
    assert "Not public" in visitor.get(page).text and visitor.get("/sign-in").status == 404
    assert portal.visitor().get("/").status == 404
    later, url = preview()
    assert (visitor.get(page).status, later.get(url).status) == (404, 200)
    portal.publish()
    assert later.get(url).status == 404 and "Preview" not in portal.get()


def test_a_preview_expires(tmp_path: pathlib.Path, clocks, moment) -> None:
    with nodes(tmp_path, 1, clocks.place) as (node,):
        portal = Portal(node)
        portal.client.preview_portal(PortalId=portal.id)
        url = portal.get()["Preview"]["PreviewUrl"]
        visitor = Visitor(node.address("gateway"), urlsplit(url).netloc)
        assert visitor.get(url).status == 200
        moment.ahead = 3600
        clocks.set(1, moment.ahead)
        assert visitor.get(url).status == 404 and "Preview" not in portal.get()


def test_a_portals_host_reaches_nothing_else(site: Node, create, api: str) -> None:
    published, disabled = create().publish(), create()
    edge, admin = site.environment["TURNPIKE_EDGE"], site.address("admin")
    paths = ["/restapis", "/_console/", "/_turnpike/health", f"/_aws/execute-api/{api}/live/cats"]
    assert Visitor(edge, published.host.upper()).get("/").status == 200
    assert Visitor(admin, published.host).get("/").status == 404
    assert Visitor(edge, "localhost").get("/restapis").status == 403
    for address in (edge, admin, site.address("gateway")):
        for host in (published.host, disabled.host):
            for path in paths:
                page = Visitor(address, host).get(path, follow=False)
                policy = page.headers["Content-Security-Policy"]
                assert page.status == 404 and "style-src 'self';" in policy, (address, host, path)


def test_a_custom_name_replaces_the_default_name(site: Node, create) -> None:
    name, acm, rest = "docs.example.test", site.client("acm"), site.client()
    authority = Issued("authority")
    issued = Issued(name, authority, [x509.SubjectAlternativeName([x509.DNSName(name)])])
    certificate = issued.import_to(acm)
    portal = create(**own_domain(name.upper(), certificate)).publish()
    assert (problem(portal), portal.visitor().get("/").status) == ("PUBLISHED", 404)
    context = ssl.create_default_context(cadata=authority.pem)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.set_alpn_protocols(["h2"])
    with connected(site, context, name) as connection:
        page = http2.Client(connection).ask("/", host=name)
    assert page.status == 200 and b"Shop" in page.body
    described = acm.describe_certificate(CertificateArn=certificate)["Certificate"]
    assert described["InUseBy"] == [portal.arn]
    assert "in use" in refusal(acm, "DeleteCertificate", CertificateArn=certificate)
    domain = {"domainName": name, "certificateArn": CERTIFICATE}
    assert "already exists" in refusal(rest, "CreateDomainName", **domain)

    other = create().publish()
    rest.create_domain_name(**domain | {"domainName": "api.example.test"})
    for wanted, reason in [
        (name, "another portal has it"),
        ("api.example.test", "custom domain name of APIs"),
        ("abc.execute-api.localhost", "default name"),
        (f"{portal.id}.portal.localhost", "default name"),
        ("*.example.test", "expected a host name"),
    ]:
        other.update(**own_domain(wanted))
        assert re.match(f"PUBLISH_FAILED .*{reason}", problem(other.publish())), wanted
        assert other.visitor().get("/").status == 200, "the previous snapshot stays"
    portal.update(EndpointConfiguration={"None": {}})
    assert portal.publish().visitor().get("/").status == 200
    rest.create_domain_name(**domain)
    acm.delete_certificate(CertificateArn=certificate)


def test_a_publisher_exposes_only_what_it_may_read(
    site: Node, create, product: Product, api: str
) -> None:
    secret, gone = deploy(site, {"/secret": {}}), deploy(site, {"/gone": {}})
    pages = [
        product.endpoint(owner, "live", "GET", path)
        for owner, path in [(api, "/cats"), (secret, "/secret"), (gone, "/gone")]
    ]
    site.client().delete_stage(restApiId=gone, stageName="live")
    site.client().tag_resource(
        resourceArn=f"arn:aws:apigateway:us-east-1::/restapis/{secret}", tags={"public": "no"}
    )
    s3 = site.client("s3")
    s3.create_bucket(Bucket="private")
    s3.put_object(Bucket="private", Key="logo", Body=PNG)
    portal = create(product)
    allowed = statement(["apigateway:PublishPortal", "apigateway:GET"])
    private = {"StringEquals": {"aws:ResourceTag/public": "no"}}
    denied = statement("apigateway:GET", effect="Deny", Condition=private)
    with user(site.client("iam"), "publisher", allowed, denied) as credentials:
        for bucket in ("private", "elsewhere"):
            portal.update(LogoUri=f"s3://{bucket}/logo")
            site.client("apigatewayv2", **credentials).publish_portal(PortalId=portal.id)
            assert re.search("logo is left out: .*s3:GetObject", problem(portal)), bucket
    assert f"/restapis/{secret}/stages/live/exports/oas30" in problem(portal)
    assert f"API {gone} are left out: Invalid stage" in problem(portal)
    assert [portal.visitor().get(page).status for page in pages] == [200, 404, 404]
    assert "<img" not in portal.visitor().get("/").text


def test_logos_and_colors_are_checked(site: Node, create) -> None:
    s3, svg = site.client("s3"), b"<svg xmlns='http://www.w3.org/2000/svg'><script/></svg>"
    s3.create_bucket(Bucket="art")
    for key, body in [("a b", PNG), ("large", PNG * 3), ("text", b"<html>")]:
        s3.put_object(Bucket="art", Key=key, Body=body)
    portal = create()
    for uri, expected in [
        ("https://art.s3.us-east-1.amazonaws.com/a%20b", ("image/png", PNG)),
        ("data:text/html," + quote(svg), ("image/svg+xml", svg)),
        ("s3://art/large", "exceeds 200 KB"),
        ("s3://art/text", "expected a PNG"),
        ("s3://art/none", "does not exist"),
        ("https://example.test/logo.png", "expected s3://bucket/key"),
    ]:
        portal.update(LogoUri=uri)
        found = re.search(r'<img src="(.*?)"', portal.publish().visitor().get("/").text)
        if isinstance(expected, str):
            assert not found and expected in problem(portal), uri
            continue
        logo = portal.visitor().get(found[1])
        assert (logo.headers["Content-Type"], logo.body) == expected
        assert logo.headers["Content-Security-Policy"].endswith("sandbox")
    theme = {"CustomColors": COLORS | {"HeaderColor": "red}a{b:c"}}
    portal.update(PortalContent={"DisplayName": "Shop", "Theme": theme})
    assert "The headerColor is not used" in problem(portal.publish())
    path = re.search(r'stylesheet" href="(.*?)"', portal.visitor().get("/").text)[1]
    style = portal.visitor().get(path)
    assert "--accent:#4f46e5" in style.text and "a{b:c" not in style.text
    assert "immutable" in style.headers["Cache-Control"]


# The creation of a page reads the whole deployment of its API.
@pytest.mark.parametrize("per_api", [50, pytest.param(500, marks=pytest.mark.long)])
def test_pages_stay_small_with_500_endpoints(site: Node, create, per_api: int) -> None:
    paths = [f"/things{number}" for number in range(500)]
    operation, client = {"description": "Lists things. " * 50}, site.client("apigatewayv2")
    apis = [
        deploy(site, dict.fromkeys(paths[at : at + per_api], operation))
        for at in range(0, 500, per_api)
    ]
    products = [Product(client, f"Part {number}") for number in range(13)]
    pages = [
        products[at // 40].endpoint(apis[at // per_api], "live", "GET", it)
        for at, it in enumerate(paths)
    ]
    portal = create(*products).publish()
    assert problem(portal) == "PUBLISHED"
    for path in ["/", products[0].path, pages[-1], "/search?q=things"]:
        page = portal.visitor().get(path)
        assert page.status == 200 and len(page.body) < 100_000, path
    assert "Showing 50 of 500 results" in page.text
