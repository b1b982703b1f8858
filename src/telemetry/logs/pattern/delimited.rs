//! Patterns for messages whose fields have spaces between them: `[ip, ..., status = 5*, size]`.

use std::collections::HashMap;

use super::condition::{Condition, OPERATORS};
use super::scanner::{InvalidPattern, Scanner};
use turnpike_model::work;

/// Maximum number of fields that a message is split into; the last one has the rest.
const MAX_FIELDS: usize = 1024;
/// The steps of a call's budget that testing one field takes.
const STEPS_PER_TEST: usize = 4;

/// The fields of a pattern: runs of them, with an ellipsis between each two.
pub(super) struct Fields(Vec<Run>);

#[derive(Default)]
struct Run {
    names: Vec<String>,
    /// The index of the first field with each name.
    places: HashMap<String, usize>,
    /// Each with the index of the field in whose place it is written.
    conditions: Vec<(usize, Condition<String>)>,
}

impl Fields {
    /// Reads what follows the opening bracket.
    pub(super) fn parse(scanner: &mut Scanner<'_>) -> Result<Self, InvalidPattern> {
        let (mut runs, mut run) = (Vec::new(), Run::default());
        while !scanner.eat("]") {
            if !(runs.is_empty() && run.names.is_empty()) {
                scanner.require(",")?;
            }
            if scanner.eat("...") {
                runs.push(std::mem::take(&mut run));
            } else {
                run.read_field(scanner)?;
            }
        }
        runs.push(run);
        match runs.iter().find_map(Run::unknown_name) {
            Some(name) => {
                Err(scanner.expected(format_args!("a field named {name} (used in a condition)")))
            }
            None => Ok(Self(runs)),
        }
    }

    /// Whether a message has such fields. Without an ellipsis the last field takes what is left.
    pub(super) fn matches(&self, message: &str) -> bool {
        let [first, middle @ .., last] = &self.0[..] else {
            return self.0.iter().all(|run| run.begins(&split(message, run.names.len())));
        };
        let values = split(message, MAX_FIELDS);
        if !first.begins(&values) {
            return false;
        }
        let mut rest = &values[first.names.len()..];
        for run in middle {
            let Some(at) = (0..=rest.len()).find(|at| run.begins(&rest[*at..])) else {
                return false;
            };
            rest = &rest[at + run.names.len()..];
        }
        last.begins(&rest[rest.len().saturating_sub(last.names.len())..])
    }
}

impl Run {
    /// Reads a name, or a condition that begins with one.
    fn read_field(&mut self, scanner: &mut Scanner<'_>) -> Result<(), InvalidPattern> {
        let mut ahead = scanner.clone();
        if name(&mut ahead).is_ok() && (ahead.sees(",") || ahead.sees("]")) {
            self.add(name(scanner)?);
            return Ok(());
        }
        let condition = Condition::parse(scanner, name)?;
        if let Some(own) = condition.subjects().into_iter().next().cloned() {
            self.conditions.push((self.names.len(), condition));
            self.add(own);
        }
        Ok(())
    }

    fn add(&mut self, name: String) {
        self.places.entry(name.clone()).or_insert(self.names.len());
        self.names.push(name);
    }

    fn unknown_name(&self) -> Option<&String> {
        let mut subjects = self.conditions.iter().flat_map(|(_, condition)| condition.subjects());
        subjects.find(|name| !self.places.contains_key(*name))
    }

    /// Whether values begin with these fields.
    fn begins(&self, values: &[&str]) -> bool {
        let holds = |(own, condition): &(usize, Condition<String>)| {
            condition.holds(&|name, test| {
                // A run after an ellipsis is tried at every field.
                work::charge(STEPS_PER_TEST);
                let at = if self.names[*own] == *name { Some(own) } else { self.places.get(name) };
                at.is_some_and(|at| test.passes(values[*at]))
            })
        };
        values.len() >= self.names.len() && self.conditions.iter().all(holds)
    }
}

fn name(scanner: &mut Scanner<'_>) -> Result<String, InvalidPattern> {
    scanner.word("a field", OPERATORS).map(str::to_owned)
}

/// At most this number of fields. What stands in quotes or brackets is one, without them.
fn split(message: &str, most: usize) -> Vec<&str> {
    let (mut fields, mut rest) = (Vec::new(), message.trim());
    while !rest.is_empty() {
        let enclosed = |open: char, close: char| rest.strip_prefix(open)?.split_once(close);
        let enclosed = enclosed('"', '"').or_else(|| enclosed('[', ']'));
        let (field, behind) =
            enclosed.or_else(|| rest.split_once(char::is_whitespace)).unwrap_or((rest, ""));
        if fields.len() + 1 >= most && !behind.is_empty() {
            fields.push(rest);
            break;
        }
        fields.push(field);
        rest = behind.trim_start();
    }
    fields
}
