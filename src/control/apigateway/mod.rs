//! API Gateway's management plane for REST APIs (V1): a file a resource, a function an operation,
//! AWS's names.
//!
//! The table of operations is in [`operations`]; [`perform`] carries one out.

mod access_associations;
mod account;
mod api;
mod api_key_file;
mod api_key_import;
mod api_key_values;
mod api_keys;
pub(crate) mod authorizers;
mod base_path_mappings;
mod caches;
mod canary;
pub(crate) mod client_certificates;
mod clones;
pub(crate) mod content_types;
pub(crate) mod deployments;
mod documentation_imports;
mod documentation_parts;
mod documentation_versions;
pub(crate) mod domain_certificates;
pub(crate) mod domain_name_checks;
pub(crate) mod domain_name_lookup;
mod domain_name_patches;
pub(crate) mod domain_names;
pub(crate) mod exports;
pub(crate) mod expressions;
mod gateway_responses;
mod imports;
mod integration_responses;
pub(crate) mod integrations;
pub(crate) mod kinds;
mod lists;
pub(crate) mod mappings;
mod merge;
mod method_responses;
mod method_settings;
mod methods;
pub(crate) mod model_schemas;
pub(crate) mod model_templates;
mod models;
mod new_ids;
mod operations;
pub(crate) mod plan_stages;
mod references;
mod request_validators;
mod resources;
mod rest_apis;
mod sdk_types;
mod sdks;
pub(crate) mod stage_variables;
pub(crate) mod stages;
pub(crate) mod tagging;
mod tags;
mod test_invocations;
mod trust_stores;
mod undocumented;
mod usage;
mod usage_plan_keys;
mod usage_plan_patches;
mod usage_plan_quotas;
mod usage_plans;
mod vpc_links;

use futures_util::FutureExt;
use serde_json::Value;

use super::Control;
use super::permissions::Permissions;
use super::permissions::gateway::Plane;
use super::wire::{Answer, Call, Error, Input};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_model::id::{ApiId, ResourceId};
use turnpike_model::rest::{Method, Resource, RestApi, Verb};

pub(super) use operations::{Route, route};

/// This plane as policies see it.
pub(super) const PLANE: Plane =
    Plane { tags: "PUT", answer: answer_now, describe: imports::describe };

/// The answer to a call that reads, if it waits for nothing.
fn answer_now(control: &Control, call: &Call) -> Option<Value> {
    let route = route(call).ok()?;
    let body = Input::default();
    let target = Target { control, call, body: &body };
    let answer = target.carry_out(&route).now_or_never()?.ok()?;
    serde_json::from_slice(&answer.body).ok()
}

/// Carries out the operation that a call is for.
pub(super) async fn perform(
    control: &Control,
    call: &Call,
    route: &Route,
    permissions: &Permissions,
) -> Result<Answer, Error> {
    let has_members = call.method != "GET" && !route.operation.takes_document();
    let body = if has_members { Input::read(&call.body)? } else { Input::default() };
    // Everything below reads local documents: first they have all that was committed before this
    // call.
    control.catalog.fresh().await?;
    permissions.check()?;
    let target = Target { control, call, body: &body };
    target.authorize_test(route, &permissions.caller)?;
    target.carry_out(route).await
}

/// A call that has found its operation.
pub(crate) struct Target<'a> {
    pub(crate) control: &'a Control,
    pub(crate) call: &'a Call,
    pub(crate) body: &'a Input,
}

/// A method's place, as a path names it; the verb is the caller's text.
struct Place {
    api: ApiId,
    resource: ResourceId,
    verb: String,
}

impl Target<'_> {
    /// A list of repeated `embed` parameters has this one.
    fn embeds(&self, what: &str) -> bool {
        let values = self.call.parameters("embed");
        values.iter().any(|value| value.split(',').any(|value| value == what))
    }

    fn unknown_api(&self, api: &ApiId) -> Error {
        Error::not_found(format!(
            "Invalid API identifier specified {}:{api}",
            self.control.settings.account
        ))
    }

    fn find_api(&self, documents: &Documents<'_>, api: &ApiId) -> Result<Stored<RestApi>, Error> {
        documents.get(&keys::rest_api(api))?.ok_or_else(|| self.unknown_api(api))
    }
}

fn find_resource(
    documents: &Documents<'_>,
    api: &ApiId,
    resource: &ResourceId,
) -> Result<Stored<Resource>, Error> {
    let found = documents.get(&keys::resource(api, resource))?;
    found.ok_or_else(|| Error::not_found("Invalid Resource identifier specified"))
}

impl Place {
    /// The verb, if the resource has a method of it.
    fn verb(&self) -> Result<Verb, Error> {
        Verb::parse(&self.verb)
            .ok_or_else(|| Error::not_found("Invalid Method identifier specified"))
    }

    /// The resource must exist, and then the method.
    fn find(&self, documents: &Documents<'_>) -> Result<Stored<Method>, Error> {
        let found = self.look_up(documents)?;
        found.ok_or_else(|| Error::not_found("Invalid Method identifier specified"))
    }

    /// The method, if there is one; the resource must exist.
    fn look_up(&self, documents: &Documents<'_>) -> Result<Option<Stored<Method>>, Error> {
        find_resource(documents, &self.api, &self.resource)?;
        let Some(verb) = Verb::parse(&self.verb) else { return Ok(None) };
        Ok(documents.get(&keys::method(&self.api, &self.resource, verb))?)
    }

    /// Writes a method back, as it was found and then changed.
    async fn update(
        &self,
        control: &Control,
        found: &Stored<Method>,
        method: &Method,
    ) -> Result<(), Error> {
        self.update_relying(control, found, method, Edit::new()).await
    }

    /// Writes a method back together with what an edit relies on.
    async fn update_relying(
        &self,
        control: &Control,
        found: &Stored<Method>,
        method: &Method,
        edit: Edit,
    ) -> Result<(), Error> {
        if found.value != *method {
            let key = keys::method(&self.api, &self.resource, method.verb);
            control.catalog.commit(edit.update(&key, found, method)).await?;
        }
        Ok(())
    }
}

/// Refuses texts and names over a limit, in characters.
fn bounded(text: Option<String>, what: &str, limit: usize) -> Result<Option<String>, Error> {
    match text {
        Some(text) if text.chars().count() > limit => {
            Err(Error::bad_request(format!("Invalid {what}, can be at most {limit} characters.")))
        }
        text => Ok(text),
    }
}
