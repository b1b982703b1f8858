//! The most recently changed rollouts of all stages.

use serde_json::{Value, json};
use turnpike_catalog::keys;
use turnpike_model::id::{ApiId, StageName};

use crate::error::Error;
use crate::rollout::{self, Decision};
use crate::rollouts::Rollouts;

/// Maximum number of stages that are listed.
const MAX_LISTED: usize = 20;

impl Rollouts {
    /// The latest rollout of each stage for which `is_visible` returns `true`, newest first.
    pub fn recent(&self, is_visible: impl Fn(&ApiId, &StageName) -> bool) -> Result<Value, Error> {
        let all = self.catalog().read(|documents| documents.newest_keys(&keys::all_rollouts()));
        let stages = all.iter().filter_map(|key| keys::parse_rollouts(key));
        let mut listed = Vec::new();
        for (api, stage) in stages.filter(|(api, stage)| is_visible(api, stage)).take(MAX_LISTED) {
            let found = self.catalog().read(|it| it.pick(&rollout::key(&api, &stage)));
            let rollouts = found.map(|found| found.read()).transpose()?.unwrap_or_default();
            let Some(latest) = rollouts.latest() else { continue };
            let last = latest.decisions.last();
            listed.push(json!({
                "apiId": api,
                "isRest": self.catalog().read(|it| it.exists(&keys::rest_api(&api))),
                "stage": stage,
                "number": latest.number,
                "state": latest.state,
                "deploymentId": latest.canary.deployment,
                "percentTraffic": last.map(|last| last.percent),
                "startedAt": latest.decisions.first().map(|first| first.at),
                "decidedAt": last.map(|last| last.at),
                "summary": last.and_then(Decision::summary),
                "reason": last.map(|last| &last.reason),
            }));
        }
        Ok(json!({ "rollouts": listed }))
    }
}
