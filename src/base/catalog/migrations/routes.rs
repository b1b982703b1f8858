//! Converts the routes of APIs with an earlier behavior version, and closes those that have no safe
//! conversion. An API's own documents are converted too, so that its next deployment behaves the same.

use std::collections::{BTreeSet, HashMap, HashSet};

use serde_json::{Value, json};

use super::versions::{ApiHead, Version};
use super::{Change, Changes, each_mut};
use turnpike_model::closure::{ClosedRequests, Closure};
use turnpike_model::http::{DEFAULT, Protocol, TRANSFER_MODE_TAG};
use turnpike_model::id::is_url_id;
use turnpike_model::json::{items, members, text};

static EMPTY_TEMPLATES: Change = Change {
    name: "empty-templates",
    needs_action: true,
    message: "An empty response template hid the backend's body in these APIs. It becomes ##, which \
              still does. A new empty template passes the body to callers, as at AWS.",
    remedy: "Replace the empty template with ## in the documents, stacks and scripts that define \
             these APIs, and run them. After the upgrade, an unchanged one would show the body.",
};
static STREAMING: Change = Change {
    name: "transfer-modes",
    needs_action: false,
    message: "These integrations streamed their responses, and get the transfer mode STREAM. The \
              gateway neither caches nor compresses such responses.",
    remedy: "Add the mode to the documents, stacks and scripts that define these APIs. To cache or \
             compress a route's responses, set BUFFERED instead, and deploy the API.",
};

/// Why routes are closed.
struct Reason {
    requests: ClosedRequests,
    /// The first version whose routes stay open.
    since: Version,
    reason: &'static str,
    preparation: &'static str,
}

const CERTIFICATES: Reason = Reason {
    requests: ClosedRequests::WithCertificate,
    since: Version::V0_2Plus,
    reason: "clientCert.serialNumber is now decimal, such as 4660 for 12:34, and the parts of \
             subjectDN and issuerDN have the opposite order, so a list of revoked certificates may \
             not match.",
    preparation: "Make authorizers and backends accept the new format.",
};
const HEADER_NAMES: Reason = Reason {
    requests: ClosedRequests::All,
    since: Version::V0_2Plus,
    reason: "Events of the payload format 1.0 now have header names such as Content-Type instead of \
             lowercase ones.",
    preparation: "Make the functions compare header names without regard to case.",
};
const CERTIFICATE_NAMES: Reason = Reason {
    requests: ClosedRequests::All,
    since: Version::V0_3,
    reason: "insecureSkipVerification now checks the host name in the backend's certificate.",
    preparation: "Give the backend a certificate for the host in the integration's URI.",
};
const PREFLIGHTS: Reason = Reason {
    requests: ClosedRequests::Preflights,
    since: Version::V0_3,
    reason: "The integration of a public ANY or $default route now gets the preflight requests that \
             the gateway has answered.",
    preparation: "Make the backend respond to OPTIONS with a 2xx status, or use routes for specific \
                  methods.",
};
const FUNCTION_URLS: Reason = Reason {
    requests: ClosedRequests::All,
    since: Version::V0_5,
    reason: "The URL's events now have a rawPath with escapes, as at Lambda, so the function's own \
             check of a path may be passed. The default content type is application/json, a failure \
             gives 502, and CORS settings add to the function's headers.",
    preparation: "Make the function read requestContext.http.path, and set CORS in one place.",
};

/// Converts a method of a REST API.
pub(super) fn convert_method(method: &mut Value, version: Version, changes: &mut Changes) {
    let place = format!("a method {}", text(&method["verb"]));
    let Some(integration) = method.get_mut("integration").filter(|it| it.is_object()) else {
        return;
    };
    let was_streamed = match integration["transfer_mode"].as_str() {
        None => version < Version::V0_3,
        Some("BUFFERED") => version < Version::V0_2Plus,
        Some(_) => false,
    };
    if integration["kind"] == "HTTP_PROXY" && was_streamed {
        integration["transfer_mode"] = "STREAM".into();
        changes.push((&STREAMING, place.clone()));
    }
    if version >= Version::V0_4 || !matches!(text(&integration["kind"]), "HTTP" | "AWS") {
        return;
    }
    for response in each_mut(integration.get_mut("responses")) {
        for template in each_mut(response.get_mut("templates")) {
            if text(template).is_empty() {
                *template = "##".into();
                changes.push((&EMPTY_TEMPLATES, place.clone()));
            }
        }
    }
}

/// Converts an integration of an HTTP or a WebSocket API.
pub(super) fn convert_integration(
    integration: &mut Value,
    api: &ApiHead,
    version: Version,
    changes: &mut Changes,
) {
    let has_mode = !integration["transfer_mode"].is_null()
        || api.tags.get(TRANSFER_MODE_TAG).is_some_and(|it| it == "STREAM" || it == "BUFFERED");
    let is_proxy = api.protocol == Some(Protocol::Http) && integration["kind"] == "HTTP_PROXY";
    if version < Version::V0_3 && is_proxy && !has_mode {
        integration["transfer_mode"] = "STREAM".into();
        changes.push((&STREAMING, format!("integration {}", text(&integration["id"]))));
    }
}

/// Converts a deployment of a REST API. The API's own methods report the changes.
pub(super) fn convert_rest_deployment(snapshot: &mut Value, version: Version) {
    let authorizers = items(&snapshot["authorizers"]).iter();
    // The event of a TOKEN authorizer has only the token.
    let of_requests = authorizers.filter(|authorizer| authorizer["kind"] == "REQUEST");
    let of_requests: HashSet<_> = of_requests.map(|it| text(&it["id"]).to_owned()).collect();
    let (mut with_certificates, mut unverified) = (BTreeSet::new(), BTreeSet::new());
    for resource in each_mut(snapshot.get_mut("resources")) {
        let path = text(&resource["path"]).to_owned();
        for method in each_mut(resource.get_mut("methods")) {
            convert_method(method, version, &mut Changes::new());
            let (name, integration) =
                (format!("{} {path}", text(&method["verb"])), &method["integration"]);
            if of_requests.contains(text(&method["authorizer_id"])) || gets_certificate(integration)
            {
                with_certificates.insert(name.clone());
            }
            let is_plain = text(&integration["uri"]).starts_with("http://");
            if integration["insecure_skip_verification"] == true && !is_plain {
                unverified.insert(name);
            }
        }
    }
    close(snapshot, version, [(CERTIFICATES, with_certificates), (CERTIFICATE_NAMES, unverified)]);
}

/// Converts a deployment of an HTTP API, a WebSocket API or a function URL.
pub(super) fn convert_deployment(snapshot: &mut Value, api: &ApiHead, version: Version) {
    if is_url_id(&api.id) {
        return close(snapshot, version, [(FUNCTION_URLS, [DEFAULT.to_owned()].into())]);
    }
    for found in each_mut(snapshot.get_mut("integrations")) {
        if let Some(integration) = found.get_mut("integration") {
            convert_integration(integration, api, version, &mut Changes::new());
        }
    }
    let is_http = api.protocol == Some(Protocol::Http);
    let integrations = items(&snapshot["integrations"]).iter();
    let integrations: HashMap<_, _> =
        integrations.map(|it| (text(&it["integration"]["id"]), it)).collect();
    let functions = items(&snapshot["authorizers"]).iter().filter(|it| it["jwt"].is_null());
    let functions: HashMap<_, _> = functions.map(|it| (text(&it["id"]), it)).collect();
    let (mut with_certificates, mut with_v1_events, mut with_preflights) = Default::default();
    for route in items(&snapshot["routes"]).iter().map(|found| &found["route"]) {
        let key = text(&route["key"]);
        let add_if = |is_affected: bool, routes: &mut BTreeSet<String>| {
            routes.extend(is_affected.then(|| key.to_owned()));
        };
        let target = integrations.get(text(&route["target"])).copied().unwrap_or(&Value::Null);
        let integration = &target["integration"];
        let authorizer = functions
            .get(text(&route["authorizer"]))
            .filter(|_| route["authorization"] == "CUSTOM");
        let sees_certificate =
            authorizer.is_some() || is_function(integration) || uses_certificate(target);
        add_if(sees_certificate, &mut with_certificates);
        let mut callees =
            authorizer.copied().into_iter().chain(is_function(integration).then_some(integration));
        add_if(
            is_http && callees.any(|it| it["payload_format_version"] == "1.0"),
            &mut with_v1_events,
        );
        let is_public_any =
            (key == DEFAULT || key.starts_with("ANY ")) && route["authorization"] == "NONE";
        let takes_preflights = is_public_any && !has_rest_features(route, integration);
        add_if(api.cors.is_some() && takes_preflights, &mut with_preflights);
    }
    let affected = [
        (CERTIFICATES, with_certificates),
        (HEADER_NAMES, with_v1_events),
        (PREFLIGHTS, with_preflights),
    ];
    close(snapshot, version, affected);
}

/// Whether a route would reject a preflight request, which the gateway therefore still answers.
fn has_rest_features(route: &Value, integration: &Value) -> bool {
    const IN_PATH: &str = "route.request.path.";
    let mut parameters = members(&route["request_parameters"]);
    route["api_key_required"] == true
        || parameters.any(|(name, is_required)| is_required == true && !name.starts_with(IN_PATH))
        || members(&route["request_models"]).next().is_some()
        || matches!(text(&integration["kind"]), "HTTP" | "AWS" | "MOCK")
}

fn is_function(integration: &Value) -> bool {
    integration["kind"] == "AWS_PROXY" && integration["subtype"].is_null()
}

/// Whether a mapping or a template may read the caller's certificate, also as a part of `$context`.
fn uses_certificate(mappings: &Value) -> bool {
    const OPEN_ENDED: [&str; 5] = [".clientCert", ".entrySet", ".get", ".toString", ".values"];
    mappings.to_string().split("context").skip(1).any(|rest| {
        let rest = rest.strip_prefix(".identity").unwrap_or(rest);
        // Any other name after a dot selects a member that has no certificate.
        !rest.starts_with('.') || OPEN_ENDED.iter().any(|start| rest.starts_with(start))
    })
}

fn gets_certificate(integration: &Value) -> bool {
    is_function(integration) || uses_certificate(integration)
}

/// Closes the routes for each reason that applies to a deployment of this version.
fn close<const N: usize>(
    snapshot: &mut Value,
    version: Version,
    all: [(Reason, BTreeSet<String>); N],
) {
    let reopening = match is_url_id(text(&snapshot["api"]["id"])) {
        true => {
            "Then call UpdateFunctionUrlConfig, with the Qualifier of an alias's URL. The call needs no \
             other change."
        }
        false => {
            "Then deploy the API again. For a stage that deploys automatically, change the API's \
             description. If that starts a rollout, end it with `turnpike canary promote`."
        }
    };
    let mut closures = Vec::new();
    for (Reason { requests, since, reason, preparation }, routes) in all {
        if version < since && !routes.is_empty() {
            let remedy = format!("{preparation} {reopening}");
            closures.push(Closure { routes, requests, reason: reason.to_owned(), remedy });
        }
    }
    if !closures.is_empty() {
        snapshot["closures"] = json!(closures);
    }
}

/// How to keep the routes of an API or a function URL from being closed. A later version than `0.3`
/// would show the bodies that an API's empty templates hide.
pub fn before_the_upgrade(api: &str) -> &'static str {
    match is_url_id(api) {
        true => {
            "To avoid the outage, do all that on 0.5.0, after you have given the function the tag \
             turnpike:behavior-version=0.5."
        }
        false => {
            "To avoid the outage, do all that on 0.5.0, after you have given the API the tag \
             turnpike:behavior-version=0.3, and the transfer mode STREAM where the finding \
             transfer-modes lists it."
        }
    }
}
