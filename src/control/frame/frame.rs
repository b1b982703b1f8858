//! The steps of every call, in their one order: route, authenticate, parse, catch up, authorize,
//! validate, run, retry, audit, encode.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::access::Need;
use crate::bodies::Format;
use crate::service::Opaque;
use crate::wire::{Answer, Call, Error};
use crate::{
    Audited, Callers, Consistency, Context, Control, Output, Route, Service, Warnings, audit,
    constraints, request_id, unsupported,
};
use turnpike_catalog::{Witness, witnessed};
use turnpike_iam::Caller;
use turnpike_model::work;

/// Maximum number of attempts at an operation whose edit meets a conflict.
const MAX_ATTEMPTS: u32 = 20;
/// Time after which a node without a majority gives up catching up. An election takes less.
const BEST_EFFORT: Duration = Duration::from_secs(3);

/// A service that the node serves, with its state.
#[derive(Clone)]
pub(crate) struct Registered {
    pub(crate) service: &'static Service,
    state: Opaque,
}

impl Control {
    /// Adds a service, whose operations get `state` from [`Context::state`]. If several services
    /// match a call, the one that was added last serves it.
    #[must_use]
    pub fn with(self, service: &'static Service, state: impl Send + Sync + 'static) -> Self {
        let added = Registered { service, state: Arc::new(state) };
        Self {
            services: [added].into_iter().chain(self.services.iter().cloned()).collect(),
            ..self
        }
    }

    /// The state of this type that a service was added with, for work outside that service's calls.
    pub fn state<T: 'static>(&self) -> Option<&T> {
        self.services.iter().find_map(|registered| registered.state.downcast_ref())
    }

    /// All services.
    pub fn services(&self) -> impl Iterator<Item = &'static Service> {
        self.services.iter().map(|registered| registered.service)
    }

    fn registered(&self, call: &Call) -> Result<&Registered, Error> {
        let is_served = |name: &str| self.services().any(|it| it.signature.name == name);
        unsupported::check(call, is_served)?;
        let found = self.services.iter().find(|registered| (registered.service.matches)(call));
        found.ok_or_else(|| Error::unknown_operation("No service matches this request."))
    }

    pub(crate) fn service_of(&self, call: &Call) -> Result<&'static Service, Error> {
        Ok(self.registered(call)?.service)
    }

    /// Serves a call whose body has arrived.
    pub fn serve(&self, call: Call) -> LocalBoxFuture<'_, Answer> {
        Box::pin(async move {
            let (request, audited) = (request_id(), Audited::of(self, &call));
            let result = self.audited((&call, request), audited, self.serve_signed(&call)).await;
            result.unwrap_or_else(|error| self.reject(&call, &error)).of_request(request)
        })
    }

    /// Serves an unsigned call for a caller who is already authenticated, with that caller's
    /// permissions. The `witness` observes the operation's commits.
    pub fn serve_for<'a>(
        &'a self,
        call: &'a Call,
        caller: Caller,
        witness: Rc<dyn Witness>,
    ) -> LocalBoxFuture<'a, Result<Answer, Error>> {
        let caller = caller.with_request(self.circumstances(call));
        Box::pin(self.audited((call, request_id()), Audited::of(self, call), async move {
            audit::signed_by(&caller);
            let context = self.context(call, Arc::new(caller))?;
            Ok(witnessed(witness, context.run()).await?.buffered().await)
        }))
    }

    async fn serve_signed(&self, call: &Call) -> Result<Answer, Error> {
        let route = self.service_of(call)?.route(call);
        if route.is_ok_and(|route| route.operation.callers == Callers::WithToken) {
            return self.context(call, Arc::new(self.iam.anonymous()))?.run().await;
        }
        self.catch_up(call).await?;
        let mut context = self.context(call, Arc::new(self.authenticate(call)?))?;
        // Saves the operation a second round trip.
        let _caught_up = self.needs_identities(call).then(|| {
            let (catalog, flag) = self.catalog.caught_up();
            context.control.catalog = catalog;
            flag
        });
        context.run().await
    }

    /// Catches up with the cluster, for work that must also be possible without a majority. Returns
    /// whether this node has the latest state.
    pub async fn try_to_catch_up(&self) -> bool {
        let mut fresh = std::pin::pin!(self.catalog.fresh());
        match tokio::time::timeout(BEST_EFFORT + self.catalog.allowance(), &mut fresh).await {
            Ok(result) => result.is_ok(),
            Err(_) => self.catalog.cluster().health().has_majority && fresh.await.is_ok(),
        }
    }

    /// Routes a call. Its input is still empty.
    pub(crate) fn context(&self, call: &Call, caller: Arc<Caller>) -> Result<Context, Error> {
        let Registered { service, state } = self.registered(call)?.clone();
        Ok(Context {
            route: service.route(call)?,
            control: self.clone(),
            call: call.clone(),
            caller,
            input: Arc::default(),
            granted: Arc::default(),
            service,
            state,
            warnings: Warnings::default(),
            kept: Arc::default(),
        })
    }

    /// Rejects a caller whose call is denied whatever its body is.
    pub(crate) fn authorize_head(&self, head: &Call, caller: Caller) -> Result<(), Error> {
        let (service, caller) = (self.service_of(head)?, Arc::new(caller));
        let format = service.protocol.body(head, service.body).format;
        let is_form =
            matches!(format, Format::Form | Format::FormWithTemplate | Format::CompressedForm);
        match self.context(head, Arc::clone(&caller)) {
            // A form names its operation in the body.
            Err(_) if is_form => {}
            context => return context?.authorize_head(),
        }
        let may_call = service.operations.iter().any(|operation| {
            let action = format!("{}:{}", service.prefix, operation.action);
            operation.callers != Callers::Permitted || caller.may_be_allowed(&action)
        });
        match may_call {
            true => Ok(()),
            false => Need::on_some_resource(format!("{}:*", service.prefix)).check(&caller),
        }
    }

    /// Encodes an error in the protocol of the service that a call is for.
    pub(crate) fn reject(&self, call: &Call, error: &Error) -> Answer {
        match self.service_of(call) {
            Ok(service) => service.protocol.reject(call, error),
            Err(_) => unsupported::reject(call, error),
        }
    }
}

impl Service {
    pub(crate) fn route(&self, call: &Call) -> Result<Route, Error> {
        self.protocol.route(self.operations, call)
    }
}

impl Context {
    /// Runs the call within one work budget.
    pub(crate) fn run(mut self) -> LocalBoxFuture<'static, Result<Answer, Error>> {
        Box::pin(work::metered(async move {
            let (protocol, operation) = (self.service.protocol, self.route.operation);
            let input = protocol.parse(operation, &self.call);
            self.input = Arc::new(input.map_err(|error| self.denial_or(error))?);
            let output = retry_on_conflict(async || self.attempt().await).await;
            let output = output.map_err(|error| protocol.translate(error.or_exhausted()))?;
            audit::responded(operation, &output);
            Ok(self.warnings.attach(self.encode(output), self.operation(), &self.caller))
        }))
    }

    /// Encodes an operation's output in the service's protocol.
    pub fn encode(&self, output: Output) -> Answer {
        match output {
            Output::Members(members) => {
                self.service.protocol.respond(self.route.operation, &self.call, members)
            }
            Output::Response(response) => response,
        }
    }

    async fn attempt(&self) -> Result<Output, Error> {
        let (catalog, operation) = (&self.control.catalog, self.route.operation);
        match operation.consistency {
            Consistency::Latest => catalog.fresh().await?,
            Consistency::BestEffort => drop(self.control.try_to_catch_up().await),
            Consistency::Local => {}
        }
        let needs = match self.authorize() {
            Err(denial) if denial.parts().0 == 403 => return Err(denial),
            other => other,
        };
        // A violation is the better explanation of an input that names no valid resource.
        constraints::check(self).map_err(|violation| match needs {
            Ok(_) => violation,
            Err(_) => self.authorize_any_resource().err().unwrap_or(violation),
        })?;
        let authorized = Self { granted: needs?.into(), ..self.clone() };
        (operation.run)(&Self { control: authorized.guarded_control(), ..authorized }).await
    }

    /// Checks the permissions that the call needs, and returns them.
    fn authorize(&self) -> Result<Vec<Need>, Error> {
        let operation = self.route.operation;
        let needs = (operation.access)(self).map_err(|error| self.denial_or(error))?;
        if needs.is_empty() && operation.callers == Callers::Permitted {
            return Err(
                self.denial_or(Error::validation("The request does not specify a resource."))
            );
        }
        needs.iter().try_for_each(|need| need.check(&self.caller))?;
        Ok(needs)
    }

    /// Rejects a caller whose policies allow the operation on no resource. API Gateway's actions are
    /// HTTP methods.
    fn authorize_any_resource(&self) -> Result<(), Error> {
        let by_method = format!("{}:{}", self.service.prefix, self.route.operation.verb);
        if self.route.operation.callers != Callers::Permitted
            || self.caller.may_be_allowed(&by_method)
        {
            return Ok(());
        }
        Need::on_some_resource(self.need("").action).check(&self.caller)
    }

    /// Rejects a caller who is denied the operation whatever its input is.
    fn authorize_head(&self) -> Result<(), Error> {
        let operation = self.route.operation;
        if operation.callers != Callers::Permitted {
            return Ok(());
        }
        if !operation.resource_in_head {
            return Need::on_some_resource(self.need("").action).check(&self.caller);
        }
        match (operation.access)(&Self { input: Arc::default(), ..self.clone() }) {
            Ok(needs) => needs.iter().try_for_each(|need| need.check_without_input(&self.caller)),
            Err(error) if error.parts().0 == 403 => Err(error),
            Err(_) => Ok(()),
        }
    }

    /// A caller without the permission gets a denial, and no details about the input.
    fn denial_or(&self, error: Error) -> Error {
        let denial = || self.authorize_head().err();
        (error.parts().0 != 403).then(denial).flatten().unwrap_or(error)
    }

    /// Checks that the caller is allowed another call, which has no body. The call does not run.
    pub fn authorize_call(&self, call: &Call) -> Result<(), Error> {
        self.control.context(call, Arc::clone(&self.caller))?.authorize().map(drop)
    }

    /// The response to a call that only reads and never waits, without authorization. Condition
    /// keys that describe a resource are read from it.
    pub fn peek(&self, call: &Call) -> Option<Value> {
        let context = self.control.context(call, Arc::clone(&self.caller)).ok()?;
        let operation = context.route.operation;
        let reading = (operation.effect == crate::Effect::Read).then(|| (operation.run)(&context));
        match reading?.now_or_never()?.ok()? {
            Output::Members(members) => Some(members),
            Output::Response(response) => serde_json::from_slice(&response.body).ok(),
        }
    }
}

/// Runs something that reads, decides and commits, and runs it again after a write conflict.
pub async fn retry_on_conflict<T>(perform: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    for attempt in 1..=MAX_ATTEMPTS {
        match perform().await {
            // A random pause keeps two writers from conflicting again.
            Err(Error::Overtaken) => {
                let pause = rand::random_range(1..=5 * u64::from(attempt));
                tokio::time::sleep(Duration::from_millis(pause)).await;
            }
            result => return result,
        }
    }
    Err(Error::Overtaken)
}
