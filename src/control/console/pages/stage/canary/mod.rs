//! The canary of a stage: its latest rollout with the measurements of both sides, live.

mod comparison;
mod status;
mod timeline;

use super::UPDATE;
use crate::pages::access::names;
use crate::pages::api::Api;
use crate::pages::prelude::*;

const PATH: &str = "/_turnpike/rollouts/{api}/{stageName}";

/// The latest rollout, or a canary that was set up by AWS's operations.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (api, stage, mut page) = super::open(visit).await?;
    let standing = visit.get(&format!("turnpike GetRollouts GET {PATH}")).await?;
    let (rollout, now) = (&standing["rollout"], &standing["now"]);
    let is_open = matches!(rollout.str("state"), "running" | "paused");
    if !is_open && stage["canarySettings"].is_object() {
        by_hand(&mut page, &api, &stage);
    } else if !is_open {
        page.primary(api.start_rollout().await);
        if rollout.is_null() {
            page.plain(view::empty(
                "No canary is running. A rollout gradually shifts traffic to a new deployment, and \
                 rolls it back if it performs worse than the base.",
            ));
        }
    }
    if rollout.is_null() {
        return Ok(page.live());
    }
    let forms = if is_open { orders(visit, rollout) } else { Vec::new() };
    page.card(&format!("Rollout {}", rollout["number"]), forms, status::summary(visit, &standing));
    let mut compared = rollout.list("decisions").iter().map(|it| &it["comparison"]);
    let (title, latest) = match is_open {
        true => ("Comparison", &now["comparison"]),
        false => ("Last comparison", compared.rfind(|it| it.is_object()).unwrap_or(&Value::Null)),
    };
    let criteria = comparison::criteria(visit, &rollout["plan"], latest);
    let mut cards = Vec::from_iter(criteria.map(|table| (title, table)));
    cards.push(("Base and canary over time", timeline::charts(rollout)));
    cards.extend(is_open.then(|| ("Routes", comparison::routes(visit, now))));
    if rollout["mirror"].is_object() {
        let was_last = rollout.list("timeline").last().is_none_or(|it| it["percentTraffic"] == 0.0);
        let place = if was_last { 0 } else { cards.len() };
        cards.insert(place, ("Mirror step", comparison::mirror(visit, &rollout["mirror"])));
    }
    for (title, content) in cards {
        page.card(title, Vec::new(), content);
    }
    records(&mut page, &standing).await;
    Ok(page.live())
}

/// Adds the decisions and the plan of the latest rollout, and the earlier rollouts.
async fn records(page: &mut Page<'_>, standing: &Value) {
    let mut decisions: Vec<_> = standing.list("rollout/decisions").iter().rev().cloned().collect();
    // The reason for the start is the caller who started the rollout.
    let start = decisions.len().saturating_sub(1);
    names::resolve(page.visit, &mut decisions[start..], "reason").await;
    let columns = [
        Time("Time", "at"),
        Badge("Decision", "action"),
        Figure("Canary traffic (%)", "percentTraffic"),
        Shown("Reason", "", view::rollout_reason),
    ];
    page.table("Decisions", Vec::new(), &columns, &decisions, "");
    page.card("Plan", Vec::new(), status::plan(standing.at("rollout/plan")));
    let mut earlier = standing.list("earlier").to_vec();
    earlier.iter_mut().for_each(|it| it["last"] = status::last_decision(it).clone());
    let columns = [
        Text("Rollout", "number"),
        Badge("State", "state"),
        Id("Base", "baseDeploymentId"),
        Id("Canary", "deploymentId"),
        Time("Ended", "last/at"),
        Shown("Reason", "last", view::rollout_reason),
    ];
    if !earlier.is_empty() {
        page.table("Earlier rollouts", Vec::new(), &columns, &earlier, "");
    }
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
