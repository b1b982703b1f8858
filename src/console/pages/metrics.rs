//! CloudWatch's metrics: their list, and their charts for all pages.

use super::prelude::*;
use crate::view::chart::Chart;

/// Number of periods of a chart.
const PERIODS: i64 = 60;
/// Maximum length of a dimension's value, in bytes.
const MAX_DIMENSION: usize = 1024;

/// A chart's title, and of each series the label, the metric and the statistic. The metric may be
/// several, written as `one|other`.
pub(super) type GraphOf<'a> = (&'a str, &'a [(&'a str, &'a str, &'a str)]);
/// One that is a constant.
pub(super) type Graph = GraphOf<'static>;

/// The requests of APIs.
pub(super) const REQUESTS: Graph =
    ("Requests", &[("Requests", "Count|MessageCount", "SampleCount")]);
/// Their errors.
pub(super) const ERRORS: Graph =
    ("Errors", &[("4xx", "4XXError|4xx", "Sum"), ("5xx", "5XXError|5xx", "Sum")]);

/// The list, or the metric that the parameters `namespace`, `metric` and `of` name.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    if !visit.query("metric").is_empty() {
        return one(visit).await;
    }
    let mut page = Page::new(visit, "Metrics");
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
    page.plain(html! {
        (view::filters(visit, &filters))
        (view::table(visit, &columns, &rows, advice))
        (view::more(visit, found.str("NextToken")))
    });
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
    let graphs: [GraphOf<'_>; 2] = [("Values", &values), ("Sum", &[("Sum", name, "Sum")])];
    page.plain(charts(visit, namespace, &[of], &graphs).await?);
    Ok(page)
}

/// An object as CloudWatch's list of dimensions.
pub(super) fn dimensions(object: &Value) -> Value {
    object.entries("").iter().map(|(name, value)| json!({"Name": name, "Value": value})).collect()
}

/// The dimensions of a metric or an alarm as an object.
pub(super) fn dimensions_of(metric: &Value) -> Value {
    metric.list("Dimensions").iter().map(|it| (it.str("Name"), it.str("Value"))).collect()
}

/// Charts over the time that the address asks for. Each of the `sources` is an object of
/// dimensions: their counts are added, and of other values the highest is drawn.
pub(super) async fn charts(
    visit: &Visit,
    namespace: &str,
    sources: &[Value],
    graphs: &[GraphOf<'_>],
) -> Result<Markup> {
    let period = view::range(visit) / PERIODS;
    let end = (visit.host.now() / period + 1) * period;
    let start = end - PERIODS * period;
    let blank = |(title, series): &GraphOf<'_>| Chart {
        title: (*title).to_owned(),
        start,
        period,
        counts: matches!(series[0].2, "Sum" | "SampleCount"),
        series: series.iter().map(|it| (it.0.to_owned(), vec![None; PERIODS as usize])).collect(),
    };
    let mut charts: Vec<_> = graphs.iter().map(blank).collect();
    let (queries, places) = queries(namespace, sources, graphs, period);
    let input = json!({"MetricDataQueries": queries, "StartTime": start, "EndTime": end});
    let found = if places.is_empty() {
        Value::Null
    } else {
        visit.call("cloudwatch GetMetricData", input).await?
    };
    for result in found.list("MetricDataResults") {
        let number = result.str("Id").trim_start_matches('m').parse().unwrap_or(usize::MAX);
        let Some(&(chart, series)) = places.get(number) else { continue };
        for (time, value) in result.list("Timestamps").iter().zip(result.list("Values")) {
            charts[chart].add(series, time.number("") as i64, value.number(""));
        }
    }
    Ok(html! {
        (view::ranges(visit))
        div.charts { @for chart in &charts { (chart.render()) } }
        @for message in found.list("Messages") { p.note.warn { (message.str("Value")) } }
    })
}

/// The queries, and for each the numbers of its chart and series.
fn queries(
    namespace: &str,
    sources: &[Value],
    graphs: &[GraphOf<'_>],
    period: i64,
) -> (Vec<Value>, Vec<(usize, usize)>) {
    let (mut queries, mut places) = (Vec::new(), Vec::new());
    for (at, source) in sources.iter().enumerate() {
        // One API with such a name must not take the charts of all others away.
        let is_invalid = |text: &str| text.len() > MAX_DIMENSION || text.contains(char::is_control);
        if source.entries("").iter().any(|it| is_invalid(it.1.str("")))
            || sources[..at].contains(source)
        {
            continue;
        }
        let mut metric = json!({"Namespace": namespace, "Dimensions": dimensions(source)});
        for (chart, (_, all)) in graphs.iter().enumerate() {
            for (series, (_, names, statistic)) in all.iter().enumerate() {
                for name in names.split('|') {
                    metric["MetricName"] = name.into();
                    let asked = json!({"Metric": metric, "Period": period, "Stat": statistic});
                    queries.push(json!({"Id": format!("m{}", places.len()), "MetricStat": asked}));
                    places.push((chart, series));
                }
            }
        }
    }
    (queries, places)
}
