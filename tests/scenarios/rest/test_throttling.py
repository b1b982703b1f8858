"""How many requests a stage lets through."""

import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import sockets
from conftest import eventually, fetch, nodes, replace, serve
from http_apis import HttpApi
from http_apis import url as http_proxy
from integrations import mock
from signatures import signed


def statuses(url, count):
    return [fetch(url).status for _ in range(count)]


def test_a_method_is_throttled_as_its_stage_says(one):
    url = serve(
        one,
        {
            "/a": {"GET": (mock(), {})},
            "/a/{b}": {"GET": (mock(), {})},
            "/free": {"GET": (mock(), {})},
        },
    )
    api = url("").split("/")[-2]
    client = one.client()
    change = lambda *operations: client.update_stage(
        restApiId=api, stageName="prod", patchOperations=sum(operations, [])
    )
    assert statuses(url("/a"), 8) == [200] * 8
    change(
        replace("/*/*/throttling/burstLimit", "3"),
        replace("/*/*/throttling/rateLimit", "0.001"),
        replace("/~1a~1{b}/GET/throttling/burstLimit", "1"),
        replace("/~1a~1{b}/GET/throttling/rateLimit", "0.001"),
        replace("/~1free/GET/throttling/burstLimit", "5000"),
        replace("/~1free/GET/throttling/rateLimit", "10000"),
    )
    assert statuses(url("/a"), 5) == [200, 200, 200, 429, 429]
    # Each method has a bucket of its own, and its own setting counts.
    assert statuses(url("/a/x"), 2) == [200, 429]
    assert statuses(url("/free"), 8) == [200] * 8
    refused = fetch(url("/a"))
    assert (
        refused.body == b'{"message":"Too Many Requests"}'
        and refused.headers["Retry-After"] is None
    )
    assert refused.headers["x-amzn-ErrorType"] == "TooManyRequestsException"
    # Another setting leaves the buckets as they are; a new limit fills them.
    change(replace("/*/*/metrics/enabled", "true"))
    assert statuses(url("/a"), 1) == [429]
    change(replace("/*/*/throttling/burstLimit", "2"))
    assert statuses(url("/a"), 3) == [200, 200, 429]
    change(replace("/*/*/throttling/rateLimit", "0"))
    assert statuses(url("/a"), 1) == [429]
    # A test invocation is not throttled.
    resource = next(
        item["id"] for item in client.get_resources(restApiId=api)["items"] if item["path"] == "/a"
    )
    assert (
        client.test_invoke_method(restApiId=api, resourceId=resource, httpMethod="GET")["status"]
        == 200
    )


def throttles(node, *flags):
    done = node.command("cluster", "throttles", *flags, "--output", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_three_nodes_share_the_throttles_of_routes(three, backend):
    api, rates = HttpApi(three), (number / 1e6 for number in itertools.count(1))
    api.route("GET /a", http_proxy(f"http://{backend}/a"))
    socket = sockets.make(three[0], {"$default": sockets.mock("served")})

    def limit(api_id, stage):
        settings = {"ThrottlingBurstLimit": 4, "ThrottlingRateLimit": next(rates)}
        api.client.update_stage(ApiId=api_id, StageName=stage, DefaultRouteSettings=settings)

    def requests():
        limit(api.id, "$default")
        return [api.ask("GET /a").status for _ in range(15)].count(200)

    def messages(connections):
        limit(socket, "prod")
        return [it.say("hello") or it.hear() for it in connections * 5].count("served")

    # A node that is starved of CPU falls back to its share. Each attempt has new buckets.
    eventually(lambda: requests() == 4, what="one burst of requests")
    with sockets.sockets(*[(node, socket) for node in three]) as connections:
        eventually(lambda: messages(connections) == 4, what="one burst of messages")


def test_three_nodes_share_throttles_until_the_scope_changes(three):
    paths = {path: {"GET": (mock(), {})} for path in ("/limited", "/a", "/b")}
    api = serve(three[0], paths)("").split("/")[-2]
    client, rates = three[0].client(), (number / 1e6 for number in itertools.count(1))

    def passed(*paths):
        urls = [node.url(api, "prod", path) for node in three for path in paths]
        return sum(statuses(url, 5).count(200) for url in urls)

    def passed_by_stage():
        limit = replace("/~1limited/GET/throttling/burstLimit", "4")
        limit += replace("/~1limited/GET/throttling/rateLimit", f"{next(rates):f}")
        client.update_stage(restApiId=api, stageName="prod", patchOperations=limit)
        return passed("/limited")

    def passed_by_account():
        throttles(three[1], "--account-rate", f"{next(rates):f}", "--account-burst", "7")
        return passed("/limited", "/a", "/b")

    # A node that is starved of CPU falls back to its share. Each attempt has new buckets.
    assert throttles(three[2]) == {"scope": "cluster", "scopeChosen": True, "account": None}
    eventually(lambda: passed_by_stage() == 4, what="one burst for the cluster")
    eventually(lambda: passed_by_account() == 7, what="one burst for the account")
    assert client.get_account()["throttleSettings"]["burstLimit"] == 7
    changed = throttles(three[2], "--scope", "node", "--no-account-limit")
    assert changed == {"scope": "node", "scopeChosen": True, "account": None}
    eventually(lambda: passed_by_stage() == 12, what="one burst for each node")
    assert passed("/a") == 15


@pytest.mark.parametrize("count", [3, 5])
def test_a_throttle_holds_while_load_moves(tmp_path, count):
    seconds = 5
    with nodes(tmp_path, count) as started, ThreadPoolExecutor(16) as pool:
        api = serve(started[0], {"/a": {"GET": (mock(), {})}})("").split("/")[-2]
        urls = [node.url(api, "prod", "/a") for node in started]
        for rate, burst, offered in [(30, 30, 90), (100, 50, 80), (100, 20, 300)]:
            limit = replace("/*/*/throttling/burstLimit", str(burst))
            limit += replace("/*/*/throttling/rateLimit", str(rate))
            started[0].client().update_stage(restApiId=api, stageName="prod", patchOperations=limit)
            start = time.monotonic()

            def send(number, start=start, offered=offered):
                time.sleep(max(0, start + number / offered - time.monotonic()))
                return time.monotonic(), fetch(urls[number // offered % count]).status

            sent = sorted(pool.map(send, range(seconds * offered)))
            # The reference is one bucket that sees the same requests.
            level, last, expected = burst, start, 0
            for moment, _ in sent:
                level, last = min(burst, level + (moment - last) * rate), moment
                if level >= 1:
                    level, expected = level - 1, expected + 1
            passed = sum(status == 200 for _, status in sent)
            print(f"{count} nodes, rate {rate}, offered {offered}: {passed} of {expected}")
            assert passed == pytest.approx(expected, rel=0.05)


def test_invalid_throttle_settings_are_rejected(one):
    account = {"rateLimit": 1, "burstLimit": 1}
    for change, why in [
        ({"scope": "region"}, "expected `cluster` or `node`"),
        ({"scop": "node"}, "unknown field"),
        ({"account": {"rateLimit": 1}}, "burstLimit"),
        ({"account": {**account, "rateLimit": -1}}, "greater than 0"),
        ({"account": account, "removeAccount": True}, "not both"),
    ]:
        url, body = f"{one.admin}/_turnpike/cluster/throttles", json.dumps(change).encode()
        response = signed(url, method="POST", body=body, service="apigateway")
        assert response.status == 400 and why in response.text, response.text


def test_a_canary_is_told_and_counted_apart(one):
    url = serve(
        one,
        {"/c": {"GET": (mock(response="$context.isCanaryRequest $stageVariables.v"), {})}},
        variables={"v": "base"},
    )
    api = url("").split("/")[-2]
    client = one.client()
    assert fetch(url("/c")).text == " base"
    for percent, expected in [(100.0, "true canary"), (0.0, "false base")]:
        client.create_deployment(
            restApiId=api,
            stageName="prod",
            canarySettings={"percentTraffic": percent, "stageVariableOverrides": {"v": "canary"}},
        )
        assert fetch(url("/c")).text == expected
    figures = one.figures()
    counted = lambda stage: figures[
        f'turnpike_requests_total{{api="{api}",stage="{stage}",method="GET",resource="/c",status="2xx"}}'
    ]
    assert (counted("prod"), counted("prod/Canary")) == ("2", "1")
