//! The events that other services push: `SNS`, `S3`, `Cognito` and `CloudWatchLogs`.

use serde_json::{Value, json};

use super::mappings;
use super::source::{Source, queue_policy};
use crate::error::{Fault, Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, named, only_if, reference};
use crate::resource::check;

/// The properties of an `SNS` event.
pub(super) const TOPIC: &str =
    "Topic:s! Region:s FilterPolicy FilterPolicyScope SqsSubscription:bm RedrivePolicy:m";

/// Adds a subscription of the function, or of a queue that the function polls.
pub(super) fn topic(source: &Source<'_>, out: &mut Expansion) -> Result {
    let given = &source.properties;
    let mut subscription = match given["SqsSubscription"].is_set() {
        true => json!({"Protocol": "sqs", "Endpoint": queue(source, out)?}),
        false => {
            source.permit("sns", ("SourceArn", &given["Topic"]), out)?;
            json!({"Protocol": "lambda", "Endpoint": source.arn()})
        }
    };
    subscription.copy(given, "Topic>TopicArn Region FilterPolicy FilterPolicyScope RedrivePolicy");
    source.add(&source.id, "SNS::Subscription", subscription, out)
}

/// Connects the subscription's queue to the topic and the function. Returns the queue's ARN.
fn queue(source: &Source<'_>, out: &mut Expansion) -> Result<Value> {
    let (topic, own) = (&source.properties["Topic"], &source.properties["SqsSubscription"]);
    let (mut arn, mut url) = (own["QueueArn"].clone(), own["QueueUrl"].clone());
    if own.is_boolean() {
        let declared = &out.resources[named(topic).unwrap_or_default()]["Properties"];
        let fifo = out.resolve(&declared["FifoTopic"])?;
        let (id, mut queue) = (format!("{}Queue", source.id), json!({}));
        queue.put("FifoQueue", fifo.is_set().then_some(fifo));
        source.add(&id, "SQS::Queue", queue, out)?;
        (arn, url) = (attribute(&id, "Arn"), reference(&id));
    } else if !arn.is_set() || !url.is_set() {
        refuse!("No QueueARN or QueueURL provided.");
    }
    let usual = format!("{}QueuePolicy", source.id);
    let id = own["QueuePolicyLogicalId"].as_str().unwrap_or(&usual);
    source.add(id, "SQS::QueuePolicy", queue_policy(&url, &arn, &json!("*"), topic), out)?;

    let mut properties = json!({"Queue": arn, "BatchSize": 10, "Enabled": true});
    properties.copy(own, "BatchSize");
    let id = format!("{}EventSourceMapping", source.id);
    mappings::expand(&Source { id, kind: "SQS", properties, ..*source }, out).map(|()| arn)
}

/// Adds the function to the notifications of one of the template's buckets.
pub(super) fn bucket(source: &Source<'_>, out: &mut Expansion) -> Result {
    let given = &source.properties;
    let id = given["Bucket"]["Ref"].text();
    if out.resources[id]["Type"] != "AWS::S3::Bucket" {
        refuse!("S3 events must reference an S3 bucket in the same template.");
    }
    let permission = source.permit("s3", ("SourceAccount", &reference("AWS::AccountId")), out)?;
    let condition = &source.owner.attributes["Condition"];
    let mut notification = json!({"Function": source.arn()});
    notification.copy(given, "Filter");
    let work = notification.size() + condition.size() + out.resources[id].size();
    out.spend(work.saturating_mul(given["Events"].items().len() + 1))?;

    let bucket = out.resources.at(id);
    check_bucket(bucket, condition).map_err(|fault| Fault::Placed(fault.sentence(id)))?;
    if condition.is_null() {
        let mut needed = [bucket["DependsOn"].items(), &[permission.into()]].concat();
        needed.sort_by(|a, b| a.text().cmp(b.text()));
        needed.dedup();
        bucket.put("DependsOn", needed);
    } else {
        // `DependsOn` cannot be conditional, and a reference in a tag can.
        let value = json!({"Fn::If": [condition, reference(&permission), "no dependency"]});
        let tag = json!({"Key": format!("sam:ConditionalDependsOn:{permission}"), "Value": value});
        bucket.at("Properties").at("Tags").push(tag);
    }
    bucket.at("Properties").put("Tags", source.owner.propagated_tags());
    let all = bucket.at("Properties").at("NotificationConfiguration").at("LambdaConfigurations");
    for event in given["Events"].items() {
        notification.put("Event", event.clone());
        let notification = only_if(condition, notification.clone());
        if !all.items().contains(&notification) {
            all.push(notification);
        }
    }
    Ok(())
}

fn check_bucket(bucket: &Value, condition: &Value) -> Result {
    let properties = &bucket["Properties"];
    check(properties, "", "NotificationConfiguration:m")?;
    check(properties, "", if condition.is_null() { "" } else { "Tags:l" })?;
    let notifications = &properties["NotificationConfiguration"];
    if notifications.is_function() {
        refuse!(
            "NotificationConfiguration must not be an intrinsic function if an event adds to it."
        );
    }
    match notifications["LambdaConfigurations"] {
        Value::Null | Value::Array(_) => Ok(()),
        _ => refuse!("Invalid type for LambdaConfigurations. Must be a list."),
    }
}

/// Adds the function to the triggers of one of the template's user pools.
pub(super) fn user_pool(source: &Source<'_>, out: &mut Expansion) -> Result {
    let given = &source.properties;
    let id = given["UserPool"]["Ref"].text();
    if out.resources[id]["Type"] != "AWS::Cognito::UserPool" {
        refuse!("Cognito events must reference a Cognito UserPool in the same template.");
    }
    // All of a function's triggers share one permission.
    let shared = format!("{}Cognito", source.target);
    let shared = Source { id: shared, properties: Value::Null, ..*source };
    shared.permit("cognito-idp", ("SourceArn", &attribute(id, "Arn")), out)?;
    out.spend(source.arn().size().saturating_mul(given["Trigger"].items().len()))?;

    let pool = out.resources.at(id).at("Properties");
    check(pool, "", "LambdaConfig:m").map_err(|fault| Fault::Placed(fault.sentence(id)))?;
    let triggers = pool.at("LambdaConfig");
    if triggers.is_function() {
        refuse!("LambdaConfig must not be an intrinsic function if an event adds to it.");
    }
    for trigger in given["Trigger"].items() {
        let Some(name) = trigger.as_str() else {
            refuse!("Type of property 'Trigger' is invalid.")
        };
        if !triggers[name].is_null() {
            refuse!("Cognito trigger \"{name}\" defined multiple times.");
        }
        triggers.put(name, source.arn());
    }
    Ok(())
}

/// Adds a subscription filter that sends a log group's events to the function.
pub(super) fn log_group(source: &Source<'_>, out: &mut Expansion) -> Result {
    let given = &source.properties;
    let arn = format!(
        "arn:{}:logs:${{AWS::Region}}:${{AWS::AccountId}}:log-group:${{__LogGroupName__}}:*",
        out.partition
    );
    let arn = json!({"Fn::Sub": [arn, {"__LogGroupName__": given["LogGroupName"]}]});
    let permission = source.permit("logs", ("SourceArn", &arn), out)?;
    let mut properties = json!({"DestinationArn": source.arn()});
    properties.copy(given, "LogGroupName FilterPattern");
    let mut filter = source.owner.part("Logs::SubscriptionFilter", properties);
    filter.put("DependsOn", json!([permission]));
    out.add(source.owner, &source.id, filter)
}
