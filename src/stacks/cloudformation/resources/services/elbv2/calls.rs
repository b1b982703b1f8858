//! The calls that the types share.

use serde_json::{Value, json};

use super::super::calls::{Part, listed_tags};
use super::super::properties::{merged, require_new};
use crate::client::{Request, signed_for};
use crate::handler::Step;
use crate::template::{items, scalar, text};
use turnpike_aws::protocol::query;
use turnpike_catalog::keys;
use turnpike_control::wire::{Error, if_found};
use turnpike_model::balancer::ResourceName;

pub(super) fn call(action: &str, input: &Value) -> Request {
    let request = query::request(action, "2015-12-01", input).header("accept", "application/json");
    signed_for("elasticloadbalancing", request)
}

/// The result of a call that only reads.
pub(super) async fn get(step: &Step<'_>, action: &str, input: &Value) -> Result<Value, Error> {
    Ok(query::result(&step.read(call(action, input)).await?).cloned().unwrap_or_default())
}

/// The first item on any page of `Describe{list}` that `wanted` accepts.
pub(super) async fn find(
    step: &Step<'_>,
    list: &str,
    mut input: Value,
    wanted: impl Fn(&Value) -> bool,
) -> Result<Value, Error> {
    loop {
        let page = get(step, &format!("Describe{list}"), &input).await?;
        if let Some(found) = items(&page[list]).iter().find(|item| wanted(item)) {
            return Ok(found.clone());
        }
        if page["NextMarker"].is_null() {
            return Err(Error::not_found(format!(
                "The physical resource for {} does not exist.",
                step.name
            )));
        }
        input["Marker"] = page["NextMarker"].clone();
    }
}

/// The description of the step's resource. `noun` is its name in operations, such as `Rule`.
pub(super) async fn describe(step: &Step<'_>, noun: &str) -> Result<Value, Error> {
    find(step, &format!("{noun}s"), json!({format!("{noun}Arns"): [step.id()]}), |_| true).await
}

/// Creates the resource that `lookup` finds, and returns its description. It must not exist before:
/// the service treats the creation of an equal resource as a success.
pub(super) async fn create(
    step: &Step<'_>,
    noun: &str,
    name: &str,
    input: &Value,
    lookup: impl AsyncFn() -> Result<Value, Error>,
) -> Result<Value, Error> {
    let exists = async || Ok(if_found(lookup().await)?.is_some());
    require_new(step, name, exists).await?;
    let tags = json!({"Tags": step.properties.get("Tags").filter(|it| !items(it).is_empty())});
    step.change(call(&format!("Create{noun}"), &merged(tags, input))).await?;
    let found = lookup().await?;
    step.made(text(&found[format!("{noun}Arn")]));
    Ok(found)
}

/// Deletes the step's resource.
pub(super) async fn delete(step: &Step<'_>, noun: &str) -> Result<(), Error> {
    step.change(call(&format!("Delete{noun}"), &json!({format!("{noun}Arn"): step.id()}))).await
}

/// A part for each tag.
pub(super) fn tags(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let resource = json!({"ResourceArns": [step.id()]});
    let of_resource = |action: &str, input| call(action, &merged(input, &resource)).into();
    listed_tags(properties, ["AddTags", "RemoveTags"], &of_resource)
}

/// The current value of the property `Tags`.
pub(super) async fn read_tags(step: &Step<'_>) -> Result<Value, Error> {
    let found = get(step, "DescribeTags", &json!({"ResourceArns": [step.id()]})).await?;
    Ok(found["TagDescriptions"][0]["Tags"].clone())
}

/// Returns `true` if two values are the same number, with or without quotes.
pub(super) fn is_same_number(left: &Value, right: &Value) -> bool {
    number(left).is_some_and(|left| Some(left) == number(right))
}

/// A whole number, with or without quotes.
pub(super) fn number(value: &Value) -> Option<u64> {
    scalar(value)?.trim().parse().ok()
}

/// Returns `true` if the ARN is that of one of the cluster's load balancers, or of its listeners.
pub(super) fn is_in_cluster(step: &Step<'_>, arn: &str) -> Result<bool, Error> {
    let Some(ResourceName { name, .. }) = ResourceName::parse(arn) else { return Ok(false) };
    let found = step.context.stacks.store.get(&keys::load_balancer(name))?;
    Ok(found
        .is_some_and(|it| it.value.arn == arn || it.value.listeners.iter().any(|it| it.arn == arn)))
}
