//! The answer of an authorizer's function: who the caller is, what it may do, and a context for
//! later phases.
//!
//! Source: "Output from an API Gateway Lambda authorizer"
//! (docs/internals/aws/authorization.md#authorizer-responses).

use std::fmt;

use serde_json::{Map, Value, json};

use super::Claims;
use crate::message::members;
use turnpike_identity::policy::{self, Policy};
use turnpike_model::json::scalar;

/// Maximum length of a resource in a policy, in bytes. AWS has the same.
const MAX_RESOURCE: usize = 512;
/// The members of an answer that are read.
const MEMBERS: [&str; 5] =
    ["isAuthorized", "principalId", "policyDocument", "context", "usageIdentifierKey"];

/// What an authorizer allows a caller.
#[derive(PartialEq)]
pub struct Permission {
    /// The caller's principal id.
    pub principal: String,
    /// What the caller may call.
    pub policy: Policy,
    /// The policy as the function wrote it.
    pub policy_text: String,
    /// Further values by name, as text or null.
    pub context: Vec<(String, Option<String>)>,
    /// The same with their types, as HTTP APIs pass them on: an object or null.
    pub typed_context: Value,
    /// The claims of a user pool's token. Empty if a function said who the caller is.
    pub claims: Claims,
    /// The API key that the request is counted by, in APIs that take keys from their authorizers. A
    /// secret.
    pub usage_key: Option<String>,
}

/// Why an answer can't be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// It is not a JSON object, or what it says is nested too deep to be read.
    #[error("Invalid JSON in response: not an object, or nested too deeply")]
    Json,
    /// It should be a simple answer, and is none.
    #[error("the authorizer's response has no boolean isAuthorized")]
    Verdict,
    /// It has no principal id.
    #[error("the authorizer's response has no principalId")]
    Principal,
    /// Its policy is missing or malformed.
    #[error("the authorizer's response has no valid policy: {0}")]
    Policy(#[from] policy::Error),
    /// Its policy has a resource that is too long.
    #[error("a resource in the authorizer's policy is longer than {MAX_RESOURCE} bytes")]
    Resource,
    /// A value in its context is not a text, a number or a boolean.
    #[error("the authorizer's context has a value that is not a string, number or boolean: {0}")]
    Context(String),
    /// Its usage identifier is not a text.
    #[error("the authorizer's usageIdentifierKey is not a string")]
    UsageKey,
}

impl Permission {
    /// A permission without a policy, for a caller whose policy was evaluated before.
    pub fn of_principal(principal: String, context: Vec<(String, Option<String>)>) -> Self {
        Self {
            principal,
            policy: Policy::default(),
            policy_text: String::new(),
            context,
            typed_context: Value::Null,
            claims: Claims::default(),
            usage_key: None,
        }
    }

    /// What the token of a user pool says of its user, who has no policy.
    pub fn of_user(claims: Claims) -> Self {
        let principal = claims.subject();
        Self { claims, ..Self::of_principal(principal, Vec::new()) }
    }

    /// Parses an answer.
    pub fn read(payload: &[u8]) -> Result<Self, Malformed> {
        Self::of(&members(payload, &MEMBERS).ok_or(Malformed::Json)?)
    }

    /// Parses an answer to an HTTP API, whose context may have any values. A simple one stands for a
    /// policy that allows or denies everything.
    pub fn of_http_api(payload: &[u8], is_simple: bool) -> Result<Self, Malformed> {
        let mut answer = members(payload, &MEMBERS).ok_or(Malformed::Json)?;
        if is_simple {
            let is_authorized =
                answer.get("isAuthorized").and_then(Value::as_bool).ok_or(Malformed::Verdict)?;
            let effect = if is_authorized { "Allow" } else { "Deny" };
            let statement =
                json!({"Sid": "isAuthorized", "Effect": effect, "Action": "*", "Resource": "*"});
            let policy = json!({"Version": "2012-10-17", "Statement": [statement]});
            answer.insert("policyDocument".to_owned(), policy);
            answer.insert("principalId".to_owned(), "".into());
        }
        let typed_context = answer.get("context").cloned().unwrap_or_default();
        let context = answer.get_mut("context").and_then(Value::as_object_mut);
        for value in context.into_iter().flat_map(Map::values_mut) {
            if value.is_array() || value.is_object() {
                *value = value.to_string().into();
            }
        }
        Ok(Self { typed_context, ..Self::of(&answer)? })
    }

    fn of(answer: &Map<String, Value>) -> Result<Self, Malformed> {
        let document = answer.get("policyDocument").unwrap_or(&Value::Null);
        let principal = answer.get("principalId").and_then(scalar).ok_or(Malformed::Principal)?;
        let policy = Policy::parse(document)?;
        if policy.longest_resource() > MAX_RESOURCE {
            return Err(Malformed::Resource);
        }
        let context = match answer.get("context") {
            None | Some(Value::Null) => Vec::new(),
            Some(Value::Object(context)) => {
                let text = |(name, value): (&String, &Value)| match (value, scalar(value)) {
                    (Value::Null, _) => Ok((name.clone(), None)),
                    (_, Some(text)) => Ok((name.clone(), Some(text))),
                    (_, None) => Err(Malformed::Context(name.clone())),
                };
                context.iter().map(text).collect::<Result<_, _>>()?
            }
            Some(_) => return Err(Malformed::Context("context".to_owned())),
        };
        let usage_key = match answer.get("usageIdentifierKey") {
            None | Some(Value::Null) => None,
            Some(Value::String(key)) => Some(key.clone()),
            Some(_) => return Err(Malformed::UsageKey),
        };
        Ok(Self {
            policy,
            policy_text: document.to_string(),
            usage_key,
            ..Self::of_principal(principal, context)
        })
    }

    /// Approximate size in bytes.
    pub fn size(&self) -> u64 {
        let length = |value: &Option<String>| value.as_ref().map_or(0, String::len);
        let context: usize =
            self.context.iter().map(|(name, value)| name.len() + length(value)).sum();
        // A tree of values takes several times the memory of its text.
        let context = if self.typed_context.is_null() { context } else { 8 * context };
        let key = self.usage_key.as_ref().map_or(0, String::len);
        // Memory of a compiled pattern, for each byte of the policy's text.
        const READ: usize = 64;
        let claims = self.claims.size();
        (self.principal.len() + self.policy_text.len() * READ + context + claims + key) as u64
    }

    /// A value of the context, or the principal id. Of users of a pool there are only `claims.` and
    /// a name.
    pub fn value(&self, name: &str) -> Option<&str> {
        if !self.claims.is_empty() {
            return self.claims.get(name.strip_prefix("claims.")?);
        }
        if name == "principalId" {
            return Some(&self.principal);
        }
        self.context.iter().find(|(known, _)| known == name)?.1.as_deref()
    }
}

/// Leaves out everything but the principal id, because the context may hold secrets.
impl fmt::Debug for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Permission").field("principal", &self.principal).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn answer(change: impl Fn(&mut Value)) -> Result<Permission, Malformed> {
        let statement =
            json!([{"Action": "execute-api:Invoke", "Effect": "Allow", "Resource": "*"}]);
        let mut answer = json!({
            "principalId": "user",
            "policyDocument": {"Version": "2012-10-17", "Statement": statement},
        });
        change(&mut answer);
        Permission::read(answer.to_string().as_bytes())
    }

    #[test]
    fn answers_say_who_may_what() {
        let permission = answer(|answer| {
            answer["context"] = json!({"s": "v", "n": 1, "f": 1.5, "b": true, "nothing": null});
            answer["usageIdentifierKey"] = json!("secret-key");
        });
        let permission = permission.expect("a permission");
        let values = ["principalId", "s", "n", "f", "b", "nothing", "other"]
            .map(|name| permission.value(name));
        assert_eq!(
            values,
            [Some("user"), Some("v"), Some("1"), Some("1.5"), Some("true"), None, None]
        );
        assert_eq!(permission.context.last(), Some(&("nothing".to_owned(), None)));
        assert_eq!(permission.usage_key.as_deref(), Some("secret-key"));
        assert!(!format!("{permission:?}").contains("secret"));
        assert_eq!(
            permission.policy_text,
            concat!(
                r#"{"Version":"2012-10-17","Statement":[{"Action":"execute-api:Invoke","#,
                r#""Effect":"Allow","Resource":"*"}]}"#
            )
        );
    }

    #[test]
    fn the_subject_of_a_token_is_the_principal() {
        for (token, expected) in
            [(json!({"sub": "Jané"}), "Jané"), (json!({"sub": 7}), "7"), (json!({"a": "b"}), "")]
        {
            let token = token.as_object().expect("claims");
            for claims in [Claims::new(token), Claims::as_json(token)] {
                assert_eq!(Permission::of_user(claims).principal, expected, "{token:?}");
            }
        }
    }

    #[test]
    fn what_is_no_answer_is_refused() {
        for (name, value, expected) in [
            ("principalId", json!(null), Malformed::Principal),
            ("principalId", json!({"a": 1}), Malformed::Principal),
            ("context", json!({"a": [1]}), Malformed::Context("a".to_owned())),
            ("context", json!({"a": {}}), Malformed::Context("a".to_owned())),
            ("context", json!("x"), Malformed::Context("context".to_owned())),
            ("usageIdentifierKey", json!(1), Malformed::UsageKey),
        ] {
            assert_eq!(
                answer(|answer| answer[name] = value.clone()).err(),
                Some(expected),
                "{name} {value}"
            );
        }
        for document in [json!(null), json!("{}"), json!({"Statement": [{"Effect": "Maybe"}]})] {
            let refused = answer(|answer| answer["policyDocument"] = document.clone());
            assert!(matches!(refused, Err(Malformed::Policy(_))), "{document}");
        }
        let long = json!([{"Action": "*", "Effect": "Allow", "Resource": "x".repeat(513)}]);
        assert_eq!(
            answer(|answer| answer["policyDocument"]["Statement"] = long.clone()),
            Err(Malformed::Resource)
        );
        for payload in ["", "null", "[]", "\"Unauthorized\"", "{\"principalId\": "] {
            assert_eq!(Permission::read(payload.as_bytes()), Err(Malformed::Json), "{payload}");
        }
    }
}
