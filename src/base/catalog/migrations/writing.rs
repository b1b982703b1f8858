//! Adds the members that 0.5.0 needs to the documents that this release writes.
//!
//! 0.5.0 reads an API without `behavior` as one of 0.3.0, and ignores a tag that `active_tags` does not
//! list, such as the expiry of a key.

use std::io;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};
use turnpike_cluster::{Change, Transaction};

use super::kinds::Kind;
use super::versions::{ApiHead, Version};
use super::{Conversion, MARK, kinds, tags};
use crate::{Catalog, Error};

impl Catalog {
    /// Completes the documents of a transaction whose keys are not converted yet.
    pub(crate) fn add_former_members(&self, transaction: &mut Transaction) -> Result<(), Error> {
        // A stage may be written together with its API.
        let new_apis = transaction.changes.iter().filter_map(|change| match change {
            Change::Put { key, value } if Kind::of(key, value) == Some(Kind::Api) => {
                Some((key.clone(), value.clone()))
            }
            _ => None,
        });
        let new_apis: Vec<_> = new_apis.collect();
        for change in &mut transaction.changes {
            let Change::Put { key, value } = change else { continue };
            if !super::is_convertible(key, value) {
                continue;
            }
            let Some(conversion) = self.read(|all| all.conversion(key, value)) else { continue };
            let api_key = kinds::api_of(key).map(|(key, _)| key);
            let new_api = new_apis.iter().find(|(key, _)| Some(key.as_str()) == api_key);
            *value = conversion
                .revert(value, new_api.map(|(_, api)| &api[..]))
                .map_err(|error| Error::Corrupt { key: key.clone(), source: Arc::new(error) })?;
        }
        Ok(())
    }
}

impl Conversion {
    /// The bytes that both 0.5.0 and this release read with the meaning of `current`. `new_api` is the
    /// document's API, if the same transaction writes it.
    pub(super) fn revert(&self, current: &[u8], new_api: Option<&[u8]>) -> io::Result<Vec<u8>> {
        let mut document = self.kind.decode(current)?;
        let api = match new_api.or(self.api.as_deref()) {
            _ if self.kind.is_deployment() => ApiHead::deserialize(&document["api"])?,
            Some(api) => serde_json::from_slice(api)?,
            None => ApiHead::default(),
        };
        let version = match (self.kind, &self.api) {
            // The API's parts are still stored in their old form, and need its version.
            (Kind::RestApi | Kind::Api, Some(stored)) => {
                Some(serde_json::from_slice::<ApiHead>(stored)?.version_or(self.origin))
            }
            (Kind::RestApi | Kind::Api | Kind::RestDeployment | Kind::Deployment, _) => {
                Some(Version::NEWEST)
            }
            _ => None,
        };
        if let Some((holder, tagged)) = self.kind.tagged(&api, &mut document) {
            let names = tagged["tags"].as_object().into_iter().flat_map(|tags| tags.keys());
            let active = names.filter(|name| tags::needs_activation(holder, name)).cloned();
            tagged["active_tags"] = active.collect::<Value>();
            if let Some(version) = version {
                tagged["behavior"] = json!(version);
            }
        }
        document[MARK] = true.into();
        self.kind.encode(&document, current)
    }
}
