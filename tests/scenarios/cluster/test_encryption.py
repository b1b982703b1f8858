"""Secrets at rest: protected by a key of the operator's, which is set, changed and missed while a
cluster works."""

import pytest

from conftest import Node, eventually, nodes, refused
from functions import call
from functions import make as make_function
from plans import Load, ask, keyed_api, make_key, make_plan
from workload import leader_of

ONE, TWO = (f"the operator's key number {number}, 32 characters long" for number in (1, 2))
TELL = {"app.py": "import os\ndef handler(event, context):\n    return os.environ['TOLD']\n"}
# Of one import, which takes at most a thousand.
KEYS_IN_A_FILE = 1000
# Far more than are encrypted before anybody sees that it has begun.
FILES = 12


def key_file(node):
    return node.data.with_suffix(".key")


def restart(node, *keys):
    """Starts a node again that reads these keys from a file of its own."""
    assert node.stop() == 0, node.tail()
    key_file(node).write_text("\n".join(keys))
    node.environment["TURNPIKE_ENCRYPTION_KEY_FILE"] = str(key_file(node))
    node.start().wait_ready()


def encryption(node):
    status = node.status()
    return status and status["encryption"]


def lacking(node):
    """Which nodes the use of the key waits for, and why."""
    found = encryption(node)
    assert found["state"] == "waiting"
    return {one["node"]: one["why"] for one in found["lacking"]}


def wait_until_complete(node):
    return eventually(
        lambda: (found := encryption(node)) and found["state"] == "complete" and found,
        within=90,
        what="secrets that are all encrypted again",
    )


def value_of(node, key):
    return node.client().get_api_key(apiKey=key, includeValue=True)["value"]


def ends_with(node, message):
    """Starts a node that ends at once, and says why."""
    assert node.start().process.wait(60) == 1
    assert message in node.tail()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes with functions, and without a key."""
    place = lambda _: {"environment": {"TURNPIKE_FUNCTIONS": "on"}}
    with nodes(tmp_path_factory.mktemp("encryption"), 3, place) as started:
        yield started


@pytest.fixture(scope="module")
def secrets(cluster):
    """One secret of each kind, made before there is a key; and a URL that wants the API key."""
    client = cluster[0].client()
    api, url = keyed_api(cluster[0])
    key, value = make_key(client, make_plan(client, api))
    make_function(
        cluster[0].client("lambda"), "tell", TELL, Environment={"Variables": {"TOLD": "a secret"}}
    )
    certificate = client.generate_client_certificate()["clientCertificateId"]
    client.update_stage(
        restApiId=api,
        stageName="prod",
        patchOperations=[{"op": "replace", "path": "/clientCertificateId", "value": certificate}],
    )
    return key, value, url("/pets")


def test_a_cluster_with_secrets_is_given_a_key(cluster, secrets, tmp_path):
    key, value, url = secrets
    assert encryption(cluster[0]) is None
    restart(cluster[0], ONE)
    expected = {node.number: "no encryption key is configured" for node in cluster[1:]}
    eventually(lambda: lacking(cluster[0]) == expected, what="the nodes that lack the key")
    for node in cluster[1:]:
        restart(node, ONE)
    found = wait_until_complete(cluster[1])
    assert (found["left"], found["unreadable"]) == (0, 0)
    for node in cluster:
        assert encryption(node)["key"] == found["key"]
        assert value_of(node, key) == value
        there = url.replace(cluster[0].address("gateway"), node.address("gateway"))
        assert ask(there, value).status == 200
        assert call(node.client("lambda"), "tell").json() == "a secret"
        assert "failed to decrypt a client certificate's key" not in node.tail()

    # The cluster's secret alone opens nothing of all that.
    backup = tmp_path / "backup"
    assert cluster[0].command("cluster", "backup", backup).returncode == 0
    (tmp_path / "new").mkdir()
    new = Node(tmp_path / "new", 1, environment={"TURNPIKE_FUNCTIONS": "on"})
    new.start().wait_ready()
    try:
        rejected = new.command("cluster", "restore", backup)
        assert rejected.returncode == 1 and f"encryption key {found['key']}" in rejected.stderr
        restored = new.command("cluster", "restore", backup, "--allow-different-secret")
        assert restored.returncode == 0, restored.stderr
        assert f"they need the encryption key {found['key']}" in restored.stdout
        refused(lambda: value_of(new, key), "ConflictException", 409)
        shown = new.client("lambda").get_function_configuration(FunctionName="tell")
        assert "a secret" not in str(shown)
        restart(new, TWO, ONE)
        assert wait_until_complete(new)["unreadable"] == 0
        assert value_of(new, key) == value
        shown = new.client("lambda").get_function_configuration(FunctionName="tell")
        assert shown["Environment"]["Variables"] == {"TOLD": "a secret"}
    finally:
        new.stop()


def test_the_key_is_changed_under_traffic(cluster, secrets):
    key, value, url = secrets
    for node in cluster:
        if not encryption(node):
            restart(node, ONE)
    before = wait_until_complete(cluster[0])["key"]
    urls = [url.replace(cluster[0].address("gateway"), node.address("gateway")) for node in cluster]
    with Load(urls, value, clients=1) as load:
        for node in cluster[:2]:
            key_file(node).write_text(TWO)
        done = cluster[0].command("cluster", "rekey")
        assert done.returncode == 1
        assert f"node {cluster[2].number}: has a different encryption key, {before}" in done.stderr
        assert encryption(cluster[0])["key"] == before
        key_file(cluster[2]).write_text(TWO)
        done = cluster[1].command("cluster", "rekey")
        assert done.returncode == 0, done.stderr
        eventually(lambda: load.allowed > 20, what="requests with the key")
    assert set(load.counts) == {(200, "")}, load.counts
    after = wait_until_complete(cluster[2])["key"]
    assert after != before and after in done.stdout

    node = cluster[2]
    assert node.stop() == 0
    key_file(node).write_text(ONE)
    ends_with(node, f"encrypted with the encryption key {after}, but this node has {before}")
    file = node.environment.pop("TURNPIKE_ENCRYPTION_KEY_FILE")
    ends_with(node, f"encrypted with the encryption key {after}, but this node has no key")
    node.environment["TURNPIKE_ENCRYPTION_KEY_FILE"] = file
    key_file(node).write_text(TWO)
    node.start().wait_ready()
    assert value_of(node, key) == value


def test_a_node_that_has_decrypted_nothing_changes_the_key(tmp_path):
    with nodes(tmp_path, 3) as cluster:
        key, value = make_key(cluster[0].client())
        for node in cluster:
            restart(node, ONE)
        # The status would have a node decrypt the data key: the log says it as well.
        complete = "all secrets are encrypted with the encryption key"
        leader = eventually(
            lambda: next((node for node in cluster if complete in node.tail()), None),
            what="secrets that are all encrypted again",
        )
        for node in cluster:
            key_file(node).write_text(TWO)
        follower = next(node for node in cluster if node is not leader)
        done = follower.command("cluster", "rekey")
        assert done.returncode == 0, done.stderr
        assert "are now protected" in done.stdout
        for node in cluster:
            restart(node, TWO)
            assert value_of(node, key) == value


def test_another_node_goes_on_when_the_leader_dies(tmp_path):
    with nodes(tmp_path, 3) as cluster:
        client = cluster[0].client()
        for file in range(FILES):
            rows = [f"n{file}-{row},value-{file:04}-{row:012}" for row in range(KEYS_IN_A_FILE)]
            body = "\n".join(["Name,Key", *rows]).encode()
            (key, *_) = client.import_api_keys(body=body, format="csv")["ids"]
        for node in cluster:
            restart(node, ONE)
        begun = "re-encrypting secrets"
        leader = eventually(
            lambda: next((node for node in cluster if begun in node.tail()), None),
            what="the beginning",
        )
        leader.kill()
        others = [node for node in cluster if node is not leader]
        # Nothing is encrypted before another node leads.
        assert encryption(others[0])["left"] > 0
        wait_until_complete(leader_of(others))
        assert value_of(others[1], key) == f"value-{FILES - 1:04}-{0:012}"
        leader.start().wait_ready()
        assert wait_until_complete(leader)["unreadable"] == 0
