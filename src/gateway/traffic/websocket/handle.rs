//! The handle to a connection's actor, and the messages that the actor takes from outside.
//!
//! Senders hold a [`ConnectionHandle`] and do not depend on the actor's type: the actix address of
//! every actor that handles the four messages is a handle.

use std::borrow::Cow;
use std::net::IpAddr;

use actix::dev::ToEnvelope;
use actix::{Actor, Addr, Handler, Message};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::execute::ConnectionRecord;

/// Sends a message to the client. Its frames are encoded once for all recipients.
#[derive(Clone, Debug)]
pub struct Deliver {
    /// The complete, unmasked frames of one message.
    pub frames: Bytes,
}

impl Message for Deliver {
    /// `Ok` when the frames are in the connection's send queue.
    type Result = Result<(), DeliveryError>;
}

/// Asks for the connection's [`Description`].
#[derive(Clone, Copy, Debug)]
pub struct Describe;

impl Message for Describe {
    type Result = Description;
}

/// Closes the connection.
#[derive(Clone, Debug)]
pub struct CloseConnection {
    /// The close code, for the client and for `$disconnect`.
    pub code: u16,
    /// The close reason, at most 123 bytes.
    pub reason: Cow<'static, str>,
    /// Whether `$disconnect` is skipped, because another node has already run it.
    pub skip_disconnect: bool,
}

impl Message for CloseConnection {
    type Result = ();
}

impl CloseConnection {
    /// Closes with 1001, because the gateway and not the client wants the connection to end.
    pub(super) fn going_away() -> Self {
        Self { code: 1001, reason: "Going away".into(), skip_disconnect: false }
    }
}

/// Asks for the connection's record.
#[derive(Clone, Copy, Debug)]
pub struct GetRecord;

impl Message for GetRecord {
    type Result = ConnectionRecord;
}

/// The state of a connection, as its actor knows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Description {
    /// When it was opened, in milliseconds since 1970.
    pub connected_at: u64,
    /// When the last message was received or sent, in milliseconds since 1970.
    pub last_active_at: u64,
    /// The client's address.
    pub source: IpAddr,
    /// The client's `User-Agent`.
    pub user_agent: Option<Box<str>>,
    /// The principal that an authorizer identified the client as.
    pub principal: Option<Box<str>>,
    /// Messages received.
    pub messages_in: u64,
    /// Messages sent.
    pub messages_out: u64,
    /// Bytes of the messages received.
    pub bytes_in: u64,
    /// Bytes of the messages sent.
    pub bytes_out: u64,
}

/// Why a message is not in a connection's send queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryError {
    /// The send queue is full: the client reads too slowly.
    QueueFull,
    /// The connection has ended, or is being closed.
    Gone,
}

/// Reaches a connection's actor.
pub trait ConnectionHandle: Send + Sync + 'static {
    /// Puts frames into the connection's send queue. They are sent in the order of the calls.
    fn deliver(&self, frames: Bytes) -> BoxFuture<'static, Result<(), DeliveryError>>;

    /// The connection's state; `None` if it has ended.
    fn describe(&self) -> BoxFuture<'static, Option<Description>>;

    /// What another node needs to run `$disconnect` on this one's behalf; `None` if the connection
    /// has ended.
    fn record(&self) -> BoxFuture<'static, Option<ConnectionRecord>>;

    /// Closes the connection.
    fn close(&self, close: CloseConnection) -> BoxFuture<'static, ()>;
}

impl<A> ConnectionHandle for Addr<A>
where
    A: Actor + Handler<Deliver> + Handler<Describe> + Handler<GetRecord> + Handler<CloseConnection>,
    A::Context: ToEnvelope<A, Deliver>
        + ToEnvelope<A, Describe>
        + ToEnvelope<A, GetRecord>
        + ToEnvelope<A, CloseConnection>,
{
    fn deliver(&self, frames: Bytes) -> BoxFuture<'static, Result<(), DeliveryError>> {
        let sent = self.send(Deliver { frames });
        async move { sent.await.unwrap_or(Err(DeliveryError::Gone)) }.boxed()
    }

    fn describe(&self) -> BoxFuture<'static, Option<Description>> {
        let sent = self.send(Describe);
        async move { sent.await.ok() }.boxed()
    }

    fn record(&self) -> BoxFuture<'static, Option<ConnectionRecord>> {
        let sent = self.send(GetRecord);
        async move { sent.await.ok() }.boxed()
    }

    fn close(&self, close: CloseConnection) -> BoxFuture<'static, ()> {
        let sent = self.send(close);
        async move { sent.await.unwrap_or_default() }.boxed()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A connection that accepts every message and describes nothing.
    pub(in super::super) struct StubHandle;

    impl ConnectionHandle for StubHandle {
        fn deliver(&self, _: Bytes) -> BoxFuture<'static, Result<(), DeliveryError>> {
            std::future::ready(Ok(())).boxed()
        }

        fn describe(&self) -> BoxFuture<'static, Option<Description>> {
            std::future::ready(None).boxed()
        }

        fn record(&self) -> BoxFuture<'static, Option<ConnectionRecord>> {
            std::future::ready(None).boxed()
        }

        fn close(&self, _: CloseConnection) -> BoxFuture<'static, ()> {
            std::future::ready(()).boxed()
        }
    }
}
