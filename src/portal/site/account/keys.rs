//! The pages of a customer's API keys. Every lookup starts at the reader's own account.

use http::StatusCode;
use maud::{Markup, html};

use super::view::{self, KEYS};
use crate::failure::{Failure, Result};
use crate::session::Reader;
use crate::visit::Visit;
use turnpike_model::id::ApiKeyId;
use turnpike_sales::{CustomerKey, MAX_KEY_NAME, MAX_KEYS};

/// The list of keys. It shows no values.
pub(super) fn list(visit: &Visit<'_>, reader: &Reader) -> Result {
    let keys = visit.sales.keys(&visit.site.portal, &reader.customer.id)?;
    let is_full = keys.iter().filter(|key| key.expires.is_none()).count() >= MAX_KEYS;
    let content = html! {
        p .lead { "Each key works with all of your plans, and all keys share the plans' quotas." }
        @if keys.is_empty() {
            p .muted { "You have no keys." }
        } @else {
            ul .rows {
                @for key in &keys {
                    li {
                        div {
                            strong { bdi { (key.name) } } (state(key))
                            .muted { (dates(key)) }
                        }
                        a .button.secondary href=(href(&key.id))
                            aria-label={ "Show key " (key.name) } { "Show key" }
                    }
                }
            }
        }
        h2 { "Create a key" }
        @if is_full {
            p .muted { "An account can have at most " (MAX_KEYS) " keys. Revoke a key first." }
        } @else {
            (view::form(reader, KEYS, name_field(None, html! { button { "Create key" } })))
        }
    };
    Ok(view::page(visit, KEYS, "API keys", content))
}

/// The page of one key, with its value.
pub(super) fn show(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let (portal, key) = (&visit.site.portal, find(visit, reader, id)?);
    // A key whose value is lost must still offer the buttons that replace it.
    let value = visit.sales.key_value(portal, &reader.customer.id, &key.id).map_err(Failure::from);
    let (path, grace_period) = (href(&key.id), visit.sales.settings(portal)?.grace_period);
    let rename = name_field(Some(&key.name), html! { button .secondary { "Rename" } });
    let content = html! {
        p .muted { (dates(&key)) (state(&key)) }
        @match value {
            Ok(value) => p { code .key-value { (value) } },
            Err(failure) => (failure.banner()),
        }
        p .muted { "Send this value in the " code { "x-api-key" } " header, and keep it secret." }
        h2 { "Rename" }
        (view::form(reader, &path, rename))
        @if key.expires.is_none() && key.enabled {
            h2 { "Roll" }
            p {
                "Rolling creates a new key with the same name. "
                @if grace_period == 0 { "This key stops working immediately." } @else {
                    "This key continues to work for " (view::duration(grace_period.into())) "."
                }
            }
            (view::form(reader, &format!("{path}/roll"), html! { button .secondary { "Roll key" } }))
        }
        h2 { "Revoke" }
        p { "A revoked key stops working immediately." }
        a .button.secondary href={ (path) "/revoke" } { "Revoke key…" }
    };
    Ok(view::page(visit, KEYS, &key.name, content))
}

/// The confirmation before a key is revoked.
pub(super) fn confirm_revoke(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let key = find(visit, reader, id)?;
    let content = html! {
        p {
            "Requests with the key " strong { bdi { (key.name) } }
            " will fail immediately. You cannot undo this."
        }
        (view::confirm(visit, reader, "Revoke key", &href(&key.id)))
    };
    Ok(view::page(visit, KEYS, "Revoke this key?", content))
}

pub(super) async fn create(visit: &Visit<'_>, reader: &Reader) -> Result {
    let (portal, customer) = (&visit.site.portal, &reader.customer.id);
    visit.limits.new_keys.take((portal, customer), visit.clock)?;
    let new = visit.sales.create_key(portal, customer, &posted_name(visit)).await?;
    Ok(view::done(&href(&new.key.id), "created"))
}

pub(super) async fn rename(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let (key, name) = (find(visit, reader, id)?.id, posted_name(visit));
    visit.sales.rename_key(&visit.site.portal, &reader.customer.id, &key, &name).await?;
    Ok(view::done(&href(&key), "renamed"))
}

pub(super) async fn roll(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let (portal, customer) = (&visit.site.portal, &reader.customer.id);
    let key = find(visit, reader, id)?.id;
    visit.limits.new_keys.take((portal, customer), visit.clock)?;
    let new = visit.sales.roll_key(portal, customer, &key).await?;
    Ok(view::done(&href(&new.key.id), "rolled"))
}

pub(super) async fn revoke(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let key = find(visit, reader, id)?.id;
    visit.sales.revoke_key(&visit.site.portal, &reader.customer.id, &key).await?;
    Ok(view::done(KEYS, "revoked"))
}

/// Finds one of the reader's keys. Another customer's key looks like a key that does not exist.
fn find(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result<CustomerKey> {
    let keys = visit.sales.keys(&visit.site.portal, &reader.customer.id)?;
    let key = keys.into_iter().find(|key| key.id.as_str() == id);
    key.ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "The key does not exist."))
}

fn href(key: &ApiKeyId) -> String {
    format!("{KEYS}/{key}")
}

fn posted_name(visit: &Visit<'_>) -> String {
    visit.request.form().last("name").unwrap_or_default().to_owned()
}

fn name_field(name: Option<&str>, button: Markup) -> Markup {
    html! {
        .actions {
            label {
                "Name"
                input name="name" value=[name] maxlength=(MAX_KEY_NAME) autocomplete="off" required;
            }
            (button)
        }
    }
}

fn dates(key: &CustomerKey) -> Markup {
    html! {
        "Created " (view::moment(key.created)) br;
        @if let Some(time) = key.last_used { "Last used " (view::moment(time)) }
        @else { "No recorded use" }
    }
}

fn state(key: &CustomerKey) -> Markup {
    html! {
        @if !key.enabled {
            " " span .state.ended { "Disabled by the API's provider" }
        } @else if let Some(expires) = key.expires {
            " " span .state { "Rolled: works until " (view::moment(expires)) }
        }
    }
}
