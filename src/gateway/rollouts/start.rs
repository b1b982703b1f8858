//! Starts rollouts, after checking what the new deployment would break.

use futures_util::future::BoxFuture;
use turnpike_catalog::{Catalog, Feature};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{ROLLOUT_TAG, Strings};

use crate::error::Error;
use crate::rollouts::{Rollouts, Start};
use crate::turn::{self, Wish};
use crate::warnings::{Warning, is_websocket};

/// The result of a request to start a rollout.
pub struct Started {
    /// The index of the commit; none for a dry run.
    pub index: Option<u64>,
    /// The problems that were found before the start.
    pub warnings: Vec<Warning>,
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
            self.catalog().require(plan.newest_feature()).await?;
            let (seen, deployment) = (self.look(api, stage)?, DeploymentId::new(deployment));
            let found = seen.stage.as_ref().ok_or(Error::NoStage)?;
            if !self.catalog().read(|documents| found.has(documents, api, &deployment)) {
                return Err(Error::NoDeployment(deployment));
            }
            if plan.mirror.is_some() && is_websocket(self.catalog(), api)? {
                return Err(Error::MirrorOfWebSocket);
            }
            let mut warnings = self.warnings((api, stage), found, &deployment).await?;
            warnings.extend(Warning::of_plan(&plan));
            let wish = Wish { deployment, variables, plan, by, warnings: warnings.clone() };
            if is_dry_run {
                turn::begin(found, &seen.rollouts(), wish, 0)?;
                return Ok(Started { index: None, warnings });
            }
            let index = self.change(api, stage, |found, rollouts, now| {
                turn::begin(found, rollouts, wish.clone(), now)
            });
            Ok(Started { index: Some(index.await?), warnings })
        })
    }
}

/// Whether new deployments of a stage with these tags are rolled out step by step. Nodes of
/// earlier releases would forget what is rolled out, so they have to be replaced first.
pub fn rolls_out(catalog: &Catalog, tags: &Strings) -> bool {
    tags.contains_key(ROLLOUT_TAG) && catalog.check_feature(Feature::ROLLOUTS).is_ok()
}
