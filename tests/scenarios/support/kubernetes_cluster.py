"""What Helm and Kubernetes' controllers do with the chart's manifests; `kubelet` runs the pods."""

import collections
import itertools
import threading

from charts import hook, of_kind
from conftest import eventually, fetch
from kubelet import Pod
from workload import Threads

CLIENTS = 3


class Kubernetes:
    def __init__(self, directory, network):
        self.directory, self.network, self.namespace = directory, network, "gateways"
        self.secrets, self.services, self.sets, self.volumes = {}, {}, {}, {}
        self.pods, self.numbers = {}, itertools.count()
        self.calls = Calls(self)

    def install(self, manifests):
        """`helm install`"""
        before = [manifest for manifest in manifests if hook(manifest) == "pre-install"]
        weight = lambda manifest: int(
            manifest["metadata"]["annotations"].get("helm.sh/hook-weight", 0)
        )
        for manifest in sorted(before, key=weight):
            self.apply(manifest)
        self.upgrade(manifests)

    def upgrade(self, manifests):
        """`helm upgrade`, until all pods are as they should be"""
        for manifest in manifests:
            if hook(manifest) == "pre-upgrade":
                self.apply(manifest)
        for manifest in manifests:
            if not hook(manifest):
                self.apply(manifest)
        for manifest in of_kind(manifests, "StatefulSet"):
            self.reconcile(manifest)

    def running(self):
        """The StatefulSets as Helm finds them."""
        return [("StatefulSet", name, {"spec": one["spec"]}) for name, one in self.sets.items()]

    def apply(self, manifest):
        name = manifest["metadata"]["name"]
        match manifest["kind"]:
            case "Secret":
                self.secrets[name] = manifest["stringData"]
            case "PersistentVolumeClaim":
                self.volume(name)
            case "Service":
                self.services[name] = manifest["spec"]
            case "Job":
                self.run(name, manifest["spec"]["template"])
            case "StatefulSet":
                self.sets[name] = manifest

    def run(self, name, template):
        """Runs a pod that ends."""
        volumes = {
            volume["name"]: self.volume(volume["persistentVolumeClaim"]["claimName"])
            for volume in template["spec"].get("volumes", [])
        }
        pod = Pod(name, template, volumes, self)
        self.name_pods(pod)
        try:
            pod.run_to_its_end()
        finally:
            pod.kill()

    def volume(self, claim):
        """The directory behind a claim, which stays as long as nobody deletes it."""
        if claim not in self.volumes:
            self.volumes[claim] = self.directory / f"{claim}-{next(self.numbers)}"
            self.volumes[claim].mkdir()
        return self.volumes[claim]

    def create(self, manifest, ordinal):
        """Makes a pod of a StatefulSet, and starts it."""
        template = manifest["spec"]["template"]
        name = f"{manifest['metadata']['name']}-{ordinal}"
        volumes = {
            claim["metadata"]["name"]: self.volume(f"{claim['metadata']['name']}-{name}")
            for claim in manifest["spec"]["volumeClaimTemplates"]
        }
        self.pods[name] = Pod(name, template, volumes, self)
        self.name_pods()
        self.pods[name].tend()

    def reconcile(self, manifest):
        """Makes the pods that are missing, all at once; then deletes those that are too many, and
        replaces those that are outdated, from the last to the first."""
        assert manifest["spec"]["podManagementPolicy"] == "Parallel"
        name, count = manifest["metadata"]["name"], manifest["spec"].get("replicas", 1)
        for ordinal in range(count):
            if f"{name}-{ordinal}" not in self.pods:
                self.create(manifest, ordinal)
        own = [pod for pod in self.pods if pod.rpartition("-")[0] == name]
        for pod in sorted(own, reverse=True)[: len(own) - count]:
            self.pods[pod].delete()
            del self.pods[pod]
        self.wait_ready()
        for ordinal in reversed(range(count)):
            pod = self.pods[f"{name}-{ordinal}"]
            if pod.spec != manifest["spec"]["template"]["spec"]:
                pod.delete()
                self.create(manifest, ordinal)
                self.wait_ready()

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
                lines.append(f"{pod.host} {own}{name}.{self.namespace}.svc {own}{name}\n")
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
