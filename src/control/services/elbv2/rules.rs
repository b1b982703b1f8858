//! Rules of listeners.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::documents::{child_arn, default_rule_arn, new_id, save_balancer};
use super::input::{Parameters, missing};
use super::{Output, Target, actions, conditions, limits, tags};
use turnpike_catalog::Edit;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::query::Form;
use turnpike_model::balancer::{Listener, ResourceKind, Rule};

const MAX_PRIORITY: u32 = 50_000;

impl Target<'_> {
    pub(super) async fn create_rule(&self) -> Output {
        let (action, action_order) =
            actions::read(self.form, "Actions")?.ok_or_else(|| missing("Actions"))?;
        let rule = Rule {
            arn: child_arn(self.form.text("ListenerArn"), &new_id()),
            priority: priority(self.form)?,
            conditions: conditions::read(self.form)?,
            action,
            action_order,
        };
        if rule.conditions.is_empty() {
            return Err(missing("Conditions"));
        }
        self.change_listener(|balancer, at| {
            limits::RULES
                .check(balancer.listeners.iter().map(|it| it.rules.len()).sum::<usize>() + 1)?;
            let listener = &mut balancer.listeners[at];
            if !listener.protocol.is_http() {
                let message = "A listener of a network load balancer cannot have rules.";
                return Err(told("InvalidConfigurationRequest", message));
            }
            actions::check(&rule.action, listener)?;
            let edit = self.rely_on_groups(&rule.action, listener)?.and(self.tag_new(&rule.arn)?);
            listener.rules.push(rule.clone());
            sort(listener)?;
            Ok((edit, json!({"Rules": [show(&rule)]})))
        })
        .await
    }

    /// Rules are in the order of evaluation, so the default rule is the last.
    pub(super) fn describe_rules(&self) -> Output {
        self.form.exclusive(&["ListenerArn", "RuleArns"])?;
        let mut found = Vec::new();
        for arn in self.form.strings("RuleArns", limits::RESOURCES)? {
            let (owner, at) = self.owner(&arn, ResourceKind::Rule)?;
            found.extend(entries(&owner.value.listeners[at]).find(|(_, it)| it["RuleArn"] == *arn));
        }
        if found.is_empty() {
            self.form.given("ListenerArn").ok_or_else(|| missing("ListenerArn or RuleArns"))?;
            found.extend(entries(&self.listener()?));
        }
        self.paged("Rules", found)
    }

    /// Conditions or actions that the call lacks stay as they are.
    pub(super) async fn modify_rule(&self) -> Output {
        let (action, conditions) =
            (actions::read(self.form, "Actions")?, conditions::read(self.form)?);
        self.change_rule(|listener, at| {
            let mut edit = Edit::new();
            if let Some((action, order)) = action {
                actions::check(&action, listener)?;
                edit = self.rely_on_groups(&action, listener)?;
                (listener.rules[at].action, listener.rules[at].action_order) = (action, order);
            }
            if !conditions.is_empty() {
                listener.rules[at].conditions = conditions;
            }
            Ok((edit, json!({"Rules": [show(&listener.rules[at])]})))
        })
        .await
    }

    /// Sets all priorities at once, so that rules can swap them.
    pub(super) async fn set_rule_priorities(&self) -> Output {
        let pairs = self.form.items("RulePriorities", limits::RULES.max)?;
        self.change(|| {
            let (mut balancers, mut shown) = (BTreeMap::new(), Vec::new());
            for pair in &pairs {
                let arn = pair.required("RuleArn")?;
                let (found, at) = self.owner(arn, ResourceKind::Rule)?;
                let entry = balancers.entry(found.value.arn.clone());
                let (first, changed) =
                    entry.or_insert_with(|| (found.clone(), found.value.clone()));
                if first.revision != found.revision {
                    return Err(Error::Overtaken);
                }
                let listener = &mut changed.listeners[at];
                let at = position(listener, arn)?;
                listener.rules[at].priority = priority(pair)?;
                shown.push(show(&listener.rules[at]));
            }
            let mut edit = Edit::new();
            for (found, mut changed) in balancers.into_values() {
                changed.listeners.iter_mut().try_for_each(sort)?;
                edit = edit.and(save_balancer(&found, &changed));
            }
            Ok((edit, json!({"Rules": shown})))
        })
        .await
    }

    pub(super) async fn delete_rule(&self) -> Output {
        self.change_rule(|listener, at| {
            Ok((tags::discard([listener.rules.remove(at).arn]), json!({})))
        })
        .await
    }

    /// Changes the listener of the rule in `RuleArn`, whose position `apply` gets.
    async fn change_rule(
        &self,
        apply: impl FnOnce(&mut Listener, usize) -> Result<(Edit, Value), Error>,
    ) -> Output {
        self.change(|| {
            let arn = self.form.text("RuleArn");
            let (found, at) = self.owner(arn, ResourceKind::Rule)?;
            let mut changed = found.value.clone();
            let rule = position(&changed.listeners[at], arn)?;
            let (edit, output) = apply(&mut changed.listeners[at], rule)?;
            Ok((edit.and(save_balancer(&found, &changed)), output))
        })
        .await
    }
}

fn priority(form: &Form) -> Result<u32, Error> {
    form.integer("Priority", 1..=MAX_PRIORITY)?.ok_or_else(|| missing("Priority"))
}

/// The position of one of a listener's rules. Only the default rule has none.
fn position(listener: &Listener, arn: &str) -> Result<usize, Error> {
    let message = "The default rule cannot be changed or deleted. Use ModifyListener instead.";
    let at = listener.rules.iter().position(|rule| rule.arn == arn);
    at.ok_or_else(|| told("OperationNotPermitted", message))
}

/// Orders a listener's rules, and rejects equal priorities.
fn sort(listener: &mut Listener) -> Result<(), Error> {
    listener.rules.sort_by_key(|rule| rule.priority);
    match listener.rules.windows(2).find(|pair| pair[0].priority == pair[1].priority) {
        Some(pair) => Err(told(
            "PriorityInUse",
            format!("Priority '{}' is currently in use.", pair[0].priority),
        )),
        None => Ok(()),
    }
}

/// Describes all rules of a listener, each with its key for paging.
fn entries(listener: &Listener) -> impl Iterator<Item = (String, Value)> {
    let default = json!({
        "RuleArn": default_rule_arn(listener),
        "Priority": "default",
        "Conditions": [],
        "Actions": actions::show(&listener.default_action, listener.action_order),
        "IsDefault": true,
    });
    let all = listener.rules.iter().map(|rule| (rule.priority, show(rule)));
    let all = all.chain([(MAX_PRIORITY + 1, default)]);
    all.map(|(priority, shown)| (format!("{priority:05} {}", listener.arn), shown))
}

fn show(rule: &Rule) -> Value {
    json!({
        "RuleArn": rule.arn,
        "Priority": rule.priority.to_string(),
        "Conditions": rule.conditions.iter().map(conditions::show).collect::<Value>(),
        "Actions": actions::show(&rule.action, rule.action_order),
        "IsDefault": false,
    })
}
