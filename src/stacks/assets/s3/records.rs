//! What the catalog has of buckets. Times are seconds since 1970.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use turnpike_catalog::Document;

/// Header fields by their lowercase names.
pub(super) type Fields = BTreeMap<String, String>;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Bucket {
    pub(super) name: String,
    pub(super) created: i64,
    /// The region that it was created in; absent if it follows the cluster's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) region: Option<String>,
    /// XML or JSON, by the query parameter that names the setting.
    pub(super) settings: BTreeMap<String, String>,
}

/// The bytes of an object or of a part.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Content {
    /// Their SHA-256, in hexadecimal.
    pub(super) blob: String,
    /// The name of its entry among the users of that blob.
    pub(super) claim: String,
    pub(super) size: u64,
    /// With its quotes.
    pub(super) etag: String,
    pub(super) checksums: Fields,
    pub(super) modified: i64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Object {
    pub(super) key: String,
    pub(super) content: Content,
    pub(super) metadata: Fields,
}

/// A multipart upload. Its parts are documents of their own, since they come at the same time.
#[derive(Serialize, Deserialize)]
pub(super) struct Upload {
    pub(super) id: String,
    pub(super) key: String,
    pub(super) initiated: i64,
    pub(super) metadata: Fields,
}

impl Document for Bucket {}
impl Document for Content {}
impl Document for Object {}
impl Document for Upload {}
