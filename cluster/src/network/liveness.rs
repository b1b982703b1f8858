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
    /// Each monitor's latest list.
    lists: HashMap<NodeId, SilentList>,
}

/// The members that a monitor has not heard from.
struct SilentList {
    arrived: Instant,
    silent: HashMap<NodeId, Duration>,
    /// The silent members whose machines refuse connections.
    refusing: Vec<NodeId>,
}

#[derive(Clone, Copy, Default)]
struct Peer {
    /// The last probe or response from the peer.
    heard: Option<Instant>,
    /// The last response, which proves that the link works in both directions.
    responded: Option<Instant>,
    /// The first request that failed since then.
    failed: Option<Instant>,
    /// Whether the latest request failed because the peer's machine refused the connection.
    is_refusing: bool,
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

    /// Records that a request to a node got a response.
    pub(super) fn responded(&self, node: NodeId) {
        let (now, mut state) = (Some(Instant::now()), self.state.lock());
        let peer = state.peers.entry(node).or_default();
        *peer = Peer { heard: now, responded: now, called: peer.called, ..Peer::default() };
    }

    /// Records that a request to a node got no response.
    pub(super) fn failed(&self, node: NodeId, is_refusing: bool) {
        let mut state = self.state.lock();
        let peer = state.peers.entry(node).or_default();
        peer.failed.get_or_insert_with(Instant::now);
        peer.is_refusing = is_refusing;
    }

    /// Records that a node has committed the record of its start, which is a sign of life.
    pub(crate) fn restarted(&self, node: NodeId) {
        self.state.lock().peers.entry(node).or_default().heard = Some(Instant::now());
    }

    /// Records a monitor's list of silent members. The monitor has heard from all others.
    pub(crate) fn listed(
        &self,
        monitor: NodeId,
        silent: Vec<(NodeId, Duration)>,
        refusing: Vec<NodeId>,
    ) {
        let (arrived, silent) = (Instant::now(), silent.into_iter().collect());
        self.state.lock().lists.insert(monitor, SilentList { arrived, silent, refusing });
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

    /// Whether this node depends on the monitors' lists for its knowledge of a node.
    pub(crate) fn is_relayed(&self, node: NodeId) -> bool {
        self.state.lock().lists_about(node).next().is_some()
    }

    /// Whether the latest request to a node has failed, or the monitors have `recently` listed it.
    pub(crate) fn is_failing(&self, node: NodeId, recently: Duration) -> bool {
        let state = self.state.lock();
        state.peer(node).failed.is_some() || state.is_listed(node, recently)
    }

    /// Whether a node's machine refused this node's latest connection.
    pub(crate) fn refuses_this_node(&self, node: NodeId) -> bool {
        self.state.lock().peer(node).is_refusing
    }

    /// Whether a node's machine refuses connections from this node, or `recently` from a monitor.
    pub(crate) fn is_refusing(&self, node: NodeId, recently: Duration) -> bool {
        let state = self.state.lock();
        if !state.is_listed(node, recently) {
            return state.peer(node).is_refusing;
        }
        // A listed node is not probed, so this node's own last attempt may be long ago.
        let mut recent = state.lists_about(node).filter(|list| list.arrived.elapsed() < recently);
        recent.any(|list| list.refusing.contains(&node))
    }

    /// Whether a request to a node has failed, and the monitors have not `recently` confirmed that.
    pub(crate) fn is_disputed(&self, node: NodeId, recently: Duration) -> bool {
        let state = self.state.lock();
        state.peer(node).failed.is_some() && !state.is_listed(node, recently)
    }
}

impl State {
    fn peer(&self, node: NodeId) -> Peer {
        self.peers.get(&node).copied().unwrap_or_default()
    }

    /// The lists that apply to a node. All members probe a monitor themselves.
    fn lists_about(&self, node: NodeId) -> impl Iterator<Item = &SilentList> {
        (!self.monitors.contains(&node)).then(|| self.lists.values()).into_iter().flatten()
    }

    /// Whether lists have arrived `recently`, and all of them name a node.
    fn is_listed(&self, node: NodeId, recently: Duration) -> bool {
        let recent = self.lists_about(node).filter(|list| list.arrived.elapsed() < recently);
        recent.map(|list| list.silent.contains_key(&node)).reduce(|all, next| all && next)
            == Some(true)
    }

    /// Time since any monitor heard from a node that is not a monitor itself.
    fn listed_silence(&self, node: NodeId) -> Option<Duration> {
        let silence = |list: &SilentList| {
            list.arrived.elapsed() + list.silent.get(&node).copied().unwrap_or_default()
        };
        self.lists_about(node).map(silence).min()
    }
}
