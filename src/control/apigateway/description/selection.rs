//! Reduces a document to the schemas, security schemes and tags that its operations reach.

use std::collections::HashSet;

use serde_json::{Map, Value, json};

use super::websocket;
use crate::openapi::annotations::COMPONENTS;
use turnpike_control::wire::Members;
use turnpike_model::json::{items, members, text};

/// Adds the reachable parts of `all`, which has `components` and `tags`, to a document.
pub(super) fn add_reached(document: &mut Value, all: &Value) {
    let sockets = &document[websocket::EXTENSION];
    let operations = members(&document["paths"]).flat_map(|(_, item)| members(item));
    let operations: Vec<_> = operations.map(|(_, it)| it).chain([&sockets["connect"]]).collect();
    let requirements = operations.iter().flat_map(|operation| items(&operation["security"]));
    let used: HashSet<&String> = requirements.flat_map(members).map(|(name, _)| name).collect();
    let schemes = members(&all["components"]["securitySchemes"]).filter(|it| used.contains(it.0));
    let schemes: Map<_, _> = schemes.map(|(name, it)| (name.clone(), it.clone())).collect();
    let used: HashSet<&str> =
        operations.iter().flat_map(|it| items(&it["tags"])).map(text).collect();
    let tags = items(&all["tags"]).iter().filter(|tag| used.contains(text(&tag["name"])));
    let tags: Vec<Value> = tags.cloned().collect();
    let schemas = reached(vec![&document["paths"], sockets], &all["components"]["schemas"]);
    if !tags.is_empty() {
        document["tags"] = tags.into();
    }
    let components =
        Members::new().unless_empty("schemas", schemas).unless_empty("securitySchemes", schemes);
    document["components"] = components.into();
}

/// The schemas that values reach through references and discriminators, sorted by name. A missing
/// schema allows any value, so that no reference dangles.
fn reached<'a>(mut pending: Vec<&'a Value>, schemas: &'a Value) -> Map<String, Value> {
    let mut found = Map::new();
    while let Some(value) = pending.pop() {
        let mapped = members(&value["discriminator"]["mapping"]).map(|(_, target)| target);
        let references = mapped.chain([&value["$ref"]]);
        for name in references.filter_map(|reference| text(reference).strip_prefix(COMPONENTS)) {
            if !found.contains_key(name) {
                let schema = schemas.get(name);
                found.insert(name.to_owned(), schema.cloned().unwrap_or_else(|| json!({})));
                pending.extend(schema);
            }
        }
        match value {
            Value::Object(all) => pending.extend(all.values()),
            Value::Array(all) => pending.extend(all),
            _ => {}
        }
    }
    found.sort_keys();
    found
}
