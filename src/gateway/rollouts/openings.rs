//! Finds what a new definition would open in the stages that get it.

use std::collections::HashSet;

use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::access::{AccessTable, Opening};
use turnpike_model::id::{ApiId, DeploymentId};
use turnpike_model::readings::{LITERAL, PATHS_TAG};
use turnpike_model::rest::UsagePlan;

use crate::definition::ApiDefinition;
use crate::stage::Stage;

/// What the stages of an API serve, and the throttles that they apply.
pub struct ServedAccess<'a> {
    catalog: &'a Catalog,
    api: &'a ApiId,
    stages: Vec<Stage>,
    plans: Vec<UsagePlan>,
    /// The API's current setting, which applies to all of its deployments.
    has_literal_paths: bool,
}

impl<'a> ServedAccess<'a> {
    /// Reads an API's stages and usage plans.
    pub fn read(catalog: &'a Catalog, api: &'a ApiId) -> Result<Self, Error> {
        let rest = catalog.read(|documents| documents.list(&keys::stages(api)))?;
        let http = catalog.read(|documents| documents.list(&keys::api_stages(api)))?;
        let stages = rest.into_iter().map(Stage::Rest).chain(http.into_iter().map(Stage::Http));
        let plans = catalog.read(|documents| documents.list(&keys::usage_plans()))?;
        let plans = plans.into_iter().map(|plan| plan.value);
        let tags = match catalog.get(&keys::rest_api(api))? {
            Some(found) => found.value.tags,
            None => catalog.get(&keys::api(api))?.map(|found| found.value.tags).unwrap_or_default(),
        };
        Ok(Self {
            catalog,
            api,
            stages: stages.collect(),
            plans: plans.filter(|plan| plan.api_stages.iter().any(|it| it.api == *api)).collect(),
            has_literal_paths: tags.get(PATHS_TAG).is_some_and(|it| it == LITERAL),
        })
    }

    /// Whether the API has a stage.
    pub fn has_stages(&self) -> bool {
        !self.stages.is_empty()
    }

    /// What an import opens if it changes the `draft` to `after`, and deploys that to the stage
    /// `named` and to those that deploy automatically.
    pub fn openings_of_import(
        &self,
        named: Option<&str>,
        draft: &AccessTable,
        after: &AccessTable,
    ) -> Result<Vec<Opening>, Error> {
        let is_target =
            |stage: &&Stage| stage.deploys_automatically() || Some(stage.name().as_str()) == named;
        let served = self.stages.iter().filter(|stage| stage.deployment().is_some());
        let targets: Vec<_> = served.filter(is_target).collect();
        if targets.is_empty() {
            return Ok(self.compare(&Vec::from_iter(&self.stages), draft, after));
        }
        let mut found = Vec::new();
        for stage in &targets {
            add_new(&mut found, self.openings_of_stage(stage, after)?);
        }
        // Stages may have different guards, and share one draft. The draft therefore only counts if it
        // has guards that still wait for their deployment.
        let of_draft = self.compare(&targets, draft, after);
        if !of_draft.is_empty() && !self.was_deployed(draft)? {
            add_new(&mut found, of_draft);
        }
        Ok(found)
    }

    /// What opens if a stage serves only this deployment.
    pub(crate) fn openings_of_rollback(
        &self,
        stage: &Stage,
        to: &DeploymentId,
    ) -> Result<Vec<Opening>, Error> {
        self.table(to)?.map_or(Ok(Vec::new()), |after| self.openings_of_stage(stage, &after))
    }

    /// Whether either of a deployment and the stage's own admits a caller that the other rejects.
    pub(crate) fn differs(&self, stage: &Stage, other: &DeploymentId) -> Result<bool, Error> {
        let own = stage.deployment().map(|id| self.table(id)).transpose()?.flatten();
        Ok(own.zip(self.table(other)?).is_some_and(|(own, other)| {
            !self.compare(&[stage], &own, &other).is_empty()
                || !self.compare(&[stage], &other, &own).is_empty()
        }))
    }

    /// Compares a table with each deployment that gets some of a stage's requests.
    fn openings_of_stage(&self, stage: &Stage, after: &AccessTable) -> Result<Vec<Opening>, Error> {
        let canary = stage.canary().filter(|canary| canary.percent_traffic > 0.0);
        let mut found = Vec::new();
        for id in stage.deployment().into_iter().chain(canary.map(|canary| &canary.deployment)) {
            if let Some(before) = self.table(id)? {
                add_new(&mut found, self.compare(&[stage], &before, after));
            }
        }
        Ok(found)
    }

    /// Whether a stage serves this table, or did so before its last change.
    fn was_deployed(&self, table: &AccessTable) -> Result<bool, Error> {
        let mut compared = Vec::new();
        for stage in &self.stages {
            let previous = stage.history().iter().rev().nth(1).map(|past| &past.deployment);
            let canary = stage.canary().map(|canary| &canary.deployment);
            for id in [stage.deployment(), canary, previous].into_iter().flatten() {
                if !compared.contains(&id) && self.table(id)?.as_ref() == Some(table) {
                    return Ok(true);
                }
                compared.push(id);
            }
        }
        Ok(false)
    }

    fn table(&self, id: &DeploymentId) -> Result<Option<AccessTable>, Error> {
        Ok(ApiDefinition::deployed(self.catalog, self.api, id)?.map(|definition| {
            let mut table = definition.access();
            table.api.has_literal_paths = self.has_literal_paths;
            table
        }))
    }

    /// Compares two tables under the throttles of some stages.
    fn compare(
        &self,
        stages: &[&Stage],
        before: &AccessTable,
        after: &AccessTable,
    ) -> Vec<Opening> {
        let [before, after] = [before, after].map(|table| {
            let mut table = table.clone();
            stages.iter().for_each(|stage| self.add_throttles(&mut table, stage));
            table
        });
        after.openings(&before)
    }

    fn add_throttles(&self, table: &mut AccessTable, stage: &Stage) {
        match stage {
            Stage::Rest(stage) => table.add_method_settings(&stage.value),
            Stage::Http(stage) => table.add_route_settings(&stage.value),
        }
        for plan in &self.plans {
            let mut all = plan.api_stages.iter();
            if let Some(own) = all.find(|it| it.api == *self.api && it.stage == *stage.name()) {
                table.add_plan(plan, own);
            }
        }
    }
}

/// Adds the openings that a list does not have yet.
fn add_new(all: &mut Vec<Opening>, mut more: Vec<Opening>) {
    let known: HashSet<_> = all.iter().collect();
    more.retain(|opening| !known.contains(opening));
    all.append(&mut more);
}
