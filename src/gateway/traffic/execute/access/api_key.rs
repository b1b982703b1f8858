//! Identifies the API key of a request. A method that requires one is open to keys in a usage plan
//! for the stage.
//!
//! Source: docs/internals/aws/requests.md#api-keys.

use std::borrow::Cow;
use std::sync::Arc;

use http::StatusCode;

use crate::authorizer::Permission;
use crate::execute::cors;
use crate::execute::state::{Admitted, Keyed, Outcome, Routed};
use crate::message::{Head, Refusal};
use crate::stage::{CompiledMethod, CompiledStage};
use crate::usage::{KeyAccess, KeyCache};
use turnpike_http::Known;
use turnpike_model::key_sources::KeySource;
use turnpike_model::rest::{ApiKeySource, GatewayResponseType, HolderValue};
use turnpike_observe::execution_log::AccessLine;

/// Maximum number of `Authorization` lines of one request in which a key is looked up.
const MAX_AUTHORIZATION_LINES: usize = 4;

/// Finds the access that the request's API key has to the stage. Methods that require no key skip
/// the look-up: their requests count in no plan.
pub(crate) fn identify(
    mut admitted: Admitted,
    key_cache: &KeyCache,
    outcome: &mut Outcome,
) -> Result<Keyed, Refusal> {
    if admitted.0.stage.names_key_sources && !admitted.0.method.api_key_required {
        remove_unneeded(&mut admitted.0, key_cache, outcome);
    }
    let routed = &admitted.0;
    if !routed.method.api_key_required && outcome.log().is_none() {
        return Ok(Keyed { admitted, key: None });
    }
    let (api, stage) = (&routed.stage.api, &routed.stage.name);
    let permission =
        outcome.context().authorized().map(|authorized| Arc::clone(&authorized.permission));
    let value = &*shown(&routed.request, permission.as_deref(), outcome);
    let target = if outcome.log().is_some() { outcome.context().target() } else { String::new() };
    if let Some(log) = outcome.log() {
        let request = log.request().to_owned();
        log.write(&AccessLine::VerifyingPlan {
            request: &request,
            key: value,
            api: api.as_str(),
            stage: stage.as_str(),
        });
    }
    if !routed.method.api_key_required {
        if let Some(log) = outcome.log() {
            log.write(&AccessLine::NoKeyWanted { key: value, target: &target });
        }
        return Ok(Keyed { admitted, key: None });
    }
    if value.is_empty() && cors::needs_no_key(routed, outcome.context()) {
        outcome.decided("API key", |_| "not required for a preflight request".to_owned());
        return Ok(Keyed { admitted, key: None });
    }
    // An empty key needs no look-up.
    let found = if value.is_empty() { Ok(None) } else { key_cache.access(value, api, stage) };
    let key = found.map_err(unreadable)?;
    let Some(key) = key else {
        if let Some(log) = outcome.log() {
            let (api, stage) = (api.as_str(), stage.as_str());
            log.write(&AccessLine::KeyRefused { key: value, target: &target, api, stage });
        }
        return Err(reject(routed, value, outcome));
    };
    key.note_use();
    outcome.context_mut().key = Some(Arc::clone(&key));
    outcome.decided("API key", |_| format!("key {} of usage plan {}", key.id(), key.plan()));
    Ok(Keyed { admitted, key: Some(key) })
}

/// The access of the key that a caller presents when it connects. `$connect` need not require a
/// key, but a route of later messages may.
pub(crate) fn shown_early(
    head: &Head,
    stage: &CompiledStage,
    key_cache: &KeyCache,
    outcome: &Outcome,
) -> Option<Arc<KeyAccess>> {
    if !stage.wants_keys_of_connections() {
        return None;
    }
    let permission =
        outcome.context().authorized().map(|authorized| Arc::clone(&authorized.permission));
    let value = &*shown(head, permission.as_deref(), outcome);
    let found =
        if value.is_empty() { Ok(None) } else { key_cache.access(value, &stage.api, &stage.name) };
    found.unwrap_or_else(|error| {
        tracing::error!(%error, "failed to look up an API key");
        None
    })
}

/// The access for a message whose route requires a key: that of the key that was presented for the
/// connection, as the key and its plan are now.
pub(crate) fn of_message(
    method: &CompiledMethod,
    stage: &CompiledStage,
    key_cache: &KeyCache,
    outcome: &Outcome,
) -> Result<Option<Arc<KeyAccess>>, Refusal> {
    if !method.api_key_required {
        return Ok(None);
    }
    let shown = outcome.context().key.as_ref();
    let key = match shown {
        Some(key) if !key.is_current() => {
            key_cache.access(key.value(), &stage.api, &stage.name).map_err(unreadable)?
        }
        other => other.map(Arc::clone),
    };
    let key = key.ok_or_else(|| match shown {
        Some(_) => forbidden("the connection's API key is no longer valid for the stage"),
        None => forbidden("the connection was opened without a valid API key for the stage"),
    });
    key.inspect(|key| key.note_use()).map(Some)
}

/// The key that a caller presents, from where the API expects it; empty if there is none.
fn shown<'a>(
    head: &'a Head,
    permission: Option<&'a Permission>,
    outcome: &Outcome,
) -> Cow<'a, str> {
    let Some(deployed) = outcome.context().deployed() else { return Cow::default() };
    let value = match deployed.key_source {
        ApiKeySource::Header => deployed.key_in(&head.headers),
        ApiKeySource::Authorizer => {
            // Only verified claims select a token holder's key. A function may echo a caller's input.
            let value = permission.and_then(|permission| permission.usage_key.as_deref());
            value.filter(|value| !HolderValue::is_stored(value)).map(Cow::Borrowed)
        }
    };
    value.unwrap_or_default()
}

/// Rejects a request whose key is missing or invalid. If the API reads keys from `Authorization`, the
/// response has a challenge, because many clients send their credentials only after one.
#[cold]
fn reject(routed: &Routed, value: &str, outcome: &mut Outcome) -> Refusal {
    let refusal = forbidden(match value {
        "" => "the request has no API key",
        _ => {
            "the API key is unknown, disabled, or not in a usage plan that is associated with the \
             stage; or it has expired, or a rotation has replaced this value"
        }
    });
    let deployed = outcome.context().deployed().filter(|it| it.key_source == ApiKeySource::Header);
    let scheme = match deployed.and_then(|deployed| deployed.key_sources.as_ref()) {
        Some(it) if it.has(KeySource::Header) && routed.request.headers.has(Known::ApiKey) => None,
        Some(it) if it.has(KeySource::Basic) => Some("Basic"),
        Some(it) if it.has(KeySource::Bearer) => Some("Bearer"),
        _ => None,
    };
    let Some(scheme) = scheme else { return refusal };
    // Browsers reuse credentials within a realm, and APIs may share a host.
    let challenge = format!("{scheme} realm=\"API key for {}\"", routed.stage.api);
    outcome
        .relay
        .get_or_insert_default()
        .challenges
        .append_text(Known::WwwAuthenticate, &challenge);
    refusal.reworded(StatusCode::UNAUTHORIZED, "Unauthorized")
}

/// Removes a valid key from the `Authorization` of a request that needs none. Clients send their key
/// to all methods, and the backend must not get its value.
#[inline(never)]
fn remove_unneeded(routed: &mut Routed, key_cache: &KeyCache, outcome: &mut Outcome) {
    let deployed = outcome.context().deployed().filter(|deployed| deployed.has_keyed_methods);
    let sources = deployed.and_then(|deployed| deployed.key_sources.as_ref());
    let lines = routed.request.headers.all(Known::Authorization).take(MAX_AUTHORIZATION_LINES);
    let is_valid = |value: String| {
        matches!(key_cache.access(&value, &routed.stage.api, &routed.stage.name), Ok(Some(_)))
    };
    if lines.filter_map(|line| sources?.in_authorization(line.text()?)).any(is_valid) {
        routed.request.head_mut().headers.remove(Known::Authorization);
        outcome.context_mut().changed_head(&routed.request);
    }
}

fn unreadable(error: turnpike_catalog::Error) -> Refusal {
    tracing::error!(%error, "failed to look up an API key");
    Refusal::configuration("Usage Plan check failed due to an internal error")
}

/// The refusal of a request without a valid API key.
pub(crate) fn forbidden(reason: impl Into<Cow<'static, str>>) -> Refusal {
    Refusal::forbidden(reason).of_type(GatewayResponseType::InvalidApiKey)
}
