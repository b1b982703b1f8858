"""Buckets, topics and user pools that are set up outside stacks invoke the cluster's functions."""

import json
import os
import queue
import shutil

import pytest

from conftest import refused
from event_sources import RELAY, json_server
from local_cloud import Cloud, unique
from stacks import Stack, resource
from terraform import CONFIGURATIONS, Terraform, settings

PASSWORD = "Pa55word!"


@pytest.fixture(scope="module")
def cloud(tmp_path_factory, moto):
    with Cloud(tmp_path_factory.mktemp("cloud"), moto) as started:
        yield started


@pytest.fixture
def listener(cloud):
    """A function, and a way to get its next event. A user's name selects a trigger's result."""
    events, results = (
        queue.Queue(),
        {"bad": "raise", "known": {"response": {"autoConfirmUser": True}}},
    )

    def respond(_, body):
        events.put(event := json.loads(body))
        return 200, results.get(event.get("userName"), event)

    with json_server(respond) as url:
        yield cloud.function(RELAY, SCENARIO=url), lambda: events.get(timeout=60)
    assert events.empty()
    assert not bridges(cloud)


def bridges(cloud):
    return cloud.client("sqs").list_queues(QueueNamePrefix="turnpike-bridge-").get("QueueUrls")


@pytest.mark.parametrize("caller", ["a tool", "a function"])
def test_a_bucket_notifies_a_function(cloud, listener, caller):
    (function, next_event), bucket, s3 = listener, cloud.bucket(), cloud.client("s3")
    only = {"Key": {"FilterRules": [{"Name": "prefix", "Value": "in/<"}]}}
    wanted = [
        {"Id": "a", "LambdaFunctionArn": function, "Events": ["s3:ObjectCreated:*"], "Filter": only}
    ]
    given = {
        "Bucket": bucket,
        "NotificationConfiguration": {"LambdaFunctionConfigurations": wanted},
    }
    refused(lambda: s3.put_bucket_notification_configuration(**given), "InvalidArgument", 400)
    cloud.allow(function, "s3", f"arn:aws:s3:::{bucket}")
    if caller == "a tool":
        s3.put_bucket_notification_configuration(**given)
    else:
        cloud.evaluate(f"aws('s3').put_bucket_notification_configuration(**{given})")
    shown = s3.get_bucket_notification_configuration(Bucket=bucket)
    assert shown["LambdaFunctionConfigurations"] == wanted and not shown.get("QueueConfigurations")
    for key in ("out", "in/<a"):
        s3.put_object(Bucket=bucket, Key=key)
    assert next_event()["Records"][0]["s3"]["object"]["key"] == "in/%3Ca"

    # Another source must not borrow this bucket's permission.
    bridge = "arn:aws:sqs:us-east-1:123456789012:" + bridges(cloud)[0].rpartition("/")[2]
    borrowed = {"QueueConfigurations": [{"QueueArn": bridge, "Events": ["s3:ObjectCreated:*"]}]}
    other = {"Bucket": cloud.bucket(), "NotificationConfiguration": borrowed}
    refused(lambda: s3.put_bucket_notification_configuration(**other), "InvalidArgument", 400)
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={})


@pytest.mark.parametrize("removal", ["unsubscribe", "delete_topic"])
def test_a_topic_notifies_a_function(cloud, listener, removal):
    (function, next_event), sns = listener, cloud.client("sns")
    topic = sns.create_topic(Name=unique())["TopicArn"]
    subscribe = lambda to, **more: sns.subscribe(
        TopicArn=topic, Protocol="lambda", Endpoint=to, Attributes=more
    )
    refused(lambda: subscribe(function + "x"), "InvalidParameter", 400)
    refused(lambda: subscribe(function, RawMessageDelivery="true"), "InvalidParameter", 400)
    (subscription,) = {
        subscribe(function, FilterPolicy='{"kind": ["b"]}')["SubscriptionArn"] for _ in range(2)
    }
    cloud.allow(function, "sns", topic)
    (listed,) = sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"]
    for shown in (
        listed,
        sns.get_subscription_attributes(SubscriptionArn=subscription)["Attributes"],
    ):
        assert (shown["Protocol"], shown["Endpoint"]) == ("lambda", function)
    for kind in "ab":
        attributes = {"kind": {"DataType": "String", "StringValue": kind}}
        sns.publish(TopicArn=topic, Message=kind, MessageAttributes=attributes)
    assert next_event()["Records"][0]["Sns"]["Message"] == "b"
    if removal == "unsubscribe":
        sns.unsubscribe(SubscriptionArn=subscription)
    else:
        sns.delete_topic(TopicArn=topic)


def test_a_user_pool_runs_the_triggers_of_a_sign_up(cloud, listener):
    (function, next_event), users = listener, cloud.client("cognito-idp")
    triggers = dict.fromkeys(["PreSignUp", "PostConfirmation", "CustomMessage"], function)
    created = users.create_user_pool(PoolName=unique(), LambdaConfig=triggers)
    assert "only PreSignUp" in created["ResponseMetadata"]["HTTPHeaders"]["x-turnpike-warning"]
    pool = {"UserPoolId": created["UserPool"]["Id"]}
    client = users.create_user_pool_client(ClientName="c", **pool)["UserPoolClient"]["ClientId"]
    sign_up = lambda name: users.sign_up(ClientId=client, Username=name, Password=PASSWORD)
    refused(lambda: sign_up("ann"), "UnexpectedLambdaException", 400)
    cloud.allow(function, "cognito-idp", created["UserPool"]["Arn"])
    refused(lambda: sign_up("bad"), "UserLambdaValidationException", 400)
    assert [sign_up(name)["UserConfirmed"] for name in ("known", "ann")] == [True, False]
    users.admin_confirm_sign_up(Username="ann", **pool)
    events = [next_event() for _ in range(5)]
    assert [f"{it['triggerSource'].split('_')[0]} {it['userName']}" for it in events] == [
        "PreSignUp bad",
        "PreSignUp known",
        "PostConfirmation known",
        "PreSignUp ann",
        "PostConfirmation ann",
    ]
    assert events[-1]["request"]["userAttributes"]["sub"]


def test_a_source_that_cannot_work_is_reported_to_the_caller(cloud):
    added = cloud.client("lambda").add_permission(
        FunctionName=cloud.evaluator,
        StatementId="a",
        Action="lambda:InvokeFunction",
        Principal="iot.amazonaws.com",
    )
    assert "no events will arrive" in added["ResponseMetadata"]["HTTPHeaders"]["x-turnpike-warning"]


def test_a_stack_may_subscribe_to_a_topic_of_another_account(cloud):
    topic = "arn:aws:sns:us-east-1:111122223333:news"
    subscription = resource(
        "SNS::Subscription", TopicArn=topic, Protocol="lambda", Endpoint=cloud.evaluator
    )
    stack = Stack(cloud).create({"Resources": {"News": subscription}})
    assert "no messages will arrive" in str(stack.events())
    stack.delete()
    assert not bridges(cloud)


def test_terraform_sets_up_events_and_then_plans_nothing(cloud, listener, tmp_path):
    function, next_event = listener
    values = {
        "endpoint": cloud.endpoint,
        "key": cloud.left["access_key_id"],
        "secret": cloud.left["secret_access_key"],
        "function": function,
    }
    types = ("s3_bucket", "sns_topic", "cloudwatch_", "cognito_identity", "ssm_par")
    environment = (
        os.environ | settings(*types) | {f"TF_VAR_{name}": it for name, it in values.items()}
    )
    shutil.copy(CONFIGURATIONS / "one_endpoint.tf", tmp_path)
    terraform = Terraform(shutil.which("terraform"), tmp_path, environment)
    terraform.run("init", "-input=false")
    terraform.apply()
    terraform.plans_nothing()
    cloud.client("s3").put_object(Bucket="of-terraform", Key="a.txt")
    assert next_event()["Records"][0]["eventSource"] == "aws:s3"
    cloud.client("sns").publish(TopicArn=terraform.outputs()["topic"], Message="a")
    assert next_event()["Records"][0]["EventSource"] == "aws:sns"
    terraform.destroy()
    assert cloud.client("iam").list_instance_profiles()["InstanceProfiles"] == []
