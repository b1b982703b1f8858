//! Reads, checks and shows a sampling rule.

use serde_json::{Value, json};

use turnpike_control::wire::{Error, Input, Violations};
use turnpike_model::sampling::{DEFAULT_RULE, SamplingRule};

/// Maximum length of a rule's name, and of the names and values of its attributes.
const MAX_NAME: usize = 32;
/// Maximum number of attributes.
const MAX_ATTRIBUTES: usize = 5;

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
    let mut rule = SamplingRule {
        name,
        created: now,
        reservoir_size: 0,
        fixed_rate: 0.0,
        ..SamplingRule::default()
    };
    let mut violations = Violations::new();
    for member in patterns(&mut rule).map(|(member, ..)| member).into_iter().chain(["Priority"]) {
        violations.present(fields.has(member), member);
    }
    violations.in_range(fields.integer("Version")?.unwrap_or(0), "Version", 1..=1);
    violations.check()?;
    changed(rule, fields, now)
}

/// A rule with the members that a call sets.
pub(super) fn changed(
    mut rule: SamplingRule,
    fields: &Input,
    now: i64,
) -> Result<SamplingRule, Error> {
    let (before, mut violations) = (rule.clone(), Violations::new());
    for (member, pattern, most) in patterns(&mut rule) {
        let Some(given) = fields.text(member)? else { continue };
        let constraint = format!("Member must have length less than or equal to {most}");
        violations.holds(given.len() <= most, &given, member, &constraint);
        *pattern = given;
    }
    rule.priority = fields.integer("Priority")?.unwrap_or(rule.priority);
    rule.attributes = fields.strings("Attributes")?.unwrap_or(rule.attributes);
    if rule.name != DEFAULT_RULE {
        violations.in_range(rule.priority, "Priority", 1..=9999);
    } else if rule != before {
        return Err(Error::bad_request(
            "Only FixedRate and ReservoirSize of the default rule can be changed",
        ));
    }
    rule.fixed_rate = fields.double("FixedRate")?.unwrap_or(rule.fixed_rate);
    rule.reservoir_size = fields.integer("ReservoirSize")?.unwrap_or(rule.reservoir_size);
    violations.in_range(rule.fixed_rate, "FixedRate", 0.0..=1.0);
    violations.in_range(rule.reservoir_size, "ReservoirSize", 0..=i32::MAX.into());
    let mut texts = rule.attributes.keys().chain(rule.attributes.values());
    violations.holds(
        rule.attributes.len() <= MAX_ATTRIBUTES
            && texts.all(|it| (1..=MAX_NAME).contains(&it.len())),
        json!(rule.attributes),
        "Attributes",
        &format!("Member must have at most {MAX_ATTRIBUTES} entries of 1 to {MAX_NAME} characters"),
    );
    violations.check()?;
    Ok(SamplingRule { modified: now, ..rule })
}

/// The patterns of a rule, with their members' names and their maximum lengths.
fn patterns(rule: &mut SamplingRule) -> [(&'static str, &mut String, usize); 6] {
    [
        ("ResourceARN", &mut rule.resource_arn, 500),
        ("ServiceName", &mut rule.service_name, 64),
        ("ServiceType", &mut rule.service_type, 64),
        ("Host", &mut rule.host, 64),
        ("HTTPMethod", &mut rule.http_method, 10),
        ("URLPath", &mut rule.url_path, 128),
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
    for (member, pattern, _) in patterns(&mut rule.clone()) {
        shown[member] = pattern.as_str().into();
    }
    json!({"SamplingRule": shown, "CreatedAt": rule.created, "ModifiedAt": rule.modified})
}
