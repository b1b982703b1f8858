//! Log groups, and their events with a search.

use super::prelude::*;

const DESCRIBE: &str = "logs DescribeLogGroups";
/// Length from which an event is folded, in bytes.
const FOLDED: usize = 300;
/// Maximum length that is shown of an event, in characters.
const MAX_SHOWN: usize = 20_000;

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
    page.plain(html! {
        (view::filters(visit, &[("q", "Name contains", &[])]))
        (view::table(visit, &columns, found.list("logGroups"), advice))
        (view::more(visit, found.str("nextToken")))
    });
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
    let mut asked = visit.given(&[("filterPattern", "q"), ("nextToken", "from")]);
    let start = (visit.host.now() - view::range(visit)) * 1000;
    let more =
        json!({"logGroupName": group, "startTime": start, "startFromHead": false, "limit": 100});
    text::extend(&mut asked, &more);
    let columns = [Time("Time", "timestamp"), Shown("Message (newest first)", "message", message)];
    let advice = "No events found. If logging is enabled, new events appear automatically.";
    let found = match visit.call("logs FilterLogEvents", asked).await {
        // A group is created with its first event.
        Err(failure) if failure.code.as_deref() == Some("ResourceNotFoundException") => {
            Ok(Value::Null)
        }
        found => found,
    };
    html! {
        (view::filters(visit, &[("q", "Search terms or filter pattern", &[]), view::RANGE]))
        @match &found {
            Ok(found) => {
                (view::table(visit, &columns, found.list("events"), advice))
                (view::silent(&found["missingNodes"]))
                (view::more(visit, found.str("nextToken")))
            }
            Err(failure) => (view::problem(failure)),
        }
    }
}

/// An event. The ID of a request at its start leads to that request's story.
fn message(message: &Value) -> Markup {
    let whole = message.str("").trim_end();
    let (first, rest) = whole.split_once(' ').unwrap_or_default();
    let id = first.trim_matches(['(', ')']);
    let is_id = id.len() == 36 && id.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    html! {
        @if whole.len() > FOLDED {
            details {
                summary.line { (text::clipped(whole, FOLDED)) }
                (view::block(&text::clipped(whole, MAX_SHOWN)))
            }
        } @else if is_id {
            div.line {
                a href={ (crate::ROOT) "/requests?id=" (id) } title=(id) { (id[..8]) }
                " " (text::clipped(rest, FOLDED))
            }
        } @else { div.line { (text::clipped(whole, FOLDED)) } }
    }
}
