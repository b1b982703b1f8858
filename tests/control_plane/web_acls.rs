//! The calls that WAFv2 rejects.

use serde_json::{Value, json};

use crate::plane::{Plane, Rejected, Service, merged};

const WAF: Service = Service::Json { name: "wafv2", target: "AWSWAF_20190729" };
const INVALID: &str = "WAFInvalidParameterException";
const MISSING: &str = "WAFNonexistentItemException";
const LIMIT: &str = "WAFLimitsExceededException";
const NO_SET: &str =
    "arn:aws:wafv2:us-east-1:000000000000:regional/ipset/a/00000000-0000-0000-0000-000000000000";
const NO_STAGE: &str = "arn:aws:apigateway:us-east-1::/restapis/absent/stages/live";
const BALANCER: &str = "arn:aws:elasticloadbalancing:us-east-1:000000000000:loadbalancer/app/a/1";

fn visibility(name: &str) -> Value {
    json!({"SampledRequestsEnabled": true, "CloudWatchMetricsEnabled": false, "MetricName": name})
}

fn rule(name: &str, statement: &Value) -> Value {
    json!({
        "Name": name,
        "Priority": 0,
        "Statement": statement,
        "Action": {"Block": {}},
        "VisibilityConfig": visibility(name),
    })
}

#[actix::test]
async fn invalid_calls_are_rejected() {
    let named = json!({"Name": "rejected", "Scope": "REGIONAL"});
    let new_acl = json!({"DefaultAction": {"Allow": {}}, "VisibilityConfig": visibility("all")});
    let new_acl = merged(&named, new_acl);
    let new_set = merged(&named, json!({"IPAddressVersion": "IPV4", "Addresses": []}));
    let acl =
        |change, code, words| Rejected::new("CreateWebACL", merged(&new_acl, change), code, words);
    let set =
        |change, code, words| Rejected::new("CreateIPSet", merged(&new_set, change), code, words);
    let resource = |action, arn: &str, code, words| {
        Rejected::new(action, json!({"ResourceArn": arn}), code, words)
    };
    let rate = json!({"RateBasedStatement": {"Limit": 10, "AggregateKeyType": "IP"}});
    let no_set = json!({"IPSetReferenceStatement": {"ARN": NO_SET}});
    let cases = [
        acl(json!({"Scope": "CLOUDFRONT"}), INVALID, "scope CLOUDFRONT"),
        acl(json!({"Rules": [rule("a", &no_set)]}), MISSING, NO_SET),
        acl(json!({"Rules": [rule("a", &rate), rule("b", &rate)]}), INVALID, "riority"),
        acl(json!({"CaptchaConfig": 1}), INVALID, "CaptchaConfig"),
        acl(json!({"Rule": [rule("a", &rate)]}), INVALID, "Unknown member Rule:"),
        acl(json!({"CustomResponseBodies": {"a": 1}}), INVALID, "Bodies.a: expected"),
        acl(json!({"AnalyticsConfig": {}}), "ValidationException", "not"),
        acl(json!({"CaptchaConfig": {"a": "b".repeat(1 << 20)}}), LIMIT, "too large"),
        set(json!({"Addresses": [1]}), INVALID, "Addresses[0]: expected a string"),
        set(json!({"Addresses": ["::1/128"]}), INVALID, "::1/128"),
        set(json!({"Tags": [{"Key": "aws:a", "Value": ""}]}), INVALID, "aws:a"),
        set(json!({"Name": "a/b"}), "ValidationException", "'name'"),
        Rejected::new(
            "ListIPSets",
            json!({"Scope": "REGIONAL", "NextMarker": "!"}),
            INVALID,
            "NextMarker",
        ),
        Rejected::new("GetWebACL", json!({"ARN": NO_SET}), INVALID, "regional/webacl/NAME/ID"),
        resource("GetWebACLForResource", BALANCER, INVALID, "only with its own stages"),
        resource("GetWebACLForResource", &NO_STAGE.replace("east", "west"), INVALID, "own"),
        resource("DisassociateWebACL", NO_STAGE, MISSING, NO_STAGE),
        resource("GetLoggingConfiguration", NO_SET, MISSING, "LoggingConfiguration"),
        Rejected::new(
            "PutLoggingConfiguration",
            json!({}),
            "WAFInvalidOperationException",
            "PutLoggingConfiguration",
        ),
    ];
    let plane = Plane::start(WAF).await;
    plane.assert_rejects(cases).await;
    // The rejected calls have stored nothing, so the names are free.
    plane.call("CreateWebACL", &new_acl).await.expect("a web ACL");
    plane.call("CreateIPSet", &new_set).await.expect("an IP set");
}
