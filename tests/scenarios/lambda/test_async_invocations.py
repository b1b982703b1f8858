"""Asynchronous invocations: their settings and destinations, the queue's limits, and failures."""

import json
import uuid

import pytest

from conftest import Node, eventually, nodes, plain, refused
from functions import ECHO, make
from identities import statement, user
from recorders import Inbox, Recorder, emulated, settings
from releases import PREVIOUS, needs_previous
from stacks import Stack, client_of, ref, resource

QUEUE = "arn:aws:sqs:us-east-1:000000000000:letters"
PROCESSES = 4
INVALID = "InvalidParameterValueException"


@pytest.fixture(scope="module")
def node(moto, tmp_path_factory):
    limit = {"TURNPIKE_FUNCTIONS_PROCESSES": str(PROCESSES)}
    place = lambda number: {"environment": settings(moto) | limit}
    with nodes(tmp_path_factory.mktemp("async"), 1, place) as started:
        yield started[0]


@pytest.fixture(scope="module")
def client(node):
    return client_of(node, "lambda")


def destinations(**arns):
    return {"DestinationConfig": {name: {"Destination": arn} for name, arn in arns.items()}}


def is_drained(node):
    return float(node.figures()["turnpike_function_queued_events"]) == 0


def test_settings_are_replaced_updated_and_deleted(client):
    arn = make(client, "settings", ECHO, Publish=True)["FunctionArn"]
    function = {"FunctionName": "settings"}
    get = lambda **more: plain(client.get_function_event_invoke_config(**function, **more))
    put = lambda **more: client.put_function_event_invoke_config(**function, **more)
    refused(get, "ResourceNotFoundException", 404)
    put(MaximumRetryAttempts=0, **destinations(OnFailure=QUEUE))
    client.update_function_event_invoke_config(**function, MaximumEventAgeInSeconds=60)
    assert get() | {"LastModified": None} == {
        "LastModified": None,
        "FunctionArn": f"{arn}:$LATEST",
        "MaximumRetryAttempts": 0,
        "MaximumEventAgeInSeconds": 60,
        "DestinationConfig": {"OnSuccess": {}, "OnFailure": {"Destination": QUEUE}},
    }
    put(Qualifier="$LATEST", MaximumRetryAttempts=1)
    assert "MaximumEventAgeInSeconds" not in get()
    for settings_, code, status in [
        ({"MaximumRetryAttempts": 3}, "ValidationException", 400),
        ({"MaximumEventAgeInSeconds": 21601}, "ValidationException", 400),
        ({"Qualifier": "missing", "MaximumRetryAttempts": 1}, "ResourceNotFoundException", 404),
        (destinations(OnSuccess=arn), INVALID, 400),
        (destinations(OnSuccess=f"{arn}-missing"), INVALID, 400),
        (destinations(OnFailure="arn:aws:s3:::bucket"), INVALID, 400),
    ]:
        refused(lambda more=settings_: put(**more), code, status)
    client.create_alias(**function, Name="live", FunctionVersion="1")
    put(Qualifier="live", MaximumRetryAttempts=1)
    listed = lambda: client.list_function_event_invoke_configs(**function)
    assert len(listed()["FunctionEventInvokeConfigs"]) == 2
    client.delete_alias(**function, Name="live")
    client.delete_function_event_invoke_config(**function)
    assert listed()["FunctionEventInvokeConfigs"] == []
    letters = lambda target: client.update_function_configuration(
        **function, DeadLetterConfig={"TargetArn": target}
    )
    assert letters(QUEUE)["DeadLetterConfig"] == {"TargetArn": QUEUE}
    assert "DeadLetterConfig" not in letters("")
    refused(lambda: letters(arn), INVALID, 400)


def test_a_destination_needs_the_permission_of_the_role_or_the_caller(node, client):
    make(client, "limited", ECHO)
    allowed = statement(["lambda:PutFunctionEventInvokeConfig"], "*")
    change = {"FunctionName": "limited", **destinations(OnFailure=QUEUE)}
    message = (
        f"The function execution role does not have permissions to call SendMessage on {QUEUE}"
    )
    with user(node.client("iam"), "limited", allowed) as keys:
        put = node.client("lambda", **keys).put_function_event_invoke_config
        refused(lambda: put(**change), INVALID, 400, message)


def test_a_destination_in_another_region_does_not_evade_a_denial(node, client):
    make(client, "sender", ECHO)
    arn = make(client, "guarded", ECHO)["FunctionArn"]
    policy = statement("lambda:*"), statement("lambda:InvokeFunction", arn, "Deny")
    with user(node.client("iam"), "denied", *policy) as keys:
        put = node.client("lambda", **keys).put_function_event_invoke_config
        for name in (arn, arn.replace("us-east-1", "eu-west-1"), arn.replace(":aws:", ":aws-cn:")):
            change = {"FunctionName": "sender", **destinations(OnSuccess=name)}
            refused(lambda change=change: put(**change), INVALID, 400)


def test_outcomes_go_to_functions_queues_topics_and_buses(node, client, moto, tmp_path):
    first, second = Recorder(tmp_path), Recorder(tmp_path)
    letters, of_topic, of_bus = Inbox(moto), Inbox(moto), Inbox(moto)
    sns, events, name = emulated(moto, "sns"), emulated(moto, "events"), uuid.uuid4().hex
    topic = sns.create_topic(Name=name)["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=of_topic.arn)
    bus = events.create_event_bus(Name=name)["EventBusArn"]
    events.put_rule(Name=name, EventBusName=name, EventPattern='{"source": ["lambda"]}')
    events.put_targets(Rule=name, EventBusName=name, Targets=[{"Id": "a", "Arn": of_bus.arn}])
    config = lambda function, **more: resource(
        "Lambda::EventInvokeConfig", FunctionName=ref(function), Qualifier="$LATEST", **more
    )
    routes = destinations(OnSuccess=ref("Second.Arn"), OnFailure=topic)
    resources = {
        "First": first.resource(DeadLetterConfig={"TargetArn": letters.arn}),
        "Second": second.resource(),
        "OfFirst": config("First", MaximumRetryAttempts=1, **routes),
        "OfSecond": config("Second", **destinations(OnSuccess=bus)),
    }
    stack = Stack(node).create({"Resources": resources})

    first.send(client, {"order": 1})
    (record,) = second.events(1)
    assert record | {"timestamp": None} == {
        "version": "1.0",
        "timestamp": None,
        "requestContext": {
            "requestId": first.calls()[0]["request"],
            "functionArn": f"{first.arn}:$LATEST",
            "condition": "Success",
            "approximateInvokeCount": 1,
        },
        "requestPayload": {"order": 1},
        "responseContext": {"statusCode": 200, "executedVersion": "$LATEST"},
        "responsePayload": "done",
    }
    event = of_bus.take()["Body"]
    assert event["detail-type"] == "Lambda Function Invocation Result - Success"
    assert event["detail"]["requestPayload"] == record

    first.send(client, {"fails": True})
    failure = json.loads(of_topic.take()["Body"]["Message"])
    context = failure["requestContext"]
    assert (context["condition"], context["approximateInvokeCount"]) == ("RetriesExhausted", 2)
    assert failure["responseContext"]["functionError"] == "Unhandled"
    letter = letters.take()
    assert letter["Body"] == {"fails": True} and len(first.calls()) == 3
    assert {name: it["StringValue"] for name, it in letter["MessageAttributes"].items()} == {
        "RequestID": context["requestId"],
        "ErrorCode": "200",
        "ErrorMessage": "as requested",
    }

    client.put_function_concurrency(FunctionName=first.name, ReservedConcurrentExecutions=0)
    first.send(client, {"order": 2})
    assert letters.take()["Body"] == {"order": 2} and len(first.calls()) == 3
    stack.delete()


def test_a_backlog_leaves_a_process_to_other_functions(client, tmp_path):
    busy, other = Recorder(tmp_path).create(client), Recorder(tmp_path).create(client)
    for _ in range(PROCESSES + 1):
        busy.send(client, {"waits": True})
    try:
        other.send(client, {})
        other.events(1)
    finally:
        busy.release()
    busy.events(PROCESSES + 1)


def test_a_permission_for_a_service_outside_is_reported(node, client):
    make(client, "unreached", ECHO)
    allowed = {"Action": "lambda:InvokeFunction", "Principal": "sns.amazonaws.com"}
    client.add_permission(FunctionName="unreached", StatementId="topic", **allowed)
    eventually(lambda: "no events will arrive" in node.tail(), what="the warning")


def test_events_survive_a_restart_encrypted_and_expire(clocks, tmp_path):
    place = lambda number: {"environment": settings() | clocks.place(number)["environment"]}
    with nodes(tmp_path, 1, place) as (node,):
        client, secret = node.client("lambda"), uuid.uuid4().hex
        kept, late = Recorder(tmp_path).create(client), Recorder(tmp_path).create(client)
        client.put_function_event_invoke_config(
            FunctionName=late.name, MaximumEventAgeInSeconds=60, **destinations(OnFailure=kept.arn)
        )
        trail = lambda: len(node.client("cloudtrail").lookup_events()["Events"])
        before = trail()
        kept.send(client, {"waits": True, "secret": secret})
        late.send(client, {"waits": True})
        assert kept.events(1) and late.events(1) and trail() == before
        backup = tmp_path / "backup"
        assert node.command("cluster", "backup", backup).returncode == 0
        node.kill()
        files = [backup, *(path for path in node.data.rglob("*") if path.is_file())]
        assert not any(secret.encode() in path.read_bytes() for path in files)
        kept.release()
        clocks.set(1, 120)
        node.start().wait_ready()
        events = kept.events(3)[1:]
        assert {"waits": True, "secret": secret} in events
        (record,) = [event for event in events if "requestContext" in event]
        assert record["requestContext"]["condition"] == "EventAgeExceeded"
        assert len(late.calls()) == 1

    # A restore does not repeat the events that the backup contains.
    (tmp_path / "restored").mkdir()
    with nodes(tmp_path / "restored", 1, lambda number: {"environment": settings()}) as (node,):
        restored = node.command("cluster", "restore", backup)
        assert restored.returncode == 0, restored.stderr
        kept.send(node.client("lambda"), {"new": True})
        eventually(lambda: kept.count(node, "succeeded") and is_drained(node), what="the new event")
        assert kept.events(4)[3:] == [{"new": True}]


def test_the_queue_is_limited_for_the_whole_cluster(tmp_path):
    with nodes(tmp_path, 2, lambda number: {"environment": settings()}) as started:
        clients = [node.client("lambda") for node in started]
        function = Recorder(tmp_path).create(clients[0])
        name = {"FunctionName": function.name}
        clients[0].put_function_concurrency(**name, ReservedConcurrentExecutions=0)
        # Each event counts as 1 MiB.
        for number in range(64):
            function.send(clients[number % 2], {"filler": "x" * 512 * 1024})
        message = (
            "Rate Exceeded. The cluster's queue of asynchronous invocations is full: it holds at "
            "most 50000 events and 64 MiB. Try again later."
        )
        refused(lambda: function.send(clients[1], {}), "TooManyRequestsException", 429, message)
        other = Recorder(tmp_path).create(clients[1])
        other.send(clients[1], {"from": "the reserve"})
        other.events(1)
        clients[0].delete_function(**name)
        eventually(lambda: all(map(is_drained, started)), within=360, what="an empty queue")


def test_schedules_run_on_a_node_that_has_the_runtime(clocks, tmp_path):
    own = {1: {}, 2: {"PATH": str(tmp_path)}}
    place = lambda it: {"environment": settings() | clocks.place(it)["environment"] | own[it]}
    with nodes(tmp_path, 2, place) as (capable, _):
        client = capable.client("lambda")
        ticker = Recorder(tmp_path).create(client)
        allowed = {"Action": "lambda:InvokeFunction", "Principal": "events.amazonaws.com"}
        client.add_permission(FunctionName=ticker.name, StatementId="rule", **allowed)
        targets = [{"Id": "a", "Arn": ticker.arn}]
        rule = resource("Events::Rule", ScheduleExpression="rate(1 hour)", Targets=targets)
        # Several rules, so that each node ranks first for some of them.
        Stack(capable).create({"Resources": {f"Rule{number}": rule for number in range(8)}})
        for number in own:
            clocks.set(number, 3600)
        ticker.events(8)


def test_events_and_schedules_survive_the_leaders_death(clocks, tmp_path):
    place = lambda number: {"environment": settings() | clocks.place(number)["environment"]}
    with nodes(tmp_path, 3, place) as started:
        members = started[0].status()["members"]
        number = next(member["id"] for member in members if member["role"] == "leader")
        leader = next(node for node in started if node.number == number)
        others = [node for node in started if node is not leader]
        client = leader.client("lambda")
        worker, ticker = Recorder(tmp_path).create(client), Recorder(tmp_path).create(client)
        allowed = {"Action": "lambda:InvokeFunction", "Principal": "events.amazonaws.com"}
        client.add_permission(FunctionName=ticker.name, StatementId="rule", **allowed)
        # Several rules, so that the leader runs some of them.
        rules = {
            f"Rule{number}": resource(
                "Events::Rule",
                ScheduleExpression="rate(1 hour)",
                Targets=[{"Id": "a", "Arn": ticker.arn}],
            )
            for number in range(4)
        }
        Stack(leader).create({"Resources": rules})
        # An event that waits for a retry or for capacity, and one that is running.
        waiting = Recorder(tmp_path).create(client)
        client.put_function_concurrency(FunctionName=waiting.name, ReservedConcurrentExecutions=0)
        waiting.send(client, {"order": 1})
        worker.send(client, {"waits": True})
        worker.events(1)

        def advance(hours):
            for place in (1, 2, 3):
                clocks.set(place, hours * 3600)

        advance(1)
        ticker.events(4)
        eventually(lambda: sum(ticker.count(node, "succeeded") for node in started) == 4)
        eventually(lambda: all(map(is_drained, others)), what="the end of the first ticks")
        leader.kill()
        worker.release()
        advance(2)
        worker.events(2)
        assert worker.calls()[0] == worker.calls()[1]
        ticker.events(8)
        advance(0)
        client = others[0].client("lambda", attempts=3)
        client.delete_function_concurrency(FunctionName=waiting.name)
        assert waiting.events(1) == [{"order": 1}]
        eventually(lambda: all(map(is_drained, others)), what="an empty queue")
        # The leader may have died before it recorded an invocation's end, but no tick is new twice.
        ticks = {(call["request"], call["event"]["id"]) for call in ticker.calls()}
        assert len(ticks) == len({tick for _, tick in ticks}) == 8

        # Without a majority, 202 means that the function has processed the event.
        others[1].kill()
        client = others[0].client("lambda", read_timeout=60)
        worker.send(client, {"alone": True})
        assert worker.calls()[-1]["event"] == {"alone": True}
        refused(lambda: worker.send(client, {"fails": True}), "ServiceException", 500)


@needs_previous
def test_nodes_of_the_previous_release_store_the_events_of_new_ones(tmp_path):
    old = lambda number: {"environment": settings(), "binary": PREVIOUS}
    with nodes(tmp_path, 2, old) as started:
        new = Node(tmp_path, 3, join=started[0].address("cluster"), environment=settings())
        try:
            client = new.start().wait_ready().client("lambda")
            function = Recorder(tmp_path).create(client)
            function.send(started[0].client("lambda"), {"through": "old"})
            function.send(client, {"waits": True})
            function.events(2)
            new.kill()
            function.release()
            new.start().wait_ready()
            assert function.events(3)[2] == {"waits": True}
        finally:
            new.kill()
