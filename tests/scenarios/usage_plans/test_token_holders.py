"""Usage plans for token holders: the claims of a verified token identify an API key."""

import collections
import itertools
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from access_logs import DESTINATION, accesses
from conftest import eventually, fetch, nodes, refused, replace, serve
from http_apis import HttpApi, function, played
from integrations import mock
from lambda_api import arn as function_arn
from plans import COMPONENTS, WORDS, day, keyed_api, make_key, make_plan, used
from user_pools import Key, arn

ARN = "arn:aws:apigateway:us-east-1::"
TAG = "turnpike:usage-identifier"
numbers = itertools.count()


@pytest.fixture(scope="module")
def three(pool_environment, tmp_path_factory):
    place = lambda _: {"environment": pool_environment}
    with nodes(tmp_path_factory.mktemp("holders"), 3, place) as up:
        yield up


@pytest.fixture(scope="module")
def client(three):
    return three[0].client()


def scheme(kind, **members):
    return {
        "type": "apiKey",
        "name": "Authorization",
        "in": "header",
        "x-amazon-apigateway-authtype": "custom" if kind == "token" else kind,
        "x-amazon-apigateway-authorizer": {"type": kind, **members},
    }


class Shop:
    """A REST API with a usage identifier. /pool and /jwt require a token and a key, /key only a
    key, and /free only a token. Requests go to all nodes in turn."""

    def __init__(self, three, issuer, claims="tenant"):
        self.issuer, self.nodes, self.client = issuer, itertools.cycle(three), three[0].client()
        issuers = [{"issuer": f"{issuer.url}/own", "audiences": ["client-1"]}]
        schemes = COMPONENTS["securitySchemes"] | {
            "pool": scheme("cognito_user_pools", providerARNs=[arn("own"), arn("cognito")]),
            "jwt": scheme(
                "jwt", jwtConfiguration={"defaultAlgorithms": ["RS256"], "issuers": issuers}
            ),
        }
        needs = {"/pool": "pool key", "/jwt": "jwt key", "/key": "key", "/free": "pool"}
        paths = {
            path: {"GET": (mock(response=WORDS), {"security": [{it: []} for it in names.split()]})}
            for path, names in needs.items()
        }
        self.id = serve(three[0], paths, components={"securitySchemes": schemes})("").split("/")[-2]
        self.arn = f"{ARN}/restapis/{self.id}/stages/prod"
        self.client.tag_resource(resourceArn=self.arn, tags={TAG: claims})

    def plan(self, holders=None, **members):
        tags = {"turnpike:token-holders": str(holders)} if holders else {}
        return make_plan(self.client, self.id, tags=tags, **members)

    def ask(self, path="/pool", pool="own", headers=None, **claims):
        headers = {"Authorization": self.issuer.token(pool, **claims), **(headers or {})}
        return fetch(next(self.nodes).url(self.id, "prod", path), headers=headers)

    def reason(self, answer):
        """The cause of a rejection, as `turnpike explain` shows it without tracing."""
        assert (answer.status, answer.json()) == (403, {"message": "Forbidden"})
        explain = lambda: next(self.nodes).command("explain", answer.headers["x-amzn-RequestId"])
        return eventually(lambda: (done := explain()).returncode == 0 and done.stdout)


def tenant():
    """A short claim value that no other test uses, because keys belong to the whole cluster."""
    return f"t{next(numbers)}"


def members(client, plan):
    return {it["name"]: it["id"] for it in client.get_usage_plan_keys(usagePlanId=plan)["items"]}


def test_new_holders_get_one_key_each_and_an_exact_quota(three, client, issuer):
    shop, names = Shop(three, issuer), [tenant(), tenant()]
    plan = shop.plan(holders=2, quota=day(5))
    # The first requests of a tenant arrive at all nodes at once, from different users.
    asks = [(name, f"user-{user}") for user in range(9) for name in names]
    with ThreadPoolExecutor(len(asks)) as pool:
        answers = list(pool.map(lambda it: (it[0], shop.ask(tenant=it[0], sub=it[1])), asks))
    counts = collections.Counter((name, answer.status) for name, answer in answers)
    # A node may reject a request while another node still holds an unused token.
    for name in names:
        while counts[name, 200] < 5:
            eventually(lambda: shop.ask(tenant=name).status == 200)
            counts[name, 200] += 1
        assert counts[name, 200] == 5 and {shop.ask(tenant=name).status for _ in three} == {429}
    assert {status for _, status in counts} == {200, 429}
    keys = members(client, plan)
    assert sorted(keys) == sorted(f"tenant={name}" for name in names)
    assert [used(client, plan, key) for key in keys.values()] == [[[5, 0]]] * 2

    late = tenant()
    assert f"usage plan {plan} has reached its limit of 2 keys" in shop.reason(
        shop.ask(tenant=late)
    )
    client.tag_resource(
        resourceArn=f"{ARN}/usageplans/{plan}", tags={"turnpike:token-holders": "3"}
    )
    assert shop.ask(tenant=late).status == 200
    other = shop.plan(holders=5)
    assert other in shop.reason(shop.ask(tenant=tenant()))
    assert shop.ask(tenant=late).status == 200


def test_concurrent_enrollments_stop_at_the_limit(three, client, issuer):
    shop = Shop(three, issuer)
    plan, names = shop.plan(holders=2), [tenant() for _ in range(12)]
    with ThreadPoolExecutor(len(names)) as pool:
        statuses = list(pool.map(lambda name: shop.ask(tenant=name).status, names))
    assert statuses.count(200) <= len(members(client, plan)) == 2


def test_a_sticky_canary_keeps_a_holder_on_one_side(three, client, issuer):
    shop = Shop(three, issuer)
    _, secret = make_key(client, shop.plan(holders=10))
    client.tag_resource(resourceArn=shop.arn, tags={"turnpike:canary-sticky": "api-key"})
    # Only the canary responds with this text.
    for resource in client.get_resources(restApiId=shop.id)["items"]:
        if resource["path"] in ("/pool", "/key"):
            client.update_integration_response(
                restApiId=shop.id,
                resourceId=resource["id"],
                httpMethod="GET",
                statusCode="200",
                patchOperations=replace("/responseTemplates/application~1json", "canary"),
            )
    half = {"percentTraffic": 50}
    client.create_deployment(restApiId=shop.id, stageName="prod", canarySettings=half)
    for request in [{"tenant": tenant()}, {"path": "/key", "headers": {"x-api-key": secret}}]:
        answers = [shop.ask(**request, sub=f"user-{user}") for user in range(12)]
        assert {(it.status, it.text) for it in answers} == {(200, answers[0].text)}


def test_a_plan_that_can_enroll_no_holders_is_reported(three, client):
    api, _ = keyed_api(three[0])
    plan = make_plan(client, api, tags={"turnpike:token-holders": "5"})
    lines = lambda: open(f"{three[0].data}.log", encoding="utf-8").read().splitlines()
    warning = "the tag turnpike:token-holders has no effect"
    eventually(lambda: any(warning in line and plan in line for line in lines()))


def test_operators_manage_holders_like_other_keys(three, client, issuer):
    shop, name = Shop(three, issuer), tenant()
    gold, value = shop.plan(quota=day(100)), f"usage-identifier tenant={name}"
    assert "has no API key in a usage plan" in shop.reason(shop.ask(tenant=name))
    key, shown = make_key(client, gold, value=value)
    assert shown == value == client.get_api_key(apiKey=key, includeValue=True)["value"]
    refused(lambda: make_key(client, value=value), "ConflictException", 409)
    for path in ["/pool", "/jwt"]:
        assert shop.ask(path, tenant=name).text == f"id={key} key={value}"
    assert shop.ask("/free").status == shop.ask("/free", tenant=name).status == 200
    eventually(lambda: used(client, gold, key) == [[2, 98]])

    free = shop.plan(holders=10, throttle={"rateLimit": 0, "burstLimit": 0})
    client.delete_usage_plan_key(usagePlanId=gold, keyId=key)
    assert shop.ask(tenant=name).status == 429 and list(members(client, free).values()) == [key]
    client.create_usage_plan_key(usagePlanId=gold, keyId=key, keyType="API_KEY")
    assert shop.ask(tenant=name).status == 200 and not members(client, free)

    client.update_api_key(apiKey=key, patchOperations=replace("/enabled", "false"))
    assert f"API key {key} is disabled" in shop.reason(shop.ask(tenant=name))
    client.delete_api_key(apiKey=key)
    assert make_key(client, gold, value=value)[0] != key and shop.ask(tenant=name).status == 200


def test_a_move_cannot_lock_a_holder_out_of_a_stage(three, client, issuer):
    kept, lost, name = Shop(three, issuer), Shop(three, issuer), tenant()
    stages = [{"apiId": shop.id, "stage": "prod"} for shop in (kept, lost)]
    free = client.create_usage_plan(
        name="free", apiStages=stages, tags={"turnpike:token-holders": "9"}
    )
    eventually(lambda: kept.ask(tenant=name).status == 200)
    (key,), gold = members(client, free["id"]).values(), kept.plan()
    move = lambda: client.create_usage_plan_key(usagePlanId=gold, keyId=key, keyType="API_KEY")
    with pytest.raises(client.exceptions.ConflictException, match=f"{lost.id}:prod"):
        move()
    eventually(lambda: lost.ask(tenant=name).status == 200)


def test_claims_and_secret_values_never_select_each_other(three, client, issuer, functions):
    shop, name = Shop(three, issuer), tenant()
    plan, value = shop.plan(), f"usage-identifier tenant={name}"
    make_key(client, plan, value=value)
    _, secret = make_key(client, plan)
    assert shop.ask("/key", headers={"x-api-key": secret}).status == 200
    assert shop.ask(tenant=secret).status == shop.ask(headers={"x-api-key": secret}).status == 403
    forged = Key(issuer.keys[-1].name).sign({"alg": "RS256", "kid": "first"}, {})
    token = issuer.token("own", tenant=name).rpartition(".")[0] + "." + forged.rpartition(".")[2]
    assert shop.ask(headers={"Authorization": token}).status == 401
    assert shop.ask(tenant=name).status == 200

    # This authorizer passes on whatever JSON string the caller sends.
    allow = {"Statement": [{"Effect": "Allow", "Action": "execute-api:Invoke", "Resource": "*"}]}
    echo = lambda event: {
        "principalId": "ann",
        "policyDocument": allow,
        "usageIdentifierKey": json.loads(event["authorizationToken"]),
    }
    uri = "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{}/invocations"
    asking = scheme("token", authorizerUri=uri.format(function_arn(played(functions, echo))))
    echoing = serve(
        three[0],
        {"/pets": {"GET": (mock(), {"security": [{"key": []}, {"echo": []}]})}},
        components={"securitySchemes": COMPONENTS["securitySchemes"] | {"echo": asking}},
        **{"x-amazon-apigateway-api-key-source": "AUTHORIZER"},
    )
    plain, url = keyed_api(three[0])
    for api in [plain, echoing("").split("/")[-2]]:
        added = {"op": "add", "path": "/apiStages", "value": f"{api}:prod"}
        client.update_usage_plan(usagePlanId=plan, patchOperations=[added])
    for text, status in [(secret, 200), (value, 403), (name, 403), (f"{value}\n", 403)]:
        headers = {"x-api-key": text.strip(), "Authorization": json.dumps(text)}
        for address in [url("/pets"), echoing("/pets"), three[0].url(shop.id, "prod", "/key")]:
            assert fetch(address, headers=headers).status == status, (text, address)


def test_several_claims_identify_a_holder_together(three, client, issuer):
    shop = Shop(three, issuer, "sub iss")
    plan = shop.plan(holders=10)
    for pool, subject in [("own", "a&b%"), ("cognito", "a&b%"), ("own", "a&b%")]:
        assert shop.ask(pool=pool, sub=subject).status == 200
    names = [f"iss={issuer.url}/{pool}&sub=a%26b%25" for pool in ["cognito", "own"]]
    assert sorted(members(client, plan)) == names
    refused(
        lambda: make_key(client, value=f"usage-identifier {names[0]}"), "ConflictException", 409
    )


def test_only_strings_and_integers_identify_a_holder(three, client, issuer, functions):
    api = HttpApi(three, Tags={"turnpike:rest-features": "api-keys"})
    served = function(played(functions, lambda _: "served"))
    api.route("GET /open", served)
    api.tag_stage({TAG: "custom:org"})
    warning = f"the tag {TAG} has no effect"
    lines = lambda: open(f"{three[0].data}.log", encoding="utf-8").read().splitlines()
    eventually(lambda: any(warning in line and api.id in line for line in lines()))
    authorizer = api.call(
        "create_authorizer",
        Name="tokens",
        AuthorizerType="JWT",
        IdentitySource=["$request.header.Authorization"],
        JwtConfiguration={"Issuer": f"{issuer.url}/own", "Audience": ["client-1"]},
    )["AuthorizerId"]
    guard = {"AuthorizationType": "JWT", "AuthorizerId": authorizer, "ApiKeyRequired": True}
    api.route("GET /me", served, **guard)
    log = {"DestinationArn": DESTINATION, "Format": "$context.requestId $context.authorizer.error"}
    api.call("update_stage", StageName="$default", AccessLogSettings=log)
    shop = Shop(three, issuer, "custom:org")
    stages = [{"apiId": api.id, "stage": "$default"}, {"apiId": shop.id, "stage": "prod"}]
    plan = client.create_usage_plan(
        name="all", apiStages=stages, tags={"turnpike:token-holders": "9"}
    )["id"]

    api.nodes = itertools.repeat(three[0])
    usable = ["acme", 42, "42", "Jané & Co", "x" * 256]
    unusable = ["", " ", "a\nb", "x" * 257, 1.5, 2**64, True, ["acme"], {"id": "acme"}]
    cases = [(it, None) for it in usable] + [(it, "claim custom:org must be") for it in unusable]
    for value, cause in [*cases, (None, "lacks the claim custom:org")]:
        claims = {"custom:org": value}
        answer = api.ask("GET /me", {"Authorization": issuer.token("own", **claims)})
        answers = [answer, shop.ask("/pool", **claims), shop.ask("/jwt", **claims)]
        assert [it.status for it in answers] == [403 if cause else 200] * 3, value
        if cause:
            assert cause in accesses(three[0], answer.headers["apigw-requestid"])[0]
    assert "lacks the claim custom:org" in shop.reason(answers[1])
    expected = {f"custom:org={value}".replace("&", "%26") for value in usable}
    assert set(members(client, plan)) == expected


def test_invalid_tags_and_values_are_rejected(three, client, issuer):
    shop, second = Shop(three, issuer), three[0].client("apigatewayv2")
    plan = f"{ARN}/usageplans/{shop.plan()}"
    socket = second.create_api(
        Name="chat", ProtocolType="WEBSOCKET", RouteSelectionExpression="$request.body.action"
    )["ApiId"]
    second.create_stage(ApiId=socket, StageName="live")
    socket_stage = f"{ARN}/apis/{socket}/stages/live"

    def rejected(expected, call, **members):
        with pytest.raises(Exception, match=f"BadRequestException.*{expected}"):
            call(**members)

    for value in ["", "a  b", "a a", "a b c d", "a=b", "é", "x" * 129]:
        rejected("claim names", client.tag_resource, resourceArn=shop.arn, tags={TAG: value})
    for value in ["", "all", "0", "100001"]:
        tags = {"turnpike:token-holders": value}
        rejected("from 1 to 100000", client.tag_resource, resourceArn=plan, tags=tags)
        rejected("from 1 to 100000", client.create_usage_plan, name="plan", tags=tags)
    for value in ["acme", "tenant=", "sub=a&iss=b", "a=1&a=2", "a=5%", "a=b\n"]:
        rejected("CLAIM=VALUE", client.create_api_key, value=f"usage-identifier {value}")
    rejected("WebSocket", second.tag_resource, ResourceArn=socket_stage, Tags={TAG: "sub"})
    rejected("WebSocket", second.create_stage, ApiId=socket, StageName="new", Tags={TAG: "sub"})


def test_a_holder_that_no_majority_can_enroll_is_not_blamed(tmp_path, pool_environment, issuer):
    with nodes(tmp_path, 3, lambda _: {"environment": pool_environment}) as (alone, *others):
        shop = Shop([alone], issuer)
        shop.plan(holders=2)
        for node in others:
            node.kill()
        assert shop.ask(tenant=tenant()).status == 429
        command = ("failures", shop.id, "prod", "--output", "json")
        failures = eventually(lambda: json.loads(alone.command(*command).stdout)["failures"])
        assert [it["responseType"] for it in failures] == ["CLUSTER_UNAVAILABLE"]
