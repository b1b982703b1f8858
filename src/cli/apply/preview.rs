//! What `turnpike diff` and `turnpike apply` print.

use serde_json::{Value, json};

use super::changes::{Applied, Review};
use super::observation::RECENT;
use crate::output;
use turnpike_api_file::{SettingDifference, Timing, WantedApi};
use turnpike_import::fate::Fate;
use turnpike_import::local_url_by_path;
use turnpike_model::json::text;

/// Maximum number of routes that a line names.
const MAX_NAMED: usize = 5;

/// The differences, with those that may let someone in first.
pub(super) fn lines(api: &WantedApi, review: &Review) -> String {
    let (name, observed) = (api.file().name(), &review.observed);
    let rolls_out = api.file().has_rollout()
        && observed.base.is_some()
        && observed.stage() == Some(api.file().stage());
    let is_gradual = rolls_out || review.proposal.rolling_out.is_some();
    let mut lines = vec![match observed.api() {
        Some(_) if review.differences.is_empty() => format!("{name} matches the file"),
        Some(id) => format!("{name} ({id}) differs from the file:"),
        None => format!("{name} is a new API:"),
    }];
    let is_new = observed.api().is_none();
    lines.extend(review.differences.iter().map(|it| line(it, is_gradual, is_new)));
    if let Some(deployment) = &review.proposal.rolling_out {
        lines.push(format!("note: the file's deployment {deployment} is still being rolled out"));
    }
    if is_gradual && review.proposal.is_closing {
        lines.push(
            "note: until the rollout ends, the earlier deployment serves requests that the file \
             rejects; `turnpike canary promote` ends it at once"
                .to_owned(),
        );
    }
    let has_new_routes = review
        .differences
        .iter()
        .any(|it| it.setting.starts_with("routes.") && it.before.is_none());
    lines.extend(
        api.repairs.iter().filter(|_| has_new_routes).map(|it| format!("note: openapi: {it}")),
    );
    lines.extend(review.notes.iter().map(|note| format!("note: {note}")));
    output::lines(lines)
}

fn line(difference: &SettingDifference, is_gradual: bool, is_new: bool) -> String {
    let routes = &difference.routes;
    let more = routes
        .len()
        .checked_sub(MAX_NAMED)
        .filter(|it| *it > 0)
        .map(|it| format!(" and {it} more"));
    let named = routes[..routes.len().min(MAX_NAMED)].join(", ") + &more.unwrap_or_default();
    let timing = match difference.applies {
        Timing::Undeployed => Some("not deployed"),
        _ if !is_gradual => None,
        Timing::Deployment => Some("through the rollout"),
        Timing::AtOnce => Some("at once"),
        Timing::AfterDeployment => Some("after the rollout"),
    };
    let remarks = [
        (!routes.is_empty()).then(|| format!("for {named}")),
        (difference.opens_access && !is_new).then(|| "may let someone in".to_owned()),
        difference.recent_requests.map(|count| {
            format!(
                "{count} request{} in the last {} hours",
                if count == 1 { "" } else { "s" },
                RECENT / 3600
            )
        }),
        difference.changed_by_hand.then(|| "changed by hand".to_owned()),
        timing.map(str::to_owned),
    ];
    match remarks.into_iter().flatten().collect::<Vec<_>>().join("; ") {
        remarks if remarks.is_empty() => format!("  {difference}"),
        remarks => format!("  {difference}  ({remarks})"),
    }
}

/// Prints the changes that a person should see in a script's log.
pub(super) fn warn_of_openings(review: &Review) {
    for opening in
        review.differences.iter().filter(|it| it.opens_access && review.observed.exists())
    {
        output::mention(output::lines([format!("warning: this may let someone in: {opening}")]));
    }
}

impl Applied {
    pub(super) fn to_json(&self, review: &Review) -> Value {
        json!({
            "api": self.api,
            "stage": self.stage,
            "url": self.url,
            "plans": self.plans,
            "domain": self.domain,
            "portalUrl": self.portal_url,
            "deploymentId": self.deployment,
            "isLive": self.fate == Fate::Live,
            "differences": review.differences,
        })
    }

    pub(super) fn lines(&self, api: &WantedApi, review: &Review) -> String {
        let (name, Self { api: id, stage, deployment, .. }) = (api.file().name(), self);
        let mut lines = vec![match &self.fate {
            Fate::Live if review.differences.is_empty() => "nothing to change".to_owned(),
            Fate::Live => format!("applied; {name} ({id}) is live"),
            Fate::Pending => format!("deployment {deployment} is being rolled out"),
            Fate::Failed(_) => format!("deployment {deployment} is not live"),
        }];
        if self.fate == Fate::Pending {
            lines.push(format!("follow it:  turnpike canary status {name} '{stage}' --wait"));
            if !review.proposal.is_final || api.file().portal().is_some() {
                lines.push(
                    "some changes wait for the rollout; apply again after it, or with --wait"
                        .to_owned(),
                );
            }
        }
        let plans =
            self.plans.iter().map(|(plan, id)| format!("plan:       {name}-{plan} ({})", text(id)));
        lines.extend(plans);
        if !review.observed.exists() {
            let plan = self.plans.keys().next();
            lines.extend(
                plan.map(|it| format!("add a key:  turnpike keys create NAME --plan {name}-{it}")),
            );
            lines.extend(
                api.is_open().then(|| {
                    "anyone can call this API; to require keys, add `auth: key`".to_owned()
                }),
            );
        }
        lines.extend(self.portal_url.as_ref().map(|url| format!("portal:     {url}")));
        lines.extend(self.domain.as_ref().map(|domain| format!("domain:     {domain}")));
        lines.extend(
            local_url_by_path(&self.url, id, stage).map(|url| format!("by path:    {url}")),
        );
        lines.push(format!("URL:        {}", self.url));
        output::lines(lines)
    }
}
