//! Integration responses: PutIntegrationResponse, GetIntegrationResponse,
//! UpdateIntegrationResponse, DeleteIntegrationResponse.

use super::patches::{NO_CONTENT_TYPE, NO_PARAMETER, invalid_path, patch_entry};
use super::{Place, Target};
use crate::definition::content_types;
use crate::definition::expressions;
use turnpike_catalog::Edit;
use turnpike_control::wire::{Answer, Error, Members, Op, Operation, operations};
use turnpike_mapping::pattern::Pattern;
use turnpike_model::rest::{ContentHandling, Integration, IntegrationResponse, Method};

const NO_INTEGRATION: &str = "Invalid Integration identifier specified";
const MISSING: &str = "Invalid Response status code specified";
const NO_METHOD_RESPONSE: &str = "Invalid mapping expression specified: Validation Result: warnings : [], errors : [No method response exists for method.]";

impl Target<'_> {
    /// Replaces a response with the same status. The method must have a response of that status
    /// only if this one maps headers (docs/internals/aws/responses.md#mapped-headers).
    pub(super) async fn put_integration_response(
        &self,
        place: &Place,
        status: &str,
    ) -> Result<Answer, Error> {
        let body = self.body;
        let response = IntegrationResponse {
            selection_pattern: body.text("selectionPattern")?,
            parameters: body.strings("responseParameters")?,
            templates: body.optional_strings("responseTemplates")?,
            content_handling: content_types::content_handling(
                body.text("contentHandling")?.as_deref(),
            )?,
        };
        let found = self.find_integration(place)?;
        let mut changed = found.value.clone();
        check(&changed, status, &response)?;
        check_pattern(found.value.integration.as_ref(), status, &response)?;
        integration(&mut changed)?.responses.insert(status.to_owned(), response.clone());
        self.save_method(place, Edit::new(), &found, &changed).await?;
        Ok(Answer::json(201, members(status, &response)))
    }

    /// Checks the status code's form before it looks for the integration.
    pub(super) fn get_integration_response(
        &self,
        place: &Place,
        status: &str,
    ) -> Result<Answer, Error> {
        let mut found = self.find_integration(place)?;
        let integration = integration(&mut found.value)?;
        let response =
            integration.responses.get(status).ok_or_else(|| Error::not_found(MISSING))?;
        Ok(Answer::json(200, members(status, response)))
    }

    /// Checks the response as it is after all operations, like a new one.
    pub(super) async fn update_integration_response(
        &self,
        place: &Place,
        status: &str,
    ) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateIntegrationResponseInput")?;
        let found = self.find_integration(place)?;
        let mut changed = found.value.clone();
        let responses = &mut integration(&mut changed)?.responses;
        let response = responses.get_mut(status).ok_or_else(|| Error::not_found(MISSING))?;
        for operation in &operations {
            patch(response, operation)?;
        }
        let response = response.clone();
        check(&changed, status, &response)?;
        if operations.iter().any(|operation| operation.parts() == ["selectionPattern"]) {
            check_pattern(found.value.integration.as_ref(), status, &response)?;
        }
        self.save_method(place, Edit::new(), &found, &changed).await?;
        Ok(Answer::json(200, members(status, &response)))
    }

    /// Removes the response alone; the method response of the same status stays.
    pub(super) async fn delete_integration_response(
        &self,
        place: &Place,
        status: &str,
    ) -> Result<Answer, Error> {
        // Unlike the other operations, this one names the integration if the method is missing.
        let found = self.read(|documents| place.look_up(documents))?;
        let found = found.ok_or_else(|| Error::not_found(NO_INTEGRATION))?;
        let mut changed = found.value.clone();
        integration(&mut changed)?
            .responses
            .remove(status)
            .ok_or_else(|| Error::not_found(MISSING))?;
        self.save_method(place, Edit::new(), &found, &changed).await?;
        Ok(Answer::empty(204))
    }
}

fn integration(method: &mut Method) -> Result<&mut Integration, Error> {
    method.integration.as_mut().ok_or_else(|| Error::not_found(NO_INTEGRATION))
}

/// What must be true of an integration response, however it came to be so.
pub(super) fn check(
    method: &Method,
    status: &str,
    response: &IntegrationResponse,
) -> Result<(), Error> {
    if method.integration.is_none() {
        return Err(Error::not_found(NO_INTEGRATION));
    }
    for (target, source) in response.parameters.iter().flatten() {
        let method_response =
            method.responses.get(status).ok_or_else(|| Error::bad_request(NO_METHOD_RESPONSE))?;
        expressions::check_response(target, source)?;
        let declared =
            method_response.parameters.as_ref().is_some_and(|known| known.contains_key(target));
        if !declared {
            return Err(Error::bad_request(format!(
                "Invalid mapping expression specified: Validation Result: warnings : [], errors : [Invalid mapping expression parameter specified: {target}]"
            )));
        }
    }
    if pattern(response).len() > 1024 {
        return Err(Error::bad_request("Invalid selection pattern specified"));
    }
    content_types::check_content_types(response.templates.as_ref())
}

/// The regular expression that selects a response.
pub(super) fn check_expression(response: &IntegrationResponse) -> Result<(), Error> {
    let invalid =
        |error| Error::bad_request(format!("Invalid selection pattern specified: {error}"));
    Pattern::whole(pattern(response)).map(drop).map_err(invalid)
}

/// What must be true of a selection pattern that is set: it can be used, and an integration has one
/// response without a pattern (docs/internals/aws/responses.md#selection).
fn check_pattern(
    before: Option<&Integration>,
    status: &str,
    response: &IntegrationResponse,
) -> Result<(), Error> {
    check_expression(response)?;
    let known = before.into_iter().flat_map(|before| &before.responses);
    let defaults: Vec<&str> = known
        .filter(|(_, known)| pattern(known).is_empty())
        .map(|(status, _)| status.as_str())
        .collect();
    if !pattern(response).is_empty() || defaults.is_empty() || defaults.contains(&status) {
        return Ok(());
    }
    Err(Error::conflict("Integration response with selection pattern default already exists"))
}

fn pattern(response: &IntegrationResponse) -> &str {
    response.selection_pattern.as_deref().unwrap_or_default()
}

/// What of an integration response can be patched, and how.
fn patch(response: &mut IntegrationResponse, operation: &Operation) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, operation.parts().as_slice()) {
        (Replace, ["contentHandling"]) => {
            response.content_handling =
                content_types::content_handling(operation.value.as_deref())?;
        }
        (Replace, ["selectionPattern"]) => response.selection_pattern = operation.value.clone(),
        (op @ (Add | Replace | Remove), ["responseParameters", name]) => {
            let map = response.parameters.get_or_insert_default();
            patch_entry(map, op, name, operation.text().to_owned(), NO_PARAMETER)?;
        }
        (op @ (Add | Replace | Remove), ["responseTemplates", content_type]) => {
            let map = response.templates.get_or_insert_default();
            patch_entry(map, op, content_type, operation.some_text(), NO_CONTENT_TYPE)?;
        }
        _ => return Err(invalid_path(operation)),
    }
    Ok(())
}

/// A response as the API shows it; maps that were never sent are left out, empty ones are not.
pub(super) fn members(status: &str, response: &IntegrationResponse) -> Members {
    Members::new()
        .set("statusCode", status)
        .some("selectionPattern", response.selection_pattern.clone())
        .some_map("responseParameters", response.parameters.as_ref())
        .some_map("responseTemplates", response.templates.as_ref())
        .some("contentHandling", response.content_handling.map(ContentHandling::as_str))
}
