//! The state of services outside their deployments. A rollback does not change it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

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
    /// The owner that may prune the service.
    pub owner: Option<String>,
    /// The environments whose applies by that owner include the service; an empty name stands for none. A file
    /// without environments is part of each.
    pub environments: BTreeSet<String>,
    /// The file's plans by name, and those that it has lost and that still have keys or usage.
    pub plans: BTreeMap<String, UsagePlanId>,
    /// The shared plans that include the service, by their names in the file.
    pub shared_plans: BTreeMap<String, UsagePlanId>,
    /// The addresses at domain names, in the file's order.
    pub addresses: Vec<ServiceAddress>,
    /// The ID of the portal that shows the service.
    pub portal: Option<String>,
    /// For each stored deployment, the names of its pools and the [recipients](Self::recipient) of its
    /// credentials.
    pub backends: BTreeMap<DeploymentId, BTreeSet<String>>,
    /// The stage that is renamed. It serves until all nodes have the new one.
    pub former_stage: Option<StageName>,
    /// The IDs of the portals that still have to stop showing a stage.
    pub former_portals: BTreeSet<(String, StageName)>,
    /// The deployment and the addresses that the portal's pages show.
    pub edition: String,
}

impl ServiceRecord {
    /// The record of a service that has only its stage.
    pub fn new(api: ApiId, stage: StageName) -> Self {
        let (base_name, owner, environments, plans, shared_plans, addresses) = Default::default();
        let (portal, backends, former_stage, former_portals, edition) = Default::default();
        Self {
            api,
            stage,
            base_name,
            owner,
            environments,
            plans,
            shared_plans,
            addresses,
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
        let start = deployment.map_or("", DeploymentId::as_str).to_owned();
        self.addresses.iter().fold(start, |all, it| format!("{all} {it}"))
    }
}

/// A host, and the segments that precede a service's paths there.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ServiceAddress {
    /// The domain name.
    pub host: String,
    /// The segments without slashes around them; empty for the whole host.
    pub prefix: String,
}

impl ServiceAddress {
    /// The host that stands for all hosts that name no other API.
    pub const ANY_HOST: &str = "*";

    /// The rest of another address below this one, which is empty if both are equal.
    pub fn rest_of<'a>(&self, other: &'a Self) -> Option<&'a str> {
        let rest = other.prefix.strip_prefix(&self.prefix).filter(|_| self.host == other.host)?;
        if self.prefix.is_empty() || rest.is_empty() { Some(rest) } else { rest.strip_prefix('/') }
    }
}

impl fmt::Display for ServiceAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.host, if self.prefix.is_empty() { "" } else { "/" }, self.prefix)
    }
}

/// A domain name that belongs to the services at its addresses.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ServiceHost {
    /// The ARN of the files' certificate.
    pub certificate: Option<String>,
    /// The ARN of the certificate that serves until an authority has issued the files' one.
    pub former_certificate: Option<String>,
    /// Whether the domain name does not have the files' certificate yet.
    pub is_pending: bool,
}

/// A usage plan of a file without a name, which any service can name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SharedPlan {
    /// The usage plan.
    pub id: UsagePlanId,
    /// The plan's name in files.
    pub name: String,
    /// The environment.
    pub environment: Option<String>,
    /// The name of the file.
    pub file: String,
    /// The names of all plans of that file. Another file may have the same name, but not these plans.
    pub siblings: BTreeSet<String>,
    /// The owner that may prune the plan.
    pub owner: Option<String>,
    /// The ID of the portal that offers the plan, and shows its services.
    pub portal: Option<String>,
}

impl SharedPlan {
    /// The name of the usage plan.
    pub fn full_name(name: &str, environment: Option<&str>) -> String {
        environment.map_or(name.to_owned(), |it| format!("{name}-{it}"))
    }
}
