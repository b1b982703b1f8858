//! Calls and their answers in the protocols of AWS's services.

use actix_web::HttpResponse;
use actix_web::body::to_bytes_limited;
use bytes::Bytes;
use serde_json::{Value, json};

use super::Call;
use crate::failure::{Failure, Result};
use crate::host::Request;
use crate::text::{Json, encoded, fill, query, take};

/// Maximum size of an answer that is read, in bytes.
const MAX_ANSWER: usize = 64 << 20;

impl Call {
    /// The request; an error if a part of its path is missing.
    pub(crate) fn request(&self) -> Result<Request> {
        match self.service() {
            "iam" => Ok(self.as_form("2010-05-08")),
            "sts" => Ok(self.as_form("2011-06-15")),
            "acm" => Ok(self.as_json("acm", "CertificateManager")),
            "cloudtrail" => Ok(self.as_json("cloudtrail", "CloudTrail_20131101")),
            "cloudwatch" => Ok(self.as_json("monitoring", "GraniteServiceVersion20100801")),
            "logs" => Ok(self.as_json("logs", "Logs_20140328")),
            "lambda" => self.with_path("lambda"),
            "apigatewaymanagementapi" => self.with_path("execute-api"),
            _ => self.with_path("apigateway"),
        }
    }

    fn as_form(&self, version: &str) -> Request {
        let mut body = format!("Action={}&Version={version}", self.name());
        for (name, value) in self.input.entries("") {
            flatten(name, value, &mut body);
        }
        posted(self.service(), ("accept", "application/json"), body)
    }

    fn as_json(&self, service: &str, target: &str) -> Request {
        let target = format!("{target}.{}", self.name());
        posted(service, ("x-amz-target", &target), self.input.to_string())
    }

    fn with_path(&self, service: &str) -> Result<Request> {
        let (mut rest, method) = (self.input.clone(), self.word(2).to_owned());
        let target = fill(self.word(3), &mut |name| encoded(&take(&mut rest, name).text("")));
        let (path, given) = target.split_once('?').unwrap_or((&target, ""));
        // Without a part, the path may be that of another operation.
        if path.contains("//") || path.ends_with('/') {
            return Err(Failure::invalid("A name or an ID is missing."));
        }
        let mut headers = Vec::new();
        for (name, value) in self.words().skip(4).filter_map(|word| word.split_once(':')) {
            headers
                .push((name.to_owned(), fill(value, &mut |name| take(&mut rest, name).text(""))));
        }
        // `PutIntegration` has two members that are called the same on the wire.
        if let verb @ Value::String(_) = take(&mut rest, "integrationHttpMethod") {
            rest["httpMethod"] = verb;
        }
        let (more, body) = match self.payload() {
            Some(member) => (String::new(), rest.text(member)),
            None if method == "GET" || method == "DELETE" => (query(&rest), String::new()),
            None => (String::new(), rest.to_string()),
        };
        let query = format!("{given}&{more}").trim_matches('&').to_owned();
        let (service, path) = (service.to_owned(), path.to_owned());
        Ok(Request { service, method, path, query, headers, body: body.into() })
    }

    /// The members of an answer.
    pub(crate) async fn read(&self, response: HttpResponse) -> Result<Value> {
        let response = accepted(response).await?;
        let header = |name| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        let (log, error) = (header("x-amz-log-result"), header("x-amz-function-error"));
        let (body, name) = (whole(response).await?, self.name());
        if name == "Invoke" {
            let payload = String::from_utf8_lossy(&body);
            return Ok(json!({"Payload": payload, "LogResult": log, "FunctionError": error}));
        }
        let mut answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        let result = answer.pointer_mut(&format!("/{name}Response/{name}Result")).map(Value::take);
        Ok(result.unwrap_or(answer))
    }
}

fn posted(service: &str, (name, value): (&str, &str), body: String) -> Request {
    Request {
        service: service.to_owned(),
        method: "POST".to_owned(),
        path: "/".to_owned(),
        query: String::new(),
        headers: vec![(name.to_owned(), value.to_owned())],
        body: body.into(),
    }
}

/// Appends a value as the query protocol has it.
fn flatten(name: &str, value: &Value, form: &mut String) {
    match value {
        Value::Array(items) => {
            for (number, item) in (1..).zip(items) {
                flatten(&format!("{name}.member.{number}"), item, form);
            }
        }
        Value::Object(members) => {
            members.iter().for_each(|(key, item)| flatten(&format!("{name}.{key}"), item, form));
        }
        _ => *form += &format!("&{name}={}", encoded(&value.text(""))),
    }
}

/// The response if it is a success, and otherwise its message.
pub(crate) async fn accepted(response: HttpResponse) -> Result<HttpResponse> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let code = response.headers().get("x-amzn-errortype");
    let code = code.and_then(|code| Some(code.to_str().ok()?.to_owned()));
    let said: Value = serde_json::from_slice(&whole(response).await?).unwrap_or_default();
    let message = ["message", "Message", "Error/Message"].map(|path| said.str(path)).concat();
    let message = if message.is_empty() { status.to_string() } else { message };
    Err(Failure { status: status.as_u16(), code, message })
}

/// The body of a response.
pub(crate) async fn whole(response: HttpResponse) -> Result<Bytes> {
    let body = to_bytes_limited(response.into_body(), MAX_ANSWER).await;
    let body = body.map_err(|_| Failure::new(502, "The answer is too large for the console."))?;
    body.map_err(|error| Failure::new(502, error))
}
