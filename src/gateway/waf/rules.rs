//! Compiles the rules of a web ACL, including those of its rule groups, into one list.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::Value;
use turnpike_model::waf::{Kind, Referenced, Resource};

use crate::action::Action;
use crate::compiler::Compiler;
use crate::definition::{Invalid, Problem, by_priority, edition, invalid, items, text};
use crate::geo::Geo;
use crate::labels::Labels;
use crate::managed;
use crate::rule::{Reference, Rule, Unenforced};
use crate::statement::Statement;

/// The name of the rule that applies the default action, as in AWS's metrics.
const DEFAULT_RULE: &str = "Default_Action";

/// The rules of a web ACL or a rule group, in the order in which they run.
pub(crate) struct Rules<'c> {
    pub(crate) compiler: Compiler<'c>,
    /// Compiles unenforced rules with all that this node can do. It has its own labels and capacity,
    /// so that these rules cannot affect the others.
    pub(crate) trial: Compiler<'c>,
    pub(crate) enforced: Vec<Rule>,
    pub(crate) unenforced: Vec<Unenforced>,
    root: &'c Resource,
}

/// Returns a member of a resource's definition, or null.
pub(crate) fn member<'r>(resource: &'r Resource, name: &str) -> &'r Value {
    resource.definition.get(name).unwrap_or(&Value::Null)
}

impl<'c> Rules<'c> {
    pub(crate) fn compile(
        root: &'c Resource,
        referenced: &'c Referenced,
        geo: &'c Arc<Geo>,
        has_patterns: bool,
    ) -> Result<Self, Invalid> {
        let (enforced, unenforced) = Default::default();
        let [compiler, trial] = [(); 2].map(|()| Compiler::new(referenced, geo, has_patterns));
        let mut rules = Self { compiler, trial, enforced, unenforced, root };
        for rule in sorted(root)? {
            let name = text(rule, "Name")?;
            let added = match reference_in(rule, root, "RuleGroupReferenceStatement") {
                Some(reference) => rules.add_group(reference),
                None => rules.add(rule, root, None),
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
        let configs = [member(self.root, "VisibilityConfig")];
        self.enforced.push(Rule::new(DEFAULT_RULE.to_owned(), Statement::Always, action, &configs));
        Ok(())
    }

    fn add_group(&mut self, reference: Reference<'_>) -> Result<(), Invalid> {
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
        reference.override_result(&mut self.enforced[start..])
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
        let identity = format!("{} {name}", self.root.id);
        let compile = |compiler: &mut Compiler<'_>| {
            compiler.locators.clear();
            if let Some(reference) = reference_in(rule, owner, "ManagedRuleGroupStatement") {
                return managed::compile(compiler, reference);
            }
            let statement = compiler.rule(&rule["Statement"], &identity)?;
            let mut configs = vec![&rule["VisibilityConfig"]];
            let outer = reference
                .map(|it| [member(owner, "VisibilityConfig"), &it.rule["VisibilityConfig"]]);
            configs.extend(outer.into_iter().flatten());
            Ok(vec![Rule {
                name_within_group: reference.map(|_| format!("{}#{own_name}", owner.name)),
                labels: labels.clone(),
                ..Rule::new(name.clone(), statement, action(rule, owner, reference)?, &configs)
            }])
        };
        self.compiler.edition = edition(owner)?;
        let compiled = compile(&mut self.compiler);
        let needs_geo = matches!(compiled, Err(Problem::NeedsGeo(_)));
        match compiled {
            Ok(rules) => self.enforce(rules)?,
            Err(Problem::Unsupported(feature) | Problem::NeedsGeo(feature)) => {
                self.compiler.charge(1)?;
                self.compiler.labels.add_unenforced(&labels);
                let counts = compile(&mut self.trial).is_ok_and(|rules| self.count(rules).is_ok());
                if !counts {
                    self.trial.labels.add_unenforced(&labels);
                }
                self.unenforced.push(Unenforced { rule: name, feature, needs_geo, counts });
            }
            Err(Problem::Invalid(error)) => return Err(error),
        }
        Ok(())
    }

    fn enforce(&mut self, rules: Vec<Rule>) -> Result<(), Invalid> {
        let (first, locators) = (self.enforced.len(), &self.compiler.locators);
        self.compiler.labels.add(first, rules.iter().map(|it| &*it.labels), locators)?;
        // The limits of rules that only count must not invalidate the web ACL.
        _ = self.trial.labels.add(first, rules.iter().map(|it| &*it.labels), locators);
        for (rule, labels) in self.compiler.skipped.drain(..) {
            self.compiler.labels.add_unenforced(&labels);
            self.trial.labels.add_unenforced(&labels);
            self.unenforced.push(rule);
        }
        self.enforced.extend(rules);
        Ok(())
    }

    fn count(&mut self, mut rules: Vec<Rule>) -> Result<(), Invalid> {
        let labels = rules.iter().map(|it| &*it.labels);
        self.trial.labels.add(self.enforced.len(), labels, &self.trial.locators)?;
        for (after, rule) in rules.iter_mut().rev().enumerate() {
            rule.only_count(Action::Count(Vec::new()), after);
        }
        self.enforced.extend(rules);
        Ok(())
    }
}

/// The rule as a reference, if it belongs to a web ACL and has this kind of statement.
fn reference_in<'r>(rule: &'r Value, owner: &'r Resource, kind: &str) -> Option<Reference<'r>> {
    let (statement, bodies) = (&rule["Statement"][kind], member(owner, "CustomResponseBodies"));
    (owner.kind == Kind::WebAcl && !statement.is_null()).then_some(Reference {
        rule,
        statement,
        bodies,
    })
}

/// Returns a rule's action, or the web ACL's override of it.
fn action(
    rule: &Value,
    owner: &Resource,
    reference: Option<Reference<'_>>,
) -> Result<Action, Problem> {
    if rule["Action"].is_null() || !rule["OverrideAction"].is_null() {
        return invalid("the rule needs an Action; OverrideAction is only for rule groups");
    }
    let changed = reference.and_then(|it| it.action_for(rule["Name"].as_str()?));
    changed.unwrap_or_else(|| Action::new(&rule["Action"], member(owner, "CustomResponseBodies")))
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
