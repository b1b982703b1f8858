//! Signs and posts one event, as the Standard Webhooks specification describes.

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::Event;
use turnpike_http::client::Destinations;
use turnpike_http::client::webhook::{self, Failure};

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

/// Posts an event, with a signature for each secret.
pub(super) async fn post(
    destinations: &Destinations,
    (url, secrets): (&str, &[String]),
    event: &Event,
    now: i64,
) -> Result<(), Failure> {
    let signatures: Option<Vec<_>> = secrets.iter().map(|it| signature(it, event, now)).collect();
    let signature = signatures.ok_or("the secret is invalid; rotate it")?.join(" ");
    let headers = [
        ("webhook-id", event.id.clone()),
        ("webhook-timestamp", now.to_string()),
        ("webhook-signature", signature),
    ];
    webhook::post(destinations, url, &headers, event.body.clone()).await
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
