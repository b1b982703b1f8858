"""With `--public-url`, what shows the address of an API shows where callers reach it; and there it
answers."""

import io
import json
import re
import urllib.parse
import zipfile

import pytest

from commands import turnpike
from conftest import Node, fetch, serve
from operations import CERTIFICATE
from sockets import make

MOCK = {
    "type": "mock",
    "requestTemplates": {"application/json": '{"statusCode": 200}'},
    "responses": {
        "default": {
            "statusCode": "200",
            "responseTemplates": {"application/json": "$context.domainName $context.path"},
        }
    },
}
# Where a proxy stands that takes its own path away, and hands everything else on.
BASE = "/base"


def call(node, url):
    """Calls a public URL as the proxy in front of a node does."""
    parts = urllib.parse.urlsplit(url)
    assert parts.path.startswith(BASE + "/"), url
    path = parts.path.removeprefix(BASE)
    return fetch(f"http://{node.address('gateway')}{path}", headers={"host": parts.netloc})


@pytest.mark.parametrize(
    "public, shown, path",
    [
        ("https://{api}.apis.example.com", "https://API.apis.example.com/base", "/live/pets"),
        ("http://example.com:81", "http://example.com:81/base/_aws/execute-api/API", "/live/pets"),
    ],
)
def test_what_is_shown_answers(tmp_path, public, shown, path):
    node = Node(tmp_path, 1).start("--public-url", public + BASE).wait_ready()
    at = serve(node, {"/pets": {"GET": (MOCK, {})}}, stage="live")
    api = re.search(r"execute-api/(\w+)/", at("")).group(1)
    client = node.client()
    shown = shown.replace("API", api)

    export = lambda kind: json.loads(
        client.get_export(restApiId=api, stageName="live", exportType=kind)["body"].read()
    )
    server = export("oas30")["servers"][0]
    url = server["url"].format(basePath=server["variables"]["basePath"]["default"])
    assert url == f"{shown}/live"
    swagger = export("swagger")
    (scheme,) = swagger["schemes"]
    assert f"{scheme}://{swagger['host']}{swagger['basePath']}" == url
    answer = call(node, f"{url}/pets")
    host = urllib.parse.urlsplit(url).hostname
    assert (answer.status, answer.text) == (200, f"{host} {path}")

    page = node.command("docs", api, "live").stdout.strip()
    assert f"<code>{url}</code>" in fetch(page).text
    sdk = client.get_sdk(restApiId=api, stageName="live", sdkType="javascript")["body"].read()
    with zipfile.ZipFile(io.BytesIO(sdk)) as archive:
        assert any(url.encode() in archive.read(name) for name in archive.namelist())

    document = tmp_path / "api.json"
    document.write_text(json.dumps({"openapi": "3.0.1", "info": {"title": "new"}, "paths": {}}))
    imported = node.command("import", document, "--yes").stdout
    new = re.search(r"imported as (\w+)", imported).group(1)
    assert f"curl {shown.replace(api, new)}/dev/PATH" in imported

    socket = make(node, {"$default": {}}, stage="live")
    endpoint = node.client("apigatewayv2").get_api(ApiId=socket)["ApiEndpoint"]
    assert endpoint == shown.replace(api, socket).replace("http", "ws", 1)
    # No handshake: that is said by the stage that was found.
    assert call(node, endpoint + "/live").status == 426

    client.update_rest_api(
        restApiId=api,
        patchOperations=[{"op": "replace", "path": "/disableExecuteApiEndpoint", "value": "true"}],
    )
    client.create_deployment(restApiId=api, stageName="live")
    assert call(node, f"{url}/pets").status == 403
    assert node.stop() == 0


def test_the_hosts_of_domain_names_follow_the_public_url(tmp_path):
    node = Node(tmp_path, 1).start().wait_ready()
    try:
        for kind, certificate in [
            ("REGIONAL", "regionalCertificateArn"),
            ("EDGE", "certificateArn"),
        ]:
            node.client().create_domain_name(
                domainName=f"{kind}.example.com",
                endpointConfiguration={"types": [kind]},
                **{certificate: CERTIFICATE},
            )
        for public, host in [
            ("https://{api}.apis.example.com:8443/base", r"d[\w-]+\.apis\.example\.com"),
            ("https://gateway.example.com", r"gateway\.example\.com"),
        ]:
            node.stop()
            node.start("--public-url", public).wait_ready()
            edge, regional = node.client().get_domain_names()["items"]
            found = node.client("apigatewayv2").get_domain_name(DomainName="regional.example.com")
            assert re.fullmatch(host, edge["distributionDomainName"])
            assert re.fullmatch(host, regional["regionalDomainName"])
            assert re.fullmatch(host, found["DomainNameConfigurations"][0]["ApiGatewayDomainName"])
    finally:
        node.stop()


def test_other_urls_are_refused_at_the_start(tmp_path):
    for url, expected in [
        ("apis.example.com", "must start with https:// or http://"),
        ("https://example.com?x=1", "must not contain a query"),
        ("https://example.com/{api}", "{api} must be the first label of the host"),
    ]:
        done = turnpike("serve", "--bootstrap", "--data", tmp_path / "data", "--public-url", url)
        assert done.returncode == 2
        assert expected in done.stderr
