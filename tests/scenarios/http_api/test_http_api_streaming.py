"""HTTP APIs stream responses of any content type, for as long as data keeps arriving."""

import json
import urllib.request

import pytest

from conftest import fetch, refused
from http_apis import HttpApi, function, url
from signatures import signed
from stacks import Stack, ref, resource
from streams import LINE, SLOW_LINES, TIMEOUT, streaming_backend

TAG = "turnpike:response-transfer-mode"


@pytest.fixture(scope="module")
def server():
    with streaming_backend() as server:
        yield server


def set_mode(node, api, integration, mode):
    """AWS's clients do not know the member."""
    target = f"{node.admin}/v2/apis/{api}/integrations/{integration}"
    body = json.dumps({"responseTransferMode": mode}).encode()
    return signed(target, method="PATCH", body=body, service="apigateway")


def is_streamed(node, api):
    response = fetch(node.url(api, "$default", "/short"))
    assert (response.status, response.body) == (200, LINE * 2)
    return "Content-Length" not in response.headers


def test_an_integration_streams_each_chunk_and_outlasts_its_timeout(one, server):
    api = HttpApi([one])
    integration = api.route("$default", url(server.url, TimeoutInMillis=TIMEOUT))
    api.tag_stage({"turnpike:response-cache": "ttl=60"})
    assert api.ask("GET /slow").status == 503
    assert set_mode(one, api.id, integration, "STREAM").json()["responseTransferMode"] == "STREAM"

    with urllib.request.urlopen(one.url(api.id, "$default", "/held"), timeout=20) as response:
        assert response.readline() == LINE
        server.released.set()
        assert response.read() == LINE
    assert api.ask("GET /slow").body == LINE * SLOW_LINES
    assert api.ask("GET /download").body == LINE * 1000 * SLOW_LINES
    assert is_streamed(one, api.id) and is_streamed(one, api.id), "never from the cache"

    document = api.call("export_api", OutputType="JSON", Specification="OAS30")["body"].read()
    copy = api.client.import_api(Body=document.decode(), FailOnWarnings=True)["ApiId"]
    api.client.create_stage(ApiId=copy, StageName="$default", AutoDeploy=True)
    assert is_streamed(one, copy)


def test_a_tag_sets_the_default_of_all_integrations(one, server):
    api = HttpApi([one])
    integration = api.route("$default", url(server.url))
    arn = {"ResourceArn": f"arn:aws:apigateway:us-east-1::/apis/{api.id}"}
    api.client.tag_resource(**arn, Tags={TAG: "STREAM"})
    assert is_streamed(one, api.id)
    set_mode(one, api.id, integration, "BUFFERED")
    assert not is_streamed(one, api.id)
    set_mode(one, api.id, integration, "")
    assert is_streamed(one, api.id)
    api.client.untag_resource(**arn, TagKeys=[TAG])
    assert not is_streamed(one, api.id)
    refused(lambda: api.client.tag_resource(**arn, Tags={TAG: "on"}), "BadRequestException", 400)


def test_a_stack_sets_and_removes_the_mode(one, server):
    def template(**more):
        place = {"ApiId": ref("Api")}
        target = {"Fn::Sub": "integrations/${Integration}"}
        parts = {
            "Api": {"Name": "streams", "ProtocolType": "HTTP"},
            "Integration": place | url(server.url, **more),
            "Route": place | {"RouteKey": "$default", "Target": target},
            "Stage": place | {"StageName": "$default", "AutoDeploy": True},
        }
        return {"Resources": {k: resource(f"ApiGatewayV2::{k}", **it) for k, it in parts.items()}}

    stack = Stack(one).create(template(ResponseTransferMode="STREAM"))
    assert is_streamed(one, stack.ids()["Api"]) and stack.drifts() == {}
    assert not is_streamed(one, stack.update(template()).ids()["Api"])
    stack.delete()


@pytest.mark.parametrize(
    ("integration", "mode", "words"),
    [(function("f"), "STREAM", "only for HTTP_PROXY"), (url("http://a"), "FAST", "one of")],
)
def test_a_mode_that_cannot_work_is_rejected(one, integration, mode, words):
    api = HttpApi([one])
    response = set_mode(one, api.id, api.route("GET /a", integration), mode)
    assert response.status == 400 and words in response.text
