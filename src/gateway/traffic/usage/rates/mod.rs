//! Rate limits across the cluster.
//!
//! Each rate of a key has one token bucket for the whole cluster ([`shared_bucket`]). The node that
//! owns it gives tokens to all nodes, a few at a time ([`rate_limiter`]). The throttles of
//! stages use the same kind of bucket ([`shared_throttle`]).
//!
//! The rate-based rules of web ACLs count requests instead, and nodes report their counts to each
//! other ([`rule_counts`]).

pub(super) mod candidates;
pub(super) mod draw_messages;
pub(super) mod key_rates;
pub(super) mod local_tokens;
pub(super) mod membership;
pub(super) mod rate_limiter;
pub(super) mod refill_time;
pub(super) mod rule_counts;
pub(super) mod shared_bucket;
pub(super) mod shared_throttle;
pub(super) mod throttle_counter;
pub(super) mod waiters;
