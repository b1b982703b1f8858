"""The CDK, the SAM CLI, the Serverless Framework and the AWS CLI deploy tests/stacks/tools/.

The commands and variables that docs/stacks.md#deploy-tools shows are taken from that page.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from conftest import BINARY, KEY, SECRET, TOOLS, Node, fetch, nodes
from manual import ROOT, block

PROJECTS = ROOT / "tests/stacks/tools"
SETTINGS = {
    "AWS_ACCESS_KEY_ID": KEY,
    "AWS_SECRET_ACCESS_KEY": SECRET,
    "AWS_DEFAULT_REGION": "us-east-1",
    # Its linter of templates takes seven seconds a run.
    "CDK_VALIDATION": "false",
    # Node.js would compile tens of megabytes of scripts for each command.
    "NODE_COMPILE_CACHE": f"{TOOLS}/node-cache",
    "NODE_PATH": f"{TOOLS}/deploy/node_modules",
    "PATH": f"{TOOLS}/deploy/node_modules/.bin:{os.environ['PATH']}",
    # No tool calls anybody but the node.
    "AWS_EC2_METADATA_DISABLED": "true",
    "CDK_DISABLE_CLI_TELEMETRY": "true",
    "CDK_DISABLE_VERSION_CHECK": "true",
    "SAM_CLI_TELEMETRY": "0",
    "SLS_NOTIFICATIONS_MODE": "off",
    # The first command in each home directory would compile the schema of configurations.
    "SLS_SCHEMA_CACHE_BASE_DIR": f"{TOOLS}/node-cache",
    "SLS_TELEMETRY_DISABLED": "1",
}
# Makes the CDK use the previous command's templates, instead of running the app again.
SYNTHESIZED = "--app cdk.out"


def exported(script: str) -> dict[str, str]:
    """The variables that the first line of an example exports."""
    return dict(word.split("=", 1) for word in shlex.split(script.splitlines()[0])[1:])


def arguments(script: str, tool: str) -> list[str]:
    """The arguments of each command of an example that runs this tool."""
    return re.findall(rf"^{tool} (.*)", script, re.M)


def needs(tools: str) -> pytest.MarkDecorator:
    is_there = (TOOLS / tools / "installed").exists()
    return pytest.mark.skipif(not is_there, reason="tests/fetch-tools has not installed the tool")


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with nodes(tmp_path, 1, lambda _: {"environment": {"TURNPIKE_FUNCTIONS": "on"}}) as started:
        yield started[0]


class Project:
    """A copy of a project, with the tool that deploys it to a node."""

    def __init__(self, node: Node, name: str, *tool: str) -> None:
        self.node, self.tool, self.home = node, tool, node.data.parent
        self.directory = shutil.copytree(PROJECTS / name, self.home / name)
        shutil.copytree(PROJECTS / "function", self.directory / "function")
        self.environment = {
            **SETTINGS,
            **exported(block("tools_endpoint").replace("https://admin.example.com", node.admin)),
            **exported(block("tools_polling")),
            **exported(block("tools_serverless").replace("/path/to", f"{ROOT}/docs")),
            "HOME": str(self.home),
        }
        # Without this variable, the tools would call AWS.
        assert self.environment["AWS_ENDPOINT_URL"] == node.admin

    def run(self, words: str, status: int = 0) -> str:
        done = subprocess.run(
            [*self.tool, *words.split()],
            cwd=self.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=300,
            check=False,
        )
        print(done.stdout)
        assert done.returncode == status, words
        return done.stdout

    def change_code(self, old: str, new: str) -> None:
        file = self.directory / "function/app.py"
        file.write_text(file.read_text().replace(old, new))


def stacks(node: Node) -> dict[str, dict]:
    found = node.client("cloudformation").describe_stacks()["Stacks"]
    return {stack["StackName"]: stack for stack in found}


def greetings(node: Node, stack: str) -> list[str]:
    """What `/hello` answers below each URL among a stack's outputs."""
    urls = {
        urlsplit(output["OutputValue"].rstrip("/")) for output in stacks(node)[stack]["Outputs"]
    }
    return [
        fetch(
            f"http://{node.address('gateway')}{url.path}/hello", headers={"Host": url.netloc}
        ).text
        for url in urls
        if url.netloc
    ]


def leftovers(node: Node) -> list:
    """The names of all stacks; and all APIs and functions."""
    apis = node.client().get_rest_apis()["items"] + node.client("apigatewayv2").get_apis()["Items"]
    return [*stacks(node), *apis, *node.client("lambda").list_functions()["Functions"]]


@needs("deploy")
def test_cdk(node: Node) -> None:
    project = Project(node, "cdk", "cdk", "--no-notices")
    bootstrap, deploy = arguments(block("tools_cdk"), "cdk")
    project.run(bootstrap)
    project.run(deploy)
    assert greetings(node, "by-cdk") == ["hello, cdk"] * 2
    project.change_code("hello", "welcome")
    assert "[~] AWS::Lambda::Function" in project.run("diff")
    project.run(f"{deploy} {SYNTHESIZED}")
    assert greetings(node, "by-cdk") == ["welcome, cdk"] * 2

    node.client("logs").create_log_group(logGroupName="taken")
    project.change_code("welcome", "never")
    assert "already exists" in project.run(f"{deploy} --context logGroup=taken", status=1)
    assert stacks(node)["by-cdk"]["StackStatus"] == "UPDATE_ROLLBACK_COMPLETE"
    assert greetings(node, "by-cdk") == ["welcome, cdk"] * 2
    project.run(f"destroy --force {SYNTHESIZED}")
    assert leftovers(node) == ["CDKToolkit"]


@needs("sam")
def test_sam(node: Node) -> None:
    project = Project(node, "sam", f"{TOOLS}/sam/bin/sam")
    # Only this keeps it from asking for its latest version.
    (project.home / ".aws-sam").mkdir()
    (project.home / ".aws-sam/metadata.json").write_text(
        json.dumps({"lastVersionCheck": time.time()})
    )
    (deploy,) = arguments(block("tools_sam"), "sam")
    project.run(f"{deploy} --parameter-overrides Tool=sam")
    assert greetings(node, "by-sam") == ["hello, sam"] * 2
    project.change_code("hello", "welcome")
    project.run(deploy)
    assert greetings(node, "by-sam") == ["welcome, sam"] * 2
    project.run("delete --stack-name by-sam --no-prompts --region us-east-1")
    assert leftovers(node) == ["aws-sam-cli-managed-default"]


@needs("deploy")
def test_serverless(node: Node) -> None:
    project = Project(node, "serverless", "serverless")
    (deploy,) = arguments(block("tools_serverless"), "serverless")
    node.client("ssm").put_parameter(Name="/tools/serverless", Value="sls", Type="SecureString")
    project.run(deploy)
    assert greetings(node, "by-serverless-dev") == ["hello, sls"] * 2
    project.change_code("hello", "welcome")
    project.run(deploy)
    assert greetings(node, "by-serverless-dev") == ["welcome, sls"] * 2
    project.run("remove")
    assert leftovers(node) + node.client("s3").list_buckets()["Buckets"] == []


def test_aws_cli(node: Node) -> None:
    project = Project(node, "cli", "aws", "cloudformation")
    node.client("s3").create_bucket(Bucket="packages")
    node.client("ssm").put_parameter(Name="/tools/cli", Value="cli", Type="String")
    project.run(
        "package --template-file template.yaml --s3-bucket packages --output-template-file out"
    )
    deploy = "deploy --template-file out --stack-name by-cli --capabilities CAPABILITY_IAM"
    project.run(f"{deploy} --s3-bucket packages")
    assert greetings(node, "by-cli") == ["hello, cli"]


def test_env_names_the_endpoints_on_request(tmp_path: Path) -> None:
    left = dict.fromkeys(["endpoint", "region", "access_key_id", "secret_access_key"], "it")
    (tmp_path / "quickstart.json").write_text(json.dumps(left | {"backend_port": 1}))
    without, with_them = (
        subprocess.check_output([BINARY, "env", "--data", tmp_path, *flags], text=True)
        for flags in [[], ["--deploy-tools"]]
    )
    added = [f"export AWS_ENDPOINT_URL_{name}='it'" for name in ["CLOUDFORMATION", "S3", "SSM"]]
    assert with_them.removeprefix(without).splitlines() == added
