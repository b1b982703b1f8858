"""Resource policies of REST APIs: by themselves, and together with an authorizer's policy."""

import json

import pytest

from authorizers import DENIED, SILENT, guarded
from conftest import fetch, replace

HERE = {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
ELSEWHERE = {"IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "2001:db8::/32"]}}
ANN = {"AWS": "arn:aws:iam::123456789012:user/ann"}


def statement(effect="Allow", resource="execute-api:/*", principal="*", **more):
    return {
        "Effect": effect,
        "Principal": principal,
        "Action": "execute-api:Invoke",
        "Resource": resource,
        **more,
    }


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def described(answer):
    return (
        answer.status,
        json.loads(answer.body).get("Message"),
        answer.headers.get("x-amzn-ErrorType"),
    )


def refused(api, how="", path="GET/pets"):
    """AWS's refusal of a caller without credentials."""
    arn = f"arn:aws:execute-api:us-east-1:********0000:{api}/prod/{path}"
    message = f"User: anonymous is not authorized to perform: execute-api:Invoke on resource: {arn}"
    return 403, message + how, "AccessDeniedException"


EXPLICIT = " with an explicit deny"


@pytest.mark.parametrize(
    ("statements", "refusal"),
    [
        ([statement()], None),
        ([statement(principal={"AWS": "*"})], None),
        ([statement(Condition=HERE)], None),
        ([statement(Condition=ELSEWHERE)], ""),
        ([statement(), statement("Deny", Condition=HERE)], EXPLICIT),
        ([statement(), statement("Deny", Condition={"NotIpAddress": HERE["IpAddress"]})], None),
        ([statement(resource="execute-api:/prod/GET/pets")], None),
        ([statement(resource=["execute-api:/prod/POST/*", "execute-api:/test/*"])], ""),
        ([statement(resource="arn:aws:execute-api:us-east-1:*:*/prod/GET/*")], None),
        ([statement(), statement("Deny", "execute-api:/*/GET/pets")], EXPLICIT),
        ([statement(principal=ANN)], ""),
        ([statement(), statement("Deny", principal=ANN)], None),
        ([], ""),
    ],
)
def test_a_policy_decides_who_calls_an_open_method(calling, statements, refusal):
    client = calling[0].client()
    api = client.create_rest_api(name="guarded", policy=policy(*statements))["id"]
    root = client.get_resources(restApiId=api)["items"][0]["id"]
    pets = client.create_resource(restApiId=api, parentId=root, pathPart="pets")["id"]
    method = {"restApiId": api, "resourceId": pets, "httpMethod": "GET"}
    client.put_method(**method, authorizationType="NONE")
    templates = {"application/json": '{"statusCode": 200}'}
    client.put_integration(**method, type="MOCK", requestTemplates=templates)
    client.put_method_response(**method, statusCode="200")
    client.put_integration_response(
        **method, statusCode="200", responseTemplates={"application/json": "{}"}
    )
    client.create_deployment(restApiId=api, stageName="prod")
    for node in calling:
        answer = described(fetch(node.url(api, "prod", "/pets")))
        assert answer == ((200, None, None) if refusal is None else refused(api, refusal))


@pytest.mark.parametrize(
    "written",
    [
        "Allow",
        "{}",
        policy({"Effect": "Allow", "Action": "*", "Resource": "*"}),
        policy(statement(principal="ann")),
        policy(statement("Permit")),
    ],
)
def test_a_policy_that_cannot_be_enforced_is_refused(one, written):
    client = one.client()
    api = client.create_rest_api(name="without")["id"]
    document = {
        "openapi": "3.0.1",
        "info": {"title": "without", "version": "1"},
        "paths": {},
        "x-amazon-apigateway-policy": json.loads(written) if written[0] == "{" else written,
    }
    for call in (
        lambda: client.create_rest_api(name="with", policy=written),
        lambda: client.update_rest_api(restApiId=api, patchOperations=replace("/policy", written)),
        lambda: client.put_rest_api(restApiId=api, body=json.dumps(document).encode()),
    ):
        with pytest.raises(client.exceptions.BadRequestException) as refused:
            call()
        assert "olicy" in refused.value.response["Error"]["Message"]
    assert "policy" not in client.get_rest_api(restApiId=api)


def test_a_changed_policy_is_effective_after_the_next_deployment(calling, functions):
    functions.functions["backend"] = lambda event: {"body": "{}"}
    functions.functions["pass"] = lambda event: answer_of("Allow")
    node = calling[0]
    client = node.client()
    api, _, url = guarded(node, "pass")
    header = {"Authorization": "anybody"}
    denied = policy(statement("Deny"))
    client.update_rest_api(restApiId=api, patchOperations=replace("/policy", denied))
    assert fetch(url("/pets"), headers=header).status == 200
    client.create_deployment(restApiId=api, stageName="prod")
    assert described(fetch(url("/pets"), headers=header)) == refused(api, EXPLICIT)
    client.update_rest_api(restApiId=api, patchOperations=replace("/policy", ""))
    client.create_deployment(restApiId=api, stageName="prod")
    assert fetch(url("/pets"), headers=header).status == 200


def answer_of(effect):
    """An authorizer's answer that allows or denies everything, or is silent about it."""
    resource = "*" if effect else "arn:aws:execute-api:*:*:other/*"
    statement = {"Action": "execute-api:Invoke", "Effect": effect or "Allow", "Resource": resource}
    return {
        "principalId": "user",
        "policyDocument": {"Version": "2012-10-17", "Statement": [statement]},
    }


@pytest.mark.parametrize(
    ("authorizer", "statements", "expected"),
    [
        ("Allow", [statement()], 200),
        ("Allow", [statement(Condition=ELSEWHERE)], 200),
        ("Allow", [statement("Deny")], EXPLICIT),
        ("", [statement()], 200),
        ("", [statement(Condition=ELSEWHERE)], SILENT),
        ("", [statement("Deny")], EXPLICIT),
        ("Deny", [statement()], DENIED),
        ("Deny", [statement(Condition=ELSEWHERE)], DENIED),
        ("Allow", [statement(principal=ANN)], SILENT),
    ],
)
def test_an_authorizer_and_a_policy_decide_together(
    calling, functions, authorizer, statements, expected
):
    asked = []
    functions.functions["backend"] = lambda event: {"body": "{}"}
    functions.functions["combined"] = lambda event: asked.append(event) or answer_of(authorizer)
    node = calling[0]
    client = node.client()
    api, _, url = guarded(node, "combined")
    client.update_rest_api(restApiId=api, patchOperations=replace("/policy", policy(*statements)))
    client.create_deployment(restApiId=api, stageName="prod")
    answer = fetch(url("/pets"), headers={"Authorization": "anybody"})
    if expected == EXPLICIT:
        assert described(answer) == refused(api, EXPLICIT)
        assert not asked, "nobody asks an authorizer about a caller whom the policy denies"
    elif expected == 200:
        assert answer.status == 200
    else:
        assert (answer.status, answer.body.decode(), answer.headers["x-amzn-ErrorType"]) == expected
