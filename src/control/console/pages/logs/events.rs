//! Log events as a table: JSON fields get columns, statuses a color, and request IDs a link.

use crate::pages::prelude::*;

/// Length from which an event is folded, in bytes.
const FOLDED: usize = 300;
/// Maximum length that is shown of an event, in characters. A longer event is not parsed.
const MAX_SHOWN: usize = 20_000;
/// Maximum number of columns for JSON fields. The folded event has all fields.
const MAX_COLUMNS: usize = 8;

/// The table of these events.
pub(super) fn table(events: &[Value]) -> Markup {
    let objects: Vec<_> = events.iter().map(|event| object(event.str("message"))).collect();
    let columns = columns(&objects);
    html! {
        div.scrolls tabindex="0" { table.events {
            thead { tr {
                th scope="col" { "Time (UTC), newest first" }
                @for column in &columns { th scope="col" { (text::clipped(column, 40)) } }
                th scope="col" { @if columns.is_empty() { "Message" } @else { "Event" } }
            } }
            tbody { @for (event, object) in events.iter().zip(&objects) { tr {
                td data-title="Time" { (time(event["timestamp"].as_i64().unwrap_or_default())) }
                @if columns.is_empty() || object.is_null() {
                    td data-title="Message" colspan=(columns.len() + 1) {
                        (message(event.str("message").trim_end()))
                    }
                } @else {
                    @for column in &columns {
                        td data-title=(text::clipped(column, 40)) {
                            (field(column, &object[*column].text("")))
                        }
                    }
                    td.whole data-title="Event" {
                        details { summary { "JSON" } (block(&format!("{object:#}"))) }
                    }
                }
            } } }
        } }
    }
}

/// The JSON object that a message consists of, or null.
fn object(message: &str) -> Value {
    let parsed = (message.len() <= MAX_SHOWN).then(|| message.parse::<Value>().ok());
    parsed.flatten().filter(Value::is_object).unwrap_or_default()
}

/// The first fields in the order of the events. Statuses and request IDs are always among them.
fn columns(objects: &[Value]) -> Vec<&str> {
    let mut names: Vec<&str> = Vec::new();
    for (name, _) in objects.iter().flat_map(|object| object.entries("")) {
        if names.contains(&name.as_str()) {
            continue;
        }
        if names.len() == MAX_COLUMNS {
            let replaced = names.iter().rposition(|known| !is_essential(known));
            let Some(replaced) = replaced.filter(|_| is_essential(name)) else { continue };
            names.remove(replaced);
        }
        names.push(name);
    }
    names
}

fn is_essential(name: &str) -> bool {
    ["status", "statusCode", "requestId", "request_id"]
        .iter()
        .any(|it| name.eq_ignore_ascii_case(it))
}

fn field(name: &str, value: &str) -> Markup {
    match name.to_ascii_lowercase().contains("status") && is_status(value) {
        true => view::badge(value),
        false => html! { bdi { (linked(&text::clipped(value, view::SHORT), true)) } },
    }
}

fn time(millis: i64) -> Markup {
    let stamp = view::stamp(millis.div_euclid(1000));
    let stamp = stamp.replace('Z', &format!(".{:03}", millis.rem_euclid(1000)));
    html! { time datetime={ (stamp) "Z" } { (stamp.replace('T', " ")) } }
}

fn message(whole: &str) -> Markup {
    if whole.len() <= FOLDED {
        return html! { div.line { (line(&text::clipped(whole, FOLDED))) } };
    }
    // A summary must not contain links.
    html! { details { summary.line { (text::clipped(whole, FOLDED)) } (block(whole)) } }
}

fn block(text: &str) -> Markup {
    html! { pre tabindex="0" { (linked(&text::clipped(text, MAX_SHOWN), false)) } }
}

/// A line of text. A number is a status if it follows the word "status", a path or a request line.
fn line(text: &str) -> Markup {
    let words: Vec<_> = text.split(' ').collect();
    let precedes_status = |word: &str| {
        word.starts_with('/')
            || word.starts_with("HTTP/")
            || word.to_ascii_lowercase().trim_end_matches(':') == "status"
    };
    html! {
        @for (at, word) in words.iter().enumerate() {
            @if at > 0 { " " }
            @let number = word.trim_end_matches([',', '.']);
            @if at > 0 && is_status(number) && precedes_status(words[at - 1]) {
                (view::badge(number)) (word[number.len()..])
            } @else { (linked(word, true)) }
        }
    }
}

fn is_status(word: &str) -> bool {
    word.len() == 3 && word.parse().is_ok_and(|status: u16| (100..600).contains(&status))
}

/// Text in which each request ID is a link to the request's trace.
fn linked(text: &str, shortens: bool) -> Markup {
    let (mut parts, mut done, mut at) = (Vec::new(), 0, 0);
    let bytes = text.as_bytes();
    let is_word = |at: usize| bytes.get(at).is_some_and(u8::is_ascii_alphanumeric);
    while at < bytes.len() {
        let length = (at == 0 || !is_word(at - 1)).then(|| id_length(&bytes[at..])).flatten();
        match length.filter(|length| !is_word(at + length)) {
            Some(length) => {
                parts.push((&text[done..at], &text[at..at + length]));
                at += length;
                done = at;
            }
            None => at += 1,
        }
    }
    html! {
        @for (before, id) in parts {
            (before)
            a href={ (crate::ROOT) "/requests?id=" (text::encoded(id)) } title=(id) {
                @if shortens && id.len() == 36 { (id[..8]) } @else { (id) }
            }
        }
        (text[done..])
    }
}

/// The length of the request ID at the start of `bytes`: a UUID, or 11 bytes in base64.
fn id_length(bytes: &[u8]) -> Option<usize> {
    let fits_uuid = |(at, byte): (usize, &u8)| match at {
        8 | 13 | 18 | 23 => *byte == b'-',
        _ => byte.is_ascii_hexdigit(),
    };
    if bytes.get(..36).is_some_and(|id| id.iter().enumerate().all(fits_uuid)) {
        return Some(36);
    }
    let [digits @ .., last, b'='] = bytes.get(..16)? else { return None };
    let is_digit = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    // The last digit has two bits of padding.
    (digits.iter().all(is_digit) && b"AEIMQUYcgkosw048".contains(last)).then_some(16)
}
