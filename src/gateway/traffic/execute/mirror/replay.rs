//! Runs a copy of a request through the phases of one side.
//!
//! A copy is authorized, validated and mapped like a caller's request. It skips throttling, quotas
//! and the response cache, and it is not recorded in metrics, logs, traces or the health of pools.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use http::StatusCode;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::capture::{self, BODY_TIMEOUT, MAX_BODY};
use super::compare;
use crate::execute::backends::Backends;
use crate::execute::monitoring::trial;
use crate::execute::state::{Context, Form, Located, Outcome};
use crate::execute::{cors, endpoint, gateway_response};
use crate::ids;
use crate::message::{Head, Refusal, Request};
use crate::stage::{CompiledStage, MirroredResponse, Side};
use turnpike_http::{Body, BodyError, FieldValue, Known, Reply, grpc};
use turnpike_model::rest::Mirror;
use turnpike_observe::per_thread::Local;
use turnpike_observe::served::Served;

/// Maximum time until a response starts. It is above the default timeout of integrations.
pub(super) const TIMEOUT: Duration = Duration::from_secs(35);

/// The worker that runs a copy.
pub(in crate::execute) trait Worker {
    fn backends(&self) -> &Backends;

    /// Runs the phases that callers' requests pass.
    fn phases<'a>(
        &'a self,
        located: Located,
        outcome: &'a mut Outcome,
    ) -> LocalBoxFuture<'a, Result<Reply, Refusal>>;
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

    /// The base's result, by the status of a gRPC call. `None` if that call is to have no copy.
    pub(super) fn ended_as(&self, served: Served) -> Option<Served> {
        let Some(call) = self.context.forwarded_grpc() else { return Some(served) };
        let status = call.counts_as()?.as_u16();
        let latency = served.latency.filter(|_| status < 400);
        (!matches!(status, 401 | 403 | 429 | 499)).then_some(Served { status, latency, ..served })
    }

    /// Runs a copy on one side. If `is_plain` is set, the copy requests an uncompressed response.
    pub(super) async fn replay(
        &self,
        side: Side,
        worker: &dyn Worker,
        settings: &Mirror,
        is_plain: bool,
    ) -> MirroredResponse {
        let mut head = Head { id: ids::long(), extended: ids::short(), ..Head::clone(&self.head) };
        head.headers.set(Known::Mirror, FieldValue::trusted(b"true"));
        if self.context.grpc.is_some() {
            // Only calls that met their deadline have copies, so it would favor the base.
            head.headers.remove(&grpc::TIMEOUT);
        }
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
        outcome.context_mut().grpc = self.context.grpc.as_ref().map(|_| Rc::default());
        outcome.is_copy = true;
        let phases = async {
            endpoint::check_entrance(&located.stage, side, located.form, &outcome)?;
            worker.phases(located, &mut outcome).await
        };
        let result = timeout(TIMEOUT, phases).await;
        let (mut reply, is_rejected) = match result.unwrap_or_else(|_| Err(Refusal::timeout())) {
            Ok(reply) => (reply, false),
            Err(refusal) => {
                let refusal = gateway_response::reword(refusal, outcome.context());
                (gateway_response::render(&refusal, outcome.context()), true)
            }
        };
        cors::mark(&mut reply, &outcome);
        outcome.mark(&mut reply);
        outcome.responded();
        let (status, body) = match timeout(BODY_TIMEOUT, reply.body.whole(MAX_BODY as u64)).await {
            Ok(Ok(body)) => (reply.status, Some(Bytes::copy_from_slice(&body))),
            Ok(Err(BodyError::TooLong { .. })) | Err(_) => (reply.status, None),
            Ok(Err(_)) => (StatusCode::BAD_GATEWAY, None),
        };
        let status = outcome.context().grpc_code().map_or(status, |code| code.counts_as());
        let served = trial::served(&outcome, status);
        MirroredResponse {
            is_rejected,
            ..compare::response(settings, served, &reply.headers, body)
        }
    }
}
