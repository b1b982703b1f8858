//! The tags of API Gateway's resources.

use anyhow::Result;
use serde_json::{Value, json};

use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::GATEWAY;
use turnpike_mapping::query::encoded;
use turnpike_model::json::members;

const STACK: &str = "aws:cloudformation:stack-name";

/// Removes AWS's own tags, which no caller can set. Returns the name of the resource's stack.
pub(crate) fn remove_system_tags(tags: Option<&mut Value>) -> Option<String> {
    let tags = tags?.as_object_mut()?;
    let stack = tags.get(STACK).and_then(Value::as_str).map(str::to_owned);
    tags.retain(|name, _| !name.starts_with("aws:"));
    stack
}

/// Reports that a stack manages the source's resource.
pub(crate) fn report_stack(item: &Item, stack: Option<String>) {
    if let Some(stack) = stack {
        let message = format!(
            "The stack {stack} manages this resource at the source. The stack and its aws: tags did not move."
        );
        item.report(
            Level::Note,
            message,
            "To keep using the template, deploy it to the cluster instead.",
        );
    }
}

impl Run<'_> {
    /// Makes the tags of the cluster's resource at `path` equal to `wanted`.
    pub(crate) async fn copy_tags(
        &self,
        path: &str,
        wanted: &Value,
        present: &Value,
    ) -> Result<()> {
        let (tags, verb, path) = match path.strip_prefix("/v2") {
            Some(path) => ("/v2/tags", "POST", path),
            None => ("/tags", "PUT", path),
        };
        let arn = format!("arn:{}:apigateway:{}::{path}", self.to.partition, self.to.region);
        let target = format!("{tags}/{}", encoded(&arn));
        let removed = members(present).filter(|(name, _)| wanted.get(name).is_none());
        let removed: Vec<_> =
            removed.map(|(name, _)| format!("tagKeys={}", encoded(name))).collect();
        if !removed.is_empty() {
            self.target
                .call(GATEWAY, "DELETE", &format!("{target}?{}", removed.join("&")), &Value::Null)
                .await?;
        }
        if members(wanted).any(|(name, value)| present.get(name) != Some(value)) {
            self.target.call(GATEWAY, verb, &target, &json!({"tags": wanted})).await?;
        }
        Ok(())
    }
}
