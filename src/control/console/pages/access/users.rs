//! Users, with their passwords, access keys and groups.

use super::{PASSWORD_RULE, permissions};
use crate::pages::prelude::*;

const DELETE_KEY: &str = "iam DeleteAccessKey {UserName}";
const DELETE_PASSWORD: &str = "iam DeleteLoginProfile {UserName}";
const LEAVE: &str = "iam RemoveUserFromGroup {UserName}";

/// All of them.
pub(crate) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let advice =
        "No users yet. Create one for each person, and keep the root credentials for emergencies.";
    permissions::list(visit, "User", vec![Line.of("UserName", "Name").required()], advice).await
}

/// One.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let user = visit.get("iam GetUser {UserName}").await?;
    let keys = visit.all("iam ListAccessKeys {UserName}").await?;
    let groups = visit.all("iam ListGroupsForUser {UserName}").await?;
    let has_password = visit.find("iam GetLoginProfile {UserName}").await?.is_object();
    let mut first = Vec::from_iter(has_password.then(|| Call::new(DELETE_PASSWORD, Value::Null)));
    first.extend(
        keys.iter().map(|it| Call::new(DELETE_KEY, json!({"AccessKeyId": it["AccessKeyId"]}))),
    );
    first.extend(groups.iter().map(|it| Call::new(LEAVE, json!({"GroupName": it["GroupName"]}))));
    let mut page = permissions::page(visit, "User", &user["User"], first).await?;
    password(&mut page, has_password);
    access_keys(&mut page, &keys);
    let options = visit.options("iam ListGroups", "GroupName", "GroupName").await;
    let group = Choice.of("GroupName", "Group").required().options(options);
    let join =
        Form::new("join", "Add to group", "iam AddUserToGroup {UserName}").fields(vec![group]);
    page.offer(
        Form::new("leave", "Remove from group", LEAVE).with(json!({"GroupName": visit.on()})),
    );
    let columns = [
        Link("Group", "GroupName", "/access/groups/{GroupName}"),
        Act("Remove", "GroupName", "leave"),
    ];
    page.table("Groups", vec![join], &columns, &groups, "This user is not in any group.");
    Ok(page)
}

fn password(page: &mut Page<'_>, has_one: bool) {
    let operation =
        format!("iam {}LoginProfile {{UserName}}", if has_one { "Update" } else { "Create" });
    let mut forms = vec![Form::new("password", "Set password", &operation).fields(vec![
            Secret.of("Password", "Password").required().hint(PASSWORD_RULE),
            Flag.of("PasswordResetRequired", "Require a new password at next sign-in")
                .hint("The user needs the iam:ChangePassword permission."),
        ])];
    if has_one {
        forms.push(
            Form::new("no-password", "Remove password", DELETE_PASSWORD).confirm(&page.title),
        );
    }
    let words = if has_one { "This user can sign in with a password." } else { "No password." };
    page.card("Console sign-in", forms, html! { p { (words) } });
}

fn access_keys(page: &mut Page<'_>, keys: &[Value]) {
    let visit = page.visit;
    if let Some(key) = keys.iter().find(|key| key["AccessKeyId"] == visit.on()) {
        let named = json!({"AccessKeyId": visit.on()});
        let edit = Form::new("status", "Edit access key", "iam UpdateAccessKey {UserName}")
            .with(named.clone());
        page.offer(
            edit.fields(vec![Choice.of("Status", "Status").among("Active|Inactive")]).editing(key),
        );
        page.offer(
            Form::new("no-key", "Delete access key", DELETE_KEY).with(named).confirm(visit.on()),
        );
    }
    let create = Form::new("key", "Create access key", "iam CreateAccessKey {UserName}");
    let create = create.about("The secret access key is shown only once.").show(|_, made| {
        view::facts(&[
            ("Access key ID", view::copyable(made.str("AccessKey/AccessKeyId"))),
            ("Secret access key", view::copyable(made.str("AccessKey/SecretAccessKey"))),
        ])
    });
    let columns = [
        Id("Access key ID", "AccessKeyId"),
        Badge("Status", "Status"),
        Time("Created", "CreateDate"),
        Act("Edit", "AccessKeyId", "status"),
        Act("Delete", "AccessKeyId", "no-key"),
    ];
    let advice = "No access keys. Create one for the AWS CLI, SDKs or Terraform.";
    page.table("Access keys", vec![create], &columns, keys, advice);
}
