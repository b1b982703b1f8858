//! Answers: a status and a body. AWS leaves out what is not set, and so does [`Members`].

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;
use std::pin::Pin;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use serde_json::{Map, Value};

use turnpike_aws::protocol::Response;

/// What is answered.
#[derive(Debug)]
pub struct Answer {
    /// The status.
    pub status: u16,
    /// The body's type.
    pub content_type: &'static str,
    /// The body, if it is known whole.
    pub body: Bytes,
    /// The body, if it is sent while it is made.
    pub stream: Option<BodyStream>,
    /// Further header fields.
    pub headers: Vec<(&'static str, String)>,
    /// Header fields whose names a caller has chosen, such as those of an object.
    pub metadata: Vec<(String, String)>,
}

/// The pieces of a body that is sent while it is made.
pub struct BodyStream(pub Pin<Box<dyn Stream<Item = Result<Bytes, Infallible>>>>);

/// Leaves out the pieces.
impl fmt::Debug for BodyStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BodyStream")
    }
}

impl Answer {
    /// The same response with its stream read into the body, for a caller in this process.
    pub(crate) async fn buffered(mut self) -> Self {
        if let Some(BodyStream(mut pieces)) = self.stream.take() {
            let mut body = Vec::new();
            while let Some(Ok(piece)) = pieces.next().await {
                body.extend_from_slice(&piece);
            }
            self.body = body.into();
        }
        self
    }

    /// An answer in JSON.
    pub fn json(status: u16, body: impl Into<Value>) -> Self {
        Self {
            status,
            content_type: "application/json",
            body: body.into().to_string().into(),
            ..Self::empty(status)
        }
    }

    /// An answer that is a status alone.
    pub fn empty(status: u16) -> Self {
        Self {
            status,
            content_type: "application/json",
            body: Bytes::new(),
            stream: None,
            headers: Vec::new(),
            metadata: Vec::new(),
        }
    }

    /// The same with the ID that the audit trail has of its request.
    #[must_use]
    pub fn of_request(mut self, id: uuid::Uuid) -> Self {
        self.headers.insert(0, ("x-amzn-requestid", id.to_string()));
        self
    }

    /// A list; the position of the next page is there only if there is one.
    pub fn list(items: Vec<Value>, position: Option<String>) -> Self {
        Self::json(200, Members::new().set("item", items).some("position", position))
    }
}

impl From<Response> for Answer {
    fn from(Response { status, content_type, headers, body }: Response) -> Self {
        Self { content_type, headers, body, ..Self::empty(status) }
    }
}

/// The members of a JSON object under construction.
#[derive(Clone, Debug, Default)]
pub struct Members(Map<String, Value>);

impl Members {
    /// None yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// A member that is always there.
    pub fn set(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.0.insert(name.to_owned(), value.into());
        self
    }

    /// A member that is there if it has a value.
    pub fn some(self, name: &str, value: Option<impl Into<Value>>) -> Self {
        match value {
            Some(value) => self.set(name, value),
            None => self,
        }
    }

    /// Sets a map if there is one.
    pub fn some_map<T: Clone + Into<Value>>(
        self,
        name: &str,
        map: Option<&BTreeMap<String, T>>,
    ) -> Self {
        self.some(name, map.map(|map| map.clone().into_iter().collect::<Value>()))
    }

    /// A member that is there if it is not empty.
    pub fn unless_empty(self, name: &str, value: impl Into<Value>) -> Self {
        let value = value.into();
        let empty = match &value {
            Value::Object(members) => members.is_empty(),
            Value::Array(items) => items.is_empty(),
            Value::String(text) => text.is_empty(),
            Value::Null => true,
            Value::Bool(_) | Value::Number(_) => false,
        };
        if empty { self } else { self.set(name, value) }
    }
}

/// The members of an object; other values have none.
impl From<Value> for Members {
    fn from(value: Value) -> Self {
        if let Value::Object(members) = value { Self(members) } else { Self::new() }
    }
}

impl From<Members> for Value {
    fn from(members: Members) -> Self {
        Self::Object(members.0)
    }
}
