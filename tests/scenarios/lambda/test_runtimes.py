"""The choice of interpreters, runtimes that no node can run, and the AWS SDKs."""

import json
import os
import sys

import boto3
import botocore.config
import pytest

from conftest import nodes
from functions import ECHO, NODE, call, make, package
from manual import block, free_ports, quickstart, run

#: Claims a version, and runs the tests' Python without its installed packages.
PYTHON_AS = """#!/bin/sh
[ "$1" = -c ] && echo "$0" && echo {0} && exit
CHOSEN={0} exec {1} -S "$@"
"""
CHOSEN = {"app.py": "import os\ndef handler(event, context):\n    return os.environ['CHOSEN']"}
BOTO = {"app.py": "import boto3\ndef handler(event, context):\n    return boto3.__version__"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """The first node has several Pythons and no Node.js. The second has the host's programs."""
    programs = tmp_path_factory.mktemp("programs")
    for name, version in [("python3.9", "3.9"), ("python3", "3.11"), ("python3.13", "3.13")]:
        (programs / name).write_text(PYTHON_AS.format(version, sys.executable))
        (programs / name).chmod(0o755)
    paths = {1: str(programs), 2: os.environ["PATH"]}
    place = lambda number: {"environment": {"TURNPIKE_FUNCTIONS": "on", "PATH": paths[number]}}
    project = tmp_path_factory.mktemp("runtimes")
    (project / "package.json").write_text('{"type": "module"}')
    with nodes(project, 2, place) as started:
        yield started


@pytest.fixture(scope="module")
def client(cluster):
    return cluster[0].client("lambda")


@pytest.mark.parametrize(
    ("wanted", "chosen"), [("3.9", "3.9"), ("3.10", "3.11"), ("3.12", "3.13"), ("3.14", "3.13")]
)
def test_the_best_installed_interpreter_is_used(client, wanted, chosen):
    name = wanted.replace(".", "-")
    make(client, name, CHOSEN, f"python{wanted}")
    assert call(client, name).json() == chosen


def test_a_runtime_that_no_node_can_run_is_reported_at_creation(client):
    created = make(client, "java", ECHO, "java21")
    for found in (created, client.get_function(FunctionName="java")["Configuration"]):
        assert (found["State"], found["StateReasonCode"]) == ("Active", "InvalidRuntime")
        assert "can't run java21" in found["StateReason"]
    # Only the other node has Node.js.
    assert "StateReason" not in client.update_function_configuration(
        FunctionName="java", Runtime=NODE
    )


def test_a_missing_interpreter_is_reported_at_creation(tmp_path):
    place = lambda number: {"environment": {"TURNPIKE_FUNCTIONS": "on", "PATH": str(tmp_path)}}
    with nodes(tmp_path, 1, place) as (node,):
        assert "no node on its PATH" in make(node.client("lambda"), "a", ECHO, NODE)["StateReason"]
        done = node.command("functions", "install-sdks", "--data", node.data)
        assert done.returncode == 1 and "npm is not on the PATH" in done.stderr
        done = node.command(
            "functions", "install-sdks", "--functions=on", "--data", tmp_path / "no"
        )
        assert done.returncode == 1 and "does not exist" in done.stderr


def test_a_project_around_the_data_directory_does_not_set_the_module_type(cluster):
    client = cluster[1].client("lambda")
    make(client, "commonjs", {"app.js": "exports.handler = async () => 1"}, NODE, Timeout=30)
    assert call(client, "commonjs").json() == 1


def test_the_command_in_the_error_installs_boto3(cluster, client, tmp_path):
    make(client, "boto", BOTO)
    command = call(client, "boto").json()["errorMessage"].split("`")[1].split()
    assert command[:3] == ["turnpike", "functions", "install-sdks"]
    wheel = {
        "boto3/__init__.py": "__version__ = '1.0'",
        "boto3-1.0.dist-info/METADATA": "Metadata-Version: 2.1\nName: boto3\nVersion: 1.0\n",
        "boto3-1.0.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n",
        "boto3-1.0.dist-info/RECORD": "",
    }
    (tmp_path / "boto3-1.0-py3-none-any.whl").write_bytes(package(wheel))
    offline = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(tmp_path)}
    done = cluster[1].command(*command[1:], "--language", "python", "--output", "json", **offline)
    assert json.loads(done.stdout)["installed"][0]["name"] == "boto3", done.stderr
    assert call(client, "boto").json() == "1.0"


def test_each_interpreter_gets_its_own_sdk(cluster, client, tmp_path):
    # Each stand-in for pip installs a boto3 that names its interpreter.
    installer = """#!/bin/sh
[ "$1" = -m ] || exec /bin/echo Python {0}.0
while [ "$1" != --target ]; do shift; done
/bin/mkdir -p "$2/boto3" && echo "__version__ = '{0}'" >"$2/boto3/__init__.py"
"""
    for name, version in [("python3.9", "3.9"), ("python3", "3.11")]:
        (tmp_path / name).write_text(installer.format(version))
        (tmp_path / name).chmod(0o755)
    done = cluster[0].command(
        "functions", "install-sdks", "--data", cluster[0].data, PATH=str(tmp_path)
    )
    assert "installed boto3 for Python 3.9" in done.stdout, done.stderr
    for runtime, expected in [("python3.9", "3.9"), ("python3.13", "3.11")]:
        make(client, name := runtime.replace(".", "-"), BOTO, runtime)
        assert call(client, name).json() == expected


@pytest.mark.parametrize(
    ("runtime", "file", "source", "advice"),
    [
        (NODE, "app.mjs", "import '@aws-sdk/client-ec2'", "--package @aws-sdk/client-ec2`"),
        ("nodejs16.x", "app.js", "exports.handler = () => require('aws-sdk')", "install-sdks"),
        (NODE, "app.js", "require('aws-sdk/clients/s3')", "Add it to the function's package"),
    ],
)
def test_a_missing_javascript_sdk_is_explained(cluster, runtime, file, source, advice):
    client, name = cluster[1].client("lambda"), f"sdk-{len(source)}"
    make(client, name, {file: source}, runtime, Timeout=30)
    assert advice in call(client, name).json()["errorMessage"]


def test_the_real_sdks_are_installed_for_a_quickstart(tmp_path):
    """Downloads the SDKs from the configured registries."""
    sources = {
        "python3.12": ("app.py", BOTO["app.py"].replace("__version__", "__file__")),
        NODE: (
            "app.mjs",
            "import '@aws-sdk/lib-dynamodb'\nexport const handler = async () => 'v3'",
        ),
        "nodejs16.x": ("app.js", "require('aws-sdk')\nexports.handler = async () => 'v2'"),
    }
    with quickstart(tmp_path, free_ports(), arguments=["--functions", "on"]):
        run(block("sdks"), tmp_path, timeout=900)
        left = json.loads((tmp_path / ".turnpike/quickstart.json").read_text())
        session = boto3.Session(left["access_key_id"], left["secret_access_key"], None, "us-east-1")
        patient = botocore.config.Config(read_timeout=150)
        client = session.client("lambda", endpoint_url=left["endpoint"], config=patient)
        for number, (runtime, (file, source)) in enumerate(sources.items()):
            make(client, f"f{number}", {file: source}, runtime, MemorySize=256, Timeout=60)
        python, *javascript = (call(client, f"f{number}").json() for number in range(3))
    assert "/sdks/python/boto3/" in python and javascript == ["v3", "v2"]
