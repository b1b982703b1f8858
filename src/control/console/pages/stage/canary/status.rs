//! The summary of a rollout: its result so far, its deployments, and its progress.

use crate::pages::prelude::*;

/// The summary of the latest rollout.
pub(super) fn summary(visit: &Visit, standing: &Value) -> Markup {
    let (rollout, now) = (&standing["rollout"], &standing["now"]);
    let (first, last) = (rollout.at("decisions/0"), last_decision(rollout));
    let template = "../history?before={baseDeploymentId}&after={deploymentId}";
    let canary = html! {
        code { (rollout.str("deploymentId")) } " "
        a href=(visit.href_of(template, rollout)) { "View changes" }
    };
    let mut facts = vec![
        ("State", view::badge(rollout.str("state"))),
        ("Base deployment", html! { code { (short(rollout.str("baseDeploymentId"))) } }),
        ("Canary deployment", canary),
        ("Started", view::time(&first["at"])),
    ];
    facts.push(match now.is_object() {
        true => ("Canary traffic", short(&format!("{} %", rollout.text("percentTraffic")))),
        false => ("Ended", view::time(&last["at"])),
    });
    html! {
        (headline(standing))
        div.rollout-facts { (view::facts(&facts)) }
        (steps(rollout))
        @if rollout["state"] == "running" { (progress(rollout, now)) }
        @for warning in rollout.list("warnings") {
            p.note.warn {
                strong { "Warning at the start: " } (view::sentence(&warning["message"]))
            }
        }
    }
}

/// The latest decision of a rollout.
pub(super) fn last_decision(rollout: &Value) -> &Value {
    rollout.list("decisions").last().unwrap_or(&Value::Null)
}

/// The most important fact in one line, and the reason for it.
fn headline(standing: &Value) -> Markup {
    let (rollout, comparison) = (&standing["rollout"], standing.at("now/comparison"));
    let last = last_decision(rollout);
    let cause = |it: &Value| match (it.str("cause"), it.str("route")) {
        ("", _) => String::new(),
        (cause, "") => format!(": {cause}"),
        (cause, route) => format!(": {cause} on {route}"),
    };
    let (reason, suspicion) = (last.str("reason"), comparison.str("routes/0/message"));
    let (tone, title, detail) = match (rollout.str("state"), comparison.str("verdict")) {
        ("promoted", _) => ("good", "Promoted".to_owned(), reason),
        ("rolled-back", _) => ("bad", format!("Rolled back{}", cause(&last["comparison"])), reason),
        ("ended", _) => ("plain", "Ended by a change to the stage".to_owned(), reason),
        ("paused", "worse") => ("bad", format!("Paused{}", cause(comparison)), reason),
        ("paused", _) => ("warn", "Paused".to_owned(), reason),
        (_, "worse") => ("bad", format!("The canary is worse{}", cause(comparison)), suspicion),
        _ if !suspicion.is_empty() => {
            ("warn", "The canary may be worse; more requests are needed".to_owned(), suspicion)
        }
        (_, "not_worse") => ("good", "The canary is within all tolerances".to_owned(), ""),
        _ => ("plain", "Collecting requests for a comparison".to_owned(), ""),
    };
    let is_mirroring = rollout["isMirroring"] == true;
    html! {
        div.note.headline.(tone) {
            strong { bdi { (text::clipped(&title, 200)) } }
            @for sentence in [detail, standing.str("now/heldBy")] { @if !sentence.is_empty() {
                p { (view::sentence(&text::capitalized(sentence).into())) }
            } }
            @if is_mirroring {
                p { "The canary receives copies of requests. Callers see only the base." }
            }
        }
    }
}

/// The steps of the plan, each with its state in words.
fn steps(rollout: &Value) -> Markup {
    let state = rollout.str("state");
    let is_final = |it: &&Value| matches!(it.str("action"), "promoted" | "rolled-back" | "ended");
    let reached = rollout.list("decisions").iter().rfind(|it| !is_final(it));
    let reached = reached.map_or(0.0, |it| it.number("percentTraffic"));
    let has_mirror = !rollout.str("plan/mirror").is_empty();
    // An operator can set a share that is not in the plan.
    let mut shares: Vec<_> = rollout.list("plan/steps").iter().map(|it| it.number("")).collect();
    shares.extend([reached].into_iter().chain(has_mirror.then_some(0.0)));
    shares.sort_by(f64::total_cmp);
    shares.dedup();
    let later = if matches!(state, "running" | "paused") { "Pending" } else { "Skipped" };
    let step = |share: f64| match state {
        _ if share > reached => ("pending", later),
        "running" if share == reached => ("current", "In progress"),
        "paused" if share == reached => ("current", "Paused"),
        "rolled-back" if share == reached => ("failed", "Rolled back"),
        "ended" if share == reached => ("pending", "Ended"),
        _ => ("done", "Done"),
    };
    let label = |share: f64| match share == 0.0 && has_mirror {
        true => "Mirror".to_owned(),
        false => format!("{share} %"),
    };
    let promotion = if state == "promoted" { ("done", "Done") } else { ("pending", later) };
    let all = shares.iter().map(|share| (label(*share), step(*share)));
    html! {
        ol.rollout-steps aria-label="Steps" {
            @for (label, (class, words)) in all.chain([("Promote".to_owned(), promotion)]) {
                li.(class) aria-current=[(class == "current").then_some("step")] {
                    strong { (label) } " " small { (words) }
                }
            }
        }
    }
}

/// The two minimums that the current step must reach.
fn progress(rollout: &Value, now: &Value) -> Markup {
    let (plan, is_mirroring) = (&rollout["plan"], rollout["isMirroring"] == true);
    let mirror = turnpike_model::duration::seconds(plan.str("mirror")).filter(|_| is_mirroring);
    let duration = mirror.map_or(plan.number("holdSeconds"), |seconds| seconds as f64);
    let requests = if is_mirroring { "Successful copies" } else { "Successful canary responses" };
    let bars = [
        ("Time at this step", now.number("heldSeconds"), duration, " s"),
        (requests, now.number("successes"), plan.number("minRequests"), ""),
    ];
    html! {
        div.minimums { @for (label, value, minimum, unit) in bars {
            label {
                span { (label) } " "
                strong { (text::figure(value)) " of " (text::figure(minimum)) (unit) }
                progress max=(minimum) value=(value.min(minimum)) {}
            }
        } }
    }
}

/// The settings of a rollout's plan that have a value.
pub(super) fn plan(plan: &Value) -> Markup {
    const SETTINGS: [(&str, &str); 22] = [
        ("Steps (%)", "steps"),
        ("Step duration", "hold"),
        ("Successful responses per step", "minRequests"),
        ("Comparison interval", "interval"),
        ("If the canary is worse", "onFailure"),
        ("Tolerance for 5xx", "maxErrorRate"),
        ("Tolerance for 4xx", "maxClientErrorRate"),
        ("Tolerated slowdown", "maxSlowdown"),
        ("Tolerance for other outcomes", "maxOutcomeShift"),
        ("Tolerance for failed integrations", "maxIntegrationErrorRate"),
        ("Tolerance for the median", "maxP50"),
        ("Tolerance for p90", "maxP90"),
        ("Tolerance for p95", "maxP95"),
        ("Tolerance for p99", "maxP99"),
        ("Watched variables", "watch"),
        ("Tolerances for the variables", "watchTolerances"),
        ("Mirror step duration", "mirror"),
        ("Mirrored requests (%)", "mirrorSample"),
        ("Mirrored methods", "mirrorMethods"),
        ("Compared headers", "mirrorHeaders"),
        ("Values are compared", "mirrorValues"),
        ("Ignored JSON fields", "mirrorIgnore"),
    ];
    let all = SETTINGS.iter().map(|(label, name)| (*label, plan.text(name)));
    let given = all.filter(|(_, value)| !value.is_empty());
    view::facts(&given.map(|(label, value)| (label, short(&value))).collect::<Vec<_>>())
}
