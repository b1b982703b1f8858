//! CPU time per request, beside each peer that can do the same job.

use std::path::Path;

use futures_util::future::try_join_all;

use super::arena::{Arena, CONNECTIONS, Side};
use super::job::Job;
use super::peers::{KEYS, Peer, Setup};
use super::results::{Costs, Duel, FirstUse, OPEN, Results};
use super::{answers, goals};
use crate::gateway::keys;
use crate::gateway::turnpike::Node;
use crate::jobs::{Kind, Listeners, Site};
use crate::load::{Call, Clients};
use crate::output;
use crate::system::Stopwatch;
use crate::values::round;

/// Number of connections of [`Job::Crowd`] and [`Job::Slow`].
const CROWD: u32 = 2000;
/// Number of connections on which callers send their first requests.
const FIRST_CONNECTIONS: u32 = 250;

/// The load of some duels.
#[derive(Clone, Copy)]
struct Workload<'a> {
    arena: &'a Arena,
    job: Job,
    kind: Kind,
    /// Number of keys or tokens, if the kind of request has them.
    callers: u32,
    /// Number of processes of each gateway. They share one core, and each has the full connections.
    nodes: u32,
}

/// A cluster and its load.
struct Cluster {
    // Declared before the site, whose directory holds their data.
    _others: Vec<Node>,
    site: Site,
    side: Side,
}

/// Runs the duels of a job on new nodes.
pub(super) async fn run(
    arena: &Arena,
    job: Job,
    kind: Kind,
    results: &mut Results,
) -> anyhow::Result<()> {
    let usual = Workload { arena, job, kind, callers: KEYS.min(arena.callers), nodes: 1 };
    if job == job.base() {
        return usual.run(results).await;
    }
    for (callers, nodes) in [(usual.callers, 3), (arena.callers, 1), (arena.callers, 3)] {
        let workload = Workload { callers, nodes, ..usual };
        output::remark(&workload.title());
        let done = workload.run(results).await;
        results.unless_failed(&workload.title(), done);
    }
    Ok(())
}

impl Workload<'_> {
    fn title(self) -> String {
        let callers = self.kind.has_caller().then(|| format!("{} callers", self.callers));
        let nodes = (self.nodes > 1).then(|| format!("{} nodes", self.nodes));
        Vec::from_iter([Some(self.job.base().title()), callers, nodes].into_iter().flatten())
            .join(", ")
    }

    async fn run(self, results: &mut Results) -> anyhow::Result<()> {
        let Workload { arena, job, .. } = self;
        let mut ours = Box::pin(self.start(&arena.fixture.program)).await?;
        results.first_uses.extend(self.introduce(&ours.side).await?);
        let duel = |peer, costs| Duel { job, title: self.title(), peer, costs };
        if let Some(program) = &arena.baseline {
            let baseline = Box::pin(self.start(program)).await?;
            self.introduce(&baseline.side).await?;
            results
                .duels
                .push(duel("baseline", self.duel(&ours.side, &baseline.side, arena.rounds).await?));
        }
        if let Some(kind) = plain_twin(self.kind) {
            let plain = Box::pin(Workload { kind, ..self }.start(&arena.fixture.program)).await?;
            results.duels.push(duel(OPEN, self.duel(&ours.side, &plain.side, arena.rounds).await?));
            return Ok(());
        }
        for (earlier, peer) in arena.proxies(job).enumerate() {
            if arena.is_cold && earlier > 0 {
                ours = Box::pin(self.start(&arena.fixture.program)).await?;
            }
            let what = format!("{}, beside {}", self.title(), peer.name());
            let costs = results.unless_failed(&what, Box::pin(self.beside(peer, &ours)).await);
            results.duels.extend(costs.map(|costs| duel(peer.name(), costs)));
        }
        Ok(())
    }

    async fn start(self, program: &Path) -> anyhow::Result<Cluster> {
        let fixture = &self.arena.fixture;
        let site = fixture.site_for(self.kind, program).await?;
        let (mut others, mut gateways) =
            (Vec::new(), vec![(site.node.process.pid(), site.listeners)]);
        for number in 2..=self.nodes {
            let (node, listeners) = fixture.join(&site, program, number).await?;
            gateways.push((node.process.pid(), listeners));
            others.push(node);
        }
        if self.kind.has_key() {
            keys::import(&site.admin, 0..self.callers, std::slice::from_ref(&site.key.plan))
                .await?;
        }
        let call = fixture.call(self.kind, &site, site.listeners)?;
        answers::check(fixture, self.kind, &call).await?;
        Ok(Cluster { _others: others, side: self.side(call, &gateways)?, site })
    }

    async fn beside(self, peer: Peer, ours: &Cluster) -> anyhow::Result<Costs> {
        let (arena, fixture, site) = (self.arena, &self.arena.fixture, &ours.site);
        let (setup, paths) =
            (Setup::WithKeys(self.kind, self.callers), [site.api.path_of("plain")]);
        let mut proxies = Vec::new();
        for _ in 0..self.nodes {
            proxies.push(peer.start(&arena.peers_in, fixture, site, setup, &paths).await?);
        }
        let mut call = fixture.call(self.kind, site, proxies[0].listeners)?;
        if peer == Peer::Relay {
            call = answers::for_relay(fixture, self.kind, call).await?;
        } else {
            answers::check(fixture, self.kind, &call).await?;
        }
        let gateways = Vec::from_iter(proxies.iter().map(|it| (it.process.pid(), it.listeners)));
        let side = self.side(call, &gateways)?;
        arena.prepare(peer, &side).await?;
        if peer != Peer::Relay {
            self.introduce(&side).await?;
        }
        self.duel(&ours.side, &side, goals::rounds(arena, self.job.base(), peer)).await
    }

    /// Spreads a call to the first of these processes over all of them, and over all callers.
    fn side(self, mut call: Call, gateways: &[(u32, Listeners)]) -> anyhow::Result<Side> {
        let port = |to: Listeners| if call.trust.is_some() { to.tls } else { to.plain }.port();
        call.other_port = gateways[1..].iter().map(|(_, listeners)| port(*listeners)).collect();
        if self.kind.has_caller() {
            call.header.remove(0);
            call.callers = Some(self.arena.fixture.callers(self.kind, self.callers)?);
        }
        let each = if matches!(self.job, Job::Crowd | Job::Slow) { CROWD } else { CONNECTIONS };
        Ok(Side {
            pids: gateways.iter().map(|(pid, _)| *pid).collect(),
            call,
            connections: each * self.nodes,
        })
    }

    /// Sends each caller's first request to each node, and measures these requests.
    async fn introduce(self, side: &Side) -> anyhow::Result<Option<FirstUse>> {
        if !self.kind.has_caller() || self.arena.is_cold {
            return Ok(None);
        }
        let (stopwatch, mut url) =
            (Stopwatch::start(&side.pids)?, reqwest::Url::parse(&side.call.url)?);
        let connections = FIRST_CONNECTIONS.min(self.callers);
        for port in url.port().iter().chain(&side.call.other_port) {
            anyhow::ensure!(url.set_port(Some(*port)).is_ok(), "{url} cannot have a port");
            let call = Call {
                url: url.to_string(),
                in_turn: true,
                other_port: Vec::new(),
                ..side.call.clone()
            };
            let (mut clients, each) =
                (Clients::of(&call)?.make(connections)?, self.callers.div_ceil(connections));
            try_join_all(clients.iter_mut().map(|client| client.repeat(each))).await?;
        }
        let cpu_us = stopwatch.used()?.as_secs_f64() * 1e6 / f64::from(self.callers * self.nodes);
        let resident_mib = crate::system::resident(side.pids[0])? >> 20;
        Ok(Some(FirstUse { title: self.title(), cpu_us: round(cpu_us), resident_mib }))
    }

    async fn duel(self, ours: &Side, peer: &Side, rounds: u32) -> anyhow::Result<Costs> {
        if self.kind.has_caller() && !self.arena.is_cold {
            // Rate limits and caches adapt to the callers first.
            self.arena.duel(ours, peer, rounds).await?;
        }
        self.arena.duel(ours, peer, rounds).await
    }
}

/// For a request that no peer can serve: the same request without the feature.
fn plain_twin(kind: Kind) -> Option<Kind> {
    match kind {
        Kind::Full => Some(Kind::Posted),
        Kind::HttpApiJwt => Some(Kind::HttpApi),
        Kind::Signed | Kind::Jwt | Kind::HttpApi | Kind::Logged | Kind::Traced => Some(Kind::Plain),
        _ => None,
    }
}
