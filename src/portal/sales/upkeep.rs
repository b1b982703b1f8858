//! The leader's background work: webhook deliveries, quota thresholds, and the removal of expired
//! keys and of the customers of deleted portals. An idle cluster commits nothing.

use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join};
use tokio::time::{Instant, timeout_at};

use crate::error::Result;
use crate::lifecycle::RETENTION;
use crate::records::{CustomerRecord, FormerCustomer, Shop};
use crate::sales::Sales;
use crate::thresholds::Thresholds;
use turnpike_catalog::{Edit, keys};
use turnpike_http::client::Destinations;
use turnpike_observe::job_failed;

/// Interval between rounds of checks and removals.
const INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of keys or customers that one commit deletes.
const BATCH: usize = 200;

impl Sales {
    /// Does the background work whenever this node is the leader. The future must run on a local
    /// task set, and never completes.
    pub fn run(self, destinations: Destinations) -> LocalBoxFuture<'static, ()> {
        Box::pin(async move {
            let upkeep = async {
                loop {
                    self.catalog.cluster().leader_tick(INTERVAL).await;
                    self.lead().await;
                }
            };
            let ((), ()) = join(self.deliver_events(destinations), upkeep).await;
        })
    }

    /// Returns when this node has nothing to lead, or has missed changes.
    async fn lead(&self) {
        if self.led_portals().is_empty() {
            return;
        }
        let mut changes = self.catalog.watch(self.catalog.read(|documents| documents.index()));
        let mut thresholds = Thresholds::default();
        while !self.led_portals().is_empty() {
            if let Err(error) = thresholds.check(self).await {
                job_failed!(
                    "portals", %error,
                    "failed to check quota thresholds of portals; retrying"
                );
            }
            if let Err(error) = self.delete_expired_keys().await {
                job_failed!(
                    "portals", %error,
                    "failed to delete expired keys of portals; retrying"
                );
            }
            if let Err(error) = self.close_shops().await {
                job_failed!(
                    "portals", %error,
                    "failed to remove deleted customers of portals; retrying"
                );
            }
            if let Err(error) = self.forget_customers().await {
                job_failed!(
                    "portals", %error,
                    "failed to remove old billing records of portals; retrying"
                );
            }
            let deadline = Instant::now() + INTERVAL;
            while let Ok(changed) = timeout_at(deadline, changes.next()).await {
                let Ok(changed) = changed else { return };
                changed.keys.iter().for_each(|changed| thresholds.note(&changed.key));
                if Instant::now() >= deadline {
                    break;
                }
            }
        }
    }

    /// An unreadable entry is reported, and does not block the later ones.
    async fn delete_expired_keys(&self) -> Result<()> {
        let mut result = Ok(());
        let mut edit = Edit::new();
        for entry in self.catalog.read(|all| all.piece(&keys::key_expiries(), None, BATCH)) {
            let expires = keys::parse_key_expiry(entry.name()).unwrap_or_default();
            if expires > self.clock.seconds() {
                break;
            }
            let deletion = || -> Result<Edit> {
                let id = entry.read()?;
                let key = self.catalog.get(&keys::api_key(&id))?;
                let edit = key.map(|key| self.catalog.delete_api_key(&key)).transpose()?;
                Ok(edit.unwrap_or_default().discard(&keys::key_expiry(expires, &id)))
            };
            match deletion() {
                Ok(deletion) => edit = edit.and(deletion),
                Err(error) => result = Err(error),
            }
        }
        if edit.keys().next().is_some() {
            self.catalog.commit(edit).await?;
        }
        result
    }

    /// Removes the records of customers whose deletion is older than the retention time.
    async fn forget_customers(&self) -> Result<()> {
        for portal in self.led_portals() {
            let oldest = self.page::<FormerCustomer>(&keys::former_customers(&portal), None, 1)?;
            for former in oldest.items {
                if self.clock.seconds() - former.deleted > RETENTION {
                    let key = keys::former_customer::<FormerCustomer>(&portal, &former.name());
                    self.catalog.commit(Edit::new().discard(&key)).await?;
                }
            }
        }
        Ok(())
    }

    /// Deletes the customers of deleted portals, and then the portals' remaining documents.
    async fn close_shops(&self) -> Result<()> {
        for portal in self.led_portals().iter().filter(|portal| self.in_portal(portal).is_err()) {
            let customers = keys::portal_customers::<CustomerRecord>(portal);
            let (page, mut edit) = (self.page(&customers, None, BATCH)?, Edit::new());
            for record in &page.items {
                edit = edit.and(self.deletion(self.account(portal, &record.id)?)?);
            }
            if page.items.is_empty() {
                // The billing system must still learn that the subscriptions have ended.
                if self.has_events(portal) {
                    continue;
                }
                let shop = keys::shop::<Shop>(portal);
                edit = edit
                    .discard_below(&shop)
                    .discard(&shop)
                    .discard_all(&keys::portal_secrets(portal));
            }
            self.catalog.commit(edit).await?;
        }
        Ok(())
    }
}
