//! Keeps a caller from using an API to invoke a function that the caller may not invoke.
//!
//! A role that the cluster has is checked at each invocation. A role that it does not have has no
//! policies to check, so the caller who combines it with a function needs `lambda:InvokeFunction`
//! (docs/permissions.md#roles-that-invoke-functions).
//!
//! Stage variables can select both. A caller who sets a backend is checked for all values of its
//! variables. A caller who sets variables is checked for all backends of the API, including those of
//! earlier deployments. So choosing a stage's deployment needs no check.

use std::collections::HashSet;

use crate::Control;
use crate::access::denial;
use turnpike_aws::client::Reachable;
use turnpike_catalog::{Backend, Catalog, Documents, Edit, Error, keys};
use turnpike_functions::{ArnScope, policy};
use turnpike_iam::{Caller, Iam};
use turnpike_identity::policy::AccessRequest;
use turnpike_mapping::uri::Uri;
use turnpike_model::http;
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{self, Served, Strings};

/// The start of a stage variable.
const VARIABLE: &str = "${stageVariables.";

/// Checks the functions that a caller makes an API invoke.
pub struct Invocations {
    catalog: Catalog,
    iam: Iam,
    scope: ArnScope,
    /// Whether this node runs functions.
    runs_functions: bool,
}

impl Control {
    /// The checks for the functions that a caller makes an API invoke.
    pub fn invocations(&self) -> Invocations {
        let (account, region) = (self.settings.account.clone(), self.settings.region.clone());
        Invocations {
            catalog: self.catalog.clone(),
            iam: self.iam.clone(),
            scope: ArnScope { account, region },
            runs_functions: self.settings.runs_functions,
        }
    }

    /// Rejects a caller who may not give a stage's canary these variables in addition to the stage's.
    pub async fn authorize_stage_variables(
        &self,
        caller: &Caller,
        (api, stage): (&ApiId, &StageName),
        overrides: &Strings,
    ) -> Result<(), crate::wire::Error> {
        self.catalog.fresh().await?;
        let variables = self.catalog.read(|documents| {
            let of_rest = documents.get(&keys::stage(api, stage))?.map(|it| it.value.variables);
            let of_v2 = documents.get(&keys::api_stage(api, stage))?.map(|it| it.value.variables);
            Ok::<_, Error>(of_rest.or(of_v2))
        })?;
        let Some(mut variables) = variables else { return Ok(()) };
        variables.extend(overrides.clone());
        Ok(self.invocations().set_variables(caller, api, &variables)?)
    }
}

impl Invocations {
    /// Checks a new or changed backend. Returns the changes to commit with it.
    pub(super) fn set_backend(&self, caller: &Caller, backend: &Backend) -> Result<Edit, Error> {
        let reachable = Reachable::with_any_variables(&backend.uri);
        let Some(reachable) = reachable.filter(|_| self.has_functions()) else {
            return Ok(Edit::new());
        };
        self.check_region(&reachable)?;
        let role = &backend.credentials;
        if !role.contains(VARIABLE) && !self.is_missing_role(role)? {
            return Ok(Edit::new());
        }
        let granted = self.require(caller, role, &reachable)?;
        Ok(granted.map(|arn| self.iam.grant_to_missing_role(role, &arn)).unwrap_or_default())
    }

    /// Checks new or changed variables of one of an API's stages.
    pub(super) fn set_variables(
        &self,
        caller: &Caller,
        api: &ApiId,
        variables: &Strings,
    ) -> Result<(), Error> {
        // Spares most callers the decoding of all deployments.
        let every_function = Reachable::Prefix(String::new());
        if !self.has_functions() || self.require(caller, "", &every_function).is_ok() {
            return Ok(());
        }
        let current = self.catalog.read(|documents| current_backends(documents, api))?;
        self.use_variables(caller, api, current, variables)?;
        for id in self.catalog.read(|documents| deployments(documents, api))? {
            if let Some(snapshot) = self.catalog.read(|it| it.pick(&keys::snapshot(api, &id))) {
                self.use_variables(caller, api, rest_backends(&snapshot.read()?), variables)?;
            }
            if let Some(snapshot) = self.catalog.read(|it| it.pick(&keys::api_snapshot(api, &id))) {
                self.use_variables(caller, api, v2_backends(&snapshot.read()?), variables)?;
            }
        }
        Ok(())
    }

    /// Checks the functions and roles that variables select for some of an API's backends. A
    /// selection that one of its stages already makes needs no permission.
    pub fn use_variables(
        &self,
        caller: &Caller,
        api: &ApiId,
        mut backends: Vec<Backend>,
        variables: &Strings,
    ) -> Result<(), Error> {
        backends.retain(|it| {
            it.uri.contains(VARIABLE)
                || it.credentials.contains(VARIABLE)
                || it.maps_stage_variables()
        });
        if backends.is_empty() || !self.has_functions() {
            return Ok(());
        }
        let stages = self.catalog.read(|documents| stages(documents, api))?;
        let in_use: Vec<_> = stages.iter().flat_map(Served::variable_sets).collect();
        for backend in &backends {
            let select = |variables: &Strings| {
                let role = Uri::compile(&backend.credentials, variables).render(|_| None);
                Some((role, Reachable::with(&backend.uri, variables)?))
            };
            let Some(selected) = select(variables) else { continue };
            let is_new = if backend.maps_stage_variables() {
                // The URI does not show which variable selects the function.
                !in_use.contains(variables)
            } else {
                in_use.iter().all(|known| select(known).as_ref() != Some(&selected))
            };
            if is_new && self.is_missing_role(&selected.0)? {
                self.require(caller, &selected.0, &selected.1)?;
            }
        }
        Ok(())
    }

    /// Returns `false` if the cluster invokes all functions at AWS, which checks roles itself.
    fn has_functions(&self) -> bool {
        self.runs_functions || self.catalog.read(|it| it.count(&keys::functions()) > 0)
    }

    fn is_missing_role(&self, credentials: &str) -> Result<bool, Error> {
        Ok(credentials.contains(":role/") && self.iam.role(credentials)?.is_none())
    }

    /// Rejects the ARN of a function in another region than the one that is called. This is not left
    /// to the invocation, where it would break APIs that are already stored.
    fn check_region(&self, reachable: &Reachable) -> Result<(), Error> {
        let Reachable::One { function, region } = reachable else { return Ok(()) };
        let Ok(named) = self.scope.parse(function, None) else { return Ok(()) };
        let checked = self.scope.check_region(function, region).or_else(|error| {
            // Responses have the ARN in the function's own region.
            match self.catalog.get(&keys::function(&named.name)) {
                Ok(Some(found)) => self.scope.of(&found.value).check_region(function, region),
                _ => Err(error),
            }
        });
        checked.map_err(|error| Error::Invalid(error.message))
    }

    /// Requires the permission to invoke functions. Returns their ARN, which may end with `*`, or
    /// `None` if they can't be functions of the cluster.
    fn require(
        &self,
        caller: &Caller,
        role: &str,
        reachable: &Reachable,
    ) -> Result<Option<String>, Error> {
        let (arn, ruling) = match reachable {
            Reachable::One { function, .. } => {
                let Ok(named) = self.scope.parse(function, None) else { return Ok(None) };
                let arn = self.scope.arn(&named.name, named.qualifier.as_deref());
                let ruling = policy::decide(&self.catalog, (&named, &arn), |request, policy| {
                    caller.decide(request, policy)
                });
                (arn, ruling)
            }
            Reachable::Prefix(prefix) => {
                let Some(arn) = self.scope.pattern(prefix) else { return Ok(None) };
                let request = AccessRequest {
                    action: policy::ACTION,
                    resource: &arn,
                    also_in: None,
                    context: &|_| Vec::new(),
                };
                let ruling = caller.decide_unnamed(&request);
                (arn, ruling)
            }
        };
        if ruling.is_allowed() {
            return Ok(Some(arn));
        }
        Err(Error::Denied(format!(
            "{}. The role {role} does not exist in this cluster, so the caller needs its own \
             permission to invoke the function.",
            denial(caller, policy::ACTION, &arn, &ruling)
        )))
    }
}

/// The backends of a REST API's snapshot.
fn rest_backends(snapshot: &rest::Snapshot) -> Vec<Backend> {
    let methods = snapshot.resources.iter().flat_map(|resource| &resource.methods);
    let integrations = methods.filter_map(|it| Backend::of_integration(it.integration.as_ref()?));
    integrations.chain(snapshot.authorizers.iter().filter_map(Backend::of_authorizer)).collect()
}

/// The backends of an HTTP or WebSocket API's snapshot.
fn v2_backends(snapshot: &http::Snapshot) -> Vec<Backend> {
    let integrations =
        snapshot.integrations.iter().filter_map(|it| Backend::of_v2_integration(&it.integration));
    let authorizers = snapshot.authorizers.iter().map(http::Authorizer::as_rest);
    integrations.chain(authorizers.filter_map(|it| Backend::of_authorizer(&it))).collect()
}

/// The backends that an API's next deployment would have.
fn current_backends(documents: &Documents<'_>, api: &ApiId) -> Result<Vec<Backend>, Error> {
    let mut all = Vec::new();
    for resource in documents.list(&keys::resources(api))? {
        let methods = documents.list(&keys::methods(api, &resource.value.id))?;
        let integrations = methods.into_iter().filter_map(|method| method.value.integration);
        all.extend(integrations.filter_map(|it| Backend::of_integration(&it)));
    }
    let integrations = documents.list(&keys::integrations(api))?;
    all.extend(integrations.iter().filter_map(|it| Backend::of_v2_integration(&it.value)));
    let of_rest = documents.list(&keys::authorizers(api))?.into_iter().map(|it| it.value);
    let of_v2 = documents.list(&keys::api_authorizers(api))?;
    let authorizers = of_rest.chain(of_v2.iter().map(|it| it.value.as_rest()));
    all.extend(authorizers.filter_map(|it| Backend::of_authorizer(&it)));
    Ok(all)
}

/// The deployments that an API's stages serve or can serve.
fn deployments(documents: &Documents<'_>, api: &ApiId) -> Result<HashSet<DeploymentId>, Error> {
    let of_rest = documents.list(&keys::deployments(api))?.into_iter().map(|it| it.value.id);
    let of_v2 = documents.list(&keys::api_deployments(api))?.into_iter().map(|it| it.value.id);
    // During a rollout, a stage may serve a deployment that is no longer listed.
    let served = stages(documents, api)?.into_iter().filter_map(|stage| stage.deployment);
    Ok(of_rest.chain(of_v2).chain(served).collect())
}

/// The stages of an API.
fn stages(documents: &Documents<'_>, api: &ApiId) -> Result<Vec<Served>, Error> {
    let of_rest = documents.list(&keys::stages(api))?.into_iter().map(|it| it.value.served());
    let of_v2 = documents.list(&keys::api_stages(api))?.into_iter().map(|it| it.value.served());
    Ok(of_rest.chain(of_v2).collect())
}
