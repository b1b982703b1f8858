//! Checks documents before they are stored, with AWS's messages in the order in which AWS finds
//! errors (docs/internals/aws/authorization.md#documents). What passes can be evaluated.
//! Where AWS's message names no cause, the position or the element follows it.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::syntax::{self, listed, mismatch};
use super::{Policy, ResourcePolicy, condition};
use crate::json;
use turnpike_model::arn::is_account;
use turnpike_model::text::is_alphanumeric_or;

const SYNTAX: &str = "Syntax errors in policy.";
const LEGACY: &str = "The policy failed legacy parsing";
const INVALID_JSON: &str = "This policy contains invalid Json";
/// Actions that a trust policy may allow.
const TRUST_ACTIONS: &[&str] = &[
    "sts:AssumeRole",
    "sts:AssumeRoleWithSAML",
    "sts:AssumeRoleWithWebIdentity",
    "sts:SetContext",
    "sts:SetSourceIdentity",
    "sts:TagSession",
];

/// What a policy belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentKind {
    /// A user, group or role, as an inline policy; also a session or a simulation.
    Identity,
    /// Any identities, as a managed policy. Only this kind requires the version of 2012.
    Managed,
    /// A role, as the policy that says who may assume it.
    Trust,
    /// Any other resource.
    Resource,
}

/// A document that can't be stored, in AWS's words.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Malformed(String);

type Checked = Result<(), Malformed>;

fn malformed<T>(message: impl Into<String>) -> Result<T, Malformed> {
    Err(Malformed(message.into()))
}

fn ensure(is_valid: bool, message: &str) -> Checked {
    if is_valid { Ok(()) } else { malformed(message) }
}

/// AWS's message, followed by the cause.
fn because(message: &str, cause: &str) -> Malformed {
    Malformed(format!("{message} ({cause})"))
}

/// Checks a document, and returns it parsed. Its size is not checked.
pub fn check_document(text: &str, kind: DocumentKind) -> Result<Value, Malformed> {
    let message = if kind == DocumentKind::Trust { INVALID_JSON } else { SYNTAX };
    let document = json::parse(text).map_err(|cause| because(message, &cause))?;
    let parsed = match kind {
        DocumentKind::Identity | DocumentKind::Managed => {
            check_identity(&document, kind)?;
            // What is left are our own limits.
            Policy::parse(&document).map(drop)
        }
        DocumentKind::Trust => {
            check_trust(&document)?;
            ResourcePolicy::of_role(&document).map(drop)
        }
        DocumentKind::Resource => {
            let statements = statements(&document)?;
            for statement in &statements {
                check_principal(statement)?;
            }
            check_targets(&statements)?;
            ResourcePolicy::parse(&document).map(drop)
        }
    };
    parsed.map_err(|error| because(SYNTAX, &error.0))?;
    Ok(document)
}

fn check_identity(document: &Value, kind: DocumentKind) -> Checked {
    let statements = statements(document)?;
    let has = |element: &str| statements.iter().any(|one| one.contains_key(element));
    ensure(
        !has("Principal") && !has("NotPrincipal"),
        "Policy document should not specify a principal.",
    )?;
    ensure(
        kind != DocumentKind::Managed || document["Version"] == "2012-10-17",
        "Policy document must be version 2012-10-17 or greater.",
    )?;
    for (statement, number) in statements.iter().zip(1..) {
        check_legacy(statement)
            .map_err(|cause| because(LEGACY, &format!("statement {number}: {cause}")))?;
    }
    let mut resources = statements.iter().flat_map(|statement| resources(statement));
    // A resource in no ARN's format is reported later.
    if resources.clone().all(|resource| check_resource(resource).is_ok())
        && let Some(resource) = resources.find(|resource| !is_legacy_arn(resource))
    {
        let cause = format!("Resource \"{resource:.200}\" is not a complete ARN");
        return Err(because(LEGACY, &cause));
    }
    check_sids(&statements, "Statement IDs (SID) in a single policy must be unique.")?;
    check_targets(&statements)
}

/// AWS has two parsers. The second wants effects and values of conditions as they are written.
fn check_legacy(statement: &Map<String, Value>) -> Result<(), String> {
    let effect = statement.get("Effect").unwrap_or(&Value::Null);
    if !matches!(effect.as_str(), Some("Allow" | "Deny")) {
        return Err(mismatch("Effect", "\"Allow\" or \"Deny\"", effect));
    }
    let Some(condition) = statement.get("Condition") else { return Ok(()) };
    condition::parse(condition, true).map(drop).map_err(|error| error.0)
}

fn is_legacy_arn(resource: &str) -> bool {
    resource == "*"
        || (!resource.contains("::") || resource.matches(':').count() >= 5)
            && resource.split(':').nth(2) != Some("")
}

fn check_sids(statements: &[&Map<String, Value>], message: &str) -> Checked {
    let mut known = BTreeSet::new();
    let mut sids = statements.iter().filter_map(|statement| statement.get("Sid")?.as_str());
    ensure(sids.all(|sid| sid.is_empty() || known.insert(sid)), message)
}

/// Checks actions and resources.
fn check_targets(statements: &[&Map<String, Value>]) -> Checked {
    let all_have = |only: &str, except: &str| {
        let some =
            |one: &&Map<String, Value>| texts(one, only).chain(texts(one, except)).count() > 0;
        statements.iter().all(some)
    };
    ensure(all_have("Action", "NotAction"), "Policy statement must contain actions.")?;
    ensure(all_have("Resource", "NotResource"), "Policy statement must contain resources.")?;
    for statement in statements {
        resources(statement).try_for_each(check_resource)?;
    }
    for statement in statements {
        let mut actions = texts(statement, "Action").chain(texts(statement, "NotAction"));
        actions.try_for_each(check_action)?;
    }
    Ok(())
}

fn check_action(action: &str) -> Checked {
    if action == "*" {
        return Ok(());
    }
    let Some((vendor, name)) = action.split_once(':') else {
        return malformed(
            "Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.",
        );
    };
    ensure(!name.contains(':'), "Actions/Condition can contain only one colon.")?;
    let is_valid = vendor == "*" || is_alphanumeric_or(vendor, "-.");
    ensure(is_valid, &format!("Vendor {vendor} is not valid"))
}

fn check_resource(resource: &str) -> Checked {
    if resource == "*" {
        return Ok(());
    }
    let parts: Vec<&str> = resource.splitn(6, ':').collect();
    let part = |number: usize| parts.get(number).copied().unwrap_or("*");
    if parts.len() == 1 {
        return malformed(format!("Resource {resource} must be in ARN format or \"*\"."));
    }
    let (partition, vendor, region, account) = (part(1), part(2), part(3), part(4));
    if !partition.starts_with("aws") && !partition.contains('*') {
        let whole = [partition, vendor, region, account, part(5)].join(":");
        return malformed(format!(
            "Partition \"{partition}\" is not valid for resource \"arn:{whole}\"."
        ));
    }
    ensure(
        !vendor.contains(['*', '?']),
        "Resource vendor must be fully qualified and cannot contain regexes.",
    )?;
    match vendor {
        _ if region.is_empty() || region == "*" => Ok(()),
        "iam" => malformed(format!("IAM resource {resource} cannot contain region information.")),
        "s3" if account.is_empty() => {
            malformed(format!("Resource {resource} can not contain region information."))
        }
        _ => Ok(()),
    }
}

fn check_trust(document: &Value) -> Checked {
    let none = Vec::new();
    let listed = match &document["Statement"] {
        Value::Array(statements) => statements,
        Value::Object(_) => &vec![document["Statement"].clone()],
        _ => &none,
    };
    ensure(!listed.is_empty(), "Could not parse the policy: Statement is empty!")?;
    for statement in listed.iter().filter_map(Value::as_object) {
        let has = |element: &str| statement.contains_key(element);
        ensure(has("Effect"), "Missing required field Effect")?;
        if has("NotPrincipal") {
            return malformed(match statement["Effect"] == "Allow" {
                true => "Allow with NotPrincipal is not allowed.",
                false => "AssumeRole policy must not contain NotPrincipal field.",
            });
        }
        check_principal(statement)?;
        ensure(has("Action") || has("NotAction"), "Missing required field Action")?;
        ensure(!has("Resource"), "Has prohibited field Resource")?;
        ensure(!has("NotResource"), "AssumeRole policy must not contain resources.")?;
        let mut actions = texts(statement, "Action").chain(texts(statement, "NotAction"));
        ensure(
            actions.all(|it| TRUST_ACTIONS.iter().any(|known| known.eq_ignore_ascii_case(it))),
            "AssumeRole policy may only specify STS AssumeRole actions.",
        )?;
    }
    let statements = statements(document)?;
    check_sids(&statements, "The Statement Ids in the policy are not unique")
}

fn check_principal(statement: &Map<String, Value>) -> Checked {
    let element = statement.get("Principal").or_else(|| statement.get("NotPrincipal"));
    let kinds = match element {
        None => return malformed("Missing required field Principal"),
        Some(Value::Object(kinds)) if kinds.is_empty() => {
            return malformed("Missing required field Principal cannot be empty!");
        }
        Some(Value::Object(kinds)) => kinds,
        Some(Value::String(everybody)) if everybody == "*" => return Ok(()),
        Some(other) => {
            return Err(because(SYNTAX, &mismatch("Principal", "\"*\" or an object", other)));
        }
    };
    for kind in kinds.keys() {
        for name in texts(kinds, kind) {
            let is_valid = match kind.as_str() {
                "AWS" => is_identity(name),
                "Service" => name.contains('.') && !name.contains([':', '/', '*']),
                "Federated" => {
                    ensure(
                        name.contains('.') || name.contains("-provider/"),
                        "Federated principals must be valid domain names or SAML metadata ARNs",
                    )?;
                    true
                }
                "CanonicalUser" => true,
                _ => return malformed(format!("Invalid principal in policy: \"{kind}\"")),
            };
            let kind = kind.to_ascii_uppercase();
            let message = format!("Invalid principal in policy: \"{kind}\":\"{name}\"");
            ensure(is_valid, &message)?;
        }
    }
    Ok(())
}

/// Whether a name can be that of an account, user, role or session: `*`, an ID or an ARN without
/// wildcards.
fn is_identity(name: &str) -> bool {
    if name == "*" {
        return true;
    }
    if !name.contains(':') {
        return is_account(name) || name.starts_with("AIDA") || name.starts_with("AROA");
    }
    let parts: Vec<&str> = name.splitn(6, ':').collect();
    let ["arn", _, service, "", account, identity] = parts.as_slice() else { return false };
    let kinds: &[&str] = match *service {
        "iam" => &["user/", "role/"],
        "sts" => &["assumed-role/", "federated-user/"],
        _ => return false,
    };
    let is_known = kinds.iter().any(|kind| identity.starts_with(kind));
    !account.is_empty()
        && !name.contains(['*', '?'])
        && (is_known || (*service == "iam" && *identity == "root"))
}

fn statements(document: &Value) -> Result<Vec<&Map<String, Value>>, Malformed> {
    syntax::statements(document).map_err(|cause| because(SYNTAX, &cause))
}

fn resources(statement: &Map<String, Value>) -> impl Iterator<Item = &str> + Clone {
    texts(statement, "Resource").chain(texts(statement, "NotResource"))
}

/// The texts of an element that has one or a list.
fn texts<'a>(
    members: &'a Map<String, Value>,
    element: &str,
) -> impl Iterator<Item = &'a str> + Clone + use<'a> {
    members.get(element).map(listed).unwrap_or_default().iter().filter_map(Value::as_str)
}
