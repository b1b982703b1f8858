//! The problems of stages: failing requests, missing costs, and rollouts that do not advance.

use std::collections::BTreeMap;

use turnpike_cluster::NodeId;

use super::problem::{Problem, ProblemKind, RecentChange, Severity, command};
use super::traffic::{StageLabels, StageReport};
use super::verdict::{self, Failing};
use crate::figures::Figures;
use turnpike_catalog::keys;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::text::counted;
use turnpike_observe::missing_costs::{MissingCosts, RouteOfStage};
use turnpike_rollouts::{OpenRollout, RolloutProgress};
use turnpike_traffic::stage::{CompiledStage, Side, StageBackend};

/// A cause or a response type, in words.
struct Explanation {
    kind: &'static str,
    fault: &'static str,
    next: &'static str,
}

const fn row(kind: &'static str, fault: &'static str, next: &'static str) -> Explanation {
    Explanation { kind, fault, next }
}

#[rustfmt::skip]
const EXPLANATIONS: &[Explanation] = &[
    row("connect", "its backend accepts no connections", "Start the backend, or correct its address."),
    row("dns", "its backend's host name does not resolve", "Correct the host name, or check the nodes' resolver."),
    row("tls", "the TLS handshake with its backend fails", "Check the backend's certificate and port."),
    row("timeout", "its backend does not respond in time", "Check the backend's load, or raise the timeout."),
    row("reset", "its backend closes connections early", "Check whether the backend crashes or restarts."),
    row("malformed_response", "its backend's responses are malformed", "Call the backend directly, and check its response."),
    row("response_too_large", "its backend's responses are too large", "Stream the responses, or make them smaller."),
    row("no_target", "its pool has no target", "Add a target to the pool."),
    row("overloaded", "its backend has too many requests in flight", "Add capacity, or raise the concurrency limit."),
    row("denied", "the gateway may not call its backend", "Check that the function exists, its permissions, and the allowed destinations."),
    row("function_error", "its function fails", "Read the function's log."),
    row("backend_5xx", "its backend responds with 5xx", "Read the backend's log."),
    row("CLIENT_CLOSED_REQUEST", "its callers give up before its backend responds", "Check whether the backend hangs or is overloaded."),
    row("AUTHORIZER_CONFIGURATION_ERROR", "its authorizer fails", "Check the authorizer's function or issuer."),
    row("AUTHORIZER_FAILURE", "its authorizer fails", "Check the authorizer's function or issuer."),
    row("API_CONFIGURATION_ERROR", "its configuration has an error", "Correct the API, or roll the stage back."),
    row("CLUSTER_UNAVAILABLE", "its limits cannot be checked", "Start the members that are down, or restore the network."),
];
const UNEXPLAINED: Explanation =
    row("", "the gateway responds with 5xx", "Read the recent failures.");

/// The stages that fail, by the reports of all nodes.
pub(super) fn failing(figures: &Figures, reports: Vec<(NodeId, StageReport)>) -> Vec<Problem> {
    let mut by_stage = BTreeMap::<StageLabels, Vec<_>>::new();
    for (node, report) in reports {
        by_stage.entry(report.labels.clone()).or_default().push((node, report));
    }
    let problems = by_stage.iter().filter_map(|([api, counted], reports)| {
        let (name, side) = Side::of_counted(counted);
        let stage = figures.directory.find(api, name)?;
        if side == Side::Canary && stage.canary.is_none() {
            return None;
        }
        let failing = verdict::judge(reports, stage.deployed(side).deployment.as_str())?;
        Some(describe(figures, &stage, side, failing))
    });
    problems.collect()
}

fn describe(figures: &Figures, stage: &CompiledStage, side: Side, failing: Failing) -> Problem {
    let Failing { since, period, outages, successes, is_critical, kind, reason, nodes } = failing;
    let explanation = EXPLANATIONS.iter().find(|it| it.kind == kind);
    let Explanation { fault, next, .. } = explanation.unwrap_or(&UNEXPLAINED);
    let place = label(figures, &stage.api, &stage.name);
    let (subject, named) = match side {
        Side::Base => (place.clone(), format!("Stage {place}")),
        Side::Canary => (format!("canary of {place}"), format!("The canary of {place}")),
    };
    let summary = format!(
        "{named} is failing because {fault}: {} failed and {successes} succeeded in the last {period} seconds.",
        counted(usize::try_from(outages).unwrap_or(usize::MAX), "request")
    );
    let mut problem = Problem::new(ProblemKind::FailingStage, subject, summary, next);
    let rollout = OpenRollout::of(&figures.catalog, &stage.api, &stage.name);
    let rollout = rollout.filter(|_| side == Side::Canary);
    let is_supervised = rollout.as_ref().is_some_and(|it| it.progress != RolloutProgress::Paused);
    problem.severity = Severity::critical_if(is_critical && !is_supervised);
    problem.change = rollout.as_ref().map_or_else(|| deployment(stage), start);
    problem.command = command(&["failures", stage.api.as_str(), stage.name.as_str()]);
    problem.origin.resources = vec![vec![stage.api.to_string(), stage.name.to_string()]];
    for backend in stage.outline(&figures.balancers).backends {
        if let StageBackend::Pool(name) | StageBackend::Function(name) = backend {
            // A function's name may have an alias, which the audit trail omits.
            problem.origin.resources.extend(name.split(':').next().map(|it| vec![it.to_owned()]));
        }
    }
    Problem {
        since: Some(since),
        detail: reason,
        cause: Some(kind),
        api: Some(stage.api.to_string()),
        stage: Some(stage.name.to_string()),
        nodes,
        ..problem
    }
}

/// The routes whose backends have recently responded without a valid cost on this node.
pub(super) fn missing_costs(figures: &Figures, missing: &MissingCosts) -> Vec<Problem> {
    let problem = |(RouteOfStage { api, stage, route }, detail): (RouteOfStage, String)| {
        let served = figures.directory.find(&api, &stage)?;
        let subject = format!("{route} of {}", label(figures, &served.api, &served.name));
        let summary = format!(
            "Responses to {subject} have no valid cost, so callers pay the route's reserve."
        );
        let next = "Have the backend report the cost in every successful response, or correct the \
                    route's cost.";
        Some(Problem {
            detail: Some(detail),
            api: Some(api),
            stage: Some(stage),
            ..Problem::new(ProblemKind::MissingCost, subject, summary, next)
        })
    };
    missing.recent().into_iter().filter_map(problem).collect()
}

/// The rollouts that are held or paused.
pub(super) fn held_rollouts(figures: &Figures) -> Vec<Problem> {
    let problem = |open: OpenRollout| {
        let next = match open.progress {
            RolloutProgress::Running => return None,
            RolloutProgress::Held => {
                "Give the canary more requests, or promote it or roll it back."
            }
            RolloutProgress::Paused => "Resume the rollout, or promote it or roll it back.",
        };
        let (place, last) =
            (label(figures, &open.api, &open.stage), open.rollout.decisions.last()?);
        let (progress, percent) = (open.progress.as_str(), last.percent);
        let summary =
            format!("The rollout on {place} is {progress} at {percent}% of the requests.");
        Some(Problem {
            detail: Some(
                match open.progress == RolloutProgress::Paused && last.judgement.is_none() {
                    true => format!("an operator has paused it ({})", last.reason),
                    false => last.reason.clone(),
                },
            ),
            since: i64::try_from(last.at / 1000).ok(),
            change: start(&open),
            command: command(&[
                "canary",
                "status",
                open.api.as_str(),
                open.stage.as_str(),
                "--once",
            ]),
            api: Some(open.api.to_string()),
            stage: Some(open.stage.to_string()),
            ..Problem::new(ProblemKind::HeldRollout, place, summary, next)
        })
    };
    figures.open_rollouts().into_iter().filter_map(problem).collect()
}

/// The change that gave a stage its deployment.
pub(crate) fn deployment(stage: &CompiledStage) -> Option<RecentChange> {
    let past = stage.latest_deployment.as_ref()?;
    let what = format!("deployment {} went live", past.deployment);
    Some(RecentChange { at: past.since?, what, by: past.by.clone() })
}

fn start(open: &OpenRollout) -> Option<RecentChange> {
    let at = i64::try_from(open.rollout.decisions.first()?.at / 1000).ok()?;
    let what = format!("the rollout of deployment {} started", open.rollout.canary.deployment);
    Some(RecentChange { at, what, by: None })
}

/// A stage as `NAME/STAGE (ID)`, because names of APIs are not unique.
fn label(figures: &Figures, api: &ApiId, stage: &StageName) -> String {
    let name =
        figures.catalog.read(|documents| match documents.get(&keys::rest_api(api)).ok()? {
            Some(found) => Some(found.value.name),
            None => Some(documents.get(&keys::api(api)).ok()??.value.name),
        });
    format!("{:.80}/{stage} ({api})", name.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use turnpike_observe::failures::Cause;

    use super::*;

    #[test]
    fn every_cause_is_explained() {
        for cause in Cause::ALL {
            assert!(EXPLANATIONS.iter().any(|it| it.kind == cause.as_str()), "{cause:?}");
        }
    }
}
