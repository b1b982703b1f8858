"""Costs together with gRPC, WebSocket APIs, rollouts, domain names, web ACLs and migrations."""

import grpc

import sockets
from conftest import eventually, fetch
from http_apis import HttpApi, url
from migrations import migrate, pair
from passthrough import Orders, Pool, Stub, command, status
from plans import ask, day, keyed_api, make_key, make_plan, used
from unit_plans import Shop

UNITS = {"turnpike:counts": "units"}


def test_a_grpc_call_costs_nothing_if_its_service_fails(node):
    with Orders() as orders:
        pool = Pool(node, [orders.address], "--protocol-version", "grpc")
        api = HttpApi(
            [node], Tags={"turnpike:rest-features": "api-keys", "turnpike:cost:$default": "25"}
        )
        api.route("$default", url(pool.url), ApiKeyRequired=True)
        client, stub = node.client(), Stub(node.address("gateway"), api.host)
        key, value = make_key(client, plan := make_plan(client, api.id, "$default", tags=UNITS))
        options, total = {"metadata": [("x-api-key", value)], "timeout": 30}, 0
        for fault, price in [(None, 25), ("NOT_FOUND", 25), ("INTERNAL", 0), ("UNAVAILABLE", 0)]:
            orders.fault = fault and grpc.StatusCode[fault]
            # The status comes with the headers, or after them.
            for message in (b"at once", b"later"):
                assert status(stub.echo, message, **options) == (fault or "OK")
                total += price
                assert used(client, plan, key)[0][0] == total, (fault, message)
        stream = stub.watch(b"first", **options)
        assert next(stream) == b"first" and stream.cancel()
        assert used(client, plan, key)[0][0] == total + 25


def test_a_message_of_a_websocket_api_is_one_unit(node):
    api = sockets.make(node, {"$default": sockets.mock("{}") | {"ApiKeyRequired": True}})
    client = node.client()
    key, value = make_key(client, plan := make_plan(client, api, quota=day(3), tags=UNITS))
    with sockets.Socket(node, api, additional_headers={"x-api-key": value}) as talker:
        assert [talker.ask("hello") == {} for _ in range(4)] == [True, True, True, False]
    assert used(client, plan, key) == [[3, 0]]


def test_each_side_of_a_rollout_has_its_own_cost_and_a_blocked_request_none(
    node, backend, tmp_path
):
    settings = {"domain": {"name": "units.example", "tls": False}, "attacks": "block"}
    settings |= {"rollout": {"steps": [50], "hold": "1h"}, "routes": {"/a": {"cost": 1000}}}
    shop = Shop(node, tmp_path, [f"http://{backend}"], **settings)
    buyer = shop.buyer()

    def price(query=""):
        before, headers = buyer.billed(), {"Host": "units.example", "x-api-key": buyer.value}
        answer = fetch(f"http://{node.address('gateway')}/a{query}", headers=headers)
        return answer.status, buyer.billed() - before

    assert (price(), price("?q=%3Cscript%3Ealert(1)%3C/script%3E")) == ((200, 1000), (403, 0))
    shop.write(routes={"/a": {"cost": 7}}).apply()
    seen = set()
    eventually(lambda: seen.add(price()) or len(seen) > 1, what="both sides")
    assert seen == {(200, 1000), (200, 7)}
    command(node, "canary", "promote", shop.api, "live")
    assert {price() for _ in range(10)} == {(200, 7)}


def test_a_migration_keeps_costs_units_and_an_expiry(tmp_path):
    with pair(tmp_path) as (source, target):
        api, client = keyed_api(source)[0], source.client()
        arn = f"arn:aws:apigateway:us-east-1::/restapis/{api}"
        client.tag_resource(resourceArn=arn, tags={"turnpike:cost:GET /pets": "40"})
        client.create_deployment(restApiId=api, stageName="prod")
        # These tags are not deployed, so they affect no request.
        draft = {"turnpike:cost:GET /pets": "9", "turnpike:key-sources": "bearer"}
        client.tag_resource(resourceArn=arn, tags=draft)
        plan = make_plan(client, api, quota=day(100), tags=UNITS)
        key, value = make_key(client, plan)
        _, expired = make_key(client, plan, tags={"turnpike:expires": "2020-01-01T00:00:00Z"})
        assert ask(source.url(api, "prod", "/pets"), value).status == 200
        assert migrate(source.admin, target).findings("tag turnpike:cost:GET /pets differs")
        assert target.client().get_tags(resourceArn=arn)["tags"] == draft
        calls = [ask(target.url(api, "prod", "/pets"), it) for it in (expired, value, value)]
        assert [it.status for it in calls] == [403, 200, 429]
        assert used(target.client(), plan, key) == [[80, 20]]
        assert migrate(source.admin, target).writes == 0


def test_a_migration_keeps_the_deployed_costs_of_an_http_api(backend, tmp_path):
    with pair(tmp_path) as (source, target):
        api = HttpApi(
            [source], Tags={"turnpike:rest-features": "api-keys", "turnpike:cost:$default": "40"}
        )
        api.route("$default", url(f"http://{backend}"), ApiKeyRequired=True)
        api.call("create_stage", StageName="pinned")
        api.call("create_deployment", StageName="pinned")
        arn = f"arn:aws:apigateway:us-east-1::/apis/{api.id}"
        api.client.untag_resource(ResourceArn=arn, TagKeys=["turnpike:cost:$default"])
        stages = [{"apiId": api.id, "stage": name} for name in ("pinned", "$default")]
        plan = source.client().create_usage_plan(name="p", apiStages=stages, tags=UNITS)["id"]
        key, value = make_key(source.client(), plan)
        migrate(source.admin, target)
        for stage, total in [("pinned", 40), ("$default", 41)]:
            assert ask(target.url(api.id, stage, "/"), value).status == 200
            assert used(target.client(), plan, key)[0][0] == total
