//! What a definition would change: a dry run, in which what is not made yet is unknown.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::definition::{self, Definition};
use crate::handler::{Declared, Shape};
use crate::stack::{Instance, Output, Resource, STACK_TYPE, Stack};
use crate::template::references::{Graph, dependencies, in_order};
use crate::template::structure::EXACT;
use crate::template::{
    Lookup, MASK, Scope, Secrets, Target, UNKNOWN, check_size, format_error, has_unknown, items,
    members, text,
};
use crate::{Stacks, resource_type};
use turnpike_catalog::migrations::check_stack_tags;
use turnpike_control::wire::Error;

/// What an operation does to a resource.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Action {
    Add,
    Modify,
    Remove,
}

/// Whether a resource is made anew.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Replacement {
    False,
    Conditional,
    True,
}

/// A `ResourceChange` of a change set. A plan sets the members up to `replacement`, and a review
/// adds the others.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Change {
    pub(crate) action: Action,
    pub(crate) logical_resource_id: String,
    physical_resource_id: Option<String>,
    pub(crate) resource_type: String,
    pub(crate) replacement: Option<Replacement>,
    pub(crate) scope: BTreeSet<String>,
    pub(crate) details: Vec<Value>,
    pub(crate) policy_action: Option<String>,
    pub(crate) before_context: Option<String>,
    pub(crate) after_context: Option<String>,
}

impl Change {
    /// A change without details.
    pub(crate) fn new(action: Action, name: &str, kind: &str, current: Option<&Instance>) -> Self {
        Self {
            action,
            logical_resource_id: name.to_owned(),
            physical_resource_id: current.map(|current| current.id.clone()),
            resource_type: kind.to_owned(),
            replacement: (action == Action::Modify).then_some(Replacement::False),
            scope: BTreeSet::new(),
            details: Vec::new(),
            policy_action: None,
            before_context: None,
            after_context: None,
        }
    }
}

/// An import whose value a dry run did not have.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct MissingImport {
    /// The logical ID of the resource that imports it, or `Outputs`.
    pub(crate) user: String,
    /// The name of the export, masked if it was computed from a secret.
    pub(crate) export: String,
}

impl MissingImport {
    /// The first import that the scope has not found.
    fn of(scope: &Scope<'_>, user: &str) -> Option<Self> {
        let wanted = scope.wanted.borrow();
        let (Lookup::Export(name), is_secret) = wanted.first_key_value()? else { return None };
        let export = if *is_secret { MASK } else { name.as_str() };
        Some(Self { user: user.to_owned(), export: export.to_owned() })
    }
}

/// The result of a dry run.
pub(crate) struct Plan {
    pub(crate) changes: Vec<Change>,
    /// All resources of the definition, each after those that it needs.
    pub(crate) resources: Vec<(String, Wanted)>,
    pub(crate) outputs: Vec<Output>,
    /// The warnings of the resources that change, each after its logical ID.
    pub(crate) warnings: Vec<String>,
    /// What the definition still has to look up, each with whether its name is secret.
    pub(crate) wanted: BTreeMap<Lookup, bool>,
    pub(crate) missing: Option<MissingImport>,
}

/// A resource as a definition wants it.
pub(crate) struct Wanted {
    pub(crate) kind: String,
    pub(crate) shape: Shape,
    /// Without an ID and attributes.
    pub(crate) instance: Instance,
    /// Whether its `CreationPolicy` was computed from a secret.
    pub(crate) has_secret_policy: bool,
}

impl Wanted {
    /// Evaluates a resource, once those that it names are in the scope.
    pub(crate) fn of(
        definition: &Definition,
        scope: &Scope<'_>,
        name: &str,
    ) -> Result<Self, Error> {
        let declared = &definition.template["Resources"][name];
        let kind = text(&declared["Type"]).to_owned();
        let shape = Shape::parse(resource_type(&kind)?.properties).ok_or_else(Error::internal)?;
        let (properties, secrets) = scope.properties(&declared["Properties"])?;
        let mut properties = shape.conform_resource(&properties, name)?;
        shape.add_tags(&mut properties, &definition.tags);
        let (creation, hidden) = scope.traced(&declared["CreationPolicy"])?;
        let mut policies = json!({"Metadata": declared["Metadata"], "CreationPolicy": creation});
        for policy in ["DeletionPolicy", "UpdateReplacePolicy"] {
            let (value, secrets) = scope.traced(&declared[policy])?;
            if !value.is_null()
                && !matches!(
                    text(&value),
                    "Delete" | "Retain" | "RetainExceptOnCreate" | "Snapshot"
                )
            {
                return Err(format_error(format!(
                    "Unrecognized {policy} {} for resource {name}",
                    secrets.replace(&value, MASK)
                )));
            }
            policies[policy] = value;
        }
        if let Some(exact) = declared.get(EXACT) {
            let mut names = items(exact).iter().map(text);
            if let Some(unknown) = names.find(|it| shape.of(it).is_none()) {
                return Err(format_error(format!(
                    "{EXACT} of resource {name} has {unknown}, which is no property of {kind}"
                )));
            }
            policies[EXACT] = exact.clone();
        }
        // Mappings can make values deeper than the template is, and they have to be read again.
        [&properties, &policies].into_iter().try_for_each(check_size)?;
        let instance = Instance { properties, policies, secrets, ..Instance::default() };
        let instance = definition.format.convert(&kind, instance).map_err(|_| Error::internal())?;
        Ok(Self { kind, shape, instance, has_secret_policy: hidden.any() })
    }

    /// Runs the handler's check. A fault that shows without the secrets keeps its message.
    fn check(&self, stacks: &Stacks, name: &str, secrets: &Secrets) -> Result<(), Error> {
        let (kind, properties) = (&self.kind, &self.instance.properties);
        // A step that failed on such a tag would already have removed its successor. The message has
        // no value, so secrets need not hide it.
        check_stack_tags(kind, properties)
            .map_err(|problem| Error::validation(format!("Resource {name}: {problem}")))?;
        let check = |properties: &Value| {
            (resource_type(kind)?.check)(stacks, &Declared { name, kind, properties })
        };
        check(properties).or_else(|error| {
            check(&secrets.replace(properties, UNKNOWN))?;
            secrets.withhold(&format!("The validation of resource {name}"), Err(error))
        })
    }

    /// Whether the handler has to be asked. The template at a nested stack's URL may be another now.
    pub(crate) fn differs_from(&self, current: &Instance) -> bool {
        self.instance.properties != current.properties
            || current.attempted.is_some()
            || self.kind == STACK_TYPE
    }

    fn change_of(&self, name: &str, current: Option<&Instance>) -> Option<Change> {
        let Some(current) = current else {
            return Some(Change::new(Action::Add, name, &self.kind, None));
        };
        let mut change = Change::new(Action::Modify, name, &self.kind, Some(current));
        let properties = &self.instance.properties;
        for name in changed(&current.properties, properties) {
            let replacement = match self.shape.replaces(name) {
                false => Replacement::False,
                true if has_unknown(&properties[name]) => Replacement::Conditional,
                true => Replacement::True,
            };
            change.replacement = change.replacement.max(Some(replacement));
        }
        let has_new_policies = !changed(&current.policies, &self.instance.policies).is_empty();
        (self.differs_from(current) || has_new_policies).then_some(change)
    }

    /// What others can know of it beforehand. `kept` is what it is now, unless it is made anew.
    fn target(&self, attributes: &str, kept: Option<&Instance>, secrets: &Secrets) -> Target {
        let attribute = |name: &str| {
            let same = kept.filter(|kept| kept.properties[name] == self.instance.properties[name]);
            (
                name.to_owned(),
                same.and_then(|kept| kept.attributes.get(name))
                    .cloned()
                    .unwrap_or_else(|| UNKNOWN.into()),
            )
        };
        let attributes: Map<_, _> = match kept {
            Some(kept) if attributes.ends_with('*') && !self.differs_from(kept) => {
                kept.attributes.clone()
            }
            _ => attributes.split_whitespace().map(attribute).collect(),
        };
        let mut hidden = kept.map(|kept| kept.target().secrets).unwrap_or_default();
        // An attribute repeats the property of its name, which may not have been secret so far.
        hidden.extend(attributes.keys().filter(|name| secrets.of(name).any()).cloned());
        Target { id: kept.map_or(UNKNOWN, |kept| &kept.id).to_owned(), attributes, secrets: hidden }
    }
}

/// The names of the members in which two objects differ.
pub(crate) fn changed<'a>(old: &'a Value, new: &'a Value) -> BTreeSet<&'a str> {
    members(old)
        .chain(members(new))
        .map(|(name, _)| name.as_str())
        .filter(|name| old[name] != new[name])
        .collect()
}

/// The resources whose conditions hold, with those that each needs.
pub(crate) fn graph(scope: &Scope<'_>) -> Result<Graph, Error> {
    let mut graph = dependencies(scope.template)?;
    for (name, declared) in members(&scope.template["Resources"]) {
        if !scope.includes(name, declared)? {
            graph.remove(name);
        }
    }
    Ok(graph)
}

impl Plan {
    /// Fails with whatever can be known to be wrong before anything is made.
    pub(crate) fn of(
        stacks: &Stacks,
        stack: &Stack,
        resources: &BTreeMap<String, Resource>,
        definition: &Definition,
    ) -> Result<Self, Error> {
        let scope = definition.scope(stack);
        scope.check_rules()?;
        let (graph, mut changes) = (graph(&scope)?, Vec::new());
        let (mut warnings, mut all, mut missing) = (Vec::new(), Vec::new(), None);
        for name in in_order(&graph) {
            let wanted = Wanted::of(definition, &scope, name)?;
            let (handler, resource) = (resource_type(&wanted.kind)?, resources.get(name));
            let secrets = wanted.instance.secrets.clone();
            wanted.check(stacks, name, &secrets)?;
            if resource.is_some_and(|resource| resource.kind != wanted.kind) {
                return Err(Error::validation(format!(
                    "Update of resource type is not permitted. The new template modifies resource type of the following resources: [{name}]"
                )));
            }
            let current = resource.and_then(|resource| resource.current.as_ref());
            let change = wanted.change_of(name, current);
            let stays =
                change.as_ref().is_none_or(|change| change.replacement == Some(Replacement::False));
            scope.add(name, wanted.target(handler.attributes, current.filter(|_| stays), &secrets));
            if change.is_some() {
                let (kind, properties) = (&wanted.kind, &wanted.instance.properties);
                let own =
                    handler.warnings_of(stacks, &Declared { name, kind, properties }, &secrets);
                warnings.extend(own.iter().map(|warning| format!("[{name}] {warning}")));
            }
            changes.extend(change);
            missing = missing.or_else(|| MissingImport::of(&scope, name));
            all.push((name.to_owned(), wanted));
        }
        let removed = resources.values().filter(|resource| !graph.contains_key(&resource.name));
        changes.extend(
            removed.map(|it| Change::new(Action::Remove, &it.name, &it.kind, it.current.as_ref())),
        );
        changes.sort_by(|left, right| left.logical_resource_id.cmp(&right.logical_resource_id));
        let outputs = definition::outputs(&scope)?;
        let missing = missing.or_else(|| MissingImport::of(&scope, "Outputs"));
        Ok(Self {
            changes,
            resources: all,
            outputs,
            warnings,
            wanted: scope.wanted.take(),
            missing,
        })
    }
}
