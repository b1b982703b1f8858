//! Protection against cross-site request forgery: a token in each form, and a check of the origin.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use maud::{Markup, Render, html};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use crate::request::Request;

/// The name of the form field that carries the token.
const FIELD: &str = "csrf";
/// The message for a form that fails the check.
pub(crate) const FORGED: &str =
    "The form has expired or was sent from another site. Reload the page and try again.";

/// A secret that a sealed cookie and the forms of its browser share. It renders as a hidden field.
#[derive(Serialize, Deserialize)]
pub(crate) struct CsrfToken(String);

impl CsrfToken {
    pub(crate) fn random() -> Self {
        Self(BASE64.encode(rand::random::<[u8; 24]>()))
    }

    /// Returns `true` if a posted form has this token and comes from the portal's own origin.
    pub(crate) fn accepts(&self, request: &Request) -> bool {
        let form = request.form();
        let given = form.last(FIELD).unwrap_or_default();
        is_same_origin(request) && bool::from(self.0.as_bytes().ct_eq(given.as_bytes()))
    }
}

impl Render for CsrfToken {
    fn render(&self) -> Markup {
        html! { input type="hidden" name=(FIELD) value=(self.0); }
    }
}

/// Sibling subdomains count as foreign, because APIs and other portals are served there. A client
/// that sends neither header is not a current browser, and needs only the token.
pub(crate) fn is_same_origin(request: &Request) -> bool {
    match request.header("sec-fetch-site") {
        Some(site) => site == "same-origin",
        None => request.headers.get("origin").is_none_or(|origin| *origin == request.origin),
    }
}
