//! Labels. Each label has one rule that adds it, so label matches are resolved to rules when a web
//! ACL is compiled, and a request only records which rules matched. Geo labels are looked up when a
//! rule asks for them.

use serde_json::Value;
use turnpike_model::waf::Edition;

use crate::attacks::Version;
use crate::definition::{Invalid, Problem, invalid, items, one_of, text, unsupported};
use crate::geo::Locator;
use crate::request::Request;

/// Maximum number of labels that one rule adds, as at AWS.
const MAX_PER_RULE: usize = 100;
/// The namespace of managed rule groups.
const MANAGED: &str = "awswaf:managed:";
/// The namespaces of geo matches.
const GEO: [&str; 2] = ["awswaf:clientip:", "awswaf:forwardedip:"];
/// Maximum number of different addresses that the geo matches of a web ACL look up.
const MAX_LOCATORS: usize = 10;

/// The labels of the rules that have been compiled so far.
#[derive(Default)]
pub(crate) struct Labels {
    /// Each fully qualified label with the index of its rule, or `None` for an unenforced rule.
    added: Vec<(String, Option<usize>)>,
    /// Whether any rule is unenforced. Managed rules and geo matches add labels of their own.
    has_unknown: bool,
    /// The addresses that geo matches look up, each with the index of the first such rule.
    pub(crate) locators: Vec<(usize, Locator)>,
}

/// The labels that fit a key.
pub(crate) struct Selection {
    key: String,
    /// Each label with the rule that adds it.
    pub(crate) labels: Vec<(usize, String)>,
    pub(crate) locators: Vec<Locator>,
}

impl Selection {
    pub(crate) fn geo_labels(&self, request: &Request<'_>) -> impl Iterator<Item = String> {
        self.locators.iter().flat_map(|it| it.labels(request)).filter(|it| fits(it, &self.key))
    }
}

/// Whether a label ends with a name, or contains a namespace.
fn fits(label: &str, key: &str) -> bool {
    let mut tails = label.match_indices(':').map(|(at, _)| &label[at + 1..]).chain([label]);
    tails.any(|tail| if key.ends_with(':') { tail.starts_with(key) } else { tail == key })
}

/// Whether a key can fit a geo label, whose last part is a code in capital letters.
fn may_be_geo(key: &str) -> bool {
    let words = ["awswaf", "clientip", "forwardedip", "geo", "country", "region"];
    key.split(':').all(|part| words.contains(&part) || !part.contains(char::is_lowercase))
}

/// Rejects a label that no rule of this edition can add.
fn check_available(key: &str, edition: Edition) -> Result<(), Problem> {
    let has_group = || {
        let mut groups = Version::numbered(edition.signatures).groups.values();
        groups.any(|it| key.starts_with(&it.namespace) || it.namespace.starts_with(key))
    };
    let is_geo = GEO.iter().any(|prefix| key.starts_with(prefix));
    if (is_geo && !key.contains(":geo:") && !GEO.contains(&key))
        || (key.starts_with(MANAGED) && !has_group())
    {
        return unsupported(format!("the label {key}, which only AWS adds"));
    }
    if is_geo && !edition.has_geo {
        return Err(Problem::NeedsGeo(format!("the label {key} of a GeoMatchStatement")));
    }
    Ok(())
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

    /// Records the labels of consecutive rules, and the addresses that their geo matches look up.
    pub(crate) fn add<'l>(
        &mut self,
        first: usize,
        rules: impl Iterator<Item = &'l [String]>,
        locators: &[Locator],
    ) -> Result<(), Invalid> {
        locators.iter().try_for_each(|locator| self.add_locator(locator, first))?;
        for (rule, labels) in (first..).zip(rules) {
            self.added.extend(labels.iter().map(|label| (label.clone(), Some(rule))));
        }
        Ok(())
    }

    pub(crate) fn add_unenforced(&mut self, labels: &[String]) {
        self.added.extend(labels.iter().map(|label| (label.clone(), None)));
        self.has_unknown = true;
    }

    fn add_locator(&mut self, locator: &Locator, rule: usize) -> Result<(), Invalid> {
        if self
            .locators
            .iter()
            .any(|(_, known)| known.header_name().eq_ignore_ascii_case(locator.header_name()))
        {
            return Ok(());
        }
        if self.locators.len() == MAX_LOCATORS {
            let limit = format!("geo matches may have at most {MAX_LOCATORS} sources of addresses");
            return Err(Invalid::Limit(limit));
        }
        self.locators.push((rule, locator.clone()));
        Ok(())
    }

    /// The earlier rules' labels that satisfy a `LabelMatchStatement`.
    pub(crate) fn of_statement(
        &self,
        statement: &Value,
        edition: Edition,
    ) -> Result<Selection, Problem> {
        let key = text(statement, "Key")?;
        let is_namespace = one_of(statement, "Scope", &[("LABEL", false), ("NAMESPACE", true)])?;
        if is_namespace != key.ends_with(':') {
            return invalid(format!(
                "the key {key:?} does not fit its scope; only a namespace ends with a colon"
            ));
        }
        self.matching(key, edition)
    }

    /// The labels that end with a name, or that contain a namespace, with their rules.
    ///
    /// A match that depends on an unenforced rule is unsupported too. Otherwise, its negation
    /// would match every request.
    pub(crate) fn matching(&self, key: &str, edition: Edition) -> Result<Selection, Problem> {
        check_available(key, edition)?;
        let is_geo = may_be_geo(key) && edition.has_geo;
        let other_source =
            |it: &Locator| if it.header.is_some() { "clientip:" } else { "forwardedip:" };
        let locators = self.locators.iter().map(|(_, locator)| locator);
        let locators = Vec::from_iter(
            locators.filter(|it| is_geo && !key.contains(other_source(it))).cloned(),
        );
        // A skipped managed group would add labels in these namespaces too.
        let is_broad = key.starts_with(MANAGED) && key.matches(':').count() < 4;
        let found = self.added.iter().filter(|(label, _)| label.contains(key) && fits(label, key));
        let is_doubtful = |labels: &[_]| {
            self.has_unknown && (is_broad || (labels.is_empty() && locators.is_empty()))
        };
        match found.map(|(label, rule)| Some(((*rule)?, label.clone()))).collect::<Option<Vec<_>>>()
        {
            Some(labels) if !is_doubtful(&labels) => {
                Ok(Selection { key: key.to_owned(), labels, locators })
            }
            _ => unsupported(format!("the label {key}, which depends on an unenforced rule")),
        }
    }
}
