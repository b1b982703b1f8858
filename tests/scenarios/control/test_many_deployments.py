"""A long history of deployments, in snapshots, in backups and during an upgrade."""

import json
import pathlib
import re
import subprocess

from conftest import BINARY, Node, eventually, fetch, nodes, replace, serve
from integrations import mock
from releases import SECOND, THIRD, needs_second, needs_third
from sockets import signed
from workload import incompressible

MIB = 1 << 20
TEXT = incompressible(250_000)
RECORDED = "formats that earlier releases can't read"


def large_api(node, **more):
    """Returns the ID of an API whose deployments take about 550 KiB each."""
    texts = {"a": TEXT, "b": incompressible(250_000), "c": incompressible(250_000)}
    integrations = {name: mock(response=text) for name, text in texts.items()} | more
    paths = {f"/{name}": {"GET": (it, {})} for name, it in integrations.items()}
    return serve(node, paths)("").split("/")[-2]


def deploy(node, api, count):
    client = node.client()
    return [client.create_deployment(restApiId=api)["id"] for _ in range(count)]


def switch(node, api, deployment):
    patch = replace("/deploymentId", deployment)
    node.client().update_stage(restApiId=api, stageName="prod", patchOperations=patch)
    assert fetch(node.url(api, "prod", "/a")).text == TEXT


def restart(node, binary):
    node.stop()
    node.binary = binary
    node.start().wait_ready()


def run(node, *command, status=0):
    environment = node.environment | {"TURNPIKE_ADMIN_URL": node.admin}
    done = subprocess.run(
        command, env=environment, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == status, done.stderr
    return done.stdout


def log_of(node):
    return pathlib.Path(f"{node.data}.log").read_text()


@needs_third
def test_equal_deployments_are_stored_once_after_the_last_node_is_upgraded(tmp_path):
    def back_up(node, binary):
        run(node, binary, "cluster", "backup", "--force", backup)
        return backup.stat().st_size

    backup = tmp_path / "backup"
    with nodes(tmp_path, 2, lambda number: {"binary": (BINARY, THIRD)[number - 1]}) as cluster:
        new, old = cluster
        api = large_api(old)
        deployments = deploy(old, api, 35)
        snapshot = new.data / "snapshot"
        eventually(snapshot.exists)
        assert min(snapshot.stat().st_size, back_up(new, BINARY)) > 10 * MIB
        run(new, THIRD, "cluster", "verify", backup)

        # The upgrade alone leaves the way back open.
        for binary in (BINARY, THIRD, BINARY):
            restart(old, binary)
        is_recorded = lambda: RECORDED in log_of(new) + log_of(old)
        eventually(lambda: deploy(new, api, 1) and is_recorded(), pause=0.5)
        assert back_up(new, THIRD) > 10 * MIB, "an earlier CLI gets a format that it reads"
        assert back_up(new, BINARY) < 2 * MIB, "the draft, and one deployment"
        eventually(lambda: deploy(new, api, 1) and snapshot.stat().st_size < 2 * MIB, within=60)

        # One node reads its own snapshot, and another one receives the leader's.
        restart(new, BINARY)
        cluster.append(Node(tmp_path, 3, new.address("cluster")).start("--learner").wait_ready())
        for node, deployment in zip(cluster, deployments, strict=False):
            switch(node, api, deployment)

        late = Node(tmp_path, 4, new.address("cluster"), binary=THIRD).start()
        assert late.process.wait(60) == 1
        assert "the cluster needs a release of level 3" in late.tail()
        old.stop()
        old.binary = THIRD
        assert old.start().process.wait(60) == 1
        assert "needs a release of level 3" in old.tail()

    (tmp_path / "restored").mkdir()
    with nodes(tmp_path / "restored", 1) as (node,):
        run(node, BINARY, "cluster", "restore", backup)
        assert fetch(node.url(api, "prod", "/a")).text == TEXT
        for deployment in (min(deployments), max(deployments)):
            switch(node, api, deployment)


def test_a_backup_in_an_impossible_format_is_rejected(one):
    for value in ("1", "latest"):
        url = f"{one.admin}/_turnpike/cluster/backup?maxFormat={value}"
        response = signed("GET", url, service="apigateway")
        assert response.status == 400 and "at least 2" in response.text


@needs_second
def test_the_upgrade_checks_keep_only_served_deployments_in_memory(tmp_path):
    with nodes(tmp_path, 1, lambda _: {"binary": SECOND}) as (node,):
        own = {"type": "http_proxy", "httpMethod": "GET", "uri": f"{node.admin}/health/ready"}
        api = large_api(node, stopped=own)
        # The served deployment is the last one in a backup.
        switch(node, api, max(deploy(node, api, 260)))
        run(node, SECOND, "cluster", "backup", tmp_path / "backup")
        # The memory of the chart's jobs.
        limit = 128 * MIB
        assert (tmp_path / "backup").stat().st_size > limit
        check = ["prlimit", f"--data={limit}", BINARY, "upgrade", "check", "--output", "json"]
        for source in ([], ["--backup", tmp_path / "backup"]):
            printed = run(node, *check, "--admin", node.address("admin"), *source, status=3)
            found = {it["check"]: it["subjects"] for it in json.loads(printed)["findings"]}
            assert [subject["id"] for subject in found["destinations"]] == [api]
            assert "downgrade" in found

        def bytes_read():
            counters = pathlib.Path(f"/proc/{node.process.pid}/io").read_text()
            return int(re.search(r"rchar: (\d+)", counters)[1])

        def bytes_for_reports():
            before = bytes_read()
            for path, status in [(f"behavior/{api}", 200), ("cluster/restore", 409)]:
                url = f"{node.admin}/_turnpike/{path}"
                assert signed("GET", url, service="apigateway").status == status
            return bytes_read() - before

        restart(node, BINARY)
        eventually(lambda: "--allowed-destinations" in log_of(node))
        # The node may be writing a snapshot meanwhile.
        eventually(lambda: bytes_for_reports() < 10 * MIB)
