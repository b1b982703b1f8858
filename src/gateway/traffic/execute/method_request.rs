//! Validates a request against the method request: first its parameters, then its body.

use std::rc::Rc;

use http::StatusCode;

use super::Backends;
use super::monitoring::explain::SHOWN;
use super::monitoring::log_lines;
use super::state::{Accepted, Admitted, Context, Outcome};
use super::transform::sources::Sources;
use super::validation::validate;
use crate::message::Refusal;
use turnpike_http::{Body, Known};
use turnpike_model::rest::GatewayResponseType;

/// Validates parameters and body. A body is read whole only if there is a model for its type.
pub(super) async fn accept(
    admitted: Admitted,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Accepted, Refusal> {
    let mut routed = admitted.0;
    if outcome.is_traced() && outcome.context().grpc.is_none() && !routed.stage.is_transparent {
        routed.request.body =
            routed.request.take_body().gathered(SHOWN).await.map_err(Refusal::body)?;
    }
    log_lines::request(outcome, &routed);
    check_parameters(outcome.context())?;
    let content_type = routed.request.headers.last_text(Known::ContentType);
    let mut document = None;
    if let Some(model) = routed.method.model(content_type) {
        let body = backends.request_body(routed.request.take_body(), &routed.request).await?;
        let model = model.as_ref().map_err(Refusal::configuration)?;
        let (problems, parsed) = validate(model, &body, outcome.context()).await?;
        accept_body(&problems, outcome.context())?;
        document = parsed.map(Rc::new);
        routed.request.body = if body.is_empty() { Body::Empty } else { Body::Whole(body) };
    }
    outcome.decided("method request", |context| {
        let method = context.method();
        let required = method.map_or(0, |method| method.required.len());
        let is_checked = method.is_some_and(|method| {
            method.model(context.head().headers.last_text(Known::ContentType)).is_some()
        });
        let body =
            if is_checked { "the body matches its model" } else { "the body is not validated" };
        format!("{required} required parameters are present, {body}")
    });
    Ok(Accepted { routed, document })
}

/// Refuses a request that lacks required parameters, and names all of them. An empty one counts as
/// missing.
#[inline(always)]
pub(super) fn check_parameters(context: &Context) -> Result<(), Refusal> {
    let required = context.method().map_or(&[][..], |method| &method.required);
    if required.is_empty() {
        return Ok(());
    }
    let sources = Sources::new(context);
    let is_missing = |source| sources.values(source).is_ok_and(|values| values.is_empty());
    let missing = required.iter().filter(|required| is_missing(&required.source));
    let missing: Vec<&str> = missing.map(|required| required.name.as_str()).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let message = format!("Missing required request parameters: [{}]", missing.join(", "));
    Err(Refusal::bad_request(StatusCode::BAD_REQUEST, message)
        .of_type(GatewayResponseType::BadRequestParameters))
}

/// Refuses a body that does not fit the model for its content type. Callers don't learn what is
/// wrong, unless the API's gateway response says so.
fn accept_body(problems: &[String], context: &Context) -> Result<(), Refusal> {
    if problems.is_empty() {
        return Ok(());
    }
    let problems = format!("[{}]", problems.join(", "));
    let content_type = context.head().headers.last_text(Known::ContentType);
    let media_type = crate::stage::media_type(content_type);
    let reason = format!(
        "Request body does not match model schema for content type {media_type}: {problems}"
    );
    Err(Refusal::invalid_body("Invalid request body", reason, problems))
}
