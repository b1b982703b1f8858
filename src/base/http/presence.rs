//! Whether a caller still waits for its response.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use crate::grpc;

/// The caller of a request that has no response yet.
pub trait Presence {
    /// Whether the caller has gone. It may take a few calls to find that out.
    fn has_left(&self) -> bool;

    /// Lets the body of this request pause for this long, and waives the minimum rate of uploads.
    fn allow_pauses(&self, _longest: Duration) {}

    /// The state of the call, if the request is a gRPC call.
    fn grpc(self: Rc<Self>) -> Option<Rc<grpc::Call>> {
        None
    }
}

/// The caller of an HTTP/2 request that is not a gRPC call.
#[derive(Default)]
pub(crate) struct StreamCaller {
    pub(crate) has_left: Cell<bool>,
    /// The argument of [`Presence::allow_pauses`].
    pub(crate) pause: Cell<Option<Duration>>,
}

impl Presence for StreamCaller {
    fn has_left(&self) -> bool {
        self.has_left.get()
    }

    fn allow_pauses(&self, longest: Duration) {
        self.pause.set(Some(longest));
    }
}

impl Presence for grpc::Call {
    fn has_left(&self) -> bool {
        self.is_canceled.get()
    }

    fn allow_pauses(&self, longest: Duration) {
        self.pause.set(Some(longest));
    }

    fn grpc(self: Rc<Self>) -> Option<Rc<grpc::Call>> {
        Some(self)
    }
}
