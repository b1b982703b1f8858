//! The handle, and the steps that all changes share: catch up, decide, commit, retry and settle.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::LocalBoxFuture;

use crate::audit::{Action, AuditTrail};
use crate::error::{Error, Result};
use crate::records::Shop;
use crate::types::Page;
use turnpike_catalog::{Catalog, Document, Edit, Key, Prefix, keys};
use turnpike_observe::clock::Clock;

/// Maximum number of attempts at a change that conflicts with other changes.
const MAX_ATTEMPTS: u64 = 20;
/// Number of attempts after which a change may delay the reports of usage that it conflicts with.
const ATTEMPTS_BESIDE_REPORTS: u64 = 3;
/// Default time that a change waits for all live nodes to apply it.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The customers of all portals. Cheap to clone.
#[derive(Clone)]
pub struct Sales {
    pub(crate) catalog: Catalog,
    pub(crate) clock: Clock,
    settle_timeout: Duration,
    trail: Option<Arc<AuditTrail>>,
    client_address: Option<String>,
}

/// A decision: the edit to commit, and the result for the caller.
pub(crate) struct Change<T> {
    pub(crate) edit: Edit,
    /// The audit event, if a customer can make this change.
    pub(crate) action: Option<Action>,
    pub(crate) result: T,
}

impl<T> Change<T> {
    pub(crate) fn new(edit: Edit, result: T) -> Self {
        Self { edit, action: None, result }
    }

    pub(crate) fn by(self, action: Action) -> Self {
        Self { action: Some(action), ..self }
    }
}

impl Sales {
    /// Creates a handle that writes no audit events. The admin API records the seller's calls itself.
    pub fn new(catalog: Catalog, clock: Clock) -> Self {
        Self { catalog, clock, settle_timeout: SETTLE_TIMEOUT, trail: None, client_address: None }
    }

    /// Records each change in the audit trail, with the customer as the actor. The node passes such
    /// a handle to the portal's site.
    #[must_use]
    pub fn audited(self, trail: AuditTrail) -> Self {
        Self { trail: Some(Arc::new(trail)), ..self }
    }

    /// Returns a handle for one request, whose audit events have the client's IP address.
    #[must_use]
    pub fn for_client(&self, address: impl ToString) -> Self {
        Self { client_address: Some(address.to_string()), ..self.clone() }
    }

    /// Sets the time that a change waits for all live nodes to apply it.
    #[must_use]
    pub fn settling_within(self, settle_timeout: Duration) -> Self {
        Self { settle_timeout, ..self }
    }

    pub(crate) fn value<T: Document>(&self, key: &Key<T>) -> Result<Option<T>> {
        Ok(self.catalog.get(key)?.map(|found| found.value))
    }

    /// Reads at most `limit` documents, starting after the one named `after`.
    pub(crate) fn page<T: Document>(
        &self,
        prefix: &Prefix<T>,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Page<T>> {
        let mut piece = self.catalog.read(|documents| documents.piece(prefix, after, limit + 1));
        let has_more = piece.len() > limit;
        piece.truncate(limit);
        let position = piece.last().filter(|_| has_more).map(|last| last.name().to_owned());
        let items = piece.iter().map(|document| Ok(document.read()?)).collect::<Result<_>>()?;
        Ok(Page { items, position })
    }

    /// Decrypts one of a portal's secrets.
    pub(crate) fn secret(&self, portal: &str, name: &str) -> Result<Option<String>> {
        let Some(sealed) = self.value(&keys::portal_secret(portal, name))? else { return Ok(None) };
        let secret = self.catalog.unseal(&sealed).and_then(|bytes| String::from_utf8(bytes).ok());
        secret.map(Some).ok_or_else(|| {
            Error::Conflict(format!(
                "The portal's {name} secret cannot be decrypted. Set it again."
            ))
        })
    }

    /// The portals that have sales settings or customers; none unless this node is the leader.
    pub(crate) fn led_portals(&self) -> Vec<String> {
        if !self.catalog.cluster().leads() {
            return Vec::new();
        }
        let shops = self.catalog.pick_all(&keys::shops::<Shop>());
        shops.iter().map(|shop| shop.name().to_owned()).collect()
    }

    /// Starts an edit that commits only while the portal exists.
    pub(crate) fn in_portal(&self, portal: &str) -> Result<Edit> {
        let key = keys::portal(portal);
        if !self.catalog.read(|documents| documents.exists(&key)) {
            return Err(Error::NotFound(format!("Portal {portal} does not exist.")));
        }
        Ok(Edit::new().require(&key))
    }

    /// Commits the result of `decide`, which runs again after a conflict.
    pub(crate) fn change<'a, T: 'a>(
        &'a self,
        decide: impl Fn() -> Result<Change<T>> + 'a,
    ) -> LocalBoxFuture<'a, Result<T>> {
        Box::pin(async move {
            for attempt in 1..=MAX_ATTEMPTS {
                let start = Instant::now();
                self.catalog.fresh().await?;
                let Change { edit, action, result } = decide()?;
                match self.publish(edit, action).await {
                    Err(Error::Catalog(turnpike_catalog::Error::Conflict { key }))
                        if attempt > ATTEMPTS_BESIDE_REPORTS && key.starts_with("usage/") =>
                    {
                        self.catalog.pause_reports(start.elapsed()).await;
                    }
                    Err(Error::Catalog(turnpike_catalog::Error::Conflict { .. })) => {
                        // A random pause keeps two writers from conflicting again.
                        let pause = rand::random_range(1..=5 * attempt);
                        tokio::time::sleep(Duration::from_millis(pause)).await;
                    }
                    published => return published.map(|()| result),
                }
            }
            Err(Error::Conflict("Other changes were made at the same time. Try again.".to_owned()))
        })
    }

    fn publish(&self, mut edit: Edit, action: Option<Action>) -> LocalBoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if edit.keys().next().is_none() {
                return Ok(());
            }
            if let Some((trail, action)) = self.trail.as_ref().zip(action) {
                let event =
                    trail.record(&action, &edit, &self.clock, self.client_address.as_deref());
                edit = edit.and(event);
            }
            let index = self.catalog.commit(edit).await?;
            let lagging = self.catalog.settled(index, self.settle_timeout).await.lagging;
            if !lagging.is_empty() {
                tracing::warn!(
                    ?lagging,
                    "a change was saved, but some nodes have not confirmed it"
                );
            }
            Ok(())
        })
    }
}
