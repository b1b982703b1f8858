"""Roles with which integrations and authorizers invoke the cluster's own functions."""

import contextlib
import json
import uuid

import botocore.exceptions
import pytest
import websockets.exceptions

import sockets
from conftest import build, eventually, fetch, nodes, replace
from functions import NODE, make
from identities import arn, policy, role, statement, trust, user
from stacks import WITH_FUNCTIONS, client_of, resource

APP = """
const allow = (Resource) => ({ Statement: [{ Action: 'execute-api:Invoke', Effect: 'Allow', Resource }] })
export const handler = async ({ methodArn }) =>
  methodArn ? { principalId: 'p', policyDocument: allow(methodArn) } : { statusCode: 200, body: 'ran' }
export const streams = awslambda.streamifyResponse(async (event, stream) => {
  awslambda.HttpResponseStream.from(stream, { statusCode: 200 }).end('ran')
})
"""
INVOKE = "lambda:InvokeFunction"
GATEWAY = trust({"Service": "apigateway.amazonaws.com"})
MISSING = arn("role", "missing")
VARIABLE = "${stageVariables.v}"


def function(name):
    return f"arn:aws:lambda:us-east-1:000000000000:function:{name}"


def uri(name, path="2015-03-31/functions/{}/invocations"):
    return "arn:aws:apigateway:us-east-1:lambda:path/" + path.format(function(name))


def invoking(name, credentials, **more):
    usual = {"type": "AWS_PROXY", "integrationHttpMethod": "POST", "uri": uri(name)}
    return usual | {"credentials": credentials} | more


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with nodes(tmp_path_factory.mktemp("roles"), 1, lambda _: WITH_FUNCTIONS) as (node,):
        for name, handler in [("mine", "handler"), ("theirs", "handler"), ("streams", "streams")]:
            files, tags = {"index.mjs": APP}, {"owner": name}
            make(client_of(node, "lambda"), name, files, NODE, f"index.{handler}", Tags=tags)
        yield node


class Rest:
    """A REST API with one method, which `client` manages."""

    def __init__(self, node, integration, client=None):
        self.node, self.client = node, client or client_of(node, "apigateway")
        self.id, path = build(self.client, None, integration=integration)
        self.method = {"restApiId": self.id, "resourceId": path, "httpMethod": "GET"}

    def deploy(self, **variables):
        made = self.client.create_deployment(
            restApiId=self.id, stageName="prod", variables=variables
        )
        self.deployment = made["id"]
        return self

    def status(self):
        return fetch(self.node.url(self.id, "prod", "/pets")).status

    def authorizer(self, name, credentials):
        return self.client.create_authorizer(
            restApiId=self.id,
            name="asked",
            type="REQUEST",
            authorizerUri=uri(name),
            authorizerCredentials=credentials,
            authorizerResultTtlInSeconds=0,
        )["id"]


def ways_to_invoke(node, credentials):
    """For each way, a function that returns whether the API could invoke a function."""
    v1, v2 = client_of(node, "apigateway"), client_of(node, "apigatewayv2")
    path = "2021-11-15/functions/{}/response-streaming-invocations"
    streaming = {"uri": uri("streams", path), "responseTransferMode": "STREAM"}
    proxy = Rest(node, invoking("theirs", credentials)).deploy()
    streamed = Rest(node, invoking("streams", credentials, **streaming)).deploy()
    mapped = Rest(node, invoking("theirs", credentials, type="AWS"))
    v1.put_method_response(**mapped.method, statusCode="200")
    v1.put_integration_response(**mapped.method, statusCode="200")
    mapped.deploy()
    # The integrations behind authorizers work without a role of the cluster.
    guarded = Rest(node, invoking("mine", MISSING))
    authorizer = guarded.authorizer("theirs", credentials)
    patch = replace("/authorizationType", "CUSTOM") + replace("/authorizerId", authorizer)
    v1.update_method(**guarded.method, patchOperations=patch)
    guarded.deploy()

    def quick(name, credentials):
        target = {"Target": function(name), "CredentialsArn": credentials}
        return v2.create_api(Name="http", ProtocolType="HTTP", **target)["ApiId"]

    http, guarded_http = quick("theirs", credentials), quick("mine", MISSING)
    asking = {"Name": "asked", "AuthorizerType": "REQUEST", "AuthorizerUri": uri("theirs")}
    asking["AuthorizerCredentialsArn"] = credentials
    connect = {"IntegrationType": "AWS_PROXY", "IntegrationMethod": "POST"}
    connect |= {"IntegrationUri": uri("theirs"), "CredentialsArn": credentials}
    socket = sockets.make(node, {"$connect": {"integration": connect}})
    guarded_socket = sockets.make(node, {"$connect": sockets.mock()})
    for api, more in [
        (guarded_http, {"AuthorizerPayloadFormatVersion": "1.0", "IdentitySource": []}),
        (guarded_socket, {"IdentitySource": ["route.request.header.Host"]}),
    ]:
        asked = v2.create_authorizer(ApiId=api, **asking, **more)["AuthorizerId"]
        route = v2.get_routes(ApiId=api)["Items"][0]["RouteId"]
        v2.update_route(ApiId=api, RouteId=route, AuthorizationType="CUSTOM", AuthorizerId=asked)
    v2.create_deployment(ApiId=guarded_socket, StageName="prod")

    def connects(api):
        try:
            sockets.Socket(node, api).close()
        except websockets.exceptions.InvalidStatus as error:
            return error.response.status_code
        return 200

    of_authorizer = {"restApiId": guarded.id, "authorizerId": authorizer}
    return {
        "proxy": proxy.status,
        "streamed": streamed.status,
        "mapped": mapped.status,
        "authorizer": guarded.status,
        "tested method": lambda: v1.test_invoke_method(**proxy.method)["status"],
        "tested authorizer": lambda: v1.test_invoke_authorizer(**of_authorizer)["clientStatus"],
        "HTTP API": lambda: fetch(node.url(http, "$default", "/")).status,
        "HTTP API's authorizer": lambda: fetch(node.url(guarded_http, "$default", "/")).status,
        "WebSocket API": lambda: connects(socket),
        "WebSocket API's authorizer": lambda: connects(guarded_socket),
    }


def test_the_current_trust_and_policies_of_a_role_decide_every_invocation(node):
    iam, name = client_of(node, "iam"), {"RoleName": "backend"}
    made = iam.create_role(**name, AssumeRolePolicyDocument=GATEWAY)["Role"]["Arn"]
    ways = ways_to_invoke(node, made)

    def expect(status, why):
        assert {way: call() for way, call in ways.items()} == dict.fromkeys(ways, status), why

    def tagged(*owners):
        return {"StringEquals": {"aws:ResourceTag/owner": owners}}

    expect(500, "no policy")
    everything = statement(INVOKE)
    for trusted, statements, status in [
        (GATEWAY, [everything], 200),
        (GATEWAY, [statement(INVOKE, function("mine"))], 500),
        (GATEWAY, [statement(INVOKE, Condition=tagged("theirs", "streams"))], 200),
        (GATEWAY, [everything, statement("*", effect="Deny")], 500),
        (trust({"Service": "ec2.amazonaws.com"}), [everything], 500),
        (GATEWAY, [everything], 200),
    ]:
        iam.update_assume_role_policy(**name, PolicyDocument=trusted)
        iam.put_role_policy(**name, PolicyName="own", PolicyDocument=policy(*statements))
        expect(status, (trusted, statements))
    iam.delete_role_policy(**name, PolicyName="own")
    iam.delete_role(**name)
    expect(500, "deleted")


def test_a_role_that_the_cluster_never_had_works_for_the_root_user(node):
    for credentials in (MISSING, "arn:aws:iam::111122223333:role/at-aws"):
        ways = ways_to_invoke(node, credentials)
        assert {way: call() for way, call in ways.items()} == dict.fromkeys(ways, 200)


def test_the_policy_of_a_function_can_allow_a_role_and_the_log_gives_reasons(node):
    iam = client_of(node, "iam")
    with role(iam, "named", GATEWAY) as named:
        api = Rest(node, invoking("theirs", named)).deploy()
        log = lambda: api.client.test_invoke_method(**api.method)["log"]
        assert f"Invalid permissions on Lambda function: {named} may not invoke" in log()
        client_of(node, "lambda").add_permission(
            FunctionName="theirs", StatementId="named", Action=INVOKE, Principal=named
        )
        assert api.status() == 200
    assert f"does not have permission to assume the provided role {named}" in log()


@contextlib.contextmanager
def developer(node, *statements):
    """The credentials of a user who may manage APIs, pass any role, and invoke `mine`."""
    manages = statement(["apigateway:*", "cloudformation:*", "turnpike:*", "iam:PassRole"])
    statements = statements or [statement(INVOKE, [function("mine"), function("mine:*")])]
    with user(client_of(node, "iam"), uuid.uuid4().hex, manages, *statements) as keys:
        yield keys


def outcome(call):
    """`allowed`, or `denied` for want of the permission to invoke."""
    try:
        call()
    except botocore.exceptions.ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 403, error
        assert INVOKE in str(error)
        return "denied"
    return "allowed"


def test_deleting_a_role_opens_no_function(node):
    with developer(node) as keys:
        client = node.client(**keys)
        with role(client_of(node, "iam"), "brief", GATEWAY) as brief:
            theirs = Rest(node, invoking("theirs", brief), client).deploy()
        assert theirs.deploy().status() == 500
        # The name is now that of a missing role, for the functions that it is set for again.
        mine = Rest(node, invoking("mine", brief), client).deploy()
        assert (mine.status(), theirs.status()) == (200, 500)
        with role(client_of(node, "iam"), "brief", GATEWAY):
            pass
        assert mine.status() == 500


def test_setting_a_missing_role_requires_the_permission_to_invoke(node):
    def document(name, **more):
        method = {"x-amazon-apigateway-integration": integration(name) | more}
        paths = {"/": {"get": method}}
        return json.dumps({"openapi": "3.0.1", "info": {"title": "t"}, "paths": paths})

    def integration(name):
        return {"type": "aws_proxy", "httpMethod": "POST", "uri": uri(name), "credentials": MISSING}

    def patch(start, path, value):
        v1.update_integration(**Rest(node, start).method, patchOperations=replace(path, value))

    def patch_authorizer(name):
        api = Rest(node, invoking("mine", MISSING))
        place = {"restApiId": api.id, "authorizerId": api.authorizer("streams", MISSING)}
        v1.update_authorizer(**place, patchOperations=replace("/authorizerUri", uri(name)))

    def quick(name, client):
        target = {"Target": function(name), "CredentialsArn": MISSING}
        return client.create_api(Name="quick", ProtocolType="HTTP", **target)["ApiId"]

    existing = lambda: quick("streams", client_of(node, "apigatewayv2"))
    with developer(node) as keys:
        v1, v2 = node.client(**keys), node.client("apigatewayv2", **keys)
        ways = {
            "put": lambda name: Rest(node, invoking(name, MISSING), v1),
            "mapped": lambda name: Rest(node, invoking(name, MISSING, type="AWS"), v1),
            "alias": lambda name: Rest(node, invoking(f"{name}:{VARIABLE}", MISSING), v1),
            "variable role": lambda name: Rest(node, invoking(name, arn("role", VARIABLE)), v1),
            "URI": lambda name: patch(invoking("streams", MISSING), "/uri", uri(name)),
            "role": lambda name: patch(invoking(name, MISSING + "2"), "/credentials", MISSING),
            "authorizer's URI": patch_authorizer,
            "import": lambda name: v1.import_rest_api(body=document(name)),
            "clone": lambda name: v1.create_rest_api(
                name="clone", cloneFrom=Rest(node, invoking(name, MISSING)).id
            ),
            "quick create": lambda name: quick(name, v2),
            "quick update": lambda name: v2.update_api(ApiId=existing(), Target=function(name)),
            "V2 import": lambda name: v2.import_api(
                Body=document(name, payloadFormatVersion="2.0")
            ),
            "V2 authorizer": lambda name: v2.create_authorizer(
                ApiId=existing(),
                Name="asked",
                AuthorizerType="REQUEST",
                AuthorizerUri=uri(name),
                AuthorizerCredentialsArn=MISSING,
                AuthorizerPayloadFormatVersion="2.0",
                IdentitySource=[],
            ),
        }
        for name, expected in [("theirs", "denied"), ("mine", "allowed")]:
            found = {way: outcome(lambda: call(name)) for way, call in ways.items()}
            assert found == dict.fromkeys(ways, expected)
        # Other settings of an integration need nothing.
        patch(invoking("theirs", MISSING), "/timeoutInMillis", "5000")


def test_a_stack_sets_a_missing_role_with_the_permissions_of_its_caller(node):
    with developer(node) as keys:
        client = node.client("cloudformation", **keys)
        for name, expected in [("theirs", "ROLLBACK_COMPLETE"), ("mine", "CREATE_COMPLETE")]:
            target = {"Target": function(name), "CredentialsArn": MISSING}
            api = resource("ApiGatewayV2::Api", Name=name, ProtocolType="HTTP", **target)
            client.create_stack(StackName=name, TemplateBody=json.dumps({"Resources": {"A": api}}))

            def status(name=name):
                status = client.describe_stacks(StackName=name)["Stacks"][0]["StackStatus"]
                return not status.endswith("IN_PROGRESS") and status

            assert eventually(status) == expected


DENY = {"effect": "Deny"}
BY_TAG = {"Condition": {"StringEquals": {"aws:ResourceTag/owner": "theirs"}}}


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        ([], "denied"),
        ([statement(INVOKE)], "allowed"),
        ([statement(INVOKE), statement(INVOKE, function("theirs"), **DENY)], "denied"),
        ([statement(INVOKE), statement(INVOKE, **DENY, **BY_TAG)], "denied"),
    ],
)
def test_an_open_function_name_requires_the_permission_for_all(node, statements, expected):
    with developer(node, *statements) as keys:
        client = node.client(**keys)
        for text in [
            uri(VARIABLE),
            uri("{name}"),
            uri("theirs:$" + VARIABLE),
            uri("theirs").replace(":lambda:path", f":{VARIABLE}:path"),
            "arn:aws:apigateway:us-east-1:lambda:path/" + VARIABLE,
        ]:
            integration = invoking("", MISSING, type="AWS", uri=text)
            assert outcome(lambda it=integration: Rest(node, it, client)) == expected, text
        other = f"arn:aws:apigateway:us-east-1:s3:path/{VARIABLE}"
        Rest(node, invoking("", MISSING, type="AWS", uri=other), client)


def test_stage_variables_select_only_functions_that_their_author_may_invoke(node):
    def api():
        return Rest(node, invoking(VARIABLE, MISSING)).deploy(v="streams")

    def update(api, name):
        patch = replace("/variables/v", name)
        v1.update_stage(restApiId=api.id, stageName="prod", patchOperations=patch)

    def behind_earlier_deployment(name):
        made = api()
        made.client.put_integration(**made.method, type="MOCK")
        update(made.deploy(), name)

    def new_stage(name):
        made = api()
        place = {"restApiId": made.id, "deploymentId": made.deployment}
        v1.create_stage(**place, stageName="new", variables={"v": name})

    def tested_authorizer(name):
        made = api()
        place = {"restApiId": made.id, "authorizerId": made.authorizer(VARIABLE, MISSING)}
        v1.test_invoke_authorizer(**place, stageVariables={"v": name})

    def of_http_api(name):
        target = {"Target": function(VARIABLE), "CredentialsArn": MISSING}
        made = client_of(node, "apigatewayv2").create_api(Name="h", ProtocolType="HTTP", **target)
        v2.update_stage(ApiId=made["ApiId"], StageName="$default", StageVariables={"v": name})

    def deploy(**more):
        v1.create_deployment(restApiId=api().id, stageName="prod", **more)

    with developer(node) as keys:
        v1, v2 = node.client(**keys), node.client("apigatewayv2", **keys)
        ways = {
            "update": lambda name: update(api(), name),
            "earlier deployment": behind_earlier_deployment,
            "new stage": new_stage,
            "deployment": lambda name: deploy(variables={"v": name}),
            "canary": lambda name: deploy(canarySettings={"stageVariableOverrides": {"v": name}}),
            "test": lambda name: v1.test_invoke_method(**api().method, stageVariables={"v": name}),
            "tested authorizer": tested_authorizer,
            "HTTP API": of_http_api,
        }
        for name, expected in [("theirs", "denied"), ("mine", "allowed")]:
            found = {way: outcome(lambda: call(name)) for way, call in ways.items()}
            assert found == dict.fromkeys(ways, expected)
        # A selection that is already in use needs nothing.
        deploy(variables={"v": "streams", "other": "value"})

        made = api()
        later = made.client.create_deployment(restApiId=made.id)["id"]
        start = ("canary", "start", made.id, "prod", "--deployment", later, "--variable")
        signing = {"ACCESS_KEY_ID": keys["key"], "SECRET_ACCESS_KEY": keys["secret"]}
        signing = {f"TURNPIKE_ROOT_{name}": value for name, value in signing.items()}
        assert INVOKE in node.command(*start, "v=theirs", **signing).stderr
        assert node.command(*start, "v=mine", **signing).returncode == 0

        mapping = {"integration.request.path.name": "stageVariables.v"}
        made = Rest(node, invoking("{name}", MISSING, type="AWS", requestParameters=mapping))
        made.deploy(v="streams")
        assert outcome(lambda: update(made, "theirs")) == "denied"

        with role(client_of(node, "iam"), "limited", GATEWAY):
            made = Rest(node, invoking("theirs", arn("role", VARIABLE))).deploy(v="limited")
            assert outcome(lambda: update(made, "missing")) == "denied"
