//! Every metric of the node: name, labels, unit and help, in this file and nowhere else.

use metrics::{Counter, Gauge, counter, gauge};

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Only grows.
    Counter,
    /// Goes up and down.
    Gauge,
    /// Counts values in buckets.
    Histogram,
}

/// A metric's description.
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// Its name, as Prometheus shows it.
    pub name: &'static str,
    /// Its kind.
    pub kind: Kind,
    /// Its labels.
    pub labels: &'static [&'static str],
    /// The help text, with the unit.
    pub help: &'static str,
}

const fn metric(
    name: &'static str,
    kind: Kind,
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric { name, kind, labels, help }
}

const STAGE_LABELS: &[&str] = &["api", "stage"];
const METHOD_LABELS: &[&str] = &["api", "stage", "method", "resource"];

/// Answered requests.
pub const REQUESTS: Metric = metric(
    "turnpike_requests_total",
    Kind::Counter,
    &["api", "stage", "method", "resource", "status"],
    "Requests that were answered, by API, stage, method, resource and class of status (2xx to 5xx).",
);
/// Samples that CloudWatch's metrics lack.
pub const SAMPLES_DROPPED: Metric = metric(
    "turnpike_cloudwatch_samples_dropped_total",
    Kind::Counter,
    &[],
    "Requests that CloudWatch's metrics lack, because too much was waiting to be written.",
);
/// Events that the audit trail lacks.
pub const AUDIT_DROPPED: Metric = metric(
    "turnpike_audit_events_dropped_total",
    Kind::Counter,
    &[],
    "Events that a trail's full outbox did not take, and calls without a change that were too many to record.",
);
/// Time to respond.
pub const LATENCY: Metric = metric(
    "turnpike_request_duration_seconds",
    Kind::Histogram,
    METHOD_LABELS,
    "Seconds from the head of a request to the head of its answer.",
);
/// The integration's share of that time.
pub const INTEGRATION_LATENCY: Metric = metric(
    "turnpike_integration_duration_seconds",
    Kind::Histogram,
    METHOD_LABELS,
    "Seconds that the integration took of a request's time.",
);
/// Responses from a cache.
pub const CACHE_HITS: Metric = metric(
    "turnpike_cache_hits_total",
    Kind::Counter,
    METHOD_LABELS,
    "Requests that were answered out of their stage's cache.",
);
/// Cacheable requests that missed the cache.
pub const CACHE_MISSES: Metric = metric(
    "turnpike_cache_misses_total",
    Kind::Counter,
    METHOD_LABELS,
    "Requests whose answer could have been in their stage's cache and was not.",
);
/// Events of WebSocket APIs.
pub const WEBSOCKET_EVENTS: Metric = metric(
    "turnpike_websocket_events_total",
    Kind::Counter,
    &["api", "stage", "route", "metric"],
    "Events of WebSocket APIs, by API, stage and route, under the names that CloudWatch has for them: ConnectCount, \
     MessageCount, ClientError, ExecutionError, IntegrationError.",
);
/// Bytes of messages.
pub const WEBSOCKET_BYTES: Metric = metric(
    "turnpike_websocket_message_bytes_total",
    Kind::Counter,
    &["api", "stage", "route", "direction"],
    "Bytes of messages that routes of WebSocket APIs were sent (in), and of their answers (out).",
);
/// Time that integrations of WebSocket APIs took.
pub const WEBSOCKET_INTEGRATION_LATENCY: Metric = metric(
    "turnpike_websocket_integration_duration_seconds",
    Kind::Histogram,
    &["api", "stage", "route"],
    "Seconds that integrations of WebSocket APIs took: CloudWatch's IntegrationLatency.",
);
/// WebSocket connections.
pub const WEBSOCKET_CONNECTIONS: Metric = metric(
    "turnpike_websocket_connections",
    Kind::Gauge,
    STAGE_LABELS,
    "WebSocket connections that this node has, by API and stage.",
);
/// Changes of connections that are not replicated.
pub const WEBSOCKET_UNTOLD: Metric = metric(
    "turnpike_websocket_untold_connections",
    Kind::Gauge,
    &[],
    "WebSocket connections of this node whose start or end is not replicated yet. If the node dies, \
     another one runs $disconnect for the replicated connections.",
);
/// Messages for connections.
pub const WEBSOCKET_DELIVERIES: Metric = metric(
    "turnpike_websocket_deliveries_total",
    Kind::Counter,
    &["api", "stage", "outcome"],
    "Messages for connections of this node, by @connections and by broadcasts: delivered, or full if \
     the connection's send queue was full.",
);
/// Messages that another node forwarded.
pub const WEBSOCKET_HOPS: Metric = metric(
    "turnpike_websocket_hops_total",
    Kind::Counter,
    STAGE_LABELS,
    "Messages for connections of this node that another node received and forwarded.",
);
/// Broadcasts.
pub const WEBSOCKET_BROADCASTS: Metric = metric(
    "turnpike_websocket_broadcasts_total",
    Kind::Counter,
    STAGE_LABELS,
    "Broadcasts that this node has sent to connections of its own.",
);
/// Requests for which no method was found.
pub const UNROUTED: Metric = metric(
    "turnpike_unrouted_requests_total",
    Kind::Counter,
    &["status"],
    "Requests that were refused before a method was found for them, by class of status.",
);
/// Requests with API keys.
pub const PLAN_REQUESTS: Metric = metric(
    "turnpike_plan_requests_total",
    Kind::Counter,
    &["plan", "outcome"],
    "Requests with API keys by usage plan: allowed, throttled, refused because their quota was used up, or undecided: refused because nobody could say in time whether it was.",
);
/// Quota leases.
pub const LEASES: Metric = metric(
    "turnpike_quota_leases_total",
    Kind::Counter,
    &["plan"],
    "Leases of quota tokens that this node has taken, by usage plan.",
);
/// Requests that waited for a lease.
pub const QUOTA_WAITS: Metric = metric(
    "turnpike_quota_waits_total",
    Kind::Counter,
    &["plan"],
    "Requests that had to wait for a lease of quota tokens, or to learn that there is none, by usage plan.",
);
/// Quota tokens lost to crashes.
pub const QUOTA_STRANDED: Metric = metric(
    "turnpike_quota_stranded_total",
    Kind::Counter,
    &["plan"],
    "Tokens of quotas that this node held when it crashed, at the most, as it finds when it takes their keys' next leases; by usage plan.",
);
/// Usage plans for which no leases can be taken.
pub const PLANS_CUT_OFF: Metric = metric(
    "turnpike_plans_cut_off",
    Kind::Gauge,
    &[],
    "Usage plans of whose quotas this node can take no leases, because it reaches no majority of the nodes.",
);
/// Clock offset.
pub const CLOCK_OFFSET: Metric = metric(
    "turnpike_clock_offset_seconds",
    Kind::Gauge,
    &[],
    "How far this node's clock is behind those of most nodes, as last compared. Quotas go by those of most nodes.",
);
/// Quotas that reached 80 or 100 percent.
pub const QUOTA_CROSSED: Metric = metric(
    "turnpike_quota_crossed_total",
    Kind::Counter,
    &["plan", "percent"],
    "How often a key of a usage plan has used 80 or 100 percent of its quota, by what this node has leased.",
);
/// Decisions about canaries.
pub const ROLLOUT_DECISIONS: Metric = metric(
    "turnpike_rollout_decisions_total",
    Kind::Counter,
    &["api", "stage", "action"],
    "Decisions about canaries that this node has made as the leader or stored for an operator: started, raised, held, set, paused, resumed, promoted, rolled-back, ended.",
);
/// Invocations of functions.
pub const FUNCTION_INVOCATIONS: Metric = metric(
    "turnpike_function_invocations_total",
    Kind::Counter,
    &["function"],
    "Calls of functions that this node has carried out.",
);
/// Function errors.
pub const FUNCTION_ERRORS: Metric = metric(
    "turnpike_function_errors_total",
    Kind::Counter,
    &["function"],
    "Calls of functions that ended in an error of the function.",
);
/// Throttled invocations.
pub const FUNCTION_THROTTLES: Metric = metric(
    "turnpike_function_throttles_total",
    Kind::Counter,
    &["function"],
    "Calls of functions that were refused because of a limit on what runs at once.",
);
/// Duration of invocations.
pub const FUNCTION_DURATION: Metric = metric(
    "turnpike_function_duration_seconds",
    Kind::Histogram,
    &["function"],
    "Seconds that calls of functions took, the start of their process included where there was one.",
);
/// Cold starts.
pub const FUNCTION_COLD_STARTS: Metric = metric(
    "turnpike_function_cold_starts_total",
    Kind::Counter,
    &["function"],
    "Processes of functions that were started.",
);
/// Initialization time of cold starts.
pub const FUNCTION_INIT: Metric = metric(
    "turnpike_function_init_duration_seconds",
    Kind::Histogram,
    &["function"],
    "Seconds that processes of functions took to be ready for their first call.",
);
/// Function processes.
pub const FUNCTION_PROCESSES: Metric = metric(
    "turnpike_function_processes",
    Kind::Gauge,
    &[],
    "Processes of functions on this node, busy and idle.",
);
/// Memory of bodies.
pub const BODIES: Metric = metric(
    "turnpike_bodies_bytes",
    Kind::Gauge,
    &[],
    "Bytes of memory that long bodies of requests and answers hold, out of those that --bodies-mib gives them.",
);
/// Requests without memory for their bodies.
pub const BODIES_REFUSED: Metric = metric(
    "turnpike_bodies_refused_total",
    Kind::Counter,
    &[],
    "Requests that got 503 because other requests' bodies held all the memory for bodies.",
);
/// Memory of the control plane's request bodies.
pub const CONTROL_BODIES: Metric = metric(
    "turnpike_control_bodies_bytes",
    Kind::Gauge,
    &[],
    "Bytes of --control-bodies-mib that are reserved for request bodies of the control plane and for decoding them.",
);
/// Calls of the control plane without memory for their bodies.
pub const CONTROL_BODIES_REJECTED: Metric = metric(
    "turnpike_control_bodies_rejected_total",
    Kind::Counter,
    &[],
    "Calls of the control plane that got 503 after waiting for memory, or 408 because their slow upload blocked other calls.",
);
/// Log events and traces that have arrived.
pub const TELEMETRY_DELIVERED: Metric = metric(
    "turnpike_telemetry_delivered_total",
    Kind::Counter,
    &["signal", "destination"],
    "Log events (logs) and sampled requests (traces) that were written to the disk or sent to another destination.",
);
/// Those that have not.
pub const TELEMETRY_DROPPED: Metric = metric(
    "turnpike_telemetry_dropped_total",
    Kind::Counter,
    &["signal", "destination", "reason"],
    "Log events and sampled requests that a destination was too slow for (queue_full) or did not take (failed).",
);
/// Size of log groups.
pub const LOG_BYTES: Metric = metric(
    "turnpike_logs_disk_bytes",
    Kind::Gauge,
    &[],
    "Bytes that the events of log groups take on this node's disk.",
);
/// Stages served.
pub const STAGES: Metric =
    metric("turnpike_stages", Kind::Gauge, &[], "Stages that this node serves.");
/// Stored documents.
pub const DOCUMENTS: Metric =
    metric("turnpike_catalog_documents", Kind::Gauge, &[], "Documents in the catalog.");
/// Disk space in use.
pub const DISK: Metric = metric(
    "turnpike_store_disk_bytes",
    Kind::Gauge,
    &[],
    "Bytes that the node's store takes on disk.",
);
/// Free disk space.
pub const FREE: Metric = metric(
    "turnpike_store_free_bytes",
    Kind::Gauge,
    &[],
    "Bytes that are free on the disk of the node's store.",
);
/// Raft's term.
pub const TERM: Metric =
    metric("turnpike_raft_term", Kind::Gauge, &[], "The Raft term that this node is in.");
/// Raft's role.
pub const ROLE: Metric = metric(
    "turnpike_raft_role",
    Kind::Gauge,
    &["role"],
    "1 for the role that this node has in Raft (leader, follower, candidate, learner), 0 for the others. A leader that does not hear from a majority of the voters counts as a candidate.",
);
/// Members of the cluster.
pub const MEMBERS: Metric = metric(
    "turnpike_cluster_members",
    Kind::Gauge,
    &["kind"],
    "Members of the cluster, this node included: those with a vote (voter) and those without (learner).",
);
/// Members that are live.
pub const LIVE_MEMBERS: Metric = metric(
    "turnpike_cluster_live_members",
    Kind::Gauge,
    &["kind"],
    "Members that this node hears from, itself included, voters and learners.",
);
/// Whether there is a leader.
pub const HAS_LEADER: Metric = metric(
    "turnpike_cluster_has_leader",
    Kind::Gauge,
    &[],
    "1 if this node knows a leader that hears from a majority of the voters, else 0: then nothing can be changed through this node.",
);
/// Time without a commit.
pub const STALLED: Metric = metric(
    "turnpike_cluster_stalled_seconds",
    Kind::Gauge,
    &[],
    "Time for which changes have been waiting without any commit, on this node or on the leader; 0 while it is less than five seconds.",
);
/// Round-trip time to other members.
pub const ROUND_TRIP: Metric = metric(
    "turnpike_cluster_round_trip_seconds",
    Kind::Gauge,
    &["peer"],
    "Median round-trip time of the latest probes from this node to another member.",
);
/// Time of a disk sync.
pub const SYNC: Metric = metric(
    "turnpike_store_sync_seconds",
    Kind::Gauge,
    &[],
    "Median time of the latest syncs of the node's store to disk.",
);
/// Expiry of client certificates.
pub const CERTIFICATE_EXPIRY: Metric = metric(
    "turnpike_client_certificate_expiry_timestamp_seconds",
    Kind::Gauge,
    &[],
    "Time at which the first client certificate expires of those that backends are shown, in seconds since 1970; infinite if there is none.",
);
/// Secrets that are still to be encrypted with the operator's key.
pub const OUTDATED_SECRETS: Metric = metric(
    "turnpike_outdated_secrets",
    Kind::Gauge,
    &[],
    "Secrets that are still to be encrypted with the operator's key, on the node that leads; 0 on the others.",
);
/// Expiry of the listeners' certificates.
pub const LISTENER_CERTIFICATE_EXPIRY: Metric = metric(
    "turnpike_listener_certificate_expiry_timestamp_seconds",
    Kind::Gauge,
    &[],
    "Time at which the first certificate expires of those in --tls-certificates and of custom domain names, in seconds since 1970; infinite if there is none.",
);
/// Raft's commit index.
pub const COMMITTED: Metric = metric(
    "turnpike_raft_committed_index",
    Kind::Gauge,
    &[],
    "Index of the last entry that this node knows to be committed.",
);
/// Raft's applied index.
pub const APPLIED: Metric = metric(
    "turnpike_raft_applied_index",
    Kind::Gauge,
    &[],
    "Index of the last entry that this node has applied.",
);
/// Replication lag.
pub const LAG: Metric = metric(
    "turnpike_raft_lag_entries",
    Kind::Gauge,
    &["node"],
    "Entries that a node is behind: this node's own between last and applied, and, on the leader, each other node's.",
);
/// Memory.
pub const RESIDENT: Metric = metric(
    "process_resident_memory_bytes",
    Kind::Gauge,
    &[],
    "Bytes of memory that the process holds.",
);
/// Processor time.
pub const CPU: Metric = metric(
    "process_cpu_seconds_total",
    Kind::Counter,
    &[],
    "Seconds of processor time, user and system, that the process has used.",
);
/// Open files.
pub const OPEN_FILES: Metric =
    metric("process_open_fds", Kind::Gauge, &[], "Open file descriptors.");
/// Threads.
pub const THREADS: Metric = metric("process_threads", Kind::Gauge, &[], "Threads of the process.");

/// All metrics, in the order of this file.
pub const ALL: &[Metric] = &[
    REQUESTS,
    LATENCY,
    INTEGRATION_LATENCY,
    CACHE_HITS,
    CACHE_MISSES,
    SAMPLES_DROPPED,
    AUDIT_DROPPED,
    WEBSOCKET_EVENTS,
    WEBSOCKET_BYTES,
    WEBSOCKET_INTEGRATION_LATENCY,
    WEBSOCKET_CONNECTIONS,
    WEBSOCKET_UNTOLD,
    WEBSOCKET_DELIVERIES,
    WEBSOCKET_HOPS,
    WEBSOCKET_BROADCASTS,
    UNROUTED,
    PLAN_REQUESTS,
    LEASES,
    QUOTA_WAITS,
    QUOTA_CROSSED,
    QUOTA_STRANDED,
    PLANS_CUT_OFF,
    ROLLOUT_DECISIONS,
    CLOCK_OFFSET,
    FUNCTION_INVOCATIONS,
    FUNCTION_ERRORS,
    FUNCTION_THROTTLES,
    FUNCTION_DURATION,
    FUNCTION_COLD_STARTS,
    FUNCTION_INIT,
    FUNCTION_PROCESSES,
    BODIES,
    BODIES_REFUSED,
    CONTROL_BODIES,
    CONTROL_BODIES_REJECTED,
    TELEMETRY_DELIVERED,
    TELEMETRY_DROPPED,
    LOG_BYTES,
    STAGES,
    DOCUMENTS,
    DISK,
    FREE,
    TERM,
    ROLE,
    HAS_LEADER,
    STALLED,
    ROUND_TRIP,
    SYNC,
    MEMBERS,
    LIVE_MEMBERS,
    CERTIFICATE_EXPIRY,
    OUTDATED_SECRETS,
    LISTENER_CERTIFICATE_EXPIRY,
    COMMITTED,
    APPLIED,
    LAG,
    RESIDENT,
    CPU,
    OPEN_FILES,
    THREADS,
];

/// The gauge of a metric without labels.
pub fn gauge_of(metric: Metric) -> Gauge {
    gauge!(metric.name)
}

/// The gauge of a metric with one label.
pub fn gauge_with_label(metric: Metric, label: String) -> Gauge {
    gauge!(metric.name, metric.labels[0] => label)
}

/// The counter of a metric without labels.
pub fn counter_of(metric: Metric) -> Counter {
    counter!(metric.name)
}

/// Records how far this node's clock is behind those of most nodes, in nanoseconds.
pub fn record_clock(behind: i64) {
    gauge!(CLOCK_OFFSET.name).set(behind as f64 / 1e9);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_follow_the_conventions_of_prometheus() {
        for metric in ALL {
            assert_eq!(
                metric.kind == Kind::Counter,
                metric.name.ends_with("_total"),
                "{}",
                metric.name
            );
            assert!(
                metric.name.starts_with("turnpike_") || metric.name.starts_with("process_"),
                "{}",
                metric.name
            );
            assert!(metric.help.ends_with('.'), "{}", metric.name);
        }
    }
}
