//! The policies of SQS queues and SNS topics, and SNS subscriptions.

use serde_json::{Value, json};

use super::kind::{ABSENT, Api, Fallback, IDENTITY, Kind, Subject, document, resource_of};
use crate::client::is_passing;
use crate::resources::services::bridges;
use crate::resources::services::calls::{Operation, json_call};
use crate::resources::services::properties::{changed_attributes, pick, require_new};
use crate::resources::services::{sns, sqs};
use crate::template::{items, members, text};
use turnpike_aws::protocol::query;
use turnpike_control::wire::{Error, if_found};

const SQS: Api = Api {
    service: sqs::SQS,
    encode: |action, input| json_call(&format!("AmazonSQS.{action}"), input),
    passing: "",
};
const SNS: Api = Api {
    service: sns::SNS,
    encode: |action, input| query::request(action, sns::VERSION, &input),
    passing: "",
};
/// The note of the queues or topics that have received the policy.
const APPLIED: &str = "#Applied";
/// The ID of the policy that a topic has if none is set.
const DEFAULT_POLICY: &str = "__default_policy_ID";
/// The properties that are attributes of a subscription, with their defaults.
const ATTRIBUTES: &[(&str, &str)] = &[
    ("DeliveryPolicy", ""),
    ("FilterPolicy", "{}"),
    ("FilterPolicyScope", "MessageAttributes"),
    ("RawMessageDelivery", "false"),
    ("RedrivePolicy", ""),
    ("ReplayPolicy", "{}"),
    ("SubscriptionRoleArn", ""),
];

/// What the four policy types have in common.
const POLICY: Kind = Kind {
    returns: "Id",
    fallback: Fallback::Reject,
    create: |it| Box::pin(create_policy(it)),
    configure: |it, old| Box::pin(apply_policy(it, old)),
    delete: |it| Box::pin(async move { clear_policies(it, items(&it.attribute(APPLIED))).await }),
    ..Kind::of(&SQS)
};
const INLINE_POLICY: Kind = Kind { fallback: Fallback::CloudControl, ..POLICY };

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::SQS::QueuePolicy",
        properties: "PolicyDocument!:json Queues!:[text]",
        ..POLICY
    },
    Kind {
        name: "AWS::SQS::QueueInlinePolicy",
        properties: "PolicyDocument!:json Queue!^",
        naming: ("Queue", 64),
        ..INLINE_POLICY
    },
    Kind {
        name: "AWS::SNS::TopicPolicy",
        api: &SNS,
        properties: "PolicyDocument!:json Topics!:[text]",
        ..POLICY
    },
    Kind {
        name: "AWS::SNS::TopicInlinePolicy",
        api: &SNS,
        properties: "PolicyDocument!:json TopicArn!^",
        naming: ("TopicArn", 64),
        ..INLINE_POLICY
    },
    Kind {
        name: "AWS::SNS::Subscription",
        properties: "DeliveryPolicy:json Endpoint^ FilterPolicy:json FilterPolicyScope Protocol!^ \
            RawMessageDelivery:bool RedrivePolicy:json Region ReplayPolicy:json \
            SubscriptionRoleArn TopicArn!^",
        resource: |it| resource_of(it.text("TopicArn")).to_owned(),
        key: |it| json!({"SubscriptionArn": it.id()}),
        actions: ["", "GetSubscriptionAttributes", "", ""],
        description: "/GetSubscriptionAttributesResult/Attributes",
        returns: "Arn=SubscriptionArn",
        drift: "FilterPolicy RawMessageDelivery RedrivePolicy",
        create: |it| Box::pin(subscribe(it)),
        update: |it, old| Box::pin(update_subscription(it, old)),
        delete: |it| Box::pin(unsubscribe(it)),
        ..Kind::of(&SNS)
    },
];

fn is_queue(it: &Subject<'_>) -> bool {
    it.kind.api.service.name == "sqs"
}

/// The URLs of the queues, or the ARNs of the topics, that are to have the policy.
fn holders(properties: &Value) -> Vec<Value> {
    let names = ["Queue", "Queues", "TopicArn", "Topics"];
    names.iter().flat_map(|name| items(&properties[name])).cloned().collect()
}

fn about_holder(it: &Subject<'_>, holder: &str, action: &str, mut input: Value) -> Operation {
    input[if is_queue(it) { "QueueUrl" } else { "TopicArn" }] = holder.into();
    let name = holder.trim_end_matches('/').rsplit(['/', ':']).next().unwrap_or_default();
    it.call_on(name, action, input)
}

async fn set_policy(it: &Subject<'_>, holder: &str, policy: &Value) -> Result<(), Error> {
    let (action, input) = match is_queue(it) {
        true => ("SetQueueAttributes", json!({"Attributes": {"Policy": policy}})),
        false => {
            ("SetTopicAttributes", json!({"AttributeName": "Policy", "AttributeValue": policy}))
        }
    };
    about_holder(it, holder, action, input).change(it).await.map(drop)
}

async fn has_policy(it: &Subject<'_>, holder: &str) -> Result<bool, Error> {
    let (action, input) = match is_queue(it) {
        true => ("GetQueueAttributes", json!({"AttributeNames": ["Policy"]})),
        false => ("GetTopicAttributes", json!({})),
    };
    let found = about_holder(it, holder, action, input).read(it).await?;
    let found = found.get("GetTopicAttributesResult").unwrap_or(&found);
    let policy = serde_json::from_str::<Value>(text(&found["Attributes"]["Policy"]));
    Ok(policy.is_ok_and(|policy| policy["Id"] != DEFAULT_POLICY))
}

/// As at AWS, only the inline types refuse to overwrite a policy.
async fn create_policy(it: &Subject<'_>) -> Result<(), Error> {
    let name = it.own_name();
    if it.kind.name.ends_with("InlinePolicy") {
        require_new(it, &name, async || has_policy(it, &name).await).await?;
    }
    it.set("Id", name.as_str());
    it.made(name);
    Ok(())
}

/// The stack keeps no notes of a failed update, so such an update removes the policy from the
/// holders that it has added. The old properties do not show which of them it has reached.
async fn apply_policy(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let before = items(&it.attribute(APPLIED)).to_vec();
    let result = Box::pin(move_policy(it, &before)).await;
    if !old.is_null() && result.as_ref().is_err_and(|error| !is_passing(error)) {
        let mut added = items(&it.attribute(APPLIED)).to_vec();
        added.retain(|holder| !before.contains(holder));
        Box::pin(clear_policies(it, &added)).await?;
    }
    result
}

async fn move_policy(it: &Subject<'_>, before: &[Value]) -> Result<(), Error> {
    let (new, policy) = (holders(&it.properties), document(&it.properties["PolicyDocument"]));
    for (at, holder) in new.iter().enumerate() {
        set_policy(it, text(holder), &policy).await?;
        it.set(APPLIED, &new[..=at]);
    }
    it.set(APPLIED, new.as_slice());
    let gone: Vec<_> = before.iter().filter(|holder| !new.contains(holder)).cloned().collect();
    clear_policies(it, &gone).await
}

async fn clear_policies(it: &Subject<'_>, holders: &[Value]) -> Result<(), Error> {
    for holder in holders.iter().map(text) {
        let policy = if is_queue(it) { String::new() } else { default_policy(holder).to_string() };
        if_found(set_policy(it, holder, &policy.into()).await)?;
    }
    Ok(())
}

/// A topic always has a policy. This one gives access only to the topic's own account.
fn default_policy(topic: &str) -> Value {
    let actions = "GetTopicAttributes SetTopicAttributes AddPermission RemovePermission \
        DeleteTopic Subscribe ListSubscriptionsByTopic Publish";
    json!({"Version": "2008-10-17", "Id": DEFAULT_POLICY, "Statement": [{
        "Sid": "__default_statement_ID",
        "Effect": "Allow",
        "Principal": {"AWS": "*"},
        "Action": actions.split_whitespace().map(|it| format!("SNS:{it}")).collect::<Vec<_>>(),
        "Resource": topic,
        "Condition": {"StringEquals": {"AWS:SourceOwner": topic.split(':').nth(4)}},
    }]})
}

fn check_region(it: &Subject<'_>) -> Result<(), Error> {
    if !["", it.region()].contains(&it.text("Region")) {
        return Err(Error::validation(
            "Turnpike does not support subscriptions to topics in another region. Declare the \
             subscription in a stack in the topic's region.",
        ));
    }
    Ok(())
}

async fn subscribe(it: &Subject<'_>) -> Result<(), Error> {
    check_region(it)?;
    let result = Box::pin(subscribe_bridged(it)).await;
    // The stack deletes only resources that have an ID.
    if result.as_ref().is_err_and(|error| !is_passing(error)) {
        bridges::close(it)
            .await
            .or_else(|error| if is_passing(&error) { Err(error) } else { Ok(()) })?;
    }
    result
}

async fn subscribe_bridged(it: &Subject<'_>) -> Result<(), Error> {
    bridges::open(it, it.text("TopicArn")).await?;
    let properties = bridges::outside(it, &it.properties);
    let mut input = pick(&properties, "Endpoint Protocol TopicArn");
    input["ReturnSubscriptionArn"] = true.into();
    let attributes = changed_attributes(&Value::Null, &properties, ATTRIBUTES);
    for ((key, value), at) in members(&attributes).zip(1..) {
        input[format!("Attributes.entry.{at}")] = json!({"key": key, "value": value});
    }
    // Subscribing again returns the existing subscription.
    let response = match it.call("Subscribe", input).change(it).await {
        Err(error) if error.parts().0 == 404 && is_foreign_to_emulator(it).await => {
            it.warn("The emulator lacks this other account's topic, so no messages will arrive.");
            let arn = format!("{}:{}", it.text("TopicArn"), it.token("subscription"));
            it.set(ABSENT, true);
            it.set("Arn", arn.as_str());
            json!({"SubscribeResult": {"SubscriptionArn": arn}})
        }
        response => response?,
    };
    it.made(text(&response["SubscribeResult"]["SubscriptionArn"]));
    it.set(IDENTITY, it.id());
    Ok(())
}

/// Whether the topic is in neither the cluster's account nor its emulator's, as AWS's public topics are.
async fn is_foreign_to_emulator(it: &Subject<'_>) -> bool {
    let control = &it.context.stacks.control;
    let account = it.text("TopicArn").split(':').nth(4).unwrap_or_default();
    control.settings.forwards
        && account != control.settings.account
        && control.aws.outside_account("sns", it.region()).await.as_deref() != Some(account)
}

async fn update_subscription(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    check_region(it)?;
    bridges::open(it, it.text("TopicArn")).await?;
    let (old, new) = (bridges::outside(it, old), bridges::outside(it, &it.properties));
    let attributes = changed_attributes(&old, &new, ATTRIBUTES);
    let mut attributes: Vec<_> = members(&attributes).collect();
    // A nested filter policy is valid only while the scope is the body.
    if it.text("FilterPolicyScope") == "MessageBody" {
        attributes.reverse();
    }
    for (name, value) in attributes.into_iter().filter(|_| it.attribute(ABSENT) != true) {
        let input = json!({"AttributeName": name, "AttributeValue": value});
        it.perform("SetSubscriptionAttributes", input).await?;
    }
    Ok(())
}

/// An unconfirmed subscription cannot be deleted. It expires.
async fn unsubscribe(it: &Subject<'_>) -> Result<(), Error> {
    if it.describe().await?["PendingConfirmation"] == "true" {
        return Ok(());
    }
    it.perform("Unsubscribe", json!({})).await
}
