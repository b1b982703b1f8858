//! The frame of the account pages, and the elements that they share.

use maud::{Markup, html};

use crate::layout;
use crate::response::Response;
use crate::session::Reader;
use crate::visit::Visit;
use turnpike_observe::clock::rfc3339;

pub(super) const USAGE: &str = "/account";
pub(super) const KEYS: &str = "/account/keys";
pub(super) const PLANS: &str = "/account/plans";
pub(super) const SETTINGS: &str = "/account/settings";

const TABS: [(&str, &str); 4] =
    [(USAGE, "Usage"), (KEYS, "API keys"), (PLANS, "Plans"), (SETTINGS, "Settings")];

/// The confirmations that a redirect selects with `?done=`. A link cannot supply its own text.
const CONFIRMATIONS: &[(&str, &str)] = &[
    ("subscribed", "You are subscribed. Your API keys now work with this plan."),
    ("requested", "Your request was sent. The plan starts when the API's provider approves it."),
    ("canceled", "The plan was removed from your account."),
    ("created", "The key was created."),
    ("renamed", "The key was renamed."),
    ("rolled", "This is your new key. Replace the old key in your applications."),
    ("revoked", "The key was revoked."),
    ("password", "Your password was changed, and your other sessions have ended."),
];

/// A page of the account. `tab` is the path of the section that contains the page.
pub(super) fn page(visit: &Visit<'_>, tab: &str, title: &str, content: Markup) -> Response {
    let parameters = visit.request.parameters();
    let done = CONFIRMATIONS.iter().find(|(name, _)| parameters.last("done") == Some(*name));
    let content = html! {
        @if visit.reader.is_some() {
            nav .account-tabs aria-label="Account" {
                @for (href, label) in TABS {
                    a href=(href) aria-current=[(href == tab).then_some("page")] { (label) }
                }
            }
        }
        h1 { (title) }
        @if let Some((_, message)) = done { p .notice role="status" { (message) } }
        (content)
    };
    layout::page(visit, title, content)
}

/// Redirects to a page, which shows one of the confirmations.
pub(super) fn done(path: &str, confirmation: &str) -> Response {
    Response::redirect(&format!("{path}?done={confirmation}"))
}

/// A form that posts its content with the reader's CSRF token.
pub(super) fn form(reader: &Reader, action: &str, content: Markup) -> Markup {
    html! { form method="post" action=(action) { (reader.csrf) (content) } }
}

/// The buttons of a page that confirms a destructive change. The page posts to its own path.
pub(super) fn confirm(visit: &Visit<'_>, reader: &Reader, label: &str, back: &str) -> Markup {
    let buttons = html! {
        .actions { button .danger { (label) } a .button.secondary href=(back) { "Go back" } }
    };
    form(reader, &own_path(visit), buttons)
}

/// The request's path with one leading slash. Two slashes would start the name of another host.
pub(super) fn own_path(visit: &Visit<'_>) -> String {
    format!("/{}", visit.request.path.trim_start_matches('/'))
}

/// Formats a time as `2026-01-31 14:05 UTC`.
pub(super) fn moment(seconds: i64) -> Markup {
    let exact = rfc3339(seconds);
    html! { time datetime=(exact) { (format!("{exact:.16} UTC").replacen('T', " ", 1)) } }
}

/// Formats a duration in its largest whole unit, rounded down. Up to 47 hours remain hours.
pub(super) fn duration(seconds: u64) -> String {
    match seconds {
        0..60 => counted(seconds, "second"),
        60..3600 => counted(seconds / 60, "minute"),
        3600..172_800 => counted(seconds / 3600, "hour"),
        _ => counted(seconds / 86_400, "day"),
    }
}

/// Formats a number with a noun in the singular or the plural.
pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", number(count), if count == 1 { "" } else { "s" })
}

/// Formats a number with thousands separators.
pub(super) fn number(value: u64) -> String {
    match value {
        0..1000 => value.to_string(),
        _ => format!("{},{:03}", number(value / 1000), value % 1000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_readable() {
        for (found, expected) in [
            (counted(1, "request"), "1 request"),
            (counted(1_002_030, "request"), "1,002,030 requests"),
            (duration(59), "59 seconds"),
            (duration(86_400), "24 hours"),
            (duration(7 * 86_400), "7 days"),
        ] {
            assert_eq!(found, expected);
        }
        assert!(moment(86_400 + 65).into_string().contains(">1970-01-02 00:01 UTC<"));
    }
}
