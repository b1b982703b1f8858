//! Finds the site of a host name without a lock.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;

use turnpike_catalog::{Catalog, ChangeListener, Documents, Error, keys};
use turnpike_model::portal_site::{Release, Slot, parse_default_host};

/// The sites that a node serves. Clones share their contents.
#[derive(Clone)]
pub struct Directory(Arc<Inner>);

struct Inner {
    catalog: Catalog,
    /// Spares API requests the lookup in a cluster without portals.
    has_portals: AtomicBool,
    hosts: ArcSwap<Hosts>,
}

/// There are few portals, so comparing names costs an API request less than hashing its host.
#[derive(Default)]
struct Hosts {
    /// The IDs of all portals, published or not.
    portals: Vec<String>,
    /// The IDs of the portals behind a proxy that terminates TLS without reporting it.
    behind_tls_proxy: Vec<String>,
    sites: Vec<Arc<Served>>,
}

/// A release that the node serves.
pub(crate) struct Served {
    pub(crate) portal: String,
    pub(crate) slot: Slot,
    pub(crate) release: Release,
}

/// A host name that belongs to a portal. The name may have no site, for example while the portal is
/// disabled.
pub struct Address(pub(crate) Option<Arc<Served>>);

impl Directory {
    /// Reads the portals of a catalog. The directory follows changes as a [`ChangeListener`].
    pub fn new(catalog: Catalog) -> Self {
        let inner =
            Inner { catalog, has_portals: AtomicBool::new(false), hosts: ArcSwap::default() };
        let directory = Self(Arc::new(inner));
        directory.reload();
        directory
    }

    /// Looks up a host, given without its port. Returns `None` if no portal has the name.
    #[inline]
    pub fn find(&self, host: &str) -> Option<Address> {
        if self.0.has_portals.load(Ordering::Acquire) { self.look_up(host) } else { None }
    }

    /// Whether a request for this address counts as HTTPS if it states no scheme.
    pub fn has_tls_proxy(&self, address: &Address) -> bool {
        let hosts = self.0.hosts.load();
        address.0.as_ref().is_some_and(|site| hosts.behind_tls_proxy.contains(&site.portal))
    }

    fn look_up(&self, host: &str) -> Option<Address> {
        let host = host.strip_suffix('.').unwrap_or(host);
        let host = match host.bytes().any(|byte| byte.is_ascii_uppercase()) {
            true => Cow::Owned(host.to_ascii_lowercase()),
            false => Cow::Borrowed(host),
        };
        let hosts = self.0.hosts.load();
        let mut sites = hosts.sites.iter();
        if let Some(site) = sites.clone().find(|it| it.release.domain.as_deref() == Some(&*host)) {
            return Some(Address(Some(Arc::clone(site))));
        }
        let (portal, slot) = parse_default_host(&host)?;
        let site = sites.find(|it| it.portal == portal && it.slot == slot);
        let site = site.filter(|it| it.release.domain.is_none());
        hosts.portals.iter().any(|id| id == portal).then(|| Address(site.cloned()))
    }

    /// Reads all sites. A release that has not changed stays the same value, and so stays decoded.
    fn read(&self, documents: &Documents<'_>) -> Result<Hosts, Error> {
        let previous = self.0.hosts.load();
        let known: HashMap<_, _> = previous.sites.iter().map(|it| (&it.release.id, it)).collect();
        let mut hosts = Hosts::default();
        for portal in documents.list(&keys::portals())?.into_iter().map(|it| it.value) {
            // A disabled portal may still have a stored site, which must not be served.
            let live = portal.is_published.then_some(Slot::Live);
            for slot in live.into_iter().chain([Slot::Preview]) {
                let state = documents.get(&keys::portal_site(&portal.id, slot))?;
                let Some(release) = state.and_then(|it| it.value.release) else { continue };
                let kept = known.get(&release.id).map(|served| Arc::clone(served));
                let portal = portal.id.clone();
                hosts
                    .sites
                    .push(kept.unwrap_or_else(|| Arc::new(Served { portal, slot, release })));
            }
            hosts.behind_tls_proxy.extend(portal.has_tls_proxy().then(|| portal.id.clone()));
            hosts.portals.push(portal.id);
        }
        Ok(hosts)
    }
}

impl ChangeListener for Directory {
    fn changed(&self, key: &str) {
        if keys::is_of_portal_site(key) {
            self.reload();
        }
    }

    fn reload(&self) {
        match self.0.catalog.read(|documents| self.read(documents)) {
            Ok(hosts) => {
                let has_portals = !hosts.portals.is_empty();
                self.0.hosts.store(Arc::new(hosts));
                self.0.has_portals.store(has_portals, Ordering::Release);
            }
            Err(error) => tracing::error!(%error, "failed to read the portals"),
        }
    }
}

impl Address {
    /// The portal, the slot and the custom domain name of the site, if the name has one.
    pub fn site(&self) -> Option<(&str, Slot, Option<&str>)> {
        self.0.as_ref().map(|it| (it.portal.as_str(), it.slot, it.release.domain.as_deref()))
    }
}
