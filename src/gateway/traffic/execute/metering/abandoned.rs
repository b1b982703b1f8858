//! Keeps a request going after its caller has left, so that the caller pays the true cost.

use std::cell::Cell;
use std::rc::{Rc, Weak};
use std::time::Duration;

use futures_util::StreamExt;
use tokio::time::{Instant, timeout};

use crate::execute::state::{Delivery, Outcome};
use turnpike_http::memory::Places;
use turnpike_http::{ByteStream, Presence, server};

/// Time for which a call waits for the start of its response after the caller has left. It also delays
/// the report of a hanging backend.
const MAX_WAIT: Duration = Duration::from_secs(120);
/// Maximum time and size for the rest of a body whose caller has left.
const MAX_READING: Duration = Duration::from_secs(300);
const MAX_BYTES: usize = 64 << 20;
/// Maximum number of such bodies on one worker. Each occupies a connection to a backend.
const MAX_BODIES: usize = 512;

/// A caller who counts as present for [`MAX_WAIT`] after leaving.
pub(super) struct PatientCaller {
    caller: Weak<dyn Presence>,
    left: Cell<Option<Instant>>,
}

impl PatientCaller {
    pub(super) fn of(caller: Weak<dyn Presence>) -> Rc<Self> {
        Rc::new(Self { caller, left: Cell::new(None) })
    }
}

impl Presence for PatientCaller {
    fn has_left(&self) -> bool {
        if self.left.get().is_none() && self.caller.upgrade().is_some_and(|it| it.has_left()) {
            self.left.set(Some(Instant::now()));
        }
        self.left.get().is_some_and(|left| left.elapsed() >= MAX_WAIT)
    }

    fn allow_pauses(&self, longest: Duration) {
        self.caller.upgrade().inspect(|caller| caller.allow_pauses(longest));
    }
}

/// The bodies that one worker reads only for their costs. No key can take all places.
#[derive(Clone)]
pub(crate) struct AbandonedBodies(Places<String>);

impl Default for AbandonedBodies {
    fn default() -> Self {
        Self(Places::new(MAX_BODIES))
    }
}

impl AbandonedBodies {
    /// Reads the rest of a body in the background, and then calls `conclude`.
    pub(crate) fn finish(
        &self,
        mut body: ByteStream,
        outcome: Outcome,
        conclude: impl FnOnce(Outcome, Delivery) + 'static,
    ) {
        let key = outcome.context().key.as_ref().map(|key| key.account().to_owned());
        let Some(place) = self.0.take(key) else { return conclude(outcome, Delivery::Interrupted) };
        // A node that stops drops the task.
        let mut ending =
            Concluding { pending: Some((outcome, conclude)), delivery: Delivery::Broken };
        server::spawn_as_connection(Box::pin(async move {
            let reading = async {
                let mut length = 0;
                while length <= MAX_BYTES
                    && let Some(piece) = body.next().await
                {
                    length += piece?.len();
                }
                Ok(())
            };
            ending.delivery = match (timeout(MAX_READING, reading).await, &ending.pending) {
                (Ok(Err(error)), Some((outcome, _))) => {
                    Delivery::after(&error, outcome.meter.as_deref())
                }
                _ => Delivery::Interrupted,
            };
            drop((ending, place));
        }));
    }
}

/// Concludes a request when it is dropped.
struct Concluding<F: FnOnce(Outcome, Delivery)> {
    pending: Option<(Outcome, F)>,
    delivery: Delivery,
}

impl<F: FnOnce(Outcome, Delivery)> Drop for Concluding<F> {
    fn drop(&mut self) {
        if let Some((outcome, conclude)) = self.pending.take() {
            conclude(outcome, self.delivery);
        }
    }
}
