//! The messages of one connection that are being processed.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::Instant;

use super::session::MessageHandler;
use crate::execute::socket::{self, Answered};
use crate::execute::{Connection, Execute};
use crate::websocket::registry::Registration;
use turnpike_http::websocket::{self, Message};

/// Maximum number of messages of one connection that are processed concurrently. At the limit no
/// further message is read: a client that is faster than its backends has to wait.
const MAX_IN_FLIGHT: usize = 16;
/// The memory that processing a message takes without the message, in bytes.
const STATE: usize = 8 << 10;
/// Time for which one short message is not charged, because a charge takes a lock.
const UNCHARGED: Duration = Duration::from_millis(500);

/// Processes messages concurrently (docs/internals/aws/websocket.md#frames). Replies are sent in
/// the order in which they become available.
pub(super) struct InFlightMessages {
    execute: Rc<Execute>,
    connection: Rc<Connection>,
    registration: Registration,
    /// The messages with their lengths and the times of their arrival.
    in_flight: Vec<(InFlight, usize, Instant)>,
}

type InFlight = Pin<Box<dyn Future<Output = Answered>>>;

impl InFlightMessages {
    pub(super) fn new(
        execute: Rc<Execute>,
        connection: Rc<Connection>,
        registration: Registration,
    ) -> Self {
        Self { execute, connection, registration, in_flight: Vec::new() }
    }

    pub(super) fn registration(&self) -> &Registration {
        &self.registration
    }

    /// The bytes that the messages take.
    #[inline]
    pub(super) fn memory(&self) -> usize {
        let Some((.., oldest)) = self.in_flight.first() else { return 0 };
        let all: usize = self.in_flight.iter().map(|(_, length, _)| STATE + length).sum();
        if oldest.elapsed() < UNCHARGED { all - STATE } else { all }
    }

    /// Polls the messages in flight, and passes the frames of each reply to `reply`.
    pub(super) fn poll(&mut self, context: &mut Context<'_>, mut reply: impl FnMut(Bytes)) {
        let mut at = 0;
        while at < self.in_flight.len() {
            match self.in_flight[at].0.as_mut().poll(context) {
                Poll::Pending => at += 1,
                Poll::Ready(answered) => {
                    drop(self.in_flight.remove(at));
                    if let Some(frames) = self.finish(answered) {
                        reply(frames);
                    }
                }
            }
        }
        if self.in_flight.is_empty() && self.in_flight.capacity() > 0 {
            // An idle connection holds no memory for messages.
            self.in_flight = Vec::new();
        }
    }

    /// Waits for the messages in flight, whose replies nobody receives any more.
    pub(super) async fn drain(self) -> Registration {
        join_all(self.in_flight.into_iter().map(|(message, ..)| message)).await;
        self.registration
    }

    /// Joins and leaves the groups that an answer names, and encodes its message.
    fn finish(&self, Answered { message, join, leave, .. }: Answered) -> Option<Bytes> {
        join.iter().for_each(|group| self.registration.join_group(group));
        leave.iter().for_each(|group| self.registration.leave_group(group));
        Some(match message? {
            socket::Message::Text(text) => websocket::text(&text),
            socket::Message::Bytes(bytes) => websocket::binary(&bytes),
        })
    }
}

impl MessageHandler for InFlightMessages {
    fn has_capacity(&self) -> bool {
        self.in_flight.len() < MAX_IN_FLIGHT
    }

    fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    fn handle(
        &mut self,
        message: Message,
        context: &mut Context<'_>,
        now: Instant,
    ) -> Option<Bytes> {
        let (execute, connection) = (Rc::clone(&self.execute), Rc::clone(&self.connection));
        let Message { bytes, is_binary } = message;
        let length = bytes.len();
        let message =
            if is_binary { socket::Message::Bytes(bytes) } else { socket::Message::Text(bytes) };
        let mut future: InFlight =
            Box::pin(async move { execute.message(&connection, message, now).await });
        match future.as_mut().poll(context) {
            Poll::Ready(answered) => self.finish(answered),
            Poll::Pending => {
                self.in_flight.push((future, length, now));
                None
            }
        }
    }
}
