//! The outcome of an event, as destinations and dead-letter queues receive it.
//!
//! Source: "Capturing records of Lambda asynchronous invocations" in Lambda's developer guide.

use bytes::Bytes;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::store::Pending;
use crate::error::InvokeError;
use crate::resolve::Target;
use crate::{Inner, Invoked};
use turnpike_model::function::LATEST;
use turnpike_model::invoke_config::EventInvokeConfig;
use turnpike_observe::clock::rfc3339;

/// Maximum length of a dead letter's `ErrorMessage`, in bytes: AWS's limit.
const MAX_ERROR_MESSAGE: usize = 1024;

/// Why an event is finished. Records contain the variants' names.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Condition {
    Success,
    RetriesExhausted,
    EventAgeExceeded,
    ZeroReservedConcurrency,
}

impl Condition {
    /// The label for metrics, and the reason for logs.
    pub(super) fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::Success => ("succeeded", "the function processed it"),
            Self::RetriesExhausted => ("failed", "the function failed to process it"),
            Self::EventAgeExceeded => ("expired", "it exceeded the maximum age"),
            Self::ZeroReservedConcurrency => ("failed", "the reserved concurrency is zero"),
        }
    }
}

/// A finished event.
pub(super) struct Outcome {
    pub(super) pending: Pending,
    pub(super) target: Target,
    pub(super) config: EventInvokeConfig,
    pub(super) event: Bytes,
    pub(super) condition: Condition,
    /// The last invocation, if it decided the outcome.
    pub(super) invoked: Option<Invoked>,
}

/// A message about a finished event, for a queue, a topic or an event bus.
pub struct Letter {
    /// The recipient's ARN.
    pub destination: String,
    /// The function's ARN, with a qualifier.
    pub function: String,
    /// The function's execution role.
    pub role: String,
    /// The message, as JSON.
    pub body: String,
    /// What the message contains.
    pub kind: LetterKind,
    /// Receives the result of sending the message.
    pub sent: oneshot::Sender<Result<(), String>>,
}

/// The content of a [`Letter`].
pub enum LetterKind {
    /// The record of a successful invocation.
    Success,
    /// The record of a failed invocation.
    Failure,
    /// The event itself, with message attributes: name, data type and value.
    Dead([(&'static str, &'static str, String); 3]),
}

impl Outcome {
    /// The recipients' ARNs, each with `true` if it is a dead-letter queue.
    pub(super) fn destinations(&self) -> Vec<(&str, bool)> {
        let (recipient, dead_letter) = match self.condition {
            Condition::Success => (&self.config.on_success, &None),
            _ => (&self.config.on_failure, &self.target.version.dead_letter),
        };
        let all = [(recipient, false), (dead_letter, true)];
        all.into_iter().filter_map(|(arn, is_dead)| Some((arn.as_deref()?, is_dead))).collect()
    }

    fn function_arn(&self) -> String {
        match self.pending.qualifier() {
            Some(_) => self.pending.function.clone(),
            None => format!("{}:{LATEST}", self.pending.function),
        }
    }

    /// The invocation record, as JSON.
    pub(super) fn record(&self, inner: &Inner) -> String {
        let now = inner.clock.millis();
        let second = rfc3339(now / 1000);
        let mut record = json!({
            "version": "1.0",
            "timestamp": format!("{}.{:03}Z", second.trim_end_matches('Z'), now % 1000),
            "requestContext": {
                "requestId": self.pending.request,
                "functionArn": self.function_arn(),
                "condition": format!("{:?}", self.condition),
                "approximateInvokeCount": self.pending.failures + u32::from(self.invoked.is_some()),
            },
            "requestPayload": parsed(&self.event),
        });
        if let Some(invoked) = &self.invoked {
            let version = &invoked.executed_version;
            record["responseContext"] = json!({"statusCode": 200, "executedVersion": version});
            if let Some(error) = &invoked.function_error {
                record["responseContext"]["functionError"] = error.as_str().into();
            }
            record["responsePayload"] = parsed(&invoked.payload);
        }
        record.to_string()
    }

    fn dead_letter_attributes(&self) -> [(&'static str, &'static str, String); 3] {
        let response = self.invoked.as_ref().map(|it| parsed(&it.payload)).unwrap_or_default();
        // SQS rejects empty attributes and most control characters.
        let message = response["errorMessage"].as_str().filter(|it| !it.trim().is_empty());
        let message = message.unwrap_or(self.condition.describe().1).replace(char::is_control, " ");
        let fitting = message.char_indices();
        let fitting =
            fitting.take_while(|(at, letter)| at + letter.len_utf8() <= MAX_ERROR_MESSAGE);
        let code = if self.invoked.is_some() { "200" } else { "429" };
        [
            ("RequestID", "String", self.pending.request.clone()),
            ("ErrorCode", "Number", code.to_owned()),
            ("ErrorMessage", "String", fitting.map(|(_, letter)| letter).collect()),
        ]
    }

    /// Sends the record, or the event as a dead letter, to a service outside the cluster.
    pub(super) async fn send(
        &self,
        inner: &Inner,
        destination: &str,
        is_dead_letter: bool,
    ) -> Result<(), InvokeError> {
        let stopping = || InvokeError::service("The node is stopping.");
        let place = inner.queue.outbox.reserve().await.map_err(|_| stopping())?;
        let (body, kind) = match self.condition {
            _ if is_dead_letter => (
                String::from_utf8_lossy(&self.event).into_owned(),
                LetterKind::Dead(self.dead_letter_attributes()),
            ),
            Condition::Success => (self.record(inner), LetterKind::Success),
            _ => (self.record(inner), LetterKind::Failure),
        };
        let (sent, result) = oneshot::channel();
        place.send(Letter {
            destination: destination.to_owned(),
            function: self.function_arn(),
            role: self.target.version.role.clone(),
            body,
            kind,
            sent,
        });
        result.await.map_err(|_| stopping())?.map_err(InvokeError::service)
    }
}

/// A payload as JSON, or else as a string.
fn parsed(payload: &[u8]) -> Value {
    serde_json::from_slice(payload).unwrap_or_else(|_| String::from_utf8_lossy(payload).into())
}
