//! Empties the outboxes while this node is the leader. Each portal has its own task and its own
//! backoff, so a failing receiver delays no other portal.

use std::collections::HashMap;
use std::time::Duration;

use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep};

use super::{Event, PREVIOUS_SECRET, SECRET, request};
use crate::error::Result;
use crate::records::Shop;
use crate::sales::Sales;
use crate::types::{LastError, Webhook};
use turnpike_catalog::{Edit, keys};
use turnpike_http::client::Destinations;
use turnpike_http::client::webhook::Failure;
use turnpike_observe::backoff::Backoff;
use turnpike_observe::job_failed;
use turnpike_observe::metrics::PORTAL_WEBHOOK_EVENTS;

/// Interval between checks for events. A check reads only the local catalog.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Delay after the first failure, which doubles up to the maximum.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(300);
/// Maximum delay that a receiver can request with `Retry-After`.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);
/// Number of consecutive failures after which later events are tried, in case the receiver rejects
/// only the oldest event.
const FAILURES_IN_ORDER: u32 = 5;
/// Maximum age of an event, in seconds.
const RETENTION: i64 = 3 * 86_400;
/// Maximum number of events in a portal's outbox. The oldest are dropped.
const MAX_EVENTS: u64 = 10_000;
/// Maximum number of events that one commit drops.
const DROP_BATCH: usize = 500;

/// The deliveries to one portal's webhook.
struct Courier {
    sales: Sales,
    destinations: Destinations,
    portal: String,
    /// The revision of the settings at the last attempt. A change ends the backoff.
    revision: u64,
    backoff: Backoff,
    next_attempt: Instant,
    /// The event after which the next attempt starts.
    skipped: Option<String>,
}

impl Sales {
    /// Starts a task for each portal that has events. Runs on a local task set, and never returns.
    pub(crate) async fn deliver_events(&self, destinations: Destinations) {
        let mut tasks: HashMap<String, JoinHandle<()>> = HashMap::new();
        loop {
            self.catalog.cluster().leader_tick(POLL_INTERVAL).await;
            tasks.retain(|_, task| !task.is_finished());
            for portal in self.led_portals() {
                if tasks.contains_key(&portal) || !self.has_events(&portal) {
                    continue;
                }
                let courier = Courier {
                    sales: self.clone(),
                    destinations: destinations.clone(),
                    portal: portal.clone(),
                    revision: 0,
                    backoff: Backoff::new(FIRST_DELAY, MAX_DELAY),
                    next_attempt: Instant::now(),
                    skipped: None,
                };
                tasks.insert(portal, spawn_local(courier.run()));
            }
        }
    }

    pub(crate) fn has_events(&self, portal: &str) -> bool {
        self.catalog.read(|all| all.has_at_least(&keys::portal_events::<Event>(portal), 1))
    }
}

impl Courier {
    async fn run(mut self) {
        while self.sales.catalog.cluster().leads() && self.sales.has_events(&self.portal) {
            if let Err(error) = self.step().await {
                job_failed!(
                    "portals" for &self.portal, portal = self.portal, %error,
                    "failed to update a webhook's outbox"
                );
                self.next_attempt = Instant::now() + self.backoff.pause();
                sleep(FIRST_DELAY).await;
            }
        }
    }

    async fn step(&mut self) -> Result<()> {
        let shop = self.sales.catalog.get::<Shop>(&keys::shop(&self.portal))?;
        let webhook = shop.and_then(|shop| Some((shop.revision, shop.value.settings.webhook?)));
        let Some((revision, webhook)) = webhook else {
            return self.commit(super::clear(Edit::new(), &self.portal)).await;
        };
        self.drop_old().await?;
        if std::mem::replace(&mut self.revision, revision) != revision {
            self.backoff.reset();
            (self.next_attempt, self.skipped) = (Instant::now(), None);
        }
        if webhook.is_disabled || Instant::now() < self.next_attempt {
            sleep(POLL_INTERVAL).await;
            return Ok(());
        }
        // A deposed leader must not send events that its successor delivers.
        self.sales.catalog.fresh().await?;
        let outbox = keys::portal_events::<Event>(&self.portal);
        match self.sales.page(&outbox, self.skipped.as_deref(), 1)?.items.pop() {
            Some(event) => self.attempt(&webhook, event).await,
            None => {
                self.skipped = None;
                Ok(())
            }
        }
    }

    async fn attempt(&mut self, webhook: &Webhook, event: Event) -> Result<()> {
        let now = self.sales.clock.seconds();
        let sent = match self.sales.secret(&self.portal, SECRET) {
            Ok(Some(secret)) => {
                let mut secrets = vec![secret];
                if webhook.previous_secret_expires.is_some_and(|expires| now < expires) {
                    secrets.extend(
                        self.sales.secret(&self.portal, PREVIOUS_SECRET).unwrap_or_default(),
                    );
                }
                request::post(&self.destinations, (&webhook.url, &secrets), &event, now).await
            }
            _ => Err("the secret cannot be decrypted; rotate it".into()),
        };
        let status = keys::portal_delivery_error::<LastError>(&self.portal);
        let Err(Failure { message, retry_after, status: responded }) = sent else {
            self.count("delivered", 1);
            self.backoff.reset();
            let delivered = keys::portal_event::<Event>(&self.portal, &event.id);
            return self.commit(Edit::new().discard(&delivered).discard(&status)).await;
        };
        self.count("failed", 1);
        self.next_attempt =
            Instant::now() + self.backoff.pause().max(retry_after.min(MAX_RETRY_AFTER));
        // 410 Gone: the receiver wants no more events.
        if responded == Some(410) {
            self.disable().await?;
        }
        if self.backoff.failures() >= FAILURES_IN_ORDER {
            self.skipped = Some(event.id.clone());
        }
        if self.sales.value(&status)?.is_some_and(|known| known.message == message) {
            return Ok(());
        }
        tracing::warn!(portal = self.portal, error = message, "failed to deliver a webhook event");
        // The condition fails if the webhook or the portal was removed during the attempt.
        let edit = Edit::new().require(&keys::portal_event::<Event>(&self.portal, &event.id));
        self.commit(edit.put(&status, &LastError { message, since: now })).await
    }

    /// Stops deliveries until the seller sets the webhook again, unless it has changed meanwhile.
    async fn disable(&self) -> Result<()> {
        let key = keys::shop::<Shop>(&self.portal);
        let found = self.sales.catalog.get(&key)?.filter(|found| found.revision == self.revision);
        let Some(found) = found else { return Ok(()) };
        let mut shop = found.value.clone();
        if let Some(webhook) = &mut shop.settings.webhook {
            webhook.is_disabled = true;
        }
        self.commit(Edit::new().update(&key, &found, &shop)).await
    }

    /// Drops the events that exceed the retention time or the outbox's capacity.
    async fn drop_old(&self) -> Result<()> {
        let outbox = keys::portal_events::<Event>(&self.portal);
        let excess = self.sales.catalog.read(|all| all.count(&outbox)).saturating_sub(MAX_EVENTS);
        let oldest = self.sales.clock.seconds() - RETENTION;
        let is_old = |index: u64, event: &Event| index < excess || event.created < oldest;
        if !self.sales.page(&outbox, None, 1)?.items.iter().any(|first| is_old(0, first)) {
            return Ok(());
        }
        let (mut edit, mut dropped) = (Edit::new(), 0);
        for event in self.sales.page(&outbox, None, DROP_BATCH)?.items {
            if is_old(dropped, &event) {
                edit = edit.discard(&keys::portal_event::<Event>(&self.portal, &event.id));
                dropped += 1;
            }
        }
        self.commit(edit).await?;
        tracing::warn!(portal = self.portal, dropped, "dropped undelivered webhook events");
        self.count("dropped", dropped);
        Ok(())
    }

    async fn commit(&self, edit: Edit) -> Result<()> {
        Ok(self.sales.catalog.commit(edit).await.map(drop)?)
    }

    fn count(&self, result: &'static str, events: u64) {
        let portal = self.portal.clone();
        metrics::counter!(PORTAL_WEBHOOK_EVENTS.name, "portal" => portal, "result" => result)
            .increment(events);
    }
}
