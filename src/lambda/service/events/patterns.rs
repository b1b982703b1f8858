//! A rule's event pattern as the emulator needs it, and as its owner wrote it.

use serde_json::{Value, json};

use turnpike_model::json::{take, text};

/// The pattern of a rule that has only a schedule. moto would match every event without it. A
/// sender cannot choose an event's ID.
const NO_EVENTS: &str = r#"{"id":["turnpike.schedule-only"]}"#;

/// The accounts of the cluster and of the emulator, whose events carry its own account.
pub(super) struct Accounts<'a> {
    pub(super) cluster: &'a str,
    /// `None` if both are the same.
    pub(super) emulator: Option<String>,
}

impl Accounts<'_> {
    /// Adapts the input of `PutRule` to the emulator.
    pub(super) fn adapt(&self, rule: &mut Value) {
        let is_empty = |name: &str| text(&rule[name]).is_empty();
        if is_empty("EventPattern") && !is_empty("ScheduleExpression") {
            rule["EventPattern"] = NO_EVENTS.into();
        }
        self.change_accounts(rule, |accounts, emulator| accounts.push(emulator));
    }

    /// Reverses [`Self::adapt`] in a rule that the emulator has described.
    pub(super) fn restore(&self, rule: &mut Value) {
        if pattern(rule) == serde_json::from_str(NO_EVENTS).ok() {
            take(rule, "EventPattern");
        }
        self.change_accounts(rule, |accounts, emulator| {
            accounts.pop_if(|last| *last == emulator);
        });
    }

    /// Changes the accounts of a pattern that matches the cluster's account.
    fn change_accounts(&self, rule: &mut Value, change: impl FnOnce(&mut Vec<Value>, Value)) {
        if let (Some(mut pattern), Some(emulator)) = (pattern(rule), &self.emulator)
            && let Some(Value::Array(accounts)) = pattern.get_mut("account")
            && accounts.contains(&json!(self.cluster))
        {
            change(accounts, json!(emulator));
            rule["EventPattern"] = pattern.to_string().into();
        }
    }
}

fn pattern(rule: &Value) -> Option<Value> {
    serde_json::from_str(text(&rule["EventPattern"])).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adapted_rules_are_restored() {
        let accounts = Accounts { cluster: "0", emulator: Some("1".to_owned()) };
        let with = |pattern: &str| json!({"EventPattern": pattern});
        for (rule, adapted) in [
            (with(r#"{"account":["0"]}"#), r#"{"account":["0","1"]}"#),
            (with(r#"{"account":["0","1"]}"#), r#"{"account":["0","1","1"]}"#),
            (with(r#"{"account": ["1"]}"#), r#"{"account": ["1"]}"#),
            (with("[not JSON"), "[not JSON"),
            (json!({"ScheduleExpression": "rate(1 day)"}), NO_EVENTS),
            (json!({}), ""),
        ] {
            let mut changed = rule.clone();
            accounts.adapt(&mut changed);
            assert_eq!(text(&changed["EventPattern"]), adapted);
            accounts.restore(&mut changed);
            assert_eq!(changed, rule);
        }
    }
}
