//! Keeps a stack's rollback from reverting what an operator has since done to a stage.

use serde_json::Value;

use super::Kind;
use crate::handler::Step;
use crate::stack::Status;
use crate::template::members;
use turnpike_control::wire::Error;

/// Updates a stage. A rollback leaves the deployment and the variables that no longer have the values
/// that the stack gave them.
pub(crate) async fn update_stage(kind: &Kind, step: &Step<'_>, old: &Value) -> Result<(), Error> {
    if step.context.stack.status != Status::UpdateRollbackInProgress {
        return kind.update(step, old).await;
    }
    let now = step.remember("before the rollback", async || kind.get(step).await).await?;
    let (mut old, mut new) = (kind.members(old), kind.members(&step.properties));
    leave_later_changes(step, &now, &mut old, &mut new);
    kind.apply(step, &kind.place(step), &old, &new).await
}

/// Takes out of an update from `old` to `new` what has a third value in the stage `now`.
pub(crate) fn leave_later_changes(step: &Step<'_>, now: &Value, old: &mut Value, new: &mut Value) {
    let is_later = |[now, old, new]: [&Value; 3]| old != new && now != old && now != new;
    let member = "deploymentId";
    if old[member].is_string() && is_later([&now[member], &old[member], &new[member]]) {
        new[member] = old[member].clone();
        step.warn("The stage keeps the deployment that it was given during the update.");
    }
    for member in ["variables", "stageVariables"] {
        let names =
            members(&old[member]).chain(members(&new[member])).map(|(name, _)| name.clone());
        for name in names.collect::<Vec<_>>() {
            if !is_later([&now[member][&name], &old[member][&name], &new[member][&name]]) {
                continue;
            }
            for side in [&mut *old, &mut *new] {
                side.get_mut(member).and_then(Value::as_object_mut).map(|all| all.remove(&name));
            }
            step.warn("The stage keeps the variables that were changed during the update.");
        }
    }
}
