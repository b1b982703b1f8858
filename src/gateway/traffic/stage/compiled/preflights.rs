//! The methods that browsers' preflight requests reach without an API key
//! (docs/openapi.md#browsers).

use std::collections::{HashMap, HashSet};

use turnpike_model::http::{self, RouteKey};
use turnpike_model::rest::{self, IntegrationType, Verb};
use turnpike_model::tags::{PREFLIGHTS_OPEN, PREFLIGHTS_TAG};

/// The methods of an API with the tag `turnpike:preflights=open` that may get a preflight request
/// without a key, by path and verb.
pub(crate) struct OpenPreflights {
    methods: HashSet<(String, Verb)>,
    /// Whether they need no token either, as in a service.
    pub(crate) need_no_token: bool,
}

impl OpenPreflights {
    pub(super) fn of_methods(snapshot: &rest::Snapshot) -> Option<Self> {
        snapshot.api.tags.get(PREFLIGHTS_TAG).filter(|value| *value == PREFLIGHTS_OPEN)?;
        let mut open = HashSet::new();
        for resource in &snapshot.resources {
            for method in &resource.methods {
                let Some(integration) = &method.integration else { continue };
                if is_safe(method.verb, integration.kind, integration.http_method.as_deref()) {
                    open.insert((resource.path.clone(), method.verb));
                }
            }
        }
        Some(Self { methods: open, need_no_token: false })
    }

    pub(super) fn of_routes(snapshot: &http::Snapshot) -> Option<Self> {
        snapshot.api.tags.get(PREFLIGHTS_TAG).filter(|value| *value == PREFLIGHTS_OPEN)?;
        let integrations = snapshot.integrations.iter().map(|found| &found.integration);
        let integrations: HashMap<_, _> = integrations.map(|it| (&it.id, it)).collect();
        let open = snapshot.routes.iter().filter_map(|found| {
            let (verb, path) = RouteKey::parse(&found.route.key)?.as_method();
            let integration = integrations.get(found.route.target.as_ref()?)?;
            // A subtype is a call of one of AWS's services.
            (integration.subtype.is_none()
                && is_safe(verb, integration.kind, integration.method.as_deref()))
            .then(|| (path.to_owned(), verb))
        });
        Some(Self { methods: open.collect(), need_no_token: false })
    }

    /// Whether a preflight request needs no key for this method.
    pub(crate) fn include(&self, path: &str, verb: Verb) -> bool {
        self.methods.contains(&(path.to_owned(), verb))
    }
}

/// Whether the backend gets a preflight request as `OPTIONS`. A method that maps it to another call
/// would let a stranger make that call.
fn is_safe(verb: Verb, integration: IntegrationType, sent_as: Option<&str>) -> bool {
    use IntegrationType::{AwsProxy, Http, HttpProxy, Mock};
    match (verb, integration) {
        (Verb::Options, Mock | AwsProxy) => true,
        (Verb::Options, Http | HttpProxy) | (Verb::Any, HttpProxy) => {
            sent_as.is_none_or(|sent| ["ANY", "OPTIONS"].contains(&sent))
        }
        _ => false,
    }
}
