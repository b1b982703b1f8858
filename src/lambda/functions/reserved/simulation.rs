//! Reservations on simulated nodes. Only the network and the invocations are simulated.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;
use turnpike_cluster::NodeId;

use super::Reservations;
use super::peers::{Claim, NoUsage, Peers, Presence, Usage};
use crate::pool::{ConcurrencyPermit, Pool};
use turnpike_model::function::FunctionName;

struct World {
    nodes: Vec<Arc<Reservations<Link>>>,
    random: StdRng,
    messages: u64,
    /// How node 0 and the other nodes see each other.
    first: Presence,
}

/// One node's view of the world.
#[derive(Clone)]
struct Link(Arc<Mutex<World>>, NodeId);

impl Peers for Link {
    fn id(&self) -> NodeId {
        self.1
    }

    fn nodes(&self) -> u32 {
        self.0.lock().nodes.len() as u32
    }

    fn has_majority(&self) -> bool {
        let live = self.others().iter().filter(|(_, presence)| *presence == Presence::Live).count();
        (live + 1) * 2 > self.nodes() as usize
    }

    fn others(&self) -> Vec<(NodeId, Presence)> {
        let others = (0..self.nodes().into()).filter(|node| *node != self.1);
        others.map(|node| (node, self.presence(node))).collect()
    }

    async fn ask(&self, node: NodeId, claim: Claim) -> Result<Usage, NoUsage> {
        self.0.lock().messages += 1;
        if self.presence(node) != Presence::Live {
            return Err(NoUsage::Unknown);
        }
        self.pause(8).await;
        let usage = self.node(node).respond(self.1, &claim);
        self.pause(8).await;
        Ok(usage)
    }
}

impl Link {
    fn cluster(nodes: u64, seed: u64) -> Self {
        let random = StdRng::seed_from_u64(seed);
        let world = World { nodes: Vec::new(), random, messages: 0, first: Presence::Live };
        let link = Self(Arc::new(Mutex::new(world)), 0);
        let node = |id| Reservations::new(&Pool::new(1), Self(Arc::clone(&link.0), id));
        link.0.lock().nodes = (0..nodes).map(node).collect();
        link
    }

    fn presence(&self, node: NodeId) -> Presence {
        if node == 0 || self.1 == 0 { self.0.lock().first } else { Presence::Live }
    }

    fn node(&self, node: NodeId) -> Arc<Reservations<Self>> {
        Arc::clone(&self.0.lock().nodes[node as usize])
    }

    /// Waits for a random time of up to `millis`.
    async fn pause(&self, millis: u64) {
        let millis = self.0.lock().random.random_range(0..=millis);
        sleep(Duration::from_millis(millis)).await;
    }

    /// Starts one invocation on each of `nodes` at the same moment. Returns the admitted ones.
    async fn start(&self, nodes: &[NodeId], reserved: u32) -> Vec<ConcurrencyPermit> {
        let name = &FunctionName::new("f");
        let admit = |node: &NodeId| {
            let node = self.node(*node);
            async move { node.admit(name, reserved).await }
        };
        join_all(nodes.iter().map(admit)).await.into_iter().flatten().collect()
    }

    fn running(&self) -> u32 {
        let nodes = self.0.lock().nodes.clone();
        nodes.iter().map(|node| node.pool.running(&FunctionName::new("f"))).sum()
    }

    /// Invokes the function on random nodes. Returns the highest concurrency.
    async fn call(&self, reserved: u32, calls: u32) -> u32 {
        let (nodes, mut peak) = (self.nodes().into(), 0);
        for _ in 0..calls {
            let node = self.0.lock().random.random_range(0..nodes);
            let _permits = self.start(&[node], reserved).await;
            peak = peak.max(self.running());
            self.pause(30).await;
        }
        peak
    }
}

#[tokio::test(start_paused = true)]
async fn a_reservation_is_reached_and_never_exceeded() {
    let _panics = turnpike_fuzz::PanicGuard::start();
    for (nodes, reserved) in [(2, 2), (3, 1), (3, 2), (3, 3), (3, 7), (5, 1), (5, 5), (5, 11)] {
        for extra in [1, 2, 8] {
            let cluster = Link::cluster(nodes, extra.into());
            let callers = (0..reserved + extra).map(|_| cluster.call(reserved, 200));
            let peak = join_all(callers).await.into_iter().max();
            assert_eq!(peak, Some(reserved), "{nodes} nodes, {extra} extra callers");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn simultaneous_invocations_get_all_slots_wherever_they_arrive() {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let cluster = Link::cluster(3, 0);
    for _ in 0..20 {
        for (reserved, nodes) in [
            (1, &[0, 1, 2][..]),
            (2, &[0, 1, 2]),
            (3, &[0, 1, 2]),
            (6, &[1; 9]),
            (6, &[0, 0, 0, 0, 2, 2, 2, 2]),
            (0, &[0, 1]),
        ] {
            assert_eq!(cluster.start(nodes, reserved).await.len(), reserved as usize, "{nodes:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_reservation_far_above_the_traffic_causes_no_messages() {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let cluster = Link::cluster(5, 0);
    // Each node asks once at first, and again after a peak on another node.
    for peak in [0, 40] {
        assert_eq!(cluster.start(&vec![0; peak], 50).await.len(), peak);
        join_all((0..10).map(|_| cluster.call(50, 20))).await;
        let before = cluster.0.lock().messages;
        join_all((0..10).map(|_| cluster.call(50, 100))).await;
        assert_eq!(cluster.0.lock().messages, before);
    }
}

#[tokio::test(start_paused = true)]
async fn the_slots_of_a_lost_node_come_back_and_the_node_keeps_its_share() {
    let _panics = turnpike_fuzz::PanicGuard::start();
    // The reservation, node 0's invocations, the others' while it is silent, and node 0's share.
    for (reserved, held, left, share) in [(1, 1, 0, 1), (1, 0, 1, 1), (6, 5, 1, 2), (6, 0, 4, 2)] {
        let cluster = Link::cluster(3, 0);
        let permits = cluster.start(&vec![0; held], reserved).await;
        cluster.0.lock().first = Presence::Silent;
        assert_eq!(cluster.start(&[1; 9], reserved).await.len(), left);
        cluster.0.lock().first = Presence::Lost;
        assert_eq!(cluster.start(&[1; 9], reserved).await.len(), reserved as usize);
        drop(permits);
        assert_eq!(cluster.start(&[0; 9], reserved).await.len(), share);
    }
}
