//! AWS's three operations on one connection.

use bytes::Bytes;
use http::StatusCode;
use serde_json::json;
use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

use super::super::messages::{Command, CommandError, StageKey};
use super::super::router::ConnectionRouter;
use super::super::sdk_retries::Attempt;
use super::responses::{Refusal, empty, json as json_reply};
use turnpike_http::Reply;
use turnpike_model::connection::ConnectionId;

/// Format of AWS's timestamps.
const TIMESTAMP: &[BorrowedFormatItem<'_>] =
    format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z");

/// `PostToConnection`. 200 means that the message is in the connection's send queue. It is sent
/// unless the connection ends first.
pub(super) async fn post(
    router: &ConnectionRouter,
    stage: StageKey,
    id: &str,
    body: Bytes,
    attempt: Option<Attempt>,
) -> Result<Reply, Refusal> {
    let id = parse(id)?;
    check_text(&body)?;
    router.post(stage, id, body, attempt).await.map_err(Refusal::failed)?;
    Ok(empty(StatusCode::OK))
}

/// `GetConnection`.
pub(super) async fn get(
    router: &ConnectionRouter,
    stage: StageKey,
    id: &str,
) -> Result<Reply, Refusal> {
    let described = router.run(stage, parse(id)?, Command::Describe).await;
    let info = described.map_err(Refusal::failed)?;
    let description = info.ok_or_else(|| Refusal::failed(CommandError::Unknown))?.0.description;
    Ok(json_reply(&json!({
        "connectedAt": timestamp(description.connected_at),
        "identity": {
            "sourceIp": description.source,
            "userAgent": description.user_agent.as_deref().unwrap_or_default(),
        },
        "lastActiveAt": timestamp(description.last_active_at),
    })))
}

/// `DeleteConnection`.
pub(super) async fn delete(
    router: &ConnectionRouter,
    stage: StageKey,
    id: &str,
) -> Result<Reply, Refusal> {
    router.run(stage, parse(id)?, Command::Close).await.map_err(Refusal::failed)?;
    Ok(empty(StatusCode::NO_CONTENT))
}

/// Parses a connection id.
pub(super) fn parse(id: &str) -> Result<ConnectionId, Refusal> {
    ConnectionId::parse(id).ok_or_else(|| Refusal::malformed(id))
}

/// Checks that a message is text.
pub(super) fn check_text(body: &[u8]) -> Result<(), Refusal> {
    match simdutf8::basic::from_utf8(body) {
        Ok(_) => Ok(()),
        Err(_) => Err(Refusal::bad_request("The message is not valid UTF-8.")),
    }
}

/// Formats milliseconds since 1970 as AWS does.
pub(super) fn timestamp(millis: u64) -> String {
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(millis) * 1_000_000);
    time.unwrap_or(OffsetDateTime::UNIX_EPOCH).format(TIMESTAMP).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_formatted_as_at_aws() {
        for (millis, expected) in [
            (1_577_836_800_000, "2020-01-01T00:00:00.000Z"),
            (1_705_751_697_419, "2024-01-20T11:54:57.419Z"),
        ] {
            assert_eq!(timestamp(millis), expected);
        }
    }

    #[test]
    fn ids_and_texts_are_checked() {
        assert!(parse("R1kmxc2VNjMCFIA=").is_ok());
        for id in ["", "x", "R1kmxc2VNjMCFIA", "R1kmxc2VNjMCFIA%3D"] {
            assert_eq!(parse(id), Err(Refusal::malformed(id)));
        }
        assert!(
            check_text("é".as_bytes()).is_ok()
                && check_text(b"").is_ok()
                && check_text(b"\xff").is_err()
        );
    }
}
