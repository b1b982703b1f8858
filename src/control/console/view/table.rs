//! Tables, whose columns are data.

use maud::{Markup, html};
use serde_json::Value;

use super::{badge, empty, expiry, filters, short, time};
use crate::text::{Json, figure};
use crate::visit::Visit;

/// Number of rows on a page.
pub(crate) const ROWS: usize = 50;
/// Number of rows from which a list has a filter.
const FILTERED: usize = 3;

/// A column: its title, the path of its member in each row, and how that is shown.
#[derive(Clone, Copy)]
pub(crate) enum Column<'a> {
    Text(&'a str, &'a str),
    Id(&'a str, &'a str),
    Badge(&'a str, &'a str),
    Figure(&'a str, &'a str),
    Time(&'a str, &'a str),
    Expiry(&'a str, &'a str),
    /// With the template of an address.
    Link(&'a str, &'a str, &'a str),
    /// With the ID of a form, which is opened for the rows that have the member.
    Act(&'a str, &'a str, &'a str),
    /// With a function of the member.
    Shown(&'a str, &'a str, fn(&Value) -> Markup),
}

impl<'a> Column<'a> {
    fn title_and_member(self) -> (&'a str, &'a str) {
        match self {
            Self::Text(title, member)
            | Self::Id(title, member)
            | Self::Badge(title, member)
            | Self::Figure(title, member)
            | Self::Time(title, member)
            | Self::Expiry(title, member)
            | Self::Link(title, member, _)
            | Self::Act(title, member, _)
            | Self::Shown(title, member, _) => (title, member),
        }
    }

    fn searched(self, row: &Value) -> String {
        let value = row.at(self.title_and_member().1);
        // A cell that links to a resource is found by its name, not by its address.
        value.get("name").unwrap_or(value).text("").to_lowercase()
    }

    fn class(self) -> Option<&'static str> {
        match self {
            Self::Figure(..) => Some("figure"),
            Self::Act(..) => Some("act changes"),
            _ => None,
        }
    }

    fn cell(self, visit: &Visit, row: &Value) -> Markup {
        let (title, member) = self.title_and_member();
        let (value, text) = (row.at(member), row.text(member));
        match self {
            Self::Text(..) if value.is_boolean() => short(if value == true { "Yes" } else { "No" }),
            Self::Text(..) => short(&text),
            Self::Id(..) => html! { code { (short(&text)) } },
            Self::Badge(..) => badge(&text),
            Self::Figure(..) => short(&value.as_f64().map(figure).unwrap_or_default()),
            Self::Time(..) => time(value),
            Self::Expiry(..) => expiry(visit, value),
            Self::Link(.., to) => html! { a href=(visit.href_of(to, row)) { (short(&text)) } },
            Self::Act(..) if text.is_empty() => html! {},
            Self::Act(.., form) => html! {
                a.button.small href=(visit.with(&[("do", form), ("on", &text)])) {
                    (title) span.unseen { " " (short(&text)) }
                }
            },
            Self::Shown(.., show) => show(value),
        }
    }
}

/// All these rows, or the `advice` if there is none.
pub(crate) fn table(visit: &Visit, columns: &[Column<'_>], rows: &[Value], advice: &str) -> Markup {
    if rows.is_empty() {
        return empty(advice);
    }
    html! {
        div.scrolls tabindex="0" { table {
            thead { tr { @for column in columns {
                th scope="col" class=[column.class()] { span { (column.title_and_member().0) } }
            } } }
            tbody { @for row in rows { tr { @for column in columns {
                td class=[column.class()] data-title=(column.title_and_member().0) {
                    (column.cell(visit, row))
                }
            } } } }
        } }
    }
}

/// The main table of a page, sorted by its first column. See [`Listing`].
pub(crate) fn list(
    visit: &Visit,
    columns: &[Column<'_>],
    mut rows: Vec<Value>,
    advice: &str,
) -> Markup {
    rows.sort_by_cached_key(|row| columns[0].searched(row));
    Listing::new(visit, columns, rows).render(columns, advice)
}

/// The visible part of a list: filtered by the parameter `q`, and starting at the row `from`.
pub(crate) struct Listing<'v> {
    /// The visible rows.
    pub(crate) rows: Vec<Value>,
    visit: &'v Visit,
    from: usize,
    matching: usize,
    total: usize,
}

impl<'v> Listing<'v> {
    /// Selects the visible rows. The filter searches these columns.
    pub(crate) fn new(visit: &'v Visit, columns: &[Column<'_>], mut rows: Vec<Value>) -> Self {
        let (total, wanted) = (rows.len(), visit.query("q").trim().to_lowercase());
        rows.retain(|row| columns.iter().any(|column| column.searched(row).contains(&wanted)));
        let matching = rows.len();
        let from = visit.query("from").parse().ok().filter(|from| *from < matching).unwrap_or(0);
        let rows = rows.into_iter().skip(from).take(ROWS).collect();
        Self { rows, visit, from, matching, total }
    }

    /// The filter, the table and the links to other pages.
    pub(crate) fn render(&self, columns: &[Column<'_>], advice: &str) -> Markup {
        let Self { visit, from, matching, total, .. } = *self;
        let to = from + self.rows.len();
        let at = |row: usize| visit.with(&[("from", &row.to_string())]);
        let advice = if total == 0 { advice } else { "No results match this filter." };
        html! {
            @if total >= FILTERED || !visit.query("q").is_empty() {
                (filters(visit, &[("q", "Filter", &[])]))
            }
            (table(visit, columns, &self.rows, advice))
            @if matching > ROWS {
                p.pages {
                    span.muted { (from + 1) " to " (to) " of " (matching) }
                    @if from > 0 { a.button href=(at(from.saturating_sub(ROWS))) { "Previous" } }
                    @if to < matching { a.button href=(at(to)) { "Next" } }
                }
            }
        }
    }
}

/// The way through a list that its service divides into pages: `from` is the service's token.
pub(crate) fn more(visit: &Visit, next: &str) -> Markup {
    html! {
        p.pages {
            @if !visit.query("from").is_empty() {
                a.button href=(visit.with(&[("from", "")])) { "First page" }
            }
            @if !next.is_empty() { a.button href=(visit.with(&[("from", next)])) { "Next" } }
        }
    }
}
