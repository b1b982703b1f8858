//! `AWS::SNS::Topic`, outside the cluster.

use serde_json::{Value, json};

use super::bridges;
use super::calls::{Operation, Part, Service, listed_tags, update};
use super::properties::{
    changed_attributes, fifo_name, from_attributes, ignored, merged, pick, refuse,
    repeat_as_attributes, require_new, shown,
};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::template::{items, members, text};
use turnpike_aws::protocol::query;
use turnpike_control::wire::Error;

pub(super) const SNS: Service =
    Service { name: "sns", actions: "sns", setting: "AWS_ENDPOINT_URL_SNS" };
/// The version of its query API.
pub(super) const VERSION: &str = "2010-03-31";
/// Maximum number of pages of a list that are read. Each has 100 items.
const MAX_PAGES: usize = 1000;

/// The properties that are attributes of a topic, with their defaults.
const DEFAULTS: &[(&str, &str)] = &[
    ("ArchivePolicy", "{}"),
    ("ContentBasedDeduplication", "false"),
    ("DisplayName", ""),
    ("FifoThroughputScope", "Topic"),
    ("KmsMasterKeyId", ""),
    ("MaximumMessageSize", "262144"),
    ("SignatureVersion", "1"),
    ("TracingConfig", "PassThrough"),
];

pub(crate) struct Topic;

impl Handler for Topic {
    const NAME: &str = "AWS::SNS::Topic";
    const PROPERTIES: &str = "ArchivePolicy:json ContentBasedDeduplication:bool \
        DataProtectionPolicy:json DeliveryStatusLogging:json DisplayName FifoThroughputScope \
        FifoTopic^:bool KmsMasterKeyId MaximumMessageSize:int SignatureVersion \
        Subscription:[{Endpoint! Protocol!}] Tags:tags TopicName^ TracingConfig";
    const ATTRIBUTES: &str = "ContentBasedDeduplication DisplayName FifoThroughputScope FifoTopic \
        KmsMasterKeyId SignatureVersion TopicArn TopicName TracingConfig";
    const REFRESHES: bool = true;

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        SNS.check(stacks, declared).and_then(|()| refuse(declared, "DataProtectionPolicy"))
    }

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        ignored(declared, "DeliveryStatusLogging", "deliveries are not logged")
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = fifo_name(step, "Topic", 256);
        step.set("TopicName", name.as_str());
        // A topic can't be asked for by its name, and its account need not be the cluster's.
        let is_it = |topic: &Value| text(&topic["TopicArn"]).ends_with(&format!(":{name}"));
        let exists = async || Ok(find(step, "ListTopics", "Topics", &is_it).await?.is_some());
        require_new(step, &name, exists).await?;
        let mut attributes = changed_attributes(&Value::Null, &step.properties, DEFAULTS);
        if step.properties["FifoTopic"] == true {
            attributes["FifoTopic"] = "true".into();
        }
        let mut input = json!({"Name": name, "Tags": step.properties["Tags"]});
        for ((key, value), at) in members(&attributes).zip(1..) {
            input[format!("Attributes.entry.{at}")] = json!({"key": key, "value": value});
        }
        step.made(text(
            &call(step, "CreateTopic", input).change(step).await?["CreateTopicResult"]["TopicArn"],
        ));
        step.set("TopicArn", step.id());
        subscribe(step, &Value::Null).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        for (name, value) in members(&changed_attributes(old, &step.properties, DEFAULTS)) {
            let input = json!({"AttributeName": name, "AttributeValue": value});
            call(step, "SetTopicAttributes", input).change(step).await?;
        }
        update(step, old, parts).await?;
        subscribe(step, old).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        bridges::close(step).await?;
        call(step, "DeleteTopic", json!({})).change(step).await.map(drop)
    }

    async fn refresh(step: &Step<'_>) -> Result<(), Error> {
        repeat_as_attributes(step, "FifoTopic", DEFAULTS);
        Ok(())
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = call(step, "GetTopicAttributes", json!({})).read(step).await?;
        let actual = from_attributes(step, &found["GetTopicAttributesResult"], DEFAULTS);
        let found = call(step, "ListTagsForResource", json!({})).read(step).await?;
        Ok(Some(merged(actual, &shown(&found["ListTagsForResourceResult"], "Tags"))))
    }
}

/// A call about the step's topic.
fn call(step: &Step<'_>, action: &str, mut input: Value) -> Operation {
    match action {
        "CreateTopic" | "ListTopics" | "Unsubscribe" => {}
        _ if action.ends_with("Resource") => input["ResourceArn"] = step.id().into(),
        _ => input["TopicArn"] = step.id().into(),
    }
    let request = query::request(action, VERSION, &input);
    Operation::outside(&SNS, request, action, step.arn("sns", text(&step.attribute("TopicName"))))
}

/// The first wanted item of a list.
async fn find(
    step: &Step<'_>,
    action: &str,
    list: &str,
    is_wanted: &dyn Fn(&Value) -> bool,
) -> Result<Option<Value>, Error> {
    let mut page = Value::Null;
    for _ in 0..MAX_PAGES {
        let response = call(step, action, pick(&page, "NextToken")).read(step).await?;
        page = response[format!("{action}Result")].clone();
        let found = items(&page[list]).iter().find(|item| is_wanted(item));
        if found.is_some() || page["NextToken"].is_null() {
            return Ok(found.cloned());
        }
    }
    Err(Error::limit_exceeded(format!("{action} returned more than {MAX_PAGES} pages.")))
}

async fn subscribe(step: &Step<'_>, old: &Value) -> Result<(), Error> {
    bridges::open(step, &step.id()).await?;
    let (old, new) = (bridges::outside(step, old), bridges::outside(step, &step.properties));
    let (old, new) = (items(&old["Subscription"]), items(&new["Subscription"]));
    for added in new.iter().filter(|it| !old.contains(it)) {
        call(step, "Subscribe", added.clone()).change(step).await?;
    }
    for gone in old.iter().filter(|it| !new.contains(it)) {
        // One that is not confirmed has no ARN, and expires.
        let is_it = |it: &Value| {
            pick(it, "Endpoint Protocol") == *gone
                && text(&it["SubscriptionArn"]).starts_with("arn:")
        };
        if let Some(found) = find(step, "ListSubscriptionsByTopic", "Subscriptions", &is_it).await?
        {
            call(step, "Unsubscribe", pick(&found, "SubscriptionArn")).change(step).await?;
        }
    }
    bridges::prune(step).await
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let of_resource = |action: &str, input| call(step, action, input);
    listed_tags(properties, ["TagResource", "UntagResource"], &of_resource)
}
