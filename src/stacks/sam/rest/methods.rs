//! The methods that events add to the definition of a REST API, and the models of their requests.

use serde_json::{Value, json};

use super::auth;
use super::definition::{Definition, reorder_all};
use crate::error::{Result, refuse};
use crate::event::Event;
use crate::expansion::Expansion;
use crate::json::{Json, attribute, only_if};
use crate::openapi::{self, INTEGRATION};
use crate::python;
use crate::resource::{Resource, check, unknown};

/// Writes the events into a definition that is generated, or that asks for it.
pub(super) fn add(
    definition: &mut Definition,
    api: &Resource,
    events: &[&Event<'_>],
    out: &mut Expansion,
) -> Result {
    if openapi::is_generated(api) {
        let mut functions: Vec<_> = events.chunk_by(|a, b| a.owner.id == b.owner.id).collect();
        functions.sort_by_key(|events| out.path_order.get(&events[0].owner.id));
        for of_function in functions {
            let all = python::ordered(&of_function[0].owner.properties["Events"]);
            let ids =
                python::in_order(all.into_iter().filter(|it| it.1["Type"] == "Api").collect());
            for event in ids.iter().filter_map(|(id, _)| of_function.iter().find(|it| it.id == *id))
            {
                definition.edit(|body| openapi::reserve(body, event));
            }
        }
        definition.edit(|body| openapi::condition_paths(body, api, events, out));
        definition.set_version();
    } else if api.properties["MergeDefinitions"].is_set() && definition.body.is_null() {
        refuse!("Cannot set 'MergeDefinitions' to True when using `DefinitionUri`.");
    }
    events
        .iter()
        .try_for_each(|event| add_event(definition, api, event, out).map_err(|it| event.blame(it)))
}

fn add_event(
    definition: &mut Definition,
    api: &Resource,
    event: &Event<'_>,
    out: &Expansion,
) -> Result {
    if !event.owner.is_function() {
        // AWS merges only the events of functions into the template's definition.
        let add = |body: &mut Value| start_execution(body, api, event, out);
        return if openapi::is_generated(api) { definition.edit(add) } else { Ok(()) };
    }
    if api.properties["MergeDefinitions"].is_set() && !openapi::is_generated(api) {
        merge(definition, api, event, out)?;
    } else if openapi::is_generated(api) {
        definition.edit(|body| write(body, api, event, out))?;
    }
    let own = &event.properties["Auth"];
    if !own["OverrideApiAuth"].is_set() || !openapi::is_valid(&definition.body) {
        return Ok(());
    }
    if !["Authorizer", "ApiKeyRequired", "ResourcePolicy"].iter().any(|key| own[key].is_set()) {
        refuse!(
            "Must define one of: Authorizer, ApiKeyRequired or ResourcePolicy when using the \
             OverrideApiAuth property."
        );
    }
    if openapi::operations(&mut definition.body, event.path(), event.key()).is_empty() {
        refuse!(
            "Unable to override Auth {} because the API definition does not contain that method.",
            event.place()
        );
    }
    definition.edit(|body| auth::add_for_event(body, api, event, out))
}

/// Lays the event's operation over the one that the template wrote.
fn merge(
    definition: &mut Definition,
    api: &Resource,
    event: &Event<'_>,
    out: &Expansion,
) -> Result {
    let path = event.path();
    let mut generated = json!({"swagger": "2.0"});
    openapi::reserve(&mut generated, event);
    write(&mut generated, api, event, out)?;
    reorder_all(&mut generated);

    check(&definition.body, "DefinitionBody", "paths:m")?;
    // AWS leaves them out, and a method that names a missing scheme is imported as an open one.
    let place = match openapi::is_version_3(&definition.body) {
        true => &["components", "securitySchemes"][..],
        false => &["securityDefinitions"],
    };
    for (name, scheme) in generated["securityDefinitions"].members() {
        let schemes = place.iter().fold(&mut definition.body, |outer, key| outer.at(key));
        if schemes[name].is_null() {
            schemes.put(name, scheme.clone());
        }
    }
    let item = definition.body.at("paths").at(path);
    check(item, &format!("DefinitionBody.paths.{path}"), "")?;
    let key = if item.get(event.key()).is_some() { event.key() } else { &event.method };
    let kept = definition.merged.entry(path.into()).or_default();
    kept.extend(item.is_null().then(String::new));
    kept.push(key.into());
    let operation = item.at(key);
    out.spend(operation.size())?;
    python::reorder(operation);
    for (name, value) in python::ordered(&generated["paths"][path][event.key()]) {
        operation.put(name, value.clone());
    }
    Ok(())
}

fn write(body: &mut Value, api: &Resource, event: &Event<'_>, out: &Expansion) -> Result {
    let (path, given) = (event.path(), &event.properties);
    for operation in openapi::operations(body, path, event.key()) {
        check_free(operation, event)?;
        let uri = event.uri(&out.partition);
        let mut integration = json!({"type": "aws_proxy", "httpMethod": "POST", "uri": uri});
        let streams = given["ResponseTransferMode"] == "RESPONSE_STREAM";
        integration.put("responseTransferMode", streams.then_some("STREAM"));
        integration.put("credentials", auth::credentials(&given["Auth"], &api.properties["Auth"]));

        integration.copy(given, "TimeoutInMillis>timeoutInMillis");
        out.spend(integration.size())?;
        *operation = only_if(event.condition(), json!({INTEGRATION: integration, "responses": {}}));
    }
    auth::add_for_event(body, api, event, out)?;
    request_model(body, &api.properties["Models"], event)?;
    for operation in openapi::operations(body, path, event.key()) {
        given["RequestParameters"].items().iter().try_for_each(|it| parameter(operation, it))?;
    }
    Ok(())
}

fn check_free(operation: &Value, event: &Event<'_>) -> Result {
    if operation[INTEGRATION].is_set() {
        let (method, path) = (&event.method, event.path());
        refuse!("API method \"{method}\" defined multiple times for path \"{path}\".");
    }
    Ok(())
}

/// Writes the method that starts a state machine with the request's body as its input.
fn start_execution(body: &mut Value, api: &Resource, event: &Event<'_>, out: &Expansion) -> Result {
    let mut input = "$util.escapeJavaScript($input.json('$'))".to_owned();
    if event.properties["UnescapeMappingTemplate"].is_set() {
        input += r#".replaceAll("\\'","'")"#;
    }
    let template = format!(r#"{{"input": "{input}", "stateMachineArn": "${{{}}}"}}"#, event.target);
    let uri = "arn:${AWS::Partition}:apigateway:${AWS::Region}:states:action/StartExecution";
    let integration = json!({
        "type": "aws",
        "httpMethod": "POST",
        "uri": only_if(event.condition(), json!({"Fn::Sub": uri})),
        "responses": {"200": {"statusCode": "200"}, "400": {"statusCode": "400"}},
        "credentials": attribute(&format!("{}{}Role", event.owner.id, event.id), "Arn"),
        "requestTemplates": {"application/json": {"Fn::Sub": template}},
    });
    let responses = json!({"200": {"description": "OK"}, "400": {"description": "Bad Request"}});
    for operation in openapi::operations(body, event.path(), event.key()) {
        check_free(operation, event)?;
        out.spend(integration.size())?;
        let written = json!({INTEGRATION: integration, "responses": responses});
        *operation = only_if(event.condition(), written);
    }
    auth::add_for_event(body, api, event, out)
}

fn request_model(body: &mut Value, models: &Value, event: &Event<'_>) -> Result {
    let given = &event.properties["RequestModel"];
    check(given, "RequestModel", "Model:s ValidateBody:b ValidateParameters:b")?;
    let Some(model) = given["Model"].as_str() else { return Ok(()) };
    let unable = format!("Unable to set RequestModel [{model}] {} because", event.place());
    if !models.is_set() {
        refuse!("{unable} the related API does not define any Models.");
    }
    if !models[model].is_set() {
        refuse!("{unable} it wasn't defined in the API's Models.");
    }
    let name = model.to_lowercase();
    let validator = validator(body, &given["ValidateBody"], &given["ValidateParameters"]);
    let version_3 = openapi::is_version_3(body);
    for operation in openapi::operations(body, event.path(), event.key()) {
        if version_3 {
            let schema = json!({"schema": {"$ref": format!("#/components/schemas/{name}")}});
            operation.put("requestBody", json!({"content": {"application/json": schema}}));
            operation.at("requestBody").copy(given, "Required>required");
        } else {
            let schema = json!({"$ref": format!("#/definitions/{name}")});
            let mut parameter = json!({"in": "body", "name": name, "schema": schema});
            parameter.copy(given, "Required>required");
            operation.at("parameters").push(parameter);
        }
        operation.put("x-amazon-apigateway-request-validator", validator);
    }
    Ok(())
}

/// Defines the validator for these two flags, unless neither is given, and returns its name.
fn validator(body: &mut Value, of_body: &Value, of_parameters: &Value) -> Option<&'static str> {
    let flags = (of_body.is_set(), of_parameters.is_set());
    let name = match flags {
        _ if of_body.or(of_parameters).is_null() => return None,
        (true, true) => "body-and-params",
        (true, false) => "body-only",
        (false, true) => "params-only",
        (false, false) => "no-validation",
    };
    let validator = body.at("x-amazon-apigateway-request-validators").at(name);
    validator.put("validateRequestBody", flags.0);
    validator.put("validateRequestParameters", flags.1);
    Some(name)
}

/// Adds an item of `RequestParameters`: an expression, or a map from one to its settings.
fn parameter(operation: &mut Value, given: &Value) -> Result {
    let first = given.members().next().map(|(key, settings)| (key.as_str(), settings));
    let (expression, settings) = first.unwrap_or((given.text(), &Value::Null));
    let parts = expression.strip_prefix("method.request.").and_then(|rest| rest.split_once('.'));
    let (place, name) = match parts {
        Some(("querystring", name)) => ("query", name),
        Some((place @ ("path" | "header"), name)) => (place, name),
        _ => refuse!(
            "Invalid value for 'RequestParameters' property. Keys must be in the format \
             'method.request.[querystring|path|header].{{value}}', e.g \
             'method.request.header.Authorization'."
        ),
    };
    if given.is_object()
        && (!settings.is_object() || unknown(settings, "Required Caching").is_some())
    {
        refuse!(
            "Invalid value for 'RequestParameters' property. Values must be an object, e.g \
             {{ Required: true, Caching: false }}"
        );
    }
    let mut parameter = json!({"in": place, "name": name, "required": false, "type": "string"});
    parameter.copy(settings, "Required>required");
    operation.at("parameters").push(parameter);
    if settings["Caching"].is_set() {
        operation.at(INTEGRATION).at("cacheKeyParameters").push(expression.into());
    }
    Ok(())
}

/// Writes the API's `Models`, under their names in lower case.
pub(super) fn models(body: &mut Value, models: &Value) -> Result {
    for (name, schema) in python::ordered(models) {
        if !schema.is_object() {
            refuse!("Invalid value for 'Models' property");
        }
        body.at("definitions").put(&name.to_lowercase(), schema.clone());
    }
    Ok(())
}
