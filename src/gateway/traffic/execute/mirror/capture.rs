//! Copies a body while it passes between a caller and the base, without delaying it.

use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use tokio::sync::oneshot;

use turnpike_http::Body;

/// Maximum size of a body that is copied or compared, before and after decompression.
pub(super) const MAX_BODY: usize = 512 * 1024;
/// Maximum time to wait for the rest of a body.
pub(super) const BODY_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns a channel that receives a copy of the body. The channel closes without a value if the
/// body is too large, fails, or is not read to its end.
pub(super) fn tee(body: &mut Body) -> oneshot::Receiver<Bytes> {
    let (sender, receiver) = oneshot::channel();
    if body.length().is_some_and(|length| length > MAX_BODY as u64) {
        return receiver;
    }
    let (length, mut bytes) = match body.take() {
        Body::Stream { length, bytes } => (length, bytes),
        whole => {
            // A copy releases the connection's read buffer and the body's share of the memory.
            let bytes = if let Body::Whole(bytes) = &whole { &bytes[..] } else { &[] };
            let _ = sender.send(Bytes::copy_from_slice(bytes));
            *body = whole;
            return receiver;
        }
    };
    let mut copy = Some((sender, Vec::new()));
    let copying = futures_util::stream::poll_fn(move |task| {
        let next = std::task::ready!(bytes.poll_next_unpin(task));
        match (&next, &mut copy) {
            (Some(Ok(piece)), Some((_, kept))) if kept.len() + piece.len() <= MAX_BODY => {
                kept.extend_from_slice(piece);
            }
            (Some(_), _) => copy = None,
            (None, _) => {}
        }
        // A body of known length is not always polled after its last piece.
        let is_whole = |kept: &[u8]| next.is_none() || Some(kept.len() as u64) == length;
        if let Some((sender, kept)) = copy.take_if(|(_, kept)| is_whole(kept)) {
            let _ = sender.send(kept.into());
        }
        std::task::Poll::Ready(next)
    });
    *body = Body::Stream { length, bytes: Box::pin(copying) };
    receiver
}

/// Waits for a copy.
pub(super) async fn finished(copy: oneshot::Receiver<Bytes>) -> Option<Bytes> {
    tokio::time::timeout(BODY_TIMEOUT, copy).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_stream_passes_unchanged_and_is_copied_up_to_the_limit() {
        for (size, has_length) in [(3, true), (3, false), (MAX_BODY, true), (MAX_BODY, false)] {
            let pieces = [1, 2].map(|byte| Bytes::from(vec![byte; size]));
            let whole = Bytes::from(pieces.concat());
            let bytes = Box::pin(futures_util::stream::iter(pieces.map(Ok)));
            let mut body = Body::Stream { length: has_length.then_some(2 * size as u64), bytes };
            let copy = tee(&mut body);
            assert_eq!(body.whole(1 << 24).await.expect("a body"), whole);
            assert_eq!(finished(copy).await, (size == 3).then_some(whole));
        }
    }
}
