//! Gathers waiting proposals into groups, each of which becomes one entry of the log.
//!
//! Whoever gets an outcome often proposes again at once, just too late for a group that leaves
//! without delay. Busy proposers would then take turns in two or three groups, each with syncs of
//! its own. So under load a group waits for them, no longer than the two writes that it may
//! save.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::node::Proposal;

/// Maximum number of commands in a group.
const MAX_GROUP: usize = 512;
/// Maximum size of a group of several commands, in bytes.
const MAX_GROUP_BYTES: usize = 512 * 1024;
/// Number of concurrent proposals from which on a group waits. Fewer are never delayed. Smaller in
/// tests, so that simulated clusters reach it.
const BUSY: usize = if cfg!(test) { 3 } else { 16 };
/// Maximum time that a group waits, however slow the last write was.
const MAX_WAIT: Duration = Duration::from_millis(20);

/// The queue of proposals, read in groups.
pub(crate) struct Groups {
    queue: mpsc::Receiver<Proposal>,
    /// The proposal that did not fit into the last group.
    left: Option<Proposal>,
    /// Size of the group that the next one waits to reach, and until when.
    expected: Option<(usize, Instant)>,
}

impl Groups {
    pub(crate) fn new(queue: mpsc::Receiver<Proposal>) -> Self {
        Self { queue, left: None, expected: None }
    }

    /// The next group, which is not empty; `None` when the node is gone.
    pub(crate) async fn next(&mut self) -> Option<Vec<Proposal>> {
        let first = match self.left.take() {
            Some(left) => left,
            None => self.queue.recv().await?,
        };
        let mut bytes = first.command.size();
        let mut group = vec![first];
        while group.len() < MAX_GROUP
            && let Some(next) = self.another(group.len()).await
        {
            bytes += next.command.size();
            if bytes > MAX_GROUP_BYTES {
                self.left = Some(next);
                break;
            }
            group.push(next);
        }
        Some(group)
    }

    /// Records that a group of `size` proposals was written, before they are answered.
    pub(crate) fn written(&mut self, size: usize, took: Duration) {
        let concurrent = size + self.queue.len();
        let wait = MAX_WAIT.min(2 * took);
        self.expected = (concurrent >= BUSY).then(|| (concurrent, Instant::now() + wait));
    }

    /// One more proposal for a group of this size.
    async fn another(&mut self, size: usize) -> Option<Proposal> {
        if let Ok(next) = self.queue.try_recv() {
            return Some(next);
        }
        let (_, until) = self
            .expected
            .filter(|(expected, until)| size < *expected && Instant::now() < *until)?;
        timeout_at(until, self.queue.recv()).await.ok()?
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;
    use crate::raft::Command;

    fn propose(queue: &mpsc::Sender<Proposal>, count: usize) {
        for _ in 0..count {
            let command = Command::AllotNode { wanted: None, instance: 0 };
            let proposal = Proposal { command, answer: oneshot::channel().0, _budget: None };
            assert!(queue.try_send(proposal).is_ok());
        }
    }

    /// Times are milliseconds of a simulated clock. Proposers come back after 3.
    #[tokio::test(start_paused = true)]
    async fn only_busy_proposers_are_waited_for_and_not_for_long() {
        for (written, took, waiting, back, expected) in [
            (BUSY - 2, 5, 1, 1, (1, 0)),
            (10, 5, 6, 10, (16, 3)),
            (10, 5, 6, 9, (15, 10)),
            (10, 1, 6, 10, (6, 2)),
            (10, 5000, 6, 0, (6, MAX_WAIT.as_millis())),
            (10, 5, MAX_GROUP + 1, 10, (MAX_GROUP, 0)),
        ] {
            let (queue, receiver) = mpsc::channel(2 * MAX_GROUP);
            let mut groups = Groups::new(receiver);
            propose(&queue, waiting);
            groups.written(written, Duration::from_millis(took));
            let begun = Instant::now();
            let gathered = async {
                (groups.next().await.expect("a group").len(), begun.elapsed().as_millis())
            };
            let coming = async {
                tokio::time::sleep(Duration::from_millis(3)).await;
                propose(&queue, back);
            };
            assert_eq!(tokio::join!(gathered, coming).0, expected, "{waiting} and {back}, {took}");
        }
    }
}
