//! The transform `AWS::LanguageExtensions`. Its other functions need no transform here.

use serde_json::{Map, Value};

use super::evaluate::Scope;
use super::{Budget, VALUE_WEIGHT, function, has_unknown, items, members, scalar};
use turnpike_control::wire::Error;

/// The transform's name.
pub(crate) const NAME: &str = "AWS::LanguageExtensions";

fn failed(why: impl std::fmt::Display) -> Error {
    Error::validation(format!("Transform {NAME} failed with: {why}"))
}

/// Transforms a template whose parameters and pseudo parameters have these values.
pub(crate) fn transform(template: &Value, values: Map<String, Value>) -> Result<Value, Error> {
    let expanded = expand(&Scope::new(template, values.clone(), &[]), template)?;
    let (scope, mut folded) = (Scope::new(&expanded, values, &[]), expanded.clone());
    for section in ["Globals", "Resources", "Outputs"] {
        folded.get_mut(section).map_or(Ok(()), |section| fold(&scope, section))?;
    }
    Ok(folded)
}

/// Writes out the loops of `Fn::ForEach` in a part of the scope's template.
fn expand(scope: &Scope<'_>, value: &Value) -> Result<Value, Error> {
    match value {
        Value::Array(items) => items.iter().map(|item| expand(scope, item)).collect(),
        Value::Object(_) => {
            let mut all = Map::new();
            expand_into(&mut all, scope, value).map(|()| all.into())
        }
        other => Ok(other.clone()),
    }
}

fn expand_into(
    all: &mut Map<String, Value>,
    scope: &Scope<'_>,
    object: &Value,
) -> Result<(), Error> {
    for (key, member) in members(object) {
        if !key.starts_with("Fn::ForEach::") {
            if all.insert(key.clone(), expand(scope, member)?).is_some() {
                return Err(failed(format!(
                    "Duplicate key '{key}' when merging keys to parent object in Fn::ForEach"
                )));
            }
            continue;
        }
        let wrong = || failed(format!("{key} layout is incorrect"));
        let [Value::String(name), collection, body @ Value::Object(_)] = items(member) else {
            return Err(wrong());
        };
        let collection = scope.value(collection)?;
        for item in collection.as_array().filter(|_| !has_unknown(&collection)).ok_or_else(wrong)? {
            let turn = Turn::new(name, scalar(item).ok_or_else(wrong)?, &scope.budget);
            expand_into(all, scope, &turn.of(body)?)?;
        }
    }
    Ok(())
}

/// One turn of a loop.
struct Turn<'a> {
    name: &'a str,
    /// `${name}` with the item, and `&{name}` with its letters and digits.
    replacements: [(String, String); 2],
    budget: &'a Budget,
}

impl<'a> Turn<'a> {
    fn new(name: &'a str, item: String, budget: &'a Budget) -> Self {
        let letters = item.chars().filter(char::is_ascii_alphanumeric).collect();
        Self {
            name,
            replacements: [(format!("${{{name}}}"), item), (format!("&{{{name}}}"), letters)],
            budget,
        }
    }

    fn of(&self, value: &Value) -> Result<Value, Error> {
        self.budget.spend(VALUE_WEIGHT + self.name.len())?;
        match value {
            _ if value["Ref"] == self.name => self.text(&self.replacements[0].0).map(Value::from),
            Value::Array(items) => items.iter().map(|item| self.of(item)).collect(),
            Value::Object(all) => {
                all.iter().map(|(key, member)| Ok((self.text(key)?, self.of(member)?))).collect()
            }
            Value::String(text) => self.text(text).map(Value::from),
            other => Ok(other.clone()),
        }
    }

    fn text(&self, text: &str) -> Result<String, Error> {
        self.replacements.iter().try_fold(text.to_owned(), |text, (marker, item)| {
            self.budget.spend(text.len() + text.matches(marker).count() * item.len())?;
            Ok(text.replace(marker, item))
        })
    }
}

/// Replaces the functions that need no resource by their values, so that SAM sees these, and so that
/// `Ref` and `Fn::GetAtt` have plain names. Errors are found later, except those of budgets.
fn fold(scope: &Scope<'_>, value: &mut Value) -> Result<(), Error> {
    let result = function(value).and_then(|_| scope.value(value).ok());
    scope.budget.spend(0)?;
    match (result.filter(|result| !result.is_null() && !has_unknown(result)), value) {
        (Some(result), value) => *value = result,
        (None, Value::Array(items)) => items.iter_mut().try_for_each(|item| fold(scope, item))?,
        (None, Value::Object(all)) => {
            all.values_mut().try_for_each(|member| fold(scope, member))?
        }
        _ => {}
    }
    Ok(())
}
