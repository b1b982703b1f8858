//! Whether a stage's rollout advances.

use turnpike_catalog::Catalog;
use turnpike_model::id::{ApiId, StageName};

use crate::rollout::{self, Action, Rollout, State};

/// A rollout that is not over.
pub struct OpenRollout {
    /// The API.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// Whether it advances.
    pub progress: RolloutProgress,
    /// The rollout.
    pub rollout: Rollout,
}

/// Whether a rollout advances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RolloutProgress {
    /// The current step has time left.
    Running,
    /// The step's time is over, but the measurements do not allow the next one.
    Held,
    /// It waits for an operator.
    Paused,
}

impl RolloutProgress {
    /// The value of the label `state`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Held => "held",
            Self::Paused => "paused",
        }
    }
}

impl OpenRollout {
    /// The open rollout of a stage in this node's copy of the catalog.
    pub fn of(catalog: &Catalog, api: &ApiId, stage: &StageName) -> Option<Self> {
        let document = catalog.read(|documents| documents.pick(&rollout::key(api, stage)))?;
        let rollout = document.read().ok()?.rollouts.pop().filter(|it| it.state.is_open())?;
        let progress = match (rollout.state, rollout.decisions.last()?.action) {
            (State::Paused, _) => RolloutProgress::Paused,
            (_, Action::Held) => RolloutProgress::Held,
            _ => RolloutProgress::Running,
        };
        Some(Self { api: api.clone(), stage: stage.clone(), progress, rollout })
    }
}
