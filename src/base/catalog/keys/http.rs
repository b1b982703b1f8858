//! Keys of APIs of V2, with their routes, integrations and so on.

use super::{Key, Prefix, keys, named, part};
use turnpike_model::annotations::Annotations;
use turnpike_model::http::{
    Api, Authorizer, Deployment, Integration, IntegrationResponse, Model, Route, RouteResponse,
    Snapshot, Stage, VpcLink,
};
use turnpike_model::id::{
    ApiId, AuthorizerId, DeploymentId, IntegrationId, IntegrationResponseId, ModelId, RouteId,
    RouteResponseId, StageName, VpcLinkId,
};
use turnpike_model::rest::{BasePathMapping, Flushes};

keys! {
    /// All APIs of V2.
    apis() -> Prefix<Api> = "apis/";
    /// An API of V2.
    api(api: &ApiId) -> Key<Api> = "apis/{api}";
    /// All VPC links of V2.
    vpc_links_v2() -> Prefix<VpcLink> = "vpclinksv2/";
    /// A VPC link of V2.
    vpc_link_v2(id: &VpcLinkId) -> Key<VpcLink> = "vpclinksv2/{id}";
    /// Everything below an API.
    api_parts<T>(api: &ApiId) -> Prefix<T> = "apis/{api}/";
    /// The routes of an API.
    routes(api: &ApiId) -> Prefix<Route> = "apis/{api}/routes/";
    /// A route.
    route(api: &ApiId, route: &RouteId) -> Key<Route> = "apis/{api}/routes/{route}";
    /// The unique index of an API's routes by their route key.
    route_by_key(api: &ApiId, route_key: &str) -> Key<RouteId> = "apis/{api}/routekeys/{route_key}";
    /// The route responses of a route.
    route_responses(api: &ApiId, route: &RouteId) -> Prefix<RouteResponse>
        = "apis/{api}/routes/{route}/responses/";
    /// A route response.
    route_response(api: &ApiId, route: &RouteId, response: &RouteResponseId) -> Key<RouteResponse>
        = "apis/{api}/routes/{route}/responses/{response}";
    /// The integrations of an API.
    integrations(api: &ApiId) -> Prefix<Integration> = "apis/{api}/integrations/";
    /// An integration.
    integration(api: &ApiId, integration: &IntegrationId) -> Key<Integration>
        = "apis/{api}/integrations/{integration}";
    /// The integration responses of an integration.
    integration_responses(api: &ApiId, integration: &IntegrationId) -> Prefix<IntegrationResponse>
        = "apis/{api}/integrations/{integration}/responses/";
    /// An integration response.
    integration_response(
        api: &ApiId, integration: &IntegrationId, response: &IntegrationResponseId
    ) -> Key<IntegrationResponse>
        = "apis/{api}/integrations/{integration}/responses/{response}";
    /// The authorizers of an API.
    api_authorizers(api: &ApiId) -> Prefix<Authorizer> = "apis/{api}/authorizers/";
    /// An authorizer of an API.
    api_authorizer(api: &ApiId, authorizer: &AuthorizerId) -> Key<Authorizer>
        = "apis/{api}/authorizers/{authorizer}";
    /// The models of an API.
    api_models(api: &ApiId) -> Prefix<Model> = "apis/{api}/models/";
    /// A model of an API.
    api_model(api: &ApiId, model: &ModelId) -> Key<Model> = "apis/{api}/models/{model}";
    /// The deployments of an API.
    api_deployments(api: &ApiId) -> Prefix<Deployment> = "apis/{api}/deployments/";
    /// The metadata of an API's deployment.
    api_deployment(api: &ApiId, deployment: &DeploymentId) -> Key<Deployment>
        = "apis/{api}/deployments/{deployment}";
    /// The snapshot of the API that a deployment serves.
    api_snapshot(api: &ApiId, deployment: &DeploymentId) -> Key<Snapshot>
        = "apis/{api}/snapshots/{deployment}";
    /// The annotations that the last import has left.
    api_annotations(api: &ApiId) -> Key<Annotations> = "apis/{api}/annotations";
    /// A deployment's copy of the annotations.
    api_deployed_annotations(api: &ApiId, deployment: &DeploymentId) -> Key<Annotations>
        = "apis/{api}/annotations/{deployment}";
    /// The stages of an API.
    api_stages(api: &ApiId) -> Prefix<Stage> = "apis/{api}/stages/";
    /// A stage of an API.
    api_stage(api: &ApiId, stage: &StageName) -> Key<Stage> = "apis/{api}/stages/{stage}";
    /// The numbers of flushes of the caches of an API's stage.
    api_flushes(api: &ApiId, stage: &StageName) -> Key<Flushes> = "apis/{api}/flushes/{stage}";
    /// The base path mappings that point to an API.
    mappings_of_api(api: &ApiId) -> Prefix<BasePathMapping> = "apis/{api}/mappings/";
}

/// Parses the key of an API of V2; `None` for every other key.
pub fn parse_api(key: &str) -> Option<ApiId> {
    key.strip_prefix("apis/").filter(|api| !api.contains('/')).map(ApiId::new)
}

/// A base path mapping, indexed by the API of V2 that it points to.
pub fn mapping_of_api(mapping: &BasePathMapping) -> Key<BasePathMapping> {
    let (domain, base_path) = (part(&mapping.domain), part(named(&mapping.base_path)));
    Key::new(format!("apis/{}/mappings/{domain}:{base_path}", part(&mapping.api)))
}

/// Parses the key of a stage of an API of V2; `None` for every other key.
pub fn parse_api_stage(key: &str) -> Option<(ApiId, StageName)> {
    let mut parts = key.strip_prefix("apis/")?.split('/');
    match (parts.next(), parts.next(), parts.next(), parts.next()) {
        (Some(api), Some("stages"), Some(stage), None) => {
            Some((ApiId::new(api), StageName::new(stage)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stage_key_is_read_back_and_no_other_is() {
        let (id, name) = (ApiId::new("abc"), StageName::new("prod"));
        assert_eq!(parse_api_stage(api_stage(&id, &name).as_str()), Some((id.clone(), name)));
        assert_eq!(parse_api_stage(api(&id).as_str()), None);
        assert_eq!(parse_api_stage(api_snapshot(&id, &DeploymentId::new("d")).as_str()), None);
    }

    #[test]
    fn what_a_stage_needs_is_restored_before_it() {
        let id = ApiId::new("abc");
        let stage = api_stage(&id, &StageName::new("a"));
        assert!(api_snapshot(&id, &DeploymentId::new("zzz")).as_str() < stage.as_str());
    }
}
