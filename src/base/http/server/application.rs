//! Has an actix-web application answer requests: those to the control plane and to the node itself.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;

use actix_http::error::PayloadError;
use actix_http::{HttpMessage, Payload, Request};
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::Response;
use futures_util::future::LocalBoxFuture;
use futures_util::{TryStreamExt, stream};
use http::{HeaderName, HeaderValue};

use super::service::{Answer, Client, Received, Service, bad_request, malformed};
use super::tunnel;
use crate::{Body, BodyError, Headers, Name, Reply};

/// An actix-web application, as a function. A request from a trusted proxy has its caller as the
/// peer address, and a [`Caller`](super::Caller) as an extension.
pub type Application = Rc<dyn Fn(Request) -> LocalBoxFuture<'static, Response<BoxBody>>>;

impl Service for Application {
    async fn answer(&self, received: Received, client: &Client) -> Answer {
        if received.uri.is_lax() {
            return Answer::Last(malformed(received.version));
        }
        let caller = client.proxied.as_ref().map(|proxied| proxied.caller(&received.headers));
        let holder = client.named_holder(&received.headers).unwrap_or_else(|| client.holder());
        let Some(mut request) = request(received, client) else {
            return Answer::Last(bad_request());
        };
        match caller {
            Some(Ok(caller)) => {
                request.head_mut().peer_addr = Some(SocketAddr::new(caller.address, 0));
                request.extensions_mut().insert(caller);
            }
            Some(Err(invalid)) => return invalid.into(),
            None => {}
        }
        let mut response = self(request).await;
        let inbound = response.extensions_mut().remove();
        match inbound {
            Some(inbound) => Answer::Upgrade(tunnel::opening(reply(response), inbound, holder)),
            None => Answer::Reply(reply(response)),
        }
    }
}

fn request(received: Received, client: &Client) -> Option<Request> {
    let Received { method, uri, other_form, version, headers, body, .. } = received;
    let uri = other_form.map(|whole| *whole).or_else(|| uri.as_str().parse().ok())?;
    let mut request = Request::with_payload(payload(body));
    let head = request.head_mut();
    (head.method, head.uri, head.version, head.peer_addr) = (method, uri, version, client.address);
    for (name, value) in headers.iter() {
        let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
        head.headers.append(name, HeaderValue::from_bytes(value.as_bytes()).ok()?);
    }
    Some(request)
}

fn payload(body: Body) -> Payload {
    let failed = |error| match error {
        BodyError::Stalled => PayloadError::Io(ErrorKind::TimedOut.into()),
        BodyError::NoMemory => PayloadError::Io(ErrorKind::OutOfMemory.into()),
        BodyError::TooLong { .. } => PayloadError::Overflow,
        BodyError::Broken(_) => PayloadError::Incomplete(None),
    };
    match body {
        Body::Empty => Payload::None,
        Body::Whole(bytes) => Payload::Stream { payload: Box::pin(stream::iter([Ok(bytes)])) },
        Body::Stream { bytes, .. } => Payload::Stream { payload: Box::pin(bytes.map_err(failed)) },
    }
}

fn reply(response: Response<BoxBody>) -> Reply {
    let (response, body) = response.into_parts();
    let mut headers = Headers::default();
    for (name, value) in response.headers() {
        headers.append(Name::parsed(name.as_ref()), value.clone());
    }
    let length = match body.size() {
        BodySize::Sized(length) => Some(length),
        BodySize::None | BodySize::Stream => None,
    };
    let body = body.try_into_bytes().map(Body::Whole).unwrap_or_else(|mut body| {
        let pieces = stream::poll_fn(move |context| Pin::new(&mut body).poll_next(context));
        let bytes = Box::pin(pieces.map_err(|error| BodyError::Broken(error.to_string())));
        Body::Stream { length, bytes }
    });
    Reply { status: response.status(), headers, body }
}
