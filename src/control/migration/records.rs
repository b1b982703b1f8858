//! The cluster's records of the resources that were copied from one source.

use std::cell::RefCell;
use std::collections::BTreeMap;

use anyhow::{Result, anyhow};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::report::Finding;
use crate::side::{GATEWAY, Side};
use turnpike_model::json::{take, text};

/// The number of changed records after which they are written.
const BATCH: usize = 200;
/// Maximum size of a record's findings as JSON, in bytes. The cluster limits the size of a record.
const MAX_FINDINGS: usize = 24 * 1024;

/// The state of a resource after its last copy.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    /// The fingerprints of both sides. They are empty while a copy is in progress.
    pub(crate) source: String,
    pub(crate) target: String,
    /// The findings of the copy, which later runs repeat.
    pub(crate) findings: Vec<Finding>,
}

/// All records of a source, by name.
pub(crate) struct Records {
    /// The path of the records in the admin API.
    pub(crate) path: String,
    all: RefCell<BTreeMap<String, Record>>,
    unsaved: RefCell<BTreeMap<String, Value>>,
}

impl Record {
    /// Whether a copy has started and not ended.
    pub(crate) fn is_pending(&self) -> bool {
        self.target.is_empty()
    }
}

impl Records {
    pub(crate) async fn read(target: &Side, source: &str) -> Result<Self> {
        let (path, mut all) = (format!("/_turnpike/migrations/{source}"), BTreeMap::new());
        for mut record in target.list(&path).await? {
            let content = serde_json::from_value(take(&mut record, "content"))?;
            all.insert(text(&record["name"]).to_owned(), content);
        }
        Ok(Self { path, all: all.into(), unsaved: RefCell::default() })
    }

    pub(crate) fn get(&self, name: &str) -> Option<Record> {
        self.all.borrow().get(name).cloned()
    }

    /// The IDs of the recorded resources of a kind.
    pub(crate) fn ids(&self, kind: &str) -> Vec<String> {
        let all = self.all.borrow();
        all.keys()
            .filter_map(|name| Some(name.strip_prefix(kind)?.strip_prefix('/')?.to_owned()))
            .collect()
    }

    /// Changes or deletes a record. The change is written with its batch, or by [`Self::save`].
    pub(crate) async fn set(
        &self,
        target: &Side,
        name: &str,
        mut record: Option<Record>,
    ) -> Result<()> {
        while let Some(record) =
            record.as_mut().filter(|it| json!(it.findings).to_string().len() > MAX_FINDINGS)
        {
            // Errors come first, so a failed copy remains recognizable.
            record.findings.sort_by_key(|finding| finding.level);
            record.findings.truncate(record.findings.len().div_ceil(2));
            record.findings.iter_mut().for_each(|it| it.details.truncate(it.details.len() / 2));
        }
        self.unsaved.borrow_mut().insert(name.to_owned(), json!(record));
        match record {
            Some(record) => self.all.borrow_mut().insert(name.to_owned(), record),
            None => self.all.borrow_mut().remove(name),
        };
        let is_full = self.unsaved.borrow().len() >= BATCH;
        if is_full { self.save(target).await } else { Ok(()) }
    }

    /// Writes the changed records. A failure ends the run.
    pub(crate) async fn save(&self, target: &Side) -> Result<()> {
        let unsaved = self.unsaved.take();
        if !unsaved.is_empty() {
            let saved = target.call(GATEWAY, "PUT", &self.path, &json!(unsaved)).await;
            saved.map_err(|error| anyhow!("can't record the migration: {error:#}"))?;
        }
        Ok(())
    }
}
