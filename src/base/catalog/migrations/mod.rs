//! The only code that knows the documents of earlier releases.
//!
//! Pure functions turn an old document into today's. A node applies them whenever it decodes such a
//! document (`reading`), so it serves old data and restored backups without writing anything.
//! `turnpike upgrade check` applies them to a backup. These rules keep a mixed cluster right:
//!
//! 1. **A conversion never lets someone in.** If no conversion is safe, it closes the affected routes
//!    (`routes`), or leaves a web ACL in a state that does not compile (`web_acls`).
//! 2. **Until a document's conversion is stored, 0.5.0 may read it.** A commit therefore adds the
//!    members that 0.5.0 needs, and a mark that exempts the document from conversion (`writing`).
//!    0.5.0 drops the mark when it writes the document.
//! 3. **Only the leader stores conversions, and only after release level 4 is recorded** (`store`).
//!    [`Progress`] changes in the same commit, so each document is converted exactly once.
//!
//! Three kinds of state cannot be converted when one document is decoded, and say how they are instead:
//! `stacks`, `usage` and [`quota_tokens`].

mod caches;
mod evidence;
mod file_stacks;
mod kinds;
mod pools;
pub mod quota_tokens;
mod reading;
mod routes;
mod settings;
mod stacks;
mod store;
mod tags;
#[cfg(test)]
mod tests;
pub(crate) mod usage;
mod versions;
mod web_acls;
mod writing;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use evidence::Evidence;
pub use file_stacks::FileStack;
use kinds::Kind;
pub(crate) use reading::KnownOrigins;
pub use routes::before_the_upgrade;
pub use stacks::{StackFormat, check_stack_tags, convert_stack_resource};
pub use tags::{check_added_tag, check_removed_tag, tag_in_response};
pub use versions::Origins;
use versions::{ApiHead, Version};
pub use web_acls::check_labels;

use crate::document::{Convert, Document, decode};

/// The release level from which no member needs the old formats.
const LEVEL: u32 = 4;
/// The member that marks a document which has today's format although its key is not converted yet.
const MARK: &str = "converted";
/// The members that only earlier releases read.
const FORMER_MEMBERS: [&str; 4] = ["behavior", "later_behavior", "active_tags", MARK];

/// How far the conversions are stored. They are stored in descending order of keys, because the parts
/// of an API need its old document.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    /// The least key from which all documents have today's format. It is empty when all have.
    converted_from: Option<String>,
}

impl Document for Progress {}

impl Progress {
    fn covers(&self, key: &str) -> bool {
        self.converted_from.as_deref().is_some_and(|first| first <= key)
    }

    fn is_finished(&self) -> bool {
        self.covers("")
    }
}

/// A change that a conversion makes, in words for the operator.
#[derive(Debug, PartialEq)]
pub struct Change {
    /// The name in the output of `turnpike upgrade check`.
    pub name: &'static str,
    /// Whether some callers fail, or the next run of a template can let someone in, until the operator acts.
    pub needs_action: bool,
    /// What changes.
    pub message: &'static str,
    /// What to do.
    pub remedy: &'static str,
}

/// The changes of one document, each with the affected part. A part never quotes a secret.
pub type Changes = Vec<(&'static Change, String)>;

/// Which documents of a catalog or a backup are old, and which releases created its APIs.
#[derive(Clone, Default, PartialEq)]
pub struct Migration {
    progress: Progress,
    origins: Arc<Origins>,
}

impl Migration {
    /// The conversion that a stored document needs, if any. `get` reads another stored document.
    pub fn conversion(
        &self,
        key: &str,
        stored: &[u8],
        get: impl Fn(&str) -> Option<Bytes>,
    ) -> Option<Conversion> {
        let kind = Kind::of(key, stored).filter(|_| !self.progress.covers(key))?;
        let api = kinds::api_of(key);
        Some(Conversion {
            kind,
            origin: api.map_or(Version::NEWEST, |(_, id)| self.origins.of(id)),
            api: api.and_then(|(key, _)| get(key)),
            is_imported: matches!(kind, Kind::Method | Kind::RestDeployment)
                && api.is_some_and(|(key, _)| get(&format!("{key}/annotations")).is_some()),
        })
    }

    /// Decodes a stored document in today's format.
    pub fn decode<T: Document>(
        &self,
        key: &str,
        stored: &[u8],
        get: impl Fn(&str) -> Option<Bytes>,
    ) -> io::Result<T> {
        decode(self.conversion(key, stored, get).as_ref().map(|it| it as _), stored)
    }
}

/// Whether a document is of a kind that may need a conversion.
pub fn is_convertible(key: &str, stored: &[u8]) -> bool {
    Kind::of(key, stored).is_some()
}

/// Everything that the conversion of one document depends on, apart from the document.
#[derive(Clone)]
pub struct Conversion {
    kind: Kind,
    /// The behavior version that applies unless the API or the deployment states one.
    origin: Version,
    /// The stored document of the API to which the document belongs.
    api: Option<Bytes>,
    /// Whether the document has methods of a REST API into which an OpenAPI document was imported.
    is_imported: bool,
}

/// The result of a conversion.
pub struct Converted {
    /// The bytes in today's format. `None` if the stored bytes need no change.
    pub bytes: Option<Vec<u8>>,
    /// The changes to report to the operator.
    pub changes: Changes,
}

impl Convert for Conversion {
    fn converted(&self, stored: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.apply(stored)?.bytes)
    }
}

impl Conversion {
    /// Converts the stored bytes of a document.
    pub fn apply(&self, stored: &[u8]) -> io::Result<Converted> {
        let old = self.kind.decode(stored)?;
        let (mut new, mut changes) = (old.clone(), Changes::new());
        if old.get(MARK).is_none() {
            self.convert(&mut new, &mut changes)?;
        }
        // Members that nothing reads are no reason to write thousands of large deployments again.
        if self.kind.is_deployment() && new == old {
            return Ok(Converted { bytes: None, changes });
        }
        remove_former_members(&mut new);
        if let Some(api) = new.get_mut("api") {
            remove_former_members(api);
        }
        let bytes = (new != old).then(|| self.kind.encode(&new, stored)).transpose()?;
        Ok(Converted { bytes, changes })
    }

    fn convert(&self, document: &mut Value, changes: &mut Changes) -> io::Result<()> {
        let api = match &self.api {
            _ if self.kind.is_deployment() => ApiHead::deserialize(&document["api"])?,
            Some(api) => serde_json::from_slice(api)?,
            None => ApiHead::default(),
        };
        let version = api.version_or(self.origin);
        if let Some((holder, tagged)) = self.kind.tagged(&api, document) {
            tags::convert(holder, tagged, changes);
        }
        if self.is_imported && self.kind.is_deployment() {
            caches::convert_deployment(document);
        } else if self.is_imported {
            caches::convert_method(document, changes);
        }
        match self.kind {
            Kind::RestApi | Kind::Api => changes.extend(version.differences()),
            Kind::Method => routes::convert_method(document, version, changes),
            Kind::Integration => routes::convert_integration(document, &api, version, changes),
            Kind::RestDeployment => routes::convert_rest_deployment(document, version),
            Kind::Deployment => routes::convert_deployment(document, &api, version),
            Kind::Shop => settings::convert_shop(document, changes),
            Kind::Throttling => settings::convert_throttling(document),
            Kind::TargetGroup => pools::convert_target_group(document, changes),
            Kind::WafResource => web_acls::convert(document, changes),
            Kind::RestStage
            | Kind::Stage
            | Kind::UsagePlan
            | Kind::ApiKey
            | Kind::Product
            | Kind::Function => {}
        }
        Ok(())
    }
}

fn remove_former_members(document: &mut Value) {
    if let Some(members) = document.as_object_mut() {
        members.retain(|name, _| !FORMER_MEMBERS.contains(&name.as_str()));
    }
}

/// The items of an array, or the values of an object. Unlike indexing, it adds no member.
fn each_mut(value: Option<&mut Value>) -> Vec<&mut Value> {
    match value {
        Some(Value::Array(items)) => items.iter_mut().collect(),
        Some(Value::Object(members)) => members.values_mut().collect(),
        _ => Vec::new(),
    }
}
