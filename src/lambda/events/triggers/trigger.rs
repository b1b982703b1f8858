//! The stored form of a trigger. It is sealed, because a target's input may contain secrets.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::input::Input;
use super::schedule::Schedule;
use turnpike_catalog::{Catalog, Edit, Error, keys};
use turnpike_model::arn;

/// The functions that one rule, schedule, topic or bucket invokes.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Trigger {
    /// The ARN of the rule, schedule, topic or bucket.
    pub source: String,
    /// When the cluster invokes the targets, unless the source is disabled.
    pub schedule: Option<Schedule>,
    /// The functions.
    pub targets: Vec<Target>,
}

/// A function that a trigger invokes.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Target {
    /// The ID of a rule's target. Empty for other sources.
    pub id: String,
    /// The function's ARN, or the ARN of a [log group](Self::log_group).
    pub function: String,
    /// The ARN of the queue that receives the source's events for this target.
    pub queue: Option<String>,
    /// How an event becomes the function's input.
    pub input: Input,
    /// The role that invokes the function. Without one, the function's policy decides.
    pub role: Option<String>,
    /// The ARN of the queue for events that the function does not accept.
    pub dead_letters: Option<String>,
    /// Maximum delay of a scheduled invocation, in seconds.
    pub max_age: Option<i64>,
    /// When the target was added, in seconds since 1970. It receives no earlier ticks.
    pub since: i64,
    /// Whether an update has removed the target, but not yet its queue.
    pub is_retired: bool,
}

impl Trigger {
    /// Reads and decrypts the trigger with this ID.
    pub fn read(catalog: &Catalog, id: &str) -> Result<Option<Self>, Error> {
        let key = keys::triggers().key(id);
        let Some(sealed) = catalog.get(&key)? else { return Ok(None) };
        let text = catalog.unseal(&sealed.value).unwrap_or_default();
        serde_json::from_slice(&text).map(Some).map_err(|error| Error::Corrupt {
            key: key.as_str().to_owned(),
            source: Arc::new(error),
        })
    }

    /// The edit that stores the trigger, or removes it if it has no targets.
    pub fn write(&self, catalog: &Catalog, id: &str) -> Edit {
        let key = keys::triggers().key(id);
        if self.targets.is_empty() {
            return Edit::new().discard(&key).discard_all(&keys::trigger_ticks::<()>(id));
        }
        let text = serde_json::to_vec(self).expect("a trigger's maps have string keys");
        Edit::new().put(&key, &catalog.seal(&text))
    }

    /// The source's service, as in its ARN.
    pub fn service(&self) -> &str {
        arn::service(&self.source).unwrap_or_default()
    }

    /// The principal of the source's service.
    pub fn principal(&self) -> String {
        format!("{}.amazonaws.com", self.service())
    }

    /// A field of the source's ARN.
    pub(super) fn field(&self, index: usize) -> &str {
        self.source.splitn(6, ':').nth(index).unwrap_or_default()
    }
}
