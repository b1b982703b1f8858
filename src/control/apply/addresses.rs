//! A service's own addresses at domain names. [`crate::hosts`] has what the services there share.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::staged::Staged;
use turnpike_api_file::{SettingDifference, WantedApi, digest};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::rest::BasePathMapping;
use turnpike_model::service::{ServiceAddress, ServiceRecord};
use turnpike_model::waf::Association;

/// Gives a record its new addresses, and frees the others, so that another service can take them.
pub(crate) async fn leave(
    staged: &Staged<'_>,
    record: &mut ServiceRecord,
    wanted: Vec<ServiceAddress>,
) -> Result<(), Error> {
    for ServiceAddress { host, prefix } in record.addresses.iter().filter(|it| !wanted.contains(it))
    {
        let key = keys::base_path_mapping(host, prefix);
        if let Some(found) = staged.get(&key)?.filter(|it| it.value.api == record.api) {
            staged
                .edit(Edit::new().delete(&key, &found).discard(&keys::mapping_of_api(&found.value)))
                .await?;
        }
    }
    record.addresses = wanted;
    Ok(())
}

/// Leads a free address to a service.
pub(crate) async fn take(
    staged: &Staged<'_>,
    record: &ServiceRecord,
    ServiceAddress { host, prefix }: &ServiceAddress,
) -> Result<BasePathMapping, Error> {
    let mapping = BasePathMapping {
        id: Some(lowercase_alphanumeric(BasePathMapping::ID_LENGTH)),
        domain: host.clone(),
        base_path: prefix.clone(),
        api: record.api.clone(),
        stage: Some(record.stage.clone()),
    };
    let edit = Edit::new().create(&keys::base_path_mapping(host, prefix), &mapping);
    staged.edit(edit.put(&keys::mapping_of_api(&mapping), &mapping)).await?;
    Ok(mapping)
}

/// Gives a renamed stage the domain names and the web ACL of the former one.
pub(crate) async fn follow_stage(staged: &Staged<'_>, record: &ServiceRecord) -> Result<(), Error> {
    let (Some(former), ServiceRecord { api, stage, .. }) = (&record.former_stage, record) else {
        return Ok(());
    };
    for mapping in staged.control.catalog.values(&keys::mappings_of_api(api))? {
        let path = format!("/v2/domainnames/{}/apimappings/{}", mapping.domain, mapping.id());
        staged.call("PATCH", &path, json!({"stage": stage})).await?;
    }
    let Some(association) = staged.value(&keys::waf_association(api, former))? else {
        return Ok(());
    };
    let moved = Association { stage: stage.clone(), ..association };
    staged.edit(Edit::new().put(&keys::waf_association(api, stage), &moved)).await
}

/// The authorities whose clients may call a host, in PEM, if it requires certificates.
pub(crate) fn clients_of(staged: &Staged<'_>, host: &str) -> Result<Option<String>, Error> {
    let is_mutual =
        staged.value(&keys::domain_name(host))?.is_some_and(|it| it.mutual_tls.is_some());
    let store = is_mutual.then(|| staged.value(&keys::domain_trust_store(host))).transpose()?;
    Ok(store.map(|it| it.map(|it| it.pem).unwrap_or_default()))
}

/// The change of the authorities whose clients may call a service, also by a move to another host.
pub(crate) fn clients(
    staged: &Staged<'_>,
    wanted: &WantedApi,
    before: &ServiceRecord,
) -> Result<Option<SettingDifference>, Error> {
    let (mut old, mut new) = (BTreeSet::new(), BTreeSet::new());
    for mapping in staged.control.catalog.values(&keys::mappings_of_api(&before.api))? {
        if before
            .addresses
            .iter()
            .chain(wanted.file.addresses())
            .any(|it| it.host == mapping.domain)
        {
            old.extend(clients_of(staged, &mapping.domain)?);
        }
    }
    for host in wanted.hosts().filter(|it| it.needs_clients == Some(true)) {
        // A diff may lack the file.
        new.insert(
            host.clients.map(str::to_owned).or(clients_of(staged, host.name)?).unwrap_or_default(),
        );
    }
    let [old, new] =
        [old, new].map(|all| (!all.is_empty()).then(|| format!("file {}", digest(&all, 8))));
    Ok((old != new).then(|| SettingDifference::new("domain.clients", old, new)))
}

/// The value of `domain` with some items.
pub(crate) fn written(mut items: Vec<Value>) -> Option<Value> {
    if items.len() > 1 { Some(items.into()) } else { items.pop() }
}
