//! Request validators: CreateRequestValidator, GetRequestValidators, GetRequestValidator,
//! UpdateRequestValidator, DeleteRequestValidator.

use super::references::refuse_used;
use super::{Target, bounded};
use crate::counts::check_room;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{
    Answer, Error, Members, Op, Operation, Page, any_of, as_boolean, operations, patched,
};
use turnpike_model::id::{ApiId, RequestValidatorId};
use turnpike_model::rest::RequestValidator;

/// What AWS says of a validator that isn't there.
pub(super) const MISSING: &str = "Invalid Request Validator identifier specified";
const MAX_NAME: usize = 128;
/// Maximum number of request validators of an API.
const MAX_VALIDATORS: u64 = 1000;

impl Target<'_> {
    /// An unknown API is a bad request here, not a 404. Names may be taken several times.
    pub(super) async fn create_request_validator(&self, api: &ApiId) -> Result<Answer, Error> {
        let body = self.body;
        let validator = RequestValidator {
            id: self.new_id(RequestValidatorId::random(), RequestValidatorId::new, |id| {
                keys::request_validator(api, id)
            })?,
            name: checked_name(body.text("name")?)?,
            validate_body: body.boolean("validateRequestBody")?.unwrap_or_default(),
            validate_parameters: body.boolean("validateRequestParameters")?.unwrap_or_default(),
        };
        self.read(|documents| {
            if !documents.exists(&keys::rest_api(api)) {
                return Err(Error::bad_request("Invalid REST API identifier specified"));
            }
            let count = documents.count(&keys::request_validators(api));
            check_room("An API", count, MAX_VALIDATORS, "request validators")?;
            Ok(())
        })?;
        let key = keys::request_validator(api, &validator.id);
        let edit = Edit::new().require(&keys::rest_api(api)).create(&key, &validator);
        self.commit(edit).await?;
        Ok(Answer::json(201, members(&validator)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_request_validators(&self, api: &ApiId) -> Result<Answer, Error> {
        let validators = self.list_in(api, &keys::request_validators(api))?;
        Ok(Page::read(self.call)?.list(validators, |found| found.id.as_str(), members))
    }

    /// Shows the validator as it is now; stages use the one that was deployed.
    pub(super) fn get_request_validator(&self, api: &ApiId, id: &str) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, id))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// A patch that changes nothing commits nothing.
    pub(super) async fn update_request_validator(
        &self,
        api: &ApiId,
        id: &str,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateRequestValidatorInput")?;
        let found = self.read(|documents| find(documents, api, id))?;
        let changed = patched(&found.value, &operations, patch)?;
        self.save(Edit::new(), &keys::request_validator(api, &changed.id), &found, &changed)
            .await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Refuses while a method uses it; those of deployments don't count, as they have a copy.
    pub(super) async fn delete_request_validator(
        &self,
        api: &ApiId,
        id: &str,
    ) -> Result<Answer, Error> {
        let edit = self.read(|documents| {
            let found = find(documents, api, id)?;
            refuse_used(documents, api, &format!("request validator '{id}'"), |method| {
                method.request_validator_id.as_deref() == Some(id)
            })?;
            // No method may come to use it between this look and the commit.
            let edit = Edit::new().unchanged(documents, &keys::resources(api));
            Ok(edit.delete(&keys::request_validator(api, &found.value.id), &found))
        })?;
        self.commit(edit).await?;
        Ok(Answer::empty(202))
    }
}

/// Checks the length of a validator's name.
pub(super) fn checked_name(name: Option<String>) -> Result<String, Error> {
    Ok(bounded(name, "Request Validator name", MAX_NAME)?.unwrap_or_default())
}

fn find(
    documents: &Documents<'_>,
    api: &ApiId,
    id: &str,
) -> Result<Stored<RequestValidator>, Error> {
    let found = documents.get(&keys::request_validator(api, &RequestValidatorId::new(id)))?;
    found.ok_or_else(|| Error::not_found(MISSING))
}

/// What of a request validator can be patched, and how.
fn patch(validator: &mut RequestValidator, operation: &Operation) -> Result<(), Error> {
    match (operation.op, operation.parts().as_slice()) {
        (Op::Replace, ["name"]) => {
            if operation.text().trim().is_empty() {
                return Err(Error::bad_request("Request Validator name cannot be blank"));
            }
            validator.name = checked_name(operation.some_text())?;
        }
        (Op::Replace, ["validateRequestBody"]) => validator.validate_body = as_boolean(operation),
        (Op::Replace, ["validateRequestParameters"]) => {
            validator.validate_parameters = as_boolean(operation)
        }
        _ => {
            return Err(any_of(
                operation,
                &["/name", "/validateRequestParameters", "/validateRequestBody"],
            ));
        }
    }
    Ok(())
}

fn members(validator: &RequestValidator) -> Members {
    Members::new()
        .set("id", validator.id.as_str())
        .unless_empty("name", validator.name.as_str())
        .set("validateRequestBody", validator.validate_body)
        .set("validateRequestParameters", validator.validate_parameters)
}
