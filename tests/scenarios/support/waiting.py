"""Callers and backends that leave thousands of requests waiting, at little cost to the test."""

import asyncio
import contextlib
import dataclasses
import pathlib
import re
import resource
import socket
import ssl
import struct
import threading
from collections.abc import Callable, Coroutine, Iterable

import raw_sockets
from conftest import Node, eventually, free_port
from http_apis import HttpApi, function, url
from lambda_api import arn
from passthrough import Pool
from tls_clients import replace_pair

DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8
END_STREAM, END_HEADERS = 1, 4
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
MAX_FRAME = 16_384
WIDE = 1 << 30
GRPC = ("content-type", "application/grpc")
CHARGED = 'turnpike_peer_memory_bytes{peers="callers"}'
Fields = Iterable[tuple[str, str]]


def frame(kind: int, stream: int, payload: bytes = b"", flags: int = 0) -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack("!BBI", kind, flags, stream) + payload


#: A frame of an unknown type, which HTTP/2 ignores.
FILLER = frame(0xEE, 0, bytes(MAX_FRAME))


def data(stream: int, size: int, ends: bool = False) -> bytes:
    sizes = (min(MAX_FRAME, size - start) for start in range(0, size, MAX_FRAME))
    frames = b"".join(frame(DATA, stream, b"a" * it) for it in sizes)
    return frames + frame(DATA, stream, flags=END_STREAM) * ends


def literal(text: str) -> bytes:
    """A string of up to 16 KiB in HPACK."""
    high, low = divmod(len(text) - 127, 128)
    return bytes([len(text)] if high < 0 else [127, low | 128, high]) + text.encode()


def headers(stream: int, fields: Fields, flags: int = END_HEADERS, stored: str = "") -> bytes:
    """A header block. The field with the name `stored` enters the peer's table."""
    encode = lambda name, value: bytes([64 * (name == stored)]) + literal(name) + literal(value)
    return frame(HEADERS, stream, b"".join(encode(*it) for it in fields), flags)


def settings(window: int) -> bytes:
    """A peer's first frames, with the window of each stream."""
    own = frame(SETTINGS, 0, struct.pack("!HIHI", 3, 1000, 4, window))
    return own + frame(WINDOW_UPDATE, 0, struct.pack("!I", WIDE)) + frame(SETTINGS, 0, flags=1)


def narrow_socket() -> socket.socket:
    """A socket for which the kernel buffers little, so that the node soon has to wait."""
    made = socket.socket()
    made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
    made.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    return made


@dataclasses.dataclass
class Behavior:
    """What a backend does after the head of each request."""

    reads: bool = True
    #: The bytes that it sends over HTTP/1.1, and the frames that it sends for a stream.
    sends: bytes = b""
    frames: Callable[[int], bytes] = lambda stream: b""


class Peer(asyncio.Protocol):
    """A connection that discards what it receives."""

    def __init__(self, rig: "Rig") -> None:
        self.rig = rig
        self.buffer = b""
        self.has_window = asyncio.Event()

    def connection_made(self, transport: asyncio.Transport) -> None:
        self.transport = transport
        self.rig.peers.append(self)

    def data_received(self, received: bytes) -> None:
        self.rig.received += len(received)
        if frame(WINDOW_UPDATE, 0, bytes(4))[:9] in received:
            self.has_window.set()


class Backend(Peer):
    """A backend's connection, with either version of HTTP."""

    version = None

    def data_received(self, received: bytes) -> None:
        self.rig.received += len(received)
        if self.version == 1:
            return
        self.buffer += received
        if not self.version and self.buffer.startswith(PREFACE):
            self.version, self.buffer = 2, self.buffer[len(PREFACE) :]
            self.transport.write(settings(WIDE if self.rig.behavior.reads else 1000))
        if self.version == 2:
            self.read_frames()
        elif b"\r\n\r\n" in self.buffer:
            self.version = 1
            self.respond()

    def respond(self) -> None:
        self.rig.requests += 1
        if key := re.search(rb"(?i)sec-websocket-key: (\S+)", self.buffer):
            head = "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            accept = raw_sockets.accepted(key[1].decode())
            self.transport.write(f"{head}Sec-WebSocket-Accept: {accept}\r\n\r\n".encode())
        self.transport.write(self.rig.behavior.sends)
        if not self.rig.behavior.reads:
            self.transport.pause_reading()

    def read_frames(self) -> None:
        while len(self.buffer) >= (length := 9 + int.from_bytes(self.buffer[:3], "big")):
            kind, _, stream = struct.unpack("!BBI", self.buffer[3:9])
            self.buffer = self.buffer[length:]
            if kind == HEADERS:
                self.rig.requests += 1
                self.transport.write(self.rig.behavior.frames(stream))


class Rig:
    """A node whose API has a route to each kind of backend, and the peers of that node."""

    def __init__(self, directory: pathlib.Path, environment: dict, **options: object) -> None:
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.peers: list[Peer] = []
        self.behavior, self.requests, self.received = Behavior(), 0, 0
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self.certificates = directory / "certificates"
        self.certificates.mkdir()
        replace_pair(self.certificates, "tls", "localhost")
        self.backend, self.tls_port = f"127.0.0.1:{self.listen()}", free_port()
        own = {
            "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{self.tls_port}",
            "TURNPIKE_TLS_CERTIFICATES": str(self.certificates),
            "SSL_CERT_FILE": str(self.certificates / "tls.pem"),
            "AWS_ENDPOINT_URL_LAMBDA": f"http://{self.backend}",
            "AWS_ACCESS_KEY_ID": "AKIDEXAMPLE",
            "AWS_SECRET_ACCESS_KEY": "unused",
            # A debug build would shed these bursts, and take longer for them than a call may wait.
            "TURNPIKE_SHED_DELAY_MS": "0",
            "TURNPIKE_MAX_INTEGRATION_TIMEOUT_MS": "300000",
        }
        self.node = Node(directory, 1, environment=own | environment, **options)
        self.api = HttpApi([self.node.start().wait_ready()])
        self.path = f"/_aws/execute-api/{self.api.id}"
        self.add_routes()

    def add_routes(self) -> None:
        secure = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        secure.load_cert_chain(self.certificates / "tls.pem", self.certificates / "tls.key")
        origins = {
            "http": f"http://{self.backend}",
            "https": f"https://localhost:{self.listen(secure)}",
        }
        healthy = [(":status", "200"), GRPC, ("grpc-status", "12")]
        self.behavior.frames = lambda stream: headers(stream, healthy, END_HEADERS | END_STREAM)
        for version in ("http2", "grpc"):
            options = ("--protocol-version", version, "--health-interval", "300")
            origins[version] = Pool(self.node, [self.backend], *options).url
        for name, origin in origins.items():
            self.api.route(f"ANY /{name}", url(origin, TimeoutInMillis=300_000))
        self.api.route("ANY /function", function("waits"))
        functions = "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions"
        authorizer = self.api.call(
            "create_authorizer",
            Name="waits",
            AuthorizerType="REQUEST",
            AuthorizerUri=f"{functions}/{arn('waits')}/invocations",
            AuthorizerPayloadFormatVersion="2.0",
            AuthorizerResultTtlInSeconds=0,
            IdentitySource=[],
        )
        guard = {"AuthorizationType": "CUSTOM", "AuthorizerId": authorizer["AuthorizerId"]}
        self.api.route("ANY /authorizer", url(origins["http"]), **guard)
        self.api.tag_stage({"turnpike:websocket-passthrough": "on"})

    def run(self, step: Coroutine) -> object:
        return asyncio.run_coroutine_threadsafe(step, self.loop).result(120)

    def listen(self, tls: ssl.SSLContext | None = None) -> int:
        listener = narrow_socket()
        listener.bind(("127.0.0.1", 0))
        self.run(
            self.loop.create_server(lambda: Backend(self), sock=listener, ssl=tls, backlog=4096)
        )
        return listener.getsockname()[1]

    def call(self, count: int, sent: bytes, tls: bool = False, reads: bool = True) -> list[Peer]:
        """Opens connections, each of which sends as many of these bytes as the node takes."""
        options = {}
        if tls:
            context = ssl.create_default_context(cafile=self.certificates / "tls.pem")
            context.set_alpn_protocols(["h2" if sent.startswith(PREFACE) else "http/1.1"])
            options = {"ssl": context, "server_hostname": "localhost"}

        async def connect() -> Peer:
            made = narrow_socket()
            made.connect(("127.0.0.1", self.tls_port if tls else self.node.ports["gateway"]))
            _, peer = await self.loop.create_connection(lambda: Peer(self), sock=made, **options)
            start = len(PREFACE + settings(0)) if sent.startswith(PREFACE) else 0
            if start:
                peer.transport.write(sent[:start])
                await peer.has_window.wait()
            if not reads:
                peer.transport.pause_reading()
            peer.transport.write(sent[start:])
            return peer

        async def connect_all() -> list[Peer]:
            return await asyncio.gather(*(connect() for _ in range(count)))

        return self.run(connect_all())

    def send(self, peers: list[Peer], sent: bytes) -> None:
        for peer in peers:
            self.loop.call_soon_threadsafe(peer.transport.write, sent)

    def charged(self) -> float:
        return float(self.node.figures().get(CHARGED, 0))

    def denied(self) -> float:
        figures = self.node.figures().items()
        return sum(float(value) for name, value in figures if "peer_memory_denied" in name)

    async def disconnect(self) -> None:
        while self.peers:
            # A TLS transport that is closed already has lost its attributes.
            with contextlib.suppress(AttributeError):
                self.peers.pop().transport.abort()

    def reset(self, behavior: Behavior) -> None:
        """Ends all connections, and waits until the node has freed their memory."""
        is_free = lambda: self.run(self.disconnect()) or self.charged() == 0
        eventually(is_free, 60, "all memory to be free", pause=0.1)
        self.behavior, self.requests = behavior, 0

    def close(self) -> None:
        self.node.kill()
        self.run(self.disconnect())
        self.loop.call_soon_threadsafe(self.loop.stop)
