"""WebSocket connections that pass through REST and HTTP APIs."""

import contextlib
import json
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import threading

import pytest
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect
from websockets.sync.server import serve

import websocket
from access_logs import accesses
from acl_rules import BLOCK, has, protect
from certificates import self_signed
from conftest import eventually, fetch, free_port, refused, replace
from passthrough import Pool, command, front, needs_modules, node_client, node_server, roll_out
from pools import metric, node_with
from raw_sockets import CLOSE, MORE, TEXT, Client, accepted, connection_fields, frame

pytestmark = needs_modules
FIELDS = connection_fields("dGhlIHNhbXBsZSBub25jZQ==")
ACCEPT = f"Sec-WebSocket-Accept: {accepted(FIELDS['Sec-WebSocket-Key'])}\r\n"
SWITCHING = f"HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: websocket\r\n{ACCEPT}\r\n"
SMUGGLED = b"GET /secret HTTP/1.1\r\nHost: backend\r\n\r\n"
GOING_AWAY = frame(CLOSE, b"\x03\xe9Going away", masked=False)


@pytest.fixture(scope="module")
def echo():
    with node_server("ws") as server:
        yield server.address


def tunneled(nodes, origin, **members):
    api = front(nodes, origin, **members)
    api.tag_stage({"turnpike:websocket-passthrough": "on"})
    api.path = f"/_aws/execute-api/{api.id}/socket"
    return api


def client(node, api, **options):
    return Client(node.address("gateway"), api.path, **options)


def echoes(connection):
    connection.send("hello")
    return connection.message() == (TEXT, b"hello")


def logged(node, api, count=1):
    return [*map(json.loads, accesses(node, api.id, at_least=count))]


def head_of(reader):
    return b"".join(iter(lambda: reader.readline() or b"\r\n", b"\r\n"))


@contextlib.contextmanager
def by_hand(node, fields=FIELDS, early=b""):
    """Sends a handshake. Yields the API, and a socket and a reader for each end."""
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection((node.host, node.ports["gateway"]), 30) as caller,
    ):
        api = tunneled([node], f"http://127.0.0.1:{listener.getsockname()[1]}")
        lines = [f"GET {api.path} HTTP/1.1", "Host: localhost", *map(": ".join, fields.items())]
        caller.sendall("\r\n".join([*lines, "", ""]).encode() + early)
        listener.settimeout(30)
        with (
            listener.accept()[0] as backend,
            caller.makefile("rb") as heard,
            backend.makefile("rb") as told,
        ):
            backend.settimeout(30)
            api.request = head_of(told)
            yield api, (caller, heard), (backend, told)


def test_graphql_subscriptions_pass_three_nodes_and_a_pool(three):
    with node_server("graphql") as first, node_server("graphql") as second:
        api = tunneled(three, Pool(three[0], [first.address, second.address]).url)
        urls = [f"ws://{node.address('gateway')}{api.path}" for node in three * 2]
        assert node_client("graphql", *urls) == ["1", "2", "3"] * 6


def test_a_handshake_passes_every_phase_and_counts_once(node, echo):
    made = command(
        node,
        "import",
        "--route",
        "GET /socket",
        "--backend",
        f"http://{echo}",
        "--stage",
        "prod",
        "--quota",
        "3/day",
        "--websocket-passthrough",
    )
    api, key = made["api"]["id"], {"x-api-key": made["apiKey"]["value"]}
    patch = replace("/cacheClusterEnabled", "true") + replace("/*/*/caching/enabled", "true")
    node.client().update_stage(restApiId=api, stageName="prod", patchOperations=patch)
    protect(node, f"/restapis/{api}/stages/prod", {"evil": (has("QueryString", "evil"), BLOCK)})
    assert fetch(node.url(api, "prod", "/socket"), headers=key).text == "plain"
    for query, fields, expected in [
        ("", {}, 403),
        ("?evil", key, 403),
        ("", key | {"Sec-WebSocket-Version": "8"}, 426),
        ("", key, 101),
        ("", key, 101),
        ("", key, 429),
    ]:
        with Client(
            node.address("gateway"), f"/_aws/execute-api/{api}/prod/socket{query}", FIELDS | fields
        ) as connection:
            assert connection.status == expected
            assert expected != 101 or all(echoes(connection) for _ in range(5))
    assert metric(node, "requests_total", api=api, status="1xx") == 2


def test_without_the_tag_a_handshake_is_a_plain_request(node, echo):
    api = tunneled([node], f"http://{echo}")
    refused(
        lambda: api.tag_stage({"turnpike:websocket-passthrough": "yes"}), "BadRequestException", 400
    )
    api.tag_stage({"turnpike:websocket-passthrough": "off"})
    with client(node, api) as connection:
        assert (connection.status, connection.body) == (200, b"plain")
    assert (
        "turnpike:websocket-passthrough=on" in node.command("failures", api.id, "$default").stdout
    )


@pytest.mark.parametrize(
    ("upgrade", "response", "status"),
    [
        ("websocket", "HTTP/1.1 426 No\r\nContent-Length: 0\r\n\r\n", 426),
        (
            "websocket",
            f"HTTP/1.1 200 OK\r\nUpgrade: websocket\r\n{ACCEPT}Content-Length: 0\r\n\r\n",
            200,
        ),
        ("websocket", SWITCHING.replace(ACCEPT, ""), 502),
        ("websocket", SWITCHING.replace("Accept: ", "Accept: x"), 502),
        ("websocket", SWITCHING.replace("Upgrade: websocket", "Upgrade: h2c"), 502),
        ("h2c, websocket", SWITCHING.replace("websocket", "h2c, websocket"), 502),
        ("h2c", SWITCHING.replace("websocket", "h2c"), 502),
        ("h2c", SWITCHING, 502),
    ],
)
def test_nothing_follows_a_refused_or_foreign_upgrade(node, upgrade, response, status):
    with by_hand(node, FIELDS | {"Upgrade": upgrade}, SMUGGLED) as (
        api,
        (caller, heard),
        (backend, told),
    ):
        assert b"h2c" not in api.request
        backend.sendall(response.encode())
        assert head_of(heard).startswith(b"HTTP/1.1 %d " % status)
        with contextlib.suppress(ConnectionError):
            caller.sendall(SMUGGLED)
            assert b"HTTP/1.1" not in heard.read()
        assert told.read() == b""


def test_the_preface_of_http_2_does_not_count_after_a_request(node):
    with socket.create_connection((node.host, node.ports["gateway"]), 30) as caller:
        caller.sendall(SMUGGLED + b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
        assert re.findall(rb"HTTP/1.1 (\d+)", caller.makefile("rb").read()) == [b"403", b"400"]


def test_early_bytes_and_a_half_close_pass_and_are_logged(node):
    up, down = frame(TEXT, "early"), frame(TEXT, "greeting", masked=False)
    with by_hand(node, early=up) as (api, (caller, heard), (backend, told)):
        backend.sendall(SWITCHING.encode() + down)
        assert head_of(heard).count(b"Accept") == 1
        caller.shutdown(socket.SHUT_WR)
        assert told.read() == up
        backend.sendall(down)
        backend.shutdown(socket.SHUT_WR)
        assert heard.read() == down * 2
    (line,) = logged(node, api)
    names = ["status", "responseLength", "tunnel.bytesReceived", "tunnel.closeReason"]
    assert [line[name] for name in names] == ["101", "20", "11", "client"]
    assert line["tunnel.duration"].isdigit()


def test_a_slow_reader_stops_the_sender_and_loses_nothing(node):
    with by_hand(node) as (_, (_, heard), (backend, _)):
        backend.sendall(SWITCHING.encode())
        backend.settimeout(1)
        sent = 0
        with pytest.raises(TimeoutError):
            while sent < 256 << 20:
                sent += backend.send(b"\x7f" * 65536)
        backend.shutdown(socket.SHUT_WR)
        assert head_of(heard) and len(heard.read()) == sent


def test_a_stopping_node_closes_between_messages_and_passes_on_the_last_ones(tmp_path, echo):
    with (
        node_with(tmp_path, websocket_drain_seconds=0) as node,
        by_hand(node) as (api, (caller, heard), (backend, told)),
    ):
        message = frame(TEXT, "one", last=False, masked=False) + frame(MORE, "two", masked=False)
        backend.sendall(SWITCHING.encode() + message[:3])
        assert head_of(heard) and heard.read(3) == message[:3]
        with client(node, tunneled([node], f"http://{echo}")) as idle:
            node.process.terminate()
            assert idle.exactly(len(GOING_AWAY)) == GOING_AWAY
        backend.sendall(message[3:])
        assert heard.read(len(message[3:] + GOING_AWAY)) == message[3:] + GOING_AWAY
        last = frame(TEXT, "last") + frame(CLOSE, b"\x03\xe9")
        caller.sendall(last)
        assert told.read(len(last)) == last
        backend.sendall(GOING_AWAY)
        backend.shutdown(socket.SHUT_WR)
        assert heard.read() == b""
        caller.shutdown(socket.SHUT_WR)
        assert node.process.wait(60) == 0
        assert logged(node, api)[0]["tunnel.closeReason"] == "drain"


def test_tunnels_have_limits_of_their_own(tmp_path, echo):
    limits = {
        "websocket_idle_seconds": 3,
        "websocket_lifetime_seconds": 6,
        "websocket_connections": 2,
    }
    with node_with(tmp_path, backend_max_requests=1, **limits) as node:
        api = tunneled([node], f"http://{echo}", TimeoutInMillis=2000)
        with client(node, api) as idle, client(node, api) as busy, client(node, api) as third:
            assert (third.status, api.ask("GET /").status) == (503, 200)
            eventually(lambda: not echoes(busy), what="the lifetime", pause=0.2)
            assert idle.exactly(len(GOING_AWAY)) == GOING_AWAY
        assert {it["tunnel.closeReason"] for it in logged(node, api, 4)} == {
            "-",
            "idle",
            "lifetime",
        }


def test_tunnels_count_in_their_pool_and_end_with_their_target(node, echo):
    with node_server("ws") as dying:
        pool = Pool(
            node,
            [echo, dying.address],
            "--algorithm",
            "least-outstanding-requests",
            "--drain-seconds",
            "1",
        )
        api = tunneled([node], pool.url)
        url, codes = f"ws://{node.address('gateway')}{api.path}", set()
        with connect(url, proxy=None) as first, connect(url, proxy=None) as second:
            assert pool.in_flight() == metric(node, "websocket_connections", api=api.id) == 2
            dying.kill()
            command(node, "backends", "drain", pool.name, echo, "--allow-incomplete")
            for connection in (first, second):
                with pytest.raises(ConnectionClosed):
                    connection.recv(30)
                codes.add(connection.close_code)
        assert codes == {1001, 1006}
        assert {it["tunnel.closeReason"] for it in logged(node, api, 2)} == {
            "backend",
            "deregistration",
        }


def test_an_import_keeps_other_routes_and_a_deleted_stage_loses_its_tunnels(node, echo):
    words = [
        "import",
        "--name",
        "deleted",
        "--backend",
        f"http://{echo}",
        "--stage",
        "prod",
        "--yes",
        "--route",
    ]
    api = command(node, *words, "GET /socket", "--websocket-passthrough")["api"]["id"]
    assert "would remove" in node.command(*words, "GET /other").stderr
    with Client(node.address("gateway"), f"/_aws/execute-api/{api}/prod/socket") as connection:
        command(node, *words, "GET /other", "--mode", "merge")
        assert echoes(connection)
        node.client().delete_stage(restApiId=api, stageName="prod")
        assert connection.exactly(len(GOING_AWAY)) == GOING_AWAY


def test_a_tunnel_has_tls_on_both_sides(tmp_path):
    (tls := tmp_path / "tls").mkdir()
    self_signed(tls / "default.crt", tls / "default.key", "localhost")
    context, port = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), free_port()
    context.load_cert_chain(tls / "default.crt", tls / "default.key")
    repeat = lambda connection: [connection.send(it) for it in connection]
    with (
        node_with(tmp_path, tls_gateway=f"127.0.0.1:{port}", tls_certificates=tls) as node,
        serve(repeat, "127.0.0.1", 0, ssl=context, subprotocols=["b"]) as server,
    ):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        api = tunneled(
            [node],
            Pool(
                node, [f"https://127.0.0.1:{server.socket.getsockname()[1]}"], "--verify", "false"
            ).url,
        )
        trust = ssl.create_default_context(cafile=tls / "default.crt")
        connection = websocket.create_connection(
            f"wss://localhost:{port}{api.path}",
            30,
            sslopt={"context": trust},
            subprotocols=["a", "b"],
        )
        for message in ("short", "long" * 200_000):
            connection.send(message)
            assert (connection.recv(), connection.subprotocol) == (message, "b")
        connection.close()


def test_a_canary_that_refuses_handshakes_is_rolled_back(node, echo, backend):
    api = tunneled([node], "http://${stageVariables.host}")
    api.call("update_stage", StageName="$default", StageVariables={"host": echo})
    assert (
        roll_out(node, api, {"host": backend}, lambda: client(node, api).socket.close())
        == "rolled-back"
    )


def wstest(messages):
    """The command of Autobahn, whose cases of compression each repeat a message so many times."""
    program = f"""
from autobahntestsuite import case, wstest
for it in case.Case12_X_X + case.Case13_X_X:
    it.COUNT = {messages}
wstest.run()
"""
    shebang = pathlib.Path(shutil.which("wstest")).read_text().partition("\n")[0]
    return [*shebang.removeprefix("#!").split(), "-c", program]


@pytest.mark.skipif(not shutil.which("wstest"), reason="run `tests/fetch-tools autobahn`")
@pytest.mark.parametrize(
    ("cases", "messages"),
    [
        ("1.* 2.* 3.* 4.* 5.* 6.* 7.* 9.1.2 10.* 12.1.1 13.7.1", 20),
        pytest.param("9.* 12.1.* 13.7.*", 1000, marks=pytest.mark.long),
    ],
)
def test_autobahn_has_the_same_results_as_directly(node, echo, tmp_path, cases, messages):
    urls = {
        "direct": echo,
        "tunnel": node.address("gateway") + tunneled([node], f"http://{echo}").path,
    }
    runs = []
    for name, url in urls.items():
        spec = {
            "outdir": name,
            "servers": [{"agent": "ws", "url": f"ws://{url}"}],
            "cases": cases.split(),
            "exclude-cases": [],
            "exclude-agent-cases": {},
        }
        (tmp_path / f"{name}.json").write_text(json.dumps(spec))
        runs.append(
            subprocess.Popen(
                [*wstest(messages), "-m", "fuzzingclient", "-s", f"{name}.json"],
                cwd=tmp_path,
                stdout=subprocess.DEVNULL,
            )
        )
    assert [run.wait(900) for run in runs] == [0, 0]
    reports = (json.loads((tmp_path / name / "index.json").read_text())["ws"] for name in urls)
    direct, tunnel = (
        {
            case: (it["behavior"], it["behaviorClose"], it["remoteCloseCode"])
            for case, it in report.items()
        }
        for report in reports
    )
    assert tunnel == direct and len(direct) > 50
    assert not {"FAILED", "UNIMPLEMENTED"} & {behavior for behavior, _, _ in tunnel.values()}
