//! Jobs that other commands measure: how they are called, and which of their figures are taken.

use std::path::Path;
use std::process::Stdio;

use anyhow::Context as _;
use serde_json::Value;
use tokio::process::Command;

use super::arena::Arena;
use super::job::Job;
use super::peers::Peer;
use super::results::{Figure, Results};
use crate::process;
use crate::values::Spread;

/// The figures that have a target.
pub(super) mod names {
    pub(crate) const IDLE_SOCKET: &str = "Idle WebSocket, bytes";
    pub(crate) const IDLE_NODE: &str = "Memory of a new node, MiB";
    pub(crate) const SCRAPE: &str = "scrape of metrics, CPU ms";
    pub(crate) const IDLE_TUNNEL: &str = "Idle tunnel, bytes";
    pub(crate) const ECHO: &str = "Echo: CPU time / fastwebsockets'";
    pub(crate) const PUSH: &str = "Push on the owning node, CPU µs";
    pub(crate) const COMMITS: &str = "Commits a second / etcd's, 64 clients";
    pub(crate) const PLAIN_INSTRUCTIONS: &str = "Instructions of a plain request";
    pub(crate) const NO_WEB_ACL: &str = "Instructions of a request with a query";
    pub(crate) const WEB_ACL: &str = "Instructions of the same request with a web ACL";
    pub(crate) const TEMPLATE: &str = "The typical template, µs";
    pub(crate) const POLICY: &str = "A policy of ten statements, µs";
}

/// The figures of a job, each with its place in the command's output, as [`pick`] reads it.
fn figures(job: Job) -> &'static [(&'static str, &'static str)] {
    match job {
        Job::Websocket => &[
            (names::IDLE_SOCKET, "servers.Turnpike.bytes"),
            ("Idle WebSocket of fastwebsockets, bytes", "servers.fastwebsockets.bytes"),
            ("Idle WebSocket of actix-web-actors, bytes", "servers.actix.bytes"),
            ("Idle WebSocket of Node's ws, bytes", "servers.Node.bytes"),
            ("Echo, CPU µs", "servers.Turnpike.echo_cpu_us"),
            ("Echo of fastwebsockets, CPU µs", "servers.fastwebsockets.echo_cpu_us"),
            ("Echo of actix-web-actors, CPU µs", "servers.actix.echo_cpu_us"),
            ("Echo of Node's ws, CPU µs", "servers.Node.echo_cpu_us"),
            (names::ECHO, "servers.Turnpike.beside_fastwebsockets"),
        ],
        Job::Push => &[
            (names::PUSH, "requests.push, own node.cpu_us"),
            ("Push through another node, CPU µs of all", "requests.push, another node.cpu_us"),
        ],
        Job::Broadcast => &[("Until the last of 10,000 connections has it, ms", "last_ms")],
        Job::Commits => &[
            ("Commits a second", "commits.turnpike.per_second"),
            ("Commits a second of etcd", "commits.etcd.per_second"),
            (names::COMMITS, "ratios.commits, turnpike / etcd"),
            ("Commit, p99 ms", "commits.turnpike.p99_ms"),
            ("Commit of etcd, p99 ms", "commits.etcd.p99_ms"),
            ("Linearizable reads a second / etcd's", "ratios.reads, turnpike / etcd"),
            ("Sync of the bare disk, p50 ms", "disk_sync_ms.p50"),
        ],
        Job::Leases => &[
            ("Requests a second with an exact quota", "rounds.0.requests_per_second"),
            ("Commits a second for their leases", "rounds.0.commits_per_second"),
        ],
        Job::Deploys => &[
            ("Deployment until three nodes serve it, p50 ms", "deploy_ms.p50"),
            ("Deployment until three nodes serve it, p99 ms", "deploy_ms.p99"),
        ],
        Job::Start => &[
            ("First start, ms", "states.fresh.start_to_ready_ms"),
            (names::IDLE_NODE, "states.fresh.resident_mib"),
            ("Start with 100 APIs, ms", "states.started.start_to_ready_ms"),
        ],
        Job::Instructions => &[
            (names::PLAIN_INSTRUCTIONS, "jobs.plain.total"),
            ("Instructions of a request with a key", "jobs.keyed.total"),
            (names::NO_WEB_ACL, "jobs.no-web-acl.total"),
            (names::WEB_ACL, "jobs.web-acl.total"),
        ],
        _ => &[],
    }
}

/// Runs the command of a job. The figures of peers that are not there are left out.
pub(super) async fn run(arena: &Arena, job: Job, results: &mut Results) -> anyhow::Result<()> {
    if job == Job::Instructions && Command::new("valgrind").output().await.is_err() {
        results.skipped.push("instructions: valgrind is not installed".to_owned());
        return Ok(());
    }
    let mut command = command(arena, job)?;
    command.args(["--output", "json"]).stdin(Stdio::null());
    let document = serde_json::from_slice(&process::output_of_parent(command).await?)?;
    let figure = |&(name, place)| Some(Figure { job, name, value: pick(&document, place)? });
    let found: Vec<Figure> = figures(job).iter().filter_map(figure).collect();
    anyhow::ensure!(!found.is_empty(), "no figure in {document}");
    results.figures.extend(found);
    Ok(())
}

fn command(arena: &Arena, job: Job) -> anyhow::Result<Command> {
    let (rounds, seconds) = (arena.rounds, arena.seconds);
    // Each of their rounds has four measurements.
    let half = format!("--rounds {} --seconds {seconds}", rounds.div_ceil(2));
    let words = match job {
        Job::Websocket => format!("websocket --rounds {rounds} --seconds {}", 2 * seconds),
        Job::Push => format!("push {half}"),
        Job::Broadcast => format!("broadcast --rounds {}", 2 * rounds),
        Job::Commits => format!("commits {half}"),
        Job::Leases => format!("rates --nodes 3 --rounds 1 --seconds {}", 2 * seconds),
        Job::Deploys => format!("deploys --rotate --count {}", 40 * rounds),
        Job::Start => format!("idle --apis 100 --starts {rounds} --seconds {}", seconds - 1),
        Job::Instructions => {
            let jobs = "plain,keyed,no-web-acl,web-acl";
            format!("instructions --jobs {jobs} --requests 320 --accept --accepted")
        }
        _ => anyhow::bail!("no command measures {job:?}"),
    };
    let mut command = Command::new(std::env::current_exe().context("cannot find this program")?);
    command.args(words.split(' '));
    let scratch = arena.fixture.directory.path();
    let program = |peer: Peer| arena.peers.contains(&peer).then(|| peer.program(&arena.peers_in));
    match job {
        Job::Commits => {
            command.arg("--etcd").arg(program(Peer::Etcd).unwrap_or(scratch.join("no-etcd")));
            return Ok(command);
        }
        Job::Instructions => {
            command.arg(scratch.join("instructions.json"));
        }
        Job::Websocket => {
            if let Some(program) = program(Peer::Fastwebsockets) {
                command.arg("--fastwebsockets").arg(program);
            }
            if program(Peer::Node).is_some() {
                command.arg("--ws").arg(arena.peers_in.join("node"));
            }
        }
        _ => {}
    }
    command.arg("--turnpike").arg(&arena.fixture.program);
    Ok(command)
}

/// The number or spread at a place. Its steps are separated by dots; each is the beginning of a
/// member's name, an index, or the beginning of an element's first member, which names it.
fn pick(document: &Value, place: &str) -> Option<Spread> {
    let found = place.split('.').try_fold(document, |value, step| match (value, step.parse()) {
        (Value::Array(elements), Ok::<usize, _>(index)) => elements.get(index),
        (Value::Array(elements), _) => elements.iter().find(|element| {
            let name = element.as_object().and_then(|members| members.values().next()?.as_str());
            name.is_some_and(|name| name.starts_with(step))
        }),
        _ => Some(value.as_object()?.iter().find(|(name, _)| name.starts_with(step))?.1),
    })?;
    let values = match found {
        Value::Object(spread) => spread.values().map(Value::as_f64).collect::<Option<_>>()?,
        number => vec![number.as_f64()?],
    };
    Some(Spread::of(values))
}

/// Takes the figures of [`Job::Steps`] from what `cargo bench` has printed.
pub(super) fn steps(file: Option<&Path>, results: &mut Results) -> anyhow::Result<()> {
    let Some(file) = file else {
        results.skipped.push("steps: --steps names no output of `cargo bench`".to_owned());
        return Ok(());
    };
    let text = std::fs::read_to_string(file).with_context(|| file.display().to_string())?;
    for (name, bench) in [(names::TEMPLATE, "typical"), (names::POLICY, "resources")] {
        match median(&text, bench).map(|median| Spread::of([median])) {
            Some(value) => results.figures.push(Figure { job: Job::Steps, name, value }),
            None => results.skipped.push(format!("steps: the file has no row `{bench}`")),
        }
    }
    Ok(())
}

/// The median in a row of divan's table, in microseconds.
fn median(table: &str, bench: &str) -> Option<f64> {
    let row = table.lines().find(|row| row.split_whitespace().nth(1) == Some(bench))?;
    let (number, unit) = row.split('│').nth(2)?.trim().split_once(' ')?;
    let (_, factor) = [("ns", 1e-3), ("µs", 1.0), ("ms", 1e3)].iter().find(|one| one.0 == unit)?;
    Some(number.parse::<f64>().ok()? * factor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_found_by_names() {
        let spread = Spread::of([1.0, 2.0, 9.0]);
        let document = serde_json::json!({ "all": [
            { "name": "ours", "rate": 7, "ratio": null }, { "name": "etcd 3.4", "rate": spread },
        ] });
        for (place, expected) in [
            ("all.etcd.rate", Some(spread)),
            ("all.0.rate", Some(Spread::of([7.0]))),
            ("all.ours.ratio", None),
            ("all.nginx.rate", None),
        ] {
            assert_eq!(pick(&document, place), expected, "{place}");
        }
    }

    #[test]
    fn medians_of_steps_are_in_microseconds() {
        let table = "├─ typical_parsed  7 µs │ 9 µs │ 8.5 µs │ 8 µs │ 100 │ 100\n\
                     ╰─ typical  400 ns │ 2 µs │ 500 ns │ 600 ns │ 100 │ 100";
        let found = ["typical", "typical_parsed", "other"].map(|bench| median(table, bench));
        assert_eq!(found, [Some(0.5), Some(8.5), None]);
    }
}
