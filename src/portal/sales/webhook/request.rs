//! Signs and posts one event, as the Standard Webhooks specification describes.

use std::error::Error;
use std::time::{Duration, UNIX_EPOCH};

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::Event;
use turnpike_http::client::{Destinations, Proxy, restricted};

/// Timeout for one attempt, including DNS resolution.
const TIMEOUT: Duration = Duration::from_secs(15);
const SECRET_PREFIX: &str = "whsec_";

/// A failed attempt.
pub(super) struct Failure {
    /// The cause. It never contains the URL, which may include a token.
    pub(super) message: String,
    /// The wait that the receiver asked for, or zero.
    pub(super) retry_after: Duration,
    /// Whether the receiver wants no more events.
    pub(super) is_gone: bool,
}

impl<T: Into<String>> From<T> for Failure {
    fn from(message: T) -> Self {
        Self { message: message.into(), retry_after: Duration::ZERO, is_gone: false }
    }
}

/// Generates a signing secret.
pub(crate) fn new_secret() -> String {
    format!("{SECRET_PREFIX}{}", BASE64.encode(rand::random::<[u8; 32]>()))
}

fn signature(secret: &str, event: &Event, timestamp: i64) -> Option<String> {
    let key = hmac::Key::new(
        hmac::HMAC_SHA256,
        &BASE64.decode(secret.strip_prefix(SECRET_PREFIX)?).ok()?,
    );
    let signed = format!("{}.{timestamp}.{}", event.id, event.body);
    Some(format!("v1,{}", BASE64.encode(hmac::sign(&key, signed.as_bytes()))))
}

/// Posts an event, with a signature for each secret.
pub(super) async fn post(
    destinations: &Destinations,
    (url, secrets): (&str, &[String]),
    event: &Event,
    now: i64,
) -> Result<(), Failure> {
    let signatures: Option<Vec<_>> = secrets.iter().map(|it| signature(it, event, now)).collect();
    let signature = signatures.ok_or("the secret is invalid; rotate it")?.join(" ");
    let url = reqwest::Url::parse(url).map_err(|error| cause(&error))?;
    let attempt = async {
        let client = restricted(Proxy::FromEnvironment, destinations, &url).await;
        let client =
            client.map_err(|error| cause(&error))?.build().map_err(|error| cause(&error))?;
        let request = client
            .post(url.clone())
            .header("content-type", "application/json")
            .header("webhook-id", &event.id)
            .header("webhook-timestamp", now)
            .header("webhook-signature", signature)
            .body(event.body.clone());
        request.send().await.map_err(|error| cause(&error.without_url()))
    };
    let late = |_| format!("the receiver did not respond within {} s", TIMEOUT.as_secs());
    let response = tokio::time::timeout(TIMEOUT, attempt).await.map_err(late)??;
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }
    let wait = response.headers().get("retry-after").and_then(|value| value.to_str().ok());
    Err(Failure {
        message: format!("the receiver responded with status {}", status.as_u16()),
        retry_after: wait.and_then(|value| retry_after(value, now)).unwrap_or_default(),
        is_gone: status == reqwest::StatusCode::GONE,
    })
}

/// Parses a number of seconds or a date.
fn retry_after(value: &str, now: i64) -> Option<Duration> {
    let now = UNIX_EPOCH + Duration::from_secs(now.unsigned_abs());
    let date = || httpdate::parse_http_date(value).ok()?.duration_since(now).ok();
    value.parse().ok().map(Duration::from_secs).or_else(date)
}

/// The message of an error's root cause.
fn cause(error: &(dyn Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        for (value, expected) in [
            ("120", Some(120)),
            ("Thu, 01 Jan 1970 00:01:00 GMT", Some(50)),
            ("Thu, 01 Jan 1970 00:00:01 GMT", None),
            ("-1", None),
        ] {
            assert_eq!(retry_after(value, 10), expected.map(Duration::from_secs), "{value}");
        }
    }

    #[test]
    fn the_signature_matches_the_example_of_the_reference_libraries() {
        let (id, body) = ("msg_p5jXN8AQM9LWM0D4loKWxJek".into(), r#"{"test": 2432232314}"#.into());
        let event = Event { id, created: 0, body };
        let signed = signature("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", &event, 1_614_265_330);
        assert_eq!(signed.as_deref(), Some("v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="));
    }
}
