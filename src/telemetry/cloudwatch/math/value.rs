//! What expressions of metric math compute with.

use std::collections::BTreeMap;

use crate::metric::Window;

/// Numbers over time.
#[derive(Clone, Debug)]
pub struct Series {
    /// Its name for people.
    pub label: String,
    /// Finite numbers by the starts of their periods, in seconds since 1970.
    pub points: BTreeMap<i64, f64>,
    pub(crate) window: Window,
}

impl Series {
    pub(crate) fn blank(label: String, window: Window) -> Self {
        Self { label, points: BTreeMap::new(), window }
    }

    /// The same with other points. What is no number, as after a division by zero, is left out.
    pub(crate) fn with(&self, points: impl Iterator<Item = (i64, f64)>) -> Self {
        let points = points.filter(|(_, value)| value.is_finite()).collect();
        Self { label: self.label.clone(), points, window: self.window }
    }

    /// The same with values for the periods that have none.
    pub(crate) fn filled(&self, gap: impl Fn(i64) -> Option<f64>) -> Self {
        self.with(self.window.times().filter_map(|time| {
            Some((time, self.points.get(&time).copied().or_else(|| gap(time))?))
        }))
    }
}

/// The result of an expression.
#[derive(Clone, Debug)]
pub(crate) enum Value {
    Scalar(f64),
    Text(String),
    Single(Series),
    Array(Vec<Series>),
}

impl Value {
    /// Its series; none for a number or a text.
    pub(crate) fn series(&self) -> &[Series] {
        match self {
            Self::Single(series) => std::slice::from_ref(series),
            Self::Array(all) => all,
            Self::Scalar(_) | Self::Text(_) => &[],
        }
    }

    /// Changes each of its series.
    pub(super) fn each(&self, change: impl Fn(&Series) -> Series) -> Option<Self> {
        match self {
            Self::Single(series) => Some(Self::Single(change(series))),
            Self::Array(all) => Some(Self::Array(all.iter().map(change).collect())),
            Self::Scalar(_) | Self::Text(_) => None,
        }
    }

    /// Changes each of its numbers.
    pub(super) fn map(&self, change: impl Fn(f64) -> f64) -> Option<Self> {
        match self {
            Self::Scalar(value) => Some(Self::Scalar(change(*value))),
            _ => self.each(|series| {
                series.with(series.points.iter().map(|(time, value)| (*time, change(*value))))
            }),
        }
    }

    /// Its number at a time.
    pub(super) fn at(&self, time: i64) -> Option<f64> {
        match self {
            Self::Scalar(value) => Some(*value),
            _ => self.series().first()?.points.get(&time).copied(),
        }
    }
}
