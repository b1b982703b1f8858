//! One event, and the resources that all kinds of events need.

use serde_json::{Value, json};

use crate::error::{Fault, Result};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, reference};
use crate::resource::Resource;

/// An event whose shape is checked.
pub(super) struct Source<'a> {
    /// The function or the state machine.
    pub owner: &'a Resource,
    /// The logical ID of the owner or its alias.
    pub target: &'a str,
    /// The logical ID of its main resource.
    pub id: String,
    pub kind: &'a str,
    pub properties: Value,
}

impl Source<'_> {
    /// The ARN of the target.
    pub(super) fn arn(&self) -> Value {
        match self.owner.is_function() && self.target == self.owner.id {
            true => attribute(self.target, "Arn"),
            false => reference(self.target),
        }
    }

    /// Adds a resource. `kind` lacks its `AWS::`.
    pub(super) fn add(
        &self,
        id: &str,
        kind: &str,
        mut properties: Value,
        out: &mut Expansion,
    ) -> Result {
        if matches!(kind, "IAM::Role" | "SQS::Queue") {
            properties.put("Tags", self.owner.propagated_tags());
        }
        out.add(self.owner, id, self.owner.part(kind, properties))
    }

    /// Lets a service invoke the function, if `key` has this value. Returns the logical ID.
    pub(super) fn permit(
        &self,
        service: &str,
        (key, value): (&str, &Value),
        out: &mut Expansion,
    ) -> Result<String> {
        let id = format!("{}Permission", self.id);
        let permission = json!({
            "Action": "lambda:InvokeFunction",
            "FunctionName": reference(self.target),
            "Principal": format!("{service}.amazonaws.com"),
            key: value,
        });
        self.add(&id, "Lambda::Permission", permission, out).map(|()| id)
    }

    /// Places a fault in this event. AWS calls the event by its key or by its logical ID.
    pub(super) fn blame(&self, name: &str, fault: Fault) -> Fault {
        match fault {
            Fault::Here(text) if !self.owner.is_function() => {
                Fault::Placed(format!("Event with id [{name}] is invalid. {text}"))
            }
            fault => fault.in_event(&self.owner.id, name),
        }
    }

    /// A fault of this event, which AWS reports under the event's logical ID.
    pub(super) fn fault(&self, text: &str) -> Fault {
        self.blame(&self.id, Fault::Here(text.into()))
    }
}

/// The properties of a policy that lets `principal` send the messages of `source` to a queue.
pub(super) fn queue_policy(url: &Value, arn: &Value, principal: &Value, source: &Value) -> Value {
    let statement = json!({
        "Action": "sqs:SendMessage",
        "Effect": "Allow",
        "Principal": principal,
        "Resource": arn,
        "Condition": {"ArnEquals": {"aws:SourceArn": source}},
    });
    json!({"PolicyDocument": {"Version": "2012-10-17", "Statement": [statement]}, "Queues": [url]})
}
