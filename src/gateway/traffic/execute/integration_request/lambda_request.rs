//! The invocation of a function that gets the whole request (Lambda proxy integration).

use bytes::Bytes;

use super::event::{self, Reader};
use super::http_api::event::Event;
use super::socket_event;
use super::values::Values;
use crate::execute::Backends;
use crate::execute::failures::refused;
use crate::execute::integration::rights::of_function;
use crate::execute::offload;
use crate::execute::state::{Context, Outcome, Routed};
use crate::execute::transform::content;
use crate::integration::lambda::{Invocation, MAX_PAYLOAD, Wish};
use crate::message::Refusal;
use crate::stage::{CompiledLambda, CompiledMethod, HttpTarget, TargetKind};
use turnpike_http::Body;
use turnpike_model::arn;
use turnpike_model::rest::{ContentHandling, GatewayResponseType};

/// Makes the invocation, without sending it. Also returns the event as logs show it, if somebody
/// reads them.
pub(crate) async fn prepare(
    routed: &mut Routed,
    compiled: &CompiledLambda,
    backends: &Backends,
    trace: &str,
    outcome: &mut Outcome,
) -> Result<(Invocation, Option<String>), Refusal> {
    check(compiled)?;
    let function = compiled
        .function
        .as_ref()
        .map_err(|uri| Refusal::configuration(format_args!("Invalid endpoint address: {uri}")))?;
    let is_logged = outcome.log().is_some();
    let context = outcome.context();
    let named = (&*function.name, &*function.region);
    let identity = of_function(&compiled.rights, named, context, backends)?;
    let body = backends.request_body(routed.request.take_body(), &routed.request).await?;
    // A message that is to be converted to binary must be valid base64.
    if context.kind.is_websocket()
        && compiled.content_handling == Some(ContentHandling::ConvertToBinary)
    {
        content::of_request(body.clone(), false, compiled.content_handling)
            .map_err(Refusal::configuration)?;
    }
    let told = async |reader| match (context.kind.event(), routed.method.target()) {
        (Some(event), _) => {
            Ok(socket_event::told(event, context, trace, compiled.content_handling, reader))
        }
        (None, Some(HttpTarget { kind: TargetKind::Function(payload), request, .. })) => {
            let event = Event { context, path: &routed.path, trace, payload: *payload, reader };
            Box::pin(event.of_integration(request, &body)).await
        }
        (None, _) if body.len() > offload::MAX_SCANNED => {
            let finish = event::proxied_later(context, &routed.path, trace, reader);
            Box::pin(offload::scan(context, &body, finish)).await
        }
        (None, _) => Ok(event::proxied(context, &routed.path, trace, &body, reader)),
    };
    let logged = if is_logged { Some(told(Reader::Log).await?) } else { None };
    let payload = told(Reader::Function).await?;
    let tenant = Values::of(compiled.tenant.as_slice(), context, &Body::Whole(body));
    // Escapes can make an event six times as long as its body. One that is too long is refused below.
    let payload = match payload.len() as u64 > MAX_PAYLOAD {
        true => Bytes::from(payload),
        false => backends.memory.hold(context.head(), payload).await?,
    };
    let wish = Wish {
        payload,
        source_arn: &source_arn(context),
        api: context.stage().map_or("", |stage| stage.api.as_str()),
        request: context.head().id,
        trace,
        identity,
        timeout: compiled.timeout,
    };
    let mut invocation = backends.lambda.prepare(function, wish).map_err(refused)?;
    invocation.id = context.kind.is_function_url().then_some(context.head().id);
    tenant?.add_headers_to(&mut invocation.call.headers);
    Ok((invocation, logged))
}

/// Rejects an integration that can't invoke any function.
fn check(compiled: &CompiledLambda) -> Result<(), Refusal> {
    if let Some(header) = &compiled.unmappable {
        return Err(Refusal::configuration(format_args!("{} header already present", header.0)));
    }
    if !compiled.is_post {
        return Err(Refusal::configuration(
            "the integration's HTTP method must be POST to invoke a function",
        )
        .of_type(GatewayResponseType::IntegrationFailure));
    }
    Ok(())
}

/// The source ARN by which a function's permissions name the method or route that invokes it.
pub(crate) fn source_arn(context: &Context) -> String {
    let variable = |name: &str| context.variable(name).unwrap_or_default();
    let named = match context.kind.is_websocket()
        || context.method().is_some_and(CompiledMethod::is_default_route)
    {
        true => variable("routeKey").into_owned(),
        false => [context.head().method.as_str(), &variable("resourcePath")].concat(),
    };
    let place = [&*variable("apiId"), &variable("stage"), &named].join("/");
    arn::invoked(context.region(), &variable("accountId"), &place)
}
