"""The catalog's memory budget, and the cost of many deployments, stages and keys."""

import json
import re

import botocore.exceptions
import pytest

from conftest import eventually, fetch, nodes, replace, serve
from integrations import mock
from plans import ask, day, keyed_api, make_key, make_plan
from portal_accounts import BEHIND_PROXY, Store
from stacks import Stack, ref, resource, stored, web_acl
from workload import incompressible

MIB = 1 << 20


def memory(node):
    return float(node.figures()["turnpike_catalog_bytes"])


def import_keys(client, rows):
    body = "\n".join(["Name,Key,UsagePlanIds", *rows])
    return client.import_api_keys(body=body, format="csv", failOnWarnings=True)["ids"]


def exceed_budget(node):
    """Restarts a node with a budget below its catalog. Returns the API that takes the memory."""
    client = node.client()
    large = client.create_rest_api(name="large")["id"]
    for number in range(8):
        schema = json.dumps({"description": incompressible(300_000)})
        client.create_model(
            restApiId=large, name=f"M{number}", contentType="application/json", schema=schema
        )
    assert memory(node) > 2 * MIB
    node.stop()
    node.start("--catalog-mib", "1").wait_ready()
    return large


def test_a_catalog_above_its_budget_serves_and_shrinks_but_does_not_grow(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        client = node.client()
        api, url = keyed_api(node)
        _, key = make_key(client, make_plan(client, api, quota=day(1000)))
        large = exceed_budget(node)
        assert float(node.figures()["turnpike_catalog_budget_bytes"]) == MIB
        for grow in (client.create_api_key, client.create_rest_api, client.create_usage_plan):
            with pytest.raises(
                botocore.exceptions.ClientError, match=r"LimitExceeded.*budget of 1 MiB"
            ):
                grow(name="more")
        assert ask(url("/pets"), key).status == 200
        client.create_deployment(restApiId=api, stageName="prod")
        client.update_stage(
            restApiId=api, stageName="prod", patchOperations=replace("/variables/a", "b")
        )

        client.delete_rest_api(restApiId=large)
        eventually(lambda: memory(node) < MIB)
        client.create_api_key(name="more")


def test_a_stack_is_updated_and_rolled_back_above_the_budget(tmp_path):
    def template(value, paths, **more):
        paths = {f"/{name}": {"get": {"responses": {}}} for name in paths}
        body = {"openapi": "3.0.1", "info": {"title": "t", "version": "1"}, "paths": paths}
        api = resource("ApiGateway::RestApi", Body=body)
        return {"Resources": {"Value": stored(value), "Api": api, **more}}

    with nodes(tmp_path, 1) as (node,):
        stack = Stack(node).create(template("first", "abc"))
        exceed_budget(node)
        stack.update(template("second", "abc"))
        key = resource("ApiGateway::ApiKey") | {"DependsOn": "Api"}
        stack.update(template("second", "ab", Key=key), ends="UPDATE_ROLLBACK_COMPLETE")
        assert "budget of 1 MiB" in stack.failures()["Key"]
        found = node.client().get_resources(restApiId=stack.ids()["Api"])["items"]
        assert sorted(it["path"] for it in found) == ["/", "/a", "/b", "/c"]


def test_an_incident_can_be_handled_above_the_budget(tmp_path):
    with nodes(tmp_path, 1, lambda _: {"environment": BEHIND_PROXY}) as (node,):
        store = Store(node)
        customer = store.customer()
        customer.act(f"/account/plans/{store.free}/subscribe")
        url = serve(node, {"/": {"GET": (mock(response="here"), {})}})("/")
        template = {"Resources": {"Acl": web_acl(DefaultAction={"Block": {}})}}
        stack = Stack(node).create(template | {"Outputs": {"Arn": {"Value": ref("Acl.Arn")}}})
        exceed_budget(node)

        rolled = customer.submit(customer.get(customer.keys()[0]), "/roll").path.partition("?")[0]
        assert store.call(customer.value(rolled)) == 200
        reset = store.admin("POST", "invitations", email=customer.email)
        assert store.client().get(reset["url"]).status == 200
        stage = f"arn:aws:apigateway:us-east-1::/restapis/{url.split('/')[-3]}/stages/prod"
        node.client("wafv2").associate_web_acl(WebACLArn=stack.outputs()["Arn"], ResourceArn=stage)
        assert fetch(url).status == 403


def test_deployments_that_no_stage_serves_take_no_memory_and_can_be_served_again(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        client, texts = node.client(), [incompressible(200_000) for _ in range(20)]
        url = serve(node, {"/": {"GET": (mock(response="first"), {})}})("/")
        api = url.split("/")[-3]
        (root,) = client.get_resources(restApiId=api)["items"]
        place = {"restApiId": api, "resourceId": root["id"], "httpMethod": "GET"}
        deployments = []
        for text in texts:
            templates = {"application/json": text}
            client.put_integration_response(**place, statusCode="200", responseTemplates=templates)
            deployments.append(client.create_deployment(restApiId=api)["id"])
        assert memory(node) < MIB

        for number in (3, 17):
            patch = replace("/deploymentId", deployments[number])
            client.update_stage(restApiId=api, stageName="prod", patchOperations=patch)
            assert fetch(url).text == texts[number]
            node.kill()
            node.start().wait_ready()
            assert fetch(url).text == texts[number]

        blocks = lambda: sum(file.stat().st_blocks for file in node.data.rglob("*shelf*"))
        before = blocks()
        client.delete_rest_api(restApiId=api)
        eventually(lambda: blocks() < before / 4, what="free disk space")


def test_idle_stages_export_few_series_and_a_first_failure_follows_a_zero(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        client, stages = node.client(), []
        for _ in range(13):
            api = serve(node, {"/": {"GET": (mock(response="here"), {})}})("").split("/")[-2]
            deployment = client.get_stage(restApiId=api, stageName="prod")["deploymentId"]
            for name in (f"s{number}" for number in range(9)):
                client.create_stage(restApiId=api, stageName=name, deploymentId=deployment)
                stages.append((api, name))
            stages.append((api, "prod"))

        def unrouted():
            pattern = r'turnpike_unrouted_requests_total\{api="(\w+)",stage="(\w+)",.*'
            found = ((re.fullmatch(pattern, name), it) for name, it in node.figures().items())
            counts = {}
            for labels, value in found:
                if labels:
                    counts[labels.groups()] = counts.get(labels.groups(), 0) + int(value)
            return counts

        exported = unrouted()
        assert len(exported) == 100 and set(exported.values()) == {0}
        omitted = next(it for it in stages if it not in exported)
        assert fetch(node.url(*omitted, "/missing")).status == 403
        assert [unrouted()[omitted] for _ in range(2)] == [0, 1]


def test_a_search_among_many_keys_finds_each_match_once(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        client = node.client(read_timeout=120)
        plan = client.create_usage_plan(name="large")["id"]
        name = lambda number: f"{'rare' if number % 500 == 0 else 'usual'}-{number}"
        rows = [f"{name(it)},{it:040},{plan if it < 3000 else ''}" for it in range(6000)]
        ids = import_keys(client, rows)
        for key in ids[100::2000]:
            client.update_api_key(apiKey=key, patchOperations=replace("/customerId", 'a "b"'))

        def found(operation, **filters):
            pages = client.get_paginator(operation).paginate(
                **filters, PaginationConfig={"PageSize": 2}
            )
            return sorted(item["id"] for page in pages for item in page["items"])

        assert found("get_api_keys", nameQuery="rare") == sorted(ids[::500])
        assert found("get_api_keys", customerId='a "b"') == sorted(ids[100::2000])
        assert found("get_api_keys", customerId="a") == []
        in_plan = found("get_usage_plan_keys", usagePlanId=plan, nameQuery="rare")
        assert in_plan == sorted(ids[:3000:500])
