"""Nodes, backends and clients for the scenarios; and waiting for conditions, never for time."""

import contextlib
import http.server
import itertools
import json
import os
import pathlib
import random
import re
import signal
import socket
import socketserver
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request

import boto3
import botocore.config
import botocore.exceptions
import pytest

import clocks as clocks_module
from lambda_api import Lambda
from networks import Network, mounts
from user_pools import Issuer

BINARY = os.environ.get("TURNPIKE_BINARY", "target/debug/turnpike")
# Filled by tests/fetch-tools. A program that is installed takes precedence.
TOOLS = pathlib.Path(__file__).resolve().parents[2] / "target/tools"
os.environ["PATH"] += f"{os.pathsep}{TOOLS / 'bin'}"
# A node looks for every version of Python, and each of pyenv's shims starts a dozen shells to fail.
os.environ["PATH"] = re.sub(r"[^:]*pyenv[^:]*/shims:", "", os.environ["PATH"])
KEY, SECRET = "AKIATESTTESTTESTTEST", "test-secret-of-the-scenarios"
CLUSTER_SECRET = "the scenarios' cluster secret"
# Inherited by every process of the tests: on a machine at AWS, or on one where nothing answers at
# its address, the instance's metadata service would decide how a scenario ends.
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
# Python's servers let five connections wait to be accepted. On a busy machine the kernel drops
# further ones, and repeats them later than a node waits for its backend.
socketserver.TCPServer.request_queue_size = 1024
# The default is one for each CPU. A fixed number gives the same results on every machine.
WORKERS = 2
# Maximum time between two checks of a condition, in seconds.
LONGEST_PAUSE = 0.25
# The environment of a node for scenarios that expect every error of AWS's.
AS_AT_AWS = {"TURNPIKE_AWS_REJECTIONS": "true"}
# The nodes that may still be running.
PROCESSES = []


# The files that take longest, in this order: they begin first, so that none is left to one worker
# when the others have nothing to do any more.
LONGEST = (
    "test_helm_cluster",
    "test_terraform",
    "test_deploy_tools",
    "test_supervisors",
    "test_outages",
    "test_slow_links",
    "test_charges",
    "test_console",
    "test_terraform_functions",
    "test_terraform_pools",
    "test_clocks",
    "test_terraform_websocket",
    "test_terraform_http",
    "test_power_cut",
    "test_restarts",
    "test_resume_faults",
    "test_shrinking",
    "test_bench",
    "test_websocket_conformance",
    "test_control",
    "test_docs_apis",
    "test_docs_access",
    "test_docs_operate",
    "test_docs",
    "test_slow_peer",
    "test_rollouts",
    "test_crashes",
    "test_quotas",
    "test_replacement",
    "test_lambda_functions",
    "test_aws_services",
    "test_function_runs",
    "test_websocket_control",
    "test_packages",
    "test_encryption",
    "test_canary",
    "test_monitoring",
    "test_stacks",
    "test_stack_crashes",
)


def pytest_addoption(parser):
    parser.addoption("--skips-file", help="append a line to this file for each skipped scenario")
    parser.addoption("--long", action="store_true", help="also run the cases marked `long`")
    parser.addoption("--part", default="1/1", help="K/N: run the Kth of N parts of the files")


def pytest_terminal_summary(terminalreporter, config):
    """Records skips for tests/run. These reports include collection, fixtures and xdist workers."""
    path = config.getoption("--skips-file")
    if not path or hasattr(config, "workerinput"):
        return
    stats = terminalreporter.stats
    skips = [(report, report.longrepr[2]) for report in stats.get("skipped", [])]
    skips += [
        (report, f"expected to fail: {report.wasxfail}") for report in stats.get("xfailed", [])
    ]
    with open(path, "a", encoding="utf-8") as file:
        for report, reason in skips:
            name = report.nodeid.partition("[")[0].rpartition("/")[2]
            print(f"skipped {name}:", *reason.removeprefix("Skipped: ").split(), file=file)


def pytest_sessionfinish():
    """Ends the nodes of tests that failed before they stopped them."""
    for process in PROCESSES:
        process.kill()


def pytest_configure(config):
    config.addinivalue_line("markers", "alone: needs the machine for itself; see tests/run")
    config.addinivalue_line("markers", "long: a further seed or a slower repetition of a case")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """Leaves out the `long` cases, but never a whole function, and puts the longest files first.
    The files are then dealt to the parts in turn."""
    if not config.getoption("--long"):
        function = lambda item: item.nodeid.partition("[")[0]
        usual = [item for item in items if not item.get_closest_marker("long")]
        if hidden := {*map(function, items)} - {*map(function, usual)}:
            raise pytest.UsageError(
                f"all cases of {', '.join(sorted(hidden))} are marked `long`; every test function"
                " must run without --long, so mark only further seeds and repetitions"
            )
        config.hook.pytest_deselected(items=[*{*items} - {*usual}])
        items[:] = usual
    rank = {name: number for number, name in enumerate(LONGEST)}
    items.sort(key=lambda item: rank.get(item.path.stem, len(rank)))
    part, parts = map(int, config.getoption("--part").split("/"))
    files = set([*dict.fromkeys(item.path for item in items)][part - 1 :: parts])
    config.hook.pytest_deselected(items=[item for item in items if item.path not in files])
    items[:] = [item for item in items if item.path in files]


def eventually(condition, within=30.0, what="the condition", pause=0.02):
    """Waits until `condition` gives something true, and gives it back."""
    began = time.monotonic()
    while True:
        result = condition()
        if result:
            return result
        waited = time.monotonic() - began
        assert waited < within, f"waited too long for {what}"
        # Many conditions start a process, so a long wait at the first pace would use a whole core.
        time.sleep(max(pause, min(waited / 10, LONGEST_PAUSE)))


def ports_of_this_worker():
    """All ports below those that the system gives to connections, divided among pytest's workers.

    They come in random order, so that two runs on one machine rarely meet, and a port comes again
    only after all others: what was given to somebody may not be in use yet.
    """
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    own = range(10000 + worker, 32000, workers)
    return itertools.cycle(random.sample(own, len(own)))


ports = ports_of_this_worker()


def free_port():
    """A port that was free just now. A node keeps its ports over restarts."""
    for port in ports:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port


class Node:
    """One process of `turnpike serve`, with fixed addresses so that it can be killed and started
    again."""

    def __init__(
        self,
        directory,
        number,
        join=None,
        environment=None,
        host="127.0.0.1",
        peers=None,
        inside=(),
        binary=BINARY,
        workers=WORKERS,
    ):
        """`host` is where clients reach it, `peers` where other nodes do; `inside` is a command
        that it is run by. A scenario that sets `workers` says why."""
        self.binary = binary
        self.workers = workers
        self.number = number
        self.hosts = {"cluster": peers or host}
        self.host = host
        self.inside = list(inside)
        self.data = pathlib.Path(directory) / f"node{number}"
        self.ports = {name: free_port() for name in ("gateway", "admin", "metrics", "cluster")}
        self.join = join
        self.environment = {
            **{
                name: value
                for name, value in os.environ.items()
                if not name.startswith("TURNPIKE_")
            },
            "TURNPIKE_ROOT_ACCESS_KEY_ID": KEY,
            "TURNPIKE_ROOT_SECRET_ACCESS_KEY": SECRET,
            "TURNPIKE_CLUSTER_SECRET": CLUSTER_SECRET,
            # The scenarios of restarts test the defaults.
            "TURNPIKE_BOOTSTRAP_WAIT_MS": "0",
            "TURNPIKE_SHUTDOWN_DELAY_SECONDS": "0",
            # Parsing the machine's authorities takes three quarters of a debug build's start.
            "SSL_CERT_FILE": str(pathlib.Path(__file__).parent / "support/unused-authority.pem"),
            "SSL_CERT_DIR": "",
            **(environment or {}),
        }
        self.process = None
        self.log = None

    def address(self, name):
        return f"{self.hosts.get(name, self.host)}:{self.ports[name]}"

    @property
    def admin(self):
        return "http://" + self.address("admin")

    def placement(self):
        """The flags that say which cluster the node belongs to."""
        return ["--join", self.join] if self.join else ["--bootstrap"]

    def start(self, *arguments):
        command = [*self.inside, self.binary, "serve", "--data", str(self.data)]
        command += ["--workers", str(self.workers)]
        for name in self.ports:
            command += [f"--{name}", self.address(name)]
        command += self.placement()
        self.log = open(f"{self.data}.log", "ab")
        self.process = subprocess.Popen(
            command + list(arguments),
            stdout=subprocess.PIPE,
            stderr=self.log,
            env=self.environment,
            text=True,
        )
        PROCESSES[:] = [it for it in PROCESSES if it.returncode is None] + [self.process]
        return self

    def wait_ready(self, within=60.0):
        lines = []
        reader = threading.Thread(target=self._read_until_ready, args=(lines,), daemon=True)
        reader.start()
        reader.join(within)
        assert lines and lines[-1].startswith("ready "), (
            f"node {self.number} is not ready: {lines}\n{self.tail()}"
        )
        # Of nodes that join at the same time nobody knows who is given which number.
        self.number = int(re.search(r" node=(\d+) ", lines[-1]).group(1))
        return self

    def _read_until_ready(self, lines):
        for line in self.process.stdout:
            lines.append(line)
            if line.startswith("ready "):
                return

    def tail(self):
        with open(f"{self.data}.log", encoding="utf-8", errors="replace") as log:
            return log.read()[-3000:]

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()

    def stop(self):
        if self.process and self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.kill()
                raise
        return self.process.returncode

    def client(self, service="apigateway", **options):
        retries = {"max_attempts": options.pop("attempts", 0)}
        signature = options.pop("signature", None)
        client = boto3.client(
            service,
            endpoint_url=self.admin,
            region_name="us-east-1",
            aws_access_key_id=options.pop("key", KEY),
            aws_secret_access_key=options.pop("secret", SECRET),
            aws_session_token=options.pop("token", None),
            # The timeout for connecting also limits each write, and an upload may wait its turn.
            config=botocore.config.Config(
                retries=retries, connect_timeout=60, **({"read_timeout": 30} | options)
            ),
        )
        if signature:
            # Signs as for another service.
            client._request_signer._signing_name = signature
        return client

    def url(self, api, stage, path=""):
        return f"http://{self.address('gateway')}/_aws/execute-api/{api}/{stage}{path}"

    def figures(self):
        text = fetch(f"http://{self.address('metrics')}/metrics").text
        return dict(re.findall(r"^([a-z_]+(?:\{[^}]*\})?) (\S+)$", text, re.MULTILINE))

    def command(self, *words, timeout=60, stdout=subprocess.PIPE, **environment):
        """Runs `turnpike WORDS` against this node; gives what became of it."""
        settings = {
            "TURNPIKE_ADMIN_URL": self.admin,
            "TURNPIKE_GATEWAY_URL": "http://" + self.address("gateway"),
        }
        return subprocess.run(
            [BINARY, *map(str, words)],
            env={**self.environment, **settings, **environment},
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=subprocess.PIPE,
            text=True,
            timeout=timeout,
            check=False,
        )

    def status(self):
        done = self.command("cluster", "status", "--output", "json", timeout=20)
        return json.loads(done.stdout) if done.returncode == 0 else None


class Answer:
    """What a plain HTTP request was answered with."""

    def __init__(self, status, headers, body):
        self.status, self.headers, self.body = status, headers, body

    @property
    def text(self):
        return self.body.decode()

    def json(self):
        return json.loads(self.body)


def fetch(url, method="GET", headers=None, body=None, timeout=30):
    """A plain HTTP request; error statuses are answers too."""
    request = urllib.request.Request(url, method=method, headers=headers or {}, data=body)
    try:
        with urllib.request.urlopen(request, timeout=timeout) as response:
            return Answer(response.status, response.headers, response.read())
    except urllib.error.HTTPError as error:
        return Answer(error.code, error.headers, error.read())


def refused(call, code, status, message=None):
    """Makes a call that must be refused, in AWS's words."""
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        call()
    response = caught.value.response
    assert (response["Error"]["Code"], response["ResponseMetadata"]["HTTPStatusCode"]) == (
        code,
        status,
    ), response
    if message is not None:
        assert response["Error"]["Message"] == message


def portless(answer: dict) -> dict:
    """Removes the port from an API's endpoint, because each node names its own."""
    endpoint = answer.get("ApiEndpoint")
    return answer | {"ApiEndpoint": re.sub(r":\d+", "", endpoint)} if endpoint else answer


def plain(answer):
    """An answer without what boto3 says of its arrival."""
    return {name: value for name, value in answer.items() if name != "ResponseMetadata"}


def replace(path, value):
    """A patch that sets one thing."""
    return [{"op": "replace", "path": path, "value": value}]


class Turns:
    """A client whose calls go to the nodes in turn."""

    def __init__(self, nodes, service="apigateway"):
        self.clients = itertools.cycle([node.client(service) for node in nodes])

    def __getattr__(self, name):
        return getattr(next(self.clients), name)


class Echo(http.server.BaseHTTPRequestHandler):
    """Answers with what it was asked, as JSON."""

    protocol_version = "HTTP/1.1"
    counter = itertools.count()

    def answer(self):
        length = int(self.headers.get("Content-Length") or 0)
        body = self.rfile.read(length)
        if "chunked" in (self.headers.get("Transfer-Encoding") or ""):
            body = self.read_chunks()
        if self.path.startswith("/say"):
            return self.say(body)
        if self.path.startswith("/wait"):
            time.sleep(0.5)
        status = 418 if self.path.startswith("/teapot") else 200
        text = json.dumps(
            {
                "method": self.command,
                "path": self.path,
                "headers": {name: self.headers.get_all(name) for name in self.headers},
                "body": body.decode("latin-1"),
                "count": next(self.counter),
            }
        ).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.send_header("X-Backend", "echo")
        self.send_header("X-Amzn-RequestId", "the-backends-own")
        self.send_header("WWW-Authenticate", "Basic")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(text)

    def say(self, body):
        """Answers with the body as it came, and with the status and type that the caller wants."""
        self.send_response(int(self.headers.get("X-Status", "200")))
        self.send_header("Content-Type", self.headers.get("X-Type", "application/json"))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def read_chunks(self):
        body = bytearray()
        while size := int(self.rfile.readline().split(b";")[0], 16):
            body += self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()
        return bytes(body)

    do_GET = do_POST = do_PUT = do_DELETE = do_PATCH = do_HEAD = do_OPTIONS = answer

    def log_message(self, *_):
        pass


@pytest.fixture(scope="session")
def backend():
    """The address of a backend that echoes."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Echo)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield f"127.0.0.1:{server.server_address[1]}"
    server.shutdown()


@pytest.fixture(scope="session")
def moto_server(tmp_path_factory):
    """The address of moto's server, a process of its own."""
    port = free_port()
    log = open(tmp_path_factory.mktemp("moto") / "log", "wb")
    process = subprocess.Popen(
        [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(port)],
        stdout=log,
        stderr=log,
    )
    address = f"http://127.0.0.1:{port}"

    def is_there():
        assert process.poll() is None, open(log.name).read()
        with contextlib.suppress(OSError):
            return fetch(f"{address}/moto-api/data.json").status == 200

    try:
        eventually(is_there, within=60, what="moto's server")
        yield address
    finally:
        process.terminate()
        process.wait(20)


@pytest.fixture(scope="module")
def moto(moto_server):
    """The same server without resources: which files ran before on a worker varies."""
    assert fetch(f"{moto_server}/moto-api/reset", "POST").status == 200
    return moto_server


@contextlib.contextmanager
def nodes(directory, count, place=lambda number: {}):
    """So many nodes that all vote; `place` says where each is."""
    started = [Node(directory, 1, **place(1)).start().wait_ready()]
    try:
        for number in range(2, count + 1):
            started.append(
                Node(directory, number, join=started[0].address("cluster"), **place(number)).start()
            )
        for node in started[1:]:
            node.wait_ready()

        def all_vote():
            status = started[0].status()
            members = status["members"] if status else []
            return len(members) == count and all(
                member["role"] in ("leader", "follower") for member in members
            )

        try:
            eventually(all_vote, what=f"{count} voters")
        except AssertionError as error:
            status = started[0].command("cluster", "status")
            error.add_note("\n".join([status.stdout, status.stderr, *map(Node.tail, started)]))
            raise
        yield started
    finally:
        for node in started:
            if node.process and node.process.poll() is None:
                node.process.kill()
                node.process.wait()


@pytest.fixture(scope="session")
def one(tmp_path_factory):
    """One node, shared by scenarios that don't hurt it."""
    with nodes(tmp_path_factory.mktemp("one"), 1) as started:
        yield started[0]


@pytest.fixture(scope="module")
def node(tmp_path_factory, request):
    """One node that runs functions, for the files that define no `node` of their own. A file can
    add to its environment with `NODE_ENVIRONMENT`."""
    more = getattr(request.module, "NODE_ENVIRONMENT", {})
    place = lambda number: {"environment": {"TURNPIKE_FUNCTIONS": "on", **more}}
    with nodes(tmp_path_factory.mktemp("functions"), 1, place) as started:
        yield started[0]


# Clusters are shared within a file only: idle clusters in all workers would use a fifth of the CPU.
@pytest.fixture(scope="module")
def three(tmp_path_factory):
    """Three nodes, shared by scenarios that don't hurt them."""
    with nodes(tmp_path_factory.mktemp("three"), 3) as started:
        yield started


@pytest.fixture(scope="session")
def functions():
    """Lambda's Invoke API, whose functions the scenarios play."""
    lambda_ = Lambda()
    yield lambda_
    lambda_.close()


def lambda_environment(functions):
    """The environment of a node that calls `functions`."""
    return {
        "AWS_ENDPOINT_URL_LAMBDA": functions.url,
        "AWS_ACCESS_KEY_ID": "AKIDEXAMPLE",
        "AWS_SECRET_ACCESS_KEY": "not-told",
    }


@pytest.fixture(scope="module")
def issuer():
    """An issuer of tokens, which stands in for user pools."""
    issuer = Issuer()
    yield issuer
    issuer.shutdown()


@pytest.fixture(scope="module")
def pool_environment(issuer, functions):
    """The environment of a node that trusts the pools of `issuer` and calls `functions`."""
    return lambda_environment(functions) | {"TURNPIKE_USER_POOL": issuer.stands_in()}


@pytest.fixture(scope="module")
def calling(functions, tmp_path_factory):
    """Three nodes that call `functions`, shared by scenarios that don't hurt them."""
    place = lambda number: {"environment": lambda_environment(functions)}
    with nodes(tmp_path_factory.mktemp("calling"), 3, place) as started:
        yield started


@pytest.fixture
def network():
    """Network namespaces for three nodes."""
    network = Network(3)
    with mounts():
        try:
            network.build()
        except (OSError, subprocess.CalledProcessError) as error:
            network.remove()
            pytest.skip(f"no network namespaces here: {getattr(error, 'stderr', error)}".strip())
        yield network
        network.remove()


@pytest.fixture
def cluster(network, tmp_path):
    """Three nodes, each in a namespace of `network`; files that need others define their own."""
    with nodes(tmp_path, 3, network.place) as started:
        yield started


@pytest.fixture(scope="session")
def clock_library(tmp_path_factory):
    return clocks_module.library(tmp_path_factory.mktemp("clock"))


@pytest.fixture
def clocks(clock_library, tmp_path):
    return clocks_module.Clocks(clock_library, tmp_path)


@pytest.fixture
def moment(monkeypatch):
    return clocks_module.Time(monkeypatch)


@pytest.fixture
def turns(three):
    """A client of the three nodes, each call to another one than the last."""
    return Turns(three)


def build(client, backend, name="api", path="pets", integration=None, verb="GET", parameters=None):
    """An API with one resource and one method; gives its id and the resource's."""
    api = client.create_rest_api(name=name)
    resource = client.create_resource(
        restApiId=api["id"], parentId=api["rootResourceId"], pathPart=path
    )
    place = {"restApiId": api["id"], "resourceId": resource["id"], "httpMethod": verb}
    client.put_method(**place, authorizationType="NONE", requestParameters=parameters or {})
    client.put_integration(
        **place,
        **(
            integration
            or {
                "type": "HTTP_PROXY",
                "integrationHttpMethod": verb,
                "uri": f"http://{backend}/{path}",
            }
        ),
    )
    return api["id"], resource["id"]


def serve(node, paths, stage="prod", variables=None, **more):
    """Imports an API, `{path: {verb: (integration, method)}}`, and deploys it; gives a function
    from paths to URLs.

    Every method declares the statuses that its integration answers with, and any other that it
    names.
    """
    described = {}
    for path, verbs in paths.items():
        for verb, (integration, method) in verbs.items():
            responses = integration.get("responses", {})
            headers = lambda response: {
                name.rpartition(".")[2]: {"schema": {"type": "string"}}
                for name in response.get("responseParameters", {})
            }
            declared = {
                str(response["statusCode"]): {"description": "", "headers": headers(response)}
                for response in responses.values()
            }
            described.setdefault(path, {})[verb.lower()] = {
                "responses": declared,
                **method,
                "x-amazon-apigateway-integration": integration,
            }
    document = {
        "openapi": "3.0.1",
        "info": {"title": "served", "version": "1"},
        "paths": described,
        **more,
    }
    client = node.client()
    api = client.import_rest_api(body=json.dumps(document).encode(), failOnWarnings=True)
    client.create_deployment(restApiId=api["id"], stageName=stage, variables=variables or {})
    return lambda path: node.url(api["id"], stage, path)
