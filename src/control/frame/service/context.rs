//! The state of one call, which the frame passes to an operation.

use std::any::Any;
use std::sync::Arc;

use tokio::sync::OnceCell;

use super::{Parsed, Route, Service};
use crate::access::Need;
use crate::wire::{Call, Error};
use crate::{Control, Warnings};
use turnpike_iam::Caller;
use turnpike_model::arn;
use turnpike_model::id::{ApiId, DeploymentId, StageName};

/// A value whose type only its service knows.
pub(crate) type Opaque = Arc<dyn Any + Send + Sync>;

/// A call of an operation.
#[derive(Clone)]
pub struct Context {
    /// The control plane. Its catalog commits only what the caller may change.
    pub control: Control,
    /// The request.
    pub call: Call,
    /// The authenticated caller.
    pub caller: Arc<Caller>,
    /// The operation, and the names in its path.
    pub route: Route,
    /// The decoded input.
    pub input: Arc<Parsed>,
    /// The permissions that the frame has checked.
    pub granted: Arc<[Need]>,
    pub(crate) service: &'static Service,
    pub(crate) state: Opaque,
    pub(crate) warnings: Warnings,
    pub(crate) kept: Arc<OnceCell<Opaque>>,
}

impl Context {
    /// The name of the operation.
    pub fn operation(&self) -> &'static str {
        self.route.operation.name
    }

    /// The operation's action on a resource.
    pub fn need(&self, resource: impl Into<String>) -> Need {
        Need::new(format!("{}:{}", self.service.prefix, self.route.operation.action), resource)
    }

    /// The ARN of one of the service's resources in this cluster.
    pub fn arn(&self, resource: &str) -> String {
        let (region, account) = (&self.control.settings.region, &self.control.settings.account);
        let (partition, service) = (arn::partition(region), self.service.prefix);
        format!("arn:{partition}:{service}:{region}:{account}:{resource}")
    }

    /// The state that the service was registered with; see [`Control::with`].
    pub fn state<T: 'static>(&self) -> Result<&T, Error> {
        self.state.downcast_ref().ok_or_else(Error::internal)
    }

    /// Runs expensive preparation once per call, also if the operation runs again after a conflict.
    pub async fn once<T: Send + Sync + 'static>(
        &self,
        prepare: impl Future<Output = Result<T, Error>>,
    ) -> Result<&T, Error> {
        let kept = self.kept.get_or_try_init(async || prepare.await.map(|it| Arc::new(it) as _));
        kept.await?.downcast_ref().ok_or_else(Error::internal)
    }

    fn name(&self, at: usize) -> &str {
        self.route.names.get(at).map_or("", |(_, name)| name)
    }

    /// The first name in the path; empty if there is none.
    pub fn first(&self) -> &str {
        self.name(0)
    }

    /// The second name in the path.
    pub fn second(&self) -> &str {
        self.name(1)
    }

    /// The third name in the path.
    pub fn third(&self) -> &str {
        self.name(2)
    }

    /// The fourth name in the path.
    pub fn fourth(&self) -> &str {
        self.name(3)
    }

    /// The first name as the ID of an API.
    pub fn api(&self) -> ApiId {
        ApiId::new(self.first())
    }

    /// The second name as the ID of a deployment.
    pub fn deployment(&self) -> DeploymentId {
        DeploymentId::new(self.second())
    }

    /// The second name as the name of a stage.
    pub fn stage(&self) -> StageName {
        StageName::new(self.second())
    }

    /// The context itself, for a function in a table that takes it as an argument.
    pub fn context(&self) -> &Self {
        self
    }
}
