//! Calls of the emulator. They never reach AWS, and never carry the node's secret.

use std::error::Error as AnyError;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};

use crate::Control;
use crate::wire::Error;
use crate::wire::aws_json::told;
use turnpike_aws::client::{Input, Place};
use turnpike_aws::protocol::ServiceError;

/// Timeout of a call. An emulator may load a service at its first use.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response, in bytes.
const MAX_RESPONSE: u64 = 2 << 20;
/// Maximum length of the emulator's message in an error, in characters.
const MAX_MESSAGE: usize = 1000;
/// The error codes that a caller's input can cause.
const CODES: [&str; 9] = [
    "ConcurrentModificationException",
    "IllegalStatusException",
    "InvalidEventPatternException",
    "InvalidStateException",
    "LimitExceededException",
    "ManagedRuleException",
    "PolicyLengthExceededException",
    "ResourceAlreadyExistsException",
    "ResourceNotFoundException",
];

impl Control {
    /// Calls an operation in a JSON protocol, and returns its result, which is always an object.
    pub fn call_emulator<'a>(
        &'a self,
        place: (&'a str, &'a str),
        operation: &'static str,
        input: Value,
    ) -> LocalBoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            let body = self
                .read_emulator(place, operation, Input::Json(operation, input), MAX_RESPONSE)
                .await?;
            Ok(serde_json::from_slice(&body).ok().filter(Value::is_object).unwrap_or(json!({})))
        })
    }

    /// Calls an operation of a service in a region, and returns a body of at most `limit` bytes.
    pub fn read_emulator<'a>(
        &'a self,
        (service, region): (&'a str, &'a str),
        operation: &'a str,
        input: Input,
        limit: u64,
    ) -> LocalBoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            let aws = &self.aws;
            let endpoint = aws.endpoint(service, region).ok().filter(|it| it.is_emulator());
            let endpoint = endpoint.ok_or_else(|| no_emulator(service))?;
            let place = Place { service: service.to_owned(), region: region.to_owned() };
            let exchange = async {
                let mut call = aws.call(&place, &input, TIMEOUT)?;
                aws.sign_with(&mut call, &endpoint, &aws.placeholder()).await?;
                let client = aws.client();
                let response = client.send(call).await?;
                let body = response.body.whole(limit).await?;
                Ok::<_, Box<dyn AnyError>>((response.status, body))
            };
            let result = tokio::time::timeout(TIMEOUT, exchange).await;
            let (status, body) = result.unwrap_or_else(|late| Err(late.into())).map_err(|why| {
                Error::unavailable(format!("The emulator did not respond to {operation}: {why}."))
            })?;
            if status.is_success() {
                return Ok(body);
            }
            Err(rejection(operation, ServiceError::parse(status.as_u16(), None, &body)))
        })
    }
}

fn no_emulator(service: &str) -> Error {
    told(
        "UnsupportedOperation",
        format!(
            "Turnpike relays such calls only to an emulator, and the node has none for \
             {service}. Start the node with --aws-endpoint, or send the call to AWS."
        ),
    )
}

fn rejection(operation: &str, ServiceError { status, code, message }: ServiceError) -> Error {
    let message = format!("{message:.MAX_MESSAGE$}");
    if status >= 500 {
        let message = format!("The emulator failed at {operation}; see its log. {message}");
        return Error::told(500, "InternalException", message);
    }
    told(CODES.into_iter().find(|known| *known == code).unwrap_or("ValidationException"), message)
}
