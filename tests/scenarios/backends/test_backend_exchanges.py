"""HTTP towards backends: broken and early responses, uploads, idle connections, callers who
leave."""

import concurrent.futures
import contextlib
import http.client
import socket
import ssl
import struct
import threading
import time
import urllib.parse

import pytest

from access_logs import DESTINATION, accesses
from certificates import self_signed
from conftest import eventually, fetch, free_port, serve
from http2 import Client
from integrations import http as templated
from integrations import post
from pools import KINDS, TIMED_OUT, connect, forwarding, metric, node_with, proxy, started_targets
from targets import PATIENCE, Target, hanging, ok
from telemetry import access_log, api_of, set_stage
from tls_clients import connected

CHUNKED, EVENTS = "Transfer-Encoding: chunked", "Content-Type: text/event-stream"
MEGABYTE = b"x" * 1_000_000


@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    """The certificate and key of the node and of backends."""
    directory = tmp_path_factory.mktemp("certificates")
    self_signed(directory / "tls.pem", directory / "tls.key", "localhost")
    return directory / "tls.pem", directory / "tls.key"


@pytest.fixture(scope="module")
def node(certificate, tmp_path_factory):
    tls = {"tls_gateway": f"127.0.0.1:{free_port()}", "tls_certificates": certificate[0].parent}
    trusting = ["env", f"SSL_CERT_FILE={certificate[0]}"]
    with node_with(tmp_path_factory.mktemp("exchanges"), trusting, **tls) as started:
        yield started


@pytest.fixture
def start():
    with started_targets() as function:
        yield function


def logged(node, origin, kind, timeout=29):
    """The URL of an API with an access log. The kind `STREAM` is a REST API in that mode."""
    if kind == "STREAM":
        url = serve(node, forwarding(origin, responseTransferMode="STREAM"))("/a")
    else:
        url = proxy(node, origin, kind, timeout)("/a")
    line = "$context.apiId $context.requestId $context.status $context.responseLength"
    line += " $context.integrationErrorMessage"
    if kind == "HTTP":
        settings = {"DestinationArn": DESTINATION, "Format": line}
        client = node.client("apigatewayv2")
        client.update_stage(ApiId=api_of(url), StageName="prod", AccessLogSettings=settings)
    else:
        set_stage(node, api_of(url), access_log(DESTINATION, line))
    return url


def log_of(node, url):
    """The status, length and error in the access log of the API's only request."""
    (line,) = accesses(node, api_of(url))
    _, _, status, length, error = line.split(" ", 4)
    return int(status), length, error


def assert_counted_as_failure(node, url, target):
    status, _, error = log_of(node, url)
    assert status >= 500 and error != "-"
    counted = lambda status: metric(node, "requests_total", api=api_of(url), status=status)
    eventually(lambda: counted("5xx") == 1, what="the failure to be counted")
    assert counted("2xx") == 0
    eventually(lambda: metric(node, "backend_failures_total", pool=target.address) == 1)


@contextlib.contextmanager
def calling(url, method="GET", *fields):
    """Sends the head of a request; yields the socket."""
    parts = urllib.parse.urlsplit(url)
    with socket.create_connection((parts.hostname, parts.port), PATIENCE) as caller:
        head = [f"{method} {parts.path} HTTP/1.1", f"Host: {parts.netloc}", *fields, "", ""]
        caller.sendall("\r\n".join(head).encode())
        yield caller


def response_on(caller):
    response = http.client.HTTPResponse(caller)
    response.begin()
    return response


@contextlib.contextmanager
def http2(node, certificate):
    context = ssl.create_default_context(cafile=certificate[0])
    context.set_alpn_protocols(["h2"])
    with connected(node, context, "localhost") as connection:
        yield Client(connection)


def cut_off(*fields, body, reset=False):
    def behaviour(exchange):
        exchange.start(200, *fields, body=body)
        exchange.close_connection = True
        if reset:
            exchange.reset()

    return behaviour


def trickling(field, piece):
    def behaviour(exchange):
        exchange.start(200, field)
        for _ in range(300):
            time.sleep(0.05)
            exchange.wfile.write(piece)
        exchange.close_connection = True

    return behaviour


def too_long(exchange):
    exchange.start(200, CHUNKED)
    for piece in [MEGABYTE] * 11 + [b""]:
        exchange.chunk(piece)


BROKEN = {
    "closed in a chunk": cut_off(CHUNKED, body=b'20\r\n{"items": [1, 2'),
    "closed after a chunk": cut_off(CHUNKED, body=b'f\r\n{"items": [1, 2\r\n'),
    "closed after a megabyte": cut_off(CHUNKED, body=b"f4240\r\n" + MEGABYTE + b"\r\n"),
    "invalid chunk": cut_off(CHUNKED, body=b"1\r\nx\r\nzz\r\n"),
    "reset without a length": cut_off("Connection: close", body=b"part", reset=True),
}


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("case", BROKEN)
def test_a_broken_response_without_a_length_becomes_a_5xx(node, start, kind, case):
    (target,) = start(BROKEN[case])
    url = logged(node, target.address, kind)
    assert fetch(url).status >= 500
    assert len(target.requests) == 1
    assert_counted_as_failure(node, url, target)


@pytest.mark.parametrize("kind", KINDS)
def test_a_response_without_a_length_is_buffered_within_the_limit(node, start, kind):
    (target,) = start(too_long)
    status = fetch(proxy(node, target.address, kind)("/a")).status
    assert status >= 500 or status == 413
    (target,) = start(cut_off(CHUNKED, body=b"5\r\nhello\r\n7\r\n, world\r\n0\r\n\r\n"))
    url = logged(node, target.address, kind)
    assert fetch(url).text == "hello, world"
    assert log_of(node, url) == (200, "12", "-")


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("field", "piece"), [(CHUNKED, b"1\r\nx\r\n"), ("Connection: close", b"x")]
)
def test_the_timeout_covers_the_whole_response(node, start, kind, field, piece):
    (target,) = start(trickling(field, piece))
    assert fetch(proxy(node, target.address, kind, timeout=0.5)("/a")).status == TIMED_OUT[kind]


SHORT = cut_off("Content-Length: 100", body=b"part")
LONG = cut_off("Content-Length: 2000000", body=MEGABYTE)
SLOW = trickling("Content-Length: 2000000", b"x" * 1000)


@pytest.mark.parametrize(
    ("kind", "behaviour", "timeout"),
    [
        *[(kind, behaviour, 29) for kind in KINDS for behaviour in (SHORT, LONG)],
        *[(kind, SLOW, 2) for kind in KINDS],
        *[(kind, cut_off(CHUNKED, EVENTS, body=b"3\r\n:\n\n\r\n"), 29) for kind in KINDS],
        ("STREAM", BROKEN["closed after a chunk"], 29),
    ],
)
def test_a_response_that_breaks_while_it_is_forwarded_counts_as_a_failure(
    node, start, kind, behaviour, timeout
):
    (target,) = start(behaviour)
    url = logged(node, target.address, kind, timeout)
    with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
        assert fetch(url).status >= 500
    assert_counted_as_failure(node, url, target)


@pytest.mark.parametrize(
    ("kind", "media_type"),
    [("REST", EVENTS), ("HTTP", EVENTS + "; charset=utf-8"), ("STREAM", "Content-Type: a/b")],
)
def test_a_stream_reaches_the_caller_before_it_ends(node, start, kind, media_type):
    def events(exchange):
        exchange.start(200, CHUNKED, media_type)
        exchange.chunk(b"data: 1\n\n")
        exchange.server.released.wait(PATIENCE)
        exchange.chunk(b"data: 2\n\n")
        exchange.chunk(b"")

    (target,) = start(events)
    url = logged(node, target.address, kind)
    with calling(url) as caller, response_on(caller) as response:
        assert response.read(9) == b"data: 1\n\n"
        target.released.set()
        assert response.read() == b"data: 2\n\n"
    assert log_of(node, url) == (200, "18", "-")


@pytest.mark.parametrize("kind", KINDS)
def test_a_tls_response_may_end_without_close_notify(node, certificate, kind):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*certificate)
    # Python closes the socket without ending the TLS session.
    target = Target("127.0.0.1", free_port(), cut_off("Connection: close", body=b"all"), context)
    with contextlib.ExitStack() as stack:
        stack.callback(target.stop)
        url = proxy(node, f"https://localhost:{target.port}", kind)("/a")
        assert fetch(url).text == "all"
        target.behaviour = BROKEN["closed after a chunk"]
        assert fetch(url).status >= 500


def counting(exchange):
    exchange.reply(200, str(len(exchange.read())))


@pytest.mark.parametrize("kind", KINDS)
def test_an_upload_without_a_length_gets_one(node, certificate, start, kind):
    (target,) = start(counting)
    connection, path = connect(proxy(node, target.address, kind)("/a"))
    with contextlib.closing(connection), http2(node, certificate) as client:
        for size in 0, 60_000, 70_000, 3_000_000:
            connection.request("POST", path, iter([b"x" * 10_000] * (size // 10_000)))
            assert connection.getresponse().read() == b"%d" % size
        assert client.ask(path, method="POST", body=b"x" * 200_000).body == b"200000"
    assert not any("Transfer-Encoding" in it.headers for it in target.requests)


def rejecting(delay):
    """Responds without reading the body, and closes the connection after `delay` seconds."""

    def behaviour(exchange):
        exchange.reply(413, "too large")
        exchange.server.released.wait(delay)
        exchange.close_connection = True

    return behaviour


@pytest.mark.parametrize("delay", [0, 0.3, PATIENCE])
@pytest.mark.parametrize("kind", [*KINDS, "template"])
def test_a_response_that_precedes_the_end_of_the_upload_is_passed_on(node, start, kind, delay):
    (target,) = start(rejecting(delay))
    if kind == "template":
        responses = {"default": {"statusCode": "200"}, "413": {"statusCode": "413"}}
        integration = templated(target.address, "/a", "$input.body", responses)
        response = post(serve(node, {"/a": {"POST": (integration, {})}})("/a"), MEGABYTE * 8)
        assert (response.status, response.body) == (413, b"too large")
        return
    url = proxy(node, target.address, kind)("/a")
    with (
        concurrent.futures.ThreadPoolExecutor() as threads,
        calling(url, "POST", "Content-Length: 8000000") as caller,
    ):
        threads.submit(caller.sendall, MEGABYTE * 8)
        with response_on(caller) as response:
            assert (response.status, response.read()) == (413, b"too large")


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("field", [CHUNKED, "Content-Length: 6"])
def test_an_upload_continues_after_an_early_200(node, start, kind, field):
    has_responded = threading.Event()

    def early(exchange):
        exchange.start(200, field)
        has_responded.set()
        count = b"%d" % len(exchange.read())
        exchange.wfile.write(b"6\r\n%s\r\n0\r\n\r\n" % count if field == CHUNKED else count)

    (target,) = start(early)
    with calling(proxy(node, target.address, kind)("/a"), "POST", "Content-Length: 200000") as it:
        it.sendall(b"x" * 100_000)
        # The gateway may also wait for the whole body before it calls the backend.
        has_responded.wait(0.5)
        time.sleep(0.1)
        it.sendall(b"x" * 100_000)
        with response_on(it) as response:
            assert (response.status, response.read()) == (200, b"200000")


def test_events_are_passed_on_while_the_upload_continues(node, start):
    def duplex(exchange):
        exchange.start(200, CHUNKED, EVENTS)
        exchange.chunk(b":\n\n")
        exchange.chunk(b"%d" % len(exchange.read()))
        exchange.chunk(b"")

    (target,) = start(duplex)
    with calling(proxy(node, target.address)("/a"), "POST", "Content-Length: 200000") as caller:
        caller.sendall(b"x" * 100_000)
        with response_on(caller) as response:
            assert response.read(3) == b":\n\n"
            caller.sendall(b"x" * 100_000)
            assert response.read() == b"200000"


def test_no_request_is_lost_on_a_connection_that_the_backend_is_closing(node, start):
    def closing_after_two_seconds(*fields):
        def behaviour(exchange):
            size = len(exchange.read())
            # As if the backend's FIN were still on its way.
            if time.monotonic() - getattr(exchange, "idle_since", time.monotonic()) > 2:
                return exchange.reset()
            exchange.reply(200, str(size), *fields)
            exchange.idle_since = time.monotonic()

        return behaviour

    announced = ("Keep-Alive: timeout=2",)
    cases = {
        (kind, fields, method, size): proxy(
            node, start(closing_after_two_seconds(*fields))[0].address, kind
        )("/a")
        for kind in KINDS
        for fields, method, size in [
            (announced, "GET", 0),
            (announced, "PUT", 100),
            (announced, "POST", 100),
            ((), "PUT", 200_000),
            ((), "POST", 100),
        ]
    }
    assert {fetch(url).status for url in cases.values()} == {200}
    time.sleep(2.3)
    for (*case, method, size), url in cases.items():
        assert fetch(url, method, body=b"x" * size or None).text == str(size), (case, method)


def test_connections_that_the_backend_has_closed_are_swept(node, start):
    together = threading.Barrier(20)
    (target,) = start(lambda exchange: (together.wait(PATIENCE), ok(exchange)))
    url = proxy(node, target.address)("/a")
    with concurrent.futures.ThreadPoolExecutor(20) as threads:
        assert {it.status for it in threads.map(fetch, [url] * 20, ["POST"] * 20)} == {200}
    assert len(target.connections) == 20
    target.each_socket(lambda it: it.shutdown(socket.SHUT_WR), listener=False)
    eventually(lambda: not target.connections, what="the gateway to close its ends")


def assert_cancelled(node, url, target):
    # The integration's timeout would also close the connection, but log another status.
    eventually(lambda: not target.connections, what="the backend's connection to close")
    assert log_of(node, url)[0] == 499
    assert len(target.requests) == 1
    assert metric(node, "backend_failures_total", pool=target.address) == 0
    eventually(lambda: metric(node, "backend_in_flight", pool=target.address) == 0)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("way", ["close", "reset"])
def test_a_caller_who_leaves_cancels_the_call(node, start, kind, way):
    (target,) = start(hanging)
    url = logged(node, target.address, kind)
    with calling(url) as caller:
        eventually(lambda: target.requests)
        if way == "reset":
            caller.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    assert_cancelled(node, url, target)


def test_a_caller_who_leaves_while_a_long_response_is_buffered_cancels_the_call(node, start):
    def stalling(exchange):
        exchange.start(200, CHUNKED)
        exchange.chunk(b"x" * 100_000)
        hanging(exchange)

    (target,) = start(stalling)
    url = logged(node, target.address, "REST")
    with calling(url):
        eventually(lambda: target.requests)
    assert_cancelled(node, url, target)


@pytest.mark.parametrize(("kind", "way"), [("REST", "close"), ("HTTP", "reset")])
def test_an_http2_caller_who_leaves_cancels_the_call(node, certificate, start, kind, way):
    (target,) = start(hanging)
    url = logged(node, target.address, kind)
    with http2(node, certificate) as client:
        stream = client.begin(urllib.parse.urlsplit(url).path)
        eventually(lambda: target.requests)
        if way == "reset":
            client.http.reset_stream(stream)
            client.flush()
        else:
            client.close()
        assert_cancelled(node, url, target)


@pytest.mark.parametrize("kind", [*KINDS, "STREAM"])
def test_a_caller_who_leaves_a_quiet_stream_ends_it(node, start, kind):
    def quiet(exchange):
        exchange.start(200, CHUNKED, EVENTS, body=b"3\r\n:\n\n\r\n")
        hanging(exchange)

    (target,) = start(quiet)
    url = logged(node, target.address, kind)
    with calling(url) as caller, response_on(caller) as response:
        assert response.read(3) == b":\n\n"
    eventually(lambda: not target.connections, within=25, what="the stream to be closed")
    assert log_of(node, url)[0] < 500
    assert metric(node, "backend_failures_total", pool=target.address) == 0


@pytest.mark.parametrize("kind", KINDS)
def test_a_caller_who_only_half_closes_gets_the_response(node, start, kind):
    (target,) = start(lambda exchange: (time.sleep(1.6), ok(exchange)))
    with calling(proxy(node, target.address, kind)("/a")) as caller:
        caller.shutdown(socket.SHUT_WR)
        with response_on(caller) as response:
            assert (response.status, response.read().decode()) == (200, target.host)


def test_a_caller_who_half_closes_during_a_long_response_gets_all_of_it(node, start):
    def pausing(exchange):
        exchange.start(200, "Content-Length: 200000", body=b"x" * 100_000)
        exchange.server.released.wait(PATIENCE)
        time.sleep(1.6)
        exchange.wfile.write(b"x" * 100_000)

    (target,) = start(pausing)
    with calling(proxy(node, target.address)("/a")) as caller, response_on(caller) as response:
        caller.shutdown(socket.SHUT_WR)
        target.released.set()
        assert len(response.read()) == 200_000
