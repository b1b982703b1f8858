//! Sends the record of a failed or completed delivery to a queue or a topic.

use crate::remote::{Failure, Remote};
use crate::source::{Kind, Resource};
use crate::sqs::{Attribute, Queue};
use turnpike_aws::client::Input;

/// Sends a message to the SQS queue or the SNS topic with this ARN.
pub async fn send(remote: &Remote, arn: &str, body: &str) -> Result<(), Failure> {
    send_with(remote, arn, body, &[]).await
}

/// Sends a message with attributes to the SQS queue or the SNS topic with this ARN.
pub(crate) async fn send_with(
    remote: &Remote,
    arn: &str,
    body: &str,
    attributes: &[Attribute],
) -> Result<(), Failure> {
    let Some(topic) = Resource::parse(arn).filter(|it| it.kind == Kind::Topic) else {
        return Queue::new(remote.clone(), arn)?.send(body, attributes).await;
    };
    let form = [("TopicArn", arn), ("Message", body)];
    let mut form = form.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    for ((name, kind, value), at) in attributes.iter().zip(1..) {
        let entry =
            [("Name", *name), ("Value.DataType", *kind), ("Value.StringValue", value.as_str())];
        let field = |(part, text): (_, &str)| {
            (format!("MessageAttributes.entry.{at}.{part}"), text.to_owned())
        };
        form.extend(entry.map(field));
    }
    remote.fetch("sns", &topic.region, "Publish", Input::Form("Publish", form)).await.map(drop)
}
