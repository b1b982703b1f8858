//! The domain names of services. A host belongs to all services there, and goes with the last of them.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::{Value, json};

use crate::messages::Review;
use crate::rights::Rights;
use crate::staged::{Staged, base_name};
use crate::{addresses, certificates};
use turnpike_api_file::{HostSettings, SettingDifference, WantedApi, digest};
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_model::arn::certificate_id;
use turnpike_model::certificate::TrustStore;
use turnpike_model::http::FileOwner;
use turnpike_model::id::ApiId;
use turnpike_model::rest::{BasePathMapping, DomainName, MutualTls, RoutingMode};
use turnpike_model::service::{ServiceAddress, ServiceHost, ServiceRecord};

/// Maximum number of addresses at a host.
const MAX_ADDRESSES: usize = 1000;

/// A service of an apply, whose record has its new addresses.
pub(crate) struct Tenant<'a> {
    pub(crate) wanted: &'a WantedApi,
    pub(crate) record: &'a ServiceRecord,
    pub(crate) review: &'a mut Review,
}

/// One host during an apply.
struct Host<'a> {
    staged: &'a Staged<'a>,
    rights: Rights<'a>,
    settings: HostSettings<'a>,
    /// The APIs of the apply, and whether each is new.
    applied: &'a HashMap<ApiId, bool>,
    mappings: Vec<BasePathMapping>,
}

/// Gives the services their hosts and addresses. `former` has the hosts that the apply's services, also
/// the pruned ones, have had before.
pub(crate) async fn write(
    staged: &Staged<'_>,
    rights: Rights<'_>,
    tenants: &mut [Tenant<'_>],
    former: &HashSet<String>,
) -> Result<(), Error> {
    let applied =
        tenants.iter().map(|it| (it.record.api.clone(), it.review.api.is_none())).collect();
    let mut hosts = BTreeMap::<_, (_, Vec<_>)>::new();
    for (index, wanted) in tenants.iter().map(|it| it.wanted).enumerate() {
        for (address, settings) in wanted.file.addresses().zip(wanted.hosts()) {
            hosts.entry(settings.name).or_insert((settings, Vec::new())).1.push((index, address));
        }
    }
    for (name, (settings, places)) in &hosts {
        staged.rely_on_all(&keys::base_path_mappings(name)).await?;
        let mappings = staged.control.catalog.values(&keys::base_path_mappings(name))?;
        let mut host = Host { staged, rights, settings: *settings, applied: &applied, mappings };
        let first = &mut tenants[places[0].0];
        let before = staged.value(&keys::service_host(name))?;
        let mut own = match &before {
            Some(own) => own.clone(),
            None => host.claim(former.contains(*name)).await?,
        };
        host.configure(&mut own, first).await?;
        store(staged, name, before.as_ref(), Some((&own, base_name(&first.wanted.file_name))))
            .await?;
        for (index, address) in places {
            host.admit(&mut tenants[*index], address).await?;
        }
    }
    for name in former.iter().filter(|it| !hosts.contains_key(it.as_str())) {
        release(staged, name).await?;
    }
    Ok(())
}

/// The service whose file has the address of a mapping.
fn service_at(staged: &Staged<'_>, mapping: &BasePathMapping) -> Result<Option<String>, Error> {
    let Some(api) = staged.value(&keys::api(&mapping.api))?.filter(|it| it.file.is_some()) else {
        return Ok(None);
    };
    let record = staged.value(&keys::service(&api.name))?;
    Ok(record.filter(|it| it.addresses.contains(&address_of(mapping))).map(|_| api.name))
}

fn address_of(mapping: &BasePathMapping) -> ServiceAddress {
    ServiceAddress { host: mapping.domain.clone(), prefix: mapping.base_path.clone() }
}

impl Host<'_> {
    fn others(&self) -> impl Iterator<Item = &BasePathMapping> {
        self.mappings.iter().filter(|it| !self.applied.contains_key(&it.api))
    }

    /// What a mapping leads to.
    fn label(&self, mapping: &BasePathMapping) -> Result<String, Error> {
        let api = self.staged.value(&keys::api(&mapping.api))?.filter(|it| it.file.is_some());
        Ok(api.map_or(format!("the API {}", mapping.api), |it| format!("the service {}", it.name)))
    }

    /// Creates the domain name, or takes one that leads to a service of the apply. `was_own` is true if
    /// a stack of an earlier release has made it for such a service.
    async fn claim(&self, was_own: bool) -> Result<ServiceHost, Error> {
        let Self { staged, rights, settings: HostSettings { name, .. }, .. } = *self;
        let Some(domain) = staged.value(&keys::domain_name(name))? else {
            // The new name takes its requests from a wildcard that covers it.
            let wildcard = format!("*.{}", name.split_once('.').map_or("", |it| it.1));
            if let Some(found) =
                staged.value(&keys::domain_name(&wildcard))?.filter(|_| rights.commits)
            {
                rights.change(&format!("/domainnames/{wildcard}"), &found.tags)?;
            }
            let body = json!({"domainName": name, "domainNameConfigurations": [certificates::configuration(None)]});
            return staged
                .call("POST", "/v2/domainnames", body)
                .await
                .map(|_| ServiceHost::default());
        };
        let others = self.others().count();
        if !was_own && others == self.mappings.len()
            || domain.routing_mode != RoutingMode::BasePathMappingOnly
        {
            return Err(Error::conflict(format!(
                "The domain name {name} exists already, and no file has made it. Use another one, or remove it."
            )));
        } else if others > 0 {
            rights.change(&format!("/domainnames/{name}"), &domain.tags)?;
        }
        let stored = certificates::stored(staged, domain.certificate_arns().next())?;
        let is_adopted =
            was_own || stored == certificates::wanted(&self.settings, stored.as_deref());
        Ok(adopted(&domain, is_adopted && stored.is_some()))
    }

    /// Gives the host the files' certificate and clients, unless that would change them for another service.
    async fn configure(&self, own: &mut ServiceHost, first: &mut Tenant<'_>) -> Result<(), Error> {
        let Self { staged, settings, .. } = *self;
        let (name, before) =
            (settings.name, certificates::stored(staged, own.certificate.as_deref())?);
        let (after, trusted) = (
            certificates::wanted(&settings, before.as_deref()),
            addresses::clients_of(staged, name)?,
        );
        let clients = (settings.needs_clients == Some(true))
            .then(|| settings.clients.or(trusted.as_deref()).unwrap_or_default());
        let is_retry = before
            .as_ref()
            .zip(after.as_ref())
            .is_some_and(|it| it.0.starts_with(certificates::ACME) && it.1 == certificates::ACME);
        let changed = [
            ("certificate", before != after && !is_retry),
            ("clients", trusted.as_deref() != clients),
        ];
        if let Some((setting, _)) = changed.into_iter().find(|it| it.1) {
            for mapping in self.others() {
                // A new certificate harms no API that was mapped by hand, whereas other clients would.
                if setting == "clients" || changed[1].1 || service_at(staged, mapping)?.is_some() {
                    let problem = format!(
                        "{} has {name} with another setting of {setting}, which belongs to the host; use the same, or apply the files of all its services together",
                        self.label(mapping)?
                    );
                    return Err(Error::conflict(
                        first.wanted.error(&["domain"], problem).to_string(),
                    ));
                }
            }
        }
        if before != after {
            certificates::replace(staged, &settings, own).await?;
            first.review.differences.push(SettingDifference::new(
                "domain.certificate",
                before,
                after,
            ));
        }
        if trusted.as_deref() != clients { trust(staged, name, clients).await } else { Ok(()) }
    }

    /// Gives a service an address, and notes whose requests it takes.
    async fn admit(
        &mut self,
        Tenant { wanted, record, review }: &mut Tenant<'_>,
        address: &ServiceAddress,
    ) -> Result<(), Error> {
        let conflict =
            |problem: String| Error::conflict(wanted.error(&["domain"], problem).to_string());
        match self.mappings.iter().find(|it| it.base_path.eq_ignore_ascii_case(&address.prefix)) {
            Some(it)
                if it.api == record.api && it.base_path == address.prefix && it.stage.is_some() =>
            {
                return Ok(());
            }
            Some(it) => {
                return Err(conflict(format!(
                    "{address} belongs to {}; use another prefix, or remove it there",
                    self.label(it)?
                )));
            }
            None if self.mappings.len() >= MAX_ADDRESSES => {
                return Err(conflict(format!(
                    "a host can have {MAX_ADDRESSES} addresses; use another host"
                )));
            }
            None => {}
        }
        let is_shared = address.host == ServiceAddress::ANY_HOST || self.others().next().is_some();
        if self.rights.commits && is_shared {
            self.rights.apply(&format!("/domains/{}", address.host))?;
        }
        let older = || {
            self.mappings
                .iter()
                .filter(|it| it.api != record.api && self.applied.get(&it.api) != Some(&true))
        };
        let above = older().filter(|it| address_of(it).rest_of(address).is_some());
        if let Some(above) = above.max_by_key(|it| it.base_path.len()) {
            review
                .notes
                .push(format!("the requests for {address} no longer go to {}", self.label(above)?));
            review.only_adds = false;
        }
        if let Some(below) = self.others().find(|it| address.rest_of(&address_of(it)).is_some()) {
            review.notes.push(format!(
                "longer prefixes keep their requests, such as {} of {}",
                address_of(below),
                self.label(below)?
            ));
        }
        self.mappings.push(addresses::take(self.staged, record, address).await?);
        Ok(())
    }
}

fn adopted(domain: &DomainName, with_certificate: bool) -> ServiceHost {
    let certificate =
        domain.certificate_arns().next().filter(|_| with_certificate).map(str::to_owned);
    ServiceHost { certificate, ..ServiceHost::default() }
}

/// Sets the authorities whose clients may call a host.
async fn trust(staged: &Staged<'_>, name: &str, clients: Option<&str>) -> Result<(), Error> {
    let (key, store) = (keys::domain_name(name), keys::domain_trust_store(name));
    let version = digest(&clients, 16);
    match clients {
        Some(pem) => {
            staged
                .write(&store, &TrustStore { pem: pem.to_owned(), version: version.clone() })
                .await?
        }
        None => staged.remove(&store).await?,
    }
    let mutual_tls = clients.map(|_| MutualTls {
        truststore_uri: format!("s3://_turnpike/files/{name}"),
        truststore_version: Some(version),
        warnings: Vec::new(),
    });
    staged.write(&key, &DomainName { mutual_tls, ..staged.require(&key)? }).await
}

/// Writes or removes a host's record, and locks its documents in the name of a file.
async fn store(
    staged: &Staged<'_>,
    name: &str,
    before: Option<&ServiceHost>,
    after: Option<(&ServiceHost, &str)>,
) -> Result<(), Error> {
    let locks = |own: &ServiceHost| {
        let certificate =
            own.certificate.as_deref().and_then(certificate_id).map(keys::certificate);
        let all = [
            Some(keys::domain_name(name).as_str().to_owned()),
            certificate.map(|it| it.as_str().to_owned()),
        ];
        Vec::from_iter(all.into_iter().flatten())
    };
    let now = after.map(|it| locks(it.0)).unwrap_or_default();
    for key in before.into_iter().flat_map(locks).filter(|it| !now.contains(it)) {
        staged.remove(&keys::file_owner(&key)).await?;
    }
    let Some((own, file)) = after else { return staged.remove(&keys::service_host(name)).await };
    for key in now.iter().map(|it| keys::file_owner(it)) {
        if before != Some(own) || staged.get(&key)?.is_none() {
            staged
                .write(&key, &FileOwner { service: String::new(), file: file.to_owned() })
                .await?;
        }
    }
    staged.write(&keys::service_host(name), own).await
}

/// Deletes a host that no service has anymore. It stays, unlocked, for the mappings that were made by hand.
pub(crate) async fn release(staged: &Staged<'_>, name: &str) -> Result<(), Error> {
    staged.rely_on_all(&keys::base_path_mappings(name)).await?;
    let mappings = staged.control.catalog.values(&keys::base_path_mappings(name))?;
    for mapping in &mappings {
        if service_at(staged, mapping)?.is_some() {
            return Ok(());
        }
    }
    let before = staged.value(&keys::service_host(name))?;
    store(staged, name, before.as_ref(), None).await?;
    let Some(domain) = staged.value(&keys::domain_name(name))?.filter(|_| mappings.is_empty())
    else {
        return Ok(());
    };
    let own = before.unwrap_or_else(|| adopted(&domain, true));
    staged.call("DELETE", &format!("/v2/domainnames/{name}"), Value::Null).await?;
    certificates::delete(staged, own.certificate).await?;
    certificates::delete(staged, own.former_certificate).await
}

/// The value of `domain` for an export.
pub(crate) fn setting(staged: &Staged<'_>, record: &ServiceRecord) -> Result<Option<Value>, Error> {
    let mut all = Vec::new();
    for address @ ServiceAddress { host, .. } in &record.addresses {
        let own = staged.value(&keys::service_host(host))?;
        let domain = staged.require(&keys::domain_name(host))?;
        let (own, mut item) =
            (own.unwrap_or_else(|| adopted(&domain, true)), json!({"name": address.to_string()}));
        match certificates::stored(staged, own.certificate.as_deref())? {
            None => item["tls"] = json!(false),
            Some(it) if it.starts_with(certificates::ACME) => {}
            Some(_) => {
                [item["certificate"], item["key"]] =
                    ["pem", "key"].map(|it| json!(format!("{host}.{it}")))
            }
        }
        if domain.mutual_tls.is_some() {
            item["clients"] = json!(format!("{host}.clients.pem"));
        }
        all.push(if item.as_object().is_some_and(|it| it.len() == 1) {
            item["name"].take()
        } else {
            item
        });
    }
    Ok(addresses::written(all))
}
