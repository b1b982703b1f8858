//! Roles, and whom they trust.

use super::{document, edited, permissions};
use crate::pages::prelude::*;

fn trust(name: &'static str) -> Field {
    let who = json!({"Service": "lambda.amazonaws.com"});
    let statement = json!({"Effect": "Allow", "Principal": who, "Action": "sts:AssumeRole"});
    document(name, &statement).hint("The trust policy defines who can assume the role.")
}

/// All of them.
pub(crate) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let fields = vec![Line.of("RoleName", "Name").required(), trust("AssumeRolePolicyDocument")];
    let advice = "No roles yet. Create one for a function, or for users who sign in with OpenID.";
    permissions::list(visit, "Role", fields, advice).await
}

/// One.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let role = visit.get("iam GetRole {RoleName}").await?;
    let mut page = permissions::page(visit, "Role", &role["Role"], Vec::new()).await?;
    let edit = Form::new("trust", "Edit trust policy", "iam UpdateAssumeRolePolicy {RoleName}");
    let current = edited(role.at("Role/AssumeRolePolicyDocument"));
    let edit = edit.fields(vec![trust("PolicyDocument")]).editing(&current);
    page.settings("Trust relationships", edit);
    Ok(page)
}
