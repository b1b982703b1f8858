//! `AWS::IAM::User`.

use serde_json::{Value, json};

use super::holder::Holder;
use super::{get, membership};
use crate::handler::{Handler, Step};
use crate::resources::services::calls::{Part, dismantle, update};
use crate::resources::services::properties::{item_with, merged, name};
use crate::template::{items, text};
use turnpike_control::wire::{Error, if_found};

pub(crate) struct User;

impl Handler for User {
    const NAME: &str = "AWS::IAM::User";
    const PROPERTIES: &str = "Groups:[text] LoginProfile:{Password! PasswordResetRequired:bool} \
        ManagedPolicyArns:[text] Path PermissionsBoundary Policies:[{PolicyDocument!:json \
        PolicyName!}] Tags:tags UserName^";
    const ATTRIBUTES: &str = "Arn";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        Holder::create(step, name(step, "UserName", 64), json!({})).await?;
        update(step, &Value::Null, belongings).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        let (user, mut old) = (Holder::of(step), old.clone());
        if let Some(profile) =
            step.properties.get("LoginProfile").filter(|it| **it != old["LoginProfile"])
        {
            // After a failed update only IAM knows whether there is one.
            let input = merged(json!({"PasswordResetRequired": false}), profile);
            if if_found(step.change(user.call("UpdateLoginProfile", input)).await)?.is_some() {
                old["LoginProfile"] = profile.clone();
            }
        }
        Holder::set_arn(step);
        update(step, &old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        dismantle(step, belongings, Holder::of(step).call("DeleteUser", json!({})).into()).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let user = Holder::of(step);
        let mut actual = user.read(step).await?;
        let found = get(step, user.call("ListGroupsForUser", json!({}))).await?;
        // Other resources may have added it to further groups.
        let is_in = |group: &&Value| item_with(&found["Groups"], "GroupName", text(group)).is_ok();
        actual["Groups"] =
            items(&step.properties["Groups"]).iter().filter(is_in).cloned().collect();
        Ok(Some(actual))
    }
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    Holder::of(step).settings(properties).into_iter().chain(belongings(step, properties)).collect()
}

/// What a user is made without, and can't be deleted with.
fn belongings(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let (user, mut parts) = (Holder::of(step), Holder::policies(step, properties));
    parts.extend(
        items(&properties["Groups"]).iter().map(|group| membership(&user.name, text(group))),
    );
    parts.extend(properties.get("LoginProfile").map(|profile| {
        Part::new(
            user.call("CreateLoginProfile", profile.clone()),
            user.call("DeleteLoginProfile", json!({})),
        )
    }));
    parts
}
