//! `AWS::IAM::UserToGroupAddition`.

use serde_json::{Value, json};

use super::{call, get, membership};
use crate::handler::{Handler, Step};
use crate::plan;
use crate::resources::services::calls::{Part, converge, update};
use crate::resources::services::properties::item_with;
use crate::template::{items, text};
use turnpike_control::wire::Error;

/// The note of the memberships that were there before, which a rollback of the creation leaves.
const EARLIER: &str = "Earlier";

pub(crate) struct UserToGroupAddition;

impl Handler for UserToGroupAddition {
    const NAME: &str = "AWS::IAM::UserToGroupAddition";
    const PROPERTIES: &str = "GroupName! Users!:[text]";
    const ATTRIBUTES: &str = "Id";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let members = async || members(step).await;
        step.set(EARLIER, step.remember(EARLIER, members).await?);
        step.made(step.generated_name(32));
        step.set("Id", step.id());
        update(step, &Value::Null, parts).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        let is_rollback = step.instance().made_by == step.context.stack.operation.id;
        let kept = if is_rollback { step.attribute(EARLIER) } else { Value::Null };
        let remaining = remaining_users(step)?;
        let users = items(&step.properties["Users"]).iter().filter(|it| !remaining.contains(*it));
        let own = users.map(|user| membership(text(user), step.text("GroupName"))).collect();
        converge(step, own, parts(step, &kept)).await
    }
}

/// The users whom the resources that remain after an update add to the same group. They stay in
/// it, so that the resource can get a new logical ID.
fn remaining_users(step: &Step<'_>) -> Result<Vec<Value>, Error> {
    let (store, stack) = (&step.context.stacks.store, &step.context.stack);
    if !stack.status.is_cleanup() {
        return Ok(Vec::new());
    }
    let (definition, all) = (store.definition(stack)?, store.resources(stack)?);
    let kept = plan::graph(&definition.scope(stack))?;
    let others = all.values().filter(|it| it.kind == step.kind && kept.contains_key(&it.name));
    let others = others.filter_map(|it| it.current.as_ref());
    let others = others.filter(|it| it.properties["GroupName"] == step.properties["GroupName"]);
    Ok(others.flat_map(|it| items(&it.properties["Users"])).cloned().collect())
}

/// The properties with only those users who are in the group.
async fn members(step: &Step<'_>) -> Result<Value, Error> {
    let (group, mut users) = (step.text("GroupName"), Vec::new());
    for user in items(&step.properties["Users"]) {
        let found = get(step, call("ListGroupsForUser", &json!({"UserName": user}))).await?;
        users.extend(item_with(&found["Groups"], "GroupName", group).map(|_| user));
    }
    Ok(json!({"GroupName": group, "Users": users}))
}

fn parts(_: &Step<'_>, properties: &Value) -> Vec<Part> {
    items(&properties["Users"])
        .iter()
        .map(|user| membership(text(user), text(&properties["GroupName"])))
        .collect()
}
