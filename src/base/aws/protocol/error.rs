//! Error responses in every protocol.

use serde_json::{Value, json};

use super::message::{JSON_1_1, Response};
use super::{query, xml};

/// An error that a service reports.
#[derive(Debug, PartialEq)]
pub struct ServiceError {
    /// The HTTP status.
    pub status: u16,
    /// The error's name, without a namespace. Empty if the response has none.
    pub code: String,
    /// The message. Empty if the response has none.
    pub message: String,
}

impl ServiceError {
    /// An error with these parts.
    pub fn new(status: u16, code: &str, message: &str) -> Self {
        Self { status, code: code.to_owned(), message: message.to_owned() }
    }

    /// Parses an error in JSON or XML. `error_type` is the header `x-amzn-ErrorType`.
    pub fn parse(status: u16, error_type: Option<&str>, body: &[u8]) -> Self {
        if let Some(root) = xml::read(body) {
            let text = |name| root.find(name).map_or("", |element| element.text.trim());
            return Self::new(status, text("Code"), text("Message"));
        }
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let error = body.get("Error").unwrap_or(&body);
        let either = |names: [&str; 2]| names.into_iter().find_map(|name| error[name].as_str());
        // The full form is `namespace#Name:uri`.
        let code = either(["Code", "__type"]).or(error_type).unwrap_or_default();
        let code = code.split(':').next().and_then(|code| code.rsplit('#').next());
        let message = either(["Message", "message"]);
        Self::new(status, code.unwrap_or_default(), message.unwrap_or_default())
    }

    /// Renders the error in the REST JSON protocol.
    pub fn rest_json(&self) -> Response {
        self.rest_json_with(&json!({"message": self.message}))
    }

    /// Renders the error in the REST JSON protocol, for a service whose errors have other members.
    pub fn rest_json_with(&self, body: &Value) -> Response {
        let response = Response::new(self.status, "application/json", body.to_string())
            .header("x-amzn-errortype", &self.code);
        if self.status == 503 { response.header("retry-after", "1") } else { response }
    }

    /// Renders the error in the AWS JSON protocol.
    pub fn aws_json(&self) -> Response {
        let body = json!({"__type": self.code, "message": self.message});
        Response { content_type: JSON_1_1, ..self.rest_json_with(&body) }
    }

    /// Renders the error in the query protocol.
    pub fn query(&self, format: query::Format, request_id: &str) -> Response {
        let error = json!({"Type": self.fault(), "Code": self.code, "Message": self.message});
        let body = json!({"Error": error, "RequestId": request_id});
        format.render(self.status, "ErrorResponse", &body)
    }

    /// Renders the error as S3 does.
    pub fn rest_xml(&self) -> Response {
        let body = json!({"Code": self.code, "Message": self.message});
        xml::response(self.status, "Error", None, &body)
    }

    /// The party at fault, in the terms of the query protocol.
    pub fn fault(&self) -> &'static str {
        if self.status < 500 { "Sender" } else { "Receiver" }
    }
}
