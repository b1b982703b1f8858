//! Rate limits across the cluster.
//!
//! Each throttle of a stage and each rate of a key ([`key_rates`]) has one token bucket for the whole
//! cluster ([`shared_bucket`]), which one node owns ([`rate_limiter`]). A single node counts exactly.
//! In a cluster, a request uses the first of these sources that has a token ([`local_tokens`]):
//!
//! 1. The node's *reserve*, which needs no message. All reserves together refill at 5% of the rate.
//!    While the owner responds, they are the only source that the bucket may never count.
//! 2. Tokens that the node has *drawn* from the owner. A busy node renews them in the background.
//! 3. For keys, *credit*: the request passes, and a draw in the background deducts it. The bucket's
//!    level can become negative, so credit adds to a burst, but not to the sustained rate.
//! 4. The node's *share*, an equal part of the limit, while the owner does not respond.
//!
//! Otherwise the request waits for a draw ([`shared_throttle`]). A node that has seen the bucket *low*
//! uses neither its reserve nor credit, nor a key's share. In a partition, each side has its own
//! owners, whose buckets refill at that side's share of the rate ([`membership`]).
//!
//! The rate-based rules of web ACLs count requests instead, and nodes report their counts to each
//! other ([`rule_counts`]). A service's limits of addresses have owners again ([`address_rates`]).

pub(super) mod address_rates;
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
