//! Smithy's RPC v2 CBOR protocol. Timestamps are numbers of seconds since 1970.

use ciborium::Value as Cbor;
use serde_json::{Map, Value};

use super::message::Response;

/// Maximum nesting of a body that is read.
const MAX_DEPTH: usize = 16;
/// The tag of a timestamp.
const EPOCH: u64 = 1;

/// Reads a body. `None` if it is malformed or nested too deeply.
pub fn read(body: &[u8]) -> Option<Value> {
    to_json(ciborium::de::from_reader_with_recursion_limit(body, MAX_DEPTH).ok()?)
}

fn to_json(value: Cbor) -> Option<Value> {
    Some(match value {
        Cbor::Tag(EPOCH, time) => to_json(*time)?,
        Cbor::Array(items) => items.into_iter().map(to_json).collect::<Option<_>>()?,
        Cbor::Map(members) => {
            let member =
                |(name, value): (Cbor, Cbor)| Some((name.into_text().ok()?, to_json(value)?));
            members.into_iter().map(member).collect::<Option<Map<_, _>>>()?.into()
        }
        other => serde_json::to_value(other).ok()?,
    })
}

/// A response. `is_time` selects the members that are timestamps, by their names.
pub fn response(status: u16, output: &Value, is_time: fn(&str) -> bool) -> Response {
    let mut body = Vec::new();
    write(&mut body, output, "", is_time);
    Response::new(status, "application/cbor", body).header("smithy-protocol", "rpc-v2-cbor")
}

/// The protocol advises against half-precision floats, which ciborium would write.
fn write(out: &mut Vec<u8>, value: &Value, name: &str, is_time: fn(&str) -> bool) {
    let mut head = |major: u8, number: u64| {
        out.push(major << 5 | 27);
        out.extend(number.to_be_bytes());
    };
    match value {
        Value::Object(members) => {
            head(5, members.len() as u64);
            for (name, value) in members {
                write(out, &name.as_str().into(), "", is_time);
                write(out, value, name, is_time);
            }
        }
        Value::Array(items) => {
            head(4, items.len() as u64);
            items.iter().for_each(|item| write(out, item, name, is_time));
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
        other => ciborium::into_writer(other, out).expect("writing to a vector cannot fail"),
    }
}
