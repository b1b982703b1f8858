//! Decides what an apply does: the differences, and the stack's next template.
//!
//! Three rules shape the template beyond the file's content:
//!
//! - The deployments that may still serve stay in it with their pools, so a rollout has its base.
//! - A plan stays in it, without the stage, until it is deleted. That happens only if it is unused.
//! - It has the guards of the [`Transition`] until the file's deployment is live.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::difference::{SettingDifference, Timing};
use crate::observed::{Observed, PlanUse, is_same};
use crate::record::{ApplyRecord, Generation, plan_id};
use crate::route_differences::{DeployedSettings, other_changes, pools_of};
use crate::transition::{Transition, is_exposed};
use crate::wanted::WantedApi;
use crate::{omissions, resource_differences, template};

/// What an apply would do.
pub struct Proposal {
    /// The differences, with those that may let someone in first.
    pub differences: Vec<SettingDifference>,
    /// The openings that the file does not state, in words that follow "it would".
    pub omissions: Vec<String>,
    /// The stack's next template.
    pub template: Value,
    /// Whether the stack has to be created or updated.
    pub changes_stack: bool,
    /// Whether the update creates a deployment.
    pub deploys: bool,
    /// The ID of the deployment with the file's content, if that is being rolled out.
    pub rolling_out: Option<String>,
    /// Whether no further update is needed after the deployment is live.
    pub is_final: bool,
    /// Whether an earlier deployment serves requests that the file rejects.
    pub is_closing: bool,
    /// Why the changes cannot be made in one apply, if that is so.
    pub refusal: Option<&'static str>,
    /// The resources whose drift the update has to leave.
    pub spared: Vec<String>,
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
        let with_content = |id| observed.generation_of(id).filter(|it| it.digest == api.digest);
        let wanted = |id| with_content(id).filter(|_| !is_renamed);
        let current = wanted(canary).or(wanted(base));
        let rolling_out = wanted(canary).and(observed.canary.clone());
        let is_live = current.is_some() && rolling_out.is_none();
        let mut record = next_record(api, observed, current, is_renamed);
        let mut transition = if is_live {
            Transition::ended(api)
        } else {
            Transition::new(api, observed, is_renamed)
        };
        if is_renamed && api.file.has_rollout() && base.is_some() && with_content(base).is_none() {
            transition.refusal = Some(
                "a new stage has no rollout; change the stage and the routes or backends in \
                 separate applies",
            );
        }
        let mut differences = changes(api, observed, current.is_some(), &record, &transition);
        record.guards = transition.guards;
        if let Some(draft) = undeployed_changes(observed, &record, &mut differences) {
            record.imports = draft;
        }
        arrange(&mut differences);
        let template = template::write(api, &record, &observed.template);
        let spared = transition.spared;
        let has_drift =
            observed.drifts.keys().any(|id| observed.has_drifted(id) && !spared.contains(id));
        let has_web_acl = template["Resources"].get("WebAcl").is_some()
            || spared.iter().any(|id| id == "Association");
        let has_unused_plan = observed.plan_use.values().any(|it| *it == PlanUse::Unused);
        Self {
            changes_stack: template != observed.template
                || has_drift
                || observed.has_other_credential,
            omissions: omissions::find(api, observed, current.is_some(), &differences),
            deploys: current.is_none(),
            is_final: record.guards == api.guards
                && spared.is_empty()
                && record.former_portals.is_empty()
                && !(is_renamed || has_unused_plan),
            stage_change: stage_change(observed, is_live),
            removes_web_acl: observed.web_acl.is_some() && !has_web_acl,
            is_closing: transition.is_closing,
            refusal: transition.refusal,
            spared,
            differences,
            template,
            rolling_out,
            record,
        }
    }

    /// The portals that the API has to leave, each with the stage that it shows.
    pub fn former_portals(&self) -> &BTreeSet<(String, String)> {
        &self.record.former_portals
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

/// Removes repetitions, and puts the differences that may let someone in first.
fn arrange(differences: &mut Vec<SettingDifference>) {
    // The stack reports a tag that was set by hand, and so may the definition that has it.
    let named: Vec<_> = differences.iter().map(|it| it.setting.clone()).collect();
    differences.retain(|it| {
        let tag = it.setting.strip_prefix("API Tags/");
        !tag.is_some_and(|tag| named.contains(&crate::tags::describe(tag, "").0))
    });
    differences.sort_by_key(|it| !it.opens_access);
    differences.dedup();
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
        !observed.drifts.keys().any(|name| name.starts_with(&id) && observed.has_drifted(name))
    };
    // Without a new deployment, the earlier one stays for `turnpike rollback`, unless its pool or the
    // guards that it has relied on are gone.
    let stays = |it: &&Generation| match observed.id_of(&it.logical_id()) {
        Some(_) if is_renamed || **it == first => false,
        id @ Some(_) => {
            serving.contains(&id)
                || (current.is_some()
                    && called(id).iter().all(is_intact)
                    && !is_exposed(api, observed, id))
        }
        None => false,
    };
    let earlier: Vec<_> = before.deployments.iter().filter(stays).cloned().collect();
    let ids = earlier.iter().map(|it| observed.id_of(&it.logical_id())).chain(serving);
    let needed: Vec<_> = ids.flat_map(called).collect();
    let is_kept = |name| needed.contains(&name) || (current.is_some() && is_intact(&name));
    let kept =
        before.pools.iter().filter(|it| is_kept(it.name.as_str()) && !api.pools.contains(it));
    let mut plans: BTreeMap<_, _> =
        observed.plans().map(|(name, _)| (name.to_owned(), false)).collect();
    plans.extend(api.plans.keys().map(|name| (name.clone(), true)));
    let (stage, portal) =
        (api.file.stage().to_owned(), api.file.portal().map(|it| it.name().to_owned()));
    let mut former_portals = observed.portals();
    former_portals.retain(|it| (Some(&it.0), &it.1) != (portal.as_ref(), &stage));
    ApplyRecord {
        name: api.file.base_name.clone(),
        environment: api.file.label.clone(),
        imports,
        deployments: [first].into_iter().chain(earlier).collect(),
        pools: api.pools.iter().chain(kept).cloned().collect(),
        guards: api.guards.clone(),
        plans,
        former_stage: observed.stage().filter(|_| is_renamed).map(str::to_owned),
        stage,
        portal,
        former_portals,
    }
}

/// The changes that lead to the file's own settings, whose record this is.
fn changes(
    api: &WantedApi,
    observed: &Observed,
    is_current: bool,
    record: &ApplyRecord,
    transition: &Transition,
) -> Vec<SettingDifference> {
    let mut all = deployment_changes(api, observed, is_current, record);
    if record.former_stage.is_some() {
        all.iter_mut().for_each(|it| it.applies = Timing::AtOnce);
    }
    let template = template::write(api, record, &observed.template);
    let held = api.guards.looser_than(&transition.guards);
    all.extend(resource_differences::changes(observed, &template, record).into_iter().map(
        |mut it| {
            if it.guard.as_ref().is_some_and(|guard| held.contains(guard)) || transition.spares(&it)
            {
                it.applies = Timing::AfterDeployment;
            }
            it
        },
    ));
    if observed.has_other_credential && all.iter().all(|it| it.setting != "backend-credential") {
        let [before, after] = ["****", "another value"].map(|it| Some(it.to_owned()));
        all.push(SettingDifference::new("backend-credential", before, after));
    }
    let unused = observed
        .plan_use
        .iter()
        .filter(|(name, it)| **it == PlanUse::Unused && !observed.serves_plan(name));
    all.extend(unused.map(|(name, _)| {
        SettingDifference::new(format!("plans.{name}"), Some("unused".to_owned()), None)
    }));
    all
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
    let is_automatic = observed.actual("Stage")["AutoDeploy"] == true;
    match observed.canary.is_some() && is_wanted {
        true => Some(json!({"autoDeploy": false, "deploymentId": observed.base})),
        false => is_automatic.then(|| json!({"autoDeploy": false})),
    }
}
