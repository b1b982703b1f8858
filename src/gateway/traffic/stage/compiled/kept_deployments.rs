//! The compiled deployments of a stage, which are kept while nothing changes that they depend on.
//! So a canary's share is changed, and a canary removed, without compiling anything.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::deployed::Deployed;
use crate::stage::cache::KeyChoice;
use crate::stage::canary::Side;
use crate::stage::throttle::MethodSettings;
use turnpike_model::http::{ResponseCache, RouteSettings};
use turnpike_model::id::DeploymentId;
use turnpike_model::rest::Strings;
use turnpike_model::service::BackendSecrets;

/// Everything that a compiled deployment depends on.
#[derive(PartialEq)]
pub(crate) struct Inputs {
    /// The deployment.
    pub(super) deployment: DeploymentId,
    /// The commit that wrote its snapshot.
    pub(super) revision: u64,
    /// The stage's variables, with the canary's overrides if it is on this side.
    pub(super) variables: Strings,
    /// The stage's settings.
    pub(super) settings: Settings,
    /// The commits that wrote the client certificate for backends, and its key.
    pub(super) certificate: Option<[u64; 2]>,
    /// The credentials for backends.
    pub(super) secrets: BackendSecrets,
    /// If a service has a canary, this side and the deployments of both, which restrict each other.
    pub(super) restriction: Option<(Side, [DeploymentId; 2])>,
    /// The size of the response cache, and the side that its hits are counted for. None without a
    /// cache: then both sides can share a compiled deployment, and a promotion compiles nothing.
    pub(super) cache: Option<(u64, Side)>,
}

/// The settings of a stage that its methods or routes are compiled with.
#[derive(Clone, PartialEq)]
pub(super) enum Settings {
    /// Of a REST API's methods, and how they are cached.
    Methods(MethodSettings, KeyChoice),
    /// Of routes: those of all, those of single ones, and how an HTTP API caches.
    Routes(RouteSettings, BTreeMap<String, RouteSettings>, Option<ResponseCache>),
}

/// A compiled deployment, and what it was compiled from.
pub(crate) type Kept = (Inputs, Arc<Deployed>);

/// The compiled deployments of a stage.
#[derive(Default)]
pub(super) struct KeptDeployments {
    /// Those that the current compilation has asked for.
    current: Vec<Kept>,
    /// Those of earlier ones.
    earlier: Vec<Kept>,
}

impl KeptDeployments {
    /// Begins a compilation.
    pub(super) fn begin(&mut self) {
        self.earlier.append(&mut self.current);
    }

    /// The deployment that was compiled from the same inputs.
    pub(super) fn find(&mut self, inputs: &Inputs) -> Option<Arc<Deployed>> {
        if let Some((_, deployed)) = self.current.iter().find(|(known, _)| known == inputs) {
            return Some(Arc::clone(deployed));
        }
        let at = self.earlier.iter().position(|(known, _)| known == inputs)?;
        let (inputs, deployed) = self.earlier.swap_remove(at);
        self.add(inputs, &deployed);
        Some(deployed)
    }

    /// Adds a deployment that was compiled.
    pub(super) fn add(&mut self, inputs: Inputs, deployed: &Arc<Deployed>) {
        self.current.push((inputs, Arc::clone(deployed)));
    }

    /// Gives away the deployments that the latest compilation has not asked for.
    pub(super) fn take_unused(&mut self) -> Vec<Kept> {
        std::mem::take(&mut self.earlier)
    }
}
