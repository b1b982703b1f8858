//! CloudWatch's three protocols: clients speak forms and XML, JSON, or CBOR, by their age. Operations
//! see JSON's values in all three, with times as seconds since 1970.

use serde_json::{Value, json};

use turnpike_aws::protocol::query::unflatten;
use turnpike_aws::protocol::{JSON_1_0, ServiceError, cbor};
use turnpike_control::wire::query::Protocol as Xml;
use turnpike_control::wire::{Answer, Call, Error, Members, aws_json, decompressed};
use turnpike_mapping::query;
use turnpike_model::json::without_nulls;
use turnpike_observe::clock::{parse_rfc3339, rfc3339};

const TARGET: &str = "GraniteServiceVersion20100801.";
const PATH: &str = "/service/GraniteServiceVersion20100801/operation/";
const XML: Xml =
    Xml { namespace: "http://monitoring.amazonaws.com/doc/2010-08-01/", version: "2010-08-01" };

/// The members that a form has as texts, and that are numbers or flags.
const LITERALS: [&str; 16] = [
    "ActionsEnabled",
    "Counts",
    "DatapointsToAlarm",
    "EvaluationPeriods",
    "MaxDatapoints",
    "MaxRecords",
    "Maximum",
    "Minimum",
    "Period",
    "ReturnData",
    "SampleCount",
    "StorageResolution",
    "Sum",
    "Threshold",
    "Values",
    "MetricData.Value",
];

/// The protocol of a call.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Protocol {
    Query,
    Json,
    Cbor,
}

impl Protocol {
    /// `None` if the call is for another service. Only its signature says whom a form is for.
    pub(super) fn of(call: &Call) -> Option<Self> {
        let is_signed = call
            .header("authorization")
            .is_some_and(|text| text.contains("/monitoring/aws4_request"));
        match aws_json::operation(call, TARGET) {
            Some(_) => Some(Self::Json),
            None if call.path.starts_with(PATH) => Some(Self::Cbor),
            None => (is_signed && call.path == "/").then_some(Self::Query),
        }
    }

    pub(super) fn operation(self, call: &Call) -> Option<String> {
        match self {
            Self::Json => aws_json::operation(call, TARGET).map(str::to_owned),
            Self::Cbor => call.path.strip_prefix(PATH).map(str::to_owned),
            Self::Query => query::last(&form(call).ok()?, "Action").map(Into::into),
        }
    }

    /// The members of a call, an object.
    pub(super) fn input(self, call: &Call) -> Result<Value, Error> {
        let input = match self {
            Self::Query => unflatten(&form(call)?).map(|input| typed(input, "", "")),
            _ if call.body.is_empty() => Some(json!({})),
            Self::Json => serde_json::from_slice(&decompressed(call, &call.body)?).ok(),
            Self::Cbor => cbor::read(&decompressed(call, &call.body)?),
        };
        let input = input.filter(Value::is_object).map(without_nulls);
        input.ok_or_else(|| Error::serialization("Unable to parse the request body."))
    }

    pub(super) fn answer(self, call: &Call, operation: &str, output: Value) -> Answer {
        let output = without_nulls(output);
        match self {
            Self::Query => XML.answer(call, operation, Some(Members::from(for_xml(output, "")))),
            Self::Json => Answer { content_type: JSON_1_0, ..Answer::json(200, output) },
            Self::Cbor => cbor::response(200, &output, is_time).into(),
        }
    }

    /// The newer protocols have the name of the error's shape, and its old code in a header.
    pub(super) fn refuse(self, call: &Call, error: &Error) -> Answer {
        if self == Self::Query {
            return XML.refuse(call, error);
        }
        let (status, shape, message) = error.parts();
        let code = match shape {
            "ValidationException" => "ValidationError",
            "ResourceNotFoundException" => shape,
            _ => shape.trim_end_matches("Exception"),
        };
        let body =
            json!({"__type": format!("com.amazonaws.cloudwatch#{shape}"), "message": message});
        let mut answer = Answer { status, ..self.answer(call, "", body) };
        let fault = ServiceError::new(status, code, message).fault();
        answer.headers.push(("x-amzn-query-error", format!("{code};{fault}")));
        answer
    }
}

fn form(call: &Call) -> Result<String, Error> {
    Ok(format!("{}&{}", call.query, String::from_utf8_lossy(&decompressed(call, &call.body)?)))
}

fn is_time(name: &str) -> bool {
    ["Time", "Date", "Timestamp", "Timestamps"].iter().any(|end| name.ends_with(end))
}

/// Gives the member `name` of `parent` its type. What does not fit stays a text, and is refused later.
fn typed(value: Value, parent: &str, name: &str) -> Value {
    match value {
        Value::Object(members) => members
            .into_iter()
            .map(|(own, value)| (own.clone(), typed(value, name, &own)))
            .collect(),
        Value::Array(items) => items.into_iter().map(|item| typed(item, parent, name)).collect(),
        Value::String(text) if is_time(name) => {
            parse_rfc3339(&text).map_or_else(|| text.into(), Value::from)
        }
        Value::String(text)
            if LITERALS.contains(&name) || LITERALS.contains(&&*format!("{parent}.{name}")) =>
        {
            let is_scalar = !text.contains(['[', '{']);
            let scalar = is_scalar.then(|| serde_json::from_str(&text).ok()).flatten();
            scalar.unwrap_or_else(|| text.into())
        }
        other => other,
    }
}

fn for_xml(value: Value, name: &str) -> Value {
    match value {
        Value::Object(map) if name == "ExtendedStatistics" => {
            json!({"entry": map.iter().map(|(key, value)| json!({"key": key, "value": value})).collect::<Value>()})
        }
        Value::Object(members) => {
            members.into_iter().map(|(name, value)| (name.clone(), for_xml(value, &name))).collect()
        }
        Value::Array(items) => items.into_iter().map(|item| for_xml(item, name)).collect(),
        Value::Number(time) if is_time(name) => rfc3339(time.as_f64().unwrap_or(0.0) as i64).into(),
        other => other,
    }
}
