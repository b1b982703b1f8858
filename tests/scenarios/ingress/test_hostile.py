"""Hostile requests: refused, or passed on once and as what they are; and whatever nginx refuses is
refused here as well."""

import contextlib
import re
import shutil
import socket
import socketserver
import subprocess
import threading
import time

import pytest

from conftest import eventually, fetch, free_port, serve
from hostile_requests import (
    ANY,
    CASES,
    chunked,
    get,
    passing,
    post,
    request,
)


class Recorder(socketserver.ThreadingTCPServer):
    """A backend that reads strictly, answers everything with `ok`, and keeps what it was asked."""

    daemon_threads = True
    allow_reuse_address = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Recording)
        self.requests = []
        self.broken = []

    @property
    def address(self):
        return f"127.0.0.1:{self.server_address[1]}"


class Recording(socketserver.StreamRequestHandler):
    """One connection of a recorder: requests are kept when they are whole, and otherwise as
    broken."""

    def handle(self):
        with contextlib.suppress(ConnectionError):
            while line := self.rfile.readline():
                try:
                    request = self.read(line)
                except (AssertionError, ValueError) as error:
                    self.server.broken.append((line, error))
                    return
                self.server.requests.append(request)
                if b"/wait" in line:
                    time.sleep(0.3)
                body = b"" if line.startswith(b"HEAD ") else b"ok"
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n" + body)

    def read(self, line):
        """The request's line, its fields and its body."""
        fields = []
        while (field := self.rfile.readline()) != b"\r\n":
            assert re.fullmatch(rb"[!-9;-~]+: ?[^\r\n\0]*\r\n", field), field
            name, _, value = field.decode("latin-1").partition(":")
            fields.append((name.lower(), value.strip()))
        lengths = [value for name, value in fields if name == "content-length"]
        encodings = [value for name, value in fields if name == "transfer-encoding"]
        assert len(lengths) + len(encodings) <= 1, fields
        body = b""
        if encodings:
            assert encodings == ["chunked"]
            while size := int(self.rfile.readline(), 16):
                body += self.exactly(size)
                assert self.exactly(2) == b"\r\n"
            assert self.exactly(2) == b"\r\n"
        elif lengths:
            body = self.exactly(int(lengths[0]))
        return line.decode("latin-1").rstrip("\r\n"), fields, body

    def exactly(self, length):
        data = self.rfile.read(length)
        assert len(data) == length, f"{len(data)} of {length} bytes"
        return data


@pytest.fixture(scope="module")
def recorder():
    with Recorder() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def place(one, recorder):
    """The path of a stage that passes everything on."""
    paths = {"/{proxy+}": {"x-amazon-apigateway-any-method": (passing(recorder.address), ANY)}}
    return serve(one, paths)("").split(one.address("gateway"))[1]


# What nginx refuses and we pass on, and why.
PASSED_ALTHOUGH_NGINX_REFUSES = {}


class Conversation:
    """A connection to a server, and all that came of it."""

    def __init__(self, address, within=20):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=within)
        self.deadline = time.monotonic() + within
        self.received = b""
        self.is_open = True

    def send(self, data):
        # Who refuses what is sent may hang up before it has all.
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(data)
        return self

    def receive(self, enough=lambda _: False):
        """Reads until there is enough, or the server hangs up; `is_open` says which."""
        while self.is_open and not enough(self.statuses()):
            self.socket.settimeout(max(0.01, self.deadline - time.monotonic()))
            try:
                piece = self.socket.recv(65536)
            except ConnectionError:
                piece = b""
            self.received += piece
            self.is_open = bool(piece)
        return self

    def end(self):
        """Says that nothing more will come, and waits for what is still coming."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_WR)
        self.receive()
        self.socket.close()
        return self

    def statuses(self):
        """Of all answers whose head is here whole."""
        heads = re.findall(rb"HTTP/1\.[01] (\d{3})[^\n]*\r\n(?:[^\r\n]+\r\n)*\r\n", self.received)
        return [int(status) for status in heads]


def spelled(text, at):
    """The bytes of a case: letters beyond ASCII are UTF-8, what stands for one byte is that
    byte."""
    raw = {letter: letter.encode("latin-1") for letter in "\xff\x80\xfc"}
    return b"".join(raw.get(letter, letter.encode()) for letter in text.replace("{at}", at))


@pytest.mark.parametrize("name", CASES)
def test_is_refused_or_passed_on_once(name, one, place, recorder):
    text, expected = CASES[name]
    recorder.requests.clear()
    recorder.broken.clear()
    request = spelled(text, place)
    conversation = Conversation(one.address("gateway"), within=20).send(request)
    wanted = expected if isinstance(expected, list) else [expected]
    passed = [want for want in wanted if isinstance(want, tuple)]
    refusal = next((want for want in wanted if isinstance(want, set)), None)
    try:
        conversation.receive(lambda statuses: len(statuses) >= len(wanted)).end()
    except TimeoutError:
        pytest.fail(f"neither answered nor closed: {conversation.received}")
    statuses = conversation.statuses()
    assert [(line, body) for line, _, body in recorder.requests] == passed, statuses
    assert recorder.broken == []
    assert statuses[: len(passed)] == [200] * len(passed), conversation.received
    if refusal:
        assert len(statuses) == len(passed) + 1 and statuses[-1] in refusal, conversation.received
    else:
        assert len(statuses) == len(passed), conversation.received
    bodies = [line for line, _ in passed if not line.startswith("HEAD ")]
    assert conversation.received.count(b"\r\n\r\nok") == len(bodies), conversation.received
    for _, fields, _ in recorder.requests:
        hosts = [value for field, value in fields if field == "host"]
        assert hosts == [recorder.address]


def test_the_host_of_an_absolute_target_overrules_the_field(one, recorder):
    """RFC 9112, 3.2.2; seen from hosts that name APIs."""
    paths = {"/{proxy+}": {"x-amazon-apigateway-any-method": (passing(recorder.address), ANY)}}
    api = serve(one, paths)("").split("/")[-2]
    for target, host, status in [
        (f"http://{api}.execute-api.h/prod/x", "none.execute-api.h", 200),
        (f"http://{api}.execute-api.h:80/prod/x", "none.execute-api.h", 200),
        ("http://none.execute-api.h/prod/x", f"{api}.execute-api.h", 403),
        ("/prod/x", f"{api}.execute-api.h", 200),
        ("/prod/x", f"{api}.execute-api.h@other", 400),
        ("/prod/x", f"other@{api}.execute-api.h", 400),
    ]:
        sent = request(f"GET {target} HTTP/1.1", "Connection: close", host=f"Host: {host}").encode()
        assert Conversation(one.address("gateway")).send(sent).end().statuses() == [status], (
            target,
            host,
        )


@pytest.mark.parametrize(
    "sent",
    [
        "",
        "G",
        "GET {at}/x HTTP/1.1",
        "GET {at}/x HTTP/1.1\r\nHost: h\r\n",
        "GET {at}/x HTTP/1.1\r\nHost: h\r\n\r",
        post("Content-Length: 10", body="abcd"),
        chunked("4\r\nab"),
        chunked("4\r\nabcd\r\n"),
        chunked("4\r\nabcd\r\n0\r\n"),
        chunked("4\r\nabcd\r\n0\r\nX: y"),
        post("Expect: 100-continue", "Content-Length: 10", body="abcd"),
        post("Content-Length: 200000", body="x" * 100_000),
        chunked("20000\r\n" + "x" * 0x20000 + "\r\n"),
    ],
    ids=lambda sent: repr(sent[-30:]),
)
@pytest.mark.parametrize("kind", ["half", "whole", "reset"])
def test_what_breaks_off_is_never_passed_on_as_whole(sent, kind, one, place, recorder):
    recorder.requests.clear()
    conversation = Conversation(one.address("gateway")).send(spelled(sent, place))
    if kind == "half":
        conversation.end()
        assert not [
            status for status in conversation.statuses() if status >= 500 or status == 200
        ], conversation.received
    else:
        if kind == "reset":
            conversation.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
        conversation.socket.close()
    # What comes later on another connection is answered later, so that whatever there was to see of
    # this one is seen.
    assert fetch(f"http://{one.address('gateway')}{place}/after").status == 200
    assert [line for line, _, _ in recorder.requests] == ["GET /after HTTP/1.1"]


def test_values_that_can_not_stand_in_a_path_are_the_callers_fault(one, recorder):
    integration = {
        "type": "http_proxy",
        "httpMethod": "GET",
        "uri": f"http://{recorder.address}/{{part}}/end",
        "requestParameters": {"integration.request.path.part": "method.request.querystring.part"},
    }
    method = {"parameters": [{"name": "part", "in": "query", "schema": {"type": "string"}}]}
    url = serve(one, {"/mapped": {"GET": (integration, method)}})("/mapped")
    recorder.requests.clear()
    for part in [
        "..",
        "a/../b",
        "a%20b",
        "a%0d%0ab",
        "a%3fb",
        "a%23b",
        "a%00b",
        "%7b%7d",
        "a%5cb",
        "%22",
    ]:
        assert fetch(f"{url}?part={part}").status == 400, part
    assert recorder.requests == []
    assert fetch(f"{url}?part=a%2fb").status == 200


def test_nobody_reads_on_what_nobody_wants(one, place, recorder):
    """A body without end, behind a request that is answered already."""
    conversation = Conversation(one.address("gateway"), within=30)
    nowhere = "POST /nowhere HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
    conversation.send(nowhere.encode()).receive(lambda statuses: statuses)
    assert conversation.statuses() == [403]
    piece, deadline = b"10000\r\n" + b"x" * 0x10000 + b"\r\n", time.monotonic() + 30
    with pytest.raises(ConnectionError):
        while time.monotonic() < deadline:
            conversation.socket.sendall(piece)


# Senders that take their time: what they begin with, what they go on with and how often, how many
# seconds later it must be over, and with which statuses it may be.
HEAD, REQUEST = 20, 45
LARGE = "x" * 100_000
SLOW = {
    "nothing": ("", "", 1, HEAD, [408]),
    "a head": ("GET {at}/x HTTP/1.1\r\nX: ", "x", 1, HEAD, [408]),
    "a head field by field": ("GET {at}/x HTTP/1.1\r\n", "X: y\r\n", 1, HEAD, [408]),
    "empty lines": ("", "\r\n", 2, HEAD, [408]),
    "a second head": (get("{at}/x") + "GET {at}/x HTTP/1.1\r\nX: ", "x", 1, HEAD, [200]),
    "a second head that stalls": (get("{at}/x") + "GET {at}/x HTT", "", 1, HEAD, [200]),
    "a stalling body": (post("Content-Length: 100", body="x"), "", 1, REQUEST, [408]),
    "a stalling chunk": (chunked("5\r\nx"), "", 1, REQUEST, [408]),
    "a stalling end": (chunked("4\r\nabcd\r\n0\r\n"), "", 1, REQUEST, [408]),
    "a body": (post("Content-Length: 100", body="x"), "x", 2, REQUEST, [408]),
    "a large body": (post("Content-Length: 200000", body=LARGE), "x", 2, REQUEST, [408]),
    "a large body in chunks": (
        chunked(f"{len(LARGE):x}\r\n{LARGE}\r\n"),
        "1\r\nx\r\n",
        2,
        REQUEST,
        [408],
    ),
    "chunks": (chunked(""), "1\r\nx\r\n", 2, REQUEST, [408]),
    "a chunk's extension": (chunked("1;"), "x", 2, REQUEST, [408]),
    "a trailer": (chunked("4\r\nabcd\r\n0\r\nX: "), "x", 2, REQUEST, [408]),
    "a body nobody wants": (
        chunked("").replace("{at}", "/nowhere"),
        "1\r\nx\r\n",
        2,
        REQUEST,
        [403],
    ),
    "a body for a MOCK": (
        post("Content-Length: 100", body="x").replace("/x ", "/mock "),
        "x",
        2,
        REQUEST,
        [408],
    ),
}


def test_slow_senders_are_cut_off(one, recorder):
    mock = {
        "type": "mock",
        "requestTemplates": {"application/json": '{"statusCode": 200}'},
        "responses": {"default": {"statusCode": "200"}},
    }
    paths = {
        "/{proxy+}": {"x-amazon-apigateway-any-method": (passing(recorder.address), ANY)},
        "/mock": {"POST": (mock, {})},
    }
    at = serve(one, paths)("").split(one.address("gateway"))[1]
    recorder.requests.clear()
    results = {}

    def dawdle(name, begins, goes_on, every, within):
        began = time.monotonic()
        conversation = Conversation(one.address("gateway"), within=within).send(spelled(begins, at))
        stop = threading.Event()

        def go_on():
            while goes_on and not stop.wait(every):
                conversation.send(goes_on.encode())

        threading.Thread(target=go_on, daemon=True).start()
        with contextlib.suppress(TimeoutError):
            conversation.receive()
        stop.set()
        results[name] = (conversation.is_open, conversation.statuses(), time.monotonic() - began)
        conversation.socket.close()

    threads = [
        threading.Thread(target=dawdle, args=(name, begins, goes_on, every, within))
        for name, (begins, goes_on, every, within, _) in SLOW.items()
    ]
    for thread in threads:
        thread.start()
    # Who is slow and goes on is no enemy, and whoever else calls meanwhile notices nothing.
    honest = Conversation(one.address("gateway"), within=30).send(
        spelled(post("Content-Length: 3", body="a"), at)
    )
    for letter in "bc":
        time.sleep(2)
        honest.send(letter.encode())
    honest.receive(lambda statuses: statuses)
    assert honest.statuses() == [200]
    for thread in threads:
        thread.join()
    wrong = {
        name: results[name]
        for name, (*_, statuses) in SLOW.items()
        if results[name][0] or results[name][1] not in ([], statuses)
    }
    assert not wrong, wrong
    # A second head's connection carried a first request, and that is all that was passed on.
    lines = sorted(line for line, _, _ in recorder.requests)
    assert lines == ["GET /x HTTP/1.1"] * 2 + ["POST /x HTTP/1.1"], lines


def test_a_slow_caller_is_not_a_slow_backend(one, recorder):
    """The integration's timeout is shorter than the caller takes to send a body that is passed on
    as it comes."""
    paths = {
        "/{proxy+}": {
            "x-amazon-apigateway-any-method": (passing(recorder.address, timeoutInMillis=500), ANY)
        }
    }
    at = serve(one, paths)("").split(one.address("gateway"))[1]
    recorder.requests.clear()
    conversation = Conversation(one.address("gateway")).send(
        spelled(post("Content-Length: 100004", body=LARGE), at)
    )
    time.sleep(1.5)
    conversation.send(b"abcd").receive(lambda statuses: statuses)
    assert conversation.statuses() == [200], conversation.received
    assert [len(body) for _, _, body in recorder.requests] == [100_004]


@pytest.fixture(scope="module")
def nginx(tmp_path_factory, recorder):
    """nginx, passing everything on to the recorder with its own settings for what is hostile."""
    program = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin:/usr/local/sbin")
    if not program:
        pytest.skip("nginx is not installed (Debian: apt-get install nginx-light)")
    home, port = tmp_path_factory.mktemp("nginx"), free_port()
    places = "".join(
        f"{kind}_temp_path {home}/{kind};\n"
        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    (home / "nginx.conf").write_text(
        f"daemon off; master_process off; pid {home}/pid; error_log {home}/error.log;\n"
        "events {}\n"
        f"http {{ access_log off; client_max_body_size 10m;\n{places}"
        f"server {{ listen 127.0.0.1:{port}; location / {{\n"
        f"proxy_pass http://{recorder.address}; proxy_http_version 1.1; }} }} }}\n"
    )
    process = subprocess.Popen(
        [program, "-p", str(home), "-c", str(home / "nginx.conf"), "-e", str(home / "error.log")]
    )

    def listens():
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return True

    try:
        eventually(listens, what="nginx")
        yield f"127.0.0.1:{port}"
    finally:
        process.terminate()
        process.wait(20)


def test_what_nginx_refuses_is_refused(nginx):
    """The other half is above: what becomes of every case here."""
    refused_there, wrong = set(), {}

    def judge(name, text):
        conversation = Conversation(nginx, within=5).send(spelled(text, "/at"))
        # A wait is no refusal; it ends with the time that there is.
        with contextlib.suppress(TimeoutError):
            conversation.receive(lambda statuses: statuses)
        conversation.socket.close()
        statuses = conversation.statuses()
        if (statuses and statuses[0] >= 400) or (not statuses and not conversation.is_open):
            refused_there.add(name)

    threads = [
        threading.Thread(target=judge, args=(name, text)) for name, (text, _) in CASES.items()
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    # The comparison compares something.
    assert {"different lengths", "two hosts", "xchunked", "path '/a%00'"} <= refused_there
    assert not {"an empty line before", "two requests", "Chunked"} & refused_there
    for name in refused_there:
        if isinstance(CASES[name][1], list) and isinstance(CASES[name][1][0], tuple):
            wrong[name] = CASES[name][0]
    assert wrong.keys() == PASSED_ALTHOUGH_NGINX_REFUSES.keys(), wrong
