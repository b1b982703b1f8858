//! Groups of users.

use super::permissions;
use crate::pages::prelude::*;

/// All of them.
pub(crate) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let advice = "No groups yet. Create one to give several users the same policies.";
    permissions::list(visit, "Group", vec![Line.of("GroupName", "Name").required()], advice).await
}

/// One with its users.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let get = "iam GetGroup {GroupName}";
    let (group, users) = (visit.get(get).await?, visit.all(get).await?);
    let leave = |it: &Value| {
        Call::new("iam RemoveUserFromGroup {GroupName}", json!({"UserName": it["UserName"]}))
    };
    let first = users.iter().map(leave).collect();
    let mut page = permissions::page(visit, "Group", &group["Group"], first).await?;
    let columns = [Link("Name", "UserName", "/access/users/{UserName}")];
    let advice = "No users in this group. Open a user and choose “Add to group”.";
    page.card("Users", Vec::new(), view::list(visit, &columns, users, advice));
    Ok(page)
}
