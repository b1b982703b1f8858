//! The reason for a metric alarm's state, in AWS's words, which receivers of notifications parse.
//!
//! Source: notifications and alarm histories that users published.

use serde_json::{Value, json};

use super::state::State;
use turnpike_model::text::counted;
use turnpike_observe::clock::rfc3339;

/// Maximum number of points that a reason names.
const MAX_NAMED: usize = 5;
/// Maximum number of points in a reason's data, which AWS limits to 4,000 characters.
const MAX_IN_DATA: usize = 30;

/// The facts of one evaluation.
pub(super) struct Evaluation<'a> {
    pub(super) state: State,
    /// The time, the value and whether it breaches, for each evaluated point; newest first.
    pub(super) points: Vec<(i64, f64, bool)>,
    pub(super) periods: usize,
    /// `DatapointsToAlarm`, if the alarm sets it.
    pub(super) needed: Option<usize>,
    /// The comparison, such as `greater than`.
    pub(super) comparison: &'a str,
    pub(super) threshold: f64,
    /// Whether missing points count as breaching, if they count at all.
    pub(super) filled: Option<bool>,
}

impl Evaluation<'_> {
    /// The alarm's `StateReason`.
    pub(super) fn reason(&self) -> String {
        let (periods, received) = (self.periods, self.points.len());
        let (missing, rings) = (periods - received, self.state == State::Alarm);
        if self.state == State::InsufficientData {
            return format!("Insufficient Data: {} {} unknown.", points(missing), was(missing));
        }
        let deciding: Vec<_> = self.points.iter().filter(|point| point.2 == rings).collect();
        let count = deciding.len();
        let minimum = match self.needed.unwrap_or(periods) {
            needed if rings => needed,
            needed => periods + 1 - needed,
        };
        if count < minimum && self.filled == Some(rings) {
            let received = match received {
                0 => "no datapoints were".to_owned(),
                _ => format!("{} {}", points(received), was(received)),
            };
            return format!(
                "Threshold Crossed: {received} received for {} and {} {} treated as [{}Breaching].",
                counted(periods, "period"),
                counted(missing, "missing datapoint"),
                was(missing),
                if rings { "" } else { "Non" },
            );
        }
        let named = deciding.iter().take(MAX_NAMED);
        let named = named.map(|(time, value, _)| format!("{} ({})", java(*value), short(*time)));
        let named = named.collect::<Vec<_>>().join(", ");
        let (subject, transition) = match self.needed {
            None => (points(count), String::new()),
            Some(_) => (
                format!("{count} out of the last {periods} datapoints"),
                format!(
                    " (minimum {} for {} transition)",
                    points(minimum),
                    if rings { "OK -> ALARM" } else { "ALARM -> OK" }
                ),
            ),
        };
        let (not, comparison) = (if rings { "" } else { "not " }, self.comparison);
        let verdict =
            format!("{} {not}{comparison} the threshold ({})", was(count), java(self.threshold));
        if count <= MAX_NAMED {
            return format!("Threshold Crossed: {subject} [{named}] {verdict}{transition}.");
        }
        format!(
            "Threshold Crossed: {subject} {verdict}. The most recent datapoints which crossed the \
             threshold: [{named}]{transition}."
        )
    }

    /// The alarm's `StateReasonData`. `watched` has the members that describe the metric.
    pub(super) fn data(&self, now: i64, watched: [(&str, Value); 3]) -> String {
        let recent = &self.points[..self.points.len().min(MAX_IN_DATA)];
        let evaluated = recent.iter().map(|it| json!({"timestamp": long(it.0), "value": it.1}));
        let first = [
            ("version", json!("1.0")),
            ("queryDate", json!(long(now))),
            ("startDate", json!(recent.last().map(|oldest| long(oldest.0)))),
        ];
        let last = [
            ("recentDatapoints", recent.iter().rev().map(|it| it.1).collect::<Value>()),
            ("threshold", json!(self.threshold)),
            ("evaluatedDatapoints", evaluated.collect::<Value>()),
        ];
        let members = first.into_iter().chain(watched).chain(last);
        members.filter(|(_, value)| !value.is_null()).collect::<Value>().to_string()
    }
}

fn points(count: usize) -> String {
    counted(count, "datapoint")
}

fn was(count: usize) -> &'static str {
    if count == 1 { "was" } else { "were" }
}

/// Formats a number as Java does: `5.0`, `1.6E10`.
fn java(value: f64) -> String {
    if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        return format!("{value:?}");
    }
    let text = format!("{value:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

/// Formats a time as `31/12/26 06:38:00`.
fn short(seconds: i64) -> String {
    let text = rfc3339(seconds);
    format!("{}/{}/{} {}", &text[8..10], &text[5..7], &text[2..4], &text[11..19])
}

/// Formats a time as `2026-12-31T06:38:00.000+0000`.
pub(super) fn long(seconds: i64) -> String {
    rfc3339(seconds).replace('Z', ".000+0000")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_have_awss_words() {
        let (one, not) = ("[5.0 (02/01/70 00:01:00)] was", "[5.0 (02/01/70 00:01:00)] was not");
        let above = "greater than the threshold (1.6E10)";
        for (state, received, needed, filled, expected) in [
            (State::Alarm, 1, None, None, format!("1 datapoint {one} {above}.")),
            (State::Ok, 1, None, Some(false), format!("1 datapoint {not} {above}.")),
            (
                State::Ok,
                1,
                Some(1),
                None,
                format!(
                    "1 out of the last 1 datapoints {not} {above} (minimum 1 datapoint for ALARM \
                     -> OK transition)."
                ),
            ),
            (
                State::Ok,
                0,
                None,
                Some(false),
                "no datapoints were received for 1 period and 1 missing datapoint was treated as \
                 [NonBreaching]."
                    .to_owned(),
            ),
        ] {
            let evaluation = Evaluation {
                state,
                points: vec![(86_460, 5.0, state == State::Alarm); received],
                periods: 1,
                needed,
                comparison: "greater than",
                threshold: 1.6e10,
                filled,
            };
            assert_eq!(evaluation.reason(), format!("Threshold Crossed: {expected}"));
        }
    }
}
