//! Reads what a stack's drift does not cover: deployments, additions by hand, and recent requests.

use std::collections::BTreeSet;

use anyhow::Context;
use serde_json::{Value, json};

use crate::remote::{Remote, encoded};
use turnpike_api_file::{Observed, SettingDifference};
use turnpike_import::apis::{ApiType, stages};
use turnpike_import::{Client, all, fate};
use turnpike_model::arn;
use turnpike_model::json::{items, text};
use turnpike_model::transparent::credential_parameter;
use turnpike_observe::clock::{Clock, rfc3339};

/// The period in which requests count as recent, in seconds.
pub(super) const RECENT: i64 = 24 * 3600;
/// The period of the metrics that are added up, in seconds.
const PERIOD: i64 = 3600;

/// Adds the API's deployments and its web ACL.
pub(super) async fn read_api(remote: &Remote, observed: &mut Observed) -> anyhow::Result<()> {
    let Some(api) = observed.api().map(str::to_owned) else { return Ok(()) };
    if let Some(stage) = observed.stage().map(str::to_owned) {
        let standing = remote.get(&fate::path(&api, &stage)).await?;
        let id = |name: &str| standing["stage"][name].as_str().map(str::to_owned);
        (observed.base, observed.canary) = (id("deploymentId"), id("canaryDeploymentId"));
        let found = web_acls(remote, "GetWebACLForResource", &api, &stage).await?;
        observed.web_acl = found["WebACL"]["Name"].as_str().map(str::to_owned);
    }
    let parts = async |query: &str| {
        let mut found =
            remote.get(&format!("/_turnpike/deployments/{api}?parts=true{query}")).await?;
        let parts = serde_json::from_value(found["parts"].take());
        parts.context("can't read the parts of the API from the node's response")
    };
    let serving = observed.base.iter().chain(&observed.canary).map(String::as_str);
    let ids: BTreeSet<_> = observed.deployments().chain(serving).map(str::to_owned).collect();
    for id in ids {
        let found = parts(&format!("&deploymentId={}", encoded(&id))).await?;
        observed.parts.insert(id, found);
    }
    observed.draft = Some(parts("").await?);
    Ok(())
}

/// Calls one of WAF's operations for a stage.
pub(super) async fn web_acls(
    remote: &Remote,
    action: &str,
    api: &str,
    stage: &str,
) -> anyhow::Result<Value> {
    let (region, waf) = (remote.region(), remote.clone().of_service("wafv2"));
    let stage =
        format!("arn:{}:apigateway:{region}::/apis/{api}/stages/{stage}", arn::partition(region));
    waf.operation(&format!("AWSWAF_20190729.{action}"), &json!({"ResourceArn": stage})).await
}

/// Whether an API has another credential for its backend.
pub(super) async fn has_other_credential(
    remote: &Remote,
    api: &str,
    wanted: &str,
) -> anyhow::Result<bool> {
    let input = json!({"Names": [credential_parameter(api)], "WithDecryption": true});
    let found = remote.parameter_store("GetParameters", input).await?;
    Ok(items(&found["Parameters"]).iter().any(|it| it["Value"] != wanted))
}

/// Describes the ways into an API that its file does not own, as far as the caller may list them.
pub(super) async fn additions(remote: &Remote, observed: &Observed) -> Vec<String> {
    let Some(api) = observed.api() else { return Vec::new() };
    let stages = stages(remote, ApiType::Http, api).await.unwrap_or_default();
    let stages =
        stages.iter().map(|it| text(&it["stageName"])).filter(|it| Some(*it) != observed.stage());
    let stages =
        stages.map(|it| format!("the stage {it} also serves the API, without the file's guards"));
    let plans = all(remote, "/usageplans?", "item").await.unwrap_or_default();
    let plans = plans.iter().filter(|plan| {
        let is_own = observed.plans().any(|(_, id)| plan["id"] == id);
        !is_own && items(&plan["apiStages"]).iter().any(|it| it["apiId"] == api)
    });
    let plans = plans.map(|it| {
        format!("the keys of the usage plan {} may also call the API", text(&it["name"]))
    });
    stages.chain(plans).map(|it| it + "; an apply leaves it alone").collect()
}

/// Adds the recent requests of the routes whose callers may be rejected, if the caller may read them.
pub(super) async fn count_requests(
    remote: &Remote,
    observed: &Observed,
    differences: &mut [SettingDifference],
) {
    let mut routes: Vec<_> = differences.iter().flat_map(|it| it.rejects.clone()).collect();
    routes.sort();
    routes.dedup();
    let Some((api, stage)) = observed.api().zip(observed.stage()).filter(|_| !routes.is_empty())
    else {
        return;
    };
    let query = |(index, route): (usize, &String)| {
        let dimensions = [("ApiId", api), ("Stage", stage), ("Route", route)];
        let dimensions = dimensions.map(|(name, value)| json!({"Name": name, "Value": value}));
        let metric =
            json!({"Namespace": "AWS/ApiGateway", "MetricName": "Count", "Dimensions": dimensions});
        json!({"Id": format!("r{index}"), "MetricStat": {"Metric": metric, "Period": PERIOD, "Stat": "Sum"}})
    };
    let end = (Clock::system().seconds() / PERIOD + 1) * PERIOD;
    let input = json!({
        "MetricDataQueries": routes.iter().enumerate().map(query).collect::<Value>(),
        "StartTime": rfc3339(end - PERIOD - RECENT),
        "EndTime": rfc3339(end),
    });
    let metrics = remote.clone().of_service("monitoring");
    let Ok(found) = metrics.query("GetMetricData", "2010-08-01", &input).await else { return };
    let count = |route: &String| {
        let id = format!("r{}", routes.binary_search(route).ok()?);
        let result = items(&found["MetricDataResults"]).iter().find(|it| it["Id"] == id)?;
        let sum: f64 = items(&result["Values"]).iter().filter_map(Value::as_f64).sum();
        // While a node is down, a count of zero would be a guess.
        (result["StatusCode"] == "Complete").then_some(sum as u64)
    };
    for difference in differences.iter_mut().filter(|it| !it.rejects.is_empty()) {
        difference.recent_requests = difference.rejects.iter().map(count).sum();
    }
}
