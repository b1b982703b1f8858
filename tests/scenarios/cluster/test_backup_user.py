"""The built-in backup user can create backups, and nothing else."""

import json

import pytest

from conftest import Node, eventually, refused
from manual import block, run

USER = "TURNPIKEBACKUPUSER"
FIRST, SECOND = "first-key-0123456789", "second-key-0123456789"


def as_user(node, secret, *words):
    no_root = dict.fromkeys(["TURNPIKE_ROOT_ACCESS_KEY_ID", "TURNPIKE_ROOT_SECRET_ACCESS_KEY"], "")
    user = {"AWS_ACCESS_KEY_ID": USER, "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": ""}
    return node.command("cluster", *words, **no_root, **user)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    directory = tmp_path_factory.mktemp("backup-user")
    run(block("backup_key"), directory)
    node = Node(directory, 1)
    node.key_file = directory / "backup.key"
    try:
        yield node.start("--backup-key-file", node.key_file).wait_ready()
    finally:
        node.kill()


def use_key(node, key, directory):
    node.key_file.write_text(f"{key}\n")
    works = lambda: as_user(node, key, "backup", directory / "probe", "--force").returncode == 0
    eventually(works, what="the new key", pause=0.2)


def test_the_example_of_the_manual_creates_a_dated_backup(node):
    directory = node.key_file.parent
    run(f"export TURNPIKE_ADMIN_URL={node.admin}\n" + block("dated_backup"), directory)
    assert len(list(directory.glob("backups/turnpike-*Z.backup"))) == 1


def test_a_changed_key_replaces_the_old_one_and_a_failed_backup_deletes_nothing(node, tmp_path):
    use_key(node, FIRST, tmp_path)
    use_key(node, SECOND, tmp_path)
    old = tmp_path / "a-20200101T000000Z.backup"
    old.touch()
    words = ["backup", tmp_path / "a", "--dated", "--keep=1", "--output=json"]
    done = as_user(node, FIRST, *words)
    assert done.returncode == 1 and "403" in done.stderr and old.exists()
    # As in a Kubernetes Secret that was created from the key file.
    done = as_user(node, f"{SECOND}\n", *words)
    assert json.loads(done.stdout)["deleted"] == [str(old)] and not old.exists()


def test_the_user_can_do_nothing_else(node, tmp_path):
    use_key(node, FIRST, tmp_path)
    for words in (["status"], ["token"], ["rekey"], ["restore", tmp_path / "probe"]):
        done = as_user(node, FIRST, *words)
        assert done.returncode == 1 and "user/turnpike:backup" in done.stderr, done.stderr
    client = lambda service: node.client(service, key=USER, secret=FIRST)
    refused(client("apigateway").get_api_keys, "AccessDeniedException", 403)
    refused(lambda: client("iam").create_user(UserName="a"), "AccessDenied", 403)
    anyone = {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole"}
    trust = json.dumps({"Version": "2012-10-17", "Statement": [anyone]})
    role = node.client("iam").create_role(RoleName="open", AssumeRolePolicyDocument=trust)["Role"]
    assume = lambda: client("sts").assume_role(RoleArn=role["Arn"], RoleSessionName="one")
    refused(assume, "AccessDenied", 403)
    # As on AWS, no policy can deny this call. The session must not be a way around the policy.
    session = client("sts").get_session_token()["Credentials"]
    key, secret, token = (session[it] for it in ("AccessKeyId", "SecretAccessKey", "SessionToken"))
    temporary = node.client(key=key, secret=secret, token=token)
    with pytest.raises(temporary.exceptions.ClientError):
        temporary.get_api_keys()


def test_without_a_usable_key_there_is_no_such_user(one, tmp_path):
    assert "403" in as_user(one, FIRST, "backup", tmp_path / "a").stderr
    (tmp_path / "short").write_text("short\n")
    node = Node(tmp_path, 1).start("--backup-key-file", tmp_path / "short")
    try:
        assert node.process.wait(60) != 0
    finally:
        node.kill()
    assert "expected 16 to 1024 characters" in node.tail()
