//! Models: CreateModel, GetModels, GetModel, UpdateModel, DeleteModel, GetModelTemplate.

use super::changes::{Changes, check_length, missing};
use super::references::routes_using;
use super::{Target, check_number, find_api, find_in};
use crate::apigateway::{kinds, model_templates};
use crate::definition::model_schemas;
use crate::gateway_call::refuse_rivals;
use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_model::http::{Api, Model, RestFeature, Snapshot};
use turnpike_model::id::{ApiId, ModelId};
use turnpike_model::rest::Strings;

const WHAT: &str = "Model";
/// Maximum number of models of an API.
pub(super) const MAX_MODELS: usize = 2000;
const MAX_NAME: usize = 128;
const MAX_CONTENT_TYPE: usize = 256;
const MAX_DESCRIPTION: usize = 1024;
/// AWS's limit.
const MAX_SCHEMA: usize = 32_768;

impl Target<'_> {
    /// Names are taken once in an API: routes refer to models by name.
    pub(super) async fn create_model(&self, api: &ApiId) -> Result<Answer, Error> {
        let mut model = read(&self.owner(api)?, self.body)?;
        model.id = self.new_id(model.id, ModelId::new, |id| keys::api_model(api, id))?;
        let edit = self.read(|documents| {
            find_api(documents, api)?;
            check_number(documents, &keys::api_models(api), "models", MAX_MODELS)?;
            refuse_taken(documents, api, &model)
        })?;
        self.change(api, edit.create(&keys::api_model(api, &model.id), &model)).await?;
        Ok(Answer::json(201, members(&model)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_models(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.parts_in(api, &keys::api_models(api), |it| it.models)?;
        self.page(found, |model| model.id.as_str(), members)
    }

    /// Finds the model by its id, where version 1 wants the name.
    pub(super) fn get_model(&self, api: &ApiId, id: &ModelId) -> Result<Answer, Error> {
        let own = |it: Snapshot| it.models.into_iter().find(|it| it.id == *id);
        let found = self.part_in(api, &keys::api_model(api, id), (WHAT, id.as_str()), own)?;
        Ok(Answer::json(200, members(&found)))
    }

    /// Refuses a new name while a route refers to the old one.
    pub(super) async fn update_model(&self, api: &ApiId, id: &ModelId) -> Result<Answer, Error> {
        let key = keys::api_model(api, id);
        let (found, changed, edit) = self.read(|documents| {
            let found = find_in(documents, api, &key, WHAT, id.as_str())?;
            let mut changed = found.value.clone();
            apply(&find_api(documents, api)?.value, &mut changed, self.body)?;
            let edit = match changed.name == found.value.name {
                true => Edit::new(),
                false => {
                    // Routes know it by its name.
                    let edit = refuse_used(documents, api, &found.value.name, "rename")?;
                    edit.and(refuse_taken(documents, api, &changed)?)
                }
            };
            Ok((found, changed, edit))
        })?;
        if changed != found.value {
            self.change(api, edit.update(&key, &found, &changed)).await?;
        }
        Ok(Answer::json(200, members(&changed)))
    }

    /// Refuses while a route or its response refers to the model.
    pub(super) async fn delete_model(&self, api: &ApiId, id: &ModelId) -> Result<Answer, Error> {
        let key = keys::api_model(api, id);
        let edit = self.read(|documents| {
            let found = find_in(documents, api, &key, WHAT, id.as_str())?;
            Ok(refuse_used(documents, api, &found.value.name, "delete")?.delete(&key, &found))
        })?;
        self.change(api, edit).await?;
        Ok(Answer::empty(204))
    }

    /// Unlike version 1 it does not look into other models that the schema refers to.
    pub(super) fn get_model_template(&self, api: &ApiId, id: &ModelId) -> Result<Answer, Error> {
        let key = keys::api_model(api, id);
        let found = self.read(|documents| find_in(documents, api, &key, WHAT, id.as_str()))?;
        let schema = serde_json::from_str(&found.value.schema).unwrap_or_default();
        Ok(Answer::json(200, Members::new().set("value", model_templates::of(&schema))))
    }
}

/// A name is one model's; the edit relies on none taking it until the commit.
fn refuse_taken(documents: &Documents<'_>, api: &ApiId, model: &Model) -> Result<Edit, Error> {
    let is_rival = |other: &Model| other.name == model.name && other.id != model.id;
    let taken = format!("Model name {} already exists for this API", model.name);
    refuse_rivals(documents, &keys::api_models(api), is_rival, Error::conflict(taken))
}

/// Refuses what can't be done to a model that routes or route responses use; the edit relies on
/// none coming to use it.
fn refuse_used(
    documents: &Documents<'_>,
    api: &ApiId,
    name: &str,
    verb: &str,
) -> Result<Edit, Error> {
    let has = |models: Option<&Strings>| {
        models.is_some_and(|models| models.values().any(|model| model == name))
    };
    let (routes, edit) = routes_using(documents, api, |route| {
        let responses = documents.list(&keys::route_responses(api, &route.id))?;
        let mut models = responses.iter().map(|response| response.value.response_models.as_ref());
        Ok(has(route.request_models.as_ref()) || models.any(has))
    })?;
    match routes.first() {
        Some(route) => Err(Error::conflict(format!(
            "Cannot {verb} model '{name}', is referenced in route: {}",
            route.key
        ))
        .in_use()),
        None => Ok(edit),
    }
}

/// The new model that a body describes, checked.
pub(super) fn read(api: &Api, body: &Input) -> Result<Model, Error> {
    let mut model = Model {
        id: ModelId::random(),
        name: String::new(),
        content_type: "application/json".to_owned(),
        description: None,
        schema: String::new(),
    };
    apply(api, &mut model, body)?;
    Ok(model)
}

/// Does to a model what a body says, and checks what has become of it.
fn apply(api: &Api, model: &mut Model, body: &Input) -> Result<(), Error> {
    let changes = Changes(body);
    changes.always("name", &mut model.name, MAX_NAME)?;
    changes.always("contentType", &mut model.content_type, MAX_CONTENT_TYPE)?;
    changes.text("description", &mut model.description, MAX_DESCRIPTION)?;
    changes.always("schema", &mut model.schema, MAX_SCHEMA)?;
    check(api, model)?;
    // A stored schema may fail this check, and the other members of its model can still change.
    match serde_json::from_str(&model.schema) {
        Ok(schema) if body.has("schema") && model.content_type.contains("json") => {
            model_schemas::check_references(&model.name, &schema)
        }
        _ => Ok(()),
    }
}

/// What must be true of a model, however it came to be so.
pub(super) fn check(api: &Api, model: &Model) -> Result<(), Error> {
    kinds::require_feature(api, RestFeature::Validation, "Model")?;
    check_length("name", Some(&model.name), MAX_NAME)?;
    check_length("schema", Some(&model.schema), MAX_SCHEMA)?;
    if model.name.is_empty() {
        return Err(missing("name"));
    }
    if !model.name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Err(Error::bad_request(format!("Model name must be alphanumeric: {}", model.name)));
    }
    if model.schema.is_empty() {
        return Err(missing("schema"));
    }
    if !model.content_type.contains('/') {
        return Err(Error::bad_request(format!(
            "Invalid content type specified: {}",
            model.content_type
        )));
    }
    model_schemas::check(&model.content_type, Some(&model.schema))?;
    Ok(())
}

fn members(model: &Model) -> Members {
    Members::new()
        .set("contentType", model.content_type.as_str())
        .some("description", model.description.clone())
        .set("modelId", model.id.as_str())
        .set("name", model.name.as_str())
        .set("schema", model.schema.as_str())
}
