//! Stacks, as AWS CloudFormation has them.
//!
//! An operation (`operations`) reads and checks a template (`prepare`, `plan`), and commits the
//! stack's new status (`lifecycle`). The leader's `engine` does what that status asks for, by the
//! handlers of the `resources`, which call the other control planes as any client would.

mod change_set;
mod client;
mod definition;
mod drift;
mod engine;
mod exports;
mod handler;
mod inventory;
mod invoke_urls;
mod lifecycle;
mod macros;
mod notifications;
mod operations;
mod plan;
mod policy;
mod prepare;
mod references;
mod resources;
mod review;
mod signals;
mod stack;
mod store;
mod template;
#[cfg(test)]
mod tests;
mod transforms;
mod turns;
mod warnings;

use std::net::SocketAddr;

use futures_util::future::LocalBoxFuture;
use handler::ResourceType;
use store::Store;
use turnpike_control::Control;
use turnpike_control::wire::Error;
use turnpike_functions::Functions;
use turnpike_model::id::ApiId;

pub use signals::{MAX_SIGNAL, SIGNAL_PATH};

pub use operations::SERVICE;

/// Makes the automatic deployment that calls on an API have deferred.
pub type Deploy = fn(&Control, ApiId) -> LocalBoxFuture<'_, Result<(), Error>>;

/// CloudFormation on one node.
pub struct Stacks {
    control: Control,
    store: Store,
    /// Where this node's functions reach its control plane.
    admin: SocketAddr,
    deploy: Deploy,
    turns: turns::Turns,
}

impl Stacks {
    /// CloudFormation for the services of a control plane, which listens at `admin`.
    pub fn new(control: Control, admin: SocketAddr, deploy: Deploy) -> Self {
        let store = Store { catalog: control.catalog.clone(), clock: control.clock.clone() };
        Self { control, store, admin, deploy, turns: turns::Turns::default() }
    }

    /// The node's functions, unless they are disabled.
    fn functions(&self) -> Option<&Functions> {
        self.control.state::<Option<Functions>>()?.as_ref()
    }

    /// The ARN of something in the cluster's account and region.
    fn arn(&self, service: &str, resource: &str) -> String {
        self.arn_in(&self.control.settings.region, service, resource)
    }

    /// The ARN of something in the cluster's account and in a region.
    fn arn_in(&self, region: &str, service: &str, resource: &str) -> String {
        let (partition, account) = (self.control.iam.partition(), &self.control.settings.account);
        format!("arn:{partition}:{service}:{region}:{account}:{resource}")
    }
}

/// The handler of a type. Stacks are resources themselves, so this is where the recursion closes.
fn resource_type(name: &str) -> Result<&'static ResourceType, Error> {
    resources::find(name)
        .ok_or_else(|| template::format_error(format!("Unrecognized resource types: [{name}]")))
}

/// Checks new resources with the services outside. This closes the recursion too.
fn examine<'a>(
    stacks: &'a Stacks,
    region: &'a str,
    changes: &'a [plan::Change],
    declared: &'a serde_json::Value,
) -> LocalBoxFuture<'a, Result<Vec<String>, Error>> {
    resources::examine(stacks, region, changes, declared)
}

/// Reads a secret outside the cluster, for a dynamic reference. This closes the recursion too.
fn secret_value<'a>(
    stacks: &'a Stacks,
    caller: (&'a stack::Stack, &'a client::Client<'a>),
    reference: &'a str,
) -> LocalBoxFuture<'a, Result<String, Error>> {
    resources::secret_value(stacks, caller, reference)
}

/// Returns the reason if the node has no endpoint for a service. This closes the recursion too.
fn check_outside(stacks: &Stacks, service: &str) -> Result<(), String> {
    resources::check_outside(stacks, service)
}

/// Calls a service outside the cluster, in a region. This closes the recursion too.
fn ask_outside<'a>(
    stacks: &'a Stacks,
    service: (&'a str, &'a str),
    action: &'a str,
    input: serde_json::Value,
) -> LocalBoxFuture<'a, Result<serde_json::Value, Error>> {
    resources::ask_outside(stacks, service, action, input)
}
