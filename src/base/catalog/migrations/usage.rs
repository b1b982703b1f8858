//! Leases whose amounts are deducted from a day's grant.
//!
//! A node of 0.5.0 that suspects an earlier member uses only such leases, and asks the bookkeeper for
//! them. A member that is down is enough for that, so deductions arise until the last node of 0.5.0 is
//! gone. A deduction spans two documents, and therefore cannot be converted when one is decoded:
//!
//! - Readers add the amount back in memory.
//! - The commit that replaces or removes the lease returns the amount, so that happens exactly once.
//! - [`store`] returns the rest, such as the leases of lost seats.
//! - A backup has the amounts added back, because a restore omits all leases.

use std::collections::BTreeMap;
use std::time::Instant;

use time::Date;

use crate::usage::{Deduction, Lease, Leases, date_of};
use crate::{Catalog, Document, Documents, Edit, Error, Stored, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Usage;
use turnpike_model::rest::usage::{Window, month};

/// Maximum number of documents that are read under one lock, and of keys in one commit.
const BATCH: usize = 500;

impl Deduction {
    /// The changes of grants, by day since 1970, that go with the replacement of a lease.
    pub(crate) fn changes(
        former: Option<Lease>,
        next: Option<Lease>,
    ) -> impl Iterator<Item = (u32, i64)> {
        let returned = former.and_then(Self::of);
        let taken = next.and_then(Self::of).map(|(day, amount)| (day, -amount));
        returned.into_iter().chain(taken)
    }

    /// The day and the amount of a lease's deduction.
    fn of(lease: Lease) -> Option<(u32, i64)> {
        Some((lease.deduction.deducted?, i64::try_from(lease.amount).unwrap_or(i64::MAX)))
    }
}

impl Lease {
    /// The same lease, deducted from the grant of `today` if its node has asked for that. Such a node
    /// would not use another lease, and its requests would time out.
    pub fn deducted_if(self, is_requested: bool, today: u32) -> Self {
        let deducted = (is_requested && self.amount > 0).then_some(today);
        Self { deduction: Deduction { deducted }, ..self }
    }

    /// The amount that the grants of these days lack because of this lease.
    pub(crate) fn deducted_in(self, days: Window) -> i64 {
        let within = Deduction::of(self).filter(|(day, _)| days.contains(date_of(*day)));
        within.map_or(0, |(_, amount)| amount)
    }
}

/// Adds a key's deductions back to the grants of these months, which are listed by their first days.
pub(crate) fn add_back(leases: &Leases, months: &mut BTreeMap<Date, Usage>) {
    for (day, amount) in leases.seats.values().copied().filter_map(Deduction::of) {
        let date = date_of(day);
        if let Some(usage) = months.get_mut(&month(date)) {
            let granted = &mut usage.days.entry(date.day()).or_default().granted;
            *granted = granted.saturating_add(amount);
        }
    }
}

/// The documents of one key that its deductions span.
struct DeductedKey {
    leases: Stored<Leases>,
    /// The months with a deduction, as they are stored. An expired month is absent.
    stored: BTreeMap<Date, Stored<Usage>>,
}

impl DeductedKey {
    /// Returns `None` if the key has no deduction. An unreadable document must not hold up the other
    /// keys, so it has the same result.
    fn read(documents: &Documents<'_>, plan: &UsagePlanId, key: &ApiKeyId) -> Option<Self> {
        let leases = documents.get::<Leases>(&keys::leases(plan, key)).ok()??;
        let days =
            Vec::from_iter(leases.value.seats.values().filter_map(|it| it.deduction.deducted));
        let mut stored = BTreeMap::new();
        for first in days.iter().map(|day| month(date_of(*day))) {
            let found = documents.get(&keys::usage(plan, key, first)).ok()?;
            stored.extend(found.map(|found| (first, found)));
        }
        (!days.is_empty()).then_some(Self { leases, stored })
    }

    /// The months with the deductions added back.
    fn months(&self) -> BTreeMap<Date, Usage> {
        let mut months = self.stored.iter().map(|(first, it)| (*first, it.value.clone())).collect();
        add_back(&self.leases.value, &mut months);
        months
    }

    /// The edit that returns the deductions. The leases stay, because their seats may have used them.
    fn returned(&self, plan: &UsagePlanId, key: &ApiKeyId) -> Edit {
        let mut leases = self.leases.value.clone();
        leases.seats.values_mut().for_each(|lease| lease.deduction = Deduction::default());
        let mut edit = Edit::new().update(&keys::leases(plan, key), &self.leases, &leases);
        for (first, usage) in self.months() {
            edit = edit.update(&keys::usage(plan, key, first), &self.stored[&first], &usage);
        }
        edit
    }
}

/// The keys that have leases.
async fn leased_keys(catalog: &Catalog) -> Vec<(UsagePlanId, ApiKeyId)> {
    let (mut leased, mut after) = (Vec::new(), String::new());
    loop {
        let page =
            catalog.read(|all| Vec::from_iter(all.view.scan_after("usage/", &after).take(BATCH)));
        let Some((last, _)) = page.last() else { return leased };
        after = last.to_string();
        let owners = page.iter().filter_map(|(name, _)| name.strip_suffix("/@leases"));
        leased.extend(owners.filter_map(keys::parse_usage));
        tokio::task::yield_now().await;
    }
}

/// The encoded usage documents that a backup must have in place of the stored ones.
pub(crate) async fn for_backup(catalog: &Catalog) -> Vec<(String, Vec<u8>)> {
    let mut values = Vec::new();
    for batch in leased_keys(catalog).await.chunks(BATCH) {
        for (plan, key) in batch {
            let Some(found) = catalog.read(|all| DeductedKey::read(all, plan, key)) else {
                continue;
            };
            for (first, usage) in found.months() {
                let name = keys::usage(plan, key, first).as_str().to_owned();
                values.extend(usage.encode().map(|bytes| (name, bytes)));
            }
        }
        tokio::task::yield_now().await;
    }
    values
}

/// Returns all deductions. No member may run 0.5.0 any more.
pub(super) async fn store(catalog: &Catalog) -> Result<(), Error> {
    catalog.fresh().await?;
    commit_each(catalog, &leased_keys(catalog).await, |documents, (plan, key)| {
        DeductedKey::read(documents, plan, key).map(|found| found.returned(plan, key))
    })
    .await
}

/// Commits the edit of each item, in batches, while nodes keep reporting. An edit is computed again
/// after a conflict. No two items may change the same document.
pub(super) async fn commit_each<T>(
    catalog: &Catalog,
    items: &[T],
    edit_of: impl Fn(&Documents<'_>, &T) -> Option<Edit>,
) -> Result<(), Error> {
    let mut batches = Vec::from_iter(items.chunks(BATCH));
    while let Some(batch) = batches.pop() {
        let start = Instant::now();
        catalog.fresh().await?;
        let edits = batch.iter().filter_map(|item| catalog.read(|all| edit_of(all, item)));
        let Some(edit) = edits.reduce(Edit::and) else { continue };
        match catalog.commit(edit).await {
            Ok(_) => {}
            Err(Error::Conflict { .. }) => {
                if batch.len() == 1 {
                    catalog.pause_reports(start.elapsed()).await;
                }
                // The batch is halved, so that one busy key does not hold up the others.
                batches.extend(batch.chunks(batch.len().div_ceil(2)));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json, to_value};
    use turnpike_cluster::Cluster;

    use super::*;
    use crate::usage::{Account, Allowances, Seats, Terms};
    use turnpike_model::rest::UsagePlan;

    /// 2 November 2026.
    const TODAY: u32 = 20_759;

    fn lease(amount: u64, deducted: Option<u32>) -> Value {
        json!({"amount": amount, "until": TODAY + 28, "deducted": deducted})
    }

    #[test]
    fn a_lease_is_stored_with_a_deduction_only_on_request() {
        for (amount, is_requested, expected) in [
            (5, true, json!({"amount": 5, "until": 9, "deducted": 7})),
            (5, false, json!({"amount": 5, "until": 9})),
            (0, true, json!({"amount": 0, "until": 9})),
        ] {
            let lease = Lease::new(amount, 9).deducted_if(is_requested, 7);
            assert_eq!(to_value(lease).expect("JSON"), expected);
            assert_eq!(from_value::<Lease>(expected).expect("a lease"), lease);
        }
    }

    #[test]
    fn a_replaced_lease_returns_its_deduction() {
        let deducted = |amount, day| Some(Lease::new(amount, 9).deducted_if(true, day));
        for (former, next, expected) in [
            (None, Some(Lease::new(5, 9)), vec![]),
            (None, deducted(5, 7), vec![(7, -5)]),
            (deducted(5, 7), None, vec![(7, 5)]),
            (deducted(5, 7), Some(Lease::new(5, 9)), vec![(7, 5)]),
            (deducted(5, 7), deducted(8, 8), vec![(7, 5), (8, -8)]),
        ] {
            assert_eq!(Vec::from_iter(Deduction::changes(former, next)), expected);
        }
    }

    #[tokio::test]
    async fn readers_and_backups_see_the_same_usage_before_and_after_the_return() {
        let catalog = Catalog::new(Cluster::start_alone().await);
        let quota = json!({"limit": 1000, "offset": 0, "period": "MONTH", "since": 0});
        let plan: UsagePlan =
            from_value(json!({"id": "p", "name": "p", "created": 0, "quota": quota}))
                .expect("a plan");
        let (today, october) = (date_of(TODAY), date_of(TODAY - 2));
        // The deductions are in this month, in the last one, and in a month that has expired.
        let seats = json!({
            "1": lease(10, Some(TODAY)), "2": lease(5, Some(TODAY - 1)), "3": lease(7, None),
            "4": lease(3, Some(TODAY - 2)), "5": lease(9, Some(TODAY - 200)),
        });
        let leases: Leases = from_value(json!({"seats": seats, "wanted": 0})).expect("leases");
        let usage =
            |days| from_value::<Usage>(json!({"days": days, "held": {"3": 15}})).expect("usage");
        let months = |[last, first, second]: [i64; 3]| {
            let day = |used, granted| json!({"used": used, "granted": granted});
            [
                (october, usage(json!({"31": day(1, last)}))),
                (today, usage(json!({"1": day(20, first), "2": day(30, second)}))),
            ]
        };
        let all = Vec::from_iter((0..=BATCH).map(|number| ApiKeyId::new(format!("k{number}"))));
        let mut edit = Edit::new();
        for key in &all {
            edit = edit.put(&keys::leases(&plan.id, key), &leases);
            for (day, usage) in months([-3, -5, 90]) {
                edit = edit.put(&keys::usage(&plan.id, key, day), &usage);
            }
        }
        catalog.commit(edit).await.expect("committed");

        let terms = Terms::new(&plan, TODAY, &Seats::default(), &Allowances::default(), &[]);
        let seen = |key| {
            let days = Window { first: october, last: today };
            let record = catalog.read(|it| it.usage(&plan, key, days)).expect("usage");
            let account = catalog.read(|it| Account::read(it, &terms, key)).expect("an account");
            let grants = Vec::from_iter(days.days().map(|day| record.day(day).granted));
            let claims = Vec::from_iter((1..=5).map(|seat| account.claim(&terms, seat)));
            (grants, claims, account.position(&terms).remaining)
        };
        let expected = (vec![0, 0, 100], vec![10, 5, 7, 3, 9], 1050);
        assert_eq!(seen(&all[0]), expected);
        let backup = BTreeMap::from_iter(for_backup(&catalog).await);
        assert_eq!(backup.len(), 2 * all.len());
        for _ in 0..2 {
            store(&catalog).await.expect("stored");
            assert!(for_backup(&catalog).await.is_empty());
            for key in &all {
                assert_eq!(seen(key), expected);
                for (day, usage) in months([0, 0, 100]) {
                    let name = keys::usage(&plan.id, key, day);
                    assert_eq!(catalog.get(&name).expect("usage").expect("a month").value, usage);
                    assert_eq!(Usage::decode(&backup[name.as_str()]).expect("usage"), usage);
                }
            }
        }
    }
}
