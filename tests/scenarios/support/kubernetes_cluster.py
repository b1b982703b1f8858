"""A Helm release on the cluster of `kubernetes_machine`, as its operator and its callers see it."""

import base64
import collections
import functools
import itertools
import json
import subprocess
import threading

from charts import CHART
from conftest import Node, eventually, fetch, serve
from integrations import mock
from kubernetes_machine import environment
from workload import Threads

# The machine may have two cores, and five voters must fit.
SMALL = {"resources": {"requests": {"cpu": "10m", "memory": "64Mi"}}}
SCHEMES = {"securitySchemes": {"key": {"type": "apiKey", "name": "x-api-key", "in": "header"}}}


class Endpoint(Node):
    """A pod or a Service; clients call it as they call any node."""

    def __init__(self, release, admin, gateway):
        bracketed = lambda ip: f"[{ip}]" if ":" in ip else ip
        self.host, self.hosts = bracketed(admin), {"gateway": bracketed(gateway)}
        self.ports = {"admin": 9000, "metrics": 9090, "gateway": 8080 if admin == gateway else 80}
        secret = release.first_secret
        self.root = {
            "key": secret["root-access-key-id"],
            "secret": secret["root-secret-access-key"],
        }
        self.environment = release.environment | {
            "TURNPIKE_ROOT_ACCESS_KEY_ID": self.root["key"],
            "TURNPIKE_ROOT_SECRET_ACCESS_KEY": self.root["secret"],
        }

    def client(self, service="apigateway", **options):
        return super().client(service, **self.root | options)


class CommandFailed(AssertionError):
    """The message has the command's output."""


class Release:
    """The release `turnpike` in a namespace of its own."""

    def __init__(self, work, namespace, values=None):
        """`values` apply to the installation and to every upgrade."""
        self.work, self.namespace, self.environment = work, namespace, environment(work)
        self.values = {"voters": SMALL, "learners": SMALL} | (values or {})
        self.kubectl("create", "namespace", namespace)
        self.kubectl(
            "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted"
        )

    def run(self, program, *words, input=None):
        command = [program, "--namespace", self.namespace, *map(str, words)]
        options = {"capture_output": True, "text": True, "timeout": 600}
        done = subprocess.run(command, env=self.environment, input=input, check=False, **options)
        if done.returncode != 0:
            raise CommandFailed(f"{command}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def kubectl(self, *words, manifest=None):
        return self.run("kubectl", *words, input=json.dumps(manifest))

    def get(self, *words):
        return json.loads(self.kubectl("get", *words, "--output", "json"))

    def upgrade(self, values=None, *words, chart=CHART):
        """Installs or upgrades the release, and waits until its pods are ready."""
        base = self.work / "values.json"
        base.write_text(json.dumps(self.values))
        # The default strategy would wait for the autoscaler's metrics, which this cluster lacks.
        options = ["--install", "--wait=legacy", "--timeout=6m", "--values", base, "--values", "-"]
        self.run(
            "helm", "upgrade", "turnpike", chart, *options, *words, input=json.dumps(values or {})
        )

    def uninstall(self):
        self.kubectl("delete", "statefulsets,deployments", "--all", "--wait=false")
        self.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")

    def secret(self, name):
        data = self.get("secret", name)["data"]
        return {key: base64.b64decode(text).decode() for key, text in data.items()}

    @functools.cached_property
    def first_secret(self):
        return self.secret("turnpike")

    def volume(self, claim):
        """The directory behind a claim."""
        bound = eventually(lambda: self.get("pvc", claim)["spec"].get("volumeName"), pause=0.5)
        return self.work / "volumes" / bound

    def pods(self):
        """The pods of nodes, by their names."""
        found = self.get("pods", "--selector", "turnpike/role")["items"]
        return {pod["metadata"]["name"]: pod for pod in found}

    def uids(self):
        return {name: pod["metadata"]["uid"] for name, pod in self.pods().items()}

    def delete_pods(self, *names, grace=-1):
        """Waits for their successors. kubectl's own wait can hang if a name is used again."""
        before = self.uids().items()
        self.kubectl("delete", "pods", *names, "--wait=false", f"--grace-period={grace}")
        old = {(name, uid) for name, uid in before if name in names}
        eventually(lambda: not old & self.uids().items(), within=120, pause=1)

    def pod(self, name):
        ip = self.get("pod", name)["status"]["podIP"]
        return Endpoint(self, ip, ip)

    def service(self):
        ips = (
            self.get("service", it)["spec"]["clusterIP"] for it in ("turnpike-admin", "turnpike")
        )
        return Endpoint(self, *ips)

    def logs(self):
        return self.kubectl("logs", "--selector", "turnpike/role", "--prefix", "--tail=30")

    def settled(self, voters, learners=0):
        """Waits until exactly so many pods are ready and know each other. Returns the cluster."""

        def is_ready(pod):
            conditions = {it["type"]: it["status"] for it in pod["status"].get("conditions", [])}
            return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]

        def agreed():
            pods = self.pods()
            if len(pods) != voters + learners or not all(map(is_ready, pods.values())):
                return None
            ips = [pod["status"]["podIP"] for pod in pods.values()]
            views = [Endpoint(self, ip, ip).status() for ip in ips]
            for view in views:
                members = view["members"] if view else []
                roles = [member["role"] != "learner" for member in members if member["live"]]
                if (len(members), len(roles), sum(roles)) != (len(pods), len(pods), voters):
                    return None
            (cluster,) = {view["cluster"] for view in views}
            return cluster

        try:
            return eventually(
                agreed, within=240, pause=2, what=f"{voters} voters, {learners} learners"
            )
        except AssertionError as error:
            error.add_note(self.kubectl("get", "pods") + self.logs())
            raise


class Traffic(Threads):
    """Requests with an API key and a quota, and deployments, all through the Services.

    No client repeats a call.
    """

    def __init__(self, release):
        self.release, service = release, release.service()
        self.client = service.client()
        url = serve(
            service,
            {"/hello": {"GET": (mock(response="hello"), {"security": [{"key": []}]})}},
            components=SCHEMES,
        )
        self.url, self.api = url("/hello"), url("").split("/")[-2]
        key = self.client.create_api_key(enabled=True)
        plan = self.client.create_usage_plan(
            name="plan",
            apiStages=[{"apiId": self.api, "stage": "prod"}],
            quota={"limit": 1_000_000, "period": "MONTH"},
        )
        self.client.create_usage_plan_key(
            usagePlanId=plan["id"], keyId=key["id"], keyType="API_KEY"
        )
        self.headers, self.numbers = {"x-api-key": key["value"]}, itertools.count()

    def request(self):
        return fetch(self.url, headers=self.headers, timeout=10).status

    def change(self):
        variables = {"number": str(next(self.numbers))}
        made = self.client.create_deployment(
            restApiId=self.api, stageName="prod", variables=variables
        )
        metadata = made["ResponseMetadata"]
        return metadata["HTTPHeaders"].get("x-turnpike-warning", metadata["HTTPStatusCode"])

    def __enter__(self):
        self.over = threading.Event()
        self.results = {self.request: collections.Counter(), self.change: collections.Counter()}
        work = [(self.request, 0.1), (self.change, 1.5)]
        self.threads = [threading.Thread(target=self.repeat, args=it) for it in work]
        return super().__enter__()

    def repeat(self, call, pause):
        while not self.over.wait(pause):
            try:
                result = call()
            except Exception as error:
                result = repr(error)
            self.results[call][result] += 1

    def __exit__(self, kind, *rest):
        super().__exit__(kind, *rest)
        requests, changes = self.results.values()
        summary = f"requests: {dict(requests)}; changes: {dict(changes)}"
        print(summary)
        if kind is None:
            assert (set(requests), set(changes)) == ({200}, {201}), (
                f"{summary}\n{self.release.logs()}"
            )
