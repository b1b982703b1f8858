//! Services outside the cluster. They are called only at endpoints that the node's settings name.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::HeaderName;
use serde_json::{Value, json};

use crate::Stacks;
use crate::handler::Declared;
use crate::resources::services::properties::refusal;
use turnpike_aws::client::{As, Endpoint, Retries, retry_after};
use turnpike_aws::protocol::{JSON_1_0, Request, ServiceError, xml};
use turnpike_control::wire::Error;
use turnpike_http::client::http1;
use turnpike_http::{Body, Headers};
use turnpike_model::json::without_nulls;

/// The longest wait for an answer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of an answer, in bytes.
const MAX_ANSWER: u64 = 1024 * 1024;
/// The status of an error that is retried. With 503 the engine would take it for the cluster's.
const BUSY: u16 = 502;

/// A call with version 1.0 of the JSON protocol. Members that are null are left out.
pub(crate) fn json_call(target: &str, input: Value) -> Request {
    Request::aws_json(target, &without_nulls(input)).header("content-type", JSON_1_0)
}

/// A service of AWS's, or of an emulator.
pub(crate) struct Service {
    /// Its name in the table of endpoints.
    pub(crate) name: &'static str,
    /// What its actions begin with.
    pub(crate) actions: &'static str,
    /// The variable for its endpoint.
    pub(crate) setting: &'static str,
}

impl Service {
    /// Refuses a resource if no endpoint is named.
    pub(crate) fn check(&self, stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        self.endpoint(stacks).map(drop).map_err(|why| refusal(declared, &why))
    }

    /// The endpoint that the settings name, or why there is none.
    pub(crate) fn endpoint(&self, stacks: &Stacks) -> Result<Arc<Endpoint>, String> {
        let found = stacks.control.aws.endpoint(self.name, &stacks.control.settings.region);
        found.ok().filter(|endpoint| !endpoint.is_aws).ok_or_else(|| {
            format!(
                "its service is not built into Turnpike. Set {} on every node to the service's \
                 AWS endpoint or to an emulator's URL",
                self.setting
            )
        })
    }

    /// Makes a call with the node's credentials.
    pub(super) async fn send(&self, stacks: &Stacks, call: &Request) -> Result<Value, Error> {
        let mut retries = Retries::BACKGROUND;
        loop {
            let mut delay = None;
            let exchange = Box::pin(self.exchange(stacks, call, &mut delay));
            let answer = tokio::time::timeout(TIMEOUT, exchange)
                .await
                .unwrap_or_else(|late| Err(self.silent(&late)));
            // What is put has no answer to read.
            if call.method == "PUT" && matches!(answer, Ok((..300, _))) {
                return Ok(Value::Null);
            }
            let result = answer.and_then(|(status, body)| self.outcome(status, &body));
            let is_busy = matches!(result, Err(Error::Told { status: BUSY, .. }));
            if !is_busy || !retries.wait(delay).await {
                return result;
            }
        }
    }

    /// Sets `delay` to the response's `Retry-After`.
    async fn exchange(
        &self,
        stacks: &Stacks,
        call: &Request,
        delay: &mut Option<Duration>,
    ) -> Result<(u16, Bytes), Error> {
        let endpoint = self.endpoint(stacks).map_err(Error::validation)?;
        let mut headers = Headers::default();
        for (name, value) in &call.headers {
            headers.append_text(HeaderName::try_from(name).map_err(|_| Error::internal())?, value);
        }
        let mut call = http1::Call {
            origin: Arc::clone(&endpoint.origin),
            tls: None,
            method: call.method.parse().map_err(|_| Error::internal())?,
            target: format!("{}{}", endpoint.base, call.target()),
            headers,
            body: Body::Whole(call.body.clone()),
            timeout: TIMEOUT,
        };
        let signed = stacks.control.aws.sign(
            &mut call,
            self.name,
            &stacks.control.settings.region,
            As::Node,
        );
        signed.await.map_err(|why| Error::access_denied(why.to_string()))?;
        let client = stacks.control.aws.client();
        let answer = client.send(call).await.map_err(|why| self.silent(&why))?;
        *delay = retry_after(|name| answer.headers.last_text(name));
        Ok((
            answer.status.as_u16(),
            answer.body.whole(MAX_ANSWER).await.map_err(|why| self.silent(&why))?,
        ))
    }

    fn silent(&self, why: &dyn std::error::Error) -> Error {
        Error::Told {
            status: BUSY,
            code: "NetworkFailure",
            message: format!("The {} endpoint did not respond: {why}", self.name),
        }
    }

    /// The answer, or its error by one of the names that handlers tell apart.
    fn outcome(&self, status: u16, body: &[u8]) -> Result<Value, Error> {
        if status < 300 {
            let answer = match body.trim_ascii() {
                [] => Some(json!({})),
                [b'<', ..] => xml::read(body).map(|root| root.value()),
                _ => serde_json::from_slice(body).ok(),
            };
            return answer.ok_or_else(|| {
                Error::conflict(format!("Unable to parse the response from {}.", self.name))
            });
        }
        let ServiceError { code: name, message, .. } = ServiceError::parse(status, None, body);
        let message = format!(
            "{message} (Service: {}, Status Code: {status}, Error Code: {name})",
            self.name
        );
        let has = |parts: &str| parts.split(' ').any(|part| name.contains(part));
        let (status, code) = match &*name {
            "NotUpdatableException" => (400, "NotUpdatable"),
            "NotFound" | "ResourceNotFoundException" => (404, "NotFound"),
            _ if has("NoSuch NonExistent DoesNotExist") => (404, "NotFound"),
            _ if status >= 500 || status == 429 || has("Throttl Unavailable OperationAborted") => {
                (BUSY, "Throttling")
            }
            _ => (400, "GeneralServiceException"),
        };
        Err(Error::Told { status, code, message })
    }
}
