//! Ends a request when the worker's watchlist says so.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use http::StatusCode;

use super::access::api_key;
use super::state::{Admitted, Context, Cutoff, Outcome, Watch};
use super::{Execute, perform};
use crate::message::Refusal;
use turnpike_http::Reply;
use turnpike_http::grpc::Code;
use turnpike_model::connection::STREAM_LIFETIME_TAG;

/// Whether a request may last long before its response begins.
#[inline]
pub(super) fn is_possible(admitted: &Admitted, outcome: &Outcome) -> bool {
    (outcome.context().grpc.is_some() || admitted.0.method.integration.streams())
        && !outcome.is_copy
}

impl Execute {
    /// Puts a request on the watchlist, unless it is there already.
    pub(super) fn watch(&self, outcome: &mut Outcome) -> Watch {
        outcome.watch.take().unwrap_or_else(|| {
            let context = outcome.context();
            let stage = context.stage().map(|stage| self.directory.slot(&stage.api, &stage.name));
            self.watchlist.add(stage.unwrap_or_default(), context.key.clone(), outcome.started)
        })
    }

    /// Runs the phases after access control, unless the request has to end first.
    pub(super) async fn perform_watched(
        &self,
        admitted: Admitted,
        outcome: &mut Outcome,
    ) -> Result<Reply, Refusal> {
        let watch = self.watch(outcome);
        let result = {
            let mut work = pin!(perform(admitted, &self.backends, outcome));
            poll_fn(|task| match watch.poll(task) {
                Poll::Ready(cutoff) => Poll::Ready(Err(cutoff)),
                Poll::Pending => work.as_mut().poll(task).map(Ok),
            })
            .await
        };
        outcome.watch = Some(watch);
        result.map_err(|cutoff| reject(cutoff, outcome.context()))?
    }
}

/// The rejection of a request that has to end. A gRPC call gets its status.
#[cold]
pub(super) fn reject(cutoff: Cutoff, context: &Context) -> Refusal {
    let (code, refusal) = match cutoff {
        Cutoff::Revocation => (
            Code::UNAUTHENTICATED,
            api_key::forbidden("the API key was revoked while the stream was open"),
        ),
        Cutoff::Deletion => (
            Code::UNAVAILABLE,
            Refusal::forbidden("the stage was deleted while the stream was open"),
        ),
        Cutoff::Lifetime => (
            Code::UNAVAILABLE,
            Refusal::bad_request(StatusCode::REQUEST_TIMEOUT, cutoff.message())
                .because(format!("the stream has reached the limit in {STREAM_LIFETIME_TAG}")),
        ),
    };
    if let Some(call) = &context.grpc {
        call.abandon(code, cutoff.message());
    }
    refusal
}
