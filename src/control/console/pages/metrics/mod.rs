//! CloudWatch's metrics: the traffic of all stages, the list of metrics, and charts for all pages.

pub(super) mod dashboard;
mod graphs;
pub(super) mod marks;
mod stages;

use super::prelude::*;

pub(super) use graphs::{Graph, GraphOf, charts, charts_with, dimensions, dimensions_of};

/// The namespace of the metrics of APIs.
pub(super) const NAMESPACE: &str = "AWS/ApiGateway";
/// The requests of APIs.
pub(super) const REQUESTS: Graph =
    ("Requests", &[("Requests", "Count|MessageCount", "SampleCount")]);
/// Their errors.
pub(super) const ERRORS: Graph =
    ("Errors", &[("4xx", "4XXError|4xx", "Sum"), ("5xx", "5XXError|5xx", "Sum")]);

/// The charts of all stages, the list, or the metric that `namespace`, `metric` and `of` name.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    if !visit.query("metric").is_empty() {
        return one(visit).await;
    }
    let parameters = ["all", "namespace", "name", "dimension"];
    if parameters.iter().any(|name| !visit.query(name).is_empty()) {
        return list(visit).await;
    }
    let mut page = Page::new(visit, "Metrics").live();
    page.buttons.push(html! { a.button href=(visit.href("/metrics?all=true")) { "All metrics" } });
    stages::add(&mut page).await?;
    Ok(page)
}

async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "All metrics").below("Metrics", "/metrics");
    let mut asked =
        visit.given(&[("Namespace", "namespace"), ("MetricName", "name"), ("NextToken", "from")]);
    if let Some((name, value)) = visit.query("dimension").split_once('=') {
        asked["Dimensions"] = dimensions(&json!({name: value}));
    }
    let found = visit.call("cloudwatch ListMetrics", asked).await?;
    let mut rows = found.list("Metrics").to_vec();
    rows.iter_mut().for_each(|row| row["of"] = dimensions_of(row));
    let columns = [
        Link("Metric", "MetricName", "/metrics?namespace={Namespace}&metric={MetricName}&of={of}"),
        Text("Namespace", "Namespace"),
        Shown("Dimensions", "of", view::pairs),
    ];
    let filters: [view::Filter<'_>; 3] = [
        ("namespace", "Namespace", &[]),
        ("name", "Metric", &[]),
        ("dimension", "Dimension (such as Stage=prod)", &[]),
    ];
    let advice = "No metrics found. They appear within seconds of the first request to a stage.";
    page.paged(&filters, &columns, &rows, advice, found.str("NextToken"));
    Ok(page)
}

async fn one(visit: &Visit) -> Result<Page<'_>> {
    let (name, namespace) = (visit.query("metric"), visit.query("namespace"));
    let mut page = Page::new(visit, name).below("Metrics", "/metrics").live();
    let of: Value = visit.query("of").parse().unwrap_or_default();
    let alarm = format!("{}&{}", visit.href("/alarms?do=create"), text::query(&visit.parameters));
    page.buttons.push(html! { a.button.primary.changes href=(alarm) { "Create alarm" } });
    page.plain(view::facts(&[("Namespace", short(namespace)), ("Dimensions", view::pairs(&of))]));
    let values = ["Average", "Maximum", "p99"].map(|statistic| (statistic, name, statistic));
    let is_time =
        namespace.starts_with("AWS/") && (name.ends_with("Latency") || name == "Duration");
    let title = if is_time { "Values (ms)" } else { "Values" };
    let graphs: [GraphOf<'_>; 2] = [(title, &values), ("Sum", &[("Sum", name, "Sum")])];
    page.plain(charts(visit, namespace, &[of], &graphs).await?);
    Ok(page)
}
