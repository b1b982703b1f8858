//! Keys of asynchronous invocations, and of the schedules and bridges that cause them. The crates
//! `turnpike-functions` and `turnpike-events` define most of their types.

use super::{Prefix, keys};
use crate::Sealed;
use turnpike_model::function::FunctionName;
use turnpike_model::invoke_config::EventInvokeConfig;

/// Prefix of all keys of queued events.
pub(super) const INVOCATIONS: &str = "invocations/";

keys! {
    /// A function's settings for asynchronous invocations, by qualifier.
    event_invoke_configs(name: &FunctionName) -> Prefix<EventInvokeConfig>
        = "functions/{name}/invokeconfigs/";
    /// The queued events of all nodes, by `{node}:{id}`.
    queued_events<T>() -> Prefix<T> = "invocations/queue/";
    /// The queued events of one node, by ID.
    queued_events_of<T>(node: &str) -> Prefix<T> = "invocations/queue/{node}:";
    /// The payloads of queued events in one size class, by request ID.
    queued_payloads(kib: &str) -> Prefix<Sealed> = "invocations/payloads/{kib}/";
    /// The triggers of stacks' resources, by ID.
    triggers() -> Prefix<Sealed> = "triggers/";
    /// The latest tick of a trigger's schedule, by target.
    trigger_ticks<T>(trigger: &str) -> Prefix<T> = "triggerticks/{trigger}/";
    /// The triggers of rules and schedules that exist only in the cluster, by ARN: a unique index.
    trigger_names<T>() -> Prefix<T> = "triggernames/";
}
