//! Recognizes calls that AWS's SDKs retry by themselves, so that a message is not sent twice.
//!
//! After a timeout, a broken connection or a server error an SDK repeats the call, though the
//! message may have reached its client already. It marks what it does: each call has an id in
//! `amz-sdk-invocation-id`, and each attempt at it a number in `amz-sdk-request`. The node that has
//! the connection remembers for a while which calls it has carried out. Another attempt at one of
//! them, by whichever node it comes, succeeds without sending anything. An attempt with the same
//! number counts as a new message: callers that set these fields to constants lose nothing.

use std::collections::HashMap;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::message::Head;
use turnpike_model::connection::ConnectionId;

/// Number of calls in a generation. Between one and two generations are remembered, which takes at
/// most about 5 MB.
const GENERATION: usize = 32 * 1024;

/// One attempt at a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) call: u128,
    pub(super) number: u32,
}

impl Attempt {
    /// Reads the fields of a request; `None` if no SDK made it.
    pub(super) fn of(head: &Head) -> Option<Self> {
        let text = |name: &str| head.headers.last_text(name);
        Self::read(text("amz-sdk-invocation-id")?, text("amz-sdk-request")?)
    }

    fn read(call: &str, request: &str) -> Option<Self> {
        let number = request.split(';').find_map(|part| part.trim().strip_prefix("attempt="))?;
        Some(Self { call: Uuid::try_parse(call).ok()?.as_u128(), number: number.parse().ok()? })
    }
}

/// The calls that have sent a message to a connection of this node.
#[derive(Debug, Default)]
pub(super) struct SdkRetries(Mutex<Generations>);

/// When the young generation is full it replaces the old one.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Generations {
    young: HashMap<Call, u32>,
    old: HashMap<Call, u32>,
}

/// A call's id, and the connection that it is for.
type Call = (u128, ConnectionId);

impl SdkRetries {
    pub(super) fn is_repeated(&self, attempt: Attempt, id: ConnectionId) -> bool {
        self.0.lock().is_repeated(attempt, id)
    }

    pub(super) fn record(&self, attempt: Attempt, id: ConnectionId) {
        self.0.lock().record(attempt, id);
    }
}

impl Generations {
    /// Whether another attempt at the same call has sent the message.
    pub(super) fn is_repeated(&self, attempt: Attempt, id: ConnectionId) -> bool {
        let call = (attempt.call, id);
        let sent = self.young.get(&call).or_else(|| self.old.get(&call));
        sent.is_some_and(|number| *number != attempt.number)
    }

    /// Remembers an attempt that has sent its message.
    pub(super) fn record(&mut self, attempt: Attempt, id: ConnectionId) {
        if self.young.len() >= GENERATION {
            self.old = std::mem::take(&mut self.young);
        }
        self.young.insert((attempt.call, id), attempt.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_are_read_as_sdks_write_them() {
        let call = "2dbe56de-2516-4db8-9429-33fb62080e31";
        for (call, request, expected) in [
            (call, "attempt=1", Some(1)),
            (call, "attempt=2; max=5", Some(2)),
            (call, "ttl=20261130T225339Z; attempt=3; max=3", Some(3)),
            (call, "max=5", None),
            (call, "attempt=x", None),
            ("no id", "attempt=1", None),
        ] {
            assert_eq!(
                Attempt::read(call, request).map(|attempt| attempt.number),
                expected,
                "{call} {request}"
            );
        }
    }

    #[test]
    fn another_attempt_at_a_recent_call_is_recognized() {
        let retries = SdkRetries::default();
        let (id, other) = (ConnectionId::random(1), ConnectionId::random(1));
        let at = |call, number| Attempt { call, number };
        assert!(!retries.is_repeated(at(1, 1), id));
        retries.record(at(1, 1), id);
        for (attempt, id, expected) in [
            (at(1, 2), id, true),
            (at(1, 1), id, false),
            (at(2, 2), id, false),
            (at(1, 2), other, false),
        ] {
            assert_eq!(retries.is_repeated(attempt, id), expected, "{attempt:?}");
        }
        let more = GENERATION as u128;
        for call in 2..=more + 1 {
            retries.record(at(call, 1), id);
        }
        assert!(retries.is_repeated(at(1, 2), id) && retries.is_repeated(at(more, 2), id));
        for call in more + 2..=2 * more + 1 {
            retries.record(at(call, 1), id);
        }
        assert!(!retries.is_repeated(at(1, 2), id) && retries.is_repeated(at(more + 1, 2), id));
        assert!(retries.0.lock().young.len() <= GENERATION);
    }
}
