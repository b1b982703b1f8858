//! SSM's two protocols. SDKs use JSON. An `AWS` integration with an action and query parameters uses
//! the query protocol (docs/internals/aws/integrations.md#actions).

use serde_json::{Map, Value};

use turnpike_aws::protocol::TARGET;
use turnpike_aws::protocol::query::{MAX_FORM, input};
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::protocols::Json;
use turnpike_control::wire::{Answer, Call, Error, aws_json, query};
use turnpike_control::{Operation, Parsed, Protocol, Route};
use turnpike_observe::clock::rfc3339;

const JSON: Json = Json::new(
    operation,
    |name| Error::unknown_operation(format!("Turnpike does not support the SSM operation {name}.")),
    |code| if code == "ConflictException" { "TooManyUpdates" } else { code },
);
const XML: query::Protocol = query::Protocol {
    namespace: "http://ssm.amazonaws.com/doc/2014-11-06/",
    version: "2014-11-06",
};
/// The input members that are not strings in JSON.
const BOOLEANS: [&str; 4] = ["Overwrite", "Recursive", "Shared", "WithDecryption"];
const NUMBER: &str = "MaxResults";
/// The members of a parameter that AWS returns as null if they have no value (recorded).
const NULLABLE: [&str; 2] = ["Selector", "SourceResult"];

/// Returns `true` if a call is for SSM.
pub(super) fn matches(call: &Call) -> bool {
    operation(call).is_some() || is_query(call)
}

fn operation(call: &Call) -> Option<&str> {
    aws_json::operation(call, "AmazonSSM.")
}

fn is_query(call: &Call) -> bool {
    call.path == "/" && call.header(TARGET).is_none() && call.scope().as_deref() == Some("ssm")
}

fn form(call: &Call) -> Result<Map<String, Value>, Error> {
    match input(&call.query, &call.body) {
        Some(Value::Object(members)) => Ok(members),
        _ => Err(Error::validation(format!(
            "The parameters must be a valid form of at most {MAX_FORM} bytes."
        ))),
    }
}

/// Selects the protocol for each call. Operations see the input as JSON has it.
pub(super) struct JsonOrQuery;

impl Protocol for JsonOrQuery {
    fn route(&self, operations: &'static [Operation], call: &Call) -> Result<Route, Error> {
        if !is_query(call) {
            return JSON.route(operations, call);
        }
        let members = form(call)?;
        let name = members.get("Action").and_then(Value::as_str).unwrap_or_default();
        Route::named(operations, name).ok_or_else(|| (JSON.unknown)(name))
    }

    fn body(&self, head: &Call, expected: Expected) -> Expected {
        if is_query(head) { Expected::new(Format::Form, MAX_FORM) } else { expected }
    }

    fn parse(&self, operation: &Operation, call: &Call) -> Result<Parsed, Error> {
        if !is_query(call) {
            return JSON.parse(operation, call);
        }
        let mut members = form(call)?;
        members.retain(|name, _| name != "Action" && name != "Version");
        for (name, value) in &mut members {
            // An invalid value stays a string, which the operation rejects.
            if (name == NUMBER || BOOLEANS.contains(&name.as_str()))
                && let Some(Ok(typed @ (Value::Bool(_) | Value::Number(_)))) =
                    value.as_str().map(|text| text.to_ascii_lowercase().parse::<Value>())
            {
                *value = typed;
            }
        }
        Ok(Parsed { members: members.into(), ..Parsed::default() })
    }

    fn respond(&self, operation: &Operation, call: &Call, mut members: Value) -> Answer {
        if !is_query(call) {
            return JSON.respond(operation, call, members);
        }
        let is_json = query::accepts_json(call);
        let parameters: &mut [Value] = match members.as_object_mut().and_then(|all| {
            all.iter_mut().find(|(name, _)| matches!(name.as_str(), "Parameter" | "Parameters"))
        }) {
            Some((_, Value::Array(list))) => list.as_mut_slice(),
            Some((_, one)) => std::slice::from_mut(one),
            None => &mut [],
        };
        for parameter in parameters.iter_mut().filter_map(Value::as_object_mut) {
            if !is_json {
                let date = parameter.get("LastModifiedDate").and_then(Value::as_i64);
                parameter.extend(date.map(|it| ("LastModifiedDate".into(), rfc3339(it).into())));
            } else if parameter.contains_key("Value") {
                for name in NULLABLE {
                    parameter.entry(name).or_insert(Value::Null);
                }
            }
        }
        XML.answer(call, operation.name, Some(members.into()))
    }

    fn reject(&self, call: &Call, error: &Error) -> Answer {
        if is_query(call) { XML.refuse(call, error) } else { JSON.reject(call, error) }
    }
}
