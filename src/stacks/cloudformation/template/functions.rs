//! The intrinsic functions that need nothing but their arguments.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use ipnet::IpNet;
use serde_json::Value;

use super::{Budget, VALUE_WEIGHT, items, scalar, template_error};
use turnpike_control::wire::Error;

/// Maximum number of blocks that `Fn::Cidr` makes.
const MAX_BLOCKS: usize = 256;

/// The functions that have values, with what their misuse is told.
const USAGE: [(&str, &str); 14] = [
    ("Ref", "every Ref object must have a single String value."),
    ("Fn::Base64", "every Fn::Base64 object must have a String-typed value."),
    (
        "Fn::Cidr",
        "Fn::Cidr requires an address block, a count from 1 to 256, and the number of host bits \
         per subnet; all subnets must fit in the block",
    ),
    (
        "Fn::FindInMap",
        "every Fn::FindInMap object requires three parameters, the map name, map key and the attribute for return value",
    ),
    ("Fn::GetAZs", "every Fn::GetAZs object must have a String-typed value."),
    (
        "Fn::GetAtt",
        "every Fn::GetAtt object requires two non-empty parameters, the resource name and the resource attribute",
    ),
    ("Fn::If", "Fn::If requires a list argument with three elements"),
    (
        "Fn::ImportValue",
        "the attribute in Fn::ImportValue must be a string or a function that returns a string",
    ),
    (
        "Fn::Join",
        "every Fn::Join object requires two parameters, (1) a string delimiter and (2) a list of strings to be joined or a function that returns a list of strings (such as Fn::GetAZs) to be joined.",
    ),
    ("Fn::Length", "Fn::Length requires a list"),
    (
        "Fn::Select",
        "Fn::Select requires a list argument with two elements: an integer index and a list",
    ),
    (
        "Fn::Split",
        "every Fn::Split object requires two parameters, (1) a string delimiter and (2) a string to be split or a function that returns a string to be split.",
    ),
    (
        "Fn::Sub",
        "One or more Fn::Sub intrinsic functions don't specify expected arguments. Specify a string as first argument, and an optional second argument to specify a mapping of values to replace in the string",
    ),
    ("Fn::ToJsonString", "Fn::ToJsonString requires an object or a list"),
];

/// Whether there is such a function.
pub(super) fn exists(function: &str) -> bool {
    USAGE.iter().any(|(name, _)| *name == function)
}

/// The error for a function with wrong arguments, or for one that doesn't exist.
pub(super) fn misuse(function: &str) -> Error {
    match USAGE.iter().find(|(name, _)| *name == function) {
        Some((_, usage)) => template_error(usage),
        None => template_error(format!("Encountered unsupported function: {function}")),
    }
}

/// Applies a function to an argument that has been evaluated.
pub(super) fn apply(function: &str, argument: &Value, budget: &Budget) -> Result<Value, Error> {
    let result: Option<Value> = match (function, items(argument)) {
        ("Fn::Base64", _) => scalar(argument).map(|text| BASE64.encode(text).into()),
        ("Fn::Cidr", [block, count, bits]) => cidr(block, count, bits),
        ("Fn::Join", [Value::String(between), Value::Array(list)]) => {
            budget.spend(between.len().saturating_mul(list.len()))?;
            list.iter()
                .map(scalar)
                .collect::<Option<Vec<_>>>()
                .map(|texts| texts.join(between).into())
        }
        ("Fn::Length", _) => argument.as_array().map(|list| list.len().into()),
        ("Fn::Select", [index, Value::Array(list)]) => {
            let index: usize = number(index).ok_or_else(|| misuse(function))?;
            let missing = || {
                template_error(format!(
                    "Fn::Select  cannot select nonexistent value at index {index}"
                ))
            };
            Some(list.get(index).ok_or_else(missing)?.clone())
        }
        ("Fn::Split", [Value::String(between), whole]) if !between.is_empty() => {
            let whole = scalar(whole).ok_or_else(|| misuse(function))?;
            budget.spend(whole.matches(between).count() * VALUE_WEIGHT)?;
            Some(whole.split(between).collect())
        }
        ("Fn::ToJsonString", _) => Some(argument.to_string().into()),
        _ => None,
    };
    result.ok_or_else(|| misuse(function))
}

fn number<T: std::str::FromStr>(value: &Value) -> Option<T> {
    scalar(value)?.parse().ok()
}

fn cidr(block: &Value, count: &Value, bits: &Value) -> Option<Value> {
    let block: IpNet = block.as_str()?.parse().ok()?;
    let count = number(count).filter(|count| (1..=MAX_BLOCKS).contains(count))?;
    let parts = block.subnets(block.max_prefix_len().checked_sub(number(bits)?)?).ok()?;
    let parts: Vec<_> = parts.take(count).map(|part| part.to_string()).collect();
    (parts.len() == count).then(|| parts.into())
}

/// A part of the text of `Fn::Sub`.
pub(super) enum Piece<'a> {
    Text(&'a str),
    Variable(&'a str),
}

/// Splits the text of `Fn::Sub`. `${!name}` is the text `${name}`.
pub(super) fn pieces(mut rest: &str) -> Vec<Piece<'_>> {
    let mut all = Vec::new();
    while let Some((before, from)) = rest.split_once("${") {
        if let Some(after) = from.strip_prefix('!') {
            all.extend([Piece::Text(before), Piece::Text("${")]);
            rest = after;
            continue;
        }
        let Some((name, after)) = from.split_once('}') else { break };
        all.extend([Piece::Text(before), Piece::Variable(name.trim())]);
        rest = after;
    }
    all.push(Piece::Text(rest));
    all
}
