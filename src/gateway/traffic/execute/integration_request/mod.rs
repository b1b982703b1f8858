//! Makes the call of the integration: URI, query, headers and body, from the method's mappings and
//! templates.

mod body;
pub(super) mod event;
pub(super) mod http_api;
mod key_identity;
mod lambda_request;
mod loops;
mod many;
mod service_request;
pub(super) mod socket_event;
mod values;

use std::rc::Rc;
use std::sync::Arc;

use super::Backends;
use super::metering;
use super::monitoring::{log_lines, tracer};
use super::offload;
use super::state::{Accepted, Call, Context, Outcome, Overrides, Prepared, Routed};
use super::transparent;
use crate::integration::status_code;
use crate::message::Refusal;
use crate::stage::{CompiledHttp, CompiledIntegration, CompiledMock};
use body::{convert, transform};
use turnpike_http::client::{Origin, backend};
use turnpike_http::{Body, FieldValue, Known};
use turnpike_mapping::document::Document;
use values::{Filled, Values, fill, split_uri};

/// Maximum length of a body that is read whole before it is sent on, in bytes. Longer ones are
/// streamed.
const GATHERED: u64 = 64 * 1024;
/// The same for an idempotent request, which can be sent again only if its body is kept.
const KEPT: u64 = 1024 * 1024;

/// Makes the call, without sending it. The response has a trace ID only if this succeeds.
pub(super) async fn prepare(
    accepted: Accepted,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Prepared, Refusal> {
    let Accepted { mut routed, document } = accepted;
    if routed.stage.names_key_sources {
        key_identity::replace_key(&mut routed, outcome);
        transparent::allow_pauses(outcome);
    }
    let (method, mut overrides) = (routed.method.clone(), None);
    let mut call = match &method.integration {
        CompiledIntegration::Http(http) => {
            let trace = trace_header(outcome.context());
            let context = outcome.context();
            let call =
                called(&mut routed, http, document, backends, context, &mut overrides, &trace)
                    .await?;
            if !http.proxy {
                outcome.trace_id = Some(trace);
            }
            Call::Http(call)
        }
        CompiledIntegration::Lambda(function) => {
            let trace = trace_header(outcome.context());
            let (invocation, shown) =
                Box::pin(lambda_request::prepare(&mut routed, function, backends, &trace, outcome))
                    .await?;
            outcome.trace_id = Some(trace);
            Call::Lambda(Box::new(invocation), shown)
        }
        CompiledIntegration::Aws(service) => {
            let trace = trace_header(outcome.context());
            let context = outcome.context();
            let calling = service_request::called(
                &mut routed,
                service,
                document,
                backends,
                context,
                &mut overrides,
                &trace,
            );
            let call = Box::new(Box::pin(calling).await?);
            outcome.trace_id = Some(trace);
            Call::Aws(call)
        }
        CompiledIntegration::Mock(_) if method.own_response().is_some() => Call::Mock(None),
        CompiledIntegration::Mock(mock) => Call::Mock(
            mocked(&mut routed, mock, document, backends, outcome.context(), &mut overrides)
                .await?,
        ),
        CompiledIntegration::Unsupported(kind) => {
            let why = format!("this form of {kind} integration is not supported");
            return Err(Refusal::configuration(why));
        }
    };
    complete(&mut call, &routed, outcome)?;
    Ok(Prepared { routed, call, overrides })
}

/// The value of `X-Amzn-Trace-Id` for the integration.
fn trace_header(context: &Context) -> String {
    if let Some(trace) = context.trace() {
        trace.begin_integration();
    }
    context.trace_header()
}

/// Passes the request's trace on, and records the call. Other calls than those of HTTP endpoints
/// are logged once they are signed.
#[inline(always)]
fn complete(call: &mut Call, routed: &Routed, outcome: &mut Outcome) -> Result<(), Refusal> {
    if routed.request.is_from_gateway() {
        loops::count(routed, call)?;
    }
    if let Some(trace) = outcome.context().trace() {
        tracer::calling(trace, outcome.context().head(), call);
    }
    // Integrations without a proxy forward only mapped headers. Events have the request's headers.
    if outcome.is_copy {
        let marker = FieldValue::trusted(b"true");
        match call {
            Call::Http(call) => call.headers.set(Known::Mirror, marker),
            Call::Aws(aws) => aws.call.headers.set(Known::Mirror, marker),
            Call::Lambda(..) | Call::Mock(_) => {}
        }
    }
    if let Call::Http(call) = call {
        if let Some(cost) = &routed.method.cost {
            metering::ask_for_plain_body(cost, &mut call.headers);
        }
        log_lines::call(outcome, call);
    }
    outcome.decided("integration request", |_| described(call));
    Ok(())
}

/// A call in words, for the request trace.
fn described(call: &Call) -> String {
    let call = match call {
        Call::Http(call) => call,
        Call::Lambda(invocation, _) => &invocation.call,
        Call::Aws(service) => &service.call,
        Call::Mock(Some(status)) => return format!("MOCK, status {status}"),
        Call::Mock(None) => return "MOCK, without a status".to_owned(),
    };
    let bytes = match &call.body {
        Body::Empty => "without a body".to_owned(),
        Body::Whole(bytes) => format!("{} bytes", bytes.len()),
        Body::Stream { length: Some(length), .. } => format!("{length} bytes, streamed"),
        Body::Stream { length: None, .. } => "streamed".to_owned(),
    };
    format!("{} {}, {bytes}", call.method, call.uri())
}

/// The status of a MOCK integration, from its template or from the body if there is none.
async fn mocked(
    routed: &mut Routed,
    mock: &CompiledMock,
    document: Option<Rc<Document>>,
    backends: &Backends,
    context: &Rc<Context>,
    overrides: &mut Option<Overrides>,
) -> Result<Option<i64>, Refusal> {
    let body = backends.request_body(routed.request.take_body(), &routed.request).await?;
    let content = convert(body, mock.content_handling, context)?;
    let may_lack_status = mock.templates.is_empty() || context.kind.is_websocket();
    let said = match transform(&mock.templates, &content, document, context, overrides).await? {
        Some(rendered) => status_code(&rendered),
        // Without templates and a body there is no status, and the default response applies
        // (docs/internals/aws/integrations.md#mock-integrations).
        None if content.bytes.is_empty() && may_lack_status => return Ok(None),
        None => {
            let read = |body: &[u8]| status_code(&String::from_utf8_lossy(body));
            offload::scan(context, &content.bytes, read).await?
        }
    };
    said.map(Some).ok_or_else(|| {
        Refusal::configuration(
            "Unable to parse statusCode. It should be an integer that is defined in the request template.",
        )
    })
}

/// The call of an HTTP endpoint.
async fn called(
    routed: &mut Routed,
    http: &CompiledHttp,
    document: Option<Rc<Document>>,
    backends: &Backends,
    context: &Rc<Context>,
    overrides: &mut Option<Overrides>,
    trace: &str,
) -> Result<Box<backend::Call>, Refusal> {
    let mut call = match context.method().and_then(|method| method.target()) {
        Some(target) if http.proxy => {
            http_api::proxy::called(routed, (http, target), backends, context, trace).await?
        }
        _ => {
            let call = (&http.call, http.proxy);
            let Filled { method, values, body } = match values::unchanged(routed, call) {
                Some(filled) => filled,
                None => fill(routed, call, document, backends, context, overrides).await?,
            };
            let (origin, target) = address(&values, http, context)?;
            let headers = values.headers(http.proxy, context, backends, &body, trace);
            let (tls, timeout) = (http.tls.clone(), http.call.timeout);
            Box::new(backend::Call { origin, tls, method, target, headers, body, timeout })
        }
    };
    // A small body is read whole first: so its backend never sees one that breaks off, and does not
    // wait for a slow caller. So is one without a length: AWS always sends `Content-Length`, and
    // WSGI applications read nothing without it. A transparent API keeps the caller's framing. For a
    // gRPC call, the integration phase decides.
    if let Body::Stream { length, .. } = call.body
        && context.grpc.is_none()
    {
        let is_gathered = match &http.forwarding {
            Some(_) => length.is_some_and(|length| length <= GATHERED),
            None if call.method.is_idempotent() => length.is_none_or(|length| length <= KEPT),
            None => length.is_none_or(|length| length <= GATHERED),
        };
        if is_gathered {
            call.body = Body::Whole(backends.request_body(call.body.take(), context.head()).await?);
        }
    }
    Ok(call)
}

/// The origin to call, and the path with its query.
fn address(
    values: &Values,
    http: &CompiledHttp,
    context: &Context,
) -> Result<(Arc<Origin>, String), Refusal> {
    values.check_path(context)?;
    let rendered = values.render(&http.uri);
    let (origin, mut target, own_query) = split_uri(&rendered, &http.host)?;
    let callers = if http.proxy { context.head().uri.query().unwrap_or_default() } else { "" };
    let query = values.query(own_query, callers);
    if !query.is_empty() {
        target.push('?');
        target.push_str(&query);
    }
    Ok((origin, target))
}
