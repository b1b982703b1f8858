//! The usage of each plan's running period. The cluster adds it to the usage that it has counted.

use anyhow::Result;
use serde_json::{Map, Value};
use time::Date;

use crate::item::Item;
use crate::records::Record;
use crate::report::Level;
use crate::run::Run;
use crate::side::GATEWAY;
use turnpike_model::json::{members, text};
use turnpike_model::rest::QuotaPeriod;
use turnpike_model::rest::usage::{Window, date};
use turnpike_observe::clock::Clock;

/// The kind of the records. Their `source` is the Julian day of the last import.
const KIND: &str = "usage of plan";
/// The number of keys in one call to the cluster.
const BATCH: usize = 200;

/// Records that a plan comes from the source, before the plan is created.
pub(crate) async fn start(run: &Run<'_>, plan: &str) -> Result<()> {
    run.mark_pending(&format!("{KIND}/{plan}")).await.map(drop)
}

pub(crate) async fn copy(run: &Run<'_>, plans: &[Value]) -> Result<()> {
    for plan in plans {
        let item = Item::about(KIND, text(&plan["id"]), text(&plan["name"]));
        (run.progress)(item.label());
        match run.read(&item, copy_plan(run, &item, plan).await)? {
            // Only the cluster's import can tell whether the usage has changed.
            Some(_) if run.options.dry_run => {}
            Some(true) => run.count(KIND, |counts| &mut counts.updated),
            Some(false) => run.count(KIND, |counts| &mut counts.unchanged),
            None => {}
        }
    }
    Ok(())
}

/// Returns whether the usage has changed.
async fn copy_plan(run: &Run<'_>, item: &Item, plan: &Value) -> Result<bool> {
    let record = run.records.get(&item.record_name());
    if record.is_none() && !run.options.dry_run {
        let message = "The usage was not copied. The plan did not come from the source, so the source's usage may already include the cluster's.";
        item.report(
            Level::Warning,
            message,
            "Set the remaining requests of keys with `aws apigateway update-usage`.",
        );
        return Ok(false);
    }
    // A plan without a quota has no period, and is usually billed by month.
    let period = QuotaPeriod::parse(text(&plan["quota"]["period"])).unwrap_or(QuotaPeriod::Month);
    let today = date(Clock::system().seconds());
    let running = Window { last: today, ..period.window(today) };
    let mut has_changed = import(run, &item.id, running).await?;
    // The period of the last import may have got more requests before it ended.
    let last = record.and_then(|it| Date::from_julian_day(it.source.parse().ok()?).ok());
    if let Some(last) = last.filter(|last| *last < running.first) {
        has_changed |= import(run, &item.id, period.window(last)).await?;
    }
    if !run.options.dry_run && last != Some(today) {
        let record = Record { source: today.to_julian_day().to_string(), ..Record::default() };
        run.records.set(run.target, &item.record_name(), Some(record)).await?;
    }
    Ok(has_changed)
}

async fn import(run: &Run<'_>, plan: &str, Window { first, last }: Window) -> Result<bool> {
    let pages = run
        .source
        .pages(&format!("/usageplans/{plan}/usage?startDate={first}&endDate={last}"))
        .await?;
    let keys: Vec<_> = pages.iter().flat_map(|page| members(&page["values"])).collect();
    if run.options.dry_run {
        return Ok(false);
    }
    let (target, mut has_changed) =
        (format!("{}/usage/{plan}?startDate={first}", run.records.path), false);
    for batch in keys.chunks(BATCH) {
        let body: Map<_, _> =
            batch.iter().map(|(key, days)| ((*key).clone(), (*days).clone())).collect();
        has_changed |=
            run.target.call(GATEWAY, "PUT", &target, &body.into()).await?["changed"] != 0;
    }
    Ok(has_changed)
}
