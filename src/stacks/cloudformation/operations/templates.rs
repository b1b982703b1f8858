//! The operations that show and check templates.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Reply, Target};
use crate::stack::Status;
use crate::template::{items, members, parameters, parse, references, scalar, structure, text};
use turnpike_control::wire::Error;
use turnpike_model::java::in_map_order;

/// What can be told of a template without parameters, and so without its transforms.
fn summary(template: &Value) -> Reply {
    structure::check_outline(template)?;
    parameters::check(template)?;
    let transforms = structure::transforms(template);
    if transforms.is_empty() && !template.to_string().contains("\"Fn::Transform\"") {
        structure::check(template)?;
        references::dependencies(template)?;
    }
    let parameter = |(name, declared): (&String, &Value)| {
        let allowed = declared
            .get("AllowedValues")
            .map(|all| items(all).iter().map(scalar).collect::<Value>());
        json!({
            "ParameterKey": name,
            "ParameterType": declared["Type"],
            "DefaultValue": scalar(&declared["Default"]),
            "NoEcho": parameters::is_secret(declared),
            "Description": scalar(&declared["Description"]),
            "ParameterConstraints": {"AllowedValues": allowed},
        })
    };
    let (capability, types) = structure::capability(template).unzip();
    let capabilities: Vec<_> = capability
        .into_iter()
        .chain(transforms.first().map(|_| "CAPABILITY_AUTO_EXPAND"))
        .collect();
    let kinds: BTreeSet<_> = members(&template["Resources"])
        .filter_map(|(_, resource)| resource["Type"].as_str())
        .collect();
    let identifiers = |kind: &str| {
        let all = members(&template["Resources"]).filter(|(_, resource)| resource["Type"] == kind);
        json!({"ResourceType": kind, "LogicalResourceIds": all.map(|(name, _)| name).collect::<Vec<_>>()})
    };
    let summaries = in_map_order(kinds.iter().copied().collect(), |kind| kind);
    let declared = in_map_order(members(&template["Parameters"]).collect(), |(name, _)| name);
    Ok(json!({
        "Version": "2010-09-09",
        "Description": template.get("Description").map(text),
        "Metadata": template.get("Metadata").map(Value::to_string),
        "Parameters": declared.into_iter().map(parameter).collect::<Value>(),
        "Capabilities": Some(capabilities).filter(|all| !all.is_empty()),
        "CapabilitiesReason": types.map(|types| format!("The following resource(s) require capabilities: {types}")),
        "DeclaredTransforms": Some(transforms).filter(|all| !all.is_empty()),
        "ResourceIdentifierSummaries": summaries.into_iter().map(identifiers).collect::<Value>(),
        "ResourceTypes": kinds,
    }))
}

impl Target<'_> {
    pub(super) async fn validate_template(&self) -> Reply {
        let template = parse(&self.template().await?)?;
        let summary = summary(&template)?;
        // Transforms may complete the mappings.
        if !template["Mappings"].to_string().contains("\"Fn::")
            && let Err(error) = structure::check_mappings(&template)
        {
            self.context.tolerate(structure::UNUSUAL_MAPPINGS, || error)?;
        }
        Ok(summary)
    }

    pub(super) async fn get_template_summary(&self) -> Reply {
        match self.form.get("StackName") {
            Some(_) if self.stack()?.status == Status::ReviewInProgress => Err(Error::validation(
                "GetTemplateSummary cannot be called on REVIEW_IN_PROGRESS stacks.",
            )),
            Some(_) if self.stack()?.definition.is_none() => Ok(json!({"Parameters": []})),
            Some(_) => summary(&parse(&self.store.definition(self.stack()?)?.original)?),
            None => self.validate_template().await,
        }
    }

    pub(super) fn get_template(&self) -> Reply {
        let definition = match (self.form.get("ChangeSetName"), self.form.get("StackName")) {
            (None, None) => {
                let message = "StackName is required if ChangeSetName is not specified.";
                return Err(Error::validation(message));
            }
            (Some(name), None) if !name.starts_with("arn:") => {
                return Err(Error::validation("StackName is a required parameter."));
            }
            (Some(_), _) => self.definition_of(&self.change_set()?)?,
            (None, Some(_)) => self.store.definition(self.stack()?)?,
        };
        let is_original = self.form.text("TemplateStage") == "Original"
            || parse(&definition.original)? == definition.template;
        let body = if is_original { definition.original } else { definition.template.to_string() };
        Ok(json!({"TemplateBody": body, "StagesAvailable": ["Original", "Processed"]}))
    }
}
