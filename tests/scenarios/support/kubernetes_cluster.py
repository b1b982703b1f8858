"""What Helm and Kubernetes' controllers do with the chart's manifests; `kubelet` runs the pods."""

import base64
import collections
import contextlib
import itertools
import subprocess
import threading

import pytest

from charts import hook, of_kind
from conftest import eventually, fetch
from kubelet import Pod, PodNetwork
from kubernetes_api import render_for
from workload import Threads

CLIENTS = 3


@contextlib.contextmanager
def cluster(directory, ipv6=False):
    """An empty Kubernetes cluster. The caller must hold `networks.mounts`."""
    network = PodNetwork(ipv6)
    kubernetes = Kubernetes(directory, network)
    try:
        try:
            network.build()
        except (OSError, subprocess.CalledProcessError) as error:
            pytest.skip(f"no network namespaces here: {getattr(error, 'stderr', error)}".strip())
        yield kubernetes
    finally:
        for pod in kubernetes.pods.values():
            pod.kill()
        network.remove()


class JobFailed(AssertionError):
    """All attempts of a Job failed. The message is the log of the last one."""


class Kubernetes:
    def __init__(self, directory, network):
        self.directory, self.network, self.namespace = directory, network, "gateways"
        self.secrets, self.services, self.sets, self.volumes = {}, {}, {}, {}
        self.pods, self.numbers = {}, itertools.count()
        self.calls = Calls(self)
        # The values of the last successful upgrade.
        self.values = None

    def install(self, manifests):
        """`helm install`"""
        self.run_hooks(manifests, "pre-install")
        self.update(manifests)

    def upgrade(self, values):
        """`helm upgrade`, until all pods are as they should be. Returns the manifests."""
        manifests = render_for(self.running(), values=values)
        self.run_hooks(manifests, "pre-upgrade")
        self.update(manifests)
        self.values = values
        return manifests

    def run_hooks(self, manifests, event):
        weight = lambda manifest: int(
            manifest["metadata"]["annotations"].get("helm.sh/hook-weight", 0)
        )
        for manifest in sorted((it for it in manifests if hook(it) == event), key=weight):
            self.apply(manifest)

    def update(self, manifests):
        """Applies the manifests without their hooks."""
        before, self.sets = self.sets, {}
        for manifest in manifests:
            if not hook(manifest):
                self.apply(manifest)
        for name, manifest in before.items():
            if self.sets.get(name, {}).get("kind") != manifest["kind"]:
                self.delete(*self.pods_of(name))
        self.heal()

    def heal(self):
        """Lets the controllers create, delete and replace pods."""
        for manifest in of_kind(self.sets.values(), "StatefulSet"):
            self.reconcile(manifest)
        for manifest in of_kind(self.sets.values(), "Deployment"):
            self.scale(manifest["metadata"]["name"], 1)

    def running(self):
        """The workloads and Secrets as Helm finds them."""
        found = [
            # An autoscaler sets the replicas that a manifest omits.
            (one["kind"], name, {"spec": {"replicas": len(self.pods_of(name))} | one["spec"]})
            for name, one in self.sets.items()
        ]
        for name, entries in self.secrets.items():
            data = {key: base64.b64encode(text.encode()).decode() for key, text in entries.items()}
            found.append(("Secret", name, {"data": data}))
        return found

    def apply(self, manifest):
        name = manifest["metadata"]["name"]
        match manifest["kind"]:
            case "Secret":
                data = manifest.get("data", {}).items()
                decoded = {key: base64.b64decode(text).decode() for key, text in data}
                self.secrets[name] = manifest.get("stringData", decoded)
            case "PersistentVolumeClaim":
                self.volume(name)
            case "Service":
                self.services[name] = manifest["spec"]
            case "Job":
                self.run(
                    name, manifest["spec"]["template"], manifest["spec"].get("backoffLimit", 0)
                )
            case "StatefulSet" | "Deployment":
                self.sets[name] = manifest

    def run(self, name, template, retries=0):
        """Runs a pod that ends."""
        for _ in range(1 + retries):
            pod = Pod(name, template, self.volumes_of(template), self)
            self.name_pods(pod)
            try:
                return pod.run_to_its_end()
            except AssertionError as error:
                failure = error
            finally:
                pod.kill()
        raise JobFailed(pod.tail()) from failure

    def volumes_of(self, template):
        """The directories of a pod's volumes, by their names."""
        found = {}
        for volume in template["spec"].get("volumes", []):
            claim = volume.get("persistentVolumeClaim", {}).get("claimName")
            found[volume["name"]] = directory = self.volume(claim or f"own-{next(self.numbers)}")
            if "secret" in volume:
                for key, text in self.secrets[volume["secret"]["secretName"]].items():
                    (directory / key).write_text(text)
        return found

    def volume(self, claim):
        """The directory behind a claim, which stays as long as nobody deletes it."""
        if claim not in self.volumes:
            self.volumes[claim] = self.directory / f"{claim}-{next(self.numbers)}"
            self.volumes[claim].mkdir()
        return self.volumes[claim]

    def create(self, manifest, suffix):
        """Makes a pod of a StatefulSet or Deployment, and starts it."""
        template = manifest["spec"]["template"]
        name = f"{manifest['metadata']['name']}-{suffix}"
        volumes = self.volumes_of(template) | {
            claim["metadata"]["name"]: self.volume(f"{claim['metadata']['name']}-{name}")
            for claim in manifest["spec"].get("volumeClaimTemplates", [])
        }
        self.pods[name] = Pod(name, template, volumes, self)
        self.name_pods()
        self.pods[name].tend()

    def pods_of(self, name):
        return sorted(pod for pod in self.pods if pod.rpartition("-")[0] == name)

    def delete(self, *names):
        for name in names:
            self.pods[name].delete()
            del self.pods[name]

    def reconcile(self, manifest):
        """Makes the pods that are missing, all at once; then deletes those that are too many, and
        replaces those that are outdated, from the last to the first."""
        assert manifest["spec"]["podManagementPolicy"] == "Parallel"
        name, count = manifest["metadata"]["name"], manifest["spec"].get("replicas", 1)
        for ordinal in range(count):
            if f"{name}-{ordinal}" not in self.pods:
                self.create(manifest, ordinal)
        self.delete(*reversed(self.pods_of(name)[count:]))
        self.wait_ready()
        for ordinal in reversed(range(count)):
            pod = self.pods[f"{name}-{ordinal}"]
            if pod.spec != manifest["spec"]["template"]["spec"]:
                pod.delete()
                self.create(manifest, ordinal)
                self.wait_ready()

    def scale(self, name, count):
        """Gives a Deployment this many current pods, and then deletes its other pods."""
        manifest = self.sets[name]
        is_current = lambda pod: self.pods[pod].spec == manifest["spec"]["template"]["spec"]
        current = list(filter(is_current, self.pods_of(name)))
        surplus = set(self.pods_of(name)) - set(current[:count])
        for _ in range(count - len(current)):
            self.create(manifest, f"x{next(self.numbers)}")
        self.wait_ready()
        self.delete(*surplus)

    def lose(self, *names, volumes=False):
        """The machines of these pods are gone; their volumes too, or not."""
        for name in names:
            self.pods.pop(name).kill()
            if volumes:
                del self.volumes[f"data-{name}"]
        self.name_pods()

    def wait_ready(self):
        def ready():
            for pod in self.pods.values():
                pod.ready = pod.tend()
            return all(pod.ready for pod in self.pods.values())

        try:
            eventually(ready, within=120, what="ready pods")
        except AssertionError:
            raise AssertionError("\n".join(pod.tail() for pod in self.pods.values())) from None
        self.name_pods()

    def endpoints(self):
        """The pods that a Service sends callers to."""
        return [pod for pod in list(self.pods.values()) if pod.ready and not pod.ending]

    def name_pods(self, *more):
        """Writes the names of Services and pods for all pods, and for `more`."""
        lines = []
        for name, service in self.services.items():
            for pod in self.pods.values():
                chosen = service["selector"].items() <= pod.labels.items()
                if not chosen or not (pod.ready or service.get("publishNotReadyAddresses")):
                    continue
                own = f"{pod.name}." if service.get("clusterIP") == "None" else ""
                lines.append(f"{pod.ip} {own}{name}.{self.namespace}.svc {own}{name}\n")
        for pod in [*self.pods.values(), *more]:
            (pod.root / "etc/hosts").write_text("".join(lines))


class Calls:
    """Which pods are being called, by clients who never use one that is about to end."""

    def __init__(self, kubernetes):
        self.kubernetes, self.lock = kubernetes, threading.Lock()
        self.open = collections.Counter()

    def wait_for(self, pod):
        eventually(lambda: not self.open[pod.name], what=f"the end of calls of {pod.name}")

    def call(self, url):
        with self.lock:
            pod = min(self.kubernetes.endpoints(), key=lambda pod: self.open[pod.name])
            self.open[pod.name] += 1
        try:
            return fetch(url(pod)).status
        finally:
            with self.lock:
                self.open[pod.name] -= 1


class Callers(Threads):
    """Clients that call an API all the time."""

    def __init__(self, kubernetes, url):
        self.answers, self.over = collections.Counter(), threading.Event()
        work = (kubernetes.calls, url)
        self.threads = [threading.Thread(target=self.go_on, args=work) for _ in range(CLIENTS)]

    def go_on(self, calls, url):
        # Often enough to meet every moment, and no more: nodes have to start meanwhile.
        while not self.over.wait(0.02):
            try:
                answer = calls.call(url)
            except OSError as error:
                answer = repr(error)
            with calls.lock:
                self.answers[answer] += 1
