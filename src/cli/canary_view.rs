//! What `turnpike canary status` prints: how both sides compare, and what was decided.

use std::fmt::Write;

use serde_json::Value;
use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

use super::output::{cell, table};
use turnpike_import::fate::reason_of;
use turnpike_model::json::items;

const TIME: &[BorrowedFormatItem<'static>] = format_description!("[hour]:[minute]:[second]");
/// Width of a bar of the chart.
const WIDTH: usize = 30;
/// Decisions that are shown, the latest ones.
const SHOWN: usize = 12;

/// A rollout as text.
pub(super) fn text(standing: &Value) -> String {
    let rollout = &standing["rollout"];
    if rollout.is_null() {
        return "no rollout for this stage yet; see turnpike canary start --help".to_owned();
    }
    let (new, old) = (cell(&rollout["deploymentId"]), cell(&rollout["baseDeploymentId"]));
    let shares = match rollout["state"].as_str() {
        Some("promoted") => format!("deployment {new} replaced deployment {old}"),
        Some("rolled-back") => format!("deployment {old} was kept instead of deployment {new}"),
        Some("ended") => format!("deployment {new} is no longer being rolled out"),
        _ => format!(
            "deployment {new} gets {} % of the requests, deployment {old} gets the rest",
            rollout["percentTraffic"]
        ),
    };
    let mut out = format!("rollout {}: {}, {shares}\n", rollout["number"], cell(&rollout["state"]));
    if let Some(steps) = rollout["plan"]["steps"].as_array() {
        let steps: Vec<String> = steps.iter().map(ToString::to_string).collect();
        let hold = &rollout["plan"]["holdSeconds"];
        let mirror = rollout["plan"]["mirror"].as_str();
        let mirror = mirror.map(|time| format!("mirror for {time}, then ")).unwrap_or_default();
        let _ = writeln!(out, "plan: {mirror}{} %, each for at least {hold} s", steps.join(", "));
    }
    out += &warnings(rollout);
    if standing["now"].is_object() {
        out += &comparison(&standing["now"]);
        out += &messages("routes above a limit", &standing["now"]["comparison"]["routes"]);
    }
    if rollout["mirror"].is_object() {
        out += &mirror(&rollout["mirror"]);
    }
    out += &decisions(&rollout["decisions"]);
    out
}

/// The warnings of a rollout or a dry run, one per line.
pub(super) fn warnings(of: &Value) -> String {
    lines("warning: ", &of["warnings"])
}

/// The result of the mirror step, with its differences.
fn mirror(report: &Value) -> String {
    let mut out = format!(
        "\nmirror step: {} compared ({} without their bodies), {} dropped\n",
        report["compared"], report["bodiesSkipped"], report["dropped"]
    );
    for difference in items(&report["differences"]) {
        let text = |name: &str| difference[name].as_str().unwrap_or_default();
        let _ = writeln!(out, "  {:<9}  {}", text("result"), text("message"));
    }
    out
}

/// The messages of a list under a title; nothing for an empty list.
fn messages(title: &str, list: &Value) -> String {
    match lines("  ", list) {
        lines if lines.is_empty() => lines,
        lines => format!("\n{title}:\n{lines}"),
    }
}

fn lines(prefix: &str, list: &Value) -> String {
    let messages = list.as_array().into_iter().flatten().filter_map(|it| it["message"].as_str());
    messages.flat_map(|message| [prefix, message, "\n"]).collect()
}

/// Both sides beside each other, as bars.
fn comparison(now: &Value) -> String {
    let mut out = format!("\ncurrent step, running for {} s:\n", now["heldSeconds"]);
    let (base, canary) = (&now["base"], &now["canary"]);
    let count = |side: &Value, name: &str| side[name].as_f64().unwrap_or_default();
    let rate = |side: &Value, name| 100.0 * count(side, name) / count(side, "requests").max(1.0);
    let rows = [
        ("5xx", "%", rate(base, "serverErrors"), rate(canary, "serverErrors")),
        ("4xx", "%", rate(base, "clientErrors"), rate(canary, "clientErrors")),
        ("median", "ms", count(base, "p50"), count(canary, "p50")),
        ("p99", "ms", count(base, "p99"), count(canary, "p99")),
    ];
    let requests = |side: &Value| side["requests"].to_string();
    let _ = writeln!(out, "  requests  base {}, canary {}", requests(base), requests(canary));
    let is_idle = [base, canary].map(|side| count(side, "requests") == 0.0);
    for (name, unit, base, canary) in rows {
        let most = base.max(canary);
        for (title, side, value, is_idle) in
            [(name, "base  ", base, is_idle[0]), ("", "canary", canary, is_idle[1])]
        {
            let is_unknown = is_idle || unit == "ms" && value == 0.0;
            let shown = if is_unknown { "-".to_owned() } else { format!("{value:.2} {unit}") };
            let share = if most > 0.0 { value / most } else { 0.0 };
            let bar = "█".repeat((share * WIDTH as f64).round() as usize);
            let _ = writeln!(out, "  {title:<8}  {side}  {bar:<WIDTH$}  {shown}");
        }
    }
    if let Some(why) = now["heldBy"].as_str() {
        let _ = writeln!(out, "  {why}");
    }
    out
}

/// The latest decisions, with their reasons.
fn decisions(log: &Value) -> String {
    let all = items(log);
    let latest = &all[all.len().saturating_sub(SHOWN)..];
    let rows: Vec<Vec<String>> = latest
        .iter()
        .flat_map(|decision| {
            let seconds = decision["at"].as_i64().unwrap_or_default() / 1000;
            let time = OffsetDateTime::from_unix_timestamp(seconds).ok();
            let time = time.and_then(|time| time.format(TIME).ok()).unwrap_or_default();
            let text = |name: &str| decision[name].as_str().unwrap_or_default().to_owned();
            let percent = format!("{} %", decision["percentTraffic"]);
            let mut start = [time, text("action"), percent];
            let row = move |line| [&std::mem::take(&mut start)[..], &[line]].concat();
            reason_of(decision).into_iter().map(row)
        })
        .collect();
    format!("\n{}", table(&["UTC", "DECISION", "SHARE", "WHY"], &rows))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_rollout_is_shown_with_both_sides() {
        let side = |requests: u64, errors: u64, p99: f64| json!({"requests": requests, "serverErrors": errors, "clientErrors": 0, "p50": 5.0, "p99": p99});
        let standing = json!({
            "rollout": {
                "number": 3, "state": "running", "deploymentId": "new", "baseDeploymentId": "old",
                "percentTraffic": 5.0, "plan": {"steps": [1.0, 5.0], "holdSeconds": 120},
                "decisions": [
                    {"at": 1_766_500_000_000_u64, "action": "started", "percentTraffic": 1.0, "reason": "key"},
                    {"at": 1_766_500_120_000_u64, "action": "raised", "percentTraffic": 5.0, "reason": "fine\x1b"},
                ],
            },
            "now": {"heldSeconds": 30, "heldBy": null, "base": side(1000, 10, 40.0), "canary": side(50, 1, 80.0)},
        });
        let full = "█".repeat(30);
        let half = "█".repeat(15);
        let none = " ".repeat(30);
        let expected = format!(
            "rollout 3: running, deployment new gets 5.0 % of the requests, deployment old gets \
             the rest\n\
             plan: 1.0, 5.0 %, each for at least 120 s\n\
             \n\
             current step, running for 30 s:\n\
             \x20 requests  base 1000, canary 50\n\
             \x20 5xx       base    {half}{gap}  1.00 %\n\
             \x20           canary  {full}  2.00 %\n\
             \x20 4xx       base    {none}  0.00 %\n\
             \x20           canary  {none}  0.00 %\n\
             \x20 median    base    {full}  5.00 ms\n\
             \x20           canary  {full}  5.00 ms\n\
             \x20 p99       base    {half}{gap}  40.00 ms\n\
             \x20           canary  {full}  80.00 ms\n\
             \n\
             UTC       DECISION  SHARE  WHY\n\
             14:26:40  started   1.0 %  key\n\
             14:28:40  raised    5.0 %  fine\u{fffd}",
            gap = " ".repeat(15),
        );
        assert_eq!(text(&standing), expected);
        assert!(text(&json!({"rollout": null})).starts_with("no rollout"));
        let mut changed = standing;
        changed["now"]["canary"] = side(0, 0, 0.0);
        assert_eq!(text(&changed).matches(&format!("canary  {none}  -\n")).count(), 3);
        changed["rollout"]["state"] = json!("promoted");
        assert!(text(&changed).contains("promoted, deployment new replaced deployment old\n"));
    }
}
