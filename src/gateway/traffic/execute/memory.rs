//! Charges the bodies that models, templates and functions read whole, and what is made of them, to
//! their caller's share of the node's memory.

use bytes::Bytes;
use futures_util::StreamExt;

use crate::message::{Head, Refusal};
use turnpike_http::memory::{Budget, Charge};
use turnpike_http::{Body, BodyError, MAX_UNCOUNTED};

/// The memory for large bodies, which all workers share. Cheap to clone.
#[derive(Clone, Debug)]
pub struct BodyMemory(Budget);

impl BodyMemory {
    /// The part of a budget that is for large bodies.
    pub fn new(budget: Budget) -> Self {
        Self(budget)
    }

    /// Whether bodies use more than half of the memory.
    pub(crate) fn is_half_used(&self) -> bool {
        let (used, limit) = self.0.bodies();
        used > limit / 2
    }

    /// Reads a whole body of at most `limit` bytes for a request; `refuse` makes a refusal of one
    /// that can't be read.
    pub(crate) async fn whole(
        &self,
        request: &Head,
        body: Body,
        limit: u64,
        refuse: fn(BodyError) -> Refusal,
    ) -> Result<Bytes, Refusal> {
        match body {
            Body::Empty => Ok(Bytes::new()),
            Body::Whole(bytes) if bytes.len() as u64 <= limit => Ok(bytes),
            body => Box::pin(read(self.charge(request), body, limit, refuse)).await,
        }
    }

    /// Keeps bytes that were made of a body, which must not be held any more: two requests could
    /// wait for each other.
    pub(crate) async fn hold(
        &self,
        request: &Head,
        made: impl Into<Bytes>,
    ) -> Result<Bytes, Refusal> {
        let bytes = made.into();
        if bytes.len() <= MAX_UNCOUNTED {
            return Ok(bytes);
        }
        Box::pin(self.0.hold(request.holder(), bytes)).await.ok_or_else(exhausted)
    }

    /// An empty charge for a body that is about to grow.
    pub(crate) fn charge(&self, request: &Head) -> Charge {
        self.0.charge_body(request.holder())
    }
}

async fn read(
    mut charge: Charge,
    body: Body,
    limit: u64,
    refuse: fn(BodyError) -> Refusal,
) -> Result<Bytes, Refusal> {
    let (length, mut pieces) = match body.gathered(MAX_UNCOUNTED as u64).await.map_err(refuse)? {
        Body::Stream { length, bytes } if length.is_none_or(|it| it <= limit) => (length, bytes),
        body => return body.whole(limit).await.map_err(refuse),
    };
    // A body without a length takes memory as it grows.
    let declared = length.unwrap_or(0) as usize;
    grow(&mut charge, declared).await?;
    let mut whole = Vec::new();
    while let Some(piece) = pieces.next().await.transpose().map_err(refuse)? {
        let total = whole.len() + piece.len();
        if total as u64 > limit {
            return Err(refuse(BodyError::TooLong { limit }));
        }
        if total > declared {
            grow(&mut charge, total).await?;
        }
        reserve(&mut whole, total.max(declared));
        whole.extend_from_slice(&piece);
    }
    Ok(charge.attach(whole.into()))
}

/// Makes room for `total` bytes. Doubling the buffer would take much more than is charged.
pub(super) fn reserve(buffer: &mut Vec<u8>, total: usize) {
    if total > buffer.capacity() {
        buffer.reserve_exact(total - buffer.len() + buffer.len() / 4);
    }
}

/// Waits until a charge covers a body of this length.
pub(super) async fn grow(charge: &mut Charge, length: usize) -> Result<(), Refusal> {
    if length <= MAX_UNCOUNTED || charge.grow_to(length).await { Ok(()) } else { Err(exhausted()) }
}

/// The refusal of a request for whose body there is no room.
pub(super) fn exhausted() -> Refusal {
    Refusal::busy(
        "the memory limit for bodies (--bodies-mib), or the caller's share of it, has been reached",
    )
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use http::StatusCode;

    use super::*;
    use crate::message::{Peer, Via};
    use turnpike_http::RequestUri;

    fn head() -> Head {
        Head {
            id: Default::default(),
            extended: Default::default(),
            arrived: Default::default(),
            method: Default::default(),
            uri: RequestUri::ROOT,
            host: Default::default(),
            headers: Default::default(),
            peer: Peer::Test,
            via: Via::Direct,
            port: 0,
            secure: false,
            client: None,
        }
    }

    fn body(length: Option<u64>, bytes: usize) -> Body {
        let piece = Bytes::from(vec![b'x'; bytes / 2]);
        let pieces = [Ok(piece.clone()), Ok(piece)];
        Body::Stream { length, bytes: Box::pin(stream::iter(pieces)) }
    }

    #[tokio::test(start_paused = true)]
    async fn long_bodies_share_the_memory() {
        let (memory, head) = (BodyMemory::new(Budget::new(1 << 20, 256 << 10, drop)), head());
        let read = |length, bytes| memory.whole(&head, body(length, bytes), 1 << 20, Refusal::body);
        let left = || 256 - memory.0.bodies().0 / 1024;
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
        assert!(memory.hold(&head, "x".repeat(100_000)).await.is_err());
        drop(longest);
        assert!(memory.hold(&head, "x".repeat(100_000)).await.is_ok());
        assert_eq!(left(), 256);
    }
}
