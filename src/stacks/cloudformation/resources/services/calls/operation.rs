//! A call, wherever it goes.

use serde_json::Value;

use super::errors::{NOT_IMPLEMENTED, has_code, is_unclear, with_remedy};
use super::outside::Service;
use super::wait::{Patience, Wait};
use crate::client::Request;
use crate::handler::{Step, Work};
use crate::resources::services::properties::require_new;
use turnpike_control::wire::{Error, if_found};
use turnpike_identity::sigv4::hex_sha256;

/// How often something new may not be found: for about a minute.
const MAX_MISSES: usize = 20;
/// How often the effect of a call with a lost response is looked for: for about six seconds.
const MAX_LOOKS: usize = 11;

/// Looks for the effect of a call.
type Find<'a> = &'a dyn Fn() -> Work<'a, Option<Value>>;

/// A call of one of the cluster's services, or of one outside it.
#[derive(Clone)]
pub(crate) struct Operation {
    request: Request,
    /// The service outside, with the action and the resource that the caller must be allowed.
    outside: Option<(&'static Service, String, String)>,
    /// The error codes of locks and states that pass, separated by blanks.
    passing: &'static str,
    /// See [`Operation::optional`].
    is_optional: bool,
}

impl From<Request> for Operation {
    fn from(request: Request) -> Self {
        Self { request, outside: None, passing: "", is_optional: false }
    }
}

impl Operation {
    /// A call with the node's credentials, for a caller who is allowed the action on the resource.
    pub(crate) fn outside(
        service: &'static Service,
        request: Request,
        action: &str,
        resource: String,
    ) -> Self {
        Self {
            request,
            outside: Some((service, format!("{}:{action}", service.actions), resource)),
            passing: "",
            is_optional: false,
        }
    }

    /// Repeats the call while the service reports one of these codes, separated by blanks.
    #[must_use]
    pub(crate) fn waiting_out(self, passing: &'static str) -> Self {
        Self { passing, ..self }
    }

    /// Makes the response null, instead of an error, if an emulator lacks the operation.
    #[must_use]
    pub(crate) fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// What equal calls have in common.
    pub(super) fn identity(&self) -> String {
        let Request { method, path, query, headers, body, .. } = &self.request;
        format!("{method} {path}?{query} {headers:?} {}", hex_sha256(body))
    }

    /// Makes the call, and returns its answer.
    pub(crate) fn read<'a>(self, step: &'a Step<'_>) -> Work<'a, Value> {
        Box::pin(async move { self.send(step, None, false).await })
    }

    /// Repeats a read until its response satisfies `is_ready`, and returns that response.
    pub(crate) async fn until(
        self,
        step: &Step<'_>,
        is_ready: impl Fn(&Value) -> bool,
    ) -> Result<Value, Error> {
        let mut wait = Wait::new();
        loop {
            let response = self.clone().read(step).await?;
            if is_ready(&response) {
                return Ok(response);
            }
            wait.pause(step).await?;
        }
    }

    /// Reads what has just been made, which a service may not find at once.
    pub(crate) async fn once_found(self, step: &Step<'_>) -> Result<Value, Error> {
        let mut wait = Wait::new();
        for _ in 0..MAX_MISSES {
            if let Some(found) = if_found(self.clone().read(step).await)? {
                return Ok(found);
            }
            wait.pause(step).await?;
        }
        self.read(step).await
    }

    /// Makes a change that the step has not made yet. Only one outside has an answer, and is repeated
    /// if the node dies before it has noted that.
    pub(crate) fn change<'a>(self, step: &'a Step<'_>) -> Work<'a, Value> {
        Box::pin(async move {
            if self.outside.is_none() {
                return step.change(self.request).await.map(|()| Value::Null);
            }
            // No commit stops a node from which another has taken over.
            step.context.interruption()?;
            step.remember(&self.identity(), async || self.read(step).await).await
        })
    }

    /// Makes a change outside the cluster that must not be repeated once it has had its effect.
    ///
    /// After a lost response or a node's death, `find` looks for that effect. If it finds it, its
    /// value stands for the response.
    pub(crate) async fn change_unless(
        self,
        step: &Step<'_>,
        find: impl AsyncFn() -> Result<Option<Value>, Error>,
    ) -> Result<Value, Error> {
        let mut is_resumed = true;
        let start = async || {
            is_resumed = false;
            Ok(Value::Null)
        };
        step.remember(&format!("started {}", self.identity()), start).await?;
        self.change_once(step, is_resumed, &|| Box::pin(find())).await
    }

    fn change_once<'a>(
        self,
        step: &'a Step<'_>,
        is_resumed: bool,
        find: Find<'a>,
    ) -> Work<'a, Value> {
        Box::pin(async move {
            step.context.interruption()?;
            let send = async || {
                if is_resumed && let Some(found) = find().await? {
                    return Ok(found);
                }
                self.send(step, Some(find), is_resumed).await
            };
            step.remember(&self.identity(), send).await
        })
    }

    /// Makes what `probe` does not find: many services answer the creation of what exists with success.
    pub(crate) fn create<'a>(self, step: &'a Step<'_>, name: &'a str, probe: Self) -> Work<'a> {
        Box::pin(async move {
            let find = async || if_found(probe.clone().read(step).await);
            let mut is_resumed = true;
            let look = async || {
                is_resumed = false;
                find().await.map(|found| found.is_some())
            };
            require_new(step, name, look).await?;
            match self.outside {
                Some(_) => self.change_once(step, is_resumed, &|| Box::pin(find())).await.map(drop),
                None => self.change(step).await.map(drop),
            }
        })
    }

    /// Makes the call, and repeats it while its error may pass. `in_doubt` is whether an earlier
    /// attempt may have had its effect.
    async fn send(
        &self,
        step: &Step<'_>,
        find: Option<Find<'_>>,
        mut in_doubt: bool,
    ) -> Result<Value, Error> {
        let Some((service, action, resource)) = &self.outside else {
            return step.read(self.request.clone()).await;
        };
        step.context.client.authorize(action, resource)?;
        let stacks = step.context.stacks;
        let endpoint = service.endpoint_in(stacks, step.region()).map_err(Error::validation)?;
        let mut patience = Patience::new(step, self.passing);
        loop {
            let mut delay = None;
            let error = match service.attempt(stacks, &endpoint, &self.request, &mut delay).await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            if self.is_optional && endpoint.is_emulator() && has_code(&error, NOT_IMPLEMENTED) {
                return Ok(Value::Null);
            }
            in_doubt |= is_unclear(&error);
            let repeats = patience.wait(&error, delay).await?;
            if let Some(find) = find.filter(|_| in_doubt) {
                // A service that rejects the repetition may not show the first attempt's effect yet.
                let looks = if repeats || is_unclear(&error) { 1 } else { MAX_LOOKS };
                if let Some(found) = look(step, find, looks).await? {
                    return Ok(found);
                }
            }
            if !repeats {
                return Err(with_remedy(action, error));
            }
        }
    }
}

/// Calls `find` until it finds something, at most `count` times.
async fn look(step: &Step<'_>, find: Find<'_>, count: usize) -> Result<Option<Value>, Error> {
    let mut wait = Wait::new();
    for _ in 1..count {
        if let Some(found) = find().await? {
            return Ok(Some(found));
        }
        wait.pause(step).await?;
    }
    find().await
}
