"""The resource types of stacks other than API Gateway's, in the cluster and outside it.

A file in `tests/stacks/services/` is a stack. Each resource has a `type`, the properties that it
`always` has, and those of a `first` and a `second` version. It `shows` in rows of a call, its
input, a query of its answer, and what that gives in the second version. `by hand` is a call, its
input, and the drift that it causes in the first. `arn` is a row that gives its attribute `Arn`.
`$Name` in an input is a physical ID.
"""

import functools
import io
import json
import pathlib
import shutil
import string
import zipfile
from collections.abc import Callable, Iterator
from typing import Any

import boto3
import jmespath
import pytest
import yaml
from botocore.exceptions import ClientError

from acme_server import AcmeServer
from cloud_control import CloudControl
from conftest import Node, free_port, nodes
from stacks import Stack, client_of, failing, pool, ref, resource, without_system_tags

CASES = sorted((pathlib.Path(__file__).parents[2] / "stacks" / "services").glob("*.yaml"))
ROLE = "arn:aws:iam::000000000000:role/any"

Ask = Callable[..., dict]


@pytest.fixture(scope="module")
def cloud() -> Iterator[CloudControl]:
    server = CloudControl()
    yield server
    server.shutdown()


@pytest.fixture(scope="module")
def node(
    moto: str, cloud: CloudControl, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Node]:
    """A node that can make every type."""
    authority, tls = AcmeServer(), free_port()
    environment = {
        "TURNPIKE_FUNCTIONS": "on",
        "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{tls}",
        "TURNPIKE_ACME_DIRECTORY": f"{authority.url}/directory",
        "AWS_ENDPOINT_URL": moto,
        "AWS_ENDPOINT_URL_CLOUDCONTROL": cloud.url,
        "AWS_ACCESS_KEY_ID": "A",
        "AWS_SECRET_ACCESS_KEY": "S",
    }
    with nodes(tmp_path_factory.mktemp("types"), 1, lambda _: {"environment": environment}) as all_:
        authority.places = [(all_[0].ports["gateway"], tls)]
        yield all_[0]
    authority.close()


@pytest.fixture(scope="module")
def ask(node: Node, moto: str, cloud: CloudControl) -> Ask:
    """Makes a call that is named `[outside] SERVICE OPERATION`."""

    @functools.cache
    def outside(service: str) -> Any:
        url = cloud.url if service == "cloudcontrol" else moto
        key = {"aws_access_key_id": "A", "aws_secret_access_key": "S"}
        return boto3.client(service, "us-east-1", endpoint_url=url, **key)

    def call(name: str, members: dict, ids: dict | None = None) -> dict:
        *place, service, operation = name.split()
        members = json.loads(string.Template(json.dumps(members)).substitute(ids or {}))
        return getattr(outside(service) if place else client_of(node, service), operation)(
            **members
        )

    return call


def template(**resources: dict) -> dict:
    return {"Resources": resources}


def version(case: dict, which: str) -> dict:
    return {
        name: resource(it["type"], **it.get("always", {}) | it.get(which, {}))
        for name, it in case.items()
    }


def observe(ask: Ask, row: list, ids: dict) -> Any:
    """`None` for what is not there."""
    try:
        return jmespath.search(row[2], without_system_tags(ask(row[0], row[1], ids)))
    except ClientError:
        return None


@pytest.mark.parametrize("path", CASES, ids=lambda path: path.stem)
def test_resources_follow_their_template(node: Node, ask: Ask, path: pathlib.Path) -> None:
    case = yaml.safe_load(path.read_text())
    rows = [row for it in case.values() for row in it.get("shows", [])]
    bare, first, second = (version(case, which) for which in ("always", "first", "second"))

    def state(stack: Stack) -> list:
        assert stack.drifts() == {} and set(stack.failures()) <= {"Failing"}
        ids = stack.ids()
        return [observe(ask, row, ids) for row in rows]

    stack = Stack(node).create(template(**bare))
    defaults, before = state(stack), state(stack.update(template(**first)))
    stack.update(template(**second, Failing=failing(*case)), "UPDATE_ROLLBACK_COMPLETE")
    assert state(stack) == before
    assert state(stack.update(template(**second))) == [row[3] for row in rows]
    assert state(stack.update(template(**bare))) == defaults
    ids = stack.ids()
    stack.delete()
    assert [row for row in rows if observe(ask, row, ids)] == []

    arns = {name: it["arn"] for name, it in case.items() if "arn" in it}
    outputs = {"Outputs": {name: {"Value": ref(f"{name}.Arn")} for name in arns}}
    stack = Stack(node).create(template(**first) | outputs)
    assert state(stack) == before
    changes = {name: it["by hand"] for name, it in case.items() if "by hand" in it}
    ids = stack.ids()
    assert stack.outputs() == {name: observe(ask, row, ids) for name, row in arns.items()}
    for call, members, _ in changes.values():
        ask(call, members, ids)
    assert stack.drifts() == {name: drift for name, (_, _, drift) in changes.items()}
    stack.delete()


def function(source: str = "handler = lambda *_: 1", **more: Any) -> dict:
    usual = {"Runtime": "python3.12", "Handler": "index.handler", "Code": {"ZipFile": source}}
    return resource("Lambda::Function", Role=ROLE, Timeout=60, **usual | more)


def allowing(*actions: str) -> dict:
    statement = {"Effect": "Allow", "Action": list(actions), "Resource": "*"}
    return {"Version": "2012-10-17", "Statement": [statement]}


KEYED = {
    "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}],
    "KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
    "BillingMode": "PAY_PER_REQUEST",
}
NAMED = [
    function(FunctionName="taken"),
    resource("IAM::Group", GroupName="taken"),
    resource("Logs::LogGroup", LogGroupName="taken"),
    resource("CloudWatch::CompositeAlarm", AlarmName="taken", AlarmRule="TRUE"),
    resource("SSM::Parameter", Name="taken", Type="String", Value="a"),
    resource("DynamoDB::Table", TableName="taken", **KEYED),
    resource("SQS::Queue", QueueName="taken"),
    resource("SNS::Topic", TopicName="taken"),
    resource("S3::Bucket", BucketName="taken"),
    resource("Kinesis::Stream", Name="taken"),
    resource("ElasticLoadBalancingV2::LoadBalancer", Name="taken"),
    resource("ElasticLoadBalancingV2::TargetGroup", Name="taken", Protocol="HTTP", Port=80),
]


@pytest.mark.parametrize("named", NAMED, ids=lambda it: it["Type"])
def test_what_exists_is_neither_adopted_nor_deleted(node: Node, named: dict) -> None:
    owner = Stack(node).create(template(It=named))
    # The second attempt shows that the first one's rollback has left it alone.
    for _ in range(2):
        failures = Stack(node).create(template(It=named), "ROLLBACK_COMPLETE").failures()
        assert "already" in failures["It"].lower()
    owner.delete()


def test_half_an_update_is_rolled_back_and_spares_the_policy_of_another(
    node: Node, ask: Ask
) -> None:
    def with_names(policy: str, **more: Any) -> dict:
        inline = {"PolicyName": policy, "PolicyDocument": allowing("s3:*"), "Users": [ref("User")]}
        return template(
            User=resource("IAM::User", **more), Policy=resource("IAM::Policy", **inline)
        )

    stack = Stack(node).create(with_names("ours"))
    user = {"UserName": stack.ids()["User"]}
    theirs = {"PolicyName": "theirs", "PolicyDocument": json.dumps(allowing("ssm:*"))}
    ask("iam put_user_policy", user | theirs)
    half = with_names("ours", Path="/moved/", ManagedPolicyArns=["no ARN"])
    for update in (with_names("theirs"), with_names("no name"), half):
        stack.update(update, "UPDATE_ROLLBACK_COMPLETE")
        assert ask("iam list_user_policies", user)["PolicyNames"] == ["ours", "theirs"]
    assert ask("iam get_user", user)["User"]["Path"] == "/"


def test_a_rollback_leaves_the_members_that_a_group_had(node: Node, ask: Ask) -> None:
    users = {"In": resource("IAM::User", Groups=[ref("Group")]), "Out": resource("IAM::User")}
    ids = Stack(node).create(template(Group=resource("IAM::Group"), **users)).ids()
    group = {"GroupName": ids["Group"]}
    addition = resource("IAM::UserToGroupAddition", Users=[ids["In"], ids["Out"]], **group)
    stack = Stack(node).create(template(It=addition, Failing=failing("It")), "ROLLBACK_COMPLETE")
    assert "It CREATE_COMPLETE" in stack.steps()
    assert [user["UserName"] for user in ask("iam get_group", group)["Users"]] == [ids["In"]]


RESPONDERS = {
    "python3.12": """import cfnresponse
def handler(event, context):
    cfnresponse.send(event, context, cfnresponse.SUCCESS, {"Word": "né"}, physicalResourceId="id")""",
    "nodejs20.x": """const response = require("cfn-response");
exports.handler = (event, context) => {
  response.send(event, context, response.SUCCESS, {Word: "né"}, "id");
};""",
    # As in AWS's guide, which knows that the URL is one of HTTPS.
    "nodejs22.x": """const { request } = require("https");
exports.handler = (event, context) => {
  const { hostname, path } = require("url").parse(event.ResponseURL);
  request({ hostname, port: 443, path, method: "PUT" }, () => context.done()).end(
    JSON.stringify({ Status: "SUCCESS", PhysicalResourceId: "id", Data: { Word: "né" } }));
};""",
}


@pytest.mark.parametrize("runtime", RESPONDERS)
def test_inline_code_can_respond_for_a_custom_resource(node: Node, runtime: str) -> None:
    if runtime.startswith("node") and not shutil.which("node"):
        pytest.skip("Node.js is not installed")
    body = template(
        Function=function(RESPONDERS[runtime], Runtime=runtime),
        Custom=resource("CloudFormation::CustomResource", ServiceToken=ref("Function.Arn")),
    )
    stack = Stack(node).create(body | {"Outputs": {"Word": {"Value": ref("Custom.Word")}}})
    assert (stack.outputs(), stack.ids()["Custom"]) == ({"Word": "né"}, "id")
    stack.delete()


def test_versions_have_code_from_a_bucket_and_outlive_a_new_logical_id(
    node: Node, ask: Ask
) -> None:
    with zipfile.ZipFile(package := io.BytesIO(), "w") as archive:
        archive.writestr("index.py", "handler = lambda *_: 2")
    ask("s3 create_bucket", {"Bucket": "code"})
    client_of(node, "s3").put_object(Bucket="code", Key="a b.zip", Body=package.getvalue())
    packaged = function(Code={"S3Bucket": "code", "S3Key": "a b.zip"})
    published = resource("Lambda::Version", FunctionName=ref("Function"))
    weights = [{"FunctionVersion": ref("Renamed.Version"), "FunctionWeight": 1}]
    alias = resource(
        "Lambda::Alias",
        FunctionName=ref("Function"),
        Name="live",
        FunctionVersion=ref("One.Version"),
        RoutingConfig={"AdditionalVersionWeights": weights},
    )
    stack = Stack(node).create(template(Function=function(), One=published))
    stack.update(template(Function=packaged, One=published, Two=published))
    stack.update(template(Function=packaged, One=published, Renamed=published, Alias=alias))
    assert (stack.failures(), stack.drifts()) == ({}, {})
    assert ask("lambda invoke", {"FunctionName": stack.ids()["Alias"]})["Payload"].read() == b"2"
    absent = {"FunctionName": stack.ids()["Function"], "S3Bucket": "code", "S3Key": "absent"}
    client = node.client("lambda")
    with pytest.raises(client.exceptions.InvalidParameterValueException, match=r"not exist\.$"):
        client.update_function_code(**absent)
    stack.delete()


def test_calls_outside_need_the_permissions_of_the_caller(node: Node) -> None:
    allowed = allowing("cloudformation:*", "sqs:Get*", "states:*")
    body = template(
        User=resource("IAM::User", Policies=[{"PolicyName": "a", "PolicyDocument": allowed}]),
        Key=resource("IAM::AccessKey", UserName=ref("User")),
    )
    outputs = {"key": {"Value": ref("Key")}, "secret": {"Value": ref("Key.SecretAccessKey")}}
    client = node.client(
        "cloudformation", **Stack(node).create(body | {"Outputs": outputs}).outputs()
    )
    for action, denied in {
        "sqs:CreateQueue": resource("SQS::Queue"),
        "kinesis:*": resource("Kinesis::Stream", Name="denied", WarmThroughputMiBps=1),
        "iam:PassRole": resource("StepFunctions::StateMachine", Name="denied", RoleArn=ROLE),
    }.items():
        stack = Stack(node, client).create(template(It=denied), "ROLLBACK_COMPLETE")
        assert action in stack.failures()["It"]
    Stack(node, client).create(template(It=resource("StepFunctions::Activity", Name="a"))).delete()


def test_a_request_whose_answer_is_lost_makes_one_resource(node: Node, cloud: CloudControl) -> None:
    cloud.loses_answer = True
    Stack(node).create(template(It=resource("StepFunctions::Activity", Name="once"))).delete()
    assert not cloud.loses_answer and "once" not in cloud.resources


def test_a_pool_that_names_a_network_stays_outside(node: Node, cloud: CloudControl) -> None:
    def version(**balancer: Any) -> dict:
        made = pool(balancer, {"VpcId": "vpc-1", "Port": "80"})
        for name, it in made.items():
            it["Properties"]["Name"] = f"outside-{name}"
        return template(**made) | {"Outputs": {"Any": {"Value": ref("Group.VpcId")}}}

    outside = lambda: {name: it for name, it in cloud.resources.items() if "outside-" in name}
    stack = Stack(node).create(version(Subnets=["subnet-1"]))
    assert len(outside()) == 4 and outside()["outside-Group"]["Port"] == "80"
    stack.update(version(IpAddressType="dualstack"))
    assert outside()["outside-Balancer"]["IpAddressType"] == "dualstack"
    assert stack.drifts() == {} and stack.outputs() == {"Any": "vpc-1"}
    stack.delete()
    assert not outside()


REFUSED = [
    ("one", function(), "TURNPIKE_FUNCTIONS=on"),
    ("one", resource("CertificateManager::Certificate", DomainName="a.example"), "ACME_DIRECTORY"),
    ("one", resource("DynamoDB::Table", **KEYED), "DynamoDB::Table.*AWS_ENDPOINT_URL_DYNAMODB"),
    ("one", resource("SQS::Queue"), "AWS_ENDPOINT_URL_SQS"),
    ("one", resource("SNS::Topic"), "AWS_ENDPOINT_URL_SNS"),
    ("one", resource("S3::Bucket"), "AWS_ENDPOINT_URL_S3"),
    ("one", resource("ECR::Repository"), "AWS_ENDPOINT_URL_CLOUDCONTROL"),
    ("node", resource("Nothing::Thing"), r"Unrecognized resource types: \[AWS::Nothing::Thing\]$"),
    ("node", resource("Lambda::CodeSigningConfig"), "built-in Lambda"),
    ("node", function(CodeSigningConfigArn="a"), "does not support CodeSigningConfigArn"),
    ("node", function(Runtime="java21"), "ZipFile can only be used"),
    ("node", resource("S3::Bucket", AbacStatus="Enabled"), "other than Disabled"),
    ("one", resource("Logs::LogGroup", KmsKeyId="a"), "does not support KmsKeyId"),
]


@pytest.mark.parametrize(("where", "declared", "words"), REFUSED)
def test_what_cannot_be_made_is_refused_beforehand(
    request: pytest.FixtureRequest, where: str, declared: dict, words: str
) -> None:
    with pytest.raises(ClientError, match=words):
        Stack(request.getfixturevalue(where)).send("create_stack", template(It=declared))
