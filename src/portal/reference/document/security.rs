//! The security schemes of a document.

use serde_json::Value;

use super::parameter::Location;
use crate::schema::resolve;
use turnpike_model::json::{items, text};
use turnpike_model::key_sources::{KEY_SCHEME_MARK, KeySource};

/// Maximum number of scopes that are read for one scheme.
const MAX_SCOPES: usize = 32;

/// The credential that a scheme expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential<'a> {
    /// An API key of a usage plan, in the `x-api-key` header.
    ApiKey,
    /// An API key of a usage plan, in the `Authorization` header.
    ApiKeyIn(KeySource),
    /// A token in the named header, query parameter or cookie.
    Token(Location, &'a str),
    /// `Authorization: Bearer`.
    Bearer,
    /// `Authorization: Basic`.
    Basic,
    /// AWS Signature Version 4.
    Signature,
    /// An authorizer evaluates the request, and the document does not specify its input.
    Unspecified,
}

/// A security scheme, with the scopes that an operation requires.
#[derive(Clone, Debug)]
pub struct Scheme<'a> {
    /// The scheme's name in the document.
    pub name: &'a str,
    /// The description, in Markdown.
    pub description: &'a str,
    /// The credential that a request carries.
    pub credential: Credential<'a>,
    /// OAuth scopes.
    pub scopes: Vec<&'a str>,
}

impl<'a> Scheme<'a> {
    pub(crate) fn new(document: &'a Value, name: &'a str, scopes: &'a Value) -> Self {
        let scheme = resolve(document, &document["components"]["securitySchemes"][name]);
        let field = text(&scheme["name"]);
        let is = |key: &str, expected: &str| text(&scheme[key]).eq_ignore_ascii_case(expected);
        let credential = match (text(&scheme["type"]), Location::parse(&scheme["in"])) {
            _ if is("x-amazon-apigateway-authtype", "awsSigv4") => Credential::Signature,
            ("apiKey", Some(Location::Header)) if is("name", "x-api-key") => Credential::ApiKey,
            // Exports name the header `Unused` if an authorizer has no single identity header.
            ("apiKey", Some(location)) if field != "Unused" => Credential::Token(location, field),
            ("http", _)
                if scheme[KEY_SCHEME_MARK] == true
                    && let Some(source) = KeySource::parse(text(&scheme["scheme"])) =>
            {
                Credential::ApiKeyIn(source)
            }
            ("http", _) if is("scheme", "basic") => Credential::Basic,
            ("http", _) if is("scheme", "bearer") => Credential::Bearer,
            ("oauth2" | "openIdConnect", _) => Credential::Bearer,
            _ => Credential::Unspecified,
        };
        let scopes = items(scopes).iter().take(MAX_SCOPES).map(text).collect();
        Self { name, description: text(&scheme["description"]), credential, scopes }
    }
}
