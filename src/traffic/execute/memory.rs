//! The memory that bodies may take on a node: those of requests and answers that models, templates
//! and functions read whole, and what is made of them. Each has a limit of its own; this is the
//! limit of all together, so that many large ones at once can't end the node.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::message::Refusal;
use turnpike_http::{Body, BodyError, MAX_UNCOUNTED};
use turnpike_observe::metrics;

/// Bytes that one permit stands for.
const UNIT: u64 = 1024;
/// Maximum time that a request waits for memory.
const PATIENCE: Duration = Duration::from_secs(2);

/// The memory for bodies, which all workers share. Cheap to clone.
#[derive(Clone, Debug)]
pub struct BodyMemory {
    free: Arc<Semaphore>,
    total: u32,
}

/// Memory that a body takes until it is dropped.
struct Reserved(OwnedSemaphorePermit);

impl Reserved {
    fn new(permit: OwnedSemaphorePermit) -> Self {
        metrics::gauge_of(metrics::BODIES).increment(bytes_of(&permit));
        Self(permit)
    }

    fn add(&mut self, permit: OwnedSemaphorePermit) {
        metrics::gauge_of(metrics::BODIES).increment(bytes_of(&permit));
        self.0.merge(permit);
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        metrics::gauge_of(metrics::BODIES).decrement(bytes_of(&self.0));
    }
}

fn bytes_of(permit: &OwnedSemaphorePermit) -> f64 {
    (permit.num_permits() as u64 * UNIT) as f64
}

/// A body with its memory.
struct Held {
    bytes: Bytes,
    _reserved: Reserved,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl BodyMemory {
    /// Memory of this number of bytes.
    pub fn new(bytes: u64) -> Self {
        let total = u32::try_from(bytes / UNIT).unwrap_or(u32::MAX).max(1);
        let total = total.min(u32::try_from(Semaphore::MAX_PERMITS).unwrap_or(u32::MAX));
        Self { free: Arc::new(Semaphore::new(total as usize)), total }
    }

    /// Whether bodies use more than half of the memory.
    pub(crate) fn is_half_used(&self) -> bool {
        self.free.available_permits() < self.total as usize / 2
    }

    /// Reads a whole body of at most `limit` bytes; `refuse` makes a refusal of one that can't be
    /// read.
    pub(crate) async fn whole(
        &self,
        body: Body,
        limit: u64,
        refuse: fn(BodyError) -> Refusal,
    ) -> Result<Bytes, Refusal> {
        match body {
            Body::Empty => Ok(Bytes::new()),
            Body::Whole(bytes) if bytes.len() as u64 <= limit => Ok(bytes),
            body => Box::pin(self.read(body, limit, refuse)).await,
        }
    }

    async fn read(
        &self,
        body: Body,
        limit: u64,
        refuse: fn(BodyError) -> Refusal,
    ) -> Result<Bytes, Refusal> {
        let body = body.gathered(MAX_UNCOUNTED as u64).await.map_err(refuse)?;
        let mut bytes = match body {
            Body::Stream { length: None, bytes } => bytes,
            Body::Stream { length: Some(length), .. } if length <= limit => {
                let _reserved = Reserved::new(self.reserve(self.permits(length)).await?);
                let bytes = body.whole(limit).await.map_err(refuse)?;
                return Ok(Bytes::from_owner(Held { bytes, _reserved }));
            }
            body => return body.whole(limit).await.map_err(refuse),
        };
        // A body without a length takes memory as it grows.
        let (mut whole, mut reserved) = (BytesMut::new(), Reserved::new(self.reserve(0).await?));
        while let Some(piece) = bytes.next().await.transpose().map_err(refuse)? {
            let total = (whole.len() + piece.len()) as u64;
            if total > limit {
                return Err(refuse(BodyError::TooLong { limit }));
            }
            reserved
                .add(self.reserve(self.permits(total) - reserved.0.num_permits() as u32).await?);
            whole.extend_from_slice(&piece);
        }
        Ok(Bytes::from_owner(Held { bytes: whole.freeze(), _reserved: reserved }))
    }

    /// Keeps bytes that were made of a body, which must not be held any more: two requests could
    /// wait for each other.
    pub(crate) async fn hold(&self, made: impl Into<Bytes>) -> Result<Bytes, Refusal> {
        let bytes = made.into();
        if bytes.len() <= MAX_UNCOUNTED {
            return Ok(bytes);
        }
        let permit = Box::pin(self.reserve(self.permits(bytes.len() as u64))).await?;
        Ok(Bytes::from_owner(Held { bytes, _reserved: Reserved::new(permit) }))
    }

    /// The permits for a body. One that needs more than there are needs them all.
    fn permits(&self, bytes: u64) -> u32 {
        u32::try_from(bytes.div_ceil(UNIT)).unwrap_or(u32::MAX).min(self.total)
    }

    async fn reserve(&self, permits: u32) -> Result<OwnedSemaphorePermit, Refusal> {
        let permits = Arc::clone(&self.free).acquire_many_owned(permits);
        match timeout(PATIENCE, permits).await {
            Ok(Ok(permit)) => Ok(permit),
            Ok(Err(_)) | Err(_) => {
                metrics::counter_of(metrics::BODIES_REFUSED).increment(1);
                Err(Refusal::busy("the memory limit for bodies (--bodies-mib) has been reached"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use http::StatusCode;

    use super::*;

    fn body(length: Option<u64>, bytes: usize) -> Body {
        let piece = Bytes::from(vec![b'x'; bytes / 2]);
        let pieces = [Ok(piece.clone()), Ok(piece)];
        Body::Stream { length, bytes: Box::pin(stream::iter(pieces)) }
    }

    #[tokio::test(start_paused = true)]
    async fn long_bodies_share_the_memory() {
        let memory = BodyMemory::new(256 * UNIT);
        let read = |length, bytes| memory.whole(body(length, bytes), 1 << 20, Refusal::body);
        let left = || memory.free.available_permits();
        let short = read(Some(60_000), 60_000).await.expect("a short body");
        assert_eq!((short.len(), left()), (60_000, 256));
        let long = read(Some(150 * 1024), 150 * 1024).await.expect("a long body");
        assert_eq!((long.len(), left()), (150 * 1024, 106));
        // There is no room for a second one until the first is gone.
        let refused = read(Some(150 * 1024), 150 * 1024).await.expect_err("a refusal");
        assert_eq!(refused.status, StatusCode::SERVICE_UNAVAILABLE);
        let part = long.slice(..10);
        drop(long);
        assert_eq!(left(), 106, "a part of the body is still there");
        drop(part);
        // A body whose length is unknown takes only what it needs.
        let unknown = read(None, 100 * 1024).await.expect("a long body");
        let second = read(None, 100 * 1024).await.expect("a long body");
        assert_eq!((unknown.len(), left()), (100 * 1024, 56));
        assert!(read(None, 100 * 1024).await.is_err());
        drop((unknown, second));
        // One that is longer than all the memory gets it alone.
        let longest = read(Some(512 * 1024), 512 * 1024).await.expect("a long body");
        assert_eq!((longest.len(), left()), (512 * 1024, 0));
        assert!(memory.hold("x".repeat(100_000)).await.is_err());
        drop(longest);
        assert!(memory.hold("x".repeat(100_000)).await.is_ok());
        assert_eq!(left(), 256);
    }
}
