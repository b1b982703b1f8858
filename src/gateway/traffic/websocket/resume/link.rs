//! Connects one socket to its connection's shard.

use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;

use super::operation::{Closure, Completion, Ending, LinkId, Operation, Output};
use super::shard::{Channels, Mailbox, wait};
use crate::websocket::messages::CommandError;

/// Interval between checks whether an earlier socket's message has completed.
const TURN_INTERVAL: Duration = Duration::from_millis(100);

/// A socket's hold on a connection. When it is dropped, the connection waits for its client.
pub(in crate::websocket) struct Link {
    id: LinkId,
    channels: Arc<Channels>,
    mailbox: Arc<Mutex<Mailbox>>,
    /// If set, the connection ends when the link is dropped.
    ending: Mutex<Option<Box<Ending>>>,
}

/// Whether a client's message may run.
#[derive(Debug, PartialEq)]
pub(in crate::websocket) enum Turn {
    /// It may, and [`Link::complete`] must follow.
    Run,
    Duplicate,
    /// The link is closed.
    Closed,
}

impl Link {
    /// Runs the operation that attaches the link.
    pub(super) async fn attach(
        channels: Arc<Channels>,
        id: LinkId,
        operation: Operation,
    ) -> Result<Self, CommandError> {
        channels.uplink.check_room_for_handshake()?;
        let mailbox = channels.downlink.register(id);
        let link = Self { id, channels, mailbox, ending: Mutex::default() };
        wait(link.channels.uplink.push(operation)).await?;
        link.channels.downlink.attached(id);
        Ok(link)
    }

    /// Passes new messages to `send` until it declines one, and registers a waker for further ones.
    /// Returns the size of those that remain, and the closure.
    pub(in crate::websocket) fn receive(
        &self,
        waker: &Waker,
        send: impl FnMut(u64, &str) -> bool,
    ) -> (usize, Option<Closure>) {
        let mut mailbox = self.mailbox.lock();
        mailbox.waker.get_or_insert_with(|| waker.clone()).clone_from(waker);
        mailbox.drain(send);
        (mailbox.bytes, mailbox.closure.clone())
    }

    /// Records that the client has all messages up to a sequence number.
    pub(in crate::websocket) fn acknowledge(&self, received: u64) {
        self.mailbox.lock().drain(|sequence, _| sequence <= received);
        self.channels.uplink.acknowledge(self.id.connection, received);
    }

    /// Waits until a message of the client may run.
    pub(in crate::websocket) async fn begin(&self, ack: Option<u64>, length: usize) -> Turn {
        while self.mailbox.lock().closure.is_none() {
            match wait(self.channels.uplink.push(Operation::Begin { link: self.id, ack, length }))
                .await
            {
                Ok(Output::Duplicate) => return Turn::Duplicate,
                Ok(_) => return Turn::Run,
                Err(CommandError::Busy) => sleep(TURN_INTERVAL).await,
                // The closure follows the last messages.
                Err(CommandError::Gone) => break,
                Err(_) => self.interrupt(),
            }
        }
        Turn::Closed
    }

    /// Commits the effects of a message. Returns whether the client may get its acknowledgment.
    pub(in crate::websocket) async fn complete(&self, completion: Completion) -> bool {
        let result = self.channels.uplink.push(Operation::Complete { link: self.id, completion });
        wait(result).await.inspect_err(|_| self.interrupt()).is_ok()
    }

    /// Makes the connection end with this link.
    pub(in crate::websocket) fn end_with(&self, ending: Ending) {
        self.ending.lock().get_or_insert_with(|| Box::new(ending));
    }

    fn interrupt(&self) {
        self.mailbox.lock().notify(Some(Closure::Interrupted));
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        let ending = self.ending.get_mut().take().map(|ending| *ending);
        self.channels.downlink.unregister(self.id);
        drop(self.channels.uplink.push(Operation::Detach { link: self.id, ending }));
    }
}
