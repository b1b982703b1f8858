//! What nodes have leased of usage plan quotas and not spent yet, and what they have served and not
//! committed yet. Nodes can be asked to report these balances, or to return their leases.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use turnpike_cluster::{MemberState, Message, NodeId};

use crate::{Catalog, Documents, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::UsagePlan;
use turnpike_model::rest::usage::{Record, Window, date};

/// Timeout for a node's answer; a node that misses it may have spent what it has leased.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of measurements of a key whose recorded usage keeps changing.
const MAX_MEASUREMENTS: usize = 4;
const SECONDS_PER_DAY: i64 = 86_400;

/// A node's balance of one API key's quota for one day. A balance of two zeros means that a commit
/// of the key was in flight. Nodes of earlier releases can read it, unlike a new field.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct QuotaBalance {
    /// The API key's ID.
    pub key: String,
    /// The day, in days since 1970.
    pub day: u32,
    /// Requests that are counted as used but have not been served yet: leased tokens.
    pub unspent: u64,
    /// Requests that have been served but are not counted as used yet.
    pub uncounted: u64,
}

/// The balances of all nodes for some keys of one plan.
#[derive(Default)]
pub struct Balances {
    /// The corrections of the recorded usage, by key and by day since 1970.
    changes: BTreeMap<(String, u32), i64>,
    /// The keys for which a member had a commit in flight.
    unsettled: BTreeSet<String>,
    /// The members that did not respond. Their leases count as used.
    pub silent: Vec<NodeId>,
}

impl Balances {
    /// Adds a key's uncounted requests to its record, and subtracts its unspent tokens.
    pub fn correct(&self, key: &ApiKeyId, mut record: Record) -> Record {
        let days = (key.to_string(), 0)..=(key.to_string(), u32::MAX);
        for ((_, day), change) in self.changes.range(days) {
            record.correct(date(i64::from(*day) * SECONDS_PER_DAY), *change);
        }
        record
    }
}

/// The usage of some keys in one plan, without the tokens that nodes have leased but not spent.
pub struct MeasuredUsage {
    /// One record for each key.
    pub records: Vec<Record>,
    /// The members that did not respond. Their leases count as used.
    pub silent: Vec<NodeId>,
    /// Whether the records may lack a commit, because it or the cluster's majority timed out.
    pub is_stalled: bool,
    /// Whether no commit of the keys was in flight during the measurement.
    pub is_exact: bool,
}

impl Documents<'_> {
    /// Reads the recorded usage of a key on these days and in their quota periods. Leased tokens
    /// count as used; see [`Balances::correct`].
    pub fn usage(&self, plan: &UsagePlan, key: &ApiKeyId, days: Window) -> Result<Record, Error> {
        let first = plan.quota.map_or(days.first, |quota| quota.period.window(days.first).first);
        let mut months = Vec::new();
        for month in (Window { first, ..days }).months() {
            months
                .extend(self.get(&keys::usage(&plan.id, key, month))?.map(|it| (month, it.value)));
        }
        Ok(Record::new(months))
    }
}

/// Asks a node for its balances of these keys' quotas in this plan.
#[derive(Serialize, Deserialize)]
struct AskBalances {
    plan: String,
    keys: Vec<String>,
}

impl Message for AskBalances {
    const NAME: &'static str = "usage/held";
    type Reply = Vec<QuotaBalance>;
}

/// Asks a node to return all leased tokens of this key's quota. The reply says whether none is
/// left.
#[derive(Serialize, Deserialize)]
struct AskReturn {
    plan: String,
    key: String,
}

impl Message for AskReturn {
    const NAME: &'static str = "usage/withdrawal";
    type Reply = bool;
}

/// Ends the pause of leases that follows an [`AskReturn`]. Nodes before 0.4.0 do not know this
/// message, and wait for the pause to expire.
#[derive(Serialize, Deserialize)]
struct Resume(AskReturn);

impl Message for Resume {
    const NAME: &'static str = "usage/resume";
    type Reply = ();
}

/// Asks a node to report its counts now: those of some keys in a plan, or all. The reply says whether
/// everything that it had admitted for them before is committed. Nodes before 0.5.0 do not know it.
#[derive(Serialize, Deserialize)]
pub struct AskReport {
    /// The plan and its keys.
    pub only: Option<(UsagePlanId, Vec<ApiKeyId>)>,
    /// The time after which the node replies even if it has not finished.
    pub within: Duration,
}

impl Message for AskReport {
    const NAME: &'static str = "usage/flush";
    type Reply = bool;
}

impl Catalog {
    /// Registers `report`, which answers this node and others with this node's balances. It may
    /// wait for commits in flight.
    pub fn on_balance_request_async<F>(
        &self,
        report: impl Fn(UsagePlanId, Vec<ApiKeyId>) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Vec<QuotaBalance>> + Send + 'static,
    {
        self.cluster.receive(move |_, AskBalances { plan, keys }| {
            report(UsagePlanId::new(plan), keys.into_iter().map(ApiKeyId::new).collect())
        });
    }

    /// Registers `return_leases`, which returns what this node has leased of a key's quota on
    /// request.
    pub fn on_return_request<F>(
        &self,
        return_leases: impl Fn(UsagePlanId, ApiKeyId) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = bool> + Send + 'static,
    {
        self.cluster.receive(move |_, AskReturn { plan, key }| {
            return_leases(UsagePlanId::new(plan), ApiKeyId::new(key))
        });
    }

    /// Has `members` return what they have leased of a key's quota. The leases of a node that does
    /// not answer in time stay counted as used.
    pub async fn reclaim_leases_of(
        &self,
        members: &[NodeId],
        plan: &UsagePlanId,
        key: &ApiKeyId,
    ) -> Result<(), Error> {
        let message = AskReturn { plan: plan.to_string(), key: key.to_string() };
        self.cluster.ask_each(members, &message, ANSWER_TIMEOUT).await;
        self.fresh().await
    }

    /// Registers `resume`, which lets this node lease a key's quota again after it has returned it.
    pub fn on_resume_request(
        &self,
        resume: impl Fn(UsagePlanId, ApiKeyId) + Send + Sync + 'static,
    ) {
        self.cluster.receive(move |_, Resume(AskReturn { plan, key })| {
            resume(UsagePlanId::new(plan), ApiKeyId::new(key));
            std::future::ready(())
        });
    }

    /// Lets all nodes lease a key's quota again after [`Catalog::reclaim_leases_of`].
    pub fn resume_leases(&self, plan: &UsagePlanId, key: &ApiKeyId) {
        let message = Resume(AskReturn { plan: plan.to_string(), key: key.to_string() });
        let cluster = self.cluster.clone();
        tokio::spawn(async move {
            cluster.ask_each(&cluster.member_ids(), &message, ANSWER_TIMEOUT).await
        });
    }

    /// Measures the usage of these keys on these days and in their quota periods.
    ///
    /// The members' balances fit the recorded usage only if no commit of the key was in flight
    /// while they were collected. Otherwise, the key is measured again.
    pub async fn measure_usage(
        &self,
        plan: &UsagePlan,
        keys: &[ApiKeyId],
        days: Window,
    ) -> Result<MeasuredUsage, Error> {
        let recorded = |key| self.read(|documents| documents.usage(plan, key, days));
        let records = keys.iter().map(recorded).collect::<Result<_, _>>()?;
        let mut measured =
            MeasuredUsage { records, silent: Vec::new(), is_stalled: false, is_exact: true };
        let mut members = self.cluster.member_ids();
        let mut open: Vec<_> = keys.iter().zip(&mut measured.records).collect();
        for attempt in 1..=MAX_MEASUREMENTS {
            if open.is_empty() {
                break;
            }
            let asked: Vec<_> = open.iter().map(|(key, _)| ApiKeyId::clone(key)).collect();
            let balances = self.balances_of(&members, &plan.id, &asked).await;
            // Another measurement would wait for the same timeouts.
            members.retain(|member| !balances.silent.contains(member));
            // `Catalog::fresh` could reuse a check from before the balances. Without a majority,
            // the local state is the best result.
            let is_fresh = self.cluster.fresh().await.is_ok();
            let is_last = attempt == MAX_MEASUREMENTS || !is_fresh;
            for (key, record) in std::mem::take(&mut open) {
                let current = recorded(key)?;
                let is_stable = current == *record && !balances.unsettled.contains(key.as_str());
                if is_last || is_stable {
                    measured.is_exact &= is_stable && is_fresh;
                    *record = balances.correct(key, current);
                } else {
                    *record = current;
                    open.push((key, record));
                }
            }
            measured.is_stalled = !is_fresh || !balances.unsettled.is_empty();
            measured.silent.extend(balances.silent);
        }
        Ok(measured)
    }

    /// The silent members that may change the usage of these keys on these days. A member whose
    /// process has ended can only return leases, so it does not count if it holds none.
    pub fn unaccounted(
        &self,
        silent: &[NodeId],
        plan: &UsagePlanId,
        keys: &[ApiKeyId],
        days: Window,
    ) -> Result<Vec<NodeId>, Error> {
        let has_ended = |node| {
            matches!(self.cluster.state_of(node), Some(MemberState::Silent { has_ended: true, .. }))
        };
        let mut holders = BTreeSet::new();
        if silent.iter().any(|node| has_ended(*node)) {
            for key in keys {
                for month in days.months() {
                    let usage = self.get(&keys::usage(plan, key, month))?;
                    holders
                        .extend(usage.into_iter().flat_map(|usage| usage.value.held.into_keys()));
                }
            }
        }
        Ok(silent.iter().copied().filter(|it| !has_ended(*it) || holders.contains(it)).collect())
    }

    /// Collects the balances that `members` have of these keys.
    pub async fn balances_of(
        &self,
        members: &[NodeId],
        plan: &UsagePlanId,
        keys: &[ApiKeyId],
    ) -> Balances {
        // A member first waits for its commits in flight.
        let within = ANSWER_TIMEOUT + self.allowance();
        let keys = keys.iter().map(ApiKeyId::to_string).collect();
        let message = AskBalances { plan: plan.to_string(), keys };
        let replies = self.cluster.ask_each(members, &message, within).await;
        let mut all = Balances { silent: replies.silent(), ..Balances::default() };
        for balance in replies.into_values().flatten() {
            if (balance.unspent, balance.uncounted) == (0, 0) {
                all.unsettled.insert(balance.key);
                continue;
            }
            let change = i64::try_from(balance.uncounted).unwrap_or(i64::MAX)
                - i64::try_from(balance.unspent).unwrap_or(i64::MAX);
            let entry = all.changes.entry((balance.key, balance.day)).or_default();
            *entry = entry.saturating_add(change);
        }
        all
    }

    /// Moves this node's `clock`, in seconds since 1970, into the quota day that the cluster agrees on.
    pub fn quota_time(&self, clock: i64) -> Result<i64, Error> {
        let open = self.read(|documents| documents.get(&keys::open_day()))?;
        Ok(open.map_or(clock, |open| open.value.time(clock)))
    }
}
