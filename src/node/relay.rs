//! Passes a stream to another task or thread, at most one item ahead of its reader.

use std::pin::pin;

use futures_util::{Stream, StreamExt, stream};
use tokio::sync::mpsc;

/// The reading end of a relay. It can be sent to another thread.
pub(super) struct Relayed<T>(mpsc::Receiver<Option<T>>);

/// Returns the reading end, and the future that fills it until the source ends or the reader is
/// dropped.
pub(super) fn relay<T>(source: impl Stream<Item = T>) -> (Relayed<T>, impl Future<Output = ()>) {
    let (sender, receiver) = mpsc::channel(1);
    let pump = async move {
        let mut source = pin!(source);
        while let Ok(slot) = sender.reserve().await {
            let item = tokio::select! {
                item = source.next() => item,
                () = sender.closed() => return,
            };
            let is_end = item.is_none();
            slot.send(item);
            if is_end {
                return;
            }
        }
    };
    (Relayed(receiver), pump)
}

impl<T> Relayed<T> {
    /// The items. If the pump is dropped early, the last item is `broken`: a truncated body must
    /// not pass for a whole one.
    pub(super) fn or(self, broken: T) -> impl Stream<Item = T> {
        let items = stream::unfold(Some((self.0, broken)), async |state| {
            let (mut receiver, broken) = state?;
            match receiver.recv().await {
                Some(item) => Some((item?, Some((receiver, broken)))),
                None => Some((broken, None)),
            }
        });
        items.fuse()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::future::join;

    use super::*;

    #[tokio::test]
    async fn a_reader_can_tell_a_whole_stream_from_a_truncated_one() {
        let (whole, pump) = relay(stream::iter([1, 2, 3]));
        assert_eq!(join(whole.or(0).collect::<Vec<_>>(), pump).await.0, [1, 2, 3]);
        let (truncated, pump) = relay(stream::iter([1, 2, 3]));
        assert!(pump.now_or_never().is_none());
        assert_eq!(truncated.or(0).collect::<Vec<_>>().await, [1, 0]);
    }
}
