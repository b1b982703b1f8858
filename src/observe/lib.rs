//! Observability: the clock, every metric, the execution log, access logs, and traces of requests.

pub mod access_log;
pub mod cache_sample;
pub mod clock;
pub mod connection_metrics;
pub mod execution_log;
pub mod failures;
pub mod json_only;
pub mod latencies;
pub mod log_event;
pub mod map_order;
pub mod method_metrics;
pub mod metrics;
pub mod mirror_figures;
pub mod per_thread;
pub mod plan_metrics;
pub mod process;
pub mod queue;
pub mod recorder;
pub mod request_traces;
pub mod route_figures;
pub mod route_metrics;
pub mod samples;
pub mod served;
pub mod side_figures;
pub mod spans;
pub mod trace_context;
