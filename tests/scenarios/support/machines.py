"""A copy of this machine, to install packages on: systemd boots it in namespaces of its own, and
what is written there is gone with it."""

import contextlib
import os
import pathlib
import secrets
import signal
import subprocess

import pytest

from conftest import eventually
from networks import mounts

# As containers are started. The network is this machine's; /mnt is a directory that the copy is
# given. Nothing of the machine's own mounts stays in use.
BOOT = """set -e
echo $$ >"$1/cgroup.procs"
exec unshare --mount --pid --ipc --uts --cgroup --fork sh -ec '
    mount --make-rprivate /
    mount -t tmpfs copy "$1"
    mkdir "$1/written" "$1/work" "$1/root"
    mount -t overlay -o "lowerdir=/,upperdir=$1/written,workdir=$1/work" copy "$1/root"
    cd "$1/root"
    mount --bind "$2" mnt
    mount -t proc proc proc
    mount -o bind,ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    for directory in dev run tmp; do mount -t tmpfs -o mode=755 "$directory" "$directory"; done
    for device in null zero full random urandom tty; do
        touch "dev/$device"
        mount --bind "/dev/$device" "dev/$device"
    done
    mkdir dev/pts dev/shm run/before
    mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    pivot_root . run/before
    umount -l /run/before
    mount --make-rshared /
    export container=other
    exec /lib/systemd/systemd --unit=sysinit.target --log-target=journal
' sh "$2" "$3"
"""


class Machine:
    """A booted copy."""

    def __init__(self, process):
        self.process = process

    @property
    def systemd(self):
        """Its first process, as this machine numbers it."""
        own = self.process.pid
        return pathlib.Path(f"/proc/{own}/task/{own}/children").read_text().strip()

    def run(self, *command, timeout=60, **options):
        """Runs a command there, as root; gives what became of it."""
        inside = ["nsenter", "--all", "--target", self.systemd, "--", *map(str, command)]
        return subprocess.run(
            inside, capture_output=True, text=True, timeout=timeout, check=False, **options
        )

    def must(self, *command, **options):
        """Runs a command that must succeed; gives what it prints."""
        done = self.run(*command, **options)
        assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def has_booted(self):
        with contextlib.suppress(OSError):
            # Before, this machine's own systemd would answer.
            if pathlib.Path(f"/proc/{self.systemd}/comm").read_text() == "systemd\n":
                return self.run("systemctl", "is-active", "sysinit.target").stdout == "active\n"


def control_group():
    """A new control group, which systemd is given for itself."""
    for line in pathlib.Path("/proc/mounts").read_text().splitlines():
        _, place, kind, *_ = line.split()
        if kind == "cgroup2":
            group = pathlib.Path(place, f"turnpike-tests-{secrets.token_hex(4)}")
            group.mkdir()
            return group
    raise OSError("no control groups of the second version are mounted")


@contextlib.contextmanager
def machine(directory, given, network=None):
    """Boots a copy that sees the directory `given` as /mnt, or skips the scenario. `network` names
    a network namespace to use instead of this machine's."""
    inside = ["nsenter", f"--net=/run/netns/{network}"] if network else []
    directory.mkdir()
    try:
        group = control_group()
    except OSError as error:
        pytest.skip(f"no copy of this machine can be booted: {error}")
    log = directory.with_suffix(".log")
    process = None
    try:
        with mounts(), log.open("w") as file:
            process = subprocess.Popen(
                [*inside, "sh", "-c", BOOT, "sh", group, directory, given],
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
            )
            copy = Machine(process)
            eventually(lambda: process.poll() is not None or copy.has_booted(), what="systemd")
        if process.returncode is not None:
            pytest.skip(f"no copy of this machine can be booted: {log.read_text().strip()}")
        yield copy
    finally:
        if process and process.poll() is None:
            os.kill(int(copy.systemd), signal.SIGKILL)
            process.wait(30)
        for below, _, _ in os.walk(group, topdown=False):
            os.rmdir(below)
