//! The documents of an event source mapping: its settings, its checkpoints and its last result.

use serde::{Deserialize, Serialize};

use crate::source::Resource;
use turnpike_catalog::{Document, Documents, Error, keys};
use turnpike_model::function::{FunctionName, LATEST};
use turnpike_model::rest::Strings;

/// An event source mapping.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Mapping {
    /// The ID.
    pub uuid: String,
    /// The mapping's own ARN.
    pub arn: String,
    /// The ARN of the queue or the stream.
    pub source: String,
    /// The function that receives the records.
    pub function: Consumer,
    /// How records are delivered.
    pub settings: Settings,
    /// Where a stream is read from; `None` for a queue.
    pub start: Option<Start>,
    /// Whether the mapping depends on the permissions of the function's role. Otherwise its author
    /// had the permissions.
    pub needs_role: bool,
    /// The time of creation, in milliseconds since 1970.
    pub created: i64,
    /// The time of the last update, in milliseconds since 1970.
    pub modified: i64,
    /// The number of updates. A change of tags is not an update.
    pub generation: u64,
    /// The tags.
    pub tags: Strings,
}

/// The function of a mapping.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Consumer {
    /// The name.
    pub name: FunctionName,
    /// The version or alias.
    pub qualifier: Option<String>,
    /// The ARN, with the qualifier.
    pub arn: String,
}

/// The settings that an update can change.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub struct Settings {
    /// Whether the source is polled.
    pub enabled: bool,
    /// Maximum number of records in a batch.
    pub batch_size: u32,
    /// Maximum time for which records are gathered, in seconds.
    pub window: u32,
    /// The patterns of which a record must match one. Without any, all records match.
    pub filters: Vec<String>,
    /// Whether the function's response lists the records that have failed.
    pub reports_failures: bool,
    /// Whether the counts of records are published to CloudWatch.
    pub publishes_counts: bool,
    /// For a queue, the maximum number of concurrent invocations.
    pub max_concurrency: Option<u32>,
    /// For a stream, the number of concurrent batches of one shard.
    pub parallelization: u32,
    /// For a stream, the maximum number of retries of a batch.
    pub max_retries: Option<u32>,
    /// For a stream, the age in seconds at which records are discarded.
    pub max_age: Option<u32>,
    /// For a stream, whether a batch that fails is split.
    pub bisects: bool,
    /// For a stream, the ARN of the queue or topic that is notified of discarded records.
    pub on_failure: Option<String>,
}

/// The position from which a stream is read.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub enum Start {
    /// The oldest record.
    TrimHorizon,
    /// The first record after the mapping's creation.
    Latest,
    /// The first record at this time, in seconds since 1970.
    At(f64),
}

/// The position of a mapping in one shard.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub enum Checkpoint {
    /// An iterator for the end of the shard, from the time of the mapping's creation.
    Pinned(String),
    /// The sequence number of the last record that needs no further delivery.
    After(String),
    /// The shard is closed, and all its records are processed.
    Finished,
    /// The creation time of the Kinesis stream that the other checkpoints belong to.
    Created(String),
}

impl Checkpoint {
    /// The name under which [`Self::Created`] is stored, in place of a shard's ID.
    pub(crate) const STREAM: &str = "stream";
}

/// The result of a mapping's last poll or invocation.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub enum Status {
    /// It has succeeded.
    Ok,
    /// It has failed, with this message.
    Problem(Cause, String),
}

/// The step of a delivery that has failed.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub enum Cause {
    /// Reading from the source, or deleting from it.
    Source,
    /// The function's role lacks a permission.
    Permission,
    /// The function has failed, or could not be invoked.
    Function,
    /// Sending to the on-failure destination.
    Destination,
    /// Storing the checkpoints.
    Checkpoint,
}

impl Document for Mapping {}
impl Document for Checkpoint {}
impl Document for Status {}

/// The settings of a mapping's function that polling depends on.
#[derive(Clone, Debug, Hash)]
pub struct Execution {
    /// The runtime.
    pub runtime: String,
    /// The ARN of the execution role.
    pub role: String,
    /// The timeout, in seconds.
    pub timeout: u32,
    /// The reserved concurrency.
    pub reserved: Option<u32>,
}

impl Mapping {
    /// The UUID in the ARN of a mapping; `None` for any other string.
    pub fn uuid_in(arn: &str) -> Option<&str> {
        match arn.split(':').collect::<Vec<_>>()[..] {
            ["arn", _, "lambda", _, _, "event-source-mapping", uuid] => Some(uuid),
            _ => None,
        }
    }

    /// The name of the job that polls the source.
    pub fn job(&self) -> String {
        format!("mapping:{}", self.uuid)
    }

    /// The queue or the stream.
    pub fn resource(&self) -> Option<Resource> {
        Resource::parse(&self.source)
    }
}

impl Consumer {
    /// Looks the function up; for an alias, its primary version.
    pub fn find(&self, documents: &Documents<'_>) -> Result<Option<Execution>, Error> {
        let Some(function) = documents.get(&keys::function(&self.name))? else { return Ok(None) };
        let mut label = self.qualifier.clone().unwrap_or_else(|| LATEST.to_owned());
        if label != LATEST && label.parse::<u64>().is_err() {
            let alias = documents.get(&keys::function_alias(&self.name, &label))?;
            let Some(alias) = alias else { return Ok(None) };
            label = alias.value.version;
        }
        let version = match label.parse() {
            Ok(number) => {
                documents.get(&keys::function_version(&self.name, number))?.map(|it| it.value)
            }
            Err(_) => Some(function.value.latest),
        };
        Ok(version.map(|version| Execution {
            runtime: version.runtime,
            role: version.role,
            timeout: version.timeout,
            reserved: function.value.reserved,
        }))
    }
}
