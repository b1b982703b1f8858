"""Pebble, Let's Encrypt's ACME server for tests, in strict mode on loopback."""

import contextlib
import json
import os
import pathlib
import shutil
import socket
import subprocess
from collections.abc import Iterator

import pytest

from certificates import Authority
from conftest import eventually, free_port
from dns_server import DnsServer


@contextlib.contextmanager
def pebble(directory: pathlib.Path, **settings: object) -> Iterator[dict[str, str]]:
    """Runs Pebble, for which every name resolves to loopback. Gives the variables for a node."""
    if not shutil.which("pebble"):
        pytest.skip("pebble is not installed (tests/fetch-tools pebble)")
    certificate, key = Authority(directory).sign("pebble", "localhost")
    port, config = free_port(), directory / "pebble.json"
    own = {"listenAddress": f"127.0.0.1:{port}", "certificate": certificate, "privateKey": key}
    config.write_text(json.dumps({"pebble": own | settings}, default=str))
    # Without these variables, Pebble adds random delays and failures.
    variables = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with DnsServer(default=["127.0.0.1"]) as dns:
        command = ["pebble", "-strict", "-config", config, "-dnsserver", dns.address]
        with subprocess.Popen(command, env=os.environ | variables) as process:
            try:
                eventually(is_listening, within=60, what="Pebble")
                yield {
                    "TURNPIKE_ACME_DIRECTORY": f"https://localhost:{port}/dir",
                    "SSL_CERT_FILE": str(directory / "authority.pem"),
                }
            finally:
                process.kill()
