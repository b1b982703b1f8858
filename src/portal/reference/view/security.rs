//! The authentication that an operation requires.

use maud::{Markup, html};

use super::parts::{Section, label};
use crate::document::{Credential, Location, Scheme};
use turnpike_model::key_sources::KeySource;

impl Section<'_> {
    /// The alternative ways to authenticate, or nothing for an open operation.
    pub(super) fn security(&self, alternatives: &[Vec<Scheme<'_>>]) -> Markup {
        if alternatives.iter().all(Vec::is_empty) {
            return html! {};
        }
        let content = html! {
            @for (index, schemes) in alternatives.iter().enumerate() {
                @if schemes.is_empty() { p.ref-note { "Authentication is optional." } }
                @else {
                    @if index > 0 { p.ref-note { "Or:" } }
                    ul.ref-fields { @for scheme in schemes { li { (self.scheme(scheme)) } } }
                }
            }
        };
        self.part("Authentication", content)
    }

    fn scheme(&self, scheme: &Scheme<'_>) -> Markup {
        let head = self.charged(|| {
            html! {
                p.ref-field { code.ref-name { (label(scheme.name)) } }
                @if scheme.credential != Credential::Signature || scheme.description.is_empty() {
                    p { (instruction(scheme.credential)) }
                }
                @if !scheme.scopes.is_empty() {
                    p.ref-facts {
                        span { "Scopes " @for scope in &scheme.scopes { code { (label(scope)) } " " } }
                    }
                }
            }
        });
        html! { (head.unwrap_or_default()) (self.prose(scheme.description)) }
    }
}

fn instruction(credential: Credential<'_>) -> Markup {
    html! {
        @match credential {
            Credential::ApiKey => { "Send your API key in the " code { "x-api-key" } " header." }
            Credential::ApiKeyIn(KeySource::Basic) => {
                "Send your API key as the password of HTTP Basic authentication, with any user name."
            }
            Credential::ApiKeyIn(_) => { "Send your API key as " code { "Authorization: Bearer" } "." }
            Credential::Token(location, name) => {
                "Send your token in the " code { (label(name)) } " " (location.as_str())
                @if location == Location::Query { " parameter" } "."
            }
            Credential::Bearer => { "Send your token as " code { "Authorization: Bearer" } "." }
            Credential::Basic => { "Use HTTP Basic authentication." }
            Credential::Signature => { "Sign the request with AWS Signature Version 4." }
            Credential::Unspecified => { "An authorizer evaluates the entire request." }
        }
    }
}
