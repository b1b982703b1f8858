//! What the control plane needs to know of a service that is told apart by the head of its calls.

use futures_util::future::LocalBoxFuture;

use super::Control;
use super::bodies::{Expected, Format};
use super::wire::{Answer, Call, Error, MAX_BODY};
use turnpike_iam::Caller;
use turnpike_identity::sigv4;

/// The answer to a call, in the making.
pub(crate) type Answering<'a> = LocalBoxFuture<'a, Result<Answer, Error>>;

/// A service of AWS.
pub(crate) struct Service {
    /// The service as signatures name it.
    pub(crate) signature: sigv4::Service,
    /// Whether a call is for it. The body may not be there yet.
    pub(crate) is_meant: fn(&Call) -> bool,
    /// What the body of a call with this head must be like.
    pub(crate) body: fn(&Call) -> Expected,
    /// The name of the operation that a call asks for.
    pub(crate) operation: fn(&Call) -> Option<String>,
    /// Authorizes and answers a call.
    pub(crate) answer: for<'a> fn(&'a Control, &'a Call, &'a Caller) -> Answering<'a>,
    /// The answer to a call that fails.
    pub(crate) refuse: fn(&Call, &Error) -> Answer,
}

/// The body of a service that speaks JSON.
pub(crate) fn json_body(_: &Call) -> Expected {
    Expected::new(Format::Json, MAX_BODY)
}
