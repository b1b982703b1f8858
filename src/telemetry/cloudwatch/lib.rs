//! Metrics with statistics, and alarms, as Amazon CloudWatch has them.
//!
//! Each node sums up its own samples by minute (`collector`, `store`); none go through
//! Raft. A query asks all nodes and merges their summaries (`metrics`), and then computes statistics
//! and expressions (`query`, `math`). [`alarms`] are documents of the catalog, which the leader
//! evaluates.

pub mod alarms;
mod collector;
mod error;
mod math;
mod metric;
mod metrics;
mod query;
mod store;
mod summary;
mod values;

#[cfg(test)]
mod fuzz;

pub use collector::Activity;
pub use error::Error;
pub use math::Series;
pub use metric::{Dimension, DimensionFilter, Metric, MetricFilter, Unit, Window};
pub use metrics::{Gathered, Metrics};
pub use query::{MetricStat, Queries, Query};
pub use store::{Found, Settings, Store};
pub use summary::{Statistic, Summary};
pub use values::Values;
