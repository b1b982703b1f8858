//! The node's memory budgets for its peers and its catalog (docs/limits.md).

use std::collections::BTreeMap;
use std::sync::OnceLock;

use ::metrics::Gauge;
use parking_lot::Mutex;

use super::config::{Config, Options};
use turnpike_http::memory::{Budget, Event};
use turnpike_observe::log_limiter::LogLimiter;
use turnpike_observe::metrics::{self, Metric};
use turnpike_observe::process;

/// The memory that is assumed where the system does not report it, in bytes.
const USUAL_MEMORY: u64 = 1 << 30;
/// Minimum memory for the connections and requests of operators, in bytes.
const MIN_FOR_OPERATORS: u64 = 64 << 20;

/// Operators have a budget of their own, so that callers can't keep them or health checks out.
#[derive(Clone)]
pub(super) struct Budgets {
    pub(super) callers: Budget,
    pub(super) operators: Budget,
}

impl Budgets {
    pub(super) fn new(config: &Config, options: &Options) -> Self {
        let (memory, bodies) = (process::memory().unwrap_or(USUAL_MEMORY), config.limits.bodies);
        let default = || bodies.max(memory / 4).saturating_add(memory / 8);
        let responses = config.control_bodies / 4;
        let operators = responses + (memory / 16).max(MIN_FOR_OPERATORS);
        Self {
            callers: Budget::new(options.callers_memory.unwrap_or_else(default), bodies, |event| {
                static CHARGED: OnceLock<Gauge> = OnceLock::new();
                report(event, ("callers", &CHARGED), [metrics::BODIES, metrics::BODIES_REFUSED]);
            }),
            operators: Budget::new(operators, responses, |event| {
                let bodies = [metrics::CONTROL_BODIES, metrics::CONTROL_BODIES_REJECTED];
                static CHARGED: OnceLock<Gauge> = OnceLock::new();
                report(event, ("operators", &CHARGED), bodies);
            }),
        }
    }

    /// Publishes the limits as metrics.
    pub(super) fn record_limits(&self) {
        for (peers, budget) in [("callers", &self.callers), ("operators", &self.operators)] {
            let gauge = metrics::gauge_with_label(metrics::PEER_MEMORY_BUDGET, peers.to_owned());
            gauge.set(budget.capacity() as f64);
        }
        metrics::gauge_of(metrics::BODIES_BUDGET).set(self.callers.bodies().1 as f64);
    }
}

/// The catalog's budget, in bytes.
pub(super) fn for_catalog(options: &Options) -> u64 {
    options.catalog_memory.unwrap_or_else(|| process::memory().unwrap_or(USUAL_MEMORY) / 4)
}

/// `charged` keeps its gauge, because finding it would cost more than the charge.
fn report(
    event: Event,
    (peers, charged): (&'static str, &OnceLock<Gauge>),
    [bodies, rejected_bodies]: [Metric; 2],
) {
    let denied = |reason: &'static str| {
        let name = metrics::PEER_MEMORY_DENIED.name;
        ::metrics::counter!(name, "peers" => peers, "reason" => reason).increment(1);
    };
    match event {
        Event::Charged { bytes, is_body } => {
            let find = || ::metrics::gauge!(metrics::PEER_MEMORY.name, "peers" => peers);
            charged.get_or_init(find).increment(bytes);
            if is_body {
                metrics::gauge_of(bodies).increment(bytes);
            }
        }
        Event::Rejected { is_body } => {
            denied("full");
            warn(peers, is_body);
            if is_body {
                metrics::counter_of(rejected_bodies).increment(1);
            }
        }
        Event::GaveWay => denied("slow"),
    }
}

/// Logs a rejection, at a limited rate for each limit.
fn warn(peers: &str, is_body: bool) {
    static LOGS: Mutex<BTreeMap<&str, LogLimiter>> = Mutex::new(BTreeMap::new());
    let limit = match (peers, is_body) {
        ("callers", false) => "--callers-mib",
        ("callers", true) => "--bodies-mib",
        _ => "--control-bodies-mib",
    };
    let Some(suppressed) = LOGS.lock().entry(limit).or_default().admit() else { return };
    tracing::warn!(
        limit,
        suppressed,
        "rejecting connections or requests because a memory limit, or one address's share of it, \
         has been reached; raise the limit, add nodes, or set --trusted-proxies behind a proxy"
    );
}
