//! Publishes a stack's events to the SNS topics in its `NotificationARNs`.
//!
//! The events are read back from the catalog, so a slow topic delays no operation. The position is
//! stored, so the next leader continues there, and may repeat the messages of one batch.

use std::cell::Cell;
use std::rc::Rc;

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::client::Client;
use crate::stack::{Event, Stack};
use crate::template::{items, text};
use crate::{Stacks, ask_outside, check_outside};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::arn;

/// Maximum number of topics of a stack.
const MAX_TOPICS: usize = 5;
/// Maximum number of the newest events that are read at a time. Older ones are not published.
const MAX_EVENTS: usize = 5000;
/// The name of the stored position.
const POSITION: &str = "notified";
const PUBLISH: &str = "sns:Publish";

/// Rejects topics that a stack cannot get. Those that it has already are not checked.
pub(crate) fn check(
    stacks: &Stacks,
    client: &Client<'_>,
    topics: &[String],
    before: &[String],
) -> Result<(), Error> {
    for topic in topics.iter().filter(|topic| !before.contains(topic)) {
        if topics.len() > MAX_TOPICS
            || !arn::well_formed(topic)
            || arn::service(topic) != Some("sns")
        {
            return Err(Error::validation(format!(
                "NotificationARNs must have at most {MAX_TOPICS} ARNs of SNS topics."
            )));
        } else if check_outside(stacks, "sns").is_ok() {
            client.authorize(PUBLISH, topic)?;
        }
    }
    Ok(())
}

/// The warning for a stack whose topics this node cannot reach.
pub(crate) fn warning(stacks: &Stacks, stack: &Stack) -> Option<String> {
    let why = check_outside(stacks, "sns").err().filter(|_| !topics(stack).is_empty())?;
    Some(format!("Turnpike does not publish to NotificationARNs: {why}."))
}

fn topics(stack: &Stack) -> &[Value] {
    items(&stack.shown["NotificationARNs"])
}

/// Publishes the events of one operation.
pub(crate) struct Publisher<'a> {
    stacks: &'a Stacks,
    client: Client<'a>,
    stack: Stack,
    /// The name of the latest event that is done. Later events have lower names.
    position: Option<String>,
}

impl<'a> Publisher<'a> {
    /// The publisher for the stack with this UUID, unless there is nowhere to publish.
    pub(crate) fn of(stacks: &'a Stacks, id: &str) -> Result<Option<Self>, Error> {
        let store = &stacks.store;
        let stack: Stack = store.get(&keys::stacks().key(id))?.ok_or(Error::Overtaken)?.value;
        if topics(&stack).is_empty() || check_outside(stacks, "sns").is_err() {
            return Ok(None);
        }
        let actor = store.open(&stack.secret("actor"))?.ok_or(Error::Overtaken)?;
        let client = Client { control: &stacks.control, actor, region: stack.region().to_owned() };
        Ok(Some(Self { stacks, client, stack, position: None }))
    }

    /// Publishes events as they appear, until the last one after `has_ended` is set.
    pub(crate) async fn follow(mut self, has_ended: Rc<Cell<bool>>) {
        let (store, events) = (&self.stacks.store, self.stack.events());
        // The events of earlier operations come first.
        let _turn = self.stacks.turns.take(&format!("{POSITION} {}", self.stack.id())).await;
        // Another cluster may have sealed it.
        self.position = store.open(&self.stack.secret(POSITION)).ok().flatten();
        let newest = || {
            let first = store.catalog.read(|documents| documents.piece(&events, None, 1));
            first.first().map(|event| event.name().to_owned())
        };
        loop {
            let (is_last, seen) = (has_ended.get(), newest());
            self.flush().await;
            if is_last {
                return;
            }
            let _ = store.until(|| Ok((has_ended.get() || newest() != seen).then_some(()))).await;
        }
    }

    /// Publishes the events after the position, oldest first. A failure does not fail the stack.
    async fn flush(&mut self) {
        let (store, events) = (&self.stacks.store, self.stack.events());
        let mut all = store.catalog.read(|documents| documents.piece(&events, None, MAX_EVENTS));
        all.retain(|event| self.position.as_deref().is_none_or(|done| event.name() < done));
        let is_own = |event: &Event| event.0["OperationId"] == self.stack.operation.id;
        let own = all.iter().rev().filter_map(|stored| {
            Some((stored.name().to_owned(), stored.read().ok().filter(is_own)?))
        });
        let own: Vec<_> = own.collect();
        let is_empty = own.is_empty();
        for (name, event) in own {
            let targets: Vec<_> = topics(&self.stack).iter().map(text).collect();
            let results = join_all(targets.iter().map(|it| self.publish(it, &event.0))).await;
            for (topic, result) in targets.into_iter().zip(results) {
                if let Err(error) = result {
                    let stack = &self.stack.name;
                    tracing::warn!(stack, topic, %error, "a stack event was not published");
                }
            }
            self.position = Some(name);
        }
        // A deleted stack has no actor, and needs no position.
        if !is_empty {
            let edit = Edit::new().require(&self.stack.secret("actor"));
            let position = store.seal(&self.position);
            let _ = store.commit(edit.put(&self.stack.secret(POSITION), &position)).await;
        }
    }

    async fn publish(&self, topic: &str, event: &Value) -> Result<(), Error> {
        self.client.authorize(PUBLISH, topic)?;
        let input = json!({
            "TopicArn": topic,
            "Subject": "AWS CloudFormation Notification",
            "Message": self.message(event),
        });
        let region = topic.split(':').nth(3).unwrap_or_default();
        ask_outside(self.stacks, ("sns", region), "Publish", input).await.map(drop)
    }

    /// AWS's format: one `Name='value'` per line.
    fn message(&self, event: &Value) -> String {
        let of_event = |name| (name, text(&event[name]));
        let lines = [
            ("StackId", self.stack.arn.as_str()),
            of_event("Timestamp"),
            of_event("EventId"),
            of_event("LogicalResourceId"),
            ("Namespace", self.stacks.control.settings.account.as_str()),
            of_event("PhysicalResourceId"),
            ("ResourceProperties", "null"),
            of_event("ResourceStatus"),
            of_event("ResourceStatusReason"),
            of_event("ResourceType"),
            ("StackName", self.stack.name.as_str()),
            ("ClientRequestToken", event["ClientRequestToken"].as_str().unwrap_or("null")),
        ];
        lines.map(|(name, value)| format!("{name}='{value}'\n")).concat()
    }
}
