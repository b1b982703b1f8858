//! Usage plans on requests: whose API key a request shows, and how fast and how often its plan lets
//! it call.
//!
//! The [`registry`] has the plans and the [`keys`] that are in use on this node, and an [`actor`] for
//! each plan. A request passes its key's [`rates`], and is then counted in its [`quota`]. That module
//! begins with the rules that make the bill true.

mod actor;
mod allowance;
mod cluster_host;
mod days;
mod host;
mod key_cache;
mod keys;
mod limits;
mod peers;
mod quota;
mod rates;
mod registry;
mod report;
#[cfg(test)]
mod simulation;

pub(crate) use allowance::Allowance;
pub use key_cache::KeyCache;
pub(crate) use keys::enrollment::{Holder, NotEnrolled};
pub use keys::key_access::KeyAccess;
pub(crate) use keys::key_access::Reservation;
pub use quota::ledger::Denied;
pub(crate) use rates::address_rates::{AddressGate, AddressRates};
pub use rates::key_rates::Exceeded;
pub use rates::local_tokens::Shortage;
pub(crate) use rates::refill_time::RefillTime;
pub use rates::rule_counts::exchange_rule_counts;
pub(crate) use rates::shared_throttle::SharedThrottle;
pub(crate) use rates::throttle_counter::ThrottleCounter;
pub use registry::{PlanRegistry, Settings};
