//! The properties `LoadBalancerAttributes`, `TargetGroupAttributes` and `ListenerAttributes`.
//!
//! `noun` is the resource's name in operations, such as `TargetGroup`.

use serde_json::{Value, json};

use super::calls::{call, get};
use crate::handler::Step;
use crate::template::{items, members, scalar, text};
use turnpike_control::wire::Error;

/// The note of the values that the attributes had when the resource was created.
const DEFAULTS: &str = "#Defaults";

/// Sets the attributes that differ from the `old` properties, and resets those that were removed.
/// This is one call, because some values are valid only together.
pub(super) async fn update(step: &Step<'_>, noun: &str, old: &Value) -> Result<(), Error> {
    let property = format!("{noun}Attributes");
    let (old, new) = (by_key(&old[&property]), by_key(&step.properties[&property]));
    if old == new {
        return Ok(());
    }

    let defaults = step.attribute(DEFAULTS);
    let removed = members(&old).filter(|(key, _)| new.get(key).is_none());
    let reset = removed.filter_map(|(key, _)| Some((key, defaults.get(key)?)));
    let changed = members(&new).filter(|(key, value)| old[key] != **value);
    let all: Vec<_> =
        changed.chain(reset).map(|(key, value)| json!({"Key": key, "Value": value})).collect();
    if all.is_empty() {
        return Ok(());
    }
    let input = json!({format!("{noun}Arn"): step.id(), "Attributes": all});
    step.change(call(&format!("Modify{property}"), &input)).await
}

/// Notes the defaults of a new resource, and sets its attributes.
pub(super) async fn create(step: &Step<'_>, noun: &str) -> Result<(), Error> {
    step.set(DEFAULTS, step.remember(DEFAULTS, async || current(step, noun).await).await?);
    update(step, noun, &Value::Null).await
}

/// The current values of the attributes that the template sets.
pub(super) async fn read(step: &Step<'_>, noun: &str) -> Result<Value, Error> {
    let current = current(step, noun).await?;
    let declared = items(&step.properties[format!("{noun}Attributes")]).iter();
    Ok(declared.map(|it| json!({"Key": it["Key"], "Value": current[text(&it["Key"])]})).collect())
}

async fn current(step: &Step<'_>, noun: &str) -> Result<Value, Error> {
    let input = json!({format!("{noun}Arn"): step.id()});
    Ok(by_key(&get(step, &format!("Describe{noun}Attributes"), &input).await?["Attributes"]))
}

fn by_key(list: &Value) -> Value {
    items(list)
        .iter()
        .map(|it| (text(&it["Key"]), scalar(&it["Value"]).unwrap_or_default()))
        .collect()
}
