//! The stored stage of a function URL. The data plane's `execute::function_url` has its behavior.

use turnpike_aws::client::STREAMING_PATH;
use turnpike_catalog::{Edit, keys};
use turnpike_model::arn;
use turnpike_model::function_url::FunctionUrl;
use turnpike_model::http::{
    Api, AuthorizationType, DEFAULT, Integration, KEY_FROM_HEADER, Protocol, Route, Snapshot,
    SnapshotIntegration, SnapshotRoute, Stage,
};
use turnpike_model::id::{DeploymentId, IntegrationId, RouteId, StageName};
use turnpike_model::rest::{
    ConnectionType, IntegrationType, IpAddressType, Passthrough, TransferMode,
};

/// The ID of the route and of the integration.
const ID: &str = "url";
/// Only the function's own timeout limits a request, so this is the longest one.
const TIMEOUT_MILLIS: u32 = 900_000;

/// The edit that replaces the stage of a URL, whose function or alias has the ARN `function`.
pub(super) fn deploy(url: &FunctionUrl, function: &str) -> Edit {
    let (region, deployment) =
        (function.split(':').nth(3).unwrap_or_default(), DeploymentId::random());
    let integration = integration(url.invoke_mode == "RESPONSE_STREAM", function, region);
    let snapshot = Snapshot {
        api: api(url, region),
        routes: vec![SnapshotRoute { route: route(), responses: Vec::new() }],
        integrations: vec![SnapshotIntegration { integration, responses: Vec::new() }],
        authorizers: Vec::new(),
        models: Vec::new(),
        closures: Vec::new(),
    };
    let stage = Stage {
        name: StageName::new(DEFAULT),
        deployment: Some(deployment.clone()),
        canary: None,
        description: None,
        created: url.created,
        updated: url.modified,
        auto_deploy: false,
        last_deployment_status: None,
        variables: Default::default(),
        default_route_settings: Default::default(),
        route_settings: Default::default(),
        access_log: None,
        client_certificate_id: None,
        tags: Default::default(),
        history: Default::default(),
        is_managed: true,
        service: None,
    };
    Edit::new()
        .discard_below(&keys::api(&url.id))
        .put(&keys::api_snapshot(&url.id, &deployment), &snapshot)
        .put(&keys::api_stage(&url.id, &stage.name), &stage)
}

fn api(url: &FunctionUrl, region: &str) -> Api {
    let mut cors = url.cors.clone();
    // Browsers accept credentials only if the response repeats their origin.
    if let Some(cors) = cors.as_mut().filter(|it| it.allow_credentials == Some(true))
        && cors.allow_origins.iter().flatten().any(|origin| origin == "*")
    {
        cors.allow_origins = Some(vec!["http://*".to_owned(), "https://*".to_owned()]);
    }
    Api {
        id: url.id.clone(),
        name: url.function.to_string(),
        protocol: Protocol::Http,
        description: None,
        version: None,
        created: url.created,
        route_selection_expression: "$request.method $request.path".to_owned(),
        api_key_selection_expression: KEY_FROM_HEADER.to_owned(),
        disable_execute_api_endpoint: false,
        disable_schema_validation: None,
        ip_address_type: IpAddressType::Ipv4,
        tags: Default::default(),
        region: Some(region.to_owned()),
        cors,
        file: None,
    }
}

fn route() -> Route {
    Route {
        id: RouteId::new(ID),
        key: DEFAULT.to_owned(),
        target: Some(IntegrationId::new(ID)),
        // Also for a public URL: a node that cannot check the function's policy then rejects requests.
        authorization: AuthorizationType::AwsIam,
        authorizer: None,
        authorization_scopes: Vec::new(),
        api_key_required: false,
        operation_name: None,
        model_selection_expression: None,
        request_models: None,
        request_parameters: None,
        route_response_selection_expression: None,
        is_managed: true,
    }
}

fn integration(streams: bool, function: &str, region: &str) -> Integration {
    let partition = arn::partition(region);
    let streaming = format!(
        "arn:{partition}:apigateway:{region}:lambda:path/2021-11-15/functions/{function}{STREAMING_PATH}"
    );
    Integration {
        id: IntegrationId::new(ID),
        kind: IntegrationType::AwsProxy,
        description: None,
        method: None,
        uri: Some(if streams { streaming } else { function.to_owned() }),
        connection_type: ConnectionType::Internet,
        connection_id: None,
        credentials: None,
        payload_format_version: "2.0".to_owned(),
        request_parameters: None,
        request_templates: None,
        template_selection_expression: None,
        passthrough: Passthrough::WhenNoMatch,
        content_handling: None,
        timeout_millis: TIMEOUT_MILLIS,
        server_name_to_verify: None,
        subtype: None,
        response_parameters: None,
        transfer_mode: streams.then_some(TransferMode::Stream),
        is_managed: true,
    }
}
