"""A long history of deployments, in snapshots, in backups and during an upgrade."""

import json
import pathlib
import re
import subprocess

from conftest import BINARY, Node, eventually, fetch, nodes, replace, serve
from integrations import mock
from releases import founded_by_previous, needs_previous
from sockets import signed
from workload import incompressible

MIB = 1 << 20
TEXT = incompressible(250_000)


def large_api(node):
    """Returns the ID of an API whose deployments take about 550 KiB each."""
    texts = {"a": TEXT, "b": incompressible(250_000), "c": incompressible(250_000)}
    integrations = {name: mock(response=text) for name, text in texts.items()}
    paths = {f"/{name}": {"GET": (it, {})} for name, it in integrations.items()}
    return serve(node, paths)("").split("/")[-2]


def deploy(node, api, count):
    client = node.client()
    return [client.create_deployment(restApiId=api)["id"] for _ in range(count)]


def switch(node, api, deployment):
    patch = replace("/deploymentId", deployment)
    node.client().update_stage(restApiId=api, stageName="prod", patchOperations=patch)
    assert fetch(node.url(api, "prod", "/a")).text == TEXT


def back_up(node, file):
    """Returns the backup's size."""
    done = node.command("cluster", "backup", file, timeout=120)
    assert done.returncode == 0, done.stderr
    return file.stat().st_size


def test_equal_deployments_are_stored_once(tmp_path):
    backup = tmp_path / "backup"
    with nodes(tmp_path, 1) as cluster:
        node = cluster[0]
        api = large_api(node)
        deployments = deploy(node, api, 35)
        snapshot = node.data / "snapshot"
        eventually(snapshot.exists)
        assert back_up(node, backup) < 2 * MIB, "the draft, and one deployment"
        eventually(lambda: deploy(node, api, 1) and snapshot.stat().st_size < 2 * MIB, within=60)

        # One node reads its own snapshot, and another one receives the leader's.
        node.stop()
        node.start().wait_ready()
        cluster.append(Node(tmp_path, 2, node.address("cluster")).start("--learner").wait_ready())
        for member, deployment in zip(cluster, deployments, strict=False):
            switch(member, api, deployment)

    (tmp_path / "restored").mkdir()
    with nodes(tmp_path / "restored", 1) as (node,):
        node.command("cluster", "restore", backup).check_returncode()
        assert fetch(node.url(api, "prod", "/a")).text == TEXT
        for deployment in (min(deployments), max(deployments)):
            switch(node, api, deployment)


@needs_previous
def test_the_upgrade_check_does_not_keep_all_deployments_in_memory(tmp_path, request):
    # The chart's jobs have 128 MiB. A lower limit is exceeded by fewer deployments.
    mebibytes = 128 if request.config.getoption("--long") else 64
    limit, backup = mebibytes * MIB, tmp_path / "backup"
    with nodes(tmp_path, 1, founded_by_previous) as (node,):
        api, client = large_api(node), node.client()
        for number in range(2 * mebibytes + 4):
            # A backup stores equal deployments only once.
            patch = replace("/minimumCompressionSize", str(number))
            client.update_rest_api(restApiId=api, patchOperations=patch)
            deploy(node, api, 1)
        assert back_up(node, backup) > limit
        check = ["prlimit", f"--data={limit}", BINARY, "upgrade", "check", "--output", "json"]
        environment = node.environment | {"TURNPIKE_ADMIN_URL": node.admin}
        for source in ([], ["--backup", backup]):
            printed = subprocess.check_output([*check, *source], env=environment, timeout=120)
            assert not json.loads(printed)["needsAction"]

        def bytes_read():
            counters = pathlib.Path(f"/proc/{node.process.pid}/io").read_text()
            return int(re.search(r"rchar: (\d+)", counters)[1])

        def bytes_for_a_rejected_restore():
            before, url = bytes_read(), f"{node.admin}/_turnpike/cluster/restore"
            assert signed("GET", url, service="apigateway").status == 409
            return bytes_read() - before

        node.stop()
        node.binary = BINARY
        node.start().wait_ready()
        # The node may be writing a snapshot meanwhile.
        eventually(lambda: bytes_for_a_rejected_restore() < 10 * MIB)
