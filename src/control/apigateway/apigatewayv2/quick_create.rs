//! Quick create: an HTTP API's `target` stands for an integration, a route, and a stage that deploys
//! by itself. They are committed together with the API.

use super::changes::missing;
use super::{Target, integrations, routes, stages};
use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::http::{Api, DEFAULT, Integration, Route, Stage};
use turnpike_model::id::{IntegrationId, StageName};
use turnpike_model::rest::IntegrationType;

/// The members of CreateApi and UpdateApi that are about these parts.
pub(super) const MEMBERS: &[&str] = &["credentialsArn", "routeKey", "target"];

impl Target<'_> {
    /// Writes the parts of a new API, if the call asks for them.
    pub(super) fn quick_create(&self, api: &Api) -> Result<Edit, Error> {
        if !self.is_quick() {
            return Ok(Edit::new());
        }
        if !self.body.has("target") {
            return Err(missing("target"));
        }
        let mut integration = Integration {
            is_managed: true,
            ..Integration::new(IntegrationId::random(), api.protocol)
        };
        self.apply_target(api, &mut integration)?;
        let key = self.body.text("routeKey")?.unwrap_or_else(|| DEFAULT.to_owned());
        let mut route =
            Route { target: Some(integration.id.clone()), is_managed: true, ..routes::new(key) };
        routes::check(api, &mut route)?;
        let stage = stages::new(api.protocol, StageName::new(DEFAULT), api.created);
        let stage = Stage { auto_deploy: true, is_managed: true, ..stage };
        Ok(routes::create(&api.id, &route)
            .create(&keys::integration(&api.id, &integration.id), &integration)
            .create(&keys::api_stage(&api.id, &stage.name), &stage))
    }

    /// Changes the parts as UpdateApi says. Refuses if the API has no such part.
    pub(super) fn quick_update(&self, documents: &Documents<'_>, api: &Api) -> Result<Edit, Error> {
        let absent = |part: &str| {
            Error::bad_request(format!("The API has no {part} that is managed by quick create"))
        };
        let mut edit = Edit::new();
        if self.body.has("target") || self.body.has("credentialsArn") {
            let all = documents.list(&keys::integrations(&api.id))?;
            let found =
                all.iter().find(|it| it.value.is_managed).ok_or_else(|| absent("integration"))?;
            let mut changed = found.value.clone();
            self.apply_target(api, &mut changed)?;
            edit = edit.update(&keys::integration(&api.id, &changed.id), found, &changed);
        }
        if let Some(key) = self.body.text("routeKey")? {
            let all = documents.list(&keys::routes(&api.id))?;
            let found = all.iter().find(|it| it.value.is_managed).ok_or_else(|| absent("route"))?;
            let mut changed = Route { key, ..found.value.clone() };
            routes::check(api, &mut changed)?;
            edit = edit.and(routes::update(documents, api, found, &changed)?);
        }
        Ok(edit)
    }

    /// Whether the call is about the parts.
    pub(super) fn is_quick(&self) -> bool {
        MEMBERS.iter().any(|name| self.body.has(name))
    }

    fn apply_target(&self, api: &Api, integration: &mut Integration) -> Result<(), Error> {
        if let Some(target) = self.body.text("target")? {
            let (kind, method, version) = match target.starts_with("arn:") {
                true => (IntegrationType::AwsProxy, "POST", "2.0"),
                false => (IntegrationType::HttpProxy, "ANY", "1.0"),
            };
            // Another target of the same kind keeps what UpdateIntegration has chosen.
            if integration.kind != kind {
                integration.kind = kind;
                integration.method = Some(method.to_owned());
                integration.payload_format_version = version.to_owned();
            }
            integration.uri = Some(target);
        }
        if let Some(role) = self.body.text("credentialsArn")? {
            integration.credentials = Some(role).filter(|role| !role.is_empty());
        }
        integrations::check(api, integration, self.control.settings.longest_integration)
    }
}
