//! The query protocol: inputs are flattened into a form, and outputs are XML.

use serde_json::{Value, json};

use super::message::{Request, Response};
use super::xml::{self, Lists};
use turnpike_mapping::query::{Query, append};
use turnpike_model::json::{members, scalar};

/// The content type of requests.
pub const CONTENT_TYPE: &str = "application/x-www-form-urlencoded";
/// Maximum nesting of an input that is read. The rest of a longer name is one member's name.
const MAX_DEPTH: usize = 16;
/// Maximum size of the parameters that [`input`] decodes, in bytes.
pub const MAX_FORM: usize = 64 * 1024;

/// A request for an action of a service with this version.
pub fn request(action: &str, version: &str, input: &Value) -> Request {
    let head = [("Action", action.into()), ("Version", version.into())];
    let rest = members(input).map(|(name, value)| (&**name, value.clone()));
    form(&head.into_iter().chain(rest).collect())
}

/// A request whose body has only these parameters.
pub fn form(input: &Value) -> Request {
    Request::new("POST", "/").header("content-type", CONTENT_TYPE).body(flatten(input))
}

/// Encodes an object as a form: `{"A": [{"B": "c"}]}` is `A.member.1.B=c`. Nulls are omitted.
pub fn flatten(input: &Value) -> String {
    let mut form = String::new();
    members(input).for_each(|(name, value)| write(&mut form, name, value));
    form
}

fn write(form: &mut String, name: &str, value: &Value) {
    match value {
        Value::Null => {}
        Value::Object(members) => {
            members.iter().for_each(|(own, value)| write(form, &format!("{name}.{own}"), value));
        }
        Value::Array(items) if !items.is_empty() => {
            (1..)
                .zip(items)
                .for_each(|(at, item)| write(form, &format!("{name}.member.{at}"), item));
        }
        other => append(form, name, &scalar(other).unwrap_or_default()),
    }
}

/// The inverse of [`flatten`]. All scalars are strings, and empty ones are omitted because they
/// also stand for empty lists. `None` if a name continues below a scalar.
pub fn unflatten(form: &str) -> Option<Value> {
    let mut root = json!({});
    for (name, value) in Query::parse(form).iter().filter(|(_, value)| !value.is_empty()) {
        let mut place = &mut root;
        for part in name.splitn(MAX_DEPTH, '.') {
            place = place.as_object_mut()?.entry(part).or_insert_with(|| json!({}));
        }
        *place = value.into();
    }
    Some(with_lists(root))
}

/// The input of a request, with its `Action`. `None` if it is malformed or exceeds [`MAX_FORM`].
///
/// An integration may pass its caller's body through, which must not change what the integration
/// has mapped. The body is therefore ignored if the query string has parameters, and it never
/// replaces the query string's action.
pub fn input(query: &str, body: &[u8]) -> Option<Value> {
    let is_head = |name: &str| matches!(name, "Action" | "Version");
    let body = match Query::parse(query).iter().all(|(name, _)| is_head(name)) {
        true => std::str::from_utf8(body).ok()?,
        false => "",
    };
    (query.len() + body.len() <= MAX_FORM).then(|| unflatten(&format!("{body}&{query}")))?
}

fn with_lists(value: Value) -> Value {
    let Value::Object(mut members) = value else { return value };
    let Some(Value::Object(items)) = members.shift_remove("member") else {
        return members.into_iter().map(|(name, value)| (name, with_lists(value))).collect();
    };
    let mut items: Vec<_> = items.into_iter().collect();
    items.sort_by_cached_key(|(number, _)| number.parse::<u32>().ok());
    items.into_iter().map(|(_, item)| with_lists(item)).collect()
}

/// The format of a response.
#[derive(Clone, Copy)]
pub enum Format {
    /// XML with this namespace.
    Xml(&'static str),
    /// JSON, for clients that accept nothing else.
    Json,
}

impl Format {
    /// The response to a successful action. Some actions have no result.
    pub fn response(self, action: &str, result: Option<Value>, request_id: &str) -> Response {
        let metadata = ("ResponseMetadata".to_owned(), json!({"RequestId": request_id}));
        let result = result.map(|result| (format!("{action}Result"), result));
        let body = result.into_iter().chain([metadata]).collect();
        self.render(200, &format!("{action}Response"), &body)
    }

    pub(super) fn render(self, status: u16, root: &str, body: &Value) -> Response {
        let (content_type, body) = match self {
            Self::Xml(uri) => ("text/xml", xml::write(root, Some(uri), body, Lists::Wrapped)),
            Self::Json if status == 200 => ("application/json", json!({root: body}).to_string()),
            // An error has no outer name in JSON.
            Self::Json => ("application/json", body.to_string()),
        };
        Response::new(status, content_type, body)
    }
}

/// The result in a response of [`Format::Json`], if the action has one.
pub fn result(response: &Value) -> Option<&Value> {
    let (name, body) = members(response).next()?;
    body.get(format!("{}Result", name.strip_suffix("Response")?))
}
