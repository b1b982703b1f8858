//! Keeps recent requests that matched a rule, for `GetSampledRequests`.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// Maximum number of samples for one metric name of a web ACL.
const MAX_PER_METRIC: usize = 100;
/// Maximum number of samples on a node.
const MAX_SAMPLES: usize = 5_000;

/// A request that matched a rule, or the default action. Samples contain no secrets.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    /// The time of the request, in milliseconds since 1970.
    pub millis: u64,
    /// The number of requests that this sample represents.
    pub weight: u64,
    /// The action's name: `ALLOW`, `BLOCK` or `COUNT`.
    pub action: String,
    /// The name `{group}#{rule}`, if the rule belongs to a rule group.
    pub rule_within_group: Option<String>,
    /// The caller's address.
    pub client_ip: String,
    /// Its country, if the node has a geo database.
    pub country: Option<String>,
    /// The request's method.
    pub method: String,
    /// The path and the query.
    pub uri: String,
    /// The protocol, such as `HTTP/1.1`.
    pub version: String,
    /// The request's headers.
    pub headers: Vec<(String, String)>,
    /// The headers that the web ACL inserted.
    pub inserted_headers: Vec<(String, String)>,
    /// The labels that rules added.
    pub labels: Vec<String>,
    /// The status of the rule's custom response.
    pub response_code: Option<u16>,
}

/// The samples of one node, by web ACL ARN and metric name.
#[derive(Default)]
pub struct Samples(Mutex<Rings>);

#[derive(Default)]
struct Rings {
    by_metric: BTreeMap<(String, String), VecDeque<Sample>>,
    total: usize,
}

impl Samples {
    /// Adds a sample. At a limit, the metric with the most samples loses its oldest one.
    pub fn push(&self, web_acl: &str, metric: &str, sample: Sample) {
        let Rings { by_metric, total } = &mut *self.0.lock();
        let ring = by_metric.entry((web_acl.to_owned(), metric.to_owned())).or_default();
        ring.push_back(sample);
        if ring.len() > MAX_PER_METRIC {
            ring.pop_front();
        } else if *total < MAX_SAMPLES {
            *total += 1;
        } else {
            by_metric.values_mut().max_by_key(|ring| ring.len()).and_then(VecDeque::pop_front);
            by_metric.retain(|_, ring| !ring.is_empty());
        }
    }

    /// The samples within a range of milliseconds since 1970, oldest first.
    pub fn find(&self, web_acl: &str, metric: &str, millis: RangeInclusive<u64>) -> Vec<Sample> {
        let rings = self.0.lock();
        let ring = rings.by_metric.get(&(web_acl.to_owned(), metric.to_owned()));
        let samples = ring.into_iter().flatten();
        samples.filter(|sample| millis.contains(&sample.millis)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_rules_do_not_displace_the_samples_of_a_quiet_rule() {
        let samples = Samples::default();
        samples.push("acl", "quiet", Sample::default());
        for millis in 0..150 {
            for rule in 0..60 {
                samples.push("acl", &rule.to_string(), Sample { millis, ..Sample::default() });
            }
        }
        let count = |metric: &str| samples.find("acl", metric, 0..=u64::MAX).len();
        assert_eq!(count("quiet"), 1);
        assert_eq!((0..60).map(|rule| count(&rule.to_string())).sum::<usize>(), MAX_SAMPLES - 1);
        assert_eq!(samples.find("acl", "7", 149..=200).len(), 1);
    }
}
