"""The quickstart where its usual ports are taken, and the commands that find it."""

import contextlib
import json
import os
import pathlib
import socket
import subprocess

from conftest import BINARY, eventually

TURNPIKE = str(pathlib.Path(BINARY).resolve())
# Without credentials and addresses: the quickstart's own are found.
ENVIRONMENT = {
    name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "TURNPIKE_"))
} | {"AWS_EC2_METADATA_DISABLED": "true"}


def turnpike(directory, *arguments):
    return subprocess.run(
        [TURNPIKE, *arguments],
        cwd=directory,
        env=ENVIRONMENT,
        capture_output=True,
        text=True,
        timeout=60,
    )


@contextlib.contextmanager
def taken(port):
    """The port is in use: by this, or by somebody else already."""
    with socket.socket() as ours:
        with contextlib.suppress(OSError):
            ours.bind(("127.0.0.1", port))
            ours.listen()
        yield


def test_taken_ports_are_replaced_and_commands_find_the_quickstart(tmp_path):
    output = tmp_path / "output"
    with taken(8080), taken(4566), output.open("w") as file:
        process = subprocess.Popen(
            [TURNPIKE, "quickstart"], cwd=tmp_path, env=ENVIRONMENT, stdout=file, stderr=file
        )
        try:
            eventually(lambda: "Try it" in output.read_text(), what="the quickstart")
            told = output.read_text()
            assert "port 8080 is taken: using " in told and "for --gateway-port" in told
            assert "port 4566 is taken: using " in told and "for --edge-port" in told

            status = turnpike(tmp_path, "cluster", "status", "--output", "json")
            assert status.returncode == 0, status.stderr
            assert len(json.loads(status.stdout)["members"]) == 1
            exported = turnpike(tmp_path, "export", "Pet store", "dev")
            assert json.loads(exported.stdout)["info"]["title"] == "Pet store"

            again = turnpike(tmp_path, "quickstart")
            assert again.returncode == 1
            assert "a quickstart already runs in .turnpike, at http://127.0.0.1:" in again.stderr
        finally:
            process.terminate()
            process.wait(30)


def test_a_chosen_port_that_is_taken_is_an_error(tmp_path):
    with socket.socket() as ours:
        ours.bind(("127.0.0.1", 0))
        ours.listen()
        port = ours.getsockname()[1]
        refused = turnpike(tmp_path, "quickstart", "--gateway-port", str(port))
    assert refused.returncode == 1
    assert f"can't listen on port {port}; choose another with --gateway-port" in refused.stderr
