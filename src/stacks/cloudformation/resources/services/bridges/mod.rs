//! Lets rules, schedules, topics and buckets invoke the cluster's functions.
//!
//! A service outside can't reach the cluster, so it gets a `queue` in place of each function.
//! The resource's [`Trigger`] makes the cluster consume these queues, and fire the resource's
//! schedule. `sources` knows the properties of each type.

mod queue;
mod sources;

use serde_json::Value;

pub(super) use sources::{is_cluster_function, schedule};

use crate::handler::{Step, Work};
use crate::template::text;
use turnpike_catalog::Edit;
use turnpike_control::wire::Error;
use turnpike_events::triggers::{Schedule, Target, Trigger};
use turnpike_functions::policy;
use turnpike_identity::sigv4::hex_sha256;

/// The note of the trigger's ID.
const TRIGGER: &str = "#Trigger";
/// Maximum number of functions that one resource may target.
const MAX_TARGETS: usize = 100;

fn read(step: &Step<'_>) -> Result<Trigger, Error> {
    let catalog = &step.context.stacks.store.catalog;
    Ok(Trigger::read(catalog, text(&step.attribute(TRIGGER)))?.unwrap_or_default())
}

async fn write(step: &Step<'_>, trigger: &Trigger, edit: Edit) -> Result<(), Error> {
    let catalog = &step.context.stacks.store.catalog;
    step.context.commit(edit.and(trigger.write(catalog, text(&step.attribute(TRIGGER))))).await
}

/// Creates the queues for the step's function targets, and stores its trigger. Targets that the
/// step removes keep their queues until [`prune`].
pub(super) fn open<'a>(step: &'a Step<'_>, source: &'a str) -> Work<'a> {
    Box::pin(async move {
        let (stack, operation) = (step.context.stack.id(), step.instance().made_by);
        let id = hex_sha256(format!("{stack} {} {operation} {source}", step.name).as_bytes());
        step.set(TRIGGER, &id[..32]);
        let previous = read(step)?;
        let mut trigger =
            Trigger { source: source.to_owned(), schedule: None, targets: sources::targets(step)? };
        if trigger.targets.is_empty() && previous.targets.is_empty() {
            return Ok(());
        }
        let grants = authorize(step, &trigger)?;
        if !trigger.targets.is_empty() {
            trigger.schedule = current_schedule(step, previous.schedule)?;
        }
        let created = queue::create_all(step, &mut trigger).await;
        for old in previous.targets {
            let is_same = |new: &&mut Target| {
                (&new.id, &new.function, &new.queue) == (&old.id, &old.function, &old.queue)
            };
            match trigger.targets.iter_mut().find(is_same) {
                Some(new) => new.since = old.since,
                None => trigger.targets.push(Target { is_retired: true, ..old }),
            }
        }
        // Also after a failure, so that the rollback finds the queues that exist.
        write(step, &trigger, grants).await?;
        created
    })
}

/// Checks what the cluster will do on the caller's behalf. Returns the grants for missing roles.
fn authorize(step: &Step<'_>, trigger: &Trigger) -> Result<Edit, Error> {
    let (client, iam) = (&step.context.client, &step.context.stacks.control.iam);
    if trigger.targets.len() > MAX_TARGETS {
        let message = format!("A resource may target at most {MAX_TARGETS} functions.");
        return Err(Error::limit_exceeded(message));
    }
    if step.kind == sources::RULE {
        client.authorize("events:PutTargets", &sources::in_own_account(step, &trigger.source))?;
    }
    let mut grants = Edit::new();
    for target in &trigger.targets {
        if !target.has_valid_dead_letters() {
            return Err(Error::validation(
                "A target's dead-letter queue must be the ARN of an SQS queue.",
            ));
        }
        if let Some(queue) = &target.dead_letters {
            client.authorize("sqs:SendMessage", &sources::in_own_account(step, queue))?;
        }
        if let Some(group) = target.log_group() {
            let streams = format!("log-group:{group}:log-stream:*");
            client.authorize("logs:PutLogEvents", &step.context.stacks.arn("logs", &streams))?;
            continue;
        }
        let Some(role) = &target.role else { continue };
        client.pass_role(role, &step.kind)?;
        if iam.role(role)?.is_none() {
            let function = authorize_invocation(step, &target.function)?;
            grants = grants.and(iam.grant_to_missing_role(role, &function));
        }
    }
    Ok(grants)
}

/// Requires that the caller may invoke a function, whichever region the given ARN has. Returns the
/// function's ARN in the cluster's region.
fn authorize_invocation(step: &Step<'_>, function: &str) -> Result<String, Error> {
    let (stacks, caller) = (step.context.stacks, step.context.client.caller()?);
    let scope = sources::scope(stacks);
    let named = scope.parse(function, None)?;
    let arn = scope.arn(&named.name, named.qualifier.as_deref());
    let ruling = policy::decide(&stacks.store.catalog, (&named, arn.as_str()), |request, own| {
        caller.decide(request, own)
    });
    if ruling.is_allowed() {
        return Ok(arn);
    }
    Err(Error::access_denied(format!(
        "The target's role does not exist in this cluster, so the caller must be allowed {} on \
         {arn}. Create the role, or grant this permission.",
        policy::ACTION
    )))
}

/// The step's schedule. An update that does not change it keeps its rhythm.
fn current_schedule(step: &Step<'_>, old: Option<Schedule>) -> Result<Option<Schedule>, Error> {
    let new = schedule(&step.declared(), step.began / 1000)?;
    let Some(new) = new.filter(|_| step.text("State") != "DISABLED") else { return Ok(None) };
    let is_same = |old: &Schedule| {
        (&old.expression, &old.zone, old.end) == (&new.expression, &new.zone, new.end)
            && match step.text("StartDate") {
                "" => old.origin <= new.origin,
                _ => old.origin == new.origin,
            }
    };
    Ok(Some(old.filter(is_same).unwrap_or(new)))
}

/// Properties as the outside service gets them: with queues in place of the cluster's functions.
pub(super) fn outside(step: &Step<'_>, properties: &Value) -> Value {
    sources::translate(&step.kind, properties, &read(step).unwrap_or_default().targets)
}

/// Deletes the queues of the targets that an update has removed.
pub(super) fn prune<'a>(step: &'a Step<'_>) -> Work<'a> {
    Box::pin(remove(step, false))
}

/// Deletes the resource's queues and its trigger.
pub(super) fn close<'a>(step: &'a Step<'_>) -> Work<'a> {
    Box::pin(remove(step, true))
}

async fn remove(step: &Step<'_>, is_deletion: bool) -> Result<(), Error> {
    let mut trigger = read(step)?;
    let is_removed = |target: &Target| is_deletion || target.is_retired;
    if !trigger.targets.iter().any(is_removed) {
        return Ok(());
    }
    for target in trigger.targets.iter().filter(|target| is_removed(target)) {
        queue::delete(step, &trigger, target, is_deletion).await?;
    }
    trigger.targets.retain(|target| !is_removed(target));
    write(step, &trigger, Edit::new()).await
}
