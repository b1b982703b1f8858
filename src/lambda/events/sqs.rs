//! The operations of an SQS queue, and a loop that consumes one.

use std::rc::Rc;
use std::time::Duration;

use serde_json::{Value, json};
use uuid::Uuid;

use crate::Backoff;
use crate::lease::Lease;
use crate::remote::{Failure, Remote, Reservation, string, take_list};
use crate::source::{Kind, Resource};
use turnpike_aws::client::Retries;
use turnpike_observe::job_failed;

/// Maximum number of messages in one call: SQS's limit.
pub const MAX_MESSAGES: usize = 10;
/// Duration of a long poll. SQS may assign messages to a poll that its client has abandoned, so a
/// job waits for its last poll before it ends. That wait must be short.
pub const LONG_POLL: Duration = Duration::from_secs(2);
/// Minimum interval between polls that return nothing, for a server without long polling.
const EMPTY_POLL: Duration = Duration::from_millis(250);

/// The name, the data type and the value of a message attribute.
pub type Attribute = (&'static str, &'static str, String);

/// A queue. Cheap to clone.
#[derive(Clone)]
pub struct Queue {
    remote: Remote,
    resource: Rc<Resource>,
    url: Rc<str>,
}

/// A received message.
pub struct Message {
    /// The message's ID.
    pub id: String,
    /// The handle that deletes it.
    pub receipt: String,
    /// The body.
    pub body: String,
    /// The other members, as SQS has returned them.
    pub(crate) rest: Value,
    pub(crate) memory: Rc<Reservation>,
}

impl Queue {
    /// The queue with this ARN. The URL is derived from the ARN, because the policies that AWS
    /// provides for execution roles do not allow `GetQueueUrl`.
    pub fn new(remote: Remote, arn: &str) -> Result<Self, Failure> {
        let resource = Resource::parse(arn).filter(|it| it.kind == Kind::Queue);
        let resource = resource.ok_or_else(|| Failure::new("SQS", "expected a queue's ARN"))?;
        let endpoint = remote.aws().endpoint("sqs", &resource.region);
        let endpoint = endpoint.map_err(|error| Failure::new("SQS", error))?;
        let scheme = if endpoint.origin.secure { "https" } else { "http" };
        let (host, Resource { account, name, .. }) = (&endpoint.origin.authority, &resource);
        let url = format!("{scheme}://{host}{}/{account}/{name}", endpoint.base).into();
        Ok(Self { remote, resource: Rc::new(resource), url })
    }

    async fn call(&self, action: &'static str, mut input: Value) -> Result<Value, Failure> {
        input["QueueUrl"] = json!(*self.url);
        self.remote.call("sqs", &self.resource.region, action, input).await
    }

    /// The time for which a received message is hidden from other receivers.
    pub async fn visibility_timeout(&self) -> Result<Duration, Failure> {
        let input = json!({"AttributeNames": ["VisibilityTimeout"]});
        let found = self.call("GetQueueAttributes", input).await?;
        let seconds = string(&found["Attributes"], "VisibilityTimeout");
        Ok(Duration::from_secs(seconds.and_then(|it| it.parse::<u32>().ok()).unwrap_or(30).into()))
    }

    /// Receives up to `max` messages, and waits for the first one.
    pub async fn receive(&self, max: usize, wait: Duration) -> Result<Vec<Message>, Failure> {
        let input = json!({
            "QueueUrl": *self.url,
            "MaxNumberOfMessages": max.clamp(1, MAX_MESSAGES),
            "WaitTimeSeconds": wait.as_secs(),
            "AttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        });
        let next_poll = tokio::time::Instant::now() + EMPTY_POLL;
        let (mut found, memory) =
            self.remote.read("sqs", &self.resource.region, "ReceiveMessage", input).await?;
        let message = |mut rest: Value| {
            let (id, receipt) = (string(&rest, "MessageId")?, string(&rest, "ReceiptHandle")?);
            let Value::String(body) = rest.get_mut("Body")?.take() else { return None };
            Some(Message { id, receipt, body, rest, memory: Rc::clone(&memory) })
        };
        let messages: Vec<_> =
            take_list(&mut found, "Messages").into_iter().filter_map(message).collect();
        if messages.is_empty() {
            tokio::time::sleep_until(next_poll).await;
        }
        Ok(messages)
    }

    /// Deletes messages.
    pub async fn delete(&self, messages: &[Message]) -> Result<(), Failure> {
        self.delete_receipts(messages.iter().map(|it| it.receipt.as_str()).collect()).await
    }

    /// Deletes the messages with these handles, with retries. Returns the last failure.
    pub(crate) async fn delete_receipts(&self, receipts: Vec<&str>) -> Result<(), Failure> {
        let mut result = Ok(());
        for chunk in receipts.chunks(MAX_MESSAGES) {
            let mut retries = Retries::INTERACTIVE;
            while let Err(failure) = self.each("DeleteMessageBatch", chunk, &json!({})).await {
                if retries.wait(None).await {
                    continue;
                }
                // The other chunks would wait for the same timeouts.
                if failure.code.is_empty() {
                    return Err(failure);
                }
                result = Err(failure);
                break;
            }
        }
        result
    }

    /// Makes messages visible again at once. If that fails, they return after their timeout.
    pub(crate) async fn release(&self, receipts: Vec<&str>) {
        let change = json!({"VisibilityTimeout": 0});
        for chunk in receipts.chunks(MAX_MESSAGES) {
            if self.each("ChangeMessageVisibilityBatch", chunk, &change).await.is_err() {
                return;
            }
        }
    }

    /// Calls a batch operation with one entry for each handle.
    async fn each(
        &self,
        action: &'static str,
        receipts: &[&str],
        members: &Value,
    ) -> Result<(), Failure> {
        let entries = receipts.iter().enumerate().map(|(number, receipt)| {
            let mut entry = members.clone();
            (entry["Id"], entry["ReceiptHandle"]) = (json!(number.to_string()), json!(receipt));
            entry
        });
        let response = self.call(action, json!({"Entries": entries.collect::<Value>()})).await?;
        match string(&response["Failed"][0], "Code") {
            Some(code) => Err(Failure { code: code.clone(), ..Failure::new(action, code) }),
            None => Ok(()),
        }
    }

    /// Sends a message.
    pub async fn send(&self, body: &str, attributes: &[Attribute]) -> Result<(), Failure> {
        let mut input = json!({"MessageBody": body});
        for (name, kind, value) in attributes {
            input["MessageAttributes"][name] = json!({"DataType": kind, "StringValue": value});
        }
        if self.resource.is_fifo() {
            input["MessageGroupId"] = json!("default");
            input["MessageDeduplicationId"] = json!(Uuid::new_v4().to_string());
        }
        self.call("SendMessage", input).await.map(drop)
    }
}

/// Passes each message of a queue to `handle`, until the lease is ending. A message is deleted if
/// `handle` succeeds, and otherwise returns after its visibility timeout.
pub async fn consume(
    remote: Remote,
    arn: &str,
    lease: &Lease,
    handle: impl AsyncFn(&Message) -> Result<(), String>,
) {
    let mut backoff = Backoff::default();
    let round = async || {
        let queue = Queue::new(remote.clone(), arn).map_err(|it| it.message)?;
        let messages = queue.receive(MAX_MESSAGES, LONG_POLL).await.map_err(|it| it.message)?;
        let (mut handled, mut result) = (Vec::new(), Ok(()));
        for message in messages {
            match handle(&message).await {
                Ok(()) => handled.push(message),
                Err(reason) => result = Err(reason),
            }
        }
        queue.delete(&handled).await.map_err(|it| it.message).and(result)
    };
    while lease.confirm().await {
        let Err(reason) = round().await else {
            backoff.reset();
            continue;
        };
        job_failed!("event-sources" for arn, queue = arn, reason, "failed to consume a queue");
        lease.sleep(backoff.pause()).await;
    }
}
