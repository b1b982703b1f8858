//! The webhook's outbox. An event is committed together with the change that it reports, and the
//! leader delivers it at least once.

mod delivery;
mod event_types;
mod request;

use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::Result;
use crate::records::{CustomerRecord, Shop};
use crate::sales::Sales;
use crate::types::{LastError, Webhook};
use turnpike_catalog::{Document, Documents, Edit, keys};
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::rest::UsagePlan;
use turnpike_observe::clock::{Clock, rfc3339};

pub(crate) use event_types::{EventType, check_filter};
pub(crate) use request::new_secret;

/// The name of the signing secret among a portal's secrets.
pub(crate) const SECRET: &str = "webhook";
/// The name of the signing secret before the last rotation.
pub(crate) const PREVIOUS_SECRET: &str = "previous-webhook";

/// The time in the ID of this node's next event is at least this, in microseconds since 1970. It
/// keeps the events of one change in order.
static NEXT_TIME: AtomicU64 = AtomicU64::new(0);

/// An event in an outbox.
#[derive(Serialize, Deserialize)]
struct Event {
    /// The `webhook-id`. IDs sort by the time of their creation.
    id: String,
    created: i64,
    body: String,
}

/// Prepares the events for a portal's webhook.
pub(crate) struct Outbox {
    portal: String,
    webhook: Option<Webhook>,
    clock: Clock,
}

/// The state of a portal's deliveries.
pub struct WebhookStatus {
    /// The number of events that await delivery.
    pub pending: u64,
    /// The error of the last attempt, if it failed.
    pub error: Option<LastError>,
}

impl Document for Event {}

impl Sales {
    /// Returns the state of a portal's deliveries.
    pub fn webhook_status(&self, portal: &str) -> Result<WebhookStatus> {
        let pending = self.catalog.read(|all| all.count(&keys::portal_events::<Event>(portal)));
        Ok(WebhookStatus { pending, error: self.value(&keys::portal_delivery_error(portal))? })
    }
}

impl Outbox {
    pub(crate) fn of(
        documents: &Documents<'_>,
        portal: &str,
        clock: &Clock,
    ) -> std::result::Result<Self, turnpike_catalog::Error> {
        let shop = documents.get(&keys::shop::<Shop>(portal))?;
        let webhook = shop.and_then(|shop| shop.value.settings.webhook);
        Ok(Self { portal: portal.to_owned(), webhook, clock: clock.clone() })
    }

    /// Returns the edit that queues an event, if the webhook wants it. `data` is an object.
    pub(crate) fn event(
        &self,
        kind: EventType,
        record: &CustomerRecord,
        plan: Option<&UsagePlan>,
        mut data: Value,
    ) -> Edit {
        let portal = &self.portal;
        if !self.webhook.as_ref().is_some_and(|it| kind.passes(it.events.as_deref())) {
            return Edit::new();
        }
        data["portalId"] = json!(portal);
        data["customer"] = json!({
            "id": record.id,
            "email": record.email,
            "emailVerified": record.owns_email,
            "name": record.name,
        });
        // Every event has these members, so that a receiver can read them before it checks the type.
        data["plan"] = json!({"id": plan.map(|it| &it.id), "name": plan.map(|it| &it.name)});
        if let Some(measure) = plan.and_then(|plan| plan.measure().unless_default()) {
            data["plan"]["counts"] = measure.into();
        }
        NEXT_TIME.fetch_max(self.clock.since_epoch().as_micros() as u64, Ordering::Relaxed);
        let micros = NEXT_TIME.fetch_add(1, Ordering::Relaxed);
        let created = self.clock.seconds();
        let id = format!("msg_{micros:016}{}", lowercase_alphanumeric(8));
        let body =
            json!({"type": kind.name(), "timestamp": rfc3339(created), "data": data}).to_string();
        Edit::new().put(&keys::portal_event(portal, &id), &Event { id, created, body })
    }
}

/// Adds the removal of a portal's events and delivery error to an edit.
pub(crate) fn clear(edit: Edit, portal: &str) -> Edit {
    edit.discard_all(&keys::portal_events::<Event>(portal))
        .discard(&keys::portal_delivery_error::<LastError>(portal))
}
