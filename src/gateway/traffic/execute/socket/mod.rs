//! Events of WebSocket connections: requests to connect, messages, and disconnects.
//!
//! An event goes through the same phases as a request, from the integration request on, because a
//! route is compiled into a method. The modules here do the checks before that, in AWS's order
//! (docs/internals/aws/websocket.md#handshakes, docs/internals/aws/websocket.md#messages), and turn
//! the result into an accepted connection, a message, or nothing.

mod disconnect;
mod error_frame;
mod groups;
mod handshake;
mod message;
mod record;
mod resume;
mod watch;

use std::rc::Rc;

use tokio::time::Instant;

pub use handshake::Connected;
pub use message::{Answered, Message};

use super::monitoring::{log_lines, trial};
use super::state::{Accepted, Context, Mapped, Outcome, Routed, SocketEvent};
use super::{Backends, Execute, integration, integration_request, integration_response};
use crate::message::{Refusal, Request};
use crate::stage::{CompiledRoute, CompiledStage, Side};
use turnpike_http::Body;
use turnpike_observe::per_thread::Local;

impl Execute {
    /// Starts an event of an open connection. Returns the outcome, and the request that stands for
    /// the event in the phases.
    fn begin(&self, event: SocketEvent, happened: Instant) -> (Request, Outcome) {
        let head = event.connection.head(self.now());
        let body = event.message().cloned().map_or(Body::Empty, Body::Whole);
        let request = Request::new(head, body);
        let context = Context::of_event(&self.owner, &request, event);
        (request, Outcome::of(context, happened))
    }

    /// The current stage of a connection, and the side of its canary that the connection is on now:
    /// a new deployment and a change of the canary apply to open connections as well.
    fn stage_of(&self, outcome: &mut Outcome) -> Result<(Local<CompiledStage>, Side), Refusal> {
        let event = outcome.context().kind.event();
        let found = event.and_then(|event| {
            let connection = event.connection();
            let stage =
                self.directory.find_locally(connection.api.as_str(), connection.stage.as_str())?;
            let side = stage.side_of_connection(&connection.id);
            Some((stage, side))
        });
        let found = found.filter(|(stage, _)| stage.base.routes.is_some());
        let (stage, side) =
            found.ok_or_else(|| Refusal::forbidden("the stage no longer exists"))?;
        outcome.context_mut().located(&stage, side, None);
        trial::open(&stage, side, outcome);
        self.monitor.begin(outcome);
        Ok((stage, side))
    }
}

/// The phases after all checks: calls the route's integration, and maps its answer. If nobody waits
/// for a response (`wants_answer`), the integration need not have any.
async fn perform(
    request: Request,
    stage: Local<CompiledStage>,
    (route, wants_answer): (&CompiledRoute, bool),
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Mapped, Refusal> {
    let method = Local::of(&route.method);
    let document =
        outcome.context().kind.event().and_then(|event| event.document().ok()).map(Rc::clone);
    // Events have no path.
    let routed = Box::new(Routed { request, stage, method, path: Rc::default() });
    log_lines::event(outcome, &routed);
    let prepared =
        integration_request::prepare(Accepted { routed, document }, backends, outcome).await?;
    let answered = integration::call(prepared, backends, outcome).await?;
    if !wants_answer
        && route.method.integration.responses().is_some_and(|responses| responses.is_empty())
    {
        return Ok(answered.unmapped());
    }
    integration_response::map(answered, backends, outcome).await
}
