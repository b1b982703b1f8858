//! The description of a plan that a change set shows: what changes in each resource, and why.
//!
//! AWS has two descriptions. The plain one follows references, so it also lists a resource that
//! reads an attribute of a modified resource. The one with property values lists only differences.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::{Map, Value, json};

use crate::definition::Definition;
use crate::plan::{Action, Change, Replacement, Wanted, changed};
use crate::prepare::Prepared;
use crate::stack::{Instance, Resource, STACK_TYPE, Stack};
use crate::template::references::named;
use crate::template::{
    MASK, Secrets, Target, UNKNOWN, function, has_unknown, members, scalar, text,
};
use turnpike_control::wire::Error;
use turnpike_model::json::{pointer_segment, with_strings};

/// Maximum size of the property values of one change set, in bytes. Once the description without
/// values has this size, each further property gets only its strongest cause.
const MAX_VALUES: usize = 4 << 20;
/// The approximate size of a detail without its path and values, in bytes.
const DETAIL_SIZE: usize = 256;
const PROPERTIES: &str = "Properties";
const TAGS: &str = "Tags";

/// A value before or after the change, with the expression that produced it.
#[derive(Clone, Copy)]
struct Side<'a> {
    value: &'a Value,
    expression: &'a Value,
}

impl Side<'_> {
    /// A member or an item. All parts of a function's result have that function as their expression.
    fn part(self, index: impl serde_json::value::Index) -> Self {
        let is_computed = function(self.expression).is_some();
        let expression = if is_computed { self.expression } else { &self.expression[&index] };
        Self { value: &self.value[&index], expression }
    }
}

/// The property or resource attribute that is being compared.
struct Place<'a> {
    attribute: &'a str,
    property: Option<&'a str>,
    replaces: bool,
}

/// One reason for a change.
struct Cause {
    source: &'static str,
    entity: Option<String>,
    /// Whether the change is certain before the change set is executed.
    is_static: bool,
}

/// Compares a stack with the definition that a change set proposes.
pub(crate) struct Review<'a> {
    stack: &'a Stack,
    resources: &'a BTreeMap<String, Resource>,
    before: &'a Definition,
    prepared: &'a Prepared,
    shows_values: bool,
    /// The resources compared so far whose attributes may change. A new one counts as replaced.
    affected: HashMap<&'a str, Replacement>,
    /// The bytes of values described so far.
    size: usize,
}

impl<'a> Review<'a> {
    /// `before` is the stack's current definition.
    pub(crate) fn new(
        stack: &'a Stack,
        resources: &'a BTreeMap<String, Resource>,
        before: &'a Definition,
        prepared: &'a Prepared,
    ) -> Self {
        let affected = HashMap::new();
        Self { stack, resources, before, prepared, shows_values: false, affected, size: 0 }
    }

    /// The changes without values, and with masked values unless those exceed [`MAX_VALUES`].
    pub(crate) fn describe(mut self) -> Result<(Vec<Change>, Option<Vec<Change>>), Error> {
        let plain = self.changes()?;
        (self.shows_values, self.size) = (true, 0);
        self.affected.clear();
        let with_values = self.changes()?;
        Ok((plain, self.adds_values().then_some(with_values)))
    }

    fn adds_values(&self) -> bool {
        self.shows_values && self.size <= MAX_VALUES
    }

    fn current(&self, name: &str) -> Option<&'a Instance> {
        self.resources.get(name)?.current.as_ref()
    }

    fn changes(&mut self) -> Result<Vec<Change>, Error> {
        let (prepared, mut changes) = (self.prepared, Vec::new());
        for (name, wanted) in &prepared.resources {
            let change = self.change(name, wanted)?;
            if change.action == Action::Add || change.scope.contains(PROPERTIES) {
                self.affected.insert(name, change.replacement.unwrap_or(Replacement::True));
            }
            let is_planned = prepared.changes.iter().any(|it| it.logical_resource_id == *name);
            if is_planned || !change.details.is_empty() {
                changes.push(self.with_contexts(change, wanted)?);
            }
        }
        for planned in prepared.changes.iter().filter(|it| it.action == Action::Remove) {
            changes.push(self.removal(planned.clone())?);
        }
        changes.sort_by(|left, right| left.logical_resource_id.cmp(&right.logical_resource_id));
        Ok(changes)
    }

    fn change(&mut self, name: &str, wanted: &Wanted) -> Result<Change, Error> {
        let Some(current) = self.current(name) else {
            return Ok(Change::new(Action::Add, name, &wanted.kind, None));
        };
        let mut change = Change::new(Action::Modify, name, &wanted.kind, Some(current));
        let (prepared, next) = (self.prepared, &wanted.instance);
        let (was, is) = (declared(self.before, name), declared(&prepared.definition, name));
        let secrets = self.secrets(name, Some(wanted))?;
        let old = Side { value: &current.properties, expression: &was[PROPERTIES] };
        let new = Side { value: &next.properties, expression: &is[PROPERTIES] };
        let names: BTreeSet<_> =
            members(old.value).chain(members(new.value)).map(|(name, _)| name.as_str()).collect();
        for property in names {
            let replaces = wanted.shape.replaces(property);
            let place = Place { attribute: PROPERTIES, property: Some(property), replaces };
            let (sides, path) =
                ([old, new].map(|it| it.part(property)), below("/Properties", property));
            self.compare(&mut change, &place, &path, sides, secrets.of(PROPERTIES).of(property))?;
        }
        for attribute in changed(&current.policies, &next.policies) {
            let place = Place { attribute, property: None, replaces: false };
            let sides = [(current, was), (next, is)]
                .map(|(it, expression)| Side { value: &it.policies, expression }.part(attribute));
            self.compare(&mut change, &place, &below("", attribute), sides, secrets.of(attribute))?;
        }
        if wanted.kind == STACK_TYPE {
            let place = Place { attribute: PROPERTIES, property: None, replaces: false };
            let cause = Cause { source: "Automatic", entity: None, is_static: false };
            note(&mut change, &place, json!({}), &cause);
        }
        if change.replacement == Some(Replacement::True) {
            let action = policy_action(&next.policies["UpdateReplacePolicy"]);
            change.policy_action = Some(format!("ReplaceAnd{action}"));
        }
        Ok(change)
    }

    /// Adds the details of one value. With values, each innermost difference has its own details.
    fn compare(
        &mut self,
        change: &mut Change,
        place: &Place<'_>,
        path: &str,
        sides @ [old, new]: [Side<'_>; 2],
        secrets: &Secrets,
    ) -> Result<(), Error> {
        if self.shows_values && (old.value == new.value || !self.adds_values()) {
            return Ok(());
        }
        // The names and the number of a secret's parts are secret too.
        let descends = self.shows_values
            && *secrets != Secrets::Whole(true)
            && function(new.expression).is_none();
        match (old.value, new.value, new.expression) {
            (Value::Object(_), Value::Object(_), Value::Object(_)) if descends => {
                for name in changed(old.value, new.value) {
                    let parts = sides.map(|it| it.part(name));
                    self.compare(change, place, &below(path, name), parts, secrets.of(name))?;
                }
                Ok(())
            }
            // `AWS::NoValue` removes an item, and then values and expressions no longer line up.
            (Value::Array(before), Value::Array(after), Value::Array(written))
                if descends && after.len() == written.len() =>
            {
                for at in 0..before.len().max(after.len()) {
                    let parts = sides.map(|it| it.part(at));
                    self.compare(change, place, &format!("{path}/{at}"), parts, secrets)?;
                }
                Ok(())
            }
            _ => self.explain(change, place, path, sides, secrets),
        }
    }

    /// Adds one detail for each cause of a value's change.
    fn explain(
        &mut self,
        change: &mut Change,
        place: &Place<'_>,
        path: &str,
        sides @ [old, new]: [Side<'_>; 2],
        secrets: &Secrets,
    ) -> Result<(), Error> {
        let mut causes = self.causes(sides)?;
        let is_from_stack = place.property.is_some_and(|name| name.ends_with(TAGS))
            && self.before.tags != self.prepared.definition.tags
            && old.expression == new.expression
            && causes.iter().all(|cause| cause.entity.is_none());
        let of_stack = Place { attribute: TAGS, property: None, replaces: place.replaces };
        let mut target = json!({});
        if self.shows_values {
            let [before, after] = sides.map(|it| shown(&secrets.replace(it.value, MASK)));
            let kind = match (&before, &after) {
                (None, _) => "Add",
                (_, None) => "Remove",
                _ => "Modify",
            };
            let values: usize = before.iter().chain(&after).map(String::len).sum();
            self.size += causes.len() * (DETAIL_SIZE + path.len() + values);
            if !self.adds_values() {
                return Ok(());
            }
            target = json!({"Path": path, "BeforeValue": before, "AfterValue": after, "AttributeChangeType": kind});
        } else {
            self.size += causes.len() * DETAIL_SIZE;
            if self.size > MAX_VALUES {
                causes.sort_by_key(|cause| !cause.is_static);
                causes.truncate(1);
            }
        }
        for cause in &causes {
            note(change, if is_from_stack { &of_stack } else { place }, target.clone(), cause);
        }
        Ok(())
    }

    fn causes(&self, [old, new]: [Side<'_>; 2]) -> Result<Vec<Cause>, Error> {
        let (differs, is_unknown) = (old.value != new.value, has_unknown(new.value));
        let (mut causes, mut is_edited) = (Vec::new(), old.expression != new.expression);
        for (name, attribute) in named(new.expression)? {
            let (source, is_static) = match (self.affected.get(name).copied(), attribute) {
                (None, _) if differs && self.is_changed_parameter(name) => {
                    is_edited = true;
                    ("ParameterReference", true)
                }
                (None, _) | (Some(Replacement::False), None) => continue,
                // A known value does not come from a new resource: another branch names it.
                (Some(it), _) if !is_unknown && (self.shows_values || it == Replacement::True) => {
                    continue;
                }
                (Some(it), None) => ("ResourceReference", it == Replacement::True),
                (Some(it), Some(_)) => ("ResourceAttribute", it == Replacement::True),
            };
            let entity = attribute.map_or_else(|| name.to_owned(), |it| format!("{name}.{it}"));
            causes.push(Cause { source, entity: Some(entity), is_static });
        }
        if differs && (is_edited || !is_unknown || causes.is_empty() || self.shows_values) {
            let is_static = !is_unknown && !causes.iter().any(|cause| cause.is_static);
            let at = if self.shows_values { 0 } else { causes.len() };
            causes.insert(at, Cause { source: "DirectModification", entity: None, is_static });
        }
        Ok(causes)
    }

    /// A new value under the same name in the Parameter Store is not a changed parameter.
    fn is_changed_parameter(&self, name: &str) -> bool {
        let [old, new] = [self.before, &self.prepared.definition]
            .map(|it| it.parameters.iter().find(|it| it.name == name).map(|it| &it.value));
        new.is_some() && old != new
    }

    /// The parts of a resource that are secret before or after the change. A value that becomes
    /// secret, or stops being secret, may be the same on both sides.
    fn secrets(&self, name: &str, wanted: Option<&Wanted>) -> Result<Secrets, Error> {
        let next = wanted.map(|it| &it.instance);
        let sides = [(self.before, self.current(name)), (&self.prepared.definition, next)];
        let (mut properties, mut parts) = (Secrets::NONE, BTreeMap::new());
        for (definition, instance) in sides {
            let Some(instance) = instance else { continue };
            properties = properties.and(&instance.secrets);
            // Metadata is stored as it was written. The secrets of policies are not stored, so any
            // attribute counts as one.
            for (policy, _) in members(&instance.policies).filter(|(it, _)| *it != "Metadata") {
                let read = named(&declared(definition, name)[policy])?;
                let mut secret = definition.parameters.iter().filter(|it| it.is_secret);
                if read.iter().any(|(_, attribute)| attribute.is_some())
                    || secret.any(|it| read.contains(&(it.name.as_str(), None)))
                {
                    parts.insert(policy.clone(), Secrets::Whole(true));
                }
            }
        }
        if wanted.is_some_and(|it| it.has_secret_policy) {
            parts.insert("CreationPolicy".to_owned(), Secrets::Whole(true));
        }
        parts.insert(PROPERTIES.to_owned(), properties);
        Ok(Secrets::Members(parts))
    }

    fn with_contexts(&mut self, mut change: Change, wanted: &Wanted) -> Result<Change, Error> {
        if self.adds_values() {
            let (name, next) = (&change.logical_resource_id, &wanted.instance);
            let (current, secrets) = (self.current(name), self.secrets(name, Some(wanted))?);
            change.before_context =
                current.map(|it| self.context(&it.properties, &it.policies, &secrets));
            change.after_context = Some(self.context(&next.properties, &next.policies, &secrets));
        }
        Ok(change)
    }

    fn removal(&mut self, mut change: Change) -> Result<Change, Error> {
        let name = &change.logical_resource_id;
        let Some(current) = self.current(name) else { return Ok(change) };
        change.policy_action = Some(policy_action(&current.policies["DeletionPolicy"]).to_owned());
        if !self.adds_values() {
            return Ok(change);
        }
        // AWS shows a removed resource as its template declares it, with other resources unknown.
        let expression = &declared(self.before, name)[PROPERTIES];
        let scope = self.before.scope(self.stack);
        for (other, _) in named(expression)? {
            let attributes = Map::from_iter([("*".to_owned(), UNKNOWN.into())]);
            scope.add(other, Target { id: UNKNOWN.into(), attributes, secrets: BTreeSet::new() });
        }
        let mut secrets = self.secrets(name, None)?;
        let properties = match scope.properties(expression) {
            Ok((properties, own)) if !expression.is_null() => {
                secrets = secrets.and(&Secrets::Members([(PROPERTIES.to_owned(), own)].into()));
                properties
            }
            // After a failed operation, the definition may not describe the resource.
            _ => current.properties.clone(),
        };
        change.before_context = Some(self.context(&properties, &current.policies, &secrets));
        Ok(change)
    }

    /// A `BeforeContext` or an `AfterContext`.
    fn context(&mut self, properties: &Value, policies: &Value, secrets: &Secrets) -> String {
        let masked = |all: &Value, secrets: &Secrets| -> Map<String, Value> {
            let set = members(all).filter(|(_, value)| !value.is_null());
            set.map(|(name, it)| (name.clone(), secrets.of(name).replace(it, MASK))).collect()
        };
        let own = masked(properties, secrets.of(PROPERTIES));
        let mut context = Map::from_iter([(PROPERTIES.to_owned(), Value::Object(own))]);
        context.extend(masked(policies, secrets));
        let context = with_strings(&context.into()).to_string();
        self.size += context.len();
        context
    }
}

fn declared<'a>(definition: &'a Definition, name: &str) -> &'a Value {
    &definition.template["Resources"][name]
}

/// Adds a detail. `target` has the members that only a description with values has.
fn note(change: &mut Change, place: &Place<'_>, mut target: Value, cause: &Cause) {
    let replacement = if cause.is_static { Replacement::True } else { Replacement::Conditional };
    change.replacement = change.replacement.max(place.replaces.then_some(replacement));
    change.scope.insert(place.attribute.to_owned());
    target["Attribute"] = place.attribute.into();
    target["Name"] = place.property.into();
    target["RequiresRecreation"] = if place.replaces { "Always" } else { "Never" }.into();
    change.details.push(json!({
        "Target": target,
        "Evaluation": if cause.is_static { "Static" } else { "Dynamic" },
        "ChangeSource": cause.source,
        "CausingEntity": cause.entity,
    }));
}

/// What a `DeletionPolicy` or an `UpdateReplacePolicy` does to a resource that already exists.
fn policy_action(policy: &Value) -> &'static str {
    match text(policy) {
        "Retain" | "RetainExceptOnCreate" => "Retain",
        "Snapshot" => "Snapshot",
        _ => "Delete",
    }
}

/// The JSON pointer of a member.
fn below(path: &str, name: &str) -> String {
    format!("{path}/{}", pointer_segment(name))
}

/// A `BeforeValue` or an `AfterValue`.
fn shown(value: &Value) -> Option<String> {
    (!value.is_null()).then(|| scalar(value).unwrap_or_else(|| with_strings(value).to_string()))
}
