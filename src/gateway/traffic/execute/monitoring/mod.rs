//! What operators can read about a request: the execution log, the stage's access log, request
//! traces, and spans.

pub(super) mod access_log;
pub(super) mod diagnosis;
pub mod explain;
pub(super) mod log_lines;
pub(super) mod monitor;
mod redaction;
pub(super) mod sampled_request;
pub(super) mod sampler;
pub(super) mod samples;
pub(super) mod tracer;
pub(super) mod trial;
pub(super) mod tunnel_log;
