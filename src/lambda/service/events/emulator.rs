//! Calls of the emulator. They never reach AWS, and never carry the node's secret.

use std::error::Error as AnyError;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};

use super::Target;
use turnpike_aws::client::{Input, Place};
use turnpike_aws::protocol::ServiceError;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;

/// Timeout of a call. An emulator may load a service at its first use.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response, in bytes.
const MAX_RESPONSE: u64 = 2 << 20;
/// Maximum length of the emulator's message in an error, in characters.
const MAX_MESSAGE: usize = 1000;
/// The code of an error about a missing rule or bus.
const NOT_FOUND: &str = "ResourceNotFoundException";
/// The error codes in EventBridge's model that a caller's input can cause.
const CODES: [&str; 9] = [
    "ConcurrentModificationException",
    "IllegalStatusException",
    "InvalidEventPatternException",
    "InvalidStateException",
    "LimitExceededException",
    "ManagedRuleException",
    "PolicyLengthExceededException",
    "ResourceAlreadyExistsException",
    NOT_FOUND,
];

/// Returns `true` if the emulator has reported that the rule or bus does not exist.
pub(super) fn is_missing(error: &Error) -> bool {
    error.parts().1 == NOT_FOUND
}

impl Target<'_> {
    /// Passes the call on unchanged.
    pub(super) async fn relay(&self) -> Result<Value, Error> {
        self.relay_as(self.body.clone()).await
    }

    /// Passes the call on with another input.
    pub(super) async fn relay_as(&self, input: Value) -> Result<Value, Error> {
        self.call("events", self.context.operation(), input).await
    }

    /// Calls an operation, and returns its result, which is always an object.
    pub(super) fn call(
        &self,
        service: &'static str,
        operation: &'static str,
        input: Value,
    ) -> LocalBoxFuture<'_, Result<Value, Error>> {
        Box::pin(async move {
            let aws = &self.control.aws;
            let endpoint = aws.endpoint(service, &self.region).ok().filter(|it| it.is_emulator());
            let endpoint = endpoint.ok_or_else(|| no_emulator(service))?;
            let place = Place { service: service.to_owned(), region: self.region.clone() };
            let exchange = async {
                let mut call = aws.call(&place, &Input::Json(operation, input), TIMEOUT)?;
                aws.sign_with(&mut call, &endpoint, &aws.placeholder()).await?;
                let client = aws.client();
                let response = client.send(call).await?;
                let body = response.body.whole(MAX_RESPONSE).await?;
                Ok::<_, Box<dyn AnyError>>((response.status, body))
            };
            let result = tokio::time::timeout(TIMEOUT, exchange).await;
            let (status, body) = result.unwrap_or_else(|late| Err(late.into())).map_err(|why| {
                Error::unavailable(format!("The emulator did not respond to {operation}: {why}."))
            })?;
            if !status.is_success() {
                return Err(rejection(
                    operation,
                    ServiceError::parse(status.as_u16(), None, &body),
                ));
            }
            Ok(serde_json::from_slice(&body).ok().filter(Value::is_object).unwrap_or(json!({})))
        })
    }
}

fn no_emulator(service: &str) -> Error {
    told(
        "UnsupportedOperation",
        format!(
            "Turnpike relays EventBridge calls only to an emulator, and the node has none for \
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
