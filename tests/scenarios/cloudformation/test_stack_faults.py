"""Stacks against outside services that lock, delay, throttle and lose responses, as AWS does."""

import functools
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

from cloud_control import CloudControl
from conftest import Node, nodes
from stacks import Stack, ref, resource, web_acl
from strict_services import StrictServices

KEYED = {
    "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}],
    "KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
    "BillingMode": "PAY_PER_REQUEST",
}


@pytest.fixture(scope="module")
def servers(moto: str) -> Iterator[tuple[StrictServices, CloudControl]]:
    started = StrictServices(moto), CloudControl()
    yield started
    for server in started:
        server.shutdown()


@pytest.fixture
def strict(servers: tuple[StrictServices, CloudControl]) -> StrictServices:
    servers[0].reset()
    return servers[0]


@pytest.fixture
def cloud(servers: tuple[StrictServices, CloudControl]) -> CloudControl:
    servers[1].has_registry = True
    return servers[1]


@pytest.fixture(scope="module")
def node(
    servers: tuple[StrictServices, CloudControl], tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Node]:
    environment = {
        **{f"AWS_ENDPOINT_URL_{it}": servers[0].url for it in ("DYNAMODB", "SQS", "SNS", "S3")},
        "AWS_ENDPOINT_URL_CLOUDCONTROL": servers[1].url,
        "AWS_ACCESS_KEY_ID": "A",
        "AWS_SECRET_ACCESS_KEY": "S",
    }
    directory = tmp_path_factory.mktemp("faults")
    with nodes(directory, 1, lambda _: {"environment": environment}) as (started,):
        yield started


@pytest.fixture(scope="module")
def outside(moto: str) -> Callable[[str], Any]:
    key = {"aws_access_key_id": "A", "aws_secret_access_key": "S"}
    return functools.cache(lambda name: boto3.client(name, "us-east-1", endpoint_url=moto, **key))


def one(kind: str, **properties: Any) -> dict:
    return {"Resources": {"It": resource(kind, **properties)}}


def table(**properties: Any) -> dict:
    return one("DynamoDB::Table", **KEYED, **properties)


def test_tags_change_together_and_wait_for_the_tables_lock(
    node: Node, strict: StrictServices, outside: Callable
) -> None:
    tagged = lambda **tags: table(Tags=[{"Key": k, "Value": v} for k, v in tags.items()])
    stack = Stack(node).create(tagged(a="1", b="1", c="1", d="1")).update(tagged(a="2", b="2"))
    arn = outside("dynamodb").describe_table(TableName=stack.ids()["It"])["Table"]["TableArn"]
    tags = outside("dynamodb").list_tags_of_resource(ResourceArn=arn)["Tags"]
    assert {tag["Key"]: tag["Value"] for tag in tags} == {"a": "2", "b": "2"}
    assert [it for it in strict.performed if "agResource" in it] == ["UntagResource", "TagResource"]
    stack.delete()


@pytest.mark.parametrize("seconds", [1, pytest.param(20, marks=pytest.mark.long)])
def test_recovery_waits_for_backups(
    node: Node, strict: StrictServices, outside: Callable, seconds: int
) -> None:
    strict.backup_delay = seconds
    recovery = {"PointInTimeRecoveryEnabled": True}
    name = Stack(node).create(table(PointInTimeRecoverySpecification=recovery)).ids()["It"]
    found = outside("dynamodb").describe_continuous_backups(TableName=name)
    recovery = found["ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"]
    assert recovery["PointInTimeRecoveryStatus"] == "ENABLED"


@pytest.mark.parametrize("seconds", [1, pytest.param(60, marks=pytest.mark.long)])
def test_a_queue_waits_for_a_blocked_name(node: Node, strict: StrictServices, seconds: int) -> None:
    strict.name_block = seconds
    queue = one("SQS::Queue", QueueName=uuid.uuid4().hex)
    Stack(node).create(queue).delete()
    Stack(node).create(queue).delete()


@pytest.mark.parametrize("loss", ["500", "closed"])
@pytest.mark.parametrize(
    ("action", "template"),
    [
        ("CreateTable", table()),
        ("CreateQueue", one("SQS::Queue")),
        ("CreateTopic", one("SNS::Topic")),
        ("CreateBucket", one("S3::Bucket")),
    ],
    ids=lambda it: it if isinstance(it, str) else "",
)
def test_a_creation_with_a_lost_response_belongs_to_the_stack(
    node: Node, strict: StrictServices, action: str, template: dict, loss: str
) -> None:
    strict.losses[action], strict.hidden = loss, 3
    stack = Stack(node).create(template)
    # SNS responds to a repetition with the same topic.
    assert not strict.losses and (strict.performed.count(action) == 1 or action == "CreateTopic")
    strict.losses = {} if action == "CreateBucket" else {action.replace("Create", "Delete"): loss}
    stack.delete()
    assert not strict.losses


def test_an_update_with_a_lost_response_is_not_repeated(node: Node, strict: StrictServices) -> None:
    stack = Stack(node).create(table())
    strict.losses = {"UpdateTable": "500", "UpdateTimeToLive": "closed"}
    stream, expiry = {"StreamViewType": "KEYS_ONLY"}, {"Enabled": True, "AttributeName": "ttl"}
    stack.update(table(StreamSpecification=stream, TimeToLiveSpecification=expiry))
    assert not strict.losses and stack.drifts() == {}


@pytest.mark.parametrize(
    "codes",
    [
        ["LimitExceededException", "ProvisionedThroughputExceededException"],
        ["ThrottlingException"] * 6,
    ],
)
def test_throttled_calls_are_repeated(node: Node, strict: StrictServices, codes: list) -> None:
    strict.errors["CreateTable"] = [*codes]
    Stack(node).create(table())
    assert strict.rejected == codes


def test_a_table_that_another_client_has_just_created_is_left_alone(
    node: Node, strict: StrictServices
) -> None:
    strict.errors["CreateTable"] = ["ResourceInUseException"]
    stack = Stack(node).create(table(), "ROLLBACK_COMPLETE")
    assert "ResourceInUseException" in stack.failures()["It"] and not strict.performed


def test_cloud_control_gets_typed_values_and_keeps_write_only_ones(
    node: Node, cloud: CloudControl
) -> None:
    hidden = {"Seed": "s", "Login": {"User": "u", "Password": "p"}}
    service = one(
        "ECS::Service",
        Name="typed",
        DesiredCount=ref("Count"),
        Enabled="True",
        Label=7,
        Ports={"http": "80"},
        Volumes=[{"Size": "5"}],
        **hidden,
    ) | {"Parameters": {"Count": {"Type": "Number"}}}
    typed = {"Enabled": True, "Label": "7", "Ports": {"http": 80}, "Volumes": [{"Size": 5}]}
    expected = {"Name": "typed", "Arn": "arn:typed"} | typed | hidden
    stack = Stack(node).create(service, values={"Count": "2"})
    assert cloud.resources["typed"] == expected | {"DesiredCount": 2}
    stack.update(service, values={"Count": "3"})
    assert cloud.resources["typed"] == expected | {"DesiredCount": 3}
    assert stack.drifts() == {} and stack.warnings() == {}


def test_without_a_schema_unreadable_properties_are_added_again(
    node: Node, cloud: CloudControl
) -> None:
    cloud.has_registry = False
    service = lambda name, count, **more: one(
        "ECS::Service", Name=name, DesiredCount=count, Volumes=[{"Size": 5}], **more
    )
    stack = Stack(node).create(service("guessed", 1)).update(service("guessed", 2))
    assert cloud.resources["guessed"]["Volumes"] == [{"Size": 5}] and stack.warnings() == {}
    stack = Stack(node).create(service("seed", 1, Seed="s")).update(service("seed", 2, Seed="s"))
    assert "cloudformation:DescribeType" in stack.warnings()["It"]


@pytest.mark.parametrize("kind", ["WAFRegional::WebACL", "ECS::Misspelled"])
def test_a_type_that_cloud_control_lacks_is_rejected_beforehand(node: Node, kind: str) -> None:
    with pytest.raises(ClientError, match=f"It of type AWS::{kind}.*does not support this type"):
        Stack(node).send("create_stack", one(kind, Name="a"))


def test_only_web_acls_for_cloudfront_are_outside(node: Node, cloud: CloudControl) -> None:
    def template(description: str) -> dict:
        return {
            "Resources": {
                "Edge": web_acl(Name="edge", Scope="CLOUDFRONT", Description=description),
                "Own": web_acl(Name="own"),
                "Logging": resource("WAFv2::LoggingConfiguration", ResourceArn=ref("Own.Arn")),
            }
        }

    stack = Stack(node).create(template("one")).update(template("two"))
    assert cloud.resources["edge"]["Description"] == "two" and "own" not in cloud.resources
    assert list(stack.warnings()) == ["Logging"]
    stack.delete()
    assert "edge" not in cloud.resources


def test_only_what_cloud_control_cannot_create_is_skipped(node: Node, cloud: CloudControl) -> None:
    network, check = resource("EC2::VPC", Name="network"), resource("Route53::HealthCheck")
    stack = Stack(node).create({"Resources": {"Network": network, "Check": check}})
    assert list(stack.warnings()) == ["Check"] and "network" in cloud.resources
    stack.delete()
    assert "network" not in cloud.resources
