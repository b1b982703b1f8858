//! The sections `Conditions` and `Rules`.

use std::collections::HashSet;

use serde_json::Value;

use super::evaluate::Scope;
use super::{format_error, has_unknown, items, members, scalar, template_error, text};
use turnpike_control::wire::Error;

impl Scope<'_> {
    /// Whether a resource or an output has no condition, or one that holds.
    pub(crate) fn includes(&self, name: &str, entry: &Value) -> Result<bool, Error> {
        entry.get("Condition").map_or(Ok(true), |condition| self.condition(text(condition), name))
    }

    /// Whether a condition holds; `user` is what names it.
    pub(super) fn condition(&self, name: &str, user: &str) -> Result<bool, Error> {
        if let Some(known) = self.conditions.borrow().get(name) {
            return known.ok_or_else(|| {
                format_error(format!("Circular dependency between conditions: [{name}]"))
            });
        }
        let missing =
            || template_error(format!("unresolved condition dependency {name} in {user}"));
        let expression = self.template["Conditions"].get(name).ok_or_else(missing)?;
        self.conditions.borrow_mut().insert(name.to_owned(), None);
        // A branch is not secret merely because a secret selects it.
        let reads = self.secret_reads.get();
        let holds = self.holds(expression)?;
        self.secret_reads.set(reads);
        self.conditions.borrow_mut().insert(name.to_owned(), Some(holds));
        Ok(holds)
    }

    fn holds(&self, expression: &Value) -> Result<bool, Error> {
        let (name, arguments) = members(expression)
            .next()
            .map_or(("", &[][..]), |(name, argument)| (name, items(argument)));
        let each = || arguments.iter().map(|one| self.holds(one)).collect::<Result<Vec<_>, _>>();
        self.deeper(|| match (name, arguments) {
            ("Condition", [Value::String(other)]) => self.condition(other, "Conditions"),
            ("Fn::And", [_, ..]) => Ok(!each()?.contains(&false)),
            ("Fn::Or", [_, ..]) => Ok(each()?.contains(&true)),
            ("Fn::Not", [other]) => Ok(!self.holds(other)?),
            ("Fn::Equals", [left, right]) => Ok(self.texts(left)? == self.texts(right)?),
            ("Fn::Equals", _) => Err(template_error("every Fn::Equals object requires a list of 2 string parameters.")),
            ("Fn::Contains", [all, some]) | ("Fn::EachMemberEquals" | "Fn::EachMemberIn", [some, all]) => {
                let all: HashSet<_> = self.texts(all)?.into_iter().collect();
                Ok(self.texts(some)?.iter().all(|one| all.contains(one)))
            }
            _ => scalar(&self.value(expression)?).and_then(|text| text.parse().ok()).ok_or_else(|| {
                format_error("Conditions can only be boolean operations on parameters and other conditions")
            }),
        })
    }

    fn texts(&self, expression: &Value) -> Result<Vec<String>, Error> {
        let value = self.value(expression)?;
        if has_unknown(&value) {
            return Err(template_error("Cannot use Fn::ImportValue or resources in Conditions."));
        }
        Ok(items(&value)
            .iter()
            .map(|item| scalar(item).unwrap_or_else(|| item.to_string()))
            .collect())
    }

    /// Evaluates all conditions, and rejects parameters that break a rule. Rules that
    /// [read the account](reads_account) are left to the caller.
    pub(crate) fn check_rules(&self) -> Result<(), Error> {
        for (name, _) in members(&self.template["Conditions"]) {
            self.condition(name, "Conditions")?;
        }
        for (name, rule) in members(&self.template["Rules"]) {
            if !reads_account(rule) && self.applies(rule)? {
                self.check_rule(name, rule)?;
            }
        }
        Ok(())
    }

    /// Returns `true` if a rule has no condition, or one that holds.
    pub(crate) fn applies(&self, rule: &Value) -> Result<bool, Error> {
        rule.get("RuleCondition").map_or(Ok(true), |condition| self.holds(condition))
    }

    /// Rejects parameters that break an assertion of a rule.
    pub(crate) fn check_rule(&self, name: &str, rule: &Value) -> Result<(), Error> {
        for assertion in items(&rule["Assertions"]) {
            if !self.holds(&assertion["Assert"])? {
                let why = assertion["AssertDescription"].as_str().unwrap_or(name);
                return Err(Error::validation(format!(
                    "Parameter validation failed: assertion error: {why}"
                )));
            }
        }
        Ok(())
    }
}

/// Returns `true` if a rule calls a function that describes resources outside the template.
pub(crate) fn reads_account(rule: &Value) -> bool {
    let is_call = |name: &str| matches!(name, "Fn::RefAll" | "Fn::ValueOf" | "Fn::ValueOfAll");
    rule.as_array().into_iter().flatten().any(reads_account)
        || members(rule).any(|(name, inner)| is_call(name) || reads_account(inner))
}
