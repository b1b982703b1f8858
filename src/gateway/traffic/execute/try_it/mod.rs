//! Calls from the try-it form of a developer portal.
//!
//! A call passes through the same phases as a request from a listener, with the reader as its
//! caller. One check is added: routing must end at the method that the portal has published.

mod target;

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::LocalBoxFuture;
use http::Method;
use tokio::time::{Instant, timeout_at};

use super::state::Outcome;
use super::transform::decompression;
use super::{Execute, endpoint};
use crate::ids;
use crate::message::{Head, Peer, Refusal, Request};
use turnpike_http::server::Caller;
use turnpike_http::{Body, Headers, Known, Reply, RequestUri};

pub use target::{Rejection, Requirements, Target};

/// Timeout for a call, including the body of its response.
const TIMEOUT: Duration = Duration::from_secs(29);
/// Maximum length of a response body that is read, before and after decompression, in bytes.
const MAX_BODY: usize = 256 * 1024;

/// A reader's request to a published method.
pub struct Call {
    /// The method that the request must reach.
    pub target: Target,
    /// The reader.
    pub caller: Caller,
    /// The request's verb.
    pub method: Method,
    /// The percent-encoded path within the stage, with the query.
    pub path: String,
    /// The header fields. `Host` and `Content-Length` are added.
    pub headers: Headers,
    /// The body.
    pub body: Bytes,
}

/// The response to a [`Call`].
pub struct Response {
    /// The status code.
    pub status: u16,
    /// The header fields, in order.
    pub headers: Vec<(String, String)>,
    /// The start of the body. It is decompressed if its coding is gzip or deflate.
    pub body: Bytes,
    /// Whether the body was read to its end.
    pub is_complete: bool,
    /// The duration of the call.
    pub latency: Duration,
}

impl Execute {
    /// Runs a call, unless it would reach another method than its target.
    pub fn try_it(self: &Rc<Self>, call: Call) -> LocalBoxFuture<'_, Result<Response, Rejection>> {
        Box::pin(async move {
            let (started, target) = (Instant::now(), call.target.clone());
            let deadline = started + TIMEOUT;
            let reply = self.serve_target(self.request_of(call)?, &target, deadline).await?;
            let Reply { status, headers, body } = reply;
            let (mut body, mut is_complete) = read_start(body, deadline).await;
            let coding = headers.last_text(Known::ContentEncoding).unwrap_or_default();
            if let Some((plain, is_whole)) = decompression::inflate_start(&body, coding, MAX_BODY) {
                (body, is_complete) = (plain, is_complete && is_whole);
            }
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            let fields =
                headers.iter().map(|(name, it)| (text(name.as_bytes()), text(it.as_bytes())));
            let (headers, latency) = (fields.collect(), started.elapsed());
            Ok(Response { status: status.as_u16(), headers, body, is_complete, latency })
        })
    }

    /// The request that a client would send for a call.
    fn request_of(&self, call: Call) -> Result<Request, Rejection> {
        let Call { target, caller, method, path, mut headers, body } = call;
        let (host, prefix) = target.address(&self.directory)?;
        let uri = RequestUri::parse(&(prefix + &path)).filter(|it| endpoint::is_path(it.path()));
        // The router would replace the verb after the target has been checked.
        headers.remove(Known::MethodOverride);
        headers.remove(Known::Host);
        headers.append_text(Known::Host, &host);
        headers.remove(Known::ContentLength);
        if !body.is_empty() {
            headers.append_text(Known::ContentLength, &body.len().to_string());
        }
        let secure = caller.is_secure.unwrap_or_default();
        let head = Head {
            id: ids::long(),
            extended: ids::short(),
            arrived: self.now(),
            method,
            uri: uri.ok_or(Rejection::OtherMethod)?,
            host: host.into(),
            headers,
            peer: Peer::Address(caller.address),
            via: caller.via,
            port: caller.port.unwrap_or(if secure { 443 } else { 80 }),
            secure,
            client: None,
        };
        Ok(Request::new(head, if body.is_empty() { Body::Empty } else { Body::made(body) }))
    }

    /// [`Execute::serve`] with a deadline and the check of the target. The check uses the compiled
    /// stage that the request runs on, so a concurrent deployment cannot change its result.
    async fn serve_target(
        self: &Rc<Self>,
        request: Request,
        target: &Target,
        deadline: Instant,
    ) -> Result<Reply, Rejection> {
        let mut outcome = Outcome::new(&self.owner, &request, Instant::now());
        let limits = &self.backends.limits;
        let result = match endpoint::locate(&self.directory, limits, request, None, &mut outcome) {
            Ok(located) => {
                target.admit(&located.stage, &located.path, located.request.method.as_str())?;
                let running = timeout_at(deadline, self.run(located, &mut outcome));
                running.await.unwrap_or_else(|_| Err(Refusal::timeout()))
            }
            Err(refusal) => Err(refusal),
        };
        Ok(match result {
            Ok(reply @ Reply { body: Body::Stream { .. }, .. }) => {
                self.finish_later(reply, outcome)
            }
            result => self.finish(result, &mut outcome),
        })
    }
}

/// Reads at most [`MAX_BODY`] bytes of a body until the deadline, and reports whether it has ended.
async fn read_start(body: Body, deadline: Instant) -> (Bytes, bool) {
    let mut pieces = match body {
        Body::Empty => return (Bytes::new(), true),
        Body::Whole(all) => return (all.slice(..all.len().min(MAX_BODY)), all.len() <= MAX_BODY),
        Body::Stream { bytes, .. } => bytes,
    };
    let mut start = Vec::new();
    while start.len() <= MAX_BODY {
        match timeout_at(deadline, pieces.next()).await {
            Ok(Some(Ok(piece))) => start.extend_from_slice(&piece),
            Ok(None) => return (start.into(), true),
            Ok(Some(Err(_))) | Err(_) => break,
        }
    }
    start.truncate(MAX_BODY);
    (start.into(), false)
}
