//! The usage plans of files. No operation deletes keys or usage.

use std::collections::HashSet;

use serde_json::{Value, json};

use crate::found::plans_of;
use crate::staged::Staged;
use turnpike_api_file::{Environment, PlanLimits, SettingDifference, SettingValues, WantedApi};
use turnpike_apigateway::apigateway::usage_report;
use turnpike_catalog::keys;
use turnpike_control::wire::{Call, Error};
use turnpike_import::PLAN_TAG;
use turnpike_model::id::{ApiId, UsagePlanId};
use turnpike_model::json::{items, text};
use turnpike_model::rest::UsagePlan;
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

/// A plan in a file's terms.
pub(crate) fn settings_of(name: &str, plan: &UsagePlan) -> SettingValues {
    let limits = PlanLimits::of(plan).settings().into_iter();
    let limits = limits.map(|(setting, value)| (format!("plans.{name}.{setting}"), value));
    limits.chain([(format!("plans.{name}"), format!("usage plan {}", plan.name).into())]).collect()
}

/// The service's plans in the file's terms.
pub(crate) fn settings(
    staged: &Staged<'_>,
    record: &ServiceRecord,
) -> Result<SettingValues, Error> {
    let shared = record
        .shared_plans
        .iter()
        .map(|(name, id)| (format!("plans.{name}"), format!("shared plan {id}").into()));
    Ok(current(staged, record)?
        .iter()
        .flat_map(|(name, plan)| settings_of(name, plan))
        .chain(shared)
        .collect())
}

/// Marks the removal of a plan's limit as an opening, and returns it unless the file states it.
pub(crate) fn weigh(
    difference: &mut SettingDifference,
    file: &Environment,
    has_existed: bool,
    notes: &mut Vec<String>,
) -> Option<String> {
    match difference.setting.split('.').collect::<Vec<_>>()[..] {
        ["plans", name, limit @ ("quota" | "rate")] if difference.after.is_none() => {
            difference.opens_access = true;
            return (!file.is_off(&["plans", name, limit])).then(|| format!("remove the {limit} of the plan {name}"));
        }
        ["plans", name, "counts"] if has_existed => notes.push(format!(
            "the plan {name} will count another quantity, and its earlier usage is not converted; to \
             keep both apart, add a new plan instead"
        )),
        _ => {}
    }
    None
}

/// Creates a plan without limits and stages.
pub(crate) async fn create(staged: &Staged<'_>, name: &str) -> Result<UsagePlan, Error> {
    let created = staged.call("POST", "/usageplans", json!({"name": name})).await?;
    staged.require(&keys::usage_plan(&UsagePlanId::new(text(&created["id"]))))
}

/// Gives the service the file's own plans. Returns the names of the removed plans that have keys.
pub(crate) async fn write(
    staged: &Staged<'_>,
    wanted: &WantedApi,
    record: &mut ServiceRecord,
) -> Result<Vec<String>, Error> {
    let mut with_keys = Vec::new();
    let removed =
        current(staged, record)?.into_iter().filter(|it| !wanted.plans.contains_key(it.0));
    for (name, plan) in Vec::from_iter(removed.map(|(name, plan)| (name.to_owned(), plan))) {
        with_keys.extend(has_keys(staged, &plan.id).then(|| name.clone()));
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
            None => create(staged, &full_name).await?,
        };
        record.plans.insert(name.clone(), plan.id.clone());
        let others = plan.api_stages.iter().map(|it| &it.api).filter(|it| **it != record.api);
        set_stages(staged, &plan, [&*record], &others.collect()).await?;
        set_limits(staged, &plan, &full_name, limits).await?;
    }
    if record.former_stage.is_some() {
        follow_stage(staged, record).await?;
    }
    Ok(with_keys)
}

/// Lets the keys of shared and further plans keep working in a renamed stage.
async fn follow_stage(staged: &Staged<'_>, record: &ServiceRecord) -> Result<(), Error> {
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
    Ok(())
}

/// Gives a plan the stages of some services, and takes those of some APIs out of it.
pub(crate) async fn set_stages<'r>(
    staged: &Staged<'_>,
    plan: &UsagePlan,
    members: impl IntoIterator<Item = &'r ServiceRecord>,
    leaving: &HashSet<&ApiId>,
) -> Result<(), Error> {
    let present: HashSet<_> = plan.api_stages.iter().map(|it| (&it.api, &it.stage)).collect();
    let added = members.into_iter().filter(|it| !present.contains(&(&it.api, &it.stage)));
    let added = added.map(|it| operation("add", "/apiStages", format!("{}:{}", it.api, it.stage)));
    let removed = plan.api_stages.iter().filter(|it| leaving.contains(&it.api));
    let removed =
        removed.map(|it| operation("remove", "/apiStages", format!("{}:{}", it.api, it.stage)));
    patch(staged, plan, removed.chain(added).collect()).await
}

/// Gives a plan its name and its limits.
pub(crate) async fn set_limits(
    staged: &Staged<'_>,
    plan: &UsagePlan,
    name: &str,
    limits: &PlanLimits,
) -> Result<(), Error> {
    let mut all = vec![operation("replace", "/name", name)];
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
    if plan.name != name
        || PlanLimits::of(plan).settings() != limits.settings()
        || plan.quota.is_some_and(|it| it.offset != 0)
    {
        patch(staged, plan, all).await?;
    }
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
    set_stages(staged, plan, [], &HashSet::from([&record.api])).await?;
    delete_if_unused(staged, &plan.id).await
}

/// Deletes a plan without stages, keys and usage. Returns whether it has.
pub(crate) async fn delete_if_unused(staged: &Staged<'_>, id: &UsagePlanId) -> Result<bool, Error> {
    let plan = &staged.require(&keys::usage_plan(id))?;
    // The commit fails if a key joins meanwhile.
    let joined = keys::usage_plan_joined(&plan.id);
    let last_key = staged.value(&joined)?.flatten();
    staged.write(&joined, &last_key).await?;
    let is_unused = plan.api_stages.is_empty()
        && !has_keys(staged, id)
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

/// Whether a plan has a key.
pub(crate) fn has_keys(staged: &Staged<'_>, plan: &UsagePlanId) -> bool {
    staged.control.catalog.read(|documents| documents.has_at_least(&keys::usage_plan_keys(plan), 1))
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
