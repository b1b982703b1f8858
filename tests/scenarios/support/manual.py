"""Runs the examples of README.md and docs/ as they are printed.

Only the ports are replaced by free ones. `turnpike` on the PATH is the program under test.
"""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import threading

from conftest import BINARY, eventually, free_port

ROOT = pathlib.Path(__file__).parents[3]
# Somebody's notes in the checkout are not pages of the manual.
UNTRACKED = subprocess.run(
    ["git", "ls-files", "--others", "docs"], cwd=ROOT, capture_output=True, text=True, check=False
).stdout.splitlines()
PAGES = [ROOT / "README.md"] + [
    page for page in sorted((ROOT / "docs").glob("*.md")) if f"docs/{page.name}" not in UNTRACKED
]
# The comment above an example names the test and label that run it, or the reason why none does.
RUN, NOT_RUN = (
    r"<!-- run by (tests/scenarios/\S+\.py): (\w+) -->",
    r"<!-- not run: [^\n]+ -->",
)
PORTS = ["4566", *(str(base + node) for base in (8080, 9000, 9090, 9400) for node in range(5))]


def clean_environment():
    """The environment without what other tests, or the machine, say of AWS and Turnpike."""
    keep = lambda name: not name.startswith(("AWS_", "TURNPIKE_"))
    own = {"AWS_PAGER": "", "AWS_EC2_METADATA_DISABLED": "true"}
    # An example that lacks an endpoint fails here, and does not call AWS.
    own["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{free_port()}"
    own["PATH"] = f"{pathlib.Path(BINARY).resolve().parent}:{os.environ['PATH']}"
    return {name: value for name, value in os.environ.items() if keep(name)} | own


def blocks():
    """The examples of all pages by their labels."""
    return {
        label: script
        for page in PAGES
        for _, label, script in re.findall(rf"{RUN}\n```\w+\n(.*?)```", page.read_text(), re.S)
    }


def block(label):
    """The example with this label."""
    return blocks()[label]


def replaced(script, ports):
    for shown, free in ports.items():
        script = re.sub(rf"(?<=[: ]){shown}\b", str(free), script)
    return script


@contextlib.contextmanager
def quickstart(directory, ports, environment=None, arguments=()):
    """A running quickstart; gives what it printed."""
    flags = {
        "gateway": "8080",
        "admin": "9000",
        "metrics": "9090",
        "cluster": "9400",
        "edge": "4566",
    }
    command = [str(pathlib.Path(BINARY).resolve()), "quickstart"]
    for name, shown in flags.items():
        command += [f"--{name}-port", str(ports[shown])]
    command += arguments
    process = subprocess.Popen(
        command,
        cwd=directory,
        env=clean_environment() | (environment or {}),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    printed = []
    reader = threading.Thread(target=lambda: printed.extend(process.stdout), daemon=True)
    reader.start()
    try:
        eventually(
            lambda: process.poll() is not None or "get_stages" in "".join(printed),
            what="the quickstart",
        )
        assert process.poll() is None, process.stderr.read()
        yield "".join(printed)
    finally:
        process.send_signal(signal.SIGINT)
        process.wait(20)
    assert process.returncode == 0


def run(script, directory, timeout=120):
    done = subprocess.run(
        ["bash", "-euo", "pipefail", "-c", script],
        cwd=directory,
        env=clean_environment(),
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    assert done.returncode == 0, f"{script}\n{done.stdout}\n{done.stderr}"
    return done.stdout


def free_ports():
    """A free port for each one that the examples name."""
    return {shown: free_port() for shown in PORTS}
