//! Keys of services. Their deployments are below their APIs.

use super::{Key, Prefix, Sealed, keys};
use crate::document::EarlyWrites;
use turnpike_model::http::FileOwner;
use turnpike_model::id::{ApiId, DeploymentId};
use turnpike_model::rest::Strings;
use turnpike_model::service::{
    DeployedApi, ServiceDeployment, ServiceHost, ServiceRecord, SharedPlan,
};

keys! {
    /// All services.
    services() -> Prefix<ServiceRecord> = "services/";
    /// A service.
    service(name: &str) -> Key<ServiceRecord> = "services/{name}";
    /// The domain names that belong to services.
    service_hosts() -> Prefix<ServiceHost> = "servicehosts/";
    /// One of those domain names.
    service_host(name: &str) -> Key<ServiceHost> = "servicehosts/{name}";
    /// The plans that services share.
    shared_plans() -> Prefix<SharedPlan> = "serviceplans/";
    /// One of those plans, by the name of its usage plan.
    shared_plan(name: &str) -> Key<SharedPlan> = "serviceplans/{name}";
    /// The lists of the deployments that were written ahead of the commit that uses them.
    early_writes() -> Prefix<EarlyWrites> = "earlywrites/";
    /// One of those lists.
    early_write(id: &str) -> Key<EarlyWrites> = "earlywrites/{id}";
    /// The marks of the services whose last apply the leader still has to complete.
    unfinished_services() -> Prefix<Strings> = "servicework/";
    /// One of those marks, with the reason why the last attempt has failed.
    unfinished_service(name: &str) -> Key<Strings> = "servicework/{name}";
    /// The credentials of a service's backends.
    service_credentials(api: &ApiId) -> Key<Sealed> = "servicecredentials/{api}";
    /// The content of a service's deployment.
    service_deployment(api: &ApiId, deployment: &DeploymentId) -> Key<ServiceDeployment>
        = "apis/{api}/snapshots/{deployment}";
    /// The content of any deployment of an API of V2.
    deployed_api(api: &ApiId, deployment: &DeploymentId) -> Key<DeployedApi>
        = "apis/{api}/snapshots/{deployment}";
    /// The service to which the document with this key belongs.
    file_owner(key: &str) -> Key<FileOwner> = "fileowners/{key}";
}

/// Parses the key of a service's credentials; `None` for every other key.
pub fn parse_service_credentials(key: &str) -> Option<ApiId> {
    key.strip_prefix("servicecredentials/").map(ApiId::new)
}
