//! Reads usage. Nodes report their counts in the background, so a reader first asks them to report now.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use turnpike_cluster::{MemberState, Message, NodeId};

use crate::migrations::{self, quota_tokens};
use crate::usage::{Account, Gaps, Leases, Position, Receipt, Seats, Terms, day_of};
use crate::{Catalog, Documents, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::UsagePlan;
use turnpike_model::rest::usage::{Record, Window, date};

/// Time that a node has to report the counts of some keys.
const REPORT_TIMEOUT: Duration = Duration::from_millis(1500);
/// Time that a node has to report all its counts for a backup.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that covers every running quota period.
const LONGEST_PERIOD: time::Duration = time::Duration::days(31);
/// Further time for the node's reply.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum duration of an [`AskPause`]. Requests near a quota's limit wait during the pause.
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The usage of some keys in one plan.
pub struct MeasuredUsage {
    /// One record for each key.
    pub records: Vec<Record>,
    /// The reasons why the records may lack requests.
    pub gaps: Gaps,
}

impl Documents<'_> {
    /// Reads the reported usage of a key on these days and in their quota periods.
    pub fn usage(&self, plan: &UsagePlan, key: &ApiKeyId, days: Window) -> Result<Record, Error> {
        let first = plan.quota.map_or(days.first, |quota| quota.period.window(days.first).first);
        let mut months = BTreeMap::new();
        for month in (Window { first, ..days }).months() {
            months
                .extend(self.get(&keys::usage(&plan.id, key, month))?.map(|it| (month, it.value)));
        }
        if let Some(leases) = self.get::<Leases>(&keys::leases(&plan.id, key))? {
            migrations::usage::add_back(&leases.value, &mut months);
        }
        Ok(Record::new(months))
    }

    /// The first `limit` keys after `after` that are in a plan, or have usage documents in it.
    pub fn users_of(&self, plan: &UsagePlanId, after: &str, limit: usize) -> Vec<ApiKeyId> {
        let prefix = format!("{}/", keys::usage_of_plan(plan).as_str());
        let mut users = BTreeSet::new();
        // `0` is the character after `/`, so the scan starts behind all documents of that key.
        let start = if after.is_empty() { String::new() } else { format!("{prefix}{after}0") };
        for (name, _) in self.view.scan_after(&prefix, &start) {
            users.extend(keys::parse_usage(&name).map(|(_, key)| key));
            if users.len() >= limit {
                break;
            }
        }
        let members = self.piece(&keys::usage_plan_keys(plan), Some(after), limit);
        users.extend(members.iter().map(|member| ApiKeyId::new(member.name())));
        users.into_iter().take(limit).collect()
    }
}

/// Asks a node to report its counts now: those of some keys in a plan, or all. The reply says whether
/// everything that it had admitted for them before is committed.
#[derive(Serialize, Deserialize)]
pub struct AskReport {
    /// The plan and its keys. An empty list stands for the keys that have just left their plans.
    pub only: Option<(UsagePlanId, Vec<ApiKeyId>)>,
    /// The time after which the node replies even if it has not finished.
    pub within: Duration,
}

impl Message for AskReport {
    const NAME: &'static str = "usage/flush";
    type Reply = bool;
}

/// Asks the bookkeeper to start no commit for some time. It replies when it has none in flight.
#[derive(Serialize, Deserialize)]
pub struct AskPause(pub Duration);

impl Message for AskPause {
    const NAME: &'static str = "usage/pause";
    type Reply = ();
}

impl Catalog {
    /// Measures the usage of these keys on these days and in their quota periods.
    pub async fn measure_usage(
        &self,
        plan: &UsagePlan,
        keys: &[ApiKeyId],
        days: Window,
    ) -> Result<MeasuredUsage, Error> {
        let only = Some((plan.id.clone(), keys.to_vec()));
        let message = AskReport { only, within: REPORT_TIMEOUT + self.allowance() };
        let gaps = self.collect_reports(&message, days).await?;
        let records = keys.iter().map(|key| self.read(|all| all.usage(plan, key, days)));
        Ok(MeasuredUsage { records: records.collect::<Result<_, _>>()?, gaps })
    }

    /// Makes all nodes report. Returns the encoded documents that a backup has to replace, and the gaps
    /// in its usage. `now` is in seconds since 1970.
    pub async fn usage_for_backup(
        &self,
        now: i64,
    ) -> Result<(Vec<(String, Vec<u8>)>, Gaps), Error> {
        let last = date(self.quota_time(now)?);
        let days = Window { first: last.saturating_sub(LONGEST_PERIOD), last };
        let message = AskReport { only: None, within: BACKUP_TIMEOUT };
        let gaps = self.collect_reports(&message, days).await?;
        Ok((migrations::usage::for_backup(self).await, gaps))
    }

    /// Makes all members report, and waits until this node has their commits.
    async fn collect_reports(&self, message: &AskReport, days: Window) -> Result<Gaps, Error> {
        let (members, within) = (self.cluster.member_ids(), message.within + REPLY_TIMEOUT);
        let replies = self.cluster.ask_each(&members, message, within).await;
        // `Catalog::fresh` could reuse a check from before the reports.
        let is_stale = self.cluster.fresh().await.is_err();
        let mut gaps = Gaps { is_stale, ..Gaps::default() };
        gaps.late.extend(replies.found.iter().filter(|(_, is_done)| !is_done).map(|it| it.0));
        let mut seated = Vec::new();
        for seat in self.seats()?.0.into_values().filter(|seat| seat.day <= day_of(days.last)) {
            match seat.lost {
                None if members.contains(&seat.node) => seated.push(seat.node),
                Some(day) if day < day_of(days.first) => {}
                // The seat of a removed node is marked as lost only after a moment.
                _ => drop(gaps.lost.insert(seat.node)),
            }
        }
        let may_have_counts = |node: &NodeId| {
            seated.contains(node)
                || !self.has_ended(*node)
                || quota_tokens::may_have_file(self, *node)
        };
        gaps.silent = replies.silent().into_iter().filter(may_have_counts).collect();
        Ok(gaps)
    }

    /// The silent members that probably have counts of these keys: all except those whose process
    /// ended while it was idle.
    pub fn unaccounted(
        &self,
        gaps: &Gaps,
        plan: &UsagePlanId,
        keys: &[ApiKeyId],
        days: Window,
    ) -> Result<Vec<NodeId>, Error> {
        let mut busy = Vec::new();
        for (id, seat) in self.seats()?.0.into_iter().filter(|(_, seat)| seat.lost.is_none()) {
            let receipt = self.get::<Receipt>(&keys::receipt(id))?;
            busy.extend(receipt.filter(|it| it.value.is_busy).map(|_| seat.node));
        }
        let holds = |node| quota_tokens::may_hold(self, node, plan, keys, days);
        let silent = gaps.silent.iter().copied();
        Ok(silent.filter(|it| !self.has_ended(*it) || busy.contains(it) || holds(*it)).collect())
    }

    /// Whether a member is known not to respond.
    pub fn has_silent_member(&self) -> bool {
        self.cluster
            .roster()
            .members()
            .iter()
            .any(|it| matches!(it.state, MemberState::Silent { .. }))
    }

    fn has_ended(&self, node: NodeId) -> bool {
        matches!(self.cluster.state_of(node), Some(MemberState::Silent { has_ended: true, .. }))
    }

    /// Reads all seats.
    pub fn seats(&self) -> Result<Seats, Error> {
        Ok(self.get(&keys::seats())?.map(|it| it.value).unwrap_or_default())
    }

    /// Reads a plan's terms, in which the silent members of `gaps` count as down.
    pub fn terms(&self, plan: &UsagePlan, gaps: &Gaps) -> Result<Terms, Error> {
        self.read(|all| Terms::read(all, plan, &Vec::from_iter(gaps.silent.iter().copied())))
    }

    /// Reads the state of a key's quota in the current period.
    pub fn position(&self, terms: &Terms, key: &ApiKeyId) -> Result<Position, Error> {
        Ok(self.read(|all| Account::read(all, terms, key))?.position(terms))
    }

    /// Delays reports for an edit that keeps conflicting with them. `attempt` is the duration of the
    /// last try. Over a slow link, an edit of a busy key's usage would otherwise never commit.
    pub async fn pause_reports(&self, attempt: Duration) {
        let (leader, pause) = (self.cluster.leader(), AskPause((2 * attempt).min(MAX_PAUSE)));
        self.cluster.ask_each(leader.as_slice(), &pause, REPORT_TIMEOUT).await;
    }

    /// Moves this node's `clock`, in seconds since 1970, into the quota day that the cluster agrees on.
    pub fn quota_time(&self, clock: i64) -> Result<i64, Error> {
        let open = self.read(|documents| documents.get(&keys::open_day()))?;
        Ok(open.map_or(clock, |open| open.value.time(clock)))
    }
}
