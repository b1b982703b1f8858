//! The definition of an API of either version, as a deployment or the draft has it.

use serde_json::{Value, json};
use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::access::AccessTable;
use turnpike_model::id::{ApiId, DeploymentId};
use turnpike_model::service::{DeployedApi, Service};
use turnpike_model::{http, rest};

use crate::difference::{Difference, Parts, marked_differences, parts_of_http, parts_of_rest};
use crate::marks::SERVICE;

/// The routes and settings of an API.
pub enum ApiDefinition {
    /// A REST API.
    Rest(rest::Snapshot),
    /// An HTTP or WebSocket API.
    V2(http::Snapshot),
    /// A service, with its view.
    Service(http::Snapshot, Box<Service>),
}

impl From<DeployedApi> for ApiDefinition {
    fn from(DeployedApi { snapshot, service }: DeployedApi) -> Self {
        match service {
            Some(service) => Self::Service(snapshot, Box::new(service)),
            None => Self::V2(snapshot),
        }
    }
}

impl ApiDefinition {
    /// Reads a stored deployment, if it exists.
    pub fn deployed(
        catalog: &Catalog,
        api: &ApiId,
        id: &DeploymentId,
    ) -> Result<Option<Self>, Error> {
        // Only bytes are copied under the catalog's lock. They are parsed afterwards.
        let (rest, http) = catalog.read(|documents| {
            (documents.pick(&keys::snapshot(api, id)), documents.pick(&keys::deployed_api(api, id)))
        });
        Ok(match (rest, http) {
            (Some(snapshot), _) => Some(Self::Rest(snapshot.read()?)),
            (None, Some(deployed)) => Some(deployed.read()?.into()),
            (None, None) => None,
        })
    }

    /// The definition's parts, for people.
    pub fn parts(&self) -> Parts {
        match self {
            Self::Rest(snapshot) => parts_of_rest(snapshot),
            Self::V2(snapshot) => parts_of_http(snapshot),
            Self::Service(snapshot, service) => {
                let mut parts = parts_of_http(snapshot);
                let rates = service.routes.iter().filter_map(|(key, it)| {
                    Some((key.to_string(), json!(it.rate.as_ref()?.limit)))
                });
                let Service { firewall, rate, cache, pools, .. } = &**service;
                let own = json!({
                    "firewall": firewall, "rate": rate, "rates": rates.collect::<Value>(),
                    "cache": cache, "pools": pools,
                });
                parts.insert(SERVICE.to_owned(), own);
                parts
            }
        }
    }

    /// Who may call each route.
    pub fn access(&self) -> AccessTable {
        match self {
            Self::Rest(snapshot) => AccessTable::of_rest(snapshot),
            Self::V2(snapshot) => AccessTable::of_v2(snapshot),
            Self::Service(_, service) => service.access(),
        }
    }

    /// What has changed since an earlier definition. Without one, every part is added.
    pub fn changes_since(&self, before: Option<&Self>) -> Vec<Difference> {
        let openings = before.map(|it| self.access().openings(&it.access())).unwrap_or_default();
        marked_differences(&before.map(Self::parts).unwrap_or_default(), &self.parts(), &openings)
    }
}
