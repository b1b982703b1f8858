//! The events that Lambda polls for: `SQS`, `Kinesis` and `DynamoDB`.

use serde_json::{Value, json};

use super::source::Source;
use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, reference};
use crate::policies;

/// The properties of all three, other than the source.
pub(super) const SHAPE: &str = "BatchSize:n StartingPosition StartingPositionTimestamp Enabled:b \
    MaximumBatchingWindowInSeconds:n MaximumRetryAttempts:n BisectBatchOnFunctionError:b \
    MaximumRecordAgeInSeconds:n DestinationConfig:m ParallelizationFactor:n \
    TumblingWindowInSeconds:n FunctionResponseTypes:l FilterCriteria:m KmsKeyArn ScalingConfig:m \
    ProvisionedPollerConfig:m MetricsConfig:m LoggingConfig:m SourceAccessConfigurations:l";

/// Adds the mapping, and lets the function's generated role read the source.
pub(super) fn expand(source: &Source<'_>, out: &mut Expansion) -> Result {
    let mut mapping = json!({"FunctionName": reference(source.target)});
    for (name, value) in source.properties.members() {
        let is_source = name == "Queue" || name == "Stream";
        mapping.put(if is_source { "EventSourceArn" } else { name }, value.clone());
    }
    let filters = &mapping["FilterCriteria"];
    if !filters.is_function() && filters.members().any(|(key, _)| key != "Filters") {
        refuse!("FilterCriteria field has a wrong format");
    }
    let inline = failure_policy(source, &mut mapping)?;
    source.add(&source.id, "Lambda::EventSourceMapping", mapping, out)?;

    let kind = if source.kind == "SQS" { "SQSQueue" } else { source.kind };
    let path = format!("service-role/AWSLambda{kind}ExecutionRole");
    let managed = Value::from(format!("arn:{}:iam::aws:policy/{path}", out.partition));
    let id = format!("{}Role", source.owner.id);
    if out.types.contains_key(&id) || out.resources[&id].is_null() {
        return Ok(());
    }
    out.spend(out.resources[&id].size())?;
    let role = out.resources.at(&id).at("Properties");
    if !role["ManagedPolicyArns"].items().contains(&managed) {
        role.at("ManagedPolicyArns").push(managed);
    }
    let is_new = |policy: &Value| {
        role["Policies"].items().iter().all(|it| it["PolicyDocument"] != policy["PolicyDocument"])
    };
    if let Some(policy) = inline.filter(is_new) {
        role.at("Policies").push(policy);
    }
    Ok(())
}

/// Takes the `Type` out of the destination of failures, and returns the policy that it calls for.
fn failure_policy(source: &Source<'_>, mapping: &mut Value) -> Result<Option<Value>> {
    if !mapping["DestinationConfig"].is_set() {
        return Ok(None);
    }
    let failure = mapping.at("DestinationConfig").at("OnFailure");
    if !failure.is_object() {
        return Err(source.fault("Property 'DestinationConfig.OnFailure' should be a map."));
    }
    let kind = failure.remove("Type");
    let actions = match kind.text() {
        _ if !kind.is_set() || kind == "Kafka" => return Ok(None),
        "SQS" => "sqs:SendMessage",
        "SNS" => "sns:publish",
        "S3" => "s3:PutObject",
        _ => {
            let text = "The only valid values for 'Type' are 'SQS', 'SNS', 'S3', and 'Kafka'";
            return Err(source.fault(text));
        }
    };
    let name = format!("{}{}Policy", source.id, kind.text());
    Ok(Some(policies::inline(&name, actions, &failure["Destination"])))
}
