//! The chart of requests or units by day, and the same numbers as a table.

use maud::{Markup, html};
use time::Date;

use super::view::{counted, number};
use turnpike_model::rest::Measure;
use turnpike_model::text::capitalized;

/// The width of a day and the height of the chart, in the SVG's own units.
const DAY_WIDTH: usize = 10;
const HEIGHT: u64 = 100;

/// Renders one bar per day. The labels are HTML, so they keep their size when the bars shrink.
pub(super) fn by_day(days: &[(Date, u64)], measure: Measure) -> Markup {
    let (Some((first, _)), Some((last, _))) = (days.first(), days.last()) else { return html! {} };
    let peak = days.iter().map(|(_, count)| *count).max().unwrap_or_default();
    let total = counted(days.iter().map(|(_, count)| count).sum(), measure.noun());
    let summary = format!("{total} in the last {} days", days.len());
    html! {
        figure .chart {
            figcaption { span { (summary) } span { "Busiest day: " (number(peak)) } }
            svg role="img" aria-label={ "Bar chart of " (summary) } preserveAspectRatio="none"
                viewBox={ "0 0 " (days.len() * DAY_WIDTH) " " (HEIGHT) } {
                @for (index, (day, count)) in days.iter().enumerate() {
                    @let height = bar_height(*count, peak);
                    rect .empty[*count == 0] x=(index * DAY_WIDTH + 1) y=(HEIGHT - height)
                        width=(DAY_WIDTH - 2) height=(height) {
                        title { (day) ": " (counted(*count, measure.noun())) }
                    }
                }
            }
            .axis aria-hidden="true" { span { (first) } span { (last) } }
        }
        details .by-day {
            summary { "Show as a table" }
            table {
                thead { tr { th scope="col" { "Day (UTC)" } th scope="col" { (capitalized(measure.as_str())) } } }
                tbody {
                    @for (day, count) in days.iter().rev() {
                        tr { td { (day) } td { (number(*count)) } }
                    }
                }
            }
        }
    }
}

/// A day without requests keeps a thin line, and any other day is taller than that line.
fn bar_height(count: u64, peak: u64) -> u64 {
    if count == 0 { 1 } else { (count.saturating_mul(HEIGHT) / peak).max(3) }
}
