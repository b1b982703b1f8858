//! Access to a preview. Its URL carries a token, which a cookie keeps for the following pages.

use subtle::ConstantTimeEq;

use crate::request::Request;
use crate::response::Response;
use turnpike_catalog::Catalog;
use turnpike_http::cookie;
use turnpike_model::portal_site::{PREVIEW_LIFETIME, PREVIEW_TOKEN, Release};

const COOKIE: &str = "portal-preview";

/// Returns the preview's token if the request has it and the preview has not expired.
pub(crate) fn admit(
    request: &Request,
    release: &Release,
    catalog: &Catalog,
    now: i64,
) -> Option<String> {
    let parameters = request.parameters();
    let given = parameters.last(PREVIEW_TOKEN).or_else(|| request.cookie(COOKIE))?;
    let token = catalog.fingerprint(release.token_source().as_bytes());
    let is_valid = bool::from(token.as_bytes().ct_eq(given.as_bytes()));
    (is_valid && !release.has_expired(now)).then_some(token)
}

/// Adds the cookie to a response, and keeps search engines and caches away from the response.
pub(crate) fn mark(response: Response, request: &Request, token: &str) -> Response {
    response
        .with_cookie(&cookie::set(COOKIE, token, "/", PREVIEW_LIFETIME, request.is_secure()))
        .with_header("x-robots-tag", "noindex")
        .with_header("cache-control", "no-store")
}
