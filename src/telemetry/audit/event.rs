//! The record of one call.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use turnpike_catalog::Document;

/// Names count down from this time, in microseconds since 1970, so that the newest come first.
const END: u64 = 99_999_999_999_999_999;

/// Something that a call has changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Resource {
    /// Such as `AWS::ApiGateway::RestApi`.
    pub resource_type: String,
    /// Its ID or name.
    pub resource_name: String,
}

/// The record of one call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Event {
    /// When it was recorded, in microseconds since 1970.
    pub micros: u64,
    /// What it has changed.
    pub resources: Vec<Resource>,
    /// CloudTrail's record, with an `eventID` of its own.
    pub record: Value,
    /// Whether its call had not responded yet, so that `responseElements` may still be added.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_open: bool,
}

impl Document for Event {}

impl Event {
    /// When it was recorded, in seconds since 1970.
    pub fn seconds(&self) -> i64 {
        (self.micros / 1_000_000) as i64
    }

    /// Its name in the history, which has the newest first.
    pub fn name(&self) -> String {
        format!(
            "{}-{:.8}",
            Self::names_until(self.micros),
            self.text("/eventID").unwrap_or_default()
        )
    }

    /// What the names of events up to a time come behind.
    pub(crate) fn names_until(micros: u64) -> String {
        format!("{:017}", END.saturating_sub(micros))
    }

    /// Its name in an outbox, which has the oldest first.
    pub(crate) fn name_in_outbox(&self) -> String {
        format!("{:017}-{:.8}", self.micros, self.text("/eventID").unwrap_or_default())
    }

    fn text(&self, pointer: &str) -> Option<&str> {
        self.record.pointer(pointer)?.as_str()
    }

    /// The attributes that events can be looked up by.
    pub const ATTRIBUTES: [&str; 8] = [
        "EventId",
        "EventName",
        "ReadOnly",
        "Username",
        "EventSource",
        "AccessKeyId",
        "ResourceType",
        "ResourceName",
    ];

    /// The value of an attribute that has one at most.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        match name {
            "EventId" => self.text("/eventID"),
            "EventName" => self.text("/eventName"),
            "EventSource" => self.text("/eventSource"),
            "ReadOnly" => Some(if self.record["readOnly"] == true { "true" } else { "false" }),
            "AccessKeyId" => self.text("/userIdentity/accessKeyId"),
            "Username" => self
                .text("/userIdentity/userName")
                .or_else(|| self.text("/userIdentity/arn")?.rsplit(['/', ':']).next()),
            _ => None,
        }
    }

    pub(crate) fn has(&self, attribute: &str, value: &str) -> bool {
        match attribute {
            "ResourceType" => self.resources.iter().any(|it| it.resource_type == value),
            "ResourceName" => self.resources.iter().any(|it| it.resource_name == value),
            _ => self.attribute(attribute) == Some(value),
        }
    }
}
