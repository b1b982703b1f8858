"""Receivers of logs and traces, and stages that have some. OTLP is decoded by OpenTelemetry's own
package."""

import contextlib
import http.server
import json
import socketserver
import threading
from collections.abc import Iterable, Iterator

import h2.config
import h2.connection
import h2.events
from opentelemetry.proto.collector.logs.v1.logs_service_pb2 import ExportLogsServiceRequest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.trace.v1.trace_pb2 import Span

from conftest import Node, eventually, replace

GROUPS = "arn:aws:logs:us-east-1:000000000000:log-group:"
TRACES = ("/v1/traces", "/opentelemetry.proto.collector.trace.v1.TraceService/Export")
LOGS = ("/v1/logs", "/opentelemetry.proto.collector.logs.v1.LogsService/Export")


class Receiver:
    """What a server was sent: paths, headers and bodies."""

    def __init__(self, port: int) -> None:
        self.address = f"127.0.0.1:{port}"
        self.received: list[tuple[str, dict[str, str], bytes]] = []
        # Statuses and bodies of the next responses; after them it is 200.
        self.answers: list[tuple[int, bytes]] = []
        self.awake = threading.Event()
        self.awake.set()

    def bodies(self, *paths: str) -> list[bytes]:
        return [body for path, _, body in self.received if path in paths]

    def spans(self) -> list[Span]:
        return [
            span
            for body in self.bodies(*TRACES)
            for resource in ExportTraceServiceRequest.FromString(body).resource_spans
            for span in resource.scope_spans[0].spans
        ]

    def trace(self, trace: str) -> list[Span]:
        """Waits for the spans of a trace; the request's is the first."""
        return eventually(lambda: [it for it in self.spans() if it.trace_id.hex() == trace])

    def logs(self) -> list[tuple[str, str]]:
        """Groups and messages."""
        return [
            (attributes(record.attributes)["aws.log.group.name"], record.body.string_value)
            for body in self.bodies(*LOGS)
            for resource in ExportLogsServiceRequest.FromString(body).resource_logs
            for record in resource.scope_logs[0].log_records
        ]

    def segment(self, trace: str, name: str) -> dict:
        """Waits for a document that was sent to the daemon."""

        def found() -> list[dict]:
            datagrams = [[*map(json.loads, body.splitlines())] for body in self.bodies("udp")]
            assert all(head == {"format": "json", "version": 1} for head, _ in datagrams)
            wanted = (xray_id(trace), name)
            return [it for _, it in datagrams if (it["trace_id"], it["name"]) == wanted]

        return eventually(found, what=f"the segment {name}")[0]


class Http(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        receiver = self.server.receiver
        body = self.rfile.read(int(self.headers["Content-Length"]))
        receiver.awake.wait()
        status, answer = receiver.answers.pop(0) if receiver.answers else (200, b"")
        if status == 200:
            headers = {name.lower(): value for name, value in self.headers.items()}
            receiver.received.append((self.path, headers, body))
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)


class Grpc(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        peer = h2.connection.H2Connection(h2.config.H2Configuration(False, "utf-8"))
        peer.initiate_connection()
        headers, body = {}, b""
        while data := self.request.recv(65536):
            for event in peer.receive_data(data):
                if isinstance(event, h2.events.RequestReceived):
                    headers, body = dict(event.headers), b""
                elif isinstance(event, h2.events.DataReceived):
                    body += event.data
                    peer.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
                elif isinstance(event, h2.events.StreamEnded):
                    assert int.from_bytes(body[:5]) == len(body) - 5
                    self.server.receiver.received.append((headers[":path"], headers, body[5:]))
                    peer.send_headers(event.stream_id, [(":status", "200")])
                    peer.send_data(event.stream_id, bytes(5))
                    peer.send_headers(event.stream_id, [("grpc-status", "0")], end_stream=True)
            self.request.sendall(peer.data_to_send())


class Udp(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        self.server.receiver.received.append(("udp", {}, self.request[0]))


@contextlib.contextmanager
def receiving(protocol: type[socketserver.BaseRequestHandler]) -> Iterator[Receiver]:
    kind = socketserver.UDPServer if protocol is Udp else http.server.ThreadingHTTPServer
    with kind(("127.0.0.1", 0), protocol) as server:
        server.receiver = Receiver(server.server_address[1])
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.receiver
        finally:
            server.shutdown()


def attributes(pairs: Iterable) -> dict[str, str | int]:
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in pairs}


def xray_id(trace: str) -> str:
    return f"1-{trace[:8]}-{trace[8:]}"


def api_of(url: str) -> str:
    return url.split("/")[5]


def set_stage(node: Node, api: str, settings: dict[str, str]) -> None:
    patch = [replace(path, value)[0] for path, value in settings.items()]
    node.client().update_stage(restApiId=api, stageName="prod", patchOperations=patch)


def access_log(destination: str, line: str) -> dict[str, str]:
    """The settings of a stage with an access log."""
    return {"/accessLogSettings/destinationArn": destination, "/accessLogSettings/format": line}


def messages(client, group: str, **search: object) -> list[str]:
    """All that a search finds; nothing while there is no such group."""
    pages = client.get_paginator("filter_log_events").paginate(logGroupName=group, **search)
    with contextlib.suppress(client.exceptions.ResourceNotFoundException):
        return list(pages.search("events[].message"))
    return []


def dropped(node: Node, signal: str, destination: str, reason: str = "failed") -> int:
    labels = f'signal="{signal}",destination="{destination}",reason="{reason}"'
    return int(node.figures()[f"turnpike_telemetry_dropped_total{{{labels}}}"])
