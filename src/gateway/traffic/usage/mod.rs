//! Usage plans on requests: whose API key a request shows, and how fast and how often its plan lets
//! it call.
//!
//! # Quotas
//!
//! A quota of Q lets exactly Q requests through, on any number of nodes. A node spends only tokens
//! that it holds. It gets them by a *lease*: a commit that counts them as used before anybody
//! spends them ([`demand`] and [`lease_size`] say how many). Another commit returns unspent tokens. A
//! node that dies takes its lease with it: fewer requests pass then, never more.
//!
//! Each plan that is in use on a node has an actor ([`actor`]), which makes the commits for all of
//! its keys. Requests don't meet it: they take tokens from an atomic ([`leased_tokens`]) and wait
//! for the actor only where there is none left.
//!
//! # Rates
//!
//! Each rate of a key has one token bucket for the whole cluster ([`shared_bucket`]). The node that
//! owns it gives tokens to all nodes, a few at a time ([`rate_limiter`]). The throttles of
//! stages use the same kind of bucket ([`shared_throttle`]).
//!
//! The rate-based rules of web ACLs count requests instead, and nodes report their counts to each
//! other ([`rule_counts`]).

mod actor;
mod allowance;
mod balance;
mod calendar;
mod candidates;
mod clocks;
mod cluster_store;
mod day;
mod demand;
mod draw_messages;
mod enrollment;
mod handle;
mod inbox;
mod key_access;
mod key_cache;
mod key_lookup;
mod last_use;
mod lease_size;
mod lease_store;
mod leased_tokens;
mod leases;
mod ledger;
mod leftovers;
mod limits;
mod local_quota;
mod local_tokens;
mod membership;
mod open_day;
mod pacing;
mod peers;
mod rate_limiter;
mod refill_time;
mod registry;
mod renewal;
mod returning;
mod round;
mod rule_counts;
mod settlement;
mod shared_bucket;
mod shared_throttle;
#[cfg(test)]
mod simulation;
mod throttle_counter;
mod unsettled;
mod usage_changes;
mod waiters;

pub(crate) use allowance::Allowance;
pub(crate) use enrollment::{Holder, NotEnrolled};
pub use key_access::{Denied, Exceeded, KeyAccess};
pub use key_cache::KeyCache;
pub use local_tokens::Shortage;
pub(crate) use refill_time::RefillTime;
pub use registry::{PlanRegistry, Settings};
pub use rule_counts::exchange_rule_counts;
pub(crate) use shared_throttle::SharedThrottle;
pub(crate) use throttle_counter::ThrottleCounter;
