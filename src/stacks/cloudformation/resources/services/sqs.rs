//! `AWS::SQS::Queue`, outside the cluster.

use serde_json::{Value, json};

use super::calls::{Operation, Service, json_call, retag};
use super::properties::{
    changed_attributes, fifo_name, from_attributes, merged, repeat_as_attributes,
};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::tags;
use crate::template::text;
use turnpike_control::wire::{Error, tag_list};

pub(super) const SQS: Service =
    Service { name: "sqs", actions: "sqs", setting: "AWS_ENDPOINT_URL_SQS" };

/// The properties that are attributes of a queue, with their defaults.
const DEFAULTS: &[(&str, &str)] = &[
    ("ContentBasedDeduplication", "false"),
    ("DeduplicationScope", "queue"),
    ("DelaySeconds", "0"),
    ("FifoThroughputLimit", "perQueue"),
    ("KmsDataKeyReusePeriodSeconds", "300"),
    ("KmsMasterKeyId", ""),
    ("MaximumMessageSize", "1048576"),
    ("MessageRetentionPeriod", "345600"),
    ("ReceiveMessageWaitTimeSeconds", "0"),
    ("RedriveAllowPolicy", ""),
    ("RedrivePolicy", ""),
    ("SqsManagedSseEnabled", "true"),
    ("VisibilityTimeout", "30"),
];

pub(crate) struct Queue;

impl Handler for Queue {
    const NAME: &str = "AWS::SQS::Queue";
    const PROPERTIES: &str = "ContentBasedDeduplication:bool DeduplicationScope DelaySeconds:int \
        FifoQueue^:bool FifoThroughputLimit KmsDataKeyReusePeriodSeconds:int KmsMasterKeyId \
        MaximumMessageSize:int MessageRetentionPeriod:int QueueName^ \
        ReceiveMessageWaitTimeSeconds:int RedriveAllowPolicy:json RedrivePolicy:json \
        SqsManagedSseEnabled:bool Tags:tags VisibilityTimeout:int";
    const ATTRIBUTES: &str = "Arn ContentBasedDeduplication DeduplicationScope DelaySeconds \
        FifoQueue FifoThroughputLimit KmsDataKeyReusePeriodSeconds KmsMasterKeyId \
        MaximumMessageSize MessageRetentionPeriod QueueName QueueUrl \
        ReceiveMessageWaitTimeSeconds SqsManagedSseEnabled VisibilityTimeout";
    const REFRESHES: bool = true;

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        SQS.check(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (name, tags) = (fifo_name(step, "Queue", 80), tags::of(&step.properties));
        step.set("QueueName", name.as_str());
        let mut attributes = changes(&Value::Null, &step.properties);
        if step.properties["FifoQueue"] == true {
            attributes["FifoQueue"] = "true".into();
        }
        let input = json!({"QueueName": name, "Attributes": attributes, "tags": tags});
        let probe = call(step, "GetQueueUrl", json!({"QueueName": name}));
        // SQS blocks the name of a deleted queue for 60 seconds.
        let creation = call(step, "CreateQueue", input).waiting_out("QueueDeletedRecently");
        creation.create(step, &name, probe.clone()).await?;
        step.made(text(&probe.once_found(step).await?["QueueUrl"]));
        step.set("QueueUrl", step.id());
        step.set("Arn", describe(step).once_found(step).await?["Attributes"]["QueueArn"].clone());
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        let attributes = changes(old, &step.properties);
        if attributes != json!({}) {
            about(step, "SetQueueAttributes", json!({"Attributes": attributes}))
                .change(step)
                .await?;
        }
        retag(
            step,
            old,
            |tags| about(step, "TagQueue", json!({"Tags": tags})),
            |keys| about(step, "UntagQueue", json!({"TagKeys": keys})),
        )
        .await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        about(step, "DeleteQueue", json!({})).change(step).await.map(drop)
    }

    async fn refresh(step: &Step<'_>) -> Result<(), Error> {
        repeat_as_attributes(step, "FifoQueue", DEFAULTS);
        Ok(())
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let mut actual = from_attributes(step, &describe(step).read(step).await?, DEFAULTS);
        actual["Tags"] =
            tag_list(&tags::of(&about(step, "ListQueueTags", json!({})).read(step).await?));
        Ok(Some(actual))
    }
}

fn call(step: &Step<'_>, action: &str, input: Value) -> Operation {
    let arn = step.arn("sqs", text(&step.attribute("QueueName")));
    Operation::outside(&SQS, json_call(&format!("AmazonSQS.{action}"), input), action, arn)
}

fn about(step: &Step<'_>, action: &str, input: Value) -> Operation {
    call(step, action, merged(input, &json!({"QueueUrl": step.id()})))
}

fn describe(step: &Step<'_>) -> Operation {
    about(step, "GetQueueAttributes", json!({"AttributeNames": ["All"]}))
}

/// They are set together, since some depend on others. A queue has one kind of encryption at most.
fn changes(old: &Value, new: &Value) -> Value {
    let has_key = |properties: &Value| !text(&properties["KmsMasterKeyId"]).is_empty();
    let mut all = changed_attributes(old, new, DEFAULTS);
    if !old.is_null()
        && new["SqsManagedSseEnabled"].is_null()
        && (has_key(old) != has_key(new) || !old["SqsManagedSseEnabled"].is_null())
    {
        all["SqsManagedSseEnabled"] = (!has_key(new)).to_string().into();
    }
    all
}
