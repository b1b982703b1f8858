//! An API's definition as JSON, in which parts refer to each other by name.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use turnpike_control::wire::Error;
use turnpike_model::http::DEFAULT;
use turnpike_model::rest::PathPart;

/// The kinds of named parts, as previews call them.
pub(crate) const AUTHORIZER: &str = "authorizer";
pub(crate) const DOCUMENTATION: &str = "documentation part";
pub(crate) const MODEL: &str = "model";
pub(crate) const RESPONSE: &str = "gateway response";
pub(crate) const VALIDATOR: &str = "request validator";

/// The member of a route that says whether it requires an API key.
pub(super) const KEY: &str = "api_key_required";
/// The members that name a route's type of authorization and its authorizer, for both types of API.
pub(super) const AUTHORIZATION: [&str; 4] =
    ["authorization_type", "authorization", "authorizer_id", "authorizer"];
pub(super) const SCOPES: &str = "authorization_scopes";
/// The lists whose items are independent settings.
pub(super) const SETS: [&str; 2] = ["binary_media_types", "cache_key_parameters"];

/// An API's definition. The values are the stored types as JSON, so a new member needs no code here.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outline {
    /// The settings of the API that an import would reset.
    pub(crate) settings: Value,
    /// The methods or routes with their integrations, by keys such as `GET /pets`.
    pub(crate) routes: BTreeMap<String, Value>,
    /// The other parts, by kind and name.
    pub(crate) named: BTreeMap<(&'static str, String), Value>,
}

impl Outline {
    /// Adds named parts of one kind.
    pub(crate) fn add<K: ToString, T: Serialize>(
        &mut self,
        kind: &'static str,
        parts: impl IntoIterator<Item = (K, T)>,
    ) {
        let entry = |(name, part): (K, T)| ((kind, name.to_string()), to_json(&part));
        self.named.extend(parts.into_iter().map(entry));
    }

    /// Decodes the named parts of one kind.
    pub(crate) fn parts<T: DeserializeOwned>(&self, kind: &str) -> Result<Vec<(String, T)>, Error> {
        let parts = self.named.iter().filter(|((known, _), _)| *known == kind);
        parts.map(|((_, name), part)| Ok((name.clone(), Self::decode(part)?))).collect()
    }

    /// Decodes a part.
    pub(crate) fn decode<T: DeserializeOwned>(part: &Value) -> Result<T, Error> {
        T::deserialize(part).map_err(|error| {
            tracing::error!(%error, "failed to decode a part that an import has merged");
            Error::internal()
        })
    }
}

/// A stored type as JSON.
pub(crate) fn to_json(part: &impl Serialize) -> Value {
    serde_json::to_value(part).unwrap_or_default()
}

/// The HTTP method of a route's key.
pub(super) fn verb_of(key: &str) -> &str {
    if key == DEFAULT { "ANY" } else { key.split(' ').next().unwrap_or_default() }
}

/// A route's key without the names of its variables, which a document may change at any time.
pub(super) fn shape(key: &str) -> String {
    let segments = key.split('/').map(|segment| match PathPart::parse(segment) {
        PathPart::Literal(_) => segment,
        PathPart::Variable(_) => "{}",
        PathPart::Greedy(_) => "{+}",
    });
    segments.collect::<Vec<_>>().join("/")
}

/// Whether a route has an authorizer or requires a signature.
pub(super) fn is_authorized(route: &Value) -> bool {
    AUTHORIZATION.iter().any(|member| route[member].as_str().is_some_and(|it| it != "NONE"))
}

/// Whether a value is the same as no setting.
pub(super) fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Bool(true) | Value::Number(_) | Value::Object(_) => false,
    }
}
