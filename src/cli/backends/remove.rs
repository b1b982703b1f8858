//! `turnpike backends remove NAME`: deletes a pool with the load balancer of the same name.

use anyhow::{bail, ensure};
use serde_json::{Value, json};

use super::api::{Api, items, no_pool, text};
use super::consent::Consent;
use crate::output::Outcome;

/// Maximum number of stages that a warning names.
const MAX_NAMED: usize = 5;

/// Deletes nothing if the pool or its load balancer is shared with other resources.
pub(super) async fn run(api: &Api, name: &str, consent: &Consent) -> Outcome {
    let group = api.named("TargetGroups", name).await?;
    let balancer = api.named("LoadBalancers", name).await?;
    let own = balancer.as_ref().map(|balancer| &balancer["LoadBalancerArn"]);
    let users = group.as_ref().map_or(&[][..], |group| items(&group["LoadBalancerArns"]));
    if let Some(other) = users.iter().find(|user| Some(*user) != own) {
        bail!(
            "pool {name} is used by load balancer {}; remove it from its listeners and rules first",
            text(other)
        );
    }
    // A load balancer whose listeners do not use the pool merely has the same name.
    let own = match &balancer {
        Some(balancer) if users.is_empty() && !api.listeners(balancer).await?.is_empty() => None,
        _ => own,
    };
    ensure!(group.is_some() || own.is_some(), no_pool(name));
    if let Some(arn) = own {
        let input = json!({"LoadBalancerArn": arn});
        let groups = api.describe("TargetGroups", input.clone()).await?;
        let name_of = |group: &Value| text(&group["TargetGroupName"]).to_owned();
        if let Some(other) = groups.iter().map(name_of).find(|it| !it.eq_ignore_ascii_case(name)) {
            bail!(
                "load balancer {name} also forwards to pool {other}; remove that pool from its listeners and rules first"
            );
        }
        consent.ask(use_of(api, name).await.as_deref())?;
        api.call("DeleteLoadBalancer", input).await?;
    }
    if let Some(group) = group {
        api.call("DeleteTargetGroup", json!({"TargetGroupArn": group["TargetGroupArn"]})).await?;
    }
    Ok((json!({"name": name, "deleted": true}), format!("deleted pool {name}")))
}

/// A warning, unless the pool is known to be unused.
async fn use_of(api: &Api, name: &str) -> Option<String> {
    let mut stages = match api.stages_of(name).await {
        Ok(stages) if stages.is_empty() => return None,
        Ok(stages) => stages,
        Err(error) => return Some(format!("can't check whether pool {name} is in use: {error:#}")),
    };
    if stages.len() > MAX_NAMED {
        let more = stages.split_off(MAX_NAMED).len();
        stages.push(format!("and {more} more"));
    }
    Some(format!(
        "pool {name} is in use; requests will fail on these stages: {}",
        stages.join(", ")
    ))
}
