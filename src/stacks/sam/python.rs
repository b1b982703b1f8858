//! Values as Python orders and prints them, which is what the hashes in logical IDs are taken of.
//!
//! AWS keeps the IDs that its translator made under Python 2.7. So the order of that version's
//! dictionaries decides hashes, and the order of some generated lists.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::Value;

use crate::json::Json;

/// Larger maps keep their order, so that keys which are made to collide cost little.
const MAX_ORDERED: usize = 1024;

/// Forty hexadecimal digits.
pub(crate) fn sha1(text: &str) -> String {
    hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, text.as_bytes()))
}

/// The ten digits by which a logical ID depends on a value.
pub(crate) fn suffix(value: &Value) -> String {
    let mut value = value.clone();
    value.sort_all_objects();
    let text = value.as_str().map_or_else(|| ascii(&value.to_string()), str::to_owned);
    sha1(&text).chars().take(10).collect()
}

/// `json.dumps` with its default separators.
pub(crate) fn dumps(value: &Value) -> String {
    let member =
        |(key, value): (&String, _)| format!("{}: {}", dumps(&key[..].into()), dumps(value));
    match value {
        Value::Array(items) => format!("[{}]", commas(items.iter().map(dumps))),
        Value::Object(_) => format!("{{{}}}", commas(ordered(value).into_iter().map(member))),
        scalar => ascii(&scalar.to_string()),
    }
}

/// Joins with a comma and a space.
pub(crate) fn commas(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(", ")
}

/// A list of names, as error messages show it.
pub(crate) fn list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    format!("[{}]", commas(names.into_iter().map(|name| quoted(name, false))))
}

/// Escapes all that is not ASCII in JSON text, as `json.dumps` does.
pub(crate) fn ascii(json: &str) -> String {
    let mut text = String::new();
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ ..0x7f) => text.push(byte.into()),
            _ => text += &format!("\\u{unit:04x}"),
        }
    }
    text
}

/// `repr` of a string, which begins with `u` for the type `unicode`.
pub(crate) fn quoted(text: &str, unicode: bool) -> String {
    let quote = if text.contains('\'') && !text.contains('"') { '"' } else { '\'' };
    let mut out = format!("{}{quote}", if unicode { "u" } else { "" });
    for c in text.chars() {
        match c {
            _ if c == quote => out.extend(['\\', c]),
            '\\' | '\n' | '\r' | '\t' => out.extend(c.escape_default()),
            ' '..='~' => out.push(c),
            ..='\u{ff}' => out += &format!("\\x{:02x}", u32::from(c)),
            '\u{100}'..='\u{ffff}' => out += &format!("\\u{:04x}", u32::from(c)),
            _ => out += &format!("\\U{:08x}", u32::from(c)),
        }
    }
    out.push(quote);
    out
}

/// `repr` of a value that was read from a template, with its maps in the order that they have.
pub(crate) fn repr(value: &Value) -> String {
    let member = |(key, value): (&String, _)| format!("{}: {}", quoted(key, true), repr(value));
    match value {
        Value::Null => "None".into(),
        Value::Bool(true) => "True".into(),
        Value::Bool(false) => "False".into(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => quoted(text, true),
        Value::Array(items) => format!("[{}]", commas(items.iter().map(repr))),
        Value::Object(map) => format!("{{{}}}", commas(map.iter().map(member))),
    }
}

/// `str` of such a value.
pub(crate) fn display(value: &Value) -> String {
    value.as_str().map_or_else(|| repr(value), str::to_owned)
}

/// The members of a map in the order of a dictionary into which they were put one by one.
pub(crate) fn ordered(map: &Value) -> Vec<(&String, &Value)> {
    in_order(map.members().collect())
}

/// The `keys` in their order in a dictionary that got the `others` after them.
pub(crate) fn order_with(keys: &[String], others: &[&str]) -> Vec<String> {
    let all =
        keys.iter().map(|key| (key.as_str(), true)).chain(others.iter().map(|key| (*key, false)));
    in_order(all.collect()).into_iter().filter(|it| it.1).map(|it| it.0.to_owned()).collect()
}

/// Puts the members of a map in that order.
pub(crate) fn reorder(value: &mut Value) {
    if let Some(map) = value.as_object_mut().filter(|map| map.len() > 1) {
        *map = in_order(std::mem::take(map).into_iter().collect()).into_iter().collect();
    }
}

/// Entries in the order of the slots that they get in the hash table.
pub(crate) fn in_order<K: AsRef<str>, V>(entries: Vec<(K, V)>) -> Vec<(K, V)> {
    if entries.len() > MAX_ORDERED {
        return entries;
    }
    let table = |size| Vec::from_iter(std::iter::repeat_with(|| None).take(size));
    let mut slots = table(8);
    for (used, entry) in (1usize..).zip(entries) {
        place(&mut slots, hash(entry.0.as_ref()), entry);
        if used * 3 >= slots.len() * 2 {
            let old = std::mem::replace(&mut slots, table((used * 4 + 1).next_power_of_two()));
            old.into_iter().flatten().for_each(|(hash, entry)| place(&mut slots, hash, entry));
        }
    }
    slots.into_iter().flatten().map(|(_, entry)| entry).collect()
}

/// A third of the slots is free, and the probes reach every slot.
fn place<T>(slots: &mut [Option<(u64, T)>], hash: u64, entry: T) {
    let mask = slots.len() - 1;
    let (mut index, mut rest) = (hash as usize & mask, hash);
    while slots[index].is_some() {
        index = (index * 5 + 1).wrapping_add(rest as usize) & mask;
        rest >>= 5;
    }
    slots[index] = Some((hash, entry));
}

fn hash(key: &str) -> u64 {
    let first = key.chars().next().map_or(0, u64::from) << 7;
    let mixed = key.chars().fold(first, |sum, c| sum.wrapping_mul(1_000_003) ^ u64::from(c));
    mixed ^ key.chars().count() as u64
}
