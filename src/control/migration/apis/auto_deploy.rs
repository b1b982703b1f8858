//! Keeps stages from serving a draft that is being changed, or that lacks a part. Requests for a
//! missing route would go to a more general one, which may have no authorizer.

use anyhow::Result;
use serde_json::json;

use super::version::Place;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected, found};
use turnpike_model::json::text;

/// The kind of the records of an API's paused stages. They outlast an interruption.
fn kind(place: &Place) -> String {
    format!("paused stage/{}", place.id)
}

/// Stops the automatic deployments of an API, until [`resume`].
pub(super) async fn pause(run: &Run<'_>, place: &Place) -> Result<()> {
    if place.is_rest() {
        return Ok(());
    }
    for stage in run.target.list(&place.below("stages")).await? {
        if stage["autoDeploy"] == true {
            let name = text(&stage["stageName"]);
            run.mark_pending(&format!("{}/{name}", kind(place))).await?;
            run.target
                .call(GATEWAY, "PATCH", &place.stage(name), &json!({"autoDeploy": false}))
                .await?;
        }
    }
    Ok(())
}

/// The names of an API's paused stages.
pub(super) fn paused(run: &Run<'_>, place: &Place) -> Vec<String> {
    run.records.ids(&kind(place))
}

/// Forgets that a stage is paused, because it has got its final setting.
pub(super) async fn forget(run: &Run<'_>, place: &Place, stage: &str) -> Result<()> {
    run.records.set(run.target, &format!("{}/{stage}", kind(place)), None).await?;
    run.records.save(run.target).await
}

/// Lets the paused stages deploy the draft. Fails if the draft is incomplete.
pub(super) async fn resume(run: &Run<'_>, place: &Place) -> Result<()> {
    for name in paused(run, place) {
        require_complete_draft(run, place)?;
        found(
            run.target
                .call(GATEWAY, "PATCH", &place.stage(&name), &json!({"autoDeploy": true}))
                .await,
        )?;
        forget(run, place, &name).await?;
    }
    Ok(())
}

/// Fails if the last copy of an API's draft has not ended, or has left out a part.
pub(super) fn require_complete_draft(run: &Run<'_>, place: &Place) -> Result<()> {
    let record = run.records.get(&place.record_name()).unwrap_or_default();
    if record.is_pending() || record.findings.iter().any(|finding| finding.level == Level::Error) {
        let message = "the API's draft is incomplete, so it was not deployed".to_owned();
        return Err(Rejected { status: 409, code: String::new(), message }.into());
    }
    Ok(())
}
