//! Keeps a caller on one target. All nodes compute the same choice, and store nothing.

use std::hash::Hasher;
use std::net::{IpAddr, SocketAddr};

use siphasher::sip::SipHasher13;
use tokio::time::Instant;

use super::target::{Rank, Target};

/// A caller's tie to a target.
#[derive(Clone, Copy)]
pub struct Affinity {
    /// A secret of the pool, which keeps tokens from revealing addresses.
    pub key: [u8; 16],
    /// `None` for a caller who has no target yet.
    pub preference: Option<Preference>,
}

/// How a caller's target is found.
#[derive(Clone, Copy, PartialEq)]
pub enum Preference {
    /// By the target's [token](Affinity::token).
    Token(u64),
    /// By the caller's address. With rendezvous hashing, a change of the pool moves few callers.
    Source(IpAddr),
}

impl Affinity {
    /// An opaque name for a target.
    pub fn token(&self, target: SocketAddr) -> u64 {
        self.hasher(target).finish()
    }

    /// Ranks a target for the caller: the highest wins. A target that is only slow or new keeps its
    /// callers, because no other has their sessions.
    pub(in crate::client) fn score(&self, target: &Target, now: Instant) -> Option<u64> {
        let mut hasher = self.hasher(target.address);
        let is_suitable = match self.preference? {
            Preference::Token(token) => {
                hasher.finish() == token
                    && !matches!(target.rank(now), Rank::Ejected | Rank::Unhealthy)
            }
            Preference::Source(source) => {
                hasher.write(&octets(source));
                target.rank(now) <= Rank::Avoided
            }
        };
        is_suitable.then(|| hasher.finish())
    }

    fn hasher(&self, target: SocketAddr) -> SipHasher13 {
        let mut hasher = SipHasher13::new_with_key(&self.key);
        hasher.write(&octets(target.ip()));
        hasher.write(&target.port().to_be_bytes());
        hasher
    }
}

fn octets(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    }
}
