//! What a run has found: the content of `results.json`.

use std::collections::BTreeMap;

use serde::Serialize;

use super::job::Job;
use super::slope::Series;
use crate::values::Spread;

/// The name of Turnpike in reports.
pub(super) const OURS: &str = "Turnpike";
/// The overload workload that has a target.
pub(super) const COMPRESSED: &str = "gzip, twice the capacity";
/// The peer of jobs that no proxy can do: a second node that only forwards the request.
pub(super) const OPEN: &str = "Turnpike, plain";

/// All results of one run on one machine.
#[derive(Default, Serialize)]
pub(super) struct Results {
    pub(super) machine: String,
    /// The name of Turnpike's build.
    pub(super) build: String,
    /// Duration of a round, in seconds.
    pub(super) round_seconds: u64,
    /// The peers' versions.
    pub(super) peers: BTreeMap<&'static str, String>,
    pub(super) duels: Vec<Duel>,
    pub(super) first_uses: Vec<FirstUse>,
    pub(super) light: Vec<Light>,
    pub(super) idle: Vec<Idle>,
    pub(super) latencies: Vec<Latency>,
    pub(super) disturbed: Vec<Disturbed>,
    pub(super) overloads: Vec<Overload>,
    pub(super) figures: Vec<Figure>,
    pub(super) growth: Vec<Series>,
    /// Peers and jobs that could not be had, each with the reason.
    pub(super) skipped: Vec<String>,
    /// Measurements that went wrong, each with the reason. They have no figures.
    pub(super) failed: Vec<String>,
}

impl Results {
    /// The machine and the build, which every table and chart names.
    pub(super) fn label(&self) -> String {
        format!("{}, with the {} build", self.machine, self.build)
    }

    /// Returns the value of a measurement, or notes that it has failed.
    pub(super) fn unless_failed<T>(&mut self, what: &str, result: anyhow::Result<T>) -> Option<T> {
        let note = |error| {
            let text = format!("{what}: {error:#}").replace('\n', " ");
            crate::output::remark(&format!("failed: {text}"));
            self.failed.push(text);
        };
        result.map_err(note).ok()
    }
}

/// Turnpike and a peer with the same job.
#[derive(Serialize)]
pub(super) struct Duel {
    pub(super) job: Job,
    pub(super) title: String,
    pub(super) peer: &'static str,
    #[serde(flatten)]
    pub(super) costs: Costs,
}

/// The first request of each caller on each node.
#[derive(Serialize)]
pub(super) struct FirstUse {
    pub(super) title: String,
    /// CPU time of all nodes per request, in microseconds.
    pub(super) cpu_us: f64,
    /// The memory of one node afterwards.
    pub(super) resident_mib: u64,
}

/// CPU time per request of two gateways, in microseconds; they are compared within each round.
#[derive(Serialize)]
pub(super) struct Costs {
    pub(super) rounds: usize,
    pub(super) turnpike_us: Spread,
    pub(super) peer_us: Spread,
    pub(super) ratio: Spread,
    pub(super) added_us: Spread,
}

impl Costs {
    /// Summarizes rounds, each with Turnpike's cost and the peer's.
    pub(super) fn of(rounds: &[(f64, f64)]) -> Costs {
        let of = |figure: fn(&(f64, f64)) -> f64| Spread::of(rounds.iter().map(figure));
        Costs {
            rounds: rounds.len(),
            turnpike_us: of(|round| round.0),
            peer_us: of(|round| round.1),
            ratio: of(|round| round.0 / round.1),
            added_us: of(|round| round.0 - round.1),
        }
    }
}

/// One gateway at a light load. Counts are per request, and include background work.
#[derive(Serialize)]
pub(super) struct Light {
    pub(super) job: Job,
    pub(super) title: String,
    /// The mean number of requests per second.
    pub(super) rate: u32,
    pub(super) gateway: &'static str,
    pub(super) cpu_us: Spread,
    /// The CPU time divided by nginx's in the same round.
    pub(super) over_nginx: Option<Spread>,
    /// Latency less that of the same load without a gateway.
    pub(super) added_p50_ms: Spread,
    pub(super) added_p99_ms: Spread,
    pub(super) wake_ups: Spread,
    pub(super) system_calls: Option<f64>,
}

/// One gateway without requests. Counts are per second.
#[derive(Serialize)]
pub(super) struct Idle {
    pub(super) title: String,
    pub(super) gateway: &'static str,
    pub(super) cpu_ms: f64,
    pub(super) wake_ups: f64,
    pub(super) system_calls: Option<f64>,
}

/// One gateway alone at a fixed rate.
#[derive(Serialize)]
pub(super) struct Latency {
    /// The rate in percent of nginx's capacity.
    pub(super) percent: u32,
    /// The median rate of its rounds, in requests per second.
    pub(super) rate: u32,
    pub(super) gateway: &'static str,
    /// Whether it answered at that rate. If not, latency grows with the length of a round.
    pub(super) keeps_up: bool,
    pub(super) p50_ms: Spread,
    pub(super) p99_ms: Spread,
    pub(super) cpu_us: Spread,
}

/// One gateway at a fixed rate, while it does other work.
#[derive(Serialize)]
pub(super) struct Disturbed {
    pub(super) gateway: &'static str,
    pub(super) work: &'static str,
    pub(super) p99_ms: Spread,
    pub(super) max_ms: Spread,
    /// Number of failed requests in all rounds.
    pub(super) failed: u64,
}

/// One gateway alone, to which more than its capacity is offered.
#[derive(Serialize)]
pub(super) struct Overload {
    pub(super) workload: &'static str,
    pub(super) gateway: &'static str,
    /// Responses per second in a closed loop.
    pub(super) capacity: Spread,
    /// Timely responses with a 2xx status after the onset, in percent of the capacity.
    pub(super) successful_percent: Spread,
    /// The same ratio per second of the gateway's CPU time, which other processes disturb less.
    pub(super) per_cpu_percent: Spread,
    /// Successful responses from the start of the overload, in percent of the capacity.
    pub(super) with_onset_percent: Spread,
    /// Responses with another status, in percent of the capacity.
    pub(super) rejected_percent: Spread,
    /// Requests without a timely response, in percent of the capacity.
    pub(super) lost_percent: Spread,
    pub(super) peak_mib: u64,
    /// Number of Raft elections; peers have none.
    pub(super) elections: Option<u64>,
}

/// A figure that stands by itself.
#[derive(Serialize)]
pub(super) struct Figure {
    pub(super) job: Job,
    /// What it is, with its unit.
    pub(super) name: &'static str,
    pub(super) value: Spread,
}
