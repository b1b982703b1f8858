//! What `turnpike diff` and `turnpike apply` print.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::choice::Checked;
use crate::output;
use turnpike_api_file::{SettingDifference, Timing};
use turnpike_apply::{Applied, Preview, Review, Subject};
use turnpike_import::fate::Fate;
use turnpike_import::local_url_by_path;

/// Maximum number of routes that a line names.
const MAX_NAMED: usize = 5;

/// The result of `--check`.
pub(super) fn checked(Checked { names, tests }: &Checked) -> String {
    let names = if names.is_empty() { "shared plans".to_owned() } else { names.join(", ") };
    let passed = (*tests > 0).then(|| format!("{} passed", counted(*tests, "test")));
    output::lines([format!("valid: {names}")].into_iter().chain(passed))
}

fn counted(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

/// The differences of each file. Among several, those that match are only counted.
pub(super) fn lines(preview: &Preview, is_single: bool) -> String {
    let (shown, same): (Vec<_>, Vec<_>) = preview
        .reviews
        .iter()
        .partition(|it| is_single || !it.differences.is_empty() || !it.notes.is_empty());
    let matching = match same.len() {
        0 => None,
        count if shown.is_empty() => {
            Some(format!("the cluster matches {}", counted(count, "file")))
        }
        count => Some(format!("the cluster matches {}", counted(count, "other file"))),
    };
    output::lines(shown.into_iter().flat_map(lines_of).chain(matching))
}

fn lines_of(review: &Review) -> Vec<String> {
    let Review { name, differences, .. } = review;
    let heading = match (review.subject, &review.api) {
        (Subject::SharedPlans, _) if differences.is_empty() => {
            format!("the shared plans match {name}")
        }
        (Subject::SharedPlans, _) => format!("the shared plans differ from {name}:"),
        (Subject::PrunedService, _) => {
            format!("{name} is deleted, because no file describes it:")
        }
        (Subject::Service, Some(_)) if differences.is_empty() => format!("{name} matches the file"),
        (Subject::Service, Some(id)) => format!("{name} ({id}) differs from the file:"),
        (Subject::Service, None) => format!("{name} is a new API:"),
    };
    let changes = differences.iter().map(|it| line(it, review.is_gradual, is_new(review)));
    [heading]
        .into_iter()
        .chain(changes)
        .chain(review.notes.iter().map(|note| format!("note: {note}")))
        .collect()
}

fn is_new(review: &Review) -> bool {
    review.subject == Subject::Service && review.api.is_none()
}

/// Why an apply changes nothing.
pub(super) fn refusals(preview: &Preview, is_single: bool) -> Vec<String> {
    let about = |it: &Review| if is_single { String::new() } else { format!("{}: ", it.file) };
    preview.reviews.iter().filter_map(|it| Some(about(it) + it.refusal.as_ref()?)).collect()
}

/// The result of a diff of one file.
pub(super) fn review_to_json(review: &Review) -> Value {
    let Review { name, file, api, differences, notes, .. } = review;
    json!({"name": name, "file": file, "api": api, "matches": differences.is_empty(), "differences": differences, "notes": notes})
}

/// The result of a diff of several files.
pub(super) fn reviews_to_json(all: &[Review]) -> Value {
    let of = |subject| {
        Value::from_iter(all.iter().filter(|it| it.subject == subject).map(review_to_json))
    };
    json!({
        "matches": all.iter().all(|it| it.differences.is_empty()),
        "services": of(Subject::Service),
        "sharedPlans": of(Subject::SharedPlans),
        "pruned": of(Subject::PrunedService),
    })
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
        difference
            .recent_requests
            .map(|count| format!("{} in the last 24 hours", counted(count as usize, "request"))),
        timing.map(str::to_owned),
    ];
    match remarks.into_iter().flatten().collect::<Vec<_>>().join("; ") {
        remarks if remarks.is_empty() => format!("  {difference}"),
        remarks => format!("  {difference}  ({remarks})"),
    }
}

/// Prints the changes that a person should see in a script's log.
pub(super) fn warn_of_openings(review: &Review) {
    for opening in review.differences.iter().filter(|it| it.opens_access && !is_new(review)) {
        output::mention(output::lines([format!("warning: this may let someone in: {opening}")]));
    }
}

/// The result of an apply for one service.
pub(super) struct Outcome {
    pub(super) review: Review,
    pub(super) applied: Applied,
    pub(super) url: String,
    pub(super) fate: Fate,
}

impl Outcome {
    pub(super) fn to_json(&self) -> Value {
        let Self { review, applied, url, fate } = self;
        json!({
            "name": review.name,
            "api": applied.api,
            "stage": applied.stage,
            "url": if applied.is_domain_only { self.public_url() } else { url.clone() },
            "plans": applied.plans,
            "domain": applied.addresses.first().and_then(|it| it.split('/').next()),
            "addresses": applied.addresses,
            "portalUrl": applied.portal_url,
            "deploymentId": applied.deployment_id,
            "isLive": *fate == Fate::Live,
            "differences": review.differences,
        })
    }

    /// The URL at the first domain name, or else the cluster's own.
    fn public_url(&self) -> String {
        let Some(address) = self.applied.addresses.first() else { return self.url.clone() };
        match (address.strip_prefix('*'), self.url.split_once("/_aws/")) {
            (None, _) => format!("https://{address}"),
            (Some(prefix), Some((gateway, _))) => format!("{gateway}{prefix}"),
            (Some(_), None) => self.url.clone(),
        }
    }

    fn follow_command(&self) -> Option<String> {
        let (name, stage) = (&self.review.name, &self.applied.stage);
        (self.fate == Fate::Pending)
            .then(|| format!("follow it:  turnpike canary status {name} '{stage}' --wait"))
    }

    pub(super) fn lines(&self) -> String {
        let Self { review, applied, url, fate } = self;
        let Applied { api: id, stage, deployment_id: deployment, plans, plan_names, .. } = applied;
        let mut lines = vec![match fate {
            Fate::Live if review.differences.is_empty() => "nothing to change".to_owned(),
            Fate::Live => format!("applied; {} ({id}) is live", review.name),
            Fate::Pending => format!("deployment {deployment} is being rolled out"),
            Fate::Failed(_) => format!("deployment {deployment} is not live"),
        }];
        lines.extend(self.follow_command());
        lines.extend(
            plan_names
                .values()
                .zip(plans.values())
                .map(|(name, id)| format!("plan:       {name} ({id})")),
        );
        if review.api.is_none() {
            lines.extend(
                plan_names
                    .values()
                    .next()
                    .map(|it| format!("add a key:  turnpike keys create NAME --plan {it}")),
            );
            lines.extend(
                review.is_open.then(|| {
                    "anyone can call this API; to require keys, add `auth: key`".to_owned()
                }),
            );
        }
        lines.extend(applied.portal_url.as_ref().map(|url| format!("portal:     {url}")));
        lines.extend(applied.addresses.iter().map(|it| format!("domain:     {it}")));
        if !applied.is_domain_only {
            lines.extend(local_url_by_path(url, id, stage).map(|url| format!("by path:    {url}")));
            lines.extend(applied.addresses.first().map(|_| format!("also at:    {url}")));
        }
        lines.push(format!("URL:        {}", self.public_url()));
        output::lines(lines)
    }
}

/// The result of an apply of several files. `others` has the reviews that are about no live service.
pub(super) fn outcomes_to_json(all: &[Outcome], others: &[Review]) -> Value {
    let mut result = reviews_to_json(others);
    result["services"] = all.iter().map(Outcome::to_json).collect();
    result.as_object_mut().map(|it| it.remove("matches"));
    result
}

/// The same result for a person: a line for each service that has changed.
pub(super) fn outcome_lines(all: &[Outcome], others: &[Review]) -> String {
    let changed = Vec::from_iter(
        all.iter().filter(|it| !it.review.differences.is_empty() || it.fate != Fate::Live),
    );
    if changed.is_empty() && others.iter().all(|it| it.differences.is_empty()) {
        return "nothing to change".to_owned();
    }
    let (mut lines, width) = (
        vec!["applied".to_owned()],
        changed.iter().map(|it| it.review.name.len()).max().unwrap_or(0),
    );
    for it in &changed {
        let state = match it.fate {
            Fate::Live if is_new(&it.review) && it.review.is_open => "  (anyone can call it)",
            Fate::Live => "",
            Fate::Pending => "  (being rolled out)",
            Fate::Failed(_) => "  (not live)",
        };
        lines.push(format!("  {:width$}  {}{state}", it.review.name, it.public_url()));
    }
    lines.extend(changed.iter().filter_map(|it| it.follow_command()));
    let plan = changed
        .iter()
        .filter(|it| is_new(&it.review))
        .find_map(|it| it.applied.plan_names.values().next());
    lines.extend(plan.map(|it| format!("add a key:  turnpike keys create NAME --plan {it}")));
    let portals: BTreeSet<_> =
        changed.iter().filter_map(|it| it.applied.portal_url.as_ref()).collect();
    output::lines(lines.into_iter().chain(portals.iter().map(|url| format!("portal:     {url}"))))
}
