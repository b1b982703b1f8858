//! Describes the handshake and the messages of a WebSocket API, which OpenAPI has no fields for.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::security::Security;
use super::{methods, models};
use crate::openapi::annotations::Converter;
use turnpike_control::wire::Members;
use turnpike_model::http::{Route, Snapshot};
use turnpike_model::rest::{Flags, Method, Strings, Verb};

/// The extension at the root of the document.
pub(super) const EXTENSION: &str = "x-turnpike-websocket";
const CONNECT: &str = "$connect";

/// The value of the extension. Routes are sorted by key, with `$default` last.
pub(super) fn describe(
    snapshot: &Snapshot,
    converter: &mut Converter<'_>,
    security: &mut Security<'_>,
) -> Value {
    let connect = snapshot.routes.iter().find(|found| found.route.key == CONNECT);
    let connect = connect.map_or_else(|| Method::new(Verb::Get), |found| handshake(&found.route));
    let mut routes: Vec<_> = snapshot.routes.iter().collect();
    routes.retain(|found| ![CONNECT, "$disconnect"].contains(&found.route.key.as_str()));
    routes.sort_by_key(|found| (found.route.key.starts_with('$'), &found.route.key));
    let routes = routes.into_iter().map(|found| {
        let route = &found.route;
        let responses = found.responses.iter().filter_map(|it| it.response_models.as_ref());
        // A route response without a model still means that the route replies.
        let reply = (!found.responses.is_empty()).then(|| json!({}));
        let mut requests = route.request_models.iter().flat_map(Strings::values);
        let model = requests.next().filter(|_| requests.next().is_none());
        let model = model.and_then(|name| snapshot.models.iter().find(|it| it.name == *name));
        let members = Members::new()
            .set("routeKey", route.key.as_str())
            .some("summary", route.operation_name.clone())
            .some("description", model.and_then(|model| model.description.clone()))
            .some("request", message(route.request_models.iter(), converter))
            .some("response", message(responses, converter).or(reply));
        Value::from(members)
    });
    json!({
        "routeSelectionExpression": snapshot.api.route_selection_expression,
        "routes": routes.collect::<Vec<_>>(),
        "connect": {
            "parameters": methods::parameters(&[], &Flags::new(), &connect.request_parameters),
            "security": security.requirements(&connect, &Value::Null),
        },
    })
}

fn handshake(route: &Route) -> Method {
    Method {
        authorization_type: route.authorization.as_rest(),
        authorizer_id: route.authorizer.as_ref().map(ToString::to_string),
        api_key_required: route.api_key_required,
        request_parameters: route.request_parameters.clone().unwrap_or_default(),
        ..Method::new(Verb::Get)
    }
}

/// The schema of a message that has one of these models.
fn message<'a>(
    selections: impl Iterator<Item = &'a Strings>,
    converter: &mut Converter<'_>,
) -> Option<Value> {
    let names: BTreeSet<&String> = selections.flat_map(Strings::values).collect();
    let mut schemas: Vec<_> = names.iter().map(|it| models::reference(converter, it)).collect();
    if schemas.len() > 1 { Some(json!({"anyOf": schemas})) } else { schemas.pop() }
}
