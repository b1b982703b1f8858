//! A deployment: an immutable snapshot of an API.

use serde::{Deserialize, Serialize};

use super::{Api, Authorizer, Integration, IntegrationResponse, Model, Route, RouteResponse};
use crate::closure::Closure;
use crate::id::DeploymentId;

/// The metadata of a deployment; its contents are a [`Snapshot`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Deployment {
    /// The ID.
    pub id: DeploymentId,
    /// The description.
    pub description: Option<String>,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// Whether a stage with automatic deployment created it.
    pub auto_deployed: bool,
}

/// Everything that a stage needs to serve an API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The API itself.
    pub api: Api,
    /// Its routes.
    pub routes: Vec<SnapshotRoute>,
    /// Its integrations.
    pub integrations: Vec<SnapshotIntegration>,
    /// Its authorizers.
    pub authorizers: Vec<Authorizer>,
    /// Its models.
    pub models: Vec<Model>,
    /// The routes that reject requests. A new deployment has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closures: Vec<Closure>,
}

/// A route in a snapshot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SnapshotRoute {
    /// The route.
    pub route: Route,
    /// Its route responses, present if messages are answered.
    pub responses: Vec<RouteResponse>,
}

/// An integration in a snapshot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SnapshotIntegration {
    /// The integration.
    pub integration: Integration,
    /// Its integration responses.
    pub responses: Vec<IntegrationResponse>,
}
