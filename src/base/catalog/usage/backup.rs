//! The usage for a backup. Stored usage includes the tokens that nodes have leased. No node of a
//! restored cluster would return them, so customers would pay for requests that they never made.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use crate::{Catalog, Document, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Usage;
use turnpike_model::rest::usage::{Day, Window, date, month};

/// Number of documents that are read, and of keys that are measured, at a time.
const BATCH: usize = 500;
/// Maximum delay of a backup. The leases of the remaining keys count as used.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Further time for each key with a lease, and for all of them. The CLI waits for a minute.
const TIME_FOR_KEYS: (Duration, Duration) = (Duration::from_micros(400), Duration::from_secs(30));

/// Encoded documents with their keys.
type Values = Vec<(String, Vec<u8>)>;

impl Catalog {
    /// Returns the usage documents that have leases, without the unspent tokens. `now` is in seconds
    /// since 1970.
    pub fn usage_without_leases(&self, now: i64) -> LocalBoxFuture<'_, Values> {
        Box::pin(async move {
            let mut values = Values::new();
            let result = self.deduct_in_time(now, &mut values).await;
            if !matches!(result, Ok(true)) {
                tracing::warn!(
                    ?result,
                    "failed to measure all usage; a backup counts leases as used"
                );
            }
            values
        })
    }

    /// Returns whether all keys were measured.
    async fn deduct_in_time(&self, now: i64, values: &mut Values) -> Result<bool, Error> {
        let today = date(self.quota_time(now)?);
        // Just after midnight, nodes still have yesterday's tokens.
        let days = Window { first: today.previous_day().unwrap_or(today), last: today };
        let plans = self.leased_keys(days).await;
        let keys = plans.values().map(|keys| keys.len() as u32).sum::<u32>();
        let within = TIMEOUT + (TIME_FOR_KEYS.0 * keys).min(TIME_FOR_KEYS.1);
        let done = tokio::time::timeout(within, self.deduct_leases(plans, days, values)).await;
        Ok(done.ok().transpose()?.is_some())
    }

    async fn deduct_leases(
        &self,
        plans: BTreeMap<UsagePlanId, Vec<ApiKeyId>>,
        days: Window,
        values: &mut Values,
    ) -> Result<(), Error> {
        for (id, leased) in plans {
            let Some(plan) = self.read(|all| all.get(&keys::usage_plan(&id)))? else { continue };
            for batch in leased.chunks(BATCH) {
                let measured = self.measure_usage(&plan.value, batch, days).await?;
                for (key, record) in batch.iter().zip(&measured.records) {
                    for first in days.months() {
                        let key = keys::usage(&id, key, first);
                        let Some(mut usage) = self.read(|all| all.get(&key))?.map(|it| it.value)
                        else {
                            continue;
                        };
                        for day in
                            [days.first, days.last].into_iter().filter(|day| month(*day) == first)
                        {
                            usage.days.insert(day.day(), record.day(day));
                        }
                        usage.days.retain(|_, day| *day != Day::default());
                        usage.held.retain(|node, _| measured.silent.contains(node));
                        values.extend(usage.encode().map(|bytes| (key.as_str().to_owned(), bytes)));
                    }
                }
            }
        }
        Ok(())
    }

    async fn leased_keys(&self, days: Window) -> BTreeMap<UsagePlanId, Vec<ApiKeyId>> {
        let mut leased = BTreeMap::<_, Vec<_>>::new();
        let mut after = String::new();
        loop {
            let page: Vec<_> =
                self.read(|all| all.view.scan_after("usage/", &after).take(BATCH).collect());
            let Some((last, _)) = page.last() else { return leased };
            after = last.to_string();
            for (name, document) in &page {
                if let Some((plan, key)) = keys::parse_usage(name)
                    && days
                        .months()
                        .any(|first| keys::usage(&plan, &key, first).as_str() == &**name)
                    && Usage::decode(&document.value).is_ok_and(|usage| !usage.held.is_empty())
                {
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
