"""APIs in front of pools of backends, their callers, and their metrics."""

import collections
import contextlib
import functools
import http.client
import itertools
import re
import threading

from conftest import eventually, fetch, free_port, nodes, serve
from http_apis import HttpApi, url
from integrations import parameter
from targets import Target
from workload import Threads

HOSTS = [f"127.0.0.{number}" for number in range(2, 10)]
KINDS = ["REST", "HTTP"]
#: The status of an integration's timeout.
TIMED_OUT = {"REST": 504, "HTTP": 503}
numbers = itertools.count()


@contextlib.contextmanager
def node_with(directory, inside=(), **settings):
    """One node; `dns_server="…"` stands for `--dns-server …`."""
    environment = {f"TURNPIKE_{name.upper()}": str(value) for name, value in settings.items()}
    with nodes(directory, 1, lambda _: {"environment": environment, "inside": inside}) as (node,):
        # A new client costs more than most of these scenarios.
        node.client = functools.cache(node.client)
        yield node


@contextlib.contextmanager
def started_targets():
    """Yields a function that starts one target for each behaviour, all on the same port."""
    with contextlib.ExitStack() as stack:

        def start(*behaviours, **options):
            port = free_port()
            pairs = zip(HOSTS, behaviours, strict=False)
            targets = [Target(host, port, behaviour, **options) for host, behaviour in pairs]
            for target in targets:
                stack.callback(target.stop)
            return targets

        yield start


def named(dns, targets):
    """Gives the targets a new name; returns `name:port`, which is also the pool's label."""
    name = f"pool-{next(numbers)}.test"
    dns.records[name] = [target.host for target in targets]
    return f"{name}:{targets[0].port}"


def forwarding(origin, method=(), **members):
    """The paths of a REST API that forwards every request to `origin`."""
    integration = {
        "type": "http_proxy",
        "httpMethod": "ANY",
        "uri": f"{origin if '://' in origin else 'http://' + origin}/{{proxy}}",
        "requestParameters": {"integration.request.path.proxy": "method.request.path.proxy"},
        **members,
    }
    method = {"parameters": [parameter("path", "proxy")], **dict(method)}
    return {"/{proxy+}": {"x-amazon-apigateway-any-method": (integration, method)}}


def proxy(node, origin, kind="REST", timeout=29):
    """Deploys an API that forwards every request; returns a function from paths to URLs."""
    paths = forwarding(origin, timeoutInMillis=int(timeout * 1000))
    if kind == "REST":
        return serve(node, paths)
    ((integration, _),) = paths["/{proxy+}"].values()
    api = HttpApi([node], "prod")
    api.route("ANY /{proxy+}", url(integration["uri"], TimeoutInMillis=int(timeout * 1000)))
    return lambda path: node.url(api.id, "prod", path)


def served_by(url, count, method="GET", body=None):
    """Sends requests in turn; counts successes by their body, and failures by their status."""
    connection, path = connect(url)
    with contextlib.closing(connection):
        return collections.Counter(outcome_of(connection, method, path, body) for _ in range(count))


def outcome_of(connection, method, path, body, headers=()):
    connection.request(method, path, body, dict(headers))
    response = connection.getresponse()
    text = response.read().decode()
    return text if response.status == 200 else response.status


def metric(node, name, **labels):
    """The sum of the series of `turnpike_NAME` that have these labels."""
    text = fetch(f"http://{node.address('metrics')}/metrics").text
    series = re.findall(rf"^turnpike_{name}\{{(.*)\}} (\S+)$", text, re.MULTILINE)
    wanted = {f'{label}="{value}"' for label, value in labels.items()}
    return sum(float(value) for found, value in series if wanted <= set(found.split(",")))


def connect(url):
    """A connection to the gateway, and the path and query of `url`."""
    _, _, authority, path = url.split("/", 3)
    return http.client.HTTPConnection(authority, timeout=60), "/" + path


class Callers(Threads):
    """Callers with one request at a time each. `outcomes` are counted as in `served_by`."""

    def __init__(self, url, methods=("GET",) * 8, pause=0.02, headers=()):
        self.url, self.pause, self.headers = url, pause, headers
        self.outcomes = collections.Counter()
        self.over, self.lock = threading.Event(), threading.Lock()
        self.threads = [threading.Thread(target=self.call, args=(it,)) for it in methods]

    def call(self, method):
        connection, path = connect(self.url)
        body = b"x" * 100 if method == "POST" else None
        with contextlib.closing(connection):
            while not self.over.wait(self.pause):
                try:
                    outcome = outcome_of(connection, method, path, body, self.headers)
                except (OSError, http.client.HTTPException) as error:
                    connection.close()
                    outcome = type(error)
                with self.lock:
                    self.outcomes[outcome] += 1

    def counted(self):
        with self.lock:
            return self.outcomes.copy()

    def failures(self):
        return {it: count for it, count in self.counted().items() if not isinstance(it, str)}

    def wait_for(self, count, host=None):
        """Waits for `count` more requests, or for that many responses from one host."""
        now = lambda: self.counted()[host] if host else self.counted().total()
        goal = now() + count
        eventually(lambda: now() >= goal, within=90, what=f"{count} responses of {host or 'any'}")
