//! Successful responses per second while more than a gateway's capacity is offered to it.
//!
//! On a small machine, the load generator cannot send twice as many plain requests as a gateway
//! serves. The main workload therefore makes the gateway compress each response, which costs the
//! generator and the upstream almost nothing.

use std::time::Duration;

use anyhow::Context as _;
use serde_json::json;

use super::arena::{Arena, Side};
use super::job::Job;
use super::results::{COMPRESSED, OURS, Overload, Results};
use crate::gateway::admin::{self, Api};
use crate::gateway::turnpike::{self, Addresses, Launch};
use crate::jobs::{Kind, Site, signature};
use crate::load::{Call, Clients, DEADLINE, Load, Second};
use crate::upstream::{TEXT_BODY, TEXT_PATH};
use crate::values::Spread;
use crate::{cores, output, system};

/// The offered rate, in multiples of the capacity.
const FACTOR: f64 = 2.0;
/// Maximum number of connections. The peers' configurations allow this many.
const MAX_CONNECTIONS: u32 = 3500;
/// Connections beyond those that wait until the deadline, so that a request always finds one.
const SPARE_CONNECTIONS: u32 = 64;
/// Duration of the overload, in rounds.
const LENGTH: u64 = 5;
/// Number of those rounds in which the backlog builds up. They count only in one column.
const ONSET: u64 = 2;
/// Timeout for three nodes to become voters.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for which a gateway must be idle between rounds. Turnpike stops shedding after it.
const RECOVERY: Duration = Duration::from_secs(2);
/// Maximum number of such periods in which a gateway works off its backlog.
const MAX_RECOVERIES: u32 = 10;
/// The workload in which every connection sends a plain request as soon as it has a response.
const PLAIN: &str = "plain, all connections busy";

/// Overloads each gateway in turn. Each row gets a new process, so that its peak memory is its own.
pub(super) async fn run(arena: &Arena, results: &mut Results) -> anyhow::Result<()> {
    let rows = &mut results.overloads;
    rows.push(cluster(arena, (COMPRESSED, "Turnpike, shedding off"), Some("0")).await?);
    for workload in [COMPRESSED, PLAIN] {
        rows.push(cluster(arena, (workload, OURS), None).await?);
        let site = arena.fixture.site().await?;
        for peer in arena.proxies(Job::Overload) {
            let (proxy, mut side) = arena.proxy(peer, Kind::Plain, &site).await?;
            if workload == COMPRESSED {
                let url = format!("http://{}{TEXT_PATH}", proxy.listeners.plain);
                side.call = compressed(url).await?;
            }
            rows.push(measure(arena, (workload, peer.name()), &side).await?);
        }
    }
    Ok(())
}

/// The workload and the gateway.
type Row = (&'static str, &'static str);

/// Overloads the leader of three nodes, with this `--shed-delay-ms` or the default.
async fn cluster(arena: &Arena, row: Row, delay: Option<&str>) -> anyhow::Result<Overload> {
    let mut command = cores::pinned(&arena.fixture.program, &arena.fixture.cores.gateway);
    command.envs(delay.map(|delay| ("TURNPIKE_SHED_DELAY_MS", delay)));
    let site = arena.fixture.site_by(command).await?;
    let mut side = arena.side(Kind::Plain, &site)?;
    if row.0 == COMPRESSED {
        let api = compressing_api(arena, &site).await?;
        side.call = compressed(api.url_of(site.listeners.plain, "text")).await?;
    }
    let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
    let _followers = followers(arena, &site, directory.path()).await?;
    let before = term(&site).await?;
    let overload = measure(arena, row, &side).await?;
    Ok(Overload { elections: Some(term(&site).await? - before), ..overload })
}

async fn compressing_api(arena: &Arena, site: &Site) -> anyhow::Result<Api> {
    let uri = format!("http://{}{TEXT_PATH}", arena.fixture.upstream.address);
    let integration = json!({ "type": "http_proxy", "httpMethod": "GET", "uri": uri });
    let description = json!({
        "openapi": "3.0.1",
        "info": { "title": "compressed", "version": "1" },
        "x-amazon-apigateway-minimum-compression-size": 0,
        "paths": { "/text": { "get": { "x-amazon-apigateway-integration": integration } } },
    });
    let api =
        Api { id: site.admin.import(description.to_string()).await?, resource: String::new() };
    site.admin.deploy(&api).await?;
    site.admin.throttle(&api, 1_000_000).await?;
    Ok(api)
}

/// A request that accepts gzip. Fails unless the gateway compresses the response.
async fn compressed(url: String) -> anyhow::Result<Call> {
    let call = Call { header: vec!["Accept-Encoding: gzip".to_owned()], ..Call::get(url) };
    let (status, body) = Clients::of(&call)?.make(1)?.remove(0).fetch().await?;
    let (length, url) = (body.len(), &call.url);
    anyhow::ensure!(
        status == 200 && length < TEXT_BODY / 2,
        "expected a compressed response from {url}, but got {status} with {length} bytes"
    );
    Ok(call)
}

/// Each round finds the capacity again, because the capacity of a shared machine drifts.
async fn measure(arena: &Arena, (workload, gateway): Row, side: &Side) -> anyhow::Result<Overload> {
    let mut rounds = Vec::new();
    for _ in 0..arena.few_rounds() {
        let measured = arena.round(side, None).await?;
        let capacity = measured.found.rate;
        let rate = (workload == COMPRESSED).then_some(((capacity * FACTOR) as u32).max(1));
        let needed = |rate| rate * DEADLINE.as_secs() as u32 + SPARE_CONNECTIONS;
        let connections = rate.map_or(MAX_CONNECTIONS, needed).min(MAX_CONNECTIONS);
        let load = Load { connections, seconds: arena.seconds * LENGTH, rate };
        let all = load.flood(&side.call, &side.pids, &arena.fixture.cores.load).await?;
        recover(side).await?;
        let series: Vec<_> = all.iter().map(|second| second.successful).collect();
        output::remark(&format!("{gateway}, {workload}: successes in each second: {series:?}"));
        let steady = &all[(arena.seconds * ONSET) as usize..];
        let percent = |seconds: &[Second], count: fn(&Second) -> u32| {
            f64::from(seconds.iter().map(count).sum::<u32>()) * 100.0
                / (capacity * seconds.len() as f64)
        };
        let successful = percent(steady, |it| it.successful);
        let busy = steady.iter().map(|it| it.cpu_seconds).sum::<f64>() / steady.len() as f64;
        rounds.push([
            capacity,
            successful,
            successful * (capacity * measured.cpu_us / 1e6) / busy,
            percent(&all, |it| it.successful),
            percent(steady, |it| it.rejected),
            percent(steady, |it| it.lost),
        ]);
    }
    let column = |at: usize| Spread::of(rounds.iter().map(|round| round[at]));
    let peak = side.pids.iter().map(|pid| system::peak(*pid)).sum::<anyhow::Result<u64>>()?;
    Ok(Overload {
        workload,
        gateway,
        capacity: column(0),
        successful_percent: column(1),
        per_cpu_percent: column(2),
        with_onset_percent: column(3),
        rejected_percent: column(4),
        lost_percent: column(5),
        peak_mib: peak >> 20,
        elections: None,
    })
}

/// Waits until the gateway is idle, because it would reject the first requests of the next round.
async fn recover(side: &Side) -> anyhow::Result<()> {
    for _ in 0..MAX_RECOVERIES {
        let stopwatch = system::Stopwatch::start(&side.pids)?;
        tokio::time::sleep(RECOVERY).await;
        if stopwatch.used()? < RECOVERY / 10 {
            return Ok(());
        }
    }
    anyhow::bail!("the gateway was still busy {:?} after the overload", RECOVERY * MAX_RECOVERIES)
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
