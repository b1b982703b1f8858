//! The body of an integration response: converted, and transformed by a template.

use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use http::HeaderValue;

use super::Received;
use crate::execute::Backends;
use crate::execute::memory::BodyMemory;
use crate::execute::rendering::render;
use crate::execute::state::{Context, Overrides};
use crate::execute::transform::content::{self, Content};
use crate::execute::transform::{decompression, selecting};
use crate::message::Refusal;
use crate::stage::{CompiledResponse, accepted};
use turnpike_http::{Headers, Known};
use turnpike_mapping::template::Template;
use turnpike_model::rest::ContentHandling;

/// Decompresses a body of a text type, which a conversion to UTF-8 would destroy. Returns whether the
/// body has changed. Binary bodies stay compressed, as at AWS.
pub(super) async fn decode(
    received: &mut Received,
    backends: &Backends,
    context: &Context,
) -> Result<bool, Refusal> {
    let content_type = received.headers.last_text(Known::ContentType);
    if context.kind.is_websocket()
        || context.deployed().is_some_and(|it| it.binary.has(content_type))
    {
        return Ok(false);
    }
    let coding = received.headers.last_text(Known::ContentEncoding).unwrap_or_default();
    let charge = backends.memory.charge(context.head());
    let decoding =
        decompression::inflate_response(&received.body, coding, charge, backends.limits.answer);
    let Some(plain) = decoding.await? else { return Ok(false) };
    received.body = plain;
    Ok(true)
}

/// Converts the body, and transforms it by the response's template if one applies. Adds the
/// template's content type to the `mapped` headers, unless they have one.
pub(super) async fn map(
    response: &CompiledResponse,
    received: Received,
    mapped: &mut Headers,
    memory: &BodyMemory,
    context: &Rc<Context>,
    overrides: &mut Option<Overrides>,
) -> Result<Bytes, Refusal> {
    let handling = response.content_handling;
    let template = choose(response, &received, context)?;
    let Received { headers, body, .. } = received;
    let Some((content_type, template)) = template else {
        return Ok(convert(body, &headers, handling, context)?.bytes);
    };
    // WebSocket messages have no content type.
    if !context.kind.is_websocket()
        && mapped.last(Known::ContentType).is_none()
        && let Ok(value) = HeaderValue::from_str(content_type)
    {
        mapped.append(Known::ContentType, value);
    }
    // AWS's console gives every new method such a template.
    if matches!(&**template, Template::Literal(text) if text.is_empty())
        && !(context.kind.is_websocket() || context.kind.is_http())
    {
        return Ok(convert(body, &headers, handling, context)?.bytes);
    }
    // Templates write text, so a binary WebSocket message is decoded after them.
    let is_decoded_last = is_bytes(response, context);
    let content = convert(body, &headers, handling.filter(|_| !is_decoded_last), context)?;
    let rendered = render(template, &content, None, context, overrides).await;
    let rendered = rendered.map_err(|failure| failure.refusal("response"))?;
    drop(content);
    let rendered = memory.hold(context.head(), rendered.into_owned()).await?;
    match is_decoded_last {
        true => Ok(convert(rendered, &headers, handling, context)?.bytes),
        false => Ok(rendered),
    }
}

/// Whether the response is a binary WebSocket message.
pub(super) fn is_bytes(response: &CompiledResponse, context: &Context) -> bool {
    context.kind.is_websocket()
        && response.content_handling == Some(ContentHandling::ConvertToBinary)
}

/// The template that applies, with its content type.
fn choose<'r>(
    response: &'r CompiledResponse,
    received: &Received,
    context: &Context,
) -> Result<Option<(&'r str, &'r Arc<Template>)>, Refusal> {
    let Some(selection) = &response.selection else {
        let accept = context.head().headers.last_text(Known::Accept);
        return Ok(accepted(&response.templates, accept));
    };
    let key = selecting::of_answer(selection, context, (received.status, &received.headers))?;
    let find = |key: &str| response.templates.iter().find(|(known, _)| known == key);
    let found = find(&key).or_else(|| find("$default"));
    Ok(found.map(|(_, template)| ("application/json", template)))
}

/// Converts the body as content handling says.
fn convert(
    body: Bytes,
    headers: &Headers,
    handling: Option<ContentHandling>,
    context: &Context,
) -> Result<Content, Refusal> {
    // WebSocket connections are sent text only, whatever the response's content type.
    if context.kind.is_websocket() {
        let is_text = simdutf8::basic::from_utf8(&body).is_ok();
        return content::of_response(body, !is_text, false, handling)
            .map_err(Refusal::configuration);
    }
    let is_binary = |header: Option<&str>| {
        context.deployed().is_some_and(|deployed| deployed.binary.has(header))
    };
    let is_sent = is_binary(headers.last_text(Known::ContentType));
    let is_accepted = is_binary(context.head().headers.last_text(Known::Accept));
    content::of_response(body, is_sent, is_accepted, handling).map_err(Refusal::configuration)
}
