//! The sections of a template, and what their entries may have.

use serde_json::Value;

use super::{format_error, items, listed, members, text};
use turnpike_control::wire::Error;

const SECTIONS: &str = "AWSTemplateFormatVersion Conditions Description Mappings Metadata Outputs Parameters Resources Rules Transform";
const OF_RESOURCE: &str = "Condition CreationPolicy DeletionPolicy DependsOn Description ExactProperties Metadata Properties Type UpdatePolicy UpdateReplacePolicy Version";
/// Turnpike's own attribute of a resource: the properties to which any addition is drift.
pub(crate) const EXACT: &str = "ExactProperties";
const OF_OUTPUT: &str = "Condition Description Export Value";
/// Maximum number of entries of each section.
const MAX_ENTRIES: [(&str, usize); 6] = [
    ("Conditions", 1000),
    ("Mappings", 200),
    ("Outputs", 200),
    ("Parameters", 200),
    ("Resources", 500),
    ("Rules", 200),
];
/// Maximum length of a logical ID.
const MAX_NAME: usize = 255;
/// Maximum length of a template's description, in bytes.
const MAX_DESCRIPTION: usize = 1024;

/// What must hold before transforms have been applied.
pub(crate) fn check_outline(template: &Value) -> Result<(), Error> {
    if !template.is_object() {
        return Err(format_error("unsupported structure."));
    } else if !matches!(template["Resources"], Value::Null | Value::Object(_)) {
        return Err(format_error("Any Resources member must be an object."));
    }
    for (section, limit) in MAX_ENTRIES {
        let count = members(&template[section]).count();
        if !matches!(template[section], Value::Null | Value::Object(_)) {
            return Err(format_error(format!("[/{section}] must be an object.")));
        } else if count > limit {
            let what = section.to_lowercase();
            return Err(format_error(format!(
                "Number of {what}, {count}, is greater than maximum allowed, {limit}"
            )));
        }
    }
    if text(&template["Description"]).len() > MAX_DESCRIPTION {
        return Err(format_error(format!(
            "'Description' length is greater than {MAX_DESCRIPTION}."
        )));
    }
    if template.get("AWSTemplateFormatVersion").is_some_and(|version| version != "2010-09-09") {
        return Err(format_error(
            "Unsupported value for AWSTemplateFormatVersion: it must be 2010-09-09.",
        ));
    }
    match members(&template["Resources"]).next() {
        Some(_) => Ok(()),
        None => Err(format_error("At least one Resources member must be defined.")),
    }
}

/// What must hold afterwards.
pub(crate) fn check(template: &Value) -> Result<(), Error> {
    check_outline(template)?;
    if let Some(name) = foreign_member(template, SECTIONS) {
        return Err(Error::validation(format!(
            "Invalid template property or properties {}",
            listed([name])
        )));
    }
    for (name, resource) in members(&template["Resources"]) {
        check_name("Resource", name)?;
        check_resource(name, resource)?;
        if template["Parameters"].get(name).is_some() {
            return Err(format_error(format!(
                "The name {name} is used for both a parameter and a resource."
            )));
        }
    }
    for (name, output) in members(&template["Outputs"]) {
        check_name("Outputs", name)?;
        if output.get("Value").is_some_and(Value::is_null) {
            return Err(Error::validation(format!(
                "[/Outputs/{name}/Value] 'null' values are not allowed in templates"
            )));
        } else if output["Value"].is_null() {
            return Err(format_error("Every Outputs member must contain a Value object"));
        } else if let Some(member) = foreign_member(output, OF_OUTPUT) {
            return Err(Error::validation(format!("Invalid outputs property : [{member}]")));
        }
    }
    Ok(())
}

/// What [`check_mappings`] rejects, for warnings.
pub(crate) const UNUSUAL_MAPPINGS: &str = "Mappings that do not have exactly two levels of keys";

/// Rejects mappings that do not have exactly two levels of keys.
pub(crate) fn check_mappings(template: &Value) -> Result<(), Error> {
    let no_map = |name| format_error(format!("Every Mappings member {name} must be a map"));
    for (name, mapping) in members(&template["Mappings"]) {
        for (key, entry) in mapping.as_object().ok_or_else(|| no_map(name))? {
            if entry.as_object().ok_or_else(|| no_map(key))?.values().any(Value::is_object) {
                return Err(format_error("Every Mappings attribute must be a String or a List."));
            }
        }
    }
    Ok(())
}

fn check_resource(name: &str, resource: &Value) -> Result<(), Error> {
    if !resource["Type"].is_string() {
        return Err(format_error(format!(
            "[/Resources/{name}] Every Resources object must contain a Type member."
        )));
    }
    if let Some(member) = foreign_member(resource, OF_RESOURCE) {
        return Err(Error::validation(format!("Invalid template resource property '{member}'")));
    }
    let is_names = |list: &Value| list.is_array() && items(list).iter().all(Value::is_string);
    if resource.get(EXACT).is_some_and(|list| !is_names(list)) {
        return Err(format_error(format!("{EXACT} must be a list of names of properties.")));
    }
    match items(&resource["DependsOn"]).iter().all(Value::is_string) {
        true => Ok(()),
        false => Err(format_error("DependsOn must be a string or list of strings.")),
    }
}

/// Refuses what can't be a logical ID.
pub(super) fn check_name(of: &str, name: &str) -> Result<(), Error> {
    match (1..=MAX_NAME).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
    {
        true => Ok(()),
        false => Err(format_error(format!("{of} name {name} is non alphanumeric."))),
    }
}

/// The first member whose name is none of these words.
pub(super) fn foreign_member<'a>(value: &'a Value, known: &str) -> Option<&'a String> {
    members(value).map(|(name, _)| name).find(|name| !known.split(' ').any(|known| known == *name))
}

/// The names in the section `Transform`, each once.
pub(crate) fn transforms(template: &Value) -> Vec<String> {
    let name = |transform: &Value| text(transform.get("Name").unwrap_or(transform)).to_owned();
    let mut seen = std::collections::HashSet::new();
    items(&template["Transform"])
        .iter()
        .map(name)
        .filter(|name| seen.insert(name.clone()))
        .collect()
}

/// The capability that a template's identities need, with their types.
pub(crate) fn capability(template: &Value) -> Option<(&'static str, String)> {
    let resources = members(&template["Resources"]).map(|(_, resource)| resource);
    let identities: Vec<_> =
        resources.filter(|it| text(&it["Type"]).starts_with("AWS::IAM::")).collect();
    let is_named = identities.iter().any(|it| {
        let kind = text(&it["Type"]).trim_start_matches("AWS::IAM::");
        kind != "Policy" && it["Properties"].get(format!("{kind}Name")).is_some()
    });
    let types: std::collections::BTreeSet<_> =
        identities.iter().map(|it| text(&it["Type"])).collect();
    let name = if is_named { "CAPABILITY_NAMED_IAM" } else { "CAPABILITY_IAM" };
    (!types.is_empty()).then(|| (name, listed(types)))
}
