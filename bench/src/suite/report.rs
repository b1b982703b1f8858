//! The files of a run: a page with tables, its charts, and JSON.

use std::path::Path;

use serde_json::{Value, json};

use super::arena::CONNECTIONS;
use super::chart;
use super::goals::{self, Goal, Target};
use super::results::{
    Disturbed, Duel, Figure, FirstUse, Idle, Latency, Light, OURS, Overload, Results,
};
use super::slope::{self, Series};
use crate::values::{Spread, short};
use crate::{options, output, table};

const VERDICTS: &str = "Each verdict is based on the median. If the target lies within the measured range, \
    another run may give a different verdict.";
const DUELS: &str = "In each row, two gateways run at the same time on one core, at full speed. \
    Do not compare figures from different rows.\n\n\
    ![CPU time per request](requests.svg)";
const LATENCY: &str = "Requests are sent at a fixed rate (open loop), and each gateway has a core to itself. \
    If a peer cannot keep up, it is not tested at higher rates.\n\n\
    ![Latency](latency.svg)";
const GROWTH: &str = "The slope is the scaling exponent at the largest sizes: 0 is constant, and 1 is linear. \
    If a cost is expected to grow, its fixed part is subtracted first. \
    A bold slope means that the cost grows faster than necessary.\n\n\
    ![Growth](growth.svg)";

/// Writes all files, in the place of those of an earlier run.
pub(super) fn save(results: &Results, directory: &Path) -> anyhow::Result<()> {
    for (name, text) in [
        // The page is for publishing, so it lists only measurements.
        ("results.md", page(results, &[])),
        ("results.json", format!("{:#}\n", document(results))),
        ("requests.svg", duel_chart(results)),
        ("latency.svg", latency_chart(results)),
        ("growth.svg", chart::growth(&results.label(), &results.growth)),
    ] {
        output::save(&directory.join(name), &text)?;
    }
    Ok(())
}

/// All results and the goals, as JSON.
pub(super) fn document(results: &Results) -> Value {
    let mut document = json!(results);
    document["goals"] = json!(goals::judge(results));
    document
}

/// All results and these goals, in Markdown.
pub(super) fn page(results: &Results, goals: &[Goal]) -> String {
    let mut page = preface(results);
    let mut section = |title: &str, text: &str, head: &[&str], rows: Vec<Vec<String>>| {
        if !rows.is_empty() {
            let table = table::render(head, &rows);
            page += &format!("\n## {title}\n\n{text}\n\nOn {}:\n\n{table}", results.label());
        }
    };
    let goals = goals.iter().map(goal).collect();
    section("Goals", VERDICTS, &["goal", "measured", "target", "verdict"], goals);
    section(
        "CPU time per request",
        DUELS,
        &["job", "peer", "Turnpike µs", "peer µs", "Turnpike / peer", "rounds"],
        results.duels.iter().map(duel).collect(),
    );
    section(
        "First requests",
        FIRST_USES,
        &FIRST_USE_COLUMNS,
        results.first_uses.iter().map(first_use).collect(),
    );
    section("Light loads", LIGHT, &LIGHT_COLUMNS, results.light.iter().map(light).collect());
    section("Without requests", IDLE, &IDLE_COLUMNS, results.idle.iter().map(idle).collect());
    section(
        "Latency at fixed rates",
        LATENCY,
        &["of nginx's capacity", "requests/s", "gateway", "keeps up", "p50 ms", "p99 ms", "CPU µs"],
        results.latencies.iter().map(latency).collect(),
    );
    section(
        "Latency during background work",
        "Each gateway receives 2,000 requests per second, and has one core for all its threads.",
        &["gateway", "work", "p99 ms", "maximum ms", "failed requests"],
        results.disturbed.iter().map(disturbed).collect(),
    );
    section(
        "Overload",
        "Clients give up after two seconds. Outcomes are in percent of the gateway's capacity, and \
         exclude the onset of the overload unless stated otherwise.",
        &OVERLOAD_COLUMNS,
        results.overloads.iter().map(overload).collect(),
    );
    section(
        "Other figures",
        "Each figure is for Turnpike, unless its row names other software.",
        &["job", "figure", "measured"],
        results.figures.iter().map(figure).collect(),
    );
    section(
        "Growth",
        GROWTH,
        &["sizes", "cost", "at these sizes", "slope", "needed"],
        results.growth.iter().map(series).collect(),
    );
    page
}

fn preface(results: &Results) -> String {
    let peers = results.peers.iter().map(|(name, version)| format!("- {name} {version}\n"));
    let skipped = results.skipped.iter().map(|what| format!("- Skipped: {what}\n"));
    let failed = results.failed.iter().map(|what| format!("- **Failed**: {what}\n"));
    format!(
        "# Turnpike compared with its peers\n\nUnless stated otherwise, each job uses one worker, \
         {CONNECTIONS} connections and 1 KB responses.\n\
         Each figure is the median of several {} s rounds, followed by the range.\n\n{}",
        results.round_seconds,
        peers.chain(skipped).chain(failed).collect::<String>(),
    )
}

fn goal(goal: &Goal) -> Vec<String> {
    let target = match goal.target {
        Target::AtMost(limit) => format!("at most {limit}"),
        Target::AtLeast(limit) => format!("at least {limit}"),
    };
    let verdict = goal.is_met.map_or("not measured", |met| if met { "met" } else { "**missed**" });
    vec![goal.name.clone(), goal.measured.map(range).unwrap_or_default(), target, verdict.into()]
}

fn duel(Duel { title, peer, costs, .. }: &Duel) -> Vec<String> {
    let (ours, theirs) = (short(costs.turnpike_us.median), short(costs.peer_us.median));
    vec![title.clone(), (*peer).into(), ours, theirs, range(costs.ratio), costs.rounds.to_string()]
}

const FIRST_USES: &str = "Before the rounds above, each caller sends one request to each node.";
const FIRST_USE_COLUMNS: [&str; 3] = ["job", "CPU µs of all nodes", "MiB of one node"];

fn first_use(one: &FirstUse) -> Vec<String> {
    vec![one.title.clone(), short(one.cpu_us), one.resident_mib.to_string()]
}

const LIGHT: &str = "Requests arrive at random times. Both gateways have two workers, and run at the same time on one core. \
    Counts are per request, and include background work. Latency is in addition to that without a gateway.";
const LIGHT_COLUMNS: [&str; 9] = [
    "job",
    "requests/s",
    "gateway",
    "CPU µs",
    "/ nginx",
    "p50 ms",
    "p99 ms",
    "wake-ups",
    "system calls",
];

fn light(one: &Light) -> Vec<String> {
    vec![
        one.title.clone(),
        one.rate.to_string(),
        one.gateway.to_owned(),
        short(one.cpu_us.median),
        one.over_nginx.map(range).unwrap_or_default(),
        short(one.added_p50_ms.median),
        range(one.added_p99_ms),
        short(one.wake_ups.median),
        one.system_calls.map(short).unwrap_or_default(),
    ]
}

const IDLE: &str = "The gateways of the light loads, before their first round. Counts are per second, and for all nodes.";
const IDLE_COLUMNS: [&str; 5] = ["job", "gateway", "CPU ms", "wake-ups", "system calls"];

fn idle(Idle { title, gateway, cpu_ms, wake_ups, system_calls }: &Idle) -> Vec<String> {
    let calls = system_calls.map(short).unwrap_or_default();
    vec![title.clone(), (*gateway).into(), short(*cpu_ms), short(*wake_ups), calls]
}

fn latency(one: &Latency) -> Vec<String> {
    vec![
        format!("{} %", one.percent),
        one.rate.to_string(),
        one.gateway.to_owned(),
        if one.keeps_up { "yes" } else { "no" }.to_owned(),
        short(one.p50_ms.median),
        range(one.p99_ms),
        short(one.cpu_us.median),
    ]
}

fn disturbed(Disturbed { gateway, work, p99_ms, max_ms, failed }: &Disturbed) -> Vec<String> {
    vec![(*gateway).into(), (*work).into(), range(*p99_ms), range(*max_ms), failed.to_string()]
}

const OVERLOAD_COLUMNS: [&str; 10] = [
    "workload",
    "gateway",
    "capacity, requests/s",
    "successful %",
    "per CPU second",
    "with the onset",
    "rejected %",
    "timed out %",
    "peak MiB",
    "elections",
];

fn overload(one: &Overload) -> Vec<String> {
    vec![
        one.workload.to_owned(),
        one.gateway.to_owned(),
        short(one.capacity.median),
        range(one.successful_percent),
        range(one.per_cpu_percent),
        range(one.with_onset_percent),
        range(one.rejected_percent),
        range(one.lost_percent),
        one.peak_mib.to_string(),
        one.elections.map(|count| count.to_string()).unwrap_or_default(),
    ]
}

fn figure(figure: &Figure) -> Vec<String> {
    vec![options::name(&figure.job), figure.name.to_owned(), range(figure.value)]
}

fn series(series: &Series) -> Vec<String> {
    let (sizes, costs): (Vec<_>, Vec<_>) =
        series.points.iter().map(|(size, cost)| (size.to_string(), short(*cost))).unzip();
    let bold = if series.is_steep() { "**" } else { "" };
    vec![
        format!("{} {}", sizes.join(", "), series.size),
        series.cost.to_owned(),
        costs.join(", "),
        format!("{bold}{}{bold}", series.describe()),
        slope::name(series.needed).to_owned(),
    ]
}

fn range(spread: Spread) -> String {
    let [median, min, max] = [spread.median, spread.min, spread.max].map(short);
    if min == max { median } else { format!("{median} ({min} to {max})") }
}

fn duel_chart(results: &Results) -> String {
    let panels = results.duels.chunk_by(|one, next| one.title == next.title).map(|duels| {
        let peers = duels.iter().map(|duel| (duel.peer, duel.costs.ratio.median.recip()));
        (duels[0].title.clone(), [(OURS, 1.0)].into_iter().chain(peers).collect())
    });
    let title = "CPU time per request, in multiples of Turnpike's; shorter is better";
    chart::bars(title, &results.label(), &panels.collect::<Vec<_>>())
}

fn latency_chart(results: &Results) -> String {
    let panels = results.latencies.chunk_by(|one, next| one.percent == next.percent).map(|all| {
        let bars =
            all.iter().filter(|one| one.keeps_up).map(|one| (one.gateway, one.p99_ms.median));
        (format!("{} % of nginx's capacity: {}/s", all[0].percent, all[0].rate), bars.collect())
    });
    let title = "p99 in ms of the gateways that keep up; shorter is better";
    chart::bars(title, &results.label(), &panels.collect::<Vec<_>>())
}
