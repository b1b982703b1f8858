//! APIs: CreateApi, GetApis, GetApi, UpdateApi, DeleteApi.

use super::changes::{Changes, check_length, missing, not_one_of};
use super::{Target, date, expressions, find_api, quick_create};
use crate::apigateway::{kinds, mappings, plan_stages, tagging};
use crate::definition::cors;
use crate::own_tags;
use turnpike_catalog::{Edit, keys};
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::http::{Api, KEY_FROM_AUTHORIZER, KEY_FROM_HEADER, Protocol, RestFeature};
use turnpike_model::id::ApiId;
use turnpike_model::rest::IpAddressType;
use turnpike_model::tags::TagHolder;
use turnpike_model::transparent::credential_parameter;

const MAX_NAME: usize = 128;
const MAX_DESCRIPTION: usize = 1024;
const MAX_VERSION: usize = 64;
const MAX_EXPRESSION: usize = 1024;
/// Where a caller's API key may be looked for; the first is where it is if nothing is said.
const API_KEY_SELECTION_EXPRESSIONS: &[&str] = &[KEY_FROM_HEADER, KEY_FROM_AUTHORIZER];
/// The two spellings of how HTTP APIs select a route; the first is the default.
const HTTP_ROUTE_SELECTION_EXPRESSIONS: &[&str] =
    &["$request.method $request.path", "${request.method} ${request.path}"];

impl Target<'_> {
    /// The API has neither routes nor stages yet, unless it has a `target`: then every node serves
    /// it when the call is answered.
    pub(super) async fn create_api(&self) -> Result<Answer, Error> {
        let name = self.body.required("name", "Api name must be specified")?;
        let protocol = self.body.text("protocolType")?.unwrap_or_default();
        let protocol = Protocol::parse(&protocol)
            .ok_or_else(|| not_one_of("protocol", &["HTTP", "WEBSOCKET"]))?;
        let mut api = Api { id: self.new_api_id()?, ..new(protocol, name, self.creation_time()?) };
        api.tags = tagging::read(self.body)?;
        own_tags::admit_new(self.control, TagHolder::api(protocol), &api.tags)?;
        api.region = self.control.home_of(self.call);
        self.apply_to_api(&mut api)?;
        let edit = Edit::new().create(&keys::api(&api.id), &api).and(self.quick_create(&api)?);
        self.commit(edit).await?;
        self.deploy_by_itself(&api.id).await?;
        Ok(Answer::json(201, self.api_members(&api)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_apis(&self) -> Result<Answer, Error> {
        let apis = self.list(&keys::apis())?;
        self.page(apis, |api| api.id.as_str(), |api| self.api_members(api))
    }

    /// REST APIs are not found here, though they share domain names and usage plans.
    pub(super) fn get_api(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.read(|documents| find_api(documents, api))?;
        Ok(Answer::json(200, self.api_members(&found.value)))
    }

    /// Members that the request leaves out stay as they are. Stages that deploy by themselves serve
    /// the change when the call is answered.
    pub(super) async fn update_api(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.read(|documents| find_api(documents, api))?;
        let mut changed = found.value.clone();
        self.apply_to_api(&mut changed)?;
        if changed != found.value || self.is_quick() {
            let edit = self.read(|documents| self.quick_update(documents, &changed))?;
            self.change(api, edit.update(&keys::api(api), &found, &changed)).await?;
        }
        Ok(Answer::json(200, self.api_members(&changed)))
    }

    /// Refuses while a mapping leads to the API. Everything below it goes in the same commit, and
    /// usage plans lose its stages.
    pub(super) async fn delete_api(&self, api: &ApiId) -> Result<Answer, Error> {
        let key = keys::api(api);
        let (stages, edit) = self.read(|documents| {
            let found = find_api(documents, api)?;
            let edit = mappings::refuse_mapped_api(documents, api, "Api")?;
            let edit = edit.delete(&key, &found).discard_below(&key);
            let mut edit = edit.discard_all(&keys::waf_associations_of_api(api));
            let credential = keys::parameter::<()>(&credential_parameter(api.as_str()));
            if documents.exists(&credential) {
                edit = edit.discard(&credential).discard_below(&credential);
            }
            let edit = plan_stages::release_api(documents, api, edit)?;
            Ok((documents.count(&keys::api_stages(api)), edit))
        })?;
        let index = self.commit(edit).await?;
        if stages > 0 {
            self.control.settle(index).await;
        }
        Ok(Answer::empty(204))
    }

    /// Does to an API what the body says, and checks what has become of it.
    pub(super) fn apply_to_api(&self, api: &mut Api) -> Result<(), Error> {
        let changes = Changes(self.body);
        if api.protocol == Protocol::WebSocket {
            changes.refuse(&["corsConfiguration"])?;
            changes.refuse(quick_create::MEMBERS)?;
        }
        if let Some(given) = self.body.object("corsConfiguration")? {
            api.cors = Some(cors::read(&given)?);
        }
        changes.always("name", &mut api.name, MAX_NAME)?;
        changes.text("description", &mut api.description, MAX_DESCRIPTION)?;
        changes.text("version", &mut api.version, MAX_VERSION)?;
        changes.always(
            "routeSelectionExpression",
            &mut api.route_selection_expression,
            MAX_EXPRESSION,
        )?;
        changes.always(
            "apiKeySelectionExpression",
            &mut api.api_key_selection_expression,
            MAX_EXPRESSION,
        )?;
        changes.flag("disableExecuteApiEndpoint", &mut api.disable_execute_api_endpoint)?;
        if let Some(flag) = self.body.boolean("disableSchemaValidation")? {
            api.disable_schema_validation = Some(flag);
        }
        changes.choice("ipAddressType", &mut api.ip_address_type, IpAddressType::NAMES)?;
        check(api)
    }

    /// An API as answers have it.
    pub(super) fn api_members(&self, api: &Api) -> Members {
        let (settings, id) = (&self.control.settings, api.id.as_str());
        let endpoint =
            settings.local_endpoint(id).unwrap_or_else(|| settings.endpoint(id, self.call));
        let endpoint = match api.protocol {
            Protocol::Http => endpoint,
            Protocol::WebSocket => endpoint.of_websocket(),
        };
        Members::new()
            .set("apiEndpoint", endpoint.to_string())
            .set("apiId", api.id.as_str())
            .set("apiKeySelectionExpression", api.api_key_selection_expression.as_str())
            .some("corsConfiguration", api.cors.as_ref().map(cors::members))
            .set("createdDate", date(api.created))
            .some("description", api.description.clone())
            .set("disableExecuteApiEndpoint", api.disable_execute_api_endpoint)
            .some("disableSchemaValidation", api.disable_schema_validation)
            .some("file", api.file.clone())
            .set("ipAddressType", api.ip_address_type.as_str())
            .set("name", api.name.as_str())
            .set("protocolType", api.protocol.as_str())
            .set("routeSelectionExpression", api.route_selection_expression.as_str())
            .set("tags", serde_json::json!(api.tags))
            .some("version", api.version.clone())
    }
}

/// An API with a new ID and all defaults; `created` is in seconds since 1970.
pub fn new(protocol: Protocol, name: String, created: i64) -> Api {
    Api {
        id: ApiId::random(),
        name,
        protocol,
        description: None,
        version: None,
        created,
        route_selection_expression: match protocol {
            Protocol::Http => HTTP_ROUTE_SELECTION_EXPRESSIONS[0].to_owned(),
            Protocol::WebSocket => String::new(),
        },
        api_key_selection_expression: API_KEY_SELECTION_EXPRESSIONS[0].to_owned(),
        disable_execute_api_endpoint: false,
        disable_schema_validation: None,
        ip_address_type: IpAddressType::Ipv4,
        tags: Default::default(),
        region: None,
        cors: None,
        file: None,
    }
}

/// What must be true of an API, however it came to be so.
pub(super) fn check(api: &Api) -> Result<(), Error> {
    check_length("name", Some(&api.name), MAX_NAME)?;
    check_length("description", api.description.as_ref(), MAX_DESCRIPTION)?;
    check_length("version", api.version.as_ref(), MAX_VERSION)?;
    if api.route_selection_expression.is_empty() {
        return Err(missing("routeSelectionExpression"));
    }
    expressions::check_selection("routeSelectionExpression", &api.route_selection_expression)?;
    if !API_KEY_SELECTION_EXPRESSIONS.contains(&api.api_key_selection_expression.as_str()) {
        return Err(not_one_of("apiKeySelectionExpression", API_KEY_SELECTION_EXPRESSIONS));
    }
    if api.protocol == Protocol::WebSocket {
        return Ok(());
    }
    tagging::check(&system_tags::split(&api.tags).1)?;
    if !HTTP_ROUTE_SELECTION_EXPRESSIONS.contains(&api.route_selection_expression.as_str()) {
        return Err(not_one_of("routeSelectionExpression", HTTP_ROUTE_SELECTION_EXPRESSIONS));
    }
    if api.api_key_selection_expression != API_KEY_SELECTION_EXPRESSIONS[0] {
        kinds::require_feature(api, RestFeature::ApiKeys, "ApiKeySelectionExpression")?;
    }
    api.cors.as_ref().map_or(Ok(()), cors::check)
}
