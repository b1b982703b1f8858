//! Requests and responses between hyper and our types.

use std::cell::Cell;
use std::convert::Infallible;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use http::uri::Scheme;
use http::{Method, StatusCode, Version};
use http_for_h2 as http2;
use hyper::body::Incoming;

use super::body::{Arriving, Sent};
use super::client_wait::ClientWait;
use super::meter::Meter;
use super::running::Running;
use crate::memory::Holder;
use crate::server::charges;
use crate::server::service::{Answer, Client, Received, Service, bad_request, read_target};
use crate::server::timeouts::ReadTimeouts;
use crate::{Body, FieldValue, Headers, Known, Name, Reply};

/// Fields that are different in each response. They are kept out of HPACK's table, where they would
/// take the place of those that are sent again.
const UNIQUE: [Known; 4] =
    [Known::RequestId, Known::ExtendedRequestId, Known::HttpRequestId, Known::TraceId];

/// Number of fields that a response has room for at first.
const USUAL_FIELDS: usize = 12;

/// The memory of a request without its fields and its body, and that of a field without its text,
/// in bytes.
const REQUEST: usize = 8 << 10;
const FIELD: usize = 128;

/// What the requests of a connection have in common.
pub(super) struct Exchange<A> {
    pub(super) service: Rc<A>,
    pub(super) running: Rc<Running>,
    pub(super) meter: Rc<Meter>,
    pub(super) client: Client,
    pub(super) timeouts: ReadTimeouts,
}

impl<A: Service + 'static> Exchange<A> {
    /// Answers a request. If the client takes it back, the service is told and finishes it.
    pub(super) async fn answer(
        self: Rc<Self>,
        request: http2::Request<Incoming>,
    ) -> Result<http2::Response<Sent>, Infallible> {
        let wait = ClientWait::current();
        // Before the wait for a place, in which the request is in memory too.
        let size = memory_of(&request);
        let mut charge = self.meter.take(size);
        let request = charge.is_some().then_some(request);
        let place = self.running.begin().await;
        let has_left = Rc::new(Cell::new(false));
        let caller = Rc::clone(&has_left);
        // Allocated first, so that the future is built in place instead of being copied.
        let answering = Box::write(Box::new_uninit(), async move {
            let is_head = request.as_ref().is_some_and(|it| it.method() == http2::Method::HEAD);
            let mut holder = self.meter.holder;
            let request = request.map(|it| read(it, &self, &mut holder));
            // The requests of a trusted proxy count for the callers that it names.
            let mut meter = Rc::clone(&self.meter);
            if holder != meter.holder {
                meter = Meter::new(holder);
                charge = meter.take(size);
            }
            let mut reply = match request.filter(|_| charge.is_some()) {
                Some(Some(mut request)) => {
                    request.caller = Some(Rc::<Cell<bool>>::downgrade(&caller));
                    match self.service.answer(request, &self.client).await {
                        Answer::Reply(reply) | Answer::Last(reply) => reply,
                        Answer::Upgrade(_) => bad_request(),
                    }
                }
                Some(None) => bad_request(),
                None => charges::unavailable(),
            };
            charges::response(&mut reply, || holder);
            let (head, body) = written(reply, is_head);
            head.map(|()| Sent::new(body, (place, charge), (meter, holder), wait))
        });
        Ok(Finishing(Some(Box::into_pin(answering)), has_left).await)
    }
}

/// A future that continues in a separate task if it is dropped before its end, and then sets the
/// flag.
struct Finishing<F: Future + 'static>(Option<Pin<Box<F>>>, Rc<Cell<bool>>);

impl<F: Future> Future for Finishing<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<F::Output> {
        // Taken out, so that one that panics is not polled again.
        let mut future = self.0.take().expect("it is not polled after its end");
        let polled = future.as_mut().poll(task);
        self.0 = polled.is_pending().then_some(future);
        polled
    }
}

impl<F: Future> Drop for Finishing<F> {
    fn drop(&mut self) {
        if let Some(future) = self.0.take() {
            self.1.set(true);
            tokio::task::spawn_local(async move { drop(future.await) });
        }
    }
}

/// The memory of a request in bytes, with as much of its body as may be in transit.
fn memory_of(request: &http2::Request<Incoming>) -> usize {
    let fields =
        request.headers().iter().map(|(name, value)| FIELD + name.as_str().len() + value.len());
    let body = charges::in_transit(hyper::body::Body::size_hint(request.body()).exact());
    let target = request.uri().path_and_query().map_or(0, |it| it.as_str().len());
    REQUEST + fields.sum::<usize>() + target + body
}

/// Converts a request to the form that it has in HTTP/1.1: the target is a path, and the host is a
/// header field. `None` if two readers could read it in two ways. Sets `holder` if a trusted proxy
/// names the caller.
fn read<A>(
    request: http2::Request<Incoming>,
    exchange: &Exchange<A>,
    holder: &mut Holder,
) -> Option<Received> {
    let (head, body) = request.into_parts();
    let authority = head.uri.authority().map(http2::uri::Authority::as_str);
    let (mut headers, mut cookies) = (Headers::default(), Vec::new());
    headers.append(Known::Host, FieldValue::new(host(authority, &head.headers)?)?);
    for (name, value) in &head.headers {
        let name = Name::given(name.as_ref()).ok()?;
        match name.known() {
            Some(Known::Host) => {}
            Some(Known::ContentLength) if headers.has(Known::ContentLength) => return None,
            // Clients may send each cookie in a field of its own (RFC 9113, 8.2.3).
            Some(Known::Cookie) => cookies.push(value.as_bytes()),
            Some(_) | None => headers.append(name, FieldValue::new(value)?),
        }
    }
    headers.spell_as_received();
    if !cookies.is_empty() {
        headers.append(Name::parsed(b"cookie"), FieldValue::new(&cookies.join(&b"; "[..]))?);
    }
    *holder = exchange.client.named_holder(&headers).unwrap_or(*holder);
    let length = headers.last(Known::ContentLength).and_then(FieldValue::number);
    let body = match length == Some(0) || hyper::body::Body::is_end_stream(&body) {
        true => Body::Empty,
        false => {
            let arriving = Arriving::new(body, length, exchange.timeouts, *holder);
            Body::Stream { length, bytes: Box::pin(arriving) }
        }
    };
    let method = Method::from_bytes(head.method.as_str().as_bytes()).ok()?;
    let (uri, other_form) = read_target(target(&head.uri)?)?;
    Some(Received {
        method,
        uri,
        other_form,
        version: Version::HTTP_2,
        headers,
        body,
        caller: None,
    })
}

/// The target without scheme and host. `CONNECT` has none. A fragment, which HTTP/1.1 refuses, is cut
/// off before anybody here sees it.
fn target(uri: &http2::Uri) -> Option<&str> {
    let is_ours = |scheme| [Scheme::HTTP.as_str(), Scheme::HTTPS.as_str()].contains(&scheme);
    if !uri.scheme_str().is_none_or(is_ours) {
        return None;
    }
    Some(uri.path_and_query()?.as_str())
}

/// The host of a request: its `:authority`, or else its `host`. They must not differ (RFC 9113,
/// 8.3.1).
fn host<'r>(authority: Option<&'r str>, headers: &'r http2::HeaderMap) -> Option<&'r str> {
    let mut fields = headers.get_all(http2::header::HOST).iter();
    let (field, another) = (fields.next(), fields.next());
    let field = field.map(http2::HeaderValue::to_str).transpose().ok()?;
    match (authority, field) {
        _ if another.is_some() => None,
        (Some(authority), Some(field)) if !authority.eq_ignore_ascii_case(field) => None,
        (authority, field) => authority.or(field),
    }
}

/// Converts a response. Its body has the same length as in HTTP/1.1. hyper removes fields that
/// HTTP/2 does not allow.
fn written(reply: Reply, is_head: bool) -> (http2::Response<()>, Body) {
    let allows_body = reply.allows_body();
    let Reply { status, mut headers, body } = reply;
    let mut head = http2::Response::new(());
    *head.status_mut() =
        http2::StatusCode::from_u16(status.as_u16()).unwrap_or(http2::StatusCode::BAD_GATEWAY);
    if status != StatusCode::NOT_MODIFIED {
        headers.remove(Known::ContentLength);
    }
    head.headers_mut().reserve(USUAL_FIELDS);
    for (name, value) in headers.iter() {
        let is_unique = name.known().is_some_and(|known| UNIQUE.contains(&known));
        let name = http2::HeaderName::from_bytes(name.as_bytes());
        let value = http2::HeaderValue::from_bytes(value.as_bytes());
        if let (Ok(name), Ok(mut value)) = (name, value) {
            value.set_sensitive(is_unique);
            head.headers_mut().append(name, value);
        }
    }
    if let Some(length) = body.length().filter(|_| allows_body) {
        head.headers_mut().insert(http2::header::CONTENT_LENGTH, length.into());
    }
    (head, if allows_body && !is_head { body } else { Body::Empty })
}
