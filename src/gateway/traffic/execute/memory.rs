//! Charges the bodies that models, templates and functions read whole, and what is made of them, to
//! their caller's share of the node's memory.

use std::future::poll_fn;

use bytes::Bytes;

use crate::message::{Head, Refusal};
use turnpike_http::memory::{self, Budget, Charge, MAX_INCLUDED, poll_released};
use turnpike_http::{Body, BodyError, MAX_UNCOUNTED, Reply};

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
            body => Box::pin(self.read(self.charge(request), body, limit, refuse)).await,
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
            return memory::keep(request.holder(), bytes).ok_or_else(no_room);
        }
        Box::pin(self.0.hold(request.holder(), bytes)).await.ok_or_else(exhausted)
    }

    /// An empty charge for a body that is about to grow.
    pub(crate) fn charge(&self, request: &Head) -> Charge {
        self.0.charge_body(request.holder())
    }

    async fn read(
        &self,
        mut charge: Charge,
        body: Body,
        limit: u64,
        refuse: fn(BodyError) -> Refusal,
    ) -> Result<Bytes, Refusal> {
        let (length, mut pieces) = match body {
            Body::Stream { length, bytes } if length.is_none_or(|it| it <= limit) => {
                (length, bytes)
            }
            body => return body.whole(limit).await.map_err(refuse),
        };
        let declared = length.unwrap_or(0) as usize;
        let mut room = self.room_for(0, declared);
        grow(&mut charge, room).await?;
        let mut whole = Vec::new();
        while let Some(piece) = poll_fn(|task| poll_released(&mut pieces, task)).await {
            let piece = piece.map_err(refuse)?;
            let total = whole.len() + piece.len();
            if total as u64 > limit {
                return Err(refuse(BodyError::TooLong { limit }));
            }
            if total > room {
                room = self.room_for(total, declared);
                grow(&mut charge, room).await?;
            }
            if total <= declared {
                whole.reserve_exact(room - whole.len());
            }
            reserve(&mut whole, total);
            whole.extend_from_slice(&piece);
        }
        Ok(if whole.len() <= MAX_INCLUDED { whole.into() } else { charge.attach(whole.into()) })
    }

    /// The memory for a body of which `arrived` bytes are here. A body takes memory as it grows. But
    /// unfinished bodies could fill the limit and wait for each other, so near the limit, a large
    /// body reserves its declared length.
    fn room_for(&self, arrived: usize, declared: usize) -> usize {
        let is_near_limit = || {
            let (used, limit) = self.0.bodies();
            used + 2 * declared >= limit / 4
        };
        if declared > MAX_UNCOUNTED && is_near_limit() {
            return declared.max(arrived);
        }
        declared.min(2 * arrived).max(arrived)
    }
}

/// Charges a large response that no phase has charged, such as a cached one. The server would do so
/// too, but only after the request has been recorded as a success.
#[inline]
pub(super) fn hold_response(result: &mut Result<Reply, Refusal>, request: &Head) {
    if let Ok(Reply { body: Body::Whole(bytes), .. }) = result
        && bytes.len() > MAX_UNCOUNTED
    {
        match memory::hold(request.holder(), std::mem::take(bytes)) {
            Some(held) => *bytes = held,
            None => *result = Err(exhausted()),
        }
    }
}

/// Makes room for `total` bytes. Doubling the buffer would take much more than is charged.
pub(super) fn reserve(buffer: &mut Vec<u8>, total: usize) {
    if total > buffer.capacity() {
        buffer.reserve_exact(total - buffer.len() + buffer.len() / 4);
    }
}

/// Waits until a charge covers a body of this length.
pub(super) async fn grow(charge: &mut Charge, length: usize) -> Result<(), Refusal> {
    if length <= MAX_INCLUDED || charge.grow_to(length).await {
        return Ok(());
    }
    Err(if length > MAX_UNCOUNTED { exhausted() } else { no_room() })
}

/// The refusal of a request for which the budget of all callers has no room.
pub(super) fn no_room() -> Refusal {
    Refusal::body(BodyError::NoMemory)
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
