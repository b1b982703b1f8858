"""Projects for another region than the quickstart's."""

import functools
import json
from urllib.parse import urlsplit

import boto3
import botocore.auth
import botocore.awsrequest
import botocore.credentials
import pytest

from conftest import eventually, fetch, refused
from functions import ECHO, PYTHON, ROLE, call, make, package
from identities import ACCOUNT, policy, statement, trust, user
from manual import free_ports, quickstart
from stacks import ref, resource

OWN, OTHER, THIRD = "eu-north-1", "eu-west-1", "ap-south-1"
WHERE = """import os
def handler(event, context):
    return {"region": os.environ["AWS_REGION"], "arn": context.invoked_function_arn}
"""


@pytest.fixture(scope="module")
def client(tmp_path_factory, moto):
    """Creates clients of a quickstart in the region `OWN`."""
    directory = tmp_path_factory.mktemp("regions")
    flags = ["--functions", "on", "--aws-endpoint", moto, "--region", OWN, "--urls", "path"]
    with quickstart(directory, free_ports(), arguments=flags):
        left = json.loads((directory / ".turnpike/quickstart.json").read_text())
        assert left["region"] == OWN

        @functools.cache
        def create(
            service,
            region=OTHER,
            key=left["access_key_id"],
            secret=left["secret_access_key"],
            token=None,
            url=left["endpoint"],
        ):
            keys = {"aws_access_key_id": key, "aws_secret_access_key": secret}
            return boto3.client(service, region, endpoint_url=url, aws_session_token=token, **keys)

        yield create


def function_arn(name, region=OTHER):
    return f"arn:aws:lambda:{region}:{ACCOUNT}:function:{name}"


def test_permissions_match_as_terraform_writes_them(client):
    functions, gateway = client("lambda"), client("apigatewayv2")
    arn = make(functions, "where", {"app.py": WHERE})["FunctionArn"]
    assert arn == function_arn("where")
    api = gateway.create_api(Name="where", ProtocolType="HTTP", Target=arn)["ApiId"]
    url = f"{gateway.meta.endpoint_url}/_aws/execute-api/{api}/"
    for region, status in [(THIRD, 500), (OTHER, 200)]:
        functions.add_permission(
            FunctionName=arn,
            StatementId=region,
            Action="lambda:InvokeFunction",
            Principal="apigateway.amazonaws.com",
            SourceArn=f"arn:aws:execute-api:{region}:{ACCOUNT}:{api}/*",
        )
        assert fetch(url).status == status
    assert fetch(url).json() == {"region": OTHER, "arn": arn}
    # A call from another region does not move the function.
    elsewhere = client("lambda", OWN)
    assert elsewhere.update_function_configuration(FunctionName=arn)["FunctionArn"] == arn
    assert arn in [it["FunctionArn"] for it in elsewhere.list_functions()["Functions"]]


def deploy(client, method, **options):
    """Deploys a REST API in the region `OTHER`, and returns its URL."""
    gateway = client("apigateway")
    schemes = {"iam": {"type": "apiKey", "name": "Authorization", "in": "header"}}
    schemes["iam"]["x-amazon-apigateway-authtype"] = "awsSigv4"
    document = {"swagger": "2.0", "info": {"title": "a"}, "securityDefinitions": schemes}
    document |= {"paths": {"/{name}": {"get": method}}, **options}
    api = gateway.import_rest_api(body=json.dumps(document))["id"]
    gateway.create_deployment(restApiId=api, stageName="live")
    return f"{gateway.meta.endpoint_url}/_aws/execute-api/{api}/live"


def test_a_client_of_another_region_can_write_the_clusters(client):
    functions = client("lambda")
    code = {"app.py": "handler = lambda event, context: {'statusCode': 200}"}
    returned = make(functions, "written", code)["FunctionArn"]
    functions.add_permission(
        FunctionName=function_arn("written", OWN),
        StatementId="own",
        Action="lambda:InvokeFunction",
        Principal="apigateway.amazonaws.com",
        SourceArn=f"arn:aws:execute-api:{OWN}:{ACCOUNT}:*",
    )
    for arn in (function_arn("written", OWN), returned):
        uri = f"arn:aws:apigateway:{OWN}:lambda:path/2015-03-31/functions/{arn}/invocations"
        integration = {"type": "aws_proxy", "httpMethod": "POST", "uri": uri}
        url = deploy(client, {"x-amazon-apigateway-integration": integration})
        assert fetch(f"{url}/a").status == 200, arn


MOCK = {
    "responses": {"200": {"description": "ok"}},
    "x-amazon-apigateway-integration": {
        "type": "mock",
        "requestTemplates": {"application/json": '{"statusCode": 200}'},
        "responses": {"default": {"statusCode": "200"}},
    },
}


@pytest.mark.parametrize("region", [OWN, OTHER])
def test_policies_name_an_api_by_either_region(client, region):
    def statements(**more):
        arn = f"arn:aws:execute-api:{region}:{ACCOUNT}:*"
        denied = statement("execute-api:Invoke", f"{arn}/closed", "Deny", **more)
        return statement("execute-api:Invoke", "*", **more), denied

    def signed(url, key, secret):
        request = botocore.awsrequest.AWSRequest("GET", url)
        keys = botocore.credentials.Credentials(key, secret)
        botocore.auth.SigV4Auth(keys, "execute-api", region).add_auth(request)
        return fetch(url, headers=dict(request.headers.items())).status

    of_api = {"x-amazon-apigateway-policy": json.loads(policy(*statements(Principal="*")))}
    url = deploy(client, MOCK, **of_api)
    assert [fetch(f"{url}/{name}").status for name in ("open", "closed")] == [200, 403]
    url = deploy(client, MOCK | {"security": [{"iam": []}]})
    with user(client("iam"), "eve", *statements()) as keys:
        pair = keys["key"], keys["secret"]
        assert [signed(f"{url}/{name}", *pair) for name in ("open", "closed")] == [200, 403]


def test_a_stack_and_its_resources_are_in_the_region_of_the_call(client, moto):
    def sub(text):
        return {"Fn::Sub": text}

    def invoking(region="${AWS::Region}", **more):
        uri = f"arn:aws:apigateway:{region}:lambda:path/2015-03-31/functions/${{Function.Arn}}"
        integration = {"type": "aws_proxy", "httpMethod": "POST", "uri": sub(f"{uri}/invocations")}
        return {"get": {"x-amazon-apigateway-integration": integration | more}}

    code = WHERE.replace("return {", 'return {"statusCode": 200, "body": str({').rstrip() + ")}"
    allowed = {"Statement": [statement("lambda:InvokeFunction", sub("${Function.Arn}"))]}
    paths = {"/permission": invoking(), "/role": invoking(credentials=sub("${Role.Arn}"))}
    # Zappa's URIs have the region that `turnpike env` sets.
    paths["/mixed"] = invoking(OWN)
    resources = {
        "Queue": resource("SQS::Queue", QueueName="in-other-region"),
        "Function": resource(
            "Lambda::Function",
            FunctionName="of-stack",
            Runtime="python3.12",
            Handler="index.handler",
            Role=f"arn:aws:iam::{ACCOUNT}:role/any",
            Code={"ZipFile": code},
        ),
        "Role": resource(
            "IAM::Role",
            AssumeRolePolicyDocument=json.loads(trust({"Service": "apigateway.amazonaws.com"})),
            Policies=[{"PolicyName": "invoke", "PolicyDocument": allowed}],
        ),
        "Api": resource(
            "ApiGateway::RestApi", Body={"swagger": "2.0", "info": {"title": "a"}, "paths": paths}
        ),
        "Live": resource("ApiGateway::Deployment", RestApiId=ref("Api"), StageName="live"),
        "Permission": resource(
            "Lambda::Permission",
            FunctionName=ref("Function"),
            Action="lambda:InvokeFunction",
            Principal="apigateway.amazonaws.com",
            SourceArn=sub("arn:aws:execute-api:${AWS::Region}:${AWS::AccountId}:${Api}/*"),
        ),
    }
    url = sub("https://${Api}.execute-api.${AWS::Region}.amazonaws.com/live")
    outputs = {"Queue": {"Value": sub("${Queue.Arn}")}, "Url": {"Value": url}}
    template = json.dumps({"Resources": resources, "Outputs": outputs})
    stacks = client("cloudformation")
    stacks.create_stack(StackName="other", TemplateBody=template, Capabilities=["CAPABILITY_IAM"])

    def finished():
        (stack,) = stacks.describe_stacks(StackName="other")["Stacks"]
        return None if stack["StackStatus"].endswith("IN_PROGRESS") else stack

    stack = eventually(finished, within=90, pause=0.2)
    assert stack["StackStatus"] == "CREATE_COMPLETE", stacks.describe_stack_events(
        StackName="other"
    )
    found = {it["OutputKey"]: it["OutputValue"] for it in stack["Outputs"]}
    assert [arn.split(":")[3] for arn in (stack["StackId"], found["Queue"])] == [OTHER] * 2
    client("sqs", OTHER, "test", "test", url=moto).get_queue_url(QueueName="in-other-region")
    assert urlsplit(found["Url"]).hostname == "127.0.0.1"
    for path in paths:
        expected = {"region": OTHER, "arn": function_arn("of-stack")}
        assert fetch(found["Url"] + path).text == str(expected)


def test_a_bucket_is_in_the_region_that_it_asks_for(client):
    s3 = client("s3")
    s3.create_bucket(Bucket="placed", CreateBucketConfiguration={"LocationConstraint": OTHER})
    assert client("s3", OWN).get_bucket_location(Bucket="placed")["LocationConstraint"] == OTHER
    nowhere = {"LocationConstraint": "no:where"}
    refused(
        lambda: s3.create_bucket(Bucket="lost", CreateBucketConfiguration=nowhere),
        "InvalidLocationConstraint",
        400,
    )


def test_a_package_is_read_from_a_bucket_of_the_emulator(client, moto):
    s3, key = client("s3", OTHER, "test", "test", url=moto), "a b/c+d.zip"
    s3.create_bucket(Bucket="uploads", CreateBucketConfiguration={"LocationConstraint": OTHER})
    s3.put_object(Bucket="uploads", Key=key, Body=package(ECHO))

    def create(functions, key):
        code = {"S3Bucket": "uploads", "S3Key": key}
        functions.create_function(
            FunctionName="uploaded", Runtime=PYTHON, Handler="app.handler", Role=ROLE, Code=code
        )

    with user(client("iam"), "bob", statement(["lambda:*", "iam:PassRole"])) as keys:
        refused(lambda: create(client("lambda", **keys), key), "AccessDeniedException", 403)
    refused(lambda: create(client("lambda"), "missing"), "InvalidParameterValueException", 400)
    create(client("lambda"), key)
    assert call(client("lambda"), "uploaded", {"a": 1}).json() == {"a": 1}


def test_tags_are_read_as_terraform_does(client):
    s3, tags = client("s3"), [{"Key": "empty", "Value": ""}, {"Key": "team", "Value": "<a>"}]
    s3.create_bucket(Bucket="tagged", CreateBucketConfiguration={"Tags": tags})
    assert s3.get_bucket_tagging(Bucket="tagged")["TagSet"] == tags
    s3.put_object(Bucket="tagged", Key="k")
    assert s3.get_object_tagging(Bucket="tagged", Key="k")["TagSet"] == []
    refused(lambda: s3.get_object_tagging(Bucket="tagged", Key="other"), "NoSuchKey", 404)

    def without_account_in_host(request, **_):
        request.url = request.url.replace(f"//{ACCOUNT}.", "//")

    control = client("s3control")
    control.meta.events.register("before-sign", without_account_in_host)
    refused(
        lambda: control.list_tags_for_resource(
            AccountId=ACCOUNT, ResourceArn="arn:aws:s3:::tagged"
        ),
        "MethodNotAllowed",
        405,
    )


@pytest.fixture(scope="module")
def guarded(client):
    """A function and a parameter in each of two regions, named after the region."""
    for region in (OWN, OTHER):
        make(client("lambda", region), region, ECHO)
        client("ssm", region).put_parameter(Name=f"/in/{region}", Value="1", Type="String")


@pytest.mark.parametrize(
    ("allowed", "denied", "reachable"),
    [
        (OTHER, None, [OTHER]),
        (OWN, None, [OWN, OTHER]),
        (THIRD, None, []),
        ("*", OTHER, [OWN]),
        ("*", OWN, []),
    ],
)
def test_the_region_of_a_call_evades_no_policy(client, guarded, allowed, denied, reachable):
    def about(region, effect):
        arns = [f"arn:aws:{service}:{region}:{ACCOUNT}:*" for service in ("lambda", "ssm")]
        return [statement(["lambda:*", "ssm:*"], arns, effect)] if region else []

    def succeeds(action, *arguments, **options):
        try:
            return bool(action(*arguments, **options))
        except functions.exceptions.ClientError as error:
            assert error.response["Error"]["Code"] == "AccessDeniedException"
            return False

    with user(client("iam"), "ann", *about(allowed, "Allow"), *about(denied, "Deny")) as keys:
        for called in (OTHER, THIRD):
            functions, ssm = client("lambda", called, **keys), client("ssm", called, **keys)
            for region in (OWN, OTHER):
                invoked = succeeds(call, functions, region, InvocationType="DryRun")
                read = succeeds(ssm.get_parameter, Name=f"/in/{region}")
                assert [invoked, read] == [region in reachable] * 2, (called, region)


@pytest.mark.parametrize("region", [OWN, OTHER])
def test_not_resource_excepts_a_resource_by_either_region(client, guarded, region):
    excepted = f"arn:aws:ssm:{region}:{ACCOUNT}:parameter/in/{OTHER}"
    allowed = {"Effect": "Allow", "Action": "ssm:*", "NotResource": excepted}
    with user(client("iam"), "ann", allowed) as keys:
        ssm = client("ssm", **keys)
        assert ssm.get_parameter(Name=f"/in/{OWN}")
        with pytest.raises(ssm.exceptions.ClientError, match="AccessDenied"):
            ssm.get_parameter(Name=f"/in/{OTHER}")


def test_a_path_lists_the_parameters_of_one_region(client, guarded):
    (found,) = client("ssm").get_parameters_by_path(Path="/in")["Parameters"]
    assert found["ARN"] == f"arn:aws:ssm:{OTHER}:{ACCOUNT}:parameter/in/{OTHER}"
