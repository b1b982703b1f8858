//! Policies as tables of cases.

use serde_json::json;

use super::*;

mod agreement;
mod documents;
mod grants;

const INVOKE: &str = "execute-api:Invoke";

fn arn(resource: &str) -> String {
    format!("arn:aws:execute-api:us-east-1:123456789012:{resource}")
}

fn context(key: &str) -> Vec<String> {
    let values: &[&str] = match key {
        "aws:sourceip" => &["10.1.2.3"],
        "aws:username" => &["ann"],
        "aws:star" => &["*"],
        "aws:data" => &["AAEC"],
        "aws:principalarn" => &["arn:aws:iam::1:user/ann"],
        "aws:currenttime" => &["2026-01-02T03:04:05Z"],
        "aws:epochtime" => &["1767323045"],
        "aws:securetransport" => &["true"],
        "aws:tagkeys" => &["a", "b"],
        _ => &[],
    };
    values.iter().map(|value| (*value).to_owned()).collect()
}

fn decide(policy: &Value, action: &str, resource: &str) -> Decision {
    let policy = Policy::parse(policy).expect("a policy");
    policy.decide(&AccessRequest { action, resource, also_in: None, context: &context })
}

#[test]
fn a_statement_names_a_resource_by_either_region() {
    use Decision::{Allowed, ExplicitDeny, ImplicitDeny};
    for (effect, element, region, expected) in [
        ("Allow", "Resource", "own", Allowed),
        ("Allow", "Resource", "second", Allowed),
        ("Allow", "Resource", "third", ImplicitDeny),
        ("Deny", "Resource", "second", ExplicitDeny),
        ("Allow", "NotResource", "own", ImplicitDeny),
        ("Allow", "NotResource", "second", ImplicitDeny),
        ("Deny", "NotResource", "own", ImplicitDeny),
        ("Deny", "NotResource", "third", ExplicitDeny),
    ] {
        let mut only = json!({"Effect": effect, "Action": "*"});
        only[element] = json!(format!("arn:aws:s:{region}:1:r"));
        let policy = Policy::parse(&json!({"Version": "2012-10-17", "Statement": [only]}))
            .expect("a policy");
        let (resource, also_in) = ("arn:aws:s:own:1:r", Some("second"));
        let request = AccessRequest { action: "s:a", resource, also_in, context: &context };
        assert_eq!(policy.decide(&request), expected, "{effect} {element} {region}");
    }
}

fn statement(effect: &str, action: &str, resource: &str) -> Value {
    json!({"Effect": effect, "Action": action, "Resource": resource})
}

#[test]
fn resources_are_matched_part_by_part() {
    for (pattern, resource, matches) in [
        (arn("abc/*/GET/pets"), "abc/prod/GET/pets", true),
        (arn("abc/*/GET/pets"), "abc/prod/GET/pets/1", false),
        (arn("abc/prod/*"), "abc/prod/POST/any/thing", true),
        (arn("abc/prod/GET/pets/*"), "abc/prod/GET/pets", false),
        (arn("abc/*/pets"), "abc/prod/GET/pets", true),
        (arn("abc/p?od/GET/"), "abc/prod/GET/", true),
        (arn("abc/prod/get/pets"), "abc/prod/GET/pets", false),
        (arn("abc/prod/GET/a:b"), "abc/prod/GET/a:b", true),
        ("arn:aws:execute-api:*:*:*".to_owned(), "abc/prod/GET/pets", true),
        ("arn:aws:execute-api:*".to_owned(), "abc/prod/GET/pets", true),
        ("arn:aws:execute-api:eu-*:*:*".to_owned(), "abc/prod/GET/pets", false),
        ("arn:aws:s3:*:*:*".to_owned(), "abc/prod/GET/pets", false),
        ("*".to_owned(), "abc/prod/GET/pets", true),
        (String::new(), "abc/prod/GET/pets", false),
    ] {
        let policy =
            json!({"Version": "2012-10-17", "Statement": [statement("Allow", INVOKE, &pattern)]});
        let expected = if matches { Decision::Allowed } else { Decision::ImplicitDeny };
        assert_eq!(decide(&policy, INVOKE, &arn(resource)), expected, "{pattern} {resource}");
    }
}

#[test]
fn an_explicit_denial_overrides_everything() {
    let (allow, deny) =
        (statement("Allow", "*", "*"), statement("Deny", INVOKE, &arn("abc/prod/*")));
    for (statements, expected) in [
        (json!([allow, deny]), Decision::ExplicitDeny),
        (json!([deny, allow]), Decision::ExplicitDeny),
        (json!(allow), Decision::Allowed),
        (json!([]), Decision::ImplicitDeny),
        (json!([statement("Allow", "EXECUTE-API:invoke", "*")]), Decision::Allowed),
        (json!([statement("Allow", "execute-api:*", "*")]), Decision::Allowed),
        (json!([statement("Allow", "execute-api:ManageConnections", "*")]), Decision::ImplicitDeny),
        (json!([{"Effect": "Allow", "NotAction": "s3:*", "Resource": "*"}]), Decision::Allowed),
        (
            json!([{"Effect": "Allow", "NotAction": [INVOKE, "s3:*"], "Resource": "*"}]),
            Decision::ImplicitDeny,
        ),
        (
            json!([{"Effect": "Allow", "Action": "*", "NotResource": arn("abc/prod/*")}]),
            Decision::ImplicitDeny,
        ),
        (
            json!([{"Effect": "Allow", "Action": "*", "NotResource": arn("abc/test/*")}]),
            Decision::Allowed,
        ),
    ] {
        let policy = json!({"Version": "2012-10-17", "Statement": statements});
        assert_eq!(decide(&policy, INVOKE, &arn("abc/prod/GET/pets")), expected, "{statements}");
    }
}

#[test]
fn conditions_must_all_hold() {
    for (condition, holds) in [
        (json!({}), true),
        (json!({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}), true),
        (json!({"IpAddress": {"aws:SourceIp": ["192.168.0.0/16", "10.1.2.3"]}}), true),
        (json!({"IpAddress": {"aws:SourceIp": "10.1.2.4/31"}}), false),
        (json!({"IpAddress": {"aws:SourceIp": "::/0"}}), true),
        (json!({"NotIpAddress": {"aws:SourceIp": ["10.0.0.0/8", "1.0.0.0/8"]}}), false),
        (json!({"NotIpAddress": {"aws:SourceIp": "1.0.0.0/8"}}), true),
        (json!({"StringEquals": {"aws:UserName": "ann"}}), true),
        (json!({"StringEquals": {"aws:username": ["bob", "ann"]}}), true),
        (json!({"StringEquals": {"aws:username": "ANN"}}), false),
        (json!({"StringEquals": {"aws:username": "a*"}}), false),
        (json!({"StringEqualsIgnoreCase": {"aws:username": "ANN"}}), true),
        (json!({"StringNotEquals": {"aws:username": ["bob", "ann"]}}), false),
        (json!({"StringNotEquals": {"aws:absent": "x"}}), true),
        (json!({"StringEquals": {"aws:absent": "x"}}), false),
        (json!({"StringEqualsIfExists": {"aws:absent": "x"}}), true),
        (json!({"StringLike": {"aws:username": "a?n*"}}), true),
        (json!({"StringNotLike": {"aws:username": "a*"}}), false),
        (json!({"StringEquals": {"aws:username": "${aws:username}"}}), true),
        (json!({"StringEquals": {"aws:username": "${aws:absent}"}}), false),
        (json!({"StringEquals": {"aws:username": "${aws:absent, 'ann'}"}}), true),
        (json!({"StringLike": {"aws:username": "${aws:star}"}}), false),
        (json!({"StringLike": {"aws:star": "${*}"}}), true),
        (json!({"Bool": {"aws:SecureTransport": true}}), true),
        (json!({"Bool": {"aws:SecureTransport": "false"}}), false),
        (json!({"NumericLessThan": {"aws:EpochTime": 2000000000}}), true),
        (json!({"NumericGreaterThanEquals": {"aws:EpochTime": "1767323046"}}), false),
        (
            json!({"DateGreaterThan": {"aws:CurrentTime": "2026-01-01"}, "DateLessThan": {"aws:CurrentTime": "2026-01-03T00:00:00Z"}}),
            true,
        ),
        (json!({"DateLessThanEquals": {"aws:CurrentTime": "1767323044"}}), false),
        (json!({"Null": {"aws:absent": "true"}}), true),
        (json!({"Null": {"aws:username": "true"}}), false),
        (json!({"Null": {"aws:username": "false"}}), true),
        (json!({"ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b", "c"]}}), true),
        (json!({"ForAllValues:StringEquals": {"aws:TagKeys": ["a"]}}), false),
        (json!({"ForAllValues:StringEquals": {"aws:absent": ["a"]}}), true),
        (json!({"ForAnyValue:StringEquals": {"aws:TagKeys": ["b", "x"]}}), true),
        (json!({"ForAnyValue:StringEquals": {"aws:absent": ["a"]}}), false),
        (json!({"ForAnyValue:StringEqualsIfExists": {"aws:absent": ["a"]}}), false),
        (json!({"ForAllValues:StringNotEquals": {"aws:TagKeys": ["c", "d"]}}), true),
        (json!({"ForAllValues:StringNotEquals": {"aws:TagKeys": ["b", "d"]}}), false),
        (json!({"ForAnyValue:StringNotEquals": {"aws:TagKeys": ["b", "d"]}}), true),
        (json!({"ForAnyValue:StringNotLike": {"aws:TagKeys": "?"}}), false),
        (json!({"StringNotEquals": {"aws:TagKeys": "b"}}), false),
        (json!({"StringNotEquals": {"aws:username": "${aws:absent}"}}), true),
        (json!({"StringEqualsIgnoreCase": {"aws:username": "${aws:absent, 'Ann'}"}}), true),
        (json!({"StringNotEqualsIgnoreCase": {"aws:username": ["BOB", "ANN"]}}), false),
        (json!({"StringNotEqualsIfExists": {"aws:absent": "x"}}), true),
        (json!({"StringEquals": {"aws:star": "*"}}), true),
        (json!({"StringLike": {"aws:username": "${?}nn"}}), false),
        (json!({"StringLike": {"aws:username": "${$}"}}), false),
        (json!({"BinaryEquals": {"aws:data": "AAEC"}}), true),
        (json!({"BinaryEquals": {"aws:data": ["AAEB", "no base64"]}}), false),
        (json!({"BinaryEqualsIfExists": {"aws:absent": "AAEC"}}), true),
        (json!({"Bool": {"aws:SecureTransport": "TRUE"}}), true),
        (json!({"BoolIfExists": {"aws:MultiFactorAuthPresent": "true"}}), true),
        (json!({"NumericEquals": {"aws:EpochTime": ["1", "1767323045.0"]}}), true),
        (json!({"NumericNotEquals": {"aws:EpochTime": ["1", "2"]}}), true),
        (json!({"NumericLessThanEquals": {"aws:EpochTime": 1767323045}}), true),
        (json!({"NumericGreaterThan": {"aws:EpochTime": 1767323045}}), false),
        (json!({"DateEquals": {"aws:CurrentTime": "1767323045"}}), true),
        (json!({"DateNotEquals": {"aws:CurrentTime": "2026-01-02T03:04:05Z"}}), false),
        (json!({"DateGreaterThanEquals": {"aws:EpochTime": "2026-01-02T03:04:05Z"}}), true),
        (json!({"NotIpAddressIfExists": {"aws:SourceIp": "10.1.2.3/32"}}), false),
        (json!({"ArnLike": {"aws:username": "arn:aws:*"}}), false),
        (json!({"ArnLike": {"aws:PrincipalArn": "arn:aws:iam::1:user/a*"}}), true),
        (json!({"ArnEquals": {"aws:PrincipalArn": "arn:aws:iam::1:user/${aws:username}"}}), true),
        (json!({"ArnNotEquals": {"aws:PrincipalArn": "arn:aws:iam::1:user/bob"}}), true),
        (json!({"ArnNotLike": {"aws:PrincipalArn": "arn:*:iam::1:*"}}), false),
        (json!({"ArnLike": {"aws:PrincipalArn": "arn:aws:iam:*"}}), true),
        (json!({"ArnLike": {"aws:PrincipalArn": "arn:aws:ia"}}), false),
        (json!({"ArnLike": {"aws:PrincipalArn": "*:*:*:*:*:*"}}), true),
        (json!({"ArnLike": {"aws:PrincipalArn": "*:*"}}), false),
        (json!({"ArnLike": {"aws:PrincipalArn": "*"}}), false),
        (
            json!({"Bool": {"aws:SecureTransport": "true"}, "StringEquals": {"aws:username": "bob"}}),
            false,
        ),
    ] {
        let statement =
            json!({"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": condition});
        let policy = json!({"Version": "2012-10-17", "Statement": statement});
        let expected = if holds { Decision::Allowed } else { Decision::ImplicitDeny };
        assert_eq!(decide(&policy, INVOKE, "r"), expected, "{condition}");
    }
}

/// A variable without a value names no resource, so nothing is allowed because of it.
#[test]
fn unset_variables_allow_nothing() {
    let unset = "arn:aws:x:::${aws:absent}";
    for (effect, element, expected) in [
        ("Allow", "Resource", Decision::ImplicitDeny),
        ("Allow", "NotResource", Decision::ImplicitDeny),
        ("Deny", "Resource", Decision::ImplicitDeny),
        ("Deny", "NotResource", Decision::ExplicitDeny),
    ] {
        let statement = json!({"Effect": effect, "Action": "*", element: unset});
        let policy = json!({"Version": "2012-10-17", "Statement": statement});
        assert_eq!(decide(&policy, "any", "arn:aws:x:::ann"), expected, "{effect} {element}");
    }
}

#[test]
fn the_first_version_has_no_variables() {
    let statement =
        json!({"Effect": "Allow", "Action": "*", "Resource": "arn:aws:x:::${aws:username}"});
    for (version, resource, expected) in [
        ("2012-10-17", "arn:aws:x:::ann", Decision::Allowed),
        ("2008-10-17", "arn:aws:x:::ann", Decision::ImplicitDeny),
        ("2008-10-17", "arn:aws:x:::${aws:username}", Decision::Allowed),
    ] {
        let policy = json!({"Version": version, "Statement": statement});
        assert_eq!(decide(&policy, "any", resource), expected, "{version} {resource}");
    }
}

#[test]
fn invalid_policies_are_refused() {
    let with = |name: &str, value: Value| {
        let mut statement = statement("Allow", "*", "*");
        statement[name] = value;
        json!({"Statement": statement})
    };
    for document in [
        json!(null),
        json!("{}"),
        json!({}),
        json!({"Statement": "x"}),
        json!({"Statement": [1]}),
        json!({"Version": "2013-01-01", "Statement": []}),
        with("Effect", json!("allow")),
        with("Effect", json!(null)),
        with("Action", json!({})),
        with("NotAction", json!("x")),
        with("Resource", json!([null])),
        with("Condition", json!([])),
        with("Condition", json!({"StringEquals": "x"})),
        with("Condition", json!({"Strange": {"a": "b"}})),
        with("Condition", json!({"ForSome:StringEquals": {"a": "b"}})),
        with("Condition", json!({"IpAddress": {"aws:SourceIp": "10.0.0.0/33"}})),
        with("Condition", json!({"NumericEquals": {"a": "b"}})),
        with("Condition", json!({"DateEquals": {"a": "yesterday"}})),
        json!({"Statement": {"Effect": "Allow", "Resource": "*"}}),
        json!({"Statement": {"Effect": "Allow", "Action": "*"}}),
    ] {
        assert!(Policy::parse(&document).is_err(), "{document}");
    }
}

#[test]
fn an_evaluation_that_exhausts_the_work_budget_never_allows() {
    let (slow, name) = (format!("*{}b", "a".repeat(50)), format!("{}b", "a".repeat(500)));
    let everything = json!({"Effect": "Allow", "Action": "*", "Resource": "*"});
    for statements in [
        json!([everything, {"Effect": "Deny", "Action": "*", "Resource": slow}]),
        json!([{"Effect": "Allow", "Action": "*", "NotResource": slow}]),
        json!([{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"StringNotLike": {"k": slow}}}]),
    ] {
        let policy = Policy::parse(&json!({"Statement": statements})).expect("a policy");
        let request = AccessRequest {
            action: "a",
            resource: &name,
            also_in: None,
            context: &|_| vec![name.clone()],
        };
        for steps in (0..40_000).step_by(500) {
            let decision = turnpike_model::work::Meter::new(steps).run(|| policy.decide(&request));
            assert_ne!(decision, Decision::Allowed, "{statements} with {steps} steps");
        }
    }
}
