//! Load shedding: a worker that cannot keep up rejects new requests, so that the requests that it
//! has accepted finish in time.
//!
//! A probe task measures the turns of the event loop by waiting in its run queue, and [`controller`]
//! decides. The probe has no timer while the worker is calm: every [`SAMPLE_EVERY`]th request wakes it.

mod controller;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};

use http::StatusCode;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::{spawn_local, yield_now};
use tokio::time::sleep;

use super::service::whole;
use crate::{Name, Reply};
pub use controller::Admission;
use controller::{Controller, RETRY_AFTER};
use turnpike_observe::{metrics, process};

/// Number of requests after which a calm worker measures a turn.
const SAMPLE_EVERY: u32 = 128;
/// The probe's pause after a turn without requests, which keeps it from spinning.
const IDLE_PAUSE: Duration = Duration::from_millis(1);
/// Minimum time between two warnings of the process.
const WARN_EVERY: Duration = Duration::from_secs(10);

/// When the last warning was logged.
static WARNED: Mutex<Option<Instant>> = Mutex::new(None);

/// Decides which new requests one worker thread serves.
pub struct Shedder {
    /// Number of requests that pass before the controller is consulted.
    unchecked: Cell<u32>,
    /// `None` if shedding is off.
    probe: Option<Rc<Probe>>,
}

struct Probe {
    controller: RefCell<Controller>,
    is_measuring: Cell<bool>,
    /// Number of rejections that the metric does not include yet.
    rejected: Cell<u64>,
    wake: Notify,
}

impl Shedder {
    /// The default for the longest acceptable turn, in milliseconds.
    pub const DELAY_MS: u64 = 200;

    /// Starts shedding whenever the current thread's turns stay longer than `delay`; never, if that
    /// is zero. It needs a `LocalSet`.
    pub fn start(delay: Duration) -> Self {
        let probe = (!delay.is_zero()).then(|| {
            let probe = Rc::new(Probe {
                controller: RefCell::new(Controller::new(delay, Instant::now())),
                is_measuring: Cell::new(false),
                rejected: Cell::new(0),
                wake: Notify::new(),
            });
            spawn_local(Rc::clone(&probe).run());
            probe
        });
        Self { unchecked: Cell::new(SAMPLE_EVERY), probe }
    }

    /// Decides about a new request.
    #[inline]
    pub fn admit(&self) -> Admission {
        let Some(left) = self.unchecked.get().checked_sub(1) else { return self.check() };
        self.unchecked.set(left);
        Admission::Admit
    }

    #[cold]
    fn check(&self) -> Admission {
        let Some(probe) = &self.probe else {
            self.unchecked.set(u32::MAX);
            return Admission::Admit;
        };
        let mut controller = probe.controller.borrow_mut();
        if controller.is_calm() {
            self.unchecked.set(SAMPLE_EVERY);
            if !probe.is_measuring.replace(true) {
                controller.start_turn(Instant::now());
                probe.wake.notify_one();
            }
        }
        let admission = controller.admit(Instant::now);
        probe.rejected.set(probe.rejected.get() + u64::from(admission != Admission::Admit));
        admission
    }
}

impl Probe {
    async fn run(self: Rc<Self>) {
        // Registered now, so that the first rejections are an increase from zero.
        let counter = metrics::counter_of(metrics::REQUESTS_SHED);
        loop {
            self.wake.notified().await;
            loop {
                let had_requests = self.controller.borrow().has_requests();
                self.controller.borrow_mut().end_turn(Instant::now(), process::thread_cpu_time);
                if let rejected @ 1.. = self.rejected.take() {
                    counter.increment(rejected);
                    warn();
                }
                if self.controller.borrow().is_calm() {
                    break;
                }
                // Either way, the probe resumes after all tasks that are ready by then.
                if had_requests { yield_now().await } else { sleep(IDLE_PAUSE).await }
            }
            self.is_measuring.set(false);
        }
    }
}

impl Admission {
    /// The response to a request that is not admitted.
    pub async fn rejection(self) -> Reply {
        if self == Self::RejectLater {
            sleep(RETRY_AFTER).await;
        }
        let body = r#"{"message":"Service Unavailable"}"#;
        let mut reply = whole(StatusCode::SERVICE_UNAVAILABLE, "application/json", body.into());
        let mut digits = itoa::Buffer::new();
        reply
            .headers
            .append_text(Name::parsed(b"Retry-After"), digits.format(RETRY_AFTER.as_secs()));
        reply
    }
}

fn warn() {
    let mut warned = WARNED.lock();
    if warned.is_none_or(|last| last.elapsed() >= WARN_EVERY) {
        *warned = Some(Instant::now());
        tracing::warn!(
            "the node is overloaded and is rejecting some API requests with 503; add nodes or CPUs, \
             or raise --shed-delay-ms"
        );
    }
}
