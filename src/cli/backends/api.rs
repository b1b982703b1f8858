//! The calls that the commands share.

use anyhow::Context;
use serde_json::{Value, json};

use crate::endpoint::Admin;
use crate::remote::{Refused, Remote};
pub(super) use turnpike_model::json::{items, text};

const VERSION: &str = "2015-12-01";

/// A client of a node's ELBv2 service and of its route for health.
pub(super) struct Api {
    service: Remote,
    node: Remote,
}

impl Api {
    pub(super) fn new(admin: &Admin) -> anyhow::Result<Self> {
        let service = admin.remote()?.of_service("elasticloadbalancing");
        Ok(Self { service, node: admin.remote()? })
    }

    /// Calls an operation and returns its result.
    pub(super) async fn call(&self, action: &str, input: Value) -> anyhow::Result<Value> {
        self.service.query(action, VERSION, &input).await
    }

    /// The items of all pages of `Describe{list}`. A resource that does not exist has none.
    pub(super) async fn describe(
        &self,
        list: &str,
        mut input: Value,
    ) -> anyhow::Result<Vec<Value>> {
        let mut all = Vec::new();
        loop {
            let page = match self.call(&format!("Describe{list}"), input.clone()).await {
                Err(error) if error.downcast_ref().is_some_and(Refused::is_not_found) => {
                    Value::Null
                }
                page => page?,
            };
            all.extend_from_slice(items(&page[list]));
            if page["NextMarker"].is_null() {
                return Ok(all);
            }
            input["Marker"] = page["NextMarker"].clone();
        }
    }

    /// The item of `TargetGroups` or `LoadBalancers` with this name.
    pub(super) async fn named(&self, list: &str, name: &str) -> anyhow::Result<Option<Value>> {
        Ok(self.describe(list, json!({"Names": [name]})).await?.pop())
    }

    /// The target group of a pool that must exist.
    pub(super) async fn pool(&self, name: &str) -> anyhow::Result<Value> {
        self.named("TargetGroups", name).await?.with_context(|| no_pool(name))
    }

    /// The listeners of a load balancer.
    pub(super) async fn listeners(&self, balancer: &Value) -> anyhow::Result<Vec<Value>> {
        self.describe("Listeners", json!({"LoadBalancerArn": balancer["LoadBalancerArn"]})).await
    }

    /// A pool's name and ARN, with the URL and the ARN of the first listener whose default action
    /// forwards to it.
    pub(super) async fn summary(&self, group: &Value) -> anyhow::Result<Value> {
        let arn = &group["TargetGroupArn"];
        let mut summary = json!({
            "name": group["TargetGroupName"], "url": null, "listenerArn": null, "targetGroupArn": arn,
        });
        let forwards = |listener: &Value| {
            let groups = &listener["DefaultActions"][0]["ForwardConfig"]["TargetGroups"];
            items(groups).iter().any(|it| it["TargetGroupArn"] == *arn)
        };
        for user in items(&group["LoadBalancerArns"]) {
            let found = self.describe("LoadBalancers", json!({"LoadBalancerArns": [user]})).await?;
            let Some(balancer) = found.first() else { continue };
            if let Some(listener) = self.listeners(balancer).await?.into_iter().find(forwards) {
                let is_secure = matches!(text(&listener["Protocol"]), "HTTPS" | "TLS");
                let (scheme, default) = if is_secure { ("https", 443) } else { ("http", 80) };
                let port = &listener["Port"];
                let port = if *port == default { String::new() } else { format!(":{port}") };
                summary["url"] = format!("{scheme}://{}{port}", text(&balancer["DNSName"])).into();
                summary["listenerArn"] = listener["ListenerArn"].clone();
                break;
            }
        }
        Ok(summary)
    }

    /// The health of the targets of one pool or of all pools, on all nodes.
    pub(super) async fn health(&self, name: Option<&str>) -> anyhow::Result<Value> {
        let query = name.map(|name| format!("?group={name}")).unwrap_or_default();
        self.node.get(&format!("/_turnpike/backends{query}")).await
    }

    /// The deployed stages that call a pool, as `API/STAGE`.
    pub(super) async fn stages_of(&self, name: &str) -> anyhow::Result<Vec<String>> {
        let target = format!("/_turnpike/backends?group={name}&stages=true");
        let found = self.node.get(&target).await?;
        let stages = found["stages"].as_array().context("the node's response lists no stages")?;
        Ok(stages.iter().map(|stage| text(stage).to_owned()).collect())
    }
}

/// The message for a pool that does not exist.
pub(super) fn no_pool(name: &str) -> String {
    format!("pool {name} does not exist; `turnpike backends list` shows all pools")
}

/// A list of node IDs as text.
pub(super) fn node_list(nodes: &Value) -> String {
    items(nodes).iter().map(Value::to_string).collect::<Vec<_>>().join(",")
}
