//! Usage plans: CreateUsagePlan, GetUsagePlans, GetUsagePlan, UpdateUsagePlan, DeleteUsagePlan.

use serde_json::Value;

use super::tagging::{Shown, show};
use super::usage_plan_patches::{Draft, check, patch, throttle, throttles};
use super::usage_plan_quotas::QuotaParts;
use super::{Target, api_keys, plan_stages};
use crate::own_tags;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Error, Input, Members, Page, operations};
use turnpike_model::id::{ApiId, ApiKeyId, StageName, UsagePlanId};
use turnpike_model::rest::{ApiStage, Quota, TOKEN_HOLDERS_TAG, Throttle, UsagePlan};
use turnpike_model::tags::TagHolder;

/// AWS's message for a plan that there isn't.
pub(super) const MISSING: &str = "Invalid Usage Plan ID specified";

impl Target<'_> {
    /// The stages must exist. The plan has no keys yet, so the call waits for the other nodes only
    /// if the plan enrolls token holders.
    pub(super) async fn create_usage_plan(&self) -> Result<Answer, Error> {
        let body = self.body;
        let now = self.control.clock.seconds();
        let quota = self.quota()?.complete(None, quota_time(self.control)?)?;
        let plan = UsagePlan {
            id: self.new_id(UsagePlanId::random(), UsagePlanId::new, keys::usage_plan)?,
            name: body.required("name", "Usage Plan name must be specified")?,
            description: body.non_empty("description")?,
            product_code: None,
            created: now,
            api_stages: body
                .objects("apiStages")?
                .iter()
                .map(api_stage)
                .collect::<Result<_, _>>()?,
            throttle: body.object("throttle")?.as_ref().map(throttle).transpose()?,
            quota,
            tags: super::tagging::read(body)?,
        };
        check(&plan)?;
        own_tags::admit_new(self.control, TagHolder::UsagePlan, &plan.tags)?;
        let key = keys::usage_plan(&plan.id);
        // No key is in the plan yet, and so none is in a rival too.
        let (edit, _) =
            self.read(|documents| plan_stages::associate(documents, &[], &plan, Edit::new()))?;
        let edit = edit.create(&key, &plan).create(&keys::usage_plan_joined(&plan.id), &None);
        let index = self.commit(edit).await?;
        if plan.tags.contains_key(TOKEN_HOLDERS_TAG) {
            self.control.settle(index).await;
        }
        self.warn_of_unused_enrollment(&plan.id);
        Ok(Answer::json(201, members(&plan, Shown::UnlessEmpty)))
    }

    /// The quota that is asked for.
    fn quota(&self) -> Result<QuotaParts, Error> {
        let Some(quota) = self.body.object("quota")? else { return Ok(QuotaParts::default()) };
        let period = quota.text("period")?;
        QuotaParts::asked_for(quota.integer("limit")?, quota.integer("offset")?, period.as_deref())
    }

    /// With `keyId` lists the plans that the key is in.
    pub(super) async fn get_usage_plans(&self) -> Result<Answer, Error> {
        let list = |plans: Vec<UsagePlan>, position| {
            Answer::list(
                plans.iter().map(|plan| members(plan, Shown::UnlessEmpty).into()).collect(),
                position,
            )
        };
        let Some(key) = self.call.non_empty("keyId") else {
            let (plans, position) = self
                .page(&keys::usage_plans(), |plan| plan.id.as_str(), |plan| Ok(Some(plan)))
                .await?;
            return Ok(list(plans, position));
        };
        let key = ApiKeyId::new(key);
        let plans = self.read(|documents| {
            let mut ids = api_keys::find(documents, &key)?.value.plans;
            ids.sort();
            let mut plans = Vec::new();
            for id in ids.iter().filter(|id| documents.exists(&keys::usage_plan_key(id, &key))) {
                plans.extend(documents.get(&keys::usage_plan(id))?.map(|found| found.value));
            }
            Ok(plans)
        })?;
        let (plans, position) = Page::read(self.call)?.take(plans, |plan| plan.id.as_str());
        Ok(list(plans, position))
    }

    /// Shows `tags` even if there are none, unlike the list.
    pub(super) fn get_usage_plan(&self, plan: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, &UsagePlanId::new(plan)))?;
        Ok(Answer::json(200, members(&found.value, Shown::Always)))
    }

    /// Refuses a stage that one of the plan's keys already has in another plan. New limits hold on
    /// every node when the call is answered.
    pub(super) async fn update_usage_plan(&self, plan: &str) -> Result<Answer, Error> {
        let id = UsagePlanId::new(plan);
        let operations = operations(self.body, "updateUsagePlanInput")?;
        let now = quota_time(self.control)?;
        let (found, changed, edit, rivals) = self.read(|documents| {
            let found = find(documents, &id)?;
            let mut draft = Draft::of(&found.value);
            for operation in &operations {
                patch(&mut draft, operation)?;
            }
            let changed = draft.complete(found.value.quota.as_ref(), now)?;
            let before = &found.value.api_stages;
            let (edit, rivals) = plan_stages::associate(documents, before, &changed, Edit::new())?;
            Ok((found, changed, edit, rivals))
        })?;
        if changed != found.value {
            self.keep_apart(&id, &rivals).await?;
            self.publish(edit.update(&keys::usage_plan(&id), &found, &changed)).await?;
            self.warn_of_unused_enrollment(&id);
        }
        Ok(Answer::json(200, members(&changed, Shown::Always)))
    }

    /// Refuses while stages are associated. What its keys have used is forgotten.
    pub(super) async fn delete_usage_plan(&self, plan: &str) -> Result<Answer, Error> {
        let id = UsagePlanId::new(plan);
        let key = keys::usage_plan(&id);
        let found = self.read(|documents| {
            let found = find(documents, &id)?;
            if let Some(ApiStage { api, stage, .. }) = found.value.api_stages.first() {
                return Err(Error::bad_request(format!(
                    "Cannot delete Usage Plan {id} because there are API Stages associated with it, including {api}:{stage}"
                )));
            }
            Ok(found)
        })?;
        self.with_sales(async |sales| sales.end_subscriptions(&id).await).await?;
        // The keys that were in it are left as they are: what they know of it leads nowhere.
        let edit = Edit::new()
            .delete(&key, &found)
            .discard_below(&key)
            .discard_below(&keys::usage_of_plan(&id));
        self.publish(edit).await?;
        Ok(Answer::empty(202))
    }
}

/// The plan of an id; 404 if there is none.
pub(super) fn find(
    documents: &Documents<'_>,
    plan: &UsagePlanId,
) -> Result<Stored<UsagePlan>, Error> {
    documents.get(&keys::usage_plan(plan))?.ok_or_else(|| Error::not_found(MISSING))
}

fn api_stage(input: &Input) -> Result<ApiStage, Error> {
    // The letters `%s` are AWS's.
    let incomplete = "Invalid API Stage {api: %s, stage: %s} specified for usageplan %s";
    let throttle = throttles(&input.object("throttle")?.unwrap_or_default())?;
    Ok(ApiStage {
        api: ApiId::new(input.required("apiId", incomplete)?),
        stage: StageName::new(input.required("stage", incomplete)?),
        throttle,
    })
}

fn members(plan: &UsagePlan, tags: Shown) -> Members {
    let throttle = |throttle: &Throttle| {
        Members::new()
            .some("burstLimit", throttle.burst_limit)
            .some("rateLimit", throttle.rate_limit)
    };
    let stage = |stage: &ApiStage| {
        let methods =
            stage.throttle.iter().map(|(method, entry)| (method.clone(), throttle(entry).into()));
        Value::from(
            Members::new()
                .set("apiId", stage.api.as_str())
                .set("stage", stage.stage.as_str())
                .unless_empty("throttle", Value::Object(methods.collect())),
        )
    };
    let quota = |quota: &Quota| {
        Members::new()
            .set("limit", quota.limit)
            .set("offset", quota.offset)
            .set("period", quota.period.as_str())
    };
    let members = Members::new()
        .set("id", plan.id.as_str())
        .set("name", plan.name.as_str())
        .some("description", plan.description.clone())
        .set("apiStages", plan.api_stages.iter().map(stage).collect::<Vec<_>>())
        .some("throttle", plan.throttle.as_ref().map(throttle))
        .some("quota", plan.quota.as_ref().map(quota))
        .some("productCode", plan.product_code.clone());
    show(members, &plan.tags, tags)
}

/// The time in seconds since 1970, for quotas: in the day that the cluster agrees on, whatever
/// this node's clock says.
pub(super) fn quota_time(control: &Control) -> Result<i64, Error> {
    Ok(control.catalog.quota_time(control.clock.seconds())?)
}
