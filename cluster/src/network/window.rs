//! Flow control for large transfers.
//!
//! TCP fills every buffer on its path, and heartbeats then wait behind that data, even on another
//! connection. A window keeps only as many requests in flight as the link carries without a queue:
//! it grows while responses are as fast as the fastest one, and shrinks when they take longer.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::{SendError, timeouts};

/// Number of requests in flight at the start of a transfer.
const INITIAL: usize = 2;
/// Maximum number of requests in flight.
pub(super) const MAX_WINDOW: usize = 32;
/// Queueing delay above which the window shrinks.
const TARGET_DELAY: Duration = Duration::from_millis(100);
/// Idle time after which the measurements of a link are outdated.
const IDLE: Duration = Duration::from_secs(10);
/// Delay before a request that failed is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Paces the requests of all large transfers to one peer.
pub(crate) struct Window {
    slots: Semaphore,
    state: Mutex<State>,
}

struct State {
    size: usize,
    fastest: Duration,
    /// The time of the last response.
    progressed: Instant,
}

impl Default for Window {
    fn default() -> Self {
        let state = State { size: INITIAL, fastest: Duration::MAX, progressed: Instant::now() };
        Self { slots: Semaphore::new(INITIAL), state: Mutex::new(state) }
    }
}

impl Window {
    pub(super) fn is_idle(&self) -> bool {
        self.state.lock().progressed.elapsed() > IDLE
    }

    /// Sends an idempotent request when the window has room, and again if its connection breaks.
    /// Returns `None` once no request in this window has had a response for `within`.
    pub(crate) async fn send<T, F: Future<Output = Result<T, SendError>>>(
        &self,
        within: Duration,
        request: impl Fn() -> F,
    ) -> Option<Result<T, SendError>> {
        let started = Instant::now();
        let sending = async {
            let slot = self.slots.acquire().await.ok()?;
            loop {
                let sent = Instant::now();
                match request().await {
                    Ok(response) => {
                        if self.shrinks_after(sent.elapsed()) {
                            slot.forget();
                        }
                        return Some(Ok(response));
                    }
                    Err(SendError::Broken(_)) => tokio::time::sleep(RETRY_DELAY).await,
                    Err(error) => return Some(Err(error)),
                }
            }
        };
        timeouts::until(|| self.state.lock().progressed.max(started) + within, sending).await?
    }

    /// Records a response time, and returns whether the request's slot is to be removed.
    fn shrinks_after(&self, took: Duration) -> bool {
        let mut state = self.state.lock();
        state.progressed = Instant::now();
        state.fastest = state.fastest.min(took);
        let is_queueing = took > state.fastest + TARGET_DELAY;
        if is_queueing && state.size > 1 {
            state.size -= 1;
            return true;
        }
        // Responses to a window that is not full do not show that the link can carry more.
        if !is_queueing && state.size < MAX_WINDOW && self.slots.available_permits() == 0 {
            state.size += 1;
            self.slots.add_permits(1);
        }
        false
    }
}
