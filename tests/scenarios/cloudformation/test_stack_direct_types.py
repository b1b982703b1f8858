"""Types that stacks create through their services' own operations, and references to secrets.

`test_stack_services.py` runs the life cycle of `direct.yaml` against plain moto.
"""

import functools
import json
import pathlib
import string
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import boto3
import jmespath
import pytest
import yaml
from botocore.exceptions import ClientError

from cloud_control import CloudControl
from conftest import Node, nodes
from stacks import Stack, client_of, failing, ref, resource, stored, upload
from strict_aws import StrictAws

CASES = pathlib.Path(__file__).parents[2] / "stacks" / "services" / "direct.yaml"
KEYS = {"AWS_ACCESS_KEY_ID": "A", "AWS_SECRET_ACCESS_KEY": "S"}
ROLE = "arn:aws:iam::000000000000:role/any"
MACHINE = {"RoleArn": ROLE, "Definition": {"StartAt": "A", "States": {"A": {"Type": "Succeed"}}}}

Outside = Callable[[str], Any]


def started(factory: pytest.TempPathFactory, **settings: str) -> Iterator[Node]:
    with nodes(factory.mktemp("direct"), 1, lambda _: {"environment": KEYS | settings}) as all_:
        yield all_[0]


@pytest.fixture(scope="module")
def node(moto: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    yield from started(tmp_path_factory, AWS_ENDPOINT_URL=moto)


@pytest.fixture(scope="module")
def strict(moto: str) -> Iterator[StrictAws]:
    server = StrictAws(moto)
    yield server
    server.shutdown()
    assert server.faults == []


@pytest.fixture(scope="module")
def strict_node(strict: StrictAws, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    yield from started(tmp_path_factory, AWS_ENDPOINT_URL=strict.url)


@pytest.fixture(scope="module")
def outside(moto: str) -> Outside:
    keys = {name.lower(): value for name, value in KEYS.items()}
    return functools.cache(lambda name: boto3.client(name, "us-east-1", endpoint_url=moto, **keys))


def template(**resources: dict) -> dict:
    return {"Resources": resources}


def secret(**properties: Any) -> dict:
    return resource("SecretsManager::Secret", **properties)


def value_of(node: Node, stack: Stack, name: str) -> str:
    return client_of(node, "ssm").get_parameter(Name=stack.ids()[name])["Parameter"]["Value"]


def user(node: Node, *statements: tuple[str, str, str]) -> Any:
    """A client for a user who may use stacks and parameters, and has these further statements."""
    rows = [("Allow", "cloudformation:*", "*"), ("Allow", "ssm:*", "*"), *statements]
    listed = [dict(zip(("Effect", "Action", "Resource"), row, strict=True)) for row in rows]
    policy = {"PolicyName": "a", "PolicyDocument": {"Version": "2012-10-17", "Statement": listed}}
    body = template(
        User=resource("IAM::User", Policies=[policy]),
        Key=resource("IAM::AccessKey", UserName=ref("User")),
    )
    outputs = {"key": {"Value": ref("Key")}, "secret": {"Value": ref("Key.SecretAccessKey")}}
    return node.client(
        "cloudformation", **Stack(node).create(body | {"Outputs": outputs}).outputs()
    )


def test_requests_fit_the_models_and_survive_lost_responses(
    strict_node: Node, strict: StrictAws, outside: Outside
) -> None:
    case = yaml.safe_load(CASES.read_text().replace("direct", "strict"))
    rows = [row for it in case.values() for row in it.get("shows", [])]

    def version(which: str) -> dict:
        properties = lambda it: it.get("always", {}) | it.get(which, {})
        return template(
            **{name: resource(it["type"], **properties(it)) for name, it in case.items()}
        )

    def observe(call: str, members: dict, query: str, _: Any) -> Any:
        _, service, operation = call.split()
        members = json.loads(string.Template(json.dumps(members)).substitute(ids))
        try:
            return jmespath.search(query, getattr(outside(service), operation)(**members))
        except ClientError:
            return None

    count_keys = lambda: len(outside("kms").list_keys()["Keys"])
    keys = count_keys()
    stack = Stack(strict_node).create(version("first")).update(version("second"))
    ids = stack.ids()
    assert [observe(*row) for row in rows] == [row[3] for row in rows]
    assert count_keys() == keys + 1 and stack.failures() == {}
    stack.delete()
    assert [row for row in rows if observe(*row)] == []
    assert strict.faults == [] and len(strict.lost) > len(case)


def test_requests_that_moto_lacks_fit_the_models(
    strict_node: Node, strict: StrictAws, outside: Outside
) -> None:
    machine = outside("stepfunctions").create_state_machine(
        name="published", definition="{}", roleArn=ROLE, publish=True
    )["stateMachineArn"]
    strict.canned = {
        "UpdateEventBus": {},
        "UpdateResourceServer": {},
        "DeleteResourceServer": {},
        "PublishStateMachineVersion": {"stateMachineVersionArn": f"{machine}:1"},
        "DeleteStateMachineVersion": {},
    }

    def version(word: str) -> dict:
        scopes = [{"ScopeName": word, "ScopeDescription": word}]
        server = {"UserPoolId": ref("Pool"), "Identifier": "api", "Name": "api", "Scopes": scopes}
        return template(
            Bus=resource("Events::EventBus", Name="canned", Description=word),
            Pool=resource("Cognito::UserPool"),
            Server=resource("Cognito::UserPoolResourceServer", **server),
            Machine=resource("StepFunctions::StateMachine", **MACHINE),
            Version=resource(
                "StepFunctions::StateMachineVersion",
                StateMachineArn=ref("Machine"),
                StateMachineRevisionId=ref("Machine.StateMachineRevisionId"),
            ),
            Alias=resource(
                "StepFunctions::StateMachineAlias",
                Name="live",
                Description=word,
                DeploymentPreference={
                    "Type": "ALL_AT_ONCE",
                    "StateMachineVersionArn": ref("Version"),
                },
            ),
        )

    stack = Stack(strict_node).create(version("one")).update(version("two"))
    assert stack.ids()["Alias"] == f"{machine}:live" and stack.ids()["Server"] == "api"
    stack.delete()
    assert strict.faults == []


def test_a_version_that_is_published_again_is_kept(strict_node: Node, strict: StrictAws) -> None:
    machine = "arn:aws:states:us-east-1:123456789012:stateMachine:kept"
    strict.canned = {
        "PublishStateMachineVersion": {"stateMachineVersionArn": f"{machine}:1"},
        "DeleteStateMachineVersion": {},
    }
    strict.actions.clear()
    version = lambda word: resource(
        "StepFunctions::StateMachineVersion", StateMachineArn=machine, Description=word
    )
    stack = Stack(strict_node).create(template(It=version("one")))
    stack.update(template(It=version("two")))
    assert "keeps its description" in str(stack.events())
    stack.update(template(It=version("three"), Bad=failing("It")), "UPDATE_ROLLBACK_COMPLETE")
    stack.update(template(Renamed=version("two")))
    assert "DeleteStateMachineVersion" not in strict.actions
    stack.delete()
    assert strict.actions.count("DeleteStateMachineVersion") == 1


def test_a_table_moves_between_kinesis_streams(strict_node: Node, strict: StrictAws) -> None:
    """moto lacks these operations, so the relay reports the state that each change leads to."""
    a, b = ({"StreamArn": f"arn:aws:kinesis:us-east-1:123456789012:stream/{it}"} for it in "ab")
    precise = a | {"ApproximateCreationDateTimePrecision": "MICROSECOND"}
    on, off = {"DestinationStatus": "ACTIVE"}, {"DestinationStatus": "DISABLED"}
    states = [[], [a | on], [precise | on], [a | off], [a | off, b | on], [a | off, b | off]]
    suffix = "KinesisStreamingDestination"

    def changes() -> list[str]:
        verbs = [it.removesuffix(suffix) for it in strict.actions if it.endswith(suffix)]
        return [verb for verb in verbs if verb != "Describe"]

    class Responses(dict):
        def __getitem__(self, _: str) -> dict:
            return {"KinesisDataStreamDestinations": states[len(changes())]}

    def version(stream: dict | None) -> dict:
        table = resource(
            "DynamoDB::Table",
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
            BillingMode="PAY_PER_REQUEST",
            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            KinesisStreamSpecification=stream or ref("AWS::NoValue"),
        )
        return template(It=table)

    verbs = ("Describe", "Enable", "Update", "Disable")
    strict.canned = Responses.fromkeys(verb + suffix for verb in verbs)
    stack = Stack(strict_node).create(version(a))
    for stream in (precise, b, None):
        assert stack.update(version(stream)).warnings() == {}
    assert changes() == ["Enable", "Update", "Disable", "Enable", "Disable"]


def test_another_logical_id_keeps_a_membership_and_a_subscription(
    node: Node, outside: Outside
) -> None:
    part = {"UserPoolId": ref("Pool")}
    member = part | {"GroupName": ref("Group"), "Username": ref("User")}
    target = {"Protocol": "sqs", "Endpoint": "arn:aws:sqs:us-east-1:123456789012:q"}
    base = {
        "Pool": resource("Cognito::UserPool"),
        "Group": resource("Cognito::UserPoolGroup", **part),
        "User": resource("Cognito::UserPoolUser", **part),
        "Topic": resource("SNS::Topic"),
    }

    def version(word: str, **more: dict) -> dict:
        more[f"Member{word}"] = resource("Cognito::UserPoolUserToGroupAttachment", **member)
        more[f"Target{word}"] = resource("SNS::Subscription", TopicArn=ref("Topic"), **target)
        return template(**base, **more)

    def counts() -> tuple[int, int]:
        group = {"UserPoolId": ids["Pool"], "GroupName": ids["Group"]}
        users = outside("cognito-idp").list_users_in_group(**group)["Users"]
        found = outside("sns").list_subscriptions_by_topic(TopicArn=ids["Topic"])
        return len(users), len(found["Subscriptions"])

    stack = Stack(node).create(version("A"))
    ids = stack.update(version("B")).ids()
    assert counts() == (1, 1)
    stack.update(version("C", Bad=failing("MemberC", "TargetC")), "UPDATE_ROLLBACK_COMPLETE")
    assert counts() == (1, 1)
    stack.update(template(**base))
    assert counts() == (0, 0)


def test_a_rollback_clears_only_the_policies_that_it_has_set(node: Node, outside: Outside) -> None:
    sns, name = outside("sns"), uuid.uuid4().hex
    own, added, foreign = (sns.create_topic(Name=name + it)["TopicArn"] for it in "abc")
    policy = lambda word: {"Id": word, "Statement": []}
    sns.set_topic_attributes(
        TopicArn=foreign, AttributeName="Policy", AttributeValue=json.dumps(policy("foreign"))
    )
    version = lambda *topics: template(
        It=resource("SNS::TopicPolicy", Topics=topics, PolicyDocument=policy("own"))
    )
    stack = Stack(node).create(version(own))
    stack.update(version(added, own + "-missing", foreign), "UPDATE_ROLLBACK_COMPLETE")
    found = [sns.get_topic_attributes(TopicArn=it)["Attributes"] for it in (own, added, foreign)]
    ids = [json.loads(it["Policy"])["Id"] for it in found]
    assert ids == ["own", "__default_policy_ID", "foreign"]


def test_a_pool_has_the_tags_of_its_stack(node: Node, outside: Outside) -> None:
    body = template(It=resource("Cognito::UserPool", UserPoolTags={"a": "own"}))
    stack = Stack(node).create(body, Tags=[{"Key": it, "Value": "stack"} for it in "ab"])
    found = outside("cognito-idp").describe_user_pool(UserPoolId=stack.ids()["It"])["UserPool"]
    assert found["UserPoolTags"] == {"a": "own", "b": "stack"}


def test_an_operation_that_moto_lacks_is_named(node: Node) -> None:
    def version(word: str) -> dict:
        server = {"UserPoolId": ref("Pool"), "Identifier": "api", "Name": "api"}
        return template(
            Bus=resource("Events::EventBus", Name="lacking", Description=word),
            Pool=resource("Cognito::UserPool"),
            Server=resource("Cognito::UserPoolResourceServer", **server),
        )

    stack = Stack(node).create(version("one"))
    reason = stack.update(version("two"), "UPDATE_FAILED", DisableRollback=True).failures()["Bus"]
    assert "events:UpdateEventBus" in reason and "create it again" in reason
    stack.delete()


def test_records_follow_their_template(strict_node: Node, outside: Outside) -> None:
    route53 = outside("route53")
    zone = route53.create_hosted_zone(Name="dns.example", CallerReference="a")["HostedZone"]["Id"]
    plain = lambda name, *values: {"Name": name, "Type": "A", "TTL": 60, "ResourceRecords": values}
    alias = {"DNSName": "d.example", "HostedZoneId": "Z2"}

    def version(one: dict, *group: dict) -> dict:
        return template(
            One=resource("Route53::RecordSet", HostedZoneId=zone, **one),
            Group=resource(
                "Route53::RecordSetGroup", HostedZoneName="dns.example.", RecordSets=group
            ),
        )

    def records() -> dict:
        found = route53.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
        values = lambda it: [one["Value"] for one in it.get("ResourceRecords", [])]
        return {it["Name"][0]: values(it) for it in found if it["Type"] == "A"}

    a, b = plain("a.dns.example.", "192.0.2.1"), plain("b.dns.example", "192.0.2.2", "192.0.2.3")
    c = {"Name": "c.dns.example", "Type": "A", "AliasTarget": alias}
    stack = Stack(strict_node).create(version(a, b))
    before = {"a": ["192.0.2.1"], "b": ["192.0.2.2", "192.0.2.3"]}
    assert records() == before
    for declared in version(a, c, b)["Resources"].values():
        other = Stack(strict_node).create(template(It=declared), "ROLLBACK_COMPLETE")
        assert "already exists" in other.failures()["It"]
    assert records() == before
    stack.update(version(a | {"ResourceRecords": ["192.0.2.9"]}, c))
    assert records() == {"a": ["192.0.2.9"], "c": []}
    stack.delete()
    assert records() == {}


@pytest.mark.parametrize(("where", "words"), [("one", "no Route 53"), ("node", "hosted zone")])
def test_a_record_without_a_place_is_skipped(
    request: pytest.FixtureRequest, where: str, words: str
) -> None:
    record = {"Name": "a.example", "Type": "A", "TTL": 1, "ResourceRecords": ["192.0.2.1"]}
    body = template(It=resource("Route53::RecordSet", HostedZoneId="ZNONE", **record))
    stack = Stack(request.getfixturevalue(where)).create(body)
    assert words in str(stack.events()) and stack.ids() == {"It": "a.example"}
    stack.delete()


def test_a_definition_comes_from_a_bucket(node: Node, outside: Outside) -> None:
    bucket = upload(node, b"StartAt: A\nStates: {A: {Type: Task, Resource: '${f}', End: true}}")
    function = "arn:aws:lambda:us-east-1:000000000000:function:f"
    machine = resource(
        "StepFunctions::StateMachine",
        RoleArn=ROLE,
        DefinitionS3Location={"Bucket": bucket[8:].split(".")[0], "Key": "a b/template"},
        DefinitionSubstitutions={"f": function},
    )
    stack = Stack(node).create(template(It=machine))
    found = outside("stepfunctions").describe_state_machine(stateMachineArn=stack.ids()["It"])
    assert json.loads(found["definition"])["States"]["A"]["Resource"] == function
    assert "cannot invoke the cluster's functions" in str(stack.events())


def test_a_pool_gains_attributes_but_keeps_its_user_names(node: Node, outside: Outside) -> None:
    def version(*names: str, **more: Any) -> dict:
        schema = [{"Name": name, "AttributeDataType": "String"} for name in names]
        outputs = {"Outputs": {"Url": {"Value": ref("It.ProviderURL")}}}
        return template(It=resource("Cognito::UserPool", Schema=schema, **more)) | outputs

    stack = Stack(node).create(version("a")).update(version("a", "b"))
    pool = stack.ids()["It"]
    found = outside("cognito-idp").describe_user_pool(UserPoolId=pool)["UserPool"]
    assert "custom:b" in [it["Name"] for it in found["SchemaAttributes"]]
    assert stack.outputs() == {"Url": f"https://cognito-idp.us-east-1.amazonaws.com/{pool}"}
    stack.update(version("a", "b", UsernameAttributes=["email"]), "UPDATE_ROLLBACK_COMPLETE")
    assert "UsernameAttributes cannot change" in stack.failures()["It"]


NAMED = [
    resource("Events::Rule", Name="taken", ScheduleExpression="rate(1 day)"),
    resource(
        "Events::EventBusPolicy", StatementId="taken", Action="events:PutEvents", Principal="*"
    ),
    resource("StepFunctions::StateMachine", StateMachineName="taken", **MACHINE),
    secret(Name="taken"),
    resource("SES::EmailIdentity", EmailIdentity="ann@taken.example"),
]


def test_names_in_use_are_not_adopted(node: Node) -> None:
    body = template(**{f"It{at}": it for at, it in enumerate(NAMED)})
    owner = Stack(node).create(body)
    # The second round shows that the first round's rollback has deleted nothing.
    for declared in NAMED * 2:
        stack = Stack(node).create(template(It=declared), "ROLLBACK_COMPLETE")
        assert "already exists" in stack.failures()["It"]
    owner.delete()


def test_changes_need_the_permissions_of_the_caller(node: Node) -> None:
    topic = "arn:aws:sns:us-east-1:123456789012:t"
    target = {"Id": "a", "Arn": topic, "RoleArn": ROLE}
    denied = {
        "iam:PassRole": resource("Events::Rule", EventPattern={"source": ["a"]}, Targets=[target]),
        "kinesis:DescribeStreamSummary": resource("Kinesis::Stream"),
        "cognito-idp:CreateUserPool": resource("Cognito::UserPool"),
        "sqs:SetQueueAttributes": resource("SQS::QueuePolicy", Queues=["q"], PolicyDocument={}),
        "sns:Subscribe": resource("SNS::Subscription", TopicArn=topic, Protocol="sqs"),
        "kms:CreateKey": resource("KMS::Key"),
    }
    client = user(node, ("Allow", "cognito-idp:List*", "*"), ("Allow", "events:*", "*"))
    # One stack each, because a stack starts no further resources after a failure.
    for action, declared in denied.items():
        stack = Stack(node, client).create(template(It=declared), "ROLLBACK_COMPLETE")
        assert action in stack.failures()["It"]


def test_cloud_control_creates_what_has_no_endpoint(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    cloud = CloudControl()
    for node in started(tmp_path_factory, AWS_ENDPOINT_URL_CLOUDCONTROL=cloud.url):
        version = lambda word: template(It=resource("Events::EventBus", Name="b", Description=word))
        stack = Stack(node).create(version("one")).update(version("two"))
        assert cloud.resources["b"]["Description"] == "two"
        stack.delete()
        assert cloud.resources == {}
        policy = resource("SQS::QueuePolicy", Queues=["q"], PolicyDocument={})
        with pytest.raises(ClientError, match="AWS_ENDPOINT_URL_SQS"):
            Stack(node).send("create_stack", template(It=policy))
    cloud.shutdown()


def test_references_follow_a_secret_of_their_own_stack(node: Node, outside: Outside) -> None:
    name = uuid.uuid4().hex

    def version(length: int, **more: dict) -> dict:
        rules = {"SecretStringTemplate": '{"user": "ann"}', "GenerateStringKey": "password"}
        rules |= {"PasswordLength": length, "ExcludePunctuation": True}
        return template(
            Secret=secret(Name=name, GenerateSecretString=rules),
            ByArn=stored({"Fn::Sub": "{{resolve:secretsmanager:${Secret}:SecretString:password}}"}),
            ByName=stored(f"{{{{resolve:secretsmanager:{name}::password::}}}}")
            | {"DependsOn": "Secret"},
            **more,
        )

    def password() -> str:
        found = outside("secretsmanager").get_secret_value(SecretId=name)["SecretString"]
        value = json.loads(found)["password"]
        assert json.loads(found)["user"] == "ann"
        assert [value_of(node, stack, it) for it in ("ByArn", "ByName")] == [value] * 2
        return value

    stack = Stack(node).create(version(20))
    first = password()
    with pytest.raises(ClientError, match="No updates"):
        stack.send("update_stack", version(20))
    stack.update(version(30, Bad=failing("ByArn", "ByName")), "UPDATE_ROLLBACK_COMPLETE")
    assert password() == first and len(first) == 20
    stack.update(version(30))
    second = password()
    client_of(node, "ssm").put_parameter(Name=stack.ids()["ByArn"], Value="b", Overwrite=True)
    assert len(second) == 30 and stack.drifts() == {"ByArn": ["/Value"]}
    calls = ("describe_stack_events", "describe_stack_resource_drifts", "get_template")
    shown = str([stack.call(it) for it in calls])
    assert first not in shown and second not in shown


def test_references_select_a_version_and_need_permission(node: Node, outside: Outside) -> None:
    name, manager = uuid.uuid4().hex, outside("secretsmanager")
    first = manager.create_secret(Name=name, SecretString='{"n": 1}')
    manager.put_secret_value(SecretId=name, SecretString='{"n": 2}')
    using = lambda reference: stored(f"{{{{resolve:secretsmanager:{reference}}}}}")
    expected = {
        name: '{"n": 2}',
        f"{first['ARN']}:SecretString:n": "2",
        f"{name}:SecretString:n:AWSPREVIOUS": "1",
        f"{name}::::{first['VersionId']}": '{"n": 1}',
    }
    read = "secretsmanager:GetSecretValue"
    allowed = ("Allow", read, f"arn:aws:secretsmanager:us-east-1:000000000000:secret:{name}-??????")
    body = template(**{f"It{at}": using(it) for at, it in enumerate(expected)})
    stack = Stack(node, user(node, allowed)).create(body)
    assert [value_of(node, stack, it) for it in body["Resources"]] == list(expected.values())

    exact = ("Deny", read, first["ARN"].replace("123456789012", "*"))
    for client, reference, words in [
        (stack.client, "other", read),
        (user(node, allowed, exact), name, read),
        (None, f"{name}:SecretString:none", "not a JSON object with this key"),
        (None, f"{name}:SecretBinary", "expected secret-id"),
    ]:
        with pytest.raises(ClientError, match=words):
            Stack(node, client).send("create_stack", template(It=using(reference)))
    missing = Stack(node).create(template(It=using("missing")), "ROLLBACK_COMPLETE")
    assert "secretsmanager:missing}} cannot be resolved" in missing.failures()["It"]


def test_a_rule_that_fails_on_another_bus_is_not_left_there(node: Node, outside: Outside) -> None:
    name = uuid.uuid4().hex

    def version(**more: Any) -> dict:
        rule = resource("Events::Rule", Name=name, EventPattern={"source": ["a"]}, **more)
        return template(Bus=resource("Events::EventBus", Name=name), It=rule)

    def buses() -> list[str]:
        rules = lambda bus: outside("events").list_rules(EventBusName=bus, NamePrefix=name)["Rules"]
        return [bus for bus in ("default", name) if rules(bus)]

    stack = Stack(node).create(version())
    broken = version(EventBusName=ref("Bus"), Targets=[{"Id": "a", "Arn": "invalid"}])
    stack.update(broken, "UPDATE_ROLLBACK_COMPLETE")
    assert buses() == ["default"]
    stack.update(version(EventBusName=ref("Bus")))
    assert buses() == [name]
    stack.delete()


def test_a_statement_keeps_the_other_statements_of_its_bus(node: Node, outside: Outside) -> None:
    name = uuid.uuid4().hex
    statement = {"Effect": "Allow", "Principal": "*", "Action": "events:PutEvents", "Resource": "*"}
    shared = {"EventBusName": ref("Bus"), "Statement": statement}
    policies = {it: resource("Events::EventBusPolicy", StatementId=it, **shared) for it in "ABC"}
    stack = Stack(node).create(template(Bus=resource("Events::EventBus", Name=name), **policies))
    found = json.loads(outside("events").describe_event_bus(Name=name)["Policy"])
    assert sorted(it["Sid"] for it in found["Statement"]) == ["A", "B", "C"]
    stack.delete()


def test_a_global_table_with_one_replica_is_a_table(node: Node, outside: Outside) -> None:
    keys = [{"AttributeName": "id", "KeyType": "HASH"}]
    index = {"IndexName": "all", "KeySchema": keys, "Projection": {"ProjectionType": "ALL"}}

    def version(word: str, *regions: str) -> dict:
        own = {"GlobalSecondaryIndexes": [{"IndexName": "all"}]}
        own |= {"Tags": [{"Key": "word", "Value": word}]}
        table = resource(
            "DynamoDB::GlobalTable",
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
            BillingMode="PAY_PER_REQUEST",
            GlobalSecondaryIndexes=[index],
            KeySchema=keys,
            Replicas=[own | {"Region": it} for it in (ref("AWS::Region"), *regions)],
        )
        return template(It=table) | {"Outputs": {"Arn": {"Value": ref("It.Arn")}}}

    stack, tables = Stack(node).create(version("one")).update(version("two")), outside("dynamodb")
    stack.update(version("three", "eu-west-1"), "UPDATE_ROLLBACK_COMPLETE")
    assert "it has 2 replicas" in stack.failures()["It"] and stack.drifts() == {}
    name = stack.ids()["It"]
    found = tables.describe_table(TableName=name)["Table"]
    assert [it["IndexName"] for it in found["GlobalSecondaryIndexes"]] == ["all"]
    tags = tables.list_tags_of_resource(ResourceArn=stack.outputs()["Arn"])["Tags"]
    assert {"Key": "word", "Value": "two"} in tags
    stack.delete()
    assert name not in tables.list_tables()["TableNames"]
