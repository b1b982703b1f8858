//! The responses of an HTTP API's proxy integrations (docs/internals/aws/http-apis.md#function-responses).

use futures_util::stream;
use http::{Method, StatusCode};
use serde_json::Value;

use crate::execute::Backends;
use crate::execute::function_response::proxy_answer::{
    Malformed, ProxyAnswer, Response, inferred, result_members,
};
use crate::execute::function_url;
use crate::execute::metering;
use crate::execute::monitoring::access_log;
use crate::execute::offload;
use crate::execute::state::{Answer, Author, Context, Mapped, Outcome};
use crate::execute::transform::body_search;
use crate::execute::transform::http_mapping::{Changed, Message, paths};
use crate::execute::transparent;
use crate::message::Refusal;
use crate::stage::{HttpTarget, Mappings, Payload, TargetKind};
use turnpike_http::{Body, FieldValue, Headers, Known};

/// Passes an answer on, with the mappings for its status.
pub(super) async fn map(
    answer: Answer,
    target: &HttpTarget,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Mapped, Refusal> {
    let (status, headers, body, author) = match (answer, &target.kind) {
        (Answer::Http(answer), _) => (answer.status, answer.headers, answer.body, Author::Backend),
        (Answer::Lambda(payload), TargetKind::Function(format)) => {
            let (format, is_url) = (*format, outcome.context().kind.is_function_url());
            let read = move |payload: &[u8]| match is_url {
                true => function_url::of_result(payload),
                false => of_function(payload, format),
            };
            let (status, headers, body) =
                offload::scan(outcome.context(), &payload, read).await??;
            drop(payload);
            outcome.function_status = Some(status);
            let body = backends.memory.hold(outcome.context().head(), body).await?;
            (status, headers, Body::Whole(body), Author::Function)
        }
        (Answer::Streamed(it), _) => {
            outcome.function_status = Some(it.status);
            (it.status, it.headers, it.body, it.author)
        }
        (Answer::Mock(_), _) if let Some(it) = transparent::own_response(outcome.context()) => {
            (it.status, it.headers, it.body, Author::Backend)
        }
        (Answer::Mock(status), _) => (
            final_status(&status.unwrap_or(200).to_string())?,
            Headers::default(),
            Body::Empty,
            Author::Mapping,
        ),
        _ => return Err(Malformed.into()),
    };
    let mut mapped = Mapped { status, headers, body, author, is_bytes: false };
    if outcome.meter.as_ref().is_some_and(|meter| meter.statement.is_none()) {
        Box::pin(metering::read(status, &mapped.headers, &mut mapped.body, outcome)).await;
    }
    let mut all = target.responses.iter();
    if let Some((_, mappings)) = all.find(|(known, _)| known.is_none_or(|known| known == status)) {
        let names = outcome.context().method().map(|it| it.response_variables.clone());
        if let Some(names) = names.filter(|names| !names.is_empty()) {
            access_log::share(outcome, status, &names);
        }
        Box::pin(apply(mappings, &mut mapped, backends, outcome.context())).await?;
    }
    // The response to `HEAD` tells the length of a body that is not sent.
    if outcome.context().head().method == Method::HEAD
        && let Some(length) = mapped.headers.last(Known::ContentLength).and_then(FieldValue::number)
    {
        mapped.body = Body::Stream { length: Some(length), bytes: Box::pin(stream::empty()) };
    }
    let status = mapped.status.as_u16();
    outcome.decided("integration response", |_| format!("passed through with status {status}"));
    Ok(mapped)
}

async fn apply(
    mappings: &Mappings,
    mapped: &mut Mapped,
    backends: &Backends,
    context: &Context,
) -> Result<(), Refusal> {
    if mappings.read_body() {
        mapped.body =
            Body::Whole(backends.response_body(mapped.body.take(), context.head()).await?);
    }
    let mut changed = Changed { headers: mapped.headers.clone(), ..Changed::default() };
    let message = Message { context, path: "", headers: &mapped.headers, body: &mapped.body };
    let mut apply = || message.apply(mappings, &mut changed);
    match body_search::is_long(&mapped.body) {
        true => body_search::with_paths(&mapped.body, paths(&mappings.0), context, apply).await?,
        false => apply()?,
    }
    mapped.headers = changed.headers;
    if let Some(status) = changed.status.filter(|status| !status.is_empty()) {
        mapped.status = final_status(&status)?;
    }
    Ok(())
}

fn final_status(text: &str) -> Result<StatusCode, Refusal> {
    let status =
        text.parse().ok().filter(|status: &StatusCode| (200..600).contains(&status.as_u16()));
    status
        .ok_or_else(|| Refusal::configuration("the mapped status is not a number from 200 to 599"))
}

/// Reads a function's answer. Members that its format does not have are ignored.
fn of_function(payload: &[u8], format: Payload) -> Result<Response, Refusal> {
    let own = if format == Payload::V2 { "cookies" } else { "multiValueHeaders" };
    let members =
        result_members(payload, &["statusCode", "headers", "body", "isBase64Encoded", own]);
    let Some(members) =
        members.filter(|members| members.get("statusCode").is_some_and(|it| !it.is_null()))
    else {
        return if format == Payload::V2 { inferred(payload) } else { Err(Malformed.into()) };
    };
    if !matches!(members.get("body"), None | Some(Value::Null | Value::String(_))) {
        return Err(Malformed.into());
    }
    let answer = ProxyAnswer::with_body(members, ProxyAnswer::with_cookies)?;
    let headers = answer.fields_or(FieldValue::trusted(ProxyAnswer::TEXT))?;
    Ok((answer.status(), headers, answer.into_body(true)?))
}
