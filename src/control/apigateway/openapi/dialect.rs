//! The versions of OpenAPI, and how their documents name schemas and operations.

use percent_encoding::percent_decode_str;

use super::extensions::ANY_METHOD;
use turnpike_model::rest::Verb;

/// Maximum length of a chain of references.
pub(crate) const MAX_HOPS: usize = 32;

/// A version of OpenAPI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// Swagger 2.0.
    Swagger,
    /// OpenAPI 3.0.
    OpenApi,
}

impl Dialect {
    /// Reads AWS's name of an export type.
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Swagger, Self::OpenApi].into_iter().find(|dialect| dialect.as_str() == text)
    }

    /// AWS's name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Swagger => "swagger",
            Self::OpenApi => "oas30",
        }
    }

    /// The JSON pointer of the named schemas.
    pub(crate) fn schemas(self) -> &'static str {
        match self {
            Self::Swagger => "/definitions",
            Self::OpenApi => "/components/schemas",
        }
    }

    /// The reference to a schema of this name.
    pub(crate) fn schema(self, name: &str) -> String {
        format!("#{}/{name}", self.schemas())
    }

    /// The member names that lead to the security schemes.
    pub(crate) fn schemes(self) -> &'static [&'static str] {
        match self {
            Self::Swagger => &["securityDefinitions"],
            Self::OpenApi => &["components", "securitySchemes"],
        }
    }
}

/// The member of a path item that holds a verb's operation.
pub(crate) fn operation_key(verb: Verb) -> String {
    if verb == Verb::Any { ANY_METHOD.to_owned() } else { verb.as_str().to_ascii_lowercase() }
}

/// The inverse of [`operation_key`].
pub(crate) fn verb_of(key: &str) -> Option<Verb> {
    match key {
        ANY_METHOD => Some(Verb::Any),
        "get" | "put" | "post" | "delete" | "patch" | "options" | "head" => {
            Verb::parse(&key.to_ascii_uppercase())
        }
        _ => None,
    }
}

/// The JSON pointer of a reference, or `None` if the reference points outside the document.
pub(crate) fn local_pointer(reference: &str) -> Option<String> {
    Some(percent_decode_str(reference.strip_prefix('#')?).decode_utf8_lossy().into_owned())
}
