//! Stores a service's credentials, each for the origins that may get it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::found::Found;
use crate::staged::Staged;
use turnpike_api_file::{SettingDifference, WantedApi};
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
        let value = stored.find(&origins, &header)?.value.clone();
        Some(BackendSecret { origins: Some(origins), header: Some(header), value })
    });
    Ok(BackendSecrets(bound.collect()))
}

/// Stores the file's credentials before those that earlier deployments need. Returns the rotations.
pub(crate) async fn write(
    staged: &Staged<'_>,
    (wanted, values): (&WantedApi, &BTreeMap<String, String>),
    record: &ServiceRecord,
    before: &BackendSecrets,
) -> Result<Vec<SettingDifference>, Error> {
    let (mut all, mut differences) = (Vec::new(), Vec::new());
    for credential in wanted.file.credentials() {
        let Some((value, origins)) =
            values.get(credential.route).zip(wanted.credential_origins.get(credential.route))
        else {
            continue;
        };
        let known = origins
            .iter()
            .filter_map(|it| before.find(&[it.clone()].into(), credential.header))
            .next();
        let known = before.find(origins, credential.header).or(known);
        if known.is_none_or(|it| it.value != *value) {
            let [old, new] =
                [known.map(|_| "****"), Some(known.map_or("****", |_| "another value"))];
            differences.push(SettingDifference::new(
                credential.keys().join("."),
                old.map(Into::into),
                new.map(Into::into),
            ));
        }
        all.push(BackendSecret {
            origins: Some(origins.clone()),
            header: Some(credential.header.to_owned()),
            value: value.clone(),
        });
    }
    // A route's own credential precedes one for a pool that includes its servers.
    all.sort_by_key(|it| it.origins.as_ref().map(BTreeSet::len));
    let (new, used) = (BackendSecrets(all), Vec::from_iter(record.backends.values()));
    let is_needed = |it: &&BackendSecret| {
        it.origins.as_ref().zip(it.header.as_ref()).is_some_and(|(origins, header)| {
            new.find(origins, header).is_none()
                && used.iter().any(|backends| !origins.is_disjoint(backends))
        })
    };
    let after =
        BackendSecrets(new.0.iter().chain(before.0.iter().filter(is_needed)).cloned().collect());
    let (catalog, key) = (&staged.control.catalog, keys::service_credentials(&record.api));
    if after != catalog.backend_secrets(&record.api, &record.stage)? {
        staged
            .edit(Edit::new().put(&key, &catalog.seal(json!(after).to_string().as_bytes())))
            .await?;
    }
    Ok(differences)
}
