//! Compiles the rules of a web ACL, including those of its rule groups, into one list.

use std::collections::HashSet;

use serde_json::Value;
use turnpike_model::waf::{Kind, Referenced, Resource};

use crate::action::Action;
use crate::compiler::Compiler;
use crate::definition::{Invalid, Problem, by_priority, choice, invalid, items, text};
use crate::labels::Labels;
use crate::statement::Statement;

/// The name of the rule that applies the default action, as in AWS's metrics.
const DEFAULT_RULE: &str = "Default_Action";

/// A rule that Turnpike cannot evaluate, and therefore skips.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unenforced {
    /// The rule's name; `{rule}/{rule in the group}` for a rule of a rule group.
    pub rule: String,
    /// The first feature of the rule that is not supported.
    pub feature: String,
}

/// The metric and sampling settings of a `VisibilityConfig`.
#[derive(Clone)]
pub struct Visibility {
    /// The name under which matches are counted and sampled.
    pub metric: String,
    /// Whether matches count in CloudWatch.
    pub has_metrics: bool,
    /// Whether matching requests are sampled.
    pub has_samples: bool,
}

/// A compiled rule.
pub struct Rule {
    /// The rule's name; `{rule}/{rule in the group}` for a rule of a rule group.
    pub name: String,
    /// The name `{group}#{rule}`, for a rule of a rule group.
    pub name_within_group: Option<String>,
    /// The action for a matching request.
    pub action: Action,
    /// The fully qualified labels that the rule adds.
    pub labels: Vec<String>,
    /// The settings of the rule, and of its group and the rule that references the group.
    pub visibility: Vec<Visibility>,
    pub(crate) statement: Statement,
    /// The number of following rules that a match skips: the rest of a group whose result is
    /// overridden.
    pub(crate) skips: usize,
}

/// The rules of a web ACL or a rule group, in the order in which they run.
pub(crate) struct Rules<'c> {
    pub(crate) compiler: Compiler<'c>,
    pub(crate) enforced: Vec<Rule>,
    pub(crate) unenforced: Vec<Unenforced>,
    root: &'c Resource,
}

/// The web ACL's rule that references a rule group.
#[derive(Clone, Copy)]
struct Reference<'r> {
    rule: &'r Value,
    statement: &'r Value,
}

/// Returns a member of a resource's definition, or null.
pub(crate) fn member<'r>(resource: &'r Resource, name: &str) -> &'r Value {
    resource.definition.get(name).unwrap_or(&Value::Null)
}

impl<'c> Rules<'c> {
    pub(crate) fn compile(
        root: &'c Resource,
        referenced: &'c Referenced,
        has_patterns: bool,
    ) -> Result<Self, Invalid> {
        let (enforced, unenforced) = Default::default();
        let mut rules =
            Self { compiler: Compiler::new(referenced, has_patterns), enforced, unenforced, root };
        for rule in sorted(root)? {
            let name = text(rule, "Name")?;
            let added = match &rule["Statement"]["RuleGroupReferenceStatement"] {
                statement if statement.is_null() || root.kind != Kind::WebAcl => {
                    rules.add(rule, root, None)
                }
                statement => rules.add_group(Reference { rule, statement }),
            };
            added.map_err(|error| match error {
                Invalid::Parameter(cause) => Invalid::Parameter(format!("rule {name}: {cause}")),
                Invalid::Limit(cause) => Invalid::Limit(format!("rule {name}: {cause}")),
                Invalid::Missing(_) => error,
            })?;
        }
        Ok(rules)
    }

    /// Adds a last rule that applies the web ACL's default action.
    pub(crate) fn add_default(&mut self) -> Result<(), Invalid> {
        let bodies = member(self.root, "CustomResponseBodies");
        let action = match Action::new(member(self.root, "DefaultAction"), bodies) {
            Ok(action @ (Action::Allow(_) | Action::Block(_))) => action,
            Err(Problem::Invalid(cause)) => return invalid(format!("DefaultAction: {cause}")),
            _ => return invalid("DefaultAction must be Allow or Block"),
        };
        self.enforced.push(Rule {
            name: DEFAULT_RULE.to_owned(),
            name_within_group: None,
            action,
            labels: Vec::new(),
            visibility: visibility([member(self.root, "VisibilityConfig")]),
            statement: Statement::Always,
            skips: 0,
        });
        Ok(())
    }

    fn add_group(&mut self, reference: Reference<'_>) -> Result<(), Invalid> {
        choice(&reference.rule["Statement"], "a statement")?;
        if !reference.rule["Action"].is_null() || !items(&reference.rule["RuleLabels"]).is_empty() {
            return invalid(
                "a rule group's reference takes OverrideAction, not Action or RuleLabels",
            );
        }
        let (result, settings) = choice(&reference.rule["OverrideAction"], "OverrideAction")?;
        let group = self.compiler.resource(reference.statement, Kind::RuleGroup)?;
        let (start, before) = (self.enforced.len(), self.compiler.capacity());
        let rules = sorted(group)?;
        for changed in items(&reference.statement["RuleActionOverrides"]) {
            if !rules.iter().any(|rule| rule["Name"] == changed["Name"]) {
                let name = &changed["Name"];
                return invalid(format!("the rule group has no rule {name}; remove its override"));
            }
        }
        rules.into_iter().try_for_each(|rule| self.add(rule, group, Some(reference)))?;
        let reserved = member(group, "Capacity").as_u64().unwrap_or(1);
        self.compiler.charge(reserved.saturating_sub(self.compiler.capacity() - before))?;
        if result == "Count" {
            for (after, rule) in self.enforced[start..].iter_mut().rev().enumerate() {
                if !matches!(rule.action, Action::Count(_)) {
                    (rule.action, rule.skips) = (Action::count(settings)?, after);
                }
            }
        }
        Ok(())
    }

    /// Adds a rule of `owner`, or records why it is not enforced.
    fn add(
        &mut self,
        rule: &Value,
        owner: &Resource,
        reference: Option<Reference<'_>>,
    ) -> Result<(), Invalid> {
        let own_name = text(rule, "Name")?;
        let name = match reference {
            Some(reference) => format!("{}/{own_name}", text(reference.rule, "Name")?),
            None => own_name.to_owned(),
        };
        let account = owner.arn.split(':').nth(4).unwrap_or_default();
        let labels =
            Labels::of_rule(rule, &format!("awswaf:{account}:{}:{}:", owner.kind, owner.name))?;
        self.compiler.charge(labels.len() as u64 / 5)?;
        let statement = self.compiler.rule(&rule["Statement"], &format!("{} {name}", self.root.id));
        match statement.and_then(|it| Ok((it, self.action(rule, owner, reference)?))) {
            Ok((statement, action)) => {
                self.compiler.labels.add(&labels, Some(self.enforced.len()));
                let outer = reference
                    .map(|it| [member(owner, "VisibilityConfig"), &it.rule["VisibilityConfig"]]);
                let configs =
                    [&rule["VisibilityConfig"]].into_iter().chain(outer.into_iter().flatten());
                self.enforced.push(Rule {
                    name,
                    name_within_group: reference.map(|_| format!("{}#{own_name}", owner.name)),
                    action,
                    labels,
                    visibility: visibility(configs),
                    statement,
                    skips: 0,
                });
            }
            Err(Problem::Unsupported(feature)) => {
                self.compiler.charge(1)?;
                self.compiler.labels.add(&labels, None);
                self.unenforced.push(Unenforced { rule: name, feature });
            }
            Err(Problem::Invalid(error)) => return Err(error),
        }
        Ok(())
    }

    /// Returns a rule's action, or the web ACL's override of it.
    fn action(
        &self,
        rule: &Value,
        owner: &Resource,
        reference: Option<Reference<'_>>,
    ) -> Result<Action, Problem> {
        if rule["Action"].is_null() || !rule["OverrideAction"].is_null() {
            return invalid("the rule needs an Action; OverrideAction is only for rule groups");
        }
        let listed = |list: &str| {
            items(&reference?.statement[list]).iter().find(|entry| entry["Name"] == rule["Name"])
        };
        match (listed("RuleActionOverrides"), listed("ExcludedRules")) {
            (Some(changed), _) => {
                Action::new(&changed["ActionToUse"], member(self.root, "CustomResponseBodies"))
            }
            (None, Some(_)) => Ok(Action::Count(Vec::new())),
            (None, None) => Action::new(&rule["Action"], member(owner, "CustomResponseBodies")),
        }
    }
}

/// Returns a resource's rules in priority order.
fn sorted(resource: &Resource) -> Result<Vec<&Value>, Invalid> {
    let rules = by_priority(member(resource, "Rules"), "rules")?;
    let mut names = HashSet::new();
    match rules.iter().find(|rule| !names.insert(rule["Name"].as_str())) {
        Some(rule) => invalid(format!("two rules are named {}; names must differ", rule["Name"])),
        None => Ok(rules),
    }
}

/// Reads visibility settings. Settings with the same metric name are merged, so that a request
/// counts once.
fn visibility<'v>(configs: impl IntoIterator<Item = &'v Value>) -> Vec<Visibility> {
    let mut all: Vec<Visibility> = Vec::new();
    for config in configs {
        let Some(metric) = config["MetricName"].as_str() else { continue };
        let has_metrics = config["CloudWatchMetricsEnabled"] == true;
        let has_samples = config["SampledRequestsEnabled"] == true;
        match all.iter_mut().find(|known| known.metric == metric) {
            Some(known) => {
                known.has_metrics |= has_metrics;
                known.has_samples |= has_samples;
            }
            None => all.push(Visibility { metric: metric.to_owned(), has_metrics, has_samples }),
        }
    }
    all
}
