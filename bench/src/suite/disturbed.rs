//! Latency at a fixed rate while a node does background work, and while nginx reloads.
//!
//! A gateway has one core for all its threads, so the background work competes with the worker.
//! Requests to a node have an API key of the plan that the imports fill, except during deployments.

use std::time::{Duration, Instant};

use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;

use super::arena::{Arena, CONNECTIONS};
use super::peers::{Peer, Setup};
use super::results::{Disturbed, OURS, Results};
use crate::gateway::admin::{self, Integration};
use crate::gateway::keys;
use crate::jobs::{Kind, Site};
use crate::load::{Call, Clients, EACH, Load};
use crate::values::Spread;

/// Requests per second.
const RATE: u32 = 2000;
/// Maximum duration of a round, in seconds.
const MAX_SECONDS: u64 = 600;
/// Number of routes of the large API, and of the locations that nginx reloads.
const ROUTES: u32 = 900;
/// Number of large APIs whose routes have metrics.
const SCRAPED_APIS: u32 = 10;
/// Number of API keys in one import.
const KEYS: u32 = 10_000;
/// Pause between two repetitions of some work.
const PAUSE: Duration = Duration::from_millis(100);

/// Measures all disturbances.
pub(super) async fn run(arena: &Arena, results: &mut Results) -> anyhow::Result<()> {
    let site = arena.fixture.site().await?;
    let (admin, call) = (&site.admin, arena.side(Kind::Keyed, &site)?.call);
    let mut study = Study { arena, results, gateway: OURS, call };
    study.measure("nothing", async || Ok(())).await?;

    let integration = Integration::HttpProxy(format!("http://{}/", arena.fixture.upstream.address));
    let large = admin.create_large("large", &integration, ROUTES).await?;
    admin.deploy(&large).await?;
    // The load calls the API that is deployed, so that a worker may have to drop its old stage.
    let keyed = std::mem::replace(&mut study.call, Call::get(large.url(site.listeners.plain)));
    study.measure("deploys 900 routes", async || admin.deploy(&large).await).await?;
    study.call = keyed;

    scraped(&mut study, &site, &integration).await?;

    let mut imported = 0;
    let import = async || {
        imported += KEYS;
        keys::import(admin, imported - KEYS..imported, std::slice::from_ref(&site.key.plan)).await
    };
    study.measure("imports 10,000 keys", import).await?;
    study.measure("commits until it builds a snapshot", async || snapshot(&site).await).await?;

    if arena.peers.contains(&Peer::Nginx) {
        let others = (1..ROUTES).map(|number| format!("/route-{number}"));
        let paths: Vec<_> = others.chain([site.api.path_of("plain")]).collect();
        let (programs, fixture) = (&arena.peers_in, &arena.fixture);
        let nginx = Peer::Nginx.start(programs, fixture, &site, Setup::Reloads, &paths).await?;
        let call = fixture.call(Kind::Plain, &site, nginx.listeners)?;
        let mut study = Study { gateway: Peer::Nginx.name(), call, ..study };
        study.measure("nothing", async || Ok(())).await?;
        study.measure("reloads 900 locations", async || nginx.process.signal(Signal::HUP)).await?;
    }
    Ok(())
}

/// The measurements of one gateway.
struct Study<'a> {
    arena: &'a Arena,
    results: &'a mut Results,
    gateway: &'static str,
    call: Call,
}

impl Study<'_> {
    /// Measures rounds in which some work is repeated. A round ends with a repetition.
    async fn measure(
        &mut self,
        work: &'static str,
        mut once: impl AsyncFnMut() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (arena, mut rounds) = (self.arena, Vec::new());
        for _ in 0..arena.rounds.div_ceil(2) {
            let load = Load { connections: CONNECTIONS, seconds: MAX_SECONDS, rate: Some(RATE) };
            let ready = load.prepare(&self.call, &[], &arena.fixture.cores.load).await?;
            let working = async {
                let begin = Instant::now();
                while begin.elapsed().as_secs() < arena.seconds {
                    once().await?;
                    tokio::time::sleep(PAUSE).await;
                }
                Ok(())
            };
            rounds.push(ready.during(working).await?);
        }
        let failed = rounds.iter().map(|round| round.failures).sum();
        // nginx closes idle connections when it reloads, and a request can cross that.
        anyhow::ensure!(failed == 0 || self.gateway != OURS, "{work}: {failed} requests failed");
        self.results.disturbed.push(Disturbed {
            gateway: self.gateway,
            work,
            p99_ms: Spread::of(rounds.iter().map(|round| round.p99)),
            max_ms: Spread::of(rounds.iter().map(|round| round.max)),
            failed,
        });
        Ok(())
    }
}

/// Measures scrapes of many series. Meanwhile, some routes get their first request, for which the
/// worker registers their series.
async fn scraped(
    study: &mut Study<'_>,
    site: &Site,
    integration: &Integration,
) -> anyhow::Result<()> {
    let file = study.arena.fixture.directory.path().join("routes");
    std::fs::write(&file, (2..=ROUTES).map(|at| format!("bench-{at}/1\n")).collect::<String>())?;
    let caller_of_new_api = async || {
        let api = site.admin.create_large("scraped", integration, ROUTES).await?;
        site.admin.deploy(&api).await?;
        let url = api.url_of(site.listeners.plain, EACH);
        let call = Call { each: Some(file.clone()), ..Call::get(url) };
        anyhow::Ok(Clients::of(&call)?.make(1)?.remove(0))
    };
    for _ in 0..SCRAPED_APIS {
        caller_of_new_api().await?.repeat(ROUTES).await?;
    }
    let (mut first_caller, client) = (caller_of_new_api().await?, admin::client()?);
    let url = format!("http://{}/metrics", site.node.addresses.metrics);
    let scrape = async || {
        let mut page = client.get(&url).send().await?.error_for_status()?;
        while page.chunk().await?.is_some() {}
        Ok(())
    };
    let once = async || {
        let first_calls = async {
            for _ in 0..10 {
                tokio::time::sleep(PAUSE / 5).await;
                first_caller.repeat(1).await?;
            }
            Ok(())
        };
        tokio::try_join!(scrape(), first_calls).map(drop)
    };
    study.measure("is scraped, with 9,000 routes", once).await
}

/// Commits small changes until the node has built a new snapshot.
async fn snapshot(site: &Site) -> anyhow::Result<()> {
    let latest = async || {
        let status = site.admin.call(Method::GET, "/_turnpike/cluster/status", json!({})).await?;
        anyhow::Ok(status["node"]["snapshot"].as_u64())
    };
    let (before, key) = (latest().await?, format!("/apikeys/{}", site.key.id));
    for number in 1_u32.. {
        let patch = json!({ "op": "replace", "path": "/description", "value": number.to_string() });
        site.admin.call(Method::PATCH, &key, json!({ "patchOperations": [patch] })).await?;
        if number.is_multiple_of(100) && latest().await? != before {
            break;
        }
    }
    Ok(())
}
