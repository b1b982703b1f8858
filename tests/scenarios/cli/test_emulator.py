"""`--aws-endpoint`, and the application in docs/applications.md, against plain moto."""

import json
import os
import re
import shlex
import subprocess
import sys
import time

import boto3
import pytest

from conftest import BINARY, TOOLS, eventually, free_port, nodes
from manual import ROOT, block, clean_environment, free_ports, quickstart

CLUSTER, EMULATOR = "http://127.0.0.1:1", "http://127.0.0.1:2"


def turnpike(directory, *arguments, **variables):
    return subprocess.run(
        [os.path.realpath(BINARY), *arguments],
        cwd=directory,
        env=clean_environment() | variables,
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
    )


# Sends the calls for other services to the emulator, and not through the cluster.
ENV = ("env", "--aws-endpoint", EMULATOR)


@pytest.fixture
def stopped(tmp_path):
    """The directory of a quickstart that had an emulator."""
    left = dict.fromkeys(["region", "access_key_id", "secret_access_key"], "it")
    left |= {"endpoint": CLUSTER, "aws_endpoint": EMULATOR, "backend_port": 1}
    directory = tmp_path / "with 'a' \"space\""
    (directory / ".turnpike").mkdir(parents=True)
    (directory / ".turnpike/quickstart.json").write_text(json.dumps(left))
    return directory


@pytest.mark.skipif(
    not (TOOLS / "sam/installed").exists(), reason="tests/fetch-tools has not installed the tool"
)
def test_four_commands_give_an_api_a_function_and_a_table(tmp_path, moto):
    commands = block("applications_install") + block("applications_start")
    install, emulator, start, deploy = (commands + block("applications_deploy")).splitlines()
    # The tests' own tools and the `moto` fixture stand for the first two commands.
    assert shlex.split(install) == ["pip", "install", "moto[server]", "aws-sam-cli"]
    assert emulator == "moto_server &"
    (tmp_path / "template.yaml").write_text(block("applications_template"))
    # Only this keeps SAM from asking for its latest version.
    (tmp_path / ".aws-sam").mkdir()
    (tmp_path / ".aws-sam/metadata.json").write_text(json.dumps({"lastVersionCheck": time.time()}))
    # The function's interpreter is that of the virtual environment.
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/python3.12").write_text(f'#!/bin/sh\nexec {sys.executable} "$@"\n')
    (tmp_path / "bin/python3.12").chmod(0o755)
    home = {"HOME": str(tmp_path), "PATH": f"{tmp_path}/bin:{os.environ['PATH']}"}
    flags = start.replace("http://localhost:5000", moto).split()[2:]
    with quickstart(tmp_path, free_ports(), home, flags) as printed:
        assert re.search(rf"Other AWS services +{moto}\n", printed)
        sam = {"SAM_CLI_TELEMETRY": "0", "SAM_CLI_POLL_DELAY": "0.5", "COLUMNS": "200"}
        sam |= home | {"PATH": f"{TOOLS}/sam/bin:{os.environ['PATH']}"}
        done = turnpike(tmp_path, *deploy.split()[1:], **sam)
        assert done.returncode == 0, done.stdout + done.stderr
        url = re.search(r"https://\S+/visits", done.stdout).group()
        curl = ["env", "--", "curl", "--noproxy", "*", url]
        assert [json.loads(turnpike(tmp_path, *curl).stdout) for _ in range(2)] == [
            {"visits": 1},
            {"visits": 2},
        ]
    tables = boto3.Session("test", "test", region_name="us-east-1").client(
        "dynamodb", endpoint_url=moto
    )
    (name,) = (it for it in tables.list_tables()["TableNames"] if it.startswith("visits-"))
    assert tables.scan(TableName=name)["Items"] == [{"id": {"S": "home"}, "visits": {"N": "2"}}]
    tables.delete_table(TableName=name)


@pytest.mark.parametrize(("flags", "s3"), [([], EMULATOR), (["--deploy-tools"], CLUSTER)])
def test_env_divides_the_services(stopped, monkeypatch, flags, s3):
    printed = turnpike(stopped, *ENV, *flags).stdout
    variables = dict(shlex.split(line)[1].split("=", 1) for line in printed.splitlines())
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    expected = dict.fromkeys(["apigateway", "cloudformation", "lambda", "ssm", "sts"], CLUSTER)
    expected |= dict.fromkeys(["dynamodb", "sqs"], EMULATOR) | {"s3": s3, "events": CLUSTER}
    session = boto3.Session(region_name="us-east-1")
    assert {name: session.client(name).meta.endpoint_url for name in expected} == expected
    assert variables["AWS_ENDPOINT_URL_EC2"] == EMULATOR
    assert variables["AWS_ENDPOINT_URL_S3_CONTROL"] == "http://localhost:1"


def test_the_provider_block_divides_the_services(stopped):
    printed = turnpike(stopped, *ENV, "--shell", "terraform").stdout
    endpoints = re.findall(r'^    (\w+) += "(.*)"$', printed, re.M)
    assert len(dict(endpoints)) == len(endpoints)
    expected = {
        "lambda": CLUSTER,
        "ssm": CLUSTER,
        "events": CLUSTER,
        "s3": EMULATOR,
        "dynamodb": EMULATOR,
        "ec2": EMULATOR,
    }
    assert expected.items() <= dict(endpoints).items()


@pytest.mark.skipif(
    not (TOOLS / "deploy/installed").exists(), reason="tests/fetch-tools has not installed the tool"
)
def test_the_sdk_of_the_serverless_framework_divides_the_services(stopped):
    script = """const AWS = require("aws-sdk");
        for (const it of ["Lambda", "S3", "DynamoDB"]) console.log(new AWS[it]().endpoint.href);
        console.log(process.title);"""
    more = {"NODE_PATH": f"{TOOLS}/deploy/node_modules", "NODE_OPTIONS": "--title=kept"}
    done = turnpike(stopped, *ENV, "--deploy-tools", "--", "node", "-e", script, **more)
    assert done.stdout.split() == [f"{CLUSTER}/", f"{CLUSTER}/", f"{EMULATOR}/", "kept"], done
    preload = (stopped / ".turnpike/serverless-endpoint.cjs").read_text()
    assert preload == (ROOT / "docs/serverless-endpoint.cjs").read_text()


def test_env_runs_a_command(stopped):
    script = 'echo "$AWS_ENDPOINT_URL ${AWS_SESSION_TOKEN-removed}"; exit 7'
    done = turnpike(stopped, *ENV, "--", "sh", "-c", script, AWS_SESSION_TOKEN="old")
    assert (done.returncode, done.stdout) == (7, f"{EMULATOR} removed\n")
    done = turnpike(stopped, *ENV, "--", "./missing")
    assert done.returncode == 1 and "can't run ./missing" in done.stderr


@pytest.mark.parametrize(
    ("flag", "value", "message"),
    [
        ("--aws-endpoint", "localhost:5000", "expected a URL such as"),
        ("--aws-endpoint", "http://localhost:5000?a", "must not have credentials, a query"),
        ("--region", "eu-west", "expected a region such as"),
    ],
)
def test_invalid_flags_are_rejected(tmp_path, flag, value, message):
    done = turnpike(tmp_path, "quickstart", flag, value)
    assert done.returncode == 2 and message in done.stderr


def test_an_unreachable_emulator_is_reported(tmp_path):
    url = f"http://127.0.0.1:{free_port()}"
    done = turnpike(tmp_path, "quickstart", "--aws-endpoint", url)
    assert done.returncode == 1
    assert f"can't connect to the emulator at {url}; start it first" in done.stderr
    with nodes(tmp_path, 1, lambda _: {"environment": {"TURNPIKE_AWS_ENDPOINT": url}}) as (node,):
        eventually(lambda: f"can't connect to the emulator at {url}" in node.tail())
