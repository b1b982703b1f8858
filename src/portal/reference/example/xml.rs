//! Writes a request's example as XML, with OpenAPI's `name`, `attribute` and `wrapped`.

use maud::Render;
use serde_json::Value;

use crate::schema::{Direction, Schema};
use turnpike_model::json::{members, written};
use turnpike_model::text::clip;
use turnpike_model::work::Meter;

/// Maximum length of a name, which an array repeats for each item.
const MAX_NAME: usize = 100;

/// The XML document for a value. Its root is named after the schema.
pub(crate) fn xml(schema: &Schema<'_>, value: &Value) -> String {
    Meter::default().run(|| element(schema.name().unwrap_or("root"), Some(schema), value, true))
}

fn element(name: &str, schema: Option<&Schema<'_>>, value: &Value, is_root: bool) -> String {
    let settings = schema.map_or(&Value::Null, |it| it.get("xml"));
    let name = clip(settings["name"].as_str().unwrap_or(name), MAX_NAME);
    let (mut attributes, mut content) = (String::new(), String::new());
    match value {
        Value::Array(items) => {
            let schema = schema.and_then(|it| it.child("items"));
            content.extend(items.iter().map(|item| element(name, schema.as_ref(), item, false)));
            if !is_root && settings["wrapped"] != true {
                return content;
            }
        }
        Value::Object(_) => {
            let properties = schema.map(|it| it.properties(Direction::Request)).unwrap_or_default();
            for (key, value) in members(value) {
                let schema = properties.iter().find(|it| it.0 == key).map(|it| &it.1);
                match schema.map(|it| it.get("xml")).filter(|it| it["attribute"] == true) {
                    Some(own) => {
                        let key = clip(own["name"].as_str().unwrap_or(key), MAX_NAME);
                        attributes += &format!(" {key}=\"{}\"", written(value).render().0);
                    }
                    None => content += &element(key, schema, value, false),
                }
            }
        }
        _ => written(value).render_to(&mut content),
    }
    format!("<{name}{attributes}>{content}</{name}>")
}
