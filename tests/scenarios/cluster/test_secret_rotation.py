"""Rotation of the cluster secret: under traffic, in the wrong order, and with backups."""

import contextlib
import functools
import itertools
import json
import threading

from conftest import CLUSTER_SECRET, Node, eventually, nodes, refused
from consoles import Visitor
from plans import ask, keyed_api, make_key, make_plan
from releases import founded_by_previous, needs_previous
from workload import Threads, leader_of

OLD, NEW, THIRD = CLUSTER_SECRET, "the new secret of the cluster", "the third cluster secret"


def give(node, secret, next_secret=""):
    """Sets the secrets for the node's next start. Without `secret`, it uses its stored one."""
    node.environment.pop("TURNPIKE_CLUSTER_SECRET", None)
    node.environment |= {"TURNPIKE_CLUSTER_SECRET": secret} if secret else {}
    node.environment["TURNPIKE_NEXT_CLUSTER_SECRET"] = next_secret
    return node


def restart(node, *secrets):
    node.stop()
    give(node, *secrets).start().wait_ready()


def fails_to_start(node, message, *secrets):
    if node.process:
        node.stop()
    try:
        assert give(node, *secrets).start().process.wait(90) == 1
    finally:
        node.kill()
    assert message in node.tail().strip().splitlines()[-1]


def rotate(node):
    done = node.command("cluster", "rotate-secret", "--output", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def rejects_rotation(node, message):
    done = node.command("cluster", "rotate-secret")
    assert done.returncode == 1 and "Nothing was changed" in done.stderr and message in done.stderr


def session_of(node):
    """The options of a client with a new session of the root user."""
    given = node.client("sts").get_session_token()["Credentials"]
    names = {"key": "AccessKeyId", "secret": "SecretAccessKey", "token": "SessionToken"}
    return {option: given[name] for option, name in names.items()}


class Keys:
    """An API that requires keys, and the keys that were created for it."""

    def __init__(self, node):
        self.api, _ = keyed_api(node)
        self.plan = make_plan(node.client(), self.api)
        self.made = [make_key(node.client(), self.plan)]

    def add(self, client):
        self.made.append(make_key(client, self.plan))

    def check(self, node, client=None, made=None):
        client = client or node.client()
        for key, value in made or self.made:
            assert client.get_api_key(apiKey=key, includeValue=True)["value"] == value
            assert ask(node.url(self.api, "prod", "/pets"), value).status == 200


class Traffic(Threads):
    """Creates and uses keys without retries, on the nodes that a load balancer would choose."""

    def __init__(self, cluster, keys):
        self.clients = {node: node.client() for node in cluster}
        self.serving, self.keys, self.failures = list(cluster), keys, []
        self.lock, self.over = threading.Lock(), threading.Event()
        self.threads = [threading.Thread(target=self.run, daemon=True)]

    def run(self):
        for turn in itertools.count():
            if self.over.wait(0.4):
                return
            with self.lock:
                writer, reader = (self.serving[(turn + n) % len(self.serving)] for n in (0, 1))
                try:
                    self.keys.add(self.clients[writer])
                    ends = [self.keys.made[0], self.keys.made[-1]]
                    self.keys.check(reader, self.clients[reader], ends)
                except Exception as error:
                    self.failures.append(error)

    def progress(self):
        goal = len(self.keys.made) + 3
        eventually(lambda: self.failures or len(self.keys.made) >= goal, within=90, what="writes")
        assert not self.failures

    @contextlib.contextmanager
    def without(self, node):
        with self.lock:
            self.serving.remove(node)
        yield
        with self.lock:
            self.serving.append(node)
        self.progress()


@contextlib.contextmanager
def restored(directory, secret, backup):
    """A new cluster with this secret, and the result of a restore into it."""
    directory.mkdir()
    place = lambda _: {"environment": {"TURNPIKE_CLUSTER_SECRET": secret}}
    with nodes(directory, 1, place) as (node,):
        yield node, node.command("cluster", "restore", backup)


def test_three_nodes_rotate_the_secret_under_traffic(tmp_path):
    with nodes(tmp_path, 3) as cluster:
        first, second, third = cluster
        keys, session, visitor = Keys(first), session_of(first), Visitor(first).as_root()
        token = first.command("cluster", "token").stdout.strip()
        assert first.status()["secret"] is None
        rejects_rotation(first, "no node has a next secret")
        with Traffic(cluster, keys) as traffic:
            for node in cluster:
                if node is third:
                    rejects_rotation(first, f"node {third.number} does not have the next secret")
                with traffic.without(node):
                    if node is second:
                        fails_to_start(node, "has as its next secret", NEW, OLD)
                    if node is third:
                        node.stop()
                        rejects_rotation(first, f"node {third.number} does not respond")
                        fails_to_start(node, "run `turnpike cluster rotate-secret`", NEW)
                    restart(node, OLD, NEW)
            assert (
                "run `turnpike cluster rotate-secret`" in first.command("cluster", "status").stdout
            )
            switched = rotate(second)
            assert (switched["changed"], switched["state"]) == (True, "switched")
            assert not rotate(third)["changed"]
            traffic.progress()
            assert third.client(**session).get_rest_apis() and visitor.is_in()
            new_session = session_of(third)
            # The old secret can create such tokens, so they must not lead to the new secret.
            joiner = Node(tmp_path, 4, first.address("cluster"), {"TURNPIKE_JOIN_TOKEN": token})
            fails_to_start(joiner, "a cluster secret that is not in use", None)
            for node in cluster:
                with traffic.without(node):
                    if node is third:
                        fails_to_start(node, "set cluster-secret to the new secret", OLD)
                    restart(node, NEW)
        assert not traffic.failures
        eventually(lambda: first.status()["secret"]["left"] == 0, within=90, what="re-encryption")
        assert first.status()["secret"]["state"] == "complete"
        keys.check(third)
        value = keys.made[0][1]
        refused(lambda: make_key(first.client(), value=value), "ConflictException", 409)
        for node in cluster:
            assert node.client(**new_session).get_rest_apis()
            refused(node.client(**session).get_rest_apis, "UnrecognizedClientException", 403)
            assert OLD not in node.tail() and NEW not in node.tail()
        assert not visitor.is_in()
        fails_to_start(joiner, "does not match this node's cluster secret", OLD)
        assert len(first.status()["members"]) == 3


def test_a_stored_secret_is_rotated_twice_and_each_backup_needs_the_secret_of_its_time(tmp_path):
    node = give(Node(tmp_path, 1), None).start().wait_ready()
    stored = node.data / "cluster.secret"
    generated, backups = stored.read_text(), {}

    def back_up(secret):
        keys.add(node.client())
        backups[secret] = (tmp_path / f"backup{len(backups)}", list(keys.made))
        done = node.command("cluster", "backup", backups[secret][0], TURNPIKE_CLUSTER_SECRET=secret)
        assert done.returncode == 0, done.stderr

    try:
        keys = Keys(node)
        back_up(generated)
        fails_to_start(node, "has as its next secret", NEW, generated)
        for secret in (NEW, THIRD):
            restart(node, None, secret)
            assert rotate(node)["changed"]
            node.kill()
            assert stored.read_text() == secret
            restart(node, None)
            keys.check(node)
        eventually(lambda: node.status()["secret"]["left"] == 0, within=90, what="re-encryption")
        back_up(THIRD)
        restart(node, None, generated)
        rejects_rotation(node, "a retired secret can't be used again")
    finally:
        node.kill()
    for number, (secret, (backup, made)) in enumerate(backups.items()):
        (other,) = backups.keys() - {secret}
        with restored(tmp_path / f"new{number}", secret, backup) as (new, done):
            assert done.returncode == 0, done.stderr
            keys.check(new, made=made)
        with restored(tmp_path / f"other{number}", other, backup) as (new, done):
            assert done.returncode == 1 and "different cluster secret" in done.stderr
            new.command("cluster", "restore", backup, "--allow-different-secret")
            for key, _ in made:
                read = functools.partial(new.client().get_api_key, apiKey=key, includeValue=True)
                refused(read, "ConflictException", 409)


def test_a_wrong_secret_at_the_start_of_a_rotation_does_not_lock_the_right_one_out(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        keys = Keys(node)
        fails_to_start(node, "belong to neither", THIRD, NEW)
        restart(node, OLD, NEW)
        keys.check(node)


@needs_previous
def test_a_member_of_the_previous_release_takes_part_in_a_rotation(tmp_path):
    place = lambda number: {
        "environment": {"TURNPIKE_NEXT_CLUSTER_SECRET": NEW},
        **founded_by_previous(number),
    }
    with nodes(tmp_path, 3, place) as (previous, new, _):
        keys = Keys(new)
        rotate(new)
        restart(previous, NEW)
        keys.add(previous.client())
        keys.check(previous)
        keys.check(new)


def test_a_rotation_with_an_encryption_key_survives_crashes(tmp_path):
    key = {"TURNPIKE_ENCRYPTION_KEY": "an encryption key of 32 characters or more"}
    with nodes(tmp_path, 3, lambda _: {"environment": key}) as cluster:
        first = cluster[0]
        keys = Keys(first)
        fails_to_start(cluster[2], "the other members reject this node's cluster secret", NEW)
        for node in reversed(cluster):
            restart(node, OLD, NEW)
        doctor = first.command("doctor", "--data", first.data, "--admin", first.address("admin"))
        assert "run `turnpike cluster rotate-secret`" in doctor.stdout
        assert rotate(leader_of(cluster))["changed"]
        keys.add(first.client())
        for node in cluster:
            node.kill()
        # Without a majority, a node serves from its own data.
        give(first, NEW).start().wait_ready()
        assert ask(first.url(keys.api, "prod", "/pets"), keys.made[0][1]).status == 200
        give(cluster[1], OLD, NEW).start().wait_ready()
        give(cluster[2], NEW).start().wait_ready()
        keys.add(cluster[1].client())
        for node in cluster:
            keys.check(node)
