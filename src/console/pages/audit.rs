//! The audit trail: who has changed what.

use super::prelude::*;

const ATTRIBUTES: &[(&str, &str)] = &[
    ("EventName", "Event name"),
    ("Username", "User name"),
    ("ResourceName", "Resource"),
    ("EventSource", "Service"),
    ("AccessKeyId", "Access key"),
];

/// The latest events whose attribute `by` is `q`.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, wanted) = (Page::new(visit, "Audit trail"), visit.query("q").trim());
    let mut asked = visit.given(&[("NextToken", "from")]);
    // A search reads the whole trail, so it is not repeated.
    page.is_live = wanted.is_empty();
    if !wanted.is_empty() {
        let key = visit.parameters["by"].as_str().unwrap_or(ATTRIBUTES[0].0);
        asked["LookupAttributes"] = json!([{"AttributeKey": key, "AttributeValue": wanted}]);
    }
    let found = visit.call("cloudtrail LookupEvents", asked).await?;
    let mut rows = found.list("Events").to_vec();
    rows.iter_mut()
        .for_each(|row| row["record"] = row.str("CloudTrailEvent").parse().unwrap_or_default());
    let columns = [
        Time("Time", "EventTime"),
        Shown("Event", "record", record),
        Text("User", "Username"),
        Id("Resource", "Resources/0/ResourceName"),
        Text("Source IP", "record/sourceIPAddress"),
    ];
    page.plain(html! {
        (view::filters(visit, &[("by", "Look up by", ATTRIBUTES), ("q", "Exact value", &[])]))
        (view::table(visit, &columns, &rows, "No events found. Every change is recorded here."))
        (view::more(visit, found.str("NextToken")))
    });
    Ok(page)
}

fn record(record: &Value) -> Markup {
    html! {
        details {
            summary {
                (short(record.str("eventName"))) " "
                @if record.at("requestParameters/turnpike-dry-run") == "true" {
                    (view::badge("dry run"))
                }
                @if let Some(error) = record["errorCode"].as_str() { span.badge.bad { (error) } }
            }
            (view::block(&format!("{record:#}")))
        }
    }
}
