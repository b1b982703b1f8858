"""Workloads of HTTP/2, gRPC and WebSockets."""

import collections
import contextlib
import socket
import ssl

import grpc
from websockets.exceptions import ConnectionClosed

import resumable
from conftest import Node
from connections import TIMEOUT, Connections
from http2 import Client
from pacing import Step
from passthrough import Orders, Pool, front
from rig import Rig
from sockets import Socket, broadcast, mock
from tls_clients import port

LISTENERS = 30
#: One listener is replaced after this many broadcasts.
TURNOVER = 4


class GoAway(Exception):
    """A stopping node has not accepted the request, so a client sends it again."""


def tls_http2(rig: Rig) -> Step:
    path = f"/_aws/execute-api/{front(rig.nodes, rig.origin).id}/pets"
    context = ssl.create_default_context(cafile=rig.certificate)
    context.set_alpn_protocols(["h2"])

    def connect(node: Node) -> Client:
        plain = socket.create_connection(("127.0.0.1", port(node)), TIMEOUT)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return Client(context.wrap_socket(plain, server_hostname="localhost"))

    connections = Connections(rig, connect)

    def step(_: int) -> None:
        for _ in range(2):
            with contextlib.suppress(GoAway), connections.use() as client:
                answer = client.ask(path)
                client.answers.clear()
                if answer.status is None and client.farewell == 0:
                    raise GoAway
                break
        assert (answer.status, answer.has_ended, answer.reset) == (200, True, None), answer

    return step


def grpc_calls(rig: Rig) -> Step:
    orders = rig.stack.enter_context(Orders())
    orders.calls = collections.deque(maxlen=0)
    api = front(rig.nodes, Pool(rig.first, [orders.address], "--protocol-version", "grpc").url)
    options = [("grpc.default_authority", api.host), ("grpc.enable_http_proxy", 0)]
    options.append(("grpc.use_local_subchannel_pool", 1))
    channels = Connections(
        rig, lambda node: grpc.insecure_channel(node.address("gateway"), options)
    )

    def step(number: int) -> None:
        with channels.use() as channel:
            echo = channel.unary_unary("/shop.Orders/Echo")(b"%d" % number, timeout=TIMEOUT)
        assert int(echo) == number, f"expected {number}, got {echo}"

    return step


def tunnels(rig: Rig) -> Step:
    api = front(rig.nodes, rig.origin)
    api.tag_stage({"turnpike:websocket-passthrough": "on"})
    connections = Connections(rig, lambda node: Socket(node, api.id, "chat"))

    def step(number: int) -> None:
        with connections.use() as tunnel:
            echo = tunnel.ask(number)
        assert echo == number, f"expected {number}, got {echo}"

    return step


class Listener:
    """A resumable connection, which moves to a ready node when its socket closes."""

    def __init__(self, rig: Rig, api: str) -> None:
        self.rig, self.api, self.sequence = rig, api, 0
        self.socket = resumable.Raw(rig.pick(), api)

    def receive(self) -> str:
        while True:
            try:
                message = self.socket.next()
                self.socket.say({"type": "sequenceAck", "sequenceId": message["sequenceId"]})
            except ConnectionClosed:
                old = self.socket
                self.socket = resumable.Raw(self.rig.pick(), self.api, old.ticket)
                assert self.socket.greeting.get("connectionId") == old.id, self.socket.greeting
                continue
            # After a resume, the node repeats the messages whose acknowledgment it missed.
            if message["sequenceId"] > self.sequence:
                self.sequence = message["sequenceId"]
                return message["data"]


def broadcasts(rig: Rig) -> Step:
    """Every listener must receive every broadcast, once and in order."""
    api = resumable.make(rig.first, {"$connect": mock(headers={"turnpike-join": "'room'"})})
    listeners: list[Listener] = []

    def step(number: int) -> None:
        # A failure replaces all listeners, because they would otherwise stay out of step.
        leaving = LISTENERS
        try:
            listeners.extend(Listener(rig, api) for _ in range(LISTENERS - len(listeners)))
            broadcast(rig.pick(), api, "/@groups/room", str(number))
            received = {listener.receive() for listener in listeners}
            assert received == {str(number)}, f"expected {number}, got {received}"
            leaving = int(number % TURNOVER == 0)
        finally:
            for listener in listeners[:leaving]:
                listener.socket.close()
            del listeners[:leaving]

    return step
