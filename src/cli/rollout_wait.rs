//! `--wait`: follows a deployment's rollout, and fails unless the deployment is promoted.

use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use serde_json::Value;

use super::feed::Feed;
use super::output::{self, Progress};
use super::remote::{Remote, encoded};
use turnpike_model::duration;
use turnpike_model::json::{items, text};

/// Pause between two polls of a node that offers no feed.
pub(super) const POLL: Duration = Duration::from_secs(2);

/// The options of a command that can wait for a rollout.
#[derive(Args)]
pub(super) struct Wait {
    /// Wait for the rollout's result, and fail unless the deployment is promoted.
    #[arg(long, requires = "stage")]
    pub(super) wait: bool,
    /// Fail after waiting this long. The rollout continues.
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = seconds, requires = "wait")]
    wait_timeout: u64,
}

fn seconds(text: &str) -> Result<u64, &'static str> {
    duration::seconds(text).filter(|it| *it > 0).ok_or("expected a duration, such as 90s or 1h")
}

/// The admin route of a stage's rollouts.
pub(super) fn path(api: &str, stage: &str) -> String {
    format!("/_turnpike/rollouts/{}/{}", encoded(api), encoded(stage))
}

/// The result of a deployment on a stage.
#[derive(Debug, PartialEq)]
pub(super) enum Fate {
    /// The deployment is the stage's own.
    Live,
    /// The deployment's rollout is undecided.
    Pending,
    /// The deployment has not reached all callers, and will not. Has the reason.
    Failed(String),
}

impl Fate {
    /// Reads the response of the admin route.
    pub(super) fn of(standing: &Value, deployment: &str) -> Self {
        let stage = &standing["stage"];
        if stage["awaitsRollout"] == true && stage["canaryDeploymentId"] == deployment {
            return Self::Pending;
        }
        let rollout = rollout_of(standing, deployment);
        let last = items(&rollout["decisions"]).last().unwrap_or(&Value::Null);
        let failed =
            |how| Self::Failed(format!("deployment {deployment} {how}: {}", text(&last["reason"])));
        match text(&rollout["state"]) {
            _ if stage["deploymentId"] == deployment => Self::Live,
            "promoted" if stage.is_null() => Self::Live,
            "paused" if last["comparison"]["result"] == "worse" => {
                failed("is worse, and its rollout is paused")
            }
            "running" | "paused" => Self::Pending,
            "rolled-back" => failed("was rolled back"),
            "ended" => failed("is no longer being rolled out"),
            // Before 0.4.0, nodes do not report what the stage serves.
            _ if stage.is_null() => Self::Pending,
            _ => Self::Failed(format!("deployment {deployment} was replaced by another one")),
        }
    }

    /// Fails unless the deployment is live.
    pub(super) fn require_live(&self) -> anyhow::Result<()> {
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
pub(super) fn rollout_of<'a>(standing: &'a Value, deployment: &str) -> &'a Value {
    let mut all = [&standing["rollout"]].into_iter().chain(items(&standing["earlier"]));
    all.find(|it| it["deploymentId"] == deployment).unwrap_or(&Value::Null)
}

impl Wait {
    /// With `--wait`, shows the progress and updates `standing` until the result or the timeout.
    pub(super) async fn follow(
        &self,
        remote: &Remote,
        (path, deployment): (&str, &str),
        standing: &mut Value,
    ) -> anyhow::Result<()> {
        let following = async {
            let progress = Progress::new();
            let mut feed = Feed::after_response(POLL);
            let mut shown = 0;
            while self.wait && Fate::of(standing, deployment) == Fate::Pending {
                let rollout = rollout_of(standing, deployment);
                for decision in items(&rollout["decisions"]) {
                    let at = decision["at"].as_u64().unwrap_or_default();
                    if at > shown {
                        shown = at;
                        progress.show("");
                        let [action, reason] = ["action", "reason"].map(|it| text(&decision[it]));
                        output::mention(format!(
                            "{action} at {} %: {reason}",
                            decision["percentTraffic"]
                        ));
                    }
                }
                progress.show_or_log(&progress_of(rollout, &standing["now"]));
                *standing = feed.response(remote, path).await?;
            }
            anyhow::Ok(())
        };
        let result = tokio::time::timeout(Duration::from_secs(self.wait_timeout), following).await;
        result.unwrap_or(Ok(())).context("can't follow the rollout, which continues")
    }
}

fn progress_of(rollout: &Value, now: &Value) -> String {
    if rollout.is_null() || now.is_null() {
        return "waiting for the rollout to start".to_owned();
    }
    let state = now["heldBy"].as_str().filter(|_| rollout["state"] == "running");
    let state = state.unwrap_or(text(&rollout["state"]));
    format!("{} % for {} s: {state}", rollout["percentTraffic"], now["heldSeconds"])
}
