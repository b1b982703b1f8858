"""Where custom domain names send requests: routing rules, and base paths with several levels."""

import functools
from collections.abc import Iterator

import pytest

from access_logs import DESTINATION, accesses
from conftest import Node, Turns, build, fetch, plain, refused, replace
from identities import ACCOUNT, statement, user
from operations import CERTIFICATE

NAME = "*.rules.example.com"
DOMAIN = {"DomainName": NAME}
RULES = f"arn:aws:apigateway:us-east-1:{ACCOUNT}:/domainnames/{NAME}/routingrules/"
BAD = ("BadRequestException", 400)
MATCHED = "$context.customDomain.routingRuleIdMatched $context.customDomain.basePathMatched"


@pytest.fixture(scope="module")
def api(three: list[Node], backend: str) -> Iterator[str]:
    """An API whose stages `a` and `b` tell the backend their names, and the paths that they get."""
    client = three[0].client()
    integration = {
        "type": "HTTP_PROXY",
        "integrationHttpMethod": "GET",
        "uri": f"http://{backend}/{{stage}}/{{rest}}",
        "requestParameters": {
            "integration.request.path.rest": "method.request.path.rest",
            "integration.request.path.stage": "context.stage",
        },
    }
    parameters = {"method.request.path.rest": True}
    api, _ = build(client, backend, path="{rest+}", integration=integration, parameters=parameters)
    log = [
        *replace("/accessLogSettings/destinationArn", DESTINATION),
        *replace("/accessLogSettings/format", f"$context.requestId {MATCHED}"),
    ]
    for stage in "ab":
        client.create_deployment(restApiId=api, stageName=stage)
        client.update_stage(restApiId=api, stageName=stage, patchOperations=log)
    yield api
    # Fails if a rule has outlived its domain name.
    client.delete_rest_api(restApiId=api)


@pytest.fixture
def v2(three: list[Node]) -> Iterator[Turns]:
    """A client of all nodes in turn, which have the domain name."""
    client = Turns(three, "apigatewayv2")
    client.create_domain_name(
        **DOMAIN,
        DomainNameConfigurations=[{"CertificateArn": CERTIFICATE}],
        RoutingMode="ROUTING_RULE_THEN_API_MAPPING",
        Tags={"team": "shop"},
    )
    yield client
    client.delete_domain_name(**DOMAIN)


def header(name: str, glob: str) -> dict:
    return {"MatchHeaders": {"AnyOf": [{"Header": name, "ValueGlob": glob}]}}


def base(*paths: str) -> dict:
    return {"MatchBasePaths": {"AnyOf": list(paths)}}


def rule(api: str, priority: int, *conditions: dict, stage: str = "a", strip: bool = False) -> dict:
    action = {"InvokeApi": {"ApiId": api, "Stage": stage, "StripBasePath": strip}}
    return {"Priority": priority, "Conditions": list(conditions), "Actions": [action]}


def reached(nodes: list[Node], path: str, **headers: str) -> str | int:
    """The stage and path that a request reaches through every node, or the status instead."""
    headers = {"Host": "www.rules.example.com", **headers}
    answers = [fetch(f"http://{node.address('gateway')}{path}", headers=headers) for node in nodes]
    (found,) = {it.json()["path"] if it.status == 200 else it.status for it in answers}
    return found


def test_rules_are_made_listed_replaced_and_deleted(three: list[Node], v2: Turns, api: str) -> None:
    given = [rule(api, 10, header("X-A", "1") | base("v1")), rule(api, 9, base("v2"), stage="b")]
    made = [plain(v2.create_routing_rule(**DOMAIN, **one)) for one in given]
    named = {"RoutingRuleId": made[1]["RoutingRuleId"]}
    assert made[1] == given[1] | named | {"RoutingRuleArn": RULES + named["RoutingRuleId"]}
    assert made[0]["Conditions"] == given[0]["Conditions"]
    assert plain(v2.get_routing_rule(**DOMAIN, **named)) == made[1]
    paginator = v2.get_paginator("list_routing_rules")
    pages = paginator.paginate(**DOMAIN, PaginationConfig={"PageSize": 1})
    assert [page["RoutingRules"] for page in pages] == [[made[1]], [made[0]]]

    v1 = three[0].client()
    refused(lambda: v1.delete_stage(restApiId=api, stageName="b"), *BAD)
    refused(lambda: v1.delete_rest_api(restApiId=api), *BAD)
    put = functools.partial(v2.put_routing_rule, **DOMAIN, **named)
    refused(lambda: put(**rule(api, 10)), "ConflictException", 409)
    assert reached(three, "/x") == 403
    put(**rule(api, 9))
    assert reached(three, "/x") == "/a/x"
    v2.delete_routing_rule(**DOMAIN, **named)
    assert reached(three, "/x") == 403
    refused(lambda: put(**rule(api, 9)), "NotFoundException", 404)
    refused(lambda: v2.list_routing_rules(DomainName="no.example.com"), "NotFoundException", 404)


def test_what_a_rule_may_not_be(v2: Turns, api: str) -> None:
    sockets = v2.create_api(
        Name="ruled", ProtocolType="WEBSOCKET", RouteSelectionExpression="$request.body.a"
    )["ApiId"]
    v2.create_stage(ApiId=sockets, StageName="a")
    for wrong in [
        rule(api, 1_000_001),
        rule("nothing", 1),
        rule(sockets, 1),
        rule(api, 1, stage="nothing"),
        rule(api, 1) | {"Actions": []},
        rule(api, 1, {}),
        rule(api, 1, base("a"), base("b")),
        rule(api, 1, base("a", "b")),
        rule(api, 1, *[header(name, "1") for name in "abc"]),
        *[rule(api, 1, base(path)) for path in ["", "/a", "a/", "a b", "a" * 128]],
        *[rule(api, 1, header(name, "1")) for name in ["Via", "X-Amz-A", "x*", "a b", "a" * 40]],
        *[rule(api, 1, header("a", glob)) for glob in ["", "a*b", "a" * 128, f"*{'a' * 38}*"]],
    ]:
        refused(functools.partial(v2.create_routing_rule, **DOMAIN, **wrong), *BAD)
    v2.create_routing_rule(**DOMAIN, **rule(api, 1))
    refused(lambda: v2.create_api_mapping(**DOMAIN, ApiId=sockets, Stage="a"), *BAD)
    v2.delete_api(ApiId=sockets)


def test_the_first_rule_that_matches_decides(three: list[Node], v2: Turns, api: str) -> None:
    for one in [
        rule(api, 20, base("shop/v1")),
        rule(api, 3, base("shop/v1"), header("Version", "beta*"), stage="b", strip=True),
        rule(api, 30, header("one", "*z"), header("two", "*m*")),
        rule(api, 40, header("Host", "ann.rules.example.com"), stage="b"),
    ]:
        v2.create_routing_rule(**DOMAIN, **one)
    for path, headers, expected in [
        ("/shop/v1/x", {}, "/a/shop/v1/x"),
        ("/shop/v1/x", {"VERSION": "beta2"}, "/b/x"),
        ("/sh%6Fp/v1/x", {"version": "beta"}, "/b/x"),
        ("/shop/v1/x", {"version": "Beta"}, "/a/shop/v1/x"),
        ("/shop/v1/x", {"version": "no-beta"}, "/a/shop/v1/x"),
        ("/shop/v10/x", {}, 403),
        ("/Shop/v1/x", {}, 403),
        ("/x", {"one": "xyz", "two": "lmn"}, "/a/x"),
        ("/x", {"one": "zyx", "two": "lmn"}, 403),
        ("/x", {"one": "xyz"}, 403),
        ("/x", {"Host": "ann.rules.example.com:8080"}, "/b/x"),
        ("/x", {"Host": "joann.rules.example.com"}, 403),
    ]:
        assert reached(three, path, **headers) == expected, (path, headers)


def test_the_mode_chooses_between_rules_and_mappings(
    three: list[Node], v2: Turns, api: str
) -> None:
    made = v2.create_routing_rule(**DOMAIN, **rule(api, 1, base("v1/new")))
    v2.create_api_mapping(**DOMAIN, ApiId=api, Stage="b", ApiMappingKey="v1")
    for mode, expected in [
        ("BASE_PATH_MAPPING_ONLY", ["/b/new", "/b/old"]),
        ("ROUTING_RULE_ONLY", ["/a/v1/new", 403]),
        ("ROUTING_RULE_THEN_BASE_PATH_MAPPING", ["/a/v1/new", "/b/old"]),
    ]:
        patch = replace("/routingMode", mode)
        three[0].client().update_domain_name(domainName=NAME, patchOperations=patch)
        assert [reached(three, path) for path in ["/v1/new", "/v1/old"]] == expected, mode
    for path, expected in [("/v1/new", f"{made['RoutingRuleId']} -"), ("/v1/old", "- v1")]:
        url = f"http://{three[0].address('gateway')}{path}"
        request = fetch(url, headers={"Host": "a.rules.example.com"}).headers["x-amzn-RequestId"]
        assert accesses(three[0], request) == [f"{request} {expected}"]


def test_base_paths_are_text_once_one_has_levels(three: list[Node], v2: Turns, api: str) -> None:
    v2.create_api_mapping(**DOMAIN, ApiId=api, Stage="a", ApiMappingKey="orders")
    assert reached(three, "/ordersandmore") == 403
    v2.create_api_mapping(**DOMAIN, ApiId=api, Stage="b", ApiMappingKey="orders/v1")
    for path, expected in [
        ("/ordersandmore", "/a/andmore"),
        ("/orders/v1/x", "/b/x"),
        ("/orders/v2/x", "/a/v2/x"),
        ("/order", 403),
        ("/orders../x", 400),
        ("/orders%2e%2e/x", 400),
    ]:
        assert reached(three, path) == expected, path


def test_rules_have_permissions_of_their_own(three: list[Node], v2: Turns, api: str) -> None:
    first = v2.create_routing_rule(**DOMAIN, **rule(api, 1))["RoutingRuleId"]
    new = {
        "NumericGreaterThan": {"apigateway:Request/Priority": 100},
        "ForAnyValue:StringLike": {"apigateway:Request/ConditionBasePaths": "orders*"},
        "StringEquals": {"aws:ResourceTag/team": "shop"},
    }
    old = {"NumericGreaterThan": {"apigateway:Resource/Priority": 100}}
    mode = {"StringLike": {"apigateway:Request/RoutingMode": "*API_MAPPING*"}}
    with user(
        three[0].client("iam"),
        "router",
        statement(["apigateway:GET", "apigateway:POST", "apigateway:DELETE"]),
        statement("apigateway:CreateRoutingRule", RULES + "*", Condition=new),
        statement("apigateway:UpdateRoutingRule", RULES + "*", Condition=old),
        statement("apigateway:PATCH", Condition=mode),
    ) as keys:
        own = three[1].client("apigatewayv2", **keys)
        made = own.create_routing_rule(**DOMAIN, **rule(api, 101, base("orders/v1")))
        own.put_routing_rule(**DOMAIN, RoutingRuleId=made["RoutingRuleId"], **rule(api, 102))
        own.update_domain_name(**DOMAIN, RoutingMode="API_MAPPING_ONLY")
        for call, members in [
            (own.create_routing_rule, rule(api, 2, base("orders"))),
            (own.create_routing_rule, rule(api, 200, base("users"))),
            (own.put_routing_rule, rule(api, 200) | {"RoutingRuleId": first}),
            (own.get_routing_rule, {"RoutingRuleId": first}),
            (own.delete_routing_rule, {"RoutingRuleId": first}),
            (own.list_routing_rules, {}),
            (own.update_domain_name, {"RoutingMode": "ROUTING_RULE_ONLY"}),
        ]:
            refused(functools.partial(call, **DOMAIN, **members), "AccessDeniedException", 403)
