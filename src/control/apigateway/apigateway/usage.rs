//! Usage: GetUsage, UpdateUsage. What it is made of is in
//! [`model::rest::usage`](turnpike_model::rest::usage).

use std::time::Instant;

use serde_json::{Map, Value, json};
use time::Date;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

use super::{Target, api_keys, usage_plans};
use turnpike_catalog::usage::{Account, Gaps, Terms, day_of};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::Control;
use turnpike_control::wire::{
    Answer, Call, Error, Input, Members, Op, Operation, any_of, operations,
};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Record, Window, date};
use turnpike_model::rest::{Quota, UsagePlan};

/// Maximum number of days in one report of usage.
const MAX_DAYS: i64 = 90;
/// Number of attempts at a grant, after which the operation starts again.
const GRANT_ATTEMPTS: usize = 3;
const DATE: &[BorrowedFormatItem<'static>] = format_description!("[year]-[month]-[day]");
/// A key, and what it used and had left, day by day.
type Told = (ApiKeyId, Vec<(u64, i64)>);

/// What is left of a plan without a quota.
const UNLIMITED: i64 = -1;

impl Target<'_> {
    /// Counts what nodes have used and not yet written, so that the figures are those of now.
    pub(super) async fn get_usage(&self, plan: &str) -> Result<Answer, Error> {
        let id = UsagePlanId::new(plan);
        let days = days(self.call.parameter("startDate"), self.call.parameter("endDate"))?;
        let plan = self.read(|documents| usage_plans::find(documents, &id))?.value;
        let (keys, position) = match self.call.non_empty("keyId") {
            Some(key) => (vec![ApiKeyId::new(key)], None),
            None => {
                let prefix = keys::usage_plan_keys(&id);
                self.page(&prefix, |joined| joined.key.as_str(), |joined| Ok(Some(joined.key)))
                    .await?
            }
        };
        let (told, gaps) = self.told(&plan, &keys, days).await?;
        gaps.warning().into_iter().for_each(|it| self.control.warn(it));
        let values = told.into_iter().map(|(key, pairs)| (key.to_string(), json!(pairs))).collect();
        Ok(Answer::json(200, members(&id, days, values).some("position", position)))
    }

    /// Like `told`, for the requested key, or for a page that includes the keys that have left.
    async fn billed(
        &self,
        plan: &UsagePlan,
        days: Window,
    ) -> Result<(Vec<Told>, Option<String>, Gaps), Error> {
        if let Some(key) = self.call.non_empty("keyId") {
            let (told, gaps) = self.told(plan, &[ApiKeyId::new(key)], days).await?;
            return Ok((told, None, gaps));
        }
        // A key that has just left is found only after the nodes have reported its counts.
        let before = self.control.catalog.measure_usage(plan, &[], days).await?.gaps;
        let (keys, position) = self.page_of_users(plan, days).await?;
        let (told, mut gaps) = self.told(plan, &keys, days).await?;
        gaps.late.extend(before.late.union(&before.silent).filter(|it| !gaps.silent.contains(it)));
        Ok((told, position, gaps))
    }

    /// The used and the remaining requests of these keys on each of these days.
    async fn told(
        &self,
        plan: &UsagePlan,
        keys: &[ApiKeyId],
        days: Window,
    ) -> Result<(Vec<Told>, Gaps), Error> {
        let measured = self.control.catalog.measure_usage(plan, keys, days).await?;
        let mut all = Vec::new();
        for (key, record) in keys.iter().zip(measured.records) {
            let told: Vec<(u64, i64)> =
                days.days().map(|day| pair(plan.quota.as_ref(), &record, day)).collect();
            // A key that has left the plan is told of for as long as it has used something.
            if self.is_member(plan, key) || told.iter().any(|(used, _)| *used > 0) {
                all.push((key.clone(), told));
            }
        }
        Ok((all, measured.gaps))
    }

    pub(super) fn is_member(&self, plan: &UsagePlan, key: &ApiKeyId) -> bool {
        self.control.catalog.read(|all| all.exists(&keys::usage_plan_key(&plan.id, key)))
    }

    /// Leaves exactly `remaining` requests.
    pub(super) async fn update_usage(&self, plan: &str, key: &str) -> Result<Answer, Error> {
        let (id, key) = (UsagePlanId::new(plan), ApiKeyId::new(key));
        let operations = operations(self.body, "updateUsageInput")?;
        let mut remaining = None;
        for operation in &operations {
            patch(&mut remaining, operation)?;
        }
        let today = date(usage_plans::quota_time(self.control)?);
        let days = Window { first: today, last: today };
        let (catalog, only) = (&self.control.catalog, std::slice::from_ref(&key));
        let (plan, quota) = self.read(|documents| quota_of(documents, &id, &key))?;
        let mut measured = catalog.measure_usage(&plan.value, only, days).await?;
        let mut told = pair(Some(&quota), &measured.records.pop().unwrap_or_default(), today);
        if let Some(remaining) = remaining {
            self.control.settle(self.grant(&id, &key, days, remaining).await?).await;
            told.1 = i64::try_from(remaining).unwrap_or(i64::MAX);
            let terms = catalog.terms(&plan.value, &measured.gaps)?;
            if let withheld @ 1.. = catalog.position(&terms, &key)?.withheld {
                let measure = plan.value.measure();
                self.control.warn(format!(
                    "{withheld} of the remaining {measure} are withheld for nodes that do not respond. \
                     Start those nodes, or remove them and set the remaining {measure} again."
                ));
            }
        }
        measured.gaps.warning().into_iter().for_each(|it| self.control.warn(it));
        let values = Map::from_iter([(key.to_string(), json!([told]))]);
        Ok(Answer::json(200, members(&id, days, values)))
    }

    /// Commits the grant that leaves `remaining` requests.
    async fn grant(
        &self,
        id: &UsagePlanId,
        key: &ApiKeyId,
        today: Window,
        remaining: u64,
    ) -> Result<u64, Error> {
        let edit = |documents: &Documents<'_>| {
            let (plan, quota) = quota_of(documents, id, key)?;
            let more =
                quota.grant_for(&documents.usage(&plan.value, key, today)?, today.last, remaining);
            let terms = Terms::read(documents, &plan.value, &[])?;
            let mut account = Account::read(documents, &terms, key)?;
            account.forgive_losses(documents, &terms)?;
            let day = account.day_mut(documents, day_of(today.last))?;
            day.granted = day.granted.saturating_add(more);
            let edit = Edit::new().rely_on(&keys::usage_plan(id), &plan);
            Ok(account.save(edit.require(&keys::usage_plan_key(id, key))))
        };
        for _ in 0..GRANT_ATTEMPTS {
            let (catalog, start) = (&self.control.catalog, Instant::now());
            catalog.fresh().await?;
            match self.commit(self.read(edit)?).await {
                Err(Error::Overtaken) => catalog.pause_reports(start.elapsed()).await,
                result => return result,
            }
        }
        Err(Error::Overtaken)
    }
}

/// Reads a plan that must include the key and have a quota.
fn quota_of(
    documents: &Documents<'_>,
    id: &UsagePlanId,
    key: &ApiKeyId,
) -> Result<(Stored<UsagePlan>, Quota), Error> {
    let plan = usage_plans::find(documents, id)?;
    if !documents.exists(&keys::usage_plan_key(id, key)) {
        return Err(Error::not_found(api_keys::MISSING));
    }
    let Some(quota) = plan.value.quota else {
        return Err(Error::bad_request(format!("Usage Plan {id} does not have a quota")));
    };
    Ok((plan, quota))
}

/// What a page of a plan's keys has used, with what is known of the keys: beyond AWS, for
/// bills.
pub async fn usage_report(control: &Control, call: &Call, plan: &str) -> Result<Answer, Error> {
    control.catalog.fresh().await?;
    let body = Input::default();
    let target = Target { control, call, body: &body };
    let days = days(call.parameter("startDate"), call.parameter("endDate"))?;
    let plan =
        target.read(|documents| usage_plans::find(documents, &UsagePlanId::new(plan)))?.value;
    let (told, position, gaps) = target.billed(&plan, days).await?;
    gaps.warning().into_iter().for_each(|it| control.warn(it));
    let terms = control.catalog.terms(&plan, &gaps)?;
    let is_current = plan.quota.is_some() && day_of(days.last) >= terms.first_day;
    let mut all = Vec::with_capacity(told.len());
    for (id, pairs) in told {
        let key = control.catalog.get(&keys::api_key(&id))?.map(|found| found.value);
        let is_member = target.is_member(&plan, &id);
        let withheld = if is_current && is_member {
            control.catalog.position(&terms, &id)?.withheld
        } else {
            0
        };
        let mut row =
            json!({"id": id.as_str(), "days": pairs, "withheld": withheld, "hasLeft": !is_member});
        if let Some(measure) = plan.measure().unless_default() {
            row["counts"] = measure.into();
        }
        // Of a key that is gone no more is known.
        if let Some(key) = key {
            row["name"] = json!(key.name);
            row["customerId"] = json!(key.customer_id);
            row["labels"] = json!(key.labels);
            row["tags"] = json!(key.tags);
        }
        all.push(row);
    }
    Ok(Answer::json(200, json!({"keys": all, "position": position, "incomplete": gaps.warning()})))
}

/// What was used on a day, and what was left at its end.
fn pair(quota: Option<&Quota>, record: &Record, day: Date) -> (u64, i64) {
    let remaining =
        quota.map(|quota| i64::try_from(quota.remaining(record, day)).unwrap_or(i64::MAX));
    (record.day(day).used, remaining.unwrap_or(UNLIMITED))
}

fn members(plan: &UsagePlanId, days: Window, values: Map<String, Value>) -> Members {
    let text = |day: Date| day.format(DATE).unwrap_or_else(|_| day.to_string());
    Members::new()
        .set("usagePlanId", plan.as_str())
        .set("startDate", text(days.first))
        .set("endDate", text(days.last))
        .set("values", Value::Object(values))
}

/// The days that are asked for, both ends included.
fn days(start: Option<String>, end: Option<String>) -> Result<Window, Error> {
    let read = |text: Option<String>, name: &str| {
        let text = text.unwrap_or_default();
        Date::parse(&text, DATE).map_err(|_| {
            Error::bad_request(format!(
                "Invalid {name} '{text}' specified. Must be in the format YYYY-MM-DD"
            ))
        })
    };
    let days = Window { first: read(start, "startDate")?, last: read(end, "endDate")? };
    if days.last < days.first {
        return Err(Error::bad_request(
            "Invalid date range specified: endDate is before startDate",
        ));
    }
    if (days.last - days.first).whole_days() >= MAX_DAYS {
        return Err(Error::bad_request(format!(
            "Invalid date range specified: the range must not exceed {MAX_DAYS} days"
        )));
    }
    Ok(days)
}

/// What of usage can be patched, and how.
fn patch(remaining: &mut Option<u64>, operation: &Operation) -> Result<(), Error> {
    match (operation.op, operation.parts().as_slice()) {
        (Op::Replace, ["remaining"]) => {
            let number =
                operation.text().trim().parse().ok().filter(|number| *number <= i64::MAX as u64);
            *remaining = Some(number.ok_or_else(|| {
                Error::bad_request(format!(
                    "Invalid value '{}' specified for path '/remaining'",
                    operation.text()
                ))
            })?);
            Ok(())
        }
        _ => Err(any_of(operation, &["/remaining"])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_are_read_and_bounded() {
        let read = |start: &str, end: &str| days(Some(start.to_owned()), Some(end.to_owned()));
        for (start, end, expected) in [
            ("2026-01-01", "2026-01-01", Some(1)),
            ("2026-01-01", "2026-03-31", Some(90)),
            ("2026-01-01", "2026-04-01", None),
            ("2026-01-02", "2026-01-01", None),
            ("2026-02-30", "2026-03-01", None),
            ("2026-1-1", "2026-01-01", None),
            ("", "2026-01-01", None),
        ] {
            assert_eq!(
                read(start, end).ok().map(|days| days.days().count()),
                expected,
                "{start} {end}"
            );
        }
        assert!(days(None, None).is_err());
    }

    #[test]
    fn without_a_quota_nothing_limits() {
        let day = date(0);
        assert_eq!(pair(None, &Record::default(), day), (0, UNLIMITED));
    }
}
