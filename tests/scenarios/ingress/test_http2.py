"""HTTP/2 on the listeners with TLS: many requests at once, bodies of any length, what is refused,
and how connections end."""

import contextlib
import re
import shutil
import subprocess
import threading

import pytest

import browser as browsers
from conftest import free_port, nodes, serve
from hostile_requests import ANY, CASES, passing
from http2 import Client
from sockets import ME, make
from tls_clients import Secured, ask, replace_pair

MEBIBYTE = 1 << 20


@contextlib.contextmanager
def secured_node(directory):
    """A node that serves with TLS at all its listeners."""
    certificates = directory / "certificates"
    certificates.mkdir()
    replace_pair(certificates, "tls", "localhost")
    listeners = ("TURNPIKE_TLS_GATEWAY", "TURNPIKE_TLS_ADMIN", "TURNPIKE_TLS_METRICS")
    environment = {name: f"127.0.0.1:{free_port()}" for name in listeners}
    environment["TURNPIKE_TLS_CERTIFICATES"] = str(certificates)
    with nodes(directory, 1, lambda _: {"environment": environment}) as (node,):
        yield Secured(node, certificates)


def stage(secured, backend):
    """The path of a stage that passes everything on to a backend that echoes."""
    paths = {"/{proxy+}": {"x-amazon-apigateway-any-method": (passing(backend), ANY)}}
    return serve(secured.node, paths)("").split(secured.node.address("gateway"))[1]


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    with secured_node(tmp_path_factory.mktemp("http2")) as started:
        yield started


@pytest.fixture(scope="module")
def at(secured, backend):
    return stage(secured, backend)


def client(secured, port=None, **words):
    context = secured.trusting()
    context.set_alpn_protocols(["h2", "http/1.1"])
    return Client(secured.connect(context=context, port=port), **words)


@pytest.fixture
def connection(secured):
    with client(secured) as opened:
        yield opened


def test_a_request_reaches_the_backend_as_any_other(connection, at, secured):
    fields = [("x-a", "1"), ("cookie", "a=1"), ("x-a", "2"), ("cookie", "b=2")]
    answer = connection.ask(f"{at}/pets?x=1", *fields)
    assert answer.status == 200
    for said in (b'"path": "/pets?x=1"', b'["a=1; b=2"]', b'"X-Forwarded-Proto": ["https"]'):
        assert said in answer.body
    fields = dict(answer.fields)
    assert fields["content-length"] == str(len(answer.body)) and "date" in fields
    assert not {"connection", "keep-alive", "transfer-encoding"} & fields.keys()
    head = connection.ask(f"{at}/pets", method="HEAD")
    assert (head.status, head.body) == (200, b"")


def test_bodies_may_be_as_long_as_with_http_1(connection, at):
    longest = 10 * MEBIBYTE
    body = bytes(range(256)) * (longest // 256)
    for fields in ([], [("content-length", str(longest))]):
        answer = connection.ask(f"{at}/say", *fields, method="POST", body=body)
        assert (answer.status, answer.body == body) == (200, True)
    answer = connection.ask(f"{at}/say", method="POST", body=body + b"x")
    assert (answer.status, answer.body) == (413, b"HTTP content length exceeded 10485760 bytes.")
    assert connection.ask(f"{at}/pets").status == 200


def test_a_connection_has_a_hundred_requests_at_once(connection, at):
    numbers = [connection.begin(f"{at}/wait/{number}") for number in range(100)]
    for number, sent in enumerate(numbers):
        assert f'"path": "/wait/{number}"'.encode() in connection.answer(sent).body


def targets():
    """What test_hostile.py has of paths, queries and hosts: target and host, by name."""
    for name, (sent, _) in CASES.items():
        found = re.fullmatch(r"GET (\S+) HTTP/1.1\r\nHost: ([^\r\n]*)\r\n\r\n", sent)
        if found and re.match("(path|query|host) ", name) and "{at}" in found[1]:
            yield name, found[1], found[2]


def test_targets_and_hosts_are_refused_as_with_http_1(secured, at):
    differences, refused = {}, 0
    for name, target, host in targets():
        target = target.replace("{at}", at)
        with secured.connect() as plain:
            request = f"GET {target} HTTP/1.1\r\nHost: {host}\r\n\r\n"
            expected = ask(plain, request=request.encode())
        with client(secured) as connection:
            answer = connection.ask(target, host=host)
        # What no URI contains is no request at all.
        if answer.reset:
            answer = (400, b"")
        elif answer.status == 200:
            seen = lambda body: re.search(b'"path": "[^"]*"', body)[0]
            answer, expected = (200, seen(answer.body)), (expected[0], seen(expected[1]))
        else:
            answer = (answer.status, answer.body)
        refused += answer[0] == 400
        # What the HTTP server itself refuses has no message.
        if answer != expected and not (
            answer[0] == expected[0] == 400 and b"" in answer + expected
        ):
            differences[name] = (answer, expected)
    assert not differences and refused > 50


HEAD = [(":method", "POST"), (":scheme", "https"), (":path", "{at}/pets"), (":authority", "h")]


@pytest.mark.parametrize(
    "head",
    {
        "another host": [*HEAD, ("host", "other")],
        "two hosts": [*HEAD, ("host", "h"), ("host", "h")],
        "no host": HEAD[:-1],
        "two lengths": [*HEAD, ("content-length", "4"), ("content-length", "4")],
        "a wrong length": [*HEAD, ("content-length", "5")],
        "no number": [*HEAD, ("content-length", "+4")],
        "a connection's field": [*HEAD, ("connection", "close")],
        "an encoding": [*HEAD, ("transfer-encoding", "chunked")],
        "an upgrade": [*HEAD, ("upgrade", "websocket")],
        "a capital": [*HEAD, ("X-A", "1")],
        "a line feed": [*HEAD, ("x-a", "1\r\nx-b: 2")],
        "another scheme": [HEAD[0], (":scheme", "ftp"), *HEAD[2:]],
        "no path": [*HEAD[:2], HEAD[3]],
        "a pseudo-header at the end": [*HEAD[:3], ("x-a", "1"), HEAD[3]],
        "a tunnel": [(":method", "CONNECT"), HEAD[3]],
    }.items(),
    ids=lambda item: item[0],
)
def test_what_could_be_read_in_two_ways_is_refused(connection, at, head):
    number = connection.begin_exactly(
        [(name, value.replace("{at}", at)) for name, value in head[1]], ends=False
    )
    connection.send(number, b"abcd")
    answer = connection.answer(number)
    protocol_error = 1
    if connection.farewell != protocol_error:
        refusal = (400, b'{"message":"Bad Request"}')
        assert answer.reset == protocol_error or (answer.status, answer.body) == refusal
        assert connection.ask(f"{at}/pets").status == 200


def test_long_heads_are_refused(connection, at):
    for length, message in [
        (11_000, b'{"message": "Request header fields too large"}'),
        (100_000, b""),
    ]:
        answer = connection.ask(f"{at}/pets", ("x-a", "x" * length))
        assert (answer.status, answer.body) == (431, message)
    answer = connection.ask(f"{at}/{'x' * 11_000}")
    assert (answer.status, answer.body) == (414, b'{"message": "Request URI too long"}')
    assert connection.ask(f"{at}/pets").status == 200


def test_a_body_that_stalls_is_answered_in_time(connection, at):
    number = connection.begin(f"{at}/say", method="POST", ends=False)
    connection.http.send_data(number, b"x")
    connection.flush()
    answer = connection.answer(number)
    assert (answer.status, answer.body) == (408, b'{"message": "Request Timeout"}')
    assert connection.ask(f"{at}/pets").status == 200


def test_who_takes_hundreds_of_requests_back_at_once_is_sent_away(secured, at):
    with client(secured) as hasty, client(secured) as other:
        head = [(name, value.replace("{at}", at)) for name, value in HEAD]
        for _ in range(300):
            number = hasty.http.get_next_available_stream_id()
            hasty.http.send_headers(number, head)
            hasty.http.reset_stream(number)
        hasty.flush()
        while hasty.is_open:
            hasty.hear()
        enhance_your_calm = 11
        assert hasty.farewell == enhance_your_calm
        assert other.ask(f"{at}/pets").status == 200


def test_operators_may_use_it_as_well(secured):
    with client(secured, port=secured.admin_port) as connection:
        assert connection.ask("/health/live").status == 200
        answer = connection.ask("/restapis")
        assert (answer.status, b"Missing Authentication Token" in answer.body) == (403, True)
    with client(secured, port=secured.metrics_port) as connection:
        answer = connection.ask("/metrics")
        assert answer.status == 200 and b"\nturnpike_" in answer.body
    with secured.connect(port=secured.metrics_port) as connection:
        status, body = ask(connection, "/metrics")
        assert status == 200 and b"\nturnpike_" in body


@pytest.mark.skipif(not shutil.which("curl"), reason="curl is not installed (Debian: curl)")
def test_curl_speaks_http_2_by_itself(secured, at):
    url = f"https://localhost:{secured.port}{at}/say"
    command = ["curl", "-s", "--cacert", secured.directory / "tls.pem", "--resolve"]
    command += [f"localhost:{secured.port}:127.0.0.1", "-w", "\n%{http_version} %{http_code}"]
    done = subprocess.run(
        [*command, "-d", "hello", url], capture_output=True, text=True, check=True
    )
    assert done.stdout == "hello\n2 200"


def test_a_browser_speaks_http_2_by_itself_and_opens_websocket_connections(secured, at, tmp_path):
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    origin = f"localhost:{secured.port}"
    socket = f"new WebSocket('wss://{origin}{secured.path(make(secured.node, {'me': ME}))}')"
    with browsers.Browser(tmp_path, "--ignore-certificate-errors") as browser:
        page = browser.open(f"https://{origin}{at}/pets")
        protocol = "performance.getEntriesByType('navigation')[0].nextHopProtocol"
        assert page.evaluate(protocol) == "h2"
        said = f"fetch('{at}/say', {{method: 'POST', body: 'x'}}).then((answer) => answer.text())"
        assert page.evaluate(said) == "x"
        opened = f"new Promise((tell) => {{ const it = {socket}; it.onopen = it.onerror = tell; }})"
        assert page.evaluate(f"{opened}.then((event) => event.type)") == "open"


def test_what_has_arrived_is_answered_when_a_node_stops(tmp_path, backend):
    with secured_node(tmp_path) as secured:
        at = stage(secured, backend)
        with client(secured) as busy, client(secured) as idle:
            assert idle.ask(f"{at}/pets").status == 200
            unfinished = busy.begin(f"{at}/say", method="POST", ends=False)
            waiting = [busy.begin(f"{at}/wait") for _ in range(20)]
            assert busy.ask(f"{at}/pets").status == 200
            stopping = threading.Thread(target=secured.node.stop)
            stopping.start()
            while busy.farewell is None:
                busy.hear()
            busy.send(unfinished, b"still here")
            assert busy.answer(unfinished).body == b"still here"
            assert {busy.answer(number).status for number in waiting} == {200}
            for connection in (busy, idle):
                while connection.is_open:
                    connection.hear()
                assert connection.farewell == 0
            stopping.join()
