"""Real nodes behind relays that add delay and limit bandwidth, and nodes with slow disks."""

import collections
import concurrent.futures
import contextlib
import json
import pathlib
import subprocess

import pytest

from commands import examine
from conftest import (
    BINARY,
    Node,
    build,
    eventually,
    fetch,
    nodes,
    refused,
    replace,
    serve,
)
from integrations import mock
from links import BENCH, distant_nodes, relay_to
from plans import ask, day, keyed_api, make_key, make_plan, used
from sockets import ME, Socket, make, management
from workload import incompressible

ROUND_TRIP_MS = 300


@pytest.mark.parametrize("case", ["300/1000/0", "1/10/0", "1/1000/200"])
def test_no_change_fails_during_a_large_import_and_memory_stays_bounded(case):
    command = [BENCH, "links", "--turnpike", BINARY, "--count", "1", "--output", "json"]
    done = subprocess.run(
        [*command, "--cases", case], capture_output=True, text=True, timeout=400, check=False
    )
    assert done.returncode == 0, done.stderr
    (measured,) = json.loads(done.stdout)["cases"]
    assert measured["peak_mib"] < 300


@pytest.fixture(scope="module")
def distant(tmp_path_factory):
    with distant_nodes(tmp_path_factory.mktemp("distant"), ROUND_TRIP_MS, 10) as started:
        yield started


def test_the_status_and_the_metrics_show_each_round_trip(distant):
    first = distant[0]
    eventually(lambda: first.command("cluster", "status", "--check").returncode == 0)
    own, *others = [member["roundTripMilliseconds"] for member in first.status()["members"]]
    assert own is None and min(others) >= ROUND_TRIP_MS
    assert first.command("cluster", "status").stdout.count(" ms") == 2
    for peer in (2, 3):
        seconds = first.figures()[f'turnpike_cluster_round_trip_seconds{{peer="{peer}"}}']
        assert float(seconds) >= ROUND_TRIP_MS / 1000


def test_quotas_stay_exact_and_rates_let_callers_through(distant):
    client = distant[1].client()
    api, _ = keyed_api(distant[1])
    throttle = {"rateLimit": 1000, "burstLimit": 1000}
    _, value = make_key(client, make_plan(client, api, quota=day(150), throttle=throttle))
    urls = [node.url(api, "prod", "/pets") for node in distant]
    with concurrent.futures.ThreadPoolExecutor(30) as pool:
        statuses = lambda count: collections.Counter(
            pool.map(lambda url: ask(url, value).status, urls * count)
        )
        assert statuses(20) == {200: 60}
        served = collections.Counter({200: 60})
        eventually(lambda: served.update(statuses(10)) or served[200] >= 150, within=90)
        assert served[200] == 150 and statuses(1) == {429: 3}


def test_reported_usage_includes_commits_in_flight(distant):
    client = distant[1].client()
    api, _ = keyed_api(distant[1])
    plan = make_plan(client, api)
    key, value = make_key(client, plan)
    for count in 3, 6:
        assert {ask(node.url(api, "prod", "/pets"), value).status for node in distant} == {200}
        assert used(client, plan, key) == [[count, -1]]


def test_a_message_reaches_a_connection_of_another_node(distant):
    api = make(distant[0], {"me": ME})
    with Socket(distant[2], api) as socket:
        text = "large " * 20_000
        management(distant[1], api).post_to_connection(ConnectionId=socket.id, Data=text)
        assert socket.hear(30) == text


def test_a_backup_is_made_and_a_stopping_leader_hands_over(distant, tmp_path):
    done = distant[1].command("cluster", "backup", tmp_path / "backup")
    assert done.returncode == 0, done.stderr
    leader = distant[eventually(lambda: distant[0].status()["node"]["leader"]) - 1]
    assert leader.stop() == 0
    for node in distant:
        if node is not leader:
            node.client().create_api_key(name="after the stop")


def test_a_node_that_joins_slowly_fails_no_deployment_and_then_serves_the_last(tmp_path):
    with nodes(tmp_path, 1) as (first,), contextlib.ExitStack() as stack:
        client = first.client()
        api, resource = build(client, None, integration={"type": "MOCK"})
        place = {"restApiId": api, "resourceId": resource, "httpMethod": "GET", "type": "MOCK"}
        for _ in range(6):
            templates = {"application/json": incompressible(400_000)}
            client.put_integration(**place, requestTemplates=templates)
        url = serve(first, {"/": {"GET": (mock(response="$stageVariables.v"), {})}})("/")
        api = url.split("/")[-3]
        second = Node(tmp_path, 2, join=first.address("cluster"))
        second.start("--advertise", relay_to(second, stack, 20, 1))
        stack.callback(second.kill)
        eventually(lambda: len(first.status()["members"]) == 2)
        client.update_stage(
            restApiId=api, stageName="prod", patchOperations=replace("/variables/v", "new")
        )
        assert first.status()["members"][1]["role"] == "learner"
        second.wait_ready(120)
        assert fetch(second.url(api, "prod", "/")).text == "new"
        assert not logged(second, "WARN")


def logged(node, text):
    lines = pathlib.Path(f"{node.data}.log").read_text().splitlines()
    return [line for line in lines if text in line]


def test_a_node_without_a_majority_reports_it_everywhere_and_logs_it_once(tmp_path):
    with nodes(tmp_path, 3) as (first, second, third):
        check = lambda: third.command("cluster", "status", "--check")
        eventually(lambda: check().returncode == 0)
        before = len(logged(third, ""))
        first.kill()
        second.kill()
        refused(lambda: third.client().create_api_key(name="k"), "ServiceUnavailableException", 503)
        eventually(lambda: logged(third, "has no majority"))

        done = check()
        assert done.returncode == 1 and "has no majority" in done.stderr
        assert "node 1 does not respond" in done.stderr
        plain = third.command("cluster", "status")
        assert plain.returncode == 0 and "WARNING: this node has no majority" in plain.stdout
        assert "although changes are waiting" in plain.stdout
        ready = fetch(third.admin + "/health/ready")
        assert (ready.status, ready.json()["status"], ready.json()["majority"]) == (
            200,
            "ok",
            False,
        )
        assert float(third.figures()["turnpike_cluster_stalled_seconds"]) >= 5
        flags = [word for name in third.ports for word in (f"--{name}", third.address(name))]
        secrets = {
            name.removeprefix("TURNPIKE_"): value
            for name, value in third.environment.items()
            if name.startswith("TURNPIKE_")
        }
        found = examine("--bootstrap", "--data", third.data, *flags, status=1, **secrets)
        assert found["commits"][0] == "error"

        first.start()
        second.start()
        first.wait_ready()
        second.wait_ready()
        eventually(lambda: check().returncode == 0 and logged(third, "has a majority again"))
        eventually(lambda: len(logged(third, "is responding again")) == 2)
        assert fetch(third.admin + "/health/ready").json() == {"status": "ok"}
        assert len(logged(third, "has stopped responding")) == 2
        assert len(logged(third, "has no majority")) == 1
        assert len(logged(third, "")) - before < 20, third.tail()
