//! The plain template as it grows, within limits.

use std::cell::Cell;
use std::collections::{HashMap, VecDeque};

use serde_json::{Value, json};

use crate::error::{Fault, Result};
use crate::json::Json;
use crate::references;
use crate::resource::Resource;

/// Bytes that a transform may generate or copy. Globals, parameters and what is repeated for every
/// path would otherwise square the size of a template.
const MAX_BYTES: usize = 16 << 20;
/// Operands of an `Fn::Or`, as in CloudFormation.
const MAX_OPERANDS: usize = 10;

/// Where and with what a template is deployed.
#[derive(Clone, Copy)]
pub struct Scope<'a> {
    /// Such as `aws`.
    pub partition: &'a str,
    /// Such as `us-east-1`.
    pub region: &'a str,
    /// Values of the template's parameters. One that is absent has its `Default`.
    pub parameters: &'a serde_json::Map<String, Value>,
}

/// What has been generated so far.
pub(crate) struct Expansion {
    pub partition: String,
    /// The map of plain resources, those of the template included.
    pub resources: Value,
    /// The map of new conditions.
    pub conditions: Value,
    /// Logical IDs by names such as `Api.Stage`, or by the IDs that the template gave to layers.
    pub names: HashMap<String, String>,
    /// The types that the template gave, by logical ID.
    pub types: HashMap<String, Value>,
    /// A map of the properties of SAM's layers, by logical ID.
    pub layers: Value,
    /// A map of values, with the pseudo parameters that are known.
    pub parameters: Value,
    /// The turn in which each function adds its paths to a REST API, by logical ID.
    pub path_order: HashMap<String, usize>,
    spent: Cell<usize>,
}

impl Expansion {
    /// Begins without resources.
    pub(crate) fn new(template: &Value, scope: &Scope<'_>) -> Self {
        let mut parameters =
            json!({"AWS::Region": scope.region, "AWS::Partition": scope.partition});
        let defaults = template["Parameters"].members().map(|(name, it)| (name, &it["Default"]));
        for (name, value) in defaults.chain(scope.parameters) {
            parameters.put(name, value.clone());
        }
        let types =
            template["Resources"].members().map(|(id, it)| (id.clone(), it["Type"].clone()));
        Self {
            partition: scope.partition.into(),
            resources: json!({}),
            conditions: json!({}),
            names: HashMap::new(),
            types: types.collect(),
            layers: json!({}),
            parameters,
            path_order: HashMap::new(),
            spent: Cell::new(0),
        }
    }

    /// Accounts for bytes that are about to be generated. Fails from the limit on.
    pub(crate) fn spend(&self, bytes: usize) -> Result {
        self.spent.set(self.spent.get().saturating_add(bytes));
        if self.spent.get() > MAX_BYTES {
            return Err(Fault::structure(&format!(
                "The template expands to more than {MAX_BYTES} bytes."
            )));
        }
        Ok(())
    }

    /// The value with the template's parameters filled in.
    pub(crate) fn resolve(&self, value: &Value) -> Result<Value> {
        let mut value = value.clone();
        let affordable = |it: &&Value| self.spend(0).is_ok() && self.spend(it.size()).is_ok();
        references::fill(&mut value, &|name| self.parameters.get(name).filter(affordable));
        self.spend(0).map(|()| value)
    }

    /// Adds a resource for `owner`. Fails if the template has another of that ID.
    pub(crate) fn add(&mut self, owner: &Resource, id: &str, resource: Value) -> Result {
        self.spend(id.len() + resource.size())?;
        if id != owner.id && self.types.contains_key(id) {
            return Err(Fault::Placed(format!(
                "Transforming resource with id [{}] attempts to create a new resource with id \
                 [{id}] and type {}. A resource with that id already exists within this template. \
                 Please use a different id for that resource.",
                owner.id, resource["Type"]
            )));
        }
        self.resources.put(id, resource);
        Ok(())
    }

    /// Lets the template refer to `id` as `Owner.name`.
    pub(crate) fn name(&mut self, owner: &Resource, name: &str, id: &str) {
        self.names.insert(format!("{}.{name}", owner.id), id.into());
    }

    /// A condition that holds if one of these does, defined as `name` if there are several.
    /// Null if one of them is "", which always holds.
    pub(crate) fn any_of<'a>(
        &mut self,
        name: &str,
        of: impl IntoIterator<Item = &'a str>,
    ) -> Value {
        let mut open: VecDeque<String> = of.into_iter().map(str::to_owned).collect();
        if open.iter().any(String::is_empty) {
            return Value::Null;
        }
        while open.len() > 1 {
            let name = match (open.len() - 2) / (MAX_OPERANDS - 1) {
                0 => name.to_owned(),
                more => format!("{name}{more}"),
            };
            let operands = open.drain(..open.len().min(MAX_OPERANDS));
            let operands: Value = operands.map(|it| json!({"Condition": it})).collect();
            self.conditions.put(&name, json!({"Fn::Or": operands}));
            open.push_back(name);
        }
        open.pop_front().into()
    }

    /// Defines the opposite of a condition, and returns its name.
    pub(crate) fn not(&mut self, condition: &str, suffix: &str) -> String {
        let name = format!("NOT{condition}{suffix}");
        self.conditions.put(&name, json!({"Fn::Not": [{"Condition": condition}]}));
        name
    }
}

/// The deletion policies of what several resources share: it is retained if one of them is.
pub(crate) fn shared_policies(owners: &[&Resource]) -> Value {
    let mut attributes = json!({});
    for name in ["DeletionPolicy", "UpdateReplacePolicy"] {
        let used = |policy: &&str| owners.iter().any(|owner| owner.attributes[name] == *policy);
        attributes.put(name, ["Retain", "Snapshot", "Delete"].into_iter().find(used));
    }
    attributes
}
