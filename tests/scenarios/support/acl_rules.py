"""Rules of web ACLs, and the stages that they protect."""

import itertools

numbers = itertools.count()
ALLOW, BLOCK, COUNT = {"Allow": {}}, {"Block": {}}, {"Count": {}}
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


def protect(node, stage, rules, default=ALLOW):
    """Associates a new web ACL of `{name: (statement, action)}` with a stage's path in ARNs."""
    client, name = node.client("wafv2"), f"requests-{next(numbers)}"
    acl = client.create_web_acl(
        Name=name,
        Scope="REGIONAL",
        DefaultAction=default,
        VisibilityConfig=visible(name),
        CustomResponseBodies=BODIES,
        Rules=[
            {
                "Name": rule,
                "Priority": priority,
                "Statement": statement,
                "Action": action,
                "VisibilityConfig": visible(rule),
            }
            for priority, (rule, (statement, action)) in enumerate(rules.items())
        ],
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
