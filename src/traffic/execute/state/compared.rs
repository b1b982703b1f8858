//! The state of a request that a rollout measures.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::stage::RouteRecorder;
use turnpike_http::Headers;
use turnpike_observe::route_figures::Served;

/// A request's place in the comparison of the base with the canary.
pub(crate) struct Compared {
    /// The measurements of the request's route.
    pub(crate) route: Arc<RouteRecorder>,
    /// Whether the base has a route for the request, and the canary has none.
    pub(crate) is_lost: bool,
    /// Whether the base has a route for the request.
    pub(crate) is_routed_by_base: bool,
    /// The part of a mirror step that waits for the base's response.
    pub(crate) mirror: Cell<Option<Waiting>>,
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
