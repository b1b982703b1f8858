//! Methods: PutMethod, GetMethod, UpdateMethod, DeleteMethod.

use std::collections::BTreeSet;

use super::method_responses;
use super::patches::{NO_CONTENT_TYPE, NO_PARAMETER, invalid_path, patch_entry};
use super::{Place, Target, find_resource, integrations, request_validators};
use crate::choices::option;
use crate::counts::check_count;
use crate::definition::expressions;
use crate::gateway_call::require;
use crate::openapi::annotations::Previous;
use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::wire::{
    Answer, Error, Members, Op, Operation, as_boolean, operations, patched,
};
use turnpike_model::id::{ApiId, AuthorizerId, RequestValidatorId};
use turnpike_model::rest::{AuthorizationType, AuthorizerType, Flags, Method, Verb};

const NO_AUTHORIZER: &str = "Invalid authorizer ID specified. Setting the authorization type to CUSTOM or COGNITO_USER_POOLS requires a valid authorizer.";
/// Maximum number of authorization scopes of a method.
const MAX_SCOPES: usize = 100;
const PLACES: &[&str] =
    &["header.", "path.", "querystring.", "multivalueheader.", "multivaluequerystring."];

impl Target<'_> {
    /// Looks for the resource before it reads the method. Replaces nothing: a verb that is there is
    /// a conflict. Authorizer, validator and models must exist, and can't be deleted before the
    /// commit.
    pub(super) async fn put_method(&self, place: &Place) -> Result<Answer, Error> {
        let find =
            |documents: &Documents<'_>| find_resource(documents, &place.api, &place.resource);
        self.read(find)?;
        let verb = option("HttpMethod", &place.verb, Verb::NAMES)?;
        let body = self.body;
        let mut method = Method {
            verb,
            authorization_type: authorization_type(
                &body.text("authorizationType")?.unwrap_or_default(),
            )?,
            authorizer_id: body.non_empty("authorizerId")?,
            authorization_scopes: body.texts("authorizationScopes")?.unwrap_or_default(),
            api_key_required: body.boolean("apiKeyRequired")?.unwrap_or_default(),
            request_validator_id: body.non_empty("requestValidatorId")?,
            operation_name: body.non_empty("operationName")?,
            request_parameters: body.flags("requestParameters")?.unwrap_or_default(),
            request_models: body.strings("requestModels")?.unwrap_or_default(),
            responses: Default::default(),
            integration: None,
        };
        drop_unused_authorizer(&mut method);
        let key = keys::method(&place.api, &place.resource, verb);
        let edit = self.read(|documents| {
            find(documents)?;
            if documents.exists(&key) {
                return Err(Error::conflict("Method already exists for this resource"));
            }
            check(documents, &place.api, &method)
        })?;
        let edit = edit.require(&keys::resource(&place.api, &place.resource)).create(&key, &method);
        self.commit(edit).await?;
        Ok(Answer::json(201, members(&method)))
    }

    /// Shows the method with its responses and its integration.
    pub(super) fn get_method(&self, place: &Place) -> Result<Answer, Error> {
        let found = self.read(|documents| place.find(documents))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Checks the method as it is after all operations, so that type and authorizer can change
    /// together. An authorizer that the type doesn't use is dropped silently, as at AWS.
    pub(super) async fn update_method(&self, place: &Place) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateMethodInput")?;
        let (found, changed, edit) = self.read(|documents| {
            let found = place.find(documents)?;
            let mut changed = patched(&found.value, &operations, patch)?;
            drop_unused_authorizer(&mut changed);
            let edit = check(documents, &place.api, &changed)?;
            Ok((found, changed, edit))
        })?;
        self.save_method(place, edit, &found, &changed).await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Removes responses and integration with it, which are in the same document.
    pub(super) async fn delete_method(&self, place: &Place) -> Result<Answer, Error> {
        let found = self.read(|documents| place.find(documents))?;
        let annotations = Previous::read(&self.control.catalog, keys::annotations(&place.api))?;
        let verb = found.value.verb;
        // A new method in the same place must not get this one's annotations.
        let mut after = annotations.value().clone();
        after.operations.retain(|it| it.owner != place.resource.as_str() || it.verb != verb);
        let declared = after.declared.clone();
        let edit = annotations.replace(after, declared).edit;
        let key = keys::method(&place.api, &place.resource, verb);
        self.commit(edit.unwrap_or_default().delete(&key, &found)).await?;
        Ok(Answer::empty(204))
    }
}

/// A type of authorization, in letters of either case.
fn authorization_type(text: &str) -> Result<AuthorizationType, Error> {
    option("authorization type", &text.to_ascii_uppercase(), AuthorizationType::NAMES)
}

/// AWS ignores an authorizer where none is used.
fn drop_unused_authorizer(method: &mut Method) {
    match method.authorization_type {
        AuthorizationType::None | AuthorizationType::AwsIam => method.authorizer_id = None,
        AuthorizationType::Custom
        | AuthorizationType::CognitoUserPools
        | AuthorizationType::Jwt => {}
    }
}

/// What must be true of a method, however it came to be so, and must still be true at the commit.
fn check(documents: &Documents<'_>, api: &ApiId, method: &Method) -> Result<Edit, Error> {
    check_scopes(method)?;
    let mut edit = rely_on_authorizer(documents, api, method, Edit::new())?;
    if let Some(id) = &method.request_validator_id {
        let key = keys::request_validator(api, &RequestValidatorId::new(id.as_str()));
        edit = require(documents, edit, &key, request_validators::MISSING)?;
    }
    check_parameters(&method.request_parameters)?;
    method_responses::rely_on_models(documents, api, &method.request_models, edit)
}

/// Limits the number of a method's authorization scopes.
pub(super) fn check_scopes(method: &Method) -> Result<(), Error> {
    check_count("A method", method.authorization_scopes.len(), MAX_SCOPES, "authorization scopes")
}

/// An authorizer must exist, and be of a kind that fits how callers are authorized.
fn rely_on_authorizer(
    documents: &Documents<'_>,
    api: &ApiId,
    method: &Method,
    edit: Edit,
) -> Result<Edit, Error> {
    let fits = |kind: AuthorizerType| match method.authorization_type {
        AuthorizationType::None | AuthorizationType::AwsIam => false,
        AuthorizationType::Custom => kind.has_function(),
        AuthorizationType::CognitoUserPools => kind == AuthorizerType::CognitoUserPools,
        AuthorizationType::Jwt => kind == AuthorizerType::Jwt,
    };
    if matches!(method.authorization_type, AuthorizationType::None | AuthorizationType::AwsIam) {
        return Ok(edit);
    }
    let key = keys::authorizer(
        api,
        &AuthorizerId::new(method.authorizer_id.as_deref().unwrap_or_default()),
    );
    match documents.get(&key)? {
        // Its revision: it may not become one of another kind before the commit.
        Some(found) if fits(found.value.kind) => Ok(edit.rely_on(&key, &found)),
        _ => Err(Error::bad_request(NO_AUTHORIZER)),
    }
}

/// Refuses parameters that are in no part of a request, and names that are in two.
pub(super) fn check_parameters(parameters: &Flags) -> Result<(), Error> {
    let mut names = BTreeSet::new();
    for parameter in parameters.keys() {
        expressions::check_declared(parameter, "method.request.", PLACES)?;
        let name = parameter.splitn(4, '.').nth(3).unwrap_or_default();
        if !names.insert(name) {
            return Err(Error::bad_request(
                "Parameter names must be unique across querystring, header and path",
            ));
        }
    }
    Ok(())
}

/// What of a method can be patched, and how.
fn patch(method: &mut Method, operation: &Operation) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, operation.parts().as_slice()) {
        (Replace, ["authorizationType"]) => {
            method.authorization_type = authorization_type(operation.text())?
        }
        (Replace, ["authorizerId"]) => method.authorizer_id = operation.some_text(),
        (Replace, ["apiKeyRequired"]) => method.api_key_required = as_boolean(operation),
        (Replace, ["operationName"]) => method.operation_name = operation.some_text(),
        (Replace, ["requestValidatorId"]) => method.request_validator_id = operation.some_text(),
        (Add, ["authorizationScopes"]) => {
            method.authorization_scopes.push(operation.text().to_owned())
        }
        (Remove, ["authorizationScopes"]) => {
            method.authorization_scopes.retain(|known| known != operation.text());
        }
        (_, ["authorizationScopes"]) => {
            return Err(Error::bad_request(
                "Invalid patch operation specified. Must be one of: [add, remove]",
            ));
        }
        (op, ["requestParameters", name]) => {
            let required = as_boolean(operation);
            patch_entry(&mut method.request_parameters, op, name, required, NO_PARAMETER)?;
        }
        (op, ["requestModels", media_type]) => {
            let model = operation.text().to_owned();
            patch_entry(&mut method.request_models, op, media_type, model, NO_CONTENT_TYPE)?;
        }
        (
            _,
            [
                "authorizationType" | "authorizerId" | "apiKeyRequired" | "operationName"
                | "requestValidatorId",
            ],
        ) => {
            return Err(Error::bad_request(
                "Invalid patch operation specified. Must be one of: [replace]",
            ));
        }
        _ => return Err(invalid_path(operation)),
    }
    Ok(())
}

/// A method as the API shows it, responses and integration included.
pub(super) fn members(method: &Method) -> Members {
    let responses = method.responses.iter().map(|(status, response)| {
        (status.clone(), method_responses::members(status, response).into())
    });
    let integration = method.integration.as_ref();
    Members::new()
        .set("httpMethod", method.verb.as_str())
        .set("authorizationType", method.authorization_type.as_str())
        .some("authorizerId", method.authorizer_id.clone())
        .unless_empty("authorizationScopes", method.authorization_scopes.clone())
        .set("apiKeyRequired", method.api_key_required)
        .some("requestValidatorId", method.request_validator_id.clone())
        .some("operationName", method.operation_name.clone())
        .unless_empty("requestParameters", serde_json::json!(method.request_parameters))
        .unless_empty("requestModels", serde_json::json!(method.request_models))
        .unless_empty("methodResponses", serde_json::Value::Object(responses.collect()))
        .some("methodIntegration", integration.map(integrations::members))
}
