//! A thin HTTP/1.1 client, one per worker thread: connections are reused, nothing is locked,
//! nothing is spawned.
//!
//! It is our own because the way to the backend is where a gateway's processor time goes (see
//! `docs/performance.md`).

mod body;
mod connection;
#[cfg(test)]
mod fuzz;
mod pool;
mod waiting;
mod wire;

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures_util::StreamExt;
use http::{Method, StatusCode};
use rustls::ClientConfig;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::time::Instant;

use super::{EndpointTls, Origin};
use crate::event_loop::{LazyTimer, outbox};
use crate::{Body, BodyError, ByteStream, Headers};
use body::Framing;
use connection::Connection;
use pool::{IdleConnections, Place, Pool};
use waiting::Waiting;

/// Maximum length of a response body that is read before the response is returned, in bytes. So its
/// connection is free at once.
const READ_AT_ONCE: u64 = 64 * 1024;
/// Maximum length of a request body that is copied behind its head, in bytes: one buffer costs the
/// kernel less than two.
const MAX_COPIED: usize = 4 * 1024;
/// Maximum number of timers that are kept for later calls.
const MAX_TIMERS: usize = 256;

/// The client of one worker.
pub struct Client {
    pool: Pool,
    tls: Arc<ClientConfig>,
    /// Timers that earlier calls have set, and that mostly need not be set again.
    timers: RefCell<Vec<LazyTimer>>,
}

/// A request to an endpoint.
pub struct Call {
    /// The origin to call.
    pub origin: Arc<Origin>,
    /// TLS settings, if they differ from the default.
    pub tls: Option<Arc<EndpointTls>>,
    /// The verb.
    pub method: Method,
    /// Path and query as they are sent.
    pub target: String,
    /// Header fields, without those of the framing.
    pub headers: Headers,
    /// The body.
    pub body: Body,
    /// Timeout for the response's head, without the time that is spent waiting for the request's
    /// body; and for each next piece of the response's body.
    pub timeout: Duration,
}

impl Call {
    /// The URI of the call, for logs.
    pub fn uri(&self) -> String {
        let scheme = if self.origin.secure { "https" } else { "http" };
        format!("{scheme}://{}{}", self.origin.authority, self.target)
    }
}

/// An endpoint's response.
pub struct Answer {
    /// The status.
    pub status: StatusCode,
    /// All header fields.
    pub headers: Headers,
    /// The body without its framing.
    pub body: Body,
}

/// Why a call has no response.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The host name could not be resolved.
    #[error("the host {0} is not known")]
    UnknownHost(String),
    /// The endpoint's certificate is invalid.
    #[error("the endpoint's certificate was refused")]
    Certificate(#[source] std::io::Error),
    /// Connecting failed, or the connection broke.
    #[error("network error")]
    Network(#[source] std::io::Error),
    /// The response is not valid HTTP/1.1.
    #[error("the endpoint's answer is not HTTP/1.1: {0}")]
    Malformed(&'static str),
    /// The response's head did not arrive in time.
    #[error("the endpoint took longer than {0:?}")]
    Timeout(Duration),
    /// The caller's request body could not be read.
    #[error("the request's body ended early")]
    RequestBody(#[from] BodyError),
}

impl Client {
    /// A client without connections, which trusts the certificates of `tls`.
    pub fn new(tls: Arc<ClientConfig>) -> Self {
        Self { pool: Pool::default(), tls, timers: RefCell::default() }
    }

    /// Sends a request and waits for the head of the response.
    pub async fn send(&self, mut call: Call) -> Result<Answer, Error> {
        self.send_from(&mut call, Instant::now()).await
    }

    /// The same for one who has just read the clock: the timeout counts from `started`.
    pub async fn send_from(&self, call: &mut Call, started: Instant) -> Result<Answer, Error> {
        let timeout = call.timeout;
        let waiting = match &mut call.body {
            Body::Stream { bytes, .. } => Some(Waiting::watch(bytes)),
            Body::Empty | Body::Whole(_) => None,
        };
        let mut timer = self.timers.borrow_mut().pop().unwrap_or_default();
        let (mut deadline, mut counted) = (started + timeout, Duration::ZERO);
        let result = {
            let mut exchange = pin!(self.exchange(call, started));
            poll_fn(|task| {
                if let Poll::Ready(result) = exchange.as_mut().poll(task) {
                    return Poll::Ready(result);
                }
                loop {
                    ready!(timer.poll_until(deadline, task));
                    let waited = waiting.as_ref().map_or(Duration::ZERO, |it| it.so_far());
                    if waited <= counted {
                        return Poll::Ready(Err(Error::Timeout(timeout)));
                    }
                    deadline += waited - counted;
                    counted = waited;
                }
            })
            .await
        };
        if self.timers.borrow().len() < MAX_TIMERS {
            self.timers.borrow_mut().push(timer);
        }
        result
    }

    async fn exchange(&self, call: &mut Call, started: Instant) -> Result<Answer, Error> {
        let idle = self.pool.of(Place { origin: Arc::clone(&call.origin), tls: call.tls.clone() });
        // Only the first attempt takes an idle connection, so a request is sent at most twice
        // (RFC 9110, 9.2.2): it may be the request itself that crashes the endpoint.
        let mut pooled = idle.take(started);
        loop {
            let (mut connection, reused) = match pooled.take() {
                Some(connection) => (connection, true),
                None => {
                    let opening = Connection::open(&call.origin, call.tls.as_deref(), &self.tls);
                    (Box::pin(opening).await?, false)
                }
            };
            match connection.converse(call).await {
                Ok(head) => return receive(connection, idle, (call, started), head).await,
                // The endpoint may have closed an idle connection before it read anything of the
                // request. So the call is repeated on a new one, if its body is still whole.
                Err(Error::Network(_))
                    if reused && connection.is_silent() && is_repeatable(call) => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// Makes the response from its head, and frees the connection if the body is already here.
async fn receive(
    mut connection: Box<Connection>,
    idle: IdleConnections,
    (call, started): (&Call, Instant),
    head: wire::Head,
) -> Result<Answer, Error> {
    let framing = Framing::of(&call.method, &head)?;
    let pool = (head.keep_alive && connection.is_in_step()).then_some(idle);
    let body = match framing {
        Framing::None => Body::Empty,
        Framing::Length(length) if length <= READ_AT_ONCE => {
            Body::Whole(connection.read_exactly(length as usize).await?)
        }
        Framing::Length(_) | Framing::Chunked | Framing::UntilClose => {
            let length = if let Framing::Length(length) = framing { Some(length) } else { None };
            let bytes = Box::pin(body::stream(connection, framing, call.timeout, pool));
            let body = Body::Stream { length, bytes };
            return Ok(Answer { status: head.status, headers: head.headers, body });
        }
    };
    if let Some(pool) = pool {
        pool.put(connection, started);
    }
    Ok(Answer { status: head.status, headers: head.headers, body })
}

/// Whether a request may be sent twice: its body is whole, and its verb is idempotent.
fn is_repeatable(call: &Call) -> bool {
    let whole = matches!(call.body, Body::Empty | Body::Whole(_));
    whole
        && matches!(
            call.method,
            Method::GET | Method::HEAD | Method::OPTIONS | Method::PUT | Method::DELETE
        )
}

impl Connection {
    /// Writes the request and reads the response's head.
    async fn converse(&mut self, call: &mut Call) -> Result<wire::Head, Error> {
        let mut out = outbox::buffer();
        wire::write_head(call, &mut out);
        match &mut call.body {
            Body::Empty => {}
            Body::Whole(bytes) if bytes.len() <= MAX_COPIED => out.extend_from_slice(bytes),
            Body::Whole(bytes) => {
                let mut both = Buf::chain(&out[..], bytes.clone());
                self.stream.write_all_buf(&mut both).await.map_err(Error::Network)?;
                out.clear();
            }
            Body::Stream { length, bytes } => {
                return Box::pin(self.converse_streaming(&out, bytes, *length)).await;
            }
        }
        self.stream.send_later(out);
        poll_fn(|task| self.stream.poll_answer(task)).await;
        self.read_head().await
    }

    /// Sends a streamed body while it listens for the response: an endpoint may respond early, and
    /// then gets no more of the body.
    async fn converse_streaming(
        &mut self,
        head: &[u8],
        body: &mut ByteStream,
        length: Option<u64>,
    ) -> Result<wire::Head, Error> {
        let (mut reading, mut writing) = tokio::io::split(&mut self.stream);
        self.in_step = false;
        let sending = send(&mut writing, head, body, length);
        let listening = connection::read_head(&mut reading, &mut self.buffer);
        tokio::pin!(sending, listening);
        tokio::select! {
            sent = &mut sending => match sent {
                Ok(()) => {
                    self.in_step = true;
                    listening.await
                }
                // The endpoint stopped reading, but may have sent the reason before it closed the
                // connection.
                Err(Error::Network(error)) => listening.await.map_err(|_| Error::Network(error)),
                Err(error) => Err(error),
            },
            early = &mut listening => early,
        }
    }
}

/// Sends a head and a streamed body, chunked or with the announced length. A body that turns out
/// longer must not run into the next request on the connection.
async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    head: &[u8],
    body: &mut ByteStream,
    length: Option<u64>,
) -> Result<(), Error> {
    let other_length = || Error::RequestBody(BodyError::other_length());
    write(stream, head).await?;
    let mut left = length;
    while let Some(piece) = body.next().await {
        let piece = piece?;
        match &mut left {
            Some(left) => {
                *left = left.checked_sub(piece.len() as u64).ok_or_else(other_length)?;
                write(stream, &piece).await?;
            }
            None if piece.is_empty() => {}
            None => {
                write(stream, format!("{:x}\r\n", piece.len()).as_bytes()).await?;
                write(stream, &piece).await?;
                write(stream, b"\r\n").await?;
            }
        }
    }
    match left {
        Some(0) => {}
        Some(_) => return Err(other_length()),
        None => write(stream, b"0\r\n\r\n").await?,
    }
    stream.flush().await.map_err(Error::Network)
}

async fn write(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> Result<(), Error> {
    stream.write_all(bytes).await.map_err(Error::Network)
}

/// Splits the first `length` bytes off a buffer that has at least that many.
#[inline]
fn take(buffer: &mut BytesMut, length: usize) -> Bytes {
    buffer.split_to(length).freeze()
}
