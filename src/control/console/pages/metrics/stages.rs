//! The traffic of all stages side by side, with the busiest stages first.

use super::graphs::{Graphs, dimensions_of};
use super::{NAMESPACE, REQUESTS, marks};
use crate::pages::api;
use crate::pages::prelude::*;
use crate::view::chart::MAX_SERIES;
use crate::view::range;

/// Maximum number of stages that are ranked. Each takes two of the 500 queries of a request.
const MAX_STAGES: usize = 250;
/// Maximum number of stages in the table.
const MAX_ROWS: usize = 25;
const CLIENT_ERRORS: &str = "4XXError|4xx|ClientError";
const SERVER_ERRORS: &str = "5XXError|5xx|ExecutionError|IntegrationError";

/// A stage that has metrics.
struct Stage {
    dimensions: [Value; 1],
    /// The API's name, or its ID if the user may not list APIs.
    api: String,
    /// The API's ID, if it is known.
    id: String,
    label: String,
}

impl Stage {
    fn name(&self) -> &str {
        self.dimensions[0].str("Stage")
    }
}

/// Adds the charts and the table. The parameter `api` chooses one API, such as `ApiName=shop`.
pub(super) async fn add(page: &mut Page<'_>) -> Result<()> {
    let visit = page.visit;
    let apis = api::all(visit).await.unwrap_or_default();
    let mut choices: Options = apis.iter().map(|it| (dimension(it), it.text("name"))).collect();
    choices.sort_by(|one, other| one.1.cmp(&other.1));
    choices.dedup();
    let choices = choices.iter().map(|(value, label)| (value.as_str(), label.as_str()));
    let choices: Vec<_> = [("", "All APIs")].into_iter().chain(choices).collect();
    let controls = html! {
        div.chart-controls {
            (view::filters(visit, &[("api", "API", &choices)])) (range::picker(visit))
        }
    };
    let (stages, is_complete) = stages(visit, &apis).await?;
    let mut stages = match busiest(visit, stages).await {
        Ok(stages) if !stages.is_empty() => stages,
        other => {
            let advice = "No requests in this time range. Metrics appear within seconds of a \
                          request to a stage.";
            let note = other.map_or_else(|it| view::problem(&it), |_| view::empty(advice));
            page.plain(html! { (controls) (note) });
            return Ok(());
        }
    };
    let table = table(visit, &stages).await;
    // Sorting by name keeps the colors of the stages when their ranks change.
    let shown = stages.len().min(MAX_SERIES);
    stages[..shown].sort_by(|one, other| one.label.cmp(&other.label));
    let charts = charts(visit, &stages[..shown]).await?;
    page.plain(html! {
        (controls)
        @if !is_complete {
            p.note.warn { "There are too many stages to compare them all. Choose an API." }
        }
        (charts)
        @if stages.len() > MAX_SERIES {
            p.muted { "The charts show the " (MAX_SERIES) " busiest stages." }
        }
    });
    page.part("Busiest stages", Vec::new(), table);
    Ok(())
}

/// The dimension that identifies an API in its metrics, as `NAME=VALUE`.
fn dimension(api: &Value) -> String {
    match api.str("apis") {
        "restapis" => format!("ApiName={}", api.str("name")),
        _ => format!("ApiId={}", api.str("id")),
    }
}

/// The stages that have metrics, and whether the list is complete.
async fn stages(visit: &Visit, apis: &[Value]) -> Result<(Vec<Stage>, bool)> {
    let mut wanted = vec![json!({"Name": "Stage"})];
    let chosen = visit.query("api").split_once('=');
    wanted.extend(chosen.map(|(name, value)| json!({"Name": name, "Value": value})));
    let (mut stages, mut is_complete) = (Vec::new(), true);
    for metric in ["Count", "MessageCount"] {
        let input = json!({"Namespace": NAMESPACE, "MetricName": metric, "Dimensions": wanted});
        let found = visit.call("cloudwatch ListMetrics", input).await?;
        is_complete &= found["NextToken"].is_null();
        for of in found.list("Metrics").iter().map(dimensions_of) {
            // Methods and canaries have additional metrics, which their stage already includes.
            if of.entries("").len() != 2 || of.str("Stage").ends_with("/Canary") {
                continue;
            }
            let (name, id) = (of.str("ApiName"), of.str("ApiId"));
            let is_rest = |it: &Value| it["apis"] == "restapis" && it["name"] == name;
            let known = apis.iter().find(|it| it["id"] == id || is_rest(it));
            let api = known.map_or_else(|| format!("{name}{id}"), |it| it.text("name"));
            let id = known.map_or(id, |it| it.str("id")).to_owned();
            let label = format!("{} / {}", text::clipped(&api, 40), of.str("Stage"));
            stages.push(Stage { dimensions: [of], api, id, label });
        }
    }
    is_complete &= stages.len() <= MAX_STAGES;
    stages.truncate(MAX_STAGES);
    Ok((stages, is_complete))
}

/// A chart for each of the `graphs`, with a series for each stage.
async fn compare(
    visit: &Visit,
    stages: &[Stage],
    graphs: &[(&str, &str, &str)],
) -> Result<Graphs<'static>> {
    let mut all = Graphs::new(visit, NAMESPACE)?;
    for (title, names, statistic) in graphs {
        let series = stages.iter().map(|it| (&*it.label, *names, *statistic, &it.dimensions[..]));
        all.add(title, series);
    }
    all.fill(visit).await?;
    Ok(all)
}

fn totals(graphs: &Graphs<'_>, chart: usize) -> Vec<f64> {
    graphs.charts[chart].series.iter().map(|(_, values)| values.iter().flatten().sum()).collect()
}

/// The stages with the most requests in the range, the busiest first.
async fn busiest(visit: &Visit, stages: Vec<Stage>) -> Result<Vec<Stage>> {
    let totals = totals(&compare(visit, &stages, REQUESTS.1).await?, 0);
    let mut ranked: Vec<_> = totals.into_iter().zip(stages).filter(|it| it.0 > 0.0).collect();
    ranked.sort_by(|one, other| other.0.total_cmp(&one.0));
    Ok(ranked.into_iter().take(MAX_ROWS).map(|(_, stage)| stage).collect())
}

async fn charts(visit: &Visit, stages: &[Stage]) -> Result<Markup> {
    let graphs = [
        REQUESTS.1[0],
        ("p99 latency (ms)", "Latency", "p99"),
        ("4xx responses", CLIENT_ERRORS, "Sum"),
        ("5xx responses", SERVER_ERRORS, "Sum"),
    ];
    let mut events = Vec::new();
    for stage in stages.iter().filter(|stage| !stage.id.is_empty()) {
        events.extend(marks::deployments(visit, (&stage.id, stage.name()), &stage.label).await);
    }
    Ok(compare(visit, stages, &graphs).await?.render(&events))
}

async fn table(visit: &Visit, stages: &[Stage]) -> Result<Markup> {
    let graphs = [REQUESTS.1[0], ("", CLIENT_ERRORS, "Sum"), ("", SERVER_ERRORS, "Sum")];
    let graphs = compare(visit, stages, &graphs).await?;
    let [requests, client, server] = [0, 1, 2].map(|chart| totals(&graphs, chart));
    let row = |(at, stage): (usize, &Stage)| {
        let rate = |errors: &[f64]| 100.0 * errors[at] / requests[at].max(1.0);
        let href = format!("/stages/{}/{}", text::encoded(&stage.id), text::encoded(stage.name()));
        let href = (!stage.id.is_empty()).then(|| visit.href(&href));
        json!({
            "api": stage.api, "stage": {"name": stage.name(), "href": href},
            "requests": requests[at], "client": rate(&client), "server": rate(&server),
        })
    };
    let columns = [
        Text("API", "api"),
        Shown("Stage", "stage", view::named),
        Figure("Requests", "requests"),
        Figure("4xx (%)", "client"),
        Figure("5xx (%)", "server"),
    ];
    Ok(view::table(visit, &columns, &stages.iter().enumerate().map(row).collect::<Vec<_>>(), ""))
}
