//! Streamed responses of functions: a JSON head, eight NUL bytes, then the body.
//!
//! Source: "Configure a Lambda proxy integration with payload response streaming"
//! (docs/internals/aws/integrations.md#response-streaming).

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use futures_util::stream::{empty, try_unfold};
use tokio::time::{Instant, timeout_at};

use super::proxy_answer::{DELIMITER, Malformed, ProxyAnswer};
use crate::execute::state::{Author, Mapped};
use crate::message::Refusal;
use turnpike_http::{Body, BodyError, ByteStream, FieldValue};
use turnpike_observe::failures::Cause;

/// Maximum length of the head, in bytes: AWS's limit.
const MAX_HEAD: usize = 16 * 1024;
/// Timeout for the next piece of the body: API Gateway's limit.
const IDLE: Duration = Duration::from_secs(300);

/// Returns the response as soon as its head has arrived. The whole body has until the deadline.
pub(crate) async fn read(body: Body, deadline: Instant) -> Result<Mapped, Refusal> {
    if matches!(body, Body::Empty) {
        return Err(wrong("the response is empty"));
    }
    let mut pieces = Pieces::new(body, deadline, Some(IDLE));
    let head = ProxyAnswer::read_head(&pieces.head().await?)
        .map_err(|_| wrong("the metadata before the delimiter is invalid"))?;
    pieces.respond(&head, FieldValue::JSON).map_err(|_| wrong("the headers are invalid"))
}

/// A function's stream, of which the start may have been read.
pub(crate) struct Pieces {
    start: BytesMut,
    rest: ByteStream,
    deadline: Instant,
    /// Timeout for the next piece.
    idle: Option<Duration>,
}

impl Pieces {
    pub(crate) fn new(body: Body, deadline: Instant, idle: Option<Duration>) -> Self {
        let (start, rest): (_, ByteStream) = match body {
            Body::Empty => (Bytes::new(), Box::pin(empty())),
            Body::Whole(bytes) => (bytes, Box::pin(empty())),
            Body::Stream { bytes, .. } => (Bytes::new(), Box::pin(bytes.fuse())),
        };
        Self { start: start.into(), rest, deadline, idle }
    }

    /// Waits for the head, and removes it.
    pub(crate) async fn head(&mut self) -> Result<Bytes, Refusal> {
        loop {
            if let Some(head) = self.take_head() {
                return Ok(head);
            } else if self.is_long() {
                return Err(wrong(
                    "the first 16 KB of the streamed response do not contain the \
                    delimiter that ends the metadata",
                ));
            } else if !self.read_more().await? {
                return Err(wrong("the response ends before the delimiter"));
            }
        }
    }

    /// The response with this head, and this content type if the head has none.
    pub(crate) fn respond(
        self,
        head: &ProxyAnswer,
        kind: FieldValue<'_>,
    ) -> Result<Mapped, Malformed> {
        let Self { start, rest, deadline, idle } = self;
        let (status, headers) = (head.status(), head.fields_or(kind)?);
        let body = try_unfold((start.freeze(), rest), move |(start, mut rest)| async move {
            let piece =
                if start.is_empty() { next(&mut rest, deadline, idle).await? } else { Some(start) };
            Ok::<_, BodyError>(piece.map(|piece| (piece, (Bytes::new(), rest))))
        });
        let body = Body::Stream { length: None, bytes: Box::pin(body) };
        Ok(Mapped { status, headers, body, author: Author::Function, is_bytes: false })
    }

    fn is_long(&self) -> bool {
        self.start.len() > MAX_HEAD + DELIMITER.len()
    }

    fn take_head(&mut self) -> Option<Bytes> {
        // Search no further than the longest head, so that a delimiter behind it does not count.
        let seen = &self.start[..self.start.len().min(MAX_HEAD + DELIMITER.len())];
        let end = memchr::memmem::find(seen, &DELIMITER)?;
        Some(self.start.split_to(end + DELIMITER.len()).freeze().slice(..end))
    }

    /// Returns `false` at the end of the stream.
    async fn read_more(&mut self) -> Result<bool, Refusal> {
        match next(&mut self.rest, self.deadline, self.idle).await {
            Ok(piece) => Ok(piece.inspect(|piece| self.start.extend_from_slice(piece)).is_some()),
            Err(BodyError::Stalled) => Err(Refusal::timeout()),
            Err(error) => Err(wrong(&error.to_string()).caused_by(Cause::FunctionError)),
        }
    }
}

/// The next piece, within the idle timeout and the deadline.
async fn next(
    bytes: &mut ByteStream,
    deadline: Instant,
    idle: Option<Duration>,
) -> Result<Option<Bytes>, BodyError> {
    let until = idle.map_or(deadline, |idle| deadline.min(Instant::now() + idle));
    timeout_at(until, bytes.next()).await.map_err(|_| BodyError::Stalled)?.transpose()
}

fn wrong(what: &str) -> Refusal {
    Refusal::configuration(format_args!("Malformed streamed Lambda proxy response: {what}"))
        .caused_by(Cause::MalformedResponse)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn shown(pieces: &[&[u8]]) -> Result<(u16, Vec<String>, Vec<u8>), String> {
        let pieces: Vec<_> = pieces.iter().map(|piece| Ok(Bytes::copy_from_slice(piece))).collect();
        let body =
            Body::Stream { length: None, bytes: Box::pin(futures_util::stream::iter(pieces)) };
        let deadline = Instant::now() + Duration::from_secs(5);
        let mapped = read(body, deadline).await.map_err(|refusal| refusal.reason.to_string())?;
        let fields = mapped
            .headers
            .iter()
            .map(|(name, value)| format!("{name}={}", value.text().unwrap_or_default()));
        let fields = fields.collect();
        let body = mapped.body.whole(1_000_000).await.map_err(|error| error.to_string())?;
        Ok((mapped.status.as_u16(), fields, body.to_vec()))
    }

    #[tokio::test]
    async fn heads_are_told_from_bodies() {
        let json = || "Content-Type=application/json".to_owned();
        let head = br#"{"statusCode": 201, "headers": {"A": "1"}, "cookies": ["x=1", "y=2"]}"#;
        let nul = &[0_u8; 8][..];
        let cookies = ["A=1", "Set-Cookie=x=1", "Set-Cookie=y=2"].map(str::to_owned);
        let fields: Vec<_> = cookies.into_iter().chain([json()]).collect();
        for pieces in [vec![&head[..], nul, b"body"], vec![&[head, nul, b"body"].concat()[..]]] {
            assert_eq!(shown(&pieces).await, Ok((201, fields.clone(), b"body".to_vec())));
        }
        // The body may have NUL bytes of its own, and a head may come in two pieces.
        let body = [b"{", &b"}"[..], &nul[..3], &nul[..5], b"\0\0\0\0\0\0\0\0\0x"];
        assert_eq!(shown(&body).await, Ok((200, vec![json()], b"\0\0\0\0\0\0\0\0\0x".to_vec())));
        let long = [b" ".repeat(MAX_HEAD + 1).as_slice(), b"{}", nul].concat();
        for (pieces, what) in [
            (vec![], "ends before"),
            (vec![&br#"{"statusCode": 200, "body": "x"}"#[..]], "ends before"),
            (vec![&b"{}"[..], &nul[..7]], "ends before"),
            (vec![&br#"{"body": "x"}"#[..], nul], "before the delimiter is invalid"),
            (vec![&b"text"[..], nul], "before the delimiter is invalid"),
            (vec![&long[..]], "16 KB"),
        ] {
            let error = shown(&pieces).await.expect_err(what);
            assert!(error.contains(what), "{error}");
        }
    }
}
