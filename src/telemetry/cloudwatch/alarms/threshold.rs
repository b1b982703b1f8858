//! The condition of a metric alarm, and the state that follows from its points.
//!
//! Source: "Configuring how CloudWatch alarms treat missing data" in CloudWatch's user guide.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::reason::Evaluation;
use super::state::State;
use crate::error::{Error, ensure};
use crate::math::Series;
use crate::metric::{DAY, Dimension, HOUR, MINUTE, Metric};
use crate::query::{MetricStat, Queries, Query};
use crate::summary::Statistic;

/// Number of older periods whose values stand in for missing ones.
const OLDER: i64 = 2;
/// Maximum number of an alarm's queries.
const MAX_QUERIES: usize = 20;

/// The members of `PutMetricAlarm` that say when the alarm rings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Threshold {
    namespace: Option<String>,
    metric_name: Option<String>,
    #[serde(default)]
    dimensions: Vec<Dimension>,
    statistic: Option<String>,
    extended_statistic: Option<String>,
    period: Option<i64>,
    unit: Option<String>,
    metrics: Option<Vec<Query>>,
    evaluation_periods: u16,
    datapoints_to_alarm: Option<u16>,
    threshold: f64,
    comparison_operator: Comparison,
    treat_missing_data: Option<Missing>,
    evaluate_low_sample_count_percentile: Option<FewSamples>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum Comparison {
    #[serde(rename = "GreaterThanOrEqualToThreshold")]
    AtLeast,
    #[serde(rename = "GreaterThanThreshold")]
    Above,
    #[serde(rename = "LessThanThreshold")]
    Below,
    #[serde(rename = "LessThanOrEqualToThreshold")]
    AtMost,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Missing {
    #[serde(rename = "missing")]
    Unknown,
    Ignore,
    Breaching,
    NotBreaching,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum FewSamples {
    Evaluate,
    Ignore,
}

impl Threshold {
    /// The one statistic that it watches, unless it has queries.
    pub fn watched(&self) -> Option<MetricStat> {
        let (namespace, metric_name) = self.namespace.clone().zip(self.metric_name.clone())?;
        Some(MetricStat {
            metric: Metric { namespace, metric_name, dimensions: self.dimensions.clone() },
            period: self.period?,
            stat: self.statistic.clone().xor(self.extended_statistic.clone())?,
            unit: self.unit.clone(),
        })
    }

    /// Refuses what could never be evaluated.
    pub(super) fn check(&self, now: i64) -> Result<(), Error> {
        ensure(
            (1..=self.evaluation_periods).contains(&self.needed()),
            "DatapointsToAlarm must be between 1 and EvaluationPeriods.",
        )?;
        let results = self.queries(now)?.try_out()?;
        ensure(
            self.watched().is_some() || results.len() == 1,
            "Exactly one element of the metrics list should return data.",
        )
    }

    fn needed(&self) -> u16 {
        self.datapoints_to_alarm.unwrap_or(self.evaluation_periods)
    }

    /// The number of samples from which on a percentile counts, if the alarm minds that.
    fn fewest_samples(&self) -> Option<f64> {
        self.evaluate_low_sample_count_percentile.filter(|few| *few == FewSamples::Ignore)?;
        let Ok(Statistic::Percentile(percent)) = Statistic::parse(&self.watched()?.stat) else {
            return None;
        };
        Some(1000.0 / percent.min(100.0 - percent)).filter(|samples| samples.is_finite())
    }

    /// What to ask for, up to the last whole minute: the values, and perhaps their numbers of samples.
    pub(super) fn queries(&self, now: i64) -> Result<Queries, Error> {
        let query = |id: &str, stat| Query {
            id: id.to_owned(),
            metric_stat: Some(stat),
            ..Query::default()
        };
        let queries = match (self.watched(), self.metrics.as_deref().unwrap_or_default()) {
            (Some(stat), []) => {
                let samples = self.fewest_samples().map(|_| {
                    query("samples", MetricStat { stat: "SampleCount".to_owned(), ..stat.clone() })
                });
                [query("values", stat)].into_iter().chain(samples).collect()
            }
            (None, queries) if (1..=MAX_QUERIES).contains(&queries.len()) => queries.to_vec(),
            _ => {
                return Err(Error::Invalid(format!(
                    "Specify either a single metric (Namespace, MetricName, Period and one \
                     statistic) or a Metrics list of 1 to {MAX_QUERIES} queries."
                )));
            }
        };
        let (period, periods) =
            (Queries::period(&queries).clamp(1, 8 * DAY), i64::from(self.evaluation_periods));
        let longest = if period < HOUR { DAY } else { 7 * DAY };
        ensure(
            period * periods <= longest,
            format_args!("EvaluationPeriods * Period must be <= {longest}."),
        )?;
        let end = now - now % MINUTE;
        // Long periods get no older ones whose minutes are gone.
        let older = OLDER.min(7 * DAY / period);
        Queries::new(queries, (end - (periods + older) * period, end), now)
    }

    /// The state, its reason and the reason's data, by the results of its queries; `None` keeps the state.
    pub(super) fn judge(
        &self,
        results: &[(String, Series)],
        now: i64,
    ) -> Option<(State, String, String)> {
        let ((_, series), periods) = (results.first()?, self.evaluation_periods.into());
        if let Some((fewest, (_, samples))) = self.fewest_samples().zip(results.get(1))
            && samples.points.values().rev().take(periods).any(|samples| *samples < fewest)
        {
            return None;
        }
        let (breaches, words): (fn(&f64, &f64) -> bool, _) = match self.comparison_operator {
            Comparison::AtLeast => (f64::ge, "greater than or equal to"),
            Comparison::Above => (f64::gt, "greater than"),
            Comparison::Below => (f64::lt, "less than"),
            Comparison::AtMost => (f64::le, "less than or equal to"),
        };
        let points: Vec<_> = series
            .window
            .times()
            .map(|time| Some(breaches(series.points.get(&time)?, &self.threshold)))
            .collect();
        let state = decide(
            &points,
            self.needed().into(),
            periods,
            self.treat_missing_data.unwrap_or(Missing::Unknown),
        )?;
        let newest = series.points.iter().rev().take(periods);
        let newest = newest.map(|(time, value)| (*time, *value, breaches(value, &self.threshold)));
        let evaluation = Evaluation {
            state,
            points: newest.collect(),
            periods,
            needed: self.datapoints_to_alarm.map(usize::from),
            comparison: words,
            threshold: self.threshold,
            filled: match self.treat_missing_data {
                Some(Missing::Breaching) => Some(true),
                Some(Missing::NotBreaching) => Some(false),
                _ => None,
            },
        };
        let watched = [
            ("unit", json!(self.unit)),
            ("statistic", json!(self.watched().map(|it| it.stat))),
            ("period", json!(series.window.period)),
        ];
        Some((state, evaluation.reason(), evaluation.data(now, watched)))
    }
}

/// The state by whether each period breaches, the newest last, if `needed` of `periods` must.
fn decide(
    points: &[Option<bool>],
    needed: usize,
    periods: usize,
    missing: Missing,
) -> Option<State> {
    let real: Vec<bool> = points.iter().rev().flatten().take(periods).copied().collect();
    let breaching = real.iter().filter(|breaches| **breaches).count();
    let filled = if missing == Missing::Breaching { periods - real.len() } else { 0 };
    let oldest_age = points.iter().skip_while(|point| point.is_none()).count();
    match missing {
        _ if breaching + filled >= needed => Some(State::Alarm),
        _ if breaching < real.len() => Some(State::Ok),
        Missing::Breaching | Missing::NotBreaching => Some(State::Ok),
        Missing::Ignore => None,
        // All that is known breaches, and has had the time to get better.
        Missing::Unknown if oldest_age >= needed => Some(State::Alarm),
        Missing::Unknown => Some(State::InsufficientData),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// States by their first letters for missing, ignore, breaching and notBreaching; `=` keeps one.
    #[test]
    fn missing_data_is_treated_as_in_awss_tables() {
        for (needed, points, expected) in [
            (3, "0-X-X", "OOOO"),
            (3, "0----", "OOOO"),
            (3, "-----", "I=AO"),
            (3, "0XX-X", "AAAA"),
            (3, "----X", "I=AO"),
            (3, "X----", "A=AO"),
            (2, "0-X-X", "AAAA"),
            (2, "00X0X", "AAAA"),
            (2, "0-X--", "OOAO"),
            (2, "----0", "OOAO"),
            (2, "----X", "I=AO"),
        ] {
            let known: Vec<_> =
                points.chars().map(|point| (point != '-').then_some(point == 'X')).collect();
            let states =
                [Missing::Unknown, Missing::Ignore, Missing::Breaching, Missing::NotBreaching].map(
                    |missing| {
                        decide(&known, needed, 3, missing).map_or("=", |state| &state.as_str()[..1])
                    },
                );
            assert_eq!(states.concat(), expected, "{needed} of {points}");
        }
    }
}
