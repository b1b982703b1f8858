//! The usage plan and the first API key of a stage that `turnpike import` deploys.

use anyhow::Context;
use serde_json::{Value, json};

use crate::client::{Client, all};
use turnpike_mapping::query::encoded;
use turnpike_model::json::{items, text};
use turnpike_model::rest::Measure;

/// The tag that marks a plan of this command. Its value is `API/STAGE`.
pub const TAG: &str = "turnpike-import";

/// The quota of each key.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Quota {
    limit: u32,
    period: &'static str,
}

/// A stage's plan, and its key if that was just created.
pub(crate) struct Access {
    pub(crate) plan: Value,
    pub(crate) key: Option<Value>,
}

impl Quota {
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let parsed = text.split_once('/').and_then(|(limit, period)| {
            let periods = ["DAY", "WEEK", "MONTH"];
            let period = periods.into_iter().find(|it| it.eq_ignore_ascii_case(period))?;
            let limit = limit.parse::<i32>().ok().filter(|limit| *limit > 0)?.unsigned_abs();
            Some(Self { limit, period })
        });
        parsed.ok_or("expected a positive number per day, week or month, such as 1000/day")
    }
}

/// Makes a stage callable with a key. A second run reuses the plan and its keys, and plans that
/// this command did not create are never changed.
pub(crate) async fn provide(
    client: &dyn Client,
    (api, name, stage): (&str, &str, &str),
    quota: Option<&Quota>,
) -> anyhow::Result<Access> {
    let (mark, name) = (format!("{api}/{stage}"), format!("{name} {stage}"));
    let plans = plans_of(client, api, stage).await?;
    let plan = match (plans.iter().find(|plan| plan["tags"][TAG] == mark), quota) {
        (Some(own), Some(Quota { limit, period })) => {
            let replace = |path, value| json!({"op": "replace", "path": path, "value": value});
            let changes = [
                replace("/quota/limit", limit.to_string()),
                replace("/quota/period", (*period).to_owned()),
            ];
            let body = json!({"patchOperations": changes});
            client.call("PATCH", &path(own), Some(body)).await?
        }
        (Some(own), None) => own.clone(),
        (None, None) if !plans.is_empty() => {
            return Ok(Access { plan: plans[0].clone(), key: None });
        }
        (None, _) => {
            let body = json!({
                "name": name,
                "apiStages": [{"apiId": api, "stage": stage}],
                "quota": quota.map(|it| json!({"limit": it.limit, "period": it.period})),
                "tags": {TAG: mark},
            });
            client.call("POST", "/usageplans", Some(body)).await?
        }
    };
    let keys = format!("{}/keys", path(&plan));
    if !items(&client.call("GET", &format!("{keys}?limit=1"), None).await?["item"]).is_empty() {
        return Ok(Access { plan, key: None });
    }
    let key = client.call("POST", "/apikeys", Some(json!({"name": name, "enabled": true}))).await?;
    let added = client.call("POST", &keys, Some(json!({"keyId": key["id"], "keyType": "API_KEY"})));
    added.await.with_context(|| format!("can't add the API key {} to the plan", key["id"]))?;
    Ok(Access { plan, key: Some(key) })
}

/// Describes how [`provide`] would change the quota of the plan that an earlier import created.
pub(crate) async fn change(
    client: &dyn Client,
    (api, stage): (&str, &str),
    Quota { limit, period }: &Quota,
) -> anyhow::Result<Option<String>> {
    let plans = plans_of(client, api, stage).await?;
    let Some(own) = plans.iter().find(|plan| plan["tags"][TAG] == format!("{api}/{stage}")) else {
        return Ok(None);
    };
    let old = describe(own);
    let new = describe(&json!({"quota": {"limit": limit, "period": period}, "tags": own["tags"]}));
    let id = text(&own["id"]);
    Ok((old != new).then(|| format!("every key of usage plan {id} gets {new} instead of {old}")))
}

/// A plan's quota in words.
pub(crate) fn describe(plan: &Value) -> String {
    let (quota, measure) = (&plan["quota"], Measure::of_tags(&plan["tags"]));
    match quota["period"].as_str().map(str::to_ascii_lowercase) {
        Some(period) => format!("{} {measure} per {period}", quota["limit"]),
        None => "no quota".to_owned(),
    }
}

async fn plans_of(client: &dyn Client, api: &str, stage: &str) -> anyhow::Result<Vec<Value>> {
    let mut plans = all(client, "/usageplans?", "item").await?;
    let is_meant = |it: &Value| it["apiId"] == api && it["stage"] == stage;
    plans.retain(|plan| items(&plan["apiStages"]).iter().any(is_meant));
    Ok(plans)
}

fn path(plan: &Value) -> String {
    format!("/usageplans/{}", encoded(text(&plan["id"])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotas_are_parsed() {
        assert_eq!(Quota::parse("1000/day"), Ok(Quota { limit: 1000, period: "DAY" }));
        assert_eq!(Quota::parse("5/MONTH"), Ok(Quota { limit: 5, period: "MONTH" }));
        for text in ["1000", "0/day", "-1/day", "9999999999/day", "10/hour", "/day"] {
            assert!(Quota::parse(text).is_err(), "{text}");
        }
    }
}
