"""Network namespaces for nodes, whose ways to each other a scenario cuts."""

import contextlib
import fcntl
import pathlib
import random
import re
import subprocess
import tempfile

NOBODY = "02:00:00:00:00:99"


def ip(*words, check=True):
    return subprocess.run(["ip", *words], check=check, capture_output=True, text=True)


@contextlib.contextmanager
def mounts():
    """Keeps scenarios that mount file systems apart from those that enter network namespaces.

    Whoever enters one with `ip netns exec` takes copies of all mounts along. A file system whose
    power was cut would stay in use there after it is unmounted here, and give errors for ever.
    """
    with open(pathlib.Path(tempfile.gettempdir()) / "turnpike-scenarios.lock", "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


class Network:
    """Namespaces, one a node, that a bridge connects."""

    def __init__(self, count):
        self.tag = f"tp{random.randrange(100000)}"
        self.third = None
        self.count = count
        self.bridge = f"{self.tag}b"

    def space(self, number):
        return f"{self.tag}n{number}"

    def peer(self, number):
        """Where other nodes reach it."""
        return f"10.211.{self.third}.{number}"

    def host(self, number):
        """Where clients reach it."""
        return f"10.212.{self.third}.{4 * number + 2}"

    def build(self):
        # A run that was killed leaves its addresses behind, and their routes would take precedence.
        used = re.findall(r" 10\.21[12]\.(\d+)\.", ip("-brief", "addr").stdout)
        self.third = random.choice([it for it in range(1, 250) if str(it) not in used])
        ip("link", "add", self.bridge, "type", "bridge")
        ip("link", "set", self.bridge, "up")
        for number in range(1, self.count + 1):
            space = self.space(number)
            ip("netns", "add", space)
            ip("-n", space, "link", "set", "lo", "up")
            for name, inside in (
                (f"{self.tag}c{number}", "peers"),
                (f"{self.tag}h{number}", "clients"),
            ):
                ip("link", "add", name, "type", "veth", "peer", "name", inside, "netns", space)
                ip("link", "set", name, "up")
                ip("-n", space, "link", "set", inside, "up")
            ip("link", "set", f"{self.tag}c{number}", "master", self.bridge)
            ip("-n", space, "addr", "add", f"{self.peer(number)}/24", "dev", "peers")
            ip(
                "addr",
                "add",
                f"10.212.{self.third}.{4 * number + 1}/30",
                "dev",
                f"{self.tag}h{number}",
            )
            ip("-n", space, "addr", "add", f"{self.host(number)}/30", "dev", "clients")

    def remove(self):
        if self.third is None:
            return  # Nothing was built, perhaps because `ip` is missing.
        for number in range(1, self.count + 1):
            ip("netns", "del", self.space(number), check=False)
            for kind in "ch":
                ip("link", "del", f"{self.tag}{kind}{number}", check=False)
        ip("link", "del", self.bridge, check=False)

    def place(self, number):
        return {
            "host": self.host(number),
            "peers": self.peer(number),
            "inside": ["ip", "netns", "exec", self.space(number)],
        }

    def cut(self, sender, receiver):
        where = [
            "neigh",
            "replace",
            receiver.hosts["cluster"],
            "lladdr",
            NOBODY,
            "dev",
            "peers",
            "nud",
            "permanent",
        ]
        ip("-n", sender.inside[-1], *where)

    def isolate(self, node, cluster):
        for other in cluster:
            if other is not node:
                self.cut(node, other)
                self.cut(other, node)

    def heal(self):
        for number in range(1, self.count + 1):
            for other in range(1, self.count + 1):
                ip(
                    "-n",
                    self.space(number),
                    "neigh",
                    "del",
                    self.peer(other),
                    "dev",
                    "peers",
                    check=False,
                )


@contextlib.contextmanager
def healed(network):
    try:
        yield
    finally:
        network.heal()
