"""Private APIs: only callers from private networks reach them, and policies know the networks."""

import http.client
import json
import urllib.parse

import pytest

from authorizers import guarded
from conftest import fetch, nodes, replace
from integrations import mock
from signatures import sign

ENDPOINT = "vpce-0a1b2c3d"
FORBIDDEN = (403, {"message": "Forbidden"})
# Addresses of this machine that stand for callers in two private networks, and for one in none.
IN_ENDPOINT, IN_OTHER, OUTSIDE = "127.0.1.1", "127.0.2.1", "127.0.3.1"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    networks = f"127.0.1.0/24={ENDPOINT}@vpc-1,127.0.2.0/24"
    settings = {"environment": {"TURNPIKE_PRIVATE_NETWORK": networks}}
    with nodes(tmp_path_factory.mktemp("private"), 1, lambda _: settings) as all_:
        yield all_[0]


def deployed(node, kind: str, policy: dict | None, authorization: str = "NONE") -> str:
    """An API that shows its caller's network."""
    client = node.client()
    made = {"policy": json.dumps(policy)} if policy else {}
    api = client.create_rest_api(name="a", endpointConfiguration={"types": [kind]}, **made)
    place = {"restApiId": api["id"], "resourceId": api["rootResourceId"], "httpMethod": "GET"}
    client.put_method(**place, authorizationType=authorization)
    request = {"application/json": '{"statusCode": 200}'}
    client.put_integration(**place, type="MOCK", requestTemplates=request)
    client.put_method_response(**place, statusCode="200")
    shown = '["$!context.identity.vpceId", "$!context.identity.vpcId"]'
    client.put_integration_response(
        **place, statusCode="200", responseTemplates={"application/json": shown}
    )
    client.create_deployment(restApiId=api["id"], stageName="prod")
    return api["id"]


def called(node, api: str, address: str, is_signed: bool = False) -> tuple[int, object]:
    """The answer to a caller with this address."""
    target = node.url(api, "prod", "/")
    headers = sign(target)[1] if is_signed else {}
    url = urllib.parse.urlsplit(target)
    connection = http.client.HTTPConnection(url.hostname, url.port, source_address=(address, 0))
    try:
        connection.request("GET", url.path, headers=headers)
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read())
    finally:
        connection.close()


def allowing(**condition: object) -> dict:
    statement = {"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"}
    return {"Version": "2012-10-17", "Statement": [{**statement, **condition}]}


def test_only_private_networks_reach_a_private_api(node):
    api = deployed(node, "PRIVATE", allowing())
    assert called(node, api, IN_ENDPOINT) == (200, [ENDPOINT, "vpc-1"])
    assert called(node, api, IN_OTHER) == (200, ["", ""])
    assert called(node, api, OUTSIDE) == FORBIDDEN
    regional = deployed(node, "REGIONAL", None)
    assert called(node, regional, OUTSIDE) == called(node, regional, IN_ENDPOINT) == (200, ["", ""])


def test_policies_know_the_endpoint(node):
    keys = {"aws:SourceVpce": ENDPOINT, "aws:SourceVpc": "vpc-1"}
    condition = {"StringEquals": keys, "IpAddress": {"aws:VpcSourceIp": "127.0.1.0/24"}}
    api = deployed(node, "PRIVATE", allowing(Condition=condition))
    assert called(node, api, IN_ENDPOINT)[0] == 200
    status, body = called(node, api, IN_OTHER)
    assert status == 403 and body["Message"].startswith("User: anonymous is not authorized")


def test_without_a_policy_nobody_may_call(node):
    api = deployed(node, "PRIVATE", None)
    status, body = called(node, api, IN_ENDPOINT)
    assert status == 403 and body["Message"].startswith("User: anonymous is not authorized")


def test_signed_callers_need_the_apis_permission_as_well(node):
    """The root user's own permissions are not enough."""
    condition = {"StringEquals": {"aws:SourceVpce": ENDPOINT}}
    api = deployed(node, "PRIVATE", allowing(Condition=condition), "AWS_IAM")
    assert called(node, api, IN_ENDPOINT, is_signed=True)[0] == 200
    status, body = called(node, api, IN_OTHER, is_signed=True)
    assert status == 403 and "is not authorized to perform: execute-api:Invoke" in body["Message"]


def test_an_authorizer_alone_does_not_open_a_private_api(calling, functions):
    statement = {"Action": "execute-api:Invoke", "Effect": "Allow", "Resource": "*"}
    policy = {"Version": "2012-10-17", "Statement": [statement]}
    functions.functions["opens"] = lambda _: {"principalId": "a", "policyDocument": policy}
    api, _, url = guarded(calling[0], "opens", integration=mock(response="{}"))
    client = calling[0].client()
    private = replace("/endpointConfiguration/types/EDGE", "PRIVATE")
    client.update_rest_api(restApiId=api, patchOperations=private)
    elsewhere = {"StringEquals": {"aws:SourceVpce": ENDPOINT}}
    for allowed, expected in [(allowing(Condition=elsewhere), 403), (allowing(), 200)]:
        change = replace("/policy", json.dumps(allowed))
        client.update_rest_api(restApiId=api, patchOperations=change)
        client.create_deployment(restApiId=api, stageName="prod")
        assert fetch(url("/pets"), headers={"Authorization": "a"}).status == expected
