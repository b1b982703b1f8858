//! Reserved concurrency, counted by the cluster.
//!
//! No node stores another node's invocations, so there is no owner to lose and no lease to renew.
//! Before a node starts invocations, it asks all other nodes how many they run (a *round*). Rounds
//! that overlap are ordered by tickets, as in Lamport's bakery algorithm: the later round counts
//! the invocations that the earlier one wants to start.
//!
//! A round is unnecessary while every node stays within its *share*, the reservation divided by
//! the number of nodes. A node that has seen this state admits up to its share without a message,
//! until another node's round claims more than a share.

mod ledger;
mod peers;
#[cfg(test)]
mod simulation;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use turnpike_cluster::{Cluster, NodeId};

use crate::error::InvokeError;
use crate::pool::{ConcurrencyPermit, Pool, reservation_exceeded};
use ledger::Ledger;
use peers::{Claim, NoUsage, Peers, Presence, Usage};
use turnpike_model::function::FunctionName;
use turnpike_observe::tasks;

/// Maximum number of one function's invocations that wait for the next round.
const MAX_WAITING: usize = 1000;
/// Pause after a round that rejected an invocation. It limits the messages that a flood causes.
const PAUSE: Duration = Duration::from_millis(10);

type Admission = Result<ConcurrencyPermit, InvokeError>;

/// One node's side of all reservations.
pub(super) struct Reservations<P = Cluster> {
    pool: Arc<Pool>,
    peers: P,
    /// Locked while an invocation is admitted, so that a reply cannot miss that invocation.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The highest ticket that this node has seen.
    ticket: u64,
    functions: HashMap<FunctionName, Function>,
}

#[derive(Default)]
struct Function {
    ledger: Ledger,
    /// The reservation that the latest invocation has seen.
    reserved: u32,
    waiting: Vec<oneshot::Sender<Admission>>,
    /// Whether a task runs rounds for the waiting invocations.
    has_task: bool,
}

impl Reservations {
    /// Starts to respond to the rounds of other nodes.
    pub(super) fn start(pool: &Arc<Pool>, cluster: &Cluster) -> Arc<Self> {
        let reservations = Self::new(pool, cluster.clone());
        let weak = Arc::downgrade(&reservations);
        cluster.receive(move |node, claim: Claim| {
            let usage = weak.upgrade().map(|it| it.respond(node, &claim)).unwrap_or_default();
            async move { usage }
        });
        reservations
    }
}

impl<P: Peers> Reservations<P> {
    fn new(pool: &Arc<Pool>, peers: P) -> Arc<Self> {
        Arc::new(Self { pool: Arc::clone(pool), peers, state: Mutex::default() })
    }

    /// Admits an invocation, unless all nodes together already run `reserved` of them.
    pub(super) async fn admit(self: &Arc<Self>, name: &FunctionName, reserved: u32) -> Admission {
        let nodes = self.peers.nodes();
        let admission = {
            let mut state = self.state.lock();
            let function = state.functions.entry(name.clone()).or_default();
            let running = self.pool.running(name);
            if nodes == 1
                || running >= reserved
                || function.ledger.is_free(running, reserved / nodes)
            {
                return self.pool.admit(name, Some(reserved));
            }
            if function.waiting.len() >= MAX_WAITING {
                return Err(reservation_exceeded());
            }
            let (sender, admission) = oneshot::channel();
            function.waiting.push(sender);
            function.reserved = reserved;
            if !std::mem::replace(&mut function.has_task, true) {
                tasks::spawn(Arc::clone(self).run_rounds(name.clone()));
            }
            admission
        };
        admission.await.unwrap_or_else(|_| Err(reservation_exceeded()))
    }

    /// Drops the state of the functions that are not `is_needed`. That costs a round at most.
    pub(super) fn retain(&self, is_needed: impl Fn(&FunctionName) -> bool) {
        self.state.lock().functions.retain(|name, function| function.has_task || is_needed(name));
    }

    fn respond(&self, node: NodeId, claim: &Claim) -> Usage {
        let name = FunctionName::new(&claim.function);
        let mut state = self.state.lock();
        state.ticket = state.ticket.max(claim.ticket);
        let running = self.pool.running(&name);
        let function = state.functions.entry(name).or_default();
        function.ledger.respond(self.peers.id(), running, node, claim)
    }

    /// Runs one round at a time, each for all invocations that have arrived since the last one.
    async fn run_rounds(self: Arc<Self>, name: FunctionName) {
        while let Some((claim, reserved, waiting)) = self.start_round(&name) {
            let usages = self.survey(&name, &claim).await;
            let (nodes, mut has_rejected) = (self.peers.nodes(), false);
            {
                let mut state = self.state.lock();
                let ledger = &mut state.functions.entry(name.clone()).or_default().ledger;
                let (wanted, limit) = ledger.end_round(reserved, nodes, usages);
                for (position, sender) in (0..).zip(waiting) {
                    let admission = match position < wanted {
                        true => self.pool.admit(&name, Some(limit)),
                        false => Err(reservation_exceeded()),
                    };
                    has_rejected |= admission.is_err();
                    // If the invocation is gone, dropping the permit frees its slot.
                    let _ = sender.send(admission);
                }
            }
            if has_rejected {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Returns the claim, the reservation and the invocations, or `None` if no invocation waits.
    fn start_round(
        &self,
        name: &FunctionName,
    ) -> Option<(Claim, u32, Vec<oneshot::Sender<Admission>>)> {
        let nodes = self.peers.nodes();
        let State { ticket, functions } = &mut *self.state.lock();
        let Function { ledger, reserved, waiting, has_task } = functions.get_mut(name)?;
        if waiting.is_empty() {
            *has_task = false;
            return None;
        }
        *ticket += 1;
        let (running, share) = (self.pool.running(name), *reserved / nodes);
        let wanted = reserved.saturating_sub(running).min(waiting.len() as u32);
        ledger.start_round(*ticket, wanted, share);
        let function = name.to_string();
        let claim = Claim { function, ticket: *ticket, total: running + wanted, share };
        Some((claim, *reserved, std::mem::take(waiting)))
    }

    /// Asks the other nodes. Returns `None` if this node is cut off from the majority.
    async fn survey(
        &self,
        name: &FunctionName,
        claim: &Claim,
    ) -> Option<Vec<(NodeId, Result<Usage, NoUsage>)>> {
        if !self.peers.has_majority() {
            return None;
        }
        let others = self.peers.others();
        let ask = |(node, presence): (NodeId, Presence)| async move {
            // If a silent node holds others' slots, the error shows whether its process has ended.
            let holds_more = || {
                let state = self.state.lock();
                state.functions.get(name).is_some_and(|it| it.ledger.known(node) > claim.share)
            };
            let usage = match presence {
                Presence::Lost => Err(NoUsage::Absent),
                Presence::Silent if !holds_more() => Err(NoUsage::Unknown),
                Presence::Silent | Presence::Live => self.peers.ask(node, claim.clone()).await,
            };
            (node, usage)
        };
        Some(join_all(others.into_iter().map(ask).collect::<Vec<_>>()).await)
    }
}
