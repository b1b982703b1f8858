//! Parses the settings of a plan's mirror step.

use turnpike_model::rest::{Mirror, Verb};
use turnpike_model::text::is_alphanumeric_or;

/// Maximum number of entries in a list of methods, headers or fields.
const MAX_ENTRIES: usize = 32;
/// Maximum length of a header's name or a field's path.
const MAX_LENGTH: usize = 160;

/// Applies a setting whose name starts with `mirror-`. Returns none if there is no such setting.
pub(crate) fn set(
    mirror: &mut Mirror,
    name: &str,
    value: &str,
) -> Option<Result<(), &'static str>> {
    Some(match name {
        "mirror-sample" => {
            let percent = value.trim_end_matches('%').parse().ok();
            let percent = percent.filter(|it: &f64| *it > 0.0 && *it <= 100.0);
            let set = percent.map(|percent| mirror.sample = percent);
            set.ok_or("expected a percentage greater than 0 and at most 100")
        }
        "mirror-methods" => extend(&mut mirror.methods, value, method),
        "mirror-headers" => extend(&mut mirror.headers, value, header),
        "mirror-ignore" => extend(&mut mirror.ignored, value, field),
        "mirror-values" => value
            .parse()
            .map(|it| mirror.compares_values = it)
            .map_err(|_| "expected true or false"),
        _ => return None,
    })
}

/// Adds entries that are separated by commas, or by slashes because tags can't contain commas.
fn extend(
    list: &mut Vec<String>,
    text: &str,
    parse: fn(&str) -> Result<String, &'static str>,
) -> Result<(), &'static str> {
    for entry in text.split([',', '/']).map(str::trim) {
        let entry = parse(entry)?;
        if !list.contains(&entry) {
            list.push(entry);
        }
        if list.len() > MAX_ENTRIES {
            return Err("at most 32 entries are allowed");
        }
    }
    Ok(())
}

fn method(text: &str) -> Result<String, &'static str> {
    let name = text.to_ascii_uppercase();
    let is_known = Verb::parse(&name).is_some_and(|verb| verb != Verb::Any);
    is_known.then_some(name).ok_or("expected HTTP methods, such as POST")
}

fn header(text: &str) -> Result<String, &'static str> {
    let name = text.to_ascii_lowercase();
    if matches!(&*name, "content-length" | "content-encoding" | "transfer-encoding") {
        return Err("the framing and the encoding of bodies can't be compared");
    }
    is_word(&name).then_some(name).ok_or("expected header names, such as cache-control")
}

/// Accepts a path as differences show it, such as `$.items[].price`, or only its names.
fn field(text: &str) -> Result<String, &'static str> {
    let names = text.split(['$', '.', '[', ']', '*']).filter(|name| !name.is_empty());
    let path = names.collect::<Vec<_>>().join(".");
    is_word(&path).then_some(path).ok_or("expected paths of JSON fields, such as meta.debug")
}

fn is_word(text: &str) -> bool {
    (1..=MAX_LENGTH).contains(&text.len()) && is_alphanumeric_or(text, "-_.@")
}
