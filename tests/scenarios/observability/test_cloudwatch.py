"""CloudWatch's metrics and alarms: its three protocols, sums across nodes and restarts, an alarm
that rolls a canary back."""

import datetime
import json
import pathlib
import re
import time
from collections.abc import Callable

import boto3
import botocore.model
import pytest
from botocore.client import BaseClient

from clocks import Clocks
from conftest import Node, build, eventually, fetch, nodes, refused, replace
from functions import ECHO, call, make
from http_apis import HttpApi, played, url
from identities import statement, user
from lambda_api import Lambda, Reply
from sockets import Socket, mock
from sockets import make as make_sockets

ALARM = {
    "Namespace": "Shop",
    "MetricName": "Orders",
    "Statistic": "Sum",
    "Period": 60,
    "EvaluationPeriods": 1,
    "ComparisonOperator": "GreaterThanThreshold",
    "Threshold": 0.5,
    "TreatMissingData": "ignore",
}


@pytest.fixture(params=["json", "query", "smithy-rpc-v2-cbor"])
def speaking(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Callable:
    """Makes clients that speak one of the protocols."""
    monkeypatch.setattr(botocore.model.ServiceModel, "resolved_protocol", request.param)
    return lambda node: node.client("cloudwatch")


def metric(name: str, namespace: str = "AWS/ApiGateway", **dimensions: str) -> dict:
    listed = [{"Name": name, "Value": value} for name, value in dimensions.items()]
    return {"Namespace": namespace, "MetricName": name, "Dimensions": listed}


def total(client: BaseClient, of: dict, statistic: str = "Sum") -> tuple[list[float], str]:
    """A statistic over the hours around now, and whether it is complete."""
    start = time.time() // 60 * 60 - 3600
    query = {"Id": "m", "MetricStat": {"Metric": of, "Period": 7200, "Stat": statistic}}
    data = client.get_metric_data(MetricDataQueries=[query], StartTime=start, EndTime=start + 7200)
    return data["MetricDataResults"][0]["Values"], data["MetricDataResults"][0]["StatusCode"]


def test_values_of_all_nodes_make_the_statistics(three: list[Node], speaking: Callable) -> None:
    clients, start = [speaking(node) for node in three], time.time() // 60 * 60 - 600
    price = metric("Price", f"Shop{time.time_ns()}", Shelf="7", Kind="<ä>")
    namespace, datum = (
        price["Namespace"],
        {"MetricName": "Price", "Dimensions": price["Dimensions"]},
    )
    for first, client in enumerate(clients, 1):
        # So many that SDKs compress them.
        data = [datum | {"Value": value, "Timestamp": start} for value in range(first, 301, 3)]
        client.put_metric_data(Namespace=namespace, MetricData=data)
    summed = {"SampleCount": 2, "Sum": 3, "Minimum": 1, "Maximum": 2}
    later = [{"StatisticValues": summed}, {"Values": [0.5, 4], "Counts": [4, 1]}]
    client.put_metric_data(
        Namespace=namespace, MetricData=[datum | one | {"Timestamp": start + 121} for one in later]
    )
    times = {"StartTime": start, "EndTime": start + 180}
    asked = {**price, **times, "Period": 60, "Statistics": ["Sum", "Minimum", "SampleCount"]}
    first, second = client.get_metric_statistics(**asked, ExtendedStatistics=["p90"])["Datapoints"]
    assert first == {
        "Timestamp": datetime.datetime.fromtimestamp(start, datetime.UTC),
        "Unit": "None",
        "Sum": 45150,
        "Minimum": 1,
        "SampleCount": 300,
        "ExtendedStatistics": {"p90": pytest.approx(270, rel=0.01)},
    }
    assert (second["Sum"], second["Minimum"], second["ExtendedStatistics"]) == (9, 0.5, {})
    (listed,) = client.list_metrics(Namespace=namespace, Dimensions=[{"Name": "Kind"}])["Metrics"]
    assert listed == price | {"Dimensions": price["Dimensions"][::-1]}
    search = f"""SUM(SEARCH('{{{namespace},Kind,Shelf}} Shelf="7" price', 'Sum', 60))"""
    queries = [
        {"Id": "both", "Expression": "FILL(most, 1) + all"},
        {"Id": "all", "Expression": search, "ReturnData": False},
        {
            "Id": "most",
            "MetricStat": {"Metric": price, "Period": 60, "Stat": "Maximum"},
            "ReturnData": False,
        },
    ]
    pages = client.get_paginator("get_metric_data").paginate(
        MetricDataQueries=queries, MaxDatapoints=2, **times
    )
    assert [page["MetricDataResults"][0]["Values"] for page in pages] == [[13, 1], [45450]]
    for change, code in [
        ({"EndTime": start - 60}, "InvalidParameterValue"),
        ({"Period": 61}, "InvalidParameterValue"),
        ({"Statistics": ["Median"]}, "InvalidParameterValue"),
        ({"StartTime": start - 90_000}, "InvalidParameterCombination"),
    ]:
        refused(lambda change=change: client.get_metric_statistics(**asked | change), code, 400)
    for text in ["e +", "e", "other", "1", "NOPE(1)", "SEARCH('a OR b', 'Sum')"]:
        wrong = {"MetricDataQueries": [{"Id": "e", "Expression": text}], **times}
        refused(lambda wrong=wrong: client.get_metric_data(**wrong), "ValidationError", 400)
    half = [datum | {"Value": 1}, datum | {"Value": 1, "Timestamp": 1}]
    refused(
        lambda: client.put_metric_data(Namespace=namespace, MetricData=half),
        "InvalidParameterValue",
        400,
    )
    assert total(client, price, "SampleCount") == ([307], "Complete")


def test_composite_alarms_follow_their_children(one: Node, speaking: Callable) -> None:
    client = speaking(one)
    client.put_metric_alarm(AlarmName="a/b c", **ALARM, Tags=[{"Key": "team", "Value": "1"}])
    client.put_composite_alarm(AlarmName="both", AlarmRule='ALARM("a/b c") AND TRUE')
    (alarm,) = client.describe_alarms_for_metric(Namespace="Shop", MetricName="Orders")[
        "MetricAlarms"
    ]
    assert alarm.items() >= (ALARM | {"StateValue": "INSUFFICIENT_DATA"}).items()
    assert client.list_tags_for_resource(ResourceARN=alarm["AlarmArn"])["Tags"] == [
        {"Key": "team", "Value": "1"}
    ]
    parents = lambda state: client.describe_alarms(ParentsOfAlarmName="a/b c", StateValue=state)[
        "CompositeAlarms"
    ]
    eventually(lambda: parents("OK"))
    client.set_alarm_state(AlarmName="a/b c", StateValue="ALARM", StateReason="a drill")
    eventually(lambda: parents("ALARM"))
    for wrong in [
        lambda: client.delete_alarms(AlarmNames=["a/b c"]),
        lambda: client.put_composite_alarm(AlarmName="both", AlarmRule="OK(both)"),
        lambda: client.put_composite_alarm(AlarmName="c", AlarmRule="OK(nobody)"),
        lambda: client.put_metric_alarm(AlarmName="c", **ALARM, DatapointsToAlarm=2),
        lambda: client.put_metric_alarm(AlarmName="c", **ALARM, AlarmActions=["reboot"]),
        lambda: client.put_metric_alarm(AlarmName="c", **ALARM | {"EvaluationPeriods": 1441}),
    ]:
        refused(wrong, "ValidationError", 400)
    client.delete_alarms(AlarmNames=["a/b c", "both"])
    assert history(client, "a/b c", MaxRecords=2) == [
        'Alarm "a/b c" deleted',
        "Alarm updated from INSUFFICIENT_DATA to ALARM",
    ]


def history(client: BaseClient, name: str, **more: object) -> list[str]:
    items = client.describe_alarm_history(AlarmName=name, **more)["AlarmHistoryItems"]
    return [item["HistorySummary"] for item in items]


def test_nobody_acts_through_an_alarm_without_permission(one: Node, backend: str) -> None:
    with user(one.client("iam"), "watcher", statement("cloudwatch:PutMetricAlarm")) as keys:
        client = one.client("cloudwatch", **keys)
        for action in [
            "arn:aws:sns:us-east-1:123456789012:t",
            f"http://{backend}",
            "arn:aws:apigateway:us-east-1::/apis/a/stages/s",
        ]:
            put = lambda action=action: client.put_metric_alarm(
                AlarmName="a", **ALARM, OKActions=[action]
            )
            refused(put, "AccessDenied", 403)
        for read in (client.list_metrics, client.describe_alarms, client.describe_alarm_history):
            refused(read, "AccessDenied", 403)


def test_requests_are_counted_across_nodes_and_restarts(
    tmp_path: pathlib.Path, backend: str
) -> None:
    with nodes(tmp_path, 3, lambda _: {"environment": {"TURNPIKE_FUNCTIONS": "on"}}) as all_:
        first, client, control = all_[0], all_[0].client("cloudwatch"), all_[0].client()
        api, _ = build(control, backend, name="pöts\x1b")
        control.create_deployment(restApiId=api, stageName="prod")
        control.update_stage(
            restApiId=api, stageName="prod", patchOperations=replace("/*/*/metrics/enabled", "true")
        )
        sockets = make_sockets(first, {"$default": mock("hello")})
        with Socket(first, sockets) as socket:
            socket.say("x")
            socket.hear()
        make(first.client("lambda"), "echo", ECHO)
        call(first.client("lambda"), "echo")
        for node in all_:
            for path in ("/pets", "/pets", "/pets", "/nothing"):
                fetch(node.url(api, "prod", path))
        (count,) = client.list_metrics(MetricName="Count", Dimensions=[{"Name": "Method"}])[
            "Metrics"
        ]
        assert count == metric("Count", ApiName="pts", Method="GET", Resource="/pets", Stage="prod")
        for of, statistic, expected in [
            (count, "Sum", 9),
            (metric("4XXError", ApiName="pts", Stage="prod"), "Average", 0.25),
            (metric("IntegrationLatency", ApiName="pts"), "SampleCount", 9),
            (metric("MessageCount", ApiId=sockets, Stage="prod"), "Sum", 2),
            (metric("Invocations", "AWS/Lambda", FunctionName="echo"), "Sum", 1),
            (metric("ConcurrentExecutions", "AWS/Lambda", FunctionName="echo"), "Maximum", 1),
            (metric("ConcurrentExecutions", "AWS/Lambda"), "Maximum", 1),
        ]:
            assert total(client, of, statistic) == ([expected], "Complete"), of
        all_[2].stop()
        assert total(client, count) == ([6], "PartialData")

        def top() -> str | None:
            fetch(first.url(api, "prod", "/nothing"))
            said = all_[1].command("top").stdout
            return said if api in said else None

        said = eventually(top)
        assert "does not respond" not in said and "pöts\ufffd" in said
        all_[2].start().wait_ready()
        eventually(lambda: total(client, count) == ([9], "Complete"), what="the node's share")
        all_[2].kill()
        assert f"node {all_[2].number} does not respond" in eventually(top)


def test_an_alarm_rolls_a_canary_back(
    tmp_path: pathlib.Path, backend: str, clocks: Clocks, functions: Lambda, moto: str
) -> None:
    keys = {"aws_access_key_id": "A", "aws_secret_access_key": "S"}
    sns, sqs = (
        boto3.client(name, "us-east-1", endpoint_url=moto, **keys) for name in ("sns", "sqs")
    )
    topic, queue = sns.create_topic(Name="rings")["TopicArn"], sqs.create_queue(QueueName="rings")
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=topic.replace("sns", "sqs"))
    aws = {"AWS_ENDPOINT_URL": moto, "AWS_ACCESS_KEY_ID": "A", "AWS_SECRET_ACCESS_KEY": "S"}
    hook = played(functions, lambda _: Reply(status=500))
    with nodes(
        tmp_path, 3, lambda number: {"environment": clocks.place(number)["environment"] | aws}
    ) as all_:
        api, client = HttpApi(all_), all_[1].client("cloudwatch")
        integration = api.route("GET /", url(f"http://{backend}"))
        api.tag_stage({"turnpike:canary-rollout": "steps=50 hold=1h"})
        api.call(
            "update_integration",
            IntegrationId=integration,
            IntegrationUri=f"http://{backend}/teapot",
        )
        stage = f"arn:aws:apigateway:us-east-1::/apis/{api.id}/stages/$default"
        actions = [f"{functions.url}/2015-03-31/functions/{hook}/invocations", topic, stage]
        watched = ALARM | metric("4xx", ApiId=api.id, Stage="$default/Canary")
        client.put_metric_alarm(AlarmName="teapots", **watched, AlarmActions=actions)
        eventually(lambda: api.ask("GET /").status == 418, what="the canary")
        assert total(client, metric("4xx", ApiId=api.id)) == ([1], "Complete")
        for number in (3, 2, 1):
            clocks.set(number, 70)
        done = lambda: history(client, "teapots", HistoryItemType="Action")
        eventually(lambda: len(done()) == 2 and functions.of(hook), what="the actions")
        assert set(done()) == {f"Successfully executed action {it}" for it in (topic, stage)}
        eventually(lambda: {api.ask("GET /").status for _ in range(30)} == {200})
        (message,) = sqs.receive_message(QueueUrl=queue["QueueUrl"], MaxNumberOfMessages=9)[
            "Messages"
        ]
        told = json.loads(json.loads(message["Body"])["Message"])
        assert (told["AlarmName"], told["NewStateValue"]) == ("teapots", "ALARM")
        reason = r"Threshold Crossed: 1 datapoint \[\d+\.0 \(\d\d/\d\d/\d\d \d\d:\d\d:00\)\] was "
        assert re.match(reason + "greater than", told["NewStateReason"]), told
        (alarm,) = client.describe_alarms(AlarmNames=["teapots"])["MetricAlarms"]
        data = json.loads(alarm["StateReasonData"])
        assert (data["threshold"], len(data["recentDatapoints"])) == (ALARM["Threshold"], 1)

        # The webhook has failed so far; the next leader goes on with it.
        members = all_[0].status()["members"]
        (leader,) = (member["id"] for member in members if member["role"] == "leader")
        next(node for node in all_ if node.number == leader).kill()
        heard = []
        functions.functions[hook] = heard.append
        assert eventually(lambda: heard) == [told]
        assert not any(hook in node.tail() for node in all_)
