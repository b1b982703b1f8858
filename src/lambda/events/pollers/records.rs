//! Converts messages and stream records to the records of Lambda's events, and filters them.
//!
//! Source: the example events and "Event filtering" for each source, AWS Lambda Developer Guide.

use std::rc::Rc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde_json::{Map, Value, json};

use crate::pattern::Pattern;
use crate::remote::{Reservation, string};
use crate::source::{Kind, Resource};
use crate::sqs::Message;
use turnpike_functions::MAX_EVENT;

const START: &str = r#"{"Records":["#;
const END: &str = "]}";

/// One record of an event.
pub(super) struct Record {
    /// The message's ID or the sequence number, by which a function reports a failure.
    pub(super) id: String,
    /// A message's receipt handle, or the key whose records a stream keeps in order.
    pub(super) key: String,
    /// The time at which a stream received the record, in seconds since 1970.
    pub(super) time: f64,
    /// Whether the record matches the mapping's filters.
    pub(super) matches: bool,
    /// The length of the record in an event, in bytes.
    pub(super) size: usize,
    /// The JSON text and its memory; `None` after [`Self::release`].
    content: Option<(String, Rc<Reservation>)>,
}

impl Record {
    /// Frees the record's memory. The record must be read again before it is delivered.
    pub(super) fn release(&mut self) {
        (self.key, self.content) = (String::new(), None);
    }

    pub(super) fn is_released(&self) -> bool {
        self.content.is_none()
    }
}

/// Builds the records of one mapping.
pub(super) struct Format {
    pub(super) source: Resource,
    /// The source's ARN as the mapping has it.
    pub(super) arn: String,
    /// The ARN of the execution role.
    pub(super) role: String,
    pub(super) filters: Vec<Pattern>,
}

impl Format {
    pub(super) fn message(&self, message: Message) -> Record {
        let Message { id, receipt, body, rest, memory } = message;
        let attributes = rest["MessageAttributes"].as_object().into_iter().flatten();
        let attributes: Map<_, _> = attributes.map(|(k, it)| (k.clone(), attribute(it))).collect();
        let mut event = json!({
            "messageId": id,
            "receiptHandle": receipt,
            "body": body,
            "attributes": rest["Attributes"].as_object().cloned().unwrap_or_default(),
            "messageAttributes": attributes,
            "md5OfBody": rest["MD5OfBody"],
            "eventSource": "aws:sqs",
            "eventSourceARN": self.arn,
            "awsRegion": self.source.region,
        });
        if let Some(digest) = string(&rest, "MD5OfMessageAttributes") {
            event["md5OfMessageAttributes"] = json!(digest);
        }
        let json = event.to_string();
        let matches = self.filters.is_empty() || self.admits(event, "body", body.as_bytes());
        Record {
            id,
            key: receipt,
            time: 0.0,
            matches,
            size: json.len(),
            content: Some((json, memory)),
        }
    }

    /// Returns `None` for a record without a sequence number.
    pub(super) fn stream_record(
        &self,
        shard: &str,
        record: Value,
        memory: &Rc<Reservation>,
    ) -> Option<Record> {
        match self.source.kind {
            Kind::Kinesis => self.kinesis(shard, &record, Rc::clone(memory)),
            _ => self.dynamodb(record, Rc::clone(memory)),
        }
    }

    fn kinesis(&self, shard: &str, record: &Value, memory: Rc<Reservation>) -> Option<Record> {
        let id = string(record, "SequenceNumber")?;
        let mut event = json!({
            "kinesis": {
                "kinesisSchemaVersion": "1.0",
                "partitionKey": record["PartitionKey"],
                "sequenceNumber": id,
                "data": record["Data"],
                "approximateArrivalTimestamp": record["ApproximateArrivalTimestamp"],
            },
            "eventSource": "aws:kinesis",
            "eventVersion": "1.0",
            "eventID": format!("{shard}:{id}"),
            "eventName": "aws:kinesis:record",
            "invokeIdentityArn": self.role,
            "awsRegion": self.source.region,
            "eventSourceARN": self.arn,
        });
        let json = event.to_string();
        let matches = self.filters.is_empty() || {
            // Patterns name the members of `kinesis` at the top level.
            let own = event["kinesis"].as_object().cloned().unwrap_or_default();
            event.as_object_mut()?.extend(own);
            let data = BASE64.decode(record["Data"].as_str().unwrap_or_default());
            self.admits(event, "data", &data.unwrap_or_default())
        };
        let key = string(record, "PartitionKey").unwrap_or_default();
        let time = record["ApproximateArrivalTimestamp"].as_f64().unwrap_or(f64::MAX);
        Some(Record { id, key, time, matches, size: json.len(), content: Some((json, memory)) })
    }

    fn dynamodb(&self, mut event: Value, memory: Rc<Reservation>) -> Option<Record> {
        let change = &event["dynamodb"];
        let id = string(change, "SequenceNumber")?;
        let time = change["ApproximateCreationDateTime"].as_f64().unwrap_or(f64::MAX);
        let mut keys = change["Keys"].clone();
        keys.sort_all_objects();
        (event["awsRegion"], event["eventSourceARN"]) =
            (json!(self.source.region), json!(self.arn));
        // The streams API capitalizes these members, and Lambda's events do not.
        if let Some(identity) = event.get_mut("userIdentity").filter(|it| it["Type"].is_string()) {
            *identity = json!({"type": identity["Type"], "principalId": identity["PrincipalId"]});
        }
        let matches = self.filters.is_empty() || self.filters.iter().any(|it| it.matches(&event));
        let (key, json) = (keys.to_string(), event.to_string());
        Some(Record { id, key, time, matches, size: json.len(), content: Some((json, memory)) })
    }

    /// Filters a record whose payload is in `member`. A payload that is a JSON object matches only
    /// patterns for objects, and any other payload matches only patterns for strings.
    fn admits(&self, mut event: Value, member: &str, payload: &[u8]) -> bool {
        let object = serde_json::from_slice::<Map<String, Value>>(payload).ok();
        let is_object = object.is_some();
        event[member] = object.map_or_else(|| json!(String::from_utf8_lossy(payload)), Value::from);
        self.filters
            .iter()
            .any(|it| (is_object || !it.expects_object(member)) && it.matches(&event))
    }
}

fn attribute(received: &Value) -> Value {
    let mut members = Map::new();
    for (name, from) in [("stringValue", "StringValue"), ("binaryValue", "BinaryValue")] {
        members.extend(received.get(from).map(|value| (name.to_owned(), value.clone())));
    }
    let mut attribute = Value::from(members);
    (attribute["stringListValues"], attribute["binaryListValues"]) = (json!([]), json!([]));
    attribute["dataType"] = received["DataType"].clone();
    attribute
}

/// The number of leading records that fit into one event of at most `max` records. The first record
/// always counts, even if it is too large by itself.
pub(super) fn fitting(records: &[Record], max: usize) -> usize {
    let mut size = START.len() + END.len() - 1;
    let fits = |record: &&Record| {
        size += record.size + 1;
        size <= MAX_EVENT
    };
    records.iter().take(max).take_while(fits).count().max(1).min(records.len())
}

/// Whether the records fill an event of at most `max` records.
pub(super) fn is_full(records: &[Record], max: usize) -> bool {
    records.len() >= max || fitting(records, max) < records.len()
}

/// The event with these records.
pub(super) fn event(records: &[Record]) -> Bytes {
    let records: Vec<&str> =
        records.iter().filter_map(|it| Some(it.content.as_ref()?.0.as_str())).collect();
    [START, &records.join(","), END].concat().into()
}
