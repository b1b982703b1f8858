//! The state of a service outside its deployments. A rollback does not change it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::id::{ApiId, DeploymentId, StageName, UsagePlanId};

/// The resources that belong to a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServiceRecord {
    /// The API.
    pub api: ApiId,
    /// The API's stage.
    pub stage: StageName,
    /// The `name` in the file. Another file may give one of its environments the same full name.
    pub base_name: String,
    /// The file's plans by name, and those that it has lost and that still have keys or usage.
    pub plans: BTreeMap<String, UsagePlanId>,
    /// The domain name.
    pub domain: Option<ServiceDomain>,
    /// The ID of the portal that shows the service.
    pub portal: Option<String>,
    /// For each stored deployment, the names of its pools and the [recipients](Self::recipient) of its
    /// credentials.
    pub backends: BTreeMap<DeploymentId, BTreeSet<String>>,
    /// The stage that is renamed. It serves until all nodes have the new one.
    pub former_stage: Option<StageName>,
    /// The IDs of the portals that still have to stop showing a stage.
    pub former_portals: BTreeSet<(String, StageName)>,
    /// The deployment and the domain name that the portal's pages show.
    pub edition: String,
}

impl ServiceRecord {
    /// The record of a service that has only its stage.
    pub fn new(api: ApiId, stage: StageName) -> Self {
        let (base_name, plans, domain, portal) = Default::default();
        let (backends, former_stage, former_portals, edition) = Default::default();
        Self {
            api,
            stage,
            base_name,
            plans,
            domain,
            portal,
            backends,
            former_stage,
            former_portals,
            edition,
        }
    }

    /// The entry of [`backends`](Self::backends) for a server that gets an owner's credential.
    pub fn recipient(owner: &str, origin: &str) -> String {
        format!("{origin} {owner}")
    }

    /// The names of the pools of all stored deployments, with repetitions.
    pub fn pools(&self) -> impl Iterator<Item = &str> {
        self.backends.values().flatten().filter(|it| !it.contains('/')).map(String::as_str)
    }

    /// The [`edition`](Self::edition) of pages that show a deployment.
    pub fn edition_for(&self, deployment: Option<&DeploymentId>) -> String {
        let domain = self.domain.as_ref().map_or("", |it| &it.name);
        format!("{} {domain}", deployment.map_or("", DeploymentId::as_str))
    }
}

/// A service's domain name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServiceDomain {
    /// The host name.
    pub name: String,
    /// The ARN of the file's certificate.
    pub certificate: Option<String>,
    /// The ARN of the certificate that serves until an authority has issued the file's.
    pub former_certificate: Option<String>,
}
