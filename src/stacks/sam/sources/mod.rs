//! The events of functions and state machines, other than the methods of APIs.

mod mappings;
mod notifications;
mod rules;
mod source;

use serde_json::Value;

use self::source::Source;
use crate::error::{Fault, Result};
use crate::expansion::Expansion;
use crate::json::Json;
use crate::resource::Resource;

type Expand = fn(&Source<'_>, &mut Expansion) -> Result;

/// The shape and the expansion of an event type.
fn row(owner: &Resource, kind: &str) -> Option<(&'static [&'static str], Expand)> {
    use {mappings as m, notifications as n, rules as r};
    Some(match (owner.is_function(), kind) {
        (true, "SQS") => (&["Queue:!", m::SHAPE], m::expand),
        (true, "Kinesis" | "DynamoDB") => (&["Stream:! StartingPosition:!", m::SHAPE], m::expand),
        (true, "SNS") => (&[n::TOPIC], n::topic),
        (true, "S3") => (&["Bucket:s! Events:sl! Filter:m"], n::bucket),
        (true, "Cognito") => (&["UserPool:s! Trigger:sl!"], n::user_pool),
        (true, "CloudWatchLogs") => (&["LogGroupName:s! FilterPattern:s!"], n::log_group),
        (true, "Schedule") => (&[r::SCHEDULE, r::SHARED, "RuleName:s"], r::rule),
        (false, "Schedule") => (&[r::SCHEDULE, r::SHARED, "Target:m RoleArn:s"], r::rule),
        (true, "CloudWatchEvent" | "EventBridgeRule") => {
            (&[r::PATTERN, r::SHARED, "Enabled:b"], r::rule)
        }
        (false, "CloudWatchEvent" | "EventBridgeRule") => (&[r::PATTERN, r::SHARED], r::rule),
        (_, "ScheduleV2") => (&[r::SCHEDULER, r::SHARED], r::schedule),
        _ => return None,
    })
}

/// Adds the resources of these events. `target` is the logical ID of the owner or its alias.
pub(crate) fn expand(owner: &Resource, target: &str, out: &mut Expansion) -> Result {
    let mut events: Vec<_> = owner.properties["Events"].members().collect();
    events.sort_by_key(|(name, _)| *name);
    for (name, given) in events {
        let kind = given["Type"].text();
        if kind.is_empty() || kind == "Api" || (kind == "HttpApi" && owner.is_function()) {
            continue;
        }
        let Some((shapes, expand)) = row(owner, kind) else {
            let more = match owner.is_function() {
                true => "HttpApi, SQS, Kinesis, DynamoDB, SNS, S3, Cognito, CloudWatchLogs, ",
                false => "",
            };
            let text = format!(
                "Turnpike does not support events of type {kind}. It supports Api, {more}Schedule, \
                 ScheduleV2, EventBridgeRule and CloudWatchEvent."
            );
            return Err(Fault::Here(text).in_event(&owner.id, name));
        };
        out.spend(given.size())?;
        let id = format!("{}{name}", owner.id);
        let event = checked(&id, kind, given, shapes);
        let properties = event.map_err(|fault| Fault::Placed(fault.sentence(&id)))?.properties;
        let source = Source { owner, target, id, kind, properties };
        expand(&source, out).map_err(|fault| source.blame(name, fault))?;
    }
    Ok(())
}

fn checked(id: &str, kind: &str, given: &Value, shapes: &[&str]) -> Result<Resource> {
    let event = Resource::new(id, kind, given.clone())?;
    event.check_as(kind, shapes).map(|()| event)
}
