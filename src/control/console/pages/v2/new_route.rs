//! The form that makes a route with its integration, so that it works at once.

use crate::pages::api::Protocol;
use crate::pages::backend::{self, Functions, MOCK};
use crate::pages::prelude::*;

/// For an API of this protocol.
pub(super) fn form(protocol: Protocol, functions: Functions) -> Form {
    let key = Line.of("routeKey", "Route key").required();
    let kind = Choice
        .of("integrationType", "Integration type")
        .among("HTTP_PROXY=HTTP proxy|AWS_PROXY=Lambda function");
    let (key, kind) = match protocol {
        Protocol::WebSocket => (
            key.hint("$connect, $disconnect, $default, or the action of a message."),
            kind.among("MOCK=Mock"),
        ),
        _ => (key.hint("Such as GET /pets/{id}, ANY /{proxy+} or $default."), kind),
    };
    let mut fields = vec![
        key,
        kind.among("=Attach one later"),
        Line.of("integrationUri", "Endpoint URL").required().when("integrationType", "HTTP_PROXY"),
        functions.field("function").when("integrationType", "AWS_PROXY"),
    ];
    if protocol == Protocol::WebSocket {
        fields.push(backend::answer().when("integrationType", "MOCK"));
        fields.push(Flag.of("replies", "Send the integration response to the client").preset(true));
    }
    Form::new("create", "Create route", "")
        .fields(fields)
        .plan(move |call| calls(protocol, call.input, &functions))
        .then("/apis/{api}/routes/{routeId}")
}

fn create(kind: &str, path: &str, input: Value) -> Call {
    Call::new(&format!("apigatewayv2 Create{kind} POST /v2/apis/{{apiId}}/{path}"), input)
}

/// The call that has a route answer the client.
pub(super) fn response() -> Call {
    let input = json!({"routeResponseKey": "$default"});
    create("RouteResponse", "routes/{routeId}/routeresponses", input)
}

fn calls(protocol: Protocol, mut input: Value, functions: &Functions) -> Result<Vec<Call>> {
    let mut route = create("Route", "routes", json!({"routeKey": take(&mut input, "routeKey")}));
    let (is_http, mut further) = (protocol == Protocol::Http, Vec::new());
    if take(&mut input, "replies") == true {
        route.input["routeResponseSelectionExpression"] = "$default".into();
        further.push(response().after("routeId", "{routeId}"));
    }
    match input.str("integrationType") {
        "" => return Ok([vec![route], further].concat()),
        "HTTP_PROXY" => input["integrationMethod"] = if is_http { "ANY" } else { "POST" }.into(),
        "AWS_PROXY" => {
            input["integrationUri"] = take(&mut input, "function");
            further.extend(functions.connect(&mut input["integrationUri"])?);
        }
        _ => {
            input["requestTemplates"] = json!({"$default": MOCK});
            input["templateSelectionExpression"] = r"\$default".into();
            let answer = json!({
                "integrationResponseKey": "$default",
                "templateSelectionExpression": r"\$default",
                "responseTemplates": {"$default": take(&mut input, "answer").str("")},
            });
            let path = "integrations/{integrationId}/integrationresponses";
            let answer = create("IntegrationResponse", path, answer);
            further.push(answer.after("integrationId", "{integrationId}"));
        }
    }
    if is_http {
        input["payloadFormatVersion"] =
            if input["integrationType"] == "AWS_PROXY" { "2.0" } else { "1.0" }.into();
    }
    let route = route.after("target", "integrations/{integrationId}");
    Ok([vec![create("Integration", "integrations", input), route], further].concat())
}
