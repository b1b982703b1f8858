"""Traces: headers, sampling rules, OTLP, X-Ray, and exemplars."""

import itertools
import json
import pathlib
import re
import sysconfig
import uuid
from collections.abc import Callable, Iterator

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceResponse
from prometheus_client.openmetrics.parser import text_string_to_metric_families

import functions
import http_apis
import lambda_api
import sockets
from conftest import KEY, SECRET, Node, eventually, fetch, free_port, nodes, refused, serve
from identities import statement, user
from integrations import http, mock
from telemetry import (
    Grpc,
    Http,
    Receiver,
    Udp,
    api_of,
    attributes,
    dropped,
    messages,
    receiving,
    set_stage,
    xray_id,
)

Receivers = dict[str, Receiver]
Url = Callable[[str], str]
PARENT = "00f067aa0ba902b7"
ANY = dict.fromkeys(
    ["ResourceARN", "ServiceName", "ServiceType", "Host", "HTTPMethod", "URLPath"], "*"
)
RULE = {**ANY, "RuleName": "r", "Priority": 5, "FixedRate": 0, "ReservoirSize": 0, "Version": 1}


@pytest.fixture(scope="module")
def to() -> Iterator[Receivers]:
    with receiving(Http) as a, receiving(Grpc) as b, receiving(Udp) as c, receiving(Http) as aws:
        yield {"http": a, "grpc": b, "udp": c, "aws": aws}


@pytest.fixture(scope="module")
def node(to: Receivers, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """Sends traces to all receivers; its default rule samples everything."""
    directory = tmp_path_factory.mktemp("traces")
    (directory / "headers").write_text("Authorization: Bearer token\n")
    urls = [f"{scheme}://{to[scheme].address}" for scheme in ("http", "grpc", "udp")]
    environment = {
        "TURNPIKE_TRACES_TO": ",".join([*urls, "xray"]),
        "TURNPIKE_OTLP_HEADERS_FILE": str(directory / "headers"),
        "TURNPIKE_FUNCTIONS": "on",
        "AWS_ENDPOINT_URL": f"http://{to['aws'].address}",
        "AWS_ACCESS_KEY_ID": KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET,
    }
    with nodes(directory, 1, lambda _: {"environment": environment}) as (node,):
        node.client("xray").update_sampling_rule(
            SamplingRuleUpdate={"RuleName": "Default", "FixedRate": 1}
        )
        yield node


def deploy(node: Node, backend: str, is_active: bool = True) -> Url:
    proxy = {"type": "http_proxy", "httpMethod": "GET"}
    integrations = {
        "/pets/{id}": {**proxy, "uri": f"http://{backend}/pets"},
        "/mapped": http(backend),
        "/gone": {**proxy, "uri": f"http://127.0.0.1:{free_port()}/"},
        "/broken": mock("no status"),
        "/function": lambda_api.proxy("traced"),
    }
    url = serve(node, {path: {"GET": (it, {})} for path, it in integrations.items()})
    set_stage(node, api_of(url("")), {"/tracingEnabled": json.dumps(is_active)})
    return url


@pytest.fixture(scope="module")
def url(node: Node, backend: str) -> Url:
    return deploy(node, backend)


def sampled() -> tuple[str, dict[str, str]]:
    """A new trace, and the headers of a caller who records it."""
    trace = uuid.uuid4().hex
    return trace, {"traceparent": f"00-{trace}-{PARENT}-01", "tracestate": "a=1"}


def seen(url: str, headers: dict[str, str] | None = None) -> dict[str, str]:
    """The headers that the backend gets."""
    got = fetch(url, headers=headers).json()["headers"]
    return {name.lower(): ",".join(values) for name, values in got.items()}


@pytest.mark.parametrize("protocol", ["http", "grpc"])
def test_each_phase_is_a_span(url: Url, to: Receivers, backend: str, protocol: str) -> None:
    trace, headers = sampled()
    got = seen(url("/pets/7?token=private"), headers)
    request, *phases = spans = to[protocol].trace(trace)
    assert (request.name, request.kind) == ("GET /pets/{id}", request.SPAN_KIND_SERVER)
    assert (request.parent_span_id.hex(), request.trace_state) == (PARENT, "a=1")
    assert attributes(request.attributes)["http.response.status_code"] == 200
    names = [phase.name for phase in phases]
    assert names[:2] == ["endpoint", "route"]
    assert names[-3:] == ["integration_request", "integration", "method_response"]
    code = pathlib.Path(__file__).parents[3] / "src/gateway/traffic/execute"
    assert set(names) <= {path.stem for path in code.rglob("*")}
    assert {phase.parent_span_id for phase in phases} == {request.span_id}
    assert len({span.span_id for span in spans}) == len(spans)
    for before, behind in itertools.pairwise(phases):
        assert (
            before.start_time_unix_nano <= before.end_time_unix_nano == behind.start_time_unix_nano
        )
    call = phases[-2]
    assert attributes(call.attributes)["url.full"] == f"http://{backend}/pets"
    assert got["traceparent"] == f"00-{trace}-{call.span_id.hex()}-01"
    assert got["x-amzn-trace-id"] == f"Root={xray_id(trace)};Parent={call.span_id.hex()};Sampled=1"
    assert "private" not in str(spans)
    assert to[protocol].received[-1][1]["authorization"] == "Bearer token"


A, B = "a" * 32, "b" * 32
NEW = "(?!aaaa|bbbb|0000).{32}"


@pytest.mark.parametrize(
    ("w3c", "xray", "trace", "flag"),
    [
        (f"00-{A}-{PARENT}-00", "", A, 0),
        (f"01-{A}-{PARENT}-03-more", "", A, 1),
        (f"00-{A}-{PARENT}-01", f"Root={xray_id(B)}", A, 1),
        (f"00-{A}-{PARENT}-01", f"root={xray_id(B)};Sampled=0;k=v", B, 0),
        ("", f"Root={xray_id(B)};Parent={PARENT};Sampled=?", B, 1),
        (f"00-{'0' * 32}-{PARENT}-00", "Root=1-xyz", NEW, 1),
        (f"ff-{A}-{PARENT}-00", "", NEW, 1),
        (f"00-{A}-{PARENT}-00-more", ";;=", NEW, 1),
    ],
)
def test_headers_are_taken_and_passed_on(
    url: Url, w3c: str, xray: str, trace: str, flag: int
) -> None:
    for path in "/pets/1", "/mapped":
        got = seen(url(path), {"traceparent": w3c, "X-Amzn-Trace-Id": xray, "tracestate": "a=1"})
        assert re.fullmatch(f"00-{trace}-.{{16}}-0{flag}", got["traceparent"])
        assert got.get("tracestate") == ("a=1" if trace == A else None)
        assert f"Sampled={flag}" + ";k=v" * ("k=v" in xray) in got["x-amzn-trace-id"]


def test_passive_stages_and_nodes_without_a_destination(
    node: Node, one: Node, to: Receivers, backend: str
) -> None:
    passive, (trace, headers) = deploy(node, backend, is_active=False)("/pets/1"), sampled()
    assert "traceparent" not in seen(passive)
    seen(passive, headers)
    assert to["http"].trace(trace)
    assert headers.items() <= seen(deploy(one, backend)("/pets/1"), headers).items()


@pytest.mark.parametrize(
    ("path", "phase", "flag"),
    [
        ("/none", "route", "error"),
        ("/gone", "integration", "fault"),
        ("/broken", "integration_request", "fault"),
    ],
)
def test_the_phase_that_fails_is_marked(
    url: Url, to: Receivers, path: str, phase: str, flag: str
) -> None:
    trace, headers = sampled()
    fetch(url(path), headers=headers)
    request, *phases = to["http"].trace(trace)
    assert [it.name for it in phases if it.status.code == it.status.STATUS_CODE_ERROR] == [phase]
    assert bool(request.status.code) == (flag == "fault")
    assert to["udp"].segment(trace, "served/prod").keys() & {"error", "fault"} == {flag}


def test_the_first_rule_that_matches_decides(node: Node, url: Url) -> None:
    xray = node.client("xray")
    never = {**RULE, "URLPath": "*/PETS/?", "ServiceName": "served/*", "HTTPMethod": "GET"}
    debug = {
        **RULE,
        "RuleName": "s",
        "Priority": 4,
        "ReservoirSize": 99,
        "Attributes": {"X-Debug": "y*"},
    }
    for rule in never, debug:
        xray.create_sampling_rule(SamplingRule=rule, Tags=[{"Key": "a", "Value": "1"}])
    rules = [it["SamplingRule"] for it in xray.get_sampling_rules()["SamplingRuleRecords"]]
    assert [rule["RuleName"] for rule in rules] == ["s", "r", "Default"]
    assert debug.items() <= rules[0].items()
    tags = xray.list_tags_for_resource(ResourceARN=rules[0]["RuleARN"])["Tags"]
    assert tags == [{"Key": "a", "Value": "1"}]

    def flag(path: str, debug: str = "no") -> int:
        return int(seen(url(path), {"x-debug": debug})["traceparent"][-1])

    assert [flag("/pets/1"), flag("/pets/12"), flag("/pets/1", "yes")] == [0, 1, 1]
    xray.update_sampling_rule(SamplingRuleUpdate={"RuleName": "r", "FixedRate": 0.5})
    assert {flag("/pets/1") for _ in range(30)} == {0, 1}
    for call in (
        lambda: xray.create_sampling_rule(SamplingRule=RULE),
        lambda: xray.delete_sampling_rule(RuleName="Default"),
        lambda: xray.delete_sampling_rule(RuleName="none"),
        lambda: xray.update_sampling_rule(SamplingRuleUpdate={"RuleName": "Default", "Host": "a"}),
    ):
        refused(call, "InvalidRequestException", 400)
    update = {"RuleName": "r", "FixedRate": 2}
    refused(
        lambda: xray.update_sampling_rule(SamplingRuleUpdate=update), "ValidationException", 400
    )
    with user(node.client("iam"), "sampler", statement("xray:*", rules[0]["RuleARN"])) as keys:
        limited = node.client("xray", **keys)
        refused(lambda: limited.delete_sampling_rule(RuleName="r"), "AccessDeniedException", 400)
        limited.delete_sampling_rule(RuleName="s")
    xray.delete_sampling_rule(RuleARN=rules[1]["RuleARN"])


def test_a_tag_traces_http_apis_and_websocket_messages(
    node: Node, to: Receivers, backend: str
) -> None:
    api = http_apis.HttpApi([node])
    api.route("GET /toys", http_apis.url(f"http://{backend}/"))
    api.tag_stage({"turnpike:tracing": "active"})
    [header] = eventually(lambda: api.ask("GET /toys").json()["headers"].get("traceparent"))
    assert to["http"].trace(header[3:35])[0].name == "GET /toys"
    chat = sockets.make(node, {"me": sockets.ME})
    stage = f"arn:aws:apigateway:us-east-1::/apis/{chat}/stages/prod"
    api.client.tag_resource(ResourceArn=stage, Tags={"turnpike:tracing": "active"})
    with sockets.Socket(node, chat) as socket:
        connection = ("turnpike.connection_id", socket.id)

    def names() -> list[str]:
        spans = to["http"].spans()
        return [it.name for it in spans if connection in attributes(it.attributes).items()]

    eventually(lambda: names() == ["CONNECT", "MESSAGE me", "DISCONNECT"])


FUNCTION = f"""
import sys
sys.path.append({sysconfig.get_path("purelib")!r})
from aws_xray_sdk.core import xray_recorder

@xray_recorder.capture("work")
def handler(event, context):
    print("at\\x1bwork")
    return {{"statusCode": 200, "body": event["headers"]["traceparent"]}}
"""


def test_a_function_joins_the_segment_and_has_a_log_group(
    node: Node, url: Url, to: Receivers
) -> None:
    functions.make(
        node.client("lambda"), "traced", {"app.py": FUNCTION}, Timeout=25, MemorySize=512
    )
    functions.permit(node, "traced", f"{api_of(url(''))}/*")
    answer = fetch(url("/function"))
    _, trace, parent, _ = answer.text.split("-")
    assert answer.headers["X-Amzn-Trace-Id"].startswith(f"Root={xray_id(trace)};")
    segment = to["udp"].segment(trace, "served/prod")
    assert segment["origin"] == "AWS::ApiGateway::Stage" and "parent_id" not in segment
    assert segment["aws"]["xray"] == {"sampling_rule_name": "Default"}
    assert segment["aws"]["api_gateway"]["request_id"] == answer.headers["x-amzn-RequestId"]
    [call] = (it for it in segment["subsegments"] if it["name"] == "Lambda")
    assert call["aws"]["function_name"] == "traced"
    assert to["udp"].segment(trace, "work")["parent_id"] == call["id"] == parent
    [body] = eventually(
        lambda: [it for it in to["aws"].bodies("/TraceSegments") if parent.encode() in it]
    )
    assert segment in map(json.loads, json.loads(body)["TraceSegmentDocuments"])
    assert "/us-east-1/xray/" in to["aws"].received[-1][1]["authorization"]
    logs = node.client("logs")
    eventually(lambda: messages(logs, "/aws/lambda/traced", filterPattern="REPORT"))
    assert "at work" in messages(logs, "/aws/lambda/traced")


def test_exemplars_lead_to_traces(node: Node, url: Url) -> None:
    (trace, headers), page = sampled(), f"http://{node.address('metrics')}/metrics"
    fetch(url("/mapped"), headers=headers)
    accept = {"Accept": "application/openmetrics-text;version=1.0.0,text/plain;q=0.5"}
    eventually(lambda: fetch(page, headers=accept).text.count(trace) == 2)
    families = text_string_to_metric_families(fetch(page, headers=accept).text)
    samples = [it for family in families for it in family.samples if it.exemplar]
    assert all(it.exemplar.value <= float(it.labels["le"]) for it in samples)
    own = [it.labels["resource"] for it in samples if it.exemplar.labels == {"trace_id": trace}]
    assert own == ["/mapped"] * 2
    assert "trace_id" not in fetch(page).text


def test_a_collector_that_fails_or_hangs_holds_nobody_up(
    node: Node, url: Url, to: Receivers
) -> None:
    def request() -> str:
        trace, headers = sampled()
        assert fetch(url("/pets/1"), headers=headers).status == 200
        return trace

    collector = to["http"]
    collector.answers.append((503, b""))
    collector.trace(request())
    partly = ExportTraceServiceResponse(partial_success={"rejected_spans": 1})
    for count, answer in enumerate([(400, b""), (200, partly.SerializeToString())], 1):
        collector.answers.append(answer)
        request()
        eventually(lambda count=count: dropped(node, "traces", "otlp") == count)
    collector.awake.clear()
    to["grpc"].trace(request())
    to["grpc"].trace(trace := request())
    collector.awake.set()
    collector.trace(trace)
