//! The messages with which a node draws tokens from the owner of a shared bucket.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use turnpike_cluster::Message;

use super::shared_bucket::{Draw, LastLevel, SharedBucket};
use crate::usage::limits::Rate;

/// The part that all draws have in common. As a message of its own, it is a [probe](Self::probe).
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DrawTokens {
    pub(crate) bucket: String,
    /// Tokens that the asking node has not spent.
    pub(crate) held: u64,
    pub(crate) wanted: u64,
    pub(crate) rate: Rate,
    /// No node reads this field. It keeps the position of the next one in the encoding.
    pub(crate) padding: bool,
    /// The owner's process that tokens were drawn from last, and the level that was left.
    pub(crate) last_level: Option<(u64, LastLevel)>,
}

/// Asks for the tokens of a throttle.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DrawThrottle {
    pub(crate) tokens: DrawTokens,
    /// Requests that wait for this draw, and spend their tokens immediately.
    pub(crate) waiting: u64,
    /// Requests that have passed on the node's reserve or on credit.
    pub(crate) unreported: u64,
}

/// Asks for the tokens of a key's rate limit.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DrawRate {
    pub(crate) draw: DrawThrottle,
    /// Further requests that have passed on the node's reserve, and the age of the first.
    pub(crate) reserve_use: (u64, Duration),
}

/// The tokens that an owner gives.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Drawn {
    pub(crate) tokens: u64,
    /// Delay before asking again.
    pub(crate) retry_after: Duration,
    /// The owner's process.
    pub(crate) process: u64,
    /// The level that is left.
    pub(crate) level: f64,
}

/// A draw got no response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unreachable;

impl Message for DrawTokens {
    const NAME: &'static str = "usage/draw";
    type Reply = Drawn;
}

impl Message for DrawRate {
    const NAME: &'static str = "usage/rate";
    type Reply = Drawn;
}

impl Message for DrawThrottle {
    const NAME: &'static str = "throttle/draw";
    type Reply = Drawn;
}

/// The owner's circumstances when a node draws.
#[derive(Clone, Copy)]
pub(crate) struct Visit {
    /// The node that draws.
    pub(crate) node: u64,
    /// The owner's process.
    pub(crate) process: u64,
    /// The share of the rate that the owner's side of a partition has.
    pub(crate) share: f64,
    pub(crate) now: Duration,
}

impl DrawTokens {
    /// A request for no tokens, which shows whether a member serves draws.
    pub(crate) fn probe() -> Self {
        Self {
            bucket: String::new(),
            held: 0,
            wanted: 0,
            rate: Rate { per_second: 0.0, burst: 0 },
            padding: false,
            last_level: None,
        }
    }

    /// Serves the request on the owner.
    pub(crate) fn serve(&self, bucket: &mut SharedBucket, visit: Visit) -> Drawn {
        let (tokens, retry_after) = bucket.draw(&self.draw(visit), visit.share, visit.now);
        Drawn { tokens, retry_after, process: visit.process, level: bucket.level() }
    }

    fn draw(&self, visit: Visit) -> Draw {
        let elsewhere = self.last_level.filter(|(process, _)| *process != visit.process);
        Draw {
            node: visit.node,
            held: self.held,
            wanted: self.wanted,
            rate: self.rate,
            elsewhere: elsewhere.map(|(_, level)| level),
        }
    }
}

impl DrawRate {
    /// Serves the request on the owner.
    pub(crate) fn serve(&self, bucket: &mut SharedBucket, visit: Visit) -> Drawn {
        let (count, age) = self.reserve_use;
        bucket.draw(&Draw { wanted: 0, ..self.draw.tokens.draw(visit) }, visit.share, visit.now);
        bucket.deduct(count, age);
        self.draw.serve(bucket, visit)
    }
}

impl DrawThrottle {
    /// Serves the request on the owner.
    pub(crate) fn serve(&self, bucket: &mut SharedBucket, visit: Visit) -> Drawn {
        // An empty draw refills the bucket first. A refill after the deduction would undo it.
        bucket.draw(&Draw { wanted: 0, ..self.tokens.draw(visit) }, visit.share, visit.now);
        bucket.deduct(self.unreported, Duration::ZERO);
        let drawn = self.tokens.serve(bucket, visit);
        bucket.mark_spent(visit.node, self.waiting);
        drawn
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Messages are encoded by position, so all members must agree on these fields.
    #[test]
    fn a_rate_is_sent_as_its_fields() {
        let level = LastLevel { level: 0.5, age: Duration::from_millis(7) };
        let ask = DrawTokens {
            bucket: "plan/key/".to_owned(),
            held: 1,
            wanted: 2,
            rate: Rate { per_second: 2.5, burst: 9 },
            padding: true,
            last_level: Some((3, level)),
        };
        let flat = ("plan/key/", 1_u64, 2_u64, 2.5, 9_i64, true, Some((3_u64, 0.5, level.age)));
        let bytes = bincode::serialize(&ask).expect("a message");
        assert_eq!(bytes, bincode::serialize(&flat).expect("a message"));
    }
}
