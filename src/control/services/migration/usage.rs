//! Adds the usage that another gateway has counted to a plan's own usage.
//!
//! Both gateways serve requests during a cutover. Each import therefore adds only the difference
//! from the previous import, and leaves the requests that this cluster has counted.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;
use time::Date;
use time::macros::format_description;

use super::{batch, checked};
use turnpike_catalog::{Document, Documents, Edit, keys};
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_control::{Control, retry_on_conflict};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Quota;
use turnpike_model::rest::usage::{Day, month};

/// Maximum number of days for one key: the longest quota period.
const MAX_DAYS: usize = 31;

/// A key's days as GetUsage reports them: the used and the remaining requests.
type Reported = Vec<(u64, i64)>;

/// The usage that imports have added to a key's month, by day of the month.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Imported(BTreeMap<u8, Day>);

impl Document for Imported {}

/// Imports the usage of some of a plan's keys. `startDate` must be the first day of a quota period.
pub async fn import_usage(
    control: &Control,
    call: &Call,
    source: &str,
    plan: &str,
) -> Result<Answer, Error> {
    let (source, id, reported) =
        (checked(source)?, UsagePlanId::new(plan), batch::<Reported>(call)?);
    let first = call.parameter("startDate").unwrap_or_default();
    let first = Date::parse(&first, format_description!("[year]-[month]-[day]"))
        .map_err(|_| Error::bad_request("startDate must be a date such as 2026-01-31."))?;
    if reported.values().any(|days| days.len() > MAX_DAYS) {
        return Err(Error::bad_request(format!("A key can have at most {MAX_DAYS} days.")));
    }
    let with_deleted = call.parameter("withDeletedKeys").as_deref() == Some("true");
    let attempt = async || {
        control.catalog.fresh().await?;
        let plan = control.catalog.get(&keys::usage_plan(&id))?;
        let plan = plan.ok_or_else(|| Error::not_found("Invalid Usage Plan ID specified"))?;
        let (mut edit, mut changed) = (Edit::new().rely_on(&keys::usage_plan(&id), &plan), 0);
        for (key, reported) in &reported {
            let (key, days) =
                (ApiKeyId::new(key), days(plan.value.quota.as_ref(), first, reported));
            if !with_deleted && !control.catalog.read(|all| all.exists(&keys::api_key(&key))) {
                continue;
            }
            let added = control.catalog.read(|all| add(all, source, (&id, &key), &days))?;
            changed += usize::from(added.keys().next().is_some());
            edit = edit.and(added);
        }
        if changed > 0 {
            control.settle(control.catalog.commit(edit).await?).await;
        }
        Ok(changed)
    };
    Ok(Answer::json(200, json!({"changed": retry_on_conflict(attempt).await?})))
}

/// The usage of each day, with the grants that make the remaining requests equal the reported ones.
fn days(quota: Option<&Quota>, first: Date, reported: &Reported) -> Vec<(Date, Day)> {
    let allowance = quota.map(|quota| quota.allowance(quota.period.window(first)));
    let mut left = allowance.map(|allowance| i64::try_from(allowance).unwrap_or(i64::MAX));
    let dates = std::iter::successors(Some(first), |date| date.next_day());
    let day = |(date, &(used, remaining)): (Date, &(u64, i64))| {
        let mut granted = 0;
        if let Some(left) = left.as_mut().filter(|_| remaining >= 0) {
            *left = left.saturating_sub_unsigned(used);
            if remaining != (*left).max(0) {
                granted = remaining.saturating_sub(std::mem::replace(left, remaining));
            }
        }
        (date, Day { used, granted })
    };
    dates.zip(reported).map(day).collect()
}

/// The edit for one key. It is empty if nothing has changed.
fn add(
    documents: &Documents<'_>,
    source: &str,
    (plan, key): (&UsagePlanId, &ApiKeyId),
    days: &[(Date, Day)],
) -> Result<Edit, Error> {
    let mut edit = Edit::new();
    for days in days.chunk_by(|a, b| month(a.0) == month(b.0)) {
        let first = month(days[0].0);
        let (document, record) = (
            keys::usage(plan, key, first),
            keys::imported_usage(source, plan, key, &first.to_string()),
        );
        let found = documents.get(&document)?;
        // Without the usage, the record is that of a key that was deleted.
        let earlier = documents.get::<Imported>(&record)?.filter(|_| found.is_some());
        let mut imported = earlier.map(|it| it.value).unwrap_or_default();
        let mut usage = found.as_ref().map(|it| it.value.clone()).unwrap_or_default();
        let mut is_changed = false;
        for (date, new) in days {
            let old = imported.0.get(&date.day()).copied().unwrap_or_default();
            if old != *new {
                let day = usage.days.entry(date.day()).or_default();
                day.used = day.used.saturating_sub(old.used).saturating_add(new.used);
                day.granted = day.granted.saturating_sub(old.granted).saturating_add(new.granted);
                imported.0.insert(date.day(), *new);
                is_changed = true;
            }
        }
        if is_changed {
            edit = edit.upsert(&document, found.as_ref(), &usage);
            edit = edit.put(&record, &imported);
        }
    }
    Ok(edit)
}

#[cfg(test)]
mod tests {
    use time::macros::date;

    use super::*;
    use turnpike_model::rest::QuotaPeriod;

    #[test]
    fn grants_explain_the_remaining_requests() {
        let quota = Quota { limit: 100, offset: 0, period: QuotaPeriod::Month, since: 0 };
        for (reported, expected) in [
            (vec![(10, 90), (5, 85)], [0, 0]),
            (vec![(10, 90), (5, 500)], [0, 415]),
            (vec![(10, 80), (0, 80)], [-10, 0]),
            (vec![(120, 0), (0, 0)], [0, 0]),
            (vec![(120, 0), (0, 7)], [0, 27]),
        ] {
            let found = days(Some(&quota), date!(2026 - 11 - 01), &reported);
            assert_eq!(found.iter().map(|it| it.1.granted).collect::<Vec<_>>(), expected);
        }
    }
}
