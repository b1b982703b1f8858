//! The CORS configuration of an API, compiled (docs/internals/aws/http-apis.md#cors).

use http::Method;

use crate::message::Head;
use turnpike_http::{FieldValue, Headers, Name};
use turnpike_model::http::Cors;

const PREFIX: &[u8] = b"access-control-";
const REQUEST_METHOD: &str = "access-control-request-method";
const ANY: &str = "*";

/// What an API tells browsers.
pub struct CompiledCors(Cors);

impl CompiledCors {
    /// `None` for a configuration without origins, which leaves CORS to the integrations.
    pub(super) fn new(cors: &Cors) -> Option<Self> {
        (!listed(&cors.allow_origins).is_empty()).then(|| Self(cors.clone()))
    }

    /// Whether a browser asks what it may send.
    pub fn is_preflight(request: &Head) -> bool {
        request.method == Method::OPTIONS
            && request.headers.has("origin")
            && request.headers.has(REQUEST_METHOD)
    }

    /// Replaces the CORS headers of a response. What is not allowed gets none.
    pub fn apply(&self, request: &Head, response: &mut Headers) {
        response.retain(|name| {
            !name
                .as_bytes()
                .get(..PREFIX.len())
                .is_some_and(|start| start.eq_ignore_ascii_case(PREFIX))
        });
        self.add(request, response);
    }

    /// Adds CORS headers to those that a response has.
    pub(crate) fn add(&self, request: &Head, response: &mut Headers) {
        let mut add = |name: &'static str, value: &str| {
            if !value.is_empty() {
                response.append_text(Name::parsed(name.as_bytes()), value);
            }
        };
        let is_public = listed(&self.0.allow_origins).iter().any(|origin| origin == ANY);
        let origin = request.headers.last_text("origin");
        // A response without CORS headers must not be reused for a request that needs them.
        if !is_public || origin.is_none() {
            add("vary", "origin");
        }
        let Some(origin) = origin.filter(|origin| Cors::includes(&self.0.allow_origins, origin))
        else {
            return;
        };
        if Self::is_preflight(request) {
            let Some((methods, headers)) = self.granted(request) else { return };
            add("access-control-allow-methods", &methods);
            add("access-control-allow-headers", &headers);
            add(
                "access-control-max-age",
                &self.0.max_age.map(|age| age.to_string()).unwrap_or_default(),
            );
        }
        add("access-control-allow-origin", if is_public { ANY } else { origin });
        add("access-control-expose-headers", &listed(&self.0.expose_headers).join(","));
        if self.0.allow_credentials == Some(true) {
            add("access-control-allow-credentials", "true");
        }
    }

    /// The verbs and headers that a preflight request is told, if all that it asks for is allowed.
    fn granted(&self, request: &Head) -> Option<(String, String)> {
        let grant = |allowed: &[String], header: &str| {
            let wanted = request.headers.all(header).filter_map(FieldValue::text);
            let wanted = wanted.flat_map(|list| list.split(',')).map(str::trim);
            let wanted: Vec<&str> = wanted.filter(|word| !word.is_empty()).collect();
            let has = |word: &&str| allowed.iter().any(|known| known.eq_ignore_ascii_case(word));
            match has(&ANY) {
                // With credentials, browsers take `*` for a name.
                true if self.0.allow_credentials == Some(true) => Some(wanted.join(",")),
                is_any => (is_any || wanted.iter().all(has)).then(|| allowed.join(",")),
            }
        };
        // Without a list browsers send the simple verbs only.
        let methods = match listed(&self.0.allow_methods) {
            [] => String::new(),
            allowed => grant(allowed, REQUEST_METHOD)?,
        };
        Some((methods, grant(listed(&self.0.allow_headers), "access-control-request-headers")?))
    }
}

fn listed(list: &Option<Vec<String>>) -> &[String] {
    list.as_deref().unwrap_or_default()
}
