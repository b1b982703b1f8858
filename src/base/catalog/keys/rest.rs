//! Keys of REST APIs, with everything that belongs to them.

use aws_lc_rs::digest::{SHA256, digest};

use super::{Key, Prefix, keys, part};
use turnpike_model::annotations::Annotations;
use turnpike_model::id::{
    ApiId, AuthorizerId, DeploymentId, DocumentationPartId, RequestValidatorId, ResourceId,
    StageName,
};
use turnpike_model::rest::{
    Authorizer, Deployment, DocumentationPart, DocumentationVersion, Flushes, GatewayResponse,
    GatewayResponseType, Location, Method, Model, PathPart, RequestValidator, Resource, RestApi,
    Snapshot, Stage, Verb,
};

keys! {
    /// All REST APIs.
    rest_apis() -> Prefix<RestApi> = "restapis/";
    /// A REST API.
    rest_api(api: &ApiId) -> Key<RestApi> = "restapis/{api}";
    /// The resources of an API.
    resources(api: &ApiId) -> Prefix<Resource> = "restapis/{api}/resources/";
    /// A resource.
    resource(api: &ApiId, resource: &ResourceId) -> Key<Resource>
        = "restapis/{api}/resources/{resource}";
    /// The unique index of a resource's children by path part.
    children(api: &ApiId, parent: &ResourceId) -> Prefix<ResourceId>
        = "restapis/{api}/resources/{parent}/children/";
    /// The methods of a resource.
    methods(api: &ApiId, resource: &ResourceId) -> Prefix<Method>
        = "restapis/{api}/resources/{resource}/methods/";
    /// The models of an API.
    models(api: &ApiId) -> Prefix<Model> = "restapis/{api}/models/";
    /// A model.
    model(api: &ApiId, name: &str) -> Key<Model> = "restapis/{api}/models/{name}";
    /// The authorizers of an API.
    authorizers(api: &ApiId) -> Prefix<Authorizer> = "restapis/{api}/authorizers/";
    /// An authorizer.
    authorizer(api: &ApiId, authorizer: &AuthorizerId) -> Key<Authorizer>
        = "restapis/{api}/authorizers/{authorizer}";
    /// The request validators of an API.
    request_validators(api: &ApiId) -> Prefix<RequestValidator>
        = "restapis/{api}/requestvalidators/";
    /// A request validator.
    request_validator(api: &ApiId, validator: &RequestValidatorId) -> Key<RequestValidator>
        = "restapis/{api}/requestvalidators/{validator}";
    /// The gateway responses that an API customizes.
    gateway_responses(api: &ApiId) -> Prefix<GatewayResponse> = "restapis/{api}/gatewayresponses/";
    /// The documentation parts of an API.
    documentation_parts(api: &ApiId) -> Prefix<DocumentationPart>
        = "restapis/{api}/documentation/parts/";
    /// A documentation part.
    documentation_part(api: &ApiId, id: &DocumentationPartId) -> Key<DocumentationPart>
        = "restapis/{api}/documentation/parts/{id}";
    /// The documentation versions of an API.
    documentation_versions(api: &ApiId) -> Prefix<DocumentationVersion>
        = "restapis/{api}/documentation/versions/";
    /// A documentation version.
    documentation_version(api: &ApiId, version: &str) -> Key<DocumentationVersion>
        = "restapis/{api}/documentation/versions/{version}";
    /// The deployments of an API.
    deployments(api: &ApiId) -> Prefix<Deployment> = "restapis/{api}/deployments/";
    /// A deployment's metadata.
    deployment(api: &ApiId, deployment: &DeploymentId) -> Key<Deployment>
        = "restapis/{api}/deployments/{deployment}";
    /// The snapshot of the API that a deployment serves.
    snapshot(api: &ApiId, deployment: &DeploymentId) -> Key<Snapshot>
        = "restapis/{api}/snapshots/{deployment}";
    /// The annotations that imports have left.
    annotations(api: &ApiId) -> Key<Annotations> = "restapis/{api}/annotations";
    /// A deployment's copy of the annotations.
    deployed_annotations(api: &ApiId, deployment: &DeploymentId) -> Key<Annotations>
        = "restapis/{api}/annotations/{deployment}";
    /// The stages of an API.
    stages(api: &ApiId) -> Prefix<Stage> = "restapis/{api}/stages/";
    /// A stage.
    stage(api: &ApiId, stage: &StageName) -> Key<Stage> = "restapis/{api}/stages/{stage}";
    /// The number of flushes of a stage's caches.
    flushes(api: &ApiId, stage: &StageName) -> Key<Flushes> = "restapis/{api}/flushes/{stage}";
}

/// The index entry of a path part under a parent. All variable parts share one entry, because there
/// may be only one of them.
pub fn child(api: &ApiId, parent: &ResourceId, path_part: &str) -> Key<ResourceId> {
    let entry = if PathPart::parse(path_part).is_variable() { "{}" } else { path_part };
    Key::new(format!("restapis/{}/resources/{}/children/{}", part(api), part(parent), part(entry)))
}

/// A method.
pub fn method(api: &ApiId, resource: &ResourceId, verb: Verb) -> Key<Method> {
    Key::new(format!("restapis/{}/resources/{}/methods/{verb}", part(api), part(resource)))
}

/// A gateway response that an API customizes.
pub fn gateway_response(api: &ApiId, kind: GatewayResponseType) -> Key<GatewayResponse> {
    Key::new(format!("restapis/{}/gatewayresponses/{kind}", part(api)))
}

/// The unique index of documentation parts by location. It uses a hash, because locations may be
/// longer than keys.
pub fn documentation_location(api: &ApiId, location: &Location) -> Key<DocumentationPartId> {
    let spelled = serde_json::to_vec(&location.completed()).expect("texts become JSON");
    let hash = hex::encode(digest(&SHA256, &spelled));
    Key::new(format!("restapis/{}/documentation/locations/{hash}", part(api)))
}

/// Parses the key of a stage; `None` for every other key.
pub fn parse_stage(key: &str) -> Option<(ApiId, StageName)> {
    let mut parts = key.strip_prefix("restapis/")?.split('/');
    match (parts.next(), parts.next(), parts.next(), parts.next()) {
        (Some(api), Some("stages"), Some(stage), None) => {
            Some((ApiId::new(api), StageName::new(stage)))
        }
        _ => None,
    }
}

/// Parses the key of a REST API; `None` for every other key.
pub fn parse_rest_api(key: &str) -> Option<ApiId> {
    key.strip_prefix("restapis/").filter(|api| !api.contains('/')).map(ApiId::new)
}

/// Parses the key of a stage's cache flushes, in both versions; `None` for every other key.
pub fn parse_flushes(key: &str) -> Option<(ApiId, StageName)> {
    let (api, stage) = key
        .strip_prefix("restapis/")
        .or_else(|| key.strip_prefix("apis/"))?
        .split_once("/flushes/")?;
    (!api.contains('/') && !stage.contains('/')).then(|| (ApiId::new(api), StageName::new(stage)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stage_key_is_read_back_and_no_other_is() {
        let (api, name) = (ApiId::new("abc"), StageName::new("prod"));
        assert_eq!(parse_stage(stage(&api, &name).as_str()), Some((api.clone(), name)));
        assert_eq!(
            parse_flushes(flushes(&api, &StageName::new("s")).as_str()),
            Some((api.clone(), StageName::new("s")))
        );
        assert_eq!(parse_flushes(stage(&api, &StageName::new("s")).as_str()), None);
        assert_eq!(parse_stage(flushes(&api, &StageName::new("s")).as_str()), None);
        assert_eq!(parse_stage(rest_api(&api).as_str()), None);
        assert_eq!(parse_stage(snapshot(&api, &DeploymentId::new("d")).as_str()), None);
    }

    #[test]
    fn what_a_stage_needs_is_restored_before_it() {
        let (api, deployment) = (ApiId::new("abc"), DeploymentId::new("zzz"));
        let stage = stage(&api, &StageName::new("a"));
        assert!(snapshot(&api, &deployment).as_str() < stage.as_str());
        assert!(rest_api(&api).as_str() < stage.as_str());
    }

    #[test]
    fn variable_siblings_share_an_index_entry() {
        let (api, parent) = (ApiId::new("abc"), ResourceId::new("r"));
        let entry = |part| child(&api, &parent, part).as_str().to_owned();
        assert_eq!(entry("{a}"), entry("{proxy+}"));
        assert_ne!(entry("a"), entry("{a}"));
    }

    #[test]
    fn a_name_with_a_slash_names_nothing_else() {
        let odd = ApiId::new("abc/resources/r");
        assert_eq!(rest_api(&odd).as_str(), "restapis/abc%2Fresources%2Fr");
    }
}
