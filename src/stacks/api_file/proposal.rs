//! Decides what an apply does: the differences, and the stack's next template.
//!
//! Three rules shape the template beyond the file's content:
//!
//! - The deployments that may still serve stay in it with their pools, so a rollout has its base.
//! - A plan that has keys or usage stays in it, without the stage.
//! - If the new deployment rejects requests that the old one serves, a guard that the file loosens
//!   stays until the new deployment is live. Otherwise, the old deployment would serve behind the new
//!   guards, with less protection than both files give.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::difference::{SettingDifference, Timing};
use crate::observed::{Observed, PlanUse, is_same};
use crate::record::{ApplyRecord, Generation, plan_id};
use crate::route_differences::{DeployedSettings, other_changes, pools_of};
use crate::wanted::WantedApi;
use crate::{resource_differences, template};
use turnpike_model::json::text;

/// What an apply would do.
pub struct Proposal {
    /// The differences, with those that may let someone in first.
    pub differences: Vec<SettingDifference>,
    /// The stack's next template.
    pub template: Value,
    /// Whether the stack has to be created or updated.
    pub changes_stack: bool,
    /// Whether the update creates a deployment.
    pub deploys: bool,
    /// The ID of the deployment with the file's content, if that is being rolled out.
    pub rolling_out: Option<String>,
    /// Whether the template keeps guards that a later apply has to remove.
    pub keeps_guards: bool,
    /// The body of an `UpdateStage` call that has to precede the update.
    pub stage_change: Option<Value>,
    /// Whether the stage has to lose a web ACL that the stack does not own.
    pub removes_web_acl: bool,
    record: ApplyRecord,
}

impl Proposal {
    /// Compares a file with the cluster.
    pub fn new(api: &WantedApi, observed: &Observed) -> Self {
        let (base, canary) = (observed.base.as_deref(), observed.canary.as_deref());
        let is_renamed = observed.exists() && observed.record.stage != api.file.stage();
        let wanted =
            |id| observed.generation_of(id).filter(|it| it.digest == api.digest && !is_renamed);
        let current = wanted(canary).or(wanted(base));
        let rolling_out = wanted(canary).and(observed.canary.clone());
        let mut record = next_record(api, observed, current, is_renamed);
        let mut differences = deployment_changes(api, observed, current.is_some(), &record);
        differences.extend(resource_differences::changes(
            observed,
            &template::write(api, &record, &observed.template),
            &record,
        ));
        if observed.has_other_credential
            && differences.iter().all(|it| it.setting != "backend-credential")
        {
            let [before, after] = ["****", "another value"].map(|it| Some(it.to_owned()));
            differences.push(SettingDifference::new("backend-credential", before, after));
        }
        if current.is_none() || rolling_out.is_some() {
            keep_guards(api, observed, &mut record, is_renamed);
        }
        let held = api.guards.looser_than(&record.guards);
        differences
            .iter_mut()
            .filter(|it| held.contains(&it.setting))
            .for_each(|it| it.applies = Timing::AfterDeployment);
        if let Some(draft) = undeployed_changes(observed, &record, &mut differences) {
            record.imports = draft;
        }
        // The stack reports a tag that was set by hand, and so may the definition that has it.
        let named: Vec<_> = differences.iter().map(|it| it.setting.clone()).collect();
        differences.retain(|it| {
            let tag = it.setting.strip_prefix("API Tags/");
            !tag.is_some_and(|tag| named.contains(&crate::tags::describe(tag, "").0))
        });
        differences.sort_by_key(|it| !it.opens_access);
        let template = template::write(api, &record, &observed.template);
        let has_drift =
            observed.drifts.values().any(|it| it["StackResourceDriftStatus"] != "IN_SYNC");
        let owns_web_acl = |template: &Value| template["Resources"].get("WebAcl").is_some();
        Self {
            changes_stack: template != observed.template
                || has_drift
                || observed.has_other_credential,
            deploys: current.is_none(),
            keeps_guards: record.guards != api.guards,
            stage_change: stage_change(observed, current.is_some() && rolling_out.is_none()),
            removes_web_acl: observed.web_acl.is_some() && !owns_web_acl(&template),
            differences,
            template,
            rolling_out,
            record,
        }
    }

    /// The logical ID of the deployment with the file's content. It is also an output of the stack.
    pub fn deployment_output(&self) -> String {
        self.record.deployments.first().map(Generation::logical_id).unwrap_or_default()
    }

    /// The name of each of the file's plans, and of the stack's output with its ID.
    pub fn plan_outputs(&self) -> impl Iterator<Item = (&str, String)> {
        let current = self.record.plans.iter().filter(|(_, is_current)| **is_current);
        current.map(|(name, _)| (name.as_str(), plan_id(name)))
    }
}

impl WantedApi {
    /// Whether the API has a plan with this name.
    pub fn has_plan(&self, name: &str) -> bool {
        self.plans.contains_key(name)
    }
}

/// The record of the next template, with the file's own guards. `current` is the deployment that
/// already has the file's content.
fn next_record(
    api: &WantedApi,
    observed: &Observed,
    current: Option<&Generation>,
    is_renamed: bool,
) -> ApplyRecord {
    let before = &observed.record;
    let serving = [&observed.base, &observed.canary].map(|id| id.as_deref());
    let is_imported = before.deployments.first().is_some_and(|it| it.digest == api.digest);
    let imports = before.imports + u64::from(current.is_none() || !is_imported);
    let first =
        current.cloned().unwrap_or(Generation { number: imports, digest: api.digest.clone() });
    let called = |id: Option<&str>| {
        let routes = observed.parts_of(id).map(|parts| DeployedSettings::of_parts(parts).routes);
        pools_of(&routes.unwrap_or_default(), &before.pools)
    };
    let is_intact = |pool: &&str| {
        let id = format!("Pool{}", pool.rsplit('-').next().unwrap_or_default());
        let mut own = observed.drifts.iter().filter(|(name, _)| name.starts_with(&id));
        own.all(|(_, drift)| drift["StackResourceDriftStatus"] == "IN_SYNC")
    };
    // Without a new deployment, the earlier one stays for `turnpike rollback`, unless its pool is gone.
    let stays = |it: &&Generation| match observed.id_of(&it.logical_id()) {
        Some(_) if is_renamed || **it == first => false,
        id @ Some(_) => {
            serving.contains(&id) || (current.is_some() && called(id).iter().all(is_intact))
        }
        None => false,
    };
    let earlier: Vec<_> = before.deployments.iter().filter(stays).cloned().collect();
    let ids = earlier.iter().map(|it| observed.id_of(&it.logical_id())).chain(serving);
    let needed: Vec<_> = ids.flat_map(called).collect();
    let kept = before
        .pools
        .iter()
        .filter(|it| needed.contains(&it.name.as_str()) && !api.pools.contains(it));
    let is_used = |name: &str| observed.plan_use.get(name) != Some(&PlanUse::Unused);
    let former = observed
        .plans()
        .filter(|(name, _)| is_used(name))
        .map(|(name, _)| (name.to_owned(), false));
    let mut plans: BTreeMap<_, _> = former.collect();
    plans.extend(api.plans.keys().map(|name| (name.clone(), true)));
    ApplyRecord {
        name: api.file.base_name.clone(),
        environment: api.file.label.clone(),
        stage: api.file.stage().to_owned(),
        imports,
        deployments: [first].into_iter().chain(earlier).collect(),
        pools: api.pools.iter().chain(kept).cloned().collect(),
        guards: api.guards.clone(),
        plans,
        portal: api.file.portal().map(|portal| portal.name().to_owned()),
    }
}

/// The changes that a new deployment makes, or the end of a rollout that the file no longer wants.
fn deployment_changes(
    api: &WantedApi,
    observed: &Observed,
    is_current: bool,
    record: &ApplyRecord,
) -> Vec<SettingDifference> {
    let (base, canary) = (observed.base.as_deref(), observed.canary.as_deref());
    let is_foreign = |id| observed.generation_of(id).is_none_or(|it| it.digest != api.digest);
    let ended = canary.filter(|_| is_foreign(canary)).map(|id| {
        SettingDifference::new("rollout in progress", Some(format!("deployment {id}")), None)
    });
    if is_current {
        return ended.into_iter().collect();
    }
    let (parts, wanted) = (observed.parts_of(base), DeployedSettings::of_file(api));
    let served =
        parts.map_or_else(|| DeployedSettings::blank_like(&wanted), DeployedSettings::of_parts);
    let pools = [&observed.record.pools[..], &record.pools].concat();
    let mut found = served.changes_to(&wanted, &pools);
    let applied = observed.parts_of(observed.deployments().next());
    if let Some((parts, applied)) =
        parts.zip(applied).filter(|_| observed.generation_of(base).is_none())
    {
        let mut by_hand = served.changes_to(&DeployedSettings::of_parts(applied), &pools);
        let others = other_changes(parts, applied);
        by_hand.extend(others.iter().cloned());
        found.extend(others);
        found.iter_mut().for_each(|it| {
            it.changed_by_hand = by_hand.iter().any(|own| own.setting == it.setting)
        });
    }
    if found.is_empty() && is_foreign(base) {
        let setting = if api.file.openapi().is_some() { "openapi" } else { "routes" };
        let [before, after] = ["the deployed definition", "other models, validation or texts"];
        let difference = SettingDifference::new(setting, Some(before.into()), Some(after.into()));
        found.push(SettingDifference { applies: Timing::Deployment, ..difference });
    }
    found.extend(ended);
    found
}

/// Keeps the guards that the deployments which still serve rely on.
fn keep_guards(api: &WantedApi, observed: &Observed, record: &mut ApplyRecord, is_renamed: bool) {
    let wanted = DeployedSettings::of_file(api);
    let serving = [&observed.base, &observed.canary].map(|id| observed.parts_of(id.as_deref()));
    let serving: Vec<_> = serving.into_iter().flatten().map(DeployedSettings::of_parts).collect();
    if (is_renamed && !serving.is_empty()) || serving.iter().any(|it| it.is_weaker_than(&wanted)) {
        let is_strict = serving.iter().any(|it| wanted.is_weaker_than(it));
        let routes: Vec<_> = api.routes.keys().map(ToString::to_string).collect();
        record.guards = api.guards.keeping(&observed.record.guards, is_strict, &routes);
    }
}

/// Adds the changes that were made by hand and are not deployed. If there are any, the document has to
/// be imported again, and the number of that import is returned.
fn undeployed_changes(
    observed: &Observed,
    record: &ApplyRecord,
    all: &mut Vec<SettingDifference>,
) -> Option<u64> {
    let draft = observed.draft.as_ref()?;
    let applied =
        observed.parts_of(observed.deployments().next()).filter(|it| !is_same(it, draft))?;
    let serving = [&observed.base, &observed.canary].map(|id| observed.parts_of(id.as_deref()));
    if !serving.into_iter().flatten().any(|it| is_same(it, draft)) {
        let settings = [draft, applied].map(DeployedSettings::of_parts);
        let mut found = settings[0].changes_to(&settings[1], &observed.record.pools);
        found.extend(other_changes(draft, applied));
        all.extend(found.into_iter().map(|it| SettingDifference {
            applies: Timing::Undeployed,
            changed_by_hand: true,
            opens_access: false,
            rejects: Vec::new(),
            ..it
        }));
    }
    Some(record.imports.max(observed.record.imports + 1))
}

/// Turns automatic deployments off, which would serve the import before the guards are ready, and ends
/// a rollout if the stage's own deployment `is_wanted`.
fn stage_change(observed: &Observed, is_wanted: bool) -> Option<Value> {
    let stage = text(&observed.drifts.get("Stage")?["ActualProperties"]);
    let is_automatic =
        serde_json::from_str::<Value>(stage).is_ok_and(|it| it["AutoDeploy"] == true);
    match observed.canary.is_some() && is_wanted {
        true => Some(json!({"autoDeploy": false, "deploymentId": observed.base})),
        false => is_automatic.then(|| json!({"autoDeploy": false})),
    }
}
