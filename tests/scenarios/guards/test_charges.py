"""The memory budget charges what a node holds, in every state in which a request waits."""

import asyncio
import contextlib
import dataclasses
import pathlib
import re
import socket
from collections.abc import Callable

import pytest

import clocks
import raw_sockets
import sockets
from conftest import eventually
from waiting import (
    DATA,
    END_HEADERS,
    END_STREAM,
    FILLER,
    GRPC,
    HEADERS,
    PREFACE,
    WIDE,
    Behavior,
    Rig,
    data,
    frame,
    headers,
    settings,
)

MIB = 1 << 20
LONG = 2 * MIB
#: Most of a stream's window, but less than `SAMPLE` in `http2/windows.rs`. With more, a slow round
#: trip makes the node reserve up to 8 MiB for larger windows, which these peers would never fill.
UNREAD = 100_000
CHUNKED = "Transfer-Encoding: chunked"
LONG_FIELD = ("x-long", "a" * 9000)
MANY_FIELDS = [(f"x{number}", "") for number in range(1000)]
STREAMED = ("content-length", str(LONG))


def http1(route, *fields, body=b"", method="POST"):
    def build(rig):
        path = rig.websocket if route == "websocket" else f"{rig.path}/{route}"
        lines = [f"{method} {path} HTTP/1.1", "Host: localhost", *fields, "", ""]
        return "\r\n".join(lines).encode() + body

    return build


def post(route, size, declared=None):
    return http1(route, f"Content-Length: {declared or size}", body=b"a" * size)


def chunks(route, size, ends=True):
    return http1(route, CHUNKED, body=b"%x\r\n%b\r\n" % (size, b"a" * size) + b"0\r\n\r\n" * ends)


def upgrade(route):
    return http1(route, *map(": ".join, raw_sockets.connection_fields().items()), method="GET")


def each(streams, frames):
    return b"".join(map(frames, range(1, 2 * streams, 2)))


def http2(route, body, *fields, streams=20, window=WIDE, stored="", host="localhost"):
    def build(rig):
        head = [(":method", "POST"), (":scheme", "http"), (":path", f"{rig.path}/{route}")]
        head += [(":authority", host), *fields]
        request = lambda stream: headers(stream, head, stored=stored) + body(stream)
        return PREFACE + settings(window) + each(streams, request)

    return build


def whole(size):
    return lambda stream: data(stream, size, ends=True)


def part(size):
    return lambda stream: data(stream, size)


def tiny(count, filler=b""):
    return lambda stream: (frame(DATA, stream, b"a") + filler) * count


def with_trailers(size):
    fields = [("grpc-status", "0"), *MANY_FIELDS]
    return lambda it: data(it, size) + headers(it, fields, END_HEADERS | END_STREAM)


def responds(size, *fields):
    return Behavior(sends="\r\n".join(["HTTP/1.1 200 OK", *fields, "", ""]).encode() + b"a" * size)


def streams(body, *fields, reads=True):
    head = [(":status", "200"), *fields]
    return Behavior(reads, frames=lambda stream: headers(stream, head) + body(stream))


DEAF = Behavior(reads=False)
FLOODS = responds(LONG, f"Content-Length: {LONG}")
EVENTS = "Content-Type: text/event-stream"
MESSAGE = raw_sockets.frame(raw_sockets.BINARY, bytes(LONG))
FRAGMENT = raw_sockets.frame(raw_sockets.TEXT, "a" * 32_000, last=False)
ACTION = raw_sockets.frame(raw_sockets.TEXT, '{"action": "wait"}')
LONG_ACTION = raw_sockets.frame(raw_sockets.TEXT, f'{{"action": "wait", "a": "{"a" * 30_000}"}}')
LONG_ECHO = raw_sockets.frame(raw_sockets.TEXT, "a" * 30_000)
OPEN_BLOCK = PREFACE + settings(WIDE) + frame(HEADERS, 1, b"\x90" * 1000)


@dataclasses.dataclass
class State:
    """Connections that send the same bytes, and the number of requests that reach a backend."""

    connections: int
    requests: int
    sent: Callable[[Rig], bytes]
    backend: Behavior = dataclasses.field(default_factory=Behavior)
    #: Sent once the requests have arrived.
    later: bytes = b""
    tls: bool = False
    reads: bool = True


STATES = {
    "http1 idle": State(200, 0, http1("missing")),
    "http1 partial head": State(40, 0, lambda _: b"GET / HTTP/1.1\r\nA: " + b"a" * 70_000),
    "http1 announced body": State(100, 0, post("function", 10, MIB)),
    "http1 partial body": State(40, 0, post("http", 40_000, 60_000)),
    "http1 partial large body": State(10, 0, post("function", 300_000, LONG)),
    "http1 partial chunks": State(100, 0, chunks("http", 2, ends=False)),
    "http1 partial large chunks": State(20, 0, chunks("http", 100_000, ends=False)),
    "http1 partial passed body": State(60, 60, post("http", 300_000, LONG)),
    "http1 authorizer": State(60, 60, chunks("authorizer", 2)),
    "http1 authorizer with body": State(40, 40, post("authorizer", 300_000)),
    "http1 authorizer with many parameters": State(
        30, 30, post("authorizer?" + "&".join(f"n{it}=" for it in range(1000)), 2)
    ),
    "http1 function": State(60, 60, post("function", 2)),
    "http1 function with escapes": State(
        40,
        40,
        http1("function", "Content-Type: text/plain", "Content-Length: 8000", body=b"\1" * 8000),
    ),
    "http1 function with large body": State(10, 10, post("function", 300_000)),
    "http1 silent backend": State(100, 100, chunks("http", 2)),
    "http1 silent backend, medium head": State(60, 60, http1("http", "A: " + "a" * 3900)),
    "http1 silent backend, long head": State(60, 60, http1("http", ": ".join(LONG_FIELD))),
    "http1 silent backend, sent body": State(60, 60, post("http", 60_000)),
    "http1 silent backend, passed body": State(60, 60, post("http", 300_000)),
    "http1 silent TLS backend": State(60, 60, post("https", 2)),
    "http1 deaf backend": State(20, 20, post("http", LONG), DEAF),
    "http1 deaf TLS backend": State(10, 10, post("https", LONG), DEAF),
    "http1 deaf HTTP/2 backend": State(20, 20, post("http2", LONG), DEAF),
    "http1 partial response": State(
        40, 40, http1("http"), responds(50_000, "Content-Length: 60000")
    ),
    "http1 partial response without length": State(40, 40, http1("http"), responds(50_000)),
    "http1 quiet events": State(60, 60, http1("http"), responds(300_000, EVENTS)),
    "http1 quiet events of TLS backend": State(60, 60, http1("https"), responds(9, EVENTS)),
    "http1 deaf caller": State(20, 20, http1("http"), FLOODS, reads=False),
    "tls idle": State(80, 0, http1("missing"), tls=True),
    "tls partial body": State(40, 0, post("http", 40_000, 60_000), tls=True),
    "tls silent backend": State(60, 60, chunks("http", 2), tls=True),
    "tls deaf backend": State(20, 20, post("http", LONG), DEAF, tls=True),
    "tls deaf caller": State(10, 10, http1("http"), FLOODS, tls=True, reads=False),
    "http2 idle": State(40, 0, http2("missing", whole(0), streams=1)),
    "http2 idle with TLS": State(40, 0, http2("missing", whole(0), streams=1), tls=True),
    "http2 idle after a burst": State(8, 0, http2("missing", whole(2), streams=128)),
    "http2 stored paths with filler": State(
        4, 0, http2("missing", lambda it: data(it, 0, True) + FILLER, streams=50, stored=":path")
    ),
    "http2 partial head": State(40, 0, lambda _: PREFACE + settings(WIDE) + headers(1, [GRPC], 0)),
    "http2 partial head of references": State(20, 0, lambda _: OPEN_BLOCK),
    "http2 partial body": State(5, 0, http2("http", part(2))),
    "http2 partial large body": State(2, 0, http2("http", part(100_000))),
    "http2 authorizer": State(3, 60, http2("authorizer", whole(2))),
    "http2 authorizer with body": State(2, 40, http2("authorizer", part(UNREAD))),
    "http2 tiny frames": State(10, 10, http2("authorizer", tiny(5000), streams=1)),
    "http2 tiny frames with filler": State(
        10, 10, http2("authorizer", tiny(200, FILLER), streams=1)
    ),
    "http2 trailers": State(
        3, 60, http2("authorizer", part(2), GRPC), later=each(20, with_trailers(2))
    ),
    "http2 trailers of an empty body": State(
        3, 60, http2("http", part(0), ("content-length", "0")), later=each(20, with_trailers(0))
    ),
    "http2 long host": State(2, 40, http2("http", whole(2), host="a" * 9000)),
    "http2 rejected streams": State(
        5, 0, http2("http", whole(0), ("host", "other"), streams=128, window=0)
    ),
    "http2 deaf caller, long heads": State(
        2, 200, http2("http2", whole(0), streams=100), streams(whole(0), LONG_FIELD), reads=False
    ),
    "http2 function": State(3, 60, http2("function", whole(2))),
    "http2 silent backend": State(5, 100, http2("http", whole(2))),
    "http2 silent backend, one stream": State(
        40, 40, http2("https", whole(2), streams=1), tls=True
    ),
    "http2 silent backend, long head": State(3, 60, http2("http", whole(2), LONG_FIELD)),
    "http2 silent backend, many fields": State(1, 20, http2("http2", whole(2), *MANY_FIELDS[:300])),
    "http2 deaf backend": State(2, 40, http2("http2", part(UNREAD), STREAMED), DEAF),
    "http2 closed window, short responses": State(
        8, 0, http2("missing", whole(2), streams=128, window=0)
    ),
    "http2 closed window": State(1, 20, http2("http", whole(0), window=1), FLOODS),
    "http2 deaf caller": State(10, 10, http2("http", whole(0), streams=1), FLOODS, reads=False),
    "http2 backend's tiny frames": State(
        2, 40, http2("http2", whole(0), window=0), streams(tiny(2000), STREAMED)
    ),
    "grpc silent backend": State(5, 100, http2("grpc", part(9), GRPC)),
    "grpc silent backend, long upload": State(2, 40, http2("grpc", part(100_000), GRPC)),
    "grpc quiet stream": State(5, 100, http2("grpc", part(9), GRPC), streams(part(9), GRPC)),
    "grpc quiet after long messages": State(
        5, 100, http2("grpc", part(100_000), GRPC), streams(part(100_000), GRPC)
    ),
    "grpc deaf backend": State(
        2, 40, http2("grpc", part(UNREAD), GRPC), streams(part(9), GRPC, reads=False)
    ),
    "grpc deaf caller": State(
        2, 40, http2("grpc", part(9), GRPC, window=0), streams(part(UNREAD), GRPC)
    ),
    "grpc backend's frames with filler": State(
        2, 40, http2("grpc", part(9), GRPC, window=0), streams(tiny(30, FILLER), GRPC)
    ),
    "grpc backend's trailers": State(
        2, 40, http2("grpc", part(9), GRPC, window=0), streams(with_trailers(2000), GRPC)
    ),
    "tunnel quiet": State(300, 300, upgrade("http")),
    "tunnel quiet with TLS": State(60, 60, upgrade("https"), tls=True),
    "tunnel deaf backend": State(30, 30, upgrade("http"), DEAF, later=MESSAGE),
    "tunnel deaf caller": State(30, 30, upgrade("http"), Behavior(sends=MESSAGE), reads=False),
    "tunnel deaf TLS caller": State(
        20, 20, upgrade("http"), Behavior(sends=MESSAGE), tls=True, reads=False
    ),
    "websocket quiet": State(400, 0, upgrade("websocket")),
    "websocket quiet with TLS": State(100, 0, upgrade("websocket"), tls=True),
    "websocket partial message": State(40, 0, upgrade("websocket"), later=FRAGMENT),
    "websocket silent backend": State(60, 0, upgrade("websocket"), later=ACTION),
    "websocket silent backend, long message": State(40, 0, upgrade("websocket"), later=LONG_ACTION),
    "websocket deaf caller": State(10, 0, upgrade("websocket"), later=LONG_ECHO * 20, reads=False),
}


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    """A node of 1 GiB with the default budget."""
    directory = tmp_path_factory.mktemp("charges")
    preloaded = {
        "LD_PRELOAD": str(clocks.library(directory, "heap")),
        "HEAP_SOCKET": str(directory / "heap"),
        "_RJEM_MALLOC_CONF": "dirty_decay_ms:0,tcache:false",
    }
    inside = ["prlimit", f"--data={1 << 30}", "env", *map("=".join, preloaded.items())]
    with contextlib.closing(Rig(directory, {}, inside=inside)) as rig:
        waits = {"IntegrationType": "HTTP_PROXY", "IntegrationMethod": "POST"}
        waits["IntegrationUri"] = f"http://{rig.backend}"
        api = sockets.make(rig.node, {"wait": {"integration": waits}, "$default": raw_sockets.ECHO})
        rig.websocket, rig.heap = raw_sockets.at(rig.node, api)[1], preloaded["HEAP_SOCKET"]
        # Each worker allocates its shared buffers for its first request.
        enter(rig, STATES["http1 silent backend"])
        yield rig


def heap(rig):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(rig.heap)
        reported = int(connection.recv(32))
    # A release uses jemalloc, which returns freed pages at once here.
    status = pathlib.Path(f"/proc/{rig.node.process.pid}/status").read_text()
    return reported if reported > 2 * MIB else int(re.search(r"RssAnon:\s*(\d+)", status)[1]) << 10


def allocated(rig):
    """The bytes that the node has allocated, once it has nothing left to do."""
    samples = []

    def is_steady():
        rig.run(asyncio.sleep(0))
        samples.append((heap(rig), rig.received))
        threads = pathlib.Path(f"/proc/{rig.node.process.pid}/task").glob("*/stat")
        with contextlib.suppress(OSError):
            if any(") R " in it.read_text() for it in threads):
                del samples[:-2]
        recent = zip(*samples[-4:], strict=True)
        return len(samples) >= 4 and all(max(it) - min(it) < 20_000 for it in recent)

    eventually(is_steady, what="the node's memory to settle", pause=0.03)
    return samples[-1][0]


def enter(rig, state):
    expected = rig.requests + state.requests
    callers = rig.call(state.connections, state.sent(rig), state.tls, state.reads)
    eventually(lambda: rig.requests >= expected, what="the requests at the backend")
    rig.send(callers, state.later)
    return callers


@pytest.mark.parametrize("name", STATES)
def test_the_charge_is_between_half_and_three_times_the_memory(rig, name):
    state = STATES[name]
    rig.reset(state.backend)
    before = allocated(rig)
    callers = enter(rig, state)
    # Some charges are adjusted only after a second of silence.
    for _ in range(20):
        held, charged = allocated(rig) - before, rig.charged()
        if held / 2 <= charged <= 3 * held:
            break
    count = 1024 * max(state.requests, state.connections)
    print(
        f"{name}: {held / count:.1f} KiB held, {charged / count:.1f} charged, {charged / held:.2f}"
    )
    assert not any(caller.transport.is_closing() for caller in callers)
    assert held / 2 <= charged <= 3 * held


CROWDS = {
    "grpc": (
        8000,
        State(5, 500, http2("grpc", part(9), GRPC, streams=100), streams(part(9), GRPC)),
    ),
    "chunked": (5000, State(250, 250, chunks("http", 2))),
    "http2": (5000, State(5, 500, http2("http", whole(2), streams=100))),
    "connections": (5000, State(250, 250, http2("http", whole(2), streams=1))),
}


@pytest.mark.parametrize("divisor", [4, pytest.param(1, marks=pytest.mark.long)])
@pytest.mark.parametrize(
    "name",
    [
        "grpc",
        "chunked",
        *(pytest.param(it, marks=pytest.mark.long) for it in ("http2", "connections")),
    ],
)
def test_a_node_of_one_gibibyte_holds_thousands_of_requests_of_one_address(rig, name, divisor):
    total, batch = CROWDS[name]
    total //= divisor
    rig.reset(batch.backend)
    denied = rig.denied()
    while rig.requests < total:
        enter(rig, batch)
    print(f"{name}: {heap(rig) / MIB:.0f} MiB allocated, {rig.charged() / MIB:.0f} charged")
    assert rig.denied() == denied
    assert rig.charged() > total * 10_000
    # The whole crowd fits into the share of an address that is alone.
    budget = float(rig.node.figures()['turnpike_peer_memory_budget_bytes{peers="callers"}'])
    assert rig.charged() * divisor <= budget * 3 / 4


@pytest.mark.parametrize("frames", [500, pytest.param(25_000, marks=pytest.mark.long)])
def test_short_frames_do_not_keep_the_buffers_that_they_arrived_in(rig, frames):
    rig.reset(DEAF)
    before = allocated(rig)
    callers = enter(rig, State(4, 4, http2("http2", part(60_000), STREAMED, streams=1)))
    for _ in range(frames // 500):
        rig.send(callers, tiny(500, FILLER)(1))
        eventually(lambda: not any(it.transport.get_write_buffer_size() for it in callers))
    assert allocated(rig) - before < 4 * MIB
    assert not any(caller.transport.is_closing() for caller in callers)


def test_a_caller_cannot_leave_a_push_unfinished(rig):
    rig.reset(Behavior())
    [caller] = enter(rig, State(1, 1, http2("http", whole(2), streams=1)))
    rig.send([caller], frame(5, 1, b"\0\0\0\2" + b"\x90" * 1000))
    eventually(caller.transport.is_closing, what="the end of the connection")


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    limits = {"TURNPIKE_CALLERS_MIB": "16", "TURNPIKE_BODIES_MIB": "8"}
    with contextlib.closing(Rig(tmp_path_factory.mktemp("small"), limits)) as rig:
        yield rig


def test_bodies_that_have_begun_may_finish_beyond_their_share(small):
    small.reset(Behavior())
    enter(small, State(7, 7, chunks("http", 1_000_000)))


@pytest.mark.parametrize(
    "sent",
    [
        http2("http", whole(2), LONG_FIELD, streams=4),
        http2("http", part(60_000), streams=2),
        http1(
            "http", "Content-Length: 30000", ": ".join(LONG_FIELD), body=b"a" * 30_000, method="PUT"
        ),
    ],
    ids=["http2 heads", "http2 bodies", "http1"],
)
def test_a_rejection_is_logged_and_counted_for_its_stage(small, sent):
    def counted():
        figures = small.node.figures().items()
        pattern = rf'turnpike_(unrouted_)?requests_total.*{small.api.id}.*"5xx"'
        return sum(float(value) for name, value in figures if re.match(pattern, name))

    small.reset(Behavior())
    before, request = counted(), sent(small)
    # The connections come first, because a rejected connection has no stage.
    count, start = (150, len(PREFACE + settings(0))) if request.startswith(PREFACE) else (300, 1)
    callers = small.call(count, request[:start])
    eventually(lambda: small.charged() >= count * (12 << 10), what="the connections")
    small.send(callers, request[start:])
    eventually(lambda: counted() > before, within=8, what="the stage's metric")
    log = pathlib.Path(f"{small.node.data}.log").read_text()
    assert 1 <= log.count("rejecting connections or requests") <= 5
