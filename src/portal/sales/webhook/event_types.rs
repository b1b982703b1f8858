//! The types of events, and the filter that selects them.

use crate::error::{Error, Result};

/// The type of an event.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum EventType {
    Requested,
    Withdrawn,
    Rejected,
    Activated,
    Canceled,
    Threshold,
    CustomerCreated,
    CustomerUpdated,
    Suspended,
    Resumed,
    CustomerDeleted,
}

const NAMES: [(EventType, &str); 11] = [
    (EventType::Requested, "subscription.requested"),
    (EventType::Withdrawn, "subscription.withdrawn"),
    (EventType::Rejected, "subscription.rejected"),
    (EventType::Activated, "subscription.activated"),
    (EventType::Canceled, "subscription.canceled"),
    (EventType::Threshold, "quota.threshold_reached"),
    (EventType::CustomerCreated, "customer.created"),
    (EventType::CustomerUpdated, "customer.updated"),
    (EventType::Suspended, "customer.suspended"),
    (EventType::Resumed, "customer.resumed"),
    (EventType::CustomerDeleted, "customer.deleted"),
];

impl EventType {
    pub(super) fn name(self) -> &'static str {
        NAMES.iter().find(|(kind, _)| *kind == self).map_or("", |(_, name)| name)
    }

    /// Without a filter, a webhook gets the events that affect billing.
    pub(super) fn passes(self, filter: Option<&[String]>) -> bool {
        match filter {
            Some(patterns) => patterns.iter().any(|pattern| matches(pattern, self.name())),
            None => !matches!(self, Self::CustomerCreated | Self::CustomerUpdated),
        }
    }
}

fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |start| name.starts_with(start))
}

/// Rejects a filter with a pattern that selects nothing.
pub(crate) fn check_filter(patterns: &[String]) -> Result<()> {
    let names = NAMES.map(|(_, name)| name);
    let is_known = |pattern: &String| names.iter().any(|name| matches(pattern, name));
    if (1..=names.len()).contains(&patterns.len()) && patterns.iter().all(is_known) {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "events must list patterns such as * and subscription.*, or some of these types: {}.",
        names.join(", ")
    )))
}
