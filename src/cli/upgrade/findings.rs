//! The results of the check, grouped by their cause.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use serde::Serialize;

/// Maximum number of affected parts that are listed for people. JSON has all of them.
const MAX_LISTED: usize = 10;

/// How much a finding matters, from the most to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Severity {
    /// Callers fail unless the operator acts.
    Action,
    /// Nothing has to be done in most clusters.
    Notice,
}

/// One change of an upgrade.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Cause {
    pub(super) severity: Severity,
    /// The name by which scripts recognize the change.
    pub(super) check: &'static str,
    pub(super) message: String,
    pub(super) remedy: String,
}

/// One change, with everything that it affects.
#[derive(Debug, Serialize)]
pub(super) struct Finding {
    #[serde(flatten)]
    pub(super) cause: Cause,
    subjects: Vec<Subject>,
}

/// An affected resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Subject {
    /// The kind, such as `api` or `function`.
    kind: &'static str,
    /// The ID, or the name of something without an ID.
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// The affected parts, such as routes. They never quote a URI, which may contain a secret.
    details: BTreeSet<String>,
}

impl Subject {
    pub(super) fn new(kind: &'static str, id: impl ToString, name: Option<String>) -> Self {
        Self { kind, id: id.to_string(), name, details: BTreeSet::new() }
    }
}

/// Collects the details of each subject of each cause.
#[derive(Default)]
pub(super) struct Findings(BTreeMap<Cause, BTreeMap<Subject, BTreeSet<String>>>);

impl Findings {
    pub(super) fn add(
        &mut self,
        cause: Cause,
        subject: Subject,
        details: impl IntoIterator<Item = String>,
    ) {
        self.0.entry(cause).or_default().entry(subject).or_default().extend(details);
    }

    /// The findings, by severity and then by the name of the check.
    pub(super) fn sorted(self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (cause, subjects) in self.0 {
            let subjects = subjects.into_iter().map(|(it, details)| Subject { details, ..it });
            findings.push(Finding { cause, subjects: subjects.collect() });
        }
        findings
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Cause { severity, check, message, remedy } = &self.cause;
        // A subject that needs action is never left out.
        let (label, limit) = match severity {
            Severity::Action => ("ACTION", usize::MAX),
            Severity::Notice => ("NOTICE", MAX_LISTED),
        };
        write!(f, "\n\n{label}: {check}\n  {message}\n  {remedy}")?;
        for Subject { kind, id, name, details } in self.subjects.iter().take(limit) {
            let name = name.as_ref().map(|name| format!(" ({name})")).unwrap_or_default();
            line(f, 4, &format!("{kind} {id}{name}"))?;
            details.iter().take(MAX_LISTED).try_for_each(|detail| line(f, 6, detail))?;
            omitted(f, 6, details.len().saturating_sub(MAX_LISTED))?;
        }
        omitted(f, 4, self.subjects.len().saturating_sub(limit))
    }
}

/// Names come from users, and must not start a line of their own.
fn line(f: &mut fmt::Formatter<'_>, indent: usize, text: &str) -> fmt::Result {
    write!(f, "\n{:indent$}{}", "", text.replace(char::is_control, " "))
}

fn omitted(f: &mut fmt::Formatter<'_>, indent: usize, count: usize) -> fmt::Result {
    if count == 0 {
        return Ok(());
    }
    line(f, indent, &format!("and {count} more; see --output json"))
}
