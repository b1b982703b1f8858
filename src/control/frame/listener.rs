//! The edge of the control plane: from actix-web's types to ours and back, with limits on what
//! comes in.

use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::LocalBoxFuture;
use tokio::time::{Instant, timeout};

use super::bodies::{self, BODY_DEADLINE, Expected, Format};
use super::wire::{Answer, Call, Error};
use super::{Audited, Callers, Control, audit, request_id};
use turnpike_http::time_earned;
use turnpike_iam::Caller;
use turnpike_identity::sigv4::{BodyHash, Refusal, hex_sha256};

/// Maximum size of the body of a call without a signature, in bytes: a token and a session's
/// policies.
const MAX_UNSIGNED_BODY: usize = 64 << 10;
/// Size up to which a body is read before the caller's permissions are checked, in bytes. A denial
/// can then name the resource that the body names.
const MAX_UNAUTHORIZED_BODY: u64 = 16 << 10;

/// What the paths of the node's own endpoints start with.
pub const OWN_PATHS: &str = "/_turnpike/";

/// What the server puts into the data of an application whose callers speak TLS.
#[derive(Debug)]
pub struct Https;

/// Serves a request to a service of the control plane.
pub fn handle<'r>(
    request: &'r HttpRequest,
    payload: Payload,
    control: &'r Control,
) -> LocalBoxFuture<'r, HttpResponse> {
    Box::pin(async move {
        let control = &control.for_arrival();
        respond(match read(head(request), payload, control).await {
            Ok(call) => control.serve(call).await,
            Err(rejection) => rejection,
        })
    })
}

/// Reads the body of a call to a service of the control plane, or rejects the call.
pub fn read(
    head: Call,
    mut payload: Payload,
    control: &Control,
) -> LocalBoxFuture<'_, Result<Call, Answer>> {
    Box::pin(async move {
        let (id, audited) = (request_id(), Audited::of(control, &head));
        let body = control.body(&head, &mut payload);
        match control.audited_on_error((&head, id), audited, body).await {
            Ok(body) => Ok(Call { body, ..head }),
            Err(error) => Err(control.reject(&head, &error).of_request(id)),
        }
    })
}

impl Control {
    /// Reads the body of a call, unless its head shows that the call will be rejected.
    pub(crate) async fn body(&self, head: &Call, payload: &mut Payload) -> Result<Bytes, Error> {
        let service = self.service_of(head)?;
        let own = service.route(head).ok().and_then(|route| route.operation.body);
        let expected = service.protocol.body(head, own.unwrap_or(service.body));
        if let Err(error) = self.admit(head) {
            let takes_tokens = service.operations.iter().any(|it| it.callers == Callers::WithToken);
            if !takes_tokens || error != Refusal::Missing.into() {
                return Err(error);
            }
            let unsigned = Expected::new(Format::Form, MAX_UNSIGNED_BODY);
            return self.bodies.read(payload, head, unsigned).await.map_err(|_| error);
        }
        self.read_body(head, payload, expected, &|caller| self.authorize_head(head, caller)).await
    }

    /// Reads the body of a call that was [admitted](Self::admit). A large one is discarded instead
    /// if `authorize` rejects the caller that the signature names.
    pub async fn read_body(
        &self,
        head: &Call,
        payload: &mut Payload,
        expected: Expected,
        authorize: &dyn Fn(Caller) -> Result<(), Error>,
    ) -> Result<Bytes, Error> {
        let length = bodies::declared_length(head, expected.limit as u64)?;
        let is_small = head.header("content-encoding").is_none()
            && length.is_some_and(|length| length <= MAX_UNAUTHORIZED_BODY);
        let check = || authorize(self.claimed_caller(head)?);
        if is_small || !self.needs_identities(head) || check().is_ok() {
            let verify = |body: &[u8]| self.verify(head, &hex_sha256(body));
            return self.bodies.read_signed(payload, head, expected, verify).await;
        }
        self.discard(head, payload, expected).await?;
        check()?;
        Err(Error::unavailable("The caller's permissions have just changed. Try again.".to_owned()))
    }

    /// Discards the body of a call that is denied. The denial names the caller, so it is returned
    /// only after the signature is verified with the body's hash.
    async fn discard(
        &self,
        head: &Call,
        payload: &mut Payload,
        body: Expected,
    ) -> Result<(), Error> {
        let mut hash = BodyHash::default();
        stream(payload, head, body.limit as u64, |piece| {
            hash.update(piece);
            Ok(())
        })
        .await?;
        self.verify(head, &hash.finish())?;
        self.catch_up(head).await?;
        audit::signed_by(&self.claimed_caller(head)?);
        Ok(())
    }
}

/// A call without its body.
pub fn head(request: &HttpRequest) -> Call {
    let headers = request.headers().iter();
    let text = |value: &HeaderValue| value.to_str().unwrap_or_default().to_owned();
    Call {
        method: request.method().as_str().to_owned(),
        path: request.uri().path().to_owned(),
        query: request.uri().query().unwrap_or_default().to_owned(),
        headers: headers.map(|(name, value)| (name.as_str().to_owned(), text(value))).collect(),
        body: Bytes::new(),
        secure: request.app_data::<Https>().is_some(),
        source_ip: request.peer_addr().map(|peer| peer.ip()),
    }
}

/// Passes a body on piece by piece. It may be as long as `limit`, and must keep the minimum rate.
pub async fn stream(
    payload: &mut Payload,
    head: &Call,
    limit: u64,
    mut take: impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    bodies::declared_length(head, limit)?;
    let mut length = 0;
    let mut time_left = BODY_DEADLINE;
    loop {
        let started = Instant::now();
        let next = timeout(time_left, payload.next()).await.map_err(|_| Error::too_slow())?;
        let Some(piece) = next else { return Ok(()) };
        let piece = piece.map_err(|_| bodies::unreadable())?;
        time_left = BODY_DEADLINE
            .min(time_left.saturating_sub(started.elapsed()) + time_earned(piece.len()));
        length += piece.len() as u64;
        if length > limit {
            return Err(Error::too_large(None, limit));
        }
        take(&piece)?;
    }
}

/// Makes an answer actix-web's, with the headers that every answer has.
pub fn respond(answer: Answer) -> HttpResponse {
    let id = request_id();
    let mut response = HttpResponse::build(StatusCode::from_u16(answer.status).unwrap_or_default());
    response.insert_header((CONTENT_TYPE, answer.content_type));
    response.insert_header(("x-amzn-requestid", id.to_string()));
    response.insert_header(("x-amz-apigw-id", BASE64.encode(&request_id().as_bytes()[..11])));
    for (name, value) in answer.headers {
        if let Ok(value) = HeaderValue::from_str(&value) {
            response.insert_header((HeaderName::from_static(name), value));
        }
    }
    for (name, value) in answer.metadata {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            response.insert_header((name, value));
        }
    }
    match answer.stream {
        Some(stream) => response.streaming(stream.0),
        None => response.body(answer.body),
    }
}
