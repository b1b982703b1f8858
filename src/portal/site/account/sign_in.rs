//! The parts that all ways to sign in share: the page, the return address and the session.

use maud::{Markup, html};

use super::view;
use crate::failure::{Failure, Result};
use crate::layout;
use crate::response::Response;
use crate::session::{self, SignInMethod};
use crate::visit::Visit;
use turnpike_iam::limited_address;
use turnpike_mapping::query::{Query, encoded};
use turnpike_sales::{Customer, CustomerStatus};

/// Maximum length of a return address, in bytes. The address must fit into a cookie.
const MAX_NEXT: usize = 1024;

/// The method with which this portal's customers sign in.
pub(super) fn method(visit: &Visit<'_>) -> Result<SignInMethod> {
    Ok(SignInMethod::of(&visit.sales, &visit.site.portal, &visit.site.publication)?)
}

/// Returns the parameter `next` if it is a path on this portal, and the account page otherwise.
pub(super) fn next<'q>(parameters: &'q Query<'_>) -> &'q str {
    // Browsers treat a backslash as a slash, and skip tabs and line breaks.
    let is_plain = |path: &str| path.bytes().all(|it| it.is_ascii_graphic() && it != b'\\');
    let is_local = |path: &&str| {
        path.starts_with('/') && !path.starts_with("//") && path.len() <= MAX_NEXT && is_plain(path)
    };
    parameters.last("next").filter(is_local).unwrap_or(view::USAGE)
}

/// The path that starts a sign-in at the provider.
pub(super) fn provider_href(next: &str) -> String {
    format!("/sign-in/provider?next={}", encoded(next))
}

/// Counts one step of a sign-in against the limit of the client's address.
pub(super) fn count(visit: &Visit<'_>) -> Result<()> {
    let key = (&visit.site.portal, limited_address(visit.request.client));
    Ok(visit.limits.sign_in.take(key, visit.clock)?)
}

/// Starts a session, and redirects to `next`.
pub(super) fn admit(
    visit: &Visit<'_>,
    customer: &Customer,
    method: &SignInMethod,
    next: &str,
) -> Result {
    if customer.status == CustomerStatus::Suspended {
        return Err(Failure::suspended());
    }
    let generation = visit.sales.settings(&visit.site.portal)?.provider_generation;
    Ok(Response::redirect(next).with_cookie(&session::start(
        visit.jar(),
        customer,
        method,
        generation,
    )))
}

/// A page with one centered card, and the failure of the last attempt.
pub(super) fn card(
    visit: &Visit<'_>,
    title: &str,
    failure: Option<&Failure>,
    content: Markup,
) -> Response {
    let content = html! {
        .narrow.card {
            h1 { (title) }
            @if let Some(failure) = failure { (failure.banner()) }
            (content)
        }
    };
    let page = layout::page(visit, title, content);
    match failure {
        Some(failure) => failure.mark(page),
        None => page,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_return_address_stays_on_the_portal() {
        for (given, is_kept) in [
            ("/products/a?b=c", true),
            ("/", true),
            ("", false),
            ("https://example.com", false),
            ("//example.com", false),
            ("/\\example.com", false),
            ("/\t/example.com", false),
            (&"/a".repeat(MAX_NEXT), false),
        ] {
            let query = format!("next={}", encoded(given));
            let expected = if is_kept { given } else { view::USAGE };
            assert_eq!(next(&Query::of_http_api(&query)), expected);
        }
    }
}
