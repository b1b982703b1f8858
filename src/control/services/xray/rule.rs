//! Reads, checks and shows a sampling rule.

use serde_json::{Value, json};

use turnpike_control::wire::{Error, Input};
use turnpike_model::sampling::{DEFAULT_RULE, SamplingRule};

/// Maximum length of a rule's name.
const MAX_NAME: usize = 32;

/// The name that a call gives, itself or as an ARN in the member `by_arn`.
pub(super) fn name(input: &Input, by_arn: &str, arns: &str) -> Result<String, Error> {
    let name = match (input.text("RuleName")?, input.text(by_arn)?) {
        (Some(name), None) => Some(name),
        (None, Some(arn)) => arn.strip_prefix(arns).map(str::to_owned),
        _ => None,
    };
    name.filter(|name| (1..=MAX_NAME).contains(&name.len())).ok_or_else(|| {
        Error::bad_request(format!(
            "Specify either a rule name of 1 to {MAX_NAME} characters or the ARN of a rule in \
             this account"
        ))
    })
}

/// A new rule.
pub(super) fn new(name: String, fields: &Input, now: i64) -> Result<SamplingRule, Error> {
    let rule = SamplingRule {
        name,
        created: now,
        reservoir_size: 0,
        fixed_rate: 0.0,
        ..SamplingRule::default()
    };
    changed(rule, fields, now)
}

/// A rule with the members that a call sets.
pub(super) fn changed(
    mut rule: SamplingRule,
    fields: &Input,
    now: i64,
) -> Result<SamplingRule, Error> {
    let before = rule.clone();
    for (member, pattern) in patterns(&mut rule) {
        if let Some(given) = fields.text(member)? {
            *pattern = given;
        }
    }
    rule.priority = fields.integer("Priority")?.unwrap_or(rule.priority);
    rule.attributes = fields.strings("Attributes")?.unwrap_or(rule.attributes);
    if rule.name == DEFAULT_RULE && rule != before {
        return Err(Error::bad_request(
            "Only FixedRate and ReservoirSize of the default rule can be changed",
        ));
    }
    // The model has this range only for a new rule.
    if rule.name != DEFAULT_RULE && !(1..=9999).contains(&rule.priority) {
        return Err(Error::bad_request("Priority must be between 1 and 9999"));
    }
    rule.fixed_rate = fields.double("FixedRate")?.unwrap_or(rule.fixed_rate);
    rule.reservoir_size = fields.integer("ReservoirSize")?.unwrap_or(rule.reservoir_size);
    Ok(SamplingRule { modified: now, ..rule })
}

/// The patterns of a rule, with their members' names.
fn patterns(rule: &mut SamplingRule) -> [(&'static str, &mut String); 6] {
    [
        ("ResourceARN", &mut rule.resource_arn),
        ("ServiceName", &mut rule.service_name),
        ("ServiceType", &mut rule.service_type),
        ("Host", &mut rule.host),
        ("HTTPMethod", &mut rule.http_method),
        ("URLPath", &mut rule.url_path),
    ]
}

/// A `SamplingRuleRecord`.
pub(super) fn record(rule: &SamplingRule, arns: &str) -> Value {
    let mut shown = json!({
        "RuleName": rule.name,
        "RuleARN": format!("{arns}{}", rule.name),
        "Priority": rule.priority,
        "FixedRate": rule.fixed_rate,
        "ReservoirSize": rule.reservoir_size,
        "Version": 1,
        "Attributes": rule.attributes,
    });
    for (member, pattern) in patterns(&mut rule.clone()) {
        shown[member] = pattern.as_str().into();
    }
    json!({"SamplingRule": shown, "CreatedAt": rule.created, "ModifiedAt": rule.modified})
}
