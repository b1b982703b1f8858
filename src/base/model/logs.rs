//! Log groups and their streams. Their events are in files of the nodes.

use serde::{Deserialize, Serialize};

use crate::rest::Strings;
use crate::text::is_alphanumeric_or;

/// Maximum length of the name of a group or a stream, in bytes.
pub const MAX_NAME: usize = 512;
/// A day in milliseconds.
pub const DAY: i64 = 86_400_000;

/// A log group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LogGroup {
    /// Its name.
    pub name: String,
    /// Tells it from earlier groups of the same name.
    pub id: u64,
    /// When it was created, in milliseconds since 1970.
    pub created: i64,
    /// For how many days its events are kept, if it sets a limit.
    pub retention_days: Option<u16>,
    /// Tags.
    pub tags: Strings,
}

impl LogGroup {
    /// Whether a group can have this name.
    pub fn is_name(name: &str) -> bool {
        (1..=MAX_NAME).contains(&name.len()) && is_alphanumeric_or(name, ".-_/#")
    }

    /// The name in a group's ARN, which may end with `:*`.
    pub fn name_in(arn: &str) -> Option<&str> {
        let (_, name) = arn.split_once(":log-group:")?;
        Some(name.strip_suffix(":*").unwrap_or(name))
    }

    /// The earliest time whose events have not expired at `now`, in milliseconds since 1970.
    pub fn kept_from(&self, now: i64) -> i64 {
        self.retention_days.map_or(0, |days| now - i64::from(days) * DAY)
    }
}

/// The creation or the deletion of a stream by a client. Streams that nodes write have no record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StreamRecord {
    /// The stream's name.
    pub name: String,
    /// When it happened, in milliseconds since 1970.
    pub at: i64,
}

/// The KMS key that a client has set for a group. Events are not encrypted with it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupKey {
    /// The key's ARN.
    pub arn: String,
}

/// A resource policy of the account or of one group. It has no effect.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ResourcePolicy {
    /// Its name, which is optional for a group's policy.
    pub name: Option<String>,
    /// The name of its group, unless it is the account's.
    pub group: Option<String>,
    /// The document, as the client sent it.
    pub document: String,
    /// Time of the last change, in milliseconds since 1970.
    pub updated: i64,
    /// The revision ID, which every change replaces.
    pub revision: String,
}

/// The group of the execution log of a REST API's stage.
pub fn rest_execution_group(api: &str, stage: &str) -> String {
    format!("API-Gateway-Execution-Logs_{api}/{stage}")
}

/// The group of the execution log of a WebSocket API's stage.
pub fn socket_execution_group(api: &str, stage: &str) -> String {
    format!("/aws/apigateway/{api}/{}", stage.trim_start_matches('$'))
}
