//! Decides whether a WebSocket connection may be opened: AWS's checks in AWS's order, then the
//! response of the `$connect` route's integration (docs/internals/aws/websocket.md#handshakes).

use std::rc::Rc;
use std::sync::Arc;

use http::StatusCode;
use tokio::time::Instant;

use super::{groups, perform, record};
use crate::execute::access::{self, api_key, quota, throttle};
use crate::execute::endpoint::{self};
use crate::execute::method_request::check_parameters;
use crate::execute::monitoring::log_lines;
use crate::execute::state::{
    Admitted, ApiKind, Connection, EventKind, Grants, Located, Outcome, Routed, SocketEvent, Watch,
};
use crate::execute::{Execute, gateway_response, host, method_response, web_acl};
use crate::message::{Refusal, Request};
use crate::stage::CONNECT;
use turnpike_http::{Headers, Known, Name, Reply};
use turnpike_model::connection::ConnectionId;
use turnpike_observe::per_thread::Local;

/// Maximum length of path and query in a handshake, in characters.
const MAX_URL: usize = 4096;

/// An accepted connection.
pub struct Connected {
    /// The state that its events need.
    pub connection: Rc<Connection>,
    /// Header fields of the handshake's response, without those that the handshake itself sets. The
    /// subprotocol is among them.
    pub headers: Headers,
    /// The groups that it joins.
    pub groups: Vec<Box<str>>,
    /// The groups that a resumable client may join or send to.
    pub(crate) grants: Grants,
    /// Says when the connection has to end.
    pub(crate) watch: Watch,
}

/// The result of a request to connect.
enum Decision {
    Opened(Connected),
    /// The integration refused the connection with this response.
    Answered(Reply),
}

impl Execute {
    /// Runs `$connect` for a request to upgrade, whose connection gets this ID. `handshake` is the
    /// error if the request is no valid handshake. Returns a response if the connection is refused,
    /// or if the request is not for a WebSocket API.
    ///
    /// `rate` limits new connections. It runs after the web ACL, so that blocked callers cannot use up
    /// a rate that the whole cluster shares.
    pub(crate) async fn connect(
        self: &Rc<Self>,
        request: Request,
        id: ConnectionId,
        handshake: Result<(), Refusal>,
        rate: impl Future<Output = Result<(), Refusal>>,
    ) -> Result<Connected, Reply> {
        let mut outcome = Outcome::new(&self.owner, &request, Instant::now());
        let limits = &self.backends.limits;
        let located =
            match endpoint::locate(&self.directory, limits, request, Some(&id), &mut outcome) {
                Ok(located) => located,
                Err(refusal) => return Err(self.finish(Err(refusal), &mut outcome)),
            };
        if located.stage.base.routes.is_none() {
            let result = Box::pin(self.run(located, &mut outcome)).await;
            return Err(self.finish(result, &mut outcome));
        }
        self.begin_handshake(&located, id, &mut outcome);
        let result = match handshake {
            Ok(()) => Box::pin(self.decide(located, id, rate, &mut outcome)).await,
            Err(refusal) => Err(refusal),
        };
        let (decided, refusal) = match result {
            Ok(Decision::Opened(mut connected)) => {
                outcome.report_limits(&mut connected.headers);
                log_lines::connected(&mut outcome);
                (Ok(connected), None)
            }
            Ok(Decision::Answered(reply)) => (Err(reply), None),
            Err(refusal) => {
                outcome.refused(&refusal);
                (Err(gateway_response::render(&refusal, outcome.context())), Some(refusal))
            }
        };
        let status =
            decided.as_ref().map_or_else(|reply| reply.status, |_| StatusCode::SWITCHING_PROTOCOLS);
        let ending = record::connect(&outcome, refusal.as_ref(), status);
        let decided = decided.map_err(|mut reply| {
            outcome.mark(&mut reply);
            reply
        });
        self.monitor.end(&mut outcome, &ending, status);
        decided
    }

    /// Starts the records of a handshake.
    pub(super) fn begin_handshake(
        &self,
        located: &Located,
        id: ConnectionId,
        outcome: &mut Outcome,
    ) {
        let mut connection =
            Connection::asked_for(id, &located.stage.api, &located.stage.name, &located.request);
        if let Some((host, _)) = located.other_host(&self.owner) {
            connection.host = host;
        }
        let event = SocketEvent { connection: Rc::new(connection), kind: EventKind::Connect };
        outcome.context_mut().kind = ApiKind::WebSocket(event);
        self.monitor.begin(outcome);
    }

    /// Checks the URL, and runs the stage's web ACL.
    pub(super) async fn inspect(
        &self,
        located: &mut Located,
        outcome: &mut Outcome,
    ) -> Result<(), Refusal> {
        check_address(located)?;
        if let Some(rest) = web_acl::inspect_head(located, 0, outcome)? {
            Box::pin(web_acl::inspect_rest(located, rest, &self.backends, outcome)).await?;
        }
        host::replace_foreign(&self.directory, located, outcome);
        Ok(())
    }

    /// Checks the request, and calls the integration of `$connect`.
    async fn decide(
        &self,
        mut located: Located,
        id: ConnectionId,
        rate: impl Future<Output = Result<(), Refusal>>,
        outcome: &mut Outcome,
    ) -> Result<Decision, Refusal> {
        self.inspect(&mut located, outcome).await?;
        rate.await?;
        let Located { request, stage, side, .. } = located;
        let head = Rc::clone(request.head());
        let connected = |outcome: &Outcome, mut headers: Headers, groups| {
            let authorized = outcome.context().authorization();
            let caller = outcome.context().caller.clone();
            let key = outcome.context().key.clone();
            let key = key.or_else(|| api_key::shown_early(&head, &stage, &self.keys, outcome));
            let connection = Connection::asked_for(id, &stage.api, &stage.name, &head);
            let connection = Rc::new(Connection { authorized, caller, key, ..connection });
            let grants = groups::take_grants(&stage, &connection, &mut headers);
            let watch = self.watch_connection(&connection, outcome);
            Ok(Decision::Opened(Connected { connection, headers, groups, grants, watch }))
        };
        let routes = stage.deployed(side).routes.as_ref();
        let route = routes.and_then(|routes| routes.of_connection(CONNECT));
        let Some(route) = route.map(Arc::clone) else {
            outcome.decided("route", |_| {
                "the API has no $connect route, so any client may connect".to_owned()
            });
            return connected(outcome, Headers::default(), Vec::new());
        };
        outcome.routed_event(&route);
        throttle::pass_stage(&route.method, outcome).await?;
        check_parameters(outcome.context())?;
        let (method, path) = (Local::of(&route.method), Rc::from("/"));
        let routed = Box::new(Routed { request, stage: stage.clone(), method, path });
        let admitted = access::admit(routed, self.signers(), &self.backends, outcome).await?;
        let keyed = api_key::identify(admitted, &self.keys, outcome)?;
        let keyed = throttle::pass_plan(keyed, outcome).await?;
        let Admitted(routed) = quota::spend(keyed, &self.keys, outcome).await?;
        if !route.has_target {
            outcome.decided("integration", |_| {
                "$connect has no integration; the connection is accepted".to_owned()
            });
            return connected(outcome, Headers::default(), Vec::new());
        }
        let mut mapped =
            perform(routed.request, stage.clone(), (&route, true), &self.backends, outcome).await?;
        let groups = groups::take(&mut mapped.headers);
        outcome.decided("connection", |_| {
            format!("the integration returned status {}", mapped.status.as_u16())
        });
        if !mapped.status.is_success() {
            return Ok(Decision::Answered(method_response::finish(mapped, outcome)));
        }
        // Read to the end, so that the connection to the backend can be reused.
        let _ = mapped.body.whole(self.backends.limits.answer).await;
        mapped.headers.retain(is_passed);
        connected(outcome, mapped.headers, groups.join)
    }
}

/// Refuses a URL that is too long, or has a path below the stage.
fn check_address(located: &Located) -> Result<(), Refusal> {
    if located.request.uri.as_str().len() > MAX_URL {
        return Err(Refusal::url_too_long());
    }
    match &*located.path {
        "" | "/" => Ok(()),
        _ => Err(Refusal::forbidden(
            "the URL of a WebSocket API must not have a path after the stage",
        )),
    }
}

/// Whether a header of the integration's goes into the handshake's response: none of the connection's
/// or the handshake's own does, and none about a body.
fn is_passed(name: &Name<'_>) -> bool {
    let Some(name) = name.known() else { return true };
    !matches!(
        name,
        Known::Connection
            | Known::ContentEncoding
            | Known::ContentLength
            | Known::ContentType
            | Known::Date
            | Known::Server
            | Known::Upgrade
            | Known::KeepAlive
            | Known::ProxyConnection
            | Known::ProxyAuthenticate
            | Known::Te
            | Known::Trailer
            | Known::TransferEncoding
            | Known::Via
            | Known::WebSocketAccept
            | Known::WebSocketExtensions
            | Known::WebSocketKey
            | Known::WebSocketVersion
            | Known::RequestId
            | Known::ExtendedRequestId
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_handshakes_own_fields_are_not_the_integrations_to_say() {
        for (name, expected) in [
            ("sec-websocket-protocol", true),
            ("set-cookie", true),
            ("x-mine", true),
            ("sec-websocket-accept", false),
            ("sec-websocket-extensions", false),
            ("connection", false),
            ("upgrade", false),
            ("transfer-encoding", false),
            ("content-type", false),
            ("content-length", false),
        ] {
            assert_eq!(is_passed(&Name::parsed(name.as_bytes())), expected, "{name}");
        }
    }
}
