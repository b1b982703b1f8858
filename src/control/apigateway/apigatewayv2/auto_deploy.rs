//! Stages that deploy by themselves: every change of their API makes a deployment, and they serve
//! it.
//!
//! At AWS it happens some time after the change; here it is done when the call that changed the API
//! is answered.

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use tokio::time::{Instant, sleep, timeout};

use super::{Target, deployments, stages};
use crate::{deployment_warning, mistakes, rollout_end};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_control::{Control, WAS_SAVED, auto_deploy, retry_on_conflict};
use turnpike_model::http::{Deployment, Stage};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{PastDeployment, ROLLOUT_TAG};

const DESCRIPTION: &str = "Automatic deployment triggered by changes to the Api configuration";
/// Who has deployed, as the stage's history shows it.
const BY: &str = "the stage itself";
/// Maximum number of automatic deployments that are kept though no stage serves them any longer;
/// deployments that people made are all kept.
const KEPT: usize = 25;
/// Timeout for the other deployments of the API on this node. Without a majority, each takes long.
const TURN_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for which a deployment is repeated after its call has ended.
const RETRY_TIME: Duration = Duration::from_secs(300);
/// Interval between those attempts.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A change of an API that is to be deployed, possibly minutes later.
struct DraftChange {
    /// An index of the catalog that has the change.
    index: u64,
    /// The latest deployments that operators had chosen for the stages by then.
    choices: Vec<(StageName, PastDeployment)>,
}

impl DraftChange {
    fn now(documents: &Documents<'_>, api: &ApiId) -> Result<Self, Error> {
        let stages = documents.list(&keys::api_stages(api))?;
        let choices = stages.iter().filter_map(|stage| latest_choice(&stage.value)).collect();
        Ok(Self { index: documents.index(), choices })
    }

    /// Whether an operator has since chosen a deployment for a stage, such as by a rollback.
    fn precedes_choice_for(&self, stage: &Stage) -> bool {
        latest_choice(stage).is_some_and(|choice| !self.choices.contains(&choice))
    }
}

fn latest_choice(stage: &Stage) -> Option<(StageName, PastDeployment)> {
    let is_by_operator = |past: &&PastDeployment| {
        past.by.as_deref().is_some_and(|by| ![BY, turnpike_rollouts::BY_ROLLOUT].contains(&by))
    };
    Some((stage.name.clone(), stage.history.iter().rfind(is_by_operator)?.clone()))
}

impl Target<'_> {
    /// Has the stages that deploy by themselves serve what the API is now, and waits until they do.
    /// The change is saved already, so a failed deployment is a warning and the stage's status.
    pub(super) async fn deploy_by_itself(&self, api: &ApiId) -> Result<(), Error> {
        if !deploys_by_itself(self.control, api)? || auto_deploy::postpone() {
            return Ok(());
        }
        let change = self.control.catalog.read(|documents| DraftChange::now(documents, api))?;
        let before = self.control.catalog.read(|documents| waiting(documents, api))?;
        // On its own, not as a part of the operation: the change that was made is not made again.
        match deploy(self.control, api, &change).await {
            Ok(index) => {
                self.control.settle(index).await;
                for stage in before.iter().map(|stage| &stage.value) {
                    if let Ok(Some(now)) =
                        self.control.catalog.get(&keys::api_stage(api, &stage.name))
                    {
                        rollout_end::announce(self.control, &stage.served(), &now.value.served());
                    }
                    mistakes::warn_of_stage(self.control, api, &stage.name);
                }
            }
            Err(error) => {
                self.control.warn(format!(
                    "{WAS_SAVED}its automatic deployment failed. If further attempts fail too, the \
                     stage's LastDeploymentStatusMessage will have the cause."
                ));
                tokio::task::spawn_local(retry(self.control.clone(), api.clone(), change, error));
            }
        }
        Ok(())
    }

    /// Gives the stages that deploy automatically the API's annotations. Annotations do not affect
    /// requests, so they need no new deployment.
    pub(super) async fn refresh_annotations(&self, api: &ApiId) {
        if retry_on_conflict(async || self.copy_annotations(api).await).await.is_err() {
            let warning = "stages show the API's new descriptions only after its next deployment.";
            self.control.warn(format!("{WAS_SAVED}{warning}"));
        }
    }

    async fn copy_annotations(&self, api: &ApiId) -> Result<(), Error> {
        let edit = self.read(|documents| {
            let stages = waiting(documents, api)?;
            let served = stages.iter().filter_map(|stage| stage.value.served().shown().deployment);
            Ok(served.fold(Edit::new(), |edit, id| {
                let copy = keys::api_deployed_annotations(api, &id);
                edit.require(&keys::api_snapshot(api, &id)).copy(
                    documents,
                    &keys::api_annotations(api),
                    &copy,
                )
            }))
        })?;
        if edit.keys().next().is_some() {
            self.commit(edit).await?;
        }
        Ok(())
    }
}

/// Makes the automatic deployment that calls have deferred, or were cut short before. It waits for
/// the nodes, but one that lags is no error.
pub fn resume(control: &Control, api: ApiId) -> LocalBoxFuture<'_, Result<(), Error>> {
    Box::pin(async move {
        if deploys_by_itself(control, &api)? {
            let change = control.catalog.read(|documents| DraftChange::now(documents, &api))?;
            let index = deploy(control, &api, &change).await?;
            control.catalog.settled(index, control.settings.settle_within).await;
        }
        Ok(())
    })
}

fn deploys_by_itself(control: &Control, api: &ApiId) -> Result<bool, Error> {
    control.catalog.read(|documents| Ok(!waiting(documents, api)?.is_empty()))
}

/// Deploys the changes up to an index, unless other calls have done so. Returns an index that has the
/// deployment.
async fn deploy(control: &Control, api: &ApiId, change: &DraftChange) -> Result<u64, Error> {
    let turn = timeout(TURN_TIMEOUT + control.catalog.allowance(), auto_deploy::take_turn(api));
    let _turn = turn
        .await
        .map_err(|_| Error::unavailable("Other deployments take too long.".to_owned()))?;
    retry_on_conflict(async || {
        match control.catalog.read(|it| covered_at(it, api, change.index))? {
            Some(index) => Ok(index),
            None => deploy_once(control, api, change).await,
        }
    })
    .await
}

/// The current index, if the stages have been given the changes up to `changed_at`.
///
/// The first automatic deployment after a change may have read the API before it. The second has
/// not: it commits only if it has read the stages as the first one left them.
fn covered_at(
    documents: &Documents<'_>,
    api: &ApiId,
    changed_at: u64,
) -> Result<Option<u64>, Error> {
    let mut later = documents.list(&keys::api_deployments(api))?;
    later.retain(|found| {
        // An update of the description changes only the deployment's own revision.
        let snapshot = || documents.pick(&keys::api_snapshot(api, &found.value.id));
        found.value.auto_deployed
            && found.revision > changed_at
            && snapshot().is_some_and(|snapshot| snapshot.revision() > changed_at)
    });
    Ok((later.len() >= 2).then(|| documents.index()))
}

/// Reports a failed deployment in the stages, and repeats it while the cluster is unavailable or busy.
async fn retry(control: Control, api: ApiId, change: DraftChange, mut error: Error) {
    let deadline = Instant::now() + RETRY_TIME;
    while (matches!(error, Error::Overtaken) || error.parts().0 == 503) && Instant::now() < deadline
    {
        sleep(RETRY_INTERVAL).await;
        match deploy(&control, &api, &change).await {
            Ok(_) => return,
            Err(again) => error = again,
        }
    }
    tracing::warn!(%api, %error, "an automatic deployment failed; the API's next change repeats it");
    let status = Some(format!("Deployment attempt failed: {error}"));
    let report = async || {
        let stages = control.catalog.read(|documents| waiting(documents, &api))?;
        let set = |stage: &mut Stage| stage.last_deployment_status.clone_from(&status);
        Ok(control.catalog.commit(tell(&api, &stages, Edit::new(), set)).await?)
    };
    let _ = retry_on_conflict(report).await;
}

async fn deploy_once(control: &Control, api: &ApiId, change: &DraftChange) -> Result<u64, Error> {
    let deployment = Deployment {
        id: DeploymentId::random(),
        description: Some(DESCRIPTION.to_owned()),
        created: control.clock.seconds(),
        auto_deployed: true,
    };
    let warning = review(control, api).await?;
    let warning = warning.map(|warning| format!(". Warning: {warning}")).unwrap_or_default();
    let edit = control.catalog.read(|documents| {
        // Somebody may have deleted the API meanwhile.
        let Some(found) = documents.get(&keys::api(api))? else { return Ok(Edit::new()) };
        let mut stages = waiting(documents, api)?;
        stages.retain(|stage| !change.precedes_choice_for(&stage.value));
        if documents.count(&keys::routes(api)) == 0 {
            let told = format!("Deployment attempt failed: {}", deployments::NO_ROUTES);
            return Ok(tell(api, &stages, Edit::new(), |stage| {
                stage.last_deployment_status = Some(told.clone())
            }));
        }
        let edit = deployments::create(
            documents,
            forget(documents, api, &stages)?,
            &deployment,
            &deployments::take(documents, found.value)?,
        );
        let told =
            format!("Successfully deployed stage with deployment ID '{}'{warning}", deployment.id);
        Ok::<_, Error>(tell(api, &stages, edit, |stage| {
            *stage = deployments::pointed_at(stage, &deployment, BY);
            stage.last_deployment_status = Some(told.clone());
        }))
    })?;
    Ok(control.catalog.commit(edit).await?)
}

/// The warning about the API as it is now. An automatic deployment has no response to carry it.
async fn review(control: &Control, api: &ApiId) -> Result<Option<String>, Error> {
    let snapshot = control.catalog.read(|documents| {
        let found = documents.get(&keys::api(api))?;
        found.map(|found| deployments::current(documents, found.value)).transpose()
    })?;
    let Some(snapshot) = snapshot else { return Ok(None) };
    Ok(deployment_warning::of(control, move |review| (review.routes)(&snapshot)).await)
}

/// The stages of an API that deploy by themselves.
fn waiting(documents: &Documents<'_>, api: &ApiId) -> Result<Vec<Stored<Stage>>, Error> {
    let stages = documents.list(&keys::api_stages(api))?;
    Ok(stages.into_iter().filter(|stage| stage.value.auto_deploy).collect())
}

fn tell(api: &ApiId, stages: &[Stored<Stage>], edit: Edit, change: impl Fn(&mut Stage)) -> Edit {
    stages.iter().fold(edit, |edit, stage| {
        let mut changed = stage.value.clone();
        change(&mut changed);
        edit.update(&keys::api_stage(api, &changed.name), stage, &changed)
    })
}

/// Forgets the oldest deployments that stages made by themselves and no stage serves, if there are
/// too many.
fn forget(documents: &Documents<'_>, api: &ApiId, moving: &[Stored<Stage>]) -> Result<Edit, Error> {
    // Those that deploy by themselves leave what they serve now, unless the new deployment is
    // rolled out step by step.
    let stages = documents.list(&keys::api_stages(api))?;
    let is_kept = |stage: &Stage| {
        moving.iter().all(|it| it.value.name != stage.name) || stage.tags.contains_key(ROLLOUT_TAG)
    };
    let stages: Vec<_> = stages.into_iter().filter(|stage| is_kept(&stage.value)).collect();
    let is_served = |id: &DeploymentId| stages.iter().any(|stage| stages::serves(&stage.value, id));
    let deployments = documents.list(&keys::api_deployments(api))?;
    let mut old: Vec<_> = deployments
        .into_iter()
        .filter(|found| found.value.auto_deployed && !is_served(&found.value.id))
        .collect();
    old.sort_by_key(|found| std::cmp::Reverse(found.value.created));
    let edit = Edit::new().unchanged(documents, &keys::api_stages(api));
    Ok(old.iter().skip(KEPT).fold(edit, |edit, found| {
        let id = &found.value.id;
        deployments::discard_contents(edit.delete(&keys::api_deployment(api, id), found), api, id)
    }))
}

#[cfg(test)]
mod tests {
    use turnpike_model::http::Protocol;

    use super::*;

    #[test]
    fn a_delayed_deployment_leaves_a_stage_that_an_operator_has_since_deployed() {
        for (deployers, expected) in [
            (&[][..], false),
            (&[BY, turnpike_rollouts::BY_ROLLOUT], false),
            (&["ann"], true),
            (&["ann", BY], true),
        ] {
            let mut stage = stages::new(Protocol::Http, StageName::new("live"), 0);
            stage.history.add(None, Some(&DeploymentId::random()), 1, "ann");
            let change =
                DraftChange { index: 0, choices: latest_choice(&stage).into_iter().collect() };
            for by in deployers {
                stage.history.add(None, Some(&DeploymentId::random()), 2, by);
            }
            assert_eq!(change.precedes_choice_for(&stage), expected, "{deployers:?}");
        }
    }
}
