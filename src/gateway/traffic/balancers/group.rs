//! A target group: its pool, and what this node reports of its targets.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::Relaxed};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::sticky::Sticky;
use turnpike_http::client::EndpointTls;
use turnpike_http::client::pool::{self, Endpoint, Health, Hedging, Policy, Pool, Pools, Rules};
use turnpike_model::balancer::{
    Algorithm, PoolSettings, Protocol, ProtocolVersion, Target, TargetGroup, TargetReason,
    TargetState, TargetStatus, TargetTrust,
};

/// A target group on this node.
pub(crate) struct Group {
    pub(crate) pool: Arc<Pool>,
    /// It never changes.
    pub(super) protocol: Protocol,
    pub(crate) version: ProtocolVersion,
    pub(crate) sticky: ArcSwapOption<Sticky>,
    trust: ArcSwap<TargetTrust>,
    /// The authorities and the client certificate of a service's pool.
    pub(super) tls: ArcSwapOption<EndpointTls>,
    /// Whether it speaks HTTP/1.1, has no stickiness, and does not call targets by their own names.
    is_plain: AtomicBool,
    pub(super) document: ArcSwap<TargetGroup>,
    /// Why the last check of each address has failed.
    pub(super) problems: Mutex<HashMap<std::net::SocketAddr, Problem>>,
    is_in_use: AtomicBool,
    /// The number of stages that call it as a service's pool.
    claims: AtomicI32,
}

/// Why a health check has failed.
pub(super) type Problem = (TargetReason, String);

impl Group {
    pub(super) fn new(pools: &Pools, document: &TargetGroup) -> Arc<Self> {
        let pool = pools.named(&document.name);
        // A deleted group may have had this name.
        pool.set(Vec::new(), Policy::default());
        Arc::new(Self {
            pool,
            protocol: document.protocol,
            version: document.protocol_version,
            sticky: ArcSwapOption::empty(),
            trust: ArcSwap::from_pointee(TargetTrust::Verified),
            tls: ArcSwapOption::empty(),
            is_plain: AtomicBool::default(),
            document: ArcSwap::from_pointee(document.clone()),
            problems: Mutex::default(),
            is_in_use: AtomicBool::default(),
            claims: AtomicI32::default(),
        })
    }

    /// Whether a listener or a service forwards to it. Only then are its targets checked.
    pub(super) fn is_in_use(&self) -> bool {
        self.is_in_use.load(Relaxed) || self.claims.load(Relaxed) > 0
    }

    pub(super) fn count_claim(&self, change: i32) {
        self.claims.fetch_add(change, Relaxed);
    }

    pub(super) fn set_in_use(&self, is_in_use: bool) {
        self.is_in_use.store(is_in_use, Relaxed);
    }

    pub(crate) fn trust(&self) -> TargetTrust {
        **self.trust.load()
    }

    /// The TLS settings for the targets, unless they are the caller's.
    pub(super) fn tls(&self) -> Option<Arc<EndpointTls>> {
        self.tls
            .load_full()
            .or_else(|| (self.trust() != TargetTrust::Verified).then(EndpointTls::unverified))
    }

    pub(super) fn is_plain(&self) -> bool {
        self.is_plain.load(Relaxed)
    }

    /// Ends the tunnels and gRPC streams of the targets whose time to drain is over at `now`.
    pub(super) fn end_drained_streams(&self, now: i64) {
        let former = self.pool.draining();
        let document = self.document.load();
        for target in former {
            if !document
                .targets_at(now)
                .any(|it| it.id == target.endpoint.host && it.port == target.endpoint.port)
            {
                target.removal.raise();
            }
        }
    }

    /// Ends the tunnels and gRPC streams of a deleted group.
    pub(super) fn end_all_streams(&self) {
        self.pool.targets().iter().chain(&self.pool.draining()).for_each(|it| it.removal.raise());
    }

    /// Applies the document's targets and settings.
    pub(super) fn update(&self, document: TargetGroup, settings: PoolSettings, trust: TargetTrust) {
        let registered = document.targets.iter().filter(|it| it.draining_since.is_none());
        let endpoints: Vec<_> = registered.map(endpoint).collect();
        let percentage = document.minimum_healthy_percentage().unwrap_or_default() as usize;
        let policy = Policy {
            algorithm: match document.algorithm() {
                Algorithm::RoundRobin => pool::Algorithm::RoundRobin,
                Algorithm::LeastOutstandingRequests => pool::Algorithm::LeastOutstanding,
                Algorithm::WeightedRandom => pool::Algorithm::Random,
            },
            slow_start: document.slow_start().unwrap_or_default(),
            is_checked: true,
            rules: rules(settings),
            min_healthy: (document.minimum_healthy_count() as usize)
                .max((percentage * endpoints.len()).div_ceil(100)),
        };
        let sticky = Sticky::of(&document);
        let is_plain =
            sticky.is_none() && self.version.is_default() && trust == TargetTrust::AsAtAws;
        self.is_plain.store(is_plain, Relaxed);
        self.trust.store(Arc::new(trust));
        self.sticky.store(sticky.map(Arc::new));
        self.document.store(Arc::new(document));
        self.pool.set(endpoints, policy);
    }

    /// One status for each address of each target that exists at `now`, in milliseconds since 1970.
    pub(super) fn statuses(&self, now: i64) -> Vec<TargetStatus> {
        let document = self.document.load();
        let (serving, draining) =
            (by_endpoint(self.pool.targets()), by_endpoint(self.pool.draining()));
        let mut all = Vec::new();
        for target in document.targets_at(now) {
            let endpoint = endpoint(target);
            let status = |state, problem: Option<Problem>| TargetStatus {
                group_arn: document.arn.clone(),
                id: target.id.clone(),
                port: target.port,
                state,
                reason: problem.as_ref().map(|(reason, _)| *reason),
                description: problem.map(|(_, description)| description),
                ejected: false,
                failing: false,
                in_flight: 0,
            };
            let fixed = |state, reason, text: &str| status(state, Some((reason, text.to_owned())));
            if target.draining_since.is_some() {
                let in_flight =
                    draining.get(&endpoint).into_iter().flatten().map(|it| it.in_flight()).sum();
                let text = "Target deregistration is in progress";
                let status =
                    fixed(TargetState::Draining, TargetReason::DeregistrationInProgress, text);
                all.push(TargetStatus { in_flight, ..status });
            } else if !self.is_in_use() {
                let text =
                    "Target group is not configured to receive traffic from the load balancer";
                all.push(fixed(TargetState::Unused, TargetReason::NotInUse, text));
            } else if let Some(addresses) = serving.get(&endpoint) {
                all.extend(addresses.iter().filter(|it| !it.is_standby()).map(|it| {
                    let (state, problem) = self.state_of(it);
                    let (ejected, in_flight) = (it.is_ejected(Instant::now()), it.in_flight());
                    let failing = it.is_doubtful(Instant::now());
                    TargetStatus { ejected, failing, in_flight, ..status(state, problem) }
                }));
            } else {
                let text = "The host name has not resolved to an address";
                all.push(fixed(TargetState::Initial, TargetReason::InitialHealthChecking, text));
            }
        }
        all
    }

    fn state_of(&self, target: &pool::Target) -> (TargetState, Option<Problem>) {
        let problem = self.problems.lock().get(&target.address).cloned();
        match target.health() {
            Health::Healthy => (TargetState::Healthy, None),
            Health::Unhealthy => (TargetState::Unhealthy, problem),
            Health::Unknown => {
                let text = "Initial health checks in progress".to_owned();
                (TargetState::Initial, Some((TargetReason::InitialHealthChecking, text)))
            }
        }
    }
}

fn rules(settings: PoolSettings) -> Rules {
    let default = Rules::default();
    let seconds = |count: u32| Duration::from_secs(count.into());
    Rules {
        retries: settings.retries.unwrap_or(default.retries),
        hedging: match settings.hedge_seconds {
            None => default.hedging,
            Some(0) => Hedging::Never,
            Some(count) => Hedging::After(seconds(count)),
        },
        max_failures: settings.eject_failures.unwrap_or(default.max_failures),
        ejection: settings.eject_seconds.map_or(default.ejection, seconds),
        max_ejected_percent: settings.max_ejected_percent.unwrap_or(default.max_ejected_percent),
    }
}

fn endpoint(target: &Target) -> Endpoint {
    Endpoint { host: target.id.clone(), port: target.port }
}

fn by_endpoint(targets: Vec<Arc<pool::Target>>) -> HashMap<Endpoint, Vec<Arc<pool::Target>>> {
    let mut all = HashMap::<_, Vec<_>>::new();
    for target in targets {
        all.entry(target.endpoint.clone()).or_default().push(target);
    }
    all
}
