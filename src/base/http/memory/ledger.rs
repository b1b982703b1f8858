//! The state of a budget: who holds how much, who lacks memory, and who has to give way.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use tokio::time::Instant;

use super::shares::Shares;

/// Slow peers give way until this fraction of a budget is free beyond what was asked for, so that
/// the next requests find room at once.
const SLACK: usize = 16;
/// Time for which a request for memory that was not granted makes slow peers give way.
const SHORTAGE: Duration = Duration::from_secs(3);

/// Whose share of a budget is charged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Holder(Option<IpAddr>);

impl Holder {
    /// A trusted proxy or the node itself. It acts for many callers, and has no limit of its own.
    pub const TRUSTED: Self = Self(None);

    /// `None` for [`Self::TRUSTED`].
    pub fn address(self) -> Option<IpAddr> {
        self.0
    }
}

impl From<IpAddr> for Holder {
    /// One subscriber has a whole /64 of IPv6 addresses.
    fn from(address: IpAddr) -> Self {
        Self(Some(match address.to_canonical() {
            IpAddr::V6(it) => Ipv6Addr::from_bits(it.to_bits() >> 64 << 64).into(),
            other @ IpAddr::V4(_) => other,
        }))
    }
}

/// A limit within a budget.
pub(super) struct Part {
    pub(super) shares: Shares<Holder>,
    /// The recent request that was not granted and whose holder has the least.
    want: Option<Want>,
    is_for_bodies: bool,
}

#[derive(Clone, Copy)]
struct Want {
    holder: Holder,
    bytes: usize,
    until: Instant,
}

impl Part {
    pub(super) fn new(capacity: usize) -> Self {
        Self { shares: Shares::new(capacity), want: None, is_for_bodies: false }
    }

    /// Makes this part the limit for large bodies.
    pub(super) fn for_bodies(self) -> Self {
        Self { is_for_bodies: true, ..self }
    }

    /// Whether a holder may add `more` to an item of which it has `own`.
    pub(super) fn allows(&self, holder: Holder, own: usize, more: usize) -> bool {
        match holder {
            Holder::TRUSTED => self.shares.has_room(more),
            _ if self.is_for_bodies && own > 0 => self.shares.allows_finishing(&holder, own, more),
            _ => self.shares.allows(&holder, own, more),
        }
    }

    /// Whether a holder could get this much with room to spare.
    pub(super) fn has_plenty(&self, holder: Holder, bytes: usize) -> bool {
        self.allows(holder, 0, bytes.saturating_add(self.shares.capacity / SLACK))
    }

    /// Notes that a holder lacks memory.
    pub(super) fn lacks(&mut self, holder: Holder, bytes: usize) {
        let held = |holder| self.shares.held(&holder);
        if self.shortage().is_none_or(|it| held(holder) <= held(it.holder)) {
            self.want = Some(Want { holder, bytes, until: Instant::now() + SHORTAGE });
        }
    }

    /// Notes that a holder which has waited has got its memory.
    pub(super) fn served(&mut self, holder: Holder) {
        self.want.take_if(|want| want.holder == holder);
    }

    pub(super) fn is_short(&self) -> bool {
        self.shortage().is_some()
    }

    fn shortage(&self) -> Option<Want> {
        self.want.filter(|it| Instant::now() < it.until && !self.has_plenty(it.holder, it.bytes))
    }

    /// Whether a holder's slow connections have to give way. They never do so for a holder that has
    /// more, so a peer can't displace others by asking for too much.
    pub(super) fn is_in_the_way(&self, holder: Holder) -> bool {
        let held = self.shares.held(&holder);
        held > self.shares.mean() / 2
            && self.shortage().is_some_and(|want| held >= self.shares.held(&want.holder))
    }
}
