"""Event source mappings for queues and streams at moto."""

import base64
import hashlib
import json
import os
import subprocess
import threading
import time

import pytest

from conftest import KEY, SECRET, eventually, nodes, plain, refused
from event_sources import RELAY, Sources, consumer, environment, failed, filters
from functions import make
from identities import role, statement, trust, user
from manual import block
from stacks import Stack, ref, resource
from telemetry import messages
from terraform import configurations

PARTIAL = {"FunctionResponseTypes": ["ReportBatchItemFailures"]}
OLDEST = {"StartingPosition": "TRIM_HORIZON"}
INVALID = "InvalidParameterValueException"


@pytest.fixture(scope="module")
def node(tmp_path_factory, moto):
    place = lambda _: {"environment": environment(moto)}
    with nodes(tmp_path_factory.mktemp("sources"), 1, place) as (started,):
        yield started


@pytest.fixture(scope="module")
def received(node):
    with consumer(node) as made:
        yield made


@pytest.fixture(scope="module")
def sources(moto):
    return Sources(moto)


@pytest.fixture(scope="module")
def client(node):
    return node.client("lambda")


@pytest.fixture
def connect(client, received):
    """Creates mappings for the function `relay`. All mappings are deleted after the scenario."""

    def create(source, **more):
        more = {"FunctionName": "relay"} | more
        return client.create_event_source_mapping(EventSourceArn=source, **more)["UUID"]

    yield create
    for mapping in client.list_event_source_mappings()["EventSourceMappings"]:
        client.delete_event_source_mapping(UUID=mapping["UUID"])


def reaches(client, uuid, member, start):
    # `LastProcessingResult` is absent until the first batch has finished.
    get = lambda: client.get_event_source_mapping(UUID=uuid).get(member, "")
    eventually(lambda: get().startswith(start), what=f"{member} {start}", pause=0.1)


def bodies(records):
    return [record["body"] for record in records]


def data(records):
    return "".join(base64.b64decode(record["kinesis"]["data"]).decode() for record in records)


def test_a_message_arrives_in_the_documented_shape_and_is_deleted(
    node, client, connect, received, sources
):
    queue = sources.queue()
    attributes = {
        "color": {"DataType": "String", "StringValue": "red"},
        "raw": {"DataType": "Binary", "BinaryValue": b"\xff"},
    }
    sources.send(queue, "grüß", MessageAttributes=attributes)
    uuid = connect(queue)
    (record,) = received.records(queue, 1)
    assert all(record.pop(it) for it in ("messageId", "receiptHandle", "md5OfMessageAttributes"))
    assert record.pop("attributes")["ApproximateReceiveCount"] == "1"
    lists = {"stringListValues": [], "binaryListValues": []}
    assert record == {
        "body": "grüß",
        "messageAttributes": {
            "color": {"stringValue": "red", **lists, "dataType": "String"},
            "raw": {"binaryValue": "/w==", **lists, "dataType": "Binary"},
        },
        "md5OfBody": hashlib.md5("grüß".encode()).hexdigest(),
        "eventSource": "aws:sqs",
        "eventSourceARN": queue,
        "awsRegion": "us-east-1",
    }
    reaches(client, uuid, "LastProcessingResult", "OK")
    series = f'_records_total{{mapping="{uuid}",function="relay",step="deleted"}}'
    eventually(lambda: node.figures().get("turnpike_event_source" + series) == "1")
    assert sources.depth(queue) == 0


def test_only_failed_messages_stay_in_the_queue(connect, received, sources):
    queue = sources.queue("good", "bad", "good", VisibilityTimeout="300")
    of_bad = lambda batch: failed(*(it["messageId"] for it in batch if it["body"] == "bad"))
    received.behavior[queue] = of_bad
    connect(queue, **PARTIAL)
    eventually(lambda: sources.depth(queue) == 1, within=60, pause=0.2)


def test_an_error_and_a_malformed_response_fail_the_batch(connect, received, sources):
    queue, results = sources.queue("a", VisibilityTimeout="1"), iter(["raise", failed("unknown")])
    received.behavior[queue] = lambda _: next(results, None)
    connect(queue, **PARTIAL)
    # The queue can look empty at the moment when its message becomes visible again.
    eventually(lambda: len(received.records(queue)) >= 3, within=60, pause=0.2)
    eventually(lambda: sources.depth(queue) == 0, within=60, pause=0.2)


def test_filtered_messages_are_deleted_and_a_window_fills_the_batch(connect, received, sources):
    wanted = [json.dumps({"total": total}) for total in range(100, 111)] + ["urgent: text"]
    queue = sources.queue('{"total": 99}', "other text", *wanted)
    criteria = filters(
        {"body": {"total": [{"numeric": [">=", 100]}]}}, {"body": [{"prefix": "urgent"}]}
    )
    connect(queue, FilterCriteria=criteria, BatchSize=12, MaximumBatchingWindowInSeconds=300)
    eventually(lambda: sources.depth(queue) == 0, pause=0.2)
    assert list(map(bodies, received.batches[queue])) == [wanted]


def test_a_fifo_queue_keeps_its_order_through_a_failure(connect, received, sources):
    settings = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "1"}
    queue = sources.queue(suffix=".fifo", **settings)
    sources.send(queue, *"abc", MessageGroupId="group")
    results = iter(["raise"])
    received.behavior[queue] = lambda _: next(results, None)
    # moto reorders the messages of a larger batch when they return.
    connect(queue, BatchSize=1)
    eventually(lambda: sources.depth(queue) == 0, within=60, pause=0.2)
    records = received.records(queue)
    assert bodies(records)[:2] == ["a", "a"] and records[0]["attributes"]["MessageGroupId"]
    assert list(dict.fromkeys(bodies(records))) == list("abc")


def test_concurrency_is_limited_and_a_disabled_mapping_leaves_messages(
    client, connect, received, sources
):
    queue, gate = sources.queue(*"abcd"), threading.Event()
    received.behavior[queue] = lambda _: gate.wait(25)
    uuid = connect(queue, BatchSize=1, ScalingConfig={"MaximumConcurrency": 2})
    received.records(queue, 2)
    assert client.update_event_source_mapping(UUID=uuid, Enabled=False)["State"] == "Disabling"
    assert client.get_event_source_mapping(UUID=uuid)["State"] == "Disabling"
    gate.set()
    reaches(client, uuid, "State", "Disabled")
    assert len(received.records(queue)) == 2 and sources.depth(queue) == 2
    client.update_event_source_mapping(UUID=uuid, Enabled=True)
    assert sorted(bodies(received.records(queue, 4))) == list("abcd")


def test_kinesis_records_arrive_in_the_documented_shape_from_each_position(
    connect, received, sources
):
    streams = {name: sources.stream("a") for name in ("TRIM_HORIZON", "LATEST", "AT_TIMESTAMP")}
    connect(streams["TRIM_HORIZON"], **OLDEST)
    connect(streams["LATEST"], StartingPosition="LATEST")
    connect(streams["AT_TIMESTAMP"], StartingPosition="AT_TIMESTAMP", StartingPositionTimestamp=1)
    for stream in streams.values():
        sources.put(stream, "b")
    for position, expected in [("TRIM_HORIZON", "ab"), ("AT_TIMESTAMP", "ab"), ("LATEST", "b")]:
        records = received.records(streams[position], len(expected))
        assert data(records) == expected
    assert records[0]["kinesis"].pop("approximateArrivalTimestamp") <= time.time()
    assert records[0] == {
        "kinesis": {
            "kinesisSchemaVersion": "1.0",
            "partitionKey": "key",
            "sequenceNumber": "2",
            "data": "Yg==",
        },
        "eventSource": "aws:kinesis",
        "eventVersion": "1.0",
        "eventID": "shardId-000000000000:2",
        "eventName": "aws:kinesis:record",
        "invokeIdentityArn": "arn:aws:iam::000000000000:role/service-role/lambda",
        "awsRegion": "us-east-1",
        "eventSourceARN": streams["LATEST"],
    }


@pytest.mark.parametrize(
    ("settings", "batches", "discarded"),
    [
        ({"MaximumRetryAttempts": 1}, "abXd abXd e", ("1", "4")),
        ({"MaximumRetryAttempts": 1, **PARTIAL}, "abXd Xd e", ("3", "4")),
        (
            {"MaximumRetryAttempts": 1, "BisectBatchOnFunctionError": True},
            "abXd ab Xd X X d e",
            ("3", "3"),
        ),
    ],
)
def test_a_failing_batch_is_retried_split_and_reported(
    connect, received, sources, settings, batches, discarded
):
    stream, failures = sources.stream(*"abXde"), sources.queue()

    def behave(batch):
        bad = [it["kinesis"]["sequenceNumber"] for it in batch if data([it]) == "X"]
        return "raise" if bad and "FunctionResponseTypes" not in settings else failed(*bad)

    received.behavior[stream] = behave
    destination = {"OnFailure": {"Destination": failures}}
    connect(stream, BatchSize=4, DestinationConfig=destination, **OLDEST, **settings)
    received.records(stream, len(batches.replace(" ", "")))
    assert " ".join(map(data, received.batches[stream])) == batches
    report = sources.take(failures)
    assert report["requestContext"]["condition"] == "RetryAttemptsExhausted"
    info = report["KinesisBatchInfo"]
    assert (info["startSequenceNumber"], info["endSequenceNumber"]) == discarded


def test_an_update_resumes_at_the_checkpoint_and_keys_keep_their_order(
    client, connect, received, sources
):
    stream = sources.stream(shards=2)
    items = [json.dumps({"n": n, "keep": n % 5 > 0}) for n in range(60)]
    key = lambda item: str(json.loads(item)["n"] % 7)
    sources.put(stream, "not JSON")
    sources.put(stream, *items[:30], key=key)
    criteria = filters({"data": {"keep": [True]}})
    uuid = connect(stream, FilterCriteria=criteria, ParallelizationFactor=2, BatchSize=4, **OLDEST)
    received.records(stream, 24)
    client.update_event_source_mapping(UUID=uuid, BatchSize=50)
    sources.put(stream, *items[30:], key=key)
    seen = [data([record]) for record in received.records(stream, 48)]
    assert sorted(seen, key=key) == sorted((it for it in items if "true" in it), key=key)


@pytest.mark.parametrize("is_paused", [True, False])
def test_a_stream_that_is_created_again_is_read_from_its_start(
    client, connect, received, sources, is_paused
):
    stream, kinesis = sources.stream(*"ab"), sources.client("kinesis")
    name = {"StreamName": stream.split("/")[1]}
    describe = lambda: kinesis.describe_stream_summary(**name)["StreamDescriptionSummary"]
    first, uuid = describe()["StreamCreationTimestamp"], connect(stream, **OLDEST)
    received.records(stream, 2)
    if is_paused:
        client.update_event_source_mapping(UUID=uuid, Enabled=False)
        reaches(client, uuid, "State", "Disabled")

    def create_again():
        kinesis.delete_stream(**name)
        kinesis.create_stream(**name, ShardCount=1)
        return describe()["StreamCreationTimestamp"] != first

    eventually(create_again, pause=0.2)
    sources.put(stream, *"cd")
    if is_paused:
        client.update_event_source_mapping(UUID=uuid, Enabled=True)
    assert data(received.records(stream, 4)) == "abcd"


def test_a_table_stream_starts_at_the_latest_change_and_is_filtered(connect, received, sources):
    stream = sources.table()
    sources.write(stream, "before", state="paid")
    criteria = filters({"dynamodb": {"NewImage": {"state": {"S": ["paid"]}}}})
    connect(stream, StartingPosition="LATEST", FilterCriteria=criteria)
    sources.write(stream, "order", state="open")
    sources.write(stream, "order", state="paid")
    (record,) = received.records(stream, 1)
    assert (record["eventName"], record["eventSource"]) == ("MODIFY", "aws:dynamodb")
    assert record["dynamodb"]["Keys"] == {"id": {"S": "order"}}
    assert record["dynamodb"]["OldImage"]["state"] == {"S": "open"}
    assert record["dynamodb"]["ApproximateCreationDateTime"] <= time.time()


def test_mappings_are_listed_updated_tagged_and_deleted(client, connect, sources):
    queue = sources.queue()
    uuid = connect(queue, Enabled=False, Tags={"a": "1"}, FilterCriteria=filters({"body": ["x"]}))
    other = connect(sources.stream(), Enabled=False, **OLDEST)
    refused(lambda: connect(queue), "ResourceConflictException", 409)
    found = plain(client.get_event_source_mapping(UUID=uuid))
    assert (found["State"], found["BatchSize"]) == ("Disabled", 10)
    listed = lambda **by: client.list_event_source_mappings(**by)["EventSourceMappings"]
    assert listed(EventSourceArn=queue) == [found] and listed(FunctionName="other") == []
    pages = client.get_paginator("list_event_source_mappings")
    pages = pages.paginate(FunctionName="relay", PaginationConfig={"PageSize": 1})
    assert list(pages.search("EventSourceMappings[].UUID")) == sorted([uuid, other])
    updated = client.update_event_source_mapping(UUID=uuid, FilterCriteria={}, **PARTIAL)
    assert "FilterCriteria" not in updated and updated["FunctionResponseTypes"]
    arn = found["EventSourceMappingArn"]
    client.tag_resource(Resource=arn, Tags={"b": "2"})
    client.untag_resource(Resource=arn, TagKeys=["a"])
    assert client.list_tags(Resource=arn)["Tags"] == {"b": "2"}
    elsewhere = arn.replace("us-east-1", "eu-west-3")
    refused(lambda: client.list_tags(Resource=elsewhere), "ResourceNotFoundException", 404)
    assert client.delete_event_source_mapping(UUID=uuid)["State"] == "Deleting"
    refused(lambda: client.get_event_source_mapping(UUID=uuid), "ResourceNotFoundException", 404)


def test_invalid_and_unsupported_members_are_rejected_by_name(client, connect, sources):
    queue, stream, table = sources.queue(), sources.stream(), sources.table()
    timed = {"StartingPosition": "AT_TIMESTAMP", "StartingPositionTimestamp": 1}
    to_bucket = {"OnFailure": {"Destination": "arn:aws:s3:::bucket"}}
    for source, members, expected in [
        (queue, {"FunctionName": "absent"}, "Function does not exist"),
        (queue + "x", {}, "Cannot access the event source"),
        ("arn:aws:kafka:us-east-1:000000000000:cluster/a/b", {}, "Unrecognized event source"),
        (queue, {"BatchSize": 11}, "batch window"),
        (queue, {"BatchSize": 10_001}, "batchSize"),
        (queue + ".fifo", {"MaximumBatchingWindowInSeconds": 1}, "FIFO"),
        (queue, OLDEST, "StartingPosition"),
        (queue, {"MaximumRetryAttempts": 2}, "MaximumRetryAttempts"),
        (queue, {"ProvisionedPollerConfig": {"MinimumPollers": 2}}, "ProvisionedPollerConfig"),
        (queue, {"KMSKeyArn": "arn:aws:kms:us-east-1:000000000000:key/a"}, "KMSKeyArn"),
        (queue, {"FilterCriteria": filters({"body": "x"})}, "Invalid filter pattern"),
        (stream, {}, "startingPosition"),
        (stream, {**OLDEST, "ScalingConfig": {"MaximumConcurrency": 2}}, "ScalingConfig"),
        (stream, {**OLDEST, "TumblingWindowInSeconds": 5}, "TumblingWindowInSeconds"),
        (stream, {**OLDEST, "MaximumRecordAgeInSeconds": 59}, "MaximumRecordAgeInSeconds"),
        (stream, {**OLDEST, "DestinationConfig": to_bucket}, "S3"),
        (table, timed, "Unsupported starting position"),
    ]:
        with pytest.raises(client.exceptions.ClientError, match=expected) as caught:
            connect(source, **members)
        assert caught.value.response["Error"]["Code"] in (INVALID, "ValidationException")
    assert client.list_event_source_mappings()["EventSourceMappings"] == []


def test_a_limited_user_reads_only_what_the_role_or_the_user_may(
    node, client, connect, received, sources
):
    iam, queue, secret = node.client("iam"), sources.queue("a"), sources.queue("secret")
    reading = statement(["sqs:ReceiveMessage", "sqs:DeleteMessage"], queue)
    lambda_ = trust({"Service": "lambda.amazonaws.com"})
    make(client, "reader", {"app.py": RELAY}, **received.function)
    with (
        role(iam, "reader", lambda_, reading) as arn,
        user(iam, "developer", statement("lambda:*")) as keys,
        user(iam, "owner", statement("lambda:*EventSourceMapping"), reading) as own,
    ):
        client.update_function_configuration(FunctionName="reader", Role=arn)
        limited = node.client("lambda", **keys)
        create = limited.create_event_source_mapping
        uuid = create(EventSourceArn=queue, FunctionName="reader")["UUID"]
        stream = connect(sources.stream(), Enabled=False, **OLDEST)
        for call in [
            lambda: create(EventSourceArn=secret, FunctionName="reader"),
            lambda: create(EventSourceArn=secret, FunctionName="relay"),
            lambda: limited.update_event_source_mapping(UUID=uuid, FunctionName="relay"),
            lambda: limited.update_event_source_mapping(
                UUID=stream, DestinationConfig={"OnFailure": {"Destination": secret}}
            ),
            # This user may read the queue, but not invoke the function.
            lambda: node.client("lambda", **own).create_event_source_mapping(
                EventSourceArn=queue, FunctionName="relay"
            ),
        ]:
            refused(call, "AccessDeniedException", 403)
        assert bodies(received.records(queue, 1)) == ["a"]
    reaches(client, uuid, "LastProcessingResult", "PROBLEM: Polling is paused")
    assert sources.depth(secret) == 1


WORKER = """
Transform: AWS::Serverless-2016-10-31
Resources:
  Jobs: {Type: AWS::SQS::Queue}
  Runner:
    Type: AWS::Serverless::Function
    Properties:
      Runtime: python3.12
      Handler: index.handler
      InlineCode: "handler = lambda event, _: print(event['Records'][0]['body'])"
      Events: {Job: {Type: SQS, Properties: {Queue: !GetAtt Jobs.Arn}}}
Outputs:
  Queue: {Value: !GetAtt Jobs.Arn}
"""


def test_a_sam_worker_logs_the_messages_of_its_queue(node, client, sources):
    stack = Stack(node).create(WORKER)
    sources.send(stack.outputs()["Queue"], "job 17")
    logs, group = node.client("logs"), f"/aws/lambda/{stack.ids()['Runner']}"
    eventually(lambda: "job 17" in "".join(messages(logs, group)), within=60, pause=0.2)
    stack.delete()
    assert client.list_event_source_mappings()["EventSourceMappings"] == []


def test_a_stack_updates_a_mapping_and_detects_its_drift(node, client, connect, sources):
    stream = sources.stream()

    def template(**more):
        own = {"EventSourceArn": stream, "FunctionName": "relay", **OLDEST, **more}
        return {
            "Resources": {"Mapping": resource("Lambda::EventSourceMapping", **own)},
            "Outputs": {"Arn": {"Value": ref("Mapping.EventSourceMappingArn")}},
        }

    first = template(BatchSize=5, FilterCriteria=filters({"data": {"a": [1]}}), Enabled=False)
    stack = Stack(node).create(first)
    uuid = stack.ids()["Mapping"]
    assert stack.drifts() == {}
    stack.update(template(MaximumRetryAttempts=3, Tags=[{"Key": "a", "Value": "1"}]))
    found = client.get_event_source_mapping(UUID=uuid)
    assert (found["BatchSize"], found["State"]) == (100, "Enabled")
    assert "FilterCriteria" not in found
    assert client.list_tags(Resource=stack.outputs()["Arn"])["Tags"]["a"] == "1"
    client.update_event_source_mapping(UUID=uuid, MaximumRetryAttempts=4)
    assert stack.drifts() == {"Mapping": ["/MaximumRetryAttempts"]}
    stack.delete()


def test_the_example_of_the_manual(node, connect, received, sources):
    queue = sources.queue("hello")
    keys = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
    own = {"AWS_ENDPOINT_URL": node.admin, "AWS_DEFAULT_REGION": "us-east-1", "QUEUE_ARN": queue}
    script = block("event_source").replace("worker", "relay")
    subprocess.run(["bash", "-euc", script], env=os.environ | keys | own, check=True, timeout=120)
    assert bodies(received.records(queue, 1)) == ["hello"]


def test_terraform_plans_nothing_after_each_apply(tmp_path, node, connect, sources):
    mappings = configurations(tmp_path, node, "unused")("event_sources.tf")
    arns = {"queue": sources.queue(), "stream": sources.stream(), "table": sources.table()}
    variables = [f"-var={name}={arn}" for name, arn in arns.items()]
    for more in ([], ["-var=tuned=false"]):
        assert "must be replaced" not in mappings.apply(*variables, *more)
        mappings.plans_nothing(*variables, *more)
    mappings.destroy(*variables)


def test_a_stream_continues_after_a_canceled_transaction(connect, received, sources):
    stream = sources.table()
    connect(stream, **OLDEST)
    sources.write(stream, "a")
    received.records(stream, 1)
    put = {"TableName": stream.split("/")[1], "Item": {"id": {"S": "a"}}}
    put["ConditionExpression"] = "attribute_not_exists(id)"
    transact = sources.client("dynamodb").transact_write_items
    refused(lambda: transact(TransactItems=[{"Put": put}]), "TransactionCanceledException", 400)
    sources.write(stream, "b")
    assert [it["dynamodb"]["Keys"]["id"]["S"] for it in received.records(stream, 2)] == ["a", "b"]
