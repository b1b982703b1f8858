//! The operations of API Gateway's management plane for REST APIs, by verb and path.
//!
//! Source: the service model `apigateway/2015-07-09`; a scenario compares this table with
//! botocore's.

use super::{Place, Target};
use crate::wire::{self, Answer, Call, Error, find_operation, operation_table};
use turnpike_model::id::ResourceId;

/// A call that has found its operation.
pub(crate) type Route = wire::Route<Operation>;

impl Route {
    fn resource(&self) -> ResourceId {
        ResourceId::new(self.second())
    }

    pub(super) fn place(&self) -> Place {
        Place { api: self.api(), resource: self.resource(), verb: self.third().to_owned() }
    }
}

operation_table! {
    GetAccount: GET "/account" => get_account();
    UpdateAccount: PATCH "/account" => update_account().await;
    CreateApiKey: POST "/apikeys" => create_api_key().await;
    GetApiKeys: GET "/apikeys" => get_api_keys().await;
    ImportApiKeys: POST "/apikeys" => import_api_keys().await;
    GetApiKey: GET "/apikeys/{}" => get_api_key(first);
    UpdateApiKey: PATCH "/apikeys/{}" => update_api_key(first).await;
    DeleteApiKey: DELETE "/apikeys/{}" => delete_api_key(first).await;
    GenerateClientCertificate: POST "/clientcertificates" => generate_client_certificate().await;
    GetClientCertificates: GET "/clientcertificates" => get_client_certificates();
    GetClientCertificate: GET "/clientcertificates/{}" => get_client_certificate(first);
    UpdateClientCertificate: PATCH "/clientcertificates/{}"
        => update_client_certificate(first).await;
    DeleteClientCertificate: DELETE "/clientcertificates/{}"
        => delete_client_certificate(first).await;
    CreateDomainName: POST "/domainnames" => create_domain_name().await;
    GetDomainNames: GET "/domainnames" => get_domain_names();
    GetDomainName: GET "/domainnames/{}" => get_domain_name(first);
    UpdateDomainName: PATCH "/domainnames/{}" => update_domain_name(first).await;
    DeleteDomainName: DELETE "/domainnames/{}" => delete_domain_name(first).await;
    CreateBasePathMapping: POST "/domainnames/{}/basepathmappings"
        => create_base_path_mapping(first).await;
    GetBasePathMappings: GET "/domainnames/{}/basepathmappings" => get_base_path_mappings(first);
    GetBasePathMapping: GET "/domainnames/{}/basepathmappings/{}"
        => get_base_path_mapping(first, second);
    UpdateBasePathMapping: PATCH "/domainnames/{}/basepathmappings/{}"
        => update_base_path_mapping(first, second).await;
    DeleteBasePathMapping: DELETE "/domainnames/{}/basepathmappings/{}"
        => delete_base_path_mapping(first, second).await;
    CreateDomainNameAccessAssociation: POST "/domainnameaccessassociations"
        => create_domain_name_access_association().await;
    GetDomainNameAccessAssociations: GET "/domainnameaccessassociations"
        => get_domain_name_access_associations();
    DeleteDomainNameAccessAssociation: DELETE "/domainnameaccessassociations/{}"
        => delete_domain_name_access_association(first).await;
    RejectDomainNameAccessAssociation: POST "/rejectdomainnameaccessassociations"
        => reject_domain_name_access_association().await;
    CreateRestApi: POST "/restapis" => create_rest_api().await;
    GetRestApis: GET "/restapis" => get_rest_apis();
    ImportRestApi: POST "/restapis" => import_rest_api().await;
    PutRestApi: PUT "/restapis/{}" => put_rest_api(api).await;
    GetRestApi: GET "/restapis/{}" => get_rest_api(api);
    UpdateRestApi: PATCH "/restapis/{}" => update_rest_api(api).await;
    DeleteRestApi: DELETE "/restapis/{}" => delete_rest_api(api).await;
    CreateAuthorizer: POST "/restapis/{}/authorizers" => create_authorizer(api).await;
    GetAuthorizers: GET "/restapis/{}/authorizers" => get_authorizers(api);
    TestInvokeAuthorizer: POST "/restapis/{}/authorizers/{}"
        => test_invoke_authorizer(api, second).await;
    GetAuthorizer: GET "/restapis/{}/authorizers/{}" => get_authorizer(api, second);
    UpdateAuthorizer: PATCH "/restapis/{}/authorizers/{}" => update_authorizer(api, second).await;
    DeleteAuthorizer: DELETE "/restapis/{}/authorizers/{}" => delete_authorizer(api, second).await;
    CreateDeployment: POST "/restapis/{}/deployments" => create_deployment(api).await;
    GetDeployments: GET "/restapis/{}/deployments" => get_deployments(api);
    GetDeployment: GET "/restapis/{}/deployments/{}" => get_deployment(api, deployment);
    UpdateDeployment: PATCH "/restapis/{}/deployments/{}"
        => update_deployment(api, deployment).await;
    DeleteDeployment: DELETE "/restapis/{}/deployments/{}"
        => delete_deployment(api, deployment).await;
    CreateDocumentationPart: POST "/restapis/{}/documentation/parts"
        => create_documentation_part(api).await;
    ImportDocumentationParts: PUT "/restapis/{}/documentation/parts"
        => import_documentation_parts(api).await;
    GetDocumentationParts: GET "/restapis/{}/documentation/parts" => get_documentation_parts(api);
    GetDocumentationPart: GET "/restapis/{}/documentation/parts/{}"
        => get_documentation_part(api, second);
    UpdateDocumentationPart: PATCH "/restapis/{}/documentation/parts/{}"
        => update_documentation_part(api, second).await;
    DeleteDocumentationPart: DELETE "/restapis/{}/documentation/parts/{}"
        => delete_documentation_part(api, second).await;
    CreateDocumentationVersion: POST "/restapis/{}/documentation/versions"
        => create_documentation_version(api).await;
    GetDocumentationVersions: GET "/restapis/{}/documentation/versions"
        => get_documentation_versions(api);
    GetDocumentationVersion: GET "/restapis/{}/documentation/versions/{}"
        => get_documentation_version(api, second);
    UpdateDocumentationVersion: PATCH "/restapis/{}/documentation/versions/{}"
        => update_documentation_version(api, second).await;
    DeleteDocumentationVersion: DELETE "/restapis/{}/documentation/versions/{}"
        => delete_documentation_version(api, second).await;
    GetGatewayResponses: GET "/restapis/{}/gatewayresponses" => get_gateway_responses(api);
    PutGatewayResponse: PUT "/restapis/{}/gatewayresponses/{}"
        => put_gateway_response(api, second).await;
    GetGatewayResponse: GET "/restapis/{}/gatewayresponses/{}" => get_gateway_response(api, second);
    UpdateGatewayResponse: PATCH "/restapis/{}/gatewayresponses/{}"
        => update_gateway_response(api, second).await;
    DeleteGatewayResponse: DELETE "/restapis/{}/gatewayresponses/{}"
        => delete_gateway_response(api, second).await;
    CreateModel: POST "/restapis/{}/models" => create_model(api).await;
    GetModels: GET "/restapis/{}/models" => get_models(api);
    GetModel: GET "/restapis/{}/models/{}" => get_model(api, second);
    UpdateModel: PATCH "/restapis/{}/models/{}" => update_model(api, second).await;
    DeleteModel: DELETE "/restapis/{}/models/{}" => delete_model(api, second).await;
    GetModelTemplate: GET "/restapis/{}/models/{}/default_template"
        => get_model_template(api, second);
    CreateRequestValidator: POST "/restapis/{}/requestvalidators"
        => create_request_validator(api).await;
    GetRequestValidators: GET "/restapis/{}/requestvalidators" => get_request_validators(api);
    GetRequestValidator: GET "/restapis/{}/requestvalidators/{}"
        => get_request_validator(api, second);
    UpdateRequestValidator: PATCH "/restapis/{}/requestvalidators/{}"
        => update_request_validator(api, second).await;
    DeleteRequestValidator: DELETE "/restapis/{}/requestvalidators/{}"
        => delete_request_validator(api, second).await;
    GetResources: GET "/restapis/{}/resources" => get_resources(api);
    CreateResource: POST "/restapis/{}/resources/{}" => create_resource(api, resource).await;
    GetResource: GET "/restapis/{}/resources/{}" => get_resource(api, resource);
    UpdateResource: PATCH "/restapis/{}/resources/{}" => update_resource(api, resource).await;
    DeleteResource: DELETE "/restapis/{}/resources/{}" => delete_resource(api, resource).await;
    TestInvokeMethod: POST "/restapis/{}/resources/{}/methods/{}"
        => test_invoke_method(place).await;
    PutMethod: PUT "/restapis/{}/resources/{}/methods/{}" => put_method(place).await;
    GetMethod: GET "/restapis/{}/resources/{}/methods/{}" => get_method(place);
    UpdateMethod: PATCH "/restapis/{}/resources/{}/methods/{}" => update_method(place).await;
    DeleteMethod: DELETE "/restapis/{}/resources/{}/methods/{}" => delete_method(place).await;
    PutIntegration: PUT "/restapis/{}/resources/{}/methods/{}/integration"
        => put_integration(place).await;
    GetIntegration: GET "/restapis/{}/resources/{}/methods/{}/integration"
        => get_integration(place);
    UpdateIntegration: PATCH "/restapis/{}/resources/{}/methods/{}/integration"
        => update_integration(place).await;
    DeleteIntegration: DELETE "/restapis/{}/resources/{}/methods/{}/integration"
        => delete_integration(place).await;
    PutIntegrationResponse: PUT "/restapis/{}/resources/{}/methods/{}/integration/responses/{}"
        => put_integration_response(place, fourth).await;
    GetIntegrationResponse: GET "/restapis/{}/resources/{}/methods/{}/integration/responses/{}"
        => get_integration_response(place, fourth);
    UpdateIntegrationResponse: PATCH "/restapis/{}/resources/{}/methods/{}/integration/responses/{}"
        => update_integration_response(place, fourth).await;
    DeleteIntegrationResponse: DELETE "/restapis/{}/resources/{}/methods/{}/integration/responses/{}"
        => delete_integration_response(place, fourth).await;
    PutMethodResponse: PUT "/restapis/{}/resources/{}/methods/{}/responses/{}"
        => put_method_response(place, fourth).await;
    GetMethodResponse: GET "/restapis/{}/resources/{}/methods/{}/responses/{}"
        => get_method_response(place, fourth);
    UpdateMethodResponse: PATCH "/restapis/{}/resources/{}/methods/{}/responses/{}"
        => update_method_response(place, fourth).await;
    DeleteMethodResponse: DELETE "/restapis/{}/resources/{}/methods/{}/responses/{}"
        => delete_method_response(place, fourth).await;
    CreateStage: POST "/restapis/{}/stages" => create_stage(api).await;
    GetStages: GET "/restapis/{}/stages" => get_stages(api);
    GetStage: GET "/restapis/{}/stages/{}" => get_stage(api, stage);
    UpdateStage: PATCH "/restapis/{}/stages/{}" => update_stage(api, stage).await;
    DeleteStage: DELETE "/restapis/{}/stages/{}" => delete_stage(api, stage).await;
    FlushStageAuthorizersCache: DELETE "/restapis/{}/stages/{}/cache/authorizers"
        => flush_stage_authorizers_cache(api, stage).await;
    FlushStageCache: DELETE "/restapis/{}/stages/{}/cache/data"
        => flush_stage_cache(api, stage).await;
    GetExport: GET "/restapis/{}/stages/{}/exports/{}" => get_export(api, stage, third);
    GetSdk: GET "/restapis/{}/stages/{}/sdks/{}" => get_sdk(api, stage, third);
    GetSdkTypes: GET "/sdktypes" => get_sdk_types();
    GetSdkType: GET "/sdktypes/{}" => get_sdk_type(first);
    TagResource: PUT "/tags/{}" => tag_resource(first).await;
    GetTags: GET "/tags/{}" => get_tags(first);
    UntagResource: DELETE "/tags/{}" => untag_resource(first).await;
    CreateUsagePlan: POST "/usageplans" => create_usage_plan().await;
    GetUsagePlans: GET "/usageplans" => get_usage_plans().await;
    GetUsagePlan: GET "/usageplans/{}" => get_usage_plan(first);
    UpdateUsagePlan: PATCH "/usageplans/{}" => update_usage_plan(first).await;
    DeleteUsagePlan: DELETE "/usageplans/{}" => delete_usage_plan(first).await;
    CreateUsagePlanKey: POST "/usageplans/{}/keys" => create_usage_plan_key(first).await;
    GetUsagePlanKeys: GET "/usageplans/{}/keys" => get_usage_plan_keys(first).await;
    GetUsagePlanKey: GET "/usageplans/{}/keys/{}" => get_usage_plan_key(first, second);
    DeleteUsagePlanKey: DELETE "/usageplans/{}/keys/{}"
        => delete_usage_plan_key(first, second).await;
    UpdateUsage: PATCH "/usageplans/{}/keys/{}/usage" => update_usage(first, second).await;
    GetUsage: GET "/usageplans/{}/usage" => get_usage(first).await;
    CreateVpcLink: POST "/vpclinks" => create_vpc_link().await;
    GetVpcLinks: GET "/vpclinks" => get_vpc_links();
    GetVpcLink: GET "/vpclinks/{}" => get_vpc_link(first);
    UpdateVpcLink: PATCH "/vpclinks/{}" => update_vpc_link(first).await;
    DeleteVpcLink: DELETE "/vpclinks/{}" => delete_vpc_link(first).await;
}

/// Finds the operation that a call is for; a call that is certainly for none is refused here.
pub(crate) fn route(call: &Call) -> Result<Route, Error> {
    let mut route = find_operation(TABLE, call).ok_or_else(|| {
        Error::unknown_operation(format!("There is no operation {} {}", call.method, call.path))
    })?;
    if call.parameter("mode").as_deref() == Some("import") {
        route.operation = match route.operation {
            Operation::CreateRestApi => Operation::ImportRestApi,
            Operation::CreateApiKey => Operation::ImportApiKeys,
            other => other,
        };
    }
    Ok(route)
}

impl Operation {
    /// Whether the body is a document of its own, and no JSON object of members.
    pub(crate) fn takes_document(self) -> bool {
        matches!(
            self,
            Self::ImportRestApi
                | Self::PutRestApi
                | Self::ImportApiKeys
                | Self::ImportDocumentationParts
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(method: &str, path: &str, query: &str) -> Option<(Operation, Vec<String>)> {
        let call = Call {
            method: method.into(),
            path: path.into(),
            query: query.into(),
            ..Call::default()
        };
        route(&call).ok().map(|route| (route.operation, route.names))
    }

    #[test]
    fn verb_path_and_mode_name_an_operation() {
        let names =
            |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        assert_eq!(TABLE.len(), 124);
        for (method, path, query, expected) in [
            ("POST", "/restapis", "", Some((Operation::CreateRestApi, names(&[])))),
            (
                "POST",
                "/restapis",
                "mode=import&failonwarnings=true",
                Some((Operation::ImportRestApi, names(&[]))),
            ),
            ("PUT", "/restapis/a/", "mode=merge", Some((Operation::PutRestApi, names(&["a"])))),
            (
                "GET",
                "/tags/arn%3Aaws%3A%2Frestapis%2Fa",
                "",
                Some((Operation::GetTags, names(&["arn:aws:/restapis/a"]))),
            ),
            (
                "GET",
                "/domainnames/d/basepathmappings/%28none%29",
                "",
                Some((Operation::GetBasePathMapping, names(&["d", "(none)"]))),
            ),
            ("GET", "/restapis/a/nothing", "", None),
            ("PUT", "/restapis", "", None),
            ("GET", "/", "", None),
        ] {
            assert_eq!(found(method, path, query), expected, "{method} {path}?{query}");
        }
    }
}
