//! Canary settings of stages: how they are read, patched and promoted; and what clients see of the
//! canaries that a stage's tag makes.

use super::stage_variables;
use turnpike_catalog::{Documents, Edit};
use turnpike_control::wire::{Error, Input, Members, Operation, as_boolean, as_number};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{Canary, ROLLOUT_TAG, Served, Stage, Strings};

/// The stage as clients of AWS see it, who may change it so and pass it to [`changed`].
pub(super) fn shown(stage: &Stage) -> Stage {
    with(stage, stage.served().shown())
}

/// The stage after a client has changed what it saw to `wanted`: where the stage's tag says so, a
/// new deployment is rolled out, and the old one is served meanwhile.
pub(super) fn changed(stage: &Stage, wanted: &Stage) -> Stage {
    let is_rolled_out = wanted.tags.contains_key(ROLLOUT_TAG);
    with(wanted, stage.served().changed(wanted.served(), is_rolled_out))
}

/// Whether two states of a stage serve the same deployments, and name the same documentation.
pub(super) fn serves_the_same(stage: &Stage, changed: &Stage) -> bool {
    stage.served().deployments().eq(changed.served().deployments())
        && stage.documentation_version == changed.documentation_version
}

/// Removes what only this stage has served before its change, and clients have deleted meanwhile.
pub(super) fn release(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: &Stage,
    changed: Option<&Stage>,
) -> Result<Edit, Error> {
    let (before, now) = (stage.served(), changed.map(Stage::served));
    let is_served = |id: &DeploymentId| {
        now.as_ref().is_some_and(|now| now.deployments().any(|served| served == id))
    };
    let gone = before.deployments().filter(|id| !is_served(id));
    Ok(turnpike_rollouts::release(documents, api, &stage.name, gone)?)
}

fn with(stage: &Stage, Served { deployment, canary, variables }: Served) -> Stage {
    let deployment = deployment.unwrap_or_else(|| stage.deployment.clone());
    Stage { deployment, canary, variables, ..stage.clone() }
}

/// Refuses a canary deployment that names no stage, in AWS's words for a missing and for an empty
/// name.
pub(super) fn check_stage_name(name: Option<&str>) -> Result<(), Error> {
    let provided = match name {
        None => "null",
        Some("") => "",
        Some(_) => return Ok(()),
    };
    Err(Error::bad_request(format!(
        "Invalid deployment content specified.Non null and non empty stageName must be provided for canary deployment. Provided value is {provided}"
    )))
}

/// The refusal of a canary deployment to a stage that there isn't: unlike others it creates none.
pub(super) fn no_stage(name: &StageName) -> Error {
    Error::bad_request(format!(
        "Invalid deployment content specified.Stage {name} must already be created before making a canary release deployment"
    ))
}

/// Reads `canarySettings`. Which deployment is on trial CreateStage lets the caller say, and
/// CreateDeployment does not.
pub(super) fn read(input: &Input, deployment: DeploymentId) -> Result<Canary, Error> {
    let overrides = input.strings("stageVariableOverrides")?;
    stage_variables::check(overrides.as_ref().unwrap_or(&Strings::new()))?;
    Ok(Canary {
        deployment,
        percent_traffic: percent(input.double("percentTraffic")?.unwrap_or_default())?,
        stage_variable_overrides: overrides,
        use_stage_cache: input.boolean("useStageCache")?.unwrap_or_default(),
        trial: None,
    })
}

fn percent(percent: f64) -> Result<f64, Error> {
    if (0.0..=100.0).contains(&percent) {
        Ok(percent)
    } else {
        Err(Error::bad_request(
            "Invalid canary settings: percentTraffic must be between 0.0 and 100.0",
        ))
    }
}

/// Sets one canary setting; the first one makes the canary, of the stage's own deployment.
pub(super) fn replace(
    stage: &mut Stage,
    operation: &Operation,
    parts: &[&str],
) -> Result<bool, Error> {
    if !matches!(
        parts,
        ["deploymentId" | "percentTraffic" | "useStageCache"] | ["stageVariableOverrides", _]
    ) {
        return Ok(false);
    }
    let deployment = stage.deployment.clone();
    let canary = stage.canary.get_or_insert(Canary {
        deployment,
        percent_traffic: 0.0,
        stage_variable_overrides: None,
        use_stage_cache: false,
        trial: None,
    });
    match parts {
        ["deploymentId"] => canary.deployment = DeploymentId::new(operation.text()),
        ["percentTraffic"] => canary.percent_traffic = percent(as_number(operation)?)?,
        ["useStageCache"] => canary.use_stage_cache = as_boolean(operation),
        [_, name] => {
            let overrides = canary.stage_variable_overrides.get_or_insert_default();
            overrides.insert((*name).to_owned(), operation.text().to_owned());
            stage_variables::check(overrides)?;
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// Removes the override of a stage variable; false if the canary has no overrides at all.
pub(super) fn remove_override(stage: &mut Stage, name: &str) -> bool {
    let canary = stage.canary.as_mut();
    let Some(overrides) = canary.and_then(|canary| canary.stage_variable_overrides.as_mut()) else {
        return false;
    };
    overrides.remove(name);
    true
}

/// Copies from the canary to the stage: a promotion.
pub(super) fn copy(stage: &mut Stage, operation: &Operation) -> Result<(), Error> {
    let from = operation.from.as_deref().unwrap_or_default();
    match (operation.path.as_str(), from) {
        ("/deploymentId", "/canarySettings/deploymentId") => {
            stage.deployment = promotable(stage)?.deployment.clone();
        }
        ("/variables", "/canarySettings/stageVariableOverrides") => {
            let overrides = promotable(stage)?.stage_variable_overrides.clone();
            stage.variables.extend(overrides.unwrap_or_default());
        }
        (path, from) => {
            return Err(Error::bad_request(format!(
                "Invalid copy operation with path: {path} and from {from}. Valid copy:path are [/deploymentId, /variables] and valid copy:from are [/canarySettings/deploymentId, /canarySettings/stageVariableOverrides]"
            )));
        }
    }
    Ok(())
}

fn promotable(stage: &Stage) -> Result<&Canary, Error> {
    stage
        .canary
        .as_ref()
        .ok_or_else(|| Error::bad_request("Promotion not available. Canary does not exist."))
}

/// A canary as `canarySettings` shows it.
pub(super) fn members(canary: &Canary) -> Members {
    Members::new()
        .set("percentTraffic", canary.percent_traffic)
        .set("deploymentId", canary.deployment.as_str())
        .some_map("stageVariableOverrides", canary.stage_variable_overrides.as_ref())
        .set("useStageCache", canary.use_stage_cache)
}
