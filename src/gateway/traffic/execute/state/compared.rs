//! The state of a request that a rollout measures.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::stage::{CachedResponse, CompiledTrial, RouteRecorder, Sampled, Side};
use turnpike_http::Headers;
use turnpike_observe::per_thread::Local;
use turnpike_observe::served::{Content, Served};

/// A request's place in the comparison of the base with the canary.
pub(crate) struct Compared {
    /// The measurements of the request's route.
    pub(crate) route: Local<RouteRecorder>,
    /// Whether the base has a route for the request, and the canary has none.
    pub(crate) is_lost: bool,
    /// Whether the base has a route for the request.
    pub(crate) is_routed_by_base: bool,
    /// The part of a mirror step that waits for the base's response.
    pub(crate) mirror: Cell<Option<Waiting>>,
    /// Whether either side caches the route.
    pub(crate) is_cached: bool,
    /// Whether both sides check API keys in the same way.
    pub(crate) has_same_key_check: bool,
    /// Whether both sides identify and authorize callers in the same way.
    pub(crate) has_same_authorizer: bool,
    /// Where the request counts, once that is decided.
    pub(crate) sampled: OnceCell<Sampled>,
    /// The cached response that the request has bypassed.
    pub(crate) bypassed: OnceCell<Arc<CachedResponse>>,
    /// The kind of body that the response announces.
    pub(crate) content: Cell<Content>,
    /// Whether the request was measured before its end.
    pub(crate) is_measured: Cell<bool>,
}

impl Drop for Compared {
    fn drop(&mut self) {
        self.close();
    }
}

impl Compared {
    /// Removes the request from its route's open requests.
    pub(crate) fn close(&self) {
        if !self.is_measured.replace(true) {
            self.route.open.part().fetch_sub(1, Relaxed);
        }
    }

    /// Where the request counts. `is_admitted` is false if the gateway has answered it.
    pub(crate) fn sample(&self, trial: &CompiledTrial, side: Side, is_admitted: bool) -> Sampled {
        let cached = self.is_cached.then_some(&*self.route);
        *self.sampled.get_or_init(|| trial.sample(side, cached, is_admitted))
    }
}

/// The part of a mirror step that waits for the base's response to a request.
pub(crate) enum Waiting {
    /// The request's copy, which receives the response through this channel.
    Copy(oneshot::Sender<Responded>),
    /// The canary has no route for the request. That is a difference if the base succeeds.
    LostRoute,
}

/// The base's response to a mirrored request.
pub(crate) struct Responded {
    pub(crate) served: Served,
    pub(crate) headers: Headers,
    /// Receives the body when the caller has received it.
    pub(crate) body: oneshot::Receiver<Bytes>,
}
