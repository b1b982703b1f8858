//! `--wait`: follows a deployment's rollout, and fails unless the deployment is promoted.

use std::time::Duration;

use anyhow::Context;
use clap::Args;
use serde_json::Value;

use super::feed::Feed;
use super::output::{self, Progress};
use super::remote::Remote;
use turnpike_import::fate::{Fate, reason_of, rollout_of};
use turnpike_model::duration;
use turnpike_model::json::{items, text};

/// Pause between two polls if the feed cannot be opened.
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

pub(super) fn seconds(text: &str) -> Result<u64, &'static str> {
    duration::seconds(text).filter(|it| *it > 0).ok_or("expected a duration, such as 90s or 1h")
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
                        let (action, reason) =
                            (text(&decision["action"]), reason_of(decision).join("\n  "));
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
