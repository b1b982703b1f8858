//! Gives an API key a new value (docs/usage-plans.md#replace-a-key). The key keeps its ID, and with it
//! its plans, its limits and its usage.

use serde::Deserialize;

use super::api_key_values::unreadable;
use super::tagging::Shown;
use super::{Target, api_keys};
use turnpike_catalog::{Edit, beyond_budget, keys};
use turnpike_control::wire::{Answer, Call, Error, Input};
use turnpike_control::{Control, retry_on_conflict};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::{ApiKey, FormerValue, HolderValue};

const DAY: u32 = 86_400;
/// Maximum grace period, in seconds.
const MAX_GRACE: u32 = 90 * DAY;
/// Maximum number of a key's former values that work at one time.
const MAX_FORMER_VALUES: usize = 10;

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Rotation {
    grace_seconds: Option<u32>,
}

/// Replaces a key's value, and responds with the key and the new value.
pub async fn rotate_api_key(control: &Control, call: &Call, key: &str) -> Result<Answer, Error> {
    let rotation = match call.body.trim_ascii() {
        [] => Ok(Rotation::default()),
        body => serde_json::from_slice(body),
    };
    let malformed = |_| Error::bad_request("Expected JSON with only graceSeconds, a whole number.");
    let grace = rotation.map_err(malformed)?.grace_seconds.unwrap_or(DAY);
    if grace > MAX_GRACE {
        return Err(Error::bad_request("A grace period can last at most 90 days."));
    }
    let (target, id) = (Target { control, call, body: &Input::default() }, ApiKeyId::new(key));
    // A leaked key must be replaceable in a full catalog too.
    beyond_budget(Box::pin(retry_on_conflict(async || target.rotate(&id, grace).await))).await
}

/// Ends the grace periods of a key's former values.
pub async fn end_key_grace(control: &Control, call: &Call, key: &str) -> Result<Answer, Error> {
    let (target, id) = (Target { control, call, body: &Input::default() }, ApiKeyId::new(key));
    let attempt = async || {
        control.catalog.fresh().await?;
        let found = target.read(|documents| api_keys::find(documents, &id))?;
        let mut key = found.value.clone();
        let edit = Edit::new().end_grace(&mut key, |_| true);
        if key != found.value {
            target.publish(edit.update(&keys::api_key(&id), &found, &key)).await?;
        }
        Ok(Answer::json(200, target.key_members(&key, None, Shown::Always)))
    };
    Box::pin(retry_on_conflict(attempt)).await
}

impl Target<'_> {
    async fn rotate(&self, id: &ApiKeyId, grace: u32) -> Result<Answer, Error> {
        let (catalog, now) = (&self.control.catalog, self.control.clock.seconds());
        catalog.fresh().await?;
        let found = self.read(|documents| api_keys::find(documents, id))?;
        let old = catalog.fingerprint(self.replaceable_value(&found.value, now).await?.as_bytes());
        // The value of a disabled key must not return when the key is enabled.
        let expires = if found.value.enabled { now + i64::from(grace) } else { now };
        let new = ApiKey::random_value();
        let value = catalog.seal_value(&new);
        let mut key = ApiKey { value, updated: now, rotated: Some(now), ..found.value.clone() };
        key.former_values
            .iter_mut()
            .for_each(|former| former.expires = former.expires.min(expires));
        let mut edit = Edit::new()
            .end_grace(&mut key, |former| former.expires <= now)
            .discard(&keys::api_key_by_value(&old))
            .create(&keys::api_key_by_value(&catalog.fingerprint(new.as_bytes())), id);
        if key.former_values.len() >= MAX_FORMER_VALUES {
            return Err(Error::conflict(format!(
                "API key {id} has {MAX_FORMER_VALUES} former values that still work. End them with \
                 `turnpike keys revoke {id} --former-values`, or rotate without a grace period."
            )));
        }
        if expires > now {
            edit = edit.put(&keys::api_key_by_former_value(&old), id);
            key.former_values.push(FormerValue { fingerprint: old, expires });
        }
        self.publish(edit.update(&keys::api_key(id), &found, &key)).await?;
        Ok(Answer::json(200, self.key_members(&key, Some(new), Shown::Always)))
    }

    /// A key's current value, unless a new one would be of no use or would do harm.
    async fn replaceable_value(&self, key: &ApiKey, now: i64) -> Result<String, Error> {
        let id = &key.id;
        // Without the value, its entry in the index could not be removed.
        let value = self.control.catalog.unseal_value(&key.value);
        let value = value.ok_or_else(|| Error::conflict(unreadable(id)))?;
        let obstacle = if HolderValue::is_stored(&value) {
            "stands for the holder of a token, and has no value that a caller can send"
        } else if key.has_expired(now) {
            "has expired. Change or remove its tag turnpike:expires first"
        } else if self.with_sales(async |sales| sales.is_hidden_key(id)).await? {
            "only holds a customer's subscriptions. Rotate one of the keys that `turnpike portal \
             customer` lists"
        } else {
            return Ok(value);
        };
        Err(Error::conflict(format!("API key {id} {obstacle}.")))
    }
}
