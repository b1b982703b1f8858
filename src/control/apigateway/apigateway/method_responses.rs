//! Method responses: PutMethodResponse, GetMethodResponse, UpdateMethodResponse,
//! DeleteMethodResponse.

use super::patches::{NO_CONTENT_TYPE, NO_PARAMETER, invalid_path, patch_entry};
use super::{Place, Target};
use crate::definition::expressions;
use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::wire::{
    Answer, Error, Input, Members, Op, Operation, Violations, as_boolean, operations,
};
use turnpike_model::id::ApiId;
use turnpike_model::rest::{MethodResponse, Strings};

const MISSING: &str = "Invalid Response status code specified";

impl Target<'_> {
    /// Replaces nothing: a status that is there is a conflict. Its models must exist.
    pub(super) async fn put_method_response(
        &self,
        place: &Place,
        status: &str,
    ) -> Result<Answer, Error> {
        let response = read(self.body)?;
        let (found, edit) = self.read(|documents| {
            let found = place.find(documents)?;
            let models = response.models.clone().unwrap_or_default();
            let edit = rely_on_models(documents, &place.api, &models, Edit::new())?;
            Ok((found, edit))
        })?;
        if found.value.responses.contains_key(status) {
            return Err(Error::conflict("Response already exists for this resource"));
        }
        let mut changed = found.value.clone();
        changed.responses.insert(status.to_owned(), response.clone());
        self.save_method(place, edit, &found, &changed).await?;
        Ok(Answer::json(201, members(status, &response)))
    }

    /// Checks the status code's form before it looks for the method.
    pub(super) fn get_method_response(&self, place: &Place, status: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| place.find(documents))?;
        let response =
            found.value.responses.get(status).ok_or_else(|| Error::not_found(MISSING))?;
        Ok(Answer::json(200, members(status, response)))
    }

    /// The models must exist after all operations, and can't be deleted before the commit.
    pub(super) async fn update_method_response(
        &self,
        place: &Place,
        status: &str,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateMethodResponseInput")?;
        let (found, changed, response, edit) = self.read(|documents| {
            let found = place.find(documents)?;
            let mut changed = found.value.clone();
            let response =
                changed.responses.get_mut(status).ok_or_else(|| Error::not_found(MISSING))?;
            for operation in &operations {
                patch(response, operation)?;
            }
            let response = response.clone();
            let models = response.models.clone().unwrap_or_default();
            let edit = rely_on_models(documents, &place.api, &models, Edit::new())?;
            Ok((found, changed, response, edit))
        })?;
        self.save_method(place, edit, &found, &changed).await?;
        Ok(Answer::json(201, members(status, &response)))
    }

    /// Leaves the integration response of the same status, and requests that select it fail from
    /// the next deployment on.
    pub(super) async fn delete_method_response(
        &self,
        place: &Place,
        status: &str,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| place.find(documents))?;
        let mut changed = found.value.clone();
        changed.responses.remove(status).ok_or_else(|| Error::not_found(MISSING))?;
        self.save_method(place, Edit::new(), &found, &changed).await?;
        Ok(Answer::empty(204))
    }
}

/// Refuses what is no status code in the words of AWS's service model.
pub(super) fn check_status(status: &str) -> Result<(), Error> {
    let mut violations = Violations::new();
    violations.status_code(status);
    violations.check()
}

fn read(body: &Input) -> Result<MethodResponse, Error> {
    let response = MethodResponse {
        parameters: body.flags("responseParameters")?,
        models: body.strings("responseModels")?,
    };
    for name in response.parameters.iter().flatten().map(|(name, _)| name) {
        expressions::check_declared(name, "method.response.", &["header."])?;
    }
    Ok(response)
}

/// What of a method response can be patched, and how.
fn patch(response: &mut MethodResponse, operation: &Operation) -> Result<(), Error> {
    let (parameters, models) = (&mut response.parameters, &mut response.models);
    match (operation.op, operation.parts().as_slice()) {
        (op, ["responseParameters", name]) => {
            let map = parameters.get_or_insert_default();
            patch_entry(map, op, name, as_boolean(operation), NO_PARAMETER)?;
            if op != Op::Remove {
                expressions::check_declared(name, "method.response.", &["header."])?;
            }
        }
        (op, ["responseModels", media_type]) => {
            let map = models.get_or_insert_default();
            patch_entry(map, op, media_type, operation.text().to_owned(), NO_CONTENT_TYPE)?;
        }
        _ => return Err(invalid_path(operation)),
    }
    // A map that a patch has emptied is no longer shown, one that was sent empty is.
    *parameters = parameters.take().filter(|map| !map.is_empty());
    *models = models.take().filter(|map| !map.is_empty());
    Ok(())
}

/// A response as the API shows it; maps that were never sent are left out, empty ones are not.
pub(super) fn members(status: &str, response: &MethodResponse) -> Members {
    Members::new()
        .set("statusCode", status)
        .some_map("responseParameters", response.parameters.as_ref())
        .some_map("responseModels", response.models.as_ref())
}

/// Models that are named must exist, and go on existing until the commit.
pub(super) fn rely_on_models(
    documents: &Documents<'_>,
    api: &ApiId,
    models: &Strings,
    mut edit: Edit,
) -> Result<Edit, Error> {
    for name in models.values() {
        let key = keys::model(api, name);
        if !documents.exists(&key) {
            return Err(Error::bad_request(format!("Invalid model identifier specified: {name}"))
                .missing_reference());
        }
        edit = edit.require(&key);
    }
    Ok(edit)
}
