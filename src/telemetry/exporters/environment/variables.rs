//! Reads `OTEL_*` variables, and tracks which of them have had no effect.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;

/// The reason for a variable that was never read.
const UNSUPPORTED: &str = "not supported by Turnpike";

/// The variables of a process. This type has no `Debug`, because values can be secrets.
pub(super) struct Variables {
    values: BTreeMap<String, String>,
    used: BTreeSet<String>,
    /// Why a variable was passed over. Another signal or collector may still use it.
    skipped: BTreeMap<String, String>,
    /// Faults that are reported even if the variable was used elsewhere.
    faults: BTreeMap<String, String>,
}

impl Variables {
    /// Selects the `OTEL_*` variables. An empty variable counts as unset.
    pub(super) fn new(all: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        let (mut values, mut faults) = (BTreeMap::new(), BTreeMap::new());
        for (name, value) in all {
            let name = name.to_string_lossy().into_owned();
            match value.to_str().map(str::trim) {
                _ if !name.starts_with("OTEL_") => None,
                Some("") => None,
                Some(value) => values.insert(name, value.to_owned()),
                None => faults.insert(name, "the value is not valid UTF-8".to_owned()),
            };
        }
        Self { values, used: BTreeSet::new(), skipped: BTreeMap::new(), faults }
    }

    /// Returns a value without marking the variable as used.
    pub(super) fn peek(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Parses a variable. An invalid value is reported and counts as unset, as the specification
    /// requires. The error must not contain the value.
    pub(super) fn read<T, E: Into<String>>(
        &mut self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        let parsed = parse(self.values.get(name)?);
        self.used.insert(name.to_owned());
        parsed.map_err(|error| self.fault(name, error)).ok()
    }

    /// Reports that a variable, or a part of it, cannot be used.
    pub(super) fn fault(&mut self, name: &str, why: impl Into<String>) {
        self.faults.insert(name.to_owned(), why.into());
    }

    /// Records the first reason for which a variable was passed over.
    pub(super) fn skip(&mut self, name: &str, why: &str) {
        self.skipped.entry(name.to_owned()).or_insert_with(|| why.to_owned());
    }

    /// One message for each reason. `fallback` replaces the reason of variables that were not read.
    pub(super) fn warnings(&self, fallback: Option<&str>) -> Vec<String> {
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for name in self.values.keys().filter(|name| !self.used.contains(*name)) {
            if !self.faults.contains_key(name) {
                let why = self.skipped.get(name).map(String::as_str).or(fallback);
                by_reason.entry(why.unwrap_or(UNSUPPORTED)).or_default().push(name);
            }
        }
        for (name, why) in &self.faults {
            by_reason.entry(why).or_default().push(name);
        }
        by_reason
            .iter()
            .map(|(why, names)| format!("ignoring {}: {why}", names.join(", ")))
            .collect()
    }
}
