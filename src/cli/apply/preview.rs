//! What `turnpike diff` and `turnpike apply` print.

use serde_json::{Value, json};

use crate::output;
use turnpike_api_file::{SettingDifference, Timing};
use turnpike_apply::{Applied, Review};
use turnpike_import::fate::Fate;
use turnpike_import::local_url_by_path;

/// Maximum number of routes that a line names.
const MAX_NAMED: usize = 5;

/// The differences, with those that may let someone in first.
pub(super) fn lines(name: &str, review: &Review) -> String {
    let mut lines = vec![match &review.api {
        Some(_) if review.differences.is_empty() => format!("{name} matches the file"),
        Some(id) => format!("{name} ({id}) differs from the file:"),
        None => format!("{name} is a new API:"),
    }];
    lines.extend(
        review.differences.iter().map(|it| line(it, review.is_gradual, review.api.is_none())),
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
        _ if !is_gradual => None,
        Timing::Deployment => Some("through the rollout"),
        Timing::AtOnce => Some("at once"),
        Timing::AfterDeployment => Some("after the rollout"),
    };
    let remarks = [
        (!routes.is_empty()).then(|| format!("for {named}")),
        (difference.opens_access && !is_new).then(|| "may let someone in".to_owned()),
        difference.recent_requests.map(|count| {
            format!("{count} request{} in the last 24 hours", if count == 1 { "" } else { "s" })
        }),
        timing.map(str::to_owned),
    ];
    match remarks.into_iter().flatten().collect::<Vec<_>>().join("; ") {
        remarks if remarks.is_empty() => format!("  {difference}"),
        remarks => format!("  {difference}  ({remarks})"),
    }
}

/// Prints the changes that a person should see in a script's log.
pub(super) fn warn_of_openings(review: &Review) {
    for opening in review.differences.iter().filter(|it| it.opens_access && review.api.is_some()) {
        output::mention(output::lines([format!("warning: this may let someone in: {opening}")]));
    }
}

/// The result of an apply.
pub(super) struct Outcome {
    pub(super) name: String,
    pub(super) review: Review,
    pub(super) applied: Applied,
    pub(super) url: String,
    pub(super) fate: Fate,
}

impl Outcome {
    pub(super) fn to_json(&self) -> Value {
        let Self { review, applied, url, fate, .. } = self;
        json!({
            "api": applied.api,
            "stage": applied.stage,
            "url": url,
            "plans": applied.plans,
            "domain": applied.domain,
            "portalUrl": applied.portal_url,
            "deploymentId": applied.deployment_id,
            "isLive": *fate == Fate::Live,
            "differences": review.differences,
        })
    }

    pub(super) fn lines(&self) -> String {
        let Self { name, review, applied, url, fate } = self;
        let Applied { api: id, stage, deployment_id: deployment, plans, .. } = applied;
        let mut lines = vec![match fate {
            Fate::Live if review.differences.is_empty() => "nothing to change".to_owned(),
            Fate::Live => format!("applied; {name} ({id}) is live"),
            Fate::Pending => format!("deployment {deployment} is being rolled out"),
            Fate::Failed(_) => format!("deployment {deployment} is not live"),
        }];
        if *fate == Fate::Pending {
            lines.push(format!("follow it:  turnpike canary status {name} '{stage}' --wait"));
        }
        lines.extend(plans.iter().map(|(plan, id)| format!("plan:       {name}-{plan} ({id})")));
        if review.api.is_none() {
            let plan = plans.keys().next();
            lines.extend(
                plan.map(|it| format!("add a key:  turnpike keys create NAME --plan {name}-{it}")),
            );
            lines.extend(
                review.is_open.then(|| {
                    "anyone can call this API; to require keys, add `auth: key`".to_owned()
                }),
            );
        }
        lines.extend(applied.portal_url.as_ref().map(|url| format!("portal:     {url}")));
        lines.extend(applied.domain.as_ref().map(|domain| format!("domain:     {domain}")));
        lines.extend(local_url_by_path(url, id, stage).map(|url| format!("by path:    {url}")));
        lines.push(format!("URL:        {url}"));
        output::lines(lines)
    }
}
