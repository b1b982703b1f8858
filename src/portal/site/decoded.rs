//! The sites that a node keeps decoded, within one limit for all portals.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::directory::Served;
use crate::host::Host;
use crate::site::Site;
use turnpike_catalog::{Catalog, keys};
use turnpike_observe::process;

/// The sites may take this fraction of the node's memory.
const SHARE: u64 = 8;
/// The limit in bytes where the system does not report its memory.
const USUAL_LIMIT: u64 = 128 << 20;

/// Decoded sites. The site in use is kept even if it exceeds the limit.
pub(crate) struct DecodedSites {
    limit: u64,
    /// The one that was used last is at the end.
    sites: Mutex<Vec<(Weak<Served>, Arc<Site>)>>,
    /// Decoding takes several times the memory of its result, so one site is decoded at a time.
    turn: tokio::sync::Mutex<()>,
}

impl DecodedSites {
    pub(crate) fn new() -> Self {
        let limit = process::memory().map_or(USUAL_LIMIT, |memory| memory / SHARE);
        Self { limit, sites: Mutex::default(), turn: tokio::sync::Mutex::default() }
    }

    /// The site of a release, which a helper thread decodes if necessary. Returns `None` if the
    /// publication was removed or is damaged.
    pub(crate) async fn get(
        &self,
        served: &Arc<Served>,
        catalog: &Catalog,
        host: &dyn Host,
    ) -> Option<Arc<Site>> {
        if let Some(site) = self.kept(served) {
            return Some(site);
        }
        let _turn = self.turn.lock().await;
        if let Some(site) = self.kept(served) {
            return Some(site);
        }
        let key = keys::portal_publication(&served.portal, served.slot);
        let (encoded, portal) = (catalog.read(|it| it.pick(&key))?, served.portal.clone());
        let decode = move || encoded.read().map(|publication| Site::new(portal, publication));
        let site = tokio::task::spawn_blocking(decode).await.ok()?;
        let site =
            site.inspect_err(|error| tracing::error!(%error, "failed to read a portal's site"));
        let mut site = site.ok()?;
        // The node's public URL may have changed since the publication.
        for stage in site.publication.products.iter_mut().flat_map(|product| &mut product.stages) {
            if let Some((url, shown)) =
                host.url(stage).zip(stage.document.pointer_mut("/servers/0/url"))
            {
                *shown = url.into();
            }
        }
        self.sites.lock().push((Arc::downgrade(served), Arc::new(site)));
        self.kept(served)
    }

    /// Finds a site, and drops those that are no longer served or no longer fit.
    fn kept(&self, served: &Arc<Served>) -> Option<Arc<Site>> {
        let mut sites = self.sites.lock();
        sites.retain(|(served, _)| served.strong_count() > 0);
        let at = sites.iter().position(|(it, _)| it.as_ptr() == Arc::as_ptr(served))?;
        sites[at..].rotate_left(1);
        while sites.len() > 1
            && sites.iter().map(|(_, site)| site.memory()).sum::<u64>() > self.limit
        {
            sites.remove(0);
        }
        sites.last().map(|(_, site)| Arc::clone(site))
    }
}
