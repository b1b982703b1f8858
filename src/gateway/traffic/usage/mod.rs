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

mod actor;
mod allowance;
mod cluster_store;
mod days;
mod handle;
mod inbox;
mod key_cache;
mod keys;
mod lease_store;
mod limits;
mod peers;
mod quota;
mod rates;
mod registry;
#[cfg(test)]
mod simulation;

pub(crate) use allowance::Allowance;
pub use key_cache::KeyCache;
pub(crate) use keys::enrollment::{Holder, NotEnrolled};
pub use keys::key_access::{Denied, KeyAccess};
pub use rates::key_rates::Exceeded;
pub use rates::local_tokens::Shortage;
pub(crate) use rates::refill_time::RefillTime;
pub use rates::rule_counts::exchange_rule_counts;
pub(crate) use rates::shared_throttle::SharedThrottle;
pub(crate) use rates::throttle_counter::ThrottleCounter;
pub use registry::{PlanRegistry, Settings};
