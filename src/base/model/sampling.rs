//! X-Ray's sampling rules, which decide what requests are traced.

use serde::{Deserialize, Serialize};

use crate::rest::Strings;

/// The name of the rule that applies if no other does.
pub const DEFAULT_RULE: &str = "Default";
/// The tag of a stage of V2 that stands for `tracingEnabled`, with its value.
pub const TRACING_TAG: (&str, &str) = ("turnpike:tracing", "active");

/// A sampling rule. Its patterns may have the wildcards `*` and `?`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SamplingRule {
    /// Its name.
    pub name: String,
    /// Rules are tried in ascending order of priority, then of name.
    pub priority: i64,
    /// Number of requests in each second that are all traced.
    pub reservoir_size: i64,
    /// The share of further requests that is traced, from 0 to 1.
    pub fixed_rate: f64,
    /// Pattern for `{API's name}/{stage}`.
    pub service_name: String,
    /// Pattern for `AWS::ApiGateway::Stage`.
    pub service_type: String,
    /// Pattern for the request's host.
    pub host: String,
    /// Pattern for its verb.
    pub http_method: String,
    /// Pattern for its path.
    pub url_path: String,
    /// Pattern for the stage's ARN.
    pub resource_arn: String,
    /// Patterns for headers, by their names.
    pub attributes: Strings,
    /// When it was created, in seconds since 1970.
    pub created: i64,
    /// When it was changed last.
    pub modified: i64,
    /// Tags.
    pub tags: Strings,
}

/// The default rule, until somebody changes it.
impl Default for SamplingRule {
    fn default() -> Self {
        let any = || "*".to_owned();
        Self {
            name: DEFAULT_RULE.to_owned(),
            priority: 10_000,
            reservoir_size: 1,
            fixed_rate: 0.05,
            service_name: any(),
            service_type: any(),
            host: any(),
            http_method: any(),
            url_path: any(),
            resource_arn: any(),
            attributes: Strings::new(),
            created: 0,
            modified: 0,
            tags: Strings::new(),
        }
    }
}

/// The stored rules and the default one, in the order in which they are tried.
pub fn in_force(stored: impl IntoIterator<Item = SamplingRule>) -> Vec<SamplingRule> {
    let mut rules: Vec<_> = stored.into_iter().collect();
    if rules.iter().all(|rule| rule.name != DEFAULT_RULE) {
        rules.push(SamplingRule::default());
    }
    rules.sort_by(|a, b| (a.priority, &a.name).cmp(&(b.priority, &b.name)));
    rules
}
