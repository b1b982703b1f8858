//! What all jobs of a run share, and how gateways are put under load.

use std::path::PathBuf;

use anyhow::Context as _;

use super::job::Job;
use super::peers::{Peer, Proxy, Setup};
use super::results::Costs;
use crate::jobs::{Fixture, Kind, Site};
use crate::load::{Call, Load, Measured, Ready};

/// Number of connections of a load, unless its job is about another.
pub(super) const CONNECTIONS: u32 = 64;

/// The settings of a run.
pub(super) struct Arena {
    pub(super) fixture: Fixture,
    /// Another build of Turnpike to compare with.
    pub(super) baseline: Option<PathBuf>,
    /// Whether duels begin on new nodes, and so include the callers' first requests.
    pub(super) is_cold: bool,
    /// The peers that are wanted and there.
    pub(super) peers: Vec<Peer>,
    /// The directory that they are in, as an absolute path.
    pub(super) peers_in: PathBuf,
    /// Number of rounds of a figure that has a target.
    pub(super) rounds: u32,
    /// Number of callers in the jobs that have most.
    pub(super) callers: u32,
    /// Duration of a round, in seconds.
    pub(super) seconds: u64,
}

/// A gateway and its load.
#[derive(Clone)]
pub(super) struct Side {
    /// The processes whose CPU time counts.
    pub(super) pids: Vec<u32>,
    pub(super) call: Call,
    pub(super) connections: u32,
}

impl Arena {
    /// Number of rounds of a figure that has no target.
    pub(super) fn few_rounds(&self) -> u32 {
        self.rounds.div_ceil(3)
    }

    /// The proxies that do a job.
    pub(super) fn proxies(&self, job: Job) -> impl Iterator<Item = Peer> {
        self.peers.iter().copied().filter(move |peer| peer.does(job))
    }

    /// A node with one kind of request.
    pub(super) fn side(&self, kind: Kind, site: &Site) -> anyhow::Result<Side> {
        let call = self.fixture.call(kind, site, site.listeners)?;
        Ok(Side { pids: vec![site.node.process.pid()], call, connections: CONNECTIONS })
    }

    /// Starts a proxy that imitates `site`, for one kind of request.
    pub(super) async fn proxy(
        &self,
        peer: Peer,
        kind: Kind,
        site: &Site,
    ) -> anyhow::Result<(Proxy, Side)> {
        let paths = [site.api.path_of("plain")];
        let proxy =
            peer.start(&self.peers_in, &self.fixture, site, Setup::For(kind), &paths).await?;
        let call = self.fixture.call(kind, site, proxy.listeners)?;
        let side = Side { pids: vec![proxy.process.pid()], call, connections: CONNECTIONS };
        self.prepare(peer, &side).await?;
        Ok((proxy, side))
    }

    /// Gives Node two rounds in which it compiles its code.
    pub(super) async fn prepare(&self, peer: Peer, side: &Side) -> anyhow::Result<()> {
        if peer == Peer::Node {
            self.round(side, None).await?;
            self.round(side, None).await?;
        }
        Ok(())
    }

    /// One round of one gateway, at a fixed rate or at full speed; fails if a request failed.
    pub(super) async fn round(&self, side: &Side, rate: Option<u32>) -> anyhow::Result<Measured> {
        self.ready(side, rate, self.seconds).await?.measure().await
    }

    async fn ready(&self, side: &Side, rate: Option<u32>, seconds: u64) -> anyhow::Result<Ready> {
        let load = Load { connections: side.connections, seconds, rate };
        load.prepare(&side.call, &side.pids, &self.fixture.cores.load).await
    }

    /// Loads two gateways at the same time, so that whatever disturbs one disturbs the other.
    pub(super) async fn duel(
        &self,
        ours: &Side,
        peer: &Side,
        rounds: u32,
    ) -> anyhow::Result<Costs> {
        self.duel_for(ours, peer, rounds, self.seconds).await
    }

    /// The same with rounds of this duration.
    pub(super) async fn duel_for(
        &self,
        ours: &Side,
        peer: &Side,
        rounds: u32,
        seconds: u64,
    ) -> anyhow::Result<Costs> {
        let mut costs = Vec::new();
        for _ in 0..rounds {
            let (ours, peer) =
                tokio::join!(self.ready(ours, None, seconds), self.ready(peer, None, seconds));
            let (ours, peer) = (ours.context("Turnpike")?, peer.context("the peer")?);
            let (ours, peer) = tokio::join!(ours.measure(), peer.measure());
            costs.push((ours.context("Turnpike")?.cpu_us, peer.context("the peer")?.cpu_us));
        }
        Ok(Costs::of(&costs))
    }
}
