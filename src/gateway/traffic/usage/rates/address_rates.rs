//! Counts the requests of each address for a service's `per-address`, in a sliding window.
//!
//! One node owns an address and knows its requests. Another node admits a small allowance by itself,
//! and then reports those requests and asks the owner. All allowances together are below a third of
//! the limit, so no burst exceeds the limit by more. If the owner does not respond, a node admits its
//! share. Rejected requests do not count.

use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use rapidhash::v3::rapidhash_v3;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::Instant;
use turnpike_cluster::{Cluster, Message};

use turnpike_model::id::ApiId;
use turnpike_model::service::AddressLimit;
use turnpike_waf::Window;

/// Maximum number of addresses with their limits that a node remembers. Each takes about 250 bytes.
const MAX_COUNTS: usize = 200_000;
/// Maximum number of a node's requests that wait for owners.
const MAX_ASKING: usize = 1024;
/// Timeout for an owner's reply on a local network.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);
/// The time for which a node relies on its list of the serving members.
const MEMBERS_LIFETIME: Duration = Duration::from_millis(500);

/// The counts of a node. Cheap to clone. The default belongs to no cluster.
#[derive(Clone, Default)]
pub(crate) struct AddressRates(Arc<Shared>);

struct Shared {
    cluster: Option<Cluster>,
    counts: OnceLock<Cache<Subject, Arc<Mutex<Count>>>>,
    /// The serving members, and the time since `origin` at which the list is outdated.
    members: ArcSwap<(Vec<u64>, Duration)>,
    asking: Semaphore,
    origin: Instant,
}

/// One limit of a service.
pub(crate) struct AddressGate {
    rates: AddressRates,
    rule: Rule,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Rule {
    id: u64,
    requests: u32,
    seconds: u64,
}

type Subject = (Rule, IpAddr);

/// An address on one node. Times are numbers of the window's slots.
struct Count {
    /// The requests that this node has admitted, or on the owner those of all nodes.
    window: Window,
    allowance: u32,
    unreported: u32,
    rejected_until: u32,
}

/// Asks an owner to admit a request, and reports earlier ones by their ages.
#[derive(Serialize, Deserialize)]
struct Admit(Subject, Vec<(u32, u32)>);

/// The requests that are left after an admitted one, or else the time until the next one.
type Decision = Result<u32, u32>;

impl Message for Admit {
    const NAME: &'static str = "rates/address/1";
    type Reply = Decision;
}

impl Default for Shared {
    fn default() -> Self {
        let (cluster, counts, members) = Default::default();
        Self {
            cluster,
            counts,
            members,
            asking: Semaphore::new(MAX_ASKING),
            origin: Instant::now(),
        }
    }
}

impl AddressRates {
    /// Starts to decide about the addresses that this node owns.
    pub(crate) fn start(cluster: &Cluster) -> Self {
        let shared = Arc::new(Shared { cluster: Some(cluster.clone()), ..Shared::default() });
        let owner = Arc::clone(&shared);
        cluster.receive(move |_, asked: Admit| std::future::ready(owner.decide(&asked)));
        Self(shared)
    }

    /// A limit of an API. Equal limits share their counts, so those outlast a deployment.
    pub(crate) fn gate(
        &self,
        api: &ApiId,
        AddressLimit { owner, requests, seconds }: &AddressLimit,
    ) -> AddressGate {
        let id = rapidhash_v3(format!("{api} {owner}").as_bytes());
        AddressGate {
            rates: self.clone(),
            rule: Rule { id, requests: *requests, seconds: *seconds },
        }
    }
}

impl AddressGate {
    /// Counts a request. The error is the number of seconds until the address may call again.
    pub(crate) async fn admit(&self, address: IpAddr) -> Result<(), u64> {
        let (shared, rule) = (&self.rates.0, self.rule);
        // A subscriber of IPv6 has a whole network.
        let address = match address.to_canonical() {
            IpAddr::V6(all) => Ipv6Addr::from_bits(all.to_bits() >> 64 << 64).into(),
            other @ IpAddr::V4(_) => other,
        };
        let decision = match shared.other_owner((rule, address)) {
            None => shared.decide(&Admit((rule, address), Vec::new())),
            Some(owner) => Box::pin(shared.ask((rule, address), owner)).await,
        };
        decision
            .map(drop)
            .map_err(|slots| (u64::from(slots) * rule.seconds).div_ceil(Window::SLOTS.into()))
    }
}

impl Shared {
    /// The cluster, the owner and the number of nodes, unless this node is the owner.
    fn other_owner(&self, (rule, address): Subject) -> Option<(&Cluster, u64, u32)> {
        let (cluster, now) = (self.cluster.as_ref()?, self.origin.elapsed());
        if self.members.load().1 <= now {
            self.members.store(Arc::new((cluster.roster().serving_ids(), now + MEMBERS_LIFETIME)));
        }
        let (members, bits) = (self.members.load(), bits_of(address));
        let weight = |node: &&u64| {
            rapidhash_v3(&(bits ^ (u128::from(rule.id ^ **node) << 32)).to_le_bytes())
        };
        let owner = *members.0.iter().max_by_key(weight).filter(|it| **it != cluster.id())?;
        Some((cluster, owner, members.0.len() as u32))
    }

    fn count(&self, subject: Subject) -> (Arc<Mutex<Count>>, u32) {
        let slots = self.origin.elapsed().as_millis() as u64 * u64::from(Window::SLOTS)
            / (subject.0.seconds * 1000);
        // Earlier requests that other nodes report need earlier slots.
        let now = slots as u32 + Window::SLOTS + 1;
        let new = || {
            let count = Count {
                window: Window::new(1, now),
                allowance: 0,
                unreported: 0,
                rejected_until: 0,
            };
            Ok::<_, std::convert::Infallible>(Arc::new(Mutex::new(count)))
        };
        let Ok(count) =
            self.counts.get_or_init(|| Cache::new(MAX_COUNTS)).get_or_insert_with(&subject, new);
        (count, now)
    }

    fn decide(&self, Admit(subject, earlier): &Admit) -> Decision {
        let (count, now) = self.count(*subject);
        let mut count = count.lock();
        earlier.iter().for_each(|(age, requests)| count.window.add(*age, *requests, now));
        count.take(subject.0.requests, now)
    }

    async fn ask(
        &self,
        subject: Subject,
        (cluster, owner, nodes): (&Cluster, u64, u32),
    ) -> Decision {
        let ((count, now), limit) = (self.count(subject), subject.0.requests);
        let most = limit / (3 * nodes);
        let earlier = match count.lock().take_alone(most, now) {
            Ok(decision) => return decision,
            Err(earlier) => earlier,
        };
        let reply = match self.asking.try_acquire() {
            Ok(_turn) => cluster.send(owner, Admit(subject, earlier), REPLY_TIMEOUT).await.ok(),
            Err(_) => None,
        };
        let mut count = count.lock();
        match reply {
            Some(Ok(left)) => {
                count.window.count(now);
                count.allowance = most.min(left / nodes);
            }
            Some(Err(slots)) => (count.allowance, count.rejected_until) = (0, now + slots),
            None => {}
        }
        reply.unwrap_or_else(|| count.take(limit.div_ceil(nodes), now))
    }
}

fn bits_of(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

impl Count {
    fn take(&mut self, limit: u32, now: u32) -> Decision {
        match self.window.total(now) < limit {
            true => Ok(limit - self.window.count(now)),
            false => Err(self.window.below_at(limit).saturating_sub(now).max(1)),
        }
    }

    /// Decides without the owner, or else returns the requests to report to it.
    fn take_alone(&mut self, first_allowance: u32, now: u32) -> Result<Decision, Vec<(u32, u32)>> {
        if now < self.rejected_until {
            return Ok(Err(self.rejected_until - now));
        } else if self.window.total(now) == 0 {
            (self.allowance, self.unreported) = (first_allowance, 0);
        }
        let Some(left) = self.allowance.checked_sub(1) else {
            return Err(self.window.newest(std::mem::take(&mut self.unreported), now));
        };
        (self.allowance, self.unreported) = (left, self.unreported + 1);
        self.window.count(now);
        Ok(Ok(left))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_address_is_admitted_again_at_the_time_that_it_was_told() {
        for (requests, seconds) in [(1, 1), (10, 1), (5, 60), (3, 86_400)] {
            let limit = AddressLimit { owner: String::new(), requests, seconds };
            let gate = AddressRates::default().gate(&ApiId::new("a"), &limit);
            let admit =
                async |address: &str| gate.admit(address.parse().expect("an address")).await;
            for number in 0..requests {
                assert_eq!(admit(&format!("2001:db8::{number}")).await, Ok(()));
            }
            let wait = admit("2001:db8::ff").await.expect_err("one too many");
            assert!((seconds..=seconds + seconds.div_ceil(15)).contains(&wait), "{wait}");
            assert_eq!(admit("2001:db8:1::").await, Ok(()));
            tokio::time::advance(Duration::from_millis(seconds * 999)).await;
            assert!(admit("2001:db8::").await.is_err());
            tokio::time::advance(Duration::from_millis(wait * 1000 - seconds * 999)).await;
            assert_eq!(admit("2001:db8::").await, Ok(()));
        }
    }
}
