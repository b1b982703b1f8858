"""Rules of web ACLs, and the stages that they protect."""

import itertools
import json
import time

from http_apis import HttpApi, url

numbers = itertools.count()
ALLOW, BLOCK, COUNT = {"Allow": {}}, {"Block": {}}, {"Count": {}}
#: The `OverrideAction` that leaves a group its own actions.
AS_IS = {"None": {}}
BODIES = {"tea": {"ContentType": "TEXT_PLAIN", "Content": "No coffee"}}


def visible(name):
    return {"MetricName": name, "SampledRequestsEnabled": True, "CloudWatchMetricsEnabled": True}


def has(field, text, position="CONTAINS", **settings):
    statement = {
        "FieldToMatch": {field: settings},
        "SearchString": text.encode(),
        "PositionalConstraint": position,
        "TextTransformations": [{"Priority": 0, "Type": "NONE"}],
    }
    return {"ByteMatchStatement": statement}


def managed(group, **more):
    name = f"AWSManagedRules{group}RuleSet"
    return {"ManagedRuleGroupStatement": {"VendorName": "AWS", "Name": name, **more}}


def listed(rules):
    """Converts `{name: (statement, action)}` to the member `Rules`."""
    return [
        {
            "Name": rule,
            "Priority": priority,
            "Statement": statement,
            "OverrideAction" if "RuleGroup" in min(statement) else "Action": action,
            "VisibilityConfig": visible(rule),
        }
        for priority, (rule, (statement, action)) in enumerate(rules.items())
    ]


def protected_api(nodes, backend, rules):
    """Returns an HTTP API that passes on all requests, and its web ACL."""
    api = HttpApi(nodes)
    api.route("$default", url(f"http://{backend}/echo"))
    return api, protect(nodes[0], f"/apis/{api.id}/stages/$default", rules)


def update(node, acl, rules):
    client = node.client("wafv2")
    named = {"Name": acl["Name"], "Id": acl["Id"], "Scope": "REGIONAL"}
    return client.update_web_acl(
        **named,
        LockToken=client.get_web_acl(**named)["LockToken"],
        DefaultAction=ALLOW,
        VisibilityConfig=visible("all"),
        Rules=listed(rules),
    )


def samples(node, acl, rule):
    window = {"StartTime": time.time() - 600, "EndTime": time.time() + 60}
    return node.client("wafv2").get_sampled_requests(
        WebAclArn=acl["ARN"], RuleMetricName=rule, Scope="REGIONAL", TimeWindow=window, MaxItems=100
    )["SampledRequests"]


def counted(node, acl):
    """The output of `turnpike counted` as `{(rule, route, would block): requests}`."""
    rows = json.loads(node.command("counted", acl["Name"], "--output", "json").stdout)["counted"]
    return {(it["rule"], it["route"], it["wouldBlock"]): it["requests"] for it in rows}


def protect(node, stage, rules, default=ALLOW):
    """Associates a new web ACL of `{name: (statement, action)}` with a stage's path in ARNs."""
    client, name = node.client("wafv2"), f"requests-{next(numbers)}"
    acl = client.create_web_acl(
        Name=name,
        Scope="REGIONAL",
        DefaultAction=default,
        VisibilityConfig=visible(name),
        CustomResponseBodies=BODIES,
        Rules=listed(rules),
    )["Summary"]
    client.associate_web_acl(WebACLArn=acl["ARN"], ResourceArn=stage_arn(stage))
    return acl


def stage_arn(path):
    return f"arn:aws:apigateway:us-east-1::{path}"


def matching(field, pattern, **settings):
    statement = {
        "FieldToMatch": {field: settings},
        "RegexString": pattern,
        "TextTransformations": [{"Priority": 0, "Type": "NONE"}],
    }
    return {"RegexMatchStatement": statement}


def doctor(node):
    flags = ("--data", node.data, "--admin", node.address("admin"), "--output", "json")
    findings = json.loads(node.command("doctor", "--bootstrap", *flags).stdout)["findings"]
    return [f"{it['state']} {it['check']}: {it['message']}" for it in findings]
