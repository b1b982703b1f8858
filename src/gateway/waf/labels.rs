//! Labels. Each label has one rule that adds it, so label matches are resolved to rules when a web
//! ACL is compiled, and a request only records which rules matched.

use serde_json::Value;

use crate::definition::{Invalid, Problem, invalid, items, one_of, text, unsupported};

/// Maximum number of labels that one rule adds, as at AWS.
const MAX_PER_RULE: usize = 100;
/// The namespaces of managed rule groups and of geo matches.
const OF_AWS: [&str; 3] = ["awswaf:managed:", "awswaf:clientip:", "awswaf:forwardedip:"];

/// The labels of the rules that have been compiled so far.
#[derive(Default)]
pub(crate) struct Labels {
    /// Each fully qualified label with the index of its rule, or `None` for an unenforced rule.
    added: Vec<(String, Option<usize>)>,
    /// Whether any rule is unenforced. Managed rules and geo matches add labels of their own.
    has_unknown: bool,
}

impl Labels {
    /// The fully qualified labels that a rule adds.
    pub(crate) fn of_rule(rule: &Value, namespace: &str) -> Result<Vec<String>, Invalid> {
        let labels = items(&rule["RuleLabels"]);
        if labels.len() > MAX_PER_RULE {
            return Err(Invalid::Limit(format!("a rule may add at most {MAX_PER_RULE} labels")));
        }
        labels.iter().map(|label| Ok([namespace, text(label, "Name")?].concat())).collect()
    }

    pub(crate) fn add(&mut self, labels: &[String], rule: Option<usize>) {
        self.added.extend(labels.iter().map(|label| (label.clone(), rule)));
        self.has_unknown |= rule.is_none();
    }

    /// The earlier rules whose labels satisfy a `LabelMatchStatement`.
    pub(crate) fn rules(&self, statement: &Value) -> Result<Vec<usize>, Problem> {
        let key = text(statement, "Key")?;
        let is_namespace = one_of(statement, "Scope", &[("LABEL", false), ("NAMESPACE", true)])?;
        if is_namespace != key.ends_with(':') {
            return invalid(format!(
                "the key {key:?} does not fit its scope; only a namespace ends with a colon"
            ));
        }
        let mut rules: Vec<_> = self.matching(key)?.into_iter().map(|(rule, _)| rule).collect();
        rules.dedup();
        Ok(rules)
    }

    /// The labels that end with a name, or that contain a namespace, with their rules.
    ///
    /// A match that depends on an unenforced rule is unsupported too. Otherwise, its negation
    /// would match every request.
    pub(crate) fn matching(&self, key: &str) -> Result<Vec<(usize, String)>, Problem> {
        if OF_AWS.iter().any(|prefix| key.starts_with(prefix)) {
            return unsupported(format!("the label {key}, which only AWS adds"));
        }
        let part = format!(":{key}");
        let fits = |label: &str| match key.ends_with(':') {
            true => label.starts_with(key) || label.contains(&part),
            false => label == key || label.ends_with(&part),
        };
        let found = self.added.iter().filter(|(label, _)| fits(label));
        match found.map(|(label, rule)| Some(((*rule)?, label.clone()))).collect::<Option<Vec<_>>>()
        {
            Some(found) if !(found.is_empty() && self.has_unknown) => Ok(found),
            _ => unsupported(format!("the label {key}, which depends on an unenforced rule")),
        }
    }
}
