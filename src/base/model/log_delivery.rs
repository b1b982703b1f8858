//! Deliveries, which send the execution log of a stage to another place than its standard group.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::id::{ApiId, StageName};
use crate::rest::Strings;

/// The fields that a record can have, in their default order.
pub const FIELDS: [&str; 5] = ["resource_arn", "event_timestamp", "api_id", "stage", "payload"];

/// A stage of a REST API whose execution log can be delivered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Source {
    /// The source's name.
    pub name: String,
    /// The stage's ARN, as the client sent it.
    pub resource: String,
    /// The stage's API.
    pub api: ApiId,
    /// The stage's name.
    pub stage: StageName,
    /// Tags.
    pub tags: Strings,
}

/// A log group or a Firehose stream that can receive deliveries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Destination {
    /// The destination's name.
    pub name: String,
    /// The ARN of the group or the stream.
    pub resource: String,
    /// The output format, if the client chose one: `json`, which is the default, or `plain`.
    pub format: Option<String>,
    /// Tags.
    pub tags: Strings,
}

impl Destination {
    /// Returns `true` if records are delimited values instead of JSON objects.
    pub fn is_plain(&self) -> bool {
        self.format.as_deref() == Some("plain")
    }

    /// AWS's name for the type of the resource.
    pub fn kind(&self) -> &'static str {
        if self.resource.split(':').nth(2) == Some("logs") { "CWL" } else { "FH" }
    }
}

/// The connection between a source and a destination.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    /// The generated ID.
    pub id: String,
    /// The name of the source.
    pub source: String,
    /// The name of the destination.
    pub destination: String,
    /// The fields of each record, from [`FIELDS`].
    pub fields: Vec<String>,
    /// The separator of the fields. Only deliveries in the plain format have one.
    pub delimiter: Option<String>,
    /// Tags.
    pub tags: Strings,
}

impl Delivery {
    /// Formats one line of the execution log. `timestamp` is in milliseconds since 1970.
    pub fn record(&self, source: &Source, timestamp: i64, line: &str) -> String {
        let value = |field: &String| match field.as_str() {
            "resource_arn" => Value::from(source.resource.as_str()),
            "event_timestamp" => Value::from(timestamp),
            "api_id" => Value::from(source.api.as_str()),
            "stage" => Value::from(source.stage.as_str()),
            _ => Value::from(line),
        };
        let Some(delimiter) = &self.delimiter else {
            let members = self.fields.iter().map(|field| (field.clone(), value(field)));
            return Value::Object(members.collect::<Map<_, _>>()).to_string();
        };
        // Callers choose parts of a line, and must not be able to forge the fields after it.
        let plain = |value| match value {
            Value::String(text) if text.contains(delimiter.as_str()) || text.contains('"') => {
                format!("\"{}\"", text.replace('"', "\"\""))
            }
            Value::String(text) => text,
            other => other.to_string(),
        };
        self.fields.iter().map(value).map(plain).collect::<Vec<_>>().join(delimiter)
    }
}

/// An entry in the index of a stage's deliveries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeliveryId(pub String);

/// The policy of a destination. It has no effect, because it applies only to other accounts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DestinationPolicy(pub String);
