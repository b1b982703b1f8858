"""Schedules, rules, topics and buckets of stacks invoke the cluster's functions."""

import datetime
import json
import uuid

import pytest

from conftest import eventually, nodes
from functions import ROLE
from identities import role, statement, trust, user
from recorders import Inbox, Recorder, emulated, settings
from stacks import Stack, failing, ref, resource


@pytest.fixture(scope="module")
def node(moto, tmp_path_factory):
    place = lambda number: {"environment": settings(moto)}
    with nodes(tmp_path_factory.mktemp("triggers"), 1, place) as started:
        yield started[0]


def permission(service, source=None, **more):
    more |= {"SourceArn": source} if source else {}
    allowed = {"Action": "lambda:InvokeFunction", "Principal": f"{service}.amazonaws.com"}
    return resource("Lambda::Permission", FunctionName=ref("Function"), **allowed, **more)


def target(name, **more):
    return {"Id": name, "Arn": ref("Function.Arn"), **more}


def schedule(expression, role_arn=ROLE, text=None, **more):
    invoked = {"Arn": ref("Function.Arn"), "RoleArn": role_arn} | ({"Input": text} if text else {})
    usual = {"FlexibleTimeWindow": {"Mode": "OFF"}, "Target": invoked}
    return resource("Scheduler::Schedule", ScheduleExpression=expression, **(usual | more))


def bridges(moto, source):
    """The policy statements of the bridge queues whose source's ARN contains a string."""
    sqs, found = emulated(moto, "sqs"), []
    for url in sqs.list_queues(QueueNamePrefix="turnpike-bridge-").get("QueueUrls", []):
        attributes = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
        if source in attributes.get("Policy", ""):
            found += json.loads(attributes["Policy"])["Statement"]
    return found


def warnings(stack):
    reasons = {it["LogicalResourceId"]: it.get("ResourceStatusReason") for it in stack.events()}
    return {name: reason for name, reason in reasons.items() if "Warning" in (reason or "")}


def unordered(events):
    return sorted(events, key=lambda event: json.dumps(event, sort_keys=True))


def test_schedules_fire_without_any_endpoint(clocks, moment, tmp_path):
    place = lambda number: {"environment": settings() | clocks.place(number)["environment"]}
    with nodes(tmp_path, 1, place) as (node,):

        def go_to(time):
            wanted = datetime.datetime.fromisoformat(time)
            moment.ahead += int((wanted - moment.now()).total_seconds()) + 1
            clocks.set(1, moment.ahead)

        go_to("2040-01-02T08:00:00Z")
        function, group = Recorder(tmp_path), ref("Group.Arn")
        rule = lambda *targets, **more: resource(
            "Events::Rule", ScheduleExpression="cron(0 9 ? * MON-FRI *)", Targets=targets, **more
        )
        trust = {
            "Effect": "Allow",
            "Action": "sts:AssumeRole",
            "Principal": {"Service": "scheduler.amazonaws.com"},
            "Condition": {"StringEquals": {"aws:SourceArn": group}},
        }
        allow = {"Effect": "Allow", "Action": "lambda:InvokeFunction", "Resource": function.arn}
        role_with = lambda *policies: resource(
            "IAM::Role",
            AssumeRolePolicyDocument={"Statement": [trust]},
            Policies=[{"PolicyName": "p", "PolicyDocument": {"Statement": it}} for it in policies],
        )
        berlin = {"ScheduleExpressionTimezone": "Europe/Berlin", "GroupName": ref("Group")}
        resources = {
            "Function": function.resource(),
            "Daily": rule(target("plain"), target("fixed", Input='"fixed"'), Name="daily"),
            "Off": rule(target("off", Input='"off"'), Name="dailyoff", State="DISABLED"),
            "Denied": rule(target("denied", Input='"denied"')),
            "Permission": permission("events", "arn:aws:events:us-east-1:000000000000:rule/daily*"),
            "Group": resource("Scheduler::ScheduleGroup"),
            "Role": role_with([allow]),
            "Powerless": role_with(),
            "Once": schedule(
                "at(2040-01-02T10:00:00)",
                ref("Role.Arn"),
                '"<aws.scheduler.scheduled-time>"',
                **berlin,
            ),
            "Forbidden": schedule("cron(0 10 2 * ? *)", ref("Powerless.Arn"), "0", **berlin),
        }
        stack = Stack(node).create({"Resources": resources})
        go_to("2040-01-02T09:02:00Z")
        eventually(lambda: function.count(node, "rejected") == 2, what="two denied ticks")
        time, fixed, event = unordered(function.events(3))
        assert (time, fixed) == ("2040-01-02T09:00:00Z", "fixed")
        assert event == {
            "version": "0",
            "id": str(uuid.UUID(event["id"])),
            "detail-type": "Scheduled Event",
            "source": "aws.events",
            "account": "000000000000",
            "time": "2040-01-02T09:00:00Z",
            "region": "us-east-1",
            "resources": ["arn:aws:events:us-east-1:000000000000:rule/daily"],
            "detail": {},
        }

        # Neither a new target nor an enabled rule gets the ticks of the past.
        resources["Off"]["Properties"]["State"] = "ENABLED"
        resources["Daily"] = rule(target("time", InputPath="$.time"), Name="daily")
        stack.update({"Resources": resources})
        go_to("2040-01-03T09:02:00Z")
        eventually(lambda: function.count(node, "rejected") == 3, what="another denied tick")
        assert unordered(function.events(5)[3:]) == ["2040-01-03T09:00:00Z", "off"]

        taken = Stack(node).create({"Resources": {"R": rule(Name="daily")}}, "ROLLBACK_COMPLETE")
        assert "already exists" in taken.failures()["R"]
        invalid = resource("Events::Rule", ScheduleExpression="cron(0 9 * * *)")
        with pytest.raises(Exception, match="expected six fields"):
            Stack(node).create({"Resources": {"R": invalid}})
        stack.delete()
        Stack(node).create({"Resources": {"R": rule(Name="daily")}})


def test_a_schedule_moves_between_the_cluster_and_the_emulator(node, moto, tmp_path):
    function, name = Recorder(tmp_path), uuid.uuid4().hex
    template = lambda **more: {
        "Resources": {
            "Function": function.resource(),
            "Schedule": schedule("rate(1 day)", Name=name, **more),
        }
    }
    outside = lambda: [
        it["Name"] for it in emulated(moto, "scheduler").list_schedules()["Schedules"]
    ]
    stack = Stack(node).create(template(Target={"Arn": Inbox(moto).arn, "RoleArn": ROLE}))
    assert name in outside()
    stack.update(template())
    assert name not in outside()
    assert function.events(1)[0]["source"] == "aws.scheduler"
    stack.delete()


def every_day(function, role_arn=ROLE, description="daily", **more):
    invoked = {"Arn": function, "RoleArn": role_arn, **more}
    own = schedule("rate(1 day)", Target=invoked, Description=description)
    return {"Resources": {"Schedule": own}}


def test_a_target_in_another_region_does_not_evade_a_denial(node, tmp_path):
    iam, function = node.client("iam"), Recorder(tmp_path).create(node.client("lambda"))
    policy = statement("*"), statement("lambda:InvokeFunction", function.arn, "Deny")
    elsewhere = function.arn.replace("us-east-1", "eu-west-1")
    with user(iam, "denied", *policy) as keys:
        stack = Stack(node, node.client("cloudformation", **keys))
        stack.create(every_day(elsewhere), "ROLLBACK_COMPLETE")
        assert "lambda:InvokeFunction" in stack.failures()["Schedule"]
    with role(iam, "denied", trust({"Service": "scheduler.amazonaws.com"}), *policy) as arn:
        stack = Stack(node).create(every_day(elsewhere, arn))
        eventually(lambda: f"{arn} may not invoke it" in node.tail(), what="the denial")
        stack.delete()
    assert function.calls() == []


def test_a_dead_letter_queue_must_be_a_queue(node, tmp_path):
    function = Recorder(tmp_path).create(node.client("lambda"))
    topic = {"Arn": "arn:aws:sns:us-east-1:000000000000:alerts"}
    stack = Stack(node).create(every_day(function.arn, DeadLetterConfig=topic), "ROLLBACK_COMPLETE")
    assert "must be the ARN of an SQS queue" in stack.failures()["Schedule"]


def test_a_node_without_functions_keeps_a_schedule_in_the_cluster(moto, tmp_path):
    with nodes(tmp_path, 1, lambda number: {"environment": settings(moto)}) as (node,):
        function = Recorder(tmp_path).create(node.client("lambda"))
        stack = Stack(node).create(every_day(function.arn))
        node.stop()
        node.environment["TURNPIKE_FUNCTIONS"] = "off"
        node.start().wait_ready()
        stack.update(every_day(function.arn, description="changed"))
        outside = emulated(moto, "scheduler").list_schedules()["Schedules"]
        assert stack.ids()["Schedule"] not in [it["Name"] for it in outside]
        assert warnings(stack) == {}


def test_rules_reach_functions_through_queues(node, moto, tmp_path):
    function, name, letters = Recorder(tmp_path), uuid.uuid4().hex, Inbox(moto)
    transformer = {"InputPathsMap": {"n": "$.detail.n"}, "InputTemplate": '"order <n>"'}
    pattern = {"EventBusName": ref("Bus"), "EventPattern": {"source": ["shop"]}}
    denied = target("denied", DeadLetterConfig={"Arn": letters.arn})
    template = lambda *targets, **more: {
        "Resources": {
            "Function": function.resource(),
            "Bus": resource("Events::EventBus", Name=name),
            "Rule": resource("Events::Rule", Targets=targets, **pattern),
            "Permission": permission(
                "events", ref("Rule.Arn"), SourceAccount=ref("AWS::AccountId")
            ),
            "Denied": resource("Events::Rule", Targets=[denied], **pattern),
            **more,
        }
    }

    def put(number):
        entry = {"Source": "shop", "DetailType": "order", "Detail": json.dumps({"n": number})}
        emulated(moto, "events").put_events(Entries=[entry | {"EventBusName": name}])

    path = target("path", InputPath="$.detail.n")
    first = [target("whole"), path, target("text", InputTransformer=transformer)]
    stack = Stack(node).create(template(*first))
    statements = bridges(moto, name)
    assert [it["Principal"] for it in statements] == [{"Service": "events.amazonaws.com"}] * 4
    put(1)
    text, number, event = unordered(function.events(3))
    assert (text, number, event["detail"], event["source"]) == ("order 1", 1, {"n": 1}, "shop")
    assert event["account"] == "123456789012"
    assert letters.take()["Body"]["detail"] == {"n": 1}

    second = [path, target("fixed", Input='{"fixed": true}')]
    stack.update(template(*second, Fails=failing("Rule")), "UPDATE_ROLLBACK_COMPLETE")
    assert unordered(bridges(moto, name)) == unordered(statements)
    stack.update(template(*second))
    assert len(bridges(moto, name)) == 3
    put(2)
    assert unordered(function.events(5)[3:]) == [2, {"fixed": True}]
    stack.delete()
    assert bridges(moto, name) == []


def test_topics_reach_functions_through_queues(node, moto, tmp_path):
    function, name, sns = Recorder(tmp_path), uuid.uuid4().hex, emulated(moto, "sns")
    subscription = {"Protocol": "lambda", "Endpoint": ref("Function.Arn")}
    filtered = subscription | {"FilterPolicy": {"kind": ["new"]}}
    # The cluster's account, where the emulator has its own.
    inline = {"Fn::Sub": f"arn:aws:sns:${{AWS::Region}}:${{AWS::AccountId}}:{name}-inline"}
    resources = {
        "Function": function.resource(),
        "Inline": resource("SNS::Topic", TopicName=f"{name}-inline", Subscription=[subscription]),
        "OfInline": permission("sns", inline),
        "Topic": resource("SNS::Topic", TopicName=name),
        "Subscription": resource("SNS::Subscription", TopicArn=ref("Topic"), **filtered),
        "OfTopic": permission("sns", ref("Topic")),
    }
    stack = Stack(node).create({"Resources": resources})
    topics = stack.ids()
    for kind in ("old", "new"):
        attributes = {"kind": {"DataType": "String", "StringValue": kind}}
        sns.publish(TopicArn=topics["Topic"], Message=kind, MessageAttributes=attributes)
    (record,) = function.events(1)[0]["Records"]
    assert (record["EventSource"], record["EventVersion"]) == ("aws:sns", "1.0")
    message = record["Sns"]
    assert (message["TopicArn"], message["Message"]) == (topics["Topic"], "new")
    assert message["MessageAttributes"] == {"kind": {"Type": "String", "Value": "new"}}
    sns.publish(TopicArn=topics["Inline"], Message="inline", Subject="subject")
    assert function.events(2)[1]["Records"][0]["Sns"]["Subject"] == "subject"
    del resources["Inline"]["Properties"]["Subscription"]
    stack.update({"Resources": resources})
    assert len(bridges(moto, name)) == 1
    stack.delete()

    # A failed subscription leaves no queue.
    missing = resource("SNS::Subscription", TopicArn=topics["Topic"], **subscription)
    resources = {"Function": function.resource(), "Subscription": missing}
    Stack(node).create({"Resources": resources}, "ROLLBACK_COMPLETE")
    assert bridges(moto, name) == []


@pytest.mark.parametrize("tool", ["template", "cdk"])
def test_buckets_reach_functions_through_queues(node, moto, tmp_path, tool):
    function, name, s3 = Recorder(tmp_path), uuid.uuid4().hex, emulated(moto, "s3")
    rules, created = [{"Name": "suffix", "Value": ".jpg"}], "s3:ObjectCreated:*"
    resources = {
        "Function": function.resource(),
        "Permission": permission("s3", f"arn:aws:s3:::{name}", SourceAccount=ref("AWS::AccountId")),
        "Bucket": resource("S3::Bucket", BucketName=name) | {"DependsOn": "Permission"},
    }
    if tool == "template":
        item = {"Event": created, "Function": function.arn, "Filter": {"S3Key": {"Rules": rules}}}
        properties = resources["Bucket"]["Properties"]
        properties["NotificationConfiguration"] = {"LambdaConfigurations": [item]}
    else:
        item = {"Events": [created], "Filter": {"Key": {"FilterRules": rules}}}
        items = [item | {"LambdaFunctionArn": function.arn}]
        properties = {"ServiceToken": function.arn, "BucketName": ref("Bucket"), "Managed": True}
        properties["NotificationConfiguration"] = {"LambdaFunctionConfigurations": items}
        resources["Custom"] = {"Type": "Custom::S3BucketNotifications", "Properties": properties}
    stack = Stack(node).create({"Resources": resources})
    for key in ("a.txt", "in/b.jpg"):
        s3.put_object(Bucket=name, Key=key, Body=b"1")
        s3.delete_object(Bucket=name, Key=key)
    (record,) = function.events(1)[0]["Records"]
    assert (record["eventSource"], record["s3"]["object"]["key"]) == ("aws:s3", "in/b.jpg")
    (statement,) = bridges(moto, name)
    assert statement["Condition"]["StringEquals"] == {"aws:SourceAccount": "123456789012"}
    if tool == "template":
        del properties["NotificationConfiguration"]
        stack.update({"Resources": resources})
        assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket=name)
    stack.delete()
    assert bridges(moto, name) == []


def test_a_bucket_needs_the_functions_permission(node, tmp_path):
    item = {"Event": "s3:ObjectCreated:*", "Function": ref("Function.Arn")}
    bucket = resource("S3::Bucket", NotificationConfiguration={"LambdaConfigurations": [item]})
    resources = {"Function": Recorder(tmp_path).resource(), "Bucket": bucket}
    stack = Stack(node).create({"Resources": resources}, "ROLLBACK_COMPLETE")
    assert "Unable to validate the following destination" in stack.failures()["Bucket"]


def test_sources_without_a_bridge_are_reported(moto, tmp_path):
    keys = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}
    place = lambda number: {"environment": settings() | keys | {"AWS_ENDPOINT_URL_SNS": moto}}
    subscription = {"Protocol": "lambda", "Endpoint": ref("Function.Arn")}
    resources = {
        "Function": Recorder(tmp_path).resource(),
        "Topic": resource("SNS::Topic", Subscription=[subscription]),
        "Logs": permission("logs"),
    }
    with nodes(tmp_path, 1, place) as (node,):
        found = warnings(Stack(node).create({"Resources": resources}))
    assert "Set AWS_ENDPOINT_URL_SQS" in found["Topic"]
    assert "cannot invoke this function" in found["Logs"]
