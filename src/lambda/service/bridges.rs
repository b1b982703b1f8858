//! The triggers and queues for events that are set up outside stacks. Each target has a trigger of its
//! own, so that calls for different targets of a source do not conflict.

use serde_json::{Value, json};

use turnpike_catalog::{Edit, keys};
use turnpike_control::Control;
use turnpike_control::wire::Error;
use turnpike_events::triggers::{QUEUE_PREFIX, Trigger};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::json::text;

/// Maximum number of the cluster's triggers, at which no further target is bridged.
const MAX_TRIGGERS: u64 = 1000;

/// A part of a trigger's ID.
pub fn part(name: &str) -> String {
    format!("-{:.16}", hex_sha256(name.as_bytes()))
}

/// The bridges whose queues are in one region of the emulator.
pub struct Bridges<'a> {
    /// The control plane.
    pub control: &'a Control,
    /// The region.
    pub region: String,
}

impl Bridges<'_> {
    /// The IDs of the existing triggers that start with a prefix.
    pub fn trigger_ids(&self, prefix: &str) -> Vec<String> {
        let all = self.control.catalog.pick_all(&keys::triggers());
        all.iter().map(|it| it.name().to_owned()).filter(|id| id.starts_with(prefix)).collect()
    }

    /// The trigger with this ID.
    pub fn trigger(&self, id: &str) -> Result<Option<Trigger>, Error> {
        Ok(Trigger::read(&self.control.catalog, id)?)
    }

    /// Rejects a call that would add too many triggers.
    pub fn check_room(&self, added: usize) -> Result<(), Error> {
        let present = self.control.catalog.read(|it| it.count(&keys::triggers()));
        if added == 0 || present + added as u64 <= MAX_TRIGGERS {
            return Ok(());
        }
        Err(Error::limit_exceeded(format!(
            "The cluster can have at most {MAX_TRIGGERS} targets of events. Remove unused targets."
        )))
    }

    /// Creates a trigger's queue unless it exists, and returns the queue's ARN.
    pub async fn create_queue(&self, id: &str) -> Result<String, Error> {
        let created = self
            .control
            .call_emulator(("sqs", &self.region), "CreateQueue", queue_name(id))
            .await?;
        let input = json!({"QueueUrl": created["QueueUrl"], "AttributeNames": ["QueueArn"]});
        let found =
            self.control.call_emulator(("sqs", &self.region), "GetQueueAttributes", input).await?;
        Ok(text(&found["Attributes"]["QueueArn"]).to_owned())
    }

    /// Deletes a trigger's queue. A queue that remains is harmless, because nothing sends to it.
    pub async fn delete_queue(&self, id: &str) {
        if let Ok(found) =
            self.control.call_emulator(("sqs", &self.region), "GetQueueUrl", queue_name(id)).await
        {
            let input = json!({"QueueUrl": found["QueueUrl"]});
            if let Err(error) =
                self.control.call_emulator(("sqs", &self.region), "DeleteQueue", input).await
            {
                tracing::warn!(%error, "failed to delete the queue of a bridge");
            }
        }
    }

    /// Deletes triggers and their queues.
    pub async fn close(&self, ids: Vec<String>) -> Result<(), Error> {
        for id in ids {
            self.store(&id, &Trigger::default(), Edit::new()).await?;
            self.delete_queue(&id).await;
        }
        Ok(())
    }

    /// Stores a trigger under the conditions of `edit`, or deletes it if it has no target.
    pub async fn store(&self, id: &str, trigger: &Trigger, edit: Edit) -> Result<(), Error> {
        let catalog = &self.control.catalog;
        catalog.commit(edit.and(trigger.write(catalog, id))).await?;
        Ok(())
    }
}

fn queue_name(id: &str) -> Value {
    json!({"QueueName": format!("{QUEUE_PREFIX}{id}")})
}
