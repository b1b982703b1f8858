//! What a stack is to be: a template with everything that it needs from outside.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::stack::{Output, Stack};
use crate::template::parameters::Parameter;
use crate::template::{Lookup, MASK, Scope, UNKNOWN, format_error, members, scalar};
use turnpike_catalog::migrations::StackFormat;
use turnpike_control::wire::{Error, tag_list};
use turnpike_model::java::in_map_order;
use turnpike_model::rest::Strings;

/// Maximum length of an export's name.
const MAX_EXPORT_NAME: usize = 255;

/// Evaluating it asks nobody, so every node that takes over, and a rollback, get the same values.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Definition {
    pub(crate) id: String,
    pub(crate) format: StackFormat,
    /// The template as it was written.
    pub(crate) original: String,
    /// The template after its transforms.
    pub(crate) template: Value,
    pub(crate) parameters: Vec<Parameter>,
    /// The values of imports and dynamic references.
    pub(crate) found: Vec<(Lookup, String)>,
    pub(crate) tags: Strings,
    pub(crate) capabilities: Vec<String>,
    pub(crate) notifications: Vec<String>,
}

impl Definition {
    /// The values of parameters and pseudo parameters.
    pub(crate) fn values(&self, stack: &Stack) -> Map<String, Value> {
        let of_arn = |at| json!(stack.arn.split(':').nth(at));
        let suffix = if of_arn(1) == "aws-cn" { "amazonaws.com.cn" } else { "amazonaws.com" };
        let pseudo = [
            ("AccountId", of_arn(4)),
            ("NoValue", Value::Null),
            ("NotificationARNs", json!(self.notifications)),
            ("Partition", of_arn(1)),
            ("Region", of_arn(3)),
            ("StackId", json!(stack.arn)),
            ("StackName", json!(stack.name)),
            ("URLSuffix", json!(suffix)),
        ];
        let own = self.parameters.iter().map(|it| (it.name.clone(), it.reference()));
        own.chain(pseudo.map(|(name, value)| (format!("AWS::{name}"), value))).collect()
    }

    pub(crate) fn scope(&self, stack: &Stack) -> Scope<'_> {
        let mut scope = Scope::new(&self.template, self.values(stack), &self.found);
        let secrets = self.parameters.iter().filter(|it| it.is_secret);
        scope.secrets.extend(secrets.map(|it| it.name.clone()));
        scope
    }

    /// The exports that it imports, with their values.
    pub(crate) fn imports(&self) -> impl Iterator<Item = (&String, &String)> {
        self.found.iter().filter_map(|(lookup, value)| match lookup {
            Lookup::Export(name) => Some((name, value)),
            Lookup::Reference(_) => None,
        })
    }

    /// What descriptions of stacks and change sets have of it.
    pub(crate) fn shown(&self) -> Value {
        let parameter = |it: &Parameter| {
            let shown = |value: &String| if it.is_secret { MASK.to_owned() } else { value.clone() };
            json!({"ParameterKey": it.name, "ParameterValue": shown(&it.value), "ResolvedValue": it.resolved.as_ref().map(shown)})
        };
        let parameters = in_map_order(self.parameters.iter().collect(), |it| &it.name);
        json!({
            "Description": self.template["Description"].as_str(),
            "Parameters": (!parameters.is_empty()).then(|| parameters.into_iter().map(parameter).collect::<Value>()),
            "Capabilities": Some(&self.capabilities).filter(|all| !all.is_empty()),
            "NotificationARNs": self.notifications,
            "Tags": tag_list(&self.tags),
        })
    }
}

/// The outputs whose conditions hold.
pub(crate) fn outputs(scope: &Scope<'_>) -> Result<Vec<Output>, Error> {
    let mut all: Vec<Output> = Vec::new();
    scope.in_outputs.set(true);
    for (name, output) in members(&scope.template["Outputs"]) {
        if !scope.includes(name, output)? {
            continue;
        }
        let (value, secrets) = scope.traced(&output["Value"])?;
        let (export, hidden) = scope.traced(&output["Export"])?;
        let export_name = scalar(&export["Name"]);
        if let Some(name) = export_name.as_deref().filter(|name| *name != UNKNOWN)
            && all.iter().any(|it| it.export_name == export_name)
        {
            let name = if hidden.any() { MASK } else { name };
            return Err(format_error(format!(
                "The Outputs section contains duplicate Export names: [{name}]"
            )));
        }
        if export_name.as_ref().is_some_and(|name| !(1..=MAX_EXPORT_NAME).contains(&name.len())) {
            return Err(format_error(format!(
                "Output {name} is malformed. The Name field of Export must have 1 to {MAX_EXPORT_NAME} characters."
            )));
        }
        all.push(Output {
            output_key: name.clone(),
            output_value: scalar(&value).ok_or_else(|| {
                format_error("The Value field of every Outputs member must evaluate to a String.")
            })?,
            description: scalar(&output["Description"]),
            export_name,
            is_secret: secrets.any(),
        });
    }
    Ok(all)
}
