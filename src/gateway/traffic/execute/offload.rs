//! Runs the expensive work of a stage's requests on other threads, in a fair order.

use std::collections::HashMap;
use std::num::NonZero;
use std::sync::{Arc, LazyLock, Weak};
use std::thread::available_parallelism;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::state::Context;
use crate::message::Refusal;
use turnpike_http::MAX_UNCOUNTED;
use turnpike_http::memory::{self, Holder};

/// Maximum time that work waits for its turn.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// Maximum length of a body that a listener's thread passes over once, in bytes: about a millisecond.
pub(super) const MAX_SCANNED: usize = 256 * 1024;

/// The queue of an API, or that of one caller for a place in it.
type Key = (String, Option<Holder>);

/// The queues that are in use.
static QUEUES: LazyLock<Mutex<HashMap<Key, Weak<Semaphore>>>> = LazyLock::new(Mutex::default);
/// Number of places in each queue.
static WIDTH: LazyLock<usize> =
    LazyLock::new(|| available_parallelism().map_or(1, NonZero::get).div_ceil(2));

/// Whether a body is too long to be parsed on a listener's thread.
#[inline]
pub(super) fn is_long(body: &[u8]) -> bool {
    body.len() > MAX_UNCOUNTED
}

/// Runs work that parses this many bytes for a caller of an API. One API takes at most half of the
/// cores. Its callers take turns, however many requests each of them has.
pub(super) async fn run<T: Send + 'static>(
    (api, caller): (&str, Holder),
    parsed: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    let place = |holder| queue((api.to_owned(), holder)).acquire_owned();
    let places = async {
        (place(Some(caller)).await, place(None).await, memory::room_to_parse(parsed).await)
    };
    let places = timeout(MAX_WAIT, places)
        .await
        .map_err(|_| Refusal::busy("timed out while waiting for other expensive requests"))?;
    // The places are freed only at the end, even if the caller has gone away.
    let running = spawn_blocking(move || (work(), places).0);
    running.await.map_err(Refusal::configuration)
}

/// Runs work that parses a body of this length for the request of a context.
pub(super) async fn parse<T: Send + 'static>(
    context: &Context,
    length: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    let api = context.stage().map_or("", |stage| stage.api.as_str());
    run((api, context.head().holder()), length, work).await
}

/// Runs work that passes over a body once: here if the body is short, else as [`parse`] does.
pub(super) async fn scan<T: Send + 'static>(
    context: &Context,
    body: &Bytes,
    work: impl FnOnce(&[u8]) -> T + Send + 'static,
) -> Result<T, Refusal> {
    if body.len() <= MAX_SCANNED {
        return Ok(work(body));
    }
    let (length, body) = (body.len(), body.clone());
    Box::pin(parse(context, length, move || work(&body))).await
}

fn queue(key: Key) -> Arc<Semaphore> {
    let mut queues = QUEUES.lock();
    queues.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
        if queues.len() == queues.capacity() {
            queues.retain(|_, queue| queue.strong_count() > 0);
        }
        let queue = Arc::new(Semaphore::new(*WIDTH));
        queues.insert(key, Arc::downgrade(&queue));
        queue
    })
}
