//! CloudWatch's three protocols: clients speak forms and XML, JSON, or CBOR, by their age. Operations
//! see JSON's values in all three, with times as seconds since 1970.

use ciborium::Value as Cbor;
use serde_json::{Map, Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use turnpike_control::wire::query::Protocol as Xml;
use turnpike_control::wire::{Answer, Call, Error, Members, aws_json, decompressed, without_nulls};
use turnpike_mapping::query::{self, Query};
use turnpike_observe::clock::rfc3339;

const TARGET: &str = "GraniteServiceVersion20100801.";
const PATH: &str = "/service/GraniteServiceVersion20100801/operation/";
const XML: Xml =
    Xml { namespace: "http://monitoring.amazonaws.com/doc/2010-08-01/", version: "2010-08-01" };
/// Maximum nesting of an input.
const MAX_DEPTH: usize = 16;
/// CBOR's tag of seconds since 1970.
const EPOCH: u64 = 1;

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
            Self::Query => nested(&form(call)?).map(|input| typed(input, "", "")),
            _ if call.body.is_empty() => Some(json!({})),
            Self::Json => serde_json::from_slice(&decompressed(call, &call.body)?).ok(),
            Self::Cbor => ciborium::de::from_reader_with_recursion_limit(
                &decompressed(call, &call.body)?[..],
                MAX_DEPTH,
            )
            .ok()
            .and_then(from_cbor),
        };
        let input = input.filter(Value::is_object).map(without_nulls);
        input.ok_or_else(|| Error::serialization("The request's body can't be read."))
    }

    pub(super) fn answer(self, call: &Call, operation: &str, output: Value) -> Answer {
        let output = without_nulls(output);
        match self {
            Self::Query => XML.answer(call, operation, Some(Members::from(for_xml(output, "")))),
            Self::Json => {
                Answer { content_type: "application/x-amz-json-1.0", ..Answer::json(200, output) }
            }
            Self::Cbor => {
                let mut body = Vec::new();
                write_cbor(&mut body, &output, "");
                let headers = vec![("smithy-protocol", "rpc-v2-cbor".to_owned())];
                Answer {
                    content_type: "application/cbor",
                    body: body.into(),
                    headers,
                    ..Answer::empty(200)
                }
            }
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
        answer.headers.push((
            "x-amzn-query-error",
            format!("{code};{}", if status < 500 { "Sender" } else { "Receiver" }),
        ));
        answer
    }
}

fn form(call: &Call) -> Result<String, Error> {
    Ok(format!("{}&{}", call.query, String::from_utf8_lossy(&decompressed(call, &call.body)?)))
}

fn is_time(name: &str) -> bool {
    ["Time", "Date", "Timestamp", "Timestamps"].iter().any(|end| name.ends_with(end))
}

/// `A.member.1.B=c` as objects within objects. An empty value is an empty list, and left out.
fn nested(form: &str) -> Option<Value> {
    let mut root = json!({});
    for (name, value) in Query::parse(form).iter().filter(|(_, value)| !value.is_empty()) {
        let mut place = &mut root;
        for part in name.splitn(MAX_DEPTH, '.') {
            place = place.as_object_mut()?.entry(part).or_insert_with(|| json!({}));
        }
        *place = value.into();
    }
    Some(root)
}

/// Gives the member `name` of `parent` its type. What does not fit stays a text, and is refused later.
fn typed(value: Value, parent: &str, name: &str) -> Value {
    match value {
        Value::Object(mut members) => match members.remove("member") {
            Some(Value::Object(items)) => {
                let mut items: Vec<_> = items.into_iter().collect();
                items.sort_by_cached_key(|(number, _)| number.parse::<u32>().ok());
                items.into_iter().map(|(_, item)| typed(item, parent, name)).collect()
            }
            _ => members
                .into_iter()
                .map(|(own, value)| (own.clone(), typed(value, name, &own)))
                .collect(),
        },
        Value::String(text) if is_time(name) => OffsetDateTime::parse(&text, &Rfc3339)
            .map_or_else(|_| text.into(), |time| time.unix_timestamp().into()),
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

fn from_cbor(value: Cbor) -> Option<Value> {
    Some(match value {
        Cbor::Tag(EPOCH, time) => from_cbor(*time)?,
        Cbor::Array(items) => items.into_iter().map(from_cbor).collect::<Option<_>>()?,
        Cbor::Map(members) => {
            let member =
                |(name, value): (Cbor, Cbor)| Some((name.into_text().ok()?, from_cbor(value)?));
            members.into_iter().map(member).collect::<Option<Map<_, _>>>()?.into()
        }
        other => serde_json::to_value(other).ok()?,
    })
}

/// Smithy's protocol advises against floats of half precision, which ciborium would write.
fn write_cbor(out: &mut Vec<u8>, value: &Value, name: &str) {
    let mut head = |major: u8, number: u64| {
        out.push(major << 5 | 27);
        out.extend(number.to_be_bytes());
    };
    match value {
        Value::Object(members) => {
            head(5, members.len() as u64);
            for (name, value) in members {
                write_cbor(out, &name.as_str().into(), "");
                write_cbor(out, value, name);
            }
        }
        Value::Array(items) => {
            head(4, items.len() as u64);
            items.iter().for_each(|item| write_cbor(out, item, name));
        }
        Value::Number(number) => {
            if is_time(name) {
                head(6, EPOCH);
            }
            match number.as_u64() {
                Some(whole) => head(0, whole),
                None => head(7, number.as_f64().unwrap_or(0.0).to_bits()),
            }
        }
        other => ciborium::into_writer(other, out).expect("memory takes everything"),
    }
}
