//! Runs one request to a REST or an HTTP API, from its arrival to its response: a module per phase,
//! and the function that calls them here.
//!
//! Each phase takes what the one before made and returns more ([`state`]), so that none can run
//! before its input exists. A phase that ends the request returns a [`Refusal`], which
//! [`gateway_response`] alone renders. The outcome is recorded on every way out.

mod endpoint;

mod web_acl;

mod host;

mod caller_side;

mod cors;

mod route;

mod access;

mod method_request;

mod cache;

mod integration_request;

mod integration;

mod integration_response;

mod method_response;

mod gateway_response;

mod ambiguity;
mod backends;
mod body_override;
mod cache_control;
mod failures;
mod function_response;
mod function_url;
mod grpc;
mod headers;
mod long_lived;
mod mapped_address;
mod memory;
mod metering;
mod method_override;
mod mirror;
mod monitoring;
mod offload;
mod recording;
mod rendering;
mod state;
mod transform;
mod transparent;
mod validation;

pub mod dry_run;
pub mod invoke;
pub mod socket;
pub mod try_it;
pub(crate) mod tunnel;

use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join};
use tokio::time::Instant;

use crate::message::{Refusal, Request};
use crate::stage::Directory;
use crate::usage::KeyCache;
use access::{addresses, api_key, quota, throttle, token_holder};
use backends::Backends;
use cache::Found;
use mapped_address::UnprovenCaller;
use metering::AbandonedBodies;
use monitoring::access_log::Ending;
use monitoring::trial;
use offload::is_overloaded;
use state::{Admitted, Keyed, Located, Outcome, Watchlist};
use transform::{compression, decompression};
use turnpike_http::grpc::has_content_type;
use turnpike_http::server::Proxied;
use turnpike_http::{Body, Known, Presence, Reply};
use turnpike_iam::CallerCache;
use turnpike_observe::clock::Clock;
use turnpike_observe::per_thread::Local;

pub use backends::{Limits, Reach};
pub use endpoint::address;
pub(crate) use endpoint::domain_name;
pub use memory::BodyMemory;
pub use mirror::compare;
pub use monitoring::explain;
pub use monitoring::monitor::Monitor;
pub use monitoring::sampler::Sampler;
pub use monitoring::tracer::Tracer;
pub use state::{
    Connection, ConnectionRecord, NodeCaps, NodeNames, Owner, PrivateNetwork, PublicSite,
};
pub(crate) use state::{Cutoff, Grants, Handshake, ResumeRecord, Watch};

/// What a worker remembers of callers, so that it need not look them up for each request.
pub struct Callers {
    /// Those who have shown an API key.
    pub keys: KeyCache,
    /// Those who have signed a request.
    pub signers: CallerCache,
}

/// Runs requests. Each worker thread has one, with its own connections to backends.
pub struct Execute {
    directory: Directory,
    backends: Backends,
    owner: Local<Owner>,
    monitor: Rc<Monitor>,
    abandoned: AbandonedBodies,
    keys: Rc<KeyCache>,
    signers: CallerCache,
    watchlist: Rc<Watchlist>,
}

impl Execute {
    /// Finds stages in `directory` and reaches backends by `reach`.
    pub fn new(
        directory: Directory,
        reach: Reach,
        clock: Clock,
        owner: Arc<Owner>,
        limits: Limits,
        monitor: Monitor,
        callers: Callers,
    ) -> Self {
        let (backends, monitor) = (Backends::new(reach, clock, limits), Rc::new(monitor));
        let (keys, signers) = (Rc::new(callers.keys), callers.signers);
        let (owner, abandoned) = (Local::of(&owner), AbandonedBodies::default());
        let watchlist = Watchlist::new(Rc::clone(&keys), long_lived::judge(&directory, &owner));
        Self { directory, backends, owner, monitor, abandoned, keys, signers, watchlist }
    }

    /// A task that closes this worker's idle connections to backends when they are no longer usable.
    pub fn sweeper(&self) -> impl Future<Output = ((), ())> + use<> {
        join(self.backends.integrations.sweeper(), self.backends.client.sweeper())
    }

    /// The callers who have signed requests to this worker.
    pub fn signers(&self) -> &CallerCache {
        &self.signers
    }

    /// Whether a request comes from an integration of this cluster that may not call private APIs.
    pub(crate) fn excludes(&self, request: &Request) -> bool {
        self.owner.excludes(request)
    }

    /// Whether any host may be a custom domain name.
    pub(crate) fn has_names(&self) -> bool {
        self.directory.names().is_used()
    }

    /// Whether a request is for a stage of a transparent API.
    pub(crate) fn is_transparent(&self, request: &Request) -> bool {
        endpoint::stage_of(&self.directory, request, None).is_some_and(|it| it.is_transparent)
    }

    /// The caller of a request for which trusted proxies report `address`. It is another one if a
    /// mapping of this cluster has chosen that address.
    pub(crate) fn real_caller(
        &self,
        address: IpAddr,
        proxied: &Proxied,
        request: &Request,
    ) -> Result<IpAddr, UnprovenCaller> {
        mapped_address::real_caller(address, proxied, &request.headers, &self.backends.cluster)
    }

    /// The current time since 1970.
    pub fn now(&self) -> Duration {
        self.backends.clock.since_epoch()
    }

    /// Answers a request; failures are responses, too.
    pub async fn serve(
        self: &Rc<Self>,
        request: Request,
        caller: Option<Weak<dyn Presence>>,
    ) -> Reply {
        let mut outcome = Outcome::new(&self.owner, &request, Instant::now());
        outcome.caller = caller;
        if has_content_type(&request.headers) {
            grpc::begin(&mut outcome);
        }
        let limits = &self.backends.limits;
        let result = match endpoint::locate(&self.directory, limits, request, None, &mut outcome) {
            Ok(located) => self.run(located, &mut outcome).await,
            Err(refusal) => Err(refusal),
        };
        match result {
            Ok(reply @ Reply { body: Body::Stream { .. }, .. }) => {
                self.finish_later(reply, outcome)
            }
            result if outcome.meter.is_some() => {
                Box::pin(self.finish_metered(result, &mut outcome)).await
            }
            result => self.finish(result, &mut outcome),
        }
    }

    /// Like [`Execute::finish`], but lets the requests of one turn share a write to the journal.
    async fn finish_metered(&self, result: Result<Reply, Refusal>, outcome: &mut Outcome) -> Reply {
        let reply = self.finish(result, outcome);
        if let Some(reservation) = outcome.meter.take().and_then(|meter| meter.reservation) {
            reservation.journaled().await;
        }
        reply
    }

    /// Puts a request on the watchlist, unless it is there already.
    fn watch(&self, outcome: &mut Outcome) -> Watch {
        outcome.watch.take().unwrap_or_else(|| {
            let context = outcome.context();
            let stage = context.stage().map(|stage| self.directory.slot(&stage.api, &stage.name));
            self.watchlist.add(
                stage.unwrap_or_default(),
                context.key.clone(),
                outcome.admission(),
                None,
                outcome.started,
            )
        })
    }

    /// Like [`perform`], for a request that may last long.
    fn perform_watched(
        &self,
        admitted: Admitted,
        outcome: &mut Outcome,
    ) -> impl Future<Output = Result<Reply, Refusal>> {
        long_lived::run(self.watch(outcome), admitted, outcome, async |admitted, outcome| {
            perform(admitted, &self.backends, outcome).await
        })
    }

    /// Finishes a request when its streamed response has ended.
    fn finish_later(&self, mut reply: Reply, mut outcome: Outcome) -> Reply {
        mark(&mut reply, &outcome);
        let watch = self.watch(&mut outcome);
        recording::record_later(&self.monitor, &self.abandoned, watch, outcome, &mut reply);
        reply
    }

    /// Refuses a request whose URL was too long to be read.
    pub(crate) fn refuse_url(&self, request: &Request) -> Reply {
        self.finish(
            Err(Refusal::url_too_long()),
            &mut Outcome::new(&self.owner, request, Instant::now()),
        )
    }

    /// Rejects a request for which the node has no room, and records that for its stage.
    pub(crate) fn reject_for_memory(&self, request: Request) -> Reply {
        let outcome = &mut Outcome::new(&self.owner, &request, Instant::now());
        let found =
            endpoint::locate(&self.directory, &self.backends.limits, request, None, outcome);
        if found.is_ok() {
            self.monitor.begin(outcome);
        }
        let mut reply = self.finish(Err(memory::no_room()), outcome);
        reply.headers.append_text(turnpike_http::Name::parsed(b"Retry-After"), "1");
        reply
    }

    /// Renders a refusal, if there is one, and records the outcome: metrics, logs, request trace.
    fn finish(&self, mut result: Result<Reply, Refusal>, outcome: &mut Outcome) -> Reply {
        memory::hold_response(&mut result, outcome.context().head());
        let (mut reply, refusal) = match result {
            Ok(reply) => (reply, None),
            Err(refusal) => {
                mirror::observe_rejection(&refusal, outcome);
                let refusal = gateway_response::reword(refusal, outcome.context());
                outcome.refused(&refusal);
                (gateway_response::render(&refusal, outcome.context()), Some(refusal))
            }
        };
        if outcome.meter.is_some() {
            recording::charge_whole(&self.monitor, outcome, reply.status, refusal.as_ref());
        }
        mark(&mut reply, outcome);
        let mut status = reply.status;
        match &refusal {
            Some(refusal) => grpc::reject(&mut reply, refusal, outcome.context()),
            None => status = grpc::counted(status, outcome),
        }
        let length = reply.body.length();
        let ending = Ending { status, length, refusal: refusal.as_ref() };
        recording::record(&self.monitor, outcome, &ending);
        reply
    }

    /// The phases of a request whose stage is found, in API Gateway's order.
    ///
    /// A mirror step's copies pass them too, but use up nothing of the callers' limits and caches.
    async fn run(
        self: &Rc<Self>,
        mut located: Located,
        outcome: &mut Outcome,
    ) -> Result<Reply, Refusal> {
        let (backends, keys) = (&self.backends, &self.keys);
        // A copy has a fixed side, and its original has passed these phases.
        if !outcome.is_copy {
            endpoint::of_methods(&located)?;
            self.monitor.begin(outcome);
            let unfinished = web_acl::begin(&self.directory, &mut located, outcome)?;
            if let Some(gates) = addresses::of_service(&located) {
                Box::pin(addresses::pass(gates, &located.request)).await?;
            }
            if let Some(rest) = unfinished {
                Box::pin(web_acl::inspect_rest(&mut located, rest, backends, outcome)).await?;
            }
            host::replace_foreign(&self.directory, &mut located, outcome);
            if located.request.headers.has(Known::ContentEncoding) {
                decompression::inflate(&mut located, &backends.memory, backends.limits.body)
                    .await?;
            }
            if located.stage.canary.is_some() {
                located = Box::pin(self.enter_rollout(located, outcome)).await?;
            }
        }
        if let Some(reply) = cors::preflight(&located, outcome) {
            return Ok(reply);
        }
        let mut routed = route::find(located, outcome)?;
        if routed.method.rules().is_some() {
            Box::pin(addresses::check_route(&mut routed, outcome)).await?;
        }
        if throttle::precedes_authorization(&routed.method) && !outcome.is_copy {
            throttle::pass_stage(&routed.method, outcome).await?;
        }
        let admitted = access::admit(routed, self.signers(), backends, outcome).await?;
        let keyed = match admitted.0.stage.usage_identifier {
            None => api_key::identify(admitted, keys, outcome)?,
            Some(_) => Box::pin(token_holder::identify(admitted, keys, outcome)).await?,
        };
        let may_override = body_override::is_possible(&keyed.admitted.0, outcome);
        let mut admitted = match outcome.is_copy {
            false if is_overloaded(outcome) => return Ok(Box::pin(offload::shed(outcome)).await),
            _ if may_override => Box::pin(self.pass_with_body(keyed, outcome)).await?,
            true => keyed.admitted,
            false => quota::spend(throttle::pass(keyed, outcome).await?, keys, outcome).await?,
        };
        if outcome.context().serving.is_some() {
            admitted = Box::pin(hand_over(admitted, backends, outcome)).await?;
        }
        let result = match long_lived::is_possible(&admitted, outcome) {
            false => perform(admitted, backends, outcome).await,
            true => self.perform_watched(admitted, outcome).await,
        };
        let mut reply = cache::fall_back(result, outcome)?;
        method_response::complete(&mut reply, outcome)?;
        compression::deflate(&mut reply, outcome).await?;
        Ok(reply)
    }

    /// Applies the throttles and the quota, and checks the body's overrides in between, so that a
    /// rejected form uses no quota.
    async fn pass_with_body(
        &self,
        mut keyed: Keyed,
        outcome: &mut Outcome,
    ) -> Result<Admitted, Refusal> {
        if !outcome.is_copy {
            keyed = throttle::pass(keyed, outcome).await?;
        }
        body_override::check(&self.directory, &mut keyed.admitted.0, outcome).await?;
        match outcome.is_copy {
            true => Ok(keyed.admitted),
            false => quota::spend(keyed, &self.keys, outcome).await,
        }
    }

    /// Starts the task that runs a request's copy if a rollout mirrors the request, and chooses its side
    /// if that depends on the caller.
    async fn enter_rollout(
        self: &Rc<Self>,
        mut located: Located,
        outcome: &mut Outcome,
    ) -> Result<Located, Refusal> {
        if let Some(job) = mirror::select(&mut located, outcome) {
            let this = Rc::clone(self);
            tokio::task::spawn_local(async move { job.run(&this).await });
        }
        match located.stage.needs_caller() {
            true => Box::pin(caller_side::choose(located, &self.backends, outcome)).await,
            false => Ok(located),
        }
    }
}

impl mirror::Worker for Rc<Execute> {
    fn backends(&self) -> &Backends {
        &self.backends
    }

    fn phases<'a>(
        &'a self,
        located: Located,
        outcome: &'a mut Outcome,
    ) -> LocalBoxFuture<'a, Result<Reply, Refusal>> {
        Box::pin(self.run(located, outcome))
    }
}

/// Adds the headers that every response has.
#[inline]
fn mark(reply: &mut Reply, outcome: &Outcome) {
    if outcome.context().kind.is_function_url() {
        function_url::mark(reply, outcome);
    } else {
        cors::mark(reply, outcome);
    }
    outcome.mark(reply);
    trial::observe(reply, outcome);
    mirror::observe(reply, outcome);
}

/// Ends the checks of a method that has admitted a request for another one.
async fn hand_over(
    mut admitted: Admitted,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Admitted, Refusal> {
    if !admitted.0.method.models.is_empty() {
        admitted = Admitted(method_request::accept(admitted, backends, outcome).await?.routed);
    }
    ambiguity::hand_over(&mut admitted.0, outcome);
    Ok(admitted)
}

/// The phases after access control, for callers' requests and for test invocations.
async fn perform(
    admitted: Admitted,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Reply, Refusal> {
    let accepted = method_request::accept(admitted, backends, outcome).await?;
    let (accepted, ticket) = match cache::look(accepted, outcome).await? {
        Found::Answer(reply) => return Ok(reply),
        Found::Nothing(accepted, ticket) => (accepted, ticket),
    };
    let prepared = integration_request::prepare(accepted, backends, outcome).await?;
    let answered = integration::call(prepared, backends, outcome).await?;
    let mut mapped = integration_response::map(answered, backends, outcome).await?;
    if outcome.meter.as_ref().is_some_and(|meter| meter.statement.is_none()) {
        Box::pin(metering::read(mapped.status, &mapped.headers, &mut mapped.body, outcome)).await;
    }
    let mut reply = method_response::finish(mapped, outcome);
    if let Some(ticket) = ticket {
        cache::keep(&mut reply, ticket, outcome).await?;
    }
    Ok(reply)
}
