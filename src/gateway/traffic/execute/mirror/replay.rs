//! Runs a copy of a request through the phases of one side.
//!
//! A copy is authorized, validated and mapped like a caller's request. It skips throttling, quotas
//! and the response cache, and it is not recorded in metrics, logs, traces or the health of pools.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::capture::{self, BODY_TIMEOUT, MAX_BODY};
use super::compare;
use crate::execute::access::{self, token_holder};
use crate::execute::backends::Backends;
use crate::execute::monitoring::trial;
use crate::execute::state::{Call, Context, Form, Located, Outcome};
use crate::execute::{
    cors, endpoint, gateway_response, integration, integration_request, integration_response,
    method_request, method_response, route,
};
use crate::ids;
use crate::message::{Head, Refusal, Request};
use crate::stage::{CompiledStage, MirroredResponse, Side};
use crate::usage::KeyCache;
use turnpike_http::{Body, BodyError, FieldValue, Known, Reply};
use turnpike_iam::CallerCache;
use turnpike_model::rest::Mirror;
use turnpike_observe::per_thread::Local;

/// Maximum time until a response starts. It is above the default timeout of integrations.
pub(super) const TIMEOUT: Duration = Duration::from_secs(35);
/// The value of the header that marks a copy.
const MARKER: &[u8] = b"true";

/// The parts of a worker that a copy needs.
#[derive(Clone, Copy)]
pub(in crate::execute) struct Worker<'a> {
    pub(in crate::execute) backends: &'a Backends,
    pub(in crate::execute) keys: &'a KeyCache,
    pub(in crate::execute) signers: &'a CallerCache,
}

/// A caller's request, as it was before routing.
pub(super) struct Original {
    /// Whether the request can be repeated without side effects.
    pub(super) is_safe: bool,
    head: Rc<Head>,
    arriving: Option<oneshot::Receiver<Bytes>>,
    body: Bytes,
    packed_hash: Option<String>,
    is_inflated: bool,
    context: Context,
    stage: Local<CompiledStage>,
    path: Rc<str>,
    form: Form,
}

impl Original {
    /// Keeps a request. Its body is copied while the base reads it.
    pub(super) fn of(located: &mut Located, context: &Context) -> Self {
        let Located { request, stage, path, form, .. } = located;
        let context = context.unobserved();
        Self {
            is_safe: matches!(trial::verb(stage, request), "GET" | "HEAD" | "OPTIONS"),
            head: Rc::clone(request.head()),
            arriving: Some(capture::tee(&mut request.body)),
            body: Bytes::new(),
            packed_hash: request.packed_hash.clone(),
            is_inflated: request.is_inflated,
            context,
            stage: stage.clone(),
            path: Rc::clone(path),
            form: *form,
        }
    }

    /// Waits for the request's body. Returns `false` if the body could not be copied.
    pub(super) async fn has_body(&mut self) -> bool {
        let Some(arriving) = self.arriving.take() else { return true };
        capture::finished(arriving).await.map(|body| self.body = body).is_some()
    }

    /// Runs a copy on one side. If `is_plain` is set, the copy requests an uncompressed response.
    pub(super) async fn replay(
        &self,
        side: Side,
        worker: Worker<'_>,
        settings: &Mirror,
        is_plain: bool,
    ) -> MirroredResponse {
        let mut head = Head { id: ids::long(), extended: ids::short(), ..Head::clone(&self.head) };
        head.headers.set(Known::Mirror, FieldValue::trusted(MARKER));
        if is_plain {
            head.headers.set(Known::AcceptEncoding, FieldValue::trusted(b"identity"));
        }
        let body = if self.body.is_empty() { Body::Empty } else { Body::Whole(self.body.clone()) };
        let mut request = Request::new(head, body);
        request.packed_hash.clone_from(&self.packed_hash);
        request.is_inflated = self.is_inflated;
        let (stage, path) = (self.stage.clone(), Rc::clone(&self.path));
        let located = Located { request, stage, side, path, form: self.form };
        let mut outcome = Outcome::of(self.context.clone(), Instant::now());
        outcome.context_mut().changed_side(side);
        outcome.is_copy = true;
        let result = timeout(TIMEOUT, run(located, worker, &mut outcome)).await;
        let (mut reply, is_rejected) = match result.unwrap_or_else(|_| Err(Refusal::timeout())) {
            Ok(reply) => (reply, false),
            Err(refusal) => {
                let refusal = gateway_response::reword(refusal, outcome.context());
                (gateway_response::render(&refusal, outcome.context()), true)
            }
        };
        cors::mark(&mut reply, outcome.context());
        outcome.mark(&mut reply);
        outcome.responded();
        let (status, body) = match timeout(BODY_TIMEOUT, reply.body.whole(MAX_BODY as u64)).await {
            Ok(Ok(body)) => (reply.status, Some(Bytes::copy_from_slice(&body))),
            Ok(Err(BodyError::TooLong { .. })) | Err(_) => (reply.status, None),
            Ok(Err(_)) => (StatusCode::BAD_GATEWAY, None),
        };
        let served = trial::served(&outcome, status);
        MirroredResponse {
            is_rejected,
            ..compare::response(settings, served, &reply.headers, body)
        }
    }
}

async fn run(
    located: Located,
    worker: Worker<'_>,
    outcome: &mut Outcome,
) -> Result<Reply, Refusal> {
    let Worker { backends, keys, signers } = worker;
    endpoint::check_entrance(&located.stage, located.side, located.form, outcome)?;
    if let Some(reply) = cors::preflight(&located, outcome) {
        return Ok(reply);
    }
    let routed = route::find(located, outcome)?;
    let admitted = access::admit(routed, signers, backends, outcome).await?;
    let admitted = token_holder::identify(admitted, keys, outcome).await?.admitted;
    let accepted = method_request::accept(admitted, backends, outcome).await?;
    let mut prepared = integration_request::prepare(accepted, backends, outcome).await?;
    // Integrations without a proxy forward only mapped headers. Events have the request's headers.
    match &mut prepared.call {
        Call::Http(call) => call.headers.set(Known::Mirror, FieldValue::trusted(MARKER)),
        Call::Aws(aws) => aws.call.headers.set(Known::Mirror, FieldValue::trusted(MARKER)),
        Call::Lambda(..) | Call::Mock(_) => {}
    }
    let answered = integration::call(prepared, backends, outcome).await?;
    let mapped = integration_response::map(answered, backends, outcome).await?;
    Ok(method_response::finish(mapped, outcome))
}

#[cfg(test)]
mod tests {
    /// The phases that copies skip. A new phase belongs here or in `run`.
    const SKIPPED: [&str; 8] = [
        // The original passed these before it was copied.
        "endpoint::",
        "web_acl::",
        "compression::",
        // A copy has a fixed side, and `token_holder::identify` also identifies keys.
        "caller_side::choose",
        "api_key::identify",
        // A copy must not use up or fill anything of the callers.
        "throttle::",
        "quota::spend",
        "cache::",
    ];

    /// The functions of other modules that a function calls, in their order.
    fn phases<'a>(source: &'a str, start: &str, end: &str) -> Vec<&'a str> {
        let body = source.split_once(start).unwrap().1.split_once(end).unwrap().0;
        let paths = body.split(|it: char| !it.is_alphanumeric() && !"_:".contains(it));
        let calls = paths.filter(|it| it.contains("::") && it.starts_with(char::is_lowercase));
        calls.filter(|it| !SKIPPED.iter().any(|skipped| it.starts_with(skipped))).collect()
    }

    #[test]
    fn a_copy_passes_the_phases_of_a_request() {
        let source = include_str!("../mod.rs");
        let mut expected = phases(source, "async fn run(", "\n    }\n");
        expected.extend(phases(source, "async fn perform(", "\n}\n"));
        assert!(expected.contains(&"access::admit"));
        assert_eq!(phases(include_str!("replay.rs"), "async fn run(", "\n}\n"), expected);
    }
}
