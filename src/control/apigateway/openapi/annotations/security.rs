//! Reads the security schemes that the gateway leaves to the backend. The schemes that the gateway
//! checks are described from the deployment instead, because calls can change them.

use serde_json::{Map, Value, json};

use super::fields::pick;
use super::operations::Reader;
use crate::openapi::extensions::{ORIGINAL, PREFIX};
use turnpike_model::json::{items, members, scalar, text};

/// The header of the gateway's API keys.
pub(crate) const KEY_HEADER: &str = "x-api-key";

impl<'a> Reader<'a> {
    fn written_schemes(&self) -> &'a Value {
        self.root.get("securityDefinitions").unwrap_or(&self.root["components"]["securitySchemes"])
    }

    /// All schemes of the document. Those of authorizers have only their descriptions.
    pub(super) fn schemes(&mut self) -> Map<String, Value> {
        let all = members(self.written_schemes()).map(|(name, written)| {
            let written = self.converter.resolve(written);
            let mut scheme = pick(written, "description");
            if members(written).all(|(field, _)| !field.starts_with(PREFIX)) {
                scheme.extend(definition(written));
            }
            (name.clone(), scheme.into())
        });
        all.collect()
    }

    /// The alternatives of an operation, without the schemes that the gateway checks.
    pub(super) fn requirements(
        &mut self,
        operation: &Value,
        schemes: &Map<String, Value>,
    ) -> Vec<Value> {
        // `turnpike import` lists the schemes that it has left to the backend.
        let original = operation[ORIGINAL].get("security");
        let written = original.or(operation.get("security")).unwrap_or(&self.root["security"]);
        let is_backends = |name: &str| {
            let scheme = schemes.get(name).filter(|scheme| scheme.get("type").is_some());
            scheme.is_some_and(|scheme| original.is_some() || !is_gateway_key(scheme))
        };
        let mut alternatives = Vec::new();
        for requirement in items(self.converter.count(written)) {
            let kept = members(requirement).filter(|(name, _)| is_backends(name));
            let kept: Map<String, Value> = kept
                .map(|(name, it)| (name.clone(), items(it).iter().filter_map(scalar).collect()))
                .collect();
            // An empty requirement makes the others optional.
            if !kept.is_empty() || *requirement == json!({}) {
                alternatives.push(kept.into());
            }
        }
        alternatives
    }
}

/// Returns `true` if a scheme is a key in the header that the gateway reads.
pub(crate) fn is_gateway_key(scheme: &Value) -> bool {
    scheme["in"] == "header" && text(&scheme["name"]).eq_ignore_ascii_case(KEY_HEADER)
}

/// The fields that define a scheme in OpenAPI 3.0; none for a type that it does not have.
fn definition(written: &Value) -> Map<String, Value> {
    match text(&written["type"]) {
        "apiKey" => pick(written, "type name in"),
        "http" => pick(written, "type scheme bearerFormat"),
        "basic" => pick(&json!({"type": "http", "scheme": "basic"}), "type scheme"),
        "openIdConnect" => pick(written, "type openIdConnectUrl"),
        "oauth2" => {
            let mut scheme = pick(written, "type");
            scheme.insert("flows".to_owned(), flows(written).into());
            scheme
        }
        _ => Map::new(),
    }
}

fn flows(scheme: &Value) -> Map<String, Value> {
    let mut flows = Map::new();
    for (name, in_swagger) in [
        ("implicit", "implicit"),
        ("password", "password"),
        ("clientCredentials", "application"),
        ("authorizationCode", "accessCode"),
    ] {
        let written = if scheme["flow"] == in_swagger { scheme } else { &scheme["flows"][name] };
        if written.is_object() {
            let mut flow = pick(written, "authorizationUrl tokenUrl refreshUrl");
            let scopes = members(&written["scopes"]).map(|(scope, about)| (scope, text(about)));
            flow.insert("scopes".to_owned(), scopes.collect());
            flows.insert(name.to_owned(), flow.into());
        }
    }
    flows
}
