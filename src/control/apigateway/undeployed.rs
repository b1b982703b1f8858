//! The changes of an API that its stages do not serve yet.
//!
//! The console requests the summary with every page of an API. A summary is therefore cached until
//! a document of the API changes, which [`Stamp`] detects without decoding anything.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use serde_json::{Value, json};

use crate::readers::{authorize, not_found};
use crate::{apigateway, apigatewayv2};
use turnpike_catalog::{Documents, Stamp, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Error};
use turnpike_iam::Caller;
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::ROLLOUT_TAG;
use turnpike_rollouts::ApiDefinition;
use turnpike_rollouts::difference::{self, MAX_DIFFERENCES};

/// Maximum number of stages in a summary.
const MAX_STAGES: usize = 50;
/// Maximum number of changed parts that a summary names for one stage.
const MAX_NAMED: usize = 1000;
/// Maximum number of cached summaries.
const MAX_CACHED: usize = 64;
/// Maximum total size of the cached summaries, in bytes.
const MAX_CACHED_BYTES: usize = 8 << 20;

/// Compares APIs with their stages. Clones share the cache.
#[derive(Clone, Default)]
pub struct Undeployed {
    /// The oldest summary is first.
    cache: Arc<Mutex<VecDeque<(ApiId, Stamp, Bytes)>>>,
}

/// The deployments of a stage.
struct Served {
    name: StageName,
    deployment: Option<DeploymentId>,
    canary: Option<DeploymentId>,
    auto_deploy: bool,
    /// Whether the stage's tag starts a rollout for its next deployment.
    starts_rollout: bool,
}

impl Undeployed {
    /// Responds with `stages`: each stage that is not deployed automatically, with the number and
    /// the names of the parts that neither its deployment nor its canary serves.
    pub fn summary(
        &self,
        control: &Control,
        caller: &Caller,
        api: &ApiId,
    ) -> Result<Answer, Error> {
        let api_revision = authorize(control, caller, api)?;
        // The stamp is taken first, so a concurrent change can only cause a cache miss.
        let stamp = control.catalog.read(|it| stamp(it, api)).and(Stamp::of(api_revision));
        let cache = || self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let known = cache().iter().find(|it| (&it.0, it.1) == (api, stamp)).map(|it| it.2.clone());
        if let Some(body) = known {
            return Ok(Answer { body, ..Answer::json(200, Value::Null) });
        }
        let response = Answer::json(200, json!({"stages": summarize(control, api)?}));
        let mut cache = cache();
        cache.retain(|(known, ..)| known != api);
        cache.push_back((api.clone(), stamp, response.body.clone()));
        while cache.len() > MAX_CACHED
            || cache.iter().map(|(.., body)| body.len()).sum::<usize>() > MAX_CACHED_BYTES
        {
            cache.pop_front();
        }
        Ok(response)
    }

    /// Responds with the `differences` from a stage's deployment to the deployment `to`, or else to
    /// the current API. If the stage has no deployment, every part is reported as added.
    pub fn of_stage(
        control: &Control,
        caller: &Caller,
        (api, name): (&ApiId, &StageName),
        to: Option<&DeploymentId>,
    ) -> Result<Answer, Error> {
        authorize(control, caller, api)?;
        let after = definition(control, api, to)?;
        let stages = control.catalog.read(|documents| stages(documents, api))?;
        let stage = stages.iter().find(|stage| stage.name == *name);
        let deployment = stage.and_then(|stage| stage.deployment.as_ref());
        let found = after.changes_since(deployed(control, api, deployment)?.as_ref());
        let response = json!({
            "deploymentId": deployment,
            "canaryDeploymentId": stage.and_then(|stage| stage.canary.as_ref()),
            "autoDeploy": stage.is_some_and(|stage| stage.auto_deploy),
            "startsRollout": stage.is_some_and(|stage| stage.starts_rollout),
            "isTruncated": found.len() >= MAX_DIFFERENCES,
            "differences": found,
        });
        Ok(Answer::json(200, response))
    }
}

/// Responds with the `parts` of a deployment, or else of the current API. An HTTP API's routes name
/// their authorizers, so the parts of two imports of one document are equal.
pub fn parts_of_api(
    control: &Control,
    caller: &Caller,
    api: &ApiId,
    deployment: Option<&DeploymentId>,
) -> Result<Answer, Error> {
    authorize(control, caller, api)?;
    let found = definition(control, api, deployment)?;
    let mut parts = found.parts();
    if let ApiDefinition::V2(snapshot) = &found {
        for authorizer in parts.values_mut().filter_map(|part| part.get_mut("authorizer")) {
            let found = snapshot.authorizers.iter().find(|it| *authorizer == it.id.as_str());
            *authorizer = json!(found.map(|it| &it.name));
        }
    }
    Ok(Answer::json(200, json!({"parts": parts})))
}

/// The deployment with this ID, or else the current API.
fn definition(
    control: &Control,
    api: &ApiId,
    id: Option<&DeploymentId>,
) -> Result<ApiDefinition, Error> {
    match id {
        Some(id) => ApiDefinition::deployed(&control.catalog, api, id)?
            .ok_or_else(|| Error::not_found(format!("the API has no deployment {id}"))),
        None => control.catalog.read(|documents| current(documents, api)),
    }
}

/// The stamp of all documents below an API that a summary depends on. Deployments never change.
fn stamp(documents: &Documents<'_>, api: &ApiId) -> Stamp {
    let stamps = [
        documents.stamp(&keys::resources(api)),
        documents.stamp(&keys::models(api)),
        documents.stamp(&keys::authorizers(api)),
        documents.stamp(&keys::request_validators(api)),
        documents.stamp(&keys::gateway_responses(api)),
        documents.stamp(&keys::stages(api)),
        documents.stamp(&keys::routes(api)),
        documents.stamp(&keys::integrations(api)),
        documents.stamp(&keys::api_models(api)),
        documents.stamp(&keys::api_authorizers(api)),
        documents.stamp(&keys::api_stages(api)),
    ];
    stamps.into_iter().fold(Stamp::default(), Stamp::and)
}

fn summarize(control: &Control, api: &ApiId) -> Result<Vec<Value>, Error> {
    let mut stages = control.catalog.read(|documents| stages(documents, api))?;
    stages.retain(|stage| !stage.auto_deploy);
    stages.truncate(MAX_STAGES);
    if stages.is_empty() {
        return Ok(Vec::new());
    }
    let current = control.catalog.read(|documents| current(documents, api))?.parts();
    // Stages often share a deployment.
    let mut compared = HashMap::<Option<DeploymentId>, BTreeSet<String>>::new();
    let mut changed = |id: &Option<DeploymentId>| {
        if let Some(known) = compared.get(id) {
            return Ok::<_, Error>(known.clone());
        }
        let before = deployed(control, api, id.as_ref())?.map(|it| it.parts()).unwrap_or_default();
        let found = difference::changed_parts(&before, &current);
        compared.insert(id.clone(), found.clone());
        Ok(found)
    };
    let summary = |stage: &Served| {
        let mut parts = changed(&stage.deployment)?;
        if stage.canary.is_some() {
            parts = &parts & &changed(&stage.canary)?;
        }
        let named: Vec<_> = parts.iter().take(MAX_NAMED).collect();
        Ok(json!({"stageName": stage.name, "count": parts.len(), "changed": named}))
    };
    stages.iter().map(summary).collect()
}

/// The API as it would be deployed now.
fn current(documents: &Documents<'_>, api: &ApiId) -> Result<ApiDefinition, Error> {
    match apigateway::deployments::draft(documents, api)? {
        Some(rest) => Ok(rest),
        None => apigatewayv2::deployments::draft(documents, api)?.ok_or_else(|| not_found(api)),
    }
}

fn stages(documents: &Documents<'_>, api: &ApiId) -> Result<Vec<Served>, Error> {
    let rest = documents.list(&keys::stages(api))?.into_iter().map(|stage| Served {
        starts_rollout: stage.value.tags.contains_key(ROLLOUT_TAG)
            && stage.value.served().shown().canary.is_none(),
        name: stage.value.name,
        deployment: Some(stage.value.deployment),
        canary: stage.value.canary.map(|canary| canary.deployment),
        auto_deploy: false,
    });
    let v2 = documents.list(&keys::api_stages(api))?.into_iter().map(|stage| Served {
        starts_rollout: stage.value.rollout_plan().is_some() && stage.value.deployment.is_some(),
        name: stage.value.name,
        deployment: stage.value.deployment,
        canary: stage.value.canary.map(|canary| canary.deployment),
        auto_deploy: stage.value.auto_deploy,
    });
    Ok(rest.chain(v2).collect())
}

/// A stage's deployment, if it has one.
fn deployed(
    control: &Control,
    api: &ApiId,
    id: Option<&DeploymentId>,
) -> Result<Option<ApiDefinition>, Error> {
    let Some(id) = id else { return Ok(None) };
    Ok(ApiDefinition::deployed(&control.catalog, api, id)?)
}
