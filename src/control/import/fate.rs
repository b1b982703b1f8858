//! Reads from a stage's rollouts whether a deployment is live.

use anyhow::bail;
use serde_json::Value;

use turnpike_mapping::query::encoded;
use turnpike_model::json::{items, text};

/// The admin route of a stage's rollouts.
pub fn path(api: &str, stage: &str) -> String {
    format!("/_turnpike/rollouts/{}/{}", encoded(api), encoded(stage))
}

/// The result of a deployment on a stage.
#[derive(Debug, PartialEq)]
pub enum Fate {
    /// The deployment is the stage's own.
    Live,
    /// The deployment's rollout is undecided.
    Pending,
    /// The deployment has not reached all callers, and will not. Has the reason.
    Failed(String),
}

/// The lines of a decision's reason: one sentence, and then the statistics.
pub fn reason_of(decision: &Value) -> Vec<String> {
    let reason = text(&decision["reason"]);
    let lines = match decision["summary"].as_str() {
        Some(summary) => [summary].into_iter().chain(reason.split("; ")).collect(),
        None => vec![reason],
    };
    // Routes and names are users' text, which must not forge a line.
    lines.iter().map(|line| line.replace('\n', "\u{fffd}")).collect()
}

impl Fate {
    /// Reads the response of the admin route.
    pub fn of(standing: &Value, deployment: &str) -> Self {
        let stage = &standing["stage"];
        if stage["awaitsRollout"] == true && stage["canaryDeploymentId"] == deployment {
            return Self::Pending;
        }
        let rollout = rollout_of(standing, deployment);
        let last = items(&rollout["decisions"]).last().unwrap_or(&Value::Null);
        let failed = |how| {
            Self::Failed(format!("deployment {deployment} {how}: {}", reason_of(last).join("\n  ")))
        };
        match text(&rollout["state"]) {
            _ if stage["deploymentId"] == deployment => Self::Live,
            "paused" if last["comparison"]["result"] == "worse" => {
                failed("is worse, and its rollout is paused")
            }
            "running" | "paused" => Self::Pending,
            "rolled-back" => failed("was rolled back"),
            "ended" => failed("is no longer being rolled out"),
            _ => Self::Failed(format!("deployment {deployment} was replaced by another one")),
        }
    }

    /// Fails unless the deployment is live.
    pub fn require_live(&self) -> anyhow::Result<()> {
        match self {
            Self::Live => Ok(()),
            Self::Failed(reason) => bail!("{reason}"),
            Self::Pending => bail!(
                "timed out while waiting for the rollout, which continues; follow it with \
                 `turnpike canary status`, or raise --wait-timeout"
            ),
        }
    }
}

/// The latest rollout of a deployment, or null.
pub fn rollout_of<'a>(standing: &'a Value, deployment: &str) -> &'a Value {
    let mut all = [&standing["rollout"]].into_iter().chain(items(&standing["earlier"]));
    all.find(|it| it["deploymentId"] == deployment).unwrap_or(&Value::Null)
}
