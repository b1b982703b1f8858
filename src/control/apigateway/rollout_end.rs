//! Tells a caller that its deployment has ended a rollout.

use turnpike_control::{Control, ROLLOUT_ENDED};
use turnpike_model::rest::Served;

/// Warns if a change of a stage has taken a rollout's deployment away from it.
pub(crate) fn announce(control: &Control, before: &Served, after: &Served) {
    let Some(canary) = before.canary.as_ref().filter(|canary| canary.trial.is_some()) else {
        return;
    };
    if after.deployments().all(|id| *id != canary.deployment) {
        control.warn(format!("{ROLLOUT_ENDED}{}, which will not be promoted.", canary.deployment));
    }
}
