//! A compiled web ACL, and the inspection of a request.

use std::sync::Arc;
use std::time::Instant;

use turnpike_model::waf::{Referenced, Resource};

use crate::action::Action;
use crate::definition::{Invalid, one_of};
use crate::effort::Effort;
use crate::field::Workspace;
use crate::geo::{Geo, Locator};
use crate::rates::Rates;
use crate::request::Request;
use crate::rule::{Rule, Unenforced};
use crate::rules::{Rules, member};
use crate::statement::{Readings, Statement, Subject};

/// The number of bytes of a body that rules inspect, unless `AssociationConfig` sets it.
const DEFAULT_BODY_LIMIT: usize = 16 * 1024;

/// A compiled web ACL.
pub struct WebAcl {
    /// The rules in the order in which they run. The last one applies the default action.
    pub rules: Vec<Rule>,
    /// The rules that are skipped, or only count.
    pub unenforced: Vec<Unenforced>,
    /// The number of bytes of a body that rules inspect.
    pub body_limit: usize,
    /// Identifies this state of the definition.
    pub lock_token: String,
    pub(crate) capacity: u64,
    /// The number of rules before the first one that reads the body.
    head_rules: usize,
    /// The addresses that geo matches look up, each with the index of the first such rule.
    locators: Vec<(usize, Locator)>,
}

/// The progress of one request through the rules. By default, its work has no limit.
#[derive(Default)]
pub struct Inspection {
    next: usize,
    /// The indices of the `Count` rules that have matched the request as it was sent.
    pub counted: Vec<usize>,
    /// Those whose result depends on the reading. Their labels can stop a request, but not allow it.
    doubtful: Vec<usize>,
    space: Workspace,
}

impl Inspection {
    /// An inspection that is interrupted before it could take about half a millisecond.
    #[inline]
    pub fn brief() -> Self {
        let mut inspection = Self::default();
        inspection.space.effort = Effort::brief(None);
        inspection
    }

    /// Whether the rule that decided has matched only because this node is cut off, and allows no more
    /// than its share of the rule's rate.
    pub fn is_limited_to_share(&self, decided: &Rule) -> bool {
        matches!(decided.statement, Statement::Rate(_)) && self.space.is_within_rate.get()
    }

    /// Whether another reading of the path has changed the result of a statement.
    pub fn has_reread_path(&self) -> bool {
        self.space.has_reread_path.get()
    }

    /// Whether `OversizeHandling` has decided a statement about the body.
    pub fn has_skipped_body(&self) -> bool {
        self.space.has_skipped_body.get()
    }

    /// Whether it has stopped at a rule for which its limit was too low.
    pub fn is_interrupted(&self) -> bool {
        self.space.effort.is_interrupted()
    }

    /// Lets it go on until the deadline, or without one as briefly as at first.
    pub fn extend(&mut self, deadline: Option<Instant>) {
        self.space.effort = Effort::brief(deadline);
    }
}

impl WebAcl {
    /// Compiles a web ACL with the resources that it references.
    pub fn compile(
        resource: &Resource,
        referenced: &Referenced,
        geo: &Arc<Geo>,
    ) -> Result<Self, Invalid> {
        Self::new(resource, referenced, geo, true)
    }

    pub(crate) fn new(
        resource: &Resource,
        referenced: &Referenced,
        geo: &Arc<Geo>,
        has_patterns: bool,
    ) -> Result<Self, Invalid> {
        let mut rules = Rules::compile(resource, referenced, geo, has_patterns)?;
        rules.add_default()?;
        let Rules { compiler, trial, enforced: rules, unenforced, .. } = rules;
        Ok(Self {
            head_rules: rules.iter().take_while(|rule| !rule.statement.reads_body()).count(),
            rules,
            unenforced,
            body_limit: body_limit(resource)?,
            lock_token: resource.lock_token.clone(),
            capacity: compiler.capacity(),
            locators: trial.labels.locators,
        })
    }

    /// Whether a rule needs a geo database.
    pub fn has_geo_match(&self) -> bool {
        !self.locators.is_empty()
    }

    /// The labels that the geo matches up to this rule add.
    pub fn geo_labels(&self, request: &Request<'_>, last_rule: usize) -> Vec<String> {
        let reached = self.locators.iter().filter(|(rule, _)| *rule <= last_rule);
        reached.flat_map(|(_, locator)| locator.labels(request)).collect()
    }

    /// Runs the rules that precede the first use of the body, so that they can block a request
    /// before its body is read. Returns the index of the rule that decided, if one did.
    #[inline]
    pub fn inspect_head(
        &self,
        inspection: &mut Inspection,
        request: &Request<'_>,
        rates: &Rates,
    ) -> Option<usize> {
        run(&self.rules[..self.head_rules], inspection, request, rates)
    }

    /// Runs the remaining rules. Returns the index of the rule that decided, unless the inspection
    /// was interrupted.
    pub fn inspect_rest(
        &self,
        inspection: &mut Inspection,
        request: &Request<'_>,
        rates: &Rates,
    ) -> Option<usize> {
        run(&self.rules, inspection, request, rates)
    }
}

fn run(
    rules: &[Rule],
    Inspection { next, counted, doubtful, space }: &mut Inspection,
    request: &Request<'_>,
    rates: &Rates,
) -> Option<usize> {
    while let Some(rule) = rules.get(*next) {
        let allows = matches!(rule.action, Action::Allow(_));
        let readings = if allows { Readings::All } else { Readings::Any };
        let subject = Subject { request, rates, matched: counted, doubtful, space, readings };
        let (mut has_matched, mut is_doubtful) = (rule.statement.matches(&subject), false);
        // A rate-based rule counts the request each time that it runs.
        if has_matched
            && matches!(rule.action, Action::Count(_))
            && !matches!(rule.statement, Statement::Rate(_))
        {
            let matches = |readings| rule.statement.other_matches(&Subject { readings, ..subject });
            is_doubtful = !matches(Readings::All);
            has_matched = !is_doubtful || matches(Readings::Sent);
        }
        if space.effort.is_interrupted() {
            return None;
        }
        if is_doubtful {
            doubtful.push(*next);
        }
        if has_matched {
            let Action::Count(_) = rule.action else { return Some(*next) };
            counted.push(*next);
            *next += rule.skips;
        }
        *next += 1;
    }
    None
}

fn body_limit(resource: &Resource) -> Result<usize, Invalid> {
    let config = &member(resource, "AssociationConfig")["RequestBody"]["API_GATEWAY"];
    if config.is_null() {
        return Ok(DEFAULT_BODY_LIMIT);
    }
    let sizes = [("KB_8", 8), ("KB_16", 16), ("KB_32", 32), ("KB_48", 48), ("KB_64", 64)];
    Ok(one_of(config, "DefaultSizeInspectionLimit", &sizes)? * 1024)
}
