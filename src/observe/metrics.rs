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

/// Declares a constant for each metric, and the list of all. A row has the constant, the kind, the
/// name, the labels and the help text.
macro_rules! metrics {
    ($($constant:ident: $kind:ident $name:literal, $labels:expr, $help:literal;)+) => {
        $(
            #[doc = $help]
            pub const $constant: Metric =
                Metric { name: $name, kind: Kind::$kind, labels: $labels, help: $help };
        )+
        /// All metrics.
        pub const ALL: &[Metric] = &[$($constant),+];
    };
}

const STAGE_LABELS: &[&str] = &["api", "stage"];
const TARGET_LABELS: &[&str] = &["pool", "target"];
const METHOD_LABELS: &[&str] = &["api", "stage", "method", "resource"];

metrics! {
    REQUESTS: Counter "turnpike_requests_total", &["api", "stage", "method", "resource", "status"],
        "Requests that were answered, by API, stage, method, resource and class of status (2xx to 5xx).";
    LATENCY: Histogram "turnpike_request_duration_seconds", METHOD_LABELS,
        "Seconds from the head of a request to the head of its answer.";
    INTEGRATION_LATENCY: Histogram "turnpike_integration_duration_seconds", METHOD_LABELS,
        "Seconds that the integration took of a request's time.";
    BACKEND_ATTEMPTS: Counter "turnpike_backend_attempts_total", TARGET_LABELS,
        "Attempts to call a target of a pool, including those that got no connection.";
    BACKEND_FAILURES: Counter "turnpike_backend_failures_total", TARGET_LABELS,
        "Attempts that got a 5xx status or no complete response.";
    BACKEND_EJECTIONS: Counter "turnpike_backend_ejections_total", TARGET_LABELS,
        "Times that a target was taken out of service after consecutive failures.";
    BACKEND_IN_FLIGHT: Gauge "turnpike_backend_in_flight", TARGET_LABELS,
        "Requests in flight from this node to a target.";
    BACKEND_UP: Gauge "turnpike_backend_up", TARGET_LABELS,
        "0 while a target is unhealthy or ejected on this node, or its last five attempts have failed; otherwise 1.";
    BACKEND_RETRIES: Counter "turnpike_backend_retries_total", &["pool"],
        "Requests that were sent to a pool a second time.";
    BACKEND_REJECTED: Counter "turnpike_backend_rejected_total", &["pool"],
        "Requests that got 503 because the pool had too many in flight (--backend-max-requests).";
    CACHE_HITS: Counter "turnpike_cache_hits_total", METHOD_LABELS,
        "Requests that were answered out of their stage's cache.";
    CACHE_MISSES: Counter "turnpike_cache_misses_total", METHOD_LABELS,
        "Requests whose answer could have been in their stage's cache and was not.";
    SAMPLES_DROPPED: Counter "turnpike_cloudwatch_samples_dropped_total", &[],
        "Requests that CloudWatch's metrics lack, because too much was waiting to be written.";
    AUDIT_DROPPED: Counter "turnpike_audit_events_dropped_total", &[],
        "Events that a trail's full outbox did not take, and calls without a change that were too many to record.";
    WEBSOCKET_EVENTS: Counter "turnpike_websocket_events_total",
        &["api", "stage", "route", "metric"],
        "Events of WebSocket APIs, by API, stage and route, under the names that CloudWatch has for them: ConnectCount, \
         MessageCount, ClientError, ExecutionError, IntegrationError.";
    WEBSOCKET_BYTES: Counter "turnpike_websocket_message_bytes_total",
        &["api", "stage", "route", "direction"],
        "Bytes of messages that routes of WebSocket APIs were sent (in), and of their answers (out).";
    WEBSOCKET_INTEGRATION_LATENCY: Histogram "turnpike_websocket_integration_duration_seconds",
        &["api", "stage", "route"],
        "Seconds that integrations of WebSocket APIs took: CloudWatch's IntegrationLatency.";
    WEBSOCKET_CONNECTIONS: Gauge "turnpike_websocket_connections", STAGE_LABELS,
        "WebSocket connections that this node has, by API and stage.";
    WEBSOCKET_UNTOLD: Gauge "turnpike_websocket_untold_connections", &[],
        "WebSocket connections of this node whose start or end is not replicated yet. If the node dies, \
         another one runs $disconnect for the replicated connections.";
    WEBSOCKET_DELIVERIES: Counter "turnpike_websocket_deliveries_total",
        &["api", "stage", "outcome"],
        "Messages for connections of this node, by @connections and by broadcasts: delivered, or full if \
         the connection's send queue was full.";
    WEBSOCKET_HOPS: Counter "turnpike_websocket_hops_total", STAGE_LABELS,
        "Messages for connections of this node that another node received and forwarded.";
    WEBSOCKET_BROADCASTS: Counter "turnpike_websocket_broadcasts_total", STAGE_LABELS,
        "Broadcasts that this node has sent to connections of its own.";
    UNROUTED: Counter "turnpike_unrouted_requests_total", &["status"],
        "Requests that were refused before a method was found for them, by class of status.";
    PLAN_REQUESTS: Counter "turnpike_plan_requests_total", &["plan", "outcome"],
        "Requests with API keys by usage plan: allowed, throttled, refused because their quota was used up, or undecided: refused because nobody could say in time whether it was.";
    LEASES: Counter "turnpike_quota_leases_total", &["plan"],
        "Leases of quota tokens that this node has taken, by usage plan.";
    QUOTA_WAITS: Counter "turnpike_quota_waits_total", &["plan"],
        "Requests that had to wait for a lease of quota tokens, or to learn that there is none, by usage plan.";
    QUOTA_CROSSED: Counter "turnpike_quota_crossed_total", &["plan", "percent"],
        "How often a key of a usage plan has used 80 or 100 percent of its quota, by what this node has leased.";
    QUOTA_STRANDED: Counter "turnpike_quota_stranded_total", &["plan"],
        "Tokens of quotas that this node held when it crashed, at the most, as it finds when it takes their keys' next leases; by usage plan.";
    PLANS_CUT_OFF: Gauge "turnpike_plans_cut_off", &[],
        "Usage plans of whose quotas this node can take no leases, because it reaches no majority of the nodes.";
    ROLLOUT_DECISIONS: Counter "turnpike_rollout_decisions_total", &["api", "stage", "action"],
        "Decisions about canaries that this node has made as the leader or stored for an operator: started, raised, held, set, paused, resumed, promoted, rolled-back, ended.";
    CLOCK_OFFSET: Gauge "turnpike_clock_offset_seconds", &[],
        "How far this node's clock is behind those of most nodes, as last compared. Quotas go by those of most nodes.";
    FUNCTION_INVOCATIONS: Counter "turnpike_function_invocations_total", &["function"],
        "Calls of functions that this node has carried out.";
    FUNCTION_ERRORS: Counter "turnpike_function_errors_total", &["function"],
        "Calls of functions that ended in an error of the function.";
    FUNCTION_THROTTLES: Counter "turnpike_function_throttles_total", &["function"],
        "Calls of functions that were refused because of a limit on what runs at once.";
    FUNCTION_DURATION: Histogram "turnpike_function_duration_seconds", &["function"],
        "Seconds that calls of functions took, the start of their process included where there was one.";
    FUNCTION_COLD_STARTS: Counter "turnpike_function_cold_starts_total", &["function"],
        "Processes of functions that were started.";
    FUNCTION_INIT: Histogram "turnpike_function_init_duration_seconds", &["function"],
        "Seconds that processes of functions took to be ready for their first call.";
    FUNCTION_PROCESSES: Gauge "turnpike_function_processes", &[],
        "Processes of functions on this node, busy and idle.";
    BODIES: Gauge "turnpike_bodies_bytes", &[],
        "Bytes of memory that long bodies of requests and answers hold, out of those that --bodies-mib gives them.";
    BODIES_REFUSED: Counter "turnpike_bodies_refused_total", &[],
        "Requests that got 503 because other requests' bodies held all the memory for bodies.";
    CONTROL_BODIES: Gauge "turnpike_control_bodies_bytes", &[],
        "Bytes of --control-bodies-mib that are reserved for request bodies of the control plane and for decoding them.";
    CONTROL_BODIES_REJECTED: Counter "turnpike_control_bodies_rejected_total", &[],
        "Calls of the control plane that got 503 after waiting for memory, or 408 because their slow upload blocked other calls.";
    TELEMETRY_DELIVERED: Counter "turnpike_telemetry_delivered_total", &["signal", "destination"],
        "Log events (logs) and sampled requests (traces) that were written to the disk or sent to another destination.";
    TELEMETRY_DROPPED: Counter "turnpike_telemetry_dropped_total",
        &["signal", "destination", "reason"],
        "Log events and sampled requests that a destination was too slow for (queue_full) or did not take (failed).";
    LOG_BYTES: Gauge "turnpike_logs_disk_bytes", &[],
        "Bytes that the events of log groups take on this node's disk.";
    STAGES: Gauge "turnpike_stages", &[],
        "Stages that this node serves.";
    DOCUMENTS: Gauge "turnpike_catalog_documents", &[],
        "Documents in the catalog.";
    DISK: Gauge "turnpike_store_disk_bytes", &[],
        "Bytes that the node's store takes on disk.";
    FREE: Gauge "turnpike_store_free_bytes", &[],
        "Bytes that are free on the disk of the node's store.";
    TERM: Gauge "turnpike_raft_term", &[],
        "The Raft term that this node is in.";
    ROLE: Gauge "turnpike_raft_role", &["role"],
        "1 for the role that this node has in Raft (leader, follower, candidate, learner), 0 for the others. A leader that does not hear from a majority of the voters counts as a candidate.";
    HAS_LEADER: Gauge "turnpike_cluster_has_leader", &[],
        "1 if this node knows a leader that hears from a majority of the voters, else 0: then nothing can be changed through this node.";
    STALLED: Gauge "turnpike_cluster_stalled_seconds", &[],
        "Time for which changes have been waiting without any commit, on this node or on the leader; 0 while it is less than five seconds.";
    ROUND_TRIP: Gauge "turnpike_cluster_round_trip_seconds", &["peer"],
        "Median round-trip time of the latest probes from this node to another member.";
    SYNC: Gauge "turnpike_store_sync_seconds", &[],
        "Median time of the latest syncs of the node's store to disk.";
    MEMBERS: Gauge "turnpike_cluster_members", &["kind"],
        "Members of the cluster, this node included: those with a vote (voter) and those without (learner).";
    LIVE_MEMBERS: Gauge "turnpike_cluster_live_members", &["kind"],
        "Members that this node hears from, itself included, voters and learners.";
    CERTIFICATE_EXPIRY: Gauge "turnpike_client_certificate_expiry_timestamp_seconds", &[],
        "Time at which the first client certificate expires of those that backends are shown, in seconds since 1970; infinite if there is none.";
    OUTDATED_SECRETS: Gauge "turnpike_outdated_secrets", &[],
        "Secrets that are still to be encrypted with the operator's key, on the node that leads; 0 on the others.";
    LISTENER_CERTIFICATE_EXPIRY: Gauge "turnpike_listener_certificate_expiry_timestamp_seconds",
        &[],
        "Time at which the first certificate expires of those in --tls-certificates and of custom domain names, in seconds since 1970; infinite if there is none.";
    COMMITTED: Gauge "turnpike_raft_committed_index", &[],
        "Index of the last entry that this node knows to be committed.";
    APPLIED: Gauge "turnpike_raft_applied_index", &[],
        "Index of the last entry that this node has applied.";
    LAG: Gauge "turnpike_raft_lag_entries", &["node"],
        "Entries that a node is behind: this node's own between last and applied, and, on the leader, each other node's.";
    RESIDENT: Gauge "process_resident_memory_bytes", &[],
        "Bytes of memory that the process holds.";
    CPU: Counter "process_cpu_seconds_total", &[],
        "Seconds of processor time, user and system, that the process has used.";
    OPEN_FILES: Gauge "process_open_fds", &[],
        "Open file descriptors.";
    THREADS: Gauge "process_threads", &[],
        "Threads of the process.";
}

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
