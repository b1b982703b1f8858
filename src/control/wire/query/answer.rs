//! Answers in this protocol: XML, or JSON for who accepts that alone.

use std::fmt::Write;

use serde_json::{Value, json};

use super::super::{Answer, Call, Error, Members};
use crate::request_id;

/// What an operation answers; some have no result at all.
pub type Output = Result<Option<Members>, Error>;

/// A service that speaks this protocol.
#[derive(Clone, Copy, Debug)]
pub struct Protocol {
    /// The namespace of its XML.
    pub namespace: &'static str,
    /// The version of its model.
    pub version: &'static str,
}

/// Whether a caller wants JSON instead of XML.
fn wants_json(call: &Call) -> bool {
    call.header("accept").is_some_and(|accept| accept.trim() == "application/json")
}

impl Protocol {
    /// The answer of an operation.
    pub fn answer(self, call: &Call, action: &str, result: Option<Members>) -> Answer {
        let members = Members::new()
            .some(&format!("{action}Result"), result)
            .set("ResponseMetadata", json!({"RequestId": request_id().to_string()}));
        self.render(call, 200, &format!("{action}Response"), members.into())
    }

    /// The answer to a call that fails.
    pub fn refuse(self, call: &Call, error: &Error) -> Answer {
        let (status, code, message) = match error {
            Error::Told { status, code, message } => renamed(*status, code, message),
            Error::Classified(_, error) => return self.refuse(call, error),
            Error::Overtaken => (
                409,
                "ConcurrentModification",
                "Another request has changed this at the same time. Try again.",
            ),
        };
        let kind = if status < 500 { "Sender" } else { "Receiver" };
        let body = Members::new()
            .set("Error", json!({"Type": kind, "Code": code, "Message": message}))
            .set("RequestId", request_id().to_string());
        self.render(call, status, "ErrorResponse", body.into())
    }

    /// An error for an action that the service doesn't have, or that is not served here.
    pub(crate) fn unknown_action(self, action: &str, version: Option<&str>) -> Error {
        let version = version.unwrap_or(self.version);
        Error::Told {
            status: 400,
            code: "InvalidAction",
            message: format!("Could not find operation {action} for version {version}"),
        }
    }

    fn render(self, call: &Call, status: u16, name: &str, body: Value) -> Answer {
        if wants_json(call) {
            // An error has no name in JSON.
            let body = if status == 200 { json!({ name: body }) } else { body };
            return Answer::json(status, body);
        }
        let mut text = String::new();
        write_element(&mut text, name, Some(self.namespace), &body);
        Answer { content_type: "text/xml", body: text.into(), ..Answer::empty(status) }
    }
}

/// What the planes share has names of API Gateway's.
fn renamed<'m>(status: u16, code: &'static str, message: &'m str) -> (u16, &'static str, &'m str) {
    match code {
        "MissingAuthenticationTokenException" => {
            (403, "MissingAuthenticationToken", "Request is missing Authentication Token")
        }
        "UnrecognizedClientException" => (403, "InvalidClientTokenId", message),
        "InvalidSignatureException" => (403, "SignatureDoesNotMatch", message),
        "IncompleteSignatureException" => (400, "IncompleteSignature", message),
        "ValidationException" => (400, "ValidationError", message),
        // That of an identity provider; an expired session has another status and code.
        "ExpiredTokenException" if status == 400 => (status, code, message),
        // One error of STS and some of CloudFormation are called so.
        "InvalidAuthorizationMessageException"
        | "AlreadyExistsException"
        | "InsufficientCapabilitiesException"
        | "TokenAlreadyExistsException" => (status, code, message),
        code => (status, code.strip_suffix("Exception").unwrap_or(code), message),
    }
}

/// Writes a value as an element. The items of a list are called `member`, those of a map `entry`.
fn write_element(out: &mut String, name: &str, namespace: Option<&str>, value: &Value) {
    if let (Value::Array(entries), "entry") = (value, name) {
        entries.iter().for_each(|entry| write_element(out, name, None, entry));
        return;
    }
    let namespace = namespace.map(|uri| format!(" xmlns=\"{uri}\"")).unwrap_or_default();
    let _ = write!(out, "<{name}{namespace}>");
    match value {
        Value::Object(members) => {
            members.iter().for_each(|(name, value)| write_element(out, name, None, value));
        }
        Value::Array(items) => {
            items.iter().for_each(|item| write_element(out, "member", None, item));
        }
        Value::String(text) => escape(out, text),
        Value::Null => {}
        Value::Bool(_) | Value::Number(_) => {
            let _ = write!(out, "{value}");
        }
    }
    let _ = write!(out, "</{name}>");
}

/// Readers of XML make a line feed of a carriage return that is not escaped, and refuse other
/// control characters.
pub fn escape(out: &mut String, text: &str) {
    for char in text.chars() {
        match char {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '\r' => out.push_str("&#13;"),
            '\t' | '\n' => out.push(char),
            char if char < ' ' || matches!(char, '\u{fffe}' | '\u{ffff}') => {
                out.push(char::REPLACEMENT_CHARACTER);
            }
            char => out.push(char),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_elements() {
        for (value, expected) in [
            (
                json!({"A": "x & <y>\r\u{1}", "B": null}),
                "<A>x &amp; &lt;y&gt;&#13;\u{fffd}</A><B></B>",
            ),
            (
                json!({"L": ["a", {"N": 1}], "E": []}),
                "<L><member>a</member><member><N>1</N></member></L><E></E>",
            ),
            (
                json!({"M": {"entry": [{"key": "k", "value": true}, {"key": "l"}]}}),
                "<M><entry><key>k</key><value>true</value></entry><entry><key>l</key></entry></M>",
            ),
        ] {
            let mut text = String::new();
            write_element(&mut text, "R", Some("urn:x"), &value);
            assert_eq!(text, format!("<R xmlns=\"urn:x\">{expected}</R>"));
        }
    }

    #[test]
    fn errors_have_the_names_of_this_protocol() {
        for (code, status, expected) in [
            ("UnrecognizedClientException", 403, (403, "InvalidClientTokenId")),
            ("ValidationException", 400, (400, "ValidationError")),
            ("ExpiredTokenException", 403, (403, "ExpiredToken")),
            ("AccessDeniedException", 403, (403, "AccessDenied")),
            ("NoSuchEntity", 404, (404, "NoSuchEntity")),
            (
                "InvalidAuthorizationMessageException",
                400,
                (400, "InvalidAuthorizationMessageException"),
            ),
        ] {
            let (status, code, _) = renamed(status, code, "");
            assert_eq!((status, code), expected);
        }
    }
}
