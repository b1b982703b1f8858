//! Starts rollouts, after checking what the new deployment would break.

use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::Strings;

use crate::definition::ApiDefinition;
use crate::difference::{Difference, marked_differences};
use crate::error::Error;
use crate::openings::ServedAccess;
use crate::plan::Plan;
use crate::rollouts::{Rollouts, Start};
use crate::stage::Stage;
use crate::turn::{self, Wish};
use crate::unused;
use crate::warnings::{Warning, is_websocket};

/// The name of the stage variables among the parts of a comparison.
const VARIABLES: &str = "stage variables";

/// The result of a request to start a rollout.
pub struct Started {
    /// The index of the commit; none for a dry run.
    pub index: Option<u64>,
    /// The problems that were found before the start.
    pub warnings: Vec<Warning>,
    /// What differs between the base and the canary, including the canary's variables.
    pub differences: Vec<Difference>,
}

impl Rollouts {
    /// Starts a rollout. A dry run makes the same checks, and changes nothing.
    pub fn start<'a>(
        &'a self,
        api: &'a ApiId,
        stage: &'a StageName,
        start: Start,
    ) -> BoxFuture<'a, Result<Started, Error>> {
        Box::pin(async move {
            let Start { deployment, variables, plan, by, is_dry_run } = start;
            let (seen, deployment) = (self.look(api, stage)?, DeploymentId::new(deployment));
            let found = seen.stage.as_ref().ok_or(Error::NoStage)?;
            if !self.catalog().read(|documents| found.has(documents, api, &deployment)) {
                return Err(Error::NoDeployment(deployment));
            }
            if found.is_of_service()
                && ServedAccess::read(self.catalog(), api)?.differs(found, &deployment)?
            {
                return Err(Error::OtherProtection);
            }
            if plan.mirror.is_some() && is_websocket(self.catalog(), api)? {
                return Err(Error::MirrorOfWebSocket);
            }
            let mut warnings = self.warnings((api, stage), found, &deployment).await?;
            warnings.extend(Warning::of_plan(&plan));
            let (differences, unused) =
                self.review((api, stage), found, &deployment, &variables, &plan)?;
            let wish = Wish { deployment, variables, plan, by, warnings: warnings.clone() };
            // These concern the call, so the rollout's status does not repeat them.
            warnings.extend(unused);
            if is_dry_run {
                turn::begin(found, &seen.rollouts(), wish, 0)?;
                return Ok(Started { index: None, warnings, differences });
            }
            let index = self.change(api, stage, |found, rollouts, now| {
                turn::begin(found, rollouts, wish.clone(), now)
            });
            Ok(Started { index: Some(index.await?), warnings, differences })
        })
    }

    /// Compares a deployment with the base, and warns about the options that affect nothing.
    fn review(
        &self,
        place: (&ApiId, &StageName),
        stage: &Stage,
        deployment: &DeploymentId,
        given: &Strings,
        plan: &Plan,
    ) -> Result<(Vec<Difference>, Vec<Warning>), turnpike_catalog::Error> {
        let read = |id| {
            let found = ApiDefinition::deployed(self.catalog(), place.0, id)?;
            Ok::<_, turnpike_catalog::Error>(
                found.map(|it| (it.parts(), it.access())).unwrap_or_default(),
            )
        };
        let (mut base, before) = stage.deployment().map(read).transpose()?.unwrap_or_default();
        let (mut canary, after) = read(deployment)?;
        let (variables, log_format) = stage.variables_and_log_format();
        let mut warnings = unused::variables(&canary, variables, given);
        warnings.extend(unused::watched(&canary, &plan.failure_fields, log_format));
        warnings.extend(unused::foreign_backend(
            self.catalog(),
            place,
            &base,
            (deployment, &canary),
        )?);
        // Reading a stage's variables needs another permission, so their old values are not shown.
        let old = given.keys().filter(|name| variables.contains_key(*name));
        let old: Value = old.map(|name| (name.clone(), "(the stage's value)")).collect();
        base.insert(VARIABLES.to_owned(), old);
        canary.insert(VARIABLES.to_owned(), json!(given));
        Ok((marked_differences(&base, &canary, &after.openings(&before)), warnings))
    }
}
