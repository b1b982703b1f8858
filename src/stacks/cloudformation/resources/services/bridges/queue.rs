//! The SQS queues through which outside services reach functions.
//!
//! A template does not declare these queues, so their calls are authorized by the caller's
//! permission for the rule, topic or bucket, not by permissions for SQS.

use serde_json::{Value, json};

use super::sources;
use crate::handler::Step;
use crate::resources::services::calls::{Operation, Service, json_call};
use crate::resources::services::sqs::SQS;
use crate::template::text;
use turnpike_control::wire::{Error, if_found};
use turnpike_events::triggers::{QUEUE_PREFIX, Target, Trigger};
use turnpike_identity::sigv4::hex_sha256;

const FOR_RULES: Service = Service { actions: "events", ..SQS };
const FOR_TOPICS: Service = Service { actions: "sns", ..SQS };
const FOR_BUCKETS: Service = Service { actions: "s3", ..SQS };

/// The calls of SQS for one trigger.
struct Calls {
    service: &'static Service,
    /// The action that the caller must be allowed on the source.
    action: &'static str,
    source: String,
}

impl Calls {
    fn new(step: &Step<'_>, trigger: &Trigger, is_deletion: bool) -> Self {
        let (service, change, deletion) = match step.kind.as_str() {
            sources::RULE => (&FOR_RULES, "PutTargets", "DeleteRule"),
            sources::TOPIC => (&FOR_TOPICS, "Subscribe", "DeleteTopic"),
            sources::SUBSCRIPTION => (&FOR_TOPICS, "Subscribe", "Unsubscribe"),
            sources::BUCKET => (&FOR_BUCKETS, "PutBucketNotification", "DeleteBucket"),
            _ => (&FOR_BUCKETS, "PutBucketNotification", "PutBucketNotification"),
        };
        let action = if is_deletion { deletion } else { change };
        Self { service, action, source: sources::in_own_account(step, &trigger.source) }
    }

    fn call(&self, operation: &str, input: Value) -> Operation {
        let request = json_call(&format!("AmazonSQS.{operation}"), input);
        Operation::outside(self.service, request, self.action, self.source.clone())
    }
}

/// Gives each target a queue, if the source has events other than its schedule.
pub(super) async fn create_all(step: &Step<'_>, trigger: &mut Trigger) -> Result<(), Error> {
    if trigger.targets.is_empty() || !sources::has_events(&step.kind, &step.properties) {
        return Ok(());
    }
    if FOR_RULES.endpoint(step.context.stacks).is_err() {
        step.warn(
            "Its events will not reach the cluster's functions, because they need an SQS queue as \
             a bridge. Set AWS_ENDPOINT_URL_SQS on every node, and create the resource again.",
        );
        return Ok(());
    }
    let (settings, owner) = (trigger.clone(), step.attribute(super::TRIGGER));
    let calls = Calls::new(step, &settings, false);
    for target in &mut trigger.targets {
        let hash = hex_sha256(format!("{owner} {} {}", target.id, target.function).as_bytes());
        let name = format!("{QUEUE_PREFIX}{hash:.32}");
        let creation = calls.call("CreateQueue", json!({"QueueName": name}));
        let created = creation.waiting_out("QueueDeletedRecently").change(step).await?;
        let url = &created["QueueUrl"];
        let input = json!({"QueueUrl": url, "AttributeNames": ["QueueArn"]});
        let found = calls.call("GetQueueAttributes", input).once_found(step).await?;
        let arn = text(&found["Attributes"]["QueueArn"]);
        target.queue = Some(arn.to_owned());
        let input = json!({"QueueUrl": url, "Attributes": {"Policy": policy(&settings, arn)}});
        calls.call("SetQueueAttributes", input).change(step).await?;
    }
    Ok(())
}

/// A queue policy that allows only the trigger's source to send messages.
fn policy(trigger: &Trigger, queue: &str) -> String {
    let mut condition = json!({"ArnEquals": {"aws:SourceArn": trigger.source}});
    if trigger.service() == "s3" {
        // A bucket's ARN has no account, and another account can reuse its name.
        condition["StringEquals"] = json!({"aws:SourceAccount": queue.split(':').nth(4)});
    }
    let statement = json!({
        "Sid": "TurnpikeBridge",
        "Effect": "Allow",
        "Principal": {"Service": trigger.principal()},
        "Action": "sqs:SendMessage",
        "Resource": queue,
        "Condition": condition,
    });
    json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()
}

/// Deletes a target's queue, if it exists. `is_deletion` means that the source is being deleted.
pub(super) async fn delete(
    step: &Step<'_>,
    trigger: &Trigger,
    target: &Target,
    is_deletion: bool,
) -> Result<(), Error> {
    let Some(arn) = &target.queue else { return Ok(()) };
    let calls = Calls::new(step, trigger, is_deletion);
    let probe = calls.call("GetQueueUrl", json!({"QueueName": arn.rsplit(':').next()}));
    let Some(found) = if_found(probe.read(step).await)? else { return Ok(()) };
    let deletion = calls.call("DeleteQueue", json!({"QueueUrl": found["QueueUrl"]}));
    if_found(deletion.change(step).await).map(drop)
}
