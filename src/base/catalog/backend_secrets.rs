//! Reads the credentials for an API's backends: those of a service, or the versions of an imported
//! API's parameter.

use serde::Deserialize;

use super::{Catalog, Error, keys};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::service::{BackendSecret, BackendSecrets};
use turnpike_model::transparent::{credential_parameter, parse_credential_scope};

/// The part of a sealed version that has the value and its scope.
#[derive(Deserialize)]
struct ParameterVersion {
    value: String,
    description: Option<String>,
}

impl Catalog {
    /// The credentials of a stage's backends, without those that this node cannot decrypt.
    pub fn backend_secrets(&self, api: &ApiId, stage: &StageName) -> Result<BackendSecrets, Error> {
        if let Some(found) = self.get(&keys::service_credentials(api))? {
            let text = self.unseal(&found.value).unwrap_or_default();
            return Ok(serde_json::from_slice(&text).unwrap_or_default());
        }
        let mut versions =
            self.pick_all(&keys::parameter_versions(&credential_parameter(api.as_str())));
        versions.sort_by_key(|it| std::cmp::Reverse(it.name().parse::<u64>().ok()));
        let mut all = Vec::new();
        for version in versions {
            let text = self.unseal(&version.read()?).unwrap_or_default();
            let Ok(ParameterVersion { value, description }) = serde_json::from_slice(&text) else {
                break;
            };
            let (own, origin) = parse_credential_scope(description.as_deref().unwrap_or_default());
            if own.is_none_or(|it| it == stage.as_str()) {
                let origins = origin.map(|it| [it.to_owned()].into());
                // A value that was read from a file often ends with a line break.
                let value = value.trim().to_owned();
                all.push(BackendSecret { origins, header: None, owner: String::new(), value });
                if origin.is_none() {
                    break;
                }
            }
        }
        Ok(BackendSecrets(all))
    }
}
