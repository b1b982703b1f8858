"""Services with sockets or gRPC, their pools, and the APIs in front of them."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import queue
import subprocess
import threading

import grpc
import pytest
from grpc_health.v1 import health, health_pb2_grpc

from access_logs import DESTINATION
from conftest import TOOLS, eventually
from http_apis import HttpApi, url
from signatures import signed

MODULES = TOOLS / "passthrough/node_modules"
SCRIPT = ["node", pathlib.Path(__file__).with_suffix(".cjs")]
ENVIRONMENT = os.environ | {"NODE_PATH": str(MODULES)}
needs_modules = pytest.mark.skipif(
    not MODULES.exists(), reason="run `tests/fetch-tools passthrough`"
)
numbers = itertools.count()


@contextlib.contextmanager
def node_server(kind):
    """A process of passthrough.cjs, with its `address`."""
    with subprocess.Popen(
        [*SCRIPT, f"{kind}-server"], env=ENVIRONMENT, stdout=subprocess.PIPE
    ) as process:
        try:
            process.address = f"127.0.0.1:{int(process.stdout.readline())}"
            yield process
        finally:
            process.kill()


def node_client(kind, *arguments):
    command = [*SCRIPT, f"{kind}-client", *arguments]
    return subprocess.check_output(command, env=ENVIRONMENT, text=True, timeout=120).split()


def command(node, *words):
    done = node.command(*words, "--output", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


class Pool:
    """A pool whose targets are in a state on all nodes."""

    def __init__(self, node, addresses, *options, state="healthy"):
        self.node, self.name = node, f"passing-{next(numbers)}"
        added = command(node, "backends", "add", self.name, *addresses, *options)
        self.url, self.arn = added["url"], added["targetGroupArn"]
        self.wait_until(state)

    def health(self):
        found = signed(
            f"{self.node.admin}/_turnpike/backends?group={self.name}", service="apigateway"
        ).json()
        return [it for target in found["targets"] for it in target["health"]]

    def wait_until(self, *states):
        eventually(
            lambda: {it["state"] for it in self.health()} == {*states},
            60,
            f"targets that are {states}",
        )

    def in_flight(self):
        return sum(it["inFlight"] for it in self.health())


def front(nodes, origin, **members):
    """An HTTP API that forwards everything, and logs calls and tunnels."""
    api = HttpApi(nodes, Tags={"turnpike:rest-features": "api-keys"})
    api.route("$default", url(origin, **members))
    names = "apiId requestId status grpc.status responseLength tunnel.duration tunnel.bytesReceived tunnel.closeReason"
    line = json.dumps({name: f"$context.{name}" for name in names.split()})
    api.call(
        "update_stage",
        StageName="$default",
        AccessLogSettings={"DestinationArn": DESTINATION, "Format": line},
    )
    return api


def roll_out(node, api, variables, send, **plan):
    """Rolls out other stage variables, while `send` makes requests. Returns the final state."""
    api.call("update_stage", StageName="$default", AutoDeploy=False)
    path = f"{node.admin}/_turnpike/rollouts/{api.id}/%24default"
    plan |= {"steps": [50], "hold": "2s", "interval": "1s", "minRequests": 30, "maxSlowdown": "off"}
    plan |= {
        "deploymentId": api.call("create_deployment")["DeploymentId"],
        "stageVariableOverrides": variables,
    }
    started = signed(path, method="POST", body=json.dumps(plan).encode(), service="apigateway")
    assert started.status == 200, started.text

    def ended():
        for _ in range(20):
            send()
        standing = signed(path, service="apigateway").json()
        return standing["now"] is None and standing["rollout"]["state"]

    return eventually(ended, within=120, what="the rollout", pause=0.1)


class Orders:
    """The gRPC service shop.Orders, whose messages are bytes. Echo fails with `fault` if set."""

    def __init__(self, credentials=None, options=()):
        self.fault, self.calls, self.sent, self.events = None, [], 0, queue.Queue()
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(16), options=options)
        handlers = {
            "Echo": grpc.unary_unary_rpc_method_handler(self.echo),
            "Wait": grpc.unary_unary_rpc_method_handler(self.wait),
            "Watch": grpc.unary_stream_rpc_method_handler(self.watch),
            "Count": grpc.unary_stream_rpc_method_handler(self.count),
            "Join": grpc.stream_unary_rpc_method_handler(lambda requests, _: b"".join(requests)),
            "Chat": grpc.stream_stream_rpc_method_handler(lambda requests, _: requests),
        }
        self.server.add_generic_rpc_handlers(
            [grpc.method_handlers_generic_handler("shop.Orders", handlers)]
        )
        self.health = health.HealthServicer()
        health_pb2_grpc.add_HealthServicer_to_server(self.health, self.server)
        if credentials:
            self.address = (
                f"https://127.0.0.1:{self.server.add_secure_port('127.0.0.1:0', credentials)}"
            )
        else:
            self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self):
        self.server.start()
        return self

    def __exit__(self, *_):
        self.server.stop(None)

    def echo(self, request, context):
        self.calls.append(request[:20])
        own = [it for it in context.invocation_metadata() if it.key.startswith("own-")]
        context.set_trailing_metadata(own)
        if request != b"at once":
            context.send_initial_metadata([("early", "yes")])
        if self.fault:
            context.abort(self.fault, "100% b\N{LATIN SMALL LETTER O WITH DIAERESIS}se")
        return request

    def wait(self, _, context):
        ended = threading.Event()
        self.events.put(context.time_remaining())
        if context.add_callback(ended.set):
            ended.wait()
        self.events.put("ended")
        return b""

    def watch(self, request, context):
        yield request
        self.wait(request, context)

    def count(self, request, _):
        for number in range(int(request)):
            self.sent += 1
            yield b"%d" % number


class Stub:
    """A client of shop.Orders."""

    def __init__(self, address, host, credentials=None, prefix=""):
        options = [
            ("grpc.default_authority", host),
            ("grpc.enable_http_proxy", 0),
            ("grpc.enable_retries", 0),
            ("grpc.use_local_subchannel_pool", 1),
        ]
        self.channel = (
            grpc.secure_channel(address, credentials, options)
            if credentials
            else grpc.insecure_channel(address, options)
        )
        service = f"{prefix}/shop.Orders/"
        self.echo, self.wait = (self.channel.unary_unary(service + it) for it in ("Echo", "Wait"))
        self.count, self.watch = (
            self.channel.unary_stream(service + it) for it in ("Count", "Watch")
        )
        self.join = self.channel.stream_unary(service + "Join")
        self.chat = self.channel.stream_stream(service + "Chat")

    @contextlib.contextmanager
    def chatting(self):
        """Yields a function that sends a message on one open call, and returns the answer."""
        outbox = queue.Queue()
        call = self.chat(iter(outbox.get, None), timeout=120)
        try:
            yield lambda message: outbox.put(message) or next(call, None)
        finally:
            outbox.put(None)


def status(call, *arguments, **options):
    """The name of the status that a call ends with."""
    try:
        call(*arguments, **options)
    except grpc.RpcError as error:
        return error.code().name
    return "OK"
