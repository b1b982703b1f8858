"""Calls that Terraform makes for API applications, against a node with an emulator."""

import json
import ssl
import uuid

import pytest

from conftest import eventually, free_port, nodes, refused, serve
from functions import ECHO, make
from identities import policy, statement, user
from integrations import mock
from recorders import Inbox, Recorder, emulated, settings
from stacks import Stack, ref, resource
from telemetry import GROUPS, api_of, messages
from tls_clients import ask, connected

RULES = "arn:aws:events:us-east-1:000000000000:rule/"
BRIDGE = "arn:aws:sqs:us-east-1:123456789012:turnpike-bridge-other"
INVALID, MISSING = "InvalidParameterException", "ResourceNotFoundException"
DOCUMENT = policy(statement("logs:PutLogEvents", Principal={"Service": "events.amazonaws.com"}))


@pytest.fixture(scope="module")
def node(moto, tmp_path_factory):
    environment = settings(moto) | {"TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}"}
    place = lambda number: {"environment": environment}
    with nodes(tmp_path_factory.mktemp("provider"), 1, place) as started:
        yield started[0]


def bridges(moto):
    found = emulated(moto, "sqs").list_queues(QueueNamePrefix="turnpike-bridge-rule-")
    return set(found.get("QueueUrls", []))


def permit(node, function, rule):
    allowed = {"Action": "lambda:InvokeFunction", "Principal": "events.amazonaws.com"}
    node.client("lambda").add_permission(
        FunctionName=function.name, StatementId="rule", SourceArn=rule, **allowed
    )


def test_a_rule_reaches_functions_and_log_groups_and_shows_what_was_given(node, moto, tmp_path):
    events, logs, bus = node.client("events"), node.client("logs"), uuid.uuid4().hex
    function, inbox = Recorder(tmp_path).create(node.client("lambda")), Inbox(moto)
    logs.create_log_group(logGroupName=bus)
    bus_arn, before = events.create_event_bus(Name=bus)["EventBusArn"], bridges(moto)
    # The emulator's events have its own account.
    pattern = {"account": ["000000000000"], "source": ["shop"]}
    made = events.put_rule(Name="orders", EventBusName=bus, EventPattern=json.dumps(pattern))
    permit(node, function, made["RuleArn"])
    transformer = {"InputPathsMap": {"n": "$.detail.n"}, "InputTemplate": '{"hidden": <n>}'}
    targets = [
        {"Id": "constant", "Arn": function.arn, "Input": '"hidden"'},
        {"Id": "log", "Arn": GROUPS + bus},
        {"Id": "path", "Arn": function.arn, "InputPath": "$.detail"},
        {"Id": "queue", "Arn": inbox.arn},
        {"Id": "template", "Arn": function.arn, "InputTransformer": transformer},
    ]
    rule = {"Rule": "orders", "EventBusName": bus}
    events.put_targets(Rule="orders", EventBusName=bus_arn, Targets=targets)
    assert events.list_targets_by_rule(**rule)["Targets"] == targets
    described = events.describe_rule(Name="orders", EventBusName=bus)
    for shown in (described, *events.list_rules(EventBusName=bus)["Rules"]):
        assert json.loads(shown["EventPattern"]) == pattern
    named = events.list_rule_names_by_target(TargetArn=function.arn, EventBusName=bus)
    assert named["RuleNames"] == ["orders"]

    entry = {"Source": "shop", "DetailType": "order", "Detail": '{"n": 1}', "EventBusName": bus}
    events.put_events(Entries=[entry])
    assert sorted(function.events(3), key=json.dumps) == ["hidden", {"hidden": 1}, {"n": 1}]
    (logged,) = eventually(lambda: messages(logs, bus), what="the log event")
    assert json.loads(logged)["detail"] == inbox.take()["Body"]["detail"] == {"n": 1}
    attribute = {"AttributeKey": "EventName", "AttributeValue": "PutTargets"}
    lookup = lambda: node.client("cloudtrail").lookup_events(LookupAttributes=[attribute])["Events"]
    assert "hidden" not in eventually(lookup)[0]["CloudTrailEvent"].replace('"hidden":', "")

    assert len(bridges(moto) - before) == 4
    events.put_targets(**rule, Targets=[{"Id": "path", "Arn": inbox.arn}])
    events.remove_targets(**rule, Ids=["constant"])
    assert len(bridges(moto) - before) == 2
    refused(lambda: events.delete_rule(Name="orders", EventBusName=bus), "ValidationException", 400)
    assert len(bridges(moto) - before) == 2
    # As after a restart of the emulator, the rule is gone without the cluster's knowledge.
    emulated(moto, "events").delete_event_bus(Name=bus)
    events.delete_rule(Name="orders", EventBusName=bus)
    assert bridges(moto) <= before


def test_the_rule_of_a_stack_matches_the_clusters_account_and_reaches_a_log_group(node, moto):
    name, pattern = uuid.uuid4().hex, {"account": [ref("AWS::AccountId")]}
    targets = [{"Id": "log", "Arn": ref("Group.Arn")}]
    rule = resource("Events::Rule", EventBusName=ref("Bus"), EventPattern=pattern, Targets=targets)
    group = resource("Logs::LogGroup", LogGroupName=name)
    resources = {"Bus": resource("Events::EventBus", Name=name), "Group": group, "Rule": rule}
    stack = Stack(node).create({"Resources": resources})
    entry = {"Source": "shop", "DetailType": "order", "Detail": "{}", "EventBusName": name}
    emulated(moto, "events").put_events(Entries=[entry])
    (logged,) = eventually(lambda: messages(node.client("logs"), name), what="the log event")
    assert json.loads(logged)["source"] == "shop"
    stack.delete()


def test_the_rule_of_a_stack_cannot_send_to_another_bridge(node):
    targets = [{"Id": "a", "Arn": BRIDGE}]
    rule = resource("Events::Rule", EventPattern={"source": ["none"]}, Targets=targets)
    stack = Stack(node).create({"Resources": {"Rule": rule}}, "ROLLBACK_COMPLETE")
    assert "queue of a bridge" in stack.failures()["Rule"]


def test_the_bucket_of_a_stack_cannot_send_to_a_bridge(node):
    queues = {"QueueConfigurations": [{"Event": "s3:ObjectCreated:*", "Queue": BRIDGE}]}
    bucket = resource("S3::Bucket", NotificationConfiguration=queues)
    stack = Stack(node).create({"Resources": {"Bucket": bucket}}, "ROLLBACK_COMPLETE")
    assert "queue of a bridge" in stack.failures()["Bucket"]


def test_a_schedule_fires_while_its_rule_is_enabled(moto, clocks, moment, tmp_path):
    place = lambda number: {"environment": settings(moto) | clocks.place(number)["environment"]}
    with nodes(tmp_path, 1, place) as (node,):
        events, function = node.client("events"), Recorder(tmp_path).create(node.client("lambda"))
        on, off = function.name + "-on", function.name + "-off"
        permit(node, function, RULES + function.name + "*")
        for name, state in ((on, "DISABLED"), (off, "ENABLED")):
            events.put_rule(Name=name, ScheduleExpression="rate(1 hour)", State=state)
            target = {"Id": "a", "Arn": function.arn, "Input": json.dumps(name)}
            events.put_targets(Rule=name, Targets=[target])
        assert "EventPattern" not in events.describe_rule(Name=on)
        events.enable_rule(Name=on)
        events.disable_rule(Name=off)
        # moto would send this event to the targets of a rule without a pattern.
        entry = {"Source": "turnpike.schedule-only", "DetailType": "other", "Detail": "{}"}
        events.put_events(Entries=[entry])
        for count in (1, 2):
            moment.ahead += 3601
            clocks.set(1, moment.ahead)
            assert function.events(count) == [on] * count
        for name in (on, off):
            events.remove_targets(Rule=name, Ids=["a"])
            events.delete_rule(Name=name)


def test_invalid_and_unauthorized_targets_leave_no_queue(node, moto, one):
    events, name, before = node.client("events"), uuid.uuid4().hex, bridges(moto)
    events.put_rule(Name=name, EventPattern='{"source": ["none"]}')
    target = {"Id": "a", "Arn": "arn:aws:lambda:us-east-1:000000000000:function:any"}
    role, queue = "arn:aws:iam::000000000000:role/none", "arn:aws:sqs:us-east-1:123456789012:q"
    for targets, text in [
        ([target | {"Input": "{"}], "valid JSON"),
        ([target | {"Input": json.dumps("x" * 40_000)}], "less than or equal to 8192"),
        ([target | {"RoleArn": role}], "does not exist"),
        ([target | {"DeadLetterConfig": {"Arn": queue.replace("sqs", "sns")}}], "SQS queue"),
        ([target | {"Arn": GROUPS + "a b"}], "a function or a log group"),
        ([target | {"Arn": BRIDGE}], "queue of a bridge"),
        ([target, target], "Id of its own"),
        ([target, {"Id": "b", "Arn": "nothing"}], "not in correct format"),
    ]:
        with pytest.raises(events.exceptions.ClientError, match=f"ValidationException.*{text}"):
            events.put_targets(Rule=name, Targets=targets)
    refused(lambda: events.put_targets(Rule="none", Targets=[target]), MISSING, 400)
    with user(node.client("iam"), "of-rules", statement("events:*", RULES + name)) as keys:
        limited = node.client("events", **keys)
        for rule, more, action in [
            ("other", {}, "events:PutTargets"),
            (name, {"RoleArn": role}, "iam:PassRole"),
            (name, {"DeadLetterConfig": {"Arn": queue}}, "sqs:SendMessage"),
            (name, {"Arn": GROUPS + "any"}, "logs:PutLogEvents"),
        ]:
            with pytest.raises(limited.exceptions.ClientError, match=f"AccessDenied.*{action}"):
                limited.put_targets(Rule=rule, Targets=[target | more])
        assert limited.list_targets_by_rule(Rule=name)["Targets"] == []
    service = {"StringEquals": {"iam:PassedToService": "events.amazonaws.com"}}
    allowed = statement("events:*", RULES + name), statement("iam:PassRole", Condition=service)
    with user(node.client("iam"), "of-roles", *allowed) as keys:
        limited = node.client("events", **keys)
        with pytest.raises(limited.exceptions.ClientError, match="does not exist"):
            limited.put_targets(Rule=name, Targets=[target | {"RoleArn": role}])
    assert bridges(moto) <= before
    refused(one.client("events").list_rules, "UnsupportedOperation", 400)


def test_a_name_does_not_reach_the_rules_of_another_bus(node):
    events, name = node.client("events"), uuid.uuid4().hex
    events.put_rule(Name=name, EventPattern='{"source": ["none"]}')
    with user(node.client("iam"), "of-a-bus", statement("events:*", RULES + "own/*")) as keys:
        limited = node.client("events", **keys)
        for rule in ({"Name": name, "EventBusName": "own/default"}, {"Name": "own/" + name}):
            refused(lambda: limited.delete_rule(**rule), "ValidationException", 400)
    bus = events.describe_event_bus()["Arn"]
    refused(lambda: events.delete_event_bus(Name=bus), "ValidationException", 400)
    assert events.describe_rule(Name=name)["Name"] == name


def test_resource_policies_of_logs_are_stored(node):
    logs, group = node.client("logs"), f"/tests/{uuid.uuid4()}"
    put = lambda text=DOCUMENT, **more: logs.put_resource_policy(policyDocument=text, **more)
    listed = lambda **more: logs.describe_resource_policies(**more)["resourcePolicies"]
    names = [f"p/{number}" for number in range(10)]
    for name in (*names, names[0]):
        put(policyName=name)
    refused(lambda: put(policyName="more"), "LimitExceededException", 400)
    refused(lambda: put("{}", policyName=names[0]), INVALID, 400)
    refused(put, INVALID, 400)
    pages = logs.get_paginator("describe_resource_policies").paginate(limit=4)
    found = [(it["policyName"], it["policyDocument"]) for it in pages.search("resourcePolicies")]
    assert found == [(name, DOCUMENT) for name in names]
    logs.delete_resource_policy(policyName=names[0])
    refused(lambda: logs.delete_resource_policy(policyName=names[0]), MISSING, 400)

    own = {"resourceArn": GROUPS + group}
    refused(lambda: put(**own), MISSING, 400)
    logs.create_log_group(logGroupName=group)
    first = put(**own)["revisionId"]
    second = put(**own, expectedRevisionId=first)["revisionId"]
    for call in (put, logs.delete_resource_policy):
        refused(lambda: call(**own, expectedRevisionId=first), "OperationAbortedException", 400)
    assert [it["revisionId"] for it in listed(**own)] == [second] and len(listed()) == 9
    assert listed(policyScope="RESOURCE") == listed(**own)
    logs.delete_log_group(logGroupName=group)
    assert listed(policyScope="RESOURCE") == []


def test_a_log_group_keeps_the_key_of_an_emulator(node):
    logs, name = node.client("logs"), {"logGroupName": uuid.uuid4().hex}
    described = lambda: logs.describe_log_groups(logGroupNamePrefix=name["logGroupName"])
    keys = lambda: [group.get("kmsKeyId") for group in described()["logGroups"]]
    logs.create_log_group(**name, kmsKeyId="first")
    assert keys() == ["first"]
    logs.disassociate_kms_key(**name)
    assert keys() == [None]
    logs.associate_kms_key(**name, kmsKeyId="second")
    assert keys() == ["second"]
    logs.delete_log_group(**name)
    refused(lambda: logs.associate_kms_key(**name, kmsKeyId="third"), MISSING, 400)
    group = resource("Logs::LogGroup", LogGroupName=name["logGroupName"], KmsKeyId="declared")
    Stack(node).create({"Resources": {"Group": group}})
    assert keys() == ["declared"]


def test_a_requested_certificate_is_self_signed_and_served(node):
    acm, gateway = node.client("acm"), node.client()
    request = {"DomainName": "*.shop.example", "KeyAlgorithm": "EC_prime256v1"}
    arn = acm.request_certificate(**request, ValidationMethod="DNS")["CertificateArn"]
    found = acm.describe_certificate(CertificateArn=arn)["Certificate"]
    record = found["DomainValidationOptions"][0]["ResourceRecord"]
    assert (found["Status"], record["Name"]) == ("ISSUED", "_turnpike.shop.example.")
    assert "is self-signed" in node.tail()
    host, regional = "api.shop.example", {"types": ["REGIONAL"]}
    gateway.create_domain_name(
        domainName=host, regionalCertificateArn=arn, endpointConfiguration=regional
    )
    api = api_of(serve(node, {"/": {"get": (mock(), {})}})("/"))
    gateway.create_base_path_mapping(domainName=host, restApiId=api, stage="prod")
    pem = acm.get_certificate(CertificateArn=arn)["Certificate"]
    with connected(node, ssl.create_default_context(cadata=pem), host) as connection:
        status, _ = ask(connection, request=f"GET / HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
    assert status == 200


def test_a_function_keeps_settings_that_have_no_effect(node):
    client = node.client("lambda")
    vpc = {"SubnetIds": ["subnet-1"], "SecurityGroupIds": ["sg-1"]}
    key, on = "arn:aws:kms:us-east-1:123456789012:key/a", {"ApplyOn": "PublishedVersions"}
    make(client, "private", ECHO, VpcConfig=vpc, SnapStart=on, KMSKeyArn=key)
    update = lambda **more: client.update_function_configuration(FunctionName="private", **more)
    found = update(Timeout=9)
    assert found["VpcConfig"] == vpc | {"Ipv6AllowedForDualStack": False}
    assert found["SnapStart"] == on | {"OptimizationStatus": "Off"} and found["KMSKeyArn"] == key
    assert "VpcConfig has no effect" in node.tail()
    found = update(VpcConfig={it: [] for it in vpc}, SnapStart={"ApplyOn": "None"}, KMSKeyArn="")
    assert not {"VpcConfig", "KMSKeyArn"} & set(found) and found["SnapStart"]["ApplyOn"] == "None"


@pytest.mark.parametrize(
    "name", ["AWSLambdaENIManagementAccess", "AmazonDynamoDBFullAccess", "AmazonKinesisFullAccess"]
)
def test_managed_policies_are_found_by_name_and_can_be_copied(node, name):
    iam = node.client("iam")
    pages = iam.get_paginator("list_policies").paginate(Scope="AWS")
    (found,) = pages.search(f"Policies[?PolicyName == '{name}']")
    version = iam.get_policy_version(PolicyArn=found["Arn"], VersionId=found["DefaultVersionId"])
    iam.create_policy(
        PolicyName=name, PolicyDocument=json.dumps(version["PolicyVersion"]["Document"])
    )


def test_a_load_balancer_accepts_the_default_of_the_terraform_module(node):
    client = node.client("elbv2")
    (made,) = client.create_load_balancer(Name="module")["LoadBalancers"]
    attribute = {"Key": "routing.http.drop_invalid_header_fields.enabled", "Value": "true"}
    named = {"LoadBalancerArn": made["LoadBalancerArn"]}
    client.modify_load_balancer_attributes(**named, Attributes=[attribute])
    assert attribute in client.describe_load_balancer_attributes(**named)["Attributes"]
