//! The events of EventBridge: rules with a pattern or a schedule, and Scheduler's schedules.

use serde_json::{Value, json};

use super::source::{Source, queue_policy};
use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, reference};
use crate::policies;

/// The properties of all these events.
pub(super) const SHARED: &str = "Input:s State:s DeadLetterConfig:m RetryPolicy:m";
/// The other properties of `Schedule`.
pub(super) const SCHEDULE: &str = "Schedule:s! Enabled:b Name:s Description:s";
/// The other properties of `EventBridgeRule` and `CloudWatchEvent`.
pub(super) const PATTERN: &str =
    "EventBusName:s RuleName:s Pattern:m InputPath:s Target:m InputTransformer:m";
/// The other properties of `ScheduleV2`.
pub(super) const SCHEDULER: &str = "PermissionsBoundary:s ScheduleExpression:s! \
    FlexibleTimeWindow:m Name:s Description:s StartDate:s EndDate:s ScheduleExpressionTimezone:s \
    GroupName:s KmsKeyArn:s RoleArn:s OmitName:b";

/// Maximum length of the ID of a rule's target.
const MAX_TARGET_ID: usize = 64;

/// Adds a rule, with a permission for a function or a role for a state machine.
pub(super) fn rule(source: &Source<'_>, out: &mut Expansion) -> Result {
    let Source { id, owner, properties: given, .. } = source;
    let mut rule = json!({});
    match source.kind {
        "Schedule" => rule.copy(given, "Schedule>ScheduleExpression Name Description"),
        _ => rule.copy(given, "EventBusName Pattern>EventPattern RuleName>Name"),
    }
    match (&given["Enabled"], given["State"].is_set()) {
        (Value::Null, true) => rule.copy(given, "State"),
        (Value::Null, false) => {}
        (_, true) => refuse!("State and Enabled Properties cannot both be specified."),
        (enabled, _) => rule.put("State", if enabled.is_set() { "ENABLED" } else { "DISABLED" }),
    }
    let arn = attribute(id, "Arn");
    let mut target = target(source, Some(&arn), out)?;
    let suffix = if owner.is_function() { "LambdaTarget" } else { "StepFunctionsTarget" };
    let room = MAX_TARGET_ID - suffix.len();
    target.put("Id", format!("{id:.room$}{suffix}"));
    target.copy(&given["Target"], "Id");
    if owner.is_function() {
        source.permit("events", ("SourceArn", &arn), out)?;
    } else if given["RoleArn"].is_null() {
        target.put("RoleArn", policies::starter(owner, id, "events", source.target, out)?);
    }
    rule.put("Targets", vec![target]);
    source.add(id, "Events::Rule", rule, out)
}

/// Adds a schedule of EventBridge Scheduler, and a role unless the event names one.
pub(super) fn schedule(source: &Source<'_>, out: &mut Expansion) -> Result {
    let Source { id, properties: given, .. } = source;
    let mut schedule = json!({"FlexibleTimeWindow": {"Mode": "OFF"}});
    match given["OmitName"].is_set() {
        true if given["Name"].is_set() => {
            return Err(source.fault("Name cannot be set when OmitName is True"));
        }
        true => {}
        false => schedule.put("Name", id.as_str()),
    }
    schedule.copy(
        given,
        "ScheduleExpression State Name Description FlexibleTimeWindow StartDate EndDate \
         ScheduleExpressionTimezone GroupName KmsKeyArn",
    );
    let mut target = target(source, None, out)?;
    if !given["RoleArn"].is_set() {
        let (name, action) = match source.owner.is_function() {
            true => ("Lambda", "lambda:InvokeFunction"),
            false => ("StartExecution", "states:StartExecution"),
        };
        let mut all = vec![policies::inline(&format!("{id}{name}Policy"), action, &source.arn())];
        let queue = target["DeadLetterConfig"].get("Arn");
        let name = format!("{id}SQSPolicy");
        all.extend(queue.map(|arn| policies::inline(&name, "sqs:SendMessage", arn)));
        let trust = policies::trust("scheduler");
        let mut role = json!({"AssumeRolePolicyDocument": trust, "Policies": all});
        role.copy(given, "PermissionsBoundary");
        let role_id = format!("{id}Role");
        source.add(&role_id, "IAM::Role", role, out)?;
        target.put("RoleArn", attribute(&role_id, "Arn"));
    }
    schedule.put("Target", target);
    source.add(id, "Scheduler::Schedule", schedule, out)
}

/// The target of a rule with the ARN `rule`, or of a schedule.
fn target(source: &Source<'_>, rule: Option<&Value>, out: &mut Expansion) -> Result<Value> {
    let mut target = json!({"Arn": source.arn()});
    target.copy(&source.properties, "Input InputPath InputTransformer RetryPolicy RoleArn");
    if !source.properties["DeadLetterConfig"].is_null() {
        target.at("DeadLetterConfig").put("Arn", dead_letters(source, rule, out)?);
    }
    Ok(target)
}

/// Returns the ARN of the dead-letter queue, and adds the queue if the event names none.
fn dead_letters(source: &Source<'_>, rule: Option<&Value>, out: &mut Expansion) -> Result<Value> {
    let given = &source.properties["DeadLetterConfig"];
    let usual = format!("{}Queue", source.id).into();
    let fault = match (given.get("Arn"), given.get("Type"), given["QueueLogicalId"].or(&usual)) {
        (Some(arn), None, _) => return Ok(arn.clone()),
        (Some(_), Some(_), _) => {
            "You can either define 'Arn' or 'Type' property of DeadLetterConfig."
        }
        (None, None, _) => "No 'Arn' or 'Type' property provided for DeadLetterConfig.",
        (None, Some(kind), _) if kind != "SQS" => {
            "The only valid value for 'Type' property of DeadLetterConfig is 'SQS'."
        }
        (None, Some(_), Value::String(id)) => {
            source.add(id, "SQS::Queue", json!({}), out)?;
            let (arn, principal) =
                (attribute(id, "Arn"), json!({"Service": "events.amazonaws.com"}));
            if let Some(rule) = rule {
                let policy = queue_policy(&reference(id), &arn, &principal, rule);
                source.add(
                    &format!("{}QueuePolicy", source.id),
                    "SQS::QueuePolicy",
                    policy,
                    out,
                )?;
            }
            return Ok(arn);
        }
        _ => "QueueLogicalId must be a string",
    };
    Err(source.fault(fault))
}
