"""The `RateLimit`, `RateLimit-Policy` and `Retry-After` headers of usage plans."""

import concurrent.futures
import datetime
import re
import time

import pytest

import http_apis
import sockets
from conftest import eventually, refused, replace, serve
from integrations import cached, mock
from plans import COMPONENTS, KEYED, ask, day, keyed_api, make_key, make_plan
from stacks import Stack, resource

TAG = "turnpike:rate-limit-headers"
ON = {TAG: "on"}
FIELDS = ("RateLimit", "RateLimit-Policy", "Retry-After")
# One token in 1,024 seconds, so that no bucket refills during a test.
SLOW = 1 / 1024


def arn(plan):
    return f"arn:aws:apigateway:us-east-1::/usageplans/{plan}"


def states(headers):
    """`{name: (r, t)}` of the only `RateLimit` field."""
    (field,) = headers.get_all("RateLimit")
    items = [re.fullmatch(r'"(\w+)";r=(\d+);t=(\d+)', item) for item in field.split(", ")]
    return {item[1]: (int(item[2]), int(item[3])) for item in items}


def remaining(answer, name="quota"):
    return states(answer.headers)[name][0]


def test_the_tag_switches_the_headers_on_every_node(three):
    client = three[0].client()
    api, url = keyed_api(three[0])
    plan = make_plan(client, api, throttle={"rateLimit": 0, "burstLimit": 0})
    _, value = make_key(client, plan)
    for change, is_on in [
        (lambda: None, False),
        (lambda: client.tag_resource(resourceArn=arn(plan), tags=ON), True),
        (lambda: client.tag_resource(resourceArn=arn(plan), tags={TAG: "off"}), False),
        (lambda: client.tag_resource(resourceArn=arn(plan), tags=ON), True),
        (lambda: client.untag_resource(resourceArn=arn(plan), tagKeys=[TAG]), False),
    ]:
        change()
        for node in three:
            answer = ask(node.url(api, "prod", "/pets"), value)
            assert (answer.status, [it in answer.headers for it in FIELDS]) == (429, [is_on] * 3)
    client.tag_resource(resourceArn=arn(plan), tags=ON)
    for answer in (ask(url("/open"), value), ask(url("/pets"), "unknown")):
        assert not any(it in answer.headers for it in FIELDS)


def test_other_values_of_the_tag_are_rejected(one):
    client = one.client()
    message = f"Invalid value 'yes' of tag '{TAG}': expected on or off"
    template = lambda value: {
        "Resources": {
            "Plan": resource("ApiGateway::UsagePlan", Tags=[{"Key": TAG, "Value": value}])
        }
    }
    stack = Stack(one).create(template("off")).update(template("on"))
    plan = stack.ids()["Plan"]
    for call in (
        lambda: client.create_usage_plan(name="plan", tags={TAG: "yes"}),
        lambda: client.tag_resource(resourceArn=arn(plan), tags={TAG: "yes"}),
    ):
        refused(call, "BadRequestException", 400, message)
    stack.update(template("yes"), ends="UPDATE_ROLLBACK_COMPLETE")
    assert message in stack.failures()["Plan"]
    assert client.get_tags(resourceArn=arn(plan))["tags"][TAG] == "on"


# Leases of 1 token, and of up to 50.
@pytest.mark.parametrize("limit", [100, 5000])
def test_the_remaining_quota_is_exact_on_one_node(one, limit):
    client = one.client()
    api, url = keyed_api(one)
    plan = make_plan(client, api, quota={"limit": limit, "period": "MONTH"}, tags=ON)
    key, value = make_key(client, plan)
    next_ones = lambda count: [remaining(ask(url("/pets"), value)) for _ in range(count)]
    assert next_ones(8) == list(range(limit - 1, limit - 9, -1))
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(next_ones, [4] * 8))
    assert next_ones(1) == [limit - 41]
    # A change of the plan makes the node return its tokens.
    client.update_usage_plan(usagePlanId=plan, patchOperations=replace("/quota/limit", "9000"))
    assert next_ones(3) == [8958, 8957, 8956]
    client.update_usage(usagePlanId=plan, keyId=key, patchOperations=replace("/remaining", "2"))
    assert next_ones(2) == [1, 0]
    before = time.time()
    answer = ask(url("/pets"), value)
    first = datetime.datetime.now(datetime.UTC).replace(
        day=1, hour=0, minute=0, second=0, microsecond=0
    )
    reset = (first + datetime.timedelta(days=32)).replace(day=1)
    wait = int(answer.headers["Retry-After"])
    assert (answer.status, states(answer.headers)) == (429, {"quota": (0, wait)})
    assert before - 3 <= reset.timestamp() - wait <= time.time() + 3
    window = (reset - first).days * 86400
    assert answer.headers["RateLimit-Policy"] == f'"quota";q=9000;w={window}'


def test_only_the_leases_of_other_nodes_are_missing_from_the_remaining_quota(three):
    client = three[0].client()
    api, _ = keyed_api(three[0])
    _, value = make_key(client, make_plan(client, api, quota=day(1000), tags=ON))
    left = 1000

    def estimate(node):
        """The reported quota minus the true one."""
        nonlocal left
        left -= 1
        return remaining(ask(node.url(api, "prod", "/pets"), value)) - left

    # Each of the two other nodes holds at most 1 percent.
    assert all(estimate(node) >= -20 for node in three * 5)
    eventually(lambda: -20 <= estimate(three[0]) <= 0, what="the usage of the other nodes")


def test_a_rate_limit_reports_its_next_token(one):
    client = one.client()
    api, url = keyed_api(one, paths=("/pets", "/pets/{id}"))
    client.put_gateway_response(restApiId=api, responseType="THROTTLED", statusCode="503")
    client.create_deployment(restApiId=api, stageName="prod")
    plan = make_plan(
        client,
        api,
        quota=day(10),
        throttle={"rateLimit": SLOW, "burstLimit": 2},
        stage_throttle={"/pets/{id}/GET": {"rateLimit": 50, "burstLimit": 100}},
        tags=ON,
    )
    _, value = make_key(client, plan)
    answers = [ask(url("/pets"), value) for _ in range(3)]
    seen = [(it.status, remaining(it), remaining(it, "rate")) for it in answers]
    assert seen == [(200, 9, 1), (200, 8, 0), (503, 8, 0)]
    assert ["Retry-After" in it.headers for it in answers] == [False, False, True]
    assert 900 < int(answers[2].headers["Retry-After"]) == states(answers[2].headers)["rate"][1]
    policy = '"quota";q=10;w=86400, "rate";q={};w={}'
    assert answers[0].headers["RateLimit-Policy"] == policy.format(2, 2048)
    assert ask(url("/pets/1"), value).headers["RateLimit-Policy"] == policy.format(100, 2)
    closed = replace("/*/*/throttling/rateLimit", "0") + replace("/*/*/throttling/burstLimit", "0")
    client.update_stage(restApiId=api, stageName="prod", patchOperations=closed)
    answer = ask(url("/pets/1"), value)
    assert (answer.status, answer.headers["Retry-After"]) == (503, "1")
    slow = replace("/*/*/throttling/rateLimit", f"{SLOW:.10f}")
    slow += replace("/*/*/throttling/burstLimit", "1")
    client.update_stage(restApiId=api, stageName="prod", patchOperations=slow)
    assert [ask(url("/pets/1"), value).headers["Retry-After"] for _ in range(2)] == [None, "1024"]


def test_a_throttled_caller_with_an_exhausted_quota_waits_for_the_quota(one):
    client, (api, url) = one.client(), keyed_api(one)
    plan = make_plan(
        client, api, quota=day(1), throttle={"rateLimit": SLOW, "burstLimit": 2}, tags=ON
    )
    _, value = make_key(client, plan)
    last = [ask(url("/pets"), value) for _ in range(3)][-1]
    assert last.json() == {"message": "Too Many Requests"}
    assert int(last.headers["Retry-After"]) == max(t for _, t in states(last.headers).values())


def test_cached_responses_have_the_values_of_their_own_caller(one):
    client = one.client()
    integration = mock(response="$context.requestId")
    own = {"method.response.header.RateLimit": "'limit=5'"}
    integration["responses"]["default"]["responseParameters"] = own
    url, api, _ = cached(one, {"/pets": {"GET": (integration, KEYED)}}, components=COMPONENTS)
    small, large, untagged = [
        make_key(client, make_plan(client, api, quota=day(limit), tags=tags))[1]
        for limit, tags in [(10, ON), (20, ON), (30, {})]
    ]
    *answers, plain = [ask(url("/pets"), value) for value in (small, large, small, untagged)]
    assert {it.text for it in answers} == {plain.text}
    assert [remaining(it) for it in answers] == [9, 19, 8]
    assert [plain.headers.get_all(it) for it in FIELDS] == [["limit=5"], None, None]


def test_streamed_responses_and_errors_have_the_headers(one, backend):
    client = one.client()
    proxy = {"type": "http_proxy", "httpMethod": "GET", "uri": f"http://{backend}/"}
    paths = {
        "/stream": {"GET": (proxy | {"responseTransferMode": "STREAM"}, KEYED)},
        "/broken": {"GET": (mock(request="{"), KEYED)},
    }
    url = serve(one, paths, components=COMPONENTS)
    _, value = make_key(client, make_plan(client, url("").split("/")[-2], quota=day(5), tags=ON))
    answers = [ask(url(path), value) for path in paths]
    seen = [(it.status, remaining(it), it.headers["Retry-After"]) for it in answers]
    assert seen == [(200, 4, None), (500, 3, None)]


def test_an_http_api_can_expose_the_headers_to_browsers(one, backend):
    cors = {"AllowOrigins": ["*"], "ExposeHeaders": list(FIELDS)}
    api = http_apis.HttpApi(
        [one], Tags={"turnpike:rest-features": "api-keys"}, CorsConfiguration=cors
    )
    api.route("GET /pets", http_apis.url(f"http://{backend}"), ApiKeyRequired=True)
    client = one.client()
    throttle = {"rateLimit": SLOW, "burstLimit": 1}
    _, value = make_key(client, make_plan(client, api.id, "$default", throttle=throttle, tags=ON))
    headers = {"X-Api-Key": value, "Origin": "https://example.com"}
    answers = [api.ask("GET /pets", headers) for _ in range(2)]
    assert [(it.status, remaining(it, "rate")) for it in answers] == [(200, 0), (429, 0)]
    assert int(answers[1].headers["Retry-After"]) > 900
    exposed = answers[1].headers["Access-Control-Expose-Headers"]
    assert set(exposed.lower().split(",")) == {it.lower() for it in FIELDS}


def test_websocket_handshakes_have_the_headers(one):
    client = one.client()
    api = sockets.make(one, {"$connect": {"ApiKeyRequired": True}, "$default": sockets.ME})
    _, value = make_key(client, make_plan(client, api, quota=day(2), tags=ON))
    key = {"additional_headers": {"X-Api-Key": value}}
    for left in (1, 0):
        with sockets.Socket(one, api, **key) as socket:
            assert states(socket.connection.response.headers)["quota"][0] == left
    status, headers, _ = sockets.refused(one, api, **key)
    assert (status, states(headers)) == (429, {"quota": (0, int(headers["Retry-After"]))})
