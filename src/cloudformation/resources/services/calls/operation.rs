//! A call, wherever it goes.

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use super::outside::Service;
use super::wait::Wait;
use crate::client::{Request, if_found};
use crate::handler::Step;
use crate::resources::services::properties::exists_already;
use turnpike_control::wire::Error;
use turnpike_identity::sigv4::hex_sha256;

/// How often something new may not be found: for about a minute.
const MAX_MISSES: usize = 20;

/// A call of one of the cluster's services, or of one outside it.
#[derive(Clone)]
pub(crate) struct Operation {
    request: Request,
    /// The service outside, with the action and the resource that the caller must be allowed.
    outside: Option<(&'static Service, String, String)>,
}

impl From<Request> for Operation {
    fn from(request: Request) -> Self {
        Self { request, outside: None }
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
        }
    }

    /// What equal calls have in common.
    pub(super) fn identity(&self) -> String {
        let Request { method, path, query, headers, body, .. } = &self.request;
        format!("{method} {path}?{query} {headers:?} {}", hex_sha256(body))
    }

    /// Makes the call, and returns its answer.
    pub(crate) fn read<'a>(self, step: &'a Step<'_>) -> LocalBoxFuture<'a, Result<Value, Error>> {
        let Some((service, action, resource)) = self.outside else {
            return step.read(self.request);
        };
        Box::pin(async move {
            step.context.client.authorize(&action, &resource)?;
            service.send(step.context.stacks, &self.request).await
        })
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
    pub(crate) fn change<'a>(self, step: &'a Step<'_>) -> LocalBoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            if self.outside.is_none() {
                return step.change(self.request).await.map(|()| Value::Null);
            }
            // No commit stops a node from which another has taken over.
            step.context.interruption()?;
            step.remember(&self.identity(), async || self.read(step).await).await
        })
    }

    /// Makes what `probe` does not find: many services answer the creation of what exists with success.
    pub(crate) fn create<'a>(
        self,
        step: &'a Step<'_>,
        name: &'a str,
        probe: Self,
    ) -> LocalBoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let exists =
                async || if_found(probe.clone().read(step).await).map(|found| found.is_some());
            let mut is_resumed = true;
            let look = async || {
                is_resumed = false;
                exists().await.map(Value::from)
            };
            if step.remember("existed", look).await? == true {
                return Err(exists_already(step, name));
            }
            if !(is_resumed && self.outside.is_some() && exists().await?) {
                self.change(step).await?;
            }
            Ok(())
        })
    }
}
