"""Every kind of long-lived exchange, against everything that must or must not end it."""

import contextlib
import http.client
import itertools
import queue
import socket
import time
import types

import pytest

import resumable
import sockets
from acl_rules import stage_arn
from conftest import eventually, replace
from http_apis import HttpApi, url
from passthrough import Orders, Pool, Stub, needs_modules, node_server, status
from plans import make_key, make_plan
from raw_sockets import CLOSE, TEXT, Client, connection_fields, frame
from user_pools import Issuer

pytestmark = needs_modules
LIFETIME = "turnpike:max-stream-seconds"
KEYED = {"ApiKeyRequired": True}
GRANTS = sockets.mock(headers={"turnpike-allow-send": "'*'", "turnpike-allow-join": "'*'"})
GOING_AWAY = frame(CLOSE, b"\x03\xe9Going away", masked=False)
HEADS = {
    "events": b"Content-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n",
    "download": b"Content-Length: 9000000\r\n\r\n" + b"a" * 70_000,
}
WAIT = 25
acks = itertools.count()


class Customer:
    """A key with one open exchange of each kind, on APIs of its own."""

    def __init__(self, node, stack, echo):
        self.node, self.stack, self.control = node, stack, node.client()
        self.orders = stack.enter_context(Orders())
        self.listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.listener.settimeout(WAIT)
        pool = Pool(node, [self.orders.address], "--protocol-version", "grpc")
        self.api = HttpApi([node], Tags={"turnpike:rest-features": "api-keys"})
        for route, origin in {
            "$default": pool.url,
            "GET /socket": f"http://{echo}",
            "ANY /stream": f"http://127.0.0.1:{self.listener.getsockname()[1]}",
        }.items():
            self.api.route(route, url(origin), **KEYED)
        self.api.tag_stage({"turnpike:websocket-passthrough": "on"})
        self.chat = resumable.make(node, {"$connect": GRANTS | KEYED, "me": sockets.ME})
        self.stages = [(self.api.id, "$default"), (self.chat, "prod")]
        stages = [{"apiId": api, "stage": stage} for api, stage in self.stages]
        self.plan = self.control.create_usage_plan(name="streams", apiStages=stages)["id"]
        self.key, value = make_key(self.control, self.plan)
        self.headers = {"x-api-key": value}
        self.open_calls()
        self.streams = {kind: self.stream(head) for kind, head in HEADS.items()}
        fields = connection_fields("dGhlIHNhbXBsZSBub25jZQ==") | self.headers
        path = f"/_aws/execute-api/{self.api.id}/socket"
        self.tunnel = stack.enter_context(Client(node.address("gateway"), path, fields))
        self.member = resumable.Raw(node, self.chat, additional_headers=self.headers)
        assert self.works()
        self.upload, _ = self.post(200_000)

    def open_calls(self):
        self.stub = Stub(self.node.address("gateway"), self.api.host)
        self.stack.callback(self.stub.channel.close)
        options = {"metadata": [*self.headers.items()], "timeout": 600}
        self.outbox, silent = queue.Queue(), queue.Queue()
        self.stack.callback(lambda: [it.put(None) for it in (self.outbox, silent)])
        self.calls = {
            "upload": self.stub.join.future(iter(silent.get, None), **options),
            "subscription": self.stub.watch(b"first", **options),
            "chat": self.stub.chat(iter(self.outbox.get, None), **options),
        }
        assert next(self.calls["subscription"]) == b"first"

    def stream(self, head):
        caller = http.client.HTTPConnection(self.node.address("gateway"), timeout=WAIT)
        self.stack.callback(caller.close)
        caller.request("GET", f"/_aws/execute-api/{self.api.id}/stream", headers=self.headers)
        backend = self.stack.enter_context(self.listener.accept()[0])
        backend.settimeout(WAIT)
        backend.recv(65536)
        backend.sendall(b"HTTP/1.1 200 OK\r\n" + head)
        response = caller.getresponse()
        assert (response.status, response.read(1)) == (200, b"a")
        return types.SimpleNamespace(response=response, backend=backend)

    def post(self, length):
        """Sends 100,000 bytes of a body of this length."""
        caller = http.client.HTTPConnection(self.node.address("gateway"), timeout=WAIT)
        self.stack.callback(caller.close)
        headers = self.headers | {"Content-Length": length}
        caller.request("POST", f"/_aws/execute-api/{self.api.id}/stream", bytes(100_000), headers)
        return caller, self.stack.enter_context(self.listener.accept()[0])

    def works(self):
        self.outbox.put(b"ping")
        self.tunnel.send("ping")
        self.streams["events"].backend.sendall(b"1\r\nb\r\n")
        return (
            next(self.calls["chat"]) == b"ping"
            and self.tunnel.message() == (TEXT, b"ping")
            and self.streams["events"].response.read(1) == b"b"
            and self.member.request(next(acks), "joinGroup", group="room") is None
            and not any(call.done() for call in self.calls.values())
        )

    def check_ended(self, code):
        # The backends are released first, although no caller reads.
        assert [self.orders.events.get(timeout=WAIT) for _ in range(2)][1] == "ended"
        for stream in self.streams.values():
            assert stream.backend.recv(1) == b""
            with pytest.raises((http.client.IncompleteRead, ConnectionResetError)):
                stream.response.read()
        assert [status(list, self.calls[kind]) for kind in ("subscription", "chat")] == [code] * 2
        assert status(self.calls["upload"].result) == code
        rejection = self.upload.getresponse()
        assert rejection.status in (403, 408)
        if rejection.status == 408:
            failures = self.node.command("failures", self.api.id, "$default", "--output", "json")
            assert "stopped sending" not in failures.stdout and LIFETIME in failures.stdout
        assert self.tunnel.exactly(len(GOING_AWAY)) == GOING_AWAY
        assert self.member.closed() == 1008

    def enable(self, value):
        self.control.update_api_key(apiKey=self.key, patchOperations=replace("/enabled", value))

    def each_stage(self, change):
        for api, stage in self.stages:
            change(self.node.client("apigatewayv2"), api, stage)

    def limit(self, seconds, resource="/apis/{}"):
        for api, stage in self.stages:
            limit(self.node, resource.format(api, stage), seconds)


def limit(node, resource, seconds):
    tags = {LIFETIME: str(seconds)}
    node.client("apigatewayv2").tag_resource(ResourceArn=stage_arn(resource), Tags=tags)


REVOCATIONS = {
    "disabled key": lambda it: it.enable("false"),
    "deleted key": lambda it: it.control.delete_api_key(apiKey=it.key),
    "key without a plan": lambda it: it.control.delete_usage_plan_key(
        usagePlanId=it.plan, keyId=it.key
    ),
    "plan without the stage": lambda it: it.control.update_usage_plan(
        usagePlanId=it.plan,
        patchOperations=[
            {"op": "remove", "path": "/apiStages", "value": ":".join(one)} for one in it.stages
        ],
    ),
}
CAUSES = REVOCATIONS | {
    "deleted stage": lambda it: it.each_stage(
        lambda v2, api, stage: v2.delete_stage(ApiId=api, StageName=stage)
    ),
    "deleted API": lambda it: it.each_stage(lambda v2, api, _: v2.delete_api(ApiId=api)),
    "limit of the API": lambda it: it.limit(1),
    "limit of the stage": lambda it: it.limit(1, "/apis/{}/stages/{}"),
}


@pytest.fixture(scope="module")
def customers(node):
    """One customer for each cause, which has just occurred, and one whose changes are harmless."""
    with contextlib.ExitStack() as stack, node_server("ws") as echo:
        bystander = Customer(node, stack, echo.address)
        made = {"bystander": bystander}
        bystander.limit(3600, "/apis/{}/stages/{}")
        bystander.limit(1)
        quota = replace("/quota/limit", "1000") + replace("/quota/period", "DAY")
        bystander.control.update_usage_plan(usagePlanId=bystander.plan, patchOperations=quota)
        bystander.enable("true")
        bystander.api.route("GET /new", url(f"http://{echo.address}"))
        for name, cause in CAUSES.items():
            made[name] = Customer(node, stack, echo.address)
            cause(made[name])
            assert bystander.works()
        yield made


@pytest.mark.parametrize("cause", CAUSES)
def test_all_exchanges_end_with_their_access_and_no_others(customers, cause):
    customers[cause].check_ended("UNAUTHENTICATED" if cause in REVOCATIONS else "UNAVAILABLE")
    assert customers["bystander"].works()


def test_a_complete_upload_gets_its_response_after_its_key_is_revoked(node):
    with contextlib.ExitStack() as stack, node_server("ws") as echo:
        customer = Customer(node, stack, echo.address)
        caller, backend = customer.post(100_000)
        customer.enable("false")
        customer.check_ended("UNAUTHENTICATED")
        backend.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
        assert caller.getresponse().status == 204


def test_a_call_outlasts_its_token(node):
    issuer, api, outbox = Issuer(), HttpApi([node]), queue.Queue()
    authorizer = api.call(
        "create_authorizer",
        Name="tokens",
        AuthorizerType="JWT",
        IdentitySource=["$request.header.Authorization"],
        JwtConfiguration={"Issuer": f"{issuer.url}/own", "Audience": ["client-1"]},
    )["AuthorizerId"]
    with Orders() as orders:
        pool = Pool(node, [orders.address], "--protocol-version", "grpc")
        api.route("$default", url(pool.url), AuthorizationType="JWT", AuthorizerId=authorizer)
        stub = Stub(node.address("gateway"), api.host)
        token = [("authorization", issuer.token("own", exp=int(time.time()) + 6))]
        call = stub.chat(iter(outbox.get, None), metadata=token, timeout=120)
        eventually(lambda: status(stub.echo, b"", metadata=token) == "UNAUTHENTICATED", 60)
        for message in (b"late", None):
            outbox.put(message)
        assert list(call) == [b"late"]
    issuer.shutdown()


def member(node, routes, **plan):
    api, control = resumable.make(node, routes), node.client()
    key, value = make_key(control, make_plan(control, api, **plan))
    disable = lambda: control.update_api_key(
        apiKey=key, patchOperations=replace("/enabled", "false")
    )
    return api, resumable.Raw(node, api, additional_headers={"x-api-key": value}), disable


def sends(client, count):
    return [client.request(ack, "sendToGroup", group="a", data=1) for ack in range(count)]


def test_group_messages_without_a_default_route_have_a_quota_and_a_throttle(node):
    _, client, _ = member(node, {"$connect": GRANTS | KEYED}, quota={"limit": 3, "period": "MONTH"})
    assert sends(client, 3) == [None, None, "Forbidden"]
    api, client, _ = member(node, {"$connect": GRANTS})
    settings = {"ThrottlingRateLimit": 0.001, "ThrottlingBurstLimit": 2}
    node.client("apigatewayv2").update_stage(
        ApiId=api, StageName="prod", DefaultRouteSettings=settings
    )
    assert sends(client, 3) == [None, None, "Forbidden"]


def test_resuming_does_not_restore_the_groups_of_a_revoked_key(node):
    api, client, disable = member(node, {"$connect": GRANTS, "$default": sockets.ME | KEYED})
    assert client.request(1, "joinGroup", group="a") is None
    client.drop()
    disable()
    assert resumable.Raw(node, api, client.ticket).closed() == 1008


def test_the_limit_is_validated_and_applies_to_ordinary_connections(node):
    api = sockets.make(node, {"me": sockets.ME})
    for resource in (f"/apis/{api}", f"/apis/{api}/stages/prod"):
        for value in ("0", "1h", "-1", ""):
            with pytest.raises(
                node.client("apigatewayv2").exceptions.BadRequestException, match=LIFETIME
            ):
                limit(node, resource, value)
    limit(node, f"/apis/{api}", 1)
    with Client(node.address("gateway"), f"/_aws/execute-api/{api}/prod") as connection:
        assert connection.exactly(len(GOING_AWAY)) == GOING_AWAY


def test_the_connections_command_does_not_call_the_backend_of_a_tunnel(node):
    api = HttpApi([node])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        api.route(
            "$default", url(f"http://127.0.0.1:{listener.getsockname()[1]}", TimeoutInMillis=500)
        )
        done = node.command("connections", api.id, "$default")
        assert done.returncode == 1 and "disabling their key ends them" in done.stderr
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
