//! The Kinesis stream that receives a table's changes.

use serde_json::{Value, json};

use super::about;
use crate::handler::Step;
use crate::resources::services::properties::{item_with, or_defaults};
use crate::template::{items, text};
use turnpike_control::wire::Error;

const PROPERTY: &str = "KinesisStreamSpecification";
const DESTINATIONS: &str = "KinesisDataStreamDestinations";
const PRECISION: &str = "ApproximateCreationDateTimePrecision";

/// Goes from the stream in the `old` properties to the step's. A table has at most one.
pub(super) async fn configure(step: &Step<'_>, old: &Value) -> Result<(), Error> {
    let wanted = &step.properties[PROPERTY];
    if wanted.is_null() && old[PROPERTY].is_null() {
        return Ok(());
    }
    let found = destinations(step).await?;
    if found.is_null() {
        if !wanted.is_null() {
            step.warn(
                "Turnpike ignores KinesisStreamSpecification: the emulator does not implement it, \
                 so the stream receives no changes.",
            );
        }
        return Ok(());
    }
    let mut verb = "Enable";
    let precision = |all: &Value| or_defaults(all, &json!({PRECISION: "MILLISECOND"}));
    if let Ok(active) = item_with(&found[DESTINATIONS], "DestinationStatus", "ACTIVE") {
        if active["StreamArn"] != wanted["StreamArn"] {
            change(step, "Disable", json!({"StreamArn": active["StreamArn"]})).await?;
        } else if precision(&active) == precision(wanted) {
            return Ok(());
        } else {
            verb = "Update";
        }
    }
    if wanted.is_null() {
        return Ok(());
    }
    let member = format!("{verb}KinesisStreamingConfiguration");
    let input = json!({"StreamArn": wanted["StreamArn"], member: precision(wanted)});
    let found = change(step, verb, input).await?;
    let own = item_with(&found[DESTINATIONS], "StreamArn", text(&wanted["StreamArn"]))?;
    match text(&own["DestinationStatus"]) {
        "ACTIVE" => Ok(()),
        status => Err(Error::conflict(format!(
            "Streaming to Kinesis has the status {status}. {}",
            text(&own["DestinationStatusDescription"])
        ))),
    }
}

/// The table's destinations once none is changing, or null if the emulator has no such feature.
async fn destinations(step: &Step<'_>) -> Result<Value, Error> {
    let is_ready = |found: &Value| {
        !items(&found[DESTINATIONS])
            .iter()
            .any(|it| text(&it["DestinationStatus"]).ends_with("ING"))
    };
    let describe = about(step, "DescribeKinesisStreamingDestination", json!({}));
    describe.optional().until(step, is_ready).await
}

/// Makes a change, which DynamoDB rejects if it is repeated. Returns the resulting destinations.
async fn change(step: &Step<'_>, verb: &str, input: Value) -> Result<Value, Error> {
    let before = destinations(step).await?;
    let find = async || Ok(Some(destinations(step).await?).filter(|now| *now != before));
    let action = format!("{verb}KinesisStreamingDestination");
    about(step, &action, input).change_unless(step, find).await?;
    destinations(step).await
}
