//! Keys of alarms and of the audit trail. Their types are in the crates `turnpike-cloudwatch` and
//! `turnpike-audit`, which build on this one.

use super::{Key, Prefix, Sealed, keys, part};

/// What all keys of the audit trail's own documents begin with.
const AUDIT: &str = "audit/";

impl<T> Prefix<T> {
    /// The document of this name directly under the prefix.
    pub fn key(&self, name: &str) -> Key<T> {
        Key::new(format!("{}{}", self.as_str(), part(name)))
    }
}

keys! {
    /// All alarms, by name.
    alarms<T>() -> Prefix<T> = "alarms/";
    /// The history of all alarms, oldest first.
    alarm_history<T>() -> Prefix<T> = "alarmhistory/";
    /// The latest item of that history, whose revision tells that an alarm has changed.
    last_alarm_change<T>() -> Key<T> = "alarmchange";
    /// The actions of alarms that are still to be carried out, oldest first.
    alarm_actions<T>() -> Prefix<T> = "alarmactions/";
    /// All trails, by name.
    trails<T>() -> Prefix<T> = "trails/";
    /// The chains of digests, one for each destination that a trail has had.
    audit_chains<T>() -> Prefix<T> = "audit/chains/";
    /// The events that wait for a chain's next file, oldest first.
    audit_outbox<T>(chain: &str) -> Prefix<T> = "audit/outbox/{chain}/";
    /// The public keys of digests, by fingerprint.
    audit_keys<T>() -> Prefix<T> = "audit/keys/";
    /// The private key that this cluster signs digests with.
    audit_signer() -> Key<Sealed> = "audit/signer/key";
}

/// The events of calls that have committed something, or of the others; newest first.
pub fn audit_events<T>(has_committed: bool) -> Prefix<T> {
    Prefix::new(format!("{AUDIT}{}/", if has_committed { "changes" } else { "calls" }))
}

/// Whether a document is an event of the audit trail's history.
pub(super) fn is_audit_event(key: &str) -> bool {
    key.strip_prefix(AUDIT)
        .is_some_and(|rest| rest.starts_with("changes/") || rest.starts_with("calls/"))
}
