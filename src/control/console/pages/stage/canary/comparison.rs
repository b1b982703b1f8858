//! The tables that compare a canary with its base: by criterion, by route and by mirrored response.

use crate::pages::prelude::*;

/// The criteria of a whole stage: name, label and unit.
const CRITERIA: [(&str, &str, &str); 7] = [
    ("error_rate", "5xx responses", "%"),
    ("client_error_rate", "4xx responses", "%"),
    ("integration_error_rate", "Failed integrations", "%"),
    ("p50", "Median latency", "ms"),
    ("p90", "p90 latency", "ms"),
    ("p95", "p95 latency", "ms"),
    ("p99", "p99 latency", "ms"),
];
/// The columns of the table of routes: the member of a side, and the settings that judge it.
const MEASURES: [(&str, &[&str]); 4] = [
    ("serverErrors", &["maxErrorRate"]),
    ("clientErrors", &["maxClientErrorRate"]),
    ("p50", &["maxP50", "maxSlowdown"]),
    ("p99", &["maxP99"]),
];
/// The name of the whole stage in a comparison of routes.
const ALL_ROUTES: &str = "(all routes)";

/// The result of a finding as the tables show it. `suspected` is above the tolerance, but unproven.
fn result(finding: &Value) -> &'static str {
    match finding.str("result") {
        "worse" => "worse",
        "not-worse" => "ok",
        _ if finding.number("canary") > finding.number("tolerated") => "suspected",
        _ => "collecting",
    }
}

fn badge(result: &Value) -> Markup {
    let (tone, words) = match result.str("") {
        "" => return short(""),
        "worse" => ("bad", "Worse"),
        "suspected" => ("warn", "Suspected"),
        "ok" => ("good", "OK"),
        "collecting" => ("plain", "Needs requests"),
        "noise" => ("plain", "Also in the base"),
        "tolerated" => ("plain", "Tolerated"),
        other => ("plain", other),
    };
    html! { span.badge.(tone) { (words) } }
}

/// A canary's `value`. A `result` above the tolerance gets a symbol and words besides its color.
fn marked(cell: &Value) -> Markup {
    let (tone, symbol, words) = match cell.str("result") {
        "worse" => ("bad", "▲", "worse"),
        "suspected" => ("warn", "△", "above the limit"),
        _ => return short(cell.str("value")),
    };
    html! {
        mark.badge.(tone) title=(words) {
            span aria-hidden="true" { (symbol) " " } (cell.str("value"))
            span.unseen { " (" (words) ")" }
        }
    }
}

/// The findings of a comparison: the routes above their tolerance, and each criterion of the stage.
pub(super) fn criteria(visit: &Visit, plan: &Value, comparison: &Value) -> Option<Markup> {
    let row = |finding: &Value, label: String, unit: &str| {
        let amount = |name| format!("{} {unit}", text::figure(finding.number(name)));
        let route = finding["route"].as_str().unwrap_or(ALL_ROUTES);
        let watched = finding.at("criterion/counted").as_u64();
        let tolerance =
            watched.map_or(finding.text("setting"), |at| format!("watchTolerances/{at}"));
        json!({
            "label": label, "route": route, "base": amount("base"), "limit": amount("tolerated"),
            "canary": {"value": amount("canary"), "result": result(finding)},
            "tolerance": if tolerance.is_empty() { tolerance } else { plan.text(&tolerance) },
            "result": result(finding),
        })
    };
    let routes = comparison.list("routes").iter();
    let routes = routes.map(|it| row(it, text::capitalized(it.str("cause")), it.str("unit")));
    let stage = measured(comparison).map(|it| {
        match CRITERIA.iter().find(|(name, ..)| it["criterion"] == *name) {
            Some((_, label, unit)) => row(it, (*label).to_owned(), unit),
            None => row(it, plan.text(&format!("watch/{}", it.at("criterion/counted"))), "%"),
        }
    });
    let mut rows: Vec<_> = routes.chain(stage).collect();
    rows.sort_by_key(|row| (row["result"] != "worse", row["result"] != "suspected"));
    let columns = [
        Text("Criterion", "label"),
        Id("Route", "route"),
        Text("Base", "base"),
        Shown("Canary", "canary", marked),
        Text("Tolerance", "tolerance"),
        Text("Limit", "limit"),
        Shown("Result", "result", badge),
    ];
    (!rows.is_empty()).then(|| {
        html! {
            (view::table(visit, &columns, &rows, ""))
            p.muted { "Single routes and slowdowns are listed only if they are above their limit." }
        }
    })
}

/// The measurements of the current step, for the whole stage and for its busiest routes.
pub(super) fn routes(visit: &Visit, now: &Value) -> Markup {
    let comparison = &now["comparison"];
    let row = |(route, sides): (&str, &Value)| {
        let findings = comparison.list("routes").iter().chain(measured(comparison));
        let findings: Vec<_> =
            findings.filter(|it| it["route"].as_str().unwrap_or(ALL_ROUTES) == route).collect();
        let worst = |settings: Option<&[&str]>| {
            let applies = |it: &Value| settings.is_none_or(|all| all.contains(&it.str("setting")));
            let is_found =
                |wanted: &&str| findings.iter().any(|it| applies(it) && result(it) == *wanted);
            ["worse", "suspected"].into_iter().find(is_found)
        };
        let cell = |member: &str, result: Option<&str>| {
            let [base, canary] = ["base", "canary"].map(|side| measure(&sides[side], member));
            json!({"base": base, "value": canary, "result": result})
        };
        let mut row =
            json!({"route": route, "requests": cell("requests", None), "result": worst(None)});
        // A difference in mirrored responses is not among the findings.
        if comparison["route"] == route && comparison["result"] == "worse" {
            row["result"] = "worse".into();
        }
        for (member, settings) in MEASURES {
            row[member] = cell(member, worst(Some(settings)));
        }
        row
    };
    let routes = now.list("routes").iter().map(|it| (it.str("route"), it));
    let mut rows: Vec<_> = [(ALL_ROUTES, now)].into_iter().chain(routes).map(row).collect();
    rows[1..].sort_by_key(|row| (row["result"] != "worse", row["result"] != "suspected"));
    let pair = |cell: &Value| {
        html! { span.sides { span { (short(cell.str("base"))) " →" } " " (marked(cell)) } }
    };
    let columns = [
        Id("Route", "route"),
        Shown("Requests", "requests", pair),
        Shown("5xx (%)", "serverErrors", pair),
        Shown("4xx (%)", "clientErrors", pair),
        Shown("Median (ms)", "p50", pair),
        Shown("p99 (ms)", "p99", pair),
        Shown("Result", "result", badge),
    ];
    html! {
        p.muted { "Each cell shows base → canary, measured since the start of this step." }
        (view::table(visit, &columns, &rows, ""))
    }
}

/// A member of a side as text. Errors are shown in percent.
fn measure(side: &Value, member: &str) -> String {
    let (value, requests) = (side.number(member), side.number("requests"));
    match member {
        "requests" => text::figure(value),
        _ if requests == 0.0 || side[member].is_null() => String::new(),
        "serverErrors" | "clientErrors" => text::figure(100.0 * value / requests),
        _ if side["unmeasured"] == true => String::new(),
        _ => text::figure(value),
    }
}

/// The findings for the whole stage that have measurements.
fn measured(comparison: &Value) -> impl Iterator<Item = &Value> {
    comparison.list("findings").iter().filter(|it| it["unmeasured"] != true)
}

/// The differences between the responses to mirrored requests.
pub(super) fn mirror(visit: &Visit, mirror: &Value) -> Markup {
    let number = |name| short(&text::figure(mirror.number(name)));
    let mut rows = mirror.list("differences").to_vec();
    for row in &mut rows {
        row["kind"] = text::capitalized(&row.str("kind").replace('-', " ")).into();
        row["share"] = format!("{} of {}", row["count"], row["compared"]).into();
        let result = Some(&row["result"]).filter(|_| !row.str("canary").is_empty());
        row["canary"] = json!({"value": row["canary"], "result": result});
    }
    let columns = [
        Text("Difference", "kind"),
        Id("Route", "route"),
        Id("Field or header", "subject"),
        Text("Base", "base"),
        Shown("Canary", "canary", marked),
        Text("Responses", "share"),
        Shown("Result", "result", badge),
    ];
    let advice = match mirror.number("compared") == 0.0 {
        true => "No requests have been mirrored.",
        false => "No differences were found between the responses of the base and the canary.",
    };
    html! {
        (view::facts(&[
            ("Compared requests", number("compared")),
            ("Copies dropped", number("dropped")),
            ("Bodies not compared", number("bodiesSkipped")),
        ]))
        (view::table(visit, &columns, &rows, advice))
    }
}
