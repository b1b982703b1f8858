//! Keys of event sources. Their types are in the crate `turnpike-events`, which builds on this one.

use super::{Key, Prefix, keys};

keys! {
    /// The claims of nodes on jobs, by the jobs' names.
    claims<T>() -> Prefix<T> = "claims/";
    /// All event source mappings, by their UUIDs.
    event_sources<T>() -> Prefix<T> = "eventsources/";
    /// The result of a mapping's last poll. It is not stored below the mapping, so that it causes no
    /// conflict for a call that depends on all mappings.
    event_progress<T>(mapping: &str) -> Key<T> = "eventprogress/{mapping}";
    /// The checkpoints of a mapping, by shard.
    event_checkpoints<T>(mapping: &str) -> Prefix<T> = "eventprogress/{mapping}/shards/";
}
