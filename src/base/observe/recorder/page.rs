//! Writes the metrics page, on which the series of each metric are together.

use std::fmt::Write;
use std::sync::atomic::Ordering::Acquire;

use metrics_exporter_prometheus::formatting::{write_help_line, write_type_line};

use super::Format;
use super::values::{Reading, Series, Value};
use crate::metrics::{ALL, CPU, Kind, Metric};

/// Size at which a piece of the page is full, in bytes.
const PIECE: usize = 64 << 10;

/// A page whose series arrive in any order.
pub(super) struct Page {
    format: Format,
    /// One for each of [`ALL`].
    sections: Vec<Section>,
}

/// The series of one metric.
#[derive(Default)]
struct Section {
    full: Vec<String>,
    text: String,
    /// They become text only when they are sent.
    histograms: Vec<Reading>,
}

impl Page {
    pub(super) fn new(format: Format) -> Self {
        Self { format, sections: ALL.iter().map(|_| Section::default()).collect() }
    }

    /// Reads a series. With `is_zero`, a counter is shown as zero.
    pub(super) fn add(&mut self, series: &Series, is_zero: bool) {
        let Section { full, text, histograms } = &mut self.sections[series.metric];
        if text.is_empty() {
            *text = head(&ALL[series.metric], self.format);
        } else if text.len() >= PIECE {
            full.push(std::mem::replace(text, empty_piece()));
        }
        match &series.value {
            Value::Counter(count) => {
                let count = if is_zero { 0 } else { count.get() };
                text.extend([&*series.name, " ", itoa::Buffer::new().format(count), "\n"]);
            }
            Value::Gauge(bits) => {
                _ = writeln!(text, "{} {}", series.name, f64::from_bits(bits.load(Acquire)))
            }
            Value::Histogram(durations) => {
                histograms.push(durations.read(&series.name, self.format))
            }
        }
    }

    pub(super) fn finish(self, cpu_seconds: f64) -> impl Iterator<Item = String> {
        let end = if self.format == Format::OpenMetrics { "# EOF\n" } else { "" };
        let last = format!("{}{} {cpu_seconds}\n{end}", head(&CPU, self.format), CPU.name);
        self.sections
            .into_iter()
            .filter(|it| !it.text.is_empty())
            .flat_map(Section::pieces)
            .chain([last])
    }
}

impl Section {
    fn pieces(self) -> impl Iterator<Item = String> {
        let mut histograms = self.histograms.into_iter().peekable();
        let written = std::iter::from_fn(move || {
            let mut piece = histograms.peek().map(|_| empty_piece())?;
            while let Some(reading) = histograms.next_if(|_| piece.len() < PIECE) {
                reading.write(&mut piece);
            }
            Some(piece)
        });
        self.full.into_iter().chain([self.text]).chain(written)
    }
}

fn empty_piece() -> String {
    String::with_capacity(PIECE + PIECE / 8)
}

/// The lines above a metric's series.
fn head(Metric { name, kind, help, .. }: &Metric, format: Format) -> String {
    // OpenMetrics names a counter without the suffix of its samples.
    let name =
        name.strip_suffix("_total").filter(|_| format == Format::OpenMetrics).unwrap_or(name);
    let kind = match kind {
        Kind::Counter => "counter",
        Kind::Gauge => "gauge",
        Kind::Histogram => "histogram",
    };
    let mut text = String::new();
    write_help_line(&mut text, name, None, None, help);
    write_type_line(&mut text, name, None, None, kind);
    text
}
