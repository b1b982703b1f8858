//! One node's tokens of a rate limit, and its decision about each request. Pure arithmetic; times are
//! in nanoseconds since any start. The [parent module](super) has the rules.

use std::time::Duration;

use super::draw_messages::{DrawRate, DrawThrottle, DrawTokens, Drawn, Unreachable};
use super::refill_time::RefillTime;
use super::shared_bucket::{LastLevel, TOKEN_LIFETIME};
use crate::usage::limits::Rate;

/// The part of a limit that the reserves of all nodes have together.
const RESERVE: f64 = 0.05;
/// Number of a key's requests that a node admits before the owner has deducted them.
const CREDIT: u64 = 2;
/// The part of the burst below which a bucket is low.
const LOW_LEVEL: f64 = 0.25;
/// Time that drawn tokens should last, in seconds.
const DRAW_AHEAD: f64 = 0.2;
/// Time after which a key's requests stop waiting for a draw, and use the node's share on credit.
const OVERDUE: Duration = Duration::from_millis(100);
/// Time after which a bucket's owner is late with its answer.
pub(crate) const OWNER_TIMEOUT: Duration = Duration::from_millis(300);
/// Delay before another attempt to reach a bucket's owner, which may be another node by then.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Interval between attempts to reach the owner while no request waits for it.
const FALLBACK_PERIOD: Duration = Duration::from_millis(500);
/// Maximum time that a request waits while the bucket's owner can't be reached. Twice as long as it
/// takes to find the owner dead: another node has its buckets then.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a request got no token of a rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage {
    /// The callers have exceeded the limit.
    Limit,
    /// A part of the limit is unavailable, because this node cannot reach other members.
    Cluster,
}

/// The subject of a rate limit.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Subject {
    /// A stage, a route or the account.
    #[default]
    Stage,
    /// An API key in a usage plan.
    Key,
}

/// The decision about a request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Verdict {
    Pass,
    Reject,
    Wait,
}

/// The circumstances of a decision.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    pub(crate) now: u64,
    /// Number of members that have a share of the limit.
    pub(crate) nodes: u64,
    /// Number of other requests that wait for a draw.
    pub(crate) waiting: u64,
}

/// The state of one rate limit on this node.
#[derive(Default)]
pub(crate) struct LocalTokens {
    pub(crate) subject: Subject,
    pub(crate) rate: Rate,
    /// The time until which the shared bucket counts as low.
    low_until: u64,
    reserve: RefillTime,
    /// Requests that have passed on the reserve since the last draw, and the time of the first.
    reserve_use: (u64, u64),
    /// The results of the node's draws. Most keys never draw, and need no memory for this.
    draws: Option<Box<Draws>>,
    /// The latest known level of the shared bucket, and its time.
    level: (f64, u64),
    /// The owner's process that reported the level, or 0 if this node has counted alone.
    process: Option<u64>,
}

#[derive(Default)]
struct Draws {
    tokens: u64,
    expires: u64,
    /// Number of tokens below which the next draw starts in the background.
    renew_below: u64,
    /// When there may be more tokens. An earlier draw would be in vain.
    empty_until: u64,
    /// Requests that have passed on credit, and that the owner has not deducted yet.
    debt: u64,
    /// Requests beyond the reserve that have passed since the latest draw began.
    passed: u64,
    /// The moving average of such requests, per second.
    demand: f64,
    began: u64,
    /// While a draw is in progress: the debt that it reports, and when it is overdue.
    pending: Option<(u64, u64)>,
    /// The duration of the latest successful draw, in seconds.
    round_trip: f64,
    outage: Option<Outage>,
    share: RefillTime,
    /// The end of the time after a late draw in which the requests that it has delayed may exceed
    /// the burst.
    delayed_until: u64,
    /// The part of the rate that this node's side of the cluster cannot use.
    withheld: RefillTime,
}

/// The failed draws since the owner last responded.
#[derive(Clone, Copy)]
struct Outage {
    began: u64,
    last_failure: u64,
}

impl LocalTokens {
    pub(crate) fn new(subject: Subject, rate: Rate) -> Self {
        Self { subject, rate, level: (rate.burst as f64, 0), ..Self::default() }
    }

    /// Decides about a request. Also returns whether a draw should begin.
    pub(crate) fn decide(&mut self, at: Moment) -> (Verdict, bool) {
        if self.rate.per_second <= 0.0 || self.rate.burst < 1 {
            return (Verdict::Reject, false);
        }
        if at.nodes == 1 {
            return (self.decide_alone(at.now), false);
        }
        let is_low = at.now < self.low_until;
        if !is_low && self.take_reserve(at) {
            return (Verdict::Pass, false);
        }
        let (rate, has_credit) = (self.rate, !is_low && self.allows_credit());
        let has_share = has_credit || self.subject == Subject::Stage;
        let draws = self.draws.get_or_insert_default();
        draws.expire(at.now);
        let (verdict, should_draw) = if draws.tokens > 0 {
            draws.tokens -= 1;
            (Verdict::Pass, !is_low && draws.tokens < draws.renew_below)
        } else if let Some(outage) = draws.outage {
            outage.decide(has_share && draws.take_share(rate, at), rate, at)
        } else if at.now < draws.empty_until {
            (Verdict::Reject, false)
        } else if has_credit && draws.take_credit(rate, at) {
            (Verdict::Pass, true)
        } else {
            (Verdict::Wait, true)
        };
        draws.passed += u64::from(verdict == Verdict::Pass);
        (verdict, should_draw && draws.pending.is_none())
    }

    /// Counts exactly. If a node joins, the first draw passes the level on to the bucket's owner.
    fn decide_alone(&mut self, now: u64) -> Verdict {
        let level = self.estimate(now);
        // Rounding errors must not reject a request that arrives together with its token.
        if level < 1.0 - 1e-9 {
            return Verdict::Reject;
        }
        (self.level, self.process) = ((level - 1.0, now), Some(0));
        (self.reserve_use, self.draws) = ((0, 0), None);
        Verdict::Pass
    }

    /// Whether requests may pass on credit. A very small limit would take too long to repay it.
    fn allows_credit(&self) -> bool {
        let Rate { per_second, burst } = self.rate;
        self.subject != Subject::Stage && per_second >= 1.0 && burst.unsigned_abs() > CREDIT
    }

    fn take_reserve(&mut self, Moment { now, nodes, .. }: Moment) -> bool {
        let Rate { per_second, burst } = self.rate;
        let part = RESERVE / nodes as f64;
        let has_token = self.allows_credit()
            || self.subject == Subject::Stage && per_second.min(burst as f64) >= nodes as f64;
        let size = ((burst as f64 * part) as i64).max(has_token.into());
        let is_taken = self.reserve.take(per_second * part, size, now);
        if is_taken {
            let (count, first) =
                if self.recent_reserve_use(now) > 0.0 { self.reserve_use } else { (0, now) };
            self.reserve_use = (count + 1, first);
        }
        is_taken
    }

    /// The use of the reserve that a full bucket would not have regained yet.
    fn recent_reserve_use(&self, now: u64) -> f64 {
        let (count, first) = self.reserve_use;
        (count as f64 - seconds(first, now) * self.rate.per_second).max(0.0)
    }

    /// The number of requests that the limit allows now, if other nodes have had none lately.
    pub(crate) fn estimate(&self, now: u64) -> f64 {
        let (held, debt) = self.draws.as_ref().map_or((0, 0), |it| (it.held(now), it.debt));
        let level = self.level.0 + seconds(self.level.1, now) * self.rate.per_second + held as f64;
        level.min(self.rate.burst as f64) - debt as f64 - self.recent_reserve_use(now)
    }

    /// Whether requests have passed on credit, and no draw is in progress.
    pub(crate) fn has_unreported_debt(&self) -> bool {
        self.draws.as_ref().is_some_and(|draws| draws.debt > 0 && draws.pending.is_none())
    }

    /// Whether an owner has served a draw within the lifetime of tokens.
    pub(crate) fn is_busy(&self, now: u64) -> bool {
        self.process.is_some() && now < after(self.level.1, TOKEN_LIFETIME)
    }

    /// Begins a draw and returns its message. `delay` is the usual delay of a slow link.
    pub(crate) fn begin_draw(&mut self, bucket: &str, at: Moment, delay: Duration) -> DrawRate {
        let (rate, (level, seen)) = (self.rate, self.level);
        let (count, first) = self.reserve_use;
        let (undated, reserve_use) = match self.subject {
            // The message of throttles has no room for a time.
            Subject::Stage => (self.recent_reserve_use(at.now).ceil() as u64, Default::default()),
            Subject::Key => (0, (count, Duration::from_nanos(at.now.saturating_sub(first)))),
        };
        self.reserve_use.0 = 0;
        let draws = self.draws.get_or_insert_default();
        let ahead = draws.plan_ahead(rate, (at.now >= self.low_until).then_some(level), at);
        draws.pending = Some((draws.debt, after(at.now, OVERDUE + delay)));
        // A slow owner still serves a draw that has timed out, so its tokens would be lost.
        let (waiting, ahead) = if draws.outage.is_some() { (0, 0) } else { (at.waiting, ahead) };
        let age = Duration::from_nanos(at.now.saturating_sub(seen));
        let tokens = DrawTokens {
            bucket: bucket.to_owned(),
            held: draws.tokens,
            wanted: (waiting + ahead).saturating_sub(draws.tokens),
            rate,
            padding: false,
            last_level: self.process.map(|process| (process, LastLevel { level, age })),
        };
        DrawRate {
            draw: DrawThrottle { tokens, waiting, unreported: undated + draws.debt },
            reserve_use,
        }
    }

    /// Stores the result of the pending draw.
    pub(crate) fn end_draw(
        &mut self,
        result: Result<Drawn, Unreachable>,
        at: Moment,
        delay: Duration,
    ) {
        let (Rate { per_second, burst }, now) = (self.rate, at.now);
        let Some(draws) = &mut self.draws else { return };
        let Some((reported, _)) = draws.pending.take() else { return };
        let began = draws.outage.map_or(draws.began, |outage| outage.began);
        if is_delay(
            Duration::from_nanos(now.saturating_sub(began)).saturating_sub(delay),
            self.rate,
        ) {
            draws.delayed_until = after(now, TOKEN_LIFETIME);
        }
        draws.outage = result.is_err().then_some(Outage { began, last_failure: now });
        let Ok(drawn) = result else {
            (draws.debt, draws.renew_below) = (0, 0);
            return;
        };
        draws.debt = draws.debt.saturating_sub(reported);
        // Tokens count from the request, but must not have expired on a very slow way back.
        draws.expires = after(draws.began, TOKEN_LIFETIME).max(after(now, TOKEN_LIFETIME / 2));
        draws.round_trip = seconds(draws.began, now);
        draws.empty_until = after(now, drawn.retry_after);
        draws.tokens += drawn.tokens;
        (self.level, self.process) = ((drawn.level, now), Some(drawn.process));
        // Other nodes may be using the bucket too, so only this node's share counts as its refill.
        let missing = (burst as f64 * LOW_LEVEL).max(CREDIT as f64) - drawn.level;
        self.low_until = now.saturating_add((missing * at.nodes as f64 / per_second * 1e9) as u64);
    }

    /// Why a request got no token while this node's side of the cluster had a `share` of the rate. The
    /// cluster is at fault if the rest of the rate would have let the request pass.
    pub(crate) fn shortage(&self, share: f64, at: Moment) -> Shortage {
        let Some(draws) = &self.draws else { return Shortage::Limit };
        let rest = match draws.outage {
            Some(_) if self.subject == Subject::Stage => 1.0 - 1.0 / at.nodes as f64,
            None if at.now >= draws.delayed_until => 1.0 - share,
            Some(_) | None => 1.0,
        };
        let Rate { per_second, burst } = self.rate;
        if draws.withheld.take(per_second * rest, (burst as f64 * rest).ceil() as i64, at.now) {
            Shortage::Cluster
        } else {
            Shortage::Limit
        }
    }
}

impl Draws {
    /// The tokens that have not expired. The owner has given the room of older ones to other nodes.
    fn held(&self, now: u64) -> u64 {
        if now < self.expires { self.tokens } else { 0 }
    }

    fn expire(&mut self, now: u64) {
        self.tokens = self.held(now);
        // An old failure says nothing about the owner now.
        self.outage.take_if(|outage| now >= after(outage.last_failure, REQUEST_TIMEOUT));
    }

    fn take_share(&self, Rate { per_second, burst }: Rate, at: Moment) -> bool {
        let nodes = at.nodes as f64;
        self.share.take(per_second / nodes, (burst as f64 / nodes).ceil() as i64, at.now)
    }

    fn take_credit(&mut self, rate: Rate, at: Moment) -> bool {
        let is_overdue = self.pending.is_some_and(|(_, due)| at.now >= due);
        let is_taken = self.debt < CREDIT || is_overdue && self.take_share(rate, at);
        // Beyond the share's burst, requests have used the refill that a stalled bucket loses.
        self.debt +=
            u64::from(is_taken && self.debt < CREDIT.max(rate.burst.unsigned_abs() / at.nodes));
        is_taken
    }

    /// Updates the demand, and returns the number of tokens to hold for later requests. `level` is
    /// that of a bucket that is not low.
    fn plan_ahead(&mut self, rate: Rate, level: Option<f64>, at: Moment) -> u64 {
        let interval = seconds(self.began, at.now);
        // The average is slow to follow a load that has just moved to this node.
        let surge = (self.passed + at.waiting).saturating_sub(CREDIT) as f64 / interval.max(0.1);
        let average = (self.demand + self.passed as f64) / (1.0 + interval);
        self.demand = if level.is_some() { average.max(surge) } else { average };
        (self.passed, self.began) = (0, at.now);
        // The request that causes a draw predicts no other. Tokens for it would often expire.
        let demand = (self.demand - 1.0).clamp(0.0, rate.per_second);
        let share = rate.burst as f64 / at.nodes as f64;
        // A stalled draw must not make the node hold more tokens than it can spend in their lifetime.
        let in_flight = demand * (3.0 * self.round_trip).min(0.6);
        let needed = demand * DRAW_AHEAD + in_flight;
        // Tokens that are drawn ahead are missing on other nodes, so most stay with the owner.
        let ahead = match level {
            Some(level) => {
                needed.max(demand.min(share * RESERVE)).min((share / 2.0).max(level / 4.0))
            }
            None => needed.min(share / 2.0),
        };
        self.renew_below = in_flight.round().min(ahead) as u64;
        ahead as u64
    }
}

impl Outage {
    /// Traffic is never spread evenly, so callers within the limit can exhaust a node's share. Early
    /// in an outage, their requests wait for the owner or its successor.
    fn decide(self, is_within_share: bool, rate: Rate, at: Moment) -> (Verdict, bool) {
        let is_retry_due = at.now >= after(self.last_failure, FALLBACK_PERIOD);
        // The owner will have at most one burst of tokens, so further requests would wait in vain.
        let may_end_in_time =
            at.waiting < rate.burst.unsigned_abs() && at.now < after(self.began, REQUEST_TIMEOUT);
        if is_within_share {
            (Verdict::Pass, is_retry_due)
        } else if may_end_in_time || is_retry_due && at.waiting == 0 {
            (Verdict::Wait, at.now >= after(self.last_failure, RETRY_DELAY))
        } else {
            (Verdict::Reject, false)
        }
    }
}

/// Whether callers within the limit can exceed the burst together while they wait this long.
fn is_delay(wait: Duration, rate: Rate) -> bool {
    let exceeds_burst = wait.as_secs_f64() * rate.per_second >= rate.burst as f64;
    wait >= OWNER_TIMEOUT || wait >= RETRY_DELAY && exceeds_burst
}

fn after(time: u64, delay: Duration) -> u64 {
    time.saturating_add(u64::try_from(delay.as_nanos()).unwrap_or(u64::MAX))
}

fn seconds(from: u64, to: u64) -> f64 {
    to.saturating_sub(from) as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cluster_is_blamed_only_for_what_it_withholds_or_delays() {
        // The available share, the burst at 100 requests per second, a draw's duration and the usual
        // delay in milliseconds; of 100 rejections, those blamed on the cluster.
        for (share, burst, wait, delay, expected) in [
            (1.0, 10, 0, 0, 0),
            (0.0, 10, 0, 0, 10),
            (0.5, 10, 0, 0, 5),
            (0.0, 0, 0, 0, 0),
            (1.0, 20, 250, 0, 20),
            (1.0, 20, 150, 0, 0),
            (1.0, 20, 250, 200, 0),
            (1.0, 500, 300, 0, 100),
            (1.0, 1, 20, 0, 0),
        ] {
            let mut local = LocalTokens::new(Subject::Stage, Rate { per_second: 100.0, burst });
            let end = Moment { now: wait * 1_000_000, nodes: 3, waiting: 0 };
            let delay = Duration::from_millis(delay);
            local.begin_draw("", Moment { now: 0, ..end }, delay);
            local.end_draw(Ok(Drawn::default()), end, delay);
            let blamed = (0..100).filter(|_| local.shortage(share, end) == Shortage::Cluster);
            assert_eq!(blamed.count(), expected, "{share} {burst} {wait} {delay:?}");
        }
    }
}
