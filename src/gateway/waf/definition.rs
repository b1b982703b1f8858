//! Reads definitions in WAFv2's wire format, and describes their errors.

use serde_json::Value;
use turnpike_model::waf::{Edition, Resource};

/// The reason for rejecting a definition.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// A member has an invalid value.
    #[error("{0}")]
    Parameter(String),
    /// The resource with this ARN is referenced, but does not exist.
    #[error("the referenced resource {0} does not exist; create it first")]
    Missing(String),
    /// The definition exceeds a quota.
    #[error("{0}")]
    Limit(String),
}

/// The reason why a part of a rule was not compiled.
#[derive(Debug)]
pub(crate) enum Problem {
    Invalid(Invalid),
    /// The name of a feature that Turnpike cannot evaluate.
    Unsupported(String),
    /// The same for a feature that a geo database would make available.
    NeedsGeo(String),
}

impl From<Invalid> for Problem {
    fn from(invalid: Invalid) -> Self {
        Self::Invalid(invalid)
    }
}

/// Rejects a member's value.
pub(crate) fn invalid<T, E: From<Invalid>>(message: impl Into<String>) -> Result<T, E> {
    Err(Invalid::Parameter(message.into()).into())
}

/// Reports a feature that Turnpike cannot evaluate.
pub(crate) fn unsupported<T>(feature: impl Into<String>) -> Result<T, Problem> {
    Err(Problem::Unsupported(feature.into()))
}

/// Reads a required string.
pub(crate) fn text<'v>(object: &'v Value, name: &str) -> Result<&'v str, Invalid> {
    object[name].as_str().map_or_else(|| invalid(format!("{name} must be a string")), Ok)
}

/// Reads a required non-negative integer.
pub(crate) fn number(object: &Value, name: &str) -> Result<u64, Invalid> {
    object[name].as_u64().map_or_else(|| invalid(format!("{name} must be a whole number")), Ok)
}

/// Returns the items of an optional list.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the name and value of an object's only member, such as a statement's type.
pub(crate) fn choice<'v>(object: &'v Value, what: &str) -> Result<(&'v str, &'v Value), Invalid> {
    let mut members = object.as_object().into_iter().flatten().filter(|(_, it)| !it.is_null());
    match (members.next(), members.next()) {
        (Some((name, value)), None) => Ok((name, value)),
        _ => invalid(format!("{what} must have exactly one member")),
    }
}

/// Looks up a required string in `table`.
pub(crate) fn one_of<T: Copy>(
    object: &Value,
    name: &str,
    table: &[(&str, T)],
) -> Result<T, Invalid> {
    let given = object[name].as_str();
    table.iter().find(|(known, _)| Some(*known) == given).map(|(_, it)| *it).ok_or_else(|| {
        let names: Vec<_> = table.iter().map(|(name, _)| *name).collect();
        Invalid::Parameter(format!("{name} must be one of {}", names.join(", ")))
    })
}

/// Sorts the items of a list by their priorities, which must be unique.
pub(crate) fn by_priority<'v>(list: &'v Value, what: &str) -> Result<Vec<&'v Value>, Invalid> {
    let keyed = items(list).iter().map(|item| Ok((number(item, "Priority")?, item)));
    let mut keyed = keyed.collect::<Result<Vec<_>, Invalid>>()?;
    keyed.sort_by_key(|(priority, _)| *priority);
    if let Some(pair) = keyed.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        return invalid(format!("two {what} have priority {}; priorities must differ", pair[0].0));
    }
    Ok(keyed.into_iter().map(|(_, item)| item).collect())
}

/// The edition of a resource, which fixes the meaning of its rules and patterns.
pub(crate) fn edition(resource: &Resource) -> Result<Edition, Invalid> {
    let Resource { kind, name, .. } = resource;
    resource.edition().map_or_else(
        || invalid(format!(
            "the {kind} {name} may now match other requests than when it was saved, because patterns \
             follow PCRE and rules against attacks are enforced; review it, and update it"
        )),
        Ok,
    )
}
