//! The documents of queued events, and the limits of the queue.
//!
//! An event has a small [`Pending`] document in one node's queue, and a sealed payload that is
//! written only once. Payloads are grouped by size, so the catalog's counts give the queue's size
//! without a counter that all nodes would compete for.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::Inner;
use crate::error::InvokeError;
use crate::payload::MAX_QUEUED_EVENT;
use crate::resolve::Target;
use turnpike_catalog::{Document, Documents, Key, Sealed, keys};

/// Maximum number of queued events in the cluster.
const MAX_EVENTS: u64 = 50_000;
/// Maximum size of the queued events in the cluster, in KiB, counted by [`size_class`].
const MAX_KIB: u64 = 64 * 1024;
/// Beyond these limits, functions without a backlog may add one in this many events and bytes.
const RESERVE: u64 = 4;
/// Maximum length of a trace header that is stored, in bytes.
const MAX_TRACE: usize = 512;

/// The state of a queued event.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Pending {
    /// The request ID, which is the same for all attempts.
    pub(super) request: String,
    /// The function's ARN, with the caller's qualifier.
    pub(super) function: String,
    pub(super) trace: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) tenant: Option<String>,
    /// When the event was accepted, in milliseconds since 1970.
    pub(super) accepted: i64,
    /// The earliest time of the next attempt, in milliseconds since 1970.
    pub(super) due: i64,
    /// Number of attempts that ended with a function error.
    pub(super) failures: u32,
    /// Number of functions that have passed the event on to a destination.
    pub(super) hops: u32,
    /// The payload's [`size_class`].
    pub(super) kib: u32,
}

impl Document for Pending {}

impl Pending {
    pub(super) fn new(
        inner: &Inner,
        target: &Target,
        request: String,
        trace: Option<String>,
        event: &Bytes,
    ) -> Self {
        Self {
            request,
            function: target.arn.clone(),
            trace: trace.filter(|trace| trace.len() <= MAX_TRACE),
            tenant: target.tenant.clone(),
            accepted: inner.clock.millis(),
            due: 0,
            failures: 0,
            hops: 0,
            kib: size_class(event.len()),
        }
    }

    /// The event's ID. Older events sort first.
    pub(super) fn id(&self) -> String {
        format!("{:013}-{}", self.accepted, self.request)
    }

    pub(super) fn payload(&self) -> Key<Sealed> {
        keys::queued_payloads(&self.kib.to_string()).key(&self.request)
    }

    /// The function's name.
    pub(super) fn name(&self) -> &str {
        self.function.split(':').nth(6).unwrap_or_default()
    }

    /// The version or alias that the caller named.
    pub(super) fn qualifier(&self) -> Option<&str> {
        self.function.split(':').nth(7)
    }
}

/// The key of an event in this node's queue.
pub(super) fn own_key(inner: &Inner, id: &str) -> Key<Pending> {
    keys::queued_events_of(&inner.catalog.cluster().id().to_string()).key(id)
}

/// A size in KiB, rounded up to a power of two.
fn size_class(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(1024).next_power_of_two()).unwrap_or(u32::MAX)
}

/// Rejects an event of this size class if the queue is full.
pub(super) fn check_room(
    documents: &Documents<'_>,
    added: u32,
    has_reserve: bool,
) -> Result<(), InvokeError> {
    let (mut events, mut kib) = (1, u64::from(added));
    for class in (0..=size_class(MAX_QUEUED_EVENT).ilog2()).map(|power| 1_u64 << power) {
        let count = documents.count(&keys::queued_payloads(&class.to_string()));
        events += count;
        kib += count * class;
    }
    let limit = |max: u64| if has_reserve { max + max / RESERVE } else { max };
    if events <= limit(MAX_EVENTS) && kib <= limit(MAX_KIB) {
        return Ok(());
    }
    let message = format!(
        "Rate Exceeded. The cluster's queue of asynchronous invocations is full: it holds at most \
         {MAX_EVENTS} events and {} MiB. Try again later.",
        MAX_KIB / 1024
    );
    Err(InvokeError { message, ..InvokeError::throttled("CallerRateLimitExceeded") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_rounded_up_to_a_power_of_two() {
        for (bytes, kib) in [(0, 1), (1024, 1), (1025, 2), (2049, 4), (MAX_QUEUED_EVENT, 1024)] {
            assert_eq!(size_class(bytes), kib, "{bytes}");
        }
    }
}
