//! Writes responses: their fields in their order and spelling, and the framing of their bodies.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, Write};
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::poll_immediate;
use http::StatusCode;
use tokio::time::{Instant, timeout};

use super::connection::{Connection, Socket};
use super::head::Terms;
use crate::body::write_framing;
use crate::event_loop::outbox;
use crate::server::charges;
use crate::splice::Sink;
use crate::{Body, BodyError, ByteStream, Known, Reply};
use turnpike_observe::clock::Clock;

/// Maximum number of bytes that are copied together, to be sent from one buffer. That costs the
/// kernel less than two buffers do.
const MAX_COPIED: usize = 8 * 1024;
/// Interval at which a response that waits for its next piece looks whether the client has left.
const SILENCE: Duration = Duration::from_secs(1);

/// The `Date` field of responses, which is formatted once a second.
pub(super) struct DateField {
    clock: Clock,
    /// The line, and the end of its second.
    last: RefCell<(String, Instant)>,
}

impl DateField {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, last: RefCell::new((String::new(), Instant::now())) }
    }

    #[inline]
    fn write(&self, now: Instant, out: &mut Vec<u8>) {
        let (line, until) = &mut *self.last.borrow_mut();
        if now >= *until {
            let time = self.clock.since_epoch();
            *line = format!("Date: {}\r\n", httpdate::fmt_http_date(UNIX_EPOCH + time));
            *until = now + (Duration::from_secs(time.as_secs() + 1) - time);
        }
        out.extend_from_slice(line.as_bytes());
    }
}

/// Whether a client can tell this response from the next. HTTP/1.0 has no chunks, and after a status
/// of 1xx, which a function may return, the next one would be taken for the rest of this.
#[inline]
pub(super) fn may_be_followed(reply: &Reply, terms: Terms) -> bool {
    !reply.status.is_informational() && (!terms.is_http_1_0 || reply.body.length().is_some())
}

#[inline]
fn write_status_line(status: StatusCode, terms: Terms, out: &mut Vec<u8>) {
    if status == StatusCode::OK && !terms.is_http_1_0 {
        return out.extend_from_slice(b"HTTP/1.1 200 OK\r\n");
    }
    let version = if terms.is_http_1_0 { "HTTP/1.0 " } else { "HTTP/1.1 " };
    let reason = status.canonical_reason().unwrap_or("<unknown status code>");
    for part in [version, status.as_str(), " ", reason, "\r\n"] {
        out.extend_from_slice(part.as_bytes());
    }
}

/// Writes the responses of one connection.
pub(super) struct Writer<'c, S> {
    connection: &'c RefCell<Connection<S>>,
    date: &'c DateField,
    /// What is to be sent next.
    out: Vec<u8>,
}

impl<'c, S: Socket> Writer<'c, S> {
    pub(super) fn new(connection: &'c RefCell<Connection<S>>, date: &'c DateField) -> Self {
        Self { connection, date, out: Vec::new() }
    }

    /// Tells the client to send its body.
    pub(super) async fn send_continue(&mut self) -> io::Result<()> {
        self.flush(b"HTTP/1.1 100 Continue\r\n\r\n").await
    }

    /// Sends a response, and leaves its last bytes to the end of the event loop's turn. After an
    /// error the connection has to be dropped, which tells the client that the response is cut off.
    pub(super) async fn send(&mut self, reply: Reply, terms: Terms) -> io::Result<()> {
        self.out = outbox::buffer();
        let mut now = Instant::now();
        let body = self.write_head(reply, terms, now);
        if self.connection.borrow_mut().take_probe() {
            self.out.remove(0);
        }
        match body {
            Body::Empty => {}
            Body::Whole(bytes) if self.copy(&bytes) => {}
            Body::Whole(bytes) => {
                self.flush(&bytes).await?;
                now = Instant::now();
            }
            Body::Stream { length, bytes } => {
                let is_chunked = length.is_none() && !terms.is_http_1_0;
                Box::pin(self.stream(bytes, length, is_chunked)).await?;
                now = Instant::now();
            }
        }
        self.connection.borrow_mut().send_later(std::mem::take(&mut self.out), now);
        Ok(())
    }

    /// Whether bytes of the last response still wait for the end of the turn, or for the client.
    pub(super) fn has_rest(&self) -> bool {
        !self.connection.borrow().has_sent()
    }

    /// Sends these bytes now.
    pub(super) async fn send_rest(&mut self) -> io::Result<()> {
        self.flush(&[]).await
    }

    /// Writes a response's head. Returns the body that is to follow it.
    fn write_head(&mut self, reply: Reply, terms: Terms, now: Instant) -> Body {
        let allows_body = reply.allows_body();
        let (Reply { status, mut headers, body }, out) = (reply, &mut self.out);
        write_status_line(status, terms, out);
        headers.remove(Known::Connection);
        headers.remove(Known::TransferEncoding);
        // That of a 304 is the length of another response (RFC 9110, 8.6).
        if status != StatusCode::NOT_MODIFIED {
            headers.remove(Known::ContentLength);
        }
        out.extend_from_slice(headers.lines());
        // AWS says so in HTTP/1.1, too (docs/internals/aws/responses.md#headers).
        if !terms.is_last {
            out.extend_from_slice(b"Connection: keep-alive\r\n");
        }
        if allows_body && (body.length().is_some() || !terms.is_http_1_0) {
            write_framing(out, body.length());
        }
        if terms.is_last && !terms.is_http_1_0 {
            out.extend_from_slice(b"Connection: close\r\n");
        }
        if !headers.has(Known::Date) {
            self.date.write(now, out);
        }
        out.extend_from_slice(b"\r\n");
        if allows_body && !terms.is_head { body } else { Body::Empty }
    }

    /// Sends a body as it arrives, but for its last bytes. Pieces that are there at once are sent
    /// together, and none waits for a later one.
    async fn stream(
        &mut self,
        mut body: ByteStream,
        mut left: Option<u64>,
        is_chunked: bool,
    ) -> io::Result<()> {
        // A client that closes its sending side may still read. Only in a body without a length, which
        // may never end, does that mean that it has left, unless it had done so before.
        let may_close = left.is_some() || self.connection.borrow_mut().has_closed();
        let may_splice = left.is_some() && self.connection.borrow().is_plain();
        let sink = may_splice.then(|| Sink::of(&body)).flatten();
        let error = loop {
            if sink.is_some() {
                self.flush(&[]).await?;
            }
            let next = match poll_immediate(body.next()).await {
                Some(next) => next,
                None => {
                    self.flush(&[]).await?;
                    self.wait_for_piece(&mut body, may_close).await?
                }
            };
            match next {
                Some(Ok(piece)) if piece.is_empty() => {}
                Some(Ok(piece)) if left.is_none_or(|left| left >= piece.len() as u64) => {
                    left = left.map(|left| left - piece.len() as u64);
                    let piece = match &sink {
                        Some(sink) => self.connection.borrow_mut().forward(sink, piece)?,
                        None => charges::piece(piece, self.connection.borrow().holder())?,
                    };
                    self.write_piece(&piece, is_chunked).await?;
                }
                None if left.is_none_or(|left| left == 0) => {
                    return self.write_piece(&[], is_chunked).await;
                }
                Some(Err(error)) => break error,
                Some(Ok(_)) | None => break BodyError::other_length(),
            }
        };
        tracing::warn!(%error, "a response ended early");
        self.flush(&[]).await?;
        Err(io::Error::other(error))
    }

    /// Waits for the next piece of a body, unless the client leaves.
    async fn wait_for_piece(
        &self,
        body: &mut ByteStream,
        may_close: bool,
    ) -> io::Result<Option<Result<Bytes, BodyError>>> {
        loop {
            if let Ok(next) = timeout(SILENCE, body.next()).await {
                return Ok(next);
            }
            let connection = &mut *self.connection.borrow_mut();
            connection.unblock();
            if connection.is_reset() || (!may_close && connection.has_closed()) {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
        }
    }

    /// Writes a piece of a body. An empty one is its end.
    async fn write_piece(&mut self, piece: &[u8], is_chunked: bool) -> io::Result<()> {
        if is_chunked {
            write!(self.out, "{:X}\r\n", piece.len())?;
        }
        if !self.copy(piece) {
            self.flush(piece).await?;
        }
        if is_chunked {
            self.out.extend_from_slice(b"\r\n");
        }
        Ok(())
    }

    /// Puts bytes behind what is to be sent, if they are few. Returns whether it did.
    fn copy(&mut self, bytes: &[u8]) -> bool {
        let fits = self.out.len() + bytes.len() <= MAX_COPIED;
        if fits {
            self.out.extend_from_slice(bytes);
        }
        fits
    }

    /// Sends what was written, and these bytes behind it.
    async fn flush(&mut self, rest: &[u8]) -> io::Result<()> {
        let (mut parts, size) = ([&self.out[..], rest], self.out.len() + rest.len());
        poll_fn(|task| self.connection.borrow_mut().poll_send(&mut parts, size, task)).await?;
        self.out.clear();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_date_changes_with_the_second() {
        let start = Instant::now();
        let clock =
            Clock::from_fn(move || UNIX_EPOCH + Duration::from_millis(700) + start.elapsed());
        let date = DateField::new(clock);
        for (millis, second) in [(0, "00"), (299, "00"), (1, "01"), (999, "01"), (5001, "07")] {
            tokio::time::advance(Duration::from_millis(millis)).await;
            let mut line = Vec::new();
            date.write(Instant::now(), &mut line);
            assert_eq!(line, format!("Date: Thu, 01 Jan 1970 00:00:{second} GMT\r\n").as_bytes());
        }
    }
}
