//! Compares a file with the cluster, and makes the changes.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use serde_json::{Map, Value, json};

use super::inputs::ApiInput;
use super::portal::{self, ShownStage};
use super::stack::{ApiStack, Patience, StackAge};
use super::{observation, plans};
use crate::remote::{Remote, encoded};
use crate::rollout_wait::Wait;
use turnpike_api_file::{Observed, PlanUse, Proposal, SettingDifference};
use turnpike_import::apis::ApiType;
use turnpike_import::fate::{self, Fate};
use turnpike_import::url_of;
use turnpike_model::json::text;

/// One file, and the cluster that it is for.
pub(super) struct Session<'a> {
    remote: &'a Remote,
    input: &'a ApiInput,
    stack: ApiStack<'a>,
}

/// The comparison of a file with the cluster.
pub(super) struct Review {
    pub(super) observed: Observed,
    pub(super) proposal: Proposal,
    /// The proposal's differences and the portal's.
    pub(super) differences: Vec<SettingDifference>,
    /// What the cluster has beyond the file, and an apply leaves alone.
    pub(super) notes: Vec<String>,
    age: StackAge,
}

/// An API after an apply.
pub(super) struct Applied {
    pub(super) api: String,
    pub(super) stage: String,
    pub(super) url: String,
    pub(super) domain: Option<String>,
    /// The IDs of the file's plans, by their names.
    pub(super) plans: Map<String, Value>,
    /// The deployment that has the file's content.
    pub(super) deployment: String,
    pub(super) fate: Fate,
    pub(super) portal_url: Option<String>,
}

impl Review {
    /// The plans that have keys, and that the file no longer has.
    pub(super) fn plans_with_keys(&self) -> Vec<&str> {
        let with_keys = self.observed.plan_use.iter().filter(|(_, it)| **it == PlanUse::Keys);
        with_keys
            .map(|(name, _)| name.as_str())
            .filter(|it| self.observed.serves_plan(it))
            .collect()
    }

    /// Whether both would make the same changes.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let lines = |it: &Self| it.differences.iter().map(ToString::to_string).collect::<Vec<_>>();
        self.proposal.template == other.proposal.template
            && self.proposal.stage_change == other.proposal.stage_change
            && self.observed.plan_use == other.observed.plan_use
            && lines(self) == lines(other)
    }
}

impl<'a> Session<'a> {
    pub(super) fn new(remote: &'a Remote, input: &'a ApiInput) -> Self {
        Self { remote, input, stack: ApiStack::new(remote, input.api.file()) }
    }

    pub(super) async fn review(&self, patience: Patience) -> anyhow::Result<Review> {
        self.review_without(&BTreeSet::new(), patience).await
    }

    /// `left` has the portals that the API has just left.
    async fn review_without(
        &self,
        left: &BTreeSet<(String, String)>,
        patience: Patience,
    ) -> anyhow::Result<Review> {
        let (remote, api) = (self.remote, &self.input.api);
        let (mut observed, age) = self.stack.observe(patience).await?.unwrap_or_default();
        observed.forget_portals(left);
        if observed.api().is_none() {
            self.check_name().await?;
        }
        observation::read_api(remote, &mut observed).await?;
        if let Some((id, credential)) = observed.api().zip(self.input.credential.as_deref()) {
            observed.has_other_credential =
                observation::has_other_credential(remote, id, credential).await?;
        }
        let former = observed.plans().filter(|(name, _)| !api.has_plan(name));
        for (name, id) in Vec::from_iter(former.map(|(name, id)| (name.to_owned(), id.to_owned())))
        {
            observed.plan_use.insert(name, plans::use_of(remote, &id, age.created).await?);
        }
        let proposal = Proposal::new(api, &observed);
        let mut differences = proposal.differences.clone();
        observation::count_requests(remote, &observed, &mut differences).await;
        let (portal, former) = (api.file().portal(), proposal.former_portals());
        differences.extend(portal::differences(remote, portal, &observed, former).await?);
        let mut notes = observation::additions(remote, &observed).await;
        for (name, _) in observed.plans() {
            let setting = format!("plans.{name}.counts");
            if api.has_plan(name) && differences.iter().any(|it| it.setting == setting) {
                notes.push(format!(
                    "the plan {name} will count another quantity, and its earlier usage is not \
                     converted; to keep both apart, add a new plan instead"
                ));
            }
        }
        Ok(Review { observed, proposal, differences, notes, age })
    }

    /// Commands find an API by its name, so a second one with that name would break them.
    async fn check_name(&self) -> anyhow::Result<()> {
        let name = self.input.api.file().name();
        for kind in [ApiType::Http, ApiType::Rest] {
            let others = kind.visible(self.remote, &name).await?.join(", ");
            ensure!(
                others.is_empty(),
                "the API {others} is named {name}, but was not created from a file; give the file \
                 another name, or rename or delete that API"
            );
        }
        Ok(())
    }

    /// Makes the changes of a review, except those that wait for the deployment.
    pub(super) async fn apply(&self, review: &Review) -> anyhow::Result<Applied> {
        let (remote, file) = (self.remote, self.input.api.file());
        let Review { observed, proposal, .. } = review;
        self.update(review).await?;
        let outputs = self.stack.outputs().await?;
        let (api, stage) = (text(&outputs["Api"]).to_owned(), file.stage().to_owned());
        let deployment = match proposal.deploys {
            true => outputs[proposal.deployment_output()].as_str(),
            false => proposal.rolling_out.as_deref().or(observed.base.as_deref()),
        };
        let plans =
            proposal.plan_outputs().map(|(name, id)| (name.to_owned(), outputs[id].clone()));
        Ok(Applied {
            url: url_of(remote, &api, &stage, true).await,
            domain: file.domain().map(str::to_owned),
            plans: plans.collect(),
            deployment: deployment.unwrap_or_default().to_owned(),
            fate: Fate::Pending,
            portal_url: None,
            api,
            stage,
        })
    }

    async fn update(&self, Review { observed, proposal, age, .. }: &Review) -> anyhow::Result<()> {
        let (remote, file) = (self.remote, self.input.api.file());
        let stage = observed.api().zip(observed.stage());
        if let Some(((api, stage), change)) = stage.zip(proposal.stage_change.clone()) {
            remote
                .call("PATCH", &format!("/v2/apis/{api}/stages/{}", encoded(stage)), Some(change))
                .await?;
        }
        if proposal.changes_stack {
            let parameters = self.input.parameters();
            let parameters =
                parameters.map(|(name, it)| json!({"ParameterKey": name, "ParameterValue": it}));
            self.stack.deploy(proposal, parameters.collect(), age).await?;
        }
        if let Some((api, stage)) =
            stage.filter(|it| proposal.removes_web_acl && it.1 == file.stage())
        {
            observation::web_acls(remote, "DisassociateWebACL", api, stage).await?;
        }
        let unused = observed
            .plans()
            .filter(|(name, _)| observed.plan_use.get(*name) == Some(&PlanUse::Unused));
        plans::delete_unused(remote, unused, age.created).await.map(drop)
    }

    /// Waits for the rollout if that is asked for. If the deployment is live, makes the changes that
    /// had to wait for it.
    pub(super) async fn finish(
        &self,
        applied: &mut Applied,
        first: &Review,
        wait: &Wait,
    ) -> anyhow::Result<()> {
        let (remote, path) = (self.remote, fate::path(&applied.api, &applied.stage));
        let mut standing = remote.get(&path).await?;
        wait.follow(remote, (&path, &applied.deployment), &mut standing).await?;
        applied.fate = Fate::of(&standing, &applied.deployment);
        if applied.fate != Fate::Live {
            return if wait.wait { applied.fate.require_live() } else { Ok(()) };
        }
        if !first.proposal.is_final {
            let former = first.proposal.former_portals();
            portal::withdraw(remote, &first.observed, former).await?;
            let review = self.review_without(former, Patience::Repair).await?;
            ensure!(
                !review.proposal.deploys,
                "the API has been changed again; check it with `turnpike diff`"
            );
            self.update(&review).await?;
        }
        let Some(wanted) = self.input.api.file().portal() else { return Ok(()) };
        let (observed, _) = self.stack.observe(Patience::Wait).await?.unwrap_or_default();
        let edition = ShownStage::edition(&applied.deployment, applied.domain.as_deref());
        let shown =
            portal::show(remote, wanted, &ShownStage { edition, ..ShownStage::of(&observed) })
                .await;
        applied.portal_url = Some(shown.context("the API is live, but its portal is not updated")?);
        Ok(())
    }
}
