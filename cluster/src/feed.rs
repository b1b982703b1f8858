//! The change feed: the keys that each commit changed, in order, for any number of readers.
//!
//! The latest commits are kept in one ring buffer that all readers share; a reader is only a
//! position in it. A reader that falls too far behind is told to read everything again and to
//! continue from there.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::Index;

/// Maximum number of commits kept for readers.
const MAX_COMMITS: usize = 16 * 1024;
/// Maximum number of changed keys kept for readers, unless a single commit has more. Each takes
/// about a hundred bytes.
const MAX_KEYS: usize = 32 * 1024;

/// The changes of one commit.
#[derive(Clone, Debug)]
pub struct Changed {
    /// The index of the commit.
    pub index: Index,
    /// The documents that it wrote or removed, in that order.
    pub keys: Arc<[ChangedKey]>,
}

/// A document that was written or removed.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangedKey {
    /// Its key.
    pub key: Arc<str>,
    /// Whether it was written or removed.
    pub kind: Kind,
}

/// The kind of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The document was written.
    Put,
    /// The document was removed.
    Deleted,
}

/// Why a watch returns no further changes.
#[derive(Debug, thiserror::Error, PartialEq)]
pub enum WatchError {
    /// The reader is too far behind. It has to read everything again and then watch from this
    /// index.
    #[error(
        "the change feed no longer has the requested changes; reload all documents and resume \
         from {resume_at}"
    )]
    Lagged {
        /// The oldest index from which changes can still be watched.
        resume_at: Index,
    },
    /// The node has stopped.
    #[error("this node has stopped")]
    Stopped,
}

/// A reader of the change feed.
pub struct Watch {
    feed: Arc<Feed>,
    next: Index,
    news: watch::Receiver<Index>,
}

/// The ring buffer, and a channel that wakes its readers. The sender is dropped when the node
/// stops.
pub(crate) struct Feed {
    ring: Mutex<Ring>,
    news: Mutex<Option<watch::Sender<Index>>>,
}

struct Ring {
    changes: VecDeque<Changed>,
    /// Number of changed keys in the ring buffer.
    keys: usize,
    /// The ring buffer holds every change after this index.
    start: Index,
    /// Everything up to this index has been applied.
    applied: Index,
}

impl Feed {
    pub(crate) fn new(applied: Index) -> Arc<Self> {
        let ring = Ring { changes: VecDeque::new(), keys: 0, start: applied, applied };
        Arc::new(Self { ring: Mutex::new(ring), news: Mutex::new(Some(watch::channel(applied).0)) })
    }

    /// Adds the changes of applied commits, up to and including `applied`.
    pub(crate) fn publish(&self, changes: Vec<Changed>, applied: Index) {
        let mut ring = self.ring.lock();
        for change in changes {
            ring.keys += change.keys.len();
            ring.changes.push_back(change);
            while ring.changes.len() > MAX_COMMITS
                || (ring.keys > MAX_KEYS && ring.changes.len() > 1)
            {
                let Some(gone) = ring.changes.pop_front() else { break };
                ring.keys -= gone.keys.len();
                ring.start = gone.index;
            }
        }
        ring.applied = applied;
        drop(ring);
        self.tell(applied);
    }

    /// Clears the feed after a snapshot was installed in place of single changes. Readers before it
    /// have to start again.
    pub(crate) fn restart(&self, applied: Index) {
        *self.ring.lock() = Ring { changes: VecDeque::new(), keys: 0, start: applied, applied };
        self.tell(applied);
    }

    /// Ends the feed for all readers.
    pub(crate) fn stop(&self) {
        self.news.lock().take();
    }

    /// The latest commit up to an applied index that changed documents, as far as it is known.
    pub(crate) fn last_change(&self, index: Index) -> Index {
        let ring = self.ring.lock();
        let later = ring.changes.partition_point(|change| change.index <= index);
        match later.checked_sub(1) {
            Some(last) => ring.changes[last].index,
            None => ring.start.min(index),
        }
    }

    /// Follows the applied index; `None` once the node has stopped.
    pub(crate) fn applied(&self) -> Option<watch::Receiver<Index>> {
        self.news.lock().as_ref().map(watch::Sender::subscribe)
    }

    pub(crate) fn watch(self: &Arc<Self>, after: Index) -> Watch {
        let news = self.applied().unwrap_or_else(|| watch::channel(0).1);
        Watch { feed: Arc::clone(self), next: after, news }
    }

    fn tell(&self, applied: Index) {
        if let Some(news) = self.news.lock().as_ref() {
            news.send_replace(applied);
        }
    }
}

impl Watch {
    /// Waits for the next commit that changed a document.
    pub async fn next(&mut self) -> Result<Changed, WatchError> {
        loop {
            // Marked as seen before the ring buffer is read, so that whatever is published
            // afterwards wakes this reader again.
            self.news.borrow_and_update();
            if let Some(changed) = self.look()? {
                self.next = changed.index;
                return Ok(changed);
            }
            self.news.changed().await.map_err(|_| WatchError::Stopped)?;
        }
    }

    /// Waits until the feed has reached an index, and returns the commits up to it.
    pub async fn until(&mut self, index: Index) -> Result<Vec<Changed>, WatchError> {
        self.news.wait_for(|applied| *applied >= index).await.map_err(|_| WatchError::Stopped)?;
        let mut all = Vec::new();
        while let Some(changed) = self.look()?.filter(|it| it.index <= index) {
            self.next = changed.index;
            all.push(changed);
        }
        Ok(all)
    }

    fn look(&self) -> Result<Option<Changed>, WatchError> {
        let ring = self.feed.ring.lock();
        if self.next < ring.start {
            return Err(WatchError::Lagged { resume_at: ring.start });
        }
        let at = ring.changes.partition_point(|change| change.index <= self.next);
        Ok(ring.changes.get(at).cloned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changed(index: Index) -> Changed {
        Changed { index, keys: Arc::from(Vec::new()) }
    }

    #[tokio::test]
    async fn a_reader_sees_every_commit_in_order_and_learns_when_it_cannot() {
        let feed = Feed::new(3);
        let mut reader = feed.watch(3);
        feed.publish(vec![changed(4), changed(6)], 7);
        assert_eq!(reader.next().await.expect("a change").index, 4);
        assert_eq!(reader.next().await.expect("a change").index, 6);
        assert_eq!(
            feed.watch(2).next().await.expect_err("too old"),
            WatchError::Lagged { resume_at: 3 }
        );
        feed.publish(
            (0..=MAX_COMMITS as u64).map(|n| changed(8 + n)).collect(),
            8 + MAX_COMMITS as u64,
        );
        assert_eq!(
            reader.next().await.expect_err("overtaken"),
            WatchError::Lagged { resume_at: 8 }
        );
        feed.restart(100_000);
        assert!(matches!(
            feed.watch(8).next().await,
            Err(WatchError::Lagged { resume_at: 100_000 })
        ));
        let mut last = feed.watch(100_000);
        feed.stop();
        assert_eq!(last.next().await.expect_err("over"), WatchError::Stopped);
    }

    #[tokio::test]
    async fn commits_that_change_much_are_kept_for_a_shorter_time() {
        let feed = Feed::new(0);
        let large = |index, count| {
            let key = ChangedKey { key: Arc::from("key"), kind: Kind::Put };
            Changed { index, keys: vec![key; count].into() }
        };
        let first = |feed: &Arc<Feed>| feed.ring.lock().start + 1;
        feed.publish(vec![large(1, MAX_KEYS / 2), large(2, MAX_KEYS / 2)], 2);
        assert_eq!(first(&feed), 1);
        feed.publish(vec![large(3, 1)], 3);
        assert_eq!(first(&feed), 2);
        feed.publish(vec![large(4, MAX_KEYS + 1)], 4);
        assert_eq!(first(&feed), 4);
        assert_eq!(feed.watch(3).next().await.expect("it is kept").keys.len(), MAX_KEYS + 1);
    }
}
