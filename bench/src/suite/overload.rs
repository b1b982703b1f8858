//! Successful responses per second while twice a gateway's capacity is offered to it.

use std::time::Duration;

use anyhow::Context as _;

use super::arena::{Arena, Side};
use super::job::Job;
use super::results::{OURS, Overload, Results, SHEDDING};
use crate::gateway::admin;
use crate::gateway::turnpike::{self, Addresses, Launch};
use crate::jobs::{Kind, Site, signature};
use crate::load::Load;
use crate::values::Spread;
use crate::{cores, system};

/// The offered rate, in multiples of the capacity.
const FACTOR: f64 = 2.0;
/// Number of connections. All peers' configurations allow this many.
const CONNECTIONS: u32 = 3500;
/// Duration of the overload, in rounds. Shedding starts only after a delay has persisted.
const LENGTH: u64 = 3;
/// Timeout for three nodes to become voters.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Turnpike's rows: name, `--shed-delay-ms` and request. An optimized node serves a plain request
/// from every connection within the default delay, so only a lower one shows the cost of shedding.
const NODES: [(&str, Option<&str>, Kind); 3] = [
    (OURS, None, Kind::Plain),
    (SHEDDING, Some("20"), Kind::Plain),
    ("Turnpike, shedding at 20 ms, with templates", Some("20"), Kind::Full),
];

/// Overloads each gateway in turn.
pub(super) async fn run(arena: &Arena, results: &mut Results) -> anyhow::Result<()> {
    for (name, delay, kind) in NODES {
        let mut command = cores::pinned(&arena.fixture.program, &arena.fixture.cores.gateway);
        command.envs(delay.map(|delay| ("TURNPIKE_SHED_DELAY_MS", delay)));
        let site = arena.fixture.site_by(command).await?;
        let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
        let _followers = followers(arena, &site, directory.path()).await?;
        let before = term(&site).await?;
        let mut overload = measure(arena, name, &arena.side(kind, &site)?).await?;
        overload.elections = Some(term(&site).await? - before);
        results.overloads.push(overload);
    }
    let site = arena.fixture.site().await?;
    for peer in arena.proxies(Job::Overload) {
        let (_proxy, side) = arena.proxy(peer, Kind::Plain, &site).await?;
        results.overloads.push(measure(arena, peer.name(), &side).await?);
    }
    Ok(())
}

/// Each round finds the capacity again, because the capacity of a shared machine drifts.
async fn measure(arena: &Arena, gateway: &'static str, side: &Side) -> anyhow::Result<Overload> {
    let mut rounds = Vec::new();
    for _ in 0..arena.few_rounds() {
        let capacity = arena.round(side, None).await?.found.rate;
        let rate = Some(((capacity * FACTOR) as u32).max(1));
        let load = Load { connections: CONNECTIONS, seconds: arena.seconds * LENGTH, rate };
        let (successes, others) = load.rates(&side.call, &arena.fixture.cores.load).await?;
        rounds.push([capacity, successes * 100.0 / capacity, others * 100.0 / capacity]);
    }
    let [capacity, successful_percent, rejected_percent] =
        [0, 1, 2].map(|at| Spread::of(rounds.iter().map(|round| round[at])));
    let peak = side.pids.iter().map(|pid| system::peak(*pid)).sum::<anyhow::Result<u64>>()?;
    let peak_mib = peak >> 20;
    Ok(Overload {
        gateway,
        capacity,
        successful_percent,
        rejected_percent,
        peak_mib,
        elections: None,
    })
}

/// Adds two voters on the load's cores. They would replace a leader that stops sending heartbeats.
async fn followers(
    arena: &Arena,
    site: &Site,
    directory: &std::path::Path,
) -> anyhow::Result<Vec<turnpike::Node>> {
    let mut nodes = Vec::new();
    for name in ["second", "third"] {
        let launch = Launch {
            program: &arena.fixture.program,
            data: directory.join(name),
            listen: Addresses::free(),
            join: Some(site.node.addresses.cluster),
            secret: turnpike::SECRET,
            cores: &arena.fixture.cores.load,
            workers: 1,
            root: Some(signature::ROOT),
        };
        nodes.push(launch.start().await?);
    }
    let voting = async {
        while site.admin.leader_of(3).await?.is_none() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(nodes)
    };
    tokio::time::timeout(JOIN_TIMEOUT, voting).await.context("the nodes did not become voters")?
}

/// The node's Raft term, which every election raises.
async fn term(site: &Site) -> anyhow::Result<u64> {
    let url = format!("http://{}/metrics", site.node.addresses.metrics);
    let metrics = admin::client()?.get(url).send().await?.text().await?;
    let value = metrics.lines().find_map(|line| line.strip_prefix("turnpike_raft_term "));
    value.and_then(|value| value.parse().ok()).context("the metrics have no Raft term")
}
