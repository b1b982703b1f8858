"""Managed rule groups on running nodes, in stacks, and across an upgrade."""

import gzip

import pytest
from botocore.exceptions import ClientError

import stacks
from acl_rules import (
    AS_IS,
    BLOCK,
    COUNT,
    counted,
    has,
    listed,
    managed,
    matching,
    protect,
    protected_api,
    samples,
    update,
)
from conftest import AS_AT_AWS, fetch, nodes, refused, serve
from http_apis import url
from identities import statement, user

INJECTION = "?id=1%27%20or%201=1--"
SQL = "sql/SQLi_QUERYARGUMENTS"


def test_a_group_counts_by_route_on_all_nodes_and_then_blocks(three, backend):
    api, acl = protected_api(three, backend, {"sql": (managed("SQLi"), COUNT)})
    api.route("GET /items/{id}", url(f"http://{backend}/echo"))
    paths = [f"/items/{n}{INJECTION}" for n in range(3)] + [f"/a{INJECTION}", "/items/1?q=O'Brien"]
    assert {api.ask(f"GET {path}").status for path in paths} == {200}
    assert counted(three[1], acl) == {(SQL, "GET /items/{id}", True): 3, (SQL, "$default", True): 1}
    sample = samples(three[2], acl, "sql")[0]
    assert sample["RuleNameWithinRuleGroup"] == "AWS#AWSManagedRulesSQLiRuleSet#SQLi_QUERYARGUMENTS"
    assert sample["Labels"] == [{"Name": "awswaf:managed:aws:sql-database:SQLi_QueryArguments"}]
    update(three[0], acl, {"sql": (managed("SQLi"), AS_IS)})
    assert [api.ask(f"GET {path}").status for path in paths] == [403] * 4 + [200]
    assert counted(three[0], acl) == {}
    assert "No service or web ACL has the name none" in three[0].command("counted", "none").stderr


def test_counts_need_the_permission_for_their_web_acl(one, backend):
    mine, other = (protected_api([one], backend, {})[1] for _ in range(2))
    allowed = statement("wafv2:GetSampledRequests", mine["ARN"])
    with user(one.client("iam"), "counting", allowed) as keys:
        signer = {
            "TURNPIKE_ROOT_ACCESS_KEY_ID": keys["key"],
            "TURNPIKE_ROOT_SECRET_ACCESS_KEY": keys["secret"],
        }
        assert one.command("counted", mine["Name"], **signer).returncode == 0
        assert "not authorized" in one.command("counted", other["Name"], **signer).stderr


def test_long_and_compressed_bodies_of_a_rest_api_are_inspected(one, backend):
    integration = {"type": "http_proxy", "httpMethod": "ANY", "uri": f"http://{backend}/echo"}
    compression = {"x-amazon-apigateway-minimum-compression-size": 1_000_000}
    address = serve(one, {"/notes": {"post": (integration, {})}}, **compression)("/notes")
    rules = {"sql": (managed("SQLi"), COUNT), "bad": (managed("KnownBadInputs"), AS_IS)}
    acl = protect(one, f"/restapis/{address.split('/')[-3]}/stages/prod", rules)
    for last, status in ("a", 200), ("a'--", 200), ("${jndi:a}", 403):
        body = gzip.compress(("[" + '"it\'s (a)",' * 1400 + f'"{last}"]').encode())
        assert fetch(address, "POST", {"Content-Encoding": "gzip"}, body).status == status
    assert counted(one, acl) == {("sql/SQLi_BODY", "POST /notes", True): 1}
    assert fetch(address, "PROPFIND").text == '{"message":"Forbidden"}'
    assert fetch(address, "POST", {"Host": "localhost"}).status == 403


def test_groups_are_listed_and_described(one):
    waf, scope = one.client("wafv2"), {"Scope": "REGIONAL"}
    groups = waf.list_available_managed_rule_groups(**scope)["ManagedRuleGroups"]
    assert len(groups) == 4 and all("not AWS's" in it["Description"] for it in groups)
    named = managed("Common")["ManagedRuleGroupStatement"] | scope
    group = waf.describe_managed_rule_group(**named)
    assert (group["Capacity"], len(group["Rules"]), len(group["AvailableLabels"])) == (700, 22, 22)
    assert waf.list_available_managed_rule_group_versions(**named)["Versions"] == [
        {"Name": "Turnpike_1"}
    ]
    missing = lambda: waf.describe_managed_rule_group(**named, VersionName="a")
    refused(missing, "WAFNonexistentItemException", 400)
    for match, message in [
        (managed("BotControl"), "uses ManagedRuleGroupStatement AWSManagedRulesBotControlRuleSet"),
        (managed("Common", Version="Turnpike_0"), "omit it, or use Turnpike_1"),
    ]:
        with pytest.raises(ClientError, match=message):
            protect(one, "", {"r": (match, AS_IS)})


def test_a_stack_warns_of_unknown_overrides_and_does_not_drift(one):
    header = matching("SingleHeader", "a", Name="User-Agent")
    rules = {
        "core": (managed("Common", ExcludedRules=[{"Name": "Gone_BODY"}]), AS_IS),
        "agent": (header, BLOCK),
    }
    stack = stacks.Stack(one).create({"Resources": {"Acl": stacks.web_acl(*listed(rules))}})
    assert "has no rule Gone_BODY" in stack.warnings()["Acl"] and stack.drifts() == {}
    named = dict(zip(("Name", "Id", "Scope"), stack.ids()["Acl"].split("|"), strict=True))
    shown = one.client("wafv2").get_web_acl(**named)["WebACL"]["Rules"][1]["Statement"]
    assert shown == matching("SingleHeader", "a", Name="user-agent")


def test_what_only_aws_rejects_gets_a_warning(tmp_path, one):
    single = {"Statements": [has("UriPath", "a")]}
    with nodes(tmp_path, 1, lambda _: {"environment": AS_AT_AWS}) as (strict,):
        for it in {"AndStatement": single}, {"OrStatement": single}:
            rules = {"r": (it, BLOCK)}
            answer = one.client("wafv2").check_capacity(Scope="REGIONAL", Rules=listed(rules))
            assert "AWS rejects" in answer["ResponseMetadata"]["HTTPHeaders"]["x-turnpike-warning"]
            with pytest.raises(ClientError, match="WAFInvalidParameterException"):
                protect(strict, "", rules)
