//! Stops a request that integrations send back to the gateway in a loop.
//!
//! Backends must get only the headers that AWS sends, so hops are not counted from the start. Every
//! integration passes the trace's ID on. When a gateway sends the same trace to the same method a
//! second time, the node adds a hop counter to the call, and each later hop increments it. Only the
//! counter rejects a request, so retries and parallel calls within one trace are served.

use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};

use foldhash::fast::FixedState;
use http::{HeaderName, HeaderValue, StatusCode};

use crate::execute::state::{Call, Routed};
use crate::message::{Details, Refusal};
use turnpike_http::Known;
use turnpike_model::rest::GatewayResponseType;
use turnpike_observe::trace_context::TraceContext;

/// The header that counts hops.
const HOPS: HeaderName = HeaderName::from_static("x-turnpike-hops");
/// Number of counted hops after which a request is rejected.
const MAX_HOPS: u16 = 5;
/// Number of visits that a node remembers.
const VISITS: usize = 4096;

/// Hashes of recent visits, shared by all workers. An overwritten one delays detection by a round.
static RECENT: [AtomicU64; VISITS] = [const { AtomicU64::new(0) }; VISITS];

/// Counts a hop of a request that a gateway has sent, or rejects the request with 508.
#[cold]
pub(super) fn count(routed: &Routed, call: &mut Call) -> Result<(), Refusal> {
    let call = match call {
        Call::Http(call) => &mut **call,
        Call::Aws(service) => &mut service.call,
        Call::Lambda(..) | Call::Mock(_) => return Ok(()),
    };
    let counted = routed.request.headers.last_text(&HOPS).and_then(|hops| hops.parse().ok());
    match counted.or_else(|| is_repeated(routed).then_some(0)) {
        Some(MAX_HOPS..) => return Err(detected()),
        Some(hops) => call.headers.set(HOPS, HeaderValue::from(hops + 1)),
        None => {}
    }
    Ok(())
}

/// Records that the request's trace has visited its method, and returns `true` if it had before.
fn is_repeated(routed: &Routed) -> bool {
    let header = routed.request.headers.last_text(Known::TraceId);
    let trace = header.and_then(|header| TraceContext::of_xray(header).trace);
    let visit = FixedState::default().hash_one((trace, std::ptr::from_ref(&*routed.method)));
    RECENT[visit as usize % VISITS].swap(visit, Ordering::Relaxed) == visit
}

fn detected() -> Refusal {
    Refusal::from(Details {
        response: Some(GatewayResponseType::Default5xx),
        status: StatusCode::LOOP_DETECTED,
        error_type: "InternalServerErrorException",
        message: "Loop Detected".into(),
        reason: "Execution failed due to a request loop: the integration leads back to this method, directly or through other APIs; check its URI".into(),
        validation: None,
    })
}
