//! Charts of values over time, as SVG. Their labels are HTML, so they stay legible at any width.

use maud::{Markup, html};

use super::{DAY, short, stamp};
use crate::text::figure;

/// A chart of up to three series, which have the same periods.
pub(crate) struct Chart {
    /// What it shows, with the unit.
    pub(crate) title: String,
    /// The start of the first period, in seconds since 1970.
    pub(crate) start: i64,
    /// The length of a period, in seconds.
    pub(crate) period: i64,
    /// Whether the values are counts: they get bars and a total, others lines and a peak.
    pub(crate) counts: bool,
    /// Names, and the value of each period.
    pub(crate) series: Vec<(String, Vec<Option<f64>>)>,
}

impl Chart {
    /// Adds a count to the period of a time; of other values the highest stays.
    pub(crate) fn add(&mut self, series: usize, time: i64, value: f64) {
        let at = usize::try_from((time - self.start) / self.period).unwrap_or(usize::MAX);
        if let Some(known) = self.series[series].1.get_mut(at) {
            *known = Some(
                known.map_or(value, |it| if self.counts { it + value } else { it.max(value) }),
            );
        }
    }

    /// The chart with its legend, which says in words what matters most.
    pub(crate) fn render(&self) -> Markup {
        let periods = self.series.first().map_or(1, |(_, values)| values.len().max(1));
        let values = || self.series.iter().flat_map(|(_, values)| values).flatten().copied();
        let top = rounded_up(values().fold(0.0, f64::max));
        let least = values().fold(0.0, f64::min);
        let bottom = if least < 0.0 { -rounded_up(-least) } else { 0.0 };
        let height = |value: f64| 100.0 * (top - value) / (top - bottom);
        html! {
            figure.chart {
                figcaption { (short(&self.title)) }
                div.scale aria-hidden="true" {
                    @for mark in [top, (top + bottom) / 2.0, bottom] { span { (figure(mark)) } }
                }
                svg role="img" aria-label={ "Chart: " (self.title) } preserveAspectRatio="none"
                    viewBox={ "0 0 " (periods) " 100" } {
                    path.grid d={ "M0 0H" (periods) "M0 50H" (periods) "M0 100H" (periods) } {}
                    @for number in 0..self.series.len() {
                        path.{ "series" (number) }.bars[self.counts]
                            d=(self.path(number, &height)) {}
                    }
                    @for at in 0..periods { @if let Some(words) = self.told(at) {
                        rect x=(at) width="1" height="100" { title { (words) } }
                    } }
                }
                div.times aria-hidden="true" {
                    span { (self.time(0)) } span { (self.time(periods - 1)) " UTC" }
                }
                ul.legend { @for (number, (name, values)) in self.series.iter().enumerate() {
                    li.{ "series" (number) } { (short(name)) ": " (self.summary(values)) }
                } }
            }
        }
    }

    fn path(&self, number: usize, height: &dyn Fn(f64) -> f64) -> String {
        let (values, width) = (&self.series[number].1, 0.8 / self.series.len() as f64);
        let mut path = String::new();
        for (at, value) in values.iter().enumerate() {
            let Some(y) = value.map(height) else { continue };
            let (left, zero) = (at as f64 + 0.1 + width * number as f64, height(0.0));
            path += &match self.counts {
                true => format!("M{left:.2} {zero:.1}V{y:.1}h{width:.2}V{zero:.1}z"),
                false if at > 0 && values[at - 1].is_some() => format!("L{at}.5 {y:.1}"),
                false => format!("M{at} {y:.1}h.5"),
            };
        }
        path
    }

    /// The values of a period in words, if it has any.
    fn told(&self, at: usize) -> Option<String> {
        let all = self.series.iter();
        let all = all.filter_map(|(name, values)| {
            Some(format!("\n{name}: {}", figure((*values.get(at)?)?)))
        });
        Some(all.collect::<String>()).filter(|all| !all.is_empty()).map(|all| self.time(at) + &all)
    }

    fn time(&self, at: usize) -> String {
        let part = match self.period {
            DAY.. => 0..10,
            600.. => 5..16,
            _ => 11..16,
        };
        stamp(self.start + self.period * at as i64)[part].replace('T', " ")
    }

    fn summary(&self, values: &[Option<f64>]) -> String {
        let values = values.iter().flatten().copied();
        match self.counts {
            true => format!("{} total", figure(values.sum())),
            false => values
                .reduce(f64::max)
                .map_or("no data".to_owned(), |it| format!("peak {}", figure(it))),
        }
    }
}

/// A round number at or above a value, whose half is round too.
fn rounded_up(value: f64) -> f64 {
    if value <= 0.0 {
        return 2.0;
    }
    let step = 2.0 * 10_f64.powf(value.log10().floor());
    (value / step).ceil() * step
}
