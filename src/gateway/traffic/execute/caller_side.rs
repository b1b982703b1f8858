//! Chooses the side of a canary for a request whose caller only an authorizer knows.
//!
//! The base's method and its authorizer say who the caller is. If that leads to the canary, its own
//! method and authorizer are asked as well, and they alone decide whether the caller may pass.

use super::Backends;
use super::endpoint::check_entrance;
use super::monitoring::trial;
use super::state::{Located, Outcome, Routed};
use super::{access, route};
use crate::message::Refusal;
use crate::stage::Side;

/// Chooses the side of a stage that keeps callers on one by what authorizers say of them. A request
/// whose caller is not known, or for which the base has no method, is drawn at random.
pub(super) async fn choose(
    mut located: Located,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<Located, Refusal> {
    let Ok(method) = route::look_up(&mut located, outcome) else {
        let side = located.stage.side_of_caller(None);
        return on_side(located, side, outcome);
    };
    let Located { request, stage, path, form, .. } = located;
    let routed = Routed { request, stage, method, path };
    let caller = access::identify(&routed, backends, outcome).await;
    let Routed { request, stage, path, .. } = routed;
    let (caller, key_source) = (caller.as_deref(), stage.base.key_source);
    let side = stage.canary.as_ref().and_then(|it| it.side_of_holder(caller, &request, key_source));
    let side = side.unwrap_or_else(|| stage.side_of_caller(caller));
    on_side(Located { request, stage, side, path, form }, side, outcome)
}

fn on_side(located: Located, side: Side, outcome: &mut Outcome) -> Result<Located, Refusal> {
    outcome.context_mut().changed_side(side);
    trial::open(&located.stage, side, outcome);
    outcome.decided("canary", |_| match side {
        Side::Base => "the caller is served by the base deployment".to_owned(),
        Side::Canary => "the caller is served by the canary".to_owned(),
    });
    check_entrance(&located.stage, side, located.form, outcome)?;
    Ok(Located { side, ..located })
}
