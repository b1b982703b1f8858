//! Why a rollout can't be begun or changed.

use turnpike_model::access::{Opening, refusal};
use turnpike_model::id::DeploymentId;

use crate::plan::PlanError;

/// Why a rollout can't be begun or changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The stage or its API does not exist.
    #[error("the stage does not exist")]
    NoStage,
    /// The API has no such deployment.
    #[error("the API has no deployment {0}")]
    NoDeployment(DeploymentId),
    /// The plan has a mirror step, and the API is a WebSocket API.
    #[error("WebSocket APIs can't be mirrored; remove the mirror setting")]
    MirrorOfWebSocket,
    /// A rollout goes on.
    #[error("a rollout of this stage is in progress; promote it or roll it back first")]
    UnderWay,
    /// No rollout goes on.
    #[error("no rollout of this stage is in progress")]
    NoneUnderWay,
    /// The stage serves the deployment already.
    #[error("the stage already serves deployment {0}")]
    Served(DeploymentId),
    /// There is nothing to go back to.
    #[error("the stage has no earlier deployment to roll back to; specify a deployment")]
    NothingBefore,
    /// A rollback may let more callers in, and nobody has confirmed that.
    #[error("{}", refusal("rollback", .0))]
    Opens(Vec<Opening>),
    /// A canary of a service would open it, or would lose its added protection if it failed.
    #[error(
        "the deployment admits other callers than the served one; apply its file, or run `turnpike rollback`"
    )]
    OtherProtection,
    /// The stage has a canary of another deployment.
    #[error("the stage already has a canary (deployment {0}); promote or remove it first")]
    OtherCanary(DeploymentId),
    /// A share that is none.
    #[error("{0} is not a percentage from 0 to 100")]
    Percent(f64),
    /// Something has to be said.
    #[error("{0} is missing")]
    Missing(&'static str),
    /// The plan has a mistake.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// The catalog can't be read or written.
    #[error(transparent)]
    Catalog(#[from] turnpike_catalog::Error),
}
