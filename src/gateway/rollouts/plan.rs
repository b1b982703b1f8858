//! The plan of a rollout, and the text that describes one: the same settings in a command, a
//! document and a stage's tag.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::mirror_settings;
use crate::statistics::{Check, Criteria, Shifts, WIDE_TOLERANCE};
use turnpike_model::duration;
use turnpike_model::rest::Mirror;

/// Maximum number of steps.
const MAX_STEPS: usize = 50;
/// Maximum time for which a step is held: a week.
const MAX_HOLD: u64 = 7 * 24 * 60 * 60;
/// Maximum length of a webhook's address, and of a watched variable's name.
const MAX_TEXT: usize = 2048;
/// The setting for 4xx responses, and the value that turns their comparison off.
const CLIENT_ERRORS: &str = "max-client-error-rate";
const OFF: &str = "off";
/// A tolerance that no rate can exceed, in percentage points.
const UNLIMITED: f64 = 100.0;

/// The setting for the latency of successful responses, and its default in percent.
const SLOWDOWN: &str = "max-slowdown";
const DEFAULT_SLOWDOWN: f64 = 50.0;

/// The setting for the distribution of outcomes.
const SHIFT: &str = "max-outcome-shift";

/// How a canary is rolled out.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// The canary's shares of the requests in percent, each above the one before. After the last
    /// one it is promoted.
    pub steps: Vec<f64>,
    /// How long each share is held at least, in seconds.
    pub hold_seconds: u64,
    /// Interval between comparisons of both sides, in seconds.
    pub interval_seconds: u64,
    /// When the canary counts as worse than the base.
    pub criteria: Criteria,
    /// Variables of access logs that say that a request failed; the criteria have their tolerances
    /// in the same order.
    pub failure_fields: Vec<String>,
    /// What is done with a canary that is worse.
    pub on_failure: OnFailure,
    /// Address that is told of a promotion and of a rollback.
    pub webhook: Option<String>,
    /// Tolerated increase in the median latency of each route's successful responses, in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_slowdown: Option<f64>,
    /// Tolerated growth of any class of outcomes in percentage points, unless it is the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_outcome_shift: Option<f64>,
    /// The mirror step that precedes the first share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirror: Option<Box<Mirror>>,
}

/// What is done with a canary that is worse than the base.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    /// The base gets all requests again.
    Rollback,
    /// The canary keeps its share until somebody decides.
    Pause,
}

/// What is wrong with a plan.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum PlanError {
    /// There is no such setting.
    #[error(
        "unknown rollout setting {0}; the settings are steps, hold, interval, max-error-rate, \
         max-client-error-rate, max-integration-error-rate, max-p50, max-p90, max-p95, max-p99, \
         max-slowdown, max-outcome-shift, watch, min-requests, on-failure, webhook, mirror, \
         mirror-sample, mirror-methods, mirror-headers, mirror-values and mirror-ignore"
    )]
    Unknown(String),
    /// A setting has a value that it can't have.
    #[error("invalid value {value:?} for {name}: {why}")]
    Value {
        /// The setting.
        name: String,
        /// Its value.
        value: String,
        /// What is wanted.
        why: &'static str,
    },
    /// An option of the mirror step is set without the step.
    #[error("the mirror options require a mirror step; also set mirror to a duration, such as 5m")]
    NoMirror,
    /// A word is not a setting with a value.
    #[error("invalid setting {0:?}: expected name=value, such as steps=1/5/25/50")]
    Word(String),
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            steps: vec![1.0, 5.0, 25.0, 50.0],
            hold_seconds: 120,
            interval_seconds: 10,
            criteria: Criteria::default(),
            failure_fields: Vec::new(),
            on_failure: OnFailure::Rollback,
            webhook: None,
            max_slowdown: None,
            max_outcome_shift: None,
            mirror: None,
        }
    }
}

impl Plan {
    /// Reads a plan from settings and their values. Absent settings have their defaults. A plan always
    /// compares 5xx responses, and also the latency and 4xx responses: a lost route or a wrong
    /// authorizer shows only in those.
    pub fn of<'a>(
        settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, PlanError> {
        let (mut plan, mut has_slowdown) = (Self::default(), false);
        for (name, value) in settings {
            plan.set(name, value)?;
            has_slowdown |= name == SLOWDOWN;
        }
        if plan.mirror.as_ref().is_some_and(|mirror| mirror.seconds == 0) {
            return Err(PlanError::NoMirror);
        }
        let criteria = &mut plan.criteria;
        let client_errors = criteria.max_client_error_rate.unwrap_or(WIDE_TOLERANCE);
        criteria.max_client_error_rate.take_if(|tolerance| *tolerance >= UNLIMITED);
        if *criteria == (Criteria { min_requests: criteria.min_requests, ..Criteria::default() }) {
            criteria.max_error_rate = Some(0.0);
        }
        if !has_slowdown && [criteria.p50, criteria.p90, criteria.p95, criteria.p99] == [None; 4] {
            plan.max_slowdown = Some(DEFAULT_SLOWDOWN);
        }
        criteria.max_error_rate.get_or_insert(WIDE_TOLERANCE);
        criteria.max_client_error_rate = (client_errors < UNLIMITED).then_some(client_errors);
        Ok(plan)
    }

    /// Reads the value of a stage's tag, `steps=1/5/25/50 hold=2m max-error-rate=+0.5`.
    pub fn of_tag(text: &str) -> Result<Self, PlanError> {
        let words = text.split_ascii_whitespace();
        let settings = words
            .map(|word| word.split_once('=').ok_or_else(|| PlanError::Word(word.to_owned())))
            .collect::<Result<Vec<_>, _>>()?;
        Self::of(settings)
    }

    /// The comparisons that are made for each route.
    pub(crate) fn checks(&self) -> Vec<Check> {
        Check::all(&self.criteria, self.max_slowdown)
    }

    /// The comparisons of classes of outcomes.
    pub(crate) fn shifts(&self) -> Shifts<'_> {
        let tolerance = self.max_outcome_shift.unwrap_or(WIDE_TOLERANCE);
        Shifts { criteria: &self.criteria, slowdown: self.max_slowdown, tolerance }
    }

    /// The plan with wide tolerances, for comparisons that ordinary variation could otherwise decide.
    pub(crate) fn widened(&self) -> Self {
        Self {
            criteria: self.criteria.widened(WIDE_TOLERANCE, DEFAULT_SLOWDOWN),
            max_slowdown: self.max_slowdown.map(|it| it.max(DEFAULT_SLOWDOWN)),
            max_outcome_shift: self.max_outcome_shift.filter(|it| *it > WIDE_TOLERANCE),
            ..self.clone()
        }
    }

    /// Interval between comparisons: a short step is looked at when it ends.
    pub(crate) fn interval(&self) -> Duration {
        let mirror = self.mirror.as_ref().map_or(u64::MAX, |mirror| mirror.seconds);
        Duration::from_secs(self.interval_seconds.min(self.hold_seconds).min(mirror).max(1))
    }

    /// The share after `percent`, unless the canary is promoted then.
    pub(crate) fn step_after(&self, percent: f64) -> Option<f64> {
        self.steps.iter().copied().find(|step| *step > percent)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), PlanError> {
        let refused =
            |why| PlanError::Value { name: name.to_owned(), value: value.to_owned(), why };
        let tolerance = || tolerance(value).map(Some).map_err(refused);
        let criteria = &mut self.criteria;
        match name {
            "steps" => self.steps = steps(value).map_err(refused)?,
            "hold" => self.hold_seconds = seconds(value).map_err(refused)?,
            "interval" => self.interval_seconds = seconds(value).map_err(refused)?,
            "max-error-rate" => criteria.max_error_rate = tolerance()?,
            CLIENT_ERRORS if value == OFF => criteria.max_client_error_rate = Some(UNLIMITED),
            CLIENT_ERRORS => criteria.max_client_error_rate = tolerance()?,
            "max-integration-error-rate" => criteria.max_integration_error_rate = tolerance()?,
            SLOWDOWN if value == OFF => self.max_slowdown = None,
            SLOWDOWN => self.max_slowdown = tolerance()?,
            SHIFT if value == OFF => self.max_outcome_shift = Some(UNLIMITED),
            SHIFT => self.max_outcome_shift = tolerance()?.filter(|it| *it != WIDE_TOLERANCE),
            "max-p50" => criteria.p50 = tolerance()?,
            "max-p90" => criteria.p90 = tolerance()?,
            "max-p95" => criteria.p95 = tolerance()?,
            "max-p99" => criteria.p99 = tolerance()?,
            "watch" => {
                for one in value.split(',') {
                    let (field, tolerance) = watched(one.trim()).map_err(refused)?;
                    let place = criteria.max_counted.get_mut(self.failure_fields.len());
                    *place.ok_or(refused("at most 8 variables can be watched"))? = Some(tolerance);
                    self.failure_fields.push(field);
                }
            }
            "min-requests" => {
                let count = value.parse().ok().filter(|count| *count > 0);
                criteria.min_requests = count.ok_or(refused("expected a number greater than 0"))?;
            }
            "on-failure" => {
                self.on_failure = match value {
                    "rollback" => OnFailure::Rollback,
                    "pause" => OnFailure::Pause,
                    _ => return Err(refused("expected rollback or pause")),
                }
            }
            "webhook" => {
                let is_address = value.starts_with("https://") || value.starts_with("http://");
                if !is_address || value.len() > MAX_TEXT || value.contains(char::is_whitespace) {
                    return Err(refused("expected a URL that starts with https:// or http://"));
                }
                self.webhook = Some(value.to_owned());
            }
            "mirror" => {
                self.mirror.get_or_insert_default().seconds = seconds(value).map_err(refused)?;
            }
            _ => mirror_settings::set(self.mirror.get_or_insert_default(), name, value)
                .ok_or_else(|| PlanError::Unknown(name.to_owned()))?
                .map_err(refused)?,
        }
        Ok(())
    }
}

/// Reads the shares of steps, `1,5,25,50`; in tags, which can't have commas, `1/5/25/50`.
fn steps(text: &str) -> Result<Vec<f64>, &'static str> {
    const WANTED: &str = "expected increasing percentages, each greater than 0 and at most 100";
    let steps: Option<Vec<f64>> =
        text.split([',', '/']).map(|step| step.trim().trim_end_matches('%').parse().ok()).collect();
    let steps = steps.ok_or(WANTED)?;
    let is_rising = steps.iter().zip(steps.iter().skip(1)).all(|(one, next)| one < next);
    let is_in_range = steps.iter().all(|step| *step > 0.0 && *step <= 100.0);
    match is_rising && is_in_range {
        true if steps.len() > MAX_STEPS => Err("at most 50 steps are allowed"),
        true => Ok(steps),
        false => Err(WANTED),
    }
}

/// Reads a time: `90`, `90s`, `2m`, `1h30m`.
fn seconds(text: &str) -> Result<u64, &'static str> {
    duration::seconds(text)
        .filter(|seconds| (1..=MAX_HOLD).contains(seconds))
        .ok_or("expected a duration from 1s to 7d, such as 90s, 2m or 1h30m")
}

/// Reads by how much the canary's figure may be above the base's, `+0.5%` or `0.5`.
fn tolerance(text: &str) -> Result<f64, &'static str> {
    let number = text.trim_start_matches('+').trim_end_matches('%').parse::<f64>();
    number
        .ok()
        .filter(|number| (0.0..=10_000.0).contains(number))
        .ok_or("expected the tolerated increase over the base, such as +0.5%")
}

/// Reads a variable and its tolerance, `$context.error.responseType:+0.1%`. Tags can't have dollar
/// signs.
fn watched(text: &str) -> Result<(String, f64), &'static str> {
    let (field, excess) = text.rsplit_once(':').unwrap_or((text, "0"));
    let field = field.strip_prefix('$').unwrap_or(field);
    let legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    if !field.starts_with("context.") || !field.bytes().all(legal) || field.len() > MAX_TEXT {
        return Err("expected an access log variable and a tolerance, such as \
            $context.error.responseType:+0.1%");
    }
    Ok((format!("${field}"), tolerance(excess)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_says_a_plan() {
        let plan = Plan::of_tag(
            "steps=0.01/5/100 hold=1h30m interval=5s max-error-rate=+0.5 max-p99=20% \
             watch=context.authorizer.failed:+1 min-requests=50 on-failure=pause \
             webhook=https://example.com/a",
        );
        let plan = plan.expect("a plan");
        assert_eq!(plan.steps, [0.01, 5.0, 100.0]);
        assert_eq!((plan.hold_seconds, plan.interval_seconds), (5400, 5));
        assert_eq!(plan.criteria.max_error_rate, Some(0.5));
        assert_eq!(plan.criteria.p99, Some(20.0));
        assert_eq!(plan.failure_fields, ["$context.authorizer.failed"]);
        assert_eq!(plan.criteria.max_counted[..2], [Some(1.0), None]);
        assert_eq!(plan.criteria.min_requests, 50);
        assert_eq!(plan.on_failure, OnFailure::Pause);
        assert_eq!(plan.webhook.as_deref(), Some("https://example.com/a"));
    }

    #[test]
    fn error_rates_are_compared_by_default() {
        for (settings, server_errors, client_errors) in [
            (&[][..], Some(0.0), Some(10.0)),
            (&[("max-p99", "0")], Some(10.0), Some(10.0)),
            (&[("watch", "context.a:1, context.b")], Some(10.0), Some(10.0)),
            (&[("max-error-rate", "1")], Some(1.0), Some(10.0)),
            (&[(CLIENT_ERRORS, "1")], Some(10.0), Some(1.0)),
            (&[(CLIENT_ERRORS, "off")], Some(0.0), None),
            (&[(CLIENT_ERRORS, "+100%")], Some(0.0), None),
        ] {
            let criteria = Plan::of(settings.iter().copied()).expect("a plan").criteria;
            let found = (criteria.max_error_rate, criteria.max_client_error_rate);
            assert_eq!(found, (server_errors, client_errors), "{settings:?}");
        }
    }

    #[test]
    fn what_is_wrong_with_a_plan_is_told() {
        for (text, expected) in [
            ("steps=5/1", "invalid value \"5/1\" for steps: expected increasing percentages"),
            ("steps=", "invalid value \"\" for steps"),
            ("steps=0/1", "invalid value \"0/1\" for steps"),
            ("steps=1/101", "invalid value \"1/101\" for steps"),
            ("steps=NaN", "invalid value \"NaN\" for steps"),
            ("hold=0", "invalid value \"0\" for hold: expected a duration from 1s to 7d"),
            ("hold=8d", "invalid value \"8d\" for hold"),
            ("hold=2x", "invalid value \"2x\" for hold"),
            ("hold=99999999999999999999d", "invalid value \"99999999999999999999d\" for hold"),
            ("hold=9999999999999999999d", "invalid value \"9999999999999999999d\" for hold"),
            ("max-error-rate=-1", "invalid value \"-1\" for max-error-rate"),
            ("min-requests=0", "invalid value \"0\" for min-requests"),
            ("watch=status", "invalid value \"status\" for watch: expected an access log variable"),
            (
                "on-failure=stop",
                "invalid value \"stop\" for on-failure: expected rollback or pause",
            ),
            ("webhook=ftp://x", "invalid value \"ftp://x\" for webhook"),
            ("mirror=0", "invalid value \"0\" for mirror"),
            ("mirror-sample=5", "the mirror options require a mirror step"),
            ("mirror=1m mirror-sample=0", "invalid value \"0\" for mirror-sample"),
            ("mirror=1m mirror-methods=ANY", "invalid value \"ANY\" for mirror-methods"),
            ("mirror=1m mirror-headers=a:b", "invalid value \"a:b\" for mirror-headers"),
            ("mirror=1m mirror-ignore=", "invalid value \"\" for mirror-ignore"),
            ("speed=1", "unknown rollout setting speed"),
            ("steps", "invalid setting \"steps\""),
        ] {
            let told = Plan::of_tag(text).expect_err(text).to_string();
            assert!(told.starts_with(expected), "{text}: {told}");
        }
        let many = ["watch=context.status"; 9].join(" ");
        assert!(Plan::of_tag(&many).is_err());
    }

    #[test]
    fn the_next_share_is_above_the_present_one() {
        let plan = Plan { steps: vec![1.0, 5.0, 25.0], ..Plan::default() };
        for (percent, next) in
            [(0.0, Some(1.0)), (1.0, Some(5.0)), (10.0, Some(25.0)), (25.0, None)]
        {
            assert_eq!(plan.step_after(percent), next, "{percent}");
        }
    }
}
