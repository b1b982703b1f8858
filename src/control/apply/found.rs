//! Finds the API with a service's name: a service, or an API that a file can take over.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::staged::Staged;
use turnpike_api_file::DEFAULT_PLAN;
use turnpike_apigateway::describe_stage;
use turnpike_catalog::migrations::FileStack;
use turnpike_catalog::{Edit, keys};
use turnpike_control::system_tags;
use turnpike_control::wire::{Call, Error};
use turnpike_import::PLAN_TAG;
use turnpike_model::http::{Api, Snapshot, Stage};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::UsagePlan;
use turnpike_model::service::{AdoptedService, Service, ServiceDocument, ServiceRecord};

/// An API as it is before an operation.
pub(crate) struct Found {
    pub(crate) record: ServiceRecord,
    pub(crate) api: Api,
    pub(crate) stage: Stage,
    /// The stage's own deployment. It has no routes if there is none.
    pub(crate) served: Service,
    pub(crate) takeover: Option<Takeover>,
}

/// What it takes to make an API a service.
#[derive(Default)]
pub(crate) struct Takeover {
    /// The settings for which a file has no words. Each can follow "remove".
    pub(crate) losses: BTreeSet<String>,
    /// The API's other stages.
    pub(crate) other_stages: Vec<StageName>,
    /// The stack that an earlier release has made of the file.
    pub(crate) stack: Option<FileStack>,
}

impl Found {
    /// Fails if the service belongs to a file with another `name`, as with `shop-test` and the
    /// environment `test` of `shop`.
    pub(crate) async fn of_file(
        staged: &Staged<'_>,
        name: &str,
        stage: &str,
        base_name: Option<&str>,
    ) -> Result<Option<Self>, Error> {
        let found = Box::pin(Self::read(staged, name, stage)).await?;
        let known =
            found.as_ref().map(|it| it.record.base_name.as_str()).filter(|it| !it.is_empty());
        match known.zip(base_name).filter(|(known, own)| known != own) {
            Some((known, _)) => Err(Error::conflict(format!(
                "The service {name} belongs to a file with the name {known}. Give this file another name."
            ))),
            None => Ok(found),
        }
    }

    /// `stage` is preferred if an API that is no service has several.
    async fn read(staged: &Staged<'_>, name: &str, stage: &str) -> Result<Option<Self>, Error> {
        let key = keys::service(name);
        if let Some(found) = staged.get(&key)? {
            staged.edit(Edit::new().rely_on(&key, &found)).await?;
            let record = found.value;
            let (api, stage) =
                (keys::api(&record.api), keys::api_stage(&record.api, &record.stage));
            let (api, stage) = (staged.require(&api)?, staged.require(&stage)?);
            let served =
                service(staged, &record.api, stage.deployment.as_ref())?.unwrap_or_default();
            return Ok(Some(Self { record, api, stage, served, takeover: None }));
        }
        let stack = FileStack::read(&staged.control.catalog, name)?;
        let of_stack =
            stack.as_ref().map(|it| staged.value(&keys::api(&it.record.api))).transpose()?;
        match of_stack.flatten() {
            Some(api) => Self::adopt(staged, api, stack, stage).map(Some),
            None if stack.is_some() => Err(Error::conflict(format!(
                "The stack {name} has lost its API. Delete the stack, and then try again."
            ))),
            None => {
                named(staged, name)?.map(|api| Self::adopt(staged, api, None, stage)).transpose()
            }
        }
    }

    fn adopt(
        staged: &Staged<'_>,
        api: Api,
        stack: Option<FileStack>,
        preferred: &str,
    ) -> Result<Self, Error> {
        let refuse = |why: &str| {
            let Api { id, name, .. } = &api;
            Error::conflict(format!(
                "The API {name} ({id}) {why}. Use another name, or rename or delete that API."
            ))
        };
        if stack.is_none() && !system_tags::split(&api.tags).0.is_empty() {
            return Err(refuse("belongs to a stack"));
        }
        let mut stages = staged.control.catalog.values(&keys::api_stages(&api.id))?;
        let preferred = stack.as_ref().map_or(preferred, |it| it.record.stage.as_str());
        stages.sort_by_key(|it| it.name.as_str() == preferred);
        let stage = stages.pop().ok_or_else(|| refuse("has no stage"))?;
        let deployment = stage.deployment.as_ref().ok_or_else(|| refuse("is not deployed"))?;
        let snapshot = staged.require(&keys::api_snapshot(&api.id, deployment))?;
        let adopted =
            AdoptedService::new(&snapshot, &stage).ok_or_else(|| refuse("is not transparent"))?;
        let AdoptedService { service: mut served, mut losses } = adopted;
        // These tags apply without a deployment.
        let current = api.tags.keys().filter(|it| AdoptedService::lacks_tag(it));
        losses.extend(current.map(|name| format!("the tag {name}")));
        let record = match &stack {
            Some(stack) => {
                stack.complete(&mut served);
                losses.extend(stack.losses.iter().cloned());
                ServiceRecord { stage: stage.name.clone(), ..stack.record.clone() }
            }
            None => {
                let mark = format!("{}/{}", api.id, stage.name);
                let is_own = |it: &UsagePlan| {
                    it.tags.get(PLAN_TAG) == Some(&mark) && it.api_stages.len() == 1
                };
                let own = plans_of(staged, &api.id)?.into_values().find(is_own);
                let plans = own.map(|it| (DEFAULT_PLAN.to_owned(), it.id)).into_iter().collect();
                ServiceRecord { plans, ..ServiceRecord::new(api.id.clone(), stage.name.clone()) }
            }
        };
        add_document(staged, &mut served, snapshot, &stage.name)?;
        let other_stages = stages.into_iter().map(|it| it.name).collect();
        Ok(Self {
            record,
            api,
            stage,
            served,
            takeover: Some(Takeover { losses, other_stages, stack }),
        })
    }
}

/// Gives an adopted service a document, unless it forwards all paths without validation.
fn add_document(
    staged: &Staged<'_>,
    served: &mut Service,
    snapshot: Snapshot,
    stage: &StageName,
) -> Result<(), Error> {
    let validates =
        served.routes.values().flat_map(|it| &it.documentation).any(|it| it.is_validated);
    if served.has_all_paths() && !validates {
        served.routes.values_mut().for_each(|it| it.documentation = None);
    } else {
        let described = describe_stage(&staged.control, &Call::default(), &snapshot.api.id, stage)?;
        served.document = Some(ServiceDocument {
            text: with_slashes(described, served).to_string(),
            description: snapshot.api.description,
            version: snapshot.api.version,
            models: snapshot.models,
        });
    }
    Ok(())
}

/// Gives the paths of a document the trailing slashes that an import has kept only in their backends' URLs.
fn with_slashes(mut document: Value, service: &Service) -> Value {
    for (pattern, _) in service.routes.iter().filter(|(_, route)| route.has_trailing_slash) {
        if let Some(item) =
            document["paths"].as_object_mut().and_then(|it| it.remove(&pattern.backend_path()))
        {
            document["paths"][pattern.backend_path() + "/"] = item;
        }
    }
    document
}

/// The service in one of an API's deployments.
pub(crate) fn service(
    staged: &Staged<'_>,
    api: &ApiId,
    id: Option<&DeploymentId>,
) -> Result<Option<Service>, Error> {
    id.map(|id| Ok(staged.require(&keys::service_deployment(api, id))?.service)).transpose()
}

/// The usage plans that have a stage of an API, by their IDs.
pub(crate) fn plans_of(
    staged: &Staged<'_>,
    api: &ApiId,
) -> Result<BTreeMap<String, UsagePlan>, Error> {
    let mut all = BTreeMap::new();
    for id in staged.control.catalog.values(&keys::plans_of_api(api))? {
        all.extend(staged.value(&keys::usage_plan(&id))?.map(|plan| (id.to_string(), plan)));
    }
    Ok(all)
}

/// The API with a name. Commands find an API by its name, so a service must be the only one.
fn named(staged: &Staged<'_>, name: &str) -> Result<Option<Api>, Error> {
    let (catalog, member) = (&staged.control.catalog, format!("\"name\":\"{name}\""));
    let (mut ids, mut found) = (Vec::new(), None);
    for api in catalog.pick_all(&keys::rest_apis()).iter().filter(|it| it.mentions(&member)) {
        ids.extend(Some(api.read()?).filter(|it| it.name == name).map(|it| it.id.to_string()));
    }
    for api in catalog.pick_all(&keys::apis()).iter().filter(|it| it.mentions(&member)) {
        if let Some(api) = Some(api.read()?).filter(|it| it.name == name) {
            ids.push(api.id.to_string());
            found = Some(api);
        }
    }
    if ids.len() > usize::from(found.is_some()) {
        return Err(Error::conflict(format!(
            "The API {} is named {name}, and only a single transparent API can become a service. Use \
             another name, or rename or delete that API.",
            ids.join(", ")
        )));
    }
    Ok(found)
}
