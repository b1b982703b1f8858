//! The properties of a bucket as the documents that S3 takes.

use serde_json::{Value, json};

use super::{Address, notifications, xml};
use crate::handler::Step;
use crate::resources::services::calls::Part;
use crate::resources::services::properties::merged;
use crate::template::{items, members};

struct Setting {
    property: &'static str,
    /// The query parameter that names it.
    query: &'static str,
    action: &'static str,
    /// The outer element of its document.
    root: &'static str,
    content: fn(&Value) -> Value,
    /// What is put when the property is removed, where deleting is impossible or protects less.
    reset: Option<fn() -> Value>,
}

const SETTINGS: &[Setting] = &[
    Setting {
        property: "PublicAccessBlockConfiguration",
        query: "publicAccessBlock",
        action: "PutBucketPublicAccessBlock",
        root: "PublicAccessBlockConfiguration",
        content: Value::clone,
        reset: Some(|| {
            ["BlockPublicAcls", "BlockPublicPolicy", "IgnorePublicAcls", "RestrictPublicBuckets"]
                .into_iter()
                .map(|name| (name, true))
                .collect()
        }),
    },
    Setting {
        property: "OwnershipControls",
        query: "ownershipControls",
        action: "PutBucketOwnershipControls",
        root: "OwnershipControls",
        content: |it| json!({"Rule": it["Rules"]}),
        reset: Some(|| json!({"Rule": {"ObjectOwnership": "BucketOwnerEnforced"}})),
    },
    Setting {
        property: "VersioningConfiguration",
        query: "versioning",
        action: "PutBucketVersioning",
        root: "VersioningConfiguration",
        content: Value::clone,
        reset: Some(|| json!({"Status": "Suspended"})),
    },
    Setting {
        property: "BucketEncryption",
        query: "encryption",
        action: "PutEncryptionConfiguration",
        root: "ServerSideEncryptionConfiguration",
        content: encryption,
        reset: None,
    },
    Setting {
        property: "CorsConfiguration",
        query: "cors",
        action: "PutBucketCORS",
        root: "CORSConfiguration",
        content: |it| json!({"CORSRule": each(&it["CorsRules"], CORS)}),
        reset: None,
    },
    Setting {
        property: "LifecycleConfiguration",
        query: "lifecycle",
        action: "PutLifecycleConfiguration",
        root: "LifecycleConfiguration",
        content: |it| json!({"Rule": Value::from_iter(items(&it["Rules"]).iter().map(lifecycle))}),
        reset: None,
    },
    Setting {
        property: "WebsiteConfiguration",
        query: "website",
        action: "PutBucketWebsite",
        root: "WebsiteConfiguration",
        content: |it| renamed(it, WEBSITE),
        reset: None,
    },
    Setting {
        property: "Tags",
        query: "tagging",
        action: "PutBucketTagging",
        root: "Tagging",
        content: |it| json!({"TagSet": {"Tag": it}}),
        reset: None,
    },
];

const ENCRYPTION: &str = "ServerSideEncryptionByDefault>ApplyServerSideEncryptionByDefault \
    BucketKeyEnabled BlockedEncryptionTypes";
const CORS: &str = "Id>ID AllowedHeaders>AllowedHeader AllowedMethods>AllowedMethod \
    AllowedOrigins>AllowedOrigin ExposedHeaders>ExposeHeader MaxAge>MaxAgeSeconds";
const WEBSITE: &str =
    "ErrorDocument>ErrorDocument/Key IndexDocument>IndexDocument/Suffix RedirectAllRequestsTo";
const LIFECYCLE: &str = "Id>ID Status AbortIncompleteMultipartUpload ExpirationDate>Expiration/Date \
    ExpirationInDays>Expiration/Days ExpiredObjectDeleteMarker>Expiration/ExpiredObjectDeleteMarker \
    NoncurrentVersionExpiration \
    NoncurrentVersionExpirationInDays>NoncurrentVersionExpiration/NoncurrentDays";
const TRANSITIONS: [(&str, &str); 2] = [
    ("Transition", "TransitionDate>Date TransitionInDays>Days StorageClass"),
    (
        "NoncurrentVersionTransition",
        "TransitionInDays>NoncurrentDays StorageClass NewerNoncurrentVersions",
    ),
];

/// The settings that these properties give the step's bucket.
pub(super) fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let bucket = Address::new(step, &step.id());
    let part = |Setting { property, query, action, root, content, reset }: &Setting| {
        let put = |content| bucket.call("PUT", query, action, &xml(root, &content));
        let set = put(content(properties.get(property).filter(|it| !items(it).is_empty())?));
        Some(Part::new(
            set,
            reset.map_or_else(|| bucket.call("DELETE", query, action, ""), |reset| put(reset())),
        ))
    };
    // S3 accepts a list only after the ownership controls and the public access block allow it.
    let acl = properties["AccessControl"].as_str().filter(|name| !["", "Private"].contains(name));
    let acl = acl.map(|name| Part::new(bucket.put_acl(&canned(name)), bucket.put_acl("private")));
    let notifications = notifications::part(step, &bucket, properties);
    SETTINGS.iter().filter_map(part).chain(acl).chain(notifications).collect()
}

/// S3's name of an access control list: `PublicRead` is `public-read`.
fn canned(name: &str) -> String {
    let mut result = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !result.is_empty() {
            result.push('-');
        }
        result.push(letter.to_ascii_lowercase());
    }
    result
}

/// The members that are written `Name`, or `Name>Other/Name` if S3 has them in another place.
fn renamed(value: &Value, names: &str) -> Value {
    let mut all = json!({});
    for (from, to) in
        names.split_whitespace().map(|name| name.split_once('>').unwrap_or((name, name)))
    {
        if let Some(member) = value.get(from) {
            *to.split('/').fold(&mut all, |place, name| &mut place[name]) = member.clone();
        }
    }
    all
}

fn each(list: &Value, names: &str) -> Vec<Value> {
    items(list).iter().map(|item| renamed(item, names)).collect()
}

/// A rule without an algorithm gets S3's default, because moto rejects such a rule.
fn encryption(setting: &Value) -> Value {
    let default = json!({"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}});
    let rules = each(&setting["ServerSideEncryptionConfiguration"], ENCRYPTION);
    json!({"Rule": Value::from_iter(rules.iter().map(|rule| merged(default.clone(), rule)))})
}

fn lifecycle(rule: &Value) -> Value {
    let mut all = renamed(rule, LIFECYCLE);
    let filter = renamed(rule, "Prefix TagFilters>Tag ObjectSizeGreaterThan ObjectSizeLessThan");
    all["Filter"] = match members(&filter).flat_map(|(_, conditions)| items(conditions)).count() {
        0 => json!({"Prefix": ""}),
        1 => filter,
        _ => json!({"And": filter}),
    };
    for (name, names) in TRANSITIONS {
        all[name] =
            [each(&rule[name], names), each(&rule[format!("{name}s")], names)].concat().into();
    }
    all
}
