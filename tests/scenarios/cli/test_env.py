"""`turnpike env` for a cluster."""

import json
import shlex

from conftest import KEY, SECRET, Node
from manual import run


def test_both_command_lines_reach_the_cluster(tmp_path):
    node = Node(tmp_path, 1).start("--region", "eu-west-1").wait_ready()
    try:
        node.client().create_rest_api(name="mine")
        root = f"TURNPIKE_ROOT_ACCESS_KEY_ID={KEY} TURNPIKE_ROOT_SECRET_ACCESS_KEY={SECRET}"
        script = f"""
            export AWS_SESSION_TOKEN=stale AWS_REGION=us-west-2
            eval "$({root} turnpike env --admin-url {node.admin}/)"
            echo $AWS_REGION $AWS_DEFAULT_REGION $TURNPIKE_GATEWAY_URL
            aws apigateway get-rest-apis --query 'items[].name' --output text
            turnpike cluster status --output json"""
        settings, name, status = run(script, tmp_path).split("\n", 2)
        assert settings == f"eu-west-1 eu-west-1 http://{node.address('gateway')}"
        assert (name, json.loads(status)["region"]) == ("mine", "eu-west-1")
        block = node.command("env", "--shell", "terraform").stdout
        assert '"eu-west-1"' in block and f'apigateway   = "{node.admin}"' in block
        wrong = node.command("env", TURNPIKE_ROOT_SECRET_ACCESS_KEY="the wrong secret access key")
        assert (wrong.returncode, wrong.stdout) == (1, "")
    finally:
        node.stop()


def test_the_shell_does_not_interpret_values(tmp_path):
    secret = "it's $HOME `pwd` \\"
    keys = f"AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY={shlex.quote(secret)}"
    command = f"{keys} turnpike env --admin-url http://127.0.0.1:1 --region eu-west-1"
    assert run(f'eval "$({command})"; printenv AWS_SECRET_ACCESS_KEY', tmp_path) == secret + "\n"
