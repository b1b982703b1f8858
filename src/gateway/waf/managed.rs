//! Compiles a `ManagedRuleGroupStatement`.

use std::sync::Arc;

use serde_json::Value;
use turnpike_model::waf::{Edition, Resource};

use crate::action::Action;
use crate::attacks::{ManagedGroup, Version};
use crate::compiler::Compiler;
use crate::definition::{Problem, invalid, items, text, unsupported};
use crate::rule::{Reference, Rule, Unenforced};
use crate::statement::Statement;

fn find(
    statement: &Value,
    edition: Edition,
) -> Result<(&'static Version, &'static ManagedGroup), Problem> {
    let name = text(statement, "Name")?;
    let missing = || unsupported(format!("ManagedRuleGroupStatement {name}"));
    if statement["VendorName"] != "AWS" {
        return missing();
    }
    let default = Version::numbered(edition.signatures);
    match statement["Version"].as_str().map_or(Some(default), Version::named) {
        Some(version) => {
            version.groups.get(name).map_or_else(missing, |group| Ok((version, group)))
        }
        None if !default.groups.contains_key(name) => missing(),
        None => invalid(format!("{name} has no such Version; omit it, or use {}", default.name)),
    }
}

pub(crate) fn compile(
    compiler: &mut Compiler<'_>,
    reference: Reference<'_>,
) -> Result<Vec<Rule>, Problem> {
    let Reference { rule, statement, .. } = reference;
    let (version, group) = find(statement, compiler.edition)?;
    if !items(&statement["ManagedRuleGroupConfigs"]).is_empty() {
        return unsupported("ManagedRuleGroupConfigs");
    }
    let (scope, mut rules) = (Arc::new(compiler.scope(statement)?), Vec::new());
    for own in &group.rules {
        let name = format!("{}/{}", text(rule, "Name")?, own.name);
        let check = Statement::Managed(version.check(own), Arc::clone(&scope));
        let labels = vec![format!("{}{}", group.namespace, own.label)];
        let action = match reference.action_for(&own.name) {
            Some(Err(Problem::Unsupported(feature))) => {
                compiler.skipped.push((
                    Unenforced { rule: name, feature, needs_geo: false, counts: false },
                    labels,
                ));
                continue;
            }
            action => action.unwrap_or(Ok(Action::Block(None)))?,
        };
        rules.push(Rule {
            name_within_group: Some(format!("AWS#{}#{}", text(statement, "Name")?, own.name)),
            labels,
            ..Rule::new(name, check, action, &[&rule["VisibilityConfig"]])
        });
    }
    compiler.charge(group.capacity)?;
    reference.override_result(&mut rules)?;
    Ok(rules)
}

/// A web ACL's use of a managed group.
pub struct ManagedUse<'r> {
    /// The name of the web ACL's rule.
    pub rule: &'r str,
    /// The name of the group's version.
    pub version: &'static str,
    /// The overridden rules that the group does not have. AWS's versions differ in their rules, so
    /// this is no error.
    pub unknown_overrides: Vec<&'r str>,
}

/// Lists the supported managed groups of a web ACL.
pub fn managed_uses(resource: &Resource) -> Vec<ManagedUse<'_>> {
    let rules = resource.definition.get("Rules").map_or(&[][..], items).iter();
    let uses = rules.filter_map(|rule| {
        let statement = rule["Statement"].get("ManagedRuleGroupStatement")?;
        let (version, group) = find(statement, resource.edition()?).ok()?;
        let lists = ["RuleActionOverrides", "ExcludedRules"].map(|list| items(&statement[list]));
        let names = lists.into_iter().flatten().filter_map(|it| it["Name"].as_str());
        let unknown_overrides =
            names.filter(|name| group.rules.iter().all(|it| it.name != *name)).collect();
        Some(ManagedUse { rule: rule["Name"].as_str()?, version: &version.name, unknown_overrides })
    });
    uses.collect()
}
