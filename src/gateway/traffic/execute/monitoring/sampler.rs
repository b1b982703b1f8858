//! Decides by X-Ray's sampling rules whether a request is traced.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use arc_swap::ArcSwap;

use crate::execute::state::{ApiKind, Context};
use turnpike_catalog::{Catalog, ChangeListener, keys};
use turnpike_identity::policy::Wildcards;
use turnpike_model::arn;
use turnpike_model::sampling::{self, SamplingRule};
use turnpike_observe::spans::ORIGIN;

/// The rules in force, which follow the catalog. Clones share them.
#[derive(Clone)]
pub struct Sampler {
    catalog: Catalog,
    rules: Arc<ArcSwap<Vec<Rule>>>,
    /// The fraction of traces to sample, if it replaces the rules.
    ratio: Option<f64>,
    /// Whether a caller's sampling decision takes precedence.
    pub(super) is_parent_based: bool,
}

/// Gives what a pattern is compared with.
type Property = for<'c> fn(&'c Context) -> Cow<'c, str>;

struct Rule {
    name: Arc<str>,
    /// The patterns that don't match everything.
    patterns: Vec<(Property, Wildcards)>,
    headers: Vec<(String, Wildcards)>,
    reservoir: Reservoir,
    rate: f64,
}

/// Lets the first requests of each second through.
struct Reservoir {
    size: u32,
    /// The second in the upper half, the number of its requests in the lower.
    used: AtomicU64,
}

impl Sampler {
    /// Reads the rules.
    pub fn new(catalog: Catalog) -> Self {
        let sampler = Self { catalog, rules: Arc::default(), ratio: None, is_parent_based: true };
        sampler.reload();
        sampler
    }

    /// Samples a fraction of the traces instead of applying the rules.
    pub fn with_ratio(self, ratio: f64, is_parent_based: bool) -> Self {
        Self { ratio: Some(ratio), is_parent_based, ..self }
    }

    /// The name of the first rule that matches a request, if that rule samples it. `lot` is random.
    pub(super) fn choose(&self, context: &Context, trace: u128, lot: u32) -> Option<Arc<str>> {
        if let Some(ratio) = self.ratio {
            // The ID's 56 random bits decide, so that all nodes agree on a trace.
            let threshold = ((1.0 - ratio) * (1_u64 << 56) as f64) as u128;
            return (trace % (1 << 56) >= threshold).then(|| "OTEL_TRACES_SAMPLER".into());
        }
        let rules = self.rules.load();
        let rule = rules.iter().find(|rule| rule.matches(context))?;
        let is_sampled = rule.reservoir.take(context.head().arrived.as_secs())
            || f64::from(lot) < rule.rate * (f64::from(u32::MAX) + 1.0);
        is_sampled.then(|| Arc::clone(&rule.name))
    }
}

impl ChangeListener for Sampler {
    fn changed(&self, key: &str) {
        if key.starts_with(keys::sampling_rules().as_str()) {
            self.reload();
        }
    }

    fn reload(&self) {
        match self.catalog.read(|documents| documents.list(&keys::sampling_rules())) {
            Ok(stored) => {
                let rules = sampling::in_force(stored.into_iter().map(|it| it.value));
                self.rules.store(Arc::new(rules.iter().map(Rule::new).collect()));
            }
            Err(error) => tracing::error!(%error, "can't read the sampling rules"),
        }
    }
}

impl Rule {
    fn new(rule: &SamplingRule) -> Self {
        let patterns: [(Property, &str); 6] = [
            (|context| context.head().method.as_str().into(), &rule.http_method),
            (|context| (*context.head().host).into(), &rule.host),
            (|context| context.variable("path").unwrap_or_default(), &rule.url_path),
            (|_| ORIGIN.into(), &rule.service_type),
            (|context| service_name(context).into(), &rule.service_name),
            (|context| stage_arn(context).into(), &rule.resource_arn),
        ];
        let patterns = patterns.into_iter().filter(|(_, pattern)| *pattern != "*");
        Self {
            name: rule.name.as_str().into(),
            patterns: patterns.map(|(property, text)| (property, Wildcards::new(text))).collect(),
            headers: rule
                .attributes
                .iter()
                .map(|(name, text)| (name.clone(), Wildcards::new(text)))
                .collect(),
            reservoir: Reservoir {
                size: rule.reservoir_size.try_into().unwrap_or(0),
                used: AtomicU64::new(0),
            },
            rate: rule.fixed_rate,
        }
    }

    fn matches(&self, context: &Context) -> bool {
        let header = |name| context.head().headers.last_text(name);
        self.patterns.iter().all(|(property, pattern)| pattern.matches(&property(context)))
            && self
                .headers
                .iter()
                .all(|(name, pattern)| header(name).is_some_and(|it| pattern.matches(it)))
    }
}

impl Reservoir {
    fn take(&self, second: u64) -> bool {
        let next = |used: u64| {
            // Another worker may have begun the next second already.
            let used =
                if (second..=second + 1).contains(&(used >> 32)) { used } else { second << 32 };
            ((used as u32) < self.size).then_some(used + 1)
        };
        self.used.try_update(Relaxed, Relaxed, next).is_ok()
    }
}

/// The name of a request's stage in traces.
pub(super) fn service_name(context: &Context) -> String {
    let place = context.deployed().zip(context.stage());
    place
        .map(|(deployed, stage)| [&deployed.api_name, "/", stage.name.as_str()].concat())
        .unwrap_or_default()
}

/// The ARN of a request's stage.
pub(super) fn stage_arn(context: &Context) -> String {
    let (Some(stage), region) = (context.stage(), context.region()) else { return String::new() };
    let apis = match context.kind {
        ApiKind::Rest => "::/restapis/",
        ApiKind::Http | ApiKind::Transparent(_) | ApiKind::FunctionUrl | ApiKind::WebSocket(_) => {
            "::/apis/"
        }
    };
    let (api, name) = (stage.api.as_str(), stage.name.as_str());
    ["arn:", arn::partition(region), ":apigateway:", region, apis, api, "/stages/", name].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reservoir_is_filled_once_a_second_and_after_the_clock_was_set_back() {
        let reservoir = Reservoir { size: 2, used: AtomicU64::new(0) };
        let taken = [100, 100, 100, 101, 100, 101, 50].map(|second| reservoir.take(second));
        assert_eq!(taken, [true, true, false, true, true, false, true]);
    }
}
