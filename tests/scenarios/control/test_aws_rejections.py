"""Harmless inputs that AWS rejects get a warning, or an error with --aws-rejections."""

import itertools
import json

import botocore.exceptions
import pytest

from conftest import AS_AT_AWS, fetch, nodes, refused
from functions import ECHO, call, make
from stacks import Stack, resource, stored

TRUST = json.dumps(
    {
        "Version": "2012-10-17",
        "Statement": [{"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole"}],
    }
)
COMMA = [{"Key": "owners", "Value": "ann,bob"}]
DEEP = {
    "Mappings": {"M": {"a": {"b": {"c": "d"}, "e": "f"}}},
    "Resources": {"Value": stored({"Fn::FindInMap": ["M", "a", "e"]})},
}
names = (f"name{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def start(tmp_path_factory):
    def started(**environment):
        place = {"environment": {"TURNPIKE_FUNCTIONS": "on", **environment}}
        with nodes(tmp_path_factory.mktemp("rejections"), 1, lambda _: place) as (node,):
            node.function = make(node.client("lambda"), "f", ECHO)
            yield node

    return started


@pytest.fixture(scope="module")
def lenient(start):
    yield from start()


@pytest.fixture(scope="module")
def strict(start):
    yield from start(TURNPIKE_AWS_REJECTIONS="true")


def client(node, service):
    return node.client(service, parameter_validation=False)


def with_authorizer(**authorizer):
    mock = {"type": "mock", "requestTemplates": {"application/json": '{"statusCode": 200}'}}
    mock["responses"] = {"default": {"statusCode": "200"}}
    method = {"responses": {"200": {"description": ""}}, "x-amazon-apigateway-integration": mock}
    scheme = {"type": "apiKey", "name": "Authorization", "in": "header"}
    scheme["x-amazon-apigateway-authorizer"] = authorizer
    document = {
        "openapi": "3.0.1",
        "info": {"title": "placeholders", "version": "1"},
        "paths": {"/open": {"get": method}, "/closed": {"get": method | {"security": [{"s": []}]}}},
        "components": {"securitySchemes": {"s": scheme}},
    }
    return {"body": json.dumps(document).encode(), "failOnWarnings": True}


def with_missing_schema():
    response = {
        "description": "",
        "content": {"a/b": {"schema": {"$ref": "#/components/schemas/X"}}},
    }
    paths = {"/a": {"get": {"responses": {"200": response}}}}
    document = {"openapi": "3.0.1", "info": {"title": "a", "version": "1"}, "paths": paths}
    return {"Body": json.dumps(document), "FailOnWarnings": True}


POOL = with_authorizer(type="cognito_user_pools", providerARNs=["${UserPoolArn}"])
TOKEN = with_authorizer(type="token", authorizerUri="${Uri}", authorizerCredentials="${Role}")
CASES = {
    "retired runtime": lambda it: make(client(it, "lambda"), next(names), ECHO, "python3.7"),
    "function tag": lambda it: make(client(it, "lambda"), next(names), ECHO, Tags={"a": "b,c"}),
    "no tags": lambda it: client(it, "lambda").tag_resource(
        Resource=it.function["FunctionArn"], Tags={}
    ),
    "tags of a version": lambda it: client(it, "lambda").list_tags(
        Resource=it.function["FunctionArn"] + ":$LATEST"
    ),
    "no tag keys": lambda it: client(it, "lambda").untag_resource(
        Resource=it.function["FunctionArn"], TagKeys=[]
    ),
    "concurrency of a version": lambda it: client(it, "lambda").get_function_concurrency(
        FunctionName="f:$LATEST"
    ),
    "principal": lambda it: client(it, "lambda").add_permission(
        FunctionName="f",
        StatementId=next(names),
        Action="lambda:InvokeFunction",
        Principal="shop.example.com",
    ),
    "role tag": lambda it: client(it, "iam").create_role(
        RoleName=next(names), AssumeRolePolicyDocument=TRUST, Tags=COMMA
    ),
    "role description": lambda it: client(it, "iam").create_role(
        RoleName=next(names), AssumeRolePolicyDocument=TRUST, Description="Orders \u2013 read only"
    ),
    "user tag": lambda it: client(it, "iam").create_user(
        UserName=next(names), Tags=[{"Key": "team", "Value": "ä & b"}]
    ),
    "group tag": lambda it: client(it, "logs").create_log_group(
        logGroupName=next(names), tags={"a": "b,c"}
    ),
    "empty prefix": lambda it: client(it, "logs").describe_log_groups(logGroupNamePrefix=""),
    "parameter tag": lambda it: client(it, "ssm").put_parameter(
        Name=next(names), Value="v", Type="String", Tags=COMMA
    ),
    "long page": lambda it: client(it, "cloudwatch").describe_alarms(MaxRecords=500),
    "mappings": lambda it: client(it, "cloudformation").validate_template(
        TemplateBody=json.dumps(DEEP)
    ),
    "pool placeholder": lambda it: it.client().import_rest_api(**POOL),
    "function placeholder": lambda it: it.client().import_rest_api(**TOKEN),
    "missing schema": lambda it: it.client("apigatewayv2").import_api(**with_missing_schema()),
}


@pytest.mark.parametrize("case", CASES)
def test_the_input_gets_a_warning_or_with_the_flag_an_error(lenient, strict, case):
    response = CASES[case](lenient)
    header = response["ResponseMetadata"]["HTTPHeaders"].get("x-turnpike-warning", "")
    assert "--aws-rejections" in header or response.get("warnings") or response.get("Warnings")
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        CASES[case](strict)
    assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 400


def test_a_tolerated_maximum_has_a_limit(lenient):
    with pytest.raises(botocore.exceptions.ClientError, match="less than or equal to 100"):
        client(lenient, "cloudwatch").describe_alarms(MaxRecords=1001)


@pytest.mark.parametrize("document", [POOL, TOKEN], ids=["pool", "function"])
def test_an_authorizer_with_a_placeholder_lets_nobody_in(lenient, document):
    api = lenient.client().import_rest_api(**document)["id"]
    lenient.client().create_deployment(restApiId=api, stageName="prod")
    get = lambda path: fetch(lenient.url(api, "prod", path), headers={"Authorization": "a.b.c"})
    assert get("/open").status == 200 and get("/closed").status in (401, 500)


def test_a_function_is_active_and_runs_with_a_retired_runtime(lenient, strict):
    assert (lenient.function["State"], strict.function["State"]) == ("Active", "Pending")
    functions = lenient.client("lambda")
    make(functions, "retired", ECHO, "python3.7")
    assert call(functions, "retired", {"a": 1}).json() == {"a": 1}
    updated = functions.update_function_configuration(FunctionName="retired", Timeout=9)
    assert updated["LastUpdateStatus"] == "Successful"


def test_with_the_flag_a_function_keeps_its_retired_runtime(tmp_path):
    with nodes(tmp_path, 1, lambda _: {"environment": {"TURNPIKE_FUNCTIONS": "on"}}) as (node,):
        functions = node.client("lambda")
        make(functions, "retired", ECHO, "python3.7")
        node.stop()
        node.environment |= AS_AT_AWS
        node.start().wait_ready()
        update = lambda runtime: functions.update_function_configuration(
            FunctionName="retired", Runtime=runtime, Timeout=9
        )
        assert update("python3.7")["Timeout"] == 9
        refused(lambda: update("python3.6"), "InvalidParameterValueException", 400)


def test_a_stack_is_created_with_warnings(lenient):
    template = DEEP | {"Resources": DEEP["Resources"] | {"Group": resource("Logs::LogGroup")}}
    stack = Stack(lenient).create(template, Tags=COMMA)
    assert "AWS rejects the value at 'tags'" in stack.warnings()["Group"]
    assert any(
        "AWS rejects Mappings" in it.get("ResourceStatusReason", "") for it in stack.events()
    )
    stack.delete()
