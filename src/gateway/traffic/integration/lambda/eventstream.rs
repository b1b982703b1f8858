//! Extracts a function's streamed response from the event stream in which Lambda sends it.

use bytes::BytesMut;
use futures_util::StreamExt;
use futures_util::stream::try_unfold;
use serde::Deserialize;

use turnpike_aws::protocol::event_stream::{self, Message};
use turnpike_http::{Body, BodyError, ByteStream};

/// The payload of the last event.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Complete {
    error_code: Option<String>,
    error_details: Option<String>,
}

/// The response body inside an event stream.
pub(super) fn unframed(body: Body) -> Body {
    let events: ByteStream = match body {
        Body::Empty => return Body::Empty,
        Body::Whole(bytes) => Box::pin(futures_util::stream::once(async { Ok(bytes) })),
        Body::Stream { bytes, .. } => bytes,
    };
    let state = (events, BytesMut::new());
    let bytes = try_unfold(state, |(mut events, mut buffer)| async {
        loop {
            let message = event_stream::read(&mut buffer);
            let Some(message) = message.map_err(|error| BodyError::Broken(error.to_string()))?
            else {
                let early = || BodyError::Broken("the event stream ended early".to_owned());
                buffer.extend_from_slice(&events.next().await.ok_or_else(early)??);
                continue;
            };
            match kind(&message) {
                (Some("event"), Some("PayloadChunk")) if !message.payload.is_empty() => {
                    return Ok(Some((message.payload, (events, buffer))));
                }
                (Some("event"), Some("InvokeComplete")) => {
                    let Complete { error_code, error_details } =
                        serde_json::from_slice(&message.payload).unwrap_or_default();
                    let Some(code) = error_code else { return Ok(None) };
                    return Err(failed(&error_details.unwrap_or(code)));
                }
                (Some("exception" | "error"), kind) => {
                    return Err(failed(kind.unwrap_or_default()));
                }
                _ => {}
            }
        }
    });
    Body::Stream { length: None, bytes: Box::pin(bytes) }
}

/// The type of a message, and the type of its event or exception.
fn kind(message: &Message) -> (Option<&str>, Option<&str>) {
    let own = message.header(":event-type").or_else(|| message.header(":exception-type"));
    (message.header(":message-type"), own)
}

fn failed(reason: &str) -> BodyError {
    BodyError::Broken(format!("the function failed: {reason}"))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn event(kind: &str, payload: &str) -> Vec<u8> {
        event_stream::event(kind, "text/plain", payload.as_bytes()).into()
    }

    async fn read(pieces: Vec<Vec<u8>>) -> Result<String, String> {
        let pieces = pieces.into_iter().map(|piece| Ok(Bytes::from(piece)));
        let body =
            Body::Stream { length: None, bytes: Box::pin(futures_util::stream::iter(pieces)) };
        let whole = unframed(body).whole(1000).await.map_err(|error| error.to_string())?;
        Ok(String::from_utf8_lossy(&whole).into_owned())
    }

    #[tokio::test]
    async fn pieces_come_out_however_they_came_in() {
        let whole = [
            event("PayloadChunk", "ab"),
            event("Other", "x"),
            event("PayloadChunk", "c"),
            event("InvokeComplete", "{}"),
        ]
        .concat();
        assert_eq!(read(vec![whole.clone()]).await.as_deref(), Ok("abc"));
        assert_eq!(
            read(whole.iter().map(|byte| vec![*byte]).collect()).await.as_deref(),
            Ok("abc")
        );
        // Every flipped bit is noticed, or makes no difference.
        for at in 0..whole.len() {
            let mut broken = whole.clone();
            broken[at] ^= 0x55;
            assert!(read(vec![broken]).await.is_err(), "{at}");
        }
        for end in 0..whole.len() {
            assert!(read(vec![whole[..end].to_vec()]).await.is_err(), "{end}");
        }
    }

    #[tokio::test]
    async fn failures_are_told() {
        for (messages, expected) in [
            (
                vec![
                    event("PayloadChunk", "ab"),
                    event("InvokeComplete", r#"{"ErrorCode": "E", "ErrorDetails": "no pets"}"#),
                ],
                "no pets",
            ),
            (vec![event("InvokeComplete", r#"{"ErrorCode": "Unhandled"}"#)], "Unhandled"),
            (
                vec![
                    event_stream::write(
                        &[(":message-type", "exception"), (":exception-type", "ServiceException")],
                        b"{}",
                    )
                    .into(),
                ],
                "ServiceException",
            ),
        ] {
            let error = read(messages).await.expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }
}
