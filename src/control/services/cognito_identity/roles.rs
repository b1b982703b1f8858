//! The roles of a pool, and the choice among them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::Target;
use turnpike_catalog::{Document, Edit, keys};
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_identity::principal::COGNITO;
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::json::{items, text, written};
use turnpike_model::rest::Strings;

/// Maximum number of pools with roles: AWS's quota.
const MAX_POOLS: usize = 1000;
/// Number of hexadecimal digits of a pool's hash.
pub(super) const HASH_DIGITS: usize = 12;

/// The roles of a pool, as its operations have them.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Roles {
    pub(super) identity_pool_id: String,
    roles: Strings,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    role_mappings: BTreeMap<String, Value>,
}

impl Document for Roles {}

/// A verified token.
pub(super) struct Login {
    /// The provider's key in the role mappings.
    pub(super) mapping: String,
    /// The provider's name, and the user's login at it.
    pub(super) methods: [String; 2],
    pub(super) claims: Map<String, Value>,
}

/// The name of a pool's document, with which the IDs of its identities start.
pub(super) fn hash(pool: &str) -> String {
    format!("{:.HASH_DIGITS$}", hex_sha256(pool.as_bytes()))
}

fn rules(mapping: &Value) -> &[Value] {
    items(&mapping["RulesConfiguration"]["Rules"])
}

impl Roles {
    /// The role of a user or a guest, who may ask for a `custom` one among those that apply.
    pub(super) fn choose<'a>(
        &'a self,
        login: Option<&'a Login>,
        custom: Option<&'a str>,
    ) -> Option<&'a str> {
        let default = self
            .roles
            .get(login.map_or("unauthenticated", |_| "authenticated"))
            .map(String::as_str);
        let Some((login, mapping)) =
            login.and_then(|it| Some((it, self.role_mappings.get(&it.mapping)?)))
        else {
            return default.filter(|role| custom.is_none_or(|custom| custom == *role));
        };
        let claim = |name: &str| login.claims.get(name).unwrap_or(&Value::Null);
        let (allowed, preferred): (Vec<_>, _) = if mapping["Type"] == "Token" {
            let roles = items(claim("cognito:roles")).iter().flat_map(|it| text(it).split(','));
            (roles.collect(), claim("cognito:preferred_role").as_str())
        } else {
            let matching =
                rules(mapping).iter().filter(|rule| matches(rule, claim(text(&rule["Claim"]))));
            let mut roles = matching.map(|rule| text(&rule["RoleARN"]));
            (roles.clone().collect(), roles.next())
        };
        match (custom, &allowed[..]) {
            (Some(custom), _) => allowed.contains(&custom).then_some(custom),
            (None, [only]) => Some(preferred.unwrap_or(only)),
            (None, _) => preferred
                .or(default.filter(|_| mapping["AmbiguousRoleResolution"] == "AuthenticatedRole")),
        }
    }
}

fn matches(rule: &Value, claim: &Value) -> bool {
    let (actual, expected) = (written(claim), text(&rule["Value"]));
    match text(&rule["MatchType"]) {
        _ if claim.is_null() => false,
        "Equals" => actual == expected,
        "NotEqual" => actual != expected,
        "StartsWith" => actual.starts_with(expected),
        "Contains" => actual.contains(expected),
        _ => false,
    }
}

impl Target<'_> {
    /// The pool, and the roles that it hands out. A token can name any role.
    pub(super) fn pool_and_roles(&self) -> Needs {
        let (mut needs, given) = (self.pool()?, self.input.whole::<Roles>()?);
        let mapped = given.role_mappings.values().flat_map(|mapping| {
            rules(mapping)
                .iter()
                .map(|rule| text(&rule["RoleARN"]))
                .chain((mapping["Type"] == "Token").then_some("*"))
        });
        let roles = given.roles.values().map(String::as_str).chain(mapped);
        needs.extend(roles.map(|it| {
            Need::new("iam:PassRole", it).with_key("iam:passedtoservice", [COGNITO.to_owned()])
        }));
        Ok(needs)
    }

    pub(super) async fn set_roles(&self) -> Result<Value, Error> {
        let (given, catalog, all) =
            (self.input.whole::<Roles>()?, &self.control.catalog, keys::identity_pools());
        let key = all.key(&hash(&given.identity_pool_id));
        let edit = if given.roles.is_empty() && given.role_mappings.is_empty() {
            Edit::new().discard(&key)
        } else if catalog.read(|it| !it.exists(&key) && it.has_at_least(&all, MAX_POOLS)) {
            let message =
                format!("At most {MAX_POOLS} pools can have roles. Clear another pool's roles.");
            return Err(told("LimitExceededException", message));
        } else {
            self.describe(&given.identity_pool_id).await?;
            let warning = "An emulator's tokens can be forged, so anybody who reaches the \
                cluster's endpoint can get the roles of its user pools.";
            self.control.warn(warning.to_owned());
            Edit::new().put(&key, &given)
        };
        self.control.settle(catalog.commit(edit).await?).await;
        Ok(json!({}))
    }

    pub(super) fn get_roles(&self) -> Result<Value, Error> {
        let id = self.pool_id()?;
        Ok(self.roles(&hash(&id))?.map_or(json!({"IdentityPoolId": id}), |roles| json!(roles)))
    }

    pub(super) fn roles(&self, hash: &str) -> Result<Option<Roles>, Error> {
        Ok(self.control.catalog.get(&keys::identity_pools().key(hash))?.map(|found| found.value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mappings_choose_roles() {
        let rule = |kind, value| json!({"Claim": "plan", "MatchType": kind, "Value": value, "RoleARN": kind});
        let rules = json!({"Rules": [rule("Equals", "gold"), rule("NotEqual", "free")]});
        let mappings = json!({
            "rules": {"Type": "Rules", "AmbiguousRoleResolution": "Deny", "RulesConfiguration": rules},
            "token": {"Type": "Token", "AmbiguousRoleResolution": "AuthenticatedRole"},
        });
        let roles = json!({"Roles": {"authenticated": "user"}, "RoleMappings": mappings});
        let roles: Roles = serde_json::from_value(roles).expect("valid roles");
        assert_eq!(roles.choose(None, None), None);
        for (mapping, claims, custom, expected) in [
            ("none", "{}", None, Some("user")),
            ("none", r#"{"cognito:roles": ["a"]}"#, Some("a"), None),
            ("rules", r#"{"plan": "gold"}"#, None, Some("Equals")),
            ("rules", r#"{"plan": "gold"}"#, Some("NotEqual"), Some("NotEqual")),
            ("rules", r#"{"plan": "free"}"#, None, None),
            ("rules", "{}", None, None),
            ("token", r#"{"cognito:roles": ["a"]}"#, None, Some("a")),
            ("token", r#"{"cognito:roles": ["a"]}"#, Some("b"), None),
            ("token", r#"{"cognito:roles": ["a", "b"]}"#, None, Some("user")),
            ("token", r#"{"cognito:preferred_role": "b"}"#, None, Some("b")),
        ] {
            let login = Login {
                mapping: mapping.to_owned(),
                methods: Default::default(),
                claims: serde_json::from_str(claims).expect("valid claims"),
            };
            assert_eq!(roles.choose(Some(&login), custom), expected, "{mapping} {claims}");
        }
    }
}
