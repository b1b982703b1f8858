"""The price of a request in a plan that counts units, for each way in which it can end."""

import contextlib
import gzip
import json
import re
import threading

import pytest

from conftest import eventually, fetch, nodes, serve
from functions import make, permit
from http_apis import HttpApi
from http_apis import url as proxied
from integrations import mock
from plans import COMPONENTS, KEYED, day, make_key, make_plan, used
from raw_sockets import accepted
from signatures import signed
from transparent_apis import CHUNKED, Scripted, chunk, head
from unit_plans import END, EVENTS, RESERVE, Shop, event, response, usage

LINES = head("HTTP/1.1 200 OK", [("Content-Type", "application/x-ndjson"), CHUNKED])
WORD = event(b'{"choices": [{"delta": {"content": "Hi"}}], "usage": null}')
MESSAGES = [
    b'{"type": "message_start", "message": {"usage": {"input_tokens": 11, "output_tokens": 1}}}',
    b'{"type": "content_block_delta", "delta": {"text": "\\"output_tokens\\": 9999"}}',
    b'{"type": "message_delta", "usage": {"output_tokens": 30}}',
]


@pytest.fixture(scope="module")
def scripted():
    with contextlib.closing(Scripted()) as scripted:
        yield scripted


@pytest.fixture(scope="module")
def shop(node, scripted, tmp_path_factory):
    return Shop(node, tmp_path_factory.mktemp("shop"), scripted.url, logs="on")


def rows(count, status=200):
    return response(b"[]", ("x-rows", count), status=status)


def exchange(buyer, scripted, request, answer, *fields):
    """Returns what the backend and the caller get."""
    caller = buyer.begin(request, *fields)
    received = scripted.request()
    received.wire.send(answer)
    message = caller.message()
    message.content = b"" if request.startswith("HEAD") else message.body()
    caller.close()
    return received, message


PRICES = {
    "default": ("GET /other", response(), 1),
    "fixed": ("POST /reports", response(), 25),
    "fixed, encoded path": ("POST /%72eports", response(), 25),
    "free": ("GET /free", response(), 0),
    "fixed, caller's error": ("POST /reports", response(status=404), 25),
    "fixed, scripted's error": ("POST /reports", response(status=500), 0),
    "fixed, overloaded backend": ("POST /reports", response(status=429), 0),
    "header": ("GET /rows", rows("7"), 7),
    "header, zero": ("GET /rows", rows("0"), 0),
    "header, fraction": ("GET /rows", rows("2.1"), 3),
    "header, above the reserve": ("GET /rows", rows("5000"), 5000),
    "header, missing": ("GET /rows", response(), RESERVE),
    "header, negative": ("GET /rows", rows("-5"), RESERVE),
    "header, huge": ("GET /rows", rows("9" * 30), RESERVE),
    "header, text": ("GET /rows", rows("many"), RESERVE),
    "header, caller's error": ("GET /rows", response(status=400), 0),
    "header, caller's error with a cost": ("GET /rows", rows("3", 400), 3),
    "header, scripted's error": ("GET /rows", rows("3", 503), 0),
    "body": ("POST /chat", response(usage(42)), 42),
    "body, long": ("POST /chat", response(b'{"a": "%s", %s' % (b"x" * 99_999, usage(8)[1:])), 8),
    "body, missing": ("POST /chat", response(b"{}"), RESERVE),
    "body, negative": ("POST /chat", response(usage(-1)), RESERVE),
    "body, huge": ("POST /chat", response(usage(1e300)), RESERVE),
    "body, other place": ("POST /chat", response(b'{"input": %s}' % usage(1)), RESERVE),
    "body, compressed": ("POST /chat", response(gzip.compress(usage(1), mtime=0)), RESERVE),
    "body, head": ("HEAD /chat", response(), 0),
    "body, options": ("OPTIONS /chat", response(), 0),
    "events": ("POST /chat", EVENTS + WORD + event(usage(42)) + event(b"[DONE]") + END, 42),
    "events, running total": ("POST /chat", EVENTS + event(usage(5)) + event(usage(9)) + END, 9),
    "events, missing": ("POST /chat", EVENTS + WORD + END, RESERVE),
    "events, sum": ("POST /messages", EVENTS + b"".join(map(event, MESSAGES)) + END, 41),
    "lines": ("POST /chat", LINES + chunk(b"{}\n" + usage(6) + b"\n") + END, 6),
}


@pytest.mark.parametrize("case", PRICES)
def test_a_response_has_its_price_and_is_one_request_in_other_plans(shop, scripted, case):
    request, answer, price = PRICES[case]
    for buyer, expected in [(shop.buyer(), price), (shop.buyer("calls"), 1)]:
        _, message = exchange(buyer, scripted, request, answer)
        assert (message.status, buyer.billed()) == (int(answer[9:12]), expected)


def test_each_byte_passes_at_once_also_inside_the_cost(shop, scripted):
    buyer = shop.buyer()
    caller, received = buyer.begin("POST /chat"), scripted.request()
    received.wire.send(EVENTS)
    assert caller.message().status == 200
    for byte in b"data: %s\r\n\r\n" % usage(1234):
        received.wire.send(chunk(bytes([byte])))
        assert caller.chunk() == bytes([byte])
    received.wire.send(END)
    assert (caller.chunk(), buyer.billed()) == (b"", 1234)


def test_a_caller_cannot_hide_the_cost_by_compression_or_a_range(shop, scripted):
    fields = [("Accept-Encoding", "gzip, br"), ("Accept_Encoding", "gzip"), ("Range", "bytes=0-9")]
    received, _ = exchange(shop.buyer(), scripted, "GET /chat", response(usage(3)), *fields)
    assert [received[name] for name, _ in fields] == ["identity", None, None]
    received, _ = exchange(shop.buyer(), scripted, "GET /rows", rows("3"), *fields)
    assert (received["Accept-Encoding"], received["Range"]) == ("gzip, br", "bytes=0-9")


def test_another_spelling_of_a_route_is_rejected_or_has_its_cost(node, backend, tmp_path):
    shop = Shop(node, tmp_path, f"http://{backend}", routes={"GET /reports": {"cost": 25}})
    spellings = "/Reports /%72eports //reports /reports/ /x/../reports /./reports /reports;a"
    for request in ["HEAD /reports", *(f"GET {path}" for path in spellings.split())]:
        buyer = shop.buyer()
        message = buyer.begin(request).message()
        assert request.startswith("HEAD") or message.body()
        assert (message.status, buyer.billed()) in [(400, 0), (200, 25)], request


@pytest.mark.parametrize("moment", ["before the head", "before the last event"])
def test_a_caller_who_hangs_up_pays_the_reported_cost(shop, scripted, moment):
    buyer = shop.buyer()
    caller, received = buyer.begin("POST /chat"), scripted.request()
    rest = WORD * 2000 + event(usage(777)) + END
    if moment == "before the head":
        rest = EVENTS + rest
    else:
        received.wire.send(EVENTS + WORD)
        assert caller.message().status == 200 and caller.chunk()
    caller.close()
    # Another request gives the node the time to notice.
    exchange(shop.buyer(), scripted, "GET /other", response())
    received.wire.send(rest)
    assert buyer.settled() == 777


@pytest.mark.parametrize(
    ("request_line", "sent", "price"),
    [
        ("POST /reports", b"", 0),
        ("POST /reports", response(b"x" * 200_000)[:-1], 0),
        ("POST /chat", EVENTS + WORD, 0),
        ("POST /chat", EVENTS + event(usage(9)) + WORD, 9),
    ],
    ids=["no response", "cut body", "cut events", "cut events with a cost"],
)
def test_a_backend_that_breaks_off_earns_only_what_it_has_reported(
    shop, scripted, request_line, sent, price
):
    buyer = shop.buyer()
    caller, received = buyer.begin(request_line), scripted.request()
    received.wire.send(sent)
    message = caller.message() if sent else None
    scripted.wires.pop(received.wire.socket).close()
    if message:
        with pytest.raises((EOFError, ConnectionError)):
            message.body()
    else:
        assert caller.message().status >= 500
    [line] = accesses_of(buyer)
    assert (int(line["units"]), buyer.billed()) == (price, price)


@pytest.mark.parametrize(("rest", "price"), [(WORD, 0), (event(usage(7)), 7)], ids=["none", "cost"])
def test_a_backend_that_breaks_off_after_a_hang_up_earns_no_reserve(shop, scripted, rest, price):
    buyer = shop.buyer()
    caller, received = buyer.begin("POST /chat"), scripted.request()
    received.wire.send(EVENTS + WORD)
    assert caller.message().status == 200 and caller.chunk()
    caller.close()
    received.wire.send(WORD * 2000 + rest)
    scripted.wires.pop(received.wire.socket).close()
    assert (int(accesses_of(buyer)[0]["units"]), buyer.billed()) == (price, price)


@pytest.mark.parametrize(
    ("path", "reported", "price"),
    [
        ("/other", [], 1),
        ("/rows", [("x-rows", "7")], 7),
        ("/rows", [], RESERVE),
        ("/chat", [], RESERVE),
    ],
)
def test_a_websocket_connection_costs_as_much_as_a_response(shop, scripted, path, reported, price):
    buyer, upgrade = shop.buyer(), [("Connection", "Upgrade"), ("Upgrade", "websocket")]
    offer = [("Sec-WebSocket-Version", "13"), ("Sec-WebSocket-Key", "A" * 22 + "==")]
    caller, received = buyer.begin(f"GET {path}", *upgrade, *offer), scripted.request()
    proof = ("Sec-WebSocket-Accept", accepted(received["Sec-WebSocket-Key"]))
    received.wire.send(head("HTTP/1.1 101 OK", [*upgrade, proof, *reported]))
    assert caller.message().status == 101
    caller.close()
    scripted.wires.pop(received.wire.socket).close()
    assert (int(accesses_of(buyer)[0]["units"]), buyer.billed()) == (price, price)


def test_a_preview_shows_a_cost_and_warns_of_another_quantity(node, scripted, tmp_path):
    shop = Shop(node, tmp_path, scripted.url, routes={"/a": {"cost": 25}})
    shop.write(plans={"units": {"quota": "5/day"}, "new": {"counts": "units"}})
    said = shop.write(routes={"/a": {"cost": 30}}).run("diff", status=3).stdout
    assert "routes.ANY /a.cost: 25 → 30" in said
    assert re.findall(r"the plan (\w+) will count another quantity", said) == ["units"]


def accesses_of(buyer):
    def lines():
        done = buyer.shop.node.command("logs", buyer.shop.api, "live")
        return [
            json.loads(it[it.index("{") :]) for it in done.stdout.splitlines() if buyer.id in it
        ]

    return eventually(lines, what="a line in the access log")


def test_a_cached_response_costs_as_much_as_the_original(node, scripted, tmp_path):
    shop = Shop(node, tmp_path, scripted.url, cache="5m")
    for path, answer, price in [("/rows", rows("7"), 7), ("/chat", response(usage(42)), 42)]:
        buyer = shop.buyer()
        exchange(buyer, scripted, f"GET {path}", answer)
        assert all(buyer.begin(f"GET {path}").message().body() for _ in range(2))
        assert buyer.billed() == 3 * price


def test_a_retry_costs_nothing(shop, scripted):
    buyer = shop.buyer()
    exchange(buyer, scripted, "GET /rows", rows("7"))
    # The backend closes the connection that the node reuses.
    caller = buyer.begin("GET /rows")
    scripted.wires.pop(scripted.request().wire.socket).close()
    scripted.request().wire.send(rows("7"))
    assert (caller.message().body(), buyer.billed()) == (b"[]", 14)


def test_a_mirrored_copy_costs_nothing(node, tmp_path):
    with contextlib.closing(Scripted()) as scripted:
        shop = Shop(node, tmp_path, scripted.url, rollout={"mirror": "10m"})
        buyer = shop.write(headers={"request": {"x-new": "1"}}).apply().buyer()
        calls = copies = 0
        while copies < 3:
            caller, calls = buyer.begin("GET /rows"), calls + 1
            while (received := scripted.request())["x-turnpike-mirror"]:
                received.wire.send(rows("1000"))
                copies += 1
            received.wire.send(rows("7"))
            assert caller.message().body() and calls < 1000
            caller.close()
        assert buyer.billed() == 7 * calls


def test_reserves_keep_a_quota_and_no_response_is_cut_off(node, scripted, tmp_path):
    buyer = Shop(node, tmp_path, scripted.url, quota=2 * RESERVE + 20).buyer()
    streams = [(buyer.begin("POST /chat"), scripted.request()) for _ in range(2)]
    third = buyer.call("/chat")
    assert (third.status, third.headers["Retry-After"]) == (429, "1")
    for (caller, received), tokens in zip(streams, (10, 500), strict=True):
        received.wire.send(EVENTS + event(usage(tokens)) + WORD + END)
        assert caller.message().body().endswith(b"null}\n\n")
    assert buyer.billed() == 510
    assert buyer.call("/other").json() == {"message": "Limit Exceeded"}


def test_a_missing_cost_appears_in_the_status_and_the_metrics(scripted, tmp_path):
    with nodes(tmp_path, 1) as [node]:
        shop = Shop(node, tmp_path, scripted.url)
        exchange(shop.buyer(), scripted, "GET /rows", rows("7"))
        assert node.command("status").returncode == 0
        exchange(shop.buyer(), scripted, "GET /rows", response())
        done = eventually(lambda: (it := node.command("status")).returncode == 3 and it)
        assert all(it in done.stdout for it in (shop.name, "GET /rows", "x-rows")), done.stdout
        figures, plan = node.figures(), shop.applied["plans"]["units"]
        labels = f'api="{shop.api}",stage="live",route="GET /rows"'
        assert figures[f"turnpike_costs_missing_total{{{labels}}}"] == "1"
        assert figures[f'turnpike_plan_units_total{{plan="{plan}"}}'] == str(7 + RESERVE)


def test_headers_logs_and_reports_show_units_only_for_plans_that_count_them(shop, scripted):
    def report(buyer, output):
        done = shop.node.command("usage", "report", "--plan", buyer.plan, "--output", output)
        [line] = [it for it in done.stdout.splitlines() if buyer.id in it]
        return line

    units, calls = shop.buyer(), shop.buyer("calls")
    _, message = exchange(units, scripted, "POST /reports", response())
    assert message["RateLimit-Policy"] == '"quota";q=1000000;qu="units";w=86400'
    assert message["RateLimit"].startswith('"quota";r=999975;')
    assert accesses_of(units)[0]["units"] == "25"
    line = json.loads(report(units, "json"))
    assert (line["used"], line["remaining"], line["counts"]) == (25, 999_975, "units")
    assert report(units, "csv").endswith(",25,999975,units")
    _, message = exchange(calls, scripted, "POST /reports", response())
    assert message["RateLimit-Policy"] == '"quota";q=1000;w=86400'
    assert "counts" not in report(calls, "json") and report(calls, "csv").endswith(",1,999")


def test_a_rest_api_reads_the_cost_before_its_mappings_remove_it(node, scripted):
    code = """import json
def handler(event, context):
    return {"statusCode": 200, "body": json.dumps({"tokens": 1 / int(event["body"])})}
"""
    arn = make(node.client("lambda"), "priced", {"app.py": code})["FunctionArn"]
    invocation = f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{arn}/invocations"
    hiding = {"default": {"statusCode": "200", "responseTemplates": {"application/json": "hidden"}}}
    integrations = {
        "/mock": mock(response="{}"),
        "/mapped": {"type": "http", "httpMethod": "GET", "uri": scripted.url, "responses": hiding},
        "/function": {"type": "aws_proxy", "httpMethod": "POST", "uri": invocation},
    }
    paths = {path: {"POST": (it, KEYED)} for path, it in integrations.items()}
    url, client = serve(node, paths, components=COMPONENTS), node.client()
    api = url("").split("/")[-2]
    permit(node, "priced", f"{api}/*/*/*")
    costs = {"/mock": "25", "/mapped": "json=$.rows", "/function": "json=$.tokens reserve=9"}
    client.tag_resource(
        resourceArn=f"arn:aws:apigateway:us-east-1::/restapis/{api}",
        tags={f"turnpike:cost:POST {path}": cost for path, cost in costs.items()},
    )
    plan = make_plan(client, api, quota=day(1000), tags={"turnpike:counts": "units"})
    key, value = make_key(client, plan)

    headers = {"x-api-key": value, "Content-Type": "application/json"}

    def post(path, body=b""):
        answer = fetch(url(path), "POST", headers, body)
        return answer.status, used(client, plan, key)[0][0]

    # Costs belong to a deployment.
    assert post("/mock") == (200, 1)
    client.create_deployment(restApiId=api, stageName="prod")
    assert post("/mock") == (200, 26)
    assert post("/function", b"1") == (200, 27)
    assert post("/function", b"0") == (502, 27)
    answering = lambda: scripted.request().wire.send(response(b'{"rows": 100}'))
    threading.Thread(target=answering, daemon=True).start()
    assert post("/mapped") == (200, 127)


def test_an_http_api_that_deploys_automatically_follows_its_tags(node, backend):
    api = HttpApi(
        [node], Tags={"turnpike:rest-features": "api-keys", "turnpike:cost:$default": "3"}
    )
    api.route("$default", proxied(f"http://{backend}"), ApiKeyRequired=True)
    client, arn = node.client(), f"arn:aws:apigateway:us-east-1::/apis/{api.id}"
    plan = make_plan(client, api.id, "$default", tags={"turnpike:counts": "units"})
    key, value = make_key(client, plan)
    assert api.ask("GET /", {"x-api-key": value}).status == 200
    api.client.tag_resource(ResourceArn=arn, Tags={"turnpike:cost:$default": "40"})
    assert api.ask("GET /", {"x-api-key": value}).status == 200
    assert used(client, plan, key)[0][0] == 43
    for tags in ({"turnpike:cost:$default": "-1"}, {"turnpike:cost:reports": "1"}):
        with pytest.raises(api.client.exceptions.BadRequestException, match="expected"):
            api.client.tag_resource(ResourceArn=arn, Tags=tags)


def test_a_cost_that_nobody_pays_is_reported(node, backend):
    tags = {"turnpike:rest-features": "api-keys", "turnpike:cost:GET /nothing": "3"}
    api = HttpApi([node], Tags=tags)
    api.route("$default", proxied(f"http://{backend}"), ApiKeyRequired=True)
    make_plan(node.client(), api.id, "$default")
    found = signed(f"{node.admin}/_turnpike/warnings", service="apigateway").json()["warnings"]
    assert [it["problem"] for it in found if api.id in it["resource"]] == [
        "the tag turnpike:cost:GET /nothing names no deployed route that requires a key",
        "the costs of routes have no effect, because no usage plan counts units",
    ]


def test_the_reference_shows_costs(shop):
    link = re.search(r"http\S+", shop.node.command("docs", shop.api, "live").stdout)[0]
    page = fetch(link).text
    assert "a request costs 25 units" in page and f"needs {RESERVE} units" in page
