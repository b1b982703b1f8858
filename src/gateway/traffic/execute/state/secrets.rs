//! Finds the secrets of a request by their origin: the API key, credentials in headers and in the
//! query, and the values by which the method's authorizer identifies callers.

use std::cell::RefCell;

use super::context::Context;
use crate::message::Head;
use crate::stage::BackendCredential;
use turnpike_http::{Headers, RequestUri};
use turnpike_mapping::parameters::Source;
use turnpike_mapping::query;
use turnpike_observe::execution_log::{Secrets, is_secret, mask};

/// Adds the request's secrets to those that a log masks.
pub(crate) fn collect(context: &Context, secrets: &Secrets) {
    all(context).iter().for_each(|secret| secrets.add(secret));
}

/// The request's secrets, in each spelling that mappings and events give them.
pub(crate) fn all(context: &Context) -> Vec<String> {
    let secrets = RefCell::new(Vec::new());
    let add = |value: &str| {
        // A token is a secret without its scheme, too.
        for value in [value].into_iter().chain(value.split_once(' ').map(|(_, token)| token)) {
            let json = serde_json::Value::from(value).to_string();
            for spelling in [value, &query::encoded(value), &json[1..json.len() - 1]] {
                secrets.borrow_mut().push(spelling.to_owned());
            }
        }
    };
    let of_authorizer = context.authorized().and_then(|it| it.permission.usage_key.as_deref());
    context.key.as_ref().map(|key| key.value()).into_iter().chain(of_authorizer).for_each(add);
    let forwarding = context.method().and_then(|method| method.integration.forwarding());
    if let Some((_, BackendCredential::Value(value))) =
        forwarding.and_then(|it| it.credential.as_ref())
    {
        add(value);
    }
    masked_head(context, add);
    secrets.into_inner()
}

/// The same context with masked secrets.
pub(crate) fn masked(context: &Context) -> Context {
    let key = context.key.as_ref().map(|key| ("identity.apiKey".to_owned(), mask(key.value())));
    context.with_input(masked_head(context, |_| ()), key.into_iter().collect())
}

/// The request's head with masked secrets, each of which is passed to `found`.
fn masked_head(context: &Context, found: impl Fn(&str)) -> Head {
    let authorizer = context.method().and_then(|method| method.authorizer.as_ref());
    let sources = || authorizer.into_iter().flat_map(|authorizer| authorizer.sources.iter());
    let hide = |value: &str| {
        found(value);
        // Templates often split off the scheme, and must find it in the masked value too.
        match value.split_once(' ') {
            Some((scheme @ ("Basic" | "Bearer"), token)) => format!("{scheme} {}", mask(token)),
            _ => mask(value),
        }
    };
    let mut head = Head { headers: Headers::default(), ..context.head().clone() };
    for (name, value) in context.head().headers.iter() {
        let text = name.to_string();
        let identifies = sources().any(|source| {
            matches!(source, Source::Header(it) | Source::HeaderAll(it) if it.eq_ignore_ascii_case(&text))
        });
        match value.text().filter(|_| identifies || is_secret(&text)) {
            Some(secret) => head.headers.append_text(name, &hide(secret)),
            None => head.headers.append(name, value),
        }
    }
    let mut pairs = String::new();
    for (name, value) in context.query().iter() {
        let identifies = sources()
            .any(|source| matches!(source, Source::Query(it) | Source::QueryAll(it) if it == name));
        match identifies || is_secret(name) {
            true => query::append(&mut pairs, name, &hide(value)),
            false => query::append(&mut pairs, name, value),
        }
    }
    if let Some(uri) = RequestUri::parse(&format!("{}?{pairs}", head.uri.path())) {
        head.uri = uri;
    }
    head
}
