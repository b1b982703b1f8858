//! Addresses each attempt of a call to its target's own name, instead of the name of the pool.

use std::cell::Cell;
use std::sync::Arc;

use futures_util::stream;

use super::Call;
use crate::Body;
use crate::client::Origin;
use crate::client::pool::Target;

/// Makes a target's name the TLS server name, and the `Host` of a request that has none.
pub struct TargetNaming {
    adapt: Box<dyn Fn(&mut Call)>,
    /// The origin of the target that has responded.
    pub responder: Cell<Option<Arc<Origin>>>,
}

impl TargetNaming {
    /// `adapt` changes the headers of an attempt, which has its target's origin by then.
    pub fn new(adapt: impl Fn(&mut Call) + 'static) -> Box<Self> {
        Box::new(Self { adapt: Box::new(adapt), responder: Cell::default() })
    }

    /// Like [`new`](Self::new), but the changes of an `earlier` naming come first.
    pub fn after(earlier: Option<Box<Self>>, adapt: impl Fn(&mut Call) + 'static) -> Box<Self> {
        Self::new(move |call| {
            earlier.iter().for_each(|it| (it.adapt)(call));
            adapt(call);
        })
    }

    /// A copy of a call for one target. Of a streamed body, it has only the length.
    #[cold]
    pub(super) fn call_for(&self, target: &Target, call: &Call) -> Box<Call> {
        let body = match &call.body {
            Body::Empty => Body::Empty,
            Body::Whole(bytes) => Body::Whole(bytes.clone()),
            Body::Stream { length, .. } => {
                Body::Stream { length: *length, bytes: Box::pin(stream::empty()) }
            }
        };
        let mut copy = Box::new(Call {
            origin: origin_of(target, call),
            tls: call.tls.clone(),
            method: call.method.clone(),
            target: call.target.clone(),
            headers: call.headers.clone(),
            body,
            timeout: call.timeout,
        });
        (self.adapt)(&mut copy);
        copy
    }

    #[cold]
    pub(super) fn responded(&self, target: &Target, call: &Call) {
        self.responder.set(Some(origin_of(target, call)));
    }
}

fn origin_of(target: &Target, call: &Call) -> Arc<Origin> {
    Arc::new(Origin::new(call.origin.secure, &target.endpoint.host, target.endpoint.port))
}
