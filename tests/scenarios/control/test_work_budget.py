"""The work budget of a call: inputs whose cost is a product of limits end early."""

import json
import time

import botocore.exceptions
import pytest

from stacks import Stack, ref, resource, stored

LIMIT = "exceeds the work limit for one call"
HANDLE = resource("CloudFormation::WaitConditionHandle")
ALLOW = {"Effect": "Allow", "Action": "*", "Resource": "*"}


def client_of(node, service):
    """A debug build on a busy machine takes long to use up the budget."""
    return node.client(service, read_timeout=300)


def rejection(call, **members) -> str:
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        call(**members)
    assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 400
    return caught.value.response["Error"]["Message"]


def policy(*statements) -> list[str]:
    return [json.dumps({"Version": "2012-10-17", "Statement": statements})]


def test_a_slow_simulation_continues_on_the_next_page(one):
    slow = [f"arn:aws:s3:::*{'a' * 900}{n}" for n in range(10)]
    arns = [f"arn:aws:s3:::{'a' * 2000}{n}" for n in range(11)]
    pages = client_of(one, "iam").get_paginator("simulate_custom_policy")
    pages = pages.paginate(
        PolicyInputList=policy(ALLOW, ALLOW | {"Effect": "Deny", "Resource": slow}),
        ActionNames=["s3:GetObject"],
        ResourceArns=[arn + "x" for arn in arns] + [arns[9]],
    )
    pages = [[it["EvalDecision"] for it in page["EvaluationResults"]] for page in pages]
    assert len(pages) > 1
    assert [it for page in pages for it in page] == ["allowed"] * 11 + ["explicitDeny"]


def test_a_simulation_whose_first_decision_exceeds_the_budget_is_rejected(one):
    entry = {"ContextKeyName": "k:key", "ContextKeyType": "string"}
    message = rejection(
        client_of(one, "iam").simulate_custom_policy,
        PolicyInputList=policy(
            ALLOW | {"Condition": {"StringNotLike": {"k:text": "${k:key}" * 1000}}}
        ),
        ActionNames=["s3:GetObject"],
        ContextEntries=[
            entry | {"ContextKeyValues": ["v" * 100_000]},
            entry | {"ContextKeyName": "k:text", "ContextKeyValues": ["v"]},
        ],
    )
    assert LIMIT in message


def test_a_slow_search_of_one_file_continues_on_the_next_page(one):
    logs, group = client_of(one, "logs"), {"logGroupName": "slow"}
    logs.create_log_group(**group)
    logs.create_log_stream(**group, logStreamName="s")
    now, messages = int(time.time() * 1000), [f"{n} {'a' * 100_000} z" for n in range(9)]
    events = [{"timestamp": now + n, "message": message} for n, message in enumerate(messages)]
    logs.put_log_events(**group, logStreamName="s", logEvents=events)
    pattern = "[n, a=%^a{1000}%, b=z]"
    pages = logs.get_paginator("filter_log_events")
    pages = list(pages.paginate(**group, filterPattern=pattern))
    found = [event["message"] for page in pages for event in page["events"]]
    assert len(pages) > 1 and found == messages
    assert "smaller repetition counts" in rejection(
        logs.filter_log_events, **group, filterPattern="%a{100000}%"
    )


BACKTRACKING = {"Type": "CommaDelimitedList", "AllowedPattern": r"(?:(a+)+\1b|a*)"}
TEMPLATES = {
    "patterns of parameters": (
        {
            "Parameters": {
                f"P{n}": BACKTRACKING | {"Default": ",".join(["a" * 18] * 200)} for n in range(20)
            },
            "Resources": {"A": HANDLE},
        },
        {},
        LIMIT,
    ),
    "resource types": (
        {"Resources": {f"R{n}": HANDLE for n in range(500)}},
        {"ResourceTypes": [f"*{'?' * 20}x{n}" for n in range(998)] + ["AWS::*"]},
        LIMIT,
    ),
    "functions that a transform folds": (
        {
            "Transform": "AWS::LanguageExtensions",
            "Mappings": {"M": {"a": {"b": [0] * 100_000}}},
            "Resources": {
                "A": HANDLE | {"Metadata": [{"Fn::FindInMap": ["M", "a", "b"]}] * 10_000}
            },
        },
        {},
        "too large",
    ),
}


@pytest.mark.parametrize("case", TEMPLATES)
def test_a_slow_template_is_rejected(one, case):
    template, more, expected = TEMPLATES[case]
    more = more | {"ChangeSetName": "c", "ChangeSetType": "CREATE"}
    message = rejection(
        lambda: Stack(one, client_of(one, "cloudformation")).send(
            "create_change_set", template, **more
        )
    )
    assert expected in message


def test_a_template_at_the_limits_is_within_the_budget(one):
    text = {"Fn::Sub": "${P}" + "x" * 1700}
    template = {
        "Transform": ["AWS::LanguageExtensions", "AWS::Serverless-2016-10-31"],
        "Parameters": {"P": {"Type": "String", "Default": "p"}},
        "Resources": {f"R{n}": stored(text, Description=ref("P")) for n in range(500)},
    }
    stack = Stack(one, client_of(one, "cloudformation"))
    stack.send("create_change_set", template, ChangeSetName="c", ChangeSetType="CREATE")
    assert len(stack.call("describe_change_set", ChangeSetName="c")["Changes"]) == 500


MOCK = {"type": "mock", "requestTemplates": {"application/json": "x" * 200_000}}
DOCUMENTS = {
    "a large part behind many references": {
        "x-item": {"get": {"x-amazon-apigateway-integration": MOCK}},
        "paths": {f"/p{n}": {"$ref": "#/x-item"} for n in range(2000)},
    },
    "a long name above many members": {
        "paths": {"/" + "p" * 200_000: {f"x-{n}": 0 for n in range(2000)}}
    },
}


@pytest.mark.parametrize("case", DOCUMENTS)
def test_a_document_that_multiplies_its_parts_is_rejected(one, case):
    body = json.dumps(
        {"openapi": "3.0.1", "info": {"title": "t", "version": "1"}} | DOCUMENTS[case]
    )
    assert LIMIT in rejection(client_of(one, "apigateway").import_rest_api, body=body)
    assert LIMIT in rejection(client_of(one, "apigatewayv2").import_api, Body=body)
