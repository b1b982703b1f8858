//! `AWS::Serverless::HttpApi`: an API whose definition has the events' routes, and its stage.

use std::collections::HashMap;

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::event::{ANY, Event};
use crate::expansion::Expansion;
use crate::json::{Json, is_no_value, only_if, reference};
use crate::openapi::{self, AUTHORIZER, INTEGRATION};
use crate::permission::{self, PARTITION};
use crate::resource::{Resource, check, unknown};
use crate::{domain, python};

const OF_STAGE: &str = "AccessLogSettings DefaultRouteSettings RouteSettings StageVariables";
const OTHERS: &str = "Name Description StageName:s Tags:m PropagateTags:b DefinitionBody:m \
    DefinitionUri:sm CorsConfiguration:bm Auth:m Domain:m FailOnWarnings DisableExecuteApiEndpoint \
    RouteSettings:m";
const AUTH: &str = "Authorizers:m DefaultAuthorizer EnableIamAuthorizer:b";
/// The properties that are written into the definition.
const INLINE: [&str; 6] =
    ["CorsConfiguration", "Auth", "Tags", "Name", "Description", "DisableExecuteApiEndpoint"];

/// Adds the API, its stage and domain, and the permissions of its events.
pub(crate) fn expand(api: &Resource, events: &[&Event<'_>], out: &mut Expansion) -> Result {
    api.check(&[OF_STAGE, OTHERS])?;
    let given = &api.properties;
    let mut body = openapi::begin(api, "openapi", "3.0.1")?;
    let editable = openapi::is_valid(&body) && openapi::is_version_3(&body);
    let mut tags = given["Tags"].clone();
    tags.put("httpapi:createdBy", "SAM");
    for event in events {
        // The permission of a function's default route covers its other routes.
        if !serves_default_route(&body, event) {
            permission::for_event(event, PARTITION, "", out)?;
        }
        if editable {
            route(&mut body, api, event, out).map_err(|fault| event.blame(fault))?;
        }
    }
    if editable {
        if openapi::is_generated(api) {
            openapi::condition_paths(&mut body, api, events, out);
        }
        cors(&mut body, &out.resolve(&given["CorsConfiguration"])?)?;
        authorize(&mut body, api, out)?;
        describe(&mut body, api, &tags)?;
    } else if let Some(name) = INLINE.into_iter().find(|name| given[name].is_set()) {
        refuse!(
            "{name} works only with inline OpenApi specified in the 'DefinitionBody' property."
        );
    }
    let mut properties = json!({});
    match body {
        Value::Null => properties.put("BodyS3Location", api.s3_location("DefinitionUri")?),
        body => properties.put("Body", body),
    }
    if given["FailOnWarnings"].is_set() {
        properties.copy(given, "FailOnWarnings");
    }
    out.add(api, &api.id, api.main("ApiGatewayV2::Api", properties))?;
    let stage = stage(api, events, editable.then_some(&tags), out)?;

    domain::v2(api, &stage, &tags, out)
}

/// Gives the tags, with SAM's own, the order of Python 2.7.
pub(crate) fn reorder_tags(api: &mut Resource) {
    if let Some(tags) = api.properties.get_mut("Tags").filter(|it| it.is_object() && it.is_set()) {
        tags.put("httpapi:createdBy", "SAM");
        python::reorder(tags);
    }
}

fn serves_default_route(body: &Value, event: &Event<'_>) -> bool {
    let way = ["paths", "$default", ANY, INTEGRATION, "uri", "Fn::Sub"];
    let uri = way.into_iter().fold(body, |value, key| &value["Fn::If"][1].or(value)[key]);
    let function =
        uri.text().split_once("functions/${").and_then(|it| it.1.split(['.', '}']).next());
    event.path() != "$default" && function == Some(&event.owner.id)
}

fn stage(
    api: &Resource,
    events: &[&Event<'_>],
    tags: Option<&Value>,
    out: &mut Expansion,
) -> Result<String> {
    let name = api.properties["StageName"].or(&json!("$default")).clone();
    let id = match name.text() {
        "$default" => format!("{}ApiGatewayDefaultStage", api.id),
        _ => api.stage_id(&name),
    };
    let mut stage = json!({"ApiId": reference(&api.id), "StageName": name, "AutoDeploy": true});
    stage.copy(&api.properties, OF_STAGE);
    stage.put("Tags", tags.cloned());
    for event in events.iter().filter(|event| event.properties["RouteSettings"].is_set()) {
        let route = match event.path() {
            "$default" => "$default".into(),
            path => format!("{} {path}", event.method.to_uppercase()),
        };
        let settings = only_if(event.condition(), event.properties["RouteSettings"].clone());
        for (key, value) in settings.members() {
            stage.at("RouteSettings").at(&route).put(key, value.clone());
        }
    }
    out.name(api, "Stage", &id);
    out.add(api, &id, api.part("ApiGatewayV2::Stage", stage)).map(|()| id)
}

/// Writes an event into the definition. An integration that the template wrote is kept.
fn route(body: &mut Value, api: &Resource, event: &Event<'_>, out: &Expansion) -> Result {
    let (path, given) = (event.path(), &event.properties);
    let security = security(event, &api.properties["Auth"])?;
    openapi::reserve(body, event);
    for operation in openapi::operations(body, path, event.key()) {
        let new = !operation[INTEGRATION].is_set();
        if new {
            let uri = event.uri(PARTITION);
            operation
                .put(INTEGRATION, json!({"type": "aws_proxy", "httpMethod": "POST", "uri": uri}));
            operation.at(INTEGRATION).put("payloadFormatVersion", "2.0");
            operation
                .put("isDefaultRoute", (path == "$default" && event.key() == ANY).then_some(true));
            operation.put("responses", operation["responses"].or(&json!({})).clone());
        } else if openapi::is_generated(api) {
            refuse!("API method '{}' defined multiple times for path '{path}'.", event.method);
        }
        let passed = "TimeoutInMillis>timeoutInMillis PayloadFormatVersion>payloadFormatVersion";
        operation.at(INTEGRATION).copy(given, passed);
        if let Some(security) = &security {
            operation.at("security").push(security.clone());
        }
        let names = path.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        let parameters = names.map(|name| json!({"name": name, "in": "path", "required": true}));
        merge_by_name(operation, "parameters", parameters);
        if new {
            *operation = only_if(event.condition(), operation.take());
        }
        out.spend(operation.size())?;
    }
    Ok(())
}

fn security(event: &Event<'_>, auth: &Value) -> Result<Option<Value>> {
    let own = &event.properties["Auth"];
    match own["Authorizer"].or(&auth["DefaultAuthorizer"]).text() {
        _ if !own.is_set() => Ok(None),
        "" => refuse!(
            "'Auth' section requires either an explicit 'Authorizer' set or a 'DefaultAuthorizer' \
             configured on the HttpApi."
        ),
        "AWS_IAM" if auth["EnableIamAuthorizer"] == true => Ok(Some(json!({"AWS_IAM": []}))),
        name => event.requirement(name, auth).map(Some),
    }
}

/// Adds entries to the list at `key`, or their members to the entries that have their `name`.
fn merge_by_name(holder: &mut Value, key: &str, entries: impl Iterator<Item = Value>) {
    let mut list = holder[key].items().to_vec();
    let mut places: HashMap<_, _> = list.iter().map(|it| it["name"].clone()).zip(0..).collect();
    for entry in entries {
        let place = *places.entry(entry["name"].clone()).or_insert(list.len());
        match list.get_mut(place) {
            Some(known) => entry.members().for_each(|(key, value)| known.put(key, value.clone())),
            None => list.push(entry),
        }
    }
    holder.put(key, (!list.is_empty()).then_some(list));
}

fn describe(body: &mut Value, api: &Resource, tags: &Value) -> Result {
    let given = &api.properties;
    for (name, key) in [("Name", "title"), ("Description", "description")] {
        let own = &body["info"][key];
        if given[name].is_set() && own.is_set() && *own != reference("AWS::StackName") {
            refuse!(
                "Unable to set {name} because it is already defined within inline OpenAPI \
                 specified in the 'DefinitionBody' property."
            );
        }
        if given[name].is_set() {
            body.at("info").put(key, given[name].clone());
        }
    }
    if !given["DisableExecuteApiEndpoint"].is_null() {
        openapi::set_default_endpoint(body, &given["DisableExecuteApiEndpoint"]);
    }
    let tag = |(name, value)| json!({"name": name, "x-amazon-apigateway-tag-value": value});
    merge_by_name(body, "tags", tags.members().map(tag));
    Ok(())
}

fn cors(body: &mut Value, given: &Value) -> Result {
    const NAMES: &str =
        "AllowOrigins AllowHeaders AllowMethods ExposeHeaders MaxAge AllowCredentials";
    if !given.is_set() {
        return Ok(());
    }
    let cors = body.at("x-amazon-apigateway-cors");
    let renamed = |name: &str| {
        let (first, rest) = name.split_at(1);
        format!("{name}>{}{rest} ", first.to_lowercase())
    };
    let renamed: String = NAMES.split(' ').map(renamed).collect();
    if given.is_function() {
        *cors = given.clone();
        for branch in
            openapi::branches(cors).into_iter().filter(|it| it.is_object() && !it.is_function())
        {
            let own = std::mem::replace(branch, json!({}));
            branch.copy(&own, &renamed);
        }
        return Ok(());
    }
    if let Some(key) = unknown(given, NAMES) {
        refuse!("Invalid key '{key}' for 'Cors' property.");
    }
    if given["AllowCredentials"] == true && given["AllowOrigins"] == json!(["*"]) {
        refuse!(
            "Unable to add Cors configuration because 'AllowCredentials' can not be true when \
             'AllowOrigin' is \"'*'\" or not set."
        );
    }
    cors.put("allowOrigins", given.is_boolean().then(|| json!(["*"])));
    let used = given.members().filter(|(key, value)| value.is_set() || *key == "MaxAge");
    cors.copy(&used.map(|(key, value)| (key, value.clone())).collect(), &renamed);
    Ok(())
}

fn authorize(body: &mut Value, api: &Resource, out: &mut Expansion) -> Result {
    let auth = &api.properties["Auth"];
    if unknown(auth, AUTH).is_some() {
        refuse!("Invalid value for 'Auth' property");
    }
    check(auth, "Auth", AUTH)?;
    let mut schemes = json!({});
    schemes.put("AWS_IAM", auth["EnableIamAuthorizer"].is_set().then(openapi::iam_scheme));
    for (name, given) in auth["Authorizers"].members() {
        let shape = "JwtConfiguration:m AuthorizationScopes:l EnableFunctionDefaultPermissions:b";
        check(given, &format!("Auth.Authorizers.{name}"), shape)?;
        if given["JwtConfiguration"].is_set() {
            schemes.put(name, jwt_scheme(name, given)?);
            continue;
        }
        schemes.put(name, lambda_scheme(name, given, &out.partition)?);
        if given["EnableFunctionDefaultPermissions"].is_set() {
            let grant = permission::for_authorizer(api, PARTITION, &given["FunctionArn"]);
            out.add(api, &format!("{}{name}AuthorizerPermission", api.id), grant)?;
        }
    }
    for (name, scheme) in schemes.members() {
        body.at("components").at("securitySchemes").put(name, scheme.clone());
    }
    if !auth["DefaultAuthorizer"].is_set() || is_no_value(&auth["DefaultAuthorizer"]) {
        return Ok(());
    }
    check(auth, "Auth", "DefaultAuthorizer:s")?;
    let requirement = openapi::default_requirement(auth, &schemes)?;
    for (method, operation) in openapi::all_operations(body)? {
        if method != "options" && !operation["security"].is_set() {
            out.spend(requirement.size())?;
            operation.put("security", json!([requirement]));
        }
    }
    Ok(())
}

fn jwt_scheme(name: &str, given: &Value) -> Result<Value> {
    let of_lambda = "FunctionArn FunctionInvokeRole Identity AuthorizerPayloadFormatVersion \
        EnableSimpleResponses EnableFunctionDefaultPermissions";
    if let Some(key) = of_lambda.split(' ').find(|key| !given[key].is_null()) {
        refuse!("{key} must be defined only for Lambda Authorizer.");
    }
    let Some(source) = given.get("IdentitySource") else {
        refuse!("{name} OAuth2 Authorizer must define 'IdentitySource'.");
    };
    let members = given["JwtConfiguration"].members();
    let jwt: Value = members.map(|(key, value)| (key.to_lowercase(), value.clone())).collect();
    let authorizer = json!({"jwtConfiguration": jwt, "identitySource": source, "type": "jwt"});
    Ok(json!({"type": "oauth2", AUTHORIZER: authorizer}))
}

fn lambda_scheme(name: &str, given: &Value, partition: &str) -> Result<Value> {
    if !given["AuthorizationScopes"].is_null() {
        refuse!("AuthorizationScopes must be defined only for OAuth2 Authorizer.");
    }
    if !given["IdentitySource"].is_null() {
        refuse!(
            "IdentitySource is only supported for OAuth2 Authorizer. For Lambda Authorizer, use \
             the 'Identity' property instead."
        );
    }
    let required = ["FunctionArn", "AuthorizerPayloadFormatVersion"];
    if let Some(key) = required.into_iter().find(|key| !given[key].is_set()) {
        refuse!("{name} Lambda Authorizer must define '{key}'.");
    }
    let uri = permission::invocation(partition, "__FunctionArn__", &given["FunctionArn"]);
    let mut authorizer = json!({"type": "request", "authorizerUri": uri});
    authorizer.copy(given, "AuthorizerPayloadFormatVersion>authorizerPayloadFormatVersion");
    if given["FunctionInvokeRole"] != "NONE" {
        authorizer.copy(given, "FunctionInvokeRole>authorizerCredentials");
    }
    if given["EnableSimpleResponses"].is_set() {
        authorizer.copy(given, "EnableSimpleResponses>enableSimpleResponses");
    }
    let identity = &given["Identity"];
    if identity.is_set() {
        authorizer.copy(identity, "ReauthorizeEvery>authorizerResultTtlInSeconds");
        authorizer
            .put("identitySource", openapi::identity_sources(name, identity, "$request.", "$")?);
    }
    Ok(json!({"type": "apiKey", "name": "Unused", "in": "header", AUTHORIZER: authorizer}))
}
