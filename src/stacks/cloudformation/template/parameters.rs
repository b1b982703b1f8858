//! The section `Parameters`: types, defaults and constraints.

use std::collections::{BTreeMap, HashSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::structure::{check_name, foreign_member};
use super::{format_error, items, listed, members, scalar, text};
use turnpike_control::wire::Error;
use turnpike_mapping::pattern::Pattern;
use turnpike_model::work;

const MEMBERS: &str = "AllowedPattern AllowedValues ConstraintDescription Default Description MaxLength MaxValue MinLength MinValue NoEcho Type";
/// Maximum length of a value, in bytes.
const MAX_VALUE: usize = 4096;

/// The values of a call by name; `None` asks for the previous one.
pub(crate) type Given = BTreeMap<String, Option<String>>;

/// A parameter with its value.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Parameter {
    pub(crate) name: String,
    pub(crate) kind: String,
    pub(crate) value: String,
    /// What the Parameter Store has under the name that `value` is.
    pub(crate) resolved: Option<String>,
    pub(crate) is_secret: bool,
}

impl Parameter {
    /// Whether its value is the name of another in the Parameter Store.
    pub(crate) fn is_stored(&self) -> bool {
        self.kind.starts_with("AWS::SSM::Parameter::Value<")
    }

    /// What `Ref` gives: a text or a list of texts.
    pub(crate) fn reference(&self) -> Value {
        let value = self.resolved.as_deref().unwrap_or(&self.value);
        match self.kind.contains("List") {
            true => value.split(',').map(str::trim).collect(),
            false => value.into(),
        }
    }
}

/// Whether a declaration has `NoEcho`.
pub(crate) fn is_secret(declared: &Value) -> bool {
    scalar(&declared["NoEcho"]).is_some_and(|flag| flag.eq_ignore_ascii_case("true"))
}

/// Refuses declarations that can't be.
pub(crate) fn check(template: &Value) -> Result<(), Error> {
    members(&template["Parameters"]).try_for_each(|(name, declared)| {
        check_name("Parameter", name)?;
        if let Some(member) = foreign_member(declared, MEMBERS) {
            return Err(Error::validation(format!(
                "Invalid template parameter property '{member}'"
            )));
        }
        match text(&declared["Type"]) {
            "" => Err(format_error("Every Parameters object must contain a Type member.")),
            "String" | "Number" | "CommaDelimitedList" | "List<Number>" | "List<String>" => Ok(()),
            kind if kind.trim_start_matches("List<").starts_with("AWS::") => Ok(()),
            kind => Err(format_error(format!("Unrecognized parameter type: {kind}"))),
        }
    })
}

/// Gives each parameter its value, and checks that. No message has a value.
pub(crate) fn bind(
    template: &Value,
    given: &Given,
    previous: &[Parameter],
) -> Result<Vec<Parameter>, Error> {
    check(template)?;
    let foreign: Vec<_> =
        given.keys().filter(|name| template["Parameters"].get(name).is_none()).collect();
    if !foreign.is_empty() {
        return Err(Error::validation(format!(
            "Parameters: {} do not exist in the template",
            listed(foreign)
        )));
    }
    let (mut bound, mut missing) = (Vec::new(), Vec::new());
    for (name, declared) in members(&template["Parameters"]) {
        let value = match given.get(name) {
            Some(Some(value)) => Some(value.clone()),
            Some(None) => Some(previous_value(previous, name)?),
            None => scalar(&declared["Default"]),
        };
        let Some(value) = value else {
            missing.push(name);
            continue;
        };
        let kind = text(&declared["Type"]).to_owned();
        let parameter = Parameter {
            name: name.clone(),
            kind,
            value,
            resolved: None,
            is_secret: is_secret(declared),
        };
        let fault = fault(&parameter, declared);
        work::check()?;
        if let Some(fault) = fault {
            return Err(Error::validation(match declared["ConstraintDescription"].as_str() {
                Some(why) => format!("Parameter {name} failed to satisfy constraint: {why}"),
                None => format!("Parameter '{name}' must {fault}"),
            }));
        }
        bound.push(parameter);
    }
    match missing.is_empty() {
        true => Ok(bound),
        false => {
            Err(Error::validation(format!("Parameters: {} must have values", listed(missing))))
        }
    }
}

/// Declares `NoEcho` for each parameter that keeps a secret value. Otherwise a change set could
/// reveal the value with a template that omits `NoEcho`.
pub(crate) fn keep_secrets(template: &mut Value, given: &Given, previous: &[Parameter]) {
    for kept in previous.iter().filter(|it| it.is_secret && given.get(&it.name) == Some(&None)) {
        let declared = template.get_mut("Parameters").and_then(|all| all.get_mut(&kept.name));
        if let Some(declared) = declared.filter(|it| it.is_object() && !is_secret(it)) {
            declared["NoEcho"] = true.into();
        }
    }
}

fn previous_value(previous: &[Parameter], name: &str) -> Result<String, Error> {
    previous.iter().find(|it| it.name == name).map(|it| it.value.clone()).ok_or_else(|| {
        Error::validation(format!(
            "Invalid input for parameter key {name}. Cannot specify usePreviousValue as true for a parameter key not in the previous template"
        ))
    })
}

/// What a value must and doesn't.
fn fault(parameter: &Parameter, declared: &Value) -> Option<String> {
    if parameter.value.len() > MAX_VALUE {
        return Some(format!("contain at most {MAX_VALUE} bytes"));
    }
    let [min_length, max_length, min_value, max_value] =
        ["MinLength", "MaxLength", "MinValue", "MaxValue"]
            .map(|name| scalar(&declared[name])?.parse::<f64>().ok());
    let is_number = parameter.kind.contains("Number");
    let allowed: HashSet<_> = items(&declared["AllowedValues"]).iter().filter_map(scalar).collect();
    let pattern = match declared["AllowedPattern"].as_str().map(Pattern::whole).transpose() {
        Ok(pattern) => pattern,
        Err(why) => return Some(format!("have a valid AllowedPattern: {why}")),
    };
    items(&parameter.reference()).iter().map(text).find_map(|value| {
        let (number, length) =
            (value.parse::<f64>().ok().filter(|it| it.is_finite()), value.chars().count() as f64);
        if is_number && number.is_none() {
            return Some("be a number.".to_owned());
        } else if !allowed.is_empty() && !allowed.contains(value) {
            return Some("be one of AllowedValues".to_owned());
        } else if pattern
            .as_ref()
            .is_some_and(|pattern| pattern.is_match_metered(value) != Ok(true))
        {
            return Some(format!("match pattern {}", text(&declared["AllowedPattern"])));
        }
        let outside = [
            min_length
                .filter(|min| length < *min)
                .map(|min| format!("contain at least {min} characters")),
            max_length
                .filter(|max| length > *max)
                .map(|max| format!("contain at most {max} characters")),
            min_value
                .filter(|min| number.is_some_and(|it| it < *min))
                .map(|min| format!("be a number not less than {min}")),
            max_value
                .filter(|max| number.is_some_and(|it| it > *max))
                .map(|max| format!("be a number not greater than {max}")),
        ];
        outside.into_iter().flatten().next()
    })
}
