//! Carries the counts of rate-based rules between nodes.
//!
//! [`Rates`] decides which requests to report, so a node without busy callers sends nothing. In a
//! small cluster, a node sends its reports to all others. In a large cluster, it sends them to one
//! monitor, which relays them in batches. A report is never repeated: a lost report lets additional
//! requests pass, whereas a duplicate would block a caller that is within its limit.

use std::collections::HashMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};
use turnpike_cluster::{Cluster, Message, SendError};
use turnpike_observe::clock::Clock;
use turnpike_observe::tasks::next_turn;
use turnpike_waf::{RateReport, Rates};

/// Minimum pause between a node's messages to another node.
const MIN_PAUSE: Duration = Duration::from_millis(25);
/// Pause for each member of the cluster, which limits a node to 500 messages a second.
const PAUSE_PER_NODE: Duration = Duration::from_millis(2);
/// Interval at which a node reads the membership and releases expired keys.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of reports that all nodes together send in one round.
const MAX_ROUND: usize = 2000;
/// Maximum number of reports that wait for the relay's next round.
const MAX_RELAYED: usize = 2 * MAX_ROUND;
/// Timeout for a message. With the pause, it limits the messages in flight.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for which a starting node that has rejected a message receives no other. If that node is a
/// relay, another one takes its place meanwhile.
const REJECTION_PAUSE: Duration = Duration::from_secs(2);

/// Reports, each with the node that counted its requests.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RuleCounts {
    reports: Arc<[(u64, RateReport)]>,
    /// Whether the receiver should relay the reports to all nodes.
    needs_relay: bool,
}

impl Message for RuleCounts {
    const NAME: &'static str = "waf/counts";
    type Reply = ();
}

/// The cluster as one node sees it.
pub(crate) struct View {
    /// Number of members that have not stopped cleanly.
    pub(crate) size: usize,
    /// Whether most voters are reachable.
    pub(crate) has_majority: bool,
    /// The reachable members in order, including this node.
    pub(crate) reachable: Vec<u64>,
    /// The members that may relay reports, in order. Empty in a small cluster.
    pub(crate) relays: Vec<u64>,
    /// The key of fingerprints.
    pub(crate) secret: [u8; 32],
}

/// A node's connection to the others, which the simulation replaces.
pub(crate) trait Network {
    /// The current membership. No other node is queried.
    fn view(&self) -> View;
    /// Whether a node is expected to accept the message.
    fn accepts(&self, node: u64) -> bool;
    /// Sends a message without waiting for the result.
    fn send(&self, to: u64, counts: RuleCounts);
}

/// One node's part in the exchange.
pub(crate) struct Exchange {
    id: u64,
    rates: Arc<Rates>,
    clock: Clock,
    relayed: Mutex<Vec<(u64, RateReport)>>,
    has_relayed: Notify,
}

impl Exchange {
    /// Creates the exchange of the node `id`.
    pub(crate) fn new(id: u64, rates: Arc<Rates>, clock: Clock) -> Self {
        Self { id, rates, clock, relayed: Mutex::default(), has_relayed: Notify::new() }
    }

    /// Handles another node's message.
    pub(crate) fn receive(&self, counts: &RuleCounts) {
        let now = self.clock.since_epoch();
        for (_, report) in counts.reports.iter().filter(|(origin, _)| *origin != self.id) {
            self.rates.merge(report, now);
        }
        if counts.needs_relay {
            let mut relayed = self.relayed.lock();
            let room = MAX_RELAYED.saturating_sub(relayed.len());
            relayed.extend(counts.reports.iter().take(room).cloned());
            self.has_relayed.notify_one();
        }
    }

    /// Sends reports as they become due. Never returns.
    pub(crate) async fn run(&self, network: impl Network) {
        loop {
            let view = self.observe(&network);
            self.rates.release_expired(self.clock.since_epoch());
            let upkeep = next_turn(UPKEEP_INTERVAL).deadline();
            while Instant::now() < upkeep {
                tokio::select! {
                    () = poll_fn(|context| self.rates.poll_due(context)) => {}
                    () = self.has_relayed.notified() => {}
                    () = sleep_until(upkeep) => break,
                }
                self.send(&network, &view);
                sleep(MIN_PAUSE.max(PAUSE_PER_NODE * view.size as u32)).await;
            }
        }
    }

    fn observe(&self, network: &impl Network) -> View {
        let view = network.view();
        self.rates.set_secret(&view.secret);
        self.rates.set_cluster(view.size, !view.has_majority);
        view
    }

    fn send(&self, network: &impl Network, view: &View) {
        let most = MAX_ROUND.div_ceil(view.size.max(1));
        let own = self.rates.take_reports(most, self.clock.since_epoch());
        let mut reports = std::mem::take(&mut *self.relayed.lock());
        reports.extend(own.into_iter().map(|report| (self.id, report)));
        if reports.is_empty() {
            return;
        }
        let receivers = || view.reachable.iter().copied().filter(|node| network.accepts(*node));
        let relay = receivers().find(|node| view.relays.contains(node));
        let relay = relay.filter(|relay| *relay != self.id);
        let counts = RuleCounts { reports: reports.into(), needs_relay: relay.is_some() };
        match relay {
            Some(relay) => network.send(relay, counts),
            None => receivers()
                .filter(|node| *node != self.id)
                .for_each(|node| network.send(node, counts.clone())),
        }
    }
}

struct ClusterNetwork {
    cluster: Cluster,
    /// When nodes last rejected the message.
    rejections: Arc<Mutex<HashMap<u64, Instant>>>,
}

impl Network for ClusterNetwork {
    fn view(&self) -> View {
        self.rejections.lock().retain(|_, rejected| rejected.elapsed() < REJECTION_PAUSE);
        let (roster, monitors) = (self.cluster.roster(), self.cluster.monitor_ids());
        View {
            size: roster.expected_ids().len(),
            has_majority: roster.is_main_side(),
            reachable: roster.serving_ids(),
            relays: if monitors.len() < roster.members().len() { monitors } else { Vec::new() },
            secret: self.cluster.derive_key("rate-based rules"),
        }
    }

    fn accepts(&self, node: u64) -> bool {
        !self.rejections.lock().contains_key(&node)
    }

    fn send(&self, to: u64, counts: RuleCounts) {
        let (cluster, rejections) = (self.cluster.clone(), Arc::clone(&self.rejections));
        tokio::spawn(async move {
            if let Err(SendError::Failed(_)) = cluster.send(to, counts, SEND_TIMEOUT).await {
                rejections.lock().insert(to, Instant::now());
            }
        });
    }
}

/// Shares the counts of `rates` with the other nodes, for as long as the current runtime runs.
pub fn exchange_rule_counts(rates: &Arc<Rates>, cluster: &Cluster, clock: &Clock) {
    let exchange = Arc::new(Exchange::new(cluster.id(), Arc::clone(rates), clock.clone()));
    let network = ClusterNetwork { cluster: cluster.clone(), rejections: Arc::default() };
    // The secret must be set before the first request is counted.
    exchange.observe(&network);
    let receiver = Arc::clone(&exchange);
    cluster.receive(move |_, counts: RuleCounts| {
        receiver.receive(&counts);
        std::future::ready(())
    });
    tokio::spawn(async move { exchange.run(network).await });
}
