//! `AWS::Logs::DeliverySource`, `AWS::Logs::DeliveryDestination` and `AWS::Logs::Delivery`.
//!
//! Sources and destinations of kinds that the cluster lacks are skipped, with their deliveries.

use serde_json::{Value, json};

use super::{call, tag_calls};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::calls::{Part, update};
use crate::resources::services::properties::{exists_already, pick, refuse, written};
use crate::resources::services::skipped::{Skippable, skip};
use crate::resources::tags;
use crate::template::{has_unknown, text};
use turnpike_catalog::{Document, Prefix, keys};
use turnpike_control::wire::{Error, if_found, tag_list};
use turnpike_model::log_delivery::FIELDS;

/// The settings of a delivery to a bucket.
const FOR_BUCKETS: &str = "S3EnableHiveCompatiblePath S3SuffixPath";

pub(crate) struct Source;

impl Handler for Source {
    const NAME: &str = "AWS::Logs::DeliverySource";
    const PROPERTIES: &str =
        "DeliverySourceConfiguration:json LogType Name!^ ResourceArn Tags:tags";
    const ATTRIBUTES: &str = "Arn ResourceArns Service";

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        match is_stage_log(declared.properties) {
            true => refuse(declared, "DeliverySourceConfiguration"),
            false => Ok(()),
        }
    }

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        warning_unless(is_stage_log(declared.properties), declared, "LogType ResourceArn")
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        if !is_stage_log(&step.properties) {
            return skip_named(step, &keys::delivery_sources());
        }
        Self::check(step.context.stacks, &step.declared())?;
        create_named(step, "DeliverySource", source_input(step, &step.properties)).await?;
        set_source_attributes(step);
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        Self::check(step.context.stacks, &step.declared())?;
        update(step, old, |step, properties| {
            let mut parts = tag_calls(&arn(step, "delivery-source"), properties);
            parts.push(Part::always(call("PutDeliverySource", &source_input(step, properties))));
            parts
        })
        .await?;
        set_source_attributes(step);
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteDeliverySource", &json!({"name": step.id()}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step.read(call("GetDeliverySource", &json!({"name": step.id()}))).await?;
        let found = &found["deliverySource"];
        Ok(Some(json!({"LogType": found["logType"], "Tags": shown_tags(found)})))
    }
}

fn is_stage_log(properties: &Value) -> bool {
    properties["LogType"] == "EXECUTION_LOGS"
        && text(&properties["ResourceArn"]).contains(":/restapis/")
}

fn source_input(step: &Step<'_>, properties: &Value) -> Value {
    let (resource, log_type) = (&properties["ResourceArn"], &properties["LogType"]);
    json!({"name": step.text("Name"), "resourceArn": resource, "logType": log_type})
}

fn set_source_attributes(step: &Step<'_>) {
    step.set("Arn", arn(step, "delivery-source"));
    step.set("ResourceArns", json!([step.properties["ResourceArn"]]));
    step.set("Service", "apigateway");
}

pub(crate) struct Destination;

impl Handler for Destination {
    const NAME: &str = "AWS::Logs::DeliveryDestination";
    const PROPERTIES: &str = "DeliveryDestinationPolicy:{DeliveryDestinationName \
        DeliveryDestinationPolicy:json} DeliveryDestinationType^ DestinationResourceArn^ Name!^ \
        OutputFormat^ Tags:tags";
    const ATTRIBUTES: &str = "Arn";

    fn warnings(stacks: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        let is_supported = is_group_or_stream(stacks, declared.properties);
        warning_unless(is_supported, declared, "DestinationResourceArn OutputFormat")
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let properties = &step.properties;
        if !is_group_or_stream(step.context.stacks, properties) {
            return skip_named(step, &keys::delivery_destinations());
        }
        let input = json!({
            "name": step.text("Name"),
            "outputFormat": properties["OutputFormat"],
            "deliveryDestinationType": properties["DeliveryDestinationType"],
            "deliveryDestinationConfiguration":
                {"destinationResourceArn": properties["DestinationResourceArn"]},
        });
        create_named(step, "DeliveryDestination", input).await?;
        step.set("Arn", arn(step, "delivery-destination"));
        update(step, &pick(properties, "Tags"), destination_parts).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, destination_parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteDeliveryDestination", &json!({"name": step.id()}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step.read(call("GetDeliveryDestination", &json!({"name": step.id()}))).await?;
        let found = &found["deliveryDestination"];
        let resource = &found["deliveryDestinationConfiguration"]["destinationResourceArn"];
        Ok(Some(json!({"DestinationResourceArn": resource, "Tags": shown_tags(found)})))
    }
}

/// Returns `true` if the cluster can write to a destination, in its format.
fn is_group_or_stream(stacks: &Stacks, properties: &Value) -> bool {
    let starts = [("logs", "log-group:"), ("firehose", "deliverystream/amazon-apigateway-")];
    let resource = text(&properties["DestinationResourceArn"]);
    starts.iter().any(|(service, start)| resource.starts_with(&stacks.arn(service, start)))
        && matches!(text(&properties["OutputFormat"]), "" | "json" | "plain")
}

fn destination_parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let mut parts = tag_calls(&arn(step, "delivery-destination"), properties);
    let policy = properties["DeliveryDestinationPolicy"].get("DeliveryDestinationPolicy");
    parts.extend(policy.map(|policy| {
        let mut input = json!({"deliveryDestinationName": step.id()});
        let delete = call("DeleteDeliveryDestinationPolicy", &input);
        input["deliveryDestinationPolicy"] = json!(written(policy));
        Part::new(call("PutDeliveryDestinationPolicy", &input), delete)
    }));
    parts
}

pub(crate) struct Delivery;

impl Handler for Delivery {
    const NAME: &str = "AWS::Logs::Delivery";
    const PROPERTIES: &str = "DeliveryDestinationArn!^ DeliverySourceName!^ FieldDelimiter \
        RecordFields:[text] S3EnableHiveCompatiblePath:bool S3SuffixPath Tags:tags";
    const ATTRIBUTES: &str = "Arn DeliveryDestinationType DeliveryId";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let destinations = step.context.stacks.arn("logs", "delivery-destination:");
        let destination = step.text("DeliveryDestinationArn").strip_prefix(&destinations);
        if !exists(step, &keys::delivery_sources(), step.text("DeliverySourceName"))
            || !destination.is_some_and(|name| exists(step, &keys::delivery_destinations(), name))
        {
            return skip(step);
        }
        refuse(&step.declared(), FOR_BUCKETS)?;
        let input = json!({
            "deliverySourceName": step.text("DeliverySourceName"),
            "deliveryDestinationArn": step.text("DeliveryDestinationArn"),
            "recordFields": step.properties["RecordFields"],
            "fieldDelimiter": step.properties["FieldDelimiter"],
        });
        let id = step.create(call("CreateDelivery", &with_tags(step, input)), "deliveries").await?;
        step.made(id);
        let found = step.read(call("GetDelivery", &json!({"id": step.id()}))).await?;
        step.set("Arn", arn(step, "delivery"));
        step.set("DeliveryDestinationType", found["delivery"]["deliveryDestinationType"].clone());
        step.set("DeliveryId", step.id());
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        refuse(&step.declared(), FOR_BUCKETS)?;
        let names = "FieldDelimiter RecordFields";
        if pick(old, names) != pick(&step.properties, names) {
            // The call leaves absent members unchanged, so a removed property needs its default.
            let found = step.read(call("GetDelivery", &json!({"id": step.id()}))).await?;
            let delimiter = json!(found["delivery"].get("fieldDelimiter").map(|_| "\t"));
            let input = json!({
                "id": step.id(),
                "recordFields": step.properties.get("RecordFields").unwrap_or(&json!(FIELDS)),
                "fieldDelimiter": step.properties.get("FieldDelimiter").unwrap_or(&delimiter),
            });
            step.change(call("UpdateDeliveryConfiguration", &input)).await?;
        }
        update(step, old, |step, properties| tag_calls(&arn(step, "delivery"), properties)).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteDelivery", &json!({"id": step.id()}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step.read(call("GetDelivery", &json!({"id": step.id()}))).await?;
        let found = &found["delivery"];
        Ok(Some(json!({
            "FieldDelimiter": found["fieldDelimiter"],
            "RecordFields": found["recordFields"],
            "Tags": shown_tags(found),
        })))
    }
}

/// The warning for a resource that is not supported, once the properties that decide it are known.
fn warning_unless(is_supported: bool, declared: &Declared<'_>, deciding: &str) -> Vec<String> {
    let is_skipped = !is_supported && !has_unknown(&pick(declared.properties, deciding));
    let row = Skippable::of_type(declared.kind).filter(|_| is_skipped);
    row.map(|row| row.warning(declared.kind)).into_iter().collect()
}

/// Reads the catalog, because skipping a resource needs no permission.
fn exists<T: Document>(step: &Step<'_>, all: &Prefix<T>, name: &str) -> bool {
    step.context.stacks.store.catalog.read(|documents| documents.exists(&all.key(name)))
}

/// Skips a source or a destination, unless its deliveries would find another one of the same name.
fn skip_named<T: Document>(step: &Step<'_>, all: &Prefix<T>) -> Result<(), Error> {
    let name = step.text("Name");
    if exists(step, all, name) { Err(exists_already(step, name)) } else { skip(step) }
}

/// Creates a source or a destination. Their `Put` calls would overwrite one of the same name.
async fn create_named(step: &Step<'_>, kind: &str, input: Value) -> Result<(), Error> {
    let name = step.text("Name");
    let get = call(&format!("Get{kind}"), &json!({"name": name}));
    let exists = async || Ok(json!(if_found(step.read(get).await)?.is_some()));
    if step.remember("exists", exists).await? == true {
        return Err(exists_already(step, name));
    }
    step.change(call(&format!("Put{kind}"), &with_tags(step, input))).await?;
    step.made(name);
    Ok(())
}

/// Adds the resource's tags to a call's input. The model does not allow an empty map.
fn with_tags(step: &Step<'_>, mut input: Value) -> Value {
    input["tags"] = json!(Some(tags::of(&step.properties)).filter(|tags| !tags.is_empty()));
    input
}

fn shown_tags(found: &Value) -> Value {
    json!(tag_list(&tags::of(&json!({"Tags": found["tags"]}))))
}

fn arn(step: &Step<'_>, kind: &str) -> String {
    step.context.stacks.arn("logs", &format!("{kind}:{}", step.id()))
}
