//! Integration responses: CreateIntegrationResponse, GetIntegrationResponses,
//! GetIntegrationResponse, UpdateIntegrationResponse, DeleteIntegrationResponse.

use super::changes::{Changes, check_length, missing, not_one_of};
use super::integrations::check_templates;
use super::{Target, check_number, expressions, find_api, find_in, find_named, http_integrations};
use crate::gateway_call::refuse_rivals;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_mapping::pattern::Pattern;
use turnpike_model::http::{Api, DEFAULT, Integration, IntegrationResponse, Protocol};
use turnpike_model::id::{ApiId, IntegrationId, IntegrationResponseId};
use turnpike_model::rest::ContentHandling;

const WHAT: &str = "IntegrationResponse";
/// Maximum number of integration responses of an integration.
pub(super) const MAX_RESPONSES: usize = 100;
const MAX_KEY: usize = 1024;

impl Target<'_> {
    /// An integration has one response for a key; a second is a conflict.
    pub(super) async fn create_integration_response(
        &self,
        api: &ApiId,
        integration: &IntegrationId,
    ) -> Result<Answer, Error> {
        let mut response = read(self.body)?;
        response.id = self.new_id(response.id, IntegrationResponseId::new, |id| {
            keys::integration_response(api, integration, id)
        })?;
        let edit = self.read(|documents| {
            let parent = find_integration(documents, api, integration)?.value;
            check(&find_api(documents, api)?.value, &parent, &response)?;
            let prefix = keys::integration_responses(api, integration);
            check_number(
                documents,
                &prefix,
                "integration responses of an integration",
                MAX_RESPONSES,
            )?;
            let edit = refuse_taken(documents, api, integration, &response)?;
            Ok(edit.require(&keys::integration(api, integration)))
        })?;
        self.change(
            api,
            edit.create(&keys::integration_response(api, integration, &response.id), &response),
        )
        .await?;
        Ok(Answer::json(201, members(&response)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_integration_responses(
        &self,
        api: &ApiId,
        integration: &IntegrationId,
    ) -> Result<Answer, Error> {
        let found = self
            .list_below(&keys::integration_responses(api, integration), |documents| {
                find_integration(documents, api, integration)
            })?;
        self.page(found, |response| response.id.as_str(), members)
    }

    /// An unknown integration is reported before an unknown response.
    pub(super) fn get_integration_response(
        &self,
        api: &ApiId,
        integration: &IntegrationId,
        id: &IntegrationResponseId,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, integration, id))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Members that the request leaves out stay as they are. A new key must not be taken.
    pub(super) async fn update_integration_response(
        &self,
        api: &ApiId,
        integration: &IntegrationId,
        id: &IntegrationResponseId,
    ) -> Result<Answer, Error> {
        let (found, changed, edit) = self.read(|documents| {
            let found = find(documents, api, integration, id)?;
            let mut changed = found.value.clone();
            apply(&mut changed, self.body)?;
            let parent = find_integration(documents, api, integration)?.value;
            check(&find_api(documents, api)?.value, &parent, &changed)?;
            let edit = match changed.key == found.value.key {
                true => Edit::new(),
                false => refuse_taken(documents, api, integration, &changed)?,
            };
            Ok((found, changed, edit))
        })?;
        if changed != found.value {
            let key = keys::integration_response(api, integration, id);
            self.change(api, edit.update(&key, &found, &changed)).await?;
        }
        Ok(Answer::json(200, members(&changed)))
    }

    /// Stages that deploy by themselves do without it when the call is answered.
    pub(super) async fn delete_integration_response(
        &self,
        api: &ApiId,
        integration: &IntegrationId,
        id: &IntegrationResponseId,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, integration, id))?;
        self.change(
            api,
            Edit::new().delete(&keys::integration_response(api, integration, id), &found),
        )
        .await?;
        Ok(Answer::empty(204))
    }
}

fn find_integration(
    documents: &Documents<'_>,
    api: &ApiId,
    integration: &IntegrationId,
) -> Result<Stored<Integration>, Error> {
    let key = keys::integration(api, integration);
    find_in(documents, api, &key, "Integration", integration.as_str())
}

fn find(
    documents: &Documents<'_>,
    api: &ApiId,
    integration: &IntegrationId,
    id: &IntegrationResponseId,
) -> Result<Stored<IntegrationResponse>, Error> {
    find_integration(documents, api, integration)?;
    find_named(documents, &keys::integration_response(api, integration, id), WHAT, id.as_str())
}

/// A key names one integration response of an integration; the edit relies on none taking it until
/// the commit.
fn refuse_taken(
    documents: &Documents<'_>,
    api: &ApiId,
    integration: &IntegrationId,
    response: &IntegrationResponse,
) -> Result<Edit, Error> {
    let prefix = keys::integration_responses(api, integration);
    let key = &response.key;
    let is_rival = |other: &IntegrationResponse| other.key == *key && other.id != response.id;
    let taken = format!("IntegrationResponse with key {key} already exists for this Integration");
    refuse_rivals(documents, &prefix, is_rival, Error::conflict(taken))
}

/// The new integration response that a body describes, not yet checked.
pub(super) fn read(body: &Input) -> Result<IntegrationResponse, Error> {
    let key = body.non_empty("integrationResponseKey")?;
    let mut response = IntegrationResponse {
        id: IntegrationResponseId::random(),
        key: key.ok_or_else(|| missing("integrationResponseKey"))?,
        content_handling: None,
        response_parameters: None,
        response_templates: None,
        template_selection_expression: None,
    };
    apply(&mut response, body)?;
    Ok(response)
}

/// Does to an integration response what a body says.
fn apply(response: &mut IntegrationResponse, body: &Input) -> Result<(), Error> {
    let changes = Changes(body);
    changes.always("integrationResponseKey", &mut response.key, MAX_KEY)?;
    let handling = &mut response.content_handling;
    changes.some_choice("contentHandlingStrategy", handling, ContentHandling::NAMES)?;
    if body.has("responseParameters") {
        changes
            .merged("responseParameters", response.response_parameters.get_or_insert_default())?;
    }
    changes.map("responseTemplates", &mut response.response_templates)?;
    changes.text(
        "templateSelectionExpression",
        &mut response.template_selection_expression,
        MAX_KEY,
    )
}

/// What must be true of an integration response, however it came to be so.
pub(super) fn check(
    api: &Api,
    integration: &Integration,
    response: &IntegrationResponse,
) -> Result<(), Error> {
    check_key(response)?;
    check_templates(response.response_templates.as_ref())?;
    if api.protocol == Protocol::Http {
        if response.key != DEFAULT && pattern(&response.key).is_none() {
            return Err(not_one_of("integrationResponseKey", &[DEFAULT, "/PATTERN/"]));
        }
        return http_integrations::check_response(api, integration, response);
    }
    for (target, source) in response.response_parameters.iter().flatten() {
        expressions::check_response(target, source)?;
    }
    if let Some(expression) = &response.template_selection_expression {
        expressions::check_selection("templateSelectionExpression", expression)?;
    }
    Ok(())
}

fn check_key(response: &IntegrationResponse) -> Result<(), Error> {
    check_length("integrationResponseKey", Some(&response.key), MAX_KEY)?;
    if let Some(Err(error)) = pattern(&response.key).map(Pattern::whole) {
        return Err(Error::bad_request(format!(
            "Invalid integrationResponseKey specified: {:.200} is not a regular expression: {error}",
            response.key
        )));
    }
    Ok(())
}

/// The regular expression of a key, if it is one: it stands between slashes.
fn pattern(key: &str) -> Option<&str> {
    key.strip_prefix('/')?.strip_suffix('/')
}

fn members(response: &IntegrationResponse) -> Members {
    Members::new()
        .some("contentHandlingStrategy", response.content_handling.map(ContentHandling::as_str))
        .set("integrationResponseId", response.id.as_str())
        .set("integrationResponseKey", response.key.as_str())
        .some_map("responseParameters", response.response_parameters.as_ref())
        .some_map("responseTemplates", response.response_templates.as_ref())
        .some("templateSelectionExpression", response.template_selection_expression.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_between_slashes_are_regular_expressions() {
        for (key, fine) in
            [(r"/2\d\d/", true), ("$default", true), ("200", true), ("/(/", false), ("/", true)]
        {
            let response = IntegrationResponse {
                id: IntegrationResponseId::random(),
                key: key.to_owned(),
                content_handling: None,
                response_parameters: None,
                response_templates: None,
                template_selection_expression: None,
            };
            assert_eq!(check_key(&response).is_ok(), fine, "{key}");
        }
    }
}
