"""Three machines at the addresses of docs/install.md, on a network without a way out.

Each is a booted copy of this machine. Its apt installs from /mnt, which has Turnpike's package and
Debian's Prometheus. The third machine also has two backends, which respond with their addresses.
"""

import contextlib
import hashlib
import os
import shutil
import subprocess

import pytest

from conftest import TOOLS, eventually
from machines import machine
from networks import Network, ip, mounts

BACKENDS = ["192.0.2.10", "192.0.2.11"]
ARCHIVES = sorted((TOOLS / "prometheus").glob("*.deb"))
PREPARE = """
rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/*
echo 'deb [trusted=yes] file:/mnt ./' >/etc/apt/sources.list
echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/99tests
apt-get -qq update
# The first would read all manual pages. Containers have the second, which keeps services stopped.
rm -f /var/lib/man-db/auto-update /usr/sbin/policy-rc.d
systemctl set-environment AWS_EC2_METADATA_DISABLED=true
"""


def repository(directory, package):
    """Writes a repository for apt."""
    directory.mkdir()
    shutil.copy(package, directory)
    entries = []
    for archive in ARCHIVES:
        content = archive.read_bytes()
        name = f"{len(entries)}.deb"
        (directory / name).write_bytes(content)
        entry = subprocess.check_output(["dpkg-deb", "--field", archive], text=True)
        digest = hashlib.sha256(content).hexdigest()
        entries.append(f"{entry}Filename: ./{name}\nSize: {len(content)}\nSHA256: {digest}\n")
    (directory / "Packages").write_text("\n".join(entries))
    return directory


def start_backend(copy, address):
    copy.must("sh", "-c", f"mkdir /run/{address} && printf {address} >/run/{address}/index.html")
    server = ["/usr/bin/python3", "-m", "http.server", "--bind", address, "-d", f"/run/{address}"]
    copy.must("systemd-run", "--quiet", *server)
    responds = lambda: copy.run("curl", "--silent", f"http://{address}:8000").stdout == address
    eventually(responds, what="the backend")


@contextlib.contextmanager
def site(directory, package):
    """Boots the machines, or skips the scenario."""
    if os.geteuid() != 0:
        pytest.skip("only root can boot copies of this machine")
    if not ARCHIVES:
        pytest.skip("run `tests/fetch-tools prometheus`")
    given, network = repository(directory / "mnt", package), Network(3)
    with contextlib.ExitStack() as stack:
        stack.callback(remove, network)
        with mounts():
            try:
                network.build()
            except (OSError, subprocess.CalledProcessError) as error:
                pytest.skip(
                    f"no network namespaces here: {getattr(error, 'stderr', error)}".strip()
                )
            own = [(number, f"192.0.2.{number}") for number in (1, 2, 3)]
            for number in (1, 2, 3):
                ip("-n", network.space(number), "addr", "flush", "scope", "global")
            for number, address in own + [(3, address) for address in BACKENDS]:
                ip("-n", network.space(number), "addr", "add", f"{address}/24", "dev", "peers")
        machines = [
            stack.enter_context(machine(directory / f"copy{number}", given, network.space(number)))
            for number in (1, 2, 3)
        ]
        for copy in machines:
            copy.must("sh", "-ec", PREPARE)
        for address in BACKENDS:
            start_backend(machines[2], address)
        yield machines


def remove(network):
    with mounts():
        network.remove()
