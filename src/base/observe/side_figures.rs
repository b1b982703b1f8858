//! What a node counts for one side of a stage, base or canary, while a rollout decides between
//! them.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::latencies::{BUCKETS, Latencies, bucket};
use crate::served::{Class, Classes, Served};

/// Maximum number of fields that an operator has counted.
pub const MAX_COUNTED: usize = 8;

/// The figures of one side during one step of a rollout: what nodes exchange, and what is decided
/// on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SideFigures {
    /// Requests that were answered.
    pub requests: u64,
    /// Responses with a status of 4xx.
    pub client_errors: u64,
    /// Responses with a status of 5xx.
    pub server_errors: u64,
    /// Requests whose integration failed.
    pub integration_errors: u64,
    /// For each of the operator's fields, the requests that have failed by it.
    pub counted: [u64; MAX_COUNTED],
    /// The [comparable](Served::latency) latencies.
    pub latencies: Latencies,
    /// The requests by class.
    #[serde(default)]
    pub classes: Classes,
}

/// The canary's requests that have not ended yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OpenRequests {
    /// Their number.
    pub count: u64,
    /// The age of the oldest one.
    pub oldest: Duration,
    /// The number of the canary's requests that were measured since the oldest one started.
    pub measured_since: u64,
}

impl SideFigures {
    /// Records a request.
    pub fn record(&mut self, served: Served) {
        let class = served.class();
        self.requests += 1;
        self.classes.0[class as usize] += 1;
        self.client_errors += u64::from(served.is_lost || (400..500).contains(&served.status));
        self.server_errors += u64::from(class == Class::ServerError);
        self.integration_errors += u64::from(served.integration_failed);
        for (bit, count) in self.counted.iter_mut().enumerate() {
            *count += u64::from(served.counted >> bit & 1);
        }
        if let Some(latency) = served.latency {
            self.latencies.add(latency, 1);
        }
    }

    /// Removes the gateway's own rejections, unless the side has admitted nothing.
    pub fn forget_rejections(&mut self) {
        if self.admitted() > 0 {
            let rejected = std::mem::take(&mut self.classes.0[Class::Rejected as usize]);
            self.requests = self.requests.saturating_sub(rejected);
            self.client_errors = self.client_errors.saturating_sub(rejected);
        }
    }

    /// Adds requests that are assumed to succeed, with a response of no particular kind.
    pub fn assume_successes(&mut self, count: u64) {
        self.requests += count;
        self.classes.0[Class::NotModified as usize] += count;
    }

    /// The number of requests, excluding the gateway's own rejections and preflights.
    pub fn admitted(&self) -> u64 {
        self.requests.saturating_sub(self.classes.sum(&Class::OF_GATEWAY))
    }

    /// The number of 5xx responses and of errors that a mapping hides.
    pub fn failures(&self) -> u64 {
        self.server_errors + self.classes.sum(&[Class::HiddenError])
    }

    /// The number of 4xx responses from integrations.
    pub fn admitted_client_errors(&self) -> u64 {
        self.client_errors.saturating_sub(self.classes.sum(&[Class::Rejected]))
    }

    /// Adds the figures of another node. The order of merging makes no difference.
    pub fn merge(&mut self, other: &Self) {
        let add = |sum: &mut u64, more: u64| *sum = sum.saturating_add(more);
        add(&mut self.requests, other.requests);
        add(&mut self.client_errors, other.client_errors);
        add(&mut self.server_errors, other.server_errors);
        add(&mut self.integration_errors, other.integration_errors);
        for (sum, more) in self.counted.iter_mut().zip(other.counted) {
            add(sum, more);
        }
        for (sum, more) in self.classes.0.iter_mut().zip(other.classes.0) {
            add(sum, more);
        }
        self.latencies.merge(&other.latencies);
    }
}

/// Counts the requests of one side. All threads of a node record into the same one, without a lock.
pub struct SideRecorder {
    stripes: Box<[Stripe; STRIPES]>,
}

/// Number of copies of each counter. Threads that write the same one wait for its cache line.
const STRIPES: usize = 8;

/// The counters of some of the threads; two cache lines apart from the next, because processors
/// fetch them in pairs.
#[repr(align(128))]
struct Stripe {
    classes: [AtomicU64; Class::COUNT],
    integration_errors: AtomicU64,
    counted: [AtomicU64; MAX_COUNTED],
    latencies: [AtomicU64; BUCKETS],
}

impl Default for Stripe {
    fn default() -> Self {
        Self {
            classes: Default::default(),
            integration_errors: AtomicU64::default(),
            counted: Default::default(),
            latencies: [const { AtomicU64::new(0) }; BUCKETS],
        }
    }
}

impl Default for SideRecorder {
    fn default() -> Self {
        Self { stripes: Box::new(std::array::from_fn(|_| Stripe::default())) }
    }
}

impl SideRecorder {
    /// Records a request that was answered.
    pub fn record(&self, served: Served) {
        let stripe = &self.stripes[stripe()];
        increment(&stripe.classes[served.class() as usize]);
        if let Some(latency) = served.latency {
            increment(&stripe.latencies[bucket(latency)]);
        }
        if served.integration_failed {
            increment(&stripe.integration_errors);
        }
        let mut left = served.counted;
        while left != 0 {
            increment(&stripe.counted[left.trailing_zeros() as usize]);
            left &= left - 1;
        }
    }

    /// What has been recorded so far.
    pub fn read(&self) -> SideFigures {
        let mut figures = SideFigures::default();
        let mut latencies = vec![0; BUCKETS];
        for stripe in self.stripes.iter() {
            for (sum, counter) in figures.classes.0.iter_mut().zip(&stripe.classes) {
                *sum += read(counter);
            }
            figures.integration_errors += read(&stripe.integration_errors);
            for (sum, counter) in figures.counted.iter_mut().zip(&stripe.counted) {
                *sum += read(counter);
            }
            for (sum, counter) in latencies.iter_mut().zip(&stripe.latencies) {
                *sum += read(counter);
            }
        }
        figures.latencies = Latencies::of_buckets(latencies);
        figures.requests = figures.classes.total();
        figures.client_errors = figures.classes.client_errors();
        figures.server_errors = figures.classes.sum(&[Class::ServerError]);
        figures
    }
}

fn increment(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

/// The stripe of the current thread: threads take them in turn.
fn stripe() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static STRIPE: usize = NEXT.fetch_add(1, Ordering::Relaxed) % STRIPES;
    }
    STRIPE.with(|stripe| *stripe)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn served(status: u16, integration_failed: bool, counted: u8, latency: Duration) -> Served {
        Served { status, integration_failed, counted, latency: Some(latency), ..Served::default() }
    }

    #[test]
    fn requests_of_all_threads_are_counted() {
        let recorder = SideRecorder::default();
        std::thread::scope(|scope| {
            for _ in 0..2 * STRIPES {
                scope.spawn(|| {
                    recorder.record(served(200, false, 0, Duration::from_millis(2)));
                    recorder.record(served(404, false, 0b1000_0001, Duration::from_millis(3)));
                    recorder.record(served(504, true, 0b1, Duration::from_secs(29)));
                });
            }
        });
        let threads = 2 * STRIPES as u64;
        let mut latencies = Latencies::default();
        for millis in [2, 3, 29_000] {
            latencies.add(Duration::from_millis(millis), threads);
        }
        let expected = SideFigures {
            requests: 3 * threads,
            client_errors: threads,
            server_errors: threads,
            integration_errors: threads,
            counted: [2 * threads, 0, 0, 0, 0, 0, 0, threads],
            latencies,
            classes: Classes([0, 0, 1, 0, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0].map(|it| it * threads)),
        };
        assert_eq!(recorder.read(), expected);
    }

    /// Maximum size of one side's figures in a message.
    const MAX_SIZE: usize = 1800;

    #[test]
    fn figures_are_small_messages() {
        let recorder = SideRecorder::default();
        // A busy step: most latencies from 2 to 160 ms, some up to 30 s.
        for at in 1..200_000_u32 {
            let rare = f64::from(at % 1000) / 1000.0;
            let spread = f64::from(at % 97) / 97.0;
            let millis = 20.0 * 2_f64.powf(6.0 * (spread - 0.5) + 8.0 * rare.powi(50));
            let status = if at % 100 == 0 { 502 } else { 200 };
            recorder.record(served(
                status,
                at % 100 == 0,
                0b11,
                Duration::from_secs_f64(millis / 1e3),
            ));
        }
        let size = serde_json::to_vec(&recorder.read()).expect("a message").len();
        assert!(size <= MAX_SIZE, "{size} bytes");
        let idle = serde_json::to_vec(&SideRecorder::default().read()).expect("a message").len();
        assert!(idle <= 160, "{idle} bytes");
    }
}
