//! What a template records in its `Metadata` for the next apply.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::guards::StageGuards;
use crate::pools::{FilePool, digest};

/// The key in `Metadata`.
pub(crate) const METADATA_KEY: &str = "Turnpike::ApiFile";

/// The state that a template stands for.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ApplyRecord {
    /// The file's `name`.
    pub(crate) name: String,
    pub(crate) environment: Option<String>,
    pub(crate) stage: String,
    /// Counts the imports. A new number makes the stack import an unchanged document again.
    pub(crate) imports: u64,
    /// The deployment of the template's document, and then those that may still serve.
    pub(crate) deployments: Vec<Generation>,
    pub(crate) pools: Vec<FilePool>,
    pub(crate) guards: StageGuards,
    /// The plans by name, each with whether it is still in the file.
    pub(crate) plans: BTreeMap<String, bool>,
    /// The name of the portal that shows the API.
    pub(crate) portal: Option<String>,
    /// The portals that may still show the API, each with the stage that it shows.
    pub(crate) former_portals: BTreeSet<(String, String)>,
    /// The stage that serves until the update which renames it ends.
    pub(crate) former_stage: Option<String>,
}

/// A deployment that a stack has created.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Generation {
    /// The number of its import.
    pub(crate) number: u64,
    /// Identifies its content.
    pub(crate) digest: String,
}

impl ApplyRecord {
    /// Reads a template's record. Returns `None` if no file has produced the template.
    pub(crate) fn of(template: &Value) -> Option<Self> {
        Self::deserialize(template["Metadata"].get(METADATA_KEY)?).ok()
    }
}

impl Generation {
    pub(crate) fn logical_id(&self) -> String {
        format!("Deployment{}x{:.8}", self.number, self.digest)
    }
}

/// The logical ID of a plan.
pub(crate) fn plan_id(name: &str) -> String {
    let letters: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
    format!("Plan{letters}{}", digest(&name, 6))
}
