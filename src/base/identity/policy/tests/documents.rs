//! Documents that AWS refuses to store, with its messages.

use serde_json::{Value, json};

use crate::policy::{DocumentKind, check_document};

const SYNTAX: &str = "Syntax errors in policy.";
const LEGACY: &str = "The policy failed legacy parsing";
const VERSION: &str = "Policy document must be version 2012-10-17 or greater.";
const ACTIONS: &str = "Policy statement must contain actions.";
const RESOURCES: &str = "Policy statement must contain resources.";
const VENDOR: &str = "Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.";
const BUCKET: &str = "arn:aws:s3:::bucket";

/// AWS's part of the message, without the cause that follows it.
fn found(document: &str, kind: DocumentKind) -> String {
    let message = check_document(document, kind).err().map(|it| it.to_string()).unwrap_or_default();
    let mut explained = [SYNTAX, LEGACY, "This policy contains invalid Json"].into_iter();
    explained.find(|it| message.starts_with(&format!("{it} ("))).map_or(message, str::to_owned)
}

/// A valid statement with other values for some elements. `null` removes one.
fn statement(valid: &Value, changes: Value) -> Value {
    let mut statement = valid.clone();
    for (name, value) in changes.as_object().into_iter().flatten() {
        statement[name] = value.clone();
    }
    if let Value::Object(members) = &mut statement {
        members.retain(|_, value| !value.is_null());
    }
    json!({"Version": "2012-10-17", "Statement": [statement]})
}

#[test]
fn documents_have_a_version_and_statements() {
    let valid = json!({"Effect": "Allow", "Action": "s3:ListBucket", "Resource": BUCKET});
    let twice = |changes: Value| {
        let mut document = statement(&valid, json!({"Sid": "same"}));
        let second = statement(&valid, changes)["Statement"][0].take();
        if let Value::Array(statements) = &mut document["Statement"] {
            statements.push(second);
        }
        document
    };
    for (document, message) in [
        (json!({"Version": "2012-10-17", "Statement": valid}), ""),
        (json!({"Version": "2012-10-17", "Id": "x", "Statement": [valid]}), ""),
        (json!("text"), SYNTAX),
        (json!({"Statement": valid}), VERSION),
        (json!({"Version": "2008-10-17", "Statement": valid}), VERSION),
        (json!({"Version": "2013-10-17", "Statement": valid}), SYNTAX),
        (json!({"Version": "2012-10-17"}), SYNTAX),
        (json!({"Version": "2012-10-17", "Statement": []}), SYNTAX),
        (json!({"Version": "2012-10-17", "Statement": ["afd"]}), SYNTAX),
        (json!({"Version": "2012-10-17", "Statement": valid, "Extra": "value"}), SYNTAX),
        (json!({"Version": "2012-10-17", "Statement": valid, "Id": ["x"]}), SYNTAX),
        (twice(json!({"Sid": "other"})), ""),
        (twice(json!({"Sid": "same"})), "Statement IDs (SID) in a single policy must be unique."),
        (twice(json!({"Sid": "same", "Effect": "aLLow"})), LEGACY),
        (twice(json!({"Action": null})), ACTIONS),
    ] {
        assert_eq!(found(&document.to_string(), DocumentKind::Managed), message, "{document}");
        let inline = if message == VERSION { "" } else { message };
        assert_eq!(found(&document.to_string(), DocumentKind::Identity), inline, "{document}");
    }
    assert_eq!(found("no JSON", DocumentKind::Identity), SYNTAX);
}

#[test]
fn policies_of_identities_have_valid_statements() {
    let valid = json!({"Effect": "Allow", "Action": "s3:ListBucket", "Resource": BUCKET});
    for (changes, message) in [
        (json!({"Action": "*", "Resource": "*"}), ""),
        (json!({"Action": "iam: asdf safdsf af "}), ""),
        (json!({"Resource": "arn:aws:fdsasf"}), ""),
        (json!({"Resource": "arn:aws:iam::123456789012:user/${aws:username}"}), ""),
        (json!({"Resource": "arn:aws-cn:execute-api:*:*:*"}), ""),
        (json!({"Resource": ["arn:aws:s3:eu-west-1:1:accesspoint/a", "*"]}), ""),
        (json!({"Condition": {"StringLike": {"a": ["b", true, 1]}, "Strange": {}}}), ""),
        (json!({"Condition": {"DateGreaterThan": {"aws:CurrentTime": "2017-07-01"}}}), ""),
        (json!({"Extra": "value"}), SYNTAX),
        (json!({"Effect": "invalid"}), SYNTAX),
        (json!({"Effect": null}), SYNTAX),
        (json!({"Sid": []}), SYNTAX),
        (json!({"Resource": {"a": BUCKET}}), SYNTAX),
        (json!({"Resource": ["adfdf", {}]}), SYNTAX),
        (json!({"NotResource": []}), SYNTAX),
        (json!({"NotAction": "iam:dsf"}), SYNTAX),
        (json!({"Condition": []}), SYNTAX),
        (json!({"Condition": {"a": "b"}}), SYNTAX),
        (json!({"Condition": {"DateGreaterThan": {"a": {}}}}), SYNTAX),
        (json!({"Condition": {"x": {"a": "1"}}}), SYNTAX),
        (json!({"Condition": {"ForAnyValue::StringEqualsIfExists": {"a": "asf"}}}), SYNTAX),
        (json!({"Principal": "*"}), "Policy document should not specify a principal."),
        (json!({"Effect": "denY"}), LEGACY),
        (json!({"Condition": {"DateGreaterThan": {"a": "sdfdsf"}}}), LEGACY),
        (json!({"Resource": "arn:aws:s3::example_bucket"}), LEGACY),
        (json!({"Resource": null, "NotResource": "arn:aws:s3::example_bucket"}), LEGACY),
        (json!({"Resource": "arn:aws::::example_bucket"}), LEGACY),
        (json!({"Resource": "arn:aws::fdsasf"}), LEGACY),
    ] {
        let document = statement(&valid, changes).to_string();
        assert_eq!(found(&document, DocumentKind::Identity), message, "{document}");
    }
}

#[test]
fn actions_and_resources_have_their_formats() {
    let valid = json!({"Effect": "Allow", "Action": "s3:ListBucket", "Resource": BUCKET});
    for (changes, message) in [
        (json!({"Action": null}), ACTIONS),
        (json!({"Action": []}), ACTIONS),
        (json!({"Action": null, "Resource": null}), ACTIONS),
        (json!({"Resource": null}), RESOURCES),
        (json!({"Resource": []}), RESOURCES),
        (json!({"Action": "invalid", "Resource": null}), RESOURCES),
        (json!({"Action": "invalid"}), VENDOR),
        (json!({"Action": null, "NotAction": ""}), VENDOR),
        (json!({"Action": "a a:ListBucket"}), "Vendor a a is not valid"),
        (json!({"Action": "s3:List:Bucket"}), "Actions/Condition can contain only one colon."),
        (
            json!({"Resource": "invalid resource"}),
            r#"Resource invalid resource must be in ARN format or "*"."#,
        ),
        (json!({"Resource": ""}), r#"Resource  must be in ARN format or "*"."#),
        (
            json!({"Action": "s:3:ListBucket", "Resource": "sdfsadf"}),
            r#"Resource sdfsadf must be in ARN format or "*"."#,
        ),
        (
            json!({"Resource": "a:bsdfdsafsad"}),
            r#"Partition "bsdfdsafsad" is not valid for resource "arn:bsdfdsafsad:*:*:*:*"."#,
        ),
        (
            json!({"Resource": "a:b:c:d:e:f:g:h"}),
            r#"Partition "b" is not valid for resource "arn:b:c:d:e:f:g:h"."#,
        ),
        (
            json!({"Resource": "aws:s3:::example_bucket"}),
            r#"Partition "s3" is not valid for resource "arn:s3:::example_bucket:*"."#,
        ),
        (
            json!({"Resource": "arn:aws"}),
            "Resource vendor must be fully qualified and cannot contain regexes.",
        ),
        (
            json!({"Resource": "arn:aws:iam:us-east-1::user/a"}),
            "IAM resource arn:aws:iam:us-east-1::user/a cannot contain region information.",
        ),
        (
            json!({"Resource": "arn:aws:s3:us-east-1::bucket"}),
            "Resource arn:aws:s3:us-east-1::bucket can not contain region information.",
        ),
    ] {
        let document = statement(&valid, changes).to_string();
        assert_eq!(found(&document, DocumentKind::Identity), message, "{document}");
    }
}

#[test]
fn trust_policies_name_who_may_assume_the_role() {
    let valid = json!({
        "Effect": "Allow",
        "Principal": {"Service": "lambda.amazonaws.com"},
        "Action": "sts:AssumeRole",
    });
    let invalid = |what: &str| format!("Invalid principal in policy: {what}");
    let actions = "AssumeRole policy may only specify STS AssumeRole actions.".to_owned();
    for (changes, message) in [
        (json!({}), String::new()),
        (json!({"Principal": {"AWS": ["123456789012", "AIDA1"]}}), String::new()),
        (json!({"Principal": {"AWS": "arn:aws:iam::123456789012:root"}}), String::new()),
        (json!({"Principal": {"AWS": "arn:aws:sts::1:assumed-role/a/b"}}), String::new()),
        (json!({"Principal": {"AWS": "*"}, "Action": "sts:TagSession"}), String::new()),
        (
            json!({
                "Principal": {"Federated": "arn:aws:iam::1:oidc-provider/issuer"},
                "Action": "sts:AssumeRoleWithWebIdentity",
            }),
            String::new(),
        ),
        (json!({"Principal": null}), "Missing required field Principal".to_owned()),
        (json!({"Principal": {}}), "Missing required field Principal cannot be empty!".to_owned()),
        (json!({"Action": null}), "Missing required field Action".to_owned()),
        (json!({"Resource": "*"}), "Has prohibited field Resource".to_owned()),
        (json!({"NotResource": "*"}), "AssumeRole policy must not contain resources.".to_owned()),
        (json!({"Action": "s3:GetObject"}), actions.clone()),
        (json!({"Action": ["sts:AssumeRole", "sts:*"]}), actions.clone()),
        (json!({"Action": null, "NotAction": "s3:*"}), actions),
        (
            json!({"Principal": null, "NotPrincipal": {"AWS": "1"}}),
            "Allow with NotPrincipal is not allowed.".to_owned(),
        ),
        (
            json!({"Effect": "Deny", "Principal": null, "NotPrincipal": {"AWS": "1"}}),
            "AssumeRole policy must not contain NotPrincipal field.".to_owned(),
        ),
        (
            json!({"Principal": {"AWS": "arn:aws:iam::1:user/*"}}),
            invalid(r#""AWS":"arn:aws:iam::1:user/*""#),
        ),
        (json!({"Principal": {"Service": "lambda"}}), invalid(r#""SERVICE":"lambda""#)),
        (
            json!({"Principal": {"Federated": "issuer"}}),
            "Federated principals must be valid domain names or SAML metadata ARNs".to_owned(),
        ),
        (json!({"Condition": {"Strange": {"a": "b"}}}), SYNTAX.to_owned()),
    ] {
        let document = statement(&valid, changes).to_string();
        assert_eq!(found(&document, DocumentKind::Trust), message, "{document}");
    }
    for (document, message) in [
        ("{", "This policy contains invalid Json"),
        (r#"{"Statement":[]}"#, "Could not parse the policy: Statement is empty!"),
    ] {
        assert_eq!(found(document, DocumentKind::Trust), message, "{document}");
    }
}

#[test]
fn policies_of_resources_have_principals_and_resources() {
    let valid = json!({"Effect": "Allow", "Principal": "*", "Action": "a:b", "Resource": "*"});
    for (changes, message) in [
        (json!({}), ""),
        (json!({"Principal": null, "NotPrincipal": {"AWS": "123456789012"}}), ""),
        (json!({"Principal": null}), "Missing required field Principal"),
        (json!({"Principal": {"AWS": "ann"}}), r#"Invalid principal in policy: "AWS":"ann""#),
        (json!({"Resource": null}), RESOURCES),
        (json!({"Action": "b"}), VENDOR),
        (json!({"Effect": "allow"}), SYNTAX),
    ] {
        let document = statement(&valid, changes).to_string();
        assert_eq!(found(&document, DocumentKind::Resource), message, "{document}");
    }
}
