//! The operations of Lambda that are served, by verb and path.
//!
//! Source: the service model `lambda/2015-03-31`; a scenario compares this table with botocore's.

use super::{MAX_REQUEST, Target};
use turnpike_control::Consistency::Local;
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::operations;

/// A request with a package: AWS's limit for 50 MB in base64.
const PACKAGE: Option<Expected> = Some(Expected::new(Format::Json, 70_167_211));
/// An event. An invocation needs no catch-up, because changes return only when all nodes have them.
const EVENT: Option<Expected> = Some(Expected::new(Format::Opaque, MAX_REQUEST));

operations! {
    GetAccountSettings: Read GET "/2016-08-19/account-settings", account()
        => get_account_settings();
    CreateFunction: Write POST "/2015-03-31/functions", new_function(),
        body: PACKAGE, resource_in_head: false
        => create_function().await;
    ListFunctions: Read GET "/2015-03-31/functions", account() => list_functions();
    GetFunction: Read GET "/2015-03-31/functions/{}", qualified() => get_function(first);
    DeleteFunction: Write DELETE "/2015-03-31/functions/{}", qualified()
        => delete_function(first).await;
    GetFunctionConfiguration: Read GET "/2015-03-31/functions/{}/configuration", qualified()
        => get_function_configuration(first);
    UpdateFunctionConfiguration: Write PUT "/2015-03-31/functions/{}/configuration", function()
        => update_function_configuration(first).await;
    UpdateFunctionCode: Write PUT "/2015-03-31/functions/{}/code", function(), body: PACKAGE
        => update_function_code(first).await;
    PublishVersion: Write POST "/2015-03-31/functions/{}/versions", function()
        => publish_version(first).await;
    ListVersionsByFunction: Read GET "/2015-03-31/functions/{}/versions", function()
        => list_versions_by_function(first);
    CreateAlias: Write POST "/2015-03-31/functions/{}/aliases", function()
        => create_alias(first).await;
    ListAliases: Read GET "/2015-03-31/functions/{}/aliases", function() => list_aliases(first);
    GetAlias: Read GET "/2015-03-31/functions/{}/aliases/{}", function()
        => get_alias(first, second);
    UpdateAlias: Write PUT "/2015-03-31/functions/{}/aliases/{}", function()
        => update_alias(first, second).await;
    DeleteAlias: Write DELETE "/2015-03-31/functions/{}/aliases/{}", function()
        => delete_alias(first, second).await;
    AddPermission: Write POST "/2015-03-31/functions/{}/policy", qualified()
        => add_permission(first).await;
    GetPolicy: Read GET "/2015-03-31/functions/{}/policy", qualified() => get_policy(first);
    RemovePermission: Write DELETE "/2015-03-31/functions/{}/policy/{}", qualified()
        => remove_permission(first, second).await;
    Invoke: Data POST "/2015-03-31/functions/{}/invocations", qualified(),
        action: "InvokeFunction", body: EVENT, consistency: Local
        => invoke(first).await;
    InvokeWithResponseStream: Data POST "/2021-11-15/functions/{}/response-streaming-invocations", qualified(),
        action: "InvokeFunction", body: EVENT, consistency: Local
        => invoke_with_response_stream(first).await;
    InvokeAsync: Data POST "/2014-11-13/functions/{}/invoke-async", qualified(),
        body: EVENT, consistency: Local
        => invoke_async(first).await;
    PutFunctionConcurrency: Write PUT "/2017-10-31/functions/{}/concurrency", function()
        => put_function_concurrency(first).await;
    DeleteFunctionConcurrency: Write DELETE "/2017-10-31/functions/{}/concurrency", function()
        => delete_function_concurrency(first).await;
    GetFunctionConcurrency: Read GET "/2019-09-30/functions/{}/concurrency", function()
        => get_function_concurrency(first);
    PutFunctionEventInvokeConfig: Write PUT "/2019-09-25/functions/{}/event-invoke-config", qualified()
        => put_event_invoke_config(first).await;
    UpdateFunctionEventInvokeConfig: Write POST "/2019-09-25/functions/{}/event-invoke-config", qualified()
        => update_event_invoke_config(first).await;
    GetFunctionEventInvokeConfig: Read GET "/2019-09-25/functions/{}/event-invoke-config", qualified()
        => get_event_invoke_config(first);
    DeleteFunctionEventInvokeConfig: Write DELETE "/2019-09-25/functions/{}/event-invoke-config", qualified()
        => delete_event_invoke_config(first).await;
    ListFunctionEventInvokeConfigs: Read GET "/2019-09-25/functions/{}/event-invoke-config/list", function()
        => list_event_invoke_configs(first);
    GetFunctionCodeSigningConfig: Read GET "/2020-06-30/functions/{}/code-signing-config", function()
        => get_function_code_signing_config(first);
    GetRuntimeManagementConfig: Read GET "/2021-07-20/functions/{}/runtime-management-config", function()
        => get_runtime_management_config(first);
    PutRuntimeManagementConfig: Write PUT "/2021-07-20/functions/{}/runtime-management-config", function()
        => put_runtime_management_config(first).await;
    GetFunctionRecursionConfig: Read GET "/2024-08-31/functions/{}/recursion-config", function()
        => get_function_recursion_config(first);
    PutFunctionRecursionConfig: Write PUT "/2024-08-31/functions/{}/recursion-config", function()
        => put_function_recursion_config(first).await;
    CreateFunctionUrlConfig: Write POST "/2021-10-31/functions/{}/url", url()
        => put_function_url_config(first).await;
    UpdateFunctionUrlConfig: Write PUT "/2021-10-31/functions/{}/url", url()
        => put_function_url_config(first).await;
    DeleteFunctionUrlConfig: Write DELETE "/2021-10-31/functions/{}/url", url()
        => delete_function_url_config(first).await;
    GetFunctionUrlConfig: Read GET "/2021-10-31/functions/{}/url", url()
        => get_function_url_config(first);
    ListFunctionUrlConfigs: Read GET "/2021-10-31/functions/{}/urls", function()
        => list_function_url_configs(first);
    PublishLayerVersion: Write POST "/2018-10-31/layers/{}/versions", layer(), body: PACKAGE
        => publish_layer_version(first).await;
    GetLayerVersionByArn: Read GET "/2018-10-31/layers?find=LayerVersion", layer_in_query(),
        action: "GetLayerVersion"
        => get_layer_version_by_arn();
    ListLayers: Read GET "/2018-10-31/layers", account() => list_layers();
    ListLayerVersions: Read GET "/2018-10-31/layers/{}/versions", account()
        => list_layer_versions(first);
    GetLayerVersion: Read GET "/2018-10-31/layers/{}/versions/{}", layer()
        => get_layer_version(first, second);
    DeleteLayerVersion: Write DELETE "/2018-10-31/layers/{}/versions/{}", layer()
        => delete_layer_version(first, second).await;
    AddLayerVersionPermission: Write POST "/2018-10-31/layers/{}/versions/{}/policy", layer()
        => add_layer_version_permission(first, second).await;
    GetLayerVersionPolicy: Read GET "/2018-10-31/layers/{}/versions/{}/policy", layer()
        => get_layer_version_policy(first, second);
    RemoveLayerVersionPermission: Write DELETE "/2018-10-31/layers/{}/versions/{}/policy/{}", layer()
        => remove_layer_version_permission(first, second, third).await;
    CreateEventSourceMapping: Write POST "/2015-03-31/event-source-mappings", new_mapping()
        => create_event_source_mapping().await;
    ListEventSourceMappings: Read GET "/2015-03-31/event-source-mappings", account()
        => list_event_source_mappings();
    GetEventSourceMapping: Read GET "/2015-03-31/event-source-mappings/{}", mapping()
        => get_event_source_mapping(first);
    UpdateEventSourceMapping: Write PUT "/2015-03-31/event-source-mappings/{}", mapping()
        => update_event_source_mapping(first).await;
    DeleteEventSourceMapping: Write DELETE "/2015-03-31/event-source-mappings/{}", mapping()
        => delete_event_source_mapping(first).await;
    TagResource: Write POST "/2017-03-31/tags/{}", tagged() => tag_resource(first).await;
    ListTags: Read GET "/2017-03-31/tags/{}", tagged() => list_tags(first);
    UntagResource: Write DELETE "/2017-03-31/tags/{}", tagged() => retag(first).await;
}
