//! Gives a backend the identity of the caller's API key instead of its value, if the API names its key
//! sources (docs/services.md#keys).

use crate::execute::state::{Outcome, Routed};
use turnpike_http::{Known, Name};
use turnpike_model::key_sources::{CUSTOMER_HEADER, KEY_ID_HEADER, KeySource};

/// Changes the request's headers. This step follows the cache, which tells callers apart by the value.
#[inline(never)]
pub(super) fn replace_key(routed: &mut Routed, outcome: &mut Outcome) {
    let context = outcome.context();
    let Some(deployed) = context.deployed() else { return };
    let Some(sources) = &deployed.key_sources else { return };
    let headers = &mut routed.request.head_mut().headers;
    let has_key_header = deployed.has_keyed_methods && sources.has(KeySource::Header);
    let has_key_in_authorization = context.key.as_ref().is_some_and(|key| {
        let mut lines = headers.all(Known::Authorization).filter_map(|line| line.text());
        lines.any(|line| sources.in_authorization(line).as_deref() == Some(key.value()))
    });
    headers.retain(|name| {
        !(name.resembles(KEY_ID_HEADER)
            || name.resembles(CUSTOMER_HEADER)
            || has_key_header && name.is(Known::ApiKey)
            || has_key_in_authorization && name.is(Known::Authorization))
    });
    if let Some(key) = &context.key {
        headers.append_text(Name::parsed(KEY_ID_HEADER.as_bytes()), key.id());
        if let Some(customer) = key.customer() {
            headers.append_text(Name::parsed(CUSTOMER_HEADER.as_bytes()), customer);
        }
    }
    outcome.had_key_in_authorization = has_key_in_authorization;
    outcome.context_mut().changed_head(&routed.request);
}
