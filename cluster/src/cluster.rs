//! [`Cluster`], the handle by which an application uses a running node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::oneshot;

use crate::announcements;
use crate::catching_up;
use crate::clock::Clock;
use crate::feed::Watch;
use crate::health::{self, Health};
use crate::leadership;
use crate::leaving;
use crate::membership::{self, MemberStatus, MembershipError};
use crate::metrics::{self, Metrics};
use crate::network::MembershipChange;
use crate::node::Inner;
use crate::probes;
use crate::proposal::{self, Failure};
use crate::raft::{Command, Outcome};
use crate::read::ReadError;
use crate::roster::{self, MemberState, Roster};
use crate::settled::{self, Settled};
use crate::space;
use crate::token::{JoinToken, JoinTokenError};
use crate::transaction::{Committed, Condition, RESTORE_MARKER, TransactError, Transaction};
use crate::view::View;
use crate::{Index, NodeId};

/// A running node of a cluster. Clones are cheap and refer to the same node.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) inner: Arc<Inner>,
}

impl Cluster {
    /// This node's id.
    pub fn id(&self) -> NodeId {
        self.inner.id()
    }

    /// The cluster's id, drawn at random when it was bootstrapped.
    pub fn cluster(&self) -> u128 {
        self.inner.cluster_id()
    }

    /// The highest release level that this node's copy of the log records; 0 if there is none.
    /// Messages, documents and files that only nodes of a level can read must wait for that level.
    ///
    /// A new cluster records its level at once. After an upgrade, the leader records the level within
    /// seconds once all members are running with it. The level never falls, and nodes of a lower one
    /// can't take part any more. This function may be called within [`Cluster::read`].
    pub fn recorded_level(&self) -> u32 {
        self.inner.recorded_level()
    }

    /// The address on which this node listens for other nodes.
    pub fn address(&self) -> SocketAddr {
        self.inner.address
    }

    /// Whether the data directory held no member when this node was started.
    pub fn was_new(&self) -> bool {
        self.inner.was_new
    }

    /// Whether this start of the node has created the cluster.
    pub fn has_bootstrapped(&self) -> bool {
        self.inner.has_bootstrapped
    }

    /// Waits until this node has caught up with the cluster, for an application that starts. Commits
    /// do not wait for this node to [settle](Self::settled) meanwhile.
    ///
    /// Returns `false` if the node has data of its own and reaches no majority.
    /// [`Health::is_behind`] then reports when that data is known to be outdated.
    pub fn caught_up(&self) -> BoxFuture<'_, Result<bool, ReadError>> {
        let waiting = self.inner.run(catching_up::wait(Arc::clone(&self.inner)));
        Box::pin(async { waiting.await.unwrap_or(Err(ReadError::Stopped)) })
    }

    /// Derives a 32-byte key for the application's own use. Every node of the cluster derives the
    /// same key for a label; nobody without the cluster's secret can. A rotation of the secret changes
    /// the key. Within [`Cluster::read`], use [`Cluster::derive_key_at`] instead.
    pub fn derive_key(&self, label: &str) -> [u8; 32] {
        let secrets = &self.inner.secrets;
        match secrets.next {
            Some(_) => self.read(|view| secrets.current(view.state)).key(label),
            None => secrets.first.key(label),
        }
    }

    /// Creates a token with which one node that lacks the cluster's secret can join, once, within
    /// `valid`; at most [`MAX_VALIDITY`](crate::MAX_VALIDITY).
    pub fn join_token(&self, valid: Duration) -> Result<JoinToken, JoinTokenError> {
        let current = self.read(|view| self.inner.secrets.current(view.state));
        JoinToken::make(&current.secret, &Clock::system(), valid)
    }

    /// Exempts changes from [`Config::reserve`](crate::Config::reserve): while less than that is
    /// free on the disk, transactions that only change documents whose keys begin with one of these
    /// texts are still accepted, until three quarters of the reserve are used. They should be few
    /// and small. Only the first call has an effect; the nodes of a cluster should all make it.
    pub fn exempt_from_reserve<T: Into<String>>(&self, beginnings: impl IntoIterator<Item = T>) {
        let beginnings = beginnings.into_iter().map(Into::into).collect();
        if self.inner.exempt.set(beginnings).is_err() {
            tracing::debug!("ignoring a second list of keys that may use the reserved disk space");
        }
    }

    /// Commits a transaction, from any node. When this returns, the node's own copy has applied it.
    ///
    /// Retries by itself while the leader changes. A transaction is applied at most once, however
    /// often it is sent.
    pub fn transact(
        &self,
        transaction: Transaction,
    ) -> BoxFuture<'_, Result<Committed, TransactError>> {
        Box::pin(async move {
            transaction.check()?;
            // While a backup is being restored, nothing else may change documents.
            let fence = transaction.conditions.len();
            let fenced = transaction.when(Condition::Absent(RESTORE_MARKER.to_owned()));
            match self.commit(fenced).await {
                Err(TransactError::Conflict { condition, .. }) if condition == fence => {
                    Err(TransactError::Restoring)
                }
                made => made,
            }
        })
    }

    /// Commits a transaction without checking its size, and even while a backup is being restored.
    pub(crate) fn commit(
        &self,
        transaction: Transaction,
    ) -> BoxFuture<'_, Result<Committed, TransactError>> {
        Box::pin(async move {
            let command =
                Command::Transact { id: rand::random(), since: self.inner.applied(), transaction };
            let within = proposal::timeout(&self.inner, &command);
            let seconds = within.as_secs();
            let inner = Arc::clone(&self.inner);
            let proposed = self.inner.run(async move {
                let outcome = proposal::propose(&inner, command, within).await;
                if let Ok(Outcome::Committed { index } | Outcome::Conflict { index, .. }) = &outcome
                {
                    // Also after a conflict: the caller will read the documents that caused it.
                    if !inner.wait_applied(*index, inner.deadline(within)).await {
                        return Err(Failure::Unknown);
                    }
                }
                outcome
            });
            match proposed.await {
                Some(Ok(Outcome::Committed { index })) => Ok(Committed { index }),
                Some(Ok(Outcome::Conflict { condition, key, index })) => {
                    Err(TransactError::Conflict { condition, key, index })
                }
                Some(Err(Failure::NoSpace(why))) => Err(TransactError::NoSpace(why)),
                Some(Err(Failure::Unavailable)) => Err(TransactError::Unavailable { seconds }),
                Some(
                    Ok(
                        Outcome::Nothing
                        | Outcome::Node(_)
                        | Outcome::NodeTaken(_)
                        | Outcome::Group(_)
                        | Outcome::Expired,
                    )
                    | Err(Failure::Unknown),
                ) => Err(TransactError::Unknown { seconds }),
                Some(Err(Failure::Stopped)) | None => Err(TransactError::Stopped),
            }
        })
    }

    /// Reads this node's copy, as of one commit. Commits are not applied while `look` runs.
    pub fn read<T>(&self, look: impl FnOnce(&View<'_>) -> T) -> T {
        look(&View { state: &self.inner.state.read() })
    }

    /// Waits until this node has applied everything that was committed, on any node, before this
    /// call. A [`read`](Self::read) that follows is linearizable.
    pub fn fresh(&self) -> BoxFuture<'_, Result<Index, ReadError>> {
        Box::pin(async move {
            let (reader, answer) = oneshot::channel();
            self.inner.readers.send(reader).await.map_err(|_| ReadError::Stopped)?;
            match answer.await {
                Ok(Some(index)) => Ok(index),
                Ok(None) => {
                    Err(ReadError::Unavailable { seconds: self.inner.timing.read.as_secs() })
                }
                Err(_) => Err(ReadError::Stopped),
            }
        })
    }

    /// Follows the changes after the index `after`.
    pub fn watch(&self, after: Index) -> Watch {
        self.inner.feed.watch(after)
    }

    /// Reports that the application has processed everything up to `index`.
    pub fn processed(&self, index: Index) {
        self.inner.processed.send_if_modified(|known| {
            let further = index > *known;
            *known = index.max(*known);
            further
        });
    }

    /// Waits until every live member has processed everything up to `index`, and returns the
    /// members that have not.
    pub fn settled(&self, index: Index, within: Duration) -> BoxFuture<'_, Settled> {
        Box::pin(async move {
            let inner = Arc::clone(&self.inner);
            let settled =
                self.inner.run(async move { settled::settled(&inner, index, within).await });
            settled
                .await
                .unwrap_or_else(|| Settled { lagging: vec![self.id()], absent: Vec::new() })
        })
    }

    /// The current metrics of this node.
    pub fn metrics(&self) -> Metrics {
        metrics::metrics(&self.inner)
    }

    /// Whether this node leads, as far as it knows. Another one may have followed it already, so what
    /// only a leader does still needs the conditions of its transactions.
    pub fn leads(&self) -> bool {
        self.inner.leads() && self.inner.has_leader()
    }

    /// The leader, if this node knows one that reaches a majority of the voters.
    pub fn leader(&self) -> Option<NodeId> {
        self.inner.leader().map(|(node, _)| node).filter(|_| self.inner.has_leader())
    }

    /// Paces a job that runs on the leader: waits until a whole number of intervals has passed since
    /// this node [started](Self::started), and again until it [leads](Self::leads).
    pub async fn leader_tick(&self, interval: Duration) {
        let turn = || tokio::time::sleep_until(crate::pace::next(self.started(), interval));
        turn().await;
        while !self.leads() {
            turn().await;
        }
    }

    /// When this node started. Periodic jobs that count from then share their wake-ups.
    pub fn started(&self) -> tokio::time::Instant {
        self.inner.started
    }

    /// Whether the cluster can commit changes, and the measured delays. No other node is asked.
    pub fn health(&self) -> Health {
        health::health(&self.inner)
    }

    /// The free bytes on this node's disk, and the number below which it rejects changes.
    pub fn disk_space(&self) -> (u64, u64) {
        (self.inner.disk.free(), space::required(&self.inner))
    }

    /// The time to add to a timeout that is meant for a local network and covers a commit or a
    /// linearizable read. All timeouts of this crate include it already.
    pub fn allowance(&self) -> Duration {
        self.inner.allowance()
    }

    /// The status of all members. Each is asked for the index that it has applied.
    pub fn members(&self) -> BoxFuture<'_, Vec<MemberStatus>> {
        Box::pin(async move {
            let inner = Arc::clone(&self.inner);
            self.inner
                .run(async move { membership::statuses(&inner).await })
                .await
                .unwrap_or_default()
        })
    }

    /// The state and the release of each member. No other node is asked.
    pub fn roster(&self) -> Roster {
        roster::roster(&self.inner)
    }

    /// One member's state in the [roster](Self::roster); `None` if there is no such member.
    pub fn state_of(&self, node: NodeId) -> Option<MemberState> {
        self.inner.address_of(node).map(|_| roster::state_of(&self.inner, node))
    }

    /// Whether a node is no member, has stopped cleanly, or has been silent for at least `grace`.
    pub fn is_down_for(&self, node: NodeId, grace: Duration) -> bool {
        self.state_of(node).is_none_or(|state| state.is_down_for(grace))
    }

    /// Asks the members that are up for their releases, if the [roster](Self::roster) lacks them.
    /// That is the case only shortly after a member has joined, or this node has started.
    pub fn identify_members(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = Arc::clone(&self.inner);
            self.inner.run(async move { probes::identify(&inner).await }).await;
        })
    }

    /// The ids of all members, in order, including those that are down. No other node is asked.
    pub fn member_ids(&self) -> Vec<NodeId> {
        self.inner.member_ids()
    }

    /// The [members](Self::member_ids) other than this node.
    pub fn other_ids(&self) -> Vec<NodeId> {
        self.member_ids().into_iter().filter(|node| *node != self.id()).collect()
    }

    /// The `host:port` at which other nodes reach a member. No other node is asked.
    pub fn address_of(&self, node: NodeId) -> Option<String> {
        self.inner.address_of(node)
    }

    /// The ids of the members that probe all others, in order: all members of a cluster of up to
    /// nine, and otherwise the voters. A question that every node asks regularly should go only to
    /// these, or the number of messages grows with the square of the members.
    pub fn monitor_ids(&self) -> Vec<NodeId> {
        self.inner.monitors().into_iter().collect()
    }

    /// Time since a member last answered; `None` if there is no such member. Members are probed
    /// twice a second, by this node or by the [monitors](Self::monitor_ids). For a member that has
    /// never answered, the time since this node's start.
    pub fn silence(&self, node: NodeId) -> Option<Duration> {
        self.inner.address_of(node)?;
        Some(if node == self.inner.id() { Duration::ZERO } else { self.inner.silence(node) })
    }

    /// Makes a learner a voter, once it has caught up with the log.
    pub async fn promote(&self, node: NodeId) -> Result<(), MembershipError> {
        self.change(MembershipChange::Promote(node)).await
    }

    /// Removes a member, voter or learner.
    pub async fn remove(&self, node: NodeId) -> Result<(), MembershipError> {
        self.change(MembershipChange::Remove(node)).await
    }

    /// Whether the cluster would go on without this node, so that it can [`leave`](Self::leave).
    pub fn can_leave(&self) -> BoxFuture<'_, Result<(), MembershipError>> {
        let inner = Arc::clone(&self.inner);
        let checked = self.inner.run(async move { leaving::check(&inner).await });
        Box::pin(async { checked.await.unwrap_or_else(|| Err(MembershipError::stopped())) })
    }

    /// Hands leadership over and removes this node from the members. It has to be stopped then, and
    /// a node that joins with its data directory begins as a new one.
    ///
    /// Returns `false` if this is the last member: it stays one, and keeps its data.
    pub fn leave(&self) -> BoxFuture<'_, Result<bool, MembershipError>> {
        let inner = Arc::clone(&self.inner);
        let left = self.inner.run(async move { leaving::leave(&inner).await });
        Box::pin(async { left.await.unwrap_or_else(|| Err(MembershipError::stopped())) })
    }

    fn change(&self, change: MembershipChange) -> BoxFuture<'_, Result<(), MembershipError>> {
        let inner = Arc::clone(&self.inner);
        let changed = self.inner.run(async move { membership::change(&inner, change).await });
        Box::pin(async { changed.await.unwrap_or_else(|| Err(MembershipError::stopped())) })
    }

    /// Transfers leadership to another voter, if this node leads and another voter can take over.
    /// Writes are delayed meanwhile.
    ///
    /// [`Cluster::stop`] does so as well. A node that finishes other work before it stops calls
    /// this first.
    pub fn hand_over(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = Arc::clone(&self.inner);
            self.inner.run(async move { leadership::hand_over(&inner).await }).await;
        })
    }

    /// Returns when the cluster has removed this node. Its documents are outdated from then on and
    /// must not be served any more.
    pub async fn removed(&self) {
        let mut news = self.inner.removed.subscribe();
        // The sender lives as long as this handle.
        let _ = news.wait_for(|removed| *removed).await;
    }

    /// Records that this node has finished its work and has nothing left to report. The other nodes
    /// then count it as [stopped](MemberState::Stopped). Call [`Cluster::stop`] next.
    ///
    /// Returns whether the stop is recorded. That needs a majority, another member, and
    /// [`Tuning::keeps_member_records`](crate::Tuning).
    pub fn announce_stop(&self) -> BoxFuture<'_, bool> {
        let inner = Arc::clone(&self.inner);
        let announced = self.inner.run(async move { announcements::announce_stop(&inner).await });
        Box::pin(async { announced.await.unwrap_or_default() })
    }

    /// Stops this node; the other nodes go on. Calls on remaining clones return `Stopped` errors.
    pub fn stop(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.hand_over().await;
            let inner = Arc::clone(&self.inner);
            self.inner.run(async move { inner.end().await }).await;
        })
    }
}
