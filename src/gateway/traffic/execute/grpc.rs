//! Connects gRPC calls to the phases: rejections get a status code, and status codes count as HTTP
//! statuses in metrics, logs and rollouts.

use std::rc::Weak;

use http::StatusCode;

use super::state::{Context, Outcome};
use crate::message::Refusal;
use turnpike_http::Reply;
use turnpike_http::grpc::Code;
use turnpike_model::rest::GatewayResponseType as Type;
use turnpike_observe::failures::Cause;

/// Takes over a request with gRPC's content type, if its server treats it as a call.
#[inline(never)]
pub(super) fn begin(outcome: &mut Outcome) {
    let call = outcome.caller.as_ref().and_then(Weak::upgrade).and_then(|caller| caller.grpc());
    outcome.context_mut().grpc = call.inspect(|call| call.claim());
}

/// Turns a gateway response into a status. Its headers become metadata.
#[cold]
pub(super) fn reject(reply: &mut Reply, refusal: &Refusal, context: &Context) {
    let Some(call) = &context.grpc else { return };
    if refusal.status == Refusal::CALLER_LEFT {
        call.cancel();
    }
    let known = call.code().filter(|code| *code != Code::OK);
    let code = known.unwrap_or_else(|| code_of(refusal, context.method().is_some()));
    let timeout = (refusal.cause() == Some(Cause::Timeout)).then_some("The integration timed out");
    call.reject(reply, code, call.abandoned().or(timeout).unwrap_or(refusal.logged_message()));
}

fn code_of(refusal: &Refusal, is_routed: bool) -> Code {
    match (refusal.response, refusal.cause()) {
        (Some(Type::MissingAuthenticationToken), _) if !is_routed => Code::UNIMPLEMENTED,
        (
            Some(
                Type::MissingAuthenticationToken
                | Type::InvalidApiKey
                | Type::InvalidSignature
                | Type::ExpiredToken,
            ),
            _,
        ) => Code::UNAUTHENTICATED,
        (Some(Type::WafFiltered), _) if refusal.status != StatusCode::TOO_MANY_REQUESTS => {
            Code::PERMISSION_DENIED
        }
        (_, Some(Cause::Timeout)) => Code::DEADLINE_EXCEEDED,
        (_, Some(Cause::Dns | Cause::Tls)) => Code::UNAVAILABLE,
        _ => Code::of_rejection(refusal.status),
    }
}

/// The status that the backend's response counts as, once it has ended.
#[inline]
pub(super) fn counted(status: StatusCode, outcome: &mut Outcome) -> StatusCode {
    let Some(counted) = outcome.context().grpc.as_ref().and_then(|call| call.counts_as()) else {
        return status;
    };
    outcome.integration_status = Some(counted);
    outcome.decided("gRPC status", |context| context.grpc_code().map_or("", Code::name).to_owned());
    counted
}
