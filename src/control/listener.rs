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

use super::bodies::{self, BODY_DEADLINE, Expected, Format};
use super::wire::{Answer, Call, Error, MAX_BODY};
use super::{
    Audited, Control, apigateway, apigatewayv2, identities, lambda, refuse, request_id, service_of,
};

/// What the paths of the node's own endpoints start with.
pub const OWN_PATHS: &str = "/_turnpike/";

/// What the server puts into the data of an application whose callers speak TLS.
#[derive(Debug)]
pub struct Https;

/// Answers a request to the control plane.
pub fn handle<'r>(
    request: &'r HttpRequest,
    payload: Payload,
    control: &'r Control,
) -> LocalBoxFuture<'r, HttpResponse> {
    Box::pin(async move {
        match call(request, payload, control, Audited::of).await {
            Ok(call) => respond(control.serve(call).await),
            Err(answer) => respond(answer),
        }
    })
}

/// Reads a request whole, or says why not: who is certainly a stranger is told so before the body.
/// A refusal is recorded if the call is `audited`.
pub async fn call(
    request: &HttpRequest,
    payload: Payload,
    control: &Control,
    audited: fn(&Call) -> Option<Audited>,
) -> Result<Call, Answer> {
    let head = head(request);
    let whole = match control.admit(&head) {
        Ok(()) => control.bodies.read(payload, &head, expected_body(&head)).await,
        Err(error) if identities::may_have_token(&head) => {
            let expected = Expected::new(Format::Form, identities::MAX_UNSIGNED_BODY);
            control.bodies.read(payload, &head, expected).await.map_err(|_| error)
        }
        Err(error) => Err(error),
    };
    match whole {
        Ok(body) => Ok(Call { body, ..head }),
        Err(error) => {
            let (answer, request) = (refuse(&head, &error), request_id());
            let refused =
                control.audited((&head, request), audited(&head), async { Err(error) }).await;
            refused.map_err(|_| answer.of_request(request))
        }
    }
}

/// What the body of a call must be like. Services are tried in the order in which calls are routed:
/// the format must be the one that the body will be parsed as.
fn expected_body(head: &Call) -> Expected {
    let usual = |format| Expected::new(format, MAX_BODY);
    if head.path.starts_with(OWN_PATHS) {
        return usual(Format::Json);
    }
    if let Some(service) = service_of(head) {
        return (service.body)(head);
    }
    identities::expected_body(head).or_else(|| lambda::expected_body(head)).unwrap_or_else(|| {
        usual(match apigatewayv2::is_meant(head) {
            true if apigatewayv2::find(head).is_ok_and(|it| it.operation.takes_document()) => {
                Format::JsonWithDocument
            }
            false if apigateway::route(head).is_ok_and(|it| it.operation.takes_document()) => {
                Format::Document
            }
            _ => Format::Json,
        })
    })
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

/// Passes a body on piece by piece. It may be as long as `limit`; each piece must come within the
/// time that a whole body has otherwise.
pub async fn stream(
    mut payload: Payload,
    head: &Call,
    limit: u64,
    mut take: impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    bodies::declared_length(head, limit)?;
    let mut length = 0;
    let next = async |payload: &mut Payload| {
        tokio::time::timeout(BODY_DEADLINE, payload.next()).await.map_err(|_| Error::too_slow())
    };
    while let Some(piece) = next(&mut payload).await? {
        let piece = piece.map_err(|_| bodies::unreadable())?;
        length += piece.len() as u64;
        if length > limit {
            return Err(Error::too_large(None, limit));
        }
        take(&piece)?;
    }
    Ok(())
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
