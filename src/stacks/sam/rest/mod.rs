//! `AWS::Serverless::Api`: a REST API with its definition, a deployment and a stage.

mod auth;
mod definition;
mod methods;
mod policy;
mod responses;
mod text;
mod usage_plan;

use serde_json::{Value, json};

use self::definition::Definition;
pub(crate) use self::usage_plan::SharedPlan;
use crate::error::{Result, refuse};
use crate::event::Event;
use crate::expansion::Expansion;
use crate::json::{Json, reference};
use crate::resource::Resource;
use crate::{domain, openapi, permission, python};

const OF_API: &str = "Name Description FailOnWarnings MinimumCompressionSize Mode ApiKeySourceType \
    Policy SecurityPolicy EndpointAccessMode";
const OF_STAGE: &str = "StageName AccessLogSetting CacheClusterEnabled CacheClusterSize \
    CanarySetting MethodSettings TracingEnabled Variables";
const OTHERS: &str = "StageName:s! Tags:m PropagateTags:b DefinitionBody:m DefinitionUri:sm \
    MergeDefinitions:b EndpointConfiguration:sm BinaryMediaTypes:l Cors:sm Auth:m Models:m \
    GatewayResponses:m OpenApiVersion:sn Domain:m DisableExecuteApiEndpoint AlwaysDeploy:b \
    MethodSettings:l TracingEnabled:b";

/// Adds all that an API becomes. With `AlwaysDeploy` each `revision` gets a deployment of its own.
pub(crate) fn expand<'a>(
    api: &'a Resource,
    events: &[&Event<'_>],
    revision: &str,
    shared: &mut SharedPlan<'a>,
    out: &mut Expansion,
) -> Result {
    api.check(&[OF_API, OF_STAGE, OTHERS])?;
    let given = &api.properties;
    let name = &given["StageName"];
    if name == "" {
        refuse!("StageName cannot be empty.");
    }
    for event in events {
        permission::for_rest_event(event, given, out)?;
    }
    let auth = out.resolve(&given["Auth"])?;
    let mut properties = properties(api, out)?;
    let body = define(api, events, &auth, &properties["BinaryMediaTypes"], out)?;
    let mut hashed = Vec::new();
    if body.is_null() {
        let mut location = api.s3_location("DefinitionUri")?;
        python::reorder(&mut location);
        hashed.push(text::of(&location, api, &auth));
        properties.put("BodyS3Location", location);
    } else {
        hashed.push(text::of(&body, api, &auth));
        properties.put("Body", body);
    }
    out.add(api, &api.id, api.main("ApiGateway::RestApi", properties))?;

    let stage = api.stage_id(name);
    let domain = domain::rest(api, &stage, out)?;
    hashed.extend(version(api));
    hashed.extend(domain.is_set().then(|| python::dumps(&domain)));
    hashed.extend(function_names(events, out)?);
    hashed.extend(given["AlwaysDeploy"].is_set().then(|| revision.to_owned()));
    deploy(api, &stage, &python::sha1(&hashed.join("||")), out)?;
    usage_plan::expand(api, &auth["UsagePlan"], shared, out)
}

fn version(api: &Resource) -> Option<String> {
    api.properties.get("OpenApiVersion").filter(|it| it.is_set()).map(python::display)
}

/// A function that gets another name gets another ARN, which must be deployed.
fn function_names(events: &[&Event<'_>], out: &Expansion) -> Result<Option<String>> {
    let mut names = String::new();
    for event in events {
        let name = out.resolve(&event.owner.properties["FunctionName"])?;
        out.spend(name.size())?;
        names.extend(name.is_set().then(|| python::display(&name)));
    }
    Ok((!names.is_empty()).then_some(names))
}

/// The properties of the `RestApi`, but for its definition.
fn properties(api: &Resource, out: &Expansion) -> Result<Value> {
    let given = &api.properties;
    let mut properties = json!({});
    properties.copy(given, OF_API);
    for name in ["Description", "FailOnWarnings"].into_iter().filter(|it| !given[it].is_set()) {
        properties.remove(name);
    }
    properties.put("BinaryMediaTypes", out.resolve(&given["BinaryMediaTypes"])?);
    properties.put("Tags", api.propagated_tags());
    let endpoint = &given["EndpointConfiguration"];
    // Only the commercial partition has edge endpoints.
    let usual = Value::from((out.partition != "aws").then_some("REGIONAL"));
    let kind = endpoint["Type"].or(endpoint).or(&usual);
    if kind.is_set() {
        let mut configuration = json!({"Types": [kind]});
        configuration.copy(endpoint, "VpcEndpointIds VPCEndpointIds>VpcEndpointIds IpAddressType");
        properties.put("EndpointConfiguration", configuration);
        properties.put("Parameters", json!({"endpointConfigurationTypes": kind}));
    }
    Ok(properties)
}

/// The whole definition, or null for one in S3.
fn define(
    api: &Resource,
    events: &[&Event<'_>],
    auth: &Value,
    binary: &Value,
    out: &mut Expansion,
) -> Result<Value> {
    let given = &api.properties;
    let mut definition = Definition::new(api, version(api))?;
    methods::add(&mut definition, api, events, out)?;
    if given["Cors"].is_set() {
        definition.edit_for("Cors", |body| responses::cors(body, &given["Cors"], out))?;
    }
    if auth.is_set() {
        definition.edit_for("Auth", |body| auth::add(body, api, auth, out))?;
        definition.convert();
    }
    if given["GatewayResponses"].is_set() {
        let add = |body: &mut Value| responses::gateway(body, &given["GatewayResponses"]);
        definition.edit_for("GatewayResponses", add)?;
    }
    if binary.is_set() && !definition.body.is_null() {
        definition.edit_for("BinaryMediaTypes", |body| {
            body.put("x-amazon-apigateway-binary-media-types", responses::media_types(binary));
            Ok(())
        })?;
    }
    if given["Models"].is_set() {
        definition.edit_for("Models", |body| methods::models(body, &given["Models"]))?;
        definition.convert();
    }
    if !given["DisableExecuteApiEndpoint"].is_null() {
        if definition.body.is_null() {
            refuse!("DisableExecuteApiEndpoint works only within 'DefinitionBody' property.");
        }
        definition.edit_for("DisableExecuteApiEndpoint", |body| {
            openapi::set_default_endpoint(body, &given["DisableExecuteApiEndpoint"]);
            Ok(())
        })?;
    }
    definition.convert();
    Ok(definition.body)
}

/// Adds the stage, and a deployment that is replaced when the `hash` changes.
fn deploy(api: &Resource, stage_id: &str, hash: &str, out: &mut Expansion) -> Result {
    let id = format!("{}Deployment{hash:.10}", api.id);
    let description = format!("RestApi deployment id: {hash}");
    let mut deployment = json!({"Description": description, "RestApiId": reference(&api.id)});
    deployment.put("StageName", version(api).is_none().then_some("Stage"));
    out.add(api, &id, api.part("ApiGateway::Deployment", deployment))?;
    out.name(api, "Deployment", &id);

    let mut stage = json!({"DeploymentId": reference(&id), "RestApiId": reference(&api.id)});
    stage.copy(&api.properties, OF_STAGE);
    stage.put("Tags", api.properties["Tags"].is_object().then(|| api.tags()));
    out.name(api, "Stage", stage_id);
    out.add(api, stage_id, api.part("ApiGateway::Stage", stage))
}
