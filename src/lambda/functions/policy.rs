//! The resource policy of a function as a document of IAM, which the policy engine evaluates.

use std::sync::Arc;

use quick_cache::sync::Cache;
use serde_json::{Value, json};

use super::{Caller, Reference};
use turnpike_catalog::{Catalog, EncodedDocument, keys};
use turnpike_identity::policy::{AccessRequest, Asker, Decision, ResourcePolicy, Ruling};
use turnpike_model::arn;
use turnpike_model::function::{LATEST, Policy, Statement};

/// The action that an invocation requires.
pub const ACTION: &str = "lambda:InvokeFunction";
/// Maximum number of parsed policies that a node keeps.
const MAX_PARSED: usize = 1000;

/// Parsed policies with their revisions, by the ARN that is invoked.
pub(super) struct Policies(Cache<String, (u64, Arc<ResourcePolicy>)>);

impl Policies {
    pub(super) fn new() -> Self {
        Self(Cache::new(MAX_PARSED))
    }

    /// Whether the policy of the function, version or alias with this ARN lets a service invoke it.
    pub(super) fn allow(
        &self,
        stored: &EncodedDocument<Policy>,
        arn: &str,
        caller: &Caller,
    ) -> Result<bool, turnpike_catalog::Error> {
        Ok(self.parsed(stored, arn)?.is_some_and(|policy| permits(&policy, arn, caller)))
    }

    pub(super) fn parsed(
        &self,
        stored: &EncodedDocument<Policy>,
        arn: &str,
    ) -> Result<Option<Arc<ResourcePolicy>>, turnpike_catalog::Error> {
        if let Some((_, known)) = self.0.get(arn).filter(|known| known.0 == stored.revision()) {
            return Ok(Some(known));
        }
        let mut policy = stored.read()?;
        for statement in &mut policy.statements {
            statement.source_arn = statement.actual_source.take().or(statement.source_arn.take());
        }
        match ResourcePolicy::parse(&document(&policy, arn)).map(Arc::new) {
            Ok(policy) => {
                self.0.insert(arn.to_owned(), (stored.revision(), Arc::clone(&policy)));
                Ok(Some(policy))
            }
            Err(error) => {
                tracing::error!(
                    %error, arn,
                    "failed to parse a function's policy; the policy grants no access"
                );
                Ok(None)
            }
        }
    }
}

fn permits(policy: &ResourcePolicy, resource: &str, caller: &Caller) -> bool {
    let context = |key: &str| match key {
        "aws:sourcearn" => vec![caller.source_arn.clone()],
        // A stack of the function's account has bridged the bucket or the rule. A bucket's ARN has
        // no account, and a rule's ARN may have an emulator's.
        "aws:sourceaccount"
            if matches!(&*caller.principal, "s3.amazonaws.com" | "events.amazonaws.com") =>
        {
            resource.split(':').nth(4).map(str::to_owned).into_iter().collect()
        }
        "aws:sourceaccount" => caller.account().map(str::to_owned).into_iter().collect(),
        _ => Vec::new(),
    };
    let request = AccessRequest { action: ACTION, resource, also_in: None, context: &context };
    policy.decide_for(Asker::Service(&caller.principal), &request) == Decision::Allowed
}

/// Decides whether a user or role may invoke the function with this ARN in the cluster's region.
/// Policies for the function's own region apply too. `evaluate` applies the identity's own policies
/// to a request, together with the function's policy if it is given one.
pub fn decide(
    catalog: &Catalog,
    (named, arn): (&Reference, &str),
    evaluate: impl Fn(&AccessRequest<'_>, Option<&ResourcePolicy>) -> Ruling,
) -> Ruling {
    let found = catalog.read(|documents| documents.get(&keys::function(&named.name)));
    let function = found.ok().flatten().map(|found| found.value);
    let context = |key: &str| {
        let Some(wanted) = key.strip_prefix("aws:resourcetag/") else { return Vec::new() };
        let tags = function.iter().flat_map(|function| &function.tags);
        tags.filter(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|it| it.1.clone()).collect()
    };
    let also_in = function.as_ref().and_then(|it| it.region.as_deref());
    let request = AccessRequest { action: ACTION, resource: arn, also_in, context: &context };
    let ruling = evaluate(&request, None);
    // A function's policy has no statements that deny, so it can only change this outcome.
    if ruling.decision != Decision::ImplicitDeny {
        return ruling;
    }
    let qualifier = named.qualifier.as_deref().filter(|qualifier| *qualifier != LATEST);
    let key = keys::function_policy(&named.name, qualifier);
    let stored = catalog.read(|documents| documents.get(&key)).ok().flatten();
    let policy = stored.and_then(|it| ResourcePolicy::parse(&document(&it.value, arn)).ok());
    policy.map_or(ruling, |policy| evaluate(&request, Some(&policy)))
}

/// The policy of the function, version or alias with this ARN, as `GetPolicy` shows it.
pub fn document(policy: &Policy, resource: &str) -> Value {
    let statements: Vec<Value> = policy.statements.iter().map(|it| shown(it, resource)).collect();
    json!({"Version": "2012-10-17", "Id": "default", "Statement": statements})
}

/// A statement as the policy's document has it.
pub fn shown(statement: &Statement, resource: &str) -> Value {
    let mut shown = json!({
        "Sid": statement.sid,
        "Effect": "Allow",
        "Principal": principal_of(&statement.principal),
        "Action": statement.action,
        "Resource": resource,
    });
    for (operator, key, value) in [
        ("StringEquals", "AWS:SourceAccount", statement.source_account.as_deref()),
        ("StringEquals", "lambda:EventSourceToken", statement.event_source_token.as_deref()),
        ("StringEquals", "aws:PrincipalOrgID", statement.organization.as_deref()),
        ("StringEquals", "lambda:FunctionUrlAuthType", statement.url_authorization.as_deref()),
        ("Bool", "lambda:InvokedViaFunctionUrl", statement.invoked_via_url.then_some("true")),
        ("ArnLike", "AWS:SourceArn", statement.source_arn.as_deref()),
    ] {
        if let Some(value) = value {
            shown["Condition"][operator][key] = value.into();
        }
    }
    shown
}

/// A principal as a policy's document has it: a service, an account, an ARN of IAM, or everybody.
pub fn principal_of(text: &str) -> Option<Value> {
    if text == "*" {
        return Some(json!("*"));
    }
    if arn::is_account(text) {
        return Some(json!({"AWS": format!("arn:aws:iam::{text}:root")}));
    }
    if matches!(arn::service(text), Some("iam" | "sts")) {
        return Some(json!({"AWS": text}));
    }
    let is_service = text.contains('.') && !text.contains(|c: char| c.is_whitespace() || c == ':');
    is_service.then(|| json!({"Service": text}))
}

#[cfg(test)]
mod tests {
    use super::*;

    const API: &str = "arn:aws:execute-api:us-east-1:123456789012:abc/prod/GET/pets";

    fn allows(policy: &Policy, caller: &Caller) -> bool {
        let arn = "arn:aws:lambda:us-east-1:123456789012:function:pets:$LATEST";
        permits(&ResourcePolicy::parse(&document(policy, arn)).expect("a policy"), arn, caller)
    }

    #[test]
    fn principals_are_services_accounts_and_arns() {
        for (text, expected) in [
            ("*", Some(json!("*"))),
            ("apigateway.amazonaws.com", Some(json!({"Service": "apigateway.amazonaws.com"}))),
            ("123456789012", Some(json!({"AWS": "arn:aws:iam::123456789012:root"}))),
            (
                "arn:aws:iam::123456789012:role/r",
                Some(json!({"AWS": "arn:aws:iam::123456789012:role/r"})),
            ),
            ("arn:aws:s3:::bucket", None),
            ("nobody", None),
        ] {
            assert_eq!(principal_of(text), expected, "{text}");
        }
    }

    #[test]
    fn a_statement_permits_what_it_says_and_no_more() {
        let service = "apigateway.amazonaws.com";
        for (principal, action, source_arn, source_account, expected) in [
            (service, "lambda:InvokeFunction", None, None, true),
            ("*", "lambda:*", None, None, true),
            ("sns.amazonaws.com", "lambda:InvokeFunction", None, None, false),
            (service, "lambda:GetFunction", None, None, false),
            (
                service,
                "lambda:InvokeFunction",
                Some("arn:aws:execute-api:us-east-1:123456789012:abc/*/*"),
                None,
                true,
            ),
            (
                service,
                "lambda:InvokeFunction",
                Some("arn:aws:execute-api:us-east-1:123456789012:abc/*/GET/pets"),
                None,
                true,
            ),
            (
                service,
                "lambda:InvokeFunction",
                Some("arn:aws:execute-api:us-east-1:123456789012:abc/*/POST/*"),
                None,
                false,
            ),
            (service, "lambda:InvokeFunction", Some("arn:aws:execute-api:*:*:abc/*"), None, true),
            (
                service,
                "lambda:InvokeFunction",
                Some("arn:aws:execute-api:us-east-1:123456789012:xyz/*"),
                None,
                false,
            ),
            (service, "lambda:InvokeFunction", Some("arn:aws:s3:::bucket"), None, false),
            (service, "lambda:InvokeFunction", None, Some("123456789012"), true),
            (service, "lambda:InvokeFunction", None, Some("999999999999"), false),
        ] {
            let statement = Statement {
                sid: "s".to_owned(),
                principal: principal.to_owned(),
                action: action.to_owned(),
                source_arn: source_arn.map(str::to_owned),
                source_account: source_account.map(str::to_owned),
                event_source_token: None,
                organization: None,
                url_authorization: None,
                invoked_via_url: false,
                actual_source: None,
            };
            let policy = Policy { revision_id: String::new(), statements: vec![statement] };
            let caller = Caller { principal: service.to_owned(), source_arn: API.to_owned() };
            assert_eq!(
                allows(&policy, &caller),
                expected,
                "{principal} {action} {source_arn:?} {source_account:?}"
            );
        }
        assert!(!allows(
            &Policy::default(),
            &Caller { principal: service.to_owned(), source_arn: API.to_owned() }
        ));
    }

    #[test]
    fn conditions_that_an_api_cannot_meet_keep_it_out() {
        for (members, expected) in [
            (json!({}), true),
            (json!({"invoked_via_url": false}), true),
            (json!({"invoked_via_url": true}), false),
            (json!({"url_authorization": "NONE"}), false),
            (json!({"event_source_token": "t"}), false),
            (json!({"organization": "o-1234567890"}), false),
        ] {
            let mut statement = json!({"sid": "a", "principal": "*", "action": "lambda:*"});
            let all = statement.as_object_mut().expect("an object");
            all.extend(members.as_object().cloned().unwrap_or_default());
            let policy: Value = json!({"revision_id": "", "statements": [statement]});
            let policy: Policy = serde_json::from_value(policy).expect("a stored policy");
            let principal = "apigateway.amazonaws.com".to_owned();
            let caller = Caller { principal, source_arn: API.to_owned() };
            assert_eq!(allows(&policy, &caller), expected, "{members}");
        }
    }
}
