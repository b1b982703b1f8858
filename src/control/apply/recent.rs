//! Counts the recent requests that a change would have rejected.

use serde_json::{Value, json};

use crate::staged::{Staged, call_json};
use turnpike_api_file::SettingDifference;
use turnpike_model::json::{items, text};
use turnpike_model::service::ServiceRecord;

/// The period in which requests count as recent, in seconds.
const RECENT: i64 = 24 * 3600;
/// The period of the metrics that are added up, in seconds.
const PERIOD: i64 = 3600;
/// Maximum number of routes whose requests are counted.
const MAX_COUNTED: usize = 500;

/// Adds the recent requests of the routes whose callers may be rejected.
pub(crate) async fn count_requests(
    staged: &Staged<'_>,
    record: &ServiceRecord,
    differences: &mut [SettingDifference],
) {
    let mut routes: Vec<_> = differences.iter().flat_map(|it| it.rejects.clone()).collect();
    routes.sort();
    routes.dedup();
    if routes.is_empty() || routes.len() > MAX_COUNTED {
        return;
    }
    let query = |(index, route): (usize, &String)| {
        let dimensions =
            [("ApiId", record.api.as_str()), ("Stage", record.stage.as_str()), ("Route", route)];
        let dimensions = dimensions.map(|(name, value)| json!({"Name": name, "Value": value}));
        let metric =
            json!({"Namespace": "AWS/ApiGateway", "MetricName": "Count", "Dimensions": dimensions});
        json!({"Id": format!("r{index}"), "MetricStat": {"Metric": metric, "Period": PERIOD, "Stat": "Sum"}})
    };
    let end = (staged.real.clock.seconds() / PERIOD + 1) * PERIOD;
    let queries: Value = routes.iter().enumerate().map(query).collect();
    let input =
        json!({"MetricDataQueries": queries, "StartTime": end - PERIOD - RECENT, "EndTime": end});
    let Ok(found) =
        call_json(&staged.control, "GraniteServiceVersion20100801.GetMetricData", input).await
    else {
        return;
    };
    let count = |route: &String| {
        let id = format!("r{}", routes.binary_search(route).ok()?);
        let result = items(&found["MetricDataResults"]).iter().find(|it| text(&it["Id"]) == id)?;
        let sum: f64 = items(&result["Values"]).iter().filter_map(Value::as_f64).sum();
        // While a node is down, a count of zero would be a guess.
        (result["StatusCode"] == "Complete").then_some(sum as u64)
    };
    for difference in differences.iter_mut().filter(|it| !it.rejects.is_empty()) {
        difference.recent_requests = difference.rejects.iter().map(count).sum();
    }
}
