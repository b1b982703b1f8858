//! Managed policies, with their versions.

use super::{edited, permissions_document};
use crate::pages::prelude::*;

/// Maximum number of versions that IAM keeps of a policy.
const MAX_VERSIONS: usize = 5;

/// The account's own and the built-in ones.
pub(crate) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, mut all) =
        (super::page(visit, "Policies"), visit.all("iam ListPolicies").await?);
    all.iter_mut()
        .for_each(|it| it["kind"] = if is_own(it) { "Custom" } else { "Built-in" }.into());
    let columns = [
        Link("Name", "PolicyName", "./{Arn}"),
        Text("Type", "kind"),
        Figure("Attachments", "AttachmentCount"),
    ];
    page.list(&columns, all, "");
    let fields = vec![Line.of("PolicyName", "Name").required(), permissions_document()];
    let create = Form::new("create", "Create policy", "iam CreatePolicy");
    page.primary(create.fields(fields).then("./{Policy/Arn}"));
    Ok(page)
}

fn is_own(policy: &Value) -> bool {
    !policy.str("Arn").contains(":iam::aws:")
}

/// One.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let policy = visit.get("iam GetPolicy {PolicyArn}").await?["Policy"].take();
    let mut page = Page::new(visit, policy.str("PolicyName")).below("Policies", "..");
    page.plain(view::facts(&[("ARN", view::copyable(policy.str("Arn")))]));
    let asked = json!({"VersionId": policy["DefaultVersionId"]});
    let version = visit.call("iam GetPolicyVersion {PolicyArn}", asked).await?;
    let current = edited(version.at("PolicyVersion/Document"));
    let document = view::block(current.str("PolicyDocument"));
    if !is_own(&policy) {
        page.card("Permissions", Vec::new(), document);
        return Ok(page);
    }
    let mut others = visit.all("iam ListPolicyVersions {PolicyArn}").await?;
    others.retain(|version| version["IsDefaultVersion"] != true);
    others.sort_by_key(|it| (it.str("VersionId").len(), it.text("VersionId")));
    let delete = |it: &Value| {
        Call::new("iam DeletePolicyVersion {PolicyArn}", json!({"VersionId": it["VersionId"]}))
    };
    let oldest = others.first().filter(|_| others.len() + 1 >= MAX_VERSIONS).map(delete);
    let edit = Form::new("edit", "Edit policy", "iam CreatePolicyVersion {PolicyArn}")
        .about("Creates a new version. If the policy already has five, the oldest is deleted.")
        .with(json!({"SetAsDefault": true}))
        .fields(vec![permissions_document()])
        .plan(move |call| Ok(oldest.iter().cloned().chain([call]).collect()));
    page.card("Permissions", vec![edit.editing(&current)], document);
    let restore = Form::new("restore", "Set as default", "iam SetDefaultPolicyVersion {PolicyArn}");
    page.offer(restore.with(json!({"VersionId": visit.on()})));
    let columns = [
        Text("Version", "VersionId"),
        Time("Created", "CreateDate"),
        Act("Use", "VersionId", "restore"),
    ];
    page.table("Other versions", Vec::new(), &columns, &others, "No other versions.");
    // One that is attached can't be deleted, and must not lose its versions in the attempt.
    let is_free =
        policy.number("AttachmentCount") + policy.number("PermissionsBoundaryUsageCount") == 0.0;
    let first: Vec<_> = others.iter().filter(|_| is_free).map(delete).collect();
    let delete = Form::delete("policy", &page.title, "iam DeletePolicy {PolicyArn}");
    page.action(delete.plan(move |call| Ok([&first[..], &[call]].concat())));
    Ok(page)
}
