//! Quotas in the real cluster.

use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use turnpike_cluster::{MemberState, Message, NodeId};

use super::days::calendar::Reading;
use super::days::clocks::{ClockReplies, Offset};
use super::days::day::Day;
use super::days::open_day::Voters;
use super::host::{Host, Members};
use super::quota::journal::JournalFile;
use super::quota::ledger::Ledger;
use super::rates::rate_limiter::RateLimiter;
use super::report::Report;
use turnpike_catalog::{Catalog, Documents, Edit, Error};

/// Timeout for a reply that needs no commit.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);
/// Time that the leader has for a report, and for each of its lines.
const REPORT_TIMEOUT: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(1));

/// The ledger of a running node.
pub(crate) type ClusterLedger = Ledger<ClusterHost, JournalFile>;

pub(crate) struct ClusterHost {
    pub(crate) catalog: Catalog,
    pub(crate) limiter: RateLimiter,
    /// The last value of [`Members::down`].
    down: Mutex<Vec<NodeId>>,
}

/// Asks a node to report its counts and to give up its seat, because it is about to be removed.
#[derive(Serialize, Deserialize)]
pub(super) struct PrepareRemoval;

impl Message for PrepareRemoval {
    const NAME: &'static str = "usage/removal";
    type Reply = ();
}

/// Asks a node what its clock says, and which day it is.
#[derive(Serialize, Deserialize)]
pub(super) struct AskClock;

impl Message for AskClock {
    const NAME: &'static str = "usage/clock";
    /// Nanoseconds since 1970, and the day by the node's calendar.
    type Reply = (u64, Day);
}

impl ClusterHost {
    pub(super) fn new(catalog: Catalog) -> Self {
        Self { limiter: RateLimiter::new(catalog.cluster()), catalog, down: Mutex::default() }
    }
}

impl Host for ClusterHost {
    fn node(&self) -> NodeId {
        self.catalog.cluster().id()
    }

    fn members(&self) -> Members {
        let (roster, leader) = (self.catalog.cluster().roster(), self.catalog.cluster().leader());
        let has_majority = leader.is_some() && roster.has_majority();
        let mut down = self.down.lock();
        let absent = roster.members().iter().filter(|it| it.state != MemberState::Serving);
        *down = absent.map(|it| it.id).filter(|it| has_majority || down.contains(it)).collect();
        Members {
            all: roster.members().iter().map(|member| member.id).collect(),
            down: down.clone(),
            leader,
            is_voter: roster.get(self.node()).is_some_and(|own| own.is_voter),
        }
    }

    fn random(&self) -> u64 {
        rand::random()
    }

    fn delay(&self) -> Duration {
        self.catalog.allowance()
    }

    fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
        self.catalog.read(look)
    }

    async fn fresh(&self) -> Result<(), Error> {
        self.catalog.fresh().await
    }

    async fn commit(&self, edit: Edit) -> Result<u64, Error> {
        self.catalog.commit(edit).await
    }

    async fn send(&self, to: NodeId, report: &Report) -> bool {
        let within = REPORT_TIMEOUT.0 + REPORT_TIMEOUT.1 * report.lines.len() as u32 + self.delay();
        self.catalog.cluster().ask_each(&[to], report, within).await.found.len() == 1
    }
}

impl Voters for ClusterHost {
    async fn ask_clocks(&self, reading: Reading) -> ClockReplies {
        let cluster = self.catalog.cluster();
        let voters = cluster.roster().voter_ids();
        let asked = voters.iter().filter(|node| **node != cluster.id()).map(|&node| async move {
            let (theirs, day) = cluster.send(node, AskClock, REPLY_TIMEOUT).await.ok()?;
            // As in NTP, the other clock is taken to have been read halfway between call and answer.
            let own = reading.midpoint();
            let ahead = Offset::try_from(i128::from(theirs) - i128::from(own));
            Some((ahead.unwrap_or(if own < theirs { Offset::MAX } else { Offset::MIN }), day))
        });
        let answers = join_all(asked.collect::<Vec<_>>()).await.into_iter().flatten().collect();
        ClockReplies { answers, members: voters.len(), is_learner: !voters.contains(&cluster.id()) }
    }
}
