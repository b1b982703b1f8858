//! Growth with what the catalog holds: APIs, routes and API keys.

use std::net::SocketAddr;

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use reqwest::Method;
use serde_json::json;

use super::{REQUEST, Study, cpu_ms};
use crate::gateway::admin::{self, Api, Integration};
use crate::gateway::keys;
use crate::jobs::{Kind, Site};
use crate::load::EACH;
use crate::suite::answers;
use crate::suite::arena::Side;
use crate::suite::commands::names;
use crate::suite::goals;
use crate::suite::job::Job;
use crate::suite::peers::Setup;
use crate::suite::results::Duel;
use crate::suite::slope::{CONSTANT, LINEAR};

/// Numbers of APIs, each with the title of its duels with peers. One API is [`Job::Plain`].
const APIS: [(u32, Option<&str>); 4] =
    [(1, None), (100, Some("100 APIs")), (1000, None), (10_000, Some("10,000 APIs"))];
/// Numbers of routes. Each has two resources, of which an API may have 2,000.
const ROUTES: [u32; 3] = [9, 90, 900];
/// Numbers of API keys.
const KEYS: [u32; 3] = [1000, 10_000, 100_000];
/// Number of APIs that are created concurrently.
const CONCURRENT_CREATIONS: usize = 16;

/// APIs of one route, which are called in turn.
pub(super) async fn apis(study: &mut Study<'_>) -> anyhow::Result<()> {
    let (site, integration) = (study.arena.fixture.site().await?, integration(study));
    let (pids, mut paths) = ([site.node.process.pid()], Vec::new());
    let create = async |_| {
        let api = site.admin.create_large("bench", &integration, 1).await?;
        site.admin.deploy(&api).await?;
        anyhow::Ok(api.path_of("bench"))
    };
    let (client, metrics) = (admin::client()?, site.node.addresses.metrics);
    let scrape = async |_| {
        let answer = client.get(format!("http://{metrics}/metrics")).send().await?;
        Ok(answer.error_for_status()?.bytes().await?)
    };
    for (count, title) in APIS {
        study.grow_to(count, "APIs");
        let more = stream::iter(paths.len() as u32..count).map(create);
        paths.extend(more.buffer_unordered(CONCURRENT_CREATIONS).try_collect::<Vec<_>>().await?);
        let ours = over_paths(study, &site, &paths).await?;
        study.request(REQUEST, Kind::Plain, &ours).await?;
        if let Some(title) = title {
            beside_peers(study, title, &site, &ours, &paths).await?;
        }
        study.idle(CONSTANT, &pids).await?;
        study.call(("one more API, deployed, CPU ms", CONSTANT), &pids, create).await?;
        // It registers the failure counters of the new stages.
        let first = cpu_ms(&pids, scrape(0)).await?;
        study.record("first scrape after they were added, CPU ms", LINEAR, first);
        study.call((names::SCRAPE, LINEAR), &pids, scrape).await?;
    }
    Ok(())
}

async fn beside_peers(
    study: &mut Study<'_>,
    title: &str,
    site: &Site,
    ours: &Side,
    paths: &[String],
) -> anyhow::Result<()> {
    let (arena, job) = (study.arena, Job::Apis);
    for peer in arena.proxies(job) {
        let setup = Setup::For(Kind::Plain);
        let proxy = peer.start(&arena.peers_in, &arena.fixture, site, setup, paths).await?;
        let mut side = Side { pids: vec![proxy.process.pid()], ..ours.clone() };
        side.call.url = each_path(proxy.listeners.plain);
        answers::check(&arena.fixture, Kind::Plain, &side.call).await.context(peer.name())?;
        arena.prepare(peer, &side).await?;
        let costs =
            arena.duel(ours, &side, goals::rounds(arena, job, peer)).await.context(peer.name())?;
        study.results.duels.push(Duel { job, title: title.to_owned(), peer: peer.name(), costs });
    }
    Ok(())
}

/// One API whose routes have a variable, and are called in turn.
pub(super) async fn routes(study: &mut Study<'_>) -> anyhow::Result<()> {
    let (site, integration) = (study.arena.fixture.site().await?, integration(study));
    let (pids, admin) = ([site.node.process.pid()], &site.admin);
    for count in ROUTES {
        study.grow_to(count, "routes");
        let import = async |_| admin.create_large("bench", &integration, count).await;
        let api: Api = import(0).await?;
        study
            .call(("deployment, CPU ms", LINEAR), &pids, async |_| admin.deploy(&api).await)
            .await?;
        let paths = (2..=count).map(|number| api.path_of(&format!("bench-{number}/7")));
        let ours = over_paths(study, &site, &paths.collect::<Vec<_>>()).await?;
        study.request(REQUEST, Kind::Plain, &ours).await?;
        let read = admin.call(Method::GET, &format!("/restapis/{}", api.id), json!({})).await?;
        let root = read["rootResourceId"].as_str().context("an API has a root")?;
        let root = format!("/restapis/{}/resources/{root}", api.id);
        let add = async |number: u32| {
            admin.call(Method::POST, &root, json!({ "pathPart": number.to_string() })).await
        };
        study.call(("one more resource, CPU ms", CONSTANT), &pids, add).await?;
        study.call(("import, CPU ms", LINEAR), &pids, import).await?;
    }
    Ok(())
}

/// Keys in one usage plan with throttle and quota.
pub(super) async fn keys(study: &mut Study<'_>) -> anyhow::Result<()> {
    let site = study.arena.fixture.site().await?;
    let (pids, plans) = ([site.node.process.pid()], [site.key.plan.clone()]);
    let mut imported = 0;
    for count in KEYS {
        study.grow_to(count, "API keys");
        keys::import(&site.admin, imported..count, &plans).await?;
        imported = count;
        let mut side = study.arena.side(Kind::Keyed, &site)?;
        study.request(REQUEST, Kind::Keyed, &side).await?;
        study.idle(CONSTANT, &pids).await?;
        let add = async |_| site.admin.key_in(plans[0].clone()).await;
        study.call(("one more key in the plan, CPU ms", CONSTANT), &pids, add).await?;
        side.call.header = vec![format!("x-api-key: {EACH}")];
        let side = study.vary(side, &Vec::from_iter((0..count / 100).map(keys::value))).await?;
        study.request("request, 1 % of keys in use / a small node's", Kind::Keyed, &side).await?;
    }
    Ok(())
}

fn integration(study: &Study<'_>) -> Integration {
    Integration::HttpProxy(format!("http://{}/", study.arena.fixture.upstream.address))
}

/// A load that calls these paths in turn.
async fn over_paths(study: &Study<'_>, site: &Site, paths: &[String]) -> anyhow::Result<Side> {
    let mut side = study.arena.side(Kind::Plain, site)?;
    side.call.url = each_path(site.listeners.plain);
    let side = study.vary(side, paths).await?;
    answers::check(&study.arena.fixture, Kind::Plain, &side.call).await?;
    Ok(side)
}

fn each_path(gateway: SocketAddr) -> String {
    format!("http://{gateway}{EACH}")
}
