//! Fuzzes policies: every parsed policy reaches a decision, patterns match like the equivalent
//! regular expressions, a statement that denies everything leaves nothing allowed, and what is
//! checked before it is stored can be evaluated.

use regex::Regex;
use serde_json::{Value, json};

use super::pattern::Pattern;
use super::{
    AccessRequest, Asker, Decision, DocumentKind, Grants, Policy, ResourcePolicy, check_document,
};
use crate::principal::{Kind, Principal};
use turnpike_fuzz::{Dice, Target};

const WORDS: &[&str] = &[
    "\"Statement\":",
    "\"Effect\":",
    "\"Allow\"",
    "\"Deny\"",
    "\"Action\":",
    "\"NotAction\":",
    "\"Resource\":",
    "\"NotResource\":",
    "\"Condition\":",
    "\"Principal\":",
    "\"NotPrincipal\":",
    "\"AWS\":",
    "\"123456789012\"",
    "*",
    "?",
    ":",
    "/",
    "${",
    "}",
    "${aws:username}",
    "${*}",
    "arn:aws:execute-api:",
    "ForAllValues:",
    "IfExists",
    "StringLike",
    "IpAddress",
    "aws:SourceIp",
    "10.0.0.0/8",
    "{",
    "[",
    "]",
    ",",
    "\n",
];
const TEXTS: &[&str] = &[
    "*",
    "?",
    "a",
    "b",
    ":",
    "/",
    "ab",
    "**",
    "${aws:username}",
    "${x, 'y'}",
    "${*}",
    "é",
    "a*b",
    "arn",
];
const OPERATORS: &[&str] = &[
    "StringEquals",
    "StringNotLike",
    "StringLikeIfExists",
    "ForAllValues:StringLike",
    "ForAnyValue:StringEquals",
    "NumericLessThan",
    "DateGreaterThan",
    "Bool",
    "IpAddress",
    "NotIpAddress",
    "ArnLike",
    "Null",
    "BinaryEquals",
    "Strange",
];

fn text(dice: &mut Dice) -> String {
    dice.several(5, "", |dice| dice.word(TEXTS).to_owned())
}

fn texts(dice: &mut Dice) -> Value {
    if dice.chance(3) { json!([text(dice), text(dice)]) } else { json!(text(dice)) }
}

/// A resource, and on the next line the policy.
fn grammar(dice: &mut Dice) -> Vec<u8> {
    let resource = text(dice);
    let mut statements = Vec::new();
    for _ in 0..dice.below(4) {
        let mut statement = json!({"Effect": dice.word(&["Allow", "Deny", "Allow", "deny"])});
        statement[dice.word(&["Action", "Action", "NotAction", "action"])] = texts(dice);
        statement[dice.word(&["Resource", "Resource", "NotResource"])] = texts(dice);
        if dice.chance(2) {
            let key = dice.word(&["aws:username", "aws:SourceIp", "AWS:EpochTime", "absent"]);
            let value = dice.word(&[
                "ann",
                "10.0.0.0/8",
                "5",
                "2026-01-01",
                "true",
                "*",
                "${aws:username}",
            ]);
            statement["Condition"] = json!({dice.word(OPERATORS): {key: value}});
        }
        if dice.chance(2) {
            let name = dice.word(&["*", "123456789012", "AIDA1", "arn:aws:iam::123456789012:root"]);
            let kind = dice.word(&["AWS", "AWS", "Service", "Federated", "Strange"]);
            let principal = if dice.chance(4) { json!(name) } else { json!({kind: name}) };
            statement[dice.word(&["Principal", "Principal", "NotPrincipal"])] = principal;
        }
        statements.push(statement);
    }
    let version = dice.word(&["2012-10-17", "2012-10-17", "2008-10-17", "1"]);
    format!("{resource}\n{}", json!({"Version": version, "Statement": statements})).into_bytes()
}

fn context(key: &str) -> Vec<String> {
    let values: &[&str] = match key {
        "aws:username" => &["ann"],
        "aws:sourceip" => &["10.1.2.3"],
        "aws:epochtime" => &["5"],
        _ => &[],
    };
    values.iter().map(|value| (*value).to_owned()).collect()
}

fn check(bytes: &[u8]) {
    let input = String::from_utf8_lossy(bytes);
    let (resource, document) = input.split_once('\n').unwrap_or((&input, ""));
    let plain: String = document.chars().take(200).collect();
    let expression = regex::escape(&plain).replace(r"\*", "(?s:.*)").replace(r"\?", "(?s:.)");
    if let Ok(whole) = Regex::new(&format!("^(?:{expression})$")) {
        let found = Pattern::parse(&plain, false).matches(resource, &context);
        assert_eq!(found, whole.is_match(resource), "{plain:?} {resource:?}");
    }
    for kind in [DocumentKind::Identity, DocumentKind::Trust, DocumentKind::Resource] {
        if let Ok(checked) = check_document(document, kind) {
            let is_valid = match kind {
                DocumentKind::Identity | DocumentKind::Managed => Policy::parse(&checked).is_ok(),
                DocumentKind::Trust => ResourcePolicy::of_role(&checked).is_ok(),
                DocumentKind::Resource => ResourcePolicy::parse(&checked).is_ok(),
            };
            assert!(is_valid, "{kind:?} {document}");
        }
    }
    let Ok(document) = serde_json::from_str::<Value>(document) else { return };
    let request =
        AccessRequest { action: "execute-api:Invoke", resource, also_in: None, context: &context };
    check_decision(&document, &request);
    check_resource_policy(&document, &request);
}

/// The same document with a statement more, before the others.
fn with(document: &Value, statement: Value) -> Value {
    let mut document = document.clone();
    match &mut document["Statement"] {
        Value::Array(statements) => statements.insert(0, statement),
        other => *other = json!([statement, other.clone()]),
    }
    document
}

fn check_decision(document: &Value, request: &AccessRequest<'_>) {
    let Ok(policy) = Policy::parse(document) else { return };
    let decision = policy.decide(request);
    let everything = json!({"Effect": "Deny", "Action": "*", "Resource": "*"});
    let denied =
        Policy::parse(&with(document, everything)).expect("one statement more is a policy");
    assert_eq!(denied.decide(request), Decision::ExplicitDeny, "it was {decision:?}");
}

/// Whoever may do something without policies of their own may do it by a statement.
fn check_resource_policy(document: &Value, request: &AccessRequest<'_>) {
    let Ok(policy) = ResourcePolicy::parse(document) else { return };
    let user = Principal {
        kind: Kind::User("ann".to_owned()),
        id: "AIDA1".to_owned(),
        ..Principal::root("aws", "123456789012")
    };
    let grants = Grants::default();
    let ruling = grants.decide(&user, request, Some(&policy));
    let (_, matches) = grants.explain(&user, request, Some(&policy));
    assert!(!ruling.is_allowed() || !matches.is_empty(), "{ruling:?}");
    let asker = Asker::Caller { principal: &user, has_boundary: false };
    assert!(!ruling.is_allowed() || policy.decide_for(asker, request) == Decision::Allowed);
    let everything = json!({"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*"});
    let denied = ResourcePolicy::parse(&with(document, everything));
    let denied = denied.expect("one statement more is a policy");
    let ruling = grants.decide(&user, request, Some(&denied));
    assert_eq!(ruling.decision, Decision::ExplicitDeny);
    assert_eq!(denied.decide_anonymous(request), Decision::ExplicitDeny);
}

#[test]
fn policies() {
    Target { name: "policies", cases: 3000, words: WORDS, grammar, check }.run();
}
