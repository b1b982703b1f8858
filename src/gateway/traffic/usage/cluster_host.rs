//! Quotas in the real cluster.

use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use turnpike_cluster::{MemberState, Message, NodeId, RosterEntry};

use super::days::calendar::Reading;
use super::days::clocks::{ClockReplies, Offset};
use super::days::day::Day;
use super::days::open_day::Voters;
use super::host::{Host, Members};
use super::quota::journal::JournalFile;
use super::quota::ledger::Ledger;
use super::rates::rate_limiter::RateLimiter;
use super::report::Report;
use turnpike_catalog::usage::Allowances;
use turnpike_catalog::{Catalog, Documents, Edit, Error, Feature, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// Timeout for a reply that needs no commit.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);
/// Time that the leader has for a report, and for each of its lines.
const REPORT_TIMEOUT: (Duration, Duration) = (Duration::from_secs(1), Duration::from_millis(1));
/// Number of plans in which a node looks for allowances.
const SAMPLED_PLANS: usize = 100;

/// The ledger of a running node.
pub(crate) type ClusterLedger = Ledger<ClusterHost, JournalFile>;

pub(crate) struct ClusterHost {
    pub(crate) catalog: Catalog,
    pub(crate) limiter: RateLimiter,
    /// The last result of [`Host::members`].
    members: Mutex<Members>,
}

/// Asks a node to give up its tokens of a key, in the terms of 0.4.0. The reply says whether it had any.
#[derive(Serialize, Deserialize)]
pub(super) struct RecallTokens(pub(super) UsagePlanId, pub(super) ApiKeyId);

impl Message for RecallTokens {
    const NAME: &'static str = "usage/tokens";
    type Reply = bool;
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
        Self {
            limiter: RateLimiter::new(catalog.cluster()),
            catalog,
            members: Mutex::new(Members { is_mixed: true, ..Members::default() }),
        }
    }
}

impl Host for ClusterHost {
    fn node(&self) -> NodeId {
        self.catalog.cluster().id()
    }

    fn members(&self) -> Members {
        let (roster, leader) = (self.catalog.cluster().roster(), self.catalog.cluster().leader());
        let mut known = self.members.lock();
        // Every joining member has an assumed release for a moment, which must not end all allowances.
        // A failed join keeps that release, so a starting node asks whether allowances were in use.
        let is_assumed = |it: &RosterEntry| it.is_release_assumed;
        let was_mixed = known.is_mixed
            && !(roster.members().iter().any(is_assumed) && self.read(has_allowances));
        let is_old = |it: &RosterEntry| {
            !Feature::USAGE_REPORTS.is_known_to(it) && (was_mixed || !it.is_release_assumed)
        };
        let has_majority = leader.is_some() && roster.has_majority();
        let down =
            roster.members().iter().filter(|it| it.state != MemberState::Serving || is_old(it));
        *known = Members {
            all: roster.members().iter().map(|member| member.id).collect(),
            down: down
                .map(|it| it.id)
                .filter(|it| has_majority || known.down.contains(it))
                .collect(),
            leader,
            is_voter: roster.get(self.node()).is_some_and(|own| own.is_voter),
            is_mixed: roster.members().iter().any(is_old),
        };
        known.clone()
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

    async fn recall(&self, plan: &UsagePlanId, key: &ApiKeyId) -> bool {
        let (cluster, message) = (self.catalog.cluster(), RecallTokens(plan.clone(), key.clone()));
        let roster = cluster.roster();
        let old = roster
            .members()
            .iter()
            .filter(|it| !Feature::USAGE_REPORTS.is_known_to(it))
            .map(|it| it.id);
        cluster
            .ask_each(&Vec::from_iter(old), &message, REPLY_TIMEOUT)
            .await
            .into_values()
            .any(|it| it)
    }
}

/// Whether a node has had allowances, which it takes only if no member runs a release before 0.5.0.
fn has_allowances(documents: &Documents<'_>) -> bool {
    documents.piece(&keys::usage_plans(), None, SAMPLED_PLANS).iter().any(|plan| {
        let found = documents.get::<Allowances>(&keys::allowances(&UsagePlanId::new(plan.name())));
        found.ok().flatten().is_some_and(|it| !it.value.0.is_empty())
    })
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
