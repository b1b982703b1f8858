//! The parts that a document describes, made and checked by the code of the single operations.

use std::collections::BTreeMap;

use serde_json::Value;

use super::super::integration_responses::{self, MAX_RESPONSES};
use super::super::{
    Target, authorizers, http_authorizers, http_routes, integrations, models, routes,
};
use crate::openapi::import::Report;
use crate::openapi::import::http::{DescribedIntegration, DescribedRoute, HttpDescription};
use turnpike_control::system_tags;
use turnpike_control::wire::{Error, Input};
use turnpike_model::http::{Api, Authorizer, Route, Snapshot, SnapshotIntegration, SnapshotRoute};

/// An API without parts.
pub(super) fn none(api: Api) -> Snapshot {
    Snapshot {
        closures: Vec::new(),
        api,
        routes: Vec::new(),
        integrations: Vec::new(),
        authorizers: Vec::new(),
        models: Vec::new(),
    }
}

impl Target<'_> {
    /// The API after the import, with new ids for all parts. What is refused is in the report.
    pub(super) async fn make_parts(
        &self,
        before: &Api,
        described: &HttpDescription,
        report: &mut Report,
    ) -> Snapshot {
        let mut made = none(Api { cors: None, ..before.clone() });
        // An export from AWS has the system tags of the stack that created its API.
        made.api.tags.extend(system_tags::split(&described.tags).1);
        let settings = Target { body: &input(&described.api), ..*self }.apply_to_api(&mut made.api);
        if let Err(error) = settings {
            report.refuse("Unable to configure the API", error);
        }
        if let Err(error) = check_numbers(described) {
            report.refuse("the document", error);
            return made;
        }
        for (name, body) in &described.authorizers {
            let place = format!("Unable to create Authorizer '{name}'");
            let is_used = described.routes.values().any(|it| it.authorizer.as_ref() == Some(name));
            match self.make_authorizer(&made.api, body).await {
                Ok(authorizer) => made.authorizers.push(authorizer),
                // Going on would leave its routes open.
                Err(error) if is_used => report.refuse(place, error),
                Err(error) => report.warn(place, error),
            }
        }
        for (name, body) in &described.models {
            match models::read(&made.api, &input(body)) {
                Ok(model) => made.models.push(model),
                Err(error) => report.refuse(format!("Unable to create model for '{name}'"), error),
            }
        }
        let mut targets = BTreeMap::new();
        for (place, integration) in &described.integrations {
            match self.make_integration(&made.api, integration) {
                Ok(new) => {
                    targets.insert(place, new.integration.id.clone());
                    made.integrations.push(new);
                }
                Err(error) => {
                    report.refuse(format!("Unable to create integration at {place}"), error)
                }
            }
        }
        for (key, route) in &described.routes {
            let target = route.integration.as_ref().and_then(|place| targets.get(place)).cloned();
            if let Err(error) =
                add_route(&mut made, Route { target, ..routes::new(key.clone()) }, route)
            {
                report.refuse(format!("Unable to create route '{key}'"), error);
            }
        }
        made
    }

    async fn make_authorizer(&self, api: &Api, body: &Value) -> Result<Authorizer, Error> {
        let mut authorizer = authorizers::read(api, &input(body))?;
        http_authorizers::find_keys(self.control, &mut authorizer).await?;
        Ok(authorizer)
    }

    fn make_integration(
        &self,
        api: &Api,
        described: &DescribedIntegration,
    ) -> Result<SnapshotIntegration, Error> {
        let longest = self.control.settings.longest_integration;
        let integration = integrations::read(api, &input(&described.body), longest)?;
        let mut responses = Vec::new();
        for body in &described.responses {
            let response = integration_responses::read(&input(body))?;
            integration_responses::check(api, &integration, &response)?;
            responses.push(response);
        }
        Ok(SnapshotIntegration { integration, responses })
    }
}

fn add_route(
    made: &mut Snapshot,
    mut route: Route,
    described: &DescribedRoute,
) -> Result<(), Error> {
    if let Some(name) = &described.authorizer {
        // The import fails already for one that could not be made.
        let Some(found) = made.authorizers.iter().find(|it| it.name == *name) else {
            return Ok(());
        };
        route.authorizer = Some(found.id.clone());
    }
    routes::apply(&made.api, &mut route, &input(&described.body))?;
    let mut keys = made.routes.iter().map(|other| &other.route.key);
    if let Some(key) = keys.find(|key| http_routes::collide(key, &route.key)) {
        return Err(Error::conflict(format!("Route with key {key} already exists for this API")));
    }
    made.routes.push(SnapshotRoute { route, responses: Vec::new() });
    Ok(())
}

fn check_numbers(described: &HttpDescription) -> Result<(), String> {
    let responses = described.integrations.values().map(|it| it.responses.len()).max();
    let HttpDescription { routes, integrations, authorizers, models, .. } = described;
    check_limits([
        routes.len(),
        integrations.len(),
        authorizers.len(),
        models.len(),
        responses.unwrap_or(0),
    ])
}

/// Checks the numbers of an API's parts, which may include kept ones.
pub(super) fn check_counts(api: &Snapshot) -> Result<(), String> {
    let responses = api.integrations.iter().map(|it| it.responses.len()).max();
    let Snapshot { routes, integrations, authorizers, models, .. } = api;
    check_limits([
        routes.len(),
        integrations.len(),
        authorizers.len(),
        models.len(),
        responses.unwrap_or(0),
    ])
}

fn check_limits(counts: [usize; 5]) -> Result<(), String> {
    let limits = [
        ("routes", routes::MAX_ROUTES),
        ("integrations", integrations::MAX_INTEGRATIONS),
        ("authorizers", authorizers::MAX_AUTHORIZERS),
        ("models", models::MAX_MODELS),
        ("responses per integration", MAX_RESPONSES),
    ];
    for ((what, most), count) in limits.into_iter().zip(counts) {
        if count > most {
            return Err(format!(
                "An API may have at most {most} {what}, but the document has {count}"
            ));
        }
    }
    Ok(())
}

fn input(body: &Value) -> Input {
    Input::from(body.as_object().cloned().unwrap_or_default())
}
