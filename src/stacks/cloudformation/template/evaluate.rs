//! The value of an expression in a template.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::functions::{self, Piece, misuse, pieces};
use super::references::unresolved;
use super::{
    Budget, MAX_DEPTH, MAX_WEIGHT, Secrets, UNKNOWN, WEIGHT_PER_STEP, function, has_unknown, items,
    listed, scalar, template_error, text, weight,
};
use turnpike_control::wire::Error;
use turnpike_model::work;

/// Maximum weight of the results of all functions of a template.
const MAX_RESULTS: usize = 2 * MAX_WEIGHT;
/// Maximum nesting of an evaluation, through the conditions that it names.
const MAX_LEVELS: usize = MAX_DEPTH + 20;
/// Steps of the work budget for evaluating one value.
const VALUE_STEPS: usize = 8;

/// Something outside the template.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Lookup {
    /// The name of an export.
    Export(String),
    /// A dynamic reference without `{{resolve:` and `}}`.
    Reference(String),
}

/// A resource as expressions see it.
pub(crate) struct Target {
    /// What `Ref` gives.
    pub(crate) id: String,
    /// What `Fn::GetAtt` gives; `*` stands for all that are not named.
    pub(crate) attributes: Map<String, Value>,
    /// The attributes that are secret.
    pub(crate) secrets: BTreeSet<String>,
}

/// What the expressions of a template can name.
pub(crate) struct Scope<'a> {
    pub(crate) template: &'a Value,
    /// With the pseudo parameters.
    parameters: Map<String, Value>,
    /// The parameters that are secret.
    pub(crate) secrets: BTreeSet<String>,
    /// The values of imports and dynamic references.
    pub(crate) found: RefCell<BTreeMap<Lookup, String>>,
    /// What was named and has not been looked up: its value was [`UNKNOWN`]. Each has whether its
    /// name was computed from a secret.
    pub(crate) wanted: RefCell<BTreeMap<Lookup, bool>>,
    resources: RefCell<HashMap<String, Target>>,
    /// `None` while one is being evaluated.
    pub(super) conditions: RefCell<HashMap<String, Option<bool>>>,
    pub(super) budget: Budget,
    /// Whether outputs are being evaluated, for error messages.
    pub(crate) in_outputs: Cell<bool>,
    level: Cell<usize>,
    /// Counts the reads of secrets: a value is secret if its evaluation raises the count.
    pub(super) secret_reads: Cell<usize>,
}

impl<'a> Scope<'a> {
    /// A scope without resources.
    pub(crate) fn new(
        template: &'a Value,
        parameters: Map<String, Value>,
        found: &[(Lookup, String)],
    ) -> Self {
        work::charge(parameters.values().map(weight).sum());
        Self {
            template,
            parameters,
            secrets: BTreeSet::new(),
            found: RefCell::new(found.iter().cloned().collect()),
            wanted: RefCell::default(),
            resources: RefCell::default(),
            conditions: RefCell::default(),
            budget: Budget::new(MAX_RESULTS),
            in_outputs: Cell::default(),
            level: Cell::default(),
            secret_reads: Cell::default(),
        }
    }

    /// Lets expressions name a resource.
    pub(crate) fn add(&self, name: &str, target: Target) {
        self.resources.borrow_mut().insert(name.to_owned(), target);
    }

    /// The value of an expression. What comes to `AWS::NoValue` is left out of lists and objects, and
    /// is null by itself.
    pub(crate) fn value(&self, expression: &Value) -> Result<Value, Error> {
        work::spend(VALUE_STEPS + text(expression).len() / WEIGHT_PER_STEP)?;
        let part = |part: &Value| {
            let value =
                self.value(part).map(|value| (part.is_null() || !value.is_null()).then_some(value));
            value.transpose()
        };
        self.deeper(|| match (function(expression), expression) {
            (Some((name, argument)), _) => {
                let result = self.call(name, argument)?;
                self.budget.spend(weight(&result)).map(|()| result)
            }
            (None, Value::Array(items)) => items.iter().filter_map(part).collect(),
            (None, Value::Object(members)) => members
                .iter()
                .filter_map(|(name, member)| Some(part(member)?.map(|value| (name, value))))
                .collect(),
            (None, other) => Ok(other.clone()),
        })
    }

    /// The value of an expression, and which parts of it were computed from secrets.
    pub(crate) fn traced(&self, expression: &Value) -> Result<(Value, Secrets), Error> {
        let before = self.secret_reads.get();
        Ok((self.value(expression)?, Secrets::Whole(self.secret_reads.get() > before)))
    }

    /// The same for the properties of a resource, with their dynamic references resolved.
    pub(crate) fn properties(&self, expression: &Value) -> Result<(Value, Secrets), Error> {
        match (function(expression), expression) {
            (Some(("Fn::If", argument)), _) => {
                self.deeper(|| self.properties(self.branch(argument)?))
            }
            (None, Value::Object(members)) => self.deeper(|| {
                let (mut values, mut parts) = (Map::new(), BTreeMap::new());
                for (name, member) in members {
                    let (value, secrets) = self.properties(member)?;
                    if member.is_null() || !value.is_null() {
                        values.insert(name.clone(), value);
                        parts.extend(secrets.any().then(|| (name.clone(), secrets)));
                    }
                }
                Ok((values.into(), Secrets::Members(parts)))
            }),
            _ => {
                let before = self.secret_reads.get();
                let (mut value, secrets) = self.traced(expression)?;
                omit_no_value(&mut value);
                self.resolve(&mut value, secrets.any())?;
                Ok((value, Secrets::Whole(self.secret_reads.get() > before)))
            }
        }
    }

    fn note_read(&self, is_secret: bool) {
        self.secret_reads.set(self.secret_reads.get() + usize::from(is_secret));
    }

    pub(super) fn deeper<T>(
        &self,
        evaluate: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        let level = self.level.replace(self.level.get() + 1);
        let result = match level {
            ..MAX_LEVELS => evaluate(),
            _ => Err(template_error(format!(
                "functions and conditions are nested more than {MAX_LEVELS} levels deep"
            ))),
        };
        self.level.set(level);
        result
    }

    /// The expression that `Fn::If` selects.
    fn branch<'v>(&self, argument: &'v Value) -> Result<&'v Value, Error> {
        let [Value::String(condition), then, otherwise] = items(argument) else {
            return Err(misuse("Fn::If"));
        };
        Ok(if self.condition(condition, "Fn::If")? { then } else { otherwise })
    }

    fn call(&self, name: &str, argument: &Value) -> Result<Value, Error> {
        if !functions::exists(name) {
            return Err(misuse(name));
        } else if name == "Fn::If" {
            return self.value(self.branch(argument)?);
        }
        let (argument, secrets) = self.traced(argument)?;
        let result = self.apply(name, &argument, secrets.any());
        // The errors of budgets and of misuse quote no argument.
        self.budget.spend(0)?;
        match result {
            Err(error) if error != misuse(name) => secrets.withhold(name, Err(error)),
            result => result,
        }
    }

    fn apply(&self, name: &str, argument: &Value, is_secret: bool) -> Result<Value, Error> {
        match (name, items(argument)) {
            ("Fn::Sub", [Value::String(pattern)]) => self.substitute(pattern, &Map::new()),
            ("Fn::Sub", [Value::String(pattern), Value::Object(own)]) => {
                self.substitute(pattern, own)
            }
            _ if has_unknown(argument) => Ok(UNKNOWN.into()),
            ("Ref", [Value::String(target)]) => self.reference(target, None),
            ("Fn::GetAtt", parts) => {
                let path = parts.iter().map(text).collect::<Vec<_>>().join(".");
                let parts = path
                    .split_once('.')
                    .filter(|(first, second)| !first.is_empty() && !second.is_empty());
                let (target, attribute) = parts.ok_or_else(|| misuse(name))?;
                self.reference(target, Some(attribute))
            }
            ("Fn::FindInMap", [map, top, second, default @ ..]) => {
                self.find_in_map([map, top, second], default.first())
            }
            ("Fn::ImportValue", [Value::String(export)]) => {
                Ok(self.look_up(Lookup::Export(export.clone()), is_secret).into())
            }
            ("Fn::GetAZs", [Value::String(region)]) => {
                let own = self.reference("AWS::Region", None)?;
                let region = if region.is_empty() { text(&own) } else { region };
                Ok(["a", "b", "c"].iter().map(|zone| format!("{region}{zone}")).collect())
            }
            _ => functions::apply(name, argument, &self.budget),
        }
    }

    fn reference(&self, name: &str, attribute: Option<&str>) -> Result<Value, Error> {
        if let (Some(value), None) = (self.parameters.get(name), attribute) {
            self.note_read(self.secrets.contains(name));
            return Ok(value.clone());
        }
        let resources = self.resources.borrow();
        let target = resources.get(name).ok_or_else(|| match self.in_outputs.get() {
            true => Error::validation(format!(
                "Unresolved resource dependencies [{name}] in the Outputs block of the template"
            )),
            false => unresolved(&listed([name]), "Resources"),
        })?;
        let Some(attribute) = attribute else { return Ok(target.id.as_str().into()) };
        self.note_read(target.secrets.contains(attribute));
        let value = target.attributes.get(attribute).or_else(|| target.attributes.get("*"));
        value.cloned().ok_or_else(|| {
            template_error(format!(
                "resource {name} does not support attribute type {attribute} in Fn::GetAtt"
            ))
        })
    }

    fn substitute(&self, pattern: &str, own: &Map<String, Value>) -> Result<Value, Error> {
        let mut result = String::new();
        for piece in pieces(pattern) {
            let name = match piece {
                Piece::Text(text) => {
                    result.push_str(text);
                    continue;
                }
                Piece::Variable(name) => name,
            };
            let value = match (own.get(name), name.split_once('.')) {
                (Some(value), _) => value.clone(),
                (None, Some((target, attribute))) => self.reference(target, Some(attribute))?,
                (None, None) => self.reference(name, None)?,
            };
            self.budget.spend(weight(&value))?;
            let no_text = || {
                template_error(format!(
                    "variable {name} in Fn::Sub expression does not resolve to a string"
                ))
            };
            result += &scalar(&value)
                .or_else(|| value.is_null().then(String::new))
                .ok_or_else(no_text)?;
        }
        Ok(known(result))
    }

    fn find_in_map(&self, keys: [&Value; 3], default: Option<&Value>) -> Result<Value, Error> {
        let [Some(map), Some(top), Some(second)] = keys.map(scalar) else {
            return Err(misuse("Fn::FindInMap"));
        };
        let found = self.template["Mappings"][&map][&top].get(&second);
        let found = found.or_else(|| default.map(|default| &default["DefaultValue"]));
        found.cloned().ok_or_else(|| {
            template_error(format!("Unable to get mapping for {map}::{top}::{second}"))
        })
    }

    fn look_up(&self, lookup: Lookup, is_secret: bool) -> String {
        if let Some(value) = self.found.borrow().get(&lookup) {
            return value.clone();
        }
        *self.wanted.borrow_mut().entry(lookup).or_default() |= is_secret;
        UNKNOWN.to_owned()
    }

    /// Replaces the dynamic references in all texts of a value. Their values count as secrets: who
    /// may read a stack need not be allowed to read the parameter or secret.
    fn resolve(&self, value: &mut Value, is_secret: bool) -> Result<(), Error> {
        match value {
            Value::Array(items) => {
                items.iter_mut().try_for_each(|item| self.resolve(item, is_secret))
            }
            Value::Object(members) => {
                members.values_mut().try_for_each(|member| self.resolve(member, is_secret))
            }
            Value::String(whole) => {
                let (mut result, mut rest) = (String::new(), whole.as_str());
                while let Some((before, from)) = rest.split_once("{{resolve:")
                    && let Some((reference, after)) = from.split_once("}}")
                {
                    let found = self.look_up(Lookup::Reference(reference.to_owned()), is_secret);
                    self.note_read(true);
                    self.budget.spend(found.len())?;
                    result.extend([before, &found]);
                    rest = after;
                }
                *value = known(result + rest);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

/// As at AWS, the string `AWS::NoValue` in a property has the effect of the pseudo parameter. It is
/// the default of many optional parameters.
fn omit_no_value(value: &mut Value) {
    const NO_VALUE: &str = "AWS::NoValue";
    match value {
        Value::Array(items) => {
            items.retain(|item| *item != NO_VALUE);
            items.iter_mut().for_each(omit_no_value);
        }
        Value::Object(members) => {
            members.retain(|_, member| *member != NO_VALUE);
            members.values_mut().for_each(omit_no_value);
        }
        Value::String(text) if text == NO_VALUE => *value = Value::Null,
        _ => {}
    }
}

/// A text with an unknown part is unknown.
fn known(text: String) -> Value {
    if text.contains(UNKNOWN) { UNKNOWN.into() } else { text.into() }
}
