//! The triggers and queues of relayed rules. Each target has a trigger of its own, so that calls for
//! different targets of a rule do not conflict.

use serde_json::{Value, json};

use super::Target;
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_events::triggers::{QUEUE_PREFIX, Trigger};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::json::text;

/// Maximum number of the cluster's triggers, at which no further target is bridged.
const MAX_TRIGGERS: u64 = 1000;

/// A part of a trigger's ID.
fn part(name: &str) -> String {
    format!("-{:.16}", hex_sha256(name.as_bytes()))
}

impl Target<'_> {
    /// The start of the IDs of all triggers of the call's bus.
    pub(super) fn bus_prefix(&self) -> String {
        format!("rule{}", part(&format!("{} {}", self.region, self.bus())))
    }

    /// The start of the IDs of all triggers of the call's rule.
    pub(super) fn rule_prefix(&self) -> String {
        self.bus_prefix() + &part(self.rule_name())
    }

    /// The ID of the trigger for a target of the call's rule.
    pub(super) fn trigger_id(&self, target: &str) -> String {
        self.rule_prefix() + &part(target)
    }

    /// The IDs of the existing triggers that start with a prefix.
    pub(super) fn trigger_ids(&self, prefix: &str) -> Vec<String> {
        let all = self.control.catalog.pick_all(&keys::triggers());
        all.iter().map(|it| it.name().to_owned()).filter(|id| id.starts_with(prefix)).collect()
    }

    pub(super) fn trigger(&self, id: &str) -> Result<Option<Trigger>, Error> {
        Ok(Trigger::read(&self.control.catalog, id)?)
    }

    /// Rejects a call that would add too many triggers.
    pub(super) fn check_room(&self, added: usize) -> Result<(), Error> {
        let present = self.control.catalog.read(|it| it.count(&keys::triggers()));
        if added == 0 || present + added as u64 <= MAX_TRIGGERS {
            return Ok(());
        }
        Err(Error::limit_exceeded(format!(
            "The cluster can have at most {MAX_TRIGGERS} targets of rules. Remove unused targets."
        )))
    }

    /// Creates a trigger's queue unless it exists, and returns the queue's ARN.
    pub(super) async fn create_queue(&self, id: &str) -> Result<String, Error> {
        let created = self.call("sqs", "CreateQueue", queue_name(id)).await?;
        let input = json!({"QueueUrl": created["QueueUrl"], "AttributeNames": ["QueueArn"]});
        let found = self.call("sqs", "GetQueueAttributes", input).await?;
        Ok(text(&found["Attributes"]["QueueArn"]).to_owned())
    }

    /// Deletes a trigger's queue. A queue that remains is harmless, because nothing sends to it.
    pub(super) async fn delete_queue(&self, id: &str) {
        if let Ok(found) = self.call("sqs", "GetQueueUrl", queue_name(id)).await {
            let input = json!({"QueueUrl": found["QueueUrl"]});
            if let Err(error) = self.call("sqs", "DeleteQueue", input).await {
                tracing::warn!(%error, "failed to delete the queue of a rule's target");
            }
        }
    }

    /// Deletes triggers and their queues.
    pub(super) async fn close(&self, ids: Vec<String>) -> Result<(), Error> {
        for id in ids {
            self.store(&id, &Trigger::default(), Edit::new()).await?;
            self.delete_queue(&id).await;
        }
        Ok(())
    }

    /// Stores a trigger under the conditions of `edit`, or deletes it if it has no target.
    pub(super) async fn store(&self, id: &str, trigger: &Trigger, edit: Edit) -> Result<(), Error> {
        let catalog = &self.control.catalog;
        catalog.commit(edit.and(trigger.write(catalog, id))).await?;
        Ok(())
    }
}

fn queue_name(id: &str) -> Value {
    json!({"QueueName": format!("{QUEUE_PREFIX}{id}")})
}
