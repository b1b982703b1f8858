//! The nodes of a simulated cluster, each with its disk and its address, and what was recorded
//! about them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rand::RngExt;
use rand::rngs::StdRng;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use super::Report;
use super::history::{Operation, is_linearizable};
use super::network::Net;
use super::watching::{self, Changes};
use crate::NodeId;
use crate::cluster::Cluster;
use crate::compaction::{Bounds, LogPolicy};
use crate::config::{Config, RESERVE, Start, Timing, Tuning};
use crate::disk::Growth;
use crate::disk::memory::Platter;
use crate::level::{LEVEL, Level};
use crate::membership::MembershipError;
use crate::metrics::Role;
use crate::secret::Secret;
use crate::start::{self, Platform};
use crate::transaction::Transaction;

/// Timeout for the cluster to recover after the last fault.
const RECOVERY: Duration = Duration::from_secs(60);
/// Time within which a change commits once a majority is connected, on the slowest links and disks
/// that the faults bring about. It includes the start of the nodes.
pub(super) const LIVENESS: Duration = Duration::from_secs(20);

/// A machine. Its disk survives a power cut.
struct Host {
    platter: Platter,
    address: SocketAddr,
    /// The host name that it advertises instead of its address.
    name: Option<String>,
    running: Option<Running>,
    /// Whether it is to be a member. A removed node does not return.
    wanted: bool,
    /// Whether it may create a cluster.
    first: bool,
    /// Whether it is also told the addresses of the others.
    joins: bool,
    bootstrap_wait: Duration,
    /// Whether it stays without a vote.
    learner: bool,
    /// The release level of the node that is started on it.
    level: Level,
}

impl Host {
    fn advertised(&self) -> String {
        self.name.clone().unwrap_or_else(|| self.address.to_string())
    }
}

struct Running {
    cluster: Arc<Mutex<Option<Cluster>>>,
    starting: AbortHandle,
}

pub(super) struct World {
    pub(super) net: Net,
    hosts: Mutex<Vec<Host>>,
    size: usize,
    seed: u64,
    tells: bool,
    begun: Instant,
    over: AtomicBool,
    clock: AtomicU64,
    pub(super) histories: Mutex<BTreeMap<String, Vec<Operation>>>,
    pub(super) broken: Mutex<Vec<String>>,
    /// The latest error of a node that did not start.
    pub(super) start_error: Mutex<Option<String>>,
    pub(super) changes: Arc<Changes>,
    pub(super) cuts: AtomicU64,
    pub(super) moves: AtomicU64,
    losses: AtomicU64,
    relocations: AtomicU64,
    /// Whether a node has lost its data and is not replaced yet.
    lacks_one: AtomicBool,
    /// Nodes whose removal was requested, with an unknown result.
    leaving: Mutex<Vec<(usize, NodeId)>>,
}

impl World {
    pub(super) fn new(seed: u64, size: usize, tells: bool) -> Arc<Self> {
        let hosts = (1..=size).map(|number| Self::host(seed, number)).collect();
        Arc::new(Self {
            net: Net::new(seed),
            hosts: Mutex::new(hosts),
            size,
            seed,
            tells,
            begun: Instant::now(),
            over: AtomicBool::new(false),
            clock: AtomicU64::new(0),
            histories: Mutex::default(),
            broken: Mutex::default(),
            start_error: Mutex::default(),
            changes: Arc::default(),
            cuts: AtomicU64::new(0),
            moves: AtomicU64::new(0),
            losses: AtomicU64::new(0),
            relocations: AtomicU64::new(0),
            lacks_one: AtomicBool::new(false),
            leaving: Mutex::default(),
        })
    }

    fn host(seed: u64, number: usize) -> Host {
        Host {
            platter: Self::platter(seed, number),
            address: SocketAddr::from(([10, 0, 0, number as u8], 1)),
            name: None,
            running: None,
            wanted: true,
            first: number == 1,
            joins: number != 1,
            bootstrap_wait: Duration::ZERO,
            learner: false,
            level: LEVEL,
        }
    }

    fn platter(seed: u64, number: usize) -> Platter {
        let delay = Duration::from_micros(200)..Duration::from_millis(8);
        Platter::new(seed ^ number as u64, delay)
    }

    /// The next position in the order of all calls and returns.
    pub(super) fn now(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::Relaxed)
    }

    #[expect(clippy::print_stderr, reason = "a failed seed is looked at by what it says")]
    pub(super) fn tell(&self, what: impl FnOnce() -> String) {
        if self.tells {
            eprintln!("{:10.3} {}", self.begun.elapsed().as_secs_f64(), what());
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.over.load(Ordering::Relaxed)
    }

    pub(super) fn end(&self) {
        self.over.store(true, Ordering::Relaxed);
    }

    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        self.hosts.lock().iter().filter(|host| host.wanted).map(|host| host.address).collect()
    }

    /// The positions of all hosts that are to be members.
    pub(super) fn wanted(&self) -> Vec<usize> {
        self.hosts
            .lock()
            .iter()
            .enumerate()
            .filter(|(_, host)| host.wanted)
            .map(|(at, _)| at)
            .collect()
    }

    pub(super) fn node(&self, at: usize) -> Option<Cluster> {
        self.hosts.lock()[at].running.as_ref()?.cluster.lock().clone()
    }

    /// All running nodes.
    pub(super) fn nodes(&self) -> Vec<Cluster> {
        let hosts = self.hosts.lock();
        hosts.iter().filter_map(|host| host.running.as_ref()?.cluster.lock().clone()).collect()
    }

    /// Sets the free space on a machine's disk, in bytes.
    pub(super) fn set_free(&self, at: usize, bytes: u64) {
        self.hosts.lock()[at].platter.set_free(bytes);
    }

    /// Sets the latency of a machine's disk.
    pub(super) fn set_delay(&self, at: usize, delay: Duration) {
        self.hosts.lock()[at].platter.set_delay(delay..delay);
    }

    /// Sets the release level of the node that a machine starts next.
    pub(super) fn set_level(&self, at: usize, level: Level) {
        self.hosts.lock()[at].level = level;
    }

    /// Sets whether a machine's node acts like one of a release that is too old.
    pub(super) fn set_too_old(&self, at: usize, is_too_old: bool) {
        self.net.set_too_old(self.hosts.lock()[at].address, is_too_old);
    }

    /// Has all machines advertise host names.
    pub(super) fn use_names(&self) {
        for (at, host) in self.hosts.lock().iter_mut().enumerate() {
            let name = host.name.insert(format!("node-{at}:1"));
            self.net.set_name(name, host.address, Duration::ZERO);
        }
    }

    /// Gives a machine that is switched off a new address. DNS keeps the old one for `cached`.
    pub(super) fn move_host(&self, at: usize, cached: Duration) {
        let [.., high, low] = (self.relocations.fetch_add(1, Ordering::Relaxed) + 1).to_be_bytes();
        let host = &mut self.hosts.lock()[at];
        let address = SocketAddr::from(([10, 1, high, low], 1));
        self.tell(|| format!("{} moves to {address}", host.address));
        host.address = address;
        if let Some(name) = &host.name {
            self.net.set_name(name, address, cached);
        }
    }

    /// Lets a machine create a cluster. It either knows the others' addresses, or listens for `wait`.
    pub(super) fn set_bootstrap(&self, at: usize, joins: bool, wait: Duration) {
        let host = &mut self.hosts.lock()[at];
        (host.first, host.joins, host.bootstrap_wait) = (true, joins, wait);
    }

    /// Adds a machine, switched off.
    pub(super) fn add_host(&self) -> usize {
        let mut hosts = self.hosts.lock();
        let number = hosts.len() + 1;
        hosts.push(Self::host(self.seed, number));
        number - 1
    }

    /// Adds a node without a vote, and waits until it is a member.
    pub(super) async fn add_learner(self: &Arc<Self>) -> Result<usize, String> {
        let at = self.add_host();
        self.hosts.lock()[at].learner = true;
        self.switch_on(at);
        self.wait("a learner joins", || self.node(at).is_some()).await?;
        Ok(at)
    }

    pub(super) fn forget(&self, at: usize) {
        self.hosts.lock()[at].wanted = false;
        self.leaving.lock().retain(|(leaving, _)| *leaving != at);
        self.cut_power(at);
    }

    /// Switches a machine on. What it does depends on its disk.
    pub(super) fn switch_on(self: &Arc<Self>, at: usize) {
        let mut hosts = self.hosts.lock();
        let others = hosts.iter().enumerate().filter(|(other, host)| *other != at && host.wanted);
        let others = others.map(|(_, host)| host.advertised()).collect();
        let host = &mut hosts[at];
        if host.running.is_some() {
            return;
        }
        let begin = if host.joins { Start::Join(others) } else { Start::Bootstrap };
        let (may_bootstrap, bootstrap_wait) = (host.first, host.bootstrap_wait);
        let config = Config {
            data: PathBuf::new(),
            node_id: None,
            listen: String::new(),
            advertise: Some(host.advertised()),
            start: begin,
            learner: host.learner,
            secret: None,
            token: None,
            tracks_processing: false,
            reserve: RESERVE,
            timing: Timing {
                transact: Duration::from_secs(3),
                read: Duration::from_secs(3),
                ..Timing::default()
            },
        };
        let slot = Arc::new(Mutex::new(None));
        let (platter, address, level) = (host.platter.clone(), host.address, host.level);
        let (world, into) = (Arc::clone(self), Arc::clone(&slot));
        let starting = tokio::spawn(async move {
            loop {
                let platform = Platform {
                    disk: Arc::new(platter.using()),
                    port: world.net.port(address),
                    secret: Secret::new("sixteen characters").expect("long enough"),
                    log: LogPolicy {
                        snapshot_after: 40,
                        kept: 10,
                        bounds: Bounds { behind: 8_000, kept: 1_000 },
                    },
                    // Small enough for most stores to be rewritten at some start.
                    growth: Growth { least: 10_000, factor: 4 },
                    level,
                    tuning: Tuning {
                        may_bootstrap,
                        bootstrap_wait,
                        keeps_member_records: true,
                        on_disk: Some(|key| key.starts_with("shelved/")),
                        ..Tuning::default()
                    },
                };
                match start::begin(config.clone(), platform, Handle::current()).await {
                    Ok(cluster) => {
                        world.tell(|| format!("{address} is up as node {}", cluster.id()));
                        let teller = Arc::clone(&world);
                        watching::start(&world.changes, &cluster, move |what| teller.tell(|| what));
                        *into.lock() = Some(cluster);
                        return;
                    }
                    Err(error) => {
                        let cause = std::error::Error::source(&error).map(ToString::to_string);
                        let error = format!("{error}: {}", cause.unwrap_or_default());
                        world.tell(|| format!("{address} does not start: {error}"));
                        *world.start_error.lock() = Some(error);
                        platter.cut();
                        tokio::time::sleep(Duration::from_millis(500)).await;
                    }
                }
            }
        });
        host.running = Some(Running { cluster: slot, starting: starting.abort_handle() });
    }

    /// Cuts a machine's power: it stops at once and loses what its disk had not synced.
    pub(super) fn cut_power(&self, at: usize) {
        let mut hosts = self.hosts.lock();
        let host = &mut hosts[at];
        let Some(running) = host.running.take() else { return };
        running.starting.abort();
        self.net.unplug(host.address);
        host.platter.cut();
        self.cuts.fetch_add(1, Ordering::Relaxed);
        if let Some(cluster) = running.cluster.lock().take() {
            // The remaining tasks can't reach anything any more; they are only cleaned up.
            tokio::spawn(cluster.stop());
        }
        self.tell(|| format!("{} loses its power", host.address));
    }

    /// Cuts a machine's power, and gives it an empty disk.
    pub(super) fn lose_disk(&self, at: usize) {
        self.cut_power(at);
        self.hosts.lock()[at].platter = Self::platter(self.seed, at + 1);
        self.losses.fetch_add(1, Ordering::Relaxed);
        self.lacks_one.store(true, Ordering::Relaxed);
        self.tell(|| format!("node {} has lost its data", at + 1));
    }

    /// Whether no member has lost its data, or is about to be removed. Where one is, the loss of
    /// another one may be one too many.
    pub(super) fn is_whole(&self) -> bool {
        // Until a joint change ends, a replaced voter still counts for one majority.
        if self.all_vote() && !self.is_joint() {
            self.lacks_one.store(false, Ordering::Relaxed);
        }
        !self.lacks_one.load(Ordering::Relaxed) && self.leaving.lock().is_empty()
    }

    /// Whether all nodes run, and know each other at the addresses that they advertise.
    pub(super) fn has_current_addresses(&self) -> bool {
        let advertised =
            |at: usize| Some((self.node(at)?.id(), self.hosts.lock()[at].advertised()));
        self.wanted().into_iter().map(advertised).all(|member| {
            member.is_some_and(|(id, address)| {
                self.nodes().iter().all(|node| node.address_of(id).as_ref() == Some(&address))
            })
        })
    }

    /// Whether any node is in a joint membership change.
    pub(super) fn is_joint(&self) -> bool {
        self.nodes().iter().any(|node| node.inner.configurations().len() > 1)
    }

    /// Stops a node as an operator would.
    pub(super) async fn stop(&self, at: usize) {
        let (cluster, address) = {
            let mut hosts = self.hosts.lock();
            let host = &mut hosts[at];
            let Some(running) = host.running.take() else { return };
            running.starting.abort();
            let cluster = running.cluster.lock().take();
            (cluster, host.address)
        };
        self.tell(|| format!("{address} is stopped"));
        if let Some(cluster) = cluster {
            cluster.announce_stop().await;
            cluster.stop().await;
        }
        self.net.unplug(address);
        self.hosts.lock()[at].platter.cut();
    }

    /// Builds up the cluster, one node after the other.
    pub(super) async fn found(self: &Arc<Self>) -> Result<(), String> {
        for at in 0..self.size {
            self.switch_on(at);
            self.wait(&format!("node {} joins", at + 1), || self.node(at).is_some()).await?;
        }
        self.wait("all vote", || self.all_vote()).await
    }

    pub(super) fn all_vote(&self) -> bool {
        let wanted = self.wanted().len();
        let nodes = self.nodes();
        nodes.len() == wanted
            && nodes.iter().all(|node| {
                let metrics = node.metrics();
                metrics.leader.is_some()
                    && metrics.role != Role::Learner
                    && node.inner.voters().len() == wanted
            })
    }

    pub(super) async fn wait(
        &self,
        what: &str,
        condition: impl Fn() -> bool,
    ) -> Result<(), String> {
        let deadline = Instant::now() + RECOVERY;
        while !condition() {
            if Instant::now() > deadline {
                return Err(format!("waited too long: {what}\n{}", self.states()));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    fn states(&self) -> String {
        let state = |node: Cluster| {
            format!("{:?} voters {:?}\n", node.metrics(), node.inner.configurations())
        };
        self.nodes().into_iter().map(state).collect()
    }

    /// Cuts all links to and from a machine.
    pub(super) fn isolate(&self, at: usize) {
        let address = self.hosts.lock()[at].address;
        for other in self.addresses() {
            self.net.cut(address, other);
            self.net.cut(other, address);
        }
    }

    /// Checks liveness: a change commits within a bounded time on one of these machines.
    pub(super) async fn commits_within(&self, on: &[usize], bound: Duration) -> Result<(), String> {
        let committing = async {
            for at in on.iter().cycle() {
                if let Some(node) = self.node(*at)
                    && node.transact(Transaction::new().put("liveness", "")).await.is_ok()
                {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let committed = tokio::time::timeout(bound, committing).await;
        committed.map_err(|_| {
            format!("a connected majority made no commit for {bound:?}\n{}", self.states())
        })
    }

    /// Records a node that may have been removed or not.
    pub(super) fn doubt(&self, at: usize, node: NodeId) {
        self.leaving.lock().push((at, node));
    }

    /// Ends all faults and waits until the cluster has recovered.
    pub(super) async fn recover(self: &Arc<Self>) -> Result<(), String> {
        self.net.heal();
        for at in self.wanted() {
            self.switch_on(at);
        }
        self.commits_within(&self.wanted(), LIVENESS).await?;
        let leaving = std::mem::take(&mut *self.leaving.lock());
        for (at, node) in leaving {
            let deadline = Instant::now() + RECOVERY;
            loop {
                let other = self.nodes().into_iter().find(|other| other.id() != node);
                let removed = match other {
                    Some(other) => other.remove(node).await,
                    None => Err(MembershipError::Unavailable(Duration::ZERO)),
                };
                self.tell(|| format!("node {node} is removed at last: {removed:?}"));
                match removed {
                    Ok(()) => break self.forget(at),
                    Err(MembershipError::Refused(why)) if why.contains("is not a member") => {
                        break self.forget(at);
                    }
                    Err(error) if Instant::now() > deadline => {
                        return Err(format!("node {node} stays: {error}"));
                    }
                    Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
                }
            }
        }
        self.wait("everything is well after the faults", || {
            let all_serve = |node: &Cluster| node.roster().serving_ids() == node.member_ids();
            self.all_vote() && self.has_current_addresses() && self.nodes().iter().all(all_serve)
        })
        .await
    }

    /// A random running node.
    pub(super) fn some_node(&self, random: &mut StdRng) -> Option<Cluster> {
        let nodes = self.nodes();
        if nodes.is_empty() {
            None
        } else {
            Some(nodes[random.random_range(0..nodes.len())].clone())
        }
    }

    /// Checks everything that has to hold.
    pub(super) async fn check(self: &Arc<Self>) -> Result<Report, String> {
        let all_applied = || {
            let nodes = self.nodes();
            let mut applied: Vec<_> = nodes.iter().map(|node| node.metrics().applied).collect();
            applied.dedup();
            applied.len() == 1
        };
        self.wait("all nodes have applied the same", all_applied).await?;
        let mut states =
            self.nodes().into_iter().map(|node| (node.id(), node.inner.state.read().freeze()));
        let (first, expected) = states.next().ok_or("no nodes")?;
        for (node, state) in states {
            if state != expected {
                return Err(format!(
                    "nodes {first} and {node} hold different states:\n{expected:?}\n{state:?}"
                ));
            }
        }
        if let Some(broken) = self.broken.lock().first() {
            return Err(broken.clone());
        }
        self.changes.check()?;
        let histories = self.histories.lock();
        let mut report = Report {
            cuts: self.cuts.load(Ordering::Relaxed),
            changes: self.moves.load(Ordering::Relaxed),
            losses: self.losses.load(Ordering::Relaxed),
            relocations: self.relocations.load(Ordering::Relaxed),
            snapshots: self.changes.restarts(),
            ..Report::default()
        };
        for (key, history) in histories.iter() {
            report.operations += history.len() as u64;
            report.unknown +=
                history.iter().filter(|one| one.got == super::history::Got::Unknown).count() as u64;
            for one in history {
                let text = format!("{one:?}");
                report.digest =
                    report.digest.rotate_left(7) ^ u64::from(crc32fast::hash(text.as_bytes()));
            }
            if !is_linearizable(history) {
                let told: Vec<_> = history.iter().map(|one| format!("{one:?}")).collect();
                return Err(format!("{key} is not one register:\n{}", told.join("\n")));
            }
        }
        Ok(report)
    }
}
