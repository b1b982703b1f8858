//! A simulated network: links have latency, jitter and limited bandwidth, messages are lost,
//! delayed, reordered and duplicated, and links fail, as determined by a seed.
//!
//! All connections between two nodes share one queue in each direction, which never drops anything:
//! whatever a node sends delays its later messages, heartbeats included. A message stays in flight
//! after its sender has given up.

use std::collections::{HashMap, HashSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use crate::network::{
    Calls, Handlers, Hello, Message, Ping, Port, ProbeProcess, Propose, Proposed, SendError, To,
};
use crate::{NodeId, codec};

/// Bytes that TCP, TLS and the frame add to a message.
const OVERHEAD: usize = 100;
/// Maximum time until a real connection is found broken after it has lost a message.
const DETECTION: Duration = Duration::from_secs(4);

/// The probabilities of faults.
#[derive(Clone, Copy, Debug)]
pub(super) struct FaultRates {
    /// Probability that a message is lost.
    pub(super) loss: f64,
    /// Probability that a message arrives twice.
    pub(super) doubling: f64,
    /// Probability that a message takes up to a second.
    pub(super) lateness: f64,
}

pub(super) const NO_FAULTS: FaultRates = FaultRates { loss: 0.0, doubling: 0.0, lateness: 0.0 };

/// The properties of a link.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) round_trip: Duration,
    /// Maximum random delay in each direction.
    pub(super) jitter: Duration,
    pub(super) megabits: u32,
}

pub(super) const LAN: Link = Link {
    round_trip: Duration::from_micros(200),
    jitter: Duration::from_millis(3),
    megabits: 10_000,
};

/// What the network has carried.
#[derive(Clone, Default)]
pub(super) struct Traffic {
    pub(super) messages: u64,
    pub(super) bytes: u64,
    /// The links that were used, each in one direction.
    pub(super) links: HashSet<(SocketAddr, SocketAddr)>,
}

/// The network between all nodes.
#[derive(Clone)]
pub(super) struct Net {
    state: Arc<Mutex<NetState>>,
}

struct NetState {
    random: StdRng,
    rates: FaultRates,
    link: Link,
    /// Addresses whose links differ from the others.
    remote: HashMap<SocketAddr, Link>,
    /// When the queue of each link is empty again.
    busy_until: HashMap<(SocketAddr, SocketAddr), Instant>,
    traffic: Traffic,
    /// The node that answers at each address.
    answering: HashMap<SocketAddr, Answering>,
    /// Links that are cut, each in one direction.
    cut: HashSet<(SocketAddr, SocketAddr)>,
    /// Addresses whose nodes act like those of a release that is too old.
    too_old: HashSet<SocketAddr>,
    /// Number of the current use of each address. Calls of earlier users are dropped.
    uses: HashMap<SocketAddr, u64>,
    /// The records of each host name, with the time from which each is returned.
    names: HashMap<String, Vec<(Instant, SocketAddr)>>,
}

struct Answering {
    hello: Arc<Mutex<Hello>>,
    handlers: Arc<Handlers>,
    /// Dropped when the node is disconnected.
    plugged: watch::Sender<()>,
}

/// When a message arrives, and when its duplicate does.
type Arrival = (Instant, Option<Instant>);

impl Net {
    pub(super) fn new(seed: u64) -> Self {
        let state = NetState {
            random: StdRng::seed_from_u64(seed),
            rates: NO_FAULTS,
            link: LAN,
            remote: HashMap::new(),
            busy_until: HashMap::new(),
            traffic: Traffic::default(),
            answering: HashMap::new(),
            cut: HashSet::new(),
            too_old: HashSet::new(),
            uses: HashMap::new(),
            names: HashMap::new(),
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    pub(super) fn set_rates(&self, rates: FaultRates) {
        self.state.lock().rates = rates;
    }

    /// Sets the properties of all links.
    pub(super) fn set_link(&self, link: Link) {
        self.state.lock().link = link;
    }

    /// Sets the properties of all links to and from one address.
    pub(super) fn set_remote(&self, address: SocketAddr, link: Link) {
        self.state.lock().remote.insert(address, link);
    }

    /// Sets whether the node at an address neither knows nor sends [`ProbeProcess`].
    pub(super) fn set_too_old(&self, address: SocketAddr, is_too_old: bool) {
        let too_old = &mut self.state.lock().too_old;
        if is_too_old {
            too_old.insert(address);
        } else {
            too_old.remove(&address);
        }
    }

    /// Points a host name at an address. DNS returns the previous record for `cached` longer.
    pub(super) fn set_name(&self, name: &str, address: SocketAddr, cached: Duration) {
        let mut state = self.state.lock();
        state.names.entry(name.to_owned()).or_default().push((Instant::now() + cached, address));
    }

    /// A name without a record leads nowhere.
    fn resolve(&self, address: &str) -> SocketAddr {
        let state = self.state.lock();
        let records = state.names.get(address).into_iter().flatten();
        let current = records.rev().find(|(from, _)| *from <= Instant::now()).map(|(_, to)| *to);
        current.or(address.parse().ok()).unwrap_or(SocketAddr::from(([0; 4], 0)))
    }

    /// Returns what was carried since the last call.
    pub(super) fn take_traffic(&self) -> Traffic {
        std::mem::take(&mut self.state.lock().traffic)
    }

    /// Cuts the link from one address to another, in this direction only.
    pub(super) fn cut(&self, from: SocketAddr, to: SocketAddr) {
        self.state.lock().cut.insert((from, to));
    }

    /// Ends all faults. Slow links stay slow.
    pub(super) fn heal(&self) {
        let mut state = self.state.lock();
        state.cut.clear();
        state.rates = NO_FAULTS;
    }

    /// A port at an address. The previous user of the address is disconnected for good.
    pub(super) fn port(&self, address: SocketAddr) -> Arc<dyn Port> {
        Arc::new(SimulatedPort { net: self.clone(), address, using: self.unplug(address) })
    }

    /// Disconnects an address: it neither answers nor calls any more.
    pub(super) fn unplug(&self, address: SocketAddr) -> u64 {
        let mut state = self.state.lock();
        state.answering.remove(&address);
        let using = state.uses.entry(address).or_default();
        *using += 1;
        *using
    }

    /// Queues a message on a link; `None` if it is lost.
    fn transmit(&self, from: SocketAddr, to: SocketAddr, bytes: usize) -> Option<Arrival> {
        let state = &mut *self.state.lock();
        let FaultRates { loss, doubling, lateness } = state.rates;
        if state.cut.contains(&(from, to)) || state.random.random_bool(loss) {
            return None;
        }
        state.traffic.messages += 1;
        state.traffic.bytes += (bytes + OVERHEAD) as u64;
        state.traffic.links.insert((from, to));
        let link = *state.remote.get(&from).or(state.remote.get(&to)).unwrap_or(&state.link);
        let busy_until = state.busy_until.entry((from, to)).or_insert_with(Instant::now);
        let sending = Duration::from_micros(8 * (bytes + OVERHEAD) as u64) / link.megabits;
        *busy_until = Instant::now().max(*busy_until) + sending;
        let random = &mut state.random;
        let doubled = random.random_bool(doubling);
        let mut arrival = || {
            let is_late = random.random_bool(lateness);
            let most = if is_late { Duration::from_secs(1) } else { link.jitter };
            *busy_until + link.round_trip / 2 + random.random_range(Duration::ZERO..=most)
        };
        Some((arrival(), doubled.then(arrival)))
    }

    /// Waits until the sender of a lost message finds its connection broken.
    async fn broken(&self, to: SocketAddr) -> SendError {
        let detection = self.state.lock().random.random_range(Duration::ZERO..DETECTION);
        sleep(detection).await;
        SendError::Broken(to.to_string())
    }

    fn is_used(&self, address: SocketAddr, using: u64) -> bool {
        self.state.lock().uses.get(&address) == Some(&using)
    }
}

struct SimulatedPort {
    net: Net,
    address: SocketAddr,
    using: u64,
}

impl Port for SimulatedPort {
    fn address(&self) -> SocketAddr {
        self.address
    }

    fn serve(&self, hello: Arc<Mutex<Hello>>, handlers: Arc<Handlers>) {
        if self.net.is_used(self.address, self.using) {
            let answering = Answering { hello, handlers, plugged: watch::Sender::new(()) };
            self.net.state.lock().answering.insert(self.address, answering);
        }
    }

    fn calls(&self, hello: Hello) -> Arc<dyn Calls> {
        let calls = SimulatedCalls {
            net: self.net.clone(),
            from: self.address,
            using: self.using,
            hello: Mutex::new(hello),
        };
        Arc::new(calls)
    }
}

struct SimulatedCalls {
    net: Net,
    from: SocketAddr,
    using: u64,
    hello: Mutex<Hello>,
}

impl Calls for SimulatedCalls {
    fn call<'a>(
        &'a self,
        to: To<'a>,
        name: &'static str,
        payload: Vec<u8>,
        within: Duration,
    ) -> BoxFuture<'a, Result<Vec<u8>, SendError>> {
        let request = Request {
            net: self.net.clone(),
            from: self.from,
            using: self.using,
            caller: self.hello.lock().clone(),
            to: self.net.resolve(to.address()),
            node: to.meant(),
            name,
            payload,
        };
        async move {
            match tokio::time::timeout(within, tokio::spawn(request.carry())).await {
                Ok(response) => response.expect("no handler panics"),
                Err(_) => Err(SendError::Timeout(to.address().to_owned())),
            }
        }
        .boxed()
    }

    fn introduce(&self, hello: Hello) {
        *self.hello.lock() = hello;
    }
}

#[derive(Clone)]
struct Request {
    net: Net,
    from: SocketAddr,
    using: u64,
    caller: Hello,
    to: SocketAddr,
    node: Option<NodeId>,
    name: &'static str,
    payload: Vec<u8>,
}

impl Request {
    /// Carries the request and its response.
    async fn carry(self) -> Result<Vec<u8>, SendError> {
        match self.try_carry().await {
            Some(response) => response,
            None => Err(self.net.broken(self.to).await),
        }
    }

    /// `None` if the request or its response is lost.
    async fn try_carry(&self) -> Option<Result<Vec<u8>, SendError>> {
        let is_plugged = || self.net.is_used(self.from, self.using).then_some(());
        is_plugged()?;
        let (arrival, again) = self.net.transmit(self.from, self.to, self.payload.len())?;
        if let Some(again) = again {
            let duplicate = self.clone();
            tokio::spawn(async move { duplicate.deliver(again).await });
        }
        let response = self.deliver(arrival).await?;
        // Over TCP, a proposal arrives twice only if its sender has seen a connection break. The
        // sender then knows that the rejection of one copy says nothing about the other.
        if again.is_some() && self.name == Propose::NAME {
            let proposed = codec::decode(response.as_ref().ok()?).ok()?;
            matches!(proposed, Proposed::Outcome(_) | Proposed::Lost).then_some(())?;
        }
        let bytes = response.as_ref().map_or(0, Vec::len);
        sleep_until(self.net.transmit(self.to, self.from, bytes)?.0).await;
        is_plugged().map(|()| response)
    }

    /// Hands the request to its receiver; `None` if either node is disconnected before it responds.
    async fn deliver(&self, arrival: Instant) -> Option<Result<Vec<u8>, SendError>> {
        sleep_until(arrival).await;
        if !self.net.is_used(self.from, self.using) {
            return None;
        }
        let (handlers, mut plugged) = match self.connect() {
            Ok(connected) => connected,
            Err(kind) => {
                let address = self.to.to_string();
                return Some(Err(SendError::Unreachable { address, source: kind.into() }));
            }
        };
        let is_too_old = |address| self.net.state.lock().too_old.contains(&address);
        let (name, payload) = match self.name {
            // The sender is content with any response, as a node without the check would be.
            ProbeProcess::NAME if is_too_old(self.from) => {
                let _ = handlers.answer(self.caller.node, Ping::NAME, &[]).await;
                return Some(Ok(Vec::new()));
            }
            ProbeProcess::NAME if is_too_old(self.to) => ("unknown", &[][..]),
            name => (name, &self.payload[..]),
        };
        tokio::select! {
            biased;
            _ = plugged.changed() => None,
            response = handlers.answer(self.caller.node, name, payload) => {
                Some(response.map_err(SendError::Failed))
            }
        }
    }

    fn connect(&self) -> Result<(Arc<Handlers>, watch::Receiver<()>), io::ErrorKind> {
        let state = self.net.state.lock();
        let answering = state.answering.get(&self.to).ok_or(io::ErrorKind::ConnectionRefused)?;
        let Hello { cluster, node } = *answering.hello.lock();
        let is_foreign = self.caller.cluster.zip(cluster).is_some_and(|(one, other)| one != other);
        if is_foreign || self.node.is_some_and(|meant| meant != node) {
            return Err(io::ErrorKind::PermissionDenied);
        }
        Ok((Arc::clone(&answering.handlers), answering.plugged.subscribe()))
    }
}
