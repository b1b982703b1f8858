//! Log groups, and their events with a search.

mod events;

use super::prelude::*;
use crate::view::range::{self, Range};

const DESCRIBE: &str = "logs DescribeLogGroups";

/// A page of the groups.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Logs");
    let found = visit
        .call(DESCRIBE, visit.given(&[("logGroupNamePattern", "q"), ("nextToken", "from")]))
        .await?;
    let columns = [
        Link("Log group", "logGroupName", "./{logGroupName}"),
        Figure("Retention (days)", "retentionInDays"),
        Time("Created", "creationTime"),
    ];
    let advice = "No log groups found. Enable execution logging or access logging on a stage, \
        then send a request. Functions always write logs.";
    let filters: [view::Filter<'_>; 1] = [("q", "Name contains", &[])];
    page.paged(&filters, &columns, found.list("logGroups"), advice, found.str("nextToken"));
    Ok(page)
}

/// The events of a group, live.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let name = visit.name("logGroupName");
    let mut page = Page::new(visit, name).below("Logs", "..").live();
    let days = Number.of("retentionInDays", "Days").required().among("1|3|7|14|30|90|365");
    let retention =
        Form::new("retention", "Set retention", "logs PutRetentionPolicy {logGroupName}");
    page.action(retention.about("Older events are deleted.").fields(vec![days]).confirm(name));
    page.action(Form::delete("log group", name, "logs DeleteLogGroup {logGroupName}"));
    page.plain(events(visit, name).await);
    Ok(page)
}

/// The latest events of a group that match the parameter `q`.
pub(super) async fn events(visit: &Visit, group: &str) -> Markup {
    let advice = "No events found. If logging is enabled, new events appear automatically.";
    html! {
        div.chart-controls {
            (view::filters(visit, &[("q", "Search terms or filter pattern", &[])]))
            (range::picker(visit))
        }
        @match &search(visit, group).await {
            Ok(found) => {
                @match found.list("events") {
                    [] => (view::empty(advice)),
                    all => (events::table(all)),
                }
                (view::silent(&found["missingNodes"]))
                (view::more(visit, found.str("nextToken")))
            }
            Err(failure) => (view::problem(failure)),
        }
    }
}

async fn search(visit: &Visit, group: &str) -> Result<Value> {
    let Range { start, end, is_fixed } = Range::of(visit)?;
    let mut asked = visit.given(&[("filterPattern", "q"), ("nextToken", "from")]);
    let start = start * 1000;
    let more =
        json!({"logGroupName": group, "startTime": start, "startFromHead": false, "limit": 100});
    text::extend(&mut asked, &more);
    if is_fixed {
        asked["endTime"] = (end * 1000 - 1).into();
    }
    match visit.call("logs FilterLogEvents", asked).await {
        // A group is created with its first event.
        Err(failure) if failure.code.as_deref() == Some("ResourceNotFoundException") => {
            Ok(Value::Null)
        }
        found => found,
    }
}
