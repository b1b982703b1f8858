"""What `turnpike explain` tells of a request."""

import json
import subprocess

from conftest import BINARY, KEY, SECRET


def explain(node, *arguments):
    environment = {
        "PATH": "",
        "AWS_ACCESS_KEY_ID": KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET,
        "TURNPIKE_ADMIN_URL": node.admin,
    }
    command = [BINARY, "explain", *arguments]
    return subprocess.run(
        command, capture_output=True, text=True, timeout=60, env=environment, check=False
    )


def story(node, answer):
    told = explain(node, answer.headers["x-amzn-RequestId"], "--output", "json")
    assert told.returncode == 0, told.stderr
    return json.loads(told.stdout)
