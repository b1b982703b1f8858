//! Reads the credential for an API's backends from the cluster's Parameter Store, which encrypts it.

use serde::{Deserialize, Serialize};

use turnpike_catalog::{Catalog, Document, Error, keys};
use turnpike_model::id::ApiId;
use turnpike_model::transparent::credential_parameter;

/// The part of a parameter's document that selects its value.
#[derive(Deserialize, Serialize)]
struct LatestVersion {
    version: u64,
}

impl Document for LatestVersion {}

/// The part of a sealed version that has the value.
#[derive(Deserialize)]
struct VersionValue {
    value: String,
}

/// Returns `None` if the API has no credential, or if this node cannot decrypt it.
pub(super) fn read(catalog: &Catalog, api: &ApiId) -> Result<Option<String>, Error> {
    let name = credential_parameter(api.as_str());
    let sealed = catalog.read(|documents| {
        match documents.get(&keys::parameter::<LatestVersion>(&name))? {
            Some(found) => documents.get(&keys::parameter_version(&name, found.value.version)),
            None => Ok(None),
        }
    })?;
    let text = sealed.and_then(|found| catalog.unseal(&found.value));
    let version = text.and_then(|text| serde_json::from_slice::<VersionValue>(&text).ok());
    // A value that was read from a file often ends with a line break.
    Ok(version.map(|version| version.value.trim().to_owned()))
}

/// Whether a catalog key names the parameter with an API's credential.
pub(super) fn has_key(api: &ApiId, key: &str) -> bool {
    keys::parameter::<()>(&credential_parameter(api.as_str())).as_str() == key
}
