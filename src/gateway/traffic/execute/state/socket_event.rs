//! An event of a WebSocket connection, with its `$context` variables
//! (docs/internals/aws/websocket.md#context).

use std::borrow::Cow;
use std::rc::Rc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE as BASE64;
use bytes::Bytes;

use super::connection::Connection;
use crate::message::Head;
use turnpike_mapping::document::{Document, Unread};

/// The `$context` variables of every event.
pub(crate) const NAMES: [&str; 13] = [
    "apiId",
    "connectedAt",
    "connectionId",
    "domainName",
    "eventType",
    "extendedRequestId",
    "identity",
    "messageDirection",
    "requestId",
    "requestTime",
    "requestTimeEpoch",
    "routeKey",
    "stage",
];

/// An event of a connection. Cheap to clone.
#[derive(Clone)]
pub(crate) struct SocketEvent {
    pub(crate) connection: Rc<Connection>,
    pub(crate) kind: EventKind,
}

/// The type of an event, with what only that type has.
#[derive(Clone)]
pub(crate) enum EventKind {
    /// A request to connect.
    Connect,
    /// A message from the client.
    Message {
        /// The message's ID, not yet encoded.
        id: [u8; 11],
        /// The message; a binary one in base64.
        body: Bytes,
        /// Whether the message was binary.
        is_base64: bool,
        /// The message as JSON, or why it can't be read as such.
        document: Result<Rc<Document>, Unread>,
    },
    /// The end of the connection.
    Disconnect {
        /// The close code.
        code: u16,
        /// The reason.
        reason: String,
    },
}

impl SocketEvent {
    /// AWS's name of the event type.
    pub(crate) fn name(&self) -> &'static str {
        match self.kind {
            EventKind::Connect => "CONNECT",
            EventKind::Message { .. } => "MESSAGE",
            EventKind::Disconnect { .. } => "DISCONNECT",
        }
    }

    /// The connection of the event.
    pub(crate) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// The message, if the event is one.
    pub(crate) fn message(&self) -> Option<&Bytes> {
        if let EventKind::Message { body, .. } = &self.kind { Some(body) } else { None }
    }

    /// Whether the event is a binary message, in base64.
    pub(crate) fn is_base64(&self) -> bool {
        matches!(self.kind, EventKind::Message { is_base64: true, .. })
    }

    /// The message as JSON, or why it can't be read as such. An event without a message is no JSON.
    pub(crate) fn document(&self) -> Result<&Rc<Document>, Unread> {
        match &self.kind {
            EventKind::Message { document, .. } => document.as_ref().map_err(|error| *error),
            EventKind::Connect | EventKind::Disconnect { .. } => Err(Unread::NotJson),
        }
    }

    /// Close code and reason, if the event is a disconnect.
    pub(crate) fn end(&self) -> Option<(u16, &str)> {
        if let EventKind::Disconnect { code, reason } = &self.kind {
            Some((*code, reason))
        } else {
            None
        }
    }

    /// The names of the event's `$context` variables.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        let own = match self.kind {
            EventKind::Connect => &[][..],
            EventKind::Message { .. } => &["isBase64Encoded", "messageId"],
            EventKind::Disconnect { .. } => &["disconnectReason", "disconnectStatusCode"],
        };
        NAMES.into_iter().chain(own.iter().copied())
    }

    /// The value of a `$context` variable that requests don't have, or have in another form.
    pub(crate) fn variable<'f>(
        &'f self,
        name: &str,
        head: &Head,
        route_key: Option<&'f str>,
    ) -> Option<Cow<'f, str>> {
        let connection = &*self.connection;
        Some(match name {
            "connectionId" => Cow::Owned(connection.id.to_string()),
            "connectedAt" => Cow::Owned(connection.connected_at.as_millis().to_string()),
            "eventType" => Cow::Borrowed(self.name()),
            "messageDirection" => Cow::Borrowed("IN"),
            "routeKey" => Cow::Borrowed(route_key?),
            // For events both IDs are the same.
            "requestId" | "extendedRequestId" => Cow::Owned(short_id(head.extended)),
            "messageId" => match &self.kind {
                EventKind::Message { id, .. } => Cow::Owned(short_id(*id)),
                EventKind::Connect | EventKind::Disconnect { .. } => return None,
            },
            // An extension: AWS has no binary messages.
            "isBase64Encoded" => match &self.kind {
                EventKind::Message { is_base64, .. } => {
                    Cow::Borrowed(if *is_base64 { "true" } else { "false" })
                }
                EventKind::Connect | EventKind::Disconnect { .. } => return None,
            },
            "disconnectStatusCode" => Cow::Owned(self.end()?.0.to_string()),
            "disconnectReason" => Cow::Borrowed(self.end()?.1),
            "identity.userAgent" => Cow::Borrowed(connection.user_agent.as_deref()?),
            _ => return None,
        })
    }
}

/// An ID in AWS's short form: fifteen URL-safe characters and one `=`.
fn short_id(bytes: [u8; 11]) -> String {
    BASE64.encode(bytes)
}
