//! The sampled requests of a web ACL. Callers control their content.

use super::resource::SCOPE;
use crate::pages::prelude::*;

/// How far back samples are requested, in seconds. This is WAFv2's maximum.
const WINDOW: i64 = 3 * 3600;
const METRIC: &str = "VisibilityConfig/MetricName";

/// Adds the samples of the metric that the parameter `metric` names, or else of the first rule.
pub(super) async fn add(page: &mut Page<'_>, web_acl: &Value) {
    let visit = page.visit;
    let mut rules: Vec<_> = web_acl.list("Rules").iter().collect();
    rules.sort_by_key(|rule| rule["Priority"].as_u64());
    let mut choices: Vec<_> = rules.iter().map(|it| (it.str(METRIC), it.str("Name"))).collect();
    choices.push((web_acl.str(METRIC), "Default action"));
    let metric = Some(visit.query("metric")).filter(|it| !it.is_empty()).unwrap_or(choices[0].0);
    // The end is in whole seconds, and must include the current second.
    let end = visit.host.now() + 1;
    let input = json!({
        "WebAclArn": web_acl["ARN"],
        "RuleMetricName": metric,
        "Scope": SCOPE,
        "TimeWindow": {"StartTime": end - WINDOW, "EndTime": end},
        "MaxItems": 2 * view::ROWS,
    });
    let found = visit.call("wafv2 GetSampledRequests", input).await;
    let content = found.map(|found| {
        html! { (view::filters(visit, &[("metric", "Rule", &choices)])) (table(visit, &found)) }
    });
    page.part("Last three hours", Vec::new(), content);
}

/// Adds the matches of counting rules, by rule and route.
pub(super) async fn add_counted(page: &mut Page<'_>) {
    let visit = page.visit;
    let call =
        "turnpike GetCounted GET /_turnpike/web-acls/{Name}/counted | turnpike counted {Name}";
    let columns = [
        Text("Rule", "rule"),
        Shown("Result", "wouldBlock", |it| {
            view::badge(if *it == true { "Would block" } else { "Count" })
        }),
        Text("Route", "route"),
        Figure("Requests", "requests"),
        Id("API", "api"),
        Text("Stage", "stage"),
        Time("Last", "last"),
    ];
    let advice = "No counting rule has matched since the last update or restart.";
    let content =
        visit.get(call).await.map(|it| view::table(visit, &columns, it.list("counted"), advice));
    page.part("Counted requests", Vec::new(), content);
}

fn table(visit: &Visit, found: &Value) -> Markup {
    let mut rows = found.list("SampledRequests").to_vec();
    rows.sort_by(|one, other| other.number("Timestamp").total_cmp(&one.number("Timestamp")));
    let columns = [
        Time("Time", "Timestamp"),
        Badge("Action", "Action"),
        Id("Address", "Request/ClientIP"),
        Shown("Request", "", request),
        Figure("Weight", "Weight"),
    ];
    let advice = "No sampled requests. This rule has matched none, or its sampling is disabled.";
    view::table(visit, &columns, &rows, advice)
}

/// The request line, which expands to the headers and the labels.
fn request(sample: &Value) -> Markup {
    let line = format!("{} {}", sample.str("Request/Method"), sample.str("Request/URI"));
    let mut lines = vec![line.clone()];
    let header = |it: &Value| format!("{}: {}", it.str("Name"), it.str("Value"));
    lines.extend(sample.list("Request/Headers").iter().map(header));
    let labels: Vec<_> = sample.list("Labels").iter().map(|it| it.str("Name")).collect();
    html! {
        details {
            summary { (short(&line)) }
            (view::block(&lines.join("\n")))
            @if !labels.is_empty() { p { "Labels: " (view::sentence(&labels.into())) } }
            @if let Some(rule) = sample["RuleNameWithinRuleGroup"].as_str() {
                p { "Rule in the group: " (short(rule)) }
            }
        }
    }
}
