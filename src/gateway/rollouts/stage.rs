//! A stage of either version, as far as rollouts change it.

use turnpike_catalog::{Documents, Edit, Error, Stored, keys};
use turnpike_model::http;
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{self, Canary, History, ROLLOUT_TAG, Strings};

use crate::leftovers::release;

/// Who has set a promoted deployment, as the stage's history shows it.
pub const BY_ROLLOUT: &str = "a rollout";

/// A stage as it was read.
#[derive(Clone)]
pub(crate) enum Stage {
    /// Of a REST API.
    Rest(Stored<rest::Stage>),
    /// Of an API of V2.
    Http(Stored<http::Stage>),
}

/// What a rollout does to a stage.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Change {
    /// Sets the canary.
    Try(Canary),
    /// The canary's deployment becomes the stage's own, its variables too, and the canary ends.
    Promote,
    /// The canary ends.
    RollBack,
    /// The stage serves this deployment, which somebody has chosen, and the canary ends.
    Serve(DeploymentId, String),
}

impl Stage {
    /// Reads a stage, if there is one.
    pub(crate) fn read(
        documents: &Documents<'_>,
        api: &ApiId,
        name: &StageName,
    ) -> Result<Option<Self>, Error> {
        if let Some(stage) = documents.get(&keys::stage(api, name))? {
            return Ok(Some(Self::Rest(stage)));
        }
        Ok(documents.get(&keys::api_stage(api, name))?.map(Self::Http))
    }

    /// The stage's name.
    pub(crate) fn name(&self) -> &StageName {
        match self {
            Self::Rest(stage) => &stage.value.name,
            Self::Http(stage) => &stage.value.name,
        }
    }

    /// The stage variables, and the format of the access log.
    pub(crate) fn variables_and_log_format(&self) -> (&Strings, &str) {
        let (variables, log) = match self {
            Self::Rest(stage) => (&stage.value.variables, &stage.value.access_log),
            Self::Http(stage) => (&stage.value.variables, &stage.value.access_log),
        };
        (variables, log.as_ref().and_then(|log| log.format.as_deref()).unwrap_or_default())
    }

    /// Whether the stage deploys every change of its API.
    pub(crate) fn deploys_automatically(&self) -> bool {
        matches!(self, Self::Http(stage) if stage.value.auto_deploy)
    }

    /// The stage's own deployment.
    pub(crate) fn deployment(&self) -> Option<&DeploymentId> {
        match self {
            Self::Rest(stage) => Some(&stage.value.deployment),
            Self::Http(stage) => stage.value.deployment.as_ref(),
        }
    }

    /// The canary.
    pub(crate) fn canary(&self) -> Option<&Canary> {
        match self {
            Self::Rest(stage) => stage.value.canary.as_ref(),
            Self::Http(stage) => stage.value.canary.as_ref(),
        }
    }

    /// Whether a new deployment waits for the rollout that the stage's tag describes.
    pub(crate) fn waits_for_rollout(&self) -> bool {
        let trial = self.canary().and_then(|canary| canary.trial.as_ref());
        trial.is_some_and(|trial| trial.measurement == 0)
    }

    /// The plan of the stage's tag, or of its service's file.
    pub(crate) fn tagged_plan(&self) -> Option<&str> {
        match self {
            Self::Rest(stage) => stage.value.tags.get(ROLLOUT_TAG).map(String::as_str),
            Self::Http(stage) => stage.value.rollout_plan(),
        }
    }

    /// Whether the stage is a service's.
    pub(crate) fn is_of_service(&self) -> bool {
        matches!(self, Self::Http(stage) if stage.value.service.is_some())
    }

    /// The deployments that it has served.
    pub(crate) fn history(&self) -> &History {
        match self {
            Self::Rest(stage) => &stage.value.history,
            Self::Http(stage) => &stage.value.history,
        }
    }

    /// Whether the API has a deployment.
    pub(crate) fn has(&self, documents: &Documents<'_>, api: &ApiId, id: &DeploymentId) -> bool {
        match self {
            Self::Rest(_) => documents.exists(&keys::deployment(api, id)),
            Self::Http(_) => documents.exists(&keys::api_deployment(api, id)),
        }
    }

    /// Changes the stage, if nobody has changed it since it was read. The canary's deployment must
    /// exist at the commit. `now` is in seconds since 1970.
    pub(crate) fn change(&self, api: &ApiId, change: &Change, now: i64) -> Edit {
        let tried = match change {
            Change::Try(canary) => Some(&canary.deployment),
            Change::Serve(deployment, _) => Some(deployment),
            Change::Promote | Change::RollBack => None,
        };
        let by = if let Change::Serve(_, by) = change { by } else { BY_ROLLOUT };
        match self {
            Self::Rest(found) => {
                let mut stage = rest::Stage { updated: now, ..found.value.clone() };
                let promoted = apply(change, &mut stage.canary, &mut stage.variables);
                if let Some(promoted) = promoted {
                    stage.history.add(Some(&stage.deployment), Some(&promoted), now, by);
                    stage.deployment = promoted;
                }
                let edit = Edit::new().update(&keys::stage(api, &stage.name), found, &stage);
                tried.into_iter().fold(edit, |edit, id| edit.require(&keys::deployment(api, id)))
            }
            Self::Http(found) => {
                let mut stage = http::Stage { updated: now, ..found.value.clone() };
                let promoted = apply(change, &mut stage.canary, &mut stage.variables);
                if promoted.is_some() {
                    stage.history.add(stage.deployment.as_ref(), promoted.as_ref(), now, by);
                    stage.deployment = promoted;
                }
                let edit = Edit::new().update(&keys::api_stage(api, &stage.name), found, &stage);
                tried
                    .into_iter()
                    .fold(edit, |edit, id| edit.require(&keys::api_deployment(api, id)))
            }
        }
    }

    /// What becomes of the stage's own deployment if a client of AWS has deleted it while another
    /// was rolled out: it goes with the stage's change to that, and is there again if the stage
    /// keeps it.
    pub(crate) fn tidy(
        &self,
        documents: &Documents<'_>,
        api: &ApiId,
        change: &Change,
    ) -> Result<Edit, Error> {
        let Some(id) = self.deployment().filter(|id| !self.has(documents, api, id)) else {
            return Ok(Edit::new());
        };
        let description = Some("Deleted during the rollout of another deployment".to_owned());
        Ok(match (change, self) {
            (Change::Try(_), _) => Edit::new(),
            (Change::Promote | Change::Serve(..), Self::Rest(stage)) => {
                release(documents, api, &stage.value.name, [id])?
            }
            (Change::Promote | Change::Serve(..), Self::Http(stage)) => {
                release(documents, api, &stage.value.name, [id])?
            }
            (Change::RollBack, Self::Rest(stage)) => {
                let created = stage.value.updated;
                let kept = rest::Deployment { id: id.clone(), description, created };
                Edit::new().put(&keys::deployment(api, id), &kept)
            }
            (Change::RollBack, Self::Http(stage)) => {
                let (created, auto_deployed) = (stage.value.updated, false);
                let kept = http::Deployment { id: id.clone(), description, created, auto_deployed };
                Edit::new().put(&keys::api_deployment(api, id), &kept)
            }
        })
    }

    /// The condition that nobody has changed the stage since it was read.
    pub(crate) fn unchanged(&self, api: &ApiId) -> Edit {
        match self {
            Self::Rest(found) => Edit::new().rely_on(&keys::stage(api, &found.value.name), found),
            Self::Http(found) => {
                Edit::new().rely_on(&keys::api_stage(api, &found.value.name), found)
            }
        }
    }
}

/// Changes a stage's canary and variables; returns the deployment that was promoted.
fn apply(
    change: &Change,
    canary: &mut Option<Canary>,
    variables: &mut Strings,
) -> Option<DeploymentId> {
    match change {
        Change::Try(wanted) => {
            *canary = Some(wanted.clone());
            None
        }
        Change::RollBack => {
            *canary = None;
            None
        }
        Change::Serve(deployment, _) => {
            *canary = None;
            Some(deployment.clone())
        }
        Change::Promote => {
            let promoted = canary.take()?;
            variables.extend(promoted.stage_variable_overrides.unwrap_or_default());
            Some(promoted.deployment)
        }
    }
}
