"""A stage's documentation page: its content, its code samples and its accessibility."""

import email
import html
import json
import pathlib
import re
import shutil
import subprocess
import sys
from urllib.parse import parse_qs, unquote, urlsplit

import pytest
import yaml

import browser
import sockets
from conftest import KEY, SECRET, Node, fetch
from identities import credentials
from signatures import IAM, SCHEMES

HERE = pathlib.Path(__file__).parent
AXE = HERE.parents[2] / "target/tools/axe/node_modules/axe-core/axe.min.js"
FAULTS = """axe.run({resultTypes: ["violations"], preload: false}).then(({violations}) =>
    violations.map(({id, nodes}) => `${id}: ${nodes[0].html.slice(0, 150)}`))"""
INTERPRETERS = {
    "curl": ["bash", "-c"],
    "JavaScript": ["node", "--input-type=module", "-e"],
    "Python": [sys.executable, "-c"],
}
HEADER = 'it\'s "$(echo run)" `echo run` \\n ${x} <b>!'
TEXT = f"@{HEADER}\né\x1b;type=a"
FORM, MULTIPART = "application/x-www-form-urlencoded", "multipart/form-data"
BODIES = {
    "application/json": {"text": TEXT, "list": [None, True, 1.5, {}]},
    FORM: {"text": TEXT},
    MULTIPART: {"text": TEXT.replace("\n", "\r\n")},
    "text/plain": TEXT,
}


def deploy(node: Node, document: dict, backend: str) -> str:
    """Deploys a REST API whose methods all call the backend, and returns the link to its page."""
    for item in document["paths"].values():
        for operation in item.values():
            integration = {"type": "http_proxy", "httpMethod": "ANY", "uri": f"http://{backend}"}
            operation["x-amazon-apigateway-integration"] = integration
    client = node.client()
    api = client.import_rest_api(body=json.dumps(document))["id"]
    client.create_deployment(restApiId=api, stageName="live")
    return node.command("docs", api, "live").stdout.strip()


def words(markup: str) -> str:
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", markup)).split())


def sample(node: Node, page: str, language: str, index: int = 0) -> str:
    """A code sample, with the node's own address in place of the public one."""
    block = re.findall(rf">{language}</label>.*?<code>(.*?)</code>", page, re.S)[index]
    public, path = re.findall("<dd><code>(.*?)</code>", page)
    scheme = "ws" if public.startswith("ws") else "http"
    code = html.unescape(re.sub("<[^>]*>", "", block))
    return code.replace(public, f"{scheme}://{node.address('gateway')}{path}")


def run(language: str, code: str) -> str:
    command = INTERPRETERS[language]
    if not shutil.which(command[0]):
        pytest.skip(f"{command[0]} is not installed")
    result = subprocess.run([*command, code], capture_output=True, text=True, timeout=60)
    assert result.returncode == 0, (code, result.stderr)
    return result.stdout


@pytest.fixture(scope="module")
def parcels(one: Node, backend: str) -> str:
    return deploy(one, yaml.safe_load((HERE / "parcels.yaml").read_text()), backend)


@pytest.fixture(scope="module")
def quoting(one: Node, backend: str) -> str:
    """The page of an API whose examples need quoting. It has one operation for each body."""
    parameters = [
        {"name": name, "in": place, "example": example, "schema": {"type": "string"}}
        for name, place, example in [
            ("q", "query", TEXT),
            ("X-Note", "header", HEADER),
            ("c", "cookie", TEXT),
        ]
    ]
    paths = {
        f"/body{index}": {
            "post": {
                "parameters": parameters,
                "requestBody": {"content": {media_type: {"example": example}}},
            }
        }
        for index, (media_type, example) in enumerate(BODIES.items())
    }
    document = {"openapi": "3.0.3", "info": {"title": "quoting", "version": "1"}, "paths": paths}
    return fetch(deploy(one, document, backend)).text


def test_the_page_shows_an_imported_document(parcels: str) -> None:
    page = fetch(parcels).text
    assert "<strong>40 carriers</strong>" in page and "<script" not in page
    shown = words(page)
    for expected in (
        "Shipments List shipments GET Create a shipment POST Cancel a shipment DELETE Tracking",
        "limit integer The page size. Minimum 1 Maximum 100 Default 20",
        "items array of Shipment required",
        "Exactly one of, selected by type : Address address",
        "RateLimit-Remaining integer Requests left",
        "/shipments?status=created,in_transit",
        "/shipments/shp_111111",
        "x-api-key: YOUR_API_KEY",
        "Not scanned yet",
    ):
        assert expected in shown, expected


def received_body(media_type: str, content_type: str, body: bytes) -> object:
    assert content_type.startswith(media_type)
    if media_type == MULTIPART:
        message = email.message_from_bytes(f"Content-Type: {content_type}\r\n\r\n".encode() + body)
        return {
            part.get_param("name", header="content-disposition"): part.get_payload(
                decode=True
            ).decode()
            for part in message.get_payload()
        }
    if media_type == FORM:
        return {name: value for name, (value,) in parse_qs(body.decode()).items()}
    return body.decode() if media_type == "text/plain" else json.loads(body)


@pytest.mark.parametrize("language", INTERPRETERS)
def test_samples_send_the_examples_unchanged(one: Node, quoting: str, language: str) -> None:
    samples = [sample(one, quoting, language, index) for index in range(len(BODIES))]
    # One process runs all samples of a language.
    wrapper = {"curl": "%s; echo", "JavaScript": "{%s}", "Python": "%s"}[language]
    lines = run(language, "\n".join(wrapper % code for code in samples)).splitlines()
    for line, (media_type, example) in zip(lines, BODIES.items(), strict=True):
        echo = json.loads(line.removeprefix("200 "))
        headers = {name.lower(): values[0] for name, values in echo["headers"].items()}
        assert parse_qs(urlsplit(echo["path"]).query) == {"q": [TEXT]}
        assert (headers["x-note"], unquote(headers["cookie"])) == (HEADER, f"c={TEXT}")
        body = echo["body"].encode("latin-1")
        assert received_body(media_type, headers["content-type"], body) == example


def test_a_websocket_api_has_a_page(one: Node) -> None:
    api = sockets.make(one, {"order": sockets.mock('{"accepted": true}')})
    client = one.client("apigatewayv2")
    schema = {"type": "object", "properties": {"count": {"type": "integer", "minimum": 3}}}
    client.create_model(
        ApiId=api, Name="Order", ContentType="application/json", Schema=json.dumps(schema)
    )
    (route,) = client.get_routes(ApiId=api)["Items"]
    client.update_route(ApiId=api, RouteId=route["RouteId"], RequestModels={"$default": "Order"})
    client.create_deployment(ApiId=api, StageName="prod")
    page = fetch(one.command("docs", api, "prod").stdout.strip()).text
    assert "Route order Message Order count integer Minimum 3" in words(page)
    assert json.loads(run("Python", sample(one, page, "Python"))) == {"accepted": True}


def test_the_page_is_accessible(parcels: str, tmp_path: pathlib.Path) -> None:
    if not browser.program() or not AXE.exists():
        pytest.skip("tests/run installs Chromium and axe-core")
    with browser.Browser(tmp_path) as chromium:
        page = chromium.open(parcels)
        page.evaluate("document.querySelector('.ref-tabs input').focus()")
        page.call(
            "Input.dispatchKeyEvent", type="keyDown", key="ArrowRight", windowsVirtualKeyCode=39
        )
        assert "await fetch(" in page.text(".ref-tabs") and "--url" not in page.text(".ref-tabs")
        page.evaluate(AXE.read_text())
        page.evaluate("document.querySelectorAll('details').forEach((it) => it.open = true)")
        for width, scheme in [(1440, "light"), (390, "dark")]:
            size = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
            page.call("Emulation.setDeviceMetricsOverride", **size)
            features = [{"name": "prefers-color-scheme", "value": scheme}]
            page.call("Emulation.setEmulatedMedia", features=features)
            assert page.evaluate(FAULTS) == []
            assert page.evaluate("document.documentElement.scrollWidth") <= width


@pytest.mark.parametrize("language", ["curl", "Python"])
def test_signed_samples_work_with_and_without_a_session(one, backend, language, monkeypatch):
    document = {
        "openapi": "3.0.3",
        "info": {"title": "signed", "version": "1"},
        "paths": {"/signed": {"get": dict(IAM)}},
        "components": {"securitySchemes": SCHEMES},
    }
    code = sample(one, fetch(deploy(one, document, backend)).text, language)
    monkeypatch.setenv("AWS_REGION", "us-east-1")
    for keys in [(KEY, SECRET), credentials(one.client("sts").get_session_token()).values()]:
        names = ["ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN"]
        for name, value in zip(names, keys, strict=False):
            monkeypatch.setenv(f"AWS_{name}", value)
        assert '"method": "GET"' in run(language, code)
