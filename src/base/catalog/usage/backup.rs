//! The usage for a backup. During an upgrade, leases are a part of the usage documents. No node of a
//! restored cluster would return those leases, so the backup omits them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use super::{AskReport, Gaps, Leases};
use crate::{Catalog, Document, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Usage;
use turnpike_model::rest::usage::{Day, Window, date, month};

/// Number of documents that are read, and of keys that are measured, at a time.
const BATCH: usize = 500;
/// Time that nodes have to report all their counts.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for the removal of leases. The CLI waits for a minute.
const LEASES_TIMEOUT: Duration = Duration::from_secs(40);
/// The time that covers every running quota period.
const LONGEST_PERIOD: time::Duration = time::Duration::days(31);

/// Encoded documents with their keys.
type Values = Vec<(String, Vec<u8>)>;

impl Catalog {
    /// Makes all nodes report. Returns the documents that a backup has to replace, and the gaps in
    /// its usage. `now` is in seconds since 1970.
    pub fn usage_for_backup(&self, now: i64) -> LocalBoxFuture<'_, Result<(Values, Gaps), Error>> {
        Box::pin(async move {
            let last = date(self.quota_time(now)?);
            let days = Window { first: last.saturating_sub(LONGEST_PERIOD), last };
            let message = AskReport { only: None, within: REPORT_TIMEOUT };
            let (mut values, mut gaps) =
                (Values::new(), self.collect_reports(&message, days).await?);
            let removal = self.remove_leases(days, &mut gaps, &mut values);
            let result = tokio::time::timeout(LEASES_TIMEOUT, removal).await;
            if !matches!(result, Ok(Ok(()))) {
                tracing::warn!(?result, "failed to measure all usage; a backup includes leases");
                gaps.late.extend(&gaps.old);
            }
            Ok((values, gaps))
        })
    }

    async fn remove_leases(
        &self,
        days: Window,
        gaps: &mut Gaps,
        values: &mut Values,
    ) -> Result<(), Error> {
        for (id, leased) in self.leased_keys(!gaps.old.is_empty()).await {
            let Some(plan) = self.get(&keys::usage_plan(&id))? else { continue };
            for batch in leased.chunks(BATCH) {
                let measured = self.read_usage(&plan.value, batch, days, gaps.clone()).await?;
                *gaps = measured.gaps;
                for (key, record) in batch.iter().zip(&measured.records) {
                    for first in days.months() {
                        let key = keys::usage(&id, key, first);
                        let Some(mut usage) = self.get(&key)?.map(|it| it.value) else { continue };
                        let own = days.days().filter(|day| month(*day) == first);
                        usage.days.extend(own.map(|day| (day.day(), record.day(day))));
                        usage.days.retain(|_, day| *day != Day::default());
                        usage.held.retain(|node, _| gaps.silent.contains(node));
                        values.extend(usage.encode().map(|bytes| (key.as_str().to_owned(), bytes)));
                    }
                }
            }
        }
        Ok(())
    }

    /// The keys whose usage documents include a lease.
    async fn leased_keys(&self, has_old_members: bool) -> BTreeMap<UsagePlanId, Vec<ApiKeyId>> {
        let is_deducted = |leases: Leases| leases.seats.values().any(|it| it.deducted.is_some());
        let mut leased = BTreeMap::<_, Vec<_>>::new();
        let mut after = String::new();
        loop {
            let page: Vec<_> =
                self.read(|all| all.view.scan_after("usage/", &after).take(BATCH).collect());
            let Some((last, _)) = page.last() else { return leased };
            after = last.to_string();
            for (name, document) in &page {
                let owner = name.strip_suffix("/@leases");
                let is_leased = match owner {
                    Some(_) => Leases::decode(&document.value).is_ok_and(is_deducted),
                    None => {
                        has_old_members
                            && Usage::decode(&document.value).is_ok_and(|it| !it.held.is_empty())
                    }
                };
                if is_leased && let Some((plan, key)) = keys::parse_usage(owner.unwrap_or(name)) {
                    let keys = leased.entry(plan).or_default();
                    if keys.last() != Some(&key) {
                        keys.push(key);
                    }
                }
            }
            tokio::task::yield_now().await;
        }
    }
}
