//! Runs a connection's `$disconnect` route, if there is one. Nobody waits for its response.

use std::rc::Rc;
use std::sync::Arc;

use tokio::time::Instant;

use super::{perform, record};
use crate::execute::Execute;
use crate::execute::access::signature;
use crate::execute::state::{Connection, EventKind, Outcome, SocketEvent};
use crate::message::{Refusal, Request};
use crate::stage::DISCONNECT;

impl Execute {
    /// Runs `$disconnect` for a connection that was closed with this code and reason. Failures are
    /// only logged.
    pub async fn disconnect(&self, connection: &Rc<Connection>, code: u16, reason: &str) {
        let kind = EventKind::Disconnect { code, reason: reason.to_owned() };
        let (request, mut outcome) =
            self.begin(SocketEvent { connection: Rc::clone(connection), kind }, Instant::now());
        let refusal = self.tell_of_end(request, &mut outcome).await.err();
        if let Some(refusal) = &refusal {
            outcome.refused(refusal);
        }
        let ending = record::disconnect(&outcome, refusal.as_ref());
        self.monitor.end(&mut outcome, &ending, ending.status);
    }

    async fn tell_of_end(&self, request: Request, outcome: &mut Outcome) -> Result<(), Refusal> {
        let (stage, side) = self.stage_of(outcome)?;
        let route = stage
            .deployed(side)
            .routes
            .as_ref()
            .and_then(|routes| routes.of_connection(DISCONNECT))
            .map(Arc::clone);
        let Some(route) = route else { return Ok(()) };
        outcome.routed_event(&route);
        // The backend is told of the end even if the caller is not known any more.
        let _ = signature::refresh(self.signers(), outcome);
        if route.has_target {
            let mapped =
                Box::pin(perform(request, stage, (&route, false), &self.backends, outcome)).await?;
            // Read to the end, so that the connection to the backend can be reused.
            let _ = mapped.body.whole(self.backends.limits.answer).await;
        }
        Ok(())
    }
}
