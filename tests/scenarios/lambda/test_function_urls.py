"""Function URLs on a cluster."""

import botocore.credentials
import pytest

from conftest import fetch, nodes, refused
from functions import ECHO, NODE, make
from identities import statement, user
from signatures import signed
from stacks import WITH_FUNCTIONS

STREAM = """exports.handler = awslambda.streamifyResponse(async (event, out) => {
  if (event.rawPath === '/head') out = awslambda.HttpResponseStream.from(out, {statusCode: 201, body: ''})
  out.write(event.body)
  out.end('!')
})"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with nodes(tmp_path_factory.mktemp("urls"), 2, lambda _: WITH_FUNCTIONS) as started:
        yield started


@pytest.fixture(scope="module")
def client(cluster):
    return cluster[0].client("lambda")


def publish(client, name):
    client.add_permission(
        FunctionName=name,
        StatementId="public",
        Action="lambda:InvokeFunctionUrl",
        Principal="*",
        FunctionUrlAuthType="NONE",
    )


def test_a_public_url_needs_a_permission_and_ends_with_its_function(cluster, client):
    make(client, "public", ECHO, Timeout=30)
    settings = {
        "FunctionName": "public",
        "AuthType": "NONE",
        "Cors": {"AllowOrigins": ["*"], "AllowCredentials": True},
    }
    url = client.create_function_url_config(**settings)["FunctionUrl"]
    refused(lambda: client.create_function_url_config(**settings), "ResourceConflictException", 409)
    assert fetch(url).status == 403
    publish(client, "public")
    cluster[1].stop()
    cluster[1].start().wait_ready()
    api = url.split("/")[-2]
    response = fetch(cluster[1].url(api, "a/b?c=d"), "PUT", {"Origin": "https://app.example"}, b"")
    event = response.json()
    assert (event["version"], event["rawPath"], event["rawQueryString"]) == ("2.0", "/a/b", "c=d")
    assert response.headers["Access-Control-Allow-Origin"] == "https://app.example"
    # Permissions for API Gateway give no control over it.
    v2, stage = cluster[0].client("apigatewayv2"), {"ApiId": api, "StageName": "$default"}
    assert v2.get_apis()["Items"] == []
    for operation in (v2.get_stage, v2.update_stage, v2.delete_stage):
        refused(lambda: operation(**stage), "NotFoundException", 404)
    arn = f"arn:aws:apigateway:us-east-1::/apis/{api}/stages/$default"
    refused(lambda: v2.tag_resource(ResourceArn=arn, Tags={"a": "b"}), "NotFoundException", 404)
    client.delete_function(FunctionName="public")
    make(client, "public", ECHO)
    publish(client, "public")
    assert fetch(url).status == 403


def test_a_private_url_needs_lambdas_signature_and_action(cluster, client):
    arn = make(client, "private", ECHO, Timeout=30, Publish=True)["FunctionArn"]
    client.create_alias(FunctionName="private", Name="live", FunctionVersion="1")
    url = client.create_function_url_config(FunctionName="private:live", AuthType="AWS_IAM")[
        "FunctionUrl"
    ]
    publish(client, "private:live")
    assert [fetch(url).status, signed(url).status] == [403, 403]
    for action, status in [("execute-api:Invoke", 403), ("lambda:InvokeFunctionUrl", 200)]:
        with user(cluster[0].client("iam"), "ann", statement(action, f"{arn}*")) as keys:
            response = signed(
                url, botocore.credentials.Credentials(*keys.values()), service="lambda"
            )
            assert response.status == status
    assert response.json()["requestContext"]["authorizer"]["iam"]["userArn"].endswith("user/ann")
    client.update_function_url_config(FunctionName="private:live", AuthType="NONE")
    assert fetch(url).status == 200
    client.delete_alias(FunctionName="private", Name="live")
    assert client.list_function_url_configs(FunctionName="private")["FunctionUrlConfigs"] == []


def test_a_stream_may_have_a_head_or_not(client):
    make(client, "stream", {"app.js": STREAM}, NODE, Timeout=30)
    publish(client, "stream")
    url = client.create_function_url_config(
        FunctionName="stream", AuthType="NONE", InvokeMode="RESPONSE_STREAM"
    )["FunctionUrl"]
    for path, body, status in [("head", b"a", 201), ("", b"a", 200), ("", b"{}", 200)]:
        response = fetch(url + path, "POST", {"Content-Type": "text/plain"}, body)
        assert (response.status, response.body) == (status, body + b"!")
    client.delete_function_url_config(FunctionName="stream")
    assert fetch(url).status == 403
