//! Stores a service's credentials and TLS keys, each for the origins that may get it.

use std::collections::BTreeSet;

use serde_json::json;

use crate::found::Found;
use crate::staged::Staged;
use turnpike_api_file::{SecretUse, SettingDifference, WantedApi};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::service::{BackendSecret, BackendSecrets, ServiceRecord};

/// The stored credentials of an API, each bound to the servers that get it.
pub(crate) fn read(staged: &Staged<'_>, found: &Found) -> Result<BackendSecrets, Error> {
    let stored = staged.control.catalog.backend_secrets(&found.api.id, &found.stage.name)?;
    if found.takeover.is_none() {
        return Ok(stored);
    }
    let routes = found.served.routes.values();
    let used: BTreeSet<_> =
        routes.filter_map(|it| Some((it.credential_header.clone()?, &it.backend))).collect();
    let bound = used.into_iter().filter_map(|(header, url)| {
        let origins = found.served.origins_of(url);
        let value = stored.find("", origins.first()?, &header)?.to_owned();
        Some(BackendSecret {
            origins: Some(origins),
            header: Some(header),
            owner: String::new(),
            value,
        })
    });
    Ok(BackendSecrets(bound.collect()))
}

/// Stores the file's credentials before those that earlier deployments need. Returns the rotations.
pub(crate) async fn write(
    staged: &Staged<'_>,
    wanted: &WantedApi,
    record: &ServiceRecord,
    before: &BackendSecrets,
) -> Result<Vec<SettingDifference>, Error> {
    let (mut all, mut differences) = (Vec::new(), Vec::new());
    for SecretUse { setting, owner, name, origins } in &wanted.secrets {
        let Some(value) = wanted.inputs.get(setting) else { continue };
        let mut known = origins.iter().filter_map(|it| before.find(owner, it, name));
        let change = match known.clone().next() {
            None => Some((None, "****")),
            Some(_) => {
                known.any(|it| it != value).then(|| (Some("****".to_owned()), "another value"))
            }
        };
        differences.extend(
            change.map(|(old, new)| SettingDifference::new(setting, old, Some(new.to_owned()))),
        );
        let (origins, header) = (Some(origins.clone()), Some(name.clone()));
        all.push(BackendSecret { origins, header, owner: owner.clone(), value: value.clone() });
    }
    let mut after = BackendSecrets(all);
    after.keep(before, |owner, origin| {
        let recipient = ServiceRecord::recipient(owner, origin);
        record.backends.values().any(|it| it.contains(&recipient))
    });
    let (catalog, key) = (&staged.control.catalog, keys::service_credentials(&record.api));
    if after != catalog.backend_secrets(&record.api, &record.stage)? {
        staged
            .edit(Edit::new().put(&key, &catalog.seal(json!(after).to_string().as_bytes())))
            .await?;
    }
    Ok(differences)
}
