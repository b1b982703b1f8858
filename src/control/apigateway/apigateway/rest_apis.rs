//! REST APIs: CreateRestApi, GetRestApi, GetRestApis, UpdateRestApi, DeleteRestApi.

use serde_json::Value;

use super::patches::invalid_path;
use super::tagging::Shown;
use super::{Target, bounded, clones, mappings, plan_stages};
use crate::choices::option;
use crate::own_tags;
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{
    Answer, Error, Input, Members, Op, Operation, Page, as_boolean, operations, patched,
};
use turnpike_identity::policy::ResourcePolicy;
use turnpike_model::id::{ApiId, lowercase_alphanumeric};
use turnpike_model::rest::{
    ApiKeySource, Endpoint, EndpointAccessMode, EndpointType, IpAddressType, Model, Resource,
    RestApi,
};
use turnpike_model::tags::TagHolder;

const MAX_NAME: usize = 1024;
const MAX_DESCRIPTION: usize = 1024;
const MAX_COMPRESSION: u32 = 10_485_760;
const MAX_POLICY: usize = 8192;
const INVALID_POLICY: &str =
    "Invalid policy document. Please check the policy syntax and ensure that Principals are valid.";
const BAD_COMPRESSION: &str = "Invalid minimum compression size, must be between 0 and 10485760";

impl Target<'_> {
    /// Writes the root resource and the models `Empty` and `Error` with the API. With `cloneFrom`
    /// everything below another API is copied instead, except its deployments, stages and
    /// documentation versions.
    pub(super) async fn create_rest_api(&self) -> Result<Answer, Error> {
        let body = self.body;
        let endpoint = self.endpoint()?;
        let name = body.required("name", "Name must be specified")?;
        let name = bounded(Some(name), "name", MAX_NAME)?.unwrap_or_default();
        let description = body.text("description")?;
        if description.as_deref() == Some("") {
            return Err(Error::bad_request("Description cannot be an empty string"));
        }
        if endpoint.kind == EndpointType::Private && endpoint.ip_address_type == IpAddressType::Ipv4
        {
            return Err(Error::bad_request(
                "Only dualstack ipAddressType is supported for Private APIs.",
            ));
        }
        let source = body.text("apiKeySource")?;
        let mode = body.text("endpointAccessMode")?;
        let fitting = |size| u32::try_from(size).ok().filter(|size| *size <= MAX_COMPRESSION);
        let read = |size| fitting(size).ok_or_else(|| Error::bad_request(BAD_COMPRESSION));
        let compression = body.integer("minimumCompressionSize")?.map(read).transpose()?;
        let mut api = RestApi {
            id: self.new_api_id()?,
            name,
            description: bounded(description, "description", MAX_DESCRIPTION)?,
            version: bounded(body.non_empty("version")?, "version", MAX_NAME)?,
            created: self.creation_time()?,
            api_key_source: source
                .as_deref()
                .and_then(ApiKeySource::parse)
                .unwrap_or(ApiKeySource::Header),
            binary_media_types: body.texts("binaryMediaTypes")?.unwrap_or_default(),
            minimum_compression_size: compression,
            endpoint,
            policy: resource_policy(body.non_empty("policy")?)?,
            security_policy: body.non_empty("securityPolicy")?,
            endpoint_access_mode: mode.as_deref().and_then(EndpointAccessMode::parse),
            disable_execute_api_endpoint: body
                .boolean("disableExecuteApiEndpoint")?
                .unwrap_or_default(),
            tags: super::tagging::read(body)?,
            region: self.control.home_of(self.call),
            root: self.new_root_id()?,
        };
        own_tags::admit_new(self.control, TagHolder::RestApi, &api.tags)?;
        let root = Resource { id: api.root.clone(), parent: None, path_part: String::new() };
        let edit = self.contents(&mut api)?;
        let edit = edit
            .create(&keys::rest_api(&api.id), &api)
            .create(&keys::resource(&api.id, &api.root), &root);
        self.commit(edit).await?;
        Ok(Answer::json(201, members(&api, Shown::UnlessEmpty)))
    }

    /// Writes what a new API starts with: the default models, or the copies of a clone.
    fn contents(&self, api: &mut RestApi) -> Result<Edit, Error> {
        let Some(source) = self.body.non_empty("cloneFrom")?.map(ApiId::new) else {
            return Ok(default_models().iter().fold(Edit::new(), |edit, model| {
                edit.create(&keys::model(&api.id, &model.name), model)
            }));
        };
        self.read(|documents| {
            let source = self.find_api(documents, &source)?.value;
            take_over(api, &source, self.body)?;
            clones::copy(documents, &source, api, Edit::new())
        })
    }

    /// The endpoint that is asked for.
    fn endpoint(&self) -> Result<Endpoint, Error> {
        let input = self.body.object("endpointConfiguration")?.unwrap_or_default();
        let types = input.texts("types")?;
        let address = input.text("ipAddressType")?;
        let ids = input.texts("vpcEndpointIds")?;
        if ids.as_ref().is_some_and(|ids| !ids.is_empty())
            && types.as_ref().is_none_or(|types| types.iter().all(|kind| kind != "PRIVATE"))
        {
            return Err(Error::bad_request(
                "VPCEndpoints can only be specified with PRIVATE apis.",
            ));
        }
        let kind = match types.as_deref() {
            None => EndpointType::Edge,
            Some([]) => {
                return Err(Error::bad_request(
                    "REGIONAL Configuration and EDGE Configuration cannot be both DISABLED.",
                ));
            }
            Some([one]) => EndpointType::parse(one).unwrap_or(EndpointType::Edge),
            Some(_) => {
                return Err(Error::bad_request(
                    "Cannot create an api with multiple Endpoint Types.",
                ));
            }
        };
        let wanted = address.as_deref().and_then(IpAddressType::parse);
        let ip_address_type = wanted.unwrap_or(match kind {
            EndpointType::Private => IpAddressType::Dualstack,
            EndpointType::Edge | EndpointType::Regional => IpAddressType::Ipv4,
        });
        Ok(Endpoint { kind, ip_address_type, vpc_endpoint_ids: ids.unwrap_or_default() })
    }

    /// Pages are in the order of ids. Tags are left out if there are none, unlike in `GetRestApi`.
    pub(super) fn get_rest_apis(&self) -> Result<Answer, Error> {
        let apis = self.list(&keys::rest_apis())?;
        let page = Page::read(self.call)?;
        Ok(page.list(apis, |api| api.id.as_str(), |api| members(api, Shown::UnlessEmpty)))
    }

    /// Shows `tags` even if there are none.
    pub(super) fn get_rest_api(&self, api: &ApiId) -> Result<Answer, Error> {
        let api = self.read(|documents| self.find_api(documents, api))?;
        Ok(Answer::json(200, members(&api.value, Shown::Always)))
    }

    /// Stages see the change with their next deployment, so that there is no node to wait for.
    pub(super) async fn update_rest_api(&self, api: &ApiId) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateRestApiInput")?;
        let found = self.read(|documents| self.find_api(documents, api))?;
        let changed = patched(&found.value, &operations, patch)?;
        let is_private = |it: &RestApi| it.endpoint.kind == EndpointType::Private;
        let edit = match is_private(&found.value) && !is_private(&changed) {
            true => self.read(|documents| mappings::refuse_privately_mapped(documents, api))?,
            false => Edit::new(),
        };
        self.save(edit, &keys::rest_api(api), &found, &changed).await?;
        Ok(Answer::json(200, members(&changed, Shown::Always)))
    }

    /// Refuses while a base path mapping leads to the API. Everything below it goes in the same
    /// commit, and usage plans lose its stages.
    pub(super) async fn delete_rest_api(&self, api: &ApiId) -> Result<Answer, Error> {
        let key = keys::rest_api(api);
        let (stages, edit) = self.read(|documents| {
            let found = self.find_api(documents, api)?;
            let edit = mappings::refuse_mapped_api(documents, api, "RestApi")?;
            let edit = edit.delete(&key, &found).discard_below(&key);
            let edit = edit.discard_all(&keys::waf_associations_of_api(api));
            let edit = plan_stages::release_api(documents, api, edit)?;
            Ok((documents.count(&keys::stages(api)), edit))
        })?;
        let index = self.commit(edit).await?;
        if stages > 0 {
            self.control.settle(index).await;
        }
        Ok(Answer::empty(202))
    }
}

/// A clone has the settings of its original that were not said for it.
fn take_over(api: &mut RestApi, source: &RestApi, body: &Input) -> Result<(), Error> {
    if body.texts("binaryMediaTypes")?.is_none() {
        api.binary_media_types.clone_from(&source.binary_media_types);
    }
    if body.integer("minimumCompressionSize")?.is_none() {
        api.minimum_compression_size = source.minimum_compression_size;
    }
    if body.text("apiKeySource")?.is_none() {
        api.api_key_source = source.api_key_source;
    }
    if body.object("endpointConfiguration")?.is_none() {
        api.endpoint.clone_from(&source.endpoint);
    }
    Ok(())
}

/// An API as the control plane shows it. The policy's quotes are escaped once more than in JSON, as
/// at AWS.
pub(super) fn members(api: &RestApi, tags: Shown) -> Members {
    let endpoint = Members::new()
        .set("types", vec![api.endpoint.kind.as_str()])
        .set("ipAddressType", api.endpoint.ip_address_type.as_str())
        .unless_empty("vpcEndpointIds", api.endpoint.vpc_endpoint_ids.clone());
    let members = Members::new()
        .set("id", api.id.as_str())
        .set("name", api.name.as_str())
        .some("description", api.description.clone())
        .some("version", api.version.clone())
        .set("createdDate", api.created)
        .set("apiKeySource", api.api_key_source.as_str())
        .unless_empty("binaryMediaTypes", api.binary_media_types.clone())
        .some("minimumCompressionSize", api.minimum_compression_size)
        .set("endpointConfiguration", endpoint)
        .some("policy", api.policy.as_deref().map(escaped))
        .some("securityPolicy", api.security_policy.clone())
        .some("endpointAccessMode", api.endpoint_access_mode.map(EndpointAccessMode::as_str))
        .set("disableExecuteApiEndpoint", api.disable_execute_api_endpoint)
        .set("rootResourceId", api.root.as_str());
    super::tagging::show(members, &api.tags, tags)
}

/// AWS hands a policy back with its quotes escaped once more; Terraform relies on it.
fn escaped(policy: &str) -> Value {
    let compact = serde_json::from_str::<Value>(policy)
        .map_or_else(|_| policy.to_owned(), |value| value.to_string());
    Value::from(compact.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Checks a policy's length, and nothing else.
pub(super) fn policy(text: Option<String>) -> Result<Option<String>, Error> {
    bounded(text, "policy", MAX_POLICY)
}

/// Checks the resource policy of an API or a private domain name.
pub(super) fn resource_policy(text: Option<String>) -> Result<Option<String>, Error> {
    let text = policy(text)?;
    if let Some(text) = text.as_deref().filter(|text| !text.is_empty()) {
        // Every API's ID will do: the policy is only read.
        ResourcePolicy::of_api(text, "*")
            .map_err(|error| Error::bad_request(format!("{INVALID_POLICY}\n\t{error}")))?;
    }
    Ok(text)
}

fn default_models() -> [Model; 2] {
    let model = |name: &str, description: &str, schema: Value| Model {
        id: lowercase_alphanumeric(6),
        name: name.to_owned(),
        content_type: "application/json".to_owned(),
        description: Some(description.to_owned()),
        schema: Some(format!("{schema:#}")),
    };
    let draft = "http://json-schema.org/draft-04/schema#";
    [
        model(
            "Empty",
            "This is a default empty schema model",
            serde_json::json!({"$schema": draft, "title": "Empty Schema", "type": "object"}),
        ),
        model(
            "Error",
            "This is a default error schema model",
            serde_json::json!({
                "$schema": draft, "title": "Error Schema", "type": "object",
                "properties": {"message": {"type": "string"}}
            }),
        ),
    ]
}

/// What of an API can be patched, and how.
fn patch(api: &mut RestApi, operation: &Operation) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, operation.parts().as_slice()) {
        (Replace, ["name"]) => {
            let name = operation
                .some_text()
                .ok_or_else(|| Error::bad_request("Name must be specified"))?;
            api.name = bounded(Some(name), "name", MAX_NAME)?.unwrap_or_default();
        }
        (Add | Replace, ["description"]) => {
            api.description = bounded(operation.some_text(), "description", MAX_DESCRIPTION)?;
        }
        (Remove, ["description"]) => api.description = None,
        (Replace, ["policy"]) => api.policy = resource_policy(operation.some_text())?,
        (Replace, ["securityPolicy"]) => api.security_policy = operation.some_text(),
        (Replace, ["endpointAccessMode"]) => {
            api.endpoint_access_mode =
                Some(option("endpointAccessMode", operation.text(), EndpointAccessMode::NAMES)?);
        }
        (Replace, ["apiKeySource"]) => {
            api.api_key_source = option("apiKeySource", operation.text(), ApiKeySource::NAMES)?;
        }
        (Replace, ["disableExecuteApiEndpoint"]) => {
            api.disable_execute_api_endpoint = as_boolean(operation)
        }
        (Replace, ["minimumCompressionSize"]) => {
            api.minimum_compression_size = compression_size(operation)?;
        }
        (_, ["binaryMediaTypes", media_type]) => patch_media_types(api, operation, media_type)?,
        (_, ["endpointConfiguration", member @ ..]) => {
            patch_endpoint(&mut api.endpoint, operation, member)?;
        }
        (
            _,
            [
                "name"
                | "policy"
                | "securityPolicy"
                | "endpointAccessMode"
                | "apiKeySource"
                | "disableExecuteApiEndpoint"
                | "minimumCompressionSize",
            ],
        ) => return Err(only_replace()),
        _ => return Err(invalid_path(operation)),
    }
    Ok(())
}

/// A media type has the place of another, if it is replaced.
fn patch_media_types(
    api: &mut RestApi,
    operation: &Operation,
    media_type: &str,
) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match operation.op {
        Add => {
            if !api.binary_media_types.iter().any(|known| known == media_type) {
                api.binary_media_types.push(media_type.to_owned());
            }
        }
        Remove => api.binary_media_types.retain(|known| known != media_type),
        Replace => {
            let new = operation.some_text();
            api.binary_media_types
                .retain(|known| known != media_type && Some(known) != new.as_ref());
            api.binary_media_types.extend(new);
        }
        _ => return Err(invalid_path(operation)),
    }
    Ok(())
}

/// Patches a member of the endpoint's configuration.
fn patch_endpoint(
    endpoint: &mut Endpoint,
    operation: &Operation,
    member: &[&str],
) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, member) {
        (Replace, ["types", _]) => {
            endpoint.kind = option("EndpointTypes", operation.text(), EndpointType::NAMES)?;
            if endpoint.kind == EndpointType::Private {
                endpoint.ip_address_type = IpAddressType::Dualstack;
            }
        }
        (_, ["types", _]) => {
            return Err(Error::bad_request(
                "Invalid patch operation specified. Must be 'add'|'remove'|'replace'",
            ));
        }
        (Replace, ["ipAddressType"]) => {
            let wanted = IpAddressType::parse(operation.text()).ok_or_else(|| {
                Error::bad_request("ipAddressType must be either ipv4 or dualstack.")
            })?;
            if endpoint.kind == EndpointType::Private && wanted == IpAddressType::Ipv4 {
                return Err(Error::bad_request(
                    "Only dualstack ipAddressType is supported for Private APIs.",
                ));
            }
            endpoint.ip_address_type = wanted;
        }
        (Add, ["vpcEndpointIds"]) => {
            if endpoint.kind != EndpointType::Private {
                return Err(Error::bad_request(
                    "VPCEndpoints can only be specified with PRIVATE apis.",
                ));
            }
            if !endpoint.vpc_endpoint_ids.iter().any(|known| known == operation.text()) {
                endpoint.vpc_endpoint_ids.push(operation.text().to_owned());
            }
        }
        (Remove, ["vpcEndpointIds"]) => {
            endpoint.vpc_endpoint_ids.retain(|known| known != operation.text());
        }
        (_, ["ipAddressType"]) => return Err(only_replace()),
        _ => return Err(invalid_path(operation)),
    }
    Ok(())
}

/// Bytes from which on answers are compressed; nothing switches compression off.
fn compression_size(operation: &Operation) -> Result<Option<u32>, Error> {
    let Some(text) = operation.some_text() else { return Ok(None) };
    let size = text.parse().ok().filter(|size| *size <= MAX_COMPRESSION);
    size.map(Some).ok_or_else(|| Error::bad_request(BAD_COMPRESSION))
}

fn only_replace() -> Error {
    Error::bad_request("Invalid patch operation specified. Must be one of: [replace]")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_are_escaped_once_more() {
        assert_eq!(escaped("{\"a\": \"b\"}"), Value::from("{\\\"a\\\":\\\"b\\\"}"));
    }
}
