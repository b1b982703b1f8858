//! What a REST API answers by itself, preflights and gateway responses, and its media types.

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::event::ANY;
use crate::expansion::Expansion;
use crate::json::{Json, children};
use crate::openapi::{self, INTEGRATION};
use crate::python;
use crate::resource::{check, unknown};

/// Adds a mock `OPTIONS` method to each path that has none.
pub(super) fn cors(body: &mut Value, given: &Value, out: &Expansion) -> Result {
    let only_origin = given.is_string() || given.is_function();
    let mut cors = if only_origin { json!({"AllowOrigin": given}) } else { given.clone() };
    if let Some(key) =
        unknown(&cors, "AllowOrigin AllowHeaders AllowMethods MaxAge AllowCredentials")
    {
        refuse!("Invalid key '{key}' for 'Cors' property.");
    }
    cors.put("AllowOrigin", cors["AllowOrigin"].or(&json!("'*'")).clone());
    if cors.remove("AllowCredentials") == true {
        if cors["AllowOrigin"] == "'*'" {
            refuse!(
                "Unable to add Cors configuration because 'AllowCredentials' can not be true when \
                 'AllowOrigin' is \"'*'\" or not set"
            );
        }
        cors.put("AllowCredentials", "'true'");
    }
    for item in children(body.at("paths")).flat_map(openapi::branches) {
        if item.get("options").is_none() {
            if !given["AllowMethods"].is_set() {
                cors.put("AllowMethods", allowed_methods(item));
            }
            item.put("options", preflight(&cors));
            out.spend(item["options"].size())?;
        }
    }
    Ok(())
}

fn allowed_methods(item: &Value) -> String {
    if item.get(ANY).is_some() {
        return "'DELETE,GET,HEAD,OPTIONS,PATCH,POST,PUT'".into();
    }
    let mut methods: Vec<_> = item.members().map(|(key, _)| key.to_uppercase()).collect();
    methods.push("OPTIONS".into());
    methods.sort();
    format!("'{}'", methods.join(","))
}

fn preflight(cors: &Value) -> Value {
    let (mut values, mut headers) = (json!({}), json!({}));
    for name in ["Allow-Origin", "Allow-Headers", "Allow-Methods", "Max-Age", "Allow-Credentials"] {
        let value = &cors[name.replace('-', "")];
        if value.is_set() || value.is_number() {
            let kind = if name == "Max-Age" { "integer" } else { "string" };
            values.put(&format!("method.response.header.Access-Control-{name}"), value.clone());
            headers.put(&format!("Access-Control-{name}"), json!({"type": kind}));
        }
    }
    let response = json!({
        "statusCode": "200",
        "responseParameters": values,
        "responseTemplates": {"application/json": "{}\n"},
    });
    json!({
        "summary": "CORS support",
        "consumes": ["application/json"],
        "produces": ["application/json"],
        INTEGRATION: {
            "type": "mock",
            "requestTemplates": {"application/json": "{\n  \"statusCode\" : 200\n}\n"},
            "responses": {"default": response},
        },
        "responses": {"200": {"description": "Default response for CORS method", "headers": headers}},
    })
}

/// Writes the API's `GatewayResponses`.
pub(super) fn gateway(body: &mut Value, responses: &Value) -> Result {
    const SHAPE: &str = "ResponseParameters:m ResponseTemplates:m StatusCode:sn";
    const PLACES: &str = "Headers:m Paths:m QueryStrings:m";
    for (kind, given) in python::in_order(python::ordered(responses)) {
        let parameters = &given["ResponseParameters"];
        check(given, &format!("GatewayResponses.{kind}"), SHAPE)?;
        check(parameters, &format!("GatewayResponses.{kind}.ResponseParameters"), PLACES)?;
        if let Some(key) = unknown(given, SHAPE) {
            refuse!("Invalid property '{key}' in 'GatewayResponses' property '{kind}'.");
        }
        if let Some(key) = unknown(parameters, PLACES) {
            refuse!("Invalid gateway response parameter '{key}'");
        }
        let mut response = json!({"responseParameters": {}, "responseTemplates": {}});
        for (key, place) in
            [("Headers", "header"), ("Paths", "path"), ("QueryStrings", "querystring")]
        {
            for (name, value) in python::ordered(&parameters[key]) {
                let name = format!("gatewayresponse.{place}.{name}");
                response.at("responseParameters").put(&name, value.clone());
            }
        }
        response.copy(given, "ResponseTemplates>responseTemplates");
        let status = &given["StatusCode"];
        response.put("statusCode", status.is_set().then(|| python::display(status)));
        body.at("x-amazon-apigateway-gateway-responses").put(kind, response);
    }
    Ok(())
}

/// `BinaryMediaTypes` with `/` where the template writes `~1`.
pub(super) fn media_types(given: &Value) -> Value {
    match given {
        Value::String(text) => text.replace("~1", "/").into(),
        Value::Array(items) => items.iter().map(media_types).collect(),
        Value::Object(map) => map.iter().map(|(key, value)| (key, media_types(value))).collect(),
        other => other.clone(),
    }
}
