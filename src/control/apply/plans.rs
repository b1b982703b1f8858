//! A service's usage plans. No operation deletes keys or usage.

use serde_json::{Value, json};

use crate::found::plans_of;
use crate::staged::Staged;
use turnpike_api_file::{PlanLimits, SettingValues, WantedApi};
use turnpike_apigateway::apigateway::usage_report;
use turnpike_catalog::keys;
use turnpike_control::wire::{Call, Error};
use turnpike_import::PLAN_TAG;
use turnpike_model::id::UsagePlanId;
use turnpike_model::json::{items, text};
use turnpike_model::rest::{ApiStage, UsagePlan};
use turnpike_model::service::ServiceRecord;
use turnpike_model::tags::Tag;
use turnpike_observe::clock::rfc3339;

const DAY: i64 = 24 * 3600;
/// The days of one usage report.
const REPORT_DAYS: i64 = 90;

/// The plans that admit keys to the service, by their names in the file.
pub(crate) fn current<'r>(
    staged: &Staged<'_>,
    record: &'r ServiceRecord,
) -> Result<Vec<(&'r str, UsagePlan)>, Error> {
    let mut all = Vec::new();
    for (name, id) in &record.plans {
        let plan = staged.value(&keys::usage_plan(id))?;
        all.extend(
            plan.filter(|it| it.api_stages.iter().any(|it| it.api == record.api))
                .map(|it| (name.as_str(), it)),
        );
    }
    Ok(all)
}

/// Those plans in the file's terms.
pub(crate) fn settings(
    staged: &Staged<'_>,
    record: &ServiceRecord,
) -> Result<SettingValues, Error> {
    let mut all = SettingValues::new();
    for (name, plan) in current(staged, record)? {
        let own = PlanLimits::of(&plan).settings().into_iter();
        all.extend(own.map(|(setting, value)| (format!("plans.{name}.{setting}"), value)));
        all.insert(format!("plans.{name}"), format!("usage plan {}", plan.name).into());
    }
    Ok(all)
}

/// Gives the service the file's plans. Returns the names of the removed plans that have keys.
pub(crate) async fn write(
    staged: &Staged<'_>,
    wanted: &WantedApi,
    record: &mut ServiceRecord,
) -> Result<Vec<String>, Error> {
    let mut with_keys = Vec::new();
    let removed =
        current(staged, record)?.into_iter().filter(|it| !wanted.plans.contains_key(it.0));
    for (name, plan) in Vec::from_iter(removed.map(|(name, plan)| (name.to_owned(), plan))) {
        with_keys.extend(has_keys(staged, &plan).then(|| name.clone()));
        if release(staged, record, &plan).await? {
            record.plans.remove(&name);
        }
    }
    for (name, limits) in &wanted.plans {
        let full_name = format!("{}-{name}", wanted.file.name());
        let known =
            record.plans.get(name).map(|id| staged.value(&keys::usage_plan(id))).transpose()?;
        let plan = match known.flatten() {
            Some(plan) => plan,
            None => {
                let created =
                    staged.call("POST", "/usageplans", json!({"name": full_name})).await?;
                staged.require(&keys::usage_plan(&UsagePlanId::new(text(&created["id"]))))?
            }
        };
        record.plans.insert(name.clone(), plan.id.clone());
        update(staged, record, &plan, (&full_name, limits)).await?;
    }
    // The keys of further plans keep working in a renamed stage.
    for plan in plans_of(staged, &record.api)?.values() {
        let has = |stage| {
            plan.api_stages.iter().find(|it| it.api == record.api && Some(&it.stage) == stage)
        };
        if let (Some(former), None) = (has(record.former_stage.as_ref()), has(Some(&record.stage)))
        {
            let stage = format!("{}:{}", record.api, record.stage);
            let throttles = json!(
                former
                    .throttle
                    .iter()
                    .map(|(method, it)| (
                        method,
                        json!({"rateLimit": it.rate_limit, "burstLimit": it.burst_limit})
                    ))
                    .collect::<Value>()
            );
            let throttles =
                Some(operation("add", &format!("/apiStages/{stage}/throttle"), throttles))
                    .filter(|_| !former.throttle.is_empty());
            patch(
                staged,
                plan,
                [operation("add", "/apiStages", &stage)].into_iter().chain(throttles).collect(),
            )
            .await?;
        }
    }
    Ok(with_keys)
}

async fn update(
    staged: &Staged<'_>,
    record: &ServiceRecord,
    plan: &UsagePlan,
    (name, limits): (&str, &PlanLimits),
) -> Result<(), Error> {
    let mut all = vec![
        operation("replace", "/name", name),
        operation("add", "/apiStages", format!("{}:{}", record.api, record.stage)),
    ];
    all.extend(plan.api_stages.iter().filter(|it| it.api != record.api).map(removal));
    match limits.quota {
        Some((limit, period)) => all.extend([
            operation("replace", "/quota/limit", limit),
            operation("replace", "/quota/period", period),
            operation("replace", "/quota/offset", 0),
        ]),
        None => all.push(json!({"op": "remove", "path": "/quota"})),
    }
    match limits.rate.map(|it| it.limit()) {
        Some(rate) => all.extend([
            operation("replace", "/throttle/rateLimit", rate.per_second),
            operation("replace", "/throttle/burstLimit", rate.burst),
        ]),
        None => all.push(json!({"op": "remove", "path": "/throttle"})),
    }
    patch(staged, plan, all).await?;
    let key = keys::usage_plan(&plan.id);
    let mut plan = staged.require(&key)?;
    plan.tags = turnpike_control::system_tags::split(&plan.tags).1;
    plan.tags.retain(|name, _| Tag::named(name).is_none() && name != PLAN_TAG);
    plan.tags.extend(limits.tags.clone());
    staged.write(&key, &plan).await
}

/// Takes the service's stages out of a plan, and deletes the plan if it is unused. Returns whether it has.
pub(crate) async fn release(
    staged: &Staged<'_>,
    record: &ServiceRecord,
    plan: &UsagePlan,
) -> Result<bool, Error> {
    let (own, others): (Vec<_>, Vec<_>) =
        plan.api_stages.iter().partition(|it| it.api == record.api);
    patch(staged, plan, own.into_iter().map(removal).collect()).await?;
    // The commit fails if a key joins meanwhile.
    let joined = keys::usage_plan_joined(&plan.id);
    let last_key = staged.value(&joined)?.flatten();
    staged.write(&joined, &last_key).await?;
    let is_unused = others.is_empty()
        && !has_keys(staged, plan)
        && (last_key.is_none() || !has_usage(staged, plan).await);
    if is_unused {
        staged.call("DELETE", &format!("/usageplans/{}", plan.id), Value::Null).await?;
    }
    Ok(is_unused)
}

/// Frees the name of a deleted service's plan, because commands find a plan by its name.
pub(crate) async fn retire(staged: &Staged<'_>, plan: &UsagePlan) -> Result<String, Error> {
    let name = format!("{}-deleted-{}", plan.name, plan.id);
    patch(staged, plan, vec![operation("replace", "/name", &name)]).await?;
    Ok(name)
}

fn has_keys(staged: &Staged<'_>, plan: &UsagePlan) -> bool {
    staged.control.catalog.read(|documents| documents.count(&keys::usage_plan_keys(&plan.id)) > 0)
}

async fn has_usage(staged: &Staged<'_>, plan: &UsagePlan) -> bool {
    let days = (plan.created - DAY..=staged.real.clock.seconds() + DAY)
        .step_by((REPORT_DAYS * DAY) as usize);
    for first in days {
        let [start, end] = [first, first + (REPORT_DAYS - 1) * DAY].map(rfc3339);
        let call =
            Call { query: format!("startDate={start:.10}&endDate={end:.10}"), ..Call::default() };
        let report = Box::pin(usage_report(staged.real, &call, plan.id.as_str())).await;
        let report = report.ok().and_then(|it| serde_json::from_slice::<Value>(&it.body).ok());
        // A report that is incomplete cannot show that the plan has no usage.
        if !report.is_some_and(|it| {
            items(&it["keys"]).is_empty() && it["incomplete"].is_null() && it["position"].is_null()
        }) {
            return true;
        }
    }
    false
}

fn operation(op: &str, path: &str, value: impl ToString) -> Value {
    json!({"op": op, "path": path, "value": value.to_string()})
}

fn removal(stage: &ApiStage) -> Value {
    operation("remove", "/apiStages", format!("{}:{}", stage.api, stage.stage))
}

async fn patch(staged: &Staged<'_>, plan: &UsagePlan, operations: Vec<Value>) -> Result<(), Error> {
    if !operations.is_empty() {
        staged
            .call(
                "PATCH",
                &format!("/usageplans/{}", plan.id),
                json!({"patchOperations": operations}),
            )
            .await?;
    }
    Ok(())
}
