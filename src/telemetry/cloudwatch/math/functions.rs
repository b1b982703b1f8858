//! The operators and functions of metric math. `None` says that the arguments don't fit.

use std::collections::{BTreeMap, BTreeSet};

use super::parser::Operator;
use super::value::Series;
use super::value::Value::{self, Array, Scalar, Single, Text};

/// Applies an operator. Where only one of two series has a value, the other's counts as 0.
pub(super) fn combine(left: &Value, right: &Value, operator: Operator) -> Option<Value> {
    let pair = |left: &Series, right: &Series, operator: &dyn Fn(f64, f64) -> f64| {
        let at = |series: &Series, time| series.points.get(time).copied().unwrap_or(0.0);
        let times: BTreeSet<&i64> = left.points.keys().chain(right.points.keys()).collect();
        left.with(times.into_iter().map(|time| (*time, operator(at(left, time), at(right, time)))))
    };
    match (left, right) {
        (_, Scalar(right)) => left.map(|left| operator(left, *right)),
        (Scalar(left), _) => right.map(|right| operator(*left, right)),
        (_, Single(right)) => left.each(|left| pair(left, right, &operator)),
        (Single(left), _) => {
            right.each(|right| pair(right, left, &|right, left| operator(left, right)))
        }
        _ => None,
    }
}

/// Calls a function. `blank` is a series without points that has the query's window.
pub(super) fn call(name: &str, arguments: &[Value], blank: &Series) -> Option<Value> {
    match (name, arguments) {
        ("ABS", [value]) => value.map(f64::abs),
        ("CEIL", [value]) => value.map(f64::ceil),
        ("FLOOR", [value]) => value.map(f64::floor),
        ("LOG", [value]) => value.map(f64::ln),
        ("LOG10", [value]) => value.map(f64::log10),
        ("SUM", [value]) => reduce(value, blank, |all| all.iter().sum()),
        ("AVG", [value]) => reduce(value, blank, mean),
        ("MIN", [value]) => {
            reduce(value, blank, |all| all.iter().copied().fold(f64::NAN, f64::min))
        }
        ("MAX", [value]) => {
            reduce(value, blank, |all| all.iter().copied().fold(f64::NAN, f64::max))
        }
        ("STDDEV", [value]) => reduce(value, blank, deviation),
        ("DATAPOINT_COUNT", [value]) => reduce(value, blank, |all| all.len() as f64),
        ("DIFF", [value]) => value.each(|series| steps(series, |_, change| change)),
        ("DIFF_TIME", [value]) => value.each(|series| steps(series, |seconds, _| seconds)),
        ("RATE", [value]) => value.each(|series| steps(series, |seconds, change| change / seconds)),
        ("RUNNING_SUM", [value]) => value.each(running_sum),
        ("FILL", [value, Text(how)]) if how == "REPEAT" || how == "LINEAR" => {
            value.each(|series| series.filled(|time| between(series, time, how == "LINEAR")))
        }
        ("FILL", [value, with @ (Scalar(_) | Single(_))]) => {
            value.each(|series| series.filled(|time| with.at(time)))
        }
        ("IF", [condition, yes, no @ ..]) if no.len() <= 1 => {
            choose(condition, yes, no.first(), blank)
        }
        ("PERIOD", [Single(series)]) => Some(Scalar(series.window.period as f64)),
        ("TIME_SERIES", [Scalar(value)]) => Some(Single(blank.filled(|_| Some(*value)))),
        ("METRIC_COUNT", [Array(all)]) => Some(Scalar(all.len() as f64)),
        ("FIRST", [Array(all)]) => Some(Single(all.first().unwrap_or(blank).clone())),
        ("LAST", [Array(all)]) => Some(Single(all.last().unwrap_or(blank).clone())),
        ("REMOVE_EMPTY", [Array(all)]) => {
            Some(Array(all.iter().filter(|it| !it.points.is_empty()).cloned().collect()))
        }
        _ => None,
    }
}

/// Makes a number of a series, or a series of an array.
fn reduce(value: &Value, blank: &Series, by: fn(&[f64]) -> f64) -> Option<Value> {
    let all = match value {
        Single(series) => {
            return Some(Scalar(by(&series.points.values().copied().collect::<Vec<_>>())));
        }
        Array(all) => all,
        Scalar(_) | Text(_) => return None,
    };
    let mut by_time: BTreeMap<i64, Vec<f64>> = BTreeMap::new();
    for (time, value) in all.iter().flat_map(|series| &series.points) {
        by_time.entry(*time).or_default().push(*value);
    }
    Some(Single(
        all.first().unwrap_or(blank).with(by_time.iter().map(|(time, values)| (*time, by(values)))),
    ))
}

fn mean(all: &[f64]) -> f64 {
    all.iter().sum::<f64>() / all.len() as f64
}

fn deviation(all: &[f64]) -> f64 {
    let middle = mean(all);
    mean(&all.iter().map(|value| (value - middle).powi(2)).collect::<Vec<_>>()).sqrt()
}

/// What `of` makes of the seconds and the change since the point before.
fn steps(series: &Series, of: Operator) -> Series {
    let pairs = series.points.iter().zip(series.points.iter().skip(1));
    series.with(pairs.map(|((earlier, before), (time, value))| {
        (*time, of((time - earlier) as f64, value - before))
    }))
}

fn running_sum(series: &Series) -> Series {
    series.with(series.points.iter().scan(0.0, |sum, (time, value)| {
        *sum += value;
        Some((*time, *sum))
    }))
}

/// The value in a gap: the last one, or that on the line to the next.
fn between(series: &Series, time: i64, is_linear: bool) -> Option<f64> {
    let (earlier, before) = series.points.range(..time).next_back()?;
    if !is_linear {
        return Some(*before);
    }
    let (later, after) = series.points.range(time..).next()?;
    Some(before + (after - before) * (time - earlier) as f64 / (later - earlier) as f64)
}

fn choose(condition: &Value, yes: &Value, no: Option<&Value>, blank: &Series) -> Option<Value> {
    if [condition, yes].into_iter().chain(no).any(|value| matches!(value, Array(_) | Text(_))) {
        return None;
    }
    let chosen = |(time, holds): (&i64, &f64)| {
        Some((*time, if *holds != 0.0 { yes.at(*time).unwrap_or(0.0) } else { no?.at(*time)? }))
    };
    match condition {
        Scalar(0.0) => Some(no.cloned().unwrap_or_else(|| Single(blank.clone()))),
        Scalar(_) => Some(yes.clone()),
        _ => condition.each(|series| series.with(series.points.iter().filter_map(chosen))),
    }
}
