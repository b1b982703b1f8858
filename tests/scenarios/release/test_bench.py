"""The measurements of turnpike-bench, as short as they can be: that they run and find what they
look for."""

import json
import pathlib
import shutil
import subprocess

import pytest

from conftest import BINARY

BENCH = pathlib.Path(BINARY).with_name("turnpike-bench")


def measure(*words):
    done = subprocess.run(
        [BENCH, *words, "--output", "json"],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.fixture(autouse=True)
def several_cores():
    if not shutil.which("taskset"):
        pytest.skip("taskset is not on this machine")


def test_no_deploy_is_stale():
    assert measure("deploys", "--count", "10", "--rotate")["stale"] == 0


def test_a_stack_is_made_changed_and_deleted():
    assert measure("stacks", "--paths", "2")["delete_seconds"] > 0


def test_no_line_of_an_access_log_is_lost():
    assert measure("logs", "--rate", "50", "--seconds", "1")["lines"] == 50


def test_writes_go_on_after_a_leader_is_killed():
    for way in [], ["--cleanly"], ["--paused"]:
        assert measure("failover", "--count", "2", *way)["killed"] == 2


def test_a_node_starts_on_what_it_had():
    states = measure("idle", "--apis", "5", "--starts", "1", "--seconds", "0")["states"]
    assert [state["node"] for state in states] == [
        "fresh",
        "just filled",
        "started on existing data",
    ]


def test_the_catalog_is_filled_and_searched():
    measured = measure("catalog", "--deployments", "2", "--apis", "5", "--keys", "1500")
    assert all(row["estimated_mib"] > 0 for row in measured["growth"])
    assert len(measured["search_cpu_ms"]) == 3


def test_a_node_that_creates_and_deletes_is_looked_at():
    words = ["--minutes", "0", "--kept", "2", "--methods", "2"]
    (row,) = measure("churn", *words)["rows"]
    assert row["disk_mib"] > 0 and row["backup_mib"] > 0 and row["metrics"] > 100


def test_connections_idle_and_echo_beside_a_yardstick():
    servers = measure("websocket", "--connections", "50", "--rounds", "1", "--seconds", "1")[
        "servers"
    ]
    assert [server["server"] for server in servers] == ["actix-web-actors", "Turnpike"]
    assert all(server["echoes"] > 0 for server in servers)


def test_nodes_replicate_each_others_connections():
    report = measure("witness", "--connections", "60")
    assert report["connections"] == 180 and len(report["rows"]) == 6


def test_too_few_open_files_are_named_as_the_cause():
    command = ["bash", "-c", 'ulimit -n 600 && exec "$0" witness', BENCH]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 1 and "cannot open 500 connections" in done.stderr, done.stderr
    assert "ulimit -n" in done.stderr


def test_turnpike_and_nginx_answer_every_request():
    nginx = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")
    words = ["--modes", "alternating", "--rounds", "1", "--seconds", "1"]
    report = measure("proxy", *words, "--nginx", nginx or "/nowhere")
    assert report
    if not nginx:
        pytest.skip("nginx is not installed, so Turnpike was measured alone")


def test_nodes_of_the_cluster_crate_commit_and_read():
    report = measure(
        "commits", "--rounds", "1", "--seconds", "1", "--clients", "3", "--etcd", "/nowhere"
    )
    assert [system["name"] for system in report["commits"]] == ["turnpike"]
    assert report["commits"][0]["per_second"]["median"] > 0
    assert report["reads"][0]["per_second"]["median"] > 0


def test_a_node_holds_documents_and_starts_on_them():
    words = ["--count", "100", "--starts", "1", "--joins", "1", "--packed"]
    report = measure("documents", *words)
    assert report["start_s"]["median"] > 0 and report["join_s"]["median"] > 0
    assert report["resident_mib"] > 0


def test_the_phases_of_a_request():
    report = measure("phases", "--rounds", "1", "--seconds", "1", "--connections", "4")
    assert report["plain"]["failures"] == report["full"]["failures"] == 0


def test_the_control_plane_reads_and_imports_large_apis():
    report = measure(
        "control", "--resources", "20", "--reads", "2", "--kib", "50", "--imports", "1"
    )
    assert report["get_resources_ms"]["median"] > 0 and report["import_ms"]["median"] > 0
    assert report["paths"] > 10 and report["peak_mib"] > 0


def test_confinement_is_compared_with_none():
    report = measure("confinement", "--count", "2")
    assert report["cold_p50_ms"]["on"] > 0 and report["cold_cpu_ms"]["off"] > 0


def test_functions_are_called_directly_and_through_their_node():
    report = measure("functions", "--rounds", "1", "--seconds", "1")
    assert (
        report["failures"] == 0
        and report["calls_per_second"] > 0
        and report["direct_p50_ms"]["median"] > 0
    )


def test_messages_are_pushed_by_their_own_node_and_by_another():
    requests = measure("push", "--rounds", "1", "--seconds", "1", "--connections", "4")["requests"]
    assert [request["request"] for request in requests] == [
        "HTTP_PROXY",
        "MOCK",
        "push, own node",
        "push, another node",
    ]
    assert all(request["failures"] == 0 and request["cpu_us"] > 0 for request in requests)


def test_broadcasts_reach_everybody():
    report = measure("broadcast", "--connections", "30", "--rounds", "2")
    assert report["connections"] == 30 and report["last_ms"]["median"] > 0


def test_the_suite_judges_what_it_has_measured_and_names_what_it_has_skipped(
    tmp_path: pathlib.Path,
) -> None:
    # Without peers these jobs only check the node's answers, but for the first.
    names = "jwt,large,http2,post-16k,post-1m,browser,slow,lambda,mix"
    # All callers send their first request at once. An unoptimized node may shed more than 64.
    jobs = ["--jobs", names, "--callers", "60", "--rounds", "1", "--seconds", "1"]
    peers = ["--peers", "nginx", "--peers-in", tmp_path]
    report = measure("suite", *jobs, *peers, "--results", tmp_path)
    (goal,) = [goal for goal in report["goals"] if goal["is_met"] is not None]
    assert goal["measured"] == report["duels"][0]["added_us"]
    (page,) = tmp_path.glob("*/results.md")
    assert "Skipped: nginx" in page.read_text() and report["machine"] in page.read_text()


@pytest.mark.alone
def test_the_suite_compares_many_callers_and_nodes_with_the_floor(tmp_path):
    jobs = ["--jobs", "many-keyed", "--callers", "60", "--rounds", "1", "--seconds", "1"]
    peers = ["--peers", "relay", "--peers-in", tmp_path]
    report = measure("suite", *jobs, *peers, "--results", tmp_path)
    found = [(it["peer"], it["title"].endswith("3 nodes")) for it in report["duels"]]
    assert found == [("relay", True), ("relay", False), ("relay", True)]
    assert [it["cpu_us"] > 0 for it in report["first_uses"]] == [True] * 3


@pytest.mark.alone
def test_light_loads_report_latency_and_wake_ups_and_an_idle_node(tmp_path):
    jobs = ["--jobs", "light-events", "--rounds", "1", "--seconds", "1"]
    peers = ["--peers", "nginx", "--peers-in", tmp_path]
    report = measure("suite", *jobs, *peers, "--results", tmp_path)
    assert [it["rate"] for it in report["light"]] == [200, 2000]
    assert all(it["cpu_us"]["median"] > 0 < it["wake_ups"]["median"] for it in report["light"])
    assert [it["wake_ups"] > 0 for it in report["idle"]] == [True]


def test_every_kind_of_request_in_the_training_is_served():
    answers = measure("train", "--seconds", "2", "--percent", "5")["answers"]
    assert answers["account"] > 0 and answers["calls"] > 0 and answers["echo"] > 0
