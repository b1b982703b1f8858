//! Stack policies, which protect resources from updates. They name logical IDs, not ARNs.

use serde_json::Value;

use crate::plan::{Action, Change, Replacement};
use crate::template::{items, members, text};
use turnpike_control::wire::Error;
use turnpike_identity::policy::Wildcards;
use turnpike_model::work;

/// Maximum length of a policy, in bytes.
const MAX_POLICY: usize = 16_384;
const INVALID: &str = "Error validating stack policy: Invalid stack policy";
const ACTIONS: [&str; 3] = ["Update:Delete", "Update:Modify", "Update:Replace"];

fn parse(body: &str) -> Result<Value, Error> {
    turnpike_identity::json::parse(body)
        .map_err(|cause| Error::validation(format!("{INVALID} ({cause})")))
}

/// Rejects an invalid policy. The policy `{}` is valid, and protects nothing.
pub(crate) fn validate(body: &str) -> Result<(), Error> {
    let policy = parse(body)?;
    let is_action = |pattern: &Value| {
        let pattern = Wildcards::new(text(pattern));
        ACTIONS.iter().any(|action| pattern.matches(action))
    };
    let is_valid = |statement: &Value| {
        let has = |name: &str| {
            statement.get(name).is_some() != statement.get(format!("Not{name}")).is_some()
        };
        let is_known = |(operator, keys): (&String, &Value)| {
            ["StringEquals", "StringLike"].contains(&operator.as_str())
                && keys.get("ResourceType").is_some()
        };
        matches!(text(&statement["Effect"]), "Allow" | "Deny")
            && items(&statement["Principal"]).iter().all(|principal| principal == "*")
            && has("Action")
            && items(statement.get("Action").unwrap_or(&statement["NotAction"]))
                .iter()
                .all(is_action)
            && has("Resource")
            && members(&statement["Condition"]).all(is_known)
    };
    let statements = items(&policy["Statement"]);
    let is_empty = policy.as_object().is_some_and(|all| all.is_empty());
    match body.len() <= MAX_POLICY
        && (is_empty || !statements.is_empty() && statements.iter().all(is_valid))
    {
        true => Ok(()),
        false => Err(Error::validation(INVALID)),
    }
}

/// Refuses changes that a policy denies or doesn't allow. What may be replaced counts as replaced.
pub(crate) fn check(body: Option<&str>, changes: &[Change]) -> Result<(), Error> {
    let policy = body.map(parse).transpose()?.filter(|it| it.get("Statement").is_some());
    let Some(policy) = policy else { return Ok(()) };
    for change in changes {
        let action = match (change.action, change.replacement) {
            (Action::Add, _) => continue,
            (Action::Remove, _) => "Update:Delete",
            (Action::Modify, Some(Replacement::False)) => "Update:Modify",
            (Action::Modify, _) => "Update:Replace",
        };
        let resource = format!("LogicalResourceId/{}", change.logical_resource_id);
        let with = |effect: &str| {
            items(&policy["Statement"]).iter().position(|statement| {
                let is_of_type =
                    |(_, keys): (_, &Value)| names(keys, "ResourceType", &change.resource_type);
                statement["Effect"] == effect
                    && names(statement, "Action", action)
                    && names(statement, "Resource", &resource)
                    && members(&statement["Condition"]).all(is_of_type)
            })
        };
        let statements = (with("Deny"), with("Allow"));
        work::check()?;
        let why = match statements {
            (None, Some(_)) => continue,
            (Some(at), _) => format!("Statement [#{}] does not allow", at + 1),
            (None, None) => "No statement allows".to_owned(),
        };
        return Err(Error::validation(format!(
            "Action denied by stack policy: {why} [{action}] for resource [{resource}]"
        )));
    }
    Ok(())
}

/// Whether an element of a statement has a value, or its `Not…` hasn't.
fn names(statement: &Value, element: &str, value: &str) -> bool {
    let has = |patterns: &Value| {
        items(patterns).iter().any(|pattern| Wildcards::new(text(pattern)).matches(value))
    };
    statement.get(element).map_or_else(|| !has(&statement[format!("Not{element}")]), has)
}
