//! The `@connections` API, with which backends reach connected clients, and operations beyond
//! AWS's.
//!
//! Any node answers, whichever node has the connection. Sources:
//! docs/internals/aws/websocket.md#connection-management and botocore's model of
//! `apigatewaymanagementapi`. The operations beyond AWS's are in [`groups`] and [`listing`]; they
//! are signed in the same way.

mod authentication;
mod connection;
mod groups;
mod listing;
mod responses;
mod target;

use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use http::Method;

use super::limits::Limits;
use super::messages::Command;
use super::router::ConnectionRouter;
use super::sdk_retries::Attempt;
use super::stage_connections::Audience;
use crate::execute::Owner;
use crate::message::Request;
use crate::stage::{Bucket, Directory, Throttles};
use crate::usage::Shortage;
use responses::Refusal;
use target::Subject;
use turnpike_http::{BodyError, Reply};
use turnpike_iam::CallerCache;
use turnpike_observe::failures::{FailureCounters, ResponseType};

pub use target::Target;

/// Maximum length of a message in bytes: AWS's quota.
const MAX_MESSAGE: u64 = 128 * 1024;

/// Serves `@connections` calls. Cheap to clone.
#[derive(Clone)]
pub struct Management {
    directory: Directory,
    router: ConnectionRouter,
    /// Whether callers on this machine may call without a signature.
    trust_loopback: bool,
    owner: Arc<Owner>,
    /// Limits the calls per second; `None` if there is no limit.
    rate_limit: Option<Arc<Bucket>>,
}

impl Management {
    /// Creates the service. It finds stages in `directory` and reaches connections through
    /// `router`. With `trust_loopback`, callers on this machine need no signature.
    pub fn new(
        directory: Directory,
        router: ConnectionRouter,
        trust_loopback: bool,
        owner: Arc<Owner>,
        limits: &Limits,
    ) -> Self {
        let bucket = |rate: u32| Arc::new(Bucket::new(rate.into(), i64::from(rate.div_ceil(2))));
        Self {
            directory,
            router,
            trust_loopback,
            owner,
            rate_limit: limits.calls_per_second.map(bucket),
        }
    }

    /// Gives the limit of calls per second the scope of `throttles`.
    #[must_use]
    pub fn with_throttles(self, throttles: &Throttles) -> Self {
        let share = |own: Arc<Bucket>| throttles.bucket("@connections", own.rate(), own.burst());
        Self { rate_limit: self.rate_limit.map(share).map(Arc::new), ..self }
    }

    /// The router through which it reaches connections.
    pub fn router(&self) -> ConnectionRouter {
        self.router.clone()
    }

    /// The target of a request; `None` if it is not an `@connections` call.
    pub fn target(&self, request: &Request) -> Option<Target> {
        target::find(&self.directory, request)
    }

    /// Serves a request for a target. Signatures are those of `callers`.
    pub async fn serve(
        &self,
        mut request: Request,
        target: Target,
        callers: &CallerCache,
    ) -> Reply {
        let mut reply = match self.run(&mut request, target, callers).await {
            Ok(reply) => reply,
            Err(refusal) => refusal.reply(),
        };
        request.append_ids(&mut reply.headers);
        reply
    }

    async fn run(
        &self,
        request: &mut Request,
        target: Target,
        callers: &CallerCache,
    ) -> Result<Reply, Refusal> {
        if target.is_disabled {
            return Err(Refusal::forbidden());
        }
        let head = Rc::clone(request.head());
        let claim = authentication::read_signature(&head, callers, self.trust_loopback)?;
        let body = request.take_body().whole(MAX_MESSAGE).await.map_err(|error| match error {
            BodyError::TooLong { .. } => Refusal::too_large(),
            BodyError::NoMemory => Refusal::no_memory(),
            BodyError::Stalled | BodyError::Broken(_) => {
                Refusal::bad_request("The request's body can't be read.")
            }
        })?;
        authentication::authorize(claim, (&head, &body), &target, callers, &self.owner).await?;
        // After the authorization, so that only authorized calls count towards the limit.
        if let Some(rate_limit) = &self.rate_limit
            && let Err((_, shortage)) = rate_limit.admit().await
        {
            if shortage == Shortage::Cluster {
                let stage = Some([&*target.stage.api, &*target.stage.stage]);
                let counters = FailureCounters::default();
                counters.response(stage, ResponseType::ClusterUnavailable).increment(1);
            }
            return Err(Refusal::too_many());
        }
        self.perform(request, target, body).await
    }

    /// Carries out the operation that method and path name.
    async fn perform(
        &self,
        request: &Request,
        target: Target,
        body: Bytes,
    ) -> Result<Reply, Refusal> {
        let Target { stage, subject, path, .. } = target;
        let router = &self.router;
        match (&request.method, subject) {
            (&Method::POST, Subject::Connection(id)) => {
                connection::post(router, stage, &id, body, Attempt::of(request.head())).await
            }
            (&Method::GET, Subject::Connection(id)) => connection::get(router, stage, &id).await,
            (&Method::DELETE, Subject::Connection(id)) => {
                connection::delete(router, stage, &id).await
            }
            (&Method::GET, Subject::Connections) => {
                listing::list(router, stage, request.uri.query()).await
            }
            (&Method::POST, Subject::All) => groups::send(router, stage, Audience::All, body).await,
            (&Method::GET, Subject::All) => groups::count(router, stage, Audience::All).await,
            (&Method::POST, Subject::Group(name)) => {
                groups::send(router, stage, Audience::Group(name), body).await
            }
            (&Method::GET, Subject::Group(name)) => {
                groups::count(router, stage, Audience::Group(name)).await
            }
            (&Method::POST, Subject::Principal(name)) => {
                groups::send(router, stage, Audience::Principal(name), body).await
            }
            (&Method::GET, Subject::Principal(name)) => {
                groups::count(router, stage, Audience::Principal(name)).await
            }
            (&Method::PUT, Subject::Member(group, id)) => {
                groups::change_membership(router, stage, &id, Command::JoinGroup(group)).await
            }
            (&Method::DELETE, Subject::Member(group, id)) => {
                groups::change_membership(router, stage, &id, Command::LeaveGroup(group)).await
            }
            (method, _) => Err(Refusal::no_route(&path, method)),
        }
    }
}
