"""What REST APIs have at AWS, on HTTP APIs that ask for it: keys, validation, templates, a cache,
rollouts."""

import itertools
import json

from conftest import Node, eventually
from http_apis import HttpApi, function, is_error, played, url
from lambda_api import Lambda
from plans import day, make_key, make_plan

JSON = "application/json"


def test_a_quota_is_exact_across_nodes(three: list[Node], backend: str) -> None:
    api = HttpApi(three, Tags={"turnpike:rest-features": "api-keys"})
    api.route("GET /pets", url(f"http://{backend}"), ApiKeyRequired=True)
    client = three[0].client()
    _, value = make_key(client, make_plan(client, api.id, "$default", quota=day(4)))
    assert is_error(api.ask("GET /pets"), 403, "Forbidden")
    assert [api.ask("GET /pets", {"X-Api-Key": value}).status for _ in range(4)] == [200] * 4
    assert is_error(api.ask("GET /pets", {"X-Api-Key": value}), 429, "Limit Exceeded")


def test_requests_are_validated_and_transformed(three: list[Node], backend: str) -> None:
    api = HttpApi(three, Tags={"turnpike:rest-features": "validation templates"})
    schema = json.dumps({"type": "object", "required": ["name"]})
    api.call("create_model", Name="Pet", ContentType=JSON, Schema=schema)
    template = """{"pet": $input.json('$.name'), "at": "$input.params('shop') $context.routeKey"}"""
    integration = api.route(
        "POST /pets",
        url(f"http://{backend}/say", IntegrationType="HTTP", RequestTemplates={JSON: template}),
        RequestModels={JSON: "Pet"},
        RequestParameters={"route.request.querystring.shop": {"Required": True}},
    )
    assert is_error(api.ask("POST /pets"), 400, "Missing required request parameters: [shop]")
    assert is_error(api.ask("POST /pets?shop=a", body=b"{}"), 400, "Invalid request body")
    ask = lambda: api.ask("POST /pets?shop=a", body=b'{"name": "Rex"}')
    assert ask().json() == {"pet": "Rex", "at": "a POST /pets"}
    api.call(
        "create_integration_response",
        IntegrationId=integration,
        IntegrationResponseKey=r"/2\d\d/",
        ResponseTemplates={JSON: "[$input.json('$.pet')]"},
        ResponseParameters={"overwrite:statuscode": "201", "method.response.header.X-A": "'b'"},
    )
    answer = ask()
    assert (answer.status, answer.headers["X-A"], answer.json()) == (201, "b", ["Rex"])


def test_the_cache_keeps_addresses_and_callers_apart(
    calling: list[Node], functions: Lambda
) -> None:
    calls = itertools.count()

    def count(event: dict) -> dict:
        query = event.get("queryStringParameters", {})
        return {
            "statusCode": int(query.get("status", 200)),
            "headers": query,
            "body": str(next(calls)),
        }

    api = HttpApi(calling[:1])
    api.route("$default", function(played(functions, count)))
    assert api.ask("GET /").text != api.ask("GET /").text
    api.tag_stage({"turnpike:response-cache": "ttl=600 headers=x-tenant"})
    requests = [("GET /a", {}), ("GET /b", {}), ("GET /a?vary=X-Tenant", {})]
    requests += [
        ("GET /a", {name: value})
        for name in ("Authorization", "Cookie", "X-Tenant")
        for value in "äö"
    ]
    first = [api.ask(*request).text for request in requests]
    assert len(set(first)) == len(requests)
    assert [api.ask(*request).text for request in requests] == first
    queries = ["status=404", "set-cookie=a", "cache-control=no-store", "vary=x-other"]
    for request in ["POST /a", *(f"GET /a?{query}" for query in queries)]:
        assert api.ask(request).text != api.ask(request).text, request
    calling[1].client().flush_stage_cache(restApiId=api.id, stageName="$default")
    assert api.ask("GET /a").text not in first


def test_an_automatic_deployment_is_rolled_out(three: list[Node], backend: str) -> None:
    api = HttpApi(three)
    integration = api.route("GET /", url(f"http://{backend}/old"))
    api.tag_stage({"turnpike:canary-rollout": "steps=50 hold=1h"})
    api.call(
        "update_integration", IntegrationId=integration, IntegrationUri=f"http://{backend}/new"
    )
    served = lambda: {api.ask("GET /").json()["path"] for _ in range(12)}
    eventually(lambda: served() == {"/old", "/new"}, what="both sides")
    done = three[0].command("canary", "promote", api.id, "$default")
    assert done.returncode == 0, done.stderr
    assert served() == {"/new"}
