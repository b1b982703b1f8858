"""Plain requests to targets that speak HTTP/2, and the requests that are sent again."""

import contextlib
import socket
import socketserver
import struct
import subprocess
import sys
import threading

import h2.config
import h2.connection
import h2.events
import pytest

from certificates import self_signed
from conftest import free_port
from passthrough import Pool, Stub, front, status
from pools import metric

HTTP2 = ("--protocol-version", "http2")
APP = """
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route

async def echo(request):
    headers = {"version": request.scope["http_version"], "query": request.url.query}
    return Response(await request.body(), headers=headers)

app = Starlette(routes=[Route("/", echo, methods=["GET", "POST"])])
"""


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_requests_of_any_length_reach_a_real_server(node, tmp_path, scheme):
    (tmp_path / "app.py").write_text(APP)
    self_signed(tmp_path / "crt", tmp_path / "key", "localhost")
    address = f"127.0.0.1:{free_port()}"
    tls = ["--certfile", "crt", "--keyfile", "key"] if scheme == "https" else []
    with subprocess.Popen(
        [sys.executable, "-m", "hypercorn", "app:app", "-w", "0", "-b", address, *tls], cwd=tmp_path
    ) as server:
        try:
            pool = Pool(
                node,
                [f"{scheme}://{address}"],
                *HTTP2,
                *(["--verify", "false"] if tls else []),
                "--health-path",
                "/",
                "--health-interval",
                "2",
            )
            api = front([node], pool.url)
            for verb, size in [
                ("GET", 0),
                ("HEAD", 0),
                ("POST", 10),
                ("POST", 40_000),
                ("POST", 2 << 20),
            ]:
                answer = api.ask(f"{verb} /?a=b", body=bytes(size))
                assert (answer.status, len(answer.body)) == (200, size)
                assert (answer.headers["version"], answer.headers["query"]) == ("2", "a=b")
            curl = [
                "curl",
                "-sS",
                "--http2-prior-knowledge",
                "-w",
                " %{http_version}",
                "-d",
                "hello",
                "-H",
                f"Host: {api.host}",
            ]
            assert subprocess.check_output([*curl, node.address("gateway")]) == b"hello 2"
            claimed = [*curl, "-H", "Content-Type: application/grpc", node.address("gateway")]
            assert subprocess.check_output(claimed) == b"hello 2"
            assert metric(node, "backend_failures_total", pool=pool.name) == 0
            assert (
                "cannot change"
                in node.command(
                    "backends", "add", pool.name, address, "--protocol-version", "grpc"
                ).stderr
            )
        finally:
            server.kill()


class Faulty(socketserver.BaseRequestHandler):
    """Meets each whole request with the server's next fault, and echoes when there is none left."""

    def handle(self):
        peer = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
        peer.initiate_connection()
        body = b""
        with contextlib.suppress(ConnectionError):
            while data := self.request.recv(65536):
                if data.startswith(b"PRI") and self.server.faults[:1] == ["goes away at once"]:
                    self.server.faults.pop(0)
                    peer.close_connection()
                    return self.end(peer)
                for event in peer.receive_data(data):
                    if isinstance(event, h2.events.DataReceived):
                        body += event.data
                    if isinstance(event, h2.events.StreamEnded):
                        self.server.bodies.append(body)
                        if self.answer(peer, event.stream_id, body):
                            return self.end(peer)
                        body = b""
                self.request.sendall(peer.data_to_send())

    def end(self, peer):
        self.request.sendall(peer.data_to_send())
        self.request.shutdown(socket.SHUT_WR)
        self.request.makefile("rb").read()

    def answer(self, peer, stream, body):
        """Returns whether the connection ends."""
        match fault := self.server.faults.pop(0) if self.server.faults else None:
            case "refuses" | "resets":
                peer.reset_stream(stream, 7 if fault == "refuses" else 2)
            case "goes away before" | "goes away after":
                peer.close_connection(last_stream_id=stream if "after" in fault else 0)
            case None | "truncates" | "omits the status":
                peer.send_headers(
                    stream, [(":status", "200"), ("content-type", "application/grpc")]
                )
                peer.send_data(stream, body, end_stream=fault == "omits the status")
                if not fault:
                    peer.send_headers(stream, [("grpc-status", "0")], end_stream=True)
        return fault in ("closes", "truncates", "goes away before", "goes away after")


@pytest.mark.parametrize(
    ("faults", "attempts", "code", "http_status"),
    [
        (["refuses"], 2, "OK", 200),
        (["goes away before"], 2, "OK", 200),
        (["goes away before", "goes away at once"], 2, "OK", 200),
        (["refuses"] * 9, 5, "UNAVAILABLE", 503),
        (["goes away after"], 1, "UNAVAILABLE", 503),
        (["closes"], 1, "UNAVAILABLE", 503),
        (["truncates"], 1, "UNAVAILABLE", 503),
        (["resets"], 1, "INTERNAL", 503),
        (["omits the status"], 1, "UNKNOWN", 200),
    ],
)
def test_only_a_call_that_did_not_start_is_sent_again(node, faults, attempts, code, http_status):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Faulty) as server:
        server.daemon_threads, server.faults = True, []
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        api = front([node], Pool(node, [f"127.0.0.1:{server.server_address[1]}"], *HTTP2).url)
        body = struct.pack("!BIc", 0, 1, b"a") * 2
        stub = Stub(node.address("gateway"), api.host)
        for send, expected in [
            (lambda: status(list, stub.chat(iter([b"a", b"a"]))), code),
            (lambda: api.ask("POST /", body=body).status, http_status),
        ]:
            server.faults, server.bodies = [*faults], []
            assert (send(), server.bodies) == (expected, [body] * attempts)
        server.shutdown()
