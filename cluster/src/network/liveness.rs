//! When each member was last heard from, directly or through a monitor.
//!
//! A *monitor* probes all members, and all members probe it. Other members do not probe each other:
//! they rely on the monitors' lists of silent members until one of their own requests fails.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::NodeId;

/// The signs of life of all members.
pub(crate) struct Liveness {
    started: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    peers: HashMap<NodeId, Peer>,
    monitors: BTreeSet<NodeId>,
    /// Each monitor's latest list of silent members, with the time of its arrival.
    lists: HashMap<NodeId, (Instant, HashMap<NodeId, Duration>)>,
}

#[derive(Clone, Copy, Default)]
struct Peer {
    /// The last probe or response from the peer.
    heard: Option<Instant>,
    /// The last response, which proves that the link works in both directions.
    responded: Option<Instant>,
    /// The first request that failed since then.
    failed: Option<Instant>,
    /// The last probe from the peer, which proves that the peer can connect to this node.
    called: Option<Instant>,
}

impl Default for Liveness {
    fn default() -> Self {
        Self { started: Instant::now(), state: Mutex::default() }
    }
}

impl Liveness {
    /// Records a probe from a node.
    pub(crate) fn heard(&self, node: NodeId) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        let peer = state.peers.entry(node).or_default();
        (peer.heard, peer.called) = (Some(now), Some(now));
    }

    /// Time since a node's last probe, if it has sent one.
    pub(crate) fn since_call(&self, node: NodeId) -> Option<Duration> {
        self.state.lock().peer(node).called.map(|called| called.elapsed())
    }

    /// Whether the latest request to a node got a response.
    pub(crate) fn responds(&self, node: NodeId) -> bool {
        let peer = self.state.lock().peer(node);
        peer.responded.is_some() && peer.failed.is_none()
    }

    /// Records whether a request to a node got a response.
    pub(super) fn requested(&self, node: NodeId, has_responded: bool) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        let peer = state.peers.entry(node).or_default();
        if has_responded {
            *peer = Peer { heard: Some(now), responded: Some(now), failed: None, ..*peer };
        } else {
            peer.failed.get_or_insert(now);
        }
    }

    /// Records a monitor's list of silent members. The monitor has heard from all others.
    pub(crate) fn listed(&self, monitor: NodeId, silent: Vec<(NodeId, Duration)>) {
        self.state.lock().lists.insert(monitor, (Instant::now(), silent.into_iter().collect()));
    }

    /// Updates the monitors, and drops the records of nodes that are no longer members.
    pub(crate) fn update(&self, monitors: BTreeSet<NodeId>, is_member: impl Fn(NodeId) -> bool) {
        let mut state = self.state.lock();
        state.monitors = monitors;
        state.peers.retain(|node, _| is_member(*node));
        state.lists.retain(|node, _| is_member(*node));
    }

    /// Time since a node's last sign of life, or since this node started.
    pub(crate) fn silence(&self, node: NodeId) -> Duration {
        let state = self.state.lock();
        let peer = state.peer(node);
        let direct = peer.heard.unwrap_or(self.started).elapsed();
        // A monitor may reach a node that this node cannot reach.
        let failing = peer.failed.map_or(Duration::ZERO, |failed| failed.elapsed());
        state.listed_silence(node).map_or(direct, |listed| direct.min(listed.max(failing)))
    }

    /// Time since a node last responded to a request, or since this node started.
    pub(crate) fn unresponsive_for(&self, node: NodeId) -> Duration {
        self.state.lock().peer(node).responded.unwrap_or(self.started).elapsed()
    }

    /// Whether a request to a node has failed although a monitor heard from it within `recently`.
    pub(crate) fn is_disputed(&self, node: NodeId, recently: Duration) -> bool {
        let state = self.state.lock();
        state.peer(node).failed.is_some()
            && state.listed_silence(node).is_some_and(|listed| listed < recently)
    }
}

impl State {
    fn peer(&self, node: NodeId) -> Peer {
        self.peers.get(&node).copied().unwrap_or_default()
    }

    /// Time since any monitor heard from a node that is not a monitor itself.
    fn listed_silence(&self, node: NodeId) -> Option<Duration> {
        let lists = self.lists.values().filter(|_| !self.monitors.contains(&node));
        lists
            .map(|(arrived, silent)| {
                arrived.elapsed() + silent.get(&node).copied().unwrap_or_default()
            })
            .min()
    }
}
