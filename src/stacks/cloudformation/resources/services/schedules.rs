//! Schedules that exist only in the cluster: `AWS::Scheduler::Schedule` with a function as its
//! target, and `AWS::Events::Rule` with a schedule when EventBridge has no endpoint.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::bridges;
use super::calls::{Operation, Service};
use super::cloud_control::{self, Any};
use super::properties::{exists_already, ignored, name, pick, refusal, refuse};
use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Declared, Handler, Step};
use crate::template::{UNKNOWN, has_unknown, items, scalar, text};
use turnpike_catalog::{Document, Edit, keys};
use turnpike_control::wire::{Error, if_found};
use turnpike_model::arn;
use turnpike_model::text::is_alphanumeric_or;

pub(super) const EVENTS: Service =
    Service { name: "events", actions: "events", setting: "AWS_ENDPOINT_URL_EVENTBRIDGE" };
const SCHEDULER: Service =
    Service { name: "scheduler", actions: "scheduler", setting: "AWS_ENDPOINT_URL_SCHEDULER" };
/// The note that a rule exists only in the cluster.
const LOCAL: &str = "#Local";
/// The note that a schedule or a group exists at the Scheduler endpoint.
const OUTSIDE: &str = "#Outside";
/// Maximum length of the name of a rule, a schedule or a group: AWS's limit.
const MAX_NAME: usize = 64;

/// Identifies the resource that has an ARN.
#[derive(PartialEq, Serialize, Deserialize)]
struct Owner(String);

impl Document for Owner {}

/// Takes an ARN, if no other resource has it, and sets the physical ID.
async fn claim(step: &Step<'_>, arn: &str, name: &str) -> Result<(), Error> {
    if !(1..=MAX_NAME).contains(&name.len()) || !is_alphanumeric_or(name, "._-") {
        let why = format!("Name must have 1 to {MAX_NAME} letters, digits, dots, - or _");
        return Err(refusal(&step.declared(), &why));
    }
    let (key, owner) = (keys::trigger_names().key(arn), Owner(step.token("owner")));
    match step.context.stacks.store.get(&key)? {
        Some(found) if found.value == owner => {}
        Some(_) => return Err(exists_already(step, name)),
        None => step.context.commit(Edit::new().create(&key, &owner)).await?,
    }
    step.set("Arn", arn);
    step.made(name);
    Ok(())
}

/// Removes the trigger, and frees the ARN.
async fn release(step: &Step<'_>) -> Result<(), Error> {
    bridges::close(step).await?;
    let key = keys::trigger_names::<Owner>().key(text(&step.attribute("Arn")));
    step.context.commit(Edit::new().discard(&key)).await
}

/// Checks the schedule, as far as it is known.
fn check_schedule(declared: &Declared<'_>) -> Result<(), Error> {
    let names = "ScheduleExpression ScheduleExpressionTimezone StartDate EndDate";
    if !has_unknown(&pick(declared.properties, names)) {
        bridges::schedule(declared, 0)?;
    }
    match text(&declared.properties["State"]) {
        state if ["", UNKNOWN, "DISABLED"].contains(&state) || state.starts_with("ENABLED") => {
            Ok(())
        }
        _ => Err(refusal(declared, "State must be ENABLED or DISABLED")),
    }
}

/// Returns `true` if a resource is a rule that the cluster can run without EventBridge.
pub(super) fn is_local_rule(stacks: &Stacks, declared: &Declared<'_>) -> bool {
    let properties = declared.properties;
    let is_own = |target: &Value| bridges::is_cluster_function(stacks, text(&target["Arn"]));
    declared.kind == LocalRule::NAME
        && EVENTS.endpoint(stacks).is_err()
        && !properties["ScheduleExpression"].is_null()
        && properties["EventPattern"].is_null()
        && (stacks.functions().is_some() && !cloud_control::is_configured(stacks)
            || items(&properties["Targets"]).iter().any(is_own))
}

/// Returns `true` if [`LocalRule`] has created the step's resource.
pub(super) fn manages(step: &Step<'_>) -> bool {
    step.attribute(LOCAL) == true
}

/// The handler to which `AWS::Events::Rule` delegates if [`is_local_rule`].
pub(super) struct LocalRule;

impl Handler for LocalRule {
    const NAME: &str = "AWS::Events::Rule";
    const PROPERTIES: &str = "";

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        check_schedule(declared).and_then(|()| refuse(declared, "EventPattern"))
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = name(step, "Name", MAX_NAME);
        let arn = step.arn("events", &format!("rule/{name}"));
        step.context.client.authorize("events:PutRule", &arn)?;
        step.set(LOCAL, true);
        step.set("RuleName", name.as_str());
        claim(step, &arn, &name).await?;
        Self::update(step, &Value::Null).await
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        let (stacks, arn) = (step.context.stacks, step.attribute("Arn"));
        Self::check(stacks, &step.declared())?;
        step.context.client.authorize("events:PutRule", text(&arn))?;
        let is_outside = |target: &Value| arn::service(text(&target["Arn"])) != Some("lambda");
        if items(&step.properties["Targets"]).iter().any(is_outside) {
            step.warn(
                "Only the targets that are functions receive events. For other targets, set \
                 AWS_ENDPOINT_URL_EVENTBRIDGE on every node, and create the rule again.",
            );
        }
        bridges::open(step, text(&arn)).await?;
        bridges::prune(step).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.context.client.authorize("events:DeleteRule", text(&step.attribute("Arn")))?;
        release(step).await
    }
}

/// A call of Scheduler about the step's resource.
fn call(step: &Step<'_>, request: Request, action: &str) -> Operation {
    let request = request.header("content-type", "application/json");
    Operation::outside(&SCHEDULER, request, action, text(&step.attribute("Arn")).to_owned())
}

/// `AWS::Scheduler::Schedule`. A schedule with any other target than a function of the cluster is
/// created outside.
pub(crate) struct Schedule;

impl Handler for Schedule {
    const NAME: &str = "AWS::Scheduler::Schedule";
    const PROPERTIES: &str = "Description EndDate \
        FlexibleTimeWindow!:{MaximumWindowInMinutes:int Mode!} GroupName^ KmsKeyArn Name^ \
        ScheduleExpression! ScheduleExpressionTimezone StartDate State \
        Target!:{Arn! Input RetryPolicy:<int> RoleArn! *}";
    const ATTRIBUTES: &str = "Arn";

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        check_schedule(declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let stacks = step.context.stacks;
        if !is_local(step)
            && SCHEDULER.endpoint(stacks).is_err()
            && cloud_control::is_configured(stacks)
        {
            return Box::pin(Any::create(step)).await;
        }
        let name = name(step, "Name", MAX_NAME);
        let arn = step.arn("scheduler", &format!("schedule/{}/{name}", group(step)));
        step.context.client.authorize("scheduler:CreateSchedule", &arn)?;
        claim(step, &arn, &name).await?;
        converge(step).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::update(step, old)).await;
        }
        step.context.client.authorize("scheduler:UpdateSchedule", text(&step.attribute("Arn")))?;
        converge(step).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::delete(step)).await;
        }
        step.context.client.authorize("scheduler:DeleteSchedule", text(&step.attribute("Arn")))?;
        delete_outside(step).await?;
        release(step).await
    }
}

fn is_local(step: &Step<'_>) -> bool {
    bridges::is_cluster_function(step.context.stacks, text(&step.properties["Target"]["Arn"]))
}

fn group(step: &Step<'_>) -> String {
    scalar(&step.properties["GroupName"]).unwrap_or_else(|| "default".to_owned())
}

fn about_schedule(step: &Step<'_>, method: &str) -> Request {
    Request::new(method, format!("/schedules/{}", segment(&step.id())))
}

/// Puts the schedule where its target is, and removes it from the other place.
async fn converge(step: &Step<'_>) -> Result<(), Error> {
    bridges::open(step, text(&step.attribute("Arn"))).await?;
    if is_local(step) {
        let why = "schedules are encrypted with the cluster's own key";
        ignored(&step.declared(), "KmsKeyArn", why).into_iter().for_each(|it| step.warn(it));
        delete_outside(step).await?;
    } else {
        Box::pin(put_outside(step)).await?;
    }
    bridges::prune(step).await
}

async fn put_outside(step: &Step<'_>) -> Result<(), Error> {
    let (declared, target) = (step.declared(), &step.properties["Target"]);
    SCHEDULER.check(step.context.stacks, &declared)?;
    step.context.client.pass_role(text(&target["RoleArn"]), &step.kind)?;
    if text(&target["Arn"]).contains(":aws-sdk:lambda:") {
        step.warn(
            "A universal target cannot invoke the cluster's functions. Use the function's ARN.",
        );
    }
    let names = "Description FlexibleTimeWindow GroupName KmsKeyArn ScheduleExpression \
        ScheduleExpressionTimezone State Target";
    let mut input = pick(&step.properties, names);
    input["ClientToken"] = step.token("client").into();
    if let Some(schedule) = bridges::schedule(&declared, 0)? {
        let dates =
            [("StartDate", Some(schedule.origin).filter(|it| *it > 0)), ("EndDate", schedule.end)];
        for (name, date) in dates.into_iter().filter(|(_, date)| date.is_some()) {
            input[name] = date.into();
        }
    }
    let (method, action) = match step.attribute(OUTSIDE) == true {
        true => ("PUT", "UpdateSchedule"),
        false => ("POST", "CreateSchedule"),
    };
    call(step, about_schedule(step, method).json(&input), action).change(step).await?;
    step.set(OUTSIDE, true);
    Ok(())
}

async fn delete_outside(step: &Step<'_>) -> Result<(), Error> {
    if step.attribute(OUTSIDE) == true {
        let request = about_schedule(step, "DELETE").query("groupName", &group(step).into());
        let request = request.query("clientToken", &step.token("client").into());
        if_found(call(step, request, "DeleteSchedule").change(step).await)?;
        step.set(OUTSIDE, false);
    }
    Ok(())
}

/// `AWS::Scheduler::ScheduleGroup`. In the cluster, a group is only a part of its schedules' ARNs.
pub(crate) struct ScheduleGroup;

impl Handler for ScheduleGroup {
    const NAME: &str = "AWS::Scheduler::ScheduleGroup";
    const PROPERTIES: &str = "Name^ Tags:tags";
    const ATTRIBUTES: &str = "Arn State *";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let stacks = step.context.stacks;
        let has_endpoint = SCHEDULER.endpoint(stacks).is_ok();
        if !has_endpoint && cloud_control::is_configured(stacks) {
            return Box::pin(Any::create(step)).await;
        }
        let name = name(step, "Name", MAX_NAME);
        let arn = step.arn("scheduler", &format!("schedule-group/{name}"));
        step.context.client.authorize("scheduler:CreateScheduleGroup", &arn)?;
        claim(step, &arn, &name).await?;
        step.set("State", "ACTIVE");
        if has_endpoint {
            let tags = items(&step.properties["Tags"]);
            let input = json!({"ClientToken": step.token("client"), "Tags": tags});
            let request = about_group(step, "POST").json(&input);
            call(step, request, "CreateScheduleGroup").change(step).await?;
            step.set(OUTSIDE, true);
        }
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::update(step, old)).await;
        }
        if step.attribute(OUTSIDE) == true && old["Tags"] != step.properties["Tags"] {
            step.warn("Turnpike does not change the tags of an existing schedule group.");
        }
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::delete(step)).await;
        }
        let arn = step.attribute("Arn");
        step.context.client.authorize("scheduler:DeleteScheduleGroup", text(&arn))?;
        if step.attribute(OUTSIDE) == true {
            let request =
                about_group(step, "DELETE").query("clientToken", &step.token("client").into());
            if_found(call(step, request, "DeleteScheduleGroup").change(step).await)?;
        }
        release(step).await
    }
}

fn about_group(step: &Step<'_>, method: &str) -> Request {
    Request::new(method, format!("/schedule-groups/{}", segment(&step.id())))
}
