"""WAFv2's operations: resources, associations, permissions, and rules that are not enforced."""

import json
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import botocore.credentials
import botocore.exceptions
import pytest

from acl_rules import doctor
from conftest import KEY, SECRET, eventually, fetch, nodes, plain, refused
from identities import statement, user
from signatures import signed

INVALID, MISSING = "WAFInvalidParameterException", "WAFNonexistentItemException"
IN_USE, LIMIT = "WAFAssociatedItemException", "WAFLimitsExceededException"
SEEN = {"SampledRequestsEnabled": True, "CloudWatchMetricsEnabled": False}
PLAIN = [{"Priority": 0, "Type": "NONE"}]
EVERYONE = {
    "SizeConstraintStatement": {
        "FieldToMatch": {"Method": {}},
        "ComparisonOperator": "GT",
        "Size": 0,
        "TextTransformations": PLAIN,
    }
}
GEO = {"GeoMatchStatement": {"CountryCodes": ["AQ"]}}
VISIBLE = {"VisibilityConfig": SEEN | {"MetricName": "all"}}
#: The members of a creation, apart from the name and the scope.
DEFAULTS = {
    "WebACL": VISIBLE | {"DefaultAction": {"Allow": {}}},
    "RuleGroup": VISIBLE | {"Capacity": 100},
    "IPSet": {"IPAddressVersion": "IPV4", "Addresses": []},
    "RegexPatternSet": {"RegularExpressionList": [{"RegexString": "^/a"}]},
}


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """Two nodes, of which only the second stores rules that are not enforced."""
    place = lambda n: {"environment": {"TURNPIKE_WEB_ACL_UNSUPPORTED": ["reject", "store"][n - 1]}}
    with nodes(tmp_path_factory.mktemp("waf"), 2, place) as started:
        yield started


@pytest.fixture(scope="module")
def clients(pair):
    return [node.client("wafv2") for node in pair]


@pytest.fixture
def waf(clients):
    return clients[0]


def rule(name, match=EVERYONE, priority=0, **more):
    is_group = "RuleGroupReferenceStatement" in match
    action = {"OverrideAction": {"None": {}}} if is_group else {"Action": {"Block": {}}}
    visible = {"VisibilityConfig": SEEN | {"MetricName": name}}
    return {"Name": name, "Priority": priority, "Statement": match, **action, **visible, **more}


class Resource:
    """A resource of any type, which tracks its lock token."""

    def __init__(self, client, kind, **members):
        self.client, self.kind = client, kind
        members = {"Name": uuid.uuid4().hex, "Scope": "REGIONAL"} | DEFAULTS[kind] | members
        self.summary = client._make_api_call(f"Create{kind}", members)["Summary"]
        self.arn, self.token = self.summary["ARN"], self.summary["LockToken"]
        self.name = self.summary["Name"]

    def call(self, verb, client=None, **members):
        named = {"Name": self.name, "Scope": "REGIONAL", "Id": self.summary["Id"]}
        return (client or self.client)._make_api_call(verb + self.kind, named | members)

    def get(self, client=None):
        return self.call("Get", client)[self.kind]

    def update(self, client=None, **members):
        members = DEFAULTS[self.kind] | {"LockToken": self.token} | members
        members = {k: it for k, it in members.items() if k not in ("Capacity", "IPAddressVersion")}
        self.token = self.call("Update", client, **members)["NextLockToken"]

    def delete(self, client=None):
        self.call("Delete", client, LockToken=self.token)

    def reference(self):
        field = {"FieldToMatch": {"UriPath": {}}, "TextTransformations": PLAIN}
        more = field if self.kind == "RegexPatternSet" else {}
        return {f"{self.kind}ReferenceStatement": {"ARN": self.arn, **more}}


class Stage:
    """A stage of a new API."""

    def __init__(self, node, kind="REST", **tags):
        self.is_rest = kind == "REST"
        self.client = client = node.client("apigateway" if self.is_rest else "apigatewayv2")
        if self.is_rest:
            api = client.create_rest_api(name="protected", tags=tags)
            self.api, root = api["id"], api["rootResourceId"]
            method = {"restApiId": self.api, "resourceId": root, "httpMethod": "GET"}
            client.put_method(**method, authorizationType="NONE")
            templates = {"application/json": '{"statusCode": 200}'}
            client.put_integration(**method, type="MOCK", requestTemplates=templates)
            client.put_method_response(**method, statusCode="200")
            client.put_integration_response(**method, statusCode="200")
        else:
            selection = {"RouteSelectionExpression": "$request.body.a"} if kind != "HTTP" else {}
            self.api = client.create_api(Name="protected", ProtocolType=kind, **selection)["ApiId"]
        apis = "restapis" if self.is_rest else "apis"
        self.arn = f"arn:aws:apigateway:us-east-1::/{apis}/{self.api}/stages/live"
        self.create()

    def create(self):
        if self.is_rest:
            return self.client.create_deployment(restApiId=self.api, stageName="live")
        return self.client.create_stage(ApiId=self.api, StageName="live")

    def delete(self):
        if self.is_rest:
            return self.client.delete_stage(restApiId=self.api, stageName="live")
        return self.client.delete_stage(ApiId=self.api, StageName="live")

    def delete_api(self):
        if self.is_rest:
            return self.client.delete_rest_api(restApiId=self.api)
        return self.client.delete_api(ApiId=self.api)

    def protect(self, web_acl, client=None):
        (client or web_acl.client).associate_web_acl(WebACLArn=web_acl.arn, ResourceArn=self.arn)

    def web_acl(self, client):
        return client.get_web_acl_for_resource(ResourceArn=self.arn).get("WebACL", {}).get("ARN")


def failure(call):
    """The code and message of a call's error, or None."""
    try:
        call()
    except botocore.exceptions.ClientError as error:
        return "{Code}: {Message}".format(**error.response["Error"])
    return None


def raw(node, operation, members):
    """Makes a call without boto3, which validates input and drops Turnpike's own members."""
    headers = {"X-Amz-Target": f"AWSWAF_20190729.{operation}"}
    keys, body = botocore.credentials.Credentials(KEY, SECRET), json.dumps(members).encode()
    return signed(node.admin + "/", keys, "POST", body, headers=headers, service="wafv2").json()


BLOCKS = [f"10.{number // 256}.{number % 256}.0/24" for number in range(10_000)]
CHANGES = {
    "WebACL": {"Rules": [rule("a")], "TokenDomains": ["example.com"]},
    "RuleGroup": {"Rules": [rule("a", RuleLabels=[{"Name": "seen"}])]},
    "IPSet": {"Addresses": BLOCKS},
    "RegexPatternSet": {"RegularExpressionList": [{"RegexString": "b+"}]},
}


@pytest.mark.parametrize("kind", CHANGES)
def test_a_resource_is_created_replaced_listed_tagged_and_deleted(clients, kind):
    waf, other = clients
    tags = [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}]
    made, second = Resource(waf, kind, Description="first", Tags=tags), Resource(waf, kind)
    path = f"regional/{kind.lower()}/{made.name}/{made.summary['Id']}"
    assert made.arn == f"arn:aws:wafv2:us-east-1:000000000000:{path}"
    assert made.get(other).items() >= (DEFAULTS[kind] | {"Description": "first"}).items()
    refused(lambda: Resource(other, kind, Name=made.name), "WAFDuplicateItemException", 400)
    refused(lambda: made.call("Get", Name=second.name), MISSING, 400)

    listed, marker = [], {}
    while marker is not None:
        page = other._make_api_call(f"List{kind}s", {"Scope": "REGIONAL", "Limit": 1, **marker})
        listed += page[f"{kind}s"]
        marker = {"NextMarker": page["NextMarker"]} if "NextMarker" in page else None
    assert listed.count(made.summary) == listed.count(second.summary) == 1

    waf.untag_resource(ResourceARN=made.arn, TagKeys=["a"])
    old = made.token
    made.update(other, **CHANGES[kind])
    shown = made.get()
    assert shown.items() >= (DEFAULTS[kind] | CHANGES[kind]).items() and "Description" not in shown
    found = other.list_tags_for_resource(ResourceARN=made.arn)["TagInfoForResource"]
    assert found == {"ResourceARN": made.arn, "TagList": tags[1:]}
    refused(lambda: made.update(LockToken=old), "WAFOptimisticLockException", 400)
    refused(lambda: made.call("Delete", LockToken=old), "WAFOptimisticLockException", 400)
    made.delete()
    refused(lambda: made.get(other), MISSING, 400)


def test_capacities_and_labels_are_computed(waf):
    rules = [rule("a", RuleLabels=[{"Name": "seen"}])]
    rules.append(rule("b", {"LabelMatchStatement": {"Scope": "LABEL", "Key": "seen"}}, 1))
    response = {"ResponseCode": 429, "CustomResponseBodyKey": "elsewhere"}
    custom = [rules[0], rules[1] | {"Action": {"Block": {"CustomResponse": response}}}]
    assert waf.check_capacity(Scope="REGIONAL", Rules=custom)["Capacity"] == 2
    refused(lambda: Resource(waf, "RuleGroup", Rules=rules, Capacity=1), LIMIT, 400)
    group = Resource(waf, "RuleGroup", Rules=rules, Capacity=2)
    shown = waf.get_rule_group(ARN=group.arn)["RuleGroup"]
    namespace = f"awswaf:000000000000:rulegroup:{group.name}:"
    assert shown["LabelNamespace"] == namespace and shown["ConsumedLabels"] == [{"Name": "seen"}]
    assert shown["AvailableLabels"] == [{"Name": namespace + "seen"}]
    refused(lambda: group.update(Rules=[*rules, rule("c", priority=2)]), LIMIT, 400)
    assert Resource(waf, "WebACL", Rules=[rule("a", group.reference())]).get()["Capacity"] == 2


NEW_ACL = DEFAULTS["WebACL"] | {"Name": "rejected", "Scope": "REGIONAL"}


def test_a_client_reads_the_error_of_an_invalid_call(waf):
    """`tests/control_plane/web_acls.rs` has the table of rejected calls."""
    error = failure(lambda: waf.create_web_acl(**NEW_ACL | {"Scope": "CLOUDFRONT"}))
    assert error.startswith(INVALID) and "scope CLOUDFRONT" in error


def rate(**members):
    return {"RateBasedStatement": {"Limit": 10, "AggregateKeyType": "IP", **members}}


def responding(name):
    response = {"ResponseCode": 429, "ResponseHeaders": [{"Name": name, "Value": "1"}]}
    return rule("a", Action={"Block": {"CustomResponse": response}})


RATE = "Statement.RateBasedStatement"
NESTED = f"{RATE}.ScopeDownStatement.NotStatement.Statement"
RESERVED = ("date", "Keep-Alive", "X-Amzn-Requestid", "apigw-requestid", "Content-Length")
nested = lambda it: rule("a", rate(ScopeDownStatement={"NotStatement": {"Statement": it}}))
#: Rules, each with the error's words after the rule's own path.
MALFORMED = [
    (rule("a", rate(ScopedownStatement=EVERYONE)), f"{RATE}.ScopedownStatement: expected one of A"),
    (rule("a", rate(), ScopeDownStatement=EVERYONE), "ScopeDownStatement: expected one of Action"),
    (rule("a", rate(EvaluationWindowSec=60.5)), f"{RATE}.EvaluationWindowSec: expected an integer"),
    (rule("a", Action={"Block": {"Limit": 1}}), "Action.Block.Limit: expected one of Custom"),
    (rule("a", Action={"Block": True}), "Action.Block: expected an object"),
    (rule("a", RuleLabels={"Name": "a"}), "RuleLabels: expected a list"),
    (rule("a", RuleLabels=[None]), "RuleLabels[0]: expected an object"),
    (
        rule("a", VisibilityConfig=SEEN | {"MetricName": "a", "SampledRequestsEnabled": "true"}),
        "VisibilityConfig.SampledRequestsEnabled: expected true or false",
    ),
    (
        nested({"GeoMatchStatement": {"CountryCodes": ["AQ", 7]}}),
        f"{NESTED}.GeoMatchStatement.CountryCodes[1]: expected a string",
    ),
    (
        nested({"ByteMatchStatement": {"SearchString": "a"}}),
        f"{NESTED}.ByteMatchStatement.SearchString: expected a Base64 string",
    ),
    (
        nested({"XssMatchStatement": {"FieldToMatch": {"UriPath": {"Name": "a"}}}}),
        f"{NESTED}.XssMatchStatement.FieldToMatch.UriPath.Name: expected an empty object",
    ),
    *[
        (responding(it), "Action.Block.CustomResponse.ResponseHeaders: a custom response cannot")
        for it in RESERVED
    ],
]


@pytest.mark.parametrize("kind", ["WebACL", "RuleGroup"])
def test_a_malformed_rule_is_rejected_with_its_path(pair, waf, kind):
    made = Resource(waf, kind)
    new = DEFAULTS[kind] | {"Name": "rejected", "Scope": "REGIONAL"}
    changed = new | {"Name": made.name, "Id": made.summary["Id"], "LockToken": made.token}
    calls = {
        f"Create{kind}": new,
        f"Update{kind}": changed | {"Capacity": None},
        "CheckCapacity": {"Scope": "REGIONAL"},
    }
    for operation, members in calls.items():
        for malformed, words in MALFORMED:
            error = raw(pair[1], operation, members | {"Rules": [malformed]})
            assert error.get("__type") == INVALID and f"Rules[0].{words}" in str(error), error
    made.delete()


def test_a_definition_that_is_too_deep_is_rejected_and_its_audit_event_is_readable(pair):
    deep = json.loads('{"a":' * 125 + "{}" + "}" * 125)
    error = raw(pair[0], "CreateWebACL", NEW_ACL | {"Name": "too-deep", "CaptchaConfig": deep})
    assert error["__type"] == LIMIT
    trail = pair[0].client("cloudtrail")
    eventually(lambda: "too-deep" in str(trail.lookup_events()["Events"]))


def test_features_that_are_missing_have_empty_lists(waf):
    assert plain(waf.list_logging_configurations(Scope="REGIONAL")) == {"LoggingConfigurations": []}


@pytest.mark.parametrize("kind", ["REST", "HTTP", "WEBSOCKET"])
def test_an_association_lasts_until_it_is_replaced_or_its_stage_is_deleted(pair, clients, kind):
    (waf, other), stage = clients, Stage(pair[0], kind)
    first, second = Resource(waf, "WebACL"), Resource(waf, "WebACL")
    stage.protect(first)
    assert stage.web_acl(other) == first.arn
    listed = lambda **more: other.list_resources_for_web_acl(WebACLArn=first.arn, **more)
    assert listed(ResourceType="API_GATEWAY")["ResourceArns"] == [stage.arn]
    assert listed()["ResourceArns"] == []
    if stage.is_rest:
        assert stage.client.get_stages(restApiId=stage.api)["item"][0]["webAclArn"] == first.arn
    refused(first.delete, IN_USE, 400)
    stage.protect(second)
    first.delete()
    for _ in range(2):
        waf.disassociate_web_acl(ResourceArn=stage.arn)
        assert stage.web_acl(other) is None
    stage.protect(second)
    stage.delete()
    stage.create()
    assert stage.web_acl(other) is None
    stage.protect(second)
    stage.delete_api()
    second.delete()


def test_of_two_conflicting_calls_on_different_nodes_exactly_one_succeeds(pair, clients):
    (waf, other), stage = clients, Stage(pair[0])
    with ThreadPoolExecutor(2) as pool:
        for _ in range(3):
            used, acl, name = Resource(waf, "IPSet"), Resource(waf, "WebACL"), uuid.uuid4().hex
            rules = [rule("a", used.reference())]
            for calls in [
                (used.delete, lambda: Resource(other, "RuleGroup", Rules=rules)),
                (acl.delete, lambda: stage.protect(acl, other)),
                [lambda it=it: Resource(it, "IPSet", Name=name) for it in clients],
            ]:
                results = list(pool.map(failure, calls))
                assert results.count(None) == 1, results


def test_a_referenced_resource_cannot_be_deleted(waf):
    patterns = Resource(waf, "RegexPatternSet")
    group = Resource(waf, "RuleGroup", Rules=[rule("a", patterns.reference())])
    acl = Resource(waf, "WebACL", Rules=[rule("a", group.reference())])
    for used, by in ((patterns, group), (group, acl)):
        error = failure(used.delete)
        assert error.startswith(IN_USE) and by.name in error
    for resource in (acl, group, patterns):
        resource.delete()


def test_rules_that_are_not_enforced_are_rejected_or_reported(pair, clients):
    (rejecting, storing), rules = clients, [rule("polar", GEO)]
    group = Resource(rejecting, "RuleGroup")
    acl = Resource(rejecting, "WebACL", Rules=[rule("shared", group.reference())])
    for call in (
        lambda: Resource(rejecting, "WebACL", Rules=rules),
        lambda: group.update(Rules=rules),
    ):
        error = failure(call)
        assert error.startswith(INVALID) and "polar uses GeoMatchStatement" in error
        assert "--web-acl-unsupported store" in error
    assert "UnenforcedRules" not in raw(pair[0], "GetWebACL", {"ARN": acl.arn})
    group.update(storing, Rules=rules)
    shown = raw(pair[0], "GetWebACL", {"ARN": acl.arn})["UnenforcedRules"]
    assert shown == [{"Rule": "shared/polar", "Feature": "GeoMatchStatement"}]
    stage = Stage(pair[0])
    refused(lambda: stage.protect(acl), INVALID, 400)
    stage.protect(acl, storing)
    finding = "the rule shared/polar is not enforced, because it uses GeoMatchStatement"
    assert f"warning web ACL {acl.name}: {finding}" in doctor(pair[1])


def test_an_update_of_a_rule_group_is_checked_with_its_web_acls(waf):
    group = Resource(waf, "RuleGroup", Rules=[rule("a")])
    override = [{"Name": "a", "ActionToUse": {"Count": {}}}]
    match = {"RuleGroupReferenceStatement": {"ARN": group.arn, "RuleActionOverrides": override}}
    acl = Resource(waf, "WebACL", Rules=[rule("shared", match)])
    error = failure(lambda: group.update(Rules=[rule("later")]))
    assert error.startswith(f"{INVALID}: The change would break the web ACL {acl.name}")


def test_a_limited_user_needs_the_resource_its_references_and_the_stage(pair, waf):
    own = "arn:aws:wafv2:*:*:regional/*/own-*/*"
    team = {"StringEquals": {"aws:ResourceTag/team": "a"}}
    allowed = statement("wafv2:*", own), statement("apigateway:SetWebACL", Condition=team)
    untagged = statement("wafv2:TagResource", effect="Deny")
    foreign, addresses = Resource(waf, "WebACL"), Resource(waf, "IPSet")
    mine, theirs = Stage(pair[0], team="a"), Stage(pair[0], "HTTP")
    with user(pair[0].client("iam"), "limited", *allowed, untagged) as keys:
        limited = pair[0].client("wafv2", **keys)
        acl = Resource(limited, "WebACL", Name="own-acl")
        mine.protect(acl)
        assert mine.web_acl(limited) == acl.arn
        limited.disassociate_web_acl(ResourceArn=mine.arn)
        mine.protect(foreign)
        theirs.protect(acl, waf)
        for number, call in enumerate(
            [
                lambda: Resource(limited, "IPSet"),
                lambda: Resource(limited, "IPSet", Name="own-a", Tags=[{"Key": "a", "Value": ""}]),
                lambda: acl.update(Rules=[rule("a", addresses.reference())]),
                lambda: limited.list_web_acls(Scope="REGIONAL"),
                lambda: foreign.get(limited),
                lambda: foreign.call("Get", limited, Name=acl.name, ARN=foreign.arn),
                lambda: mine.web_acl(limited),
                lambda: mine.protect(foreign, limited),
                lambda: theirs.protect(acl),
                lambda: limited.disassociate_web_acl(ResourceArn=mine.arn),
                lambda: limited.disassociate_web_acl(ResourceArn=theirs.arn),
            ]
        ):
            assert str(failure(call)).startswith("AccessDeniedException"), number
        refused(lambda: foreign.call("Get", limited, Name=acl.name), MISSING, 400)


def test_the_managed_policy_allows_lists(pair):
    iam, arn = pair[0].client("iam"), "arn:aws:iam::aws:policy/AWSWAFReadOnlyAccess"
    with user(iam, "reader") as keys:
        iam.attach_user_policy(UserName="reader", PolicyArn=arn)
        reader = pair[0].client("wafv2", **keys)
        reader.list_ip_sets(Scope="REGIONAL")
        refused(lambda: Resource(reader, "IPSet"), "AccessDeniedException", 400)
        iam.detach_user_policy(UserName="reader", PolicyArn=arn)


def test_samples_and_limited_addresses_come_from_all_nodes(pair, waf):
    acl, stage = Resource(waf, "WebACL", Rules=[rule("rate", rate())]), Stage(pair[0])
    stage.protect(acl)
    eventually(lambda: fetch(pair[1].url(stage.api, "live", "/")).status == 403)
    window = {"StartTime": time.time() - 600, "EndTime": time.time() + 600}
    sampled = {"WebAclArn": acl.arn, "Scope": "REGIONAL", "TimeWindow": window}
    found = waf.get_sampled_requests(**sampled, RuleMetricName="rate", MaxItems=1)
    [sample] = found["SampledRequests"]
    assert (sample["Action"], sample["Request"]["ClientIP"]) == ("BLOCK", "127.0.0.1")
    found = waf.get_sampled_requests(**sampled, RuleMetricName="all", MaxItems=2)
    weights = [it["Weight"] for it in found["SampledRequests"]]
    assert 1 <= len(weights) <= 2 and sum(weights) == found["PopulationSize"]
    named = {"Scope": "REGIONAL", "WebACLName": acl.name, "WebACLId": acl.summary["Id"]}
    keys = lambda name: waf.get_rate_based_statement_managed_keys(**named, RuleName=name)
    assert keys("rate")["ManagedKeysIPV4"]["Addresses"] == ["127.0.0.1/32"]
    refused(lambda: keys("absent"), MISSING, 400)


def test_a_backup_restores_web_acls_with_their_associations(pair, waf, tmp_path):
    addresses, stage = Resource(waf, "IPSet", Addresses=["127.0.0.1/32"]), Stage(pair[0])
    acl = Resource(waf, "WebACL", Rules=[rule("a", addresses.reference())])
    stage.protect(acl)
    assert pair[0].command("cluster", "backup", tmp_path / "backup").returncode == 0
    with nodes(tmp_path, 1) as [new]:
        done = new.command("cluster", "restore", tmp_path / "backup")
        assert done.returncode == 0, done.stderr
        restored = new.client("wafv2")
        assert acl.get(restored) == acl.get() and stage.web_acl(restored) == acl.arn
        eventually(lambda: fetch(new.url(stage.api, "live", "/")).status == 403)
