//! Where the properties of each type name functions, and how they name queues instead.

use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Iso8601;

use crate::Stacks;
use crate::handler::{Declared, Step};
use crate::resources::services::properties::{merged, pick, refusal};
use crate::template::{items, scalar, text};
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_events::triggers::{Schedule, Target, is_bridge};
use turnpike_functions::ArnScope;
use turnpike_model::arn;
use turnpike_model::json::{children, take};
use turnpike_model::logs::LogGroup;

pub(super) const RULE: &str = "AWS::Events::Rule";
pub(super) const TOPIC: &str = "AWS::SNS::Topic";
pub(super) const SUBSCRIPTION: &str = "AWS::SNS::Subscription";
pub(super) const BUCKET: &str = "AWS::S3::Bucket";
const SCHEDULE: &str = "AWS::Scheduler::Schedule";
const CDK_NOTIFICATIONS: &str = "Custom::S3BucketNotifications";

/// The account and the region of the cluster's functions.
pub(super) fn scope(stacks: &Stacks) -> ArnScope {
    let settings = &stacks.control.settings;
    ArnScope { account: settings.account.clone(), region: settings.region.clone() }
}

/// Returns `true` if an ARN names one of the cluster's functions, even if only other nodes run it.
pub(crate) fn is_cluster_function(stacks: &Stacks, function: &str) -> bool {
    let named = scope(stacks).parse(function, None).ok();
    arn::service(function) == Some("lambda")
        && named.is_some_and(|it| {
            stacks.store.catalog.read(|all| all.exists(&keys::function(&it.name)))
        })
}

/// An ARN as the cluster's policies name it. An emulator reports ARNs with its own account.
pub(super) fn in_own_account(step: &Step<'_>, arn: &str) -> String {
    let mut parts: Vec<&str> = arn.splitn(6, ':').collect();
    if let Some(account) = parts.get_mut(4).filter(|account| !account.is_empty()) {
        *account = step.context.stacks.control.settings.account.as_str();
    }
    parts.join(":")
}

/// The members of a notification configuration: the list of functions, a function's ARN, and a
/// queue's ARN.
fn notification_members(kind: &str) -> [&'static str; 3] {
    match kind {
        BUCKET => ["LambdaConfigurations", "Function", "Queue"],
        _ => ["LambdaFunctionConfigurations", "LambdaFunctionArn", "QueueArn"],
    }
}

/// Returns `true` if a rule's target is a log group of the cluster, and this node delivers events.
fn is_cluster_log_group(step: &Step<'_>, target: &str) -> bool {
    let (stacks, name) = (step.context.stacks, LogGroup::name_in(target).unwrap_or_default());
    step.kind == RULE
        && arn::service(target) == Some("logs")
        && stacks.functions().is_some()
        && stacks.store.catalog.read(|all| all.exists(&keys::log_group(name)))
}

/// The step's targets that are functions or log groups of the cluster.
pub(super) fn targets(step: &Step<'_>) -> Result<Vec<Target>, Error> {
    let (properties, [list, function, _]) = (&step.properties, notification_members(&step.kind));
    let (declared, member) = match step.kind.as_str() {
        RULE => (&properties["Targets"], "Arn"),
        SCHEDULE => (&properties["Target"], "Arn"),
        TOPIC => (&properties["Subscription"], "Endpoint"),
        SUBSCRIPTION => (properties, "Endpoint"),
        BUCKET | CDK_NOTIFICATIONS => (&properties["NotificationConfiguration"][list], function),
        _ => return Ok(Vec::new()),
    };
    // An emulator ignores the queue policy that allows only the bridge's own source.
    if names_bridge(properties) {
        let why = "a target is the queue of a bridge. Name the function or log group instead";
        return Err(refusal(&step.declared(), why));
    }
    let mut all: Vec<Target> = Vec::new();
    for item in items(declared) {
        let function = text(&item[member]);
        let is_function = arn::service(function) == Some("lambda");
        if !is_function && !is_cluster_log_group(step, function) {
            continue;
        }
        if is_function && !is_cluster_function(step.context.stacks, function) {
            step.warn(
                "The cluster does not have one of the target functions, and cannot invoke it.",
            );
            continue;
        }
        let id = if step.kind == RULE { text(&item["Id"]) } else { "" };
        if all.iter().any(|known| known.id == id && known.function == function) {
            continue;
        }
        let target = Target::from_declared(item, step.began / 1000);
        target.input.check().map_err(|why| refusal(&step.declared(), &why))?;
        // Topics and buckets have their own names for these members.
        let redrive = scalar(&item["RedrivePolicy"]["deadLetterTargetArn"]);
        all.push(Target {
            id: id.to_owned(),
            function: function.to_owned(),
            dead_letters: target.dead_letters.or(redrive),
            ..target
        });
    }
    Ok(all)
}

/// Whether any property has the ARN of a bridge's queue. A template's nesting limits the recursion.
fn names_bridge(value: &Value) -> bool {
    value.as_str().is_some_and(is_bridge) || children(value).any(names_bridge)
}

/// Returns `true` if the outside service produces events for the resource's targets.
pub(super) fn has_events(kind: &str, properties: &Value) -> bool {
    kind != SCHEDULE && (kind != RULE || !properties["EventPattern"].is_null())
}

/// The schedule of a resource that is created at `now`, whether or not it is enabled.
pub(crate) fn schedule(declared: &Declared<'_>, now: i64) -> Result<Option<Schedule>, Error> {
    let property = |name: &str| scalar(&declared.properties[name]).filter(|it| !it.is_empty());
    let Some(expression) = property("ScheduleExpression") else { return Ok(None) };
    let is_once = expression.trim_start().starts_with("at");
    let date = |name: &str| {
        let parsed = property(name).filter(|_| !is_once).map(|date| {
            let why = format!("{name} must be a time such as 2030-01-31T12:00:00Z");
            OffsetDateTime::parse(&date, &Iso8601::DEFAULT).map_err(|_| refusal(declared, &why))
        });
        parsed.transpose().map(|date| date.map(OffsetDateTime::unix_timestamp))
    };
    let (origin, end) = (date("StartDate")?.unwrap_or(now), date("EndDate")?);
    // A schedule's rate fires at once, and a rule's rate after its first period.
    let start = origin.max(now) + i64::from(declared.kind == RULE);
    let zone = property("ScheduleExpressionTimezone");
    let schedule = Schedule { expression, zone, origin, start, end };
    let checked = match schedule.check() {
        Ok(()) if is_once && declared.kind == RULE => Err("expected rate(…) or cron(…)".to_owned()),
        checked => checked.map(|()| Some(schedule)),
    };
    checked.map_err(|why| refusal(declared, &format!("ScheduleExpression is not valid: {why}")))
}

/// Replaces each of these functions with its queue. A target without a queue is removed, but a
/// subscription must exist in any case.
pub(super) fn translate(kind: &str, properties: &Value, targets: &[Target]) -> Value {
    // `None` for any other target, and `Some(None)` for a function without a queue.
    let queue_of = |id: &str, function: &Value| {
        let found = targets.iter().filter(|it| it.id == id && *function == *it.function);
        found.map(|it| it.queue.as_deref().filter(|_| has_events(kind, properties))).max()
    };
    let subscription = |declared: &Value| match queue_of("", &declared["Endpoint"]).flatten() {
        Some(queue) => {
            let mut bridged =
                merged(declared.clone(), &json!({"Protocol": "sqs", "Endpoint": queue}));
            take(&mut bridged, "RawMessageDelivery");
            bridged
        }
        None => declared.clone(),
    };
    let target = |declared: &Value| match queue_of(text(&declared["Id"]), &declared["Arn"]) {
        Some(queue) => {
            let kept = pick(declared, "Id DeadLetterConfig RetryPolicy");
            Some(merged(kept, &json!({"Arn": queue?})))
        }
        None => Some(declared.clone()),
    };
    let mut all = properties.clone();
    match kind {
        _ if targets.is_empty() => {}
        SUBSCRIPTION => all = subscription(properties),
        TOPIC => {
            all["Subscription"] = items(&all["Subscription"]).iter().map(subscription).collect()
        }
        RULE => all["Targets"] = items(&all["Targets"]).iter().filter_map(target).collect(),
        _ if all["NotificationConfiguration"].is_object() => {
            let configuration = &mut all["NotificationConfiguration"];
            let [list, function, queue] = notification_members(kind);
            let (mut queues, mut others) =
                (items(&configuration["QueueConfigurations"]).to_vec(), Vec::new());
            for mut item in items(&configuration[list]).iter().cloned() {
                match queue_of("", &item[function]) {
                    Some(Some(arn)) => {
                        take(&mut item, function);
                        queues.push(merged(item, &json!({queue: arn})));
                    }
                    Some(None) => {}
                    None => others.push(item),
                }
            }
            configuration["QueueConfigurations"] = queues.into();
            configuration[list] = others.into();
        }
        _ => {}
    }
    all
}
