"""Exporters under throttling, and OpenTelemetry's environment variables. gRPC is served by the
official library, and all OTLP messages are built and decoded with the official types."""

import base64
import concurrent.futures
import contextlib
import gzip
import http.server
import json
import pathlib
import time
import uuid
from collections.abc import Callable, Iterator

import grpc
import pytest
from google.rpc.error_details_pb2 import RetryInfo
from google.rpc.status_pb2 import Status
from opentelemetry.proto.collector.logs.v1.logs_service_pb2 import (
    ExportLogsServiceRequest,
    ExportLogsServiceResponse,
)
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2, trace_service_pb2_grpc

import functions
from certificates import Authority
from conftest import KEY, SECRET, Node, eventually, fetch, nodes, serve
from integrations import mock
from telemetry import GROUPS, Http, access_log, api_of, attributes, dropped, receiving, set_stage

Response = trace_service_pb2.ExportTraceServiceResponse
STREAMS = "arn:aws:firehose:us-east-1:000000000000:deliverystream/amazon-apigateway-"
TOKEN = "t0ken-of-the-collector"


class Collector(trace_service_pb2_grpc.TraceServiceServicer):
    """Responds as `script` says: with a response, or with a status and a delay in seconds."""

    def __init__(self) -> None:
        self.script: list[Response | tuple[grpc.StatusCode, float | None]] = []
        self.calls: list[tuple[float, dict[str, str], object]] = []

    def Export(self, request, context: grpc.ServicerContext) -> Response:
        step = self.script.pop(0) if self.script else Response()
        self.calls.append((time.monotonic(), dict(context.invocation_metadata()), request))
        if isinstance(step, Response):
            context.set_compression(grpc.Compression.Gzip)
            return step
        code, delay = step
        if delay is not None:
            info, status = RetryInfo(), Status(code=code.value[0])
            info.retry_delay.FromMilliseconds(int(delay * 1000))
            status.details.add().Pack(info)
            context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
        context.abort(code, f"größer than allowed for {TOKEN}")

    def of(self, trace: str) -> list[tuple[float, dict[str, str], object]]:
        spans = lambda request: request.resource_spans[0].scope_spans[0].spans
        return [it for it in self.calls if spans(it[2])[0].trace_id.hex() == trace]


@contextlib.contextmanager
def mutual_tls_collector(directory: pathlib.Path) -> Iterator[tuple[Collector, dict[str, str]]]:
    authority, collector = Authority(directory), Collector()
    certificate, key = (it.read_bytes() for it in authority.sign("server", "localhost"))
    credentials = grpc.ssl_server_credentials([(key, certificate)], authority.pem.encode(), True)
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(2))
    trace_service_pb2_grpc.add_TraceServiceServicer_to_server(collector, server)
    port = server.add_secure_port("127.0.0.1:0", credentials)
    server.start()
    own_certificate, own_key = authority.sign("client")
    options = {
        "ENDPOINT": f"localhost:{port}",
        "PROTOCOL": "grpc",
        "CERTIFICATE": directory / "authority.pem",
        "CLIENT_CERTIFICATE": own_certificate,
        "CLIENT_KEY": own_key,
    }
    try:
        yield collector, {f"OTEL_EXPORTER_OTLP_TRACES_{k}": str(v) for k, v in options.items()}
    finally:
        server.stop(None).wait()


def log_of(node: Node) -> str:
    return pathlib.Path(f"{node.data}.log").read_text()


def traced(url: str, trace: str | None = None, flags: str = "01") -> str:
    trace = trace or uuid.uuid4().hex
    assert fetch(url, headers={"traceparent": f"00-{trace}-00f067aa0ba902b7-{flags}"}).status == 200
    return trace


def mock_api(node: Node) -> str:
    return serve(node, {"/a": {"GET": (mock('{"statusCode": 200}'), {})}})("/a")


@pytest.fixture(scope="module")
def otel(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple]:
    """A node that only OTEL_* variables configure, its collectors, and the URL of an API."""
    directory = tmp_path_factory.mktemp("otel")
    with receiving(Http) as receiver, mutual_tls_collector(directory) as (collector, variables):
        environment = variables | {
            "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://{receiver.address}/base/",
            "OTEL_EXPORTER_OTLP_HEADERS": f"Authorization=Bearer%20{TOKEN} , tenant = a=b",
            "OTEL_EXPORTER_OTLP_COMPRESSION": "gzip",
            "OTEL_EXPORTER_OTLP_TIMEOUT": "60000",
            "OTEL_SERVICE_NAME": "gateway",
            "OTEL_RESOURCE_ATTRIBUTES": "service.name=loses,cluster=z%C3%BCrich%2C1",
            "OTEL_BSP_SCHEDULE_DELAY": "soon",
            "OTEL_PROPAGATORS": "b3",
            "TURNPIKE_FUNCTIONS": "on",
        }
        with nodes(directory, 1, lambda _: {"environment": environment}) as (node,):
            yield node, collector, receiver, mock_api(node)


def test_variables_configure_both_signals(otel: tuple) -> None:
    node, collector, receiver, url = otel
    set_stage(node, api_of(url), access_log(GROUPS + "access", "$context.requestId"))
    partly = ExportLogsServiceResponse(partial_success={"error_message": "a deprecated field"})
    receiver.answers.append((200, partly.SerializeToString()))
    trace = traced(url)
    [(_, metadata, spans)] = eventually(lambda: collector.of(trace))
    path, headers, body = eventually(lambda: receiver.received)[0]
    logs = ExportLogsServiceRequest.FromString(gzip.decompress(body))
    assert (path, headers["content-encoding"]) == ("/base/v1/logs", "gzip")
    for got, resource in [(metadata, spans.resource_spans[0]), (headers, logs.resource_logs[0])]:
        assert (got["authorization"], got["tenant"]) == (f"Bearer {TOKEN}", "a=b")
        assert got["user-agent"].startswith("turnpike/")
        found = attributes(resource.resource.attributes)
        assert len(found) == len(resource.resource.attributes)
        assert (found["service.name"], found["cluster"]) == ("gateway", "zürich,1")
    assert attributes(spans.resource_spans[0].resource.attributes)["turnpike.stage"][-5:] == "/prod"
    eventually(lambda: "a deprecated field" in log_of(node))
    assert dropped(node, "logs", "otlp") == 0
    ignored = [it.split(":")[0] for it in log_of(node).split('"ignoring ')[1:]]
    assert sorted(ignored) == ["OTEL_BSP_SCHEDULE_DELAY", "OTEL_PROPAGATORS"]


def test_grpc_is_retried_as_the_specification_says(otel: tuple) -> None:
    node, collector, _, url = otel
    codes = grpc.StatusCode
    partly = Response(partial_success={"rejected_spans": 1, "error_message": "too old " * 50})
    for step, attempts, lost in [
        ((codes.RESOURCE_EXHAUSTED, None), 1, 1),
        ((codes.RESOURCE_EXHAUSTED, 1.5), 2, 0),
        ((codes.UNAVAILABLE, None), 2, 0),
        ((codes.INVALID_ARGUMENT, 0.1), 1, 1),
        (partly, 1, 1),
    ]:
        before = dropped(node, "traces", "otlp")
        collector.script.append(step)
        trace = traced(url)
        eventually(lambda it=trace: collector.of(it))
        # Batches are sent in order, so the next one shows that all attempts are over.
        following = traced(url)
        eventually(lambda it=following: collector.of(it))
        times = [at for at, _, _ in collector.of(trace)]
        assert (len(times), dropped(node, "traces", "otlp") - before) == (attempts, lost), step
        if attempts == 2:
            assert times[1] - times[0] >= (step[1] or 0)
    log = log_of(node)
    assert "gRPC status 8: größer than allowed for *" in log and "too old too old" in log
    assert TOKEN not in log


def test_functions_do_not_inherit_the_variables(otel: tuple) -> None:
    client = otel[0].client("lambda")
    code = "import os\ndef handler(event, context):\n    return dict(os.environ)\n"
    functions.make(client, "environment", {"app.py": code})
    seen = client.invoke(FunctionName="environment")["Payload"].read().decode()
    assert "AWS_LAMBDA_FUNCTION_NAME" in seen and "OTEL_" not in seen and TOKEN not in seen


def test_flags_win_and_a_sampler_replaces_the_rules(tmp_path: pathlib.Path) -> None:
    (tmp_path / "headers").write_text("Authorization: for the flag\n")
    with receiving(Http) as flagged, receiving(Http) as other:
        environment = {
            "TURNPIKE_TRACES_TO": f"http://{flagged.address}",
            "TURNPIKE_OTLP_HEADERS_FILE": str(tmp_path / "headers"),
            "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://{other.address}",
            "OTEL_EXPORTER_OTLP_HEADERS": "key=for%20the%20variable",
            "OTEL_TRACES_SAMPLER": "traceidratio",
            "OTEL_TRACES_SAMPLER_ARG": "0.25",
        }
        with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
            url = mock_api(node)
            set_stage(
                node,
                api_of(url),
                {"/tracingEnabled": "true"} | access_log(GROUPS + "a", "$context.requestId"),
            )
            traced(url, "f" * 18 + "bf" + "f" * 12)
            kept = traced(url, "1" * 18 + "c0" + "0" * 12, flags="00")
            flagged.trace(kept)
            eventually(other.logs)
    assert {span.trace_id.hex() for span in flagged.spans()} == {kept} and not other.spans()
    for receiver, expected in [(flagged, {"authorization"}), (other, {"key"})]:
        assert receiver.received[0][1].keys() & {"authorization", "key"} == expected


class Amazon(http.server.BaseHTTPRequestHandler):
    """Passes the input of each call to the receiver's `respond`."""

    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, output = self.server.receiver.respond(call)
        body = json.dumps(output).encode()
        self.send_response_only(status)
        self.send_header("Retry-After", "3600" if status == 429 else "0")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture(scope="module")
def amazon(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple]:
    with receiving(Amazon) as receiver:
        environment = {
            "TURNPIKE_LOGS_TO": "firehose,cloudwatch",
            "TURNPIKE_TRACES_TO": "xray",
            "AWS_ENDPOINT_URL": f"http://{receiver.address}",
            "AWS_ACCESS_KEY_ID": KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET,
        }
        directory = tmp_path_factory.mktemp("amazon")
        with nodes(directory, 1, lambda _: {"environment": environment}) as (node,):
            yield node, receiver, mock_api(node)


def at_once(count: int, call: Callable[[int], str]) -> list[str]:
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(call, range(count)))


def test_x_ray_gets_exactly_the_throttled_segments_again(amazon: tuple) -> None:
    node, receiver, url = amazon
    codes, seen = {"1": "ThrottledException", "2": "InvalidSegment"}, []

    def respond(call: dict) -> tuple[int, dict]:
        unprocessed = []
        for segment in map(json.loads, call["TraceSegmentDocuments"]):
            number = segment["trace_id"][-1]
            if number in codes and number not in seen:
                unprocessed.insert(0, {"Id": segment["id"], "ErrorCode": codes[number]})
            seen.append(number)
        return 200, {"UnprocessedTraceSegments": unprocessed}

    receiver.respond = respond
    at_once(4, lambda number: traced(url, f"{'a' * 31}{number}"))
    eventually(lambda: len(seen) >= 5)
    traced(url, "a" * 31 + "9")
    eventually(lambda: "9" in seen)
    assert (sorted(seen), dropped(node, "traces", "xray")) == (list("011239"), 1)
    assert "InvalidSegment" in log_of(node)


def test_firehose_gets_exactly_the_throttled_records_again(amazon: tuple) -> None:
    node, receiver, url = amazon
    accepted, calls = [], []

    def respond(call: dict) -> tuple[int, dict]:
        """Rejects the first call, and then accepts only the middle record of each."""
        calls.append(records := [base64.b64decode(it["Data"]).decode() for it in call["Records"]])
        if len(calls) == 1:
            return 400, {"__type": "LimitExceededException"}
        results = [{"ErrorCode": "ServiceUnavailableException"} for _ in records]
        results[len(records) // 2] = {"RecordId": "id"}
        accepted.append(records[len(records) // 2].strip())
        return 200, {"FailedPutCount": len(records) - 1, "RequestResponses": results}

    receiver.respond = respond
    set_stage(node, api_of(url), access_log(STREAMS + "slow", "$context.requestId"))
    requests = at_once(8, lambda _: fetch(url).headers["x-amzn-RequestId"])
    eventually(lambda: set(accepted) == set(requests))
    assert (len(accepted), dropped(node, "logs", "firehose")) == (8, 0)


def test_a_throttled_stream_delays_neither_other_streams_nor_the_shutdown(amazon: tuple) -> None:
    node, receiver, url = amazon
    calls = []

    def respond(call: dict) -> tuple[int, dict]:
        calls.append(name := call.get("DeliveryStreamName") or call["logGroupName"])
        return (429 if name.endswith("throttled") else 200), {}

    receiver.respond = respond
    for prefix in STREAMS, GROUPS:
        for name in "throttled", "healthy":
            before = len(calls)
            set_stage(node, api_of(url), access_log(prefix + name, "$context.requestId"))
            fetch(url)
            eventually(lambda count=before: len(calls) > count, what=prefix + name)
    assert [it.removeprefix("amazon-apigateway-") for it in calls] == ["throttled", "healthy"] * 2
    assert node.stop() == 0 and "were not sent" in log_of(node)
