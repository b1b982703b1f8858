//! Validates definitions for the control plane, and reports their properties.

use std::sync::Arc;

use turnpike_model::waf::{Kind, Referenced, Resource};

use crate::addresses::IpSet;
use crate::aggregation::Aggregation;
use crate::definition::{Invalid, invalid};
use crate::geo::Geo;
use crate::pattern::Pattern;
use crate::rates::RateRule;
use crate::rule::Unenforced;
use crate::rules::{Rules, member};
use crate::statement::Statement;
use crate::web_acl::WebAcl;

/// The properties of a valid definition.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// An estimate of the web ACL capacity units that AWS charges for the enforced rules.
    pub capacity: u64,
    /// The rules that Turnpike cannot evaluate.
    pub unenforced: Vec<Unenforced>,
    /// Whether a web ACL needs a geo database.
    pub has_geo_match: bool,
}

/// Validates a resource of any type by compiling it.
pub fn check(resource: &Resource, referenced: &Referenced) -> Result<Report, Invalid> {
    report(resource, referenced, &Arc::default(), true)
}

/// The same without compiling the patterns of rules, which may be most of the work. It also
/// reports which unenforced rules count with this database.
pub fn describe(
    resource: &Resource,
    referenced: &Referenced,
    geo: &Arc<Geo>,
) -> Result<Report, Invalid> {
    report(resource, referenced, geo, false)
}

fn report(
    resource: &Resource,
    referenced: &Referenced,
    geo: &Arc<Geo>,
    has_patterns: bool,
) -> Result<Report, Invalid> {
    match resource.kind {
        Kind::IpSet => IpSet::new(resource).map(|_| Report::default()),
        Kind::RegexPatternSet => Pattern::set(resource).map(|_| Report::default()),
        Kind::WebAcl => {
            let acl = WebAcl::new(resource, referenced, geo, has_patterns)?;
            Ok(Report {
                has_geo_match: acl.has_geo_match(),
                capacity: acl.capacity,
                unenforced: acl.unenforced,
            })
        }
        Kind::RuleGroup => {
            let Rules { compiler, unenforced, .. } =
                Rules::compile(resource, referenced, geo, has_patterns)?;
            let capacity = compiler.capacity();
            match member(resource, "Capacity").as_u64().filter(|reserved| *reserved < capacity) {
                Some(reserved) => Err(Invalid::Limit(format!(
                    "the rules need {capacity} capacity units, but the rule group has {reserved}; \
                     create a group with a larger Capacity"
                ))),
                None => Ok(Report { capacity, unenforced, has_geo_match: false }),
            }
        }
    }
}

/// The counter of a rate-based rule. `group_rule` is the web ACL's rule that references the rule's
/// group. Returns `None` if there is no such rule, and an error if it does not count by address.
pub fn address_rate_rule(
    web_acl: &Resource,
    referenced: &Referenced,
    group_rule: Option<&str>,
    rule: &str,
) -> Option<Result<RateRule, Invalid>> {
    let name = group_rule.map_or_else(|| rule.to_owned(), |group| format!("{group}/{rule}"));
    let rules = match Rules::compile(web_acl, referenced, &Arc::default(), false) {
        Ok(rules) => rules.enforced,
        Err(error) => return Some(Err(error)),
    };
    let Statement::Rate(rate) = rules.into_iter().find(|it| it.name == name)?.statement else {
        return None;
    };
    Some(match rate.aggregation {
        Aggregation::Address | Aggregation::Forwarded(_) => Ok(rate.rule),
        _ => invalid(format!("rule {name} must aggregate by IP or FORWARDED_IP to list addresses")),
    })
}
