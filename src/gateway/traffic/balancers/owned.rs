//! The pools of services. They have no load balancer: a call to a pool's host goes to its targets.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Balancers;
use super::group::Group;
use turnpike_catalog::keys;
use turnpike_http::client::EndpointTls;
use turnpike_model::balancer::dns_name;
use turnpike_model::service::{BackendSecrets, PoolTls, ServicePool};

/// Keeps the targets of a service's pool under health checks. A pool that only an earlier deployment
/// calls has no claim, because its targets may have been shut down.
pub(crate) struct PoolClaim(Arc<Group>);

impl Drop for PoolClaim {
    fn drop(&mut self) {
        self.0.count_claim(-1);
    }
}

/// A pool's own TLS settings. If its secrets are missing, it accepts no target.
fn tls_of(pool: &ServicePool, secrets: &BackendSecrets) -> Option<Arc<EndpointTls>> {
    let own = pool.tls.as_ref()?;
    // After a rollback, some targets may have newer values than others.
    let [authorities, certificate, key] = PoolTls::PARTS.map(|part| {
        Vec::from_iter(
            pool.target_origins().filter_map(|it| secrets.find(PoolTls::OWNER, &it, part)),
        )
    });
    let authorities = String::from_iter(BTreeSet::from_iter(authorities));
    let [certificate, key] =
        [certificate, key].map(|all| all.first().map_or(&[][..], |it| it.as_bytes()));
    let (authorities, identity) = (
        own.has_ca.then_some(authorities.as_bytes()),
        own.has_certificate.then_some((certificate, key)),
    );
    let made = EndpointTls::of_pem(authorities, identity, !pool.is_unverified);
    Some(made.unwrap_or_else(|error| {
        tracing::error!(
            pool = pool.name,
            error,
            "a pool's TLS settings are unusable; apply its file again"
        );
        EndpointTls::distrustful()
    }))
}

impl Balancers {
    /// Claims a pool for a stage. The pool is ready before the stage is served, although the catalog
    /// reports it later.
    pub(crate) fn claim(&self, pool: &ServicePool, secrets: &BackendSecrets) -> Option<PoolClaim> {
        let name = &pool.name;
        let find = || self.0.owned.load().get(&dns_name(name)).cloned();
        let group = find().or_else(|| self.refresh_owned(name).then(find)?)?;
        group.tls.store(tls_of(pool, secrets));
        group.count_claim(1);
        self.0.changed.notify_one();
        Some(PoolClaim(group))
    }

    /// Adds, updates or removes one pool without reading the others. Returns whether the name is, or
    /// was, that of a service's pool.
    pub(super) fn refresh_owned(&self, name: &str) -> bool {
        let mut groups = self.0.groups.lock();
        let Ok(stored) = self.0.catalog.get(&keys::target_group(name)) else { return false };
        let (host, mut owned) = (dns_name(name), Arc::unwrap_or_clone(self.0.owned.load_full()));
        let former = owned.remove(&host);
        match stored.map(|it| it.value) {
            Some(document) if document.owner.is_some() => {
                let new = || Group::new(&self.0.pools, &document);
                let group = Arc::clone(groups.entry(document.arn.clone()).or_insert_with(new));
                if let Some(former) = former.filter(|it| !Arc::ptr_eq(it, &group)) {
                    groups.remove(&former.document.load().arn);
                }
                self.update(&group, document);
                owned.insert(host, group);
            }
            None if let Some(former) = former => {
                groups.remove(&former.document.load().arn);
                former.end_all_streams();
            }
            Some(_) | None => return false,
        }
        self.0.owned.store(Arc::new(owned));
        true
    }
}
