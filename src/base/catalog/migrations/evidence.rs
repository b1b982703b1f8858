//! Determines which release created the APIs that state no behavior version.
//!
//! 0.2.0 and 0.3.0 store an API identically, so other documents decide. A cluster that 0.3.0 created
//! has throttle settings. The audit trail of 0.3.0 has the responses of calls, and that of 0.2.0 has
//! none. The trail expires, so the leader stores the conclusion.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

use super::versions::Version;
use super::{Migration, Origins, Progress};
use crate::{Document, keys};
use turnpike_cluster::{Cluster, ReleaseNumber};
use turnpike_model::json::{items, text};
use turnpike_model::rest::Strings;

/// Number of documents that are read under the catalog's lock at a time. Deployments come from the disk.
const PIECE: usize = 100;
/// The prefixes of documents that no release before 0.3.0 wrote.
const ADDED_IN_0_3: [&str; 7] =
    ["acls/", "balancers/", "eventsources/", "layers/", "migrations/", "portalsites/", "triggers/"];
/// The prefix of the audit events of calls that changed something.
const CHANGES: &str = "audit/changes/";
/// The operations that create an API. They always have a response.
const CREATIONS: [&str; 4] = ["CreateApi", "CreateRestApi", "ImportApi", "ImportRestApi"];

/// Evidence of which releases wrote a cluster's documents.
#[derive(Default)]
pub struct Evidence {
    stored: Option<Origins>,
    progress: Option<Progress>,
    /// The creation time of each API that states no version, in seconds since 1970.
    unstated: BTreeMap<String, i64>,
    /// The versions in the tags of these APIs. Their deployments may be older than the tags.
    tagged: BTreeMap<String, Version>,
    has_apis_or_functions: bool,
    has_throttling: bool,
    /// Whether 0.3.0 or a later release has written anything.
    has_newer: bool,
    /// The APIs that such a release created.
    newer_apis: BTreeSet<String>,
    /// The time of the first audit event of such a release, in microseconds since 1970.
    first_newer: Option<u64>,
    /// The time of the first audit event of 0.2.0 for a new API or deployment.
    first_older: Option<u64>,
}

/// The members that matter in the document of an API or a function.
#[derive(Deserialize)]
struct Head {
    id: Option<String>,
    created: Option<i64>,
    behavior: Option<Version>,
    #[serde(default)]
    tags: Strings,
    /// Only since 0.3.0.
    region: Option<String>,
    /// Only since 0.3.0.
    is_published: Option<bool>,
}

impl Evidence {
    /// Reads a node's documents. It reads the audit trail only if the conclusion depends on it.
    pub(super) fn of_cluster(cluster: &Cluster) -> Self {
        let mut evidence = Self::default();
        let found: Vec<_> = cluster.read(|view| {
            let origins = keys::origins::<Origins>();
            if let Some(stored) = view.get(origins.as_str()) {
                return vec![(origins.as_str().into(), stored)];
            }
            let heads = ["apis/", "restapis/", "functions/"].map(|prefix| view.children(prefix));
            let marks = ADDED_IN_0_3.into_iter().chain(["throttling"]);
            let marks = marks.filter_map(|prefix| view.scan(prefix).next());
            heads.into_iter().flatten().chain(marks).collect()
        });
        for (key, document) in found {
            evidence.add(&key, &document.value);
        }
        if evidence.needs_record() {
            scan(cluster, CHANGES, |key, value| evidence.add(key, value));
        }
        evidence
    }

    /// Examines a document. One that can't be read is reported where it is used.
    pub fn add(&mut self, key: &str, value: &[u8]) {
        match key.split('/').collect::<Vec<_>>()[..] {
            ["origins"] => self.stored = Origins::decode(value).ok(),
            ["format"] => self.progress = Progress::decode(value).ok(),
            ["throttling"] => (self.has_throttling, self.has_newer) = (true, true),
            ["apis" | "restapis" | "functions", _] => {
                if let Ok(head) = serde_json::from_slice(value) {
                    self.add_head(head);
                }
            }
            _ if key.starts_with(CHANGES) => {
                if let Ok(event) = serde_json::from_slice(value) {
                    self.add_event(&event);
                }
            }
            _ => self.has_newer |= ADDED_IN_0_3.iter().any(|prefix| key.starts_with(prefix)),
        }
    }

    fn add_head(&mut self, Head { id, created, behavior, tags, region, is_published }: Head) {
        self.has_apis_or_functions = true;
        self.has_newer |= behavior.is_some() || region.is_some() || is_published.is_some();
        if let (Some(id), Some(created), None) = (id, created, behavior) {
            self.newer_apis.extend(region.map(|_| id.clone()));
            self.tagged.extend(Version::of_tags(&tags).map(|it| (id.clone(), it)));
            self.unstated.insert(id, created);
        }
    }

    fn add_event(&mut self, event: &Value) {
        let name = text(&event["record"]["eventName"]);
        let (creates_api, deploys) = (CREATIONS.contains(&name), name == "CreateDeployment");
        let micros = event["micros"].as_u64().unwrap_or(u64::MAX);
        let earliest = |known: Option<u64>| Some(known.unwrap_or(u64::MAX).min(micros));
        if event["is_open"] == true || !event["record"]["responseElements"].is_null() {
            (self.has_newer, self.first_newer) = (true, earliest(self.first_newer));
            if creates_api {
                let resources = items(&event["resources"]).iter();
                let apis = resources.filter(|it| text(&it["ResourceType"]).ends_with("Api"));
                self.newer_apis.extend(apis.map(|api| text(&api["ResourceName"]).to_owned()));
            }
        } else if creates_api || deploys {
            self.first_older = earliest(self.first_older);
        }
    }

    /// Notes the release that made a backup. It has served the documents, but may have written none.
    pub fn served_by(&mut self, release: &str) {
        self.has_newer |= ReleaseNumber::parse(release) >= Some(ReleaseNumber(0, 3, 0));
    }

    /// The migration that these documents need.
    pub fn migration(&self) -> Migration {
        let progress = self.progress.clone().unwrap_or_default();
        Migration { progress, origins: self.origins().unwrap_or_default().into() }
    }

    /// The number of documents that only the migrations read.
    pub(super) fn own_documents(&self) -> u64 {
        u64::from(self.stored.is_some()) + u64::from(self.progress.is_some())
    }

    fn needs_record(&self) -> bool {
        self.has_apis_or_functions && !(self.has_throttling && self.unstated.is_empty())
    }

    /// The origins, or `None` if nothing depends on them, as in a new cluster.
    pub(super) fn origins(&self) -> Option<Origins> {
        if self.stored.is_some()
            || !self.needs_record()
            || self.progress.as_ref().is_some_and(Progress::is_finished)
        {
            return self.stored.clone();
        }
        let upgrade = self.first_newer.unwrap_or(u64::MAX);
        // A call of 0.3.0 that fails after its commit has no response either, but comes later.
        let is_upgraded = !self.has_throttling || self.first_older.is_some_and(|it| it < upgrade);
        let inferred = |api: &String, created: i64| {
            let created = u64::try_from(created).unwrap_or_default().saturating_mul(1_000_000);
            if !self.has_newer {
                Version::V0_2
            } else if is_upgraded && created <= upgrade && !self.newer_apis.contains(api.as_str()) {
                Version::V0_2Plus
            } else {
                Version::V0_3
            }
        };
        let apis = self.unstated.iter().map(|(api, created)| {
            (api.clone(), self.tagged.get(api).copied().unwrap_or_else(|| inferred(api, *created)))
        });
        let apis = apis.filter(|(_, version)| *version != Version::V0_3).collect();
        Some(Origins { apis, skipped_0_3: !self.has_newer })
    }
}

/// Visits all of a node's documents under a prefix, outside the catalog's lock.
pub(super) fn scan(cluster: &Cluster, prefix: &str, mut visit: impl FnMut(&str, &[u8])) {
    let mut after = String::new();
    loop {
        let piece: Vec<_> =
            cluster.read(|view| view.scan_after(prefix, &after).take(PIECE).collect());
        let Some((last, _)) = piece.last() else { return };
        after = last.to_string();
        for (key, document) in &piece {
            visit(key, &document.value);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    type Stored = (String, Value);

    fn api(id: &str, created: u64) -> Stored {
        (format!("restapis/{id}"), json!({"id": id, "created": created}))
    }

    fn event(name: &str, api: &str, seconds: u64, response: Value) -> Stored {
        let resources = json!([{"ResourceType": "AWS::ApiGateway::RestApi", "ResourceName": api}]);
        let record = json!({"eventName": name, "responseElements": response});
        let event =
            json!({"micros": seconds * 1_000_000 + 1, "resources": resources, "record": record});
        (format!("{CHANGES}{seconds}"), event)
    }

    /// An API with the event of its creation by 0.2.0.
    fn older(id: &str, created: u64) -> Vec<Stored> {
        vec![api(id, created), event("CreateRestApi", id, created, Value::Null)]
    }

    /// An API with the event of its creation by 0.3.0.
    fn newer(id: &str, created: u64) -> Vec<Stored> {
        vec![api(id, created), event("CreateRestApi", id, created, json!({"id": id}))]
    }

    fn one(key: &str, value: Value) -> Vec<Stored> {
        vec![(key.to_owned(), value)]
    }

    #[test]
    fn the_documents_reveal_which_release_created_an_api() {
        let throttling = || one("throttling", json!({}));
        let stated = || one("apis/s", json!({"id": "s", "created": 1, "behavior": "0.3"}));
        let change = || vec![event("UpdateStage", "b", 20, json!({"stageName": "s"}))];
        let function = |is_published| one("functions/f", json!({"is_published": is_published}));
        let tagged = json!({"id": "b", "created": 1, "tags": {"turnpike:behavior-version": "0.3"}});
        // The versions of the APIs `a` and `b`.
        for (case, documents, expected) in [
            ("an empty cluster", vec![], None),
            ("a new cluster", vec![throttling(), stated(), function(Some(false))], None),
            ("0.1.0 has no trail", vec![vec![api("a", 1)]], Some("0.2 0.3")),
            ("0.2.0", vec![older("a", 1), older("b", 2)], Some("0.2 0.2")),
            ("0.2.0 with only a function", vec![function(None)], Some("0.3 0.3")),
            ("tagged in advance", vec![older("a", 1), one("apis/b", tagged)], Some("0.2 0.3")),
            ("0.3.0", vec![throttling(), newer("a", 1), newer("b", 2)], Some("0.3 0.3")),
            ("0.3.0, expired", vec![throttling(), vec![api("a", 1)], change()], Some("0.3 0.3")),
            ("upgraded", vec![older("a", 1), newer("b", 10)], Some("0.2+ 0.3")),
            ("upgraded in one second", vec![older("a", 1), newer("b", 1)], Some("0.2+ 0.3")),
            ("upgraded, scope", vec![throttling(), older("a", 1), change()], Some("0.2+ 0.3")),
            ("upgraded, no trail", vec![vec![api("a", 1)], function(Some(true))], Some("0.2+ 0.3")),
            (
                "upgraded, pool",
                vec![older("a", 1), one("balancers/x", json!({}))],
                Some("0.2+ 0.3"),
            ),
            (
                "a failed call of 0.3.0",
                vec![throttling(), newer("a", 1), older("b", 5)],
                Some("0.3 0.3"),
            ),
            (
                "stored origins",
                vec![
                    newer("a", 1),
                    one(
                        "origins",
                        json!({"apis": {"a": "0.2", "b": "0.2+"}, "skipped_0_3": false}),
                    ),
                ],
                Some("0.2 0.2+"),
            ),
        ] {
            let mut evidence = Evidence::default();
            for (key, value) in documents.concat() {
                evidence.add(&key, value.to_string().as_bytes());
            }
            let versions =
                |it: Origins| ["a", "b"].map(|id| text(&json!(it.of(id))).to_owned()).join(" ");
            assert_eq!(evidence.origins().map(versions).as_deref(), expected, "{case}");
        }
    }
}
