//! The webhook's outbox. An event is committed together with the change that it reports, and the
//! leader delivers it at least once.

mod delivery;
mod request;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::account::Account;
use crate::error::Result;
use crate::sales::Sales;
use turnpike_catalog::{Document, Edit, keys};
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::rest::UsagePlan;
use turnpike_observe::clock::rfc3339;

pub(crate) use request::new_secret;

/// The name of the signing secret among a portal's secrets.
pub(crate) const SECRET: &str = "webhook";

/// An event in an outbox.
#[derive(Serialize, Deserialize)]
struct Event {
    /// The `webhook-id`. IDs sort by the time of their creation.
    id: String,
    created: i64,
    body: String,
}

/// The reason why deliveries fail. A successful delivery removes it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeliveryError {
    /// The error of the last attempt, without the URL.
    pub message: String,
    /// The time since which the attempts have failed with this error, in seconds since 1970.
    pub since: i64,
}

/// The state of a portal's deliveries.
pub struct WebhookStatus {
    /// The number of events that await delivery.
    pub pending: u64,
    /// The error of the last attempt, if it failed.
    pub error: Option<DeliveryError>,
}

impl Document for Event {}
impl Document for DeliveryError {}

impl Sales {
    /// Returns the state of a portal's deliveries.
    pub fn webhook_status(&self, portal: &str) -> Result<WebhookStatus> {
        let pending = self.catalog.read(|all| all.count(&keys::portal_events::<Event>(portal)));
        Ok(WebhookStatus { pending, error: self.value(&keys::portal_delivery_error(portal))? })
    }

    /// Returns the edit that queues an event, if the portal has a webhook. `data` is an object.
    pub(crate) fn event(
        &self,
        kind: &str,
        account: &Account,
        plan: &UsagePlan,
        mut data: Value,
    ) -> Result<Edit> {
        let Account { portal, record, .. } = account;
        if self.settings(portal)?.webhook.is_none() {
            return Ok(Edit::new());
        }
        data["portalId"] = json!(portal);
        data["customer"] = json!({
            "id": record.id,
            "email": record.email,
            "emailVerified": record.owns_email,
            "name": record.name,
        });
        data["plan"] = json!({"id": plan.id, "name": plan.name});
        let (micros, created) = (self.clock.since_epoch().as_micros(), self.clock.seconds());
        let id = format!("msg_{micros:016}{}", lowercase_alphanumeric(8));
        let body = json!({"type": kind, "timestamp": rfc3339(created), "data": data}).to_string();
        Ok(Edit::new().put(&keys::portal_event(portal, &id), &Event { id, created, body }))
    }
}

/// Adds the removal of a portal's events and delivery error to an edit.
pub(crate) fn clear(edit: Edit, portal: &str) -> Edit {
    edit.discard_all(&keys::portal_events::<Event>(portal))
        .discard(&keys::portal_delivery_error::<DeliveryError>(portal))
}
