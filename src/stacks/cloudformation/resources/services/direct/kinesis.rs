//! Kinesis streams and their consumers.

use serde_json::{Value, json};

use super::kind::{Api, Kind, Subject, Tagging, resource_of};
use crate::resources::services::calls::{Service, json_1_1_call};
use crate::resources::services::properties::{merged, pick};
use crate::template::{items, text};
use turnpike_control::wire::Error;

const API: Api = Api {
    service: Service { name: "kinesis", actions: "kinesis", setting: "AWS_ENDPOINT_URL_KINESIS" },
    encode: |action, input| json_1_1_call(&format!("Kinesis_20131202.{action}"), input),
    passing: "ResourceInUseException",
};
/// The metrics that `ALL` stands for.
const METRICS: &str = "IncomingBytes IncomingRecords IteratorAgeMilliseconds OutgoingBytes \
    OutgoingRecords ReadProvisionedThroughputExceeded WriteProvisionedThroughputExceeded";

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::Kinesis::Stream",
        properties: "DesiredShardLevelMetrics:[text] MaxRecordSizeInKiB:int Name^ \
            RetentionPeriodHours:int ShardCount:int StreamEncryption:{EncryptionType KeyId} \
            StreamModeDetails:{StreamMode} Tags:tags",
        naming: ("Name", 128),
        resource: |it| format!("stream/{}", it.own_name()),
        key: |it| json!({"StreamName": it.own_name()}),
        actions: ["CreateStream", "DescribeStreamSummary", "", "DeleteStream"],
        description: "/StreamDescriptionSummary",
        returns: "Arn=StreamARN",
        status: "StreamStatus",
        lingers: true,
        drift: "RetentionPeriodHours ShardCount=OpenShardCount StreamModeDetails",
        tagging: Some(&Tagging {
            set: |it, tags| it.about("AddTagsToStream", json!({"Tags": tags})),
            unset: |it, keys| it.about("RemoveTagsFromStream", json!({"TagKeys": keys})),
        }),
        create: |it| {
            let input =
                json!({"StreamName": it.own_name(), "StreamModeDetails": mode(&it.properties)});
            let sizes = pick(&it.properties, "MaxRecordSizeInKiB ShardCount");
            Box::pin(it.create_named(merged(input, &sizes)))
        },
        configure: |it, old| Box::pin(configure(it, old)),
        delete: |it| Box::pin(it.perform("DeleteStream", json!({"EnforceConsumerDeletion": true}))),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Kinesis::StreamConsumer",
        properties: "ConsumerName!^ StreamARN!^",
        naming: ("ConsumerName", 128),
        resource: |it| resource_of(it.text("StreamARN")).to_owned(),
        key: |it| match it.attribute("ConsumerARN") {
            Value::Null => pick(&it.properties, "ConsumerName StreamARN"),
            arn => json!({"ConsumerARN": arn}),
        },
        actions: [
            "RegisterStreamConsumer",
            "DescribeStreamConsumer",
            "",
            "DeregisterStreamConsumer",
        ],
        description: "/ConsumerDescription",
        returns: "Ref=ConsumerARN ConsumerARN ConsumerCreationTimestamp ConsumerName \
            ConsumerStatus StreamARN",
        status: "ConsumerStatus",
        lingers: true,
        ..Kind::of(&API)
    },
];

fn mode(properties: &Value) -> Value {
    let default = if properties["ShardCount"].is_null() { "ON_DEMAND" } else { "PROVISIONED" };
    json!({"StreamMode": properties["StreamModeDetails"]["StreamMode"].as_str().unwrap_or(default)})
}

/// Kinesis accepts one change at a time, and rejects a change that is already in effect.
async fn configure(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let before = it.remember("before", async || it.describe().await).await?;
    let is_done =
        |now: &Value, (pointer, value): &(&str, Value)| now.pointer(pointer) == Some(value);
    for (action, input, effect) in changes(old, &it.properties, &before) {
        let input = match action {
            "UpdateStreamMode" | "UpdateMaxRecordSize" => {
                merged(json!({"StreamARN": it.attribute("Arn")}), &input)
            }
            _ => merged((it.kind.key)(it), &input),
        };
        let find = async || Ok(Some(it.settle().await?).filter(|now| is_done(now, &effect)));
        it.call(action, input).change_unless(it, find).await?;
        it.settle().await?;
    }
    Ok(())
}

/// An action, its input, and its effect: a JSON pointer into the description, with its new value.
type Change = (&'static str, Value, (&'static str, Value));

/// The calls for the properties that differ both from the old ones and from the `actual` stream.
fn changes(old: &Value, new: &Value, actual: &Value) -> Vec<Change> {
    let (mut all, differs) = (Vec::new(), |name: &str| old[name] != new[name]);
    let number = |value: &Value, default| value.as_i64().unwrap_or(default);
    if !old.is_null() && mode(old) != mode(new) && actual["StreamModeDetails"] != mode(new) {
        let input = json!({"StreamModeDetails": mode(new)});
        all.push(("UpdateStreamMode", input, ("/StreamModeDetails", mode(new))));
    }
    let mut count = number(&actual["OpenShardCount"], 1).max(1);
    let wanted = number(&new["ShardCount"], count).max(1);
    // One call can at most double or halve the number of shards.
    while !old.is_null() && differs("ShardCount") && count != wanted {
        count = wanted.clamp(count - count / 2, count.saturating_mul(2));
        let input = json!({"TargetShardCount": count, "ScalingType": "UNIFORM_SCALING"});
        all.push(("UpdateShardCount", input, ("/OpenShardCount", count.into())));
    }
    let [hours, had] = [new, actual].map(|it| number(&it["RetentionPeriodHours"], 24));
    if differs("RetentionPeriodHours") && hours != had {
        let action = match hours > had {
            true => "IncreaseStreamRetentionPeriod",
            false => "DecreaseStreamRetentionPeriod",
        };
        let input = json!({"RetentionPeriodHours": hours});
        all.push((action, input, ("/RetentionPeriodHours", hours.into())));
    }
    let [size, had] = [new, actual].map(|it| number(&it["MaxRecordSizeInKiB"], 1024));
    if !old.is_null() && differs("MaxRecordSizeInKiB") && size != had {
        let input = json!({"MaxRecordSizeInKiB": size});
        all.push(("UpdateMaxRecordSize", input, ("/MaxRecordSizeInKiB", size.into())));
    }
    let (wanted, had) = (&new["StreamEncryption"], pick(actual, "EncryptionType KeyId"));
    if differs("StreamEncryption") && wanted.is_null() && had["EncryptionType"] == "KMS" {
        all.push(("StopStreamEncryption", had, ("/EncryptionType", "NONE".into())));
    } else if differs("StreamEncryption") && !wanted.is_null() && *wanted != had {
        all.push(("StartStreamEncryption", wanted.clone(), ("/KeyId", wanted["KeyId"].clone())));
    }
    let [old, new] = [old, new].map(metrics);
    for (action, these, those) in
        [("DisableEnhancedMonitoring", &old, &new), ("EnableEnhancedMonitoring", &new, &old)]
    {
        let names: Vec<_> = these.iter().filter(|name| !those.contains(name)).collect();
        // These two calls can be repeated, so nothing has to show their effect.
        let change = (action, json!({"ShardLevelMetrics": names}), ("", Value::Null));
        all.extend((!names.is_empty()).then_some(change));
    }
    all
}

fn metrics(properties: &Value) -> Vec<&str> {
    let names: Vec<_> = items(&properties["DesiredShardLevelMetrics"]).iter().map(text).collect();
    if names.contains(&"ALL") { METRICS.split_whitespace().collect() } else { names }
}
