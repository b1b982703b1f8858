//! Sets up Turnpike and its peers for one kind of request, with a number of callers and nodes.

use std::path::Path;

use futures_util::future::try_join_all;

use super::answers;
use super::arena::{Arena, CONNECTIONS, Side};
use super::job::Job;
use super::peers::{Peer, Proxy, Setup};
use super::results::FirstUse;
use crate::gateway::keys;
use crate::gateway::turnpike::Node;
use crate::jobs::{Kind, Listeners, Settings, Site};
use crate::load::{Call, Clients};
use crate::system::Stopwatch;
use crate::values::round;

/// Nodes report an occasional caller's usage once in this time. A shorter round would miss that work.
pub(super) const REPORT_SECONDS: u64 = 60;
/// Number of connections of [`Job::Crowd`] and [`Job::Slow`].
const CROWD: u32 = 2000;
/// Number of connections on which callers send their first requests.
const FIRST_CONNECTIONS: u32 = 250;

/// The load of some measurements.
#[derive(Clone, Copy)]
pub(super) struct Workload<'a> {
    pub(super) arena: &'a Arena,
    pub(super) job: Job,
    pub(super) kind: Kind,
    /// Number of keys or tokens, if the kind of request has them.
    pub(super) callers: u32,
    /// Number of processes of each gateway. They share one core, and each has the full connections.
    pub(super) nodes: u32,
}

/// A cluster and its load.
pub(super) struct Cluster {
    // Declared before the site, whose directory holds their data.
    _others: Vec<Node>,
    site: Site,
    pub(super) side: Side,
}

impl Workload<'_> {
    pub(super) fn title(self) -> String {
        let callers = self.kind.has_caller().then(|| format!("{} callers", self.callers));
        let nodes = (self.nodes > 1).then(|| format!("{} nodes", self.nodes));
        Vec::from_iter([Some(self.job.base().title()), callers, nodes].into_iter().flatten())
            .join(", ")
    }

    /// Starts the nodes, and checks their responses.
    pub(super) async fn start(self, program: &Path) -> anyhow::Result<Cluster> {
        let fixture = &self.arena.fixture;
        let settings = if self.job.is_light() { Settings::Usual } else { Settings::Quiet(1) };
        let site = fixture.site_for(self.kind, program, settings).await?;
        let (mut others, mut listeners) = (Vec::new(), vec![site.listeners]);
        for number in 2..=self.nodes {
            let (node, addresses) = fixture.join(&site, program, number).await?;
            listeners.push(addresses);
            others.push(node);
        }
        if self.kind.has_key() {
            keys::import(&site.admin, 0..self.callers, std::slice::from_ref(&site.key.plan))
                .await?;
        }
        let call = fixture.call(self.kind, &site, site.listeners)?;
        answers::check(fixture, self.kind, &call).await?;
        let pids = others.iter().chain([&site.node]).map(|node| node.process.pid()).rev().collect();
        Ok(Cluster { _others: others, side: self.side(call, pids, &listeners)?, site })
    }

    /// Starts a peer in the place of each node, checks its responses, and introduces the callers.
    pub(super) async fn imitate(
        self,
        peer: Peer,
        ours: &Cluster,
    ) -> anyhow::Result<(Vec<Proxy>, Side)> {
        let (arena, fixture, site) = (self.arena, &self.arena.fixture, &ours.site);
        let setup = if self.job.is_light() { Setup::Usual } else { Setup::WithKeys };
        let (setup, paths) = (setup(self.kind, self.callers), [site.api.path_of("plain")]);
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
        let pids = proxies.iter().flat_map(|proxy| &proxy.pids).copied().collect();
        let side = self.side(call, pids, &Vec::from_iter(proxies.iter().map(|it| it.listeners)))?;
        arena.prepare(peer, &side).await?;
        if peer != Peer::Relay {
            self.introduce(&side).await?;
        }
        Ok((proxies, side))
    }

    /// Spreads a call to the first of these listeners over all of them, and over all callers.
    fn side(self, mut call: Call, pids: Vec<u32>, all: &[Listeners]) -> anyhow::Result<Side> {
        let port = |to: &Listeners| if call.trust.is_some() { to.tls } else { to.plain }.port();
        call.other_port = all[1..].iter().map(port).collect();
        call.at_random = self.job.is_light();
        if self.kind.has_caller() {
            call.header.remove(0);
            call.callers = Some(self.arena.fixture.callers(self.kind, self.callers)?);
        }
        let each = if matches!(self.job, Job::Crowd | Job::Slow) { CROWD } else { CONNECTIONS };
        Ok(Side { pids, call, connections: each * self.nodes })
    }

    /// Sends each caller's first request to each node, and measures these requests.
    pub(super) async fn introduce(self, side: &Side) -> anyhow::Result<Option<FirstUse>> {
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
}
