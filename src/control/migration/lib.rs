//! Copies an account from Amazon API Gateway, or from another cluster, into a cluster.
//!
//! Both sides are read with the same code, and only the differences are written. The cluster keeps a
//! record of each copied resource, so a run needs no local state and can be interrupted at any time.
//! `run.rs` decides what happens to one resource, and `migration.rs` has the order of all of them.

mod migration;

mod apis;
mod domains;
mod functions;
mod inventory;
mod keys;
mod plans;
mod pools;
mod portals;
mod supporting;
mod web_acls;

mod certificates;
mod documents;
mod usage;

mod patch;
mod run;
mod tags;

mod arns;
mod causes;
mod compare;
mod item;
mod members;
mod paging;
mod records;
mod report;
mod side;

pub use migration::Migration;
pub use report::{Counts, Finding, Level, Report};
pub use run::{Account, Options};
pub use side::Side;
