//! The routes of request traces and recent failures.

use super::guard::Context;
use crate::shared::Shared;
use crate::{failures, request_traces};
use turnpike_control::wire::{Answer, Error};
use turnpike_observe::failures::Failure;

/// The action that allows reading traces and failures.
pub(super) const ACTION: &str = "GetRequestTrace";

/// Finds a request by its ID. A failure is visible only to callers who may list its stage.
pub(super) async fn find(context: &Context) -> Result<Answer, Error> {
    let Shared { cluster, monitor, control, .. } = context.shared.get_ref();
    let may_see = |failure: &Failure| {
        let path = format!("/failures/{}/{}", failure.api, failure.stage);
        control.authorize_own(&context.caller, ACTION, &path).is_ok()
    };
    request_traces::find(cluster, &monitor.explain, context.name("id"), may_see).await
}

/// Lists the recent failures of a stage.
pub(super) async fn list(context: &Context) -> Result<Answer, Error> {
    let Shared { cluster, directory, .. } = context.shared.get_ref();
    let stage = (context.name("api"), context.name("stage"));
    let parameters = ["limit", "status"].map(|name| context.call.parameter(name));
    failures::list(cluster, directory, stage, parameters.each_ref().map(Option::as_deref)).await
}
