//! The parts that pages are made of.

pub(crate) mod chart;
pub(crate) mod range;
mod table;

use maud::{Markup, html};
use serde_json::Value;

use crate::failure::Failure;
use crate::text::{Json, clipped};
use crate::visit::Visit;
use turnpike_observe::clock::parse_rfc3339;

pub(crate) use table::{Column, Listing, ROWS, list, more, table};
pub(crate) use turnpike_observe::clock::rfc3339 as stamp;

/// Maximum length of a name or a cell, in characters.
pub(crate) const SHORT: usize = 120;
/// Maximum length of a block of text, in characters.
const LONG: usize = 100_000;
/// Time before its end from which a certificate is marked, in days.
const EXPIRES_SOON: i64 = 30;
/// Seconds of a day.
pub(crate) const DAY: i64 = 86_400;

/// Somebody's text within a line.
pub(crate) fn short(text: &str) -> Markup {
    html! { @if text.is_empty() { span.muted { "–" } } @else { bdi { (clipped(text, SHORT)) } } }
}

/// Somebody's text that is worth several lines.
pub(crate) fn sentence(value: &Value) -> Markup {
    html! { bdi { (clipped(&value.text(""), 10 * SHORT)) } }
}

/// The reason of a rollout's decision: one sentence, with the statistics below it.
pub(crate) fn rollout_reason(decision: &Value) -> Markup {
    let reason = sentence(&decision["reason"]);
    match decision["summary"].is_string() {
        true => html! { (sentence(&decision["summary"])) br; small { (reason) } },
        false => reason,
    }
}

/// Somebody's text with its lines. It scrolls, also by keyboard.
pub(crate) fn block(text: &str) -> Markup {
    html! { pre tabindex="0" { (clipped(text, LONG)) } }
}

/// A text with a button that copies it.
pub(crate) fn copyable(text: &str) -> Markup {
    html! { span.copyable { code { (text) } button.small type="button" data-copy { "Copy" } } }
}

/// A word whose colour says how well things are.
pub(crate) fn badge(word: &str) -> Markup {
    let is_among = |words: &str| words.split(' ').any(|it| it.eq_ignore_ascii_case(word));
    let tone = match word.parse::<u16>() {
        Ok(..400) => "good",
        Ok(400..500) => "warn",
        Ok(_) => "bad",
        _ if is_among("ok active allowed issued available promoted serving added get") => "good",
        _ if is_among(
            "alarm down expired failed rolled-back removed delete explicitDeny worse",
        ) =>
        {
            "bad"
        }
        _ if is_among("paused drained inactive pending_validation changed implicitDeny") => "warn",
        _ if word.ends_with("_FAILED") || word.contains("ROLLBACK_") => "bad",
        _ if word.ends_with("_COMPLETE") || is_among("in_sync add") => "good",
        _ if is_among("drifted modified modify") => "warn",
        _ if is_among("remove") => "bad",
        _ if is_among("healthy published") => "good",
        _ if is_among("degraded draining unknown") => "warn",
        _ if is_among("unhealthy ejected suspended") => "bad",
        _ if is_among("critical failing") => "bad",
        _ if is_among("warning") => "warn",
        _ if is_among("allow") => "good",
        _ if is_among("count") => "warn",
        _ if is_among("block") => "bad",
        _ => "plain",
    };
    html! { @if !word.is_empty() { span.badge.(tone) { (clipped(word, SHORT)) } } }
}

/// Seconds since 1970 of a time in any of the services' forms: text, seconds or milliseconds.
pub(crate) fn seconds(time: &Value) -> Option<i64> {
    if let Some(number) = time.as_f64() {
        return Some(if number > 1e11 { number / 1e3 } else { number } as i64);
    }
    parse_rfc3339(&time.as_str()?.replace("+0000", "Z"))
}

/// A time, for people.
pub(crate) fn time(time: &Value) -> Markup {
    let Some(stamp) = seconds(time).map(stamp) else { return short("") };
    html! { time datetime=(stamp) { (stamp.replace('T', " ").replace('Z', " UTC")) } }
}

/// The day on which something ends, and how soon that is.
pub(crate) fn expiry(visit: &Visit, end: &Value) -> Markup {
    let Some(end) = seconds(end) else { return short("") };
    let (tone, words) = match (end - visit.host.now()).div_euclid(DAY) {
        ..0 => ("bad", "expired".to_owned()),
        0..2 => ("bad", "within two days".to_owned()),
        days => (if days < EXPIRES_SOON { "warn" } else { "good" }, format!("in {days} days")),
    };
    html! { time { (stamp(end)[..10]) } " " span.badge.(tone) { (words) } }
}

/// Labels with their values.
pub(crate) fn facts(all: &[(&str, Markup)]) -> Markup {
    html! { dl.facts { @for (label, value) in all { div { dt { (label) } dd { (value) } } } } }
}

/// The members of an object. Long values get a block.
pub(crate) fn pairs(object: &Value) -> Markup {
    html! {
        @for (name, value) in object.entries("") {
            @let text = value.text("");
            div.pair {
                code { (short(name)) } " "
                @if text.len() > SHORT || text.contains(['\n', '{']) { (block(&text)) }
                @else { (short(&text)) }
            }
        }
    }
}

/// Large figures with their labels.
pub(crate) fn tiles(all: &[(&str, String)]) -> Markup {
    html! { dl.tiles { @for (label, value) in all { div { dt { (label) } dd { (value) } } } } }
}

/// An empty state. The first sentence is its heading, and the others say what to do.
pub(crate) fn empty(advice: &str) -> Markup {
    let (heading, rest) = advice.split_at(advice.find(". ").map_or(advice.len(), |at| at + 1));
    html! { p.empty { b { (heading) } (rest) } }
}

/// The members of an object, or an empty state.
pub(crate) fn pairs_or(object: &Value, advice: &str) -> Markup {
    if object.entries("").is_empty() {
        empty(advice)
    } else {
        html! { div { (pairs(object)) } }
    }
}

/// An object's `name`, as a link if the object has an `href`.
pub(crate) fn named(it: &Value) -> Markup {
    let name = short(it.str("name"));
    html! { @if let Some(href) = it["href"].as_str() { a href=(href) { (name) } } @else { (name) } }
}

/// A failure, where its result would be.
pub(crate) fn problem(failure: &Failure) -> Markup {
    html! { p.note.bad { strong { (failure.title()) ". " } (clipped(&failure.message, 4000)) } }
}

/// Says that these nodes have not answered, if there are any.
pub(crate) fn silent(nodes: &Value) -> Markup {
    let nodes = nodes.text("");
    html! {
        @if !nodes.is_empty() {
            p.note.warn { "Results are incomplete: no response from node " (nodes) "." }
        }
    }
}

/// Shows the warning of a usage report, if the report has one.
pub(crate) fn incomplete(report: &Value) -> Option<Markup> {
    report["incomplete"].as_str().map(|warning| html! { p.note.warn { (warning) } })
}

/// A parameter of the address that people can set: name, label, and the choices if it is no text.
pub(crate) type Filter<'a> = (&'a str, &'a str, &'a [(&'a str, &'a str)]);

/// A form that sets parameters of the address. Others stay, but for the place in a list.
pub(crate) fn filters(visit: &Visit, all: &[Filter<'_>]) -> Markup {
    html! {
        form.filters action=(visit.path) {
            @for (name, value) in visit.parameters.entries("") {
                @if name != "from" && all.iter().all(|filter| filter.0 != name) {
                    input type="hidden" name=(name) value=(value.str(""));
                }
            }
            @for (name, label, choices) in all {
                @let given = visit.query(name);
                label {
                    span { (label) }
                    @if choices.is_empty() { input type="search" name=(name) value=(given); }
                    @else {
                        select name=(name) {
                            @for (value, label) in *choices {
                                option value=(value) selected[*value == given] { (label) }
                            }
                        }
                    }
                }
            }
            button { "Apply" }
        }
    }
}
