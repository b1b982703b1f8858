//! WebSocket tunnels and gRPC calls, beside nginx. Each job has a load without concurrency too, in
//! which nothing can be batched.

use std::net::Ipv4Addr;

use serde_json::json;

use super::arena::{Arena, CONNECTIONS, Side};
use super::commands::names;
use super::job::Job;
use super::peers::{Peer, Proxy, Setup};
use super::results::{Costs, Duel, Figure, Results};
use crate::gateway::admin::Api;
use crate::jobs::{Kind, Listeners, Pool, Site};
use crate::load::Call;
use crate::process::Process;
use crate::system;
use crate::values::Spread;
use crate::websocket::{Load, Target};

/// Number of idle tunnels. Each takes two of nginx's `worker_connections`.
const IDLE_TUNNELS: u32 = 3000;
/// Length of a call's message in each direction, in bytes.
const MESSAGE: usize = 200;

/// Both gateways in front of one upstream.
struct Gateways {
    site: Site,
    nginx: Proxy,
    _upstream: Process,
}

impl Gateways {
    /// Returns `None` without nginx.
    async fn start(arena: &Arena, job: Job, results: &mut Results) -> anyhow::Result<Option<Self>> {
        if !arena.peers.contains(&Peer::Nginx) {
            results.skipped.push(format!("{}: it needs nginx", job.title()));
            return Ok(None);
        }
        let fixture = &arena.fixture;
        let backend = if job == Job::Grpc { "grpc-upstream" } else { "websocket-yardstick" };
        let (upstream, address) = fixture.backend(backend).await?;
        let mut site = fixture.site().await?;
        let mut host = address.to_string();
        if job == Job::Grpc {
            let members = [("ProtocolVersion", "GRPC"), ("Matcher.GrpcCode", "0")];
            host = Pool::declare(
                site.node.addresses.admin,
                "bench",
                &[Ipv4Addr::LOCALHOST],
                address.port(),
                &members,
            )
            .await?;
        }
        site.api = deploy(&site, &host).await?;
        let setup = Setup::Passthrough(address.port());
        let nginx = Peer::Nginx.start(&arena.peers_in, fixture, &site, setup, &[]).await?;
        Ok(Some(Self { site, nginx, _upstream: upstream }))
    }

    fn both(&self) -> [(u32, Listeners); 2] {
        [
            (self.site.node.process.pid(), self.site.listeners),
            (self.nginx.process.pid(), self.nginx.listeners),
        ]
    }
}

async fn deploy(site: &Site, host: &str) -> anyhow::Result<Api> {
    let uri = format!("http://{host}/echo.Echo/Unary");
    let integration = json!({ "type": "http_proxy", "httpMethod": "ANY", "uri": uri });
    let method = json!({ "x-amazon-apigateway-integration": integration });
    let paths = json!({ "/grpc": { "post": method }, "/socket": { "get": method } });
    let info = json!({ "title": "passthrough", "version": "1" });
    let document = json!({ "openapi": "3.0.1", "info": info, "paths": paths });
    let api = Api { id: site.admin.import(document.to_string()).await?, resource: String::new() };
    site.admin.deploy(&api).await?;
    site.admin.throttle(&api, 1_000_000).await?;
    site.admin.pass_websockets(&api).await?;
    Ok(api)
}

fn duel(job: Job, load: &str, costs: Costs) -> Duel {
    Duel { job, title: format!("{}, {load}", job.title()), peer: Peer::Nginx.name(), costs }
}

/// Measures unary calls.
pub(super) async fn grpc(arena: &Arena, results: &mut Results) -> anyhow::Result<()> {
    let Some(gateways) = Gateways::start(arena, Job::Grpc, results).await? else { return Ok(()) };
    for (load, connections, streams) in [
        ("one at a time", 1, 1),
        ("64 connections", CONNECTIONS, 1),
        ("8 connections with 8 streams", CONNECTIONS, 8),
    ] {
        let [ours, nginx] = gateways.both().map(|(pid, listeners)| {
            let plain = arena.fixture.call(Kind::Http2, &gateways.site, listeners)?;
            let url = plain.url.replace("/plain", "/grpc");
            let call = Call {
                url,
                body_bytes: Some(MESSAGE),
                streams: Some(streams),
                grpc: true,
                ..plain
            };
            anyhow::Ok(Side { pids: vec![pid], call, connections })
        });
        results.duels.push(duel(Job::Grpc, load, arena.duel(&ours?, &nginx?, arena.rounds).await?));
    }
    Ok(())
}

/// Measures echoes, each of which passes the tunnel twice, and then the memory of idle tunnels.
pub(super) async fn tunnel(arena: &Arena, results: &mut Results) -> anyhow::Result<()> {
    let Some(gateways) = Gateways::start(arena, Job::Tunnel, results).await? else { return Ok(()) };
    let cores = &arena.fixture.cores.load;
    let [ours, nginx] = gateways.both().map(|(pid, listeners)| {
        let log = arena.fixture.directory.path().join(format!("load-{pid}.log"));
        (pid, Target { address: listeners.plain, path: gateways.site.api.path_of("socket"), log })
    });
    for (load, connections) in [("one at a time", 1), ("64 connections", CONNECTIONS)] {
        let cost = async |(pid, target): &(u32, Target)| {
            let stopwatch = system::Stopwatch::start(&[*pid])?;
            let echoes =
                Load { target, connections, seconds: Some(arena.seconds) }.echo(cores).await?;
            anyhow::Ok(stopwatch.used()?.as_secs_f64() * 1e6 / echoes.max(1) as f64)
        };
        let mut rounds = Vec::new();
        for _ in 0..arena.rounds {
            rounds.push(tokio::try_join!(cost(&ours), cost(&nginx))?);
        }
        results.duels.push(duel(Job::Tunnel, load, Costs::of(&rounds)));
    }
    for (name, (pid, target)) in
        [(names::IDLE_TUNNEL, &ours), ("Idle tunnel of nginx, bytes", &nginx)]
    {
        // The first half fills the memory that the gateway has freed before.
        let half = Load { target, connections: IDLE_TUNNELS / 2, seconds: None };
        let _first = half.hold(cores).await?;
        let before = system::resident(*pid)?;
        let _second = half.hold(cores).await?;
        let bytes =
            system::resident(*pid)?.saturating_sub(before) as f64 / f64::from(half.connections);
        results.figures.push(Figure { job: Job::Tunnel, name, value: Spread::of([bytes]) });
    }
    Ok(())
}
