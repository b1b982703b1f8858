//! A deployment: an immutable snapshot of an API.

use serde::{Deserialize, Serialize};

use super::{Authorizer, GatewayResponse, Method, Model, RequestValidator, RestApi};
use crate::closure::Closure;
use crate::id::{DeploymentId, ResourceId};

/// The metadata of a deployment; its contents are a [`Snapshot`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Deployment {
    /// The ID.
    pub id: DeploymentId,
    /// The description.
    pub description: Option<String>,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
}

/// Everything that a stage needs to serve an API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The API itself.
    pub api: RestApi,
    /// Its resources that have methods.
    pub resources: Vec<SnapshotResource>,
    /// Its models.
    pub models: Vec<Model>,
    /// Its authorizers.
    #[serde(default)]
    pub authorizers: Vec<Authorizer>,
    /// Its request validators.
    #[serde(default)]
    pub request_validators: Vec<RequestValidator>,
    /// The gateway responses that it customizes.
    #[serde(default)]
    pub gateway_responses: Vec<GatewayResponse>,
    /// The routes that reject requests. A new deployment has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closures: Vec<Closure>,
}

/// A resource in a snapshot, with its full path.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SnapshotResource {
    /// The ID.
    pub id: ResourceId,
    /// Its path, for example `/pets/{petId}`.
    pub path: String,
    /// Its methods.
    pub methods: Vec<Method>,
}
