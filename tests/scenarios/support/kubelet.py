"""What Kubernetes does with pods, on one machine: a pod is a network namespace, a container is a
process that sees an image's files, a volume is a directory, and names stand in hosts files."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

from charts import RELEASED_CHARTS
from conftest import BINARY, Node, eventually, fetch
from networks import Network, ip
from releases import PREVIOUS, PREVIOUS_VERSION, SECOND

sys.path.append(str(pathlib.Path(__file__).parents[3] / "src/packages"))
from image import make_root

ENTRYPOINT = "/usr/local/bin/turnpike"
# What OpenShift assigns to a pod that names no user.
OPENSHIFT_USER = {"runAsUser": 1000660000, "runAsGroup": 0, "fsGroup": 1000660000}
# Runs in a mount namespace of its own, which `ip netns exec` makes. The user is UID:GID[:GROUP].
ENTER = """set -e
root=$1 user=$2; shift 2
mount --bind "$root" "$root"
while [ "$1" != -- ]; do mount --rbind "$1" "$root$2"; shift 2; done
mount -o remount,bind,ro "$root"
shift
exec chroot --userspec="$(echo "$user" | cut -d: -f1,2)" --groups="${user##*:}" "$root" "$@"
"""


class PodNetwork(Network):
    """Gives each pod an address that no pod had before, and this machine a way to all of them."""

    def __init__(self, ipv6=False):
        """With `ipv6`, pods have no IPv4 address."""
        super().__init__(0)
        self.ipv6 = ipv6

    def build(self):
        super().build()
        # The IPv4 address also reserves this network's number.
        ip("addr", "add", f"{self.peer(254)}/24", "dev", self.bridge)
        if self.ipv6:
            self.assign(254, self.bridge)

    def assign(self, number, device, *namespace):
        address = f"fd00:211:{self.third}::{number}" if self.ipv6 else self.peer(number)
        prefix = [f"{address}/64", "nodad"] if self.ipv6 else [f"{address}/24"]
        ip(*namespace, "addr", "add", *prefix, "dev", device)
        return address

    def add(self):
        self.count += 1
        space, outside = self.space(self.count), f"{self.tag}c{self.count}"
        ip("netns", "add", space)
        ip("link", "add", outside, "type", "veth", "peer", "name", "peers", "netns", space)
        ip("link", "set", outside, "master", self.bridge, "up")
        for name in ("lo", "peers"):
            ip("-n", space, "link", "set", name, "up")
        return space, self.assign(self.count, "peers", "-n", space)


class Pod(Node):
    """A pod; clients call its node as they call any other."""

    def __init__(self, name, template, claims, kubernetes):
        """`claims` are the directories of its volumes by their names."""
        self.name, self.claims, self.kubernetes = name, claims, kubernetes
        self.spec = template["spec"]
        self.labels = template["metadata"]["labels"]
        self.space, self.ip = kubernetes.network.add()
        self.host = f"[{self.ip}]" if ":" in self.ip else self.ip
        self.user = OPENSHIFT_USER | self.spec["securityContext"]
        self.hosts, self.process, self.processes = {}, None, []
        self.ready = self.ending = False
        self.root = pathlib.Path(kubernetes.directory, f"{name}-{self.space}")
        self.data = self.root
        main = self.spec["containers"][0]
        self.environment = self.variables(main)
        self.ports = {port["name"]: port["containerPort"] for port in main.get("ports", [])}
        self.make_root()
        for directory in claims.values():
            # It stays root's own, as a new file system is.
            os.chown(directory, 0, self.user["fsGroup"])
            directory.chmod(0o2775)

    def make_root(self):
        """The files of the image, which all pods share, and what Kubernetes adds."""
        tag = self.spec["containers"][0]["image"].rpartition(":")[2]
        image = self.kubernetes.directory / f"image-{tag}"
        if not image.exists():
            released = {"0.2.0": SECOND, PREVIOUS_VERSION: PREVIOUS}
            binary = released[tag] if tag in RELEASED_CHARTS else BINARY
            make_root(image, pathlib.Path(binary).resolve(), documents={})
        shutil.copytree(image, self.root, copy_function=os.link)
        self.mounts = []
        for name in ("/dev", "/proc"):
            (self.root / name[1:]).mkdir()
            self.mounts += [name, name]
        (self.root / "etc/hosts").touch()

    def variables(self, container):
        """The environment that Kubernetes gives a container."""
        found = {}
        for entry in container.get("env", []):
            match entry.get("valueFrom"):
                case None:
                    value = expand(entry["value"], found)
                case {"fieldRef": {"fieldPath": "metadata.name"}}:
                    value = self.name
                case {"fieldRef": {"fieldPath": "status.podIP"}}:
                    value = self.ip
                case {"secretKeyRef": {"name": name, "key": key}}:
                    value = self.kubernetes.secrets[name][key]
            found[entry["name"]] = value
        return found

    def run(self, container, *words, **options):
        """Starts a container, or another command in it."""
        variables = self.variables(container)
        mounts = list(self.mounts)
        for volume in container.get("volumeMounts", []):
            (self.root / volume["mountPath"][1:]).mkdir(parents=True, exist_ok=True)
            mounts += [str(self.claims[volume["name"]]), volume["mountPath"]]
        words = words or [expand(word, variables) for word in container["args"]]
        command = ["ip", "netns", "exec", self.space, "sh", "-c", ENTER, "sh", self.root]
        command += ["{runAsUser}:{runAsGroup}:{fsGroup}".format(**self.user)]
        command += [*mounts, "--", ENTRYPOINT]
        variables |= {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "AWS_EC2_METADATA_DISABLED": "true"}
        process = subprocess.Popen([*command, *words], env=variables, **options)
        self.processes.append(process)
        return process

    def log_to(self):
        self.log = open(f"{self.root}.log", "ab")
        return {"stdout": self.log, "stderr": self.log}

    def tend(self):
        """Starts its node, again if it has ended; says whether it takes part."""
        if self.process is None or self.process.poll() is not None:
            self.process = self.run(self.spec["containers"][0], **self.log_to())
        return self.passes("startupProbe") and self.passes("readinessProbe")

    def passes(self, probe, container=None):
        ask = (container or self.spec["containers"][0])[probe]["httpGet"]
        with contextlib.suppress(OSError):
            url = f"http://{self.host}:{self.ports[ask['port']]}{ask['path']}"
            return fetch(url, timeout=2).status == 200

    def run_to_its_end(self):
        """What a Job does: containers that only accompany others run until those have ended."""
        beside = []
        for container in self.spec.get("initContainers", []):
            assert container["restartPolicy"] == "Always"
            self.ports = {port["name"]: port["containerPort"] for port in container["ports"]}
            beside.append(self.run(container, **self.log_to()))
            eventually(lambda: self.starts(beside[-1], container), within=60, what=self.name)
        for container in self.spec["containers"]:
            done = self.run(container, **self.log_to())
            assert done.wait(60) == 0, self.tail()
        for process in reversed(beside):
            process.terminate()
            assert process.wait(60) == 0, self.tail()

    def starts(self, process, container):
        assert process.poll() is None, self.tail()
        return self.passes("startupProbe", container)

    def execute(self, *words):
        """`kubectl exec`"""
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        process = self.run(self.spec["containers"][0], *words, **options)
        output, errors = process.communicate(timeout=60)
        assert process.returncode == 0, errors
        return output

    def delete(self):
        """Ends it as `kubectl delete pod` does."""
        self.ending = True
        self.kubernetes.name_pods()
        # The time that this hook gives is for callers who don't know yet that the pod ends.
        assert set(self.spec["containers"][0]["lifecycle"]["preStop"]) == {"sleep"}
        self.kubernetes.calls.wait_for(self)
        if self.process.poll() is None:
            self.process.terminate()
            assert self.process.wait(self.spec["terminationGracePeriodSeconds"]) == 0, self.tail()

    def kill(self):
        for process in self.processes:
            if process.poll() is None:
                process.send_signal(signal.SIGKILL)
                process.wait()

    def client(self, service="apigateway", **options):
        root = {
            "key": self.environment["TURNPIKE_ROOT_ACCESS_KEY_ID"],
            "secret": self.environment["TURNPIKE_ROOT_SECRET_ACCESS_KEY"],
        }
        return super().client(service, **root | options)


def expand(text, variables):
    return re.sub(r"\$\((\w+)\)", lambda name: variables.get(name[1], name[0]), text)
