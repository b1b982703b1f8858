//! The regular expressions of models: `pattern`, and the names in `patternProperties`.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use serde_json::Value;

use super::budget::{Budget, Exhausted};
use super::{Error, referred};
use crate::pattern::{self, MAX_WORK, Pattern};
use turnpike_model::json::members;

/// Memory for the linear engines of a model's patterns, in bytes. Further patterns backtrack.
const LINEAR_MEMORY: usize = 32 << 20;
/// Maximum number of ranges in the character classes of a model's patterns: 16 MB.
pub(super) const MAX_RANGES: usize = 2_000_000;
/// Steps of a match that count as one check.
const STEPS_PER_CHECK: u64 = 4;
/// Maximum number of characters of a pattern in an error.
const MAX_SHOWN: usize = 200;

/// The compiled patterns of a model. Each is compiled once, however often it is used.
pub(super) struct Patterns<'d> {
    known: HashMap<&'d str, Arc<Pattern>>,
    memory: usize,
}

impl<'d> Patterns<'d> {
    pub(super) fn new() -> Self {
        Self { known: HashMap::new(), memory: LINEAR_MEMORY }
    }

    pub(super) fn compile(&mut self, source: &'d str) -> Result<Arc<Pattern>, Error> {
        if let Some(known) = self.known.get(source) {
            return Ok(Arc::clone(known));
        }
        let compiled = Pattern::ecma(source, &mut self.memory);
        let compiled = Arc::new(compiled.map_err(|reason| unusable(source, reason))?);
        self.known.insert(source, Arc::clone(&compiled));
        Ok(compiled)
    }
}

/// Whether a pattern matches anywhere in a string. Backtracking is charged to the budget.
pub(super) fn matches(
    pattern: &Pattern,
    text: &str,
    budget: &mut Budget,
) -> Result<bool, Exhausted> {
    let before = budget.0.saturating_mul(STEPS_PER_CHECK);
    let (mut work, most) = (before, MAX_WORK + pattern::ordinary_work(text));
    let found = pattern::with_at_most(most, &mut work, |work| pattern.is_match_within(text, work));
    budget.spend((before - work).div_ceil(STEPS_PER_CHECK))?;
    found.map_err(|_| Exhausted)
}

/// Checks that all patterns of a schema can be used, including those in definitions that only other
/// models refer to. Other faults of the schema are ignored.
pub fn check_patterns(document: &Value) -> Result<(), Error> {
    let (mut rest, mut visited) = (vec![document], HashSet::new());
    let (mut checked, mut ranges) = (HashSet::new(), 0);
    while let Some(schema) = rest.pop() {
        if !visited.insert(std::ptr::from_ref(schema)) {
            continue;
        }
        let names = members(&schema["patternProperties"]).map(|(name, _)| name.as_str());
        for source in names.chain(schema["pattern"].as_str()).filter(|it| checked.insert(*it)) {
            ranges += Pattern::check_ecma(source).map_err(|reason| unusable(source, reason))?;
            if ranges > MAX_RANGES {
                return Err(Error::PatternsTooLarge);
            }
        }
        // The matcher also accepts Java's extensions, which the meta-schema rejects.
        if let Some(source) = schema["pattern"].as_str()
            && !jsonschema::draft4::meta::is_valid(&serde_json::json!({"pattern": source}))
        {
            return Err(unusable(source, "it is not a valid ECMA 262 regular expression"));
        }
        for (keyword, value) in members(schema) {
            match (keyword.as_str(), value) {
                ("$ref", Value::String(reference)) => rest.extend(referred(document, reference)),
                ("allOf" | "anyOf" | "items" | "oneOf", Value::Array(all)) => rest.extend(all),
                ("additionalItems" | "additionalProperties" | "items" | "not", _) => {
                    rest.push(value);
                }
                ("definitions" | "dependencies" | "patternProperties" | "properties", _) => {
                    rest.extend(members(value).map(|(_, schema)| schema));
                }
                _ => {}
            }
        }
    }
    Ok(())
}

fn unusable(source: &str, reason: impl ToString) -> Error {
    Error::Pattern { pattern: source.chars().take(MAX_SHOWN).collect(), reason: reason.to_string() }
}
