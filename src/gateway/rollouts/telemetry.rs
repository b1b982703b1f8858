//! Metrics and log lines of rollouts.

use metrics::counter;
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::metrics::ROLLOUT_DECISIONS;

use crate::rollout::{Action, Rollout};

/// Counts the latest decision of a rollout, and logs it.
pub(crate) fn decided(api: &ApiId, stage: &StageName, rollout: &Rollout) {
    let Some(last) = rollout.decisions.last() else { return };
    let action = last.action.as_str();
    let (api_label, stage_label) = (api.to_string(), stage.to_string());
    let name = ROLLOUT_DECISIONS.name;
    counter!(name, "api" => api_label, "stage" => stage_label, "action" => action).increment(1);
    for warning in rollout.warnings.iter().filter(|_| last.action == Action::Started) {
        tracing::warn!(%api, %stage, warning = warning.message, "a rollout may reject callers");
    }
    let judgement = last.judgement.as_ref();
    tracing::info!(
        %api,
        %stage,
        rollout = rollout.number,
        deployment = %rollout.canary.deployment,
        action,
        percent = last.percent,
        route = judgement.and_then(|it| it.route.as_deref()),
        cause = judgement.and_then(|it| it.cause.as_deref()),
        reason = last.reason,
        "rollout"
    );
}
