//! Simulated nodes: a network that delays, loses and repeats messages, a catalog that lags and
//! commits late, and processes that pause or die.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use futures_util::future::{BoxFuture, pending, ready};
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use turnpike_cluster::NodeId;

use crate::execute::ResumeRecord;
use crate::websocket::messages::StageKey;
use crate::websocket::resume::host::{Host, Readiness, Request, Response};
use crate::websocket::resume::operation::{Ending, Process};
use crate::websocket::resume::settings::{ResumeSettings, ShardLimits};
use crate::websocket::resume::shards::Shards;
use turnpike_http::memory::Charge;
use turnpike_model::connection::{ConnectionId, Placement};

const TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct World {
    pub(super) size: NodeId,
    random: Mutex<StdRng>,
    pub(super) state: Mutex<WorldState>,
}

#[derive(Default)]
pub(super) struct WorldState {
    pub(super) running: BTreeMap<NodeId, (Arc<Machine>, Arc<Shards>)>,
    pub(super) paused: BTreeMap<NodeId, Vec<Waker>>,
    /// The directions in which nothing arrives.
    pub(super) cuts: BTreeSet<(NodeId, NodeId)>,
    pub(super) is_lossy: bool,
    pub(super) presumed_dead: Vec<NodeId>,
    pub(super) placements: BTreeMap<u32, Placement>,
    pub(super) disconnects: Vec<(ConnectionId, u16)>,
    heard: BTreeMap<(NodeId, NodeId), Instant>,
}

/// One process.
pub(super) struct Machine {
    world: Arc<World>,
    process: Process,
    pub(super) readiness: Mutex<Readiness>,
    pub(super) charged: Mutex<usize>,
}

impl World {
    pub(super) fn new(seed: u64, size: NodeId) -> Arc<Self> {
        let random = Mutex::new(StdRng::seed_from_u64(seed));
        let world = Arc::new(Self { size, random, state: Mutex::default() });
        (1..=size).for_each(|node| world.start(node));
        world
    }

    pub(super) fn below(&self, limit: u64) -> u64 {
        self.random.lock().random_range(0..limit)
    }

    pub(super) fn any_node(&self) -> NodeId {
        1 + self.below(self.size)
    }

    /// Lets up to this many milliseconds of simulated time pass.
    pub(super) async fn pass(&self, limit: u64) {
        sleep(Duration::from_millis(1 + self.below(limit))).await;
    }

    pub(super) fn start(self: &Arc<Self>, node: NodeId) {
        let machine = Arc::new(Machine {
            world: Arc::clone(self),
            process: Process { node, run: self.below(u64::MAX) },
            readiness: Mutex::new(Readiness::Serving),
            charged: Mutex::default(),
        });
        let hour = Duration::from_secs(3600);
        let resume = ResumeSettings { window: hour, ..ResumeSettings::default() };
        let limits = ShardLimits { resume, lifetime: hour, idle: None, memory: 1 << 30 };
        let shards = Arc::new(Shards::new(Arc::clone(&machine) as Arc<dyn Host>, limits));
        self.state.lock().running.insert(node, (Arc::clone(&machine), Arc::clone(&shards)));
        self.publish(&shards);
        let world = Arc::clone(self);
        machine.spawn(Box::pin(async move {
            loop {
                for other in (1..=world.size).filter(|other| world.connects(node, *other)) {
                    world.state.lock().heard.insert((node, other), Instant::now());
                }
                if world.has_majority(node) {
                    world.publish(&shards);
                }
                world.pass(800).await;
            }
        }));
    }

    pub(super) fn heal(&self) {
        let mut state = self.state.lock();
        state.cuts.clear();
        state.is_lossy = false;
        std::mem::take(&mut state.paused).into_values().flatten().for_each(Waker::wake);
    }

    /// Starts a task on a node. Its result is `None` if the node dies first.
    pub(super) fn on<T, F, C>(&self, node: NodeId, task: C) -> BoxFuture<'static, Option<T>>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
        C: FnOnce(Arc<Shards>) -> F,
    {
        let (sender, result) = oneshot::channel();
        let running = self.state.lock().running.get(&node).cloned();
        if let Some((machine, shards)) = running {
            let task = task(shards);
            machine.spawn(Box::pin(async move { drop(sender.send(task.await)) }));
        }
        Box::pin(async { result.await.ok() })
    }

    fn publish(&self, shards: &Shards) {
        let placements = self.state.lock().placements.clone();
        placements.into_values().for_each(|placement| shards.observe(placement));
    }

    fn connects(&self, from: NodeId, to: NodeId) -> bool {
        let WorldState { running, paused, cuts, .. } = &*self.state.lock();
        let is_cut = cuts.contains(&(from, to)) || cuts.contains(&(to, from));
        from == to || (running.contains_key(&to) && !paused.contains_key(&to) && !is_cut)
    }

    fn has_majority(&self, node: NodeId) -> bool {
        (1..=self.size).filter(|other| self.connects(node, *other)).count() as u64 > self.size / 2
    }

    fn is_unlucky(&self, one_in: u64) -> bool {
        self.state.lock().is_lossy && self.below(one_in) == 0
    }

    /// Returns `None` if the message is lost.
    async fn travel(&self, from: NodeId, to: NodeId) -> Option<()> {
        self.pass(if self.is_unlucky(30) { 5000 } else { 20 }).await;
        let is_cut = self.state.lock().cuts.contains(&(from, to));
        (!is_cut && !self.is_unlucky(30)).then_some(())
    }

    async fn exchange(
        self: Arc<Self>,
        from: NodeId,
        to: NodeId,
        shard: u32,
        request: Request,
    ) -> Option<Response> {
        self.travel(from, to).await?;
        let response = if self.state.lock().running.contains_key(&to) {
            self.on(to, |shards| async move { shards.respond(shard, request).await }).await?
        } else {
            // Even nodes vanish with their machines, so nothing refuses the connection.
            (to % 2 == 1).then_some(Response::Absent)?
        };
        self.travel(to, from).await.map(|()| response)
    }

    async fn commit(self: Arc<Self>, node: NodeId, placement: Placement) -> bool {
        self.pass(if self.is_unlucky(3) { 4000 } else { 50 }).await;
        while !self.has_majority(node) {
            self.pass(500).await;
        }
        let mut state = self.state.lock();
        let stored =
            state.placements.entry(placement.shard).or_insert(Placement::vacant(placement.shard));
        let is_next = stored.version + 1 == placement.version;
        if is_next {
            *stored = placement;
        }
        is_next
    }
}

impl Host for Machine {
    fn process(&self) -> Process {
        self.process
    }

    fn readiness(&self) -> Readiness {
        *self.readiness.lock()
    }

    fn members(&self) -> Vec<NodeId> {
        (1..=self.world.size).collect()
    }

    fn is_only_voter(&self) -> bool {
        false
    }

    fn is_silent(&self, node: NodeId) -> bool {
        let heard = self.world.state.lock().heard.get(&(self.process.node, node)).copied();
        let is_silent = heard.is_none_or(|time| time.elapsed() >= TIMEOUT);
        node != self.process.node && (is_silent || self.world.is_unlucky(20))
    }

    fn leads(&self) -> bool {
        self.world.has_majority(self.process.node)
    }

    fn is_dead(&self, node: NodeId) -> BoxFuture<'_, bool> {
        let state = self.world.state.lock();
        Box::pin(ready(!state.running.contains_key(&node) || state.presumed_dead.contains(&node)))
    }

    fn random(&self) -> u64 {
        self.world.below(u64::MAX)
    }

    fn wall(&self) -> u64 {
        0
    }

    fn spawn(&self, mut task: BoxFuture<'static, ()>) {
        let world = Arc::clone(&self.world);
        let process = self.process;
        tokio::spawn(poll_fn(move |context| {
            let mut state = world.state.lock();
            if state.running.get(&process.node).is_none_or(|(it, _)| it.process != process) {
                return Poll::Ready(());
            }
            if let Some(wakers) = state.paused.get_mut(&process.node) {
                wakers.push(context.waker().clone());
                return Poll::Pending;
            }
            drop(state);
            task.as_mut().poll(context)
        }));
    }

    fn send(&self, node: NodeId, shard: u32, request: Request) -> BoxFuture<'_, Response> {
        let send = || {
            tokio::spawn(Arc::clone(&self.world).exchange(
                self.process.node,
                node,
                shard,
                request.clone(),
            ))
        };
        if self.world.is_unlucky(30) {
            send();
        }
        let sent = send();
        let response =
            async { if let Ok(Some(response)) = sent.await { response } else { pending().await } };
        Box::pin(async { timeout(TIMEOUT, response).await.unwrap_or(Response::Lost) })
    }

    fn read(&self, shard: u32) -> BoxFuture<'_, Option<Placement>> {
        Box::pin(async move {
            let stored = self.world.state.lock().placements.get(&shard).cloned();
            self.world.pass(50).await;
            self.world
                .has_majority(self.process.node)
                .then(|| stored.unwrap_or(Placement::vacant(shard)))
        })
    }

    fn write(&self, placement: Placement) -> BoxFuture<'_, bool> {
        let committed = tokio::spawn(Arc::clone(&self.world).commit(self.process.node, placement));
        Box::pin(async { matches!(timeout(TIMEOUT, committed).await, Ok(Ok(true))) })
    }

    fn is_disabled<'a>(&'a self, _: &'a StageKey) -> BoxFuture<'a, bool> {
        Box::pin(ready(false))
    }

    fn disconnect(&self, record: Arc<ResumeRecord>, ending: Ending) -> BoxFuture<'static, ()> {
        self.world.state.lock().disconnects.push((record.id, ending.code));
        Box::pin(ready(()))
    }

    fn charge(&self, bytes: usize) -> bool {
        *self.charged.lock() = bytes;
        true
    }

    fn reserve(&self, _: usize) -> Charge {
        Charge::default()
    }

    fn report(&self, _: u32, _: BTreeMap<StageKey, u64>) {}
}
