//! The canary of a stage: its rollout with the figures of both sides, live.

use super::UPDATE;
use crate::pages::api::Api;
use crate::pages::prelude::*;

const PATH: &str = "/_turnpike/rollouts/{api}/{stageName}";

/// The criteria in a comparison: name, label, and member among the figures of a side.
const CRITERIA: [(&str, &str, &str); 7] = [
    ("error_rate", "5xx (%)", "serverErrors"),
    ("client_error_rate", "4xx (%)", "clientErrors"),
    ("integration_error_rate", "Failed integrations (%)", "integrationErrors"),
    ("p50", "Median (ms)", "p50"),
    ("p90", "p90 (ms)", "p90"),
    ("p95", "p95 (ms)", "p95"),
    ("p99", "p99 (ms)", "p99"),
];

/// The latest rollout, or a canary that was set up by AWS's operations.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (api, stage, mut page) = super::open(visit).await?;
    let standing = visit.get(&format!("turnpike GetRollouts GET {PATH}")).await?;
    let rollout = &standing["rollout"];
    let is_open = matches!(rollout.str("state"), "running" | "paused");
    if !is_open && stage["canarySettings"].is_object() {
        by_hand(&mut page, &api, &stage);
    } else if !is_open {
        page.primary(start(&api).await);
        page.plain(view::empty(
            "No canary is running. A rollout gradually shifts traffic to a new deployment, and \
             rolls it back if it performs worse than the base.",
        ));
    }
    if rollout.is_null() {
        return Ok(page.live());
    }
    let share = rollout.text("percentTraffic");
    let facts = view::facts(&[
        ("State", view::badge(rollout.str("state"))),
        ("Canary traffic", short(&format!("{share} %"))),
        ("Steps (%)", short(&rollout.text("plan/steps"))),
        ("Step duration (s)", short(&rollout.text("plan/holdSeconds"))),
    ]);
    let content = html! {
        (facts) progress.wide max="100" value=(share) aria-label="Canary traffic" {}
        @if standing["now"].is_object() { (sides(visit, &standing)) }
        (criteria(visit, &standing))
    };
    let forms = if is_open { orders(visit, rollout) } else { Vec::new() };
    page.card(&format!("Rollout {}", rollout["number"]), forms, content);
    let decisions: Vec<_> = rollout.list("decisions").iter().rev().cloned().collect();
    let columns = [
        Time("Time", "at"),
        Badge("Decision", "action"),
        Figure("Canary traffic (%)", "percentTraffic"),
        Shown("Reason", "reason", view::sentence),
    ];
    page.table("Decisions", Vec::new(), &columns, &decisions, "");
    Ok(page.live())
}

fn sides(visit: &Visit, standing: &Value) -> Markup {
    let rows =
        [("base", "baseDeploymentId"), ("canary", "deploymentId")].map(|(side, deployment)| {
            let mut row = standing["now"][side].clone();
            for errors in ["clientErrors", "serverErrors"] {
                row[errors] = (100.0 * row.number(errors) / row.number("requests").max(1.0)).into();
            }
            row["side"] = text::capitalized(side).into();
            row["deployment"] = standing["rollout"][deployment].clone();
            row
        });
    let marked = |row: &Value, member: &str| {
        let (name, ..) = CRITERIA.iter().find(|(.., known)| *known == member)?;
        let mut findings = standing.list("now/comparison/findings").iter();
        tone(findings.find(|it| it["criterion"] == *name)?).filter(|_| row["side"] == "Canary")
    };
    let columns = [
        Text("Side", "side"),
        Id("Deployment", "deployment"),
        Figure("Requests", "requests"),
        Marked("4xx (%)", "clientErrors", &marked),
        Marked("5xx (%)", "serverErrors", &marked),
        Marked("Median (ms)", "p50", &marked),
        Marked("p99 (ms)", "p99", &marked),
    ];
    html! {
        (view::table(visit, &columns, &rows, ""))
        p.muted {
            "Time at this step: " (standing.text("now/heldSeconds")) " s. "
            (text::capitalized(standing.str("now/heldBy")))
        }
    }
}

/// The highlight for a canary's figure that is worse, or above its tolerance without proof yet.
fn tone(finding: &Value) -> Option<&'static str> {
    match finding.str("verdict") {
        "worse" => Some("bad"),
        _ => (finding.number("canary") > finding.number("tolerated")).then_some("warn"),
    }
}

/// The current comparison by each criterion, or the one that ended the rollout.
fn criteria(visit: &Visit, standing: &Value) -> Markup {
    let comparison = match standing.list("rollout/decisions").last() {
        Some(last) if standing["now"].is_null() => &last["comparison"],
        _ => standing.at("now/comparison"),
    };
    let mut rows = comparison.list("findings").to_vec();
    for row in &mut rows {
        let watched = row["criterion"]["counted"].as_u64().map(|index| {
            format!("{} (%)", standing["rollout"]["plan"]["watch"][index as usize].str(""))
        });
        let known = CRITERIA.iter().find(|(name, ..)| row["criterion"] == *name);
        row["label"] = known.map(|(_, label, _)| (*label).to_owned()).or(watched).into();
        row["verdict"] = row.str("verdict").replace('_', " ").into();
    }
    let marked = |finding: &Value, _: &str| tone(finding);
    let columns = [
        Text("Criterion", "label"),
        Figure("Base", "base"),
        Marked("Canary", "canary", &marked),
        Figure("Limit", "tolerated"),
        Badge("Verdict", "verdict"),
    ];
    html! { @if !rows.is_empty() { (view::table(visit, &columns, &rows, "")) } }
}

fn orders(visit: &Visit, rollout: &Value) -> Vec<Form> {
    let order = |id: &str, title: &str, more: &str| {
        let command = format!("turnpike canary {id} {{api}} {{stageName}}{more}");
        Form::new(id, title, &format!("turnpike Order POST {PATH}/{id} | {command}"))
    };
    let share = Number.of("percentTraffic", "Canary traffic (%)").required();
    let is_paused = rollout["state"] == "paused";
    vec![
        if is_paused { order("resume", "Resume", "") } else { order("pause", "Pause", "") },
        order("set", "Set traffic share", " {percentTraffic}").fields(vec![share]),
        order("rollback", "Roll back", "").about("All traffic returns to the base deployment."),
        order("promote", "Promote", "")
            .about("All traffic moves to the canary deployment.")
            .confirm(visit.name("stageName")),
    ]
}

async fn start(api: &Api<'_>) -> Form {
    let command = "turnpike canary start {api} {stageName} --deployment {deploymentId}";
    let deploy = Call::new(&api.operation("CreateDeployment POST ~/deployments"), Value::Null);
    let id = if api.is_rest() { "{id}" } else { "{deploymentId}" };
    Form::new("start", "Start rollout", &format!("turnpike StartRollout POST {PATH} | {command}"))
        .fields(vec![
            Choice
                .of("deploymentId", "Deployment")
                .among("=New deployment of the current API")
                .options(api.deployments().await),
            Line.of("steps", "Steps (%)").required().preset("1,5,25,50"),
            Line.of("hold", "Step duration").required().preset("2m").hint("Such as 90s or 1h."),
            Line.of("maxErrorRate", "Allowed increase in 5xx").preset("+0.5%"),
            Line.of("maxClientErrorRate", "Allowed increase in 4xx")
                .hint("+10% by default. Enter “off” to disable this check."),
            Line.of("maxIntegrationErrorRate", "Allowed increase in failed integrations"),
            Line.of("maxP50", "Allowed increase in median latency").hint("Such as +20%."),
            Line.of("maxP90", "Allowed increase in p90"),
            Line.of("maxP95", "Allowed increase in p95"),
            Line.of("maxP99", "Allowed increase in p99"),
            Line.of("watch", "Watched variables")
                .hint("Such as $context.authorizer.failed:+0.1%, separated by commas."),
            Number.of("minRequests", "Minimum requests per step").hint("200 by default."),
            Choice.of("onFailure", "On failure").among("rollback=Roll back|pause=Pause"),
        ])
        .plan(move |call| match call.input["deploymentId"].is_null() {
            true => Ok(vec![deploy.clone(), call.after("deploymentId", id)]),
            false => Ok(vec![call]),
        })
}

/// Adds a canary that has no rollout.
fn by_hand(page: &mut Page<'_>, api: &Api<'_>, stage: &Value) {
    let form = |id, title| Form::new(id, title, &api.operation(UPDATE));
    let edit = form("edit", "Edit canary").editing(stage).fields(vec![
        Number.of("canarySettings/percentTraffic", "Canary traffic (%)").required(),
        Line.of("canarySettings/deploymentId", "Deployment").required(),
        Pairs.of("canarySettings/stageVariableOverrides", "Stage variables").merged(),
    ]);
    let copy =
        |from, to| json!({"op": "copy", "from": format!("/canarySettings/{from}"), "path": to});
    let remove = json!({"op": "remove", "path": "/canarySettings"});
    let promotion = [
        copy("deploymentId", "/deploymentId"),
        copy("stageVariableOverrides", "/variables"),
        remove.clone(),
    ];
    let promote = form("promote", "Promote canary").with(json!({"patchOperations": promotion}));
    let delete = form("delete", "Delete canary").with(json!({"patchOperations": [remove]}));
    let (facts, name) = (edit.facts(), stage.str("stageName"));
    page.card("Canary", vec![edit, promote.confirm(name), delete.confirm(name)], facts);
}
