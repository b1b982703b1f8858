"""A transparent API streams in both directions, within limits of its own."""

import contextlib
import json

import grpc
import pytest

from acl_rules import BLOCK, has, protect
from conftest import eventually, nodes
from passthrough import Orders, Pool, Stub, command, status
from transparent_apis import CHUNKED, OK, Published, Scripted, chunk, head

MIB = 1 << 20


@pytest.fixture
def service():
    with contextlib.closing(Scripted()) as made:
        yield made


def test_each_piece_arrives_before_the_next_is_sent(one, service):
    caller = Published([one], service.url).begin("POST /chat", CHUNKED)
    caller.send(chunk(b"first"))
    backend = service.request().wire
    assert backend.chunk() == b"first"
    backend.send(head("HTTP/1.1 200 OK", [("Content-Type", "application/x-ndjson"), CHUNKED]))
    assert caller.message().status == 200
    for piece in (b"second", b"third", b""):
        caller.send(chunk(piece))
        assert backend.chunk() == piece
        backend.send(chunk(piece.upper()))
        assert caller.chunk() == piece.upper()


def fill(wire):
    """Sends chunks until the connection takes no more, and returns the number of MiB."""
    wire.socket.settimeout(1)
    for sent in range(200):
        try:
            wire.send(chunk(bytes(MIB)))
        except TimeoutError:
            return sent
    return sent


def test_a_reader_that_stops_holds_back_the_sender(one, service):
    api = Published([one], service.url)
    assert fill(api.begin("PUT /up", CHUNKED)) < 64
    service.request().wire.close()
    caller = api.begin("GET /down")
    backend = service.request().wire
    backend.send(head("HTTP/1.1 200 OK", [CHUNKED]))
    assert fill(backend) < 64 and caller.message().status == 200


def test_bodies_may_exceed_the_limits_of_aws(one, service):
    body, length = b"0123456789" * 2 * MIB, ("Content-Length", str(20 * MIB))
    caller = Published([one], service.url).begin("PUT /file", length)
    caller.send_later(body)
    received = service.request()
    assert received.body() == body
    received.wire.send_later(head("HTTP/1.1 200 OK", [length]) + body)
    assert caller.message().body() == body


def test_an_error_for_a_limit_names_the_setting(one, service, tmp_path):
    caps = {"TURNPIKE_MAX_REQUEST_MIB": "1", "TURNPIKE_MAX_INTEGRATION_TIMEOUT_MS": "1000"}
    with nodes(tmp_path, 1, lambda _: {"environment": caps}) as capped:
        for cluster, limit, size, timeout in [
            ([one], 1, "turnpike:max-request-mib", "turnpike:timeout-seconds"),
            (capped, 100, "--max-request-mib", "--max-integration-timeout-ms"),
        ]:
            options = ["--max-request-mib", limit, "--timeout-seconds", limit]
            api = Published(cluster, service.url, *options)
            declared = api.begin("PUT /a", ("Content-Length", str(MIB + 1)))
            endless = api.begin("PUT /a", CHUNKED)
            endless.send_later(chunk(bytes(MIB + 1)))
            # The backend must not take a part of the body for the whole.
            with pytest.raises((EOFError, ConnectionError)):
                service.request().body()
            silent, paused = api.begin("GET /a"), api.begin("PUT /a", CHUNKED)
            for caller, expected, setting in [
                (declared, 413, size),
                (endless, 413, size),
                (silent, 504, timeout),
                (paused, 408, timeout),
            ]:
                found, message = caller.message().error()
                assert found == expected and message.endswith(setting), message
            service.request().wire.close(), service.request().wire.close()
            failures = lambda: json.dumps(command(cluster[0], "failures", api.id, "live"))
            eventually(lambda: size in failures() and timeout in failures())


def test_a_web_acl_inspects_the_start_of_a_stream(one, service):
    api = Published([one], service.url)
    rule = has("Body", "attack", OversizeHandling="CONTINUE")
    protect(one, f"/apis/{api.id}/stages/live", {"body": (rule, BLOCK)})
    caller = api.begin("POST /a", CHUNKED)
    caller.send(chunk(b"attack" + bytes(100_000)))
    assert caller.message().status == 403
    caller = api.begin("POST /a", CHUNKED)
    caller.send(chunk(bytes(100_000)))
    received = service.request()
    caller.send(chunk(b"attack") + chunk(b""))
    assert received.body() == bytes(100_000) + b"attack"


def test_validation_reads_a_whole_body_first(one, service, tmp_path):
    content = {"application/json": {"schema": {"type": "object", "required": ["title"]}}}
    post = {"requestBody": {"content": content}, "responses": {"200": {"description": ""}}}
    document = {"openapi": "3.0.1", "info": {"title": "books"}, "paths": {"/books": {"post": post}}}
    (tmp_path / "books.json").write_text(json.dumps(document))
    api = Published([one], service.url, tmp_path / "books.json", "--transparent", "--validate")
    is_json = ("Content-Type", "application/json")
    caller = api.begin("POST /books", is_json, CHUNKED)
    caller.send(chunk(b"{") + chunk(b"}") + chunk(b""))
    assert caller.message().status == 400
    found, message = (
        api.begin("POST /books", is_json, ("Content-Length", str(11 * MIB))).message().error()
    )
    assert found == 413 and message.endswith("--max-request-mib")
    assert api.begin("GET /other").message().status == 404
    api.begin("POST /books", is_json, CHUNKED).send(chunk(b'{"title": 1}') + chunk(b""))
    assert service.request().body() == b'{"title": 1}'


def test_only_a_short_body_is_sent_again(one, service):
    api = Published([one], service.url)
    for size, is_repeated in [(64 << 10, True), ((64 << 10) + 1, False)]:
        # A request is repeated if a connection that was idle closes without a response.
        caller = api.through(service, "GET /a")[1].wire
        assert caller.exactly(2) == b"ok"
        fields = [("Host", api.host), ("x-api-key", api.key), ("Content-Length", str(size))]
        caller.send_later(head("PUT /a HTTP/1.1", fields) + bytes(size))
        received = service.request()
        assert len(received.body()) == size
        received.wire.close()
        if is_repeated:
            received = service.request()
            assert len(received.body()) == size
            received.wire.send(OK)
        assert (caller.message().status == 200) == is_repeated


def test_quiet_calls_outlast_the_timeouts_of_aws(one, service):
    """The wait is longer than the default timeouts of both types of API."""
    keyed, anonymous = (Published([one], service.url, keyed=it) for it in (True, False))
    paused = keyed.begin("PUT /a", CHUNKED)
    backend = service.request().wire
    stranger = anonymous.begin("PUT /a", CHUNKED)
    with Orders() as orders:
        pool = Pool(one, [orders.address], "--protocol-version", "grpc")
        route = ["--route", "POST /shop.Orders/{method}", "--type", "http"]
        direct = Published([one], f"http://{orders.address}")
        usual = Published([one], pool.url, *route)
        calls = []
        for api, host, prefix in [(direct, direct.host, ""), (usual, "localhost", usual.prefix)]:
            stub = Stub(one.address("gateway"), host, prefix=prefix)
            assert status(stub.echo, b"hi", timeout=30) == "UNAUTHENTICATED"
            key = [("x-api-key", api.key)]
            calls.append((stub, stub.wait.future(b"", metadata=key, timeout=120)))
        clock = Stub(orders.address, "localhost").wait.future(b"", timeout=32)
        assert clock.exception().code() == grpc.StatusCode.DEADLINE_EXCEEDED
        assert [call.running() for _, call in calls] == [True, True]
        assert stranger.message().status == 408
        paused.send(chunk(b""))
        backend.send(OK)
        assert paused.message().status == 200
        stub = Stub(one.address("gateway"), direct.host)
        key = [("authorization", f"Bearer {direct.key}")]
        assert stub.echo(b"hi", metadata=key, timeout=30) == b"hi"
        assert status(stub.wait, b"", metadata=key, timeout=0.5) == "DEADLINE_EXCEEDED"
