//! Failed requests: their causes, their counters, the most recent ones of each stage, and the log
//! lines about failing integrations.

mod counters;
mod log;
mod recent;

mod failure;

pub use counters::FailureCounters;
pub use failure::{Cause, Failure, ResponseType};
pub use log::FailureLog;
pub use recent::{MAX_PER_STAGE, Outages, RecentFailures};
