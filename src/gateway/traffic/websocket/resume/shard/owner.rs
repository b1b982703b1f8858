//! The owner of a shard: commits one batch at a time, and moves the replicas between batches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde_bytes::ByteBuf;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};
use turnpike_cluster::NodeId;

use super::shared::{Local, Ownership, RETRY_PAUSE, Shard};
use super::{collector, upkeep};
use crate::websocket::resume::host::{Part, Request, Response};
use crate::websocket::resume::operation::{
    Batch, Conditions, FULL_MESSAGE, Operation, Pressure, Results,
};
use turnpike_model::connection::{Placement, ReplicaId};

/// Interval between checks of the connections' timeouts.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum advance of the shard's time in one batch. An outage must not expire connections.
const MAX_STEP: Duration = Duration::from_secs(2);
/// Time for which a backup may fail to respond before it is replaced.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for which a node that has failed is the last choice, and a failed move is not repeated.
const PENALTY: Duration = Duration::from_secs(5);
/// Pause after a failed attempt to replace a backup.
const REPAIR_PAUSE: Duration = Duration::from_millis(250);
/// Size at which a batch takes no further submissions, in bytes.
const FULL_BATCH: usize = 4 * FULL_MESSAGE;

/// Serves the shard whenever the placement makes this node its owner.
pub(super) async fn run(shard: &Shard) {
    loop {
        let moved = shard.moved.notified();
        let Some(mut owner) = Owner::start(shard) else {
            moved.await;
            continue;
        };
        while owner.step().await.is_some() {}
        shard.local.lock().ownership = None;
        shard.host().report(shard.number, BTreeMap::new());
        if shard.placement() == owner.placement.next(Vec::new()) {
            collector::abandon(shard, owner.placement.term);
        }
    }
}

/// One term of ownership.
struct Owner<'a> {
    shard: &'a Shard,
    placement: Placement,
    /// The backup, and every replica that a proposal with an unknown outcome names.
    followers: Vec<ReplicaId>,
    /// The batch that some followers may have applied, and those who wait for it.
    pending: Option<(Arc<Batch>, Vec<oneshot::Sender<Results>>)>,
    /// The time since which the followers have not accepted the pending batch.
    failing: Option<Instant>,
    needs_repair: bool,
    /// The ends of the nodes' penalties.
    penalties: BTreeMap<NodeId, Instant>,
    failed_move: Option<Instant>,
    last_batch: Instant,
    next_upkeep: Instant,
    pressure: Pressure,
}

impl<'a> Owner<'a> {
    fn start(shard: &'a Shard) -> Option<Self> {
        let placement = shard.placement();
        let Local { replica, ownership, .. } = &mut *shard.local.lock();
        let replica = replica.as_mut().filter(|replica| replica.term <= placement.term)?;
        let followers = placement.replicas.strip_prefix(&[shard.id_of(replica)])?.to_vec();
        replica.term = placement.term;
        *ownership = Some(Ownership { term: placement.term, ..Ownership::default() });
        // The supervisor surveys the nodes at once.
        shard.moved.notify_waiters();
        Some(Self {
            shard,
            placement,
            followers,
            pending: None,
            failing: None,
            needs_repair: false,
            penalties: BTreeMap::new(),
            failed_move: None,
            last_batch: Instant::now(),
            next_upkeep: Instant::now(),
            pressure: Pressure::Low,
        })
    }

    /// Returns `None` when the term has ended.
    async fn step(&mut self) -> Option<()> {
        let placement = Some(self.shard.placement()).filter(|it| it.term == self.placement.term)?;
        if placement.version != self.placement.version {
            self.followers = placement.replicas[1..].to_vec();
            self.placement = placement;
            self.failing = None;
            self.needs_repair = false;
        }
        if self.rearrange().await? {
            return Some(());
        }
        if self.pending.is_none() {
            self.prepare()?;
        }
        let Some((batch, _)) = &self.pending else {
            let _ = timeout_at(self.next_upkeep, self.shard.work.notified()).await;
            return Some(());
        };
        if let Some(pressure) = self.replicate(Arc::clone(batch)).await {
            self.commit()?;
            self.pressure = pressure.max(self.shard.account());
            // Without a backup, nothing else in a step has to wait.
            tokio::task::yield_now().await;
        } else {
            self.shard.owned(|_, ownership| ownership.is_confirmed = false)?;
            sleep(RETRY_PAUSE).await;
        }
        Some(())
    }

    /// Makes the next batch, if there is a reason for one.
    fn prepare(&mut self) -> Option<()> {
        let shard = self.shard;
        let is_due = Instant::now() >= self.next_upkeep;
        if is_due {
            self.next_upkeep = Instant::now() + UPKEEP_INTERVAL;
        }
        shard.owned(|replica, ownership| {
            let state = &replica.state;
            let conditions = Conditions {
                now: state.conditions.now + self.last_batch.elapsed().min(MAX_STEP),
                wall: shard.host().wall(),
                queue: shard.node.limits.resume.queue,
                pressure: self.pressure,
            };
            let mut upkeep = Vec::new();
            if is_due {
                upkeep = upkeep::expire(state, ownership, &shard.node.limits, conditions.now);
                shard.host().report(shard.number, upkeep::waiting(state));
            }
            if self.pressure == Pressure::Exceeded {
                upkeep.extend(upkeep::evict(state, shard.node.limits.memory));
            }
            let is_idle = ownership.inbox.is_empty() && upkeep.is_empty() && ownership.is_confirmed;
            if is_idle && (!is_due || state.is_empty()) {
                return;
            }
            let mut size = 0;
            let taken = std::iter::from_fn(|| {
                let next = (size < FULL_BATCH).then(|| ownership.inbox.pop_front())??;
                size += next.0.operations.iter().map(Operation::size).sum::<usize>();
                Some(next)
            });
            let (submissions, senders) = taken.unzip();
            let batch = Batch { index: state.index + 1, conditions, upkeep, submissions };
            self.pending = Some((Arc::new(batch), senders));
            self.last_batch = Instant::now();
        })
    }

    /// Returns the followers' highest pressure if all have applied the batch.
    async fn replicate(&mut self, batch: Arc<Batch>) -> Option<Pressure> {
        let shard = self.shard;
        if self.followers.is_empty() {
            let is_surveyed = shard.owned(|_, ownership| !ownership.ranking.is_empty())?;
            self.needs_repair = !(is_surveyed && shard.host().is_only_voter());
            return (!self.needs_repair).then_some(Pressure::Low);
        }
        let since = *self.failing.get_or_insert_with(Instant::now);
        let term = self.placement.term;
        let appends = self.followers.iter().map(async |&ReplicaId { node, id }| {
            if shard.host().is_silent(node) {
                return (node, Response::Absent);
            }
            let batch = Arc::clone(&batch);
            (node, shard.send(node, Request::Append { replica: id, term, batch }).await)
        });
        let mut highest = Some(Pressure::Low);
        for (node, response) in join_all(appends).await {
            match response {
                Response::Appended(pressure) => {
                    highest = highest.map(|highest| highest.max(pressure));
                    continue;
                }
                Response::Lost if since.elapsed() < BACKUP_TIMEOUT => {}
                Response::Rejected => self.needs_repair = true,
                _ => {
                    self.needs_repair = true;
                    self.penalties.insert(node, Instant::now() + PENALTY);
                }
            }
            highest = None;
        }
        highest
    }

    fn commit(&mut self) -> Option<()> {
        let (batch, senders) = self.pending.take()?;
        self.failing = None;
        self.needs_repair = false;
        self.shard.owned(|replica, ownership| {
            replica.state.apply(&batch, &mut |link, from| ownership.feeds.mark(link, from));
            replica.updated = Instant::now();
            ownership.is_confirmed = true;
            ownership.feeds.wake();
            for (submission, sender) in batch.submissions.iter().zip(senders) {
                if let Some(results) = replica.state.results(submission) {
                    // A sender that has stopped waiting repeats its submission.
                    let _ = sender.send(results);
                }
            }
            if !replica.state.ended.is_empty() {
                self.shard.ended.notify_one();
            }
        })
    }

    /// Takes one step towards the two best nodes. Returns whether the placement has changed.
    async fn rearrange(&mut self) -> Option<bool> {
        let host = self.shard.host();
        let (mut ranking, is_confirmed) =
            self.shard.owned(|_, it| (it.ranking.clone(), it.is_confirmed))?;
        let pause = if self.needs_repair { REPAIR_PAUSE } else { PENALTY };
        if ranking.is_empty() || self.failed_move.is_some_and(|time| time.elapsed() < pause) {
            return Some(false);
        }
        self.penalties.retain(|_, end| Instant::now() < *end);
        ranking.sort_by_key(|(node, _)| self.penalties.contains_key(node));
        let own = self.placement.replicas[0];
        let best_other = ranking.iter().map(|(node, _)| *node).find(|node| *node != own.node);
        let backup = self.placement.replicas.get(1).filter(|_| !self.needs_repair).copied();
        let replicas = match (best_other, backup) {
            (Some(best), Some(backup)) if best == backup.node => {
                if ranking[0].0 == own.node || !is_confirmed {
                    return Some(false);
                }
                Some(vec![backup, own])
            }
            (Some(best), _) => self.recruit(best).await.map(|backup| vec![own, backup]),
            (None, None) if !self.followers.is_empty() && host.is_only_voter() => Some(vec![own]),
            (None, _) => return Some(false),
        };
        let is_moved = match replicas {
            Some(replicas) => self.shard.place(&self.placement, replicas).await,
            None => false,
        };
        self.failed_move = (!is_moved).then(Instant::now);
        Some(is_moved)
    }

    /// Copies the state to a node, and makes it a follower. Operations wait meanwhile.
    async fn recruit(&mut self, node: NodeId) -> Option<ReplicaId> {
        let encoded = self.shard.owned(|replica, _| replica.encode())??;
        let _charge = self.shard.host().reserve(encoded.len());
        let transfer = self.shard.host().random();
        for (number, bytes) in encoded.chunks(FULL_MESSAGE).enumerate() {
            let part = Part {
                transfer,
                term: self.placement.term,
                offset: number * FULL_MESSAGE,
                total: encoded.len(),
                bytes: ByteBuf::from(bytes),
            };
            match self.shard.send(node, Request::Install(part)).await {
                Response::Installed(None) => {}
                Response::Installed(Some(id)) => {
                    let replica = ReplicaId { node, id };
                    if !self.followers.contains(&replica) {
                        self.followers.push(replica);
                    }
                    return Some(replica);
                }
                _ => break,
            }
        }
        self.penalties.insert(node, Instant::now() + 2 * PENALTY);
        None
    }
}
