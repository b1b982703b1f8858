"""Tenant isolation mode: in Lambda's API, in stacks, and behind a REST API."""

import json
import urllib.error
import urllib.request

import botocore.exceptions
import pytest

from conftest import eventually, nodes, refused
from functions import ECHO, NODE, PYTHON, ROLE, call, make
from stacks import WITH_FUNCTIONS, Stack, client_of, ref, resource

ISOLATED = {"TenancyConfig": {"TenantIsolationMode": "PER_TENANT"}}
INVALID = ("InvalidParameterValueException", 400)
MISSING = (
    "The invoked function is enabled with tenancy configuration. "
    "Add a valid tenant ID in your request and try again."
)
# Both respond with the tenants of all invocations that their process has had.
SOURCES = {
    PYTHON: """
import json, logging
seen = []
def handler(event, context):
    seen.append(context.tenant_id)
    logging.warning("called")
    return {"statusCode": 200, "body": json.dumps(seen)}
""",
    NODE: """
const seen = []
exports.handler = async (event, context) => {
  seen.push(context.tenantId)
  console.warn('called')
  return { statusCode: 200, body: JSON.stringify(seen) }
}
""",
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with nodes(tmp_path_factory.mktemp("tenants"), 1, lambda number: WITH_FUNCTIONS) as started:
        yield started[0]


@pytest.fixture(scope="module")
def client(node):
    return client_of(node, "lambda")


@pytest.mark.parametrize(("runtime", "file"), [(PYTHON, "app.py"), (NODE, "app.js")])
def test_an_environment_serves_one_tenant(client, runtime, file):
    name = file.replace(".", "-")
    more = ISOLATED | {"LoggingConfig": {"LogFormat": "JSON"}, "Timeout": 60}
    make(client, name, {file: SOURCES[runtime]}, runtime, **more)
    other = "Blue ._:/=+-@"
    for tenant, count in [("blue", 1), (other, 1), ("blue", 2), (other, 2)]:
        called = call(client, name, TenantId=tenant)
        assert json.loads(called.json()["body"]) == [tenant] * count
    lines = [json.loads(line) for line in called.log.splitlines()]
    assert [line.get("record", line)["tenantId"] for line in lines] == [other] * 3
    stream = client.invoke_with_response_stream(FunctionName=name, TenantId="blue")["EventStream"]
    chunks = [event["PayloadChunk"]["Payload"] for event in stream if "PayloadChunk" in event]
    assert json.loads(json.loads(b"".join(chunks))["body"]) == ["blue"] * 3


def test_a_queued_event_keeps_its_tenant(client, tmp_path):
    file = tmp_path / "tenant"
    source = "def handler(path, context):\n    open(path, 'w').write(context.tenant_id)\n"
    make(client, "queued", {"app.py": source}, Timeout=60, **ISOLATED)
    assert call(client, "queued", str(file), InvocationType="Event", TenantId="red").status == 202
    assert eventually(lambda: file.exists() and file.read_text()) == "red"


def test_the_mode_is_permanent_and_requires_a_valid_tenant(client):
    make(client, "strict", ECHO, Publish=True, **ISOLATED)
    assert "TenancyConfig" not in make(client, "shared", ECHO)
    updated = client.update_function_configuration(FunctionName="strict", Timeout=9)
    for shown in (updated, client.get_function_configuration(FunctionName="strict:1")):
        assert shown["TenancyConfig"] == ISOLATED["TenancyConfig"]
    for name, more, error in [
        ("strict", {}, (*INVALID, MISSING)),
        ("strict:1", {}, (*INVALID, MISSING)),
        ("strict", {"InvocationType": "Event"}, (*INVALID, MISSING)),
        ("strict", {"TenantId": "a,b"}, ("ValidationException", 400)),
        ("strict", {"TenantId": "a" * 257}, ("ValidationException", 400)),
        ("shared", {"TenantId": "blue"}, INVALID),
    ]:
        refused(lambda name=name, more=more: call(client, name, **more), *error)
    unknown = {"TenantIsolationMode": "SHARED"}
    refused(lambda: make(client, "odd", ECHO, TenancyConfig=unknown), "ValidationException", 400)
    queue = "arn:aws:sqs:us-east-1:000000000000:queue"
    with pytest.raises(botocore.exceptions.ClientError, match="no tenant ID"):
        client.create_event_source_mapping(FunctionName="strict", EventSourceArn=queue)


def api_template():
    """An API whose paths `/Isolated` and `/Shared` map the header `tenant` to the tenant ID."""
    part = lambda kind, **more: resource(f"ApiGateway::{kind}", RestApiId=ref("Api"), **more)
    made = {"Api": resource("ApiGateway::RestApi", Name="tenants")}
    function = {"Runtime": PYTHON, "Handler": "index.handler", "Role": ROLE, "Timeout": 25}
    for name, more in [("Isolated", ISOLATED), ("Shared", {})]:
        properties = function | more | {"InlineCode": SOURCES[PYTHON]}
        made[name] = resource("Serverless::Function", **properties)
        made[f"{name}Permission"] = resource(
            "Lambda::Permission",
            FunctionName=ref(name),
            Action="lambda:InvokeFunction",
            Principal="apigateway.amazonaws.com",
        )
        made[f"{name}Path"] = part("Resource", ParentId=ref("Api.RootResourceId"), PathPart=name)
        path = f"2015-03-31/functions/${{{name}.Arn}}/invocations"
        source = "method.request.header.tenant"
        made[f"{name}Method"] = part(
            "Method",
            ResourceId=ref(f"{name}Path"),
            HttpMethod="GET",
            AuthorizationType="NONE",
            RequestParameters={source: False},
            Integration={
                "Type": "AWS_PROXY",
                "IntegrationHttpMethod": "POST",
                "Uri": {"Fn::Sub": f"arn:aws:apigateway:us-east-1:lambda:path/{path}"},
                "RequestParameters": {"integration.request.header.X-Amz-Tenant-Id": source},
            },
        )
    made["Deployment"] = part("Deployment", StageName="live") | {"DependsOn": list(made)}
    return {"Transform": "AWS::Serverless-2016-10-31", "Resources": made}


def test_only_a_mapping_passes_the_tenant_through_an_api(node):
    api = Stack(node).create(api_template()).ids()["Api"]

    def get(path, headers):
        url = f"http://{node.address('gateway')}/_aws/execute-api/{api}/live/{path}"
        try:
            response = urllib.request.urlopen(urllib.request.Request(url, headers=headers))
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, json.load(response)

    for path, headers, expected in [
        ("Isolated", {"tenant": "blue"}, (200, ["blue"])),
        ("Isolated", {"tenant": "red", "X-Amz-Tenant-Id": "blue"}, (200, ["red"])),
        ("Isolated", {"tenant": "blue"}, (200, ["blue", "blue"])),
        ("Isolated", {"X-Amz-Tenant-Id": "blue"}, (400, {"message": MISSING})),
        ("Shared", {"tenant": "blue"}, (200, [None])),
    ]:
        assert get(path, headers) == expected
    assert get("Isolated", {"tenant": "<blue>"})[0] == 400
