//! Findings, in the words of AWS's validator: its message catalogue is
//! `com/github/fge/jsonschema/validator/validation.properties` of json-schema-validator 2.2.

use std::fmt::{self, Write as _};

use super::{MAX_FINDING, MAX_FINDINGS, MAX_REPETITIONS};
use turnpike_model::java::in_map_order;

/// The findings of a validation.
#[derive(Debug)]
pub(super) struct Report {
    failed: bool,
    /// `None` if only the outcome matters.
    findings: Option<Findings>,
}

#[derive(Debug, Default)]
struct Findings {
    /// Distinct findings, in the order in which they were made.
    messages: Vec<String>,
    /// Number of findings that are errors rather than remarks.
    wrong: usize,
    /// Number of errors, including repeated ones.
    total: usize,
}

impl Report {
    /// A report that collects findings.
    pub(super) fn collecting() -> Self {
        Self { failed: false, findings: Some(Findings::default()) }
    }

    /// A report that records only the outcome.
    pub(super) fn outcome_only() -> Self {
        Self { failed: false, findings: None }
    }

    /// Records an error.
    pub(super) fn wrong(&mut self, finding: fmt::Arguments<'_>) {
        self.failed = true;
        if let Some(findings) = &mut self.findings {
            findings.total += 1;
            findings.wrong += usize::from(findings.add(finding));
        }
    }

    /// Records a remark, which is reported only beside an error.
    pub(super) fn remark(&mut self, finding: fmt::Arguments<'_>) {
        if let Some(findings) = &mut self.findings
            && findings.messages.len() < findings.wrong + MAX_FINDINGS
        {
            findings.add(finding);
        }
    }

    /// Whether there was an error.
    pub(super) fn failed(&self) -> bool {
        self.failed
    }

    /// Whether further validation would change nothing.
    pub(super) fn is_complete(&self) -> bool {
        let is_full = |findings: &Findings| {
            findings.wrong >= MAX_FINDINGS || findings.total >= MAX_REPETITIONS
        };
        self.failed && self.findings.as_ref().is_none_or(is_full)
    }

    /// All findings in AWS's order; none if there was no error.
    pub(super) fn into_findings(self) -> Vec<String> {
        match self.findings {
            Some(findings) if self.failed => java_hash_set_order(findings.messages),
            _ => Vec::new(),
        }
    }
}

impl Findings {
    /// Adds a finding; returns whether it was new.
    fn add(&mut self, finding: fmt::Arguments<'_>) -> bool {
        let mut text = Bounded(String::new());
        // Fails only if the text is cut off.
        let _ = text.write_fmt(finding);
        let is_new = !self.messages.contains(&text.0);
        if is_new {
            self.messages.push(text.0);
        }
        is_new
    }
}

/// A text with a maximum length.
struct Bounded(String);

impl fmt::Write for Bounded {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let fits = text.floor_char_boundary(MAX_FINDING - self.0.len());
        self.0.push_str(&text[..fits]);
        if fits < text.len() { Err(fmt::Error) } else { Ok(()) }
    }
}

/// Formats names as a JSON array.
pub(super) struct Names<'a, N>(pub(super) &'a [N]);

impl<N: AsRef<str>> fmt::Display for Names<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('[')?;
        for (at, name) in self.0.iter().enumerate() {
            if at > 0 {
                f.write_char(',')?;
            }
            f.write_str(&serde_json::to_string(name.as_ref()).map_err(|_| fmt::Error)?)?;
        }
        f.write_char(']')
    }
}

/// Sorts distinct texts in the iteration order of a Java `HashSet`.
///
/// Only this order explains the recorded responses: four findings in one, two in another, and a
/// remark beside an error. It is neither the order of the body nor that of the schema.
pub(super) fn java_hash_set_order(texts: Vec<String>) -> Vec<String> {
    in_map_order(texts, String::as_str)
}
