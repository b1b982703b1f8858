//! Signs and posts one event, as the Standard Webhooks specification describes.

use std::error::Error;
use std::time::Duration;

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::Event;
use turnpike_http::client::{Destinations, Proxy, restricted};

/// Timeout for one attempt, including DNS resolution.
const TIMEOUT: Duration = Duration::from_secs(10);
const SECRET_PREFIX: &str = "whsec_";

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

/// Posts an event. The error never contains the URL, which may include a token.
pub(super) async fn post(
    destinations: &Destinations,
    (url, secret): (&str, &str),
    event: &Event,
    now: i64,
) -> Result<(), String> {
    let signature = signature(secret, event, now).ok_or("the secret is invalid; rotate it")?;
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
    let status = tokio::time::timeout(TIMEOUT, attempt).await.map_err(late)??.status();
    match status.is_success() {
        true => Ok(()),
        false => Err(format!("the receiver responded with status {}", status.as_u16())),
    }
}

/// The message of an error's root cause.
fn cause(error: &(dyn Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_matches_the_example_of_the_reference_libraries() {
        let (id, body) = ("msg_p5jXN8AQM9LWM0D4loKWxJek".into(), r#"{"test": 2432232314}"#.into());
        let event = Event { id, created: 0, body };
        let signed = signature("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", &event, 1_614_265_330);
        assert_eq!(signed.as_deref(), Some("v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="));
    }
}
