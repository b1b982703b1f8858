"""Commands that run without a node."""

import json
import os
import subprocess

from conftest import BINARY


def turnpike(*words, **environment):
    """Runs `turnpike WORDS` with these `TURNPIKE_` variables alone."""
    clean = {name: value for name, value in os.environ.items() if not name.startswith("TURNPIKE_")}
    given = {f"TURNPIKE_{name}": str(value) for name, value in environment.items()}
    return subprocess.run(
        [BINARY, *map(str, words)],
        env=clean | given,
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )


def examine(*words, status=0, **environment):
    """The findings by what was checked: state, message and advice."""
    done = turnpike("doctor", "--output", "json", *words, **environment)
    assert done.returncode == status, done.stdout + done.stderr
    findings = json.loads(done.stdout)["findings"]
    return {each["check"]: (each["state"], each["message"], each["advice"]) for each in findings}
