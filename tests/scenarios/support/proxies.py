"""Real load balancers."""

import contextlib
import shutil
import socket
import subprocess

import pytest

from conftest import eventually


@contextlib.contextmanager
def running(command, port):
    """Runs a proxy until it listens on a port."""
    program = shutil.which(command[0]) or shutil.which(command[0], path="/usr/sbin")
    if not program:
        pytest.skip(f"{command[0]} is not installed (tests/fetch-tools {command[0]})")

    def listens():
        assert process.poll() is None, f"{program} has exited"
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 20):
            return True

    with subprocess.Popen([program, *command[1:]]) as process:
        try:
            eventually(listens, what=program)
            yield
        finally:
            process.kill()


def running_nginx(home, settings, port):
    """Runs nginx with these contents of its `http` block."""
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    paths = "".join(f"{kind}_temp_path {home}/{kind};" for kind in kinds)
    (home / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid {home}/pid; events {{}}
        http {{ access_log off; {paths} {settings} }}""")
    return running(["nginx", "-p", home, "-c", home / "nginx.conf", "-e", "stderr"], port)
