//! The usage plan and the first API key of a stage that `turnpike import` deploys.

use anyhow::Context;
use serde_json::{Value, json};

use crate::cli::remote::{Remote, encoded};
use crate::cli::usage::all;
use turnpike_model::json::{items, text};

/// The tag that marks a plan of this command. Its value is `API/STAGE`.
const TAG: &str = "turnpike-import";

/// The quota of each key.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Quota {
    limit: u32,
    period: &'static str,
}

/// A stage's plan, and its key if that was just created.
pub(super) struct Access {
    pub(super) plan: Value,
    pub(super) key: Option<Value>,
}

impl Quota {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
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
pub(super) async fn provide(
    remote: &Remote,
    (api, name, stage): (&str, &str, &str),
    quota: Option<&Quota>,
) -> anyhow::Result<Access> {
    let (mark, name) = (format!("{api}/{stage}"), format!("{name} {stage}"));
    let mut plans = all(remote, "/usageplans?", "item").await?;
    let is_meant = |it: &Value| it["apiId"] == api && it["stage"] == stage;
    plans.retain(|plan| items(&plan["apiStages"]).iter().any(is_meant));
    let plan = match (plans.iter().find(|plan| plan["tags"][TAG] == mark), quota) {
        (Some(own), Some(Quota { limit, period })) => {
            let replace = |path, value| json!({"op": "replace", "path": path, "value": value});
            let changes = [
                replace("/quota/limit", limit.to_string()),
                replace("/quota/period", (*period).to_owned()),
            ];
            let body = json!({"patchOperations": changes});
            remote.call("PATCH", &path(own), Some(body)).await?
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
            remote.call("POST", "/usageplans", Some(body)).await?
        }
    };
    let keys = format!("{}/keys", path(&plan));
    if !items(&remote.call("GET", &format!("{keys}?limit=1"), None).await?["item"]).is_empty() {
        return Ok(Access { plan, key: None });
    }
    let key = remote.call("POST", "/apikeys", Some(json!({"name": name, "enabled": true}))).await?;
    let added = remote.call("POST", &keys, Some(json!({"keyId": key["id"], "keyType": "API_KEY"})));
    added.await.with_context(|| format!("can't add the API key {} to the plan", key["id"]))?;
    Ok(Access { plan, key: Some(key) })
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
