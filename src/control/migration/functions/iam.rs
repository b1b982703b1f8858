//! Calls to IAM, policy documents, and the account's own managed policies.

use anyhow::Result;
use serde_json::{Value, json};

use crate::item::Item;
use crate::members::{Members, without};
use crate::paging::{joined, pages};
use crate::run::Run;
use crate::side::{Side, found};
use turnpike_mapping::path;
use turnpike_model::json::{items, members, take, text};

const KIND: &str = "IAM policy";
/// Maximum number of versions of a managed policy.
const MAX_VERSIONS: usize = 5;
// botocore: iam Policy
const POLICY: Members = Members {
    moved: "PolicyName Path Description Tags",
    computed: "PolicyId Arn DefaultVersionId AttachmentCount PermissionsBoundaryUsageCount \
               IsAttachable CreateDate UpdateDate",
};

/// Calls an action.
pub(super) async fn call(side: &Side, action: &str, input: Value) -> Result<Value> {
    side.action("iam", [action, "2010-05-08"], &input).await
}

/// Reads all items of a list.
pub(super) async fn list(
    side: &Side,
    action: &str,
    input: Value,
    member: &str,
) -> Result<Vec<Value>> {
    let all = pages("Marker", async |marker| {
        let mut input = input.clone();
        input["Marker"] = marker.into();
        call(side, action, input).await
    });
    Ok(joined(all.await?, member))
}

/// Whether a role or a policy belongs to the source's account.
pub(super) fn is_own(run: &Run<'_>, arn: &str) -> bool {
    arn.split(':').nth(4) == Some(&run.from.id)
}

/// The ARN that a role, a policy or a principal has in the cluster.
pub(super) fn renamed(run: &Run<'_>, arn: &str) -> String {
    match arn.splitn(6, ':').collect::<Vec<_>>()[..] {
        ["arn", _, "iam", "", account, rest] => {
            let account = if account == run.from.id { &run.to.id } else { account };
            format!("arn:{}:iam::{account}:{rest}", run.to.partition)
        }
        _ => arn.to_owned(),
    }
}

/// A policy document of a response, where it is URL-encoded, as compact JSON.
pub(super) fn document(encoded: &Value) -> Value {
    let decoded = path::decoded(text(encoded));
    let parsed =
        [text(encoded), &decoded].into_iter().find_map(|it| serde_json::from_str::<Value>(it).ok());
    parsed.map_or_else(|| decoded.to_string(), |it| it.to_string()).into()
}

/// Replaces an entity's list of tags with a map.
pub(super) fn map_tags(entity: &mut Value) {
    let tags = take(entity, "Tags");
    let tags = items(&tags).iter().filter(|it| !text(&it["Key"]).starts_with("aws:"));
    let tags: serde_json::Map<_, _> =
        tags.map(|it| (text(&it["Key"]).to_owned(), text(&it["Value"]).into())).collect();
    if !tags.is_empty() {
        entity["Tags"] = tags.into();
    }
}

/// Makes the tags of a `Role` or a `Policy` equal to the source's. `named` identifies the entity.
pub(super) async fn copy_tags(run: &Run<'_>, item: &Item, kind: &str, named: &Value) -> Result<()> {
    let (wanted, none) = (&item.source["Tags"], Value::Null);
    let present = &item.target.as_ref().unwrap_or(&none)["Tags"];
    let removed =
        members(present).filter(|(key, _)| wanted.get(key).is_none()).map(|(key, _)| json!(key));
    let added = members(wanted).map(|(key, value)| json!({"Key": key, "Value": value}));
    for (verb, member, all) in
        [("Untag", "TagKeys", removed.collect::<Vec<_>>()), ("Tag", "Tags", added.collect())]
    {
        if !all.is_empty() {
            let mut input = named.clone();
            input[member] = all.into();
            call(run.target, &format!("{verb}{kind}"), input).await?;
        }
    }
    Ok(())
}

/// Copies one of the account's own managed policies. The result is `true` if the cluster has it.
pub(super) async fn copy_policy(run: &Run<'_>, arn: &str) -> Result<bool> {
    let (name, copy) = (arn.rsplit('/').next().unwrap_or_default(), renamed(run, arn));
    let both = async {
        Ok((read_policy(run.source, arn).await?, found(read_policy(run.target, &copy).await)?))
    };
    let Some((mut source, target)) = run.read(&Item::about(KIND, name, ""), both.await)? else {
        return Ok(false);
    };
    run.renames.apply(&mut source["PolicyDocument"]);
    let item = Item::new(KIND, name, "", source, target);
    run.sync(&item, async || write_policy(run, &item, &copy).await).await
}

async fn read_policy(side: &Side, arn: &str) -> Result<Value> {
    let found = take(&mut call(side, "GetPolicy", json!({"PolicyArn": arn})).await?, "Policy");
    let input = json!({"PolicyArn": arn, "VersionId": found["DefaultVersionId"]});
    let version = call(side, "GetPolicyVersion", input).await?;
    let mut policy = POLICY.known(found);
    policy["PolicyDocument"] = document(&version["PolicyVersion"]["Document"]);
    map_tags(&mut policy);
    Ok(policy)
}

async fn write_policy(run: &Run<'_>, item: &Item, arn: &str) -> Result<Value> {
    let (named, document) = (json!({"PolicyArn": arn}), &item.source["PolicyDocument"]);
    match &item.target {
        None => drop(call(run.target, "CreatePolicy", without(&item.source, &["Tags"])).await?),
        Some(present) if present["PolicyDocument"] == *document => {}
        Some(_) => {
            let versions =
                list(run.target, "ListPolicyVersions", named.clone(), "Versions").await?;
            let unused = versions.iter().filter(|it| it["IsDefaultVersion"] != "true");
            let oldest = unused.map(|it| text(&it["VersionId"])).min_by_key(|it| (it.len(), *it));
            if versions.len() >= MAX_VERSIONS {
                call(
                    run.target,
                    "DeletePolicyVersion",
                    json!({"PolicyArn": arn, "VersionId": oldest}),
                )
                .await?;
            }
            let input = json!({"PolicyArn": arn, "PolicyDocument": document, "SetAsDefault": true});
            call(run.target, "CreatePolicyVersion", input).await?;
        }
    }
    item.check("A tag", copy_tags(run, item, "Policy", &named).await)?;
    read_policy(run.target, arn).await
}
