//! Members before 0.5.0 count their leases as used, and do not report on request. During an upgrade,
//! readers ask those members for their balances, and correct the recorded usage.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use turnpike_cluster::{Message, NodeId};

use super::{MeasuredUsage, date_of};
use crate::{Catalog, Error, Feature, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::UsagePlan;
use turnpike_model::rest::usage::Window;

/// Timeout for a node's answer; a node that misses it may have spent what it has leased.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of measurements of a key whose recorded usage keeps changing.
const MAX_MEASUREMENTS: usize = 4;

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

/// Ends the pause of leases that follows an [`AskReturn`].
#[derive(Serialize, Deserialize)]
struct Resume(AskReturn);

impl Message for Resume {
    const NAME: &'static str = "usage/resume";
    type Reply = ();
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

    /// Lets `members` lease a key's quota again after [`Catalog::reclaim_leases_of`].
    pub fn resume_leases(&self, members: Vec<NodeId>, plan: &UsagePlanId, key: &ApiKeyId) {
        let message = Resume(AskReturn { plan: plan.to_string(), key: key.to_string() });
        let cluster = self.cluster.clone();
        tokio::spawn(async move { cluster.ask_each(&members, &message, ANSWER_TIMEOUT).await });
    }

    /// Whether a member last ran a release before 0.5.0.
    pub(super) fn is_old(&self, node: NodeId) -> bool {
        self.check_feature(Feature::USAGE_REPORTS).is_err_and(|it| it.nodes().contains(&node))
    }

    /// The most that a member before 0.5.0 has leased of a key's quota in the months of `days`.
    pub fn held_by(
        &self,
        node: NodeId,
        plan: &UsagePlanId,
        key: &ApiKeyId,
        days: Window,
    ) -> Option<u64> {
        let months = days.months().filter(|_| self.is_old(node));
        let found = months.filter_map(|month| self.get(&keys::usage(plan, key, month)).ok()?);
        found.filter_map(|usage| usage.value.held.get(&node).copied()).max()
    }

    /// Corrects the records by the balances of the old members. A balance fits a record only if no
    /// commit of the key was in flight. Otherwise, the key is measured again.
    pub(super) async fn apply_balances(
        &self,
        plan: &UsagePlan,
        keys: &[ApiKeyId],
        days: Window,
        MeasuredUsage { records, gaps, .. }: &mut MeasuredUsage,
    ) -> Result<(), Error> {
        let mut open: Vec<_> = keys.iter().zip(records).collect();
        for attempt in 1..=MAX_MEASUREMENTS {
            if open.is_empty() || gaps.old.is_empty() {
                break;
            }
            let keys = open.iter().map(|(key, _)| key.to_string()).collect();
            let message = AskBalances { plan: plan.id.to_string(), keys };
            // A member first waits for its commits in flight.
            let within = ANSWER_TIMEOUT + self.allowance();
            let replies = self.cluster.ask_each(&gaps.old, &message, within).await;
            gaps.silent.extend(replies.silent());
            gaps.old.retain(|member| !gaps.silent.contains(member));
            gaps.is_stale = gaps.is_stale || self.cluster.fresh().await.is_err();
            let mut balances = BTreeMap::<_, Vec<_>>::new();
            for (node, found) in &replies.found {
                found.iter().for_each(|it| balances.entry(&*it.key).or_default().push((*node, it)));
            }
            for (key, record) in std::mem::take(&mut open) {
                let own = balances.remove(key.as_str()).unwrap_or_default();
                let late = own.iter().find(|(_, it)| (it.unspent, it.uncounted) == (0, 0));
                let before =
                    std::mem::replace(record, self.read(|all| all.usage(plan, key, days))?);
                let is_stable = before == *record && late.is_none();
                if !is_stable && attempt < MAX_MEASUREMENTS && !gaps.is_stale {
                    open.push((key, record));
                    continue;
                }
                gaps.may_include_leases |= !is_stable;
                gaps.late.extend(late.map(|(node, _)| *node));
                for (_, QuotaBalance { day, unspent, uncounted, .. }) in own {
                    let change = 0_i64.saturating_add_unsigned(*uncounted);
                    record.correct(date_of(*day), change.saturating_sub_unsigned(*unspent));
                }
            }
        }
        Ok(())
    }
}
