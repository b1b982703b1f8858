//! Judges a mirror step by the differences between pairs of responses.
//!
//! If both sides are alike, the base shows a difference at least as often as the canary does. Each
//! difference therefore gets a sequential sign test of its count against its noise.

use serde::{Deserialize, Serialize};
use turnpike_observe::mirror_figures::{Difference, Kind, Occurrences};
use turnpike_observe::route_figures::ByRoute;

use super::criteria::Criteria;

/// The evidence that proves a difference: 19 occurrences without noise. Even 100 differences that
/// are only noise then stop at most one healthy canary in 1,000.
const EVIDENCE: f64 = 1e5;
/// The evidence above which a difference extends the step.
const SUSPICIOUS: f64 = 100.0;
/// The shares of occurrences that a worse canary may have, each with half of the stake.
const SHARES: [f64; 2] = [0.95, 0.75];
/// Maximum number of differences in a report.
const MAX_SHOWN: usize = 50;

/// The result of a mirror step so far.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MirrorReport {
    /// Pairs of responses that were compared.
    pub compared: u64,
    /// Sampled requests that were not copied because of a limit.
    pub dropped: u64,
    /// Pairs whose bodies could not be compared.
    pub bodies_skipped: u64,
    /// The differences, worst first.
    pub differences: Vec<MirrorFinding>,
}

/// The assessment of a difference, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Assessment {
    /// The difference is proven, and can break callers.
    Worse,
    /// The difference can break callers, but is not proven.
    Suspected,
    /// The difference is harmless, or within the plan's tolerance.
    Tolerated,
    /// The base's responses vary in the same way.
    Noise,
}

/// One difference on one route.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MirrorFinding {
    /// The route.
    pub route: String,
    /// The kind of difference, such as `field-removed`.
    pub kind: String,
    /// The header's name or the field's path.
    pub subject: String,
    /// The base's status or JSON type.
    pub base: String,
    /// The canary's status or JSON type.
    pub canary: String,
    /// The number of the canary's responses with the difference.
    pub count: u64,
    /// The number of the base's responses with the difference.
    pub noise: u64,
    /// The number of pairs that were compared on the route.
    pub compared: u64,
    /// The assessment.
    pub result: Assessment,
    /// The kind of fault, such as `5xx responses`.
    pub cause: String,
    /// The finding as a sentence.
    pub message: String,
}

impl MirrorReport {
    /// Assesses the differences of all routes.
    pub(crate) fn of(criteria: &Criteria, routes: &ByRoute) -> Self {
        let mut report = Self::default();
        for (name, route) in routes {
            let mirror = &route.mirror;
            report.compared += mirror.compared;
            report.dropped += mirror.dropped;
            report.bodies_skipped += mirror.bodies_skipped;
            let seen = mirror.differences.iter().filter(|it| it.count > 0);
            let seen = seen.map(|it| with_related_noise(it, &mirror.differences));
            report.differences.extend(seen.map(|it| find(criteria, name, &it, mirror.compared)));
        }
        report.differences.sort_by_key(|it| {
            (it.result, !it.is_typical(), std::cmp::Reverse(it.count.saturating_sub(it.noise)))
        });
        report.differences.truncate(MAX_SHOWN);
        report
    }
}

impl MirrorFinding {
    /// Whether at least half of the route's responses have the difference.
    pub(crate) fn is_typical(&self) -> bool {
        2 * self.count >= self.compared
    }

    /// Whether the difference is likely enough to wait for more requests.
    pub(crate) fn is_suspicious(&self) -> bool {
        evidence(self.count, self.noise) >= SUSPICIOUS
    }
}

/// An error is noise if the base has it too, even if the sides' successes differ, as 200 and 201 do.
fn with_related_noise(seen: &Occurrences, all: &[Occurrences]) -> Occurrences {
    let own = &seen.difference;
    if own.kind != Kind::WorseStatus {
        return seen.clone();
    }
    let related = all
        .iter()
        .filter(|it| it.difference.kind == own.kind && it.difference.canary == own.canary);
    Occurrences { noise: related.map(|it| it.noise).sum(), ..seen.clone() }
}

fn evidence(count: u64, noise: u64) -> f64 {
    let log =
        |share: f64| count as f64 * (2.0 * share).ln() + noise as f64 * (2.0 - 2.0 * share).ln();
    SHARES.into_iter().map(|share| log(share).exp() / 2.0).sum()
}

fn find(criteria: &Criteria, route: &str, seen: &Occurrences, compared: u64) -> MirrorFinding {
    let (Difference { kind, subject, base, canary }, count) = (&seen.difference, seen.count);
    let tolerance = match kind {
        Kind::WorseStatus if canary.starts_with('5') => criteria.max_error_rate,
        Kind::WorseStatus if canary.starts_with('4') => criteria.max_client_error_rate,
        Kind::LostRoute => criteria.max_client_error_rate,
        _ => kind.is_regression().then_some(0.0),
    };
    let (rate, evidence) = (100.0 * count as f64 / compared as f64, evidence(count, seen.noise));
    let result = match tolerance {
        _ if tolerance.is_none_or(|tolerance| rate <= tolerance) => Assessment::Tolerated,
        _ if *kind == Kind::LostRoute || evidence >= EVIDENCE => Assessment::Worse,
        _ if evidence > 1.0 => Assessment::Suspected,
        _ => Assessment::Noise,
    };
    let (name, cause, detail) = describe(&seen.difference);
    let message = format!(
        "{route}: {cause}{detail} in {count} of {compared} mirrored requests (base: {})",
        seen.noise
    );
    MirrorFinding {
        route: route.to_owned(),
        kind: name.to_owned(),
        subject: subject.clone(),
        base: base.clone(),
        canary: canary.clone(),
        count,
        noise: seen.noise,
        compared,
        result,
        cause: cause.to_owned(),
        message,
    }
}

/// The name of a difference's kind, its cause, and the details that follow the cause in a sentence.
fn describe(difference: &Difference) -> (&'static str, &'static str, String) {
    let Difference { kind, subject, base, canary } = difference;
    let (name, cause) = match (kind, canary.as_bytes()) {
        (Kind::LostRoute, _) => ("lost-route", "lost route"),
        (Kind::WorseStatus, [b'5', ..]) => ("status", "5xx responses"),
        (Kind::WorseStatus, b"401" | b"403") => ("status", "401 or 403 responses"),
        (Kind::WorseStatus, [b'4', ..]) => ("status", "4xx responses"),
        (Kind::WorseStatus | Kind::OtherStatus, _) => ("status", "changed status"),
        (Kind::TypeChanged, _) => ("type-changed", "changed type"),
        (Kind::ValueChanged, _) => ("value-changed", "changed value"),
        (Kind::FieldRemoved, _) => ("field-removed", "removed field"),
        (Kind::FieldAdded, _) => ("field-added", "added field"),
        (Kind::ArrayEmptied, _) => ("array-emptied", "empty array"),
        (Kind::HeaderRemoved, _) => ("header-removed", "removed header"),
        (Kind::HeaderChanged, _) => ("header-changed", "changed header"),
        (Kind::HeaderAdded, _) => ("header-added", "added header"),
    };
    let mut detail = if subject.is_empty() { String::new() } else { format!(" {subject}") };
    if !base.is_empty() {
        detail += &format!(" ({canary} instead of {base})");
    }
    (name, cause, detail)
}
