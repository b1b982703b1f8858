"""API files, and the commands that take them."""

import collections
import contextlib
import http.client
import itertools
import json
import threading

import yaml

from conftest import Answer, fetch
from tls_clients import connected
from workload import Threads

numbers = itertools.count()
# A rollout that ends within seconds if it has traffic, and never without.
QUICK = {"steps": [50], "hold": "1s", "interval": "1s", "min-requests": 10, "max-slowdown": "off"}
QUICK["max-outcome-shift"] = "off"
ELSEWHERE = "192.0.2.0/24"


def as_user(key):
    """The variables with which a command uses a user's access key."""
    return {
        "TURNPIKE_ROOT_ACCESS_KEY_ID": "",
        "TURNPIKE_ROOT_SECRET_ACCESS_KEY": "",
        "AWS_ACCESS_KEY_ID": key["key"],
        "AWS_SECRET_ACCESS_KEY": key["secret"],
    }


class ApiFile:
    """A file in its own directory, and the API that it describes on `node`."""

    def __init__(self, node, directory, **settings):
        self.node, self.name = node, f"file-{next(numbers)}"
        self.path = directory / self.name / "api.yaml"
        self.path.parent.mkdir()
        self.variables, self.settings, self.applied = {}, {}, None
        self.write(**settings)

    def write(self, **changes):
        """Changes top-level settings. None removes one."""
        merged = self.settings | {name.replace("_", "-"): it for name, it in changes.items()}
        self.settings = {name: value for name, value in merged.items() if value is not None}
        self.path.write_text(yaml.safe_dump({"name": self.name} | self.settings))
        return self

    def run(self, command, *words, status=0, **variables):
        done = self.node.command(command, self.path, *words, **self.variables | variables)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def apply(self, *words):
        self.applied = json.loads(self.run("apply", "--yes", "--output", "json", *words).stdout)
        return self

    def differences(self, *words):
        """Each difference by its setting. Checks the exit status too."""
        done = self.node.command("diff", self.path, "--output", "json", *words, **self.variables)
        assert done.returncode in (0, 3), done.stderr
        found = json.loads(done.stdout)["differences"]
        assert done.returncode == (3 if found else 0)
        return {it["setting"]: it for it in found}

    @property
    def api(self):
        return self.applied["api"]

    @property
    def stage_arn(self):
        return f"arn:aws:apigateway:us-east-1::/apis/{self.api}/stages/{self.applied['stage']}"

    def call(self, path="/", node=None, **options):
        return fetch((node or self.node).url(self.api, self.applied["stage"], path), **options)

    def command(self, *words, status=0):
        """Runs a command that takes the API's name and its stage."""
        done = self.node.command(*words, self.name, self.applied["stage"])
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def another_web_acl(self):
        """Gives the stage a web ACL that blocks every request."""
        waf = self.node.client("wafv2")
        visible = {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False}
        closed = {"DefaultAction": {"Block": {}}, "VisibilityConfig": visible | {"MetricName": "a"}}
        other = waf.create_web_acl(Name=f"other-{self.name}", Scope="REGIONAL", **closed)
        waf.associate_web_acl(WebACLArn=other["Summary"]["ARN"], ResourceArn=self.stage_arn)

    def key(self, plan):
        """The header of a new key in one of the file's plans."""
        done = self.node.command("keys", "create", "ann", "--plan", self.applied["plans"][plan])
        assert done.returncode == 0, done.stderr
        return {"x-api-key": done.stdout.strip()}


class Folder:
    """A folder of files whose services have a host of their own."""

    def __init__(self, node, directory):
        self.node, self.id = node, f"f{next(numbers)}"
        self.path, self.host = directory / self.id, f"{self.id}.example.com"
        self.path.mkdir()

    def write(self, name, prefix=None, **settings):
        """Writes the service ID-NAME, which is at a prefix of the host unless that is None."""
        at = {} if prefix is None else {"domain": {"name": self.host + prefix, "tls": False}}
        return self.write_file(name, {"name": f"{self.id}-{name}"} | at | settings)

    def write_file(self, name, settings):
        (self.path / f"{name}.yaml").write_text(yaml.safe_dump(settings))
        return self

    def run(self, command, *words, status=0, only="", **variables):
        done = self.node.command(command, self.path / only, *words, **variables)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def apply(self, *words):
        return json.loads(self.run("apply", "--yes", "--output", "json", *words).stdout)

    def call(self, path, node=None, method="GET", headers=None, body=None, tls=None):
        """Sends the path as it is, and follows no redirect. `tls` is a client's context."""
        node = node or self.node
        plain = http.client.HTTPConnection(node.address("gateway"), timeout=30)
        secure = connected(node, tls, self.host) if tls else contextlib.nullcontext()
        with secure as plain.sock, contextlib.closing(plain):
            plain.request(method, path, body, {"Host": self.host} | (headers or {}))
            response = plain.getresponse()
            return Answer(response.status, response.headers, response.read())


class Calling(Threads):
    """Repeats calls on a thread each, and counts the statuses of each."""

    def __init__(self, *calls):
        self.over, self.seen = threading.Event(), [collections.Counter() for _ in calls]
        self.threads = [
            threading.Thread(target=self.repeat, args=it)
            for it in zip(calls, self.seen, strict=True)
        ]

    def repeat(self, call, seen):
        while not self.over.wait(0.002):
            try:
                seen[call().status] += 1
            except (OSError, http.client.HTTPException) as error:
                seen[repr(error)] += 1

    @property
    def statuses(self):
        return [set(seen) for seen in self.seen]
