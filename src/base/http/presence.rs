//! Whether a caller still waits for its response.

use std::cell::Cell;
use std::rc::Rc;

use crate::grpc;

/// The caller of a request that has no response yet.
pub trait Presence {
    /// Whether the caller has gone. It may take a few calls to find that out.
    fn has_left(&self) -> bool;

    /// The state of the call, if the request is a gRPC call.
    fn grpc(self: Rc<Self>) -> Option<Rc<grpc::Call>> {
        None
    }
}

impl Presence for Cell<bool> {
    fn has_left(&self) -> bool {
        self.get()
    }
}

impl Presence for grpc::Call {
    fn has_left(&self) -> bool {
        self.is_canceled.get()
    }

    fn grpc(self: Rc<Self>) -> Option<Rc<grpc::Call>> {
        Some(self)
    }
}
