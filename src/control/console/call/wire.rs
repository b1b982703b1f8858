//! Calls and their answers in the protocols of AWS's services.

use actix_web::HttpResponse;
use actix_web::body::to_bytes_limited;
use bytes::Bytes;
use serde_json::{Value, json};

use super::Call;
use crate::failure::{Failure, Result};
use crate::host::Request;
use crate::text::{Json, encoded, fill, query, take};
use turnpike_aws::protocol::{self, ServiceError};

/// Maximum size of an answer that is read, in bytes.
const MAX_ANSWER: usize = 64 << 20;

impl Call {
    /// The request; an error if a part of its path is missing.
    pub(crate) fn request(&self) -> Result<Request> {
        let form = |version| {
            protocol::query::request(self.name(), version, &self.input)
                .header("accept", "application/json")
        };
        let json =
            |prefix| protocol::Request::aws_json(&format!("{prefix}.{}", self.name()), &self.input);
        let (service, message) = match self.service() {
            "iam" => ("iam", form("2010-05-08")),
            "sts" => ("sts", form("2011-06-15")),
            "elbv2" => ("elasticloadbalancing", form("2015-12-01")),
            "cloudformation" => ("cloudformation", form("2010-05-15")),
            "acm" => ("acm", json("CertificateManager")),
            "cloudtrail" => ("cloudtrail", json("CloudTrail_20131101")),
            "cloudwatch" => ("monitoring", json("GraniteServiceVersion20100801")),
            "logs" => ("logs", json("Logs_20140328")),
            "wafv2" => ("wafv2", json("AWSWAF_20190729")),
            "lambda" => ("lambda", self.with_path()?),
            "apigatewaymanagementapi" => ("execute-api", self.with_path()?),
            _ => ("apigateway", self.with_path()?),
        };
        Ok(Request { service: service.to_owned(), message })
    }

    fn with_path(&self) -> Result<protocol::Request> {
        let (mut rest, method) = (self.input.clone(), self.word(2).to_owned());
        let target = fill(self.word(3), &mut |name| encoded(&take(&mut rest, name).text("")));
        let (path, given) = target.split_once('?').unwrap_or((&target, ""));
        // Without a part, the path may be that of another operation.
        if path.contains("//") || path.ends_with('/') {
            return Err(Failure::invalid("A required name or ID is missing."));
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
        Ok(protocol::Request { method, path: path.to_owned(), query, headers, body: body.into() })
    }

    /// The members of an answer.
    pub(crate) async fn read(&self, response: HttpResponse) -> Result<Value> {
        let response = accepted(response).await?;
        let header = |name| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        let (log, error) = (header("x-amz-log-result"), header("x-amz-function-error"));
        let body = whole(response).await?;
        if self.name() == "Invoke" {
            let payload = String::from_utf8_lossy(&body);
            return Ok(json!({"Payload": payload, "LogResult": log, "FunctionError": error}));
        }
        let answer = serde_json::from_slice(&body).unwrap_or_default();
        Ok(protocol::query::result(&answer).cloned().unwrap_or(answer))
    }
}

/// The JSON of a successful response, or else the response's error.
pub async fn read_json(response: HttpResponse) -> Result<Value> {
    Ok(serde_json::from_slice(&whole(accepted(response).await?).await?).unwrap_or_default())
}

/// The response if it is a success, and otherwise its message.
pub(crate) async fn accepted(response: HttpResponse) -> Result<HttpResponse> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let code = response.headers().get("x-amzn-errortype");
    let code = code.and_then(|code| Some(code.to_str().ok()?.to_owned()));
    let error = ServiceError::parse(status.as_u16(), None, &whole(response).await?);
    let message = if error.message.is_empty() { status.to_string() } else { error.message };
    // The JSON protocol has the status 400 for all of a caller's errors.
    let status = match error.code.as_str() {
        "AccessDeniedException" => 403,
        "WAFNonexistentItemException" => 404,
        _ => status.as_u16(),
    };
    Err(Failure { status, code, message })
}

/// The body of a response.
pub(crate) async fn whole(response: HttpResponse) -> Result<Bytes> {
    let body = to_bytes_limited(response.into_body(), MAX_ANSWER).await;
    let body = body.map_err(|_| {
        Failure::new(502, "The response is too large to display. Use the command line.")
    })?;
    body.map_err(|error| Failure::new(502, error))
}
