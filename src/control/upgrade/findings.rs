//! The results of the check, grouped by their cause.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

/// How much a finding matters, from the most to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The change can let someone in.
    Access,
    /// Callers fail unless the operator acts.
    Action,
    /// Nothing has to be done in most clusters.
    Notice,
}

/// One change, with everything that it affects.
#[derive(Debug, Serialize)]
pub struct Finding {
    /// The name of the check, which stays the same in later releases.
    pub check: &'static str,
    /// How much the change matters.
    pub severity: Severity,
    /// What changes.
    pub message: String,
    /// What to do.
    pub remedy: String,
    /// The affected resources and settings.
    pub subjects: Vec<Subject>,
}

/// An API, function, domain name, policy holder or setting.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Subject {
    /// The kind, such as `api` or `role`.
    pub kind: &'static str,
    /// The ID, or the name of something without an ID.
    pub id: String,
    /// The name of an API or a portal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The affected parts, such as routes. They never quote a URI, which may contain a secret.
    pub details: BTreeSet<String>,
}

impl Subject {
    pub(crate) fn new(kind: &'static str, id: impl ToString) -> Self {
        Self { kind, id: id.to_string(), name: None, details: BTreeSet::new() }
    }
}

/// A finding without its subjects.
#[derive(Clone, Copy)]
pub(crate) struct Rule<'a> {
    pub(crate) check: &'static str,
    pub(crate) severity: Severity,
    pub(crate) message: &'a str,
    pub(crate) remedy: &'a str,
}

impl<'a> Rule<'a> {
    pub(crate) const fn notice(check: &'static str, message: &'a str, remedy: &'a str) -> Self {
        Self { check, severity: Severity::Notice, message, remedy }
    }
}

/// The details of each subject.
type Subjects = BTreeMap<Subject, BTreeSet<String>>;

/// Collects findings, by severity, check, message and remedy.
#[derive(Default)]
pub(crate) struct Findings(BTreeMap<(Severity, &'static str, String, String), Subjects>);

impl Findings {
    /// Adds a subject to a rule's finding.
    pub(crate) fn add(
        &mut self,
        rule: Rule<'_>,
        subject: Subject,
        details: impl IntoIterator<Item = String>,
    ) {
        let key = (rule.severity, rule.check, rule.message.to_owned(), rule.remedy.to_owned());
        self.0.entry(key).or_default().entry(subject).or_default().extend(details);
    }

    /// Adds a subject only if it has affected parts.
    pub(crate) fn add_parts(
        &mut self,
        rule: Rule<'_>,
        subject: Subject,
        parts: impl IntoIterator<Item = String>,
    ) {
        for part in parts {
            self.add(rule, subject.clone(), [part]);
        }
    }

    pub(crate) fn has(&self, severity: Severity) -> bool {
        self.0.keys().any(|(found, ..)| *found == severity)
    }

    /// The findings, by severity and then by the name of the check.
    pub(crate) fn sorted(self) -> Vec<Finding> {
        let finding = |((severity, check, message, remedy), subjects): (_, Subjects)| {
            let subjects = subjects.into_iter().map(|(it, details)| Subject { details, ..it });
            Finding { check, severity, message, remedy, subjects: subjects.collect() }
        };
        self.0.into_iter().map(finding).collect()
    }
}
