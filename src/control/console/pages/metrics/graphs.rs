//! Charts of CloudWatch metrics, for all pages.

use crate::pages::prelude::*;
use crate::view::chart::{Axis, Chart, Event};
use crate::view::range::{self, Range};

/// Maximum length of a dimension's value, in bytes.
const MAX_DIMENSION: usize = 1024;

/// A chart's title, and of each series the label, the metric and the statistic. The metric may be
/// several, written as `one|other`.
pub(in crate::pages) type GraphOf<'a> = (&'a str, &'a [(&'a str, &'a str, &'a str)]);
/// One that is a constant.
pub(in crate::pages) type Graph = GraphOf<'static>;

/// Charts of a range, and the queries that fill them.
pub(super) struct Graphs<'a> {
    namespace: &'a str,
    period: i64,
    range: Range,
    pub(super) charts: Vec<Chart>,
    queries: Vec<Value>,
    /// The numbers of the chart and the series of each query.
    places: Vec<(usize, usize)>,
    warnings: Vec<String>,
}

impl<'a> Graphs<'a> {
    /// No charts yet, for the range that the page's address specifies.
    pub(super) fn new(visit: &Visit, namespace: &'a str) -> Result<Self> {
        let (period, range) = Range::of(visit)?.periods(visit.host.now());
        let (charts, queries, places, warnings) = Default::default();
        Ok(Self { namespace, period, range, charts, queries, places, warnings })
    }

    /// Adds a chart. `series` has the label, the metrics, the statistic and the sources of each
    /// series. A source is an object of dimensions.
    pub(super) fn add<'s>(
        &mut self,
        title: &str,
        series: impl IntoIterator<Item = (&'s str, &'s str, &'s str, &'s [Value])>,
    ) {
        let (start, period) = (self.range.start, self.period);
        let mut chart =
            Chart { title: title.to_owned(), start, period, counts: false, series: Vec::new() };
        for (label, names, statistic, sources) in series {
            let place = (self.charts.len(), chart.series.len());
            let periods = (self.range.end - start) / period;
            chart.counts = matches!(statistic, "Sum" | "SampleCount");
            chart.series.push((label.to_owned(), vec![None; periods as usize]));
            for (at, source) in sources.iter().enumerate() {
                if is_valid(source) && !sources[..at].contains(source) {
                    names.split('|').for_each(|name| self.query(place, name, statistic, source));
                }
            }
        }
        self.charts.push(chart);
    }

    fn query(&mut self, place: (usize, usize), name: &str, statistic: &str, source: &Value) {
        let (namespace, dimensions) = (self.namespace, dimensions(source));
        let metric = json!({"Namespace": namespace, "MetricName": name, "Dimensions": dimensions});
        let asked = json!({"Metric": metric, "Period": self.period, "Stat": statistic});
        self.queries.push(json!({"Id": format!("m{}", self.places.len()), "MetricStat": asked}));
        self.places.push(place);
    }

    /// Runs the queries, and adds their values to the charts.
    pub(super) async fn fill(&mut self, visit: &Visit) -> Result<()> {
        if self.queries.is_empty() {
            return Ok(());
        }
        let Range { start, end, .. } = self.range;
        let input = json!({"MetricDataQueries": self.queries, "StartTime": start, "EndTime": end});
        let found = visit.call("cloudwatch GetMetricData", input).await?;
        for result in found.list("MetricDataResults") {
            let number = result.str("Id").trim_start_matches('m').parse().unwrap_or(usize::MAX);
            let Some(&(chart, series)) = self.places.get(number) else { continue };
            for (time, value) in result.list("Timestamps").iter().zip(result.list("Values")) {
                self.charts[chart].add(series, time.number("") as i64, value.number(""));
            }
        }
        self.warnings = found.list("Messages").iter().map(|it| it.text("Value")).collect();
        Ok(())
    }

    /// The charts, with these events.
    pub(super) fn render(&self, events: &[Event]) -> Markup {
        let axis = Axis { events, follows_range: true, ..Axis::default() };
        html! {
            div.charts { @for chart in &self.charts { (chart.render_on(&axis)) } }
            @for warning in &self.warnings { p.note.warn { (warning) } }
        }
    }
}

/// One API with an invalid name must not make the query for all other APIs fail.
fn is_valid(source: &Value) -> bool {
    let is_invalid = |text: &str| text.len() > MAX_DIMENSION || text.contains(char::is_control);
    !source.entries("").iter().any(|(_, value)| is_invalid(value.str("")))
}

/// An object as CloudWatch's list of dimensions.
pub(in crate::pages) fn dimensions(object: &Value) -> Value {
    object.entries("").iter().map(|(name, value)| json!({"Name": name, "Value": value})).collect()
}

/// The dimensions of a metric or an alarm as an object.
pub(in crate::pages) fn dimensions_of(metric: &Value) -> Value {
    metric.list("Dimensions").iter().map(|it| (it.str("Name"), it.str("Value"))).collect()
}

/// Charts over the range that the address specifies. Each of the `sources` is an object of
/// dimensions: their counts are added, and of other values the highest is drawn.
pub(in crate::pages) async fn charts(
    visit: &Visit,
    namespace: &str,
    sources: &[Value],
    graphs: &[GraphOf<'_>],
) -> Result<Markup> {
    charts_with(visit, namespace, sources, graphs, &[]).await
}

/// Like [`charts`], with marks for these events.
pub(in crate::pages) async fn charts_with(
    visit: &Visit,
    namespace: &str,
    sources: &[Value],
    all: &[GraphOf<'_>],
    events: &[Event],
) -> Result<Markup> {
    let mut graphs = match Graphs::new(visit, namespace) {
        Ok(graphs) => graphs,
        Err(invalid) => return Ok(html! { (range::picker(visit)) (view::problem(&invalid)) }),
    };
    for (title, series) in all {
        graphs.add(title, series.iter().map(|it| (it.0, it.1, it.2, sources)));
    }
    graphs.fill(visit).await?;
    Ok(html! { (range::picker(visit)) (graphs.render(events)) })
}
