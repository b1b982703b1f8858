//! Decides whether a difference between two deployments may let someone in.

use std::collections::BTreeMap;

use serde_json::Value;
use turnpike_model::json::{items, members, text};

/// What is known of both deployments as a whole.
pub(crate) struct Openings<'a> {
    /// Whether the earlier deployment has a protected route.
    had_protection: bool,
    after: &'a BTreeMap<String, Value>,
}

impl<'a> Openings<'a> {
    /// Looks at the parts of both deployments.
    pub(crate) fn new(
        before: &BTreeMap<String, Value>,
        after: &'a BTreeMap<String, Value>,
    ) -> Self {
        Self { had_protection: before.values().any(is_protected), after }
    }

    /// Whether an open route of the later deployment gets the requests of a removed one.
    fn has_open_fallback(&self, removed: &str) -> bool {
        let routes = self.after.iter().filter(|(_, part)| part["apiKeyRequired"].is_boolean());
        let fitting = routes.filter_map(|(name, part)| Some((fit(name, removed)?, is_open(part))));
        fitting.max().is_some_and(|(_, is_open)| is_open)
    }

    /// Whether the change of a part's member may let someone in. An empty member is the whole part.
    pub(crate) fn include(
        &self,
        part: &str,
        member: &str,
        (before, after): (Option<&Value>, Option<&Value>),
    ) -> bool {
        let (old, new) = (before.unwrap_or(&Value::Null), after.unwrap_or(&Value::Null));
        let first = member.split('.').next().unwrap_or_default();
        match (part.split(' ').next().unwrap_or_default(), first) {
            (_, "") if before.is_none() => self.had_protection && is_open(new),
            (_, "") => is_protected(old) && self.has_open_fallback(part),
            ("API", "policy") => {
                let parsed = |policy: &Value| serde_json::from_str::<Value>(text(policy)).ok();
                before.is_some() && (parsed(old).is_none() || parsed(old) != parsed(new))
            }
            ("API", "cors") => after.is_some() && member != "cors.maxAge",
            ("API", "disableExecuteApiEndpoint") => *old == true,
            ("API", "endpoint") => *old == "PRIVATE" || member == "endpoint.vpcEndpointIds",
            ("API", "tags") => match member {
                "tags.turnpike:cors" => after.is_some(),
                "tags.turnpike:preflights" => *new == "open",
                _ => false,
            },
            ("authorizer", "authType" | "resultTtlSeconds") => false,
            ("authorizer", _) => !member.ends_with("jwksUri"),
            (_, "apiKeyRequired") => *old == true,
            (_, "authorizationType" | "authorization") => *old != "NONE",
            (_, "authorizerId" | "authorizer") => before.is_some() && after.is_some(),
            (_, "authorizationScopes") => {
                let (old, new) = (items(old), items(new));
                !old.is_empty() && (new.is_empty() || new.iter().any(|it| !old.contains(it)))
            }
            // Without a mapping, the backend gets the caller's own value of a header.
            (_, "integration") if after.is_none() => {
                match member.split_once(".requestParameters") {
                    Some((_, "")) => members(old).any(|(name, _)| name.contains("header.")),
                    Some((_, name)) => name.contains("header."),
                    None => false,
                }
            }
            _ => false,
        }
    }
}

/// How closely a route matches the requests of a `removed` one, if it matches them. Higher is closer.
fn fit(route: &str, removed: &str) -> Option<(Vec<u8>, bool)> {
    let [route, removed] = [route, removed].map(|name| name.strip_prefix("route ").unwrap_or(name));
    if route == "$default" {
        return Some((Vec::new(), false));
    }
    let ((verb, path), (removed_verb, removed_path)) =
        (route.split_once(' ')?, removed.split_once(' ')?);
    let (mut ranks, mut requested) = (Vec::new(), removed_path.split('/'));
    for segment in path.split('/') {
        let other = requested.next()?;
        ranks.push(match segment.strip_prefix('{') {
            Some(_) if other.is_empty() => return None,
            Some(name) if name.ends_with("+}") => {
                requested.by_ref().for_each(drop);
                0
            }
            Some(_) => 1,
            None if segment == other => 2,
            None => return None,
        });
    }
    let has_verb = verb == removed_verb || [verb, removed_verb].contains(&"ANY");
    (has_verb && requested.next().is_none()).then_some((ranks, verb == removed_verb))
}

fn is_protected(part: &Value) -> bool {
    let kinds = [&part["authorizationType"], &part["authorization"]];
    part["apiKeyRequired"] == true || kinds.iter().any(|kind| kind.is_string() && *kind != "NONE")
}

/// Whether a part is a route that anyone may call.
fn is_open(part: &Value) -> bool {
    part["apiKeyRequired"] == false && !is_protected(part)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_closest_route_gets_the_requests_of_a_removed_one() {
        for (removed, open, keyed, expected) in [
            ("GET /admin/a", "ANY /{proxy+}", "GET /b", true),
            ("GET /admin/a", "ANY /{proxy+}", "ANY /admin/{rest+}", false),
            ("route GET /admin", "route $default", "route POST /admin", true),
            ("route send", "route $default", "route $connect", true),
            ("GET /users/me", "GET /users/{id}", "ANY /{proxy+}", true),
            ("GET /admin", "GET /pets/{id}", "GET /b", false),
            ("GET /a/b", "GET /{one}", "GET /b", false),
            ("GET /", "ANY /{proxy+}", "GET /b", false),
            ("GET /o/{id}", "ANY /{proxy+}", "GET /o/{order}", false),
            ("DELETE /a", "GET /a", "GET /b", false),
        ] {
            let route = |name: &str, key| (name.to_owned(), json!({"apiKeyRequired": key}));
            let after = BTreeMap::from([route(open, false), route(keyed, true)]);
            let found = Openings::new(&BTreeMap::new(), &after).has_open_fallback(removed);
            assert_eq!(found, expected, "{removed} {open} {keyed}");
        }
    }

    #[test]
    fn only_changes_that_may_let_someone_in_are_openings() {
        let (keyed, open) = (json!({"apiKeyRequired": true}), json!({"apiKeyRequired": false}));
        let before = BTreeMap::from([("GET /a".to_owned(), keyed.clone())]);
        let after = BTreeMap::from([("ANY /{proxy+}".to_owned(), open.clone())]);
        let header = "integration.requestParameters.overwrite:header.x-tenant";
        for (part, member, values, expected) in [
            ("GET /b", "", json!([null, open]), true),
            ("GET /b", "", json!([null, keyed]), false),
            ("GET /a", "", json!([keyed, null]), true),
            ("model Pet", "", json!([null, {"schema": "{}"}]), false),
            ("GET /a", "apiKeyRequired", json!([true, false]), true),
            ("GET /a", "apiKeyRequired", json!([false, true]), false),
            ("route GET /a", "authorization", json!(["JWT", "NONE"]), true),
            ("GET /a", "authorizationType", json!(["NONE", "AWS_IAM"]), false),
            ("GET /a", "authorizationScopes", json!([["a"], ["a", "b"]]), true),
            ("GET /a", "authorizationScopes", json!([["a", "b"], ["a"]]), false),
            ("route GET /a", header, json!(["acme", null]), true),
            ("GET /a", "integration.timeoutMillis", json!([50, 29000]), false),
            ("API", "policy", json!(["{}", null]), true),
            ("API", "policy", json!([null, "{}"]), false),
            ("API", "policy", json!(["{ }", "{}"]), false),
            ("API", "cors", json!([{}, null]), false),
            ("API", "tags.turnpike:cors", json!([null, "*"]), true),
            ("authorizer jwt", "jwt.audience", json!([["a"], ["b"]]), true),
        ] {
            let value = |at: usize| Some(&values[at]).filter(|value| !value.is_null());
            let found = Openings::new(&before, &after).include(part, member, (value(0), value(1)));
            assert_eq!(found, expected, "{part} {member} {values}");
        }
    }
}
