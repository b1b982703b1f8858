//! The memory budget for the request bodies of the control plane (docs/limits.md#control-plane-memory).
//!
//! A body is charged twice: for its bytes as they arrive (`uploads`), and then for what decoding it
//! will take (`cost`). The two have separate halves of the budget, so a call that waits for the
//! second never waits for calls that wait for the first. A part of each half is set aside for small
//! calls, which therefore never queue behind large ones.

mod cost;
#[cfg(test)]
mod tests;
mod uploads;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

use crate::wire::{Call, Error, MAX_BODY};
pub use cost::Format;
pub use cost::{check_document, document_values};
use turnpike_http::time_earned;
use turnpike_observe::metrics;
use uploads::{Lease, Uploads};

/// The default budget, in bytes, unless a quarter of the node's memory is less.
pub const DEFAULT_BUDGET: u64 = 512 << 20;
/// Time by which a body may fall behind the minimum rate, not counting waits for memory.
pub(crate) const BODY_DEADLINE: Duration = Duration::from_secs(20);
/// Maximum time that a call waits for memory at a time.
const MAX_WAIT: Duration = Duration::from_secs(60);
/// Small calls get one in this many bytes of the budget.
const SMALL_SHARE: usize = 16;
/// Maximum length of a small body, in bytes.
const SMALL_BODY: usize = 64 << 10;
/// Maximum cost of decoding a small body, in bytes.
const SMALL_COST: usize = 1 << 20;
/// A cost up to this many bytes is not charged: the connection itself takes as much.
const FREE_COST: usize = 32 << 10;
/// Bytes that one permit stands for.
const UNIT: usize = 1024;
/// Interval at which an upload that receives nothing checks whether it has to give way.
const STALL_CHECK: Duration = Duration::from_millis(250);

/// The memory for request bodies, which all listeners share. Cheap to clone.
#[derive(Clone)]
pub struct Bodies(Arc<Pools>);

struct Pools {
    small_uploads: Arc<Uploads>,
    large_uploads: Arc<Uploads>,
    small_decoding: Decoding,
    large_decoding: Decoding,
}

/// Memory for decoded bodies, which is granted in order of arrival.
struct Decoding {
    free: Arc<Semaphore>,
    permits: u32,
}

impl Decoding {
    fn permits_for(&self, bytes: usize) -> u32 {
        u32::try_from(bytes.div_ceil(UNIT)).unwrap_or(u32::MAX).min(self.permits)
    }
}

/// The format and the limits of a body.
#[derive(Clone, Copy)]
pub struct Expected {
    /// How it will be decoded.
    pub format: Format,
    /// Its maximum length, in bytes.
    pub limit: usize,
    /// The time by which it may fall behind the minimum rate.
    pub within: Duration,
}

impl Expected {
    /// JSON with the usual limit.
    pub const JSON: Self = Self::new(Format::Json, MAX_BODY);

    /// A body that may fall a second further behind for each MiB that its limit is above the usual one.
    pub const fn new(format: Format, limit: usize) -> Self {
        let more = Duration::from_secs((limit.saturating_sub(MAX_BODY) >> 20) as u64);
        Self { format, limit, within: BODY_DEADLINE.saturating_add(more) }
    }
}

/// Memory that is charged to the budget until this is dropped.
pub struct Reservation(OwnedSemaphorePermit);

impl Reservation {
    fn of(permit: OwnedSemaphorePermit) -> Self {
        charged((permit.num_permits() * UNIT) as f64);
        Self(permit)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        charged(-((self.0.num_permits() * UNIT) as f64));
    }
}

/// A body with its memory. Work that outlives a cancelled call keeps both.
struct Held {
    bytes: Bytes,
    _lease: Option<Lease>,
    _decoding: Option<Reservation>,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Bodies {
    /// A budget of this many bytes.
    pub fn new(bytes: u64) -> Self {
        let half = usize::try_from(bytes / 2).unwrap_or(usize::MAX);
        let small = half / SMALL_SHARE;
        let decoding = |bytes: usize| {
            let permits = u32::try_from(bytes / UNIT).unwrap_or(u32::MAX).max(1);
            Decoding { free: Arc::new(Semaphore::new(permits as usize)), permits }
        };
        Self(Arc::new(Pools {
            small_uploads: Uploads::new(small),
            large_uploads: Uploads::new(half - small),
            small_decoding: decoding(small),
            large_decoding: decoding(half - small),
        }))
    }

    /// Reads the body of a request. Its memory, and that for decoding it, stay reserved until the
    /// last clone of the result is dropped.
    pub async fn read<E>(
        &self,
        payload: impl Stream<Item = Result<Bytes, E>> + Unpin,
        head: &Call,
        expected: Expected,
    ) -> Result<Bytes, Error> {
        self.read_signed(payload, head, expected, |_| Ok(())).await
    }

    /// Like [`read`](Self::read). An error about the content is reported only if `verify` accepts
    /// the body's signature, because it shows that the caller is authorized.
    pub(crate) async fn read_signed<E>(
        &self,
        payload: impl Stream<Item = Result<Bytes, E>> + Unpin,
        head: &Call,
        expected: Expected,
        verify: impl FnOnce(&[u8]) -> Result<(), Error>,
    ) -> Result<Bytes, Error> {
        let length = declared_length(head, expected.limit as u64)?.map(|length| length as usize);
        let (bytes, lease) = self.receive(payload, length, expected).await?;
        let cost = expected.format.cost(head, &bytes).or_else(|it| verify(&bytes).and(Err(it)));
        let decoding = self.reserve(cost?).await?;
        Ok(Bytes::from_owner(Held { bytes: bytes.into(), _lease: lease, _decoding: decoding }))
    }

    /// Waits for memory to work on a body. A call that needs more than there is takes all of it.
    pub async fn reserve(&self, bytes: usize) -> Result<Option<Reservation>, Error> {
        let pool = match bytes {
            _ if bytes <= FREE_COST => return Ok(None),
            ..=SMALL_COST => &self.0.small_decoding,
            _ => &self.0.large_decoding,
        };
        let permits = pool.permits_for(bytes);
        let granted = timeout(MAX_WAIT, Arc::clone(&pool.free).acquire_many_owned(permits)).await;
        let permit = granted.ok().and_then(Result::ok).ok_or_else(exhausted)?;
        Ok(Some(Reservation::of(permit)))
    }

    /// Receives a body. Memory is charged as bytes arrive, so a declared length alone takes none.
    async fn receive<E>(
        &self,
        mut payload: impl Stream<Item = Result<Bytes, E>> + Unpin,
        length: Option<usize>,
        expected: Expected,
    ) -> Result<(Vec<u8>, Option<Lease>), Error> {
        let longest = length.unwrap_or(expected.limit);
        let (mut body, mut lease, mut time_left) = (Vec::new(), None::<Lease>, expected.within);
        loop {
            let started = Instant::now();
            let piece = match timeout(STALL_CHECK, payload.next()).await {
                Ok(None) => break,
                Ok(Some(piece)) => piece.map_err(|_| unreadable())?,
                Err(_) => Bytes::new(),
            };
            // Anything longer is time in which this thread was busy, which is not the client's fault.
            let waited = started.elapsed().min(STALL_CHECK);
            time_left = time_left.checked_sub(waited).ok_or_else(Error::too_slow)?;
            time_left = expected.within.min(time_left + time_earned(piece.len()));
            if let Some(lease) = &mut lease {
                lease.check_pace(waited, piece.len(), body.len())?;
            }
            let needed = body.len() + piece.len();
            if needed > longest {
                return Err(Error::too_large(None, expected.limit as u64));
            }
            if needed > body.capacity() {
                let capacity = needed.next_power_of_two().min(longest);
                // A small body that arrives in one piece is in memory already.
                if needed > SMALL_BODY || !body.is_empty() || Some(needed) != length {
                    self.extend(&mut lease, (body.capacity(), capacity), longest).await?;
                }
                body.reserve_exact(capacity - body.len());
            }
            body.extend_from_slice(&piece);
        }
        body.shrink_to_fit();
        let lease = lease.filter(|_| body.len() > SMALL_BODY).inspect(|it| it.finish(body.len()));
        Ok((body, lease))
    }

    /// Grows the lease of a buffer from one capacity to another. Each body starts as a small one.
    async fn extend(
        &self,
        lease: &mut Option<Lease>,
        (from, to): (usize, usize),
        longest: usize,
    ) -> Result<(), Error> {
        let lease = match lease {
            Some(lease) if from > SMALL_BODY || to <= SMALL_BODY => lease,
            _ if to <= SMALL_BODY => {
                lease.insert(self.0.small_uploads.join(longest.min(SMALL_BODY)))
            }
            _ => lease.insert(self.0.large_uploads.join(longest)),
        };
        timeout(MAX_WAIT, lease.grow_to(to)).await.map_err(|_| exhausted())?
    }
}

/// The `Content-Length` of a request, which must not be above `limit`.
pub(crate) fn declared_length(head: &Call, limit: u64) -> Result<Option<u64>, Error> {
    match head.header("content-length").and_then(|length| length.parse().ok()) {
        Some(length) if length > limit => Err(Error::too_large(Some(length), limit)),
        length => Ok(length),
    }
}

pub(crate) fn unreadable() -> Error {
    Error::bad_request("Unable to read the request body.")
}

fn charged(bytes: f64) {
    metrics::gauge_of(metrics::CONTROL_BODIES).increment(bytes);
}

fn exhausted() -> Error {
    rejected(Error::unavailable(
        "Other requests are using all the memory that --control-bodies-mib allows for request \
         bodies. Try again later."
            .to_owned(),
    ))
}

fn rejected(error: Error) -> Error {
    metrics::counter_of(metrics::CONTROL_BODIES_REJECTED).increment(1);
    error
}
