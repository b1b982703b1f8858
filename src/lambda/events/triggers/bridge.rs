//! Consumes the queue to which an outside service sends a target's events, and gives each event the
//! form in which that service invokes functions.

use serde_json::{Value, json};

use super::invoker::{Invoker, Rejection};
use super::trigger::{Target, Trigger};
use crate::{Lease, Remote, sqs};
use turnpike_catalog::Edit;

/// Runs until the lease is ending. A message is deleted after the cluster has stored its event.
pub(super) async fn run(invoker: Invoker<'_>, queue: &str, lease: &Lease) {
    let handle = async |message: &sqs::Message| {
        let reason = match event_of(invoker.trigger, invoker.target, &message.body) {
            Ok(None) => return Ok(()),
            Ok(Some(event)) => match invoker.invoke(event, Edit::new).await {
                Ok(()) => return Ok(()),
                Err(Rejection::Temporary(reason)) => return Err(reason),
                Err(Rejection::Permanent(reason)) => reason,
            },
            Err(reason) => reason,
        };
        invoker.give_up(&message.body, &reason).await
    };
    sqs::consume(Remote::new(&invoker.services.aws, None), queue, lease, handle).await;
}

/// The function's input for a message. Returns `None` for messages that functions don't receive.
fn event_of(trigger: &Trigger, target: &Target, body: &str) -> Result<Option<String>, String> {
    let message = serde_json::from_str::<Value>(body).ok().filter(Value::is_object);
    let mut message = message.ok_or("the message in the bridge's queue is not a JSON object")?;
    Ok(match trigger.service() {
        "sns" => (message["Type"] == "Notification").then(|| sns_event(&message).to_string()),
        // S3 also sends a test message when notifications are configured.
        // Unlike S3, moto escapes the slashes in keys.
        "s3" => message["Records"].is_array().then(|| body.replace("%2F", "/")),
        // A rule with a pattern and a schedule: the cluster has fired this tick itself.
        _ if trigger.schedule.is_some()
            && message["detail-type"] == "Scheduled Event"
            && message["resources"][0] == *trigger.source =>
        {
            None
        }
        _ => {
            // moto leaves the account out of the events that it sends to queues.
            if message["account"].is_null() {
                message["account"] = trigger.field(4).into();
            }
            Some(target.input.apply(&trigger.source, &message)?)
        }
    })
}

fn sns_event(message: &Value) -> Value {
    let same = "Type MessageId TopicArn Subject Message Timestamp SignatureVersion Signature";
    let mut sns: Value = same.split(' ').map(|name| (name, message[name].clone())).collect();
    sns["SigningCertUrl"] = message["SigningCertURL"].clone();
    sns["UnsubscribeUrl"] = message["UnsubscribeURL"].clone();
    sns["MessageAttributes"] = message.get("MessageAttributes").cloned().unwrap_or(json!({}));
    let link = message["UnsubscribeURL"].as_str().unwrap_or_default();
    let subscription = link.split_once("SubscriptionArn=").unwrap_or_default().1;
    json!({"Records": [{
        "EventSource": "aws:sns",
        "EventVersion": "1.0",
        "EventSubscriptionArn": subscription,
        "Sns": sns,
    }]})
}
