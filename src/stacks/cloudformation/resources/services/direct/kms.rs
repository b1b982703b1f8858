//! KMS keys and aliases.

use serde_json::{Value, json};

use super::kind::{Api, Kind, Listing, Subject, Tagging, document, resource_of};
use crate::resources::services::calls::{Service, json_1_1_call};
use crate::resources::services::properties::{merged, pick};
use crate::template::text;
use turnpike_control::wire::Error;

const API: Api = Api {
    service: Service { name: "kms", actions: "kms", setting: "AWS_ENDPOINT_URL_KMS" },
    encode: |action, input| json_1_1_call(&format!("TrentService.{action}"), input),
    passing: "",
};
const KEYS: Listing = Listing {
    action: "ListKeys",
    token: ("Marker", "NextMarker"),
    items: "Keys",
    item: ("KeyId", "KeyId"),
    is_unique: true,
};
const ALIASES: Listing =
    Listing { action: "ListAliases", items: "Aliases", item: ("AliasName", "AliasName"), ..KEYS };

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::KMS::Key",
        properties: "BypassPolicyLockoutSafetyCheck:bool Description EnableKeyRotation:bool \
            Enabled:bool KeyPolicy:json KeySpec KeyUsage MultiRegion:bool Origin \
            PendingWindowInDays:int RotationPeriodInDays:int Tags:tags",
        resource: |it| format!("key/{}", it.id()),
        key: |it| json!({"KeyId": it.id()}),
        actions: ["CreateKey", "DescribeKey", "", ""],
        initial: "BypassPolicyLockoutSafetyCheck KeySpec KeyUsage MultiRegion Origin",
        immutable: "KeySpec KeyUsage MultiRegion Origin",
        description: "/KeyMetadata",
        returns: "Arn KeyId",
        drift: "Description Enabled",
        tagging: Some(&Tagging {
            set: |it, tags| {
                let tags =
                    tags.iter().map(|(key, value)| json!({"TagKey": key, "TagValue": value}));
                it.about("TagResource", json!({"Tags": tags.collect::<Value>()}))
            },
            unset: |it, keys| it.about("UntagResource", json!({"TagKeys": keys})),
        }),
        create: |it| Box::pin(create_key(it)),
        configure: |it, old| Box::pin(configure_key(it, old)),
        delete: |it| Box::pin(delete_key(it)),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::KMS::Alias",
        properties: "AliasName!^ TargetKeyId!",
        naming: ("AliasName", 256),
        resource: |it| it.own_name(),
        key: |it| pick(&it.properties, "AliasName"),
        actions: ["CreateAlias", "", "UpdateAlias", "DeleteAlias"],
        settings: |all| pick(all, "TargetKeyId"),
        create: |it| {
            Box::pin(async move {
                authorize_target(it, "kms:CreateAlias")?;
                it.create_listed((&ALIASES, json!({})), it.properties.clone(), "/AliasName").await
            })
        },
        update: |it, old| {
            Box::pin(async move {
                authorize_target(it, "kms:UpdateAlias")?;
                it.update_settings(old).await
            })
        },
        ..Kind::of(&API)
    },
];

/// KMS requires the permission on the key as well as on the alias.
fn authorize_target(it: &Subject<'_>, action: &str) -> Result<(), Error> {
    let id = resource_of(it.text("TargetKeyId")).trim_start_matches("key/");
    it.context.client.authorize(action, &it.arn("kms", &format!("key/{id}")))
}

/// A key has no name. It is created with a unique description, by which it is found after a lost
/// response, and then gets the declared description.
async fn create_key(it: &Subject<'_>) -> Result<(), Error> {
    let marker = it.own_name();
    let own = json!({"Description": marker, "Policy": document(&it.properties["KeyPolicy"])});
    let find = async || {
        for id in it.list(&KEYS, &json!({"Limit": 1000}), None).await? {
            let describe = it.call_on("key/*", "DescribeKey", json!({"KeyId": id}));
            // The policies of other keys may deny this call.
            let found = describe.read(it).await.unwrap_or_default();
            if found["KeyMetadata"]["Description"] == *marker {
                return Ok(Some(found));
            }
        }
        Ok(None)
    };
    let create = it.call_on("*", "CreateKey", merged(it.input(), &own));
    it.made(text(&create.change_unless(it, find).await?["KeyMetadata"]["KeyId"]));
    Ok(())
}

async fn configure_key(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let new = &it.properties;
    let differs = |names| pick(old, names) != pick(new, names);
    // KMS is eventually consistent: a call may miss a key that another call has found.
    let passing = if old.is_null() { "NotFoundException" } else { "" };
    let perform = async |action: &str, input: Value| {
        it.about(action, input).waiting_out(passing).change(it).await.map(drop)
    };
    if old.is_null() || differs("Description") {
        perform("UpdateKeyDescription", json!({"Description": it.text("Description")})).await?;
    }
    // Rotation can be changed only while the key is enabled.
    if old["Enabled"] == false && new["Enabled"] != false {
        perform("EnableKey", json!({})).await?;
    }
    if new["EnableKeyRotation"] == true && differs("EnableKeyRotation RotationPeriodInDays") {
        perform("EnableKeyRotation", pick(new, "RotationPeriodInDays")).await?;
    } else if new["EnableKeyRotation"] != true && old["EnableKeyRotation"] == true {
        perform("DisableKeyRotation", json!({})).await?;
    }
    if old["Enabled"] != false && new["Enabled"] == false {
        perform("DisableKey", json!({})).await?;
    }
    if !old.is_null() && differs("KeyPolicy") {
        let policy = new.get("KeyPolicy").cloned().unwrap_or_else(|| default_policy(it));
        let input = json!({"PolicyName": "default", "Policy": document(&policy)});
        perform("PutKeyPolicy", merged(input, &pick(new, "BypassPolicyLockoutSafetyCheck")))
            .await?;
    }
    Ok(())
}

/// The policy that leaves all decisions to the IAM policies of the key's account.
fn default_policy(it: &Subject<'_>) -> Value {
    let arn = it.attribute("Arn");
    let [partition, account] = [1, 4].map(|at| text(&arn).split(':').nth(at).unwrap_or_default());
    json!({"Version": "2012-10-17", "Id": "key-default-1", "Statement": [{
        "Sid": "Enable IAM User Permissions",
        "Effect": "Allow",
        "Principal": {"AWS": format!("arn:{partition}:iam::{account}:root")},
        "Action": "kms:*",
        "Resource": "*",
    }]})
}

/// KMS rejects the call for a key whose deletion is already scheduled.
async fn delete_key(it: &Subject<'_>) -> Result<(), Error> {
    let is_scheduled = |key: &Value| text(&key["KeyState"]).ends_with("Deletion");
    let find = async || Ok(Some(it.describe().await?).filter(is_scheduled));
    if find().await?.is_none() {
        let input = pick(&it.properties, "PendingWindowInDays");
        it.about("ScheduleKeyDeletion", input).change_unless(it, find).await?;
    }
    Ok(())
}
