"""Live feeds on the admin address, and the commands that follow them."""

import contextlib
import http.client
import http.server
import json
import os
import pathlib
import pty
import subprocess
import threading
import time
from collections.abc import Iterator

import botocore.credentials
import pytest
from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.sync.client import ClientConnection, connect

from conftest import BINARY, Node, eventually, fetch, serve
from consoles import Visitor
from identities import policy, statement, user
from integrations import mock
from releases import PREVIOUS, needs_previous
from signatures import ROOT, sign
from telemetry import GROUPS, access_log, api_of, set_stage

ACTIVITY = "/_turnpike/activity"


@pytest.fixture
def node(tmp_path: pathlib.Path, request: pytest.FixtureRequest) -> Iterator[Node]:
    node = Node(tmp_path, 1, binary=getattr(request, "param", BINARY)).start().wait_ready()
    yield node
    node.kill()


def feed(node: Node, target: str, by=ROOT, **options) -> ClientConnection:
    headers = sign(node.admin + target, by, service="apigateway")[1] if by else {}
    url = f"ws://{node.address('admin')}{target}"
    return connect(url, **{"additional_headers": headers, "proxy": None} | options)


def rejection(*arguments, **options) -> int:
    with pytest.raises(InvalidStatus) as error:
        feed(*arguments, **options)
    return error.value.response.status_code


def close_code(socket: ClientConnection) -> int | None:
    with pytest.raises(ConnectionClosed) as error:
        while True:
            socket.recv(60)
    return error.value.rcvd and error.value.rcvd.code


def stage(node: Node) -> str:
    """An API whose access log has each request's user agent."""
    api = api_of(serve(node, {"/a": {"GET": (mock(), {})}})(""))
    set_stage(node, api, access_log(GROUPS + api, "$context.identity.userAgent"))
    return api


def test_handshakes_are_checked(one: Node) -> None:
    logs = "/_turnpike/logs?group=a&start=0"
    with user(one.client("iam"), "no-feeds") as keys:
        nobody = botocore.credentials.Credentials(keys["key"], keys["secret"])
        for target, options, status in [
            (ACTIVITY, {"by": None}, 403),
            (ACTIVITY, {"by": nobody}, 403),
            (ACTIVITY, {"origin": "http://127.0.0.1:1"}, 403),
            (logs, {"by": nobody}, 403),
            (logs + "&filter=%7B", {}, 400),
            (logs + "&group=b", {}, 400),
            ("/_turnpike/logs", {}, 400),
            ("/_turnpike/rollouts/none/prod", {}, 404),
            ("/_turnpike/usage", {}, 200),
        ]:
            assert rejection(one, target, **options) == status, (target, options)


@pytest.mark.parametrize(
    "target, action",
    [(ACTIVITY, "turnpike:GetActivity"), ("/_turnpike/logs?group=a&start=0", "logs:Filter*")],
)
def test_a_feed_ends_with_its_permission_or_its_user(one: Node, target: str, action: str) -> None:
    iam = one.client("iam")
    allow = lambda action: iam.put_user_policy(
        UserName="watcher", PolicyName="own", PolicyDocument=policy(statement(action))
    )
    with user(iam, "watcher", statement(action)) as keys:
        watcher = botocore.credentials.Credentials(keys["key"], keys["secret"])
        with feed(one, target, watcher) as socket:
            allow("s3:GetObject")
            assert close_code(socket) == 4403
        allow(action)
        socket = feed(one, target, watcher)
    assert close_code(socket) == 4403


def test_a_client_sends_only_control_frames(one: Node) -> None:
    with feed(one, ACTIVITY) as socket:
        assert socket.ping().wait(60)
        socket.send("hello")
        assert close_code(socket) == 1003
    with feed(one, ACTIVITY) as socket, pytest.raises(ConnectionClosed):
        for _ in range(1000):
            socket.ping(os.urandom(100)).wait(1)


def test_feeds_are_limited_and_end_with_the_node(node: Node) -> None:
    sockets = [feed(node, ACTIVITY, max_queue=None) for _ in range(128)]
    assert rejection(node, ACTIVITY) == 429
    sockets.pop().close()

    def reopen() -> ClientConnection | None:
        with contextlib.suppress(InvalidStatus):
            return feed(node, ACTIVITY)

    sockets.append(eventually(reopen))
    assert node.stop() == 0
    assert {close_code(socket) for socket in sockets} == {1001}


def test_a_client_that_ignores_pings_is_dropped(one: Node) -> None:
    headers = sign(one.admin + ACTIVITY, service="apigateway")[1] | {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": "A" * 22 + "==",
    }
    with contextlib.closing(http.client.HTTPConnection(one.address("admin"), timeout=90)) as link:
        link.request("GET", ACTIVITY, headers=headers)
        received = link.sock.makefile("rb").read()
    assert received.startswith(b"HTTP/1.1 101") and received.endswith(b"respond to pings.")


def test_the_log_feed_sends_a_backlog_of_many_pages_once(one: Node) -> None:
    logs, now = one.client("logs"), int(time.time() * 1000)
    expected = [f"{at:04} " + "x" * 2000 for at in range(1200)]
    for first, group in enumerate(["even", "odd"]):
        logs.create_log_group(logGroupName=group)
        logs.create_log_stream(logGroupName=group, logStreamName="s")
        events = [{"timestamp": now - 5000 + at, "message": it} for at, it in enumerate(expected)]
        for part in events[first:600:2], events[600 + first :: 2]:
            logs.put_log_events(logGroupName=group, logStreamName="s", logEvents=part)
    with feed(one, "/_turnpike/logs?group=even&start=0&group=odd&start=0") as socket:
        seen = []
        while "last" not in seen:
            seen += [it["message"] for it in json.loads(socket.recv(60))["events"]]
            if len(seen) == len(expected):
                last = [{"timestamp": now, "message": "last"}]
                logs.put_log_events(logGroupName="odd", logStreamName="s", logEvents=last)
    assert seen == [*expected, "last"]


def test_a_page_of_the_console_has_a_feed_for_its_own_origin_and_session(one: Node) -> None:
    visitor, page = Visitor(one).as_root(), "/_console/alarms"
    cookie = {"by": None, "additional_headers": {"Cookie": visitor.cookie}}
    assert rejection(one, page, by=None, origin=one.admin) == 401
    for origin in None, "null", "http://" + one.address("gateway"):
        assert rejection(one, page, origin=origin, **cookie) == 403
    with feed(one, page, origin=one.admin, **cookie) as socket:
        assert json.loads(socket.recv(60)) == ["pulse", ""]
        name, content = json.loads(socket.recv(60))
        assert name == "content" and "Alarms" in content
        visitor.post("/_console/sign-out", {})
        assert json.loads(list(socket)[-1]) == ["ended", ""]


@contextlib.contextmanager
def without_upgrades(node: Node) -> Iterator[str]:
    """The URL of a proxy that rejects upgrades."""

    class Proxy(http.server.BaseHTTPRequestHandler):
        def forward(self) -> None:
            if self.headers["upgrade"]:
                return self.send_error(403)
            body = self.rfile.read(int(self.headers["content-length"] or 0)) or None
            answer = fetch(node.admin + self.path, self.command, dict(self.headers), body)
            self.send_response_only(answer.status)
            self.end_headers()
            self.wfile.write(answer.body)

        do_GET = do_POST = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@contextlib.contextmanager
def running(node: Node, url: str, out, *words: str) -> Iterator[subprocess.Popen]:
    environment = node.environment | {"TURNPIKE_ADMIN_URL": url}
    with subprocess.Popen([BINARY, *words], env=environment, stdout=out) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize(
    "node, is_proxied",
    [
        (BINARY, False),
        (BINARY, True),
        pytest.param(PREVIOUS, False, marks=needs_previous),
    ],
    ids=["feed", "proxy", "previous release"],
    indirect=["node"],
)
def test_followed_logs_are_complete_across_a_restart(
    node: Node, is_proxied: bool, tmp_path: pathlib.Path
) -> None:
    api, shown, expected = stage(node), tmp_path / "shown", []
    lines = lambda: [it.split(" ", 1)[1] for it in shown.read_text().splitlines()]

    def request() -> None:
        expected.append(f"agent{len(expected)}")
        fetch(node.url(api, "prod", "/a"), headers={"User-Agent": expected[-1]})

    with (
        without_upgrades(node) if is_proxied else contextlib.nullcontext(node.admin) as url,
        shown.open("w") as out,
        running(node, url, out, "logs", api, "prod", "--follow"),
    ):
        for _ in range(2):
            request()
            eventually(lambda: lines() == expected)
            request()
            node.stop()
            node.start().wait_ready()
            request()
            eventually(lambda: lines() == expected)


def test_top_and_canary_status_follow_their_feeds_on_a_terminal(one: Node) -> None:
    api, (screen, terminal), seen = stage(one), pty.openpty(), bytearray()
    os.set_blocking(screen, False)

    def shows(text: str) -> bool:
        with contextlib.suppress(BlockingIOError):
            seen.extend(os.read(screen, 1 << 16))
        return text.encode() in seen

    with running(one, one.admin, terminal, "top", "--stages", "1000"):
        eventually(lambda: shows("REQUESTS/S"))
        eventually(lambda: fetch(one.url(api, "prod", "/a")) and shows(api))
    deployment = one.client().create_deployment(restApiId=api)["id"]
    assert one.command("canary", "start", api, "prod", "--deployment", deployment).returncode == 0
    with running(one, one.admin, terminal, "canary", "status", api, "prod") as status:
        eventually(lambda: shows(deployment))
        one.command("canary", "promote", api, "prod")
        eventually(lambda: shows("") and status.poll() == 0)
    os.close(screen)
    os.close(terminal)
