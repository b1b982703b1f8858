//! Gives schemas names that are valid for models: letters and digits only.

use std::collections::{HashMap, HashSet};

use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::{Log, dialect};
use turnpike_model::json::{items, segment_name, text};
use turnpike_model::text::capitalized;

/// Renames schemas such as `Page_Order_` or `shop.Order`, and updates the references to them.
pub(super) fn rename(root: &mut Value, log: &mut Log) {
    let pointer = dialect(root).schemas();
    let Some(Value::Object(schemas)) = root.pointer_mut(pointer) else { return };
    let mut taken: HashSet<String> = schemas.keys().cloned().collect();
    let (mut renamed, mut numbers) = (HashMap::new(), HashMap::new());
    for (mut name, schema) in std::mem::take(schemas) {
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            let base = alphanumeric(&name);
            let (mut new, number) = (base.clone(), numbers.entry(base.clone()).or_insert(1));
            while !taken.insert(new.clone()) {
                *number += 1;
                new = format!("{base}{number}");
            }
            let change = format!("renamed to {new}, because model names must be alphanumeric");
            log.add(format!("schema {name}"), change);
            renamed.insert(std::mem::replace(&mut name, new.clone()), new);
        }
        schemas.insert(name, schema);
    }
    if !renamed.is_empty() {
        update_references(root, &format!("#{pointer}/"), &renamed);
    }
}

/// Joins the words of a name in camel case.
fn alphanumeric(name: &str) -> String {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let joined: String = words.map(capitalized).collect();
    if joined.is_empty() { "Model".to_owned() } else { joined }
}

/// The parser limits the nesting of a document, and thereby this recursion.
fn update_references(value: &mut Value, prefix: &str, renamed: &HashMap<String, String>) {
    if value["discriminator"]["propertyName"].is_string() {
        update_mapping(value, prefix, renamed);
    }
    if let Some(new) = updated(text(&value["$ref"]), prefix, renamed) {
        value["$ref"] = new.into();
    }
    let update = |inner| update_references(inner, prefix, renamed);
    match value {
        Value::Object(members) => members.values_mut().for_each(update),
        Value::Array(items) => items.iter_mut().for_each(update),
        _ => {}
    }
}

/// The reference after the renaming, if it changes.
fn updated(reference: &str, prefix: &str, renamed: &HashMap<String, String>) -> Option<String> {
    let rest = reference.strip_prefix(prefix)?;
    let new_name = |written: &str| {
        let decoded = percent_decode_str(written).decode_utf8_lossy();
        renamed.get(&segment_name(&decoded))
    };
    // Some generators do not escape a slash in a name.
    let (name, inner) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let found = new_name(rest).map(|new| (new, "")).or_else(|| Some((new_name(name)?, inner)));
    found.map(|(new, inner)| format!("{prefix}{new}{inner}"))
}

/// Keeps the values of a discriminator. Without a mapping, they are the old names of the choices.
fn update_mapping(schema: &mut Value, prefix: &str, renamed: &HashMap<String, String>) {
    let choices = items(&schema["oneOf"]).iter().chain(items(&schema["anyOf"]));
    let names = choices.filter_map(|choice| text(&choice["$ref"]).strip_prefix(prefix));
    let implicit = || names.map(|name| (name.to_owned(), name.into())).collect();
    let mut mapping =
        schema["discriminator"]["mapping"].as_object().cloned().unwrap_or_else(implicit);
    let mut is_changed = false;
    for target in mapping.values_mut() {
        let name = text(target).strip_prefix(prefix).unwrap_or(text(target));
        if let Some(new) = updated(&format!("{prefix}{name}"), prefix, renamed) {
            (*target, is_changed) = (new.into(), true);
        }
    }
    if is_changed {
        schema["discriminator"]["mapping"] = mapping.into();
    }
}
