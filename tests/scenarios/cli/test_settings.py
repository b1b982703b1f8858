"""How a node is given its settings: flags, variables, a file; and secrets, which may have files of
their own."""

import json

import pytest

from commands import turnpike
from conftest import Node, eventually


def settings(*words, **environment):
    """What `turnpike config print` says, by the names of the settings."""
    done = turnpike("config", "print", "--output", "json", *words, **environment)
    assert done.returncode == 0, done.stderr
    return {each.pop("name"): each for each in json.loads(done.stdout)["settings"]}


def test_the_nearer_place_takes_precedence(tmp_path):
    file = tmp_path / "turnpike.toml"
    file.write_text("workers = 2\nregion = 'eu-west-1'\n\njoin = ['a:1', 'b:1']\nlearner = true\n")
    found = settings("--region", "us-west-2", CONFIG=file, WORKERS=3, REGION="eu-north-1")
    place = f"{file}, line "
    for name, value, source, where in [
        ("region", "us-west-2", "flag", "--region"),
        ("workers", 3, "variable", "TURNPIKE_WORKERS"),
        ("join", ["a:1", "b:1"], "file", place + "4"),
        ("learner", True, "file", place + "5"),
        ("max-request-mib", 10, "default", None),
        ("edge", None, "default", None),
        ("admin-auth", "on", "default", None),
    ]:
        assert found[name] == {"value": value, "source": source, "place": where}, name


@pytest.mark.parametrize(
    "encoding, newline",
    [("utf-8", "\n"), ("utf-8", "\r\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")],
)
def test_files_are_read_as_people_save_them(tmp_path, encoding, newline):
    file = tmp_path / "turnpike.toml"
    file.write_text("# é\nworkers = 2\n", encoding=encoding, newline=newline)
    assert settings("--config", file)["workers"]["value"] == 2


@pytest.mark.parametrize(
    "content, expected",
    [
        (b"workers = 1\nworkrs = 2", "line 2: unknown setting workrs; did you mean workers?"),
        (b"workers = '1'", "line 1: workers must be an unquoted integer"),
        (b"workers = 1\nworkers = 1", "line 2: workers: duplicate key"),
        (b"\nregion = us", "line 2: region: "),
        (b"config = 'x'", "line 1: unknown setting config"),
        (b"region = '\xe9'", "line 1 is not UTF-8: save the file as UTF-8"),
        ("workers = 1".encode("utf-16-le"), "line 1 has a NUL character: save the file as UTF-8"),
        (
            b"functions-user = 'root'",
            "not provided: --functions <DIR>; see --help; functions-user is set in {file}, line 1",
        ),
    ],
)
def test_mistakes_in_a_file_are_located(tmp_path, content, expected):
    file = tmp_path / "turnpike.toml"
    file.write_bytes(content)
    done = turnpike("serve", "--config", file, "--data", tmp_path / "data")
    assert done.returncode == 2
    assert expected.format(file=file) in done.stderr
    assert str(file) in done.stderr
    assert len(done.stderr.splitlines()) == 1


def test_a_node_takes_its_secrets_from_the_settings_file(tmp_path):
    file = tmp_path / "turnpike.toml"
    node = Node(tmp_path, 1)
    names = ["cluster-secret", "root-access-key-id", "root-secret-access-key"]
    secrets = {name: variable(node, name) for name in names}
    lines = [f"{name} = {json.dumps(value)}" for name, value in secrets.items()]
    file.write_text("\n".join(["account = '123456789012'", *lines]))
    file.chmod(0o644)
    printed = turnpike("config", "print", "--config", file)
    assert not any(value in printed.stdout for value in secrets.values())
    assert "is world-readable" in printed.stderr
    node.start("--config", str(file)).wait_ready()
    assert "is world-readable" in node.tail()
    assert node.client("sts").get_caller_identity()["Account"] == "123456789012"
    assert node.stop() == 0
    file.chmod(0o640)
    assert "world-readable" not in turnpike("config", "print", "--config", file).stderr


def variable(node, name):
    """Takes a setting's variable away from a node, and gives what it said."""
    return node.environment.pop("TURNPIKE_" + name.upper().replace("-", "_"))


def test_secrets_have_files_of_their_own(tmp_path):
    def in_files(node, *names):
        for name in names:
            file = tmp_path / f"{node.number}-{name}"
            file.write_text(variable(node, name) + "\n")
            node.environment["TURNPIKE_" + name.upper().replace("-", "_") + "_FILE"] = str(file)

    first = Node(tmp_path, 1)
    in_files(first, "cluster-secret", "root-access-key-id", "root-secret-access-key")
    first.start().wait_ready()
    # Commands find the root credentials in the same way.
    token = first.command("cluster", "token").stdout.strip()
    second = Node(tmp_path, 2, first.address("cluster"), {"TURNPIKE_JOIN_TOKEN": token})
    variable(second, "cluster-secret")
    in_files(second, "join-token")
    second.start().wait_ready()
    eventually(lambda: len(first.status()["members"]) == 2, what="both members")
    assert [node.stop() for node in (second, first)] == [0, 0]


def test_a_secret_is_given_once_and_is_not_empty(tmp_path):
    empty, full = tmp_path / "empty", tmp_path / "full"
    empty.write_text("\n")
    full.write_text("x" * 20)
    serve = ["serve", "--bootstrap", "--data", tmp_path / "data"]
    for name in ["CLUSTER_SECRET", "JOIN_TOKEN", "ROOT_ACCESS_KEY_ID", "ROOT_SECRET_ACCESS_KEY"]:
        done = turnpike(*serve, **{name: "x" * 20, f"{name}_FILE": full})
        assert done.returncode == 1
        assert f"both TURNPIKE_{name} and the file {full}" in done.stderr
    for name in ["CLUSTER_SECRET", "JOIN_TOKEN", "ROOT_ACCESS_KEY_ID", "ROOT_SECRET_ACCESS_KEY"]:
        done = turnpike(*serve, **{f"{name}_FILE": empty})
        assert done.returncode == 1
        assert f"in {empty}: the file is empty" in done.stderr
    # A command that calls nodes reads the same files.
    done = turnpike("cluster", "status", ROOT_ACCESS_KEY_ID_FILE=empty)
    assert f"in {empty}: the file is empty" in done.stderr
    assert not (tmp_path / "data").exists()


def test_the_encryption_key_is_given_once_and_never_shown(tmp_path):
    key, file = "a key that nobody is to see, 32 characters", tmp_path / "turnpike.toml"
    serve = ["serve", "--bootstrap", "--data", tmp_path / "data"]
    for given, expected in [
        ({"": key, "_COMMAND": "cat key"}, "set only one of them"),
        ({"": key, "_FILE": file}, "set only one of them"),
        ({"": key[:31]}, "line 1: an encryption key must have at least 32 characters"),
        ({"_COMMAND": "cat 'key"}, "an unclosed quote or a trailing backslash"),
        ({"_COMMAND": f"sh -c 'echo {key} >&2; exit 3'"}, "failed with exit status: 3"),
    ]:
        given = {f"ENCRYPTION_KEY{suffix}": value for suffix, value in given.items()}
        done = turnpike(*serve, **given)
        assert done.returncode != 0 and expected in done.stderr, done.stderr
        assert key[:20] not in done.stdout + done.stderr
    file.write_text(f"encryption-key = '{key}'\n")
    assert settings("--config", file)["encryption-key"]["value"] == "********"
    # What is nearer takes precedence, whichever way it is given.
    found = settings("--config", file, ENCRYPTION_KEY_COMMAND="cat key")
    assert found["encryption-key"]["source"] == "default"
    assert found["encryption-key-command"]["value"] == "cat key"
