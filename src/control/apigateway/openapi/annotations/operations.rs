//! Reads the parameters, the body and the responses of an operation, as OpenAPI 3.0 without
//! references to anything but schemas.

use indexmap::IndexMap;
use serde_json::{Map, Value, json};

use super::fields::{OPERATION_TEXTS, pick};
use super::schemas::Converter;
use crate::openapi::extensions::ORIGINAL;
use turnpike_control::wire::Members;
use turnpike_model::json::{items, members, text};

/// The fields that parameters and response headers share.
const VALUE_FIELDS: &str = "description required deprecated style explode example";
const JSON: &str = "application/json";
const FORMS: [&str; 2] = ["application/x-www-form-urlencoded", "multipart/form-data"];

/// Reads the operations of a document.
pub(super) struct Reader<'a> {
    pub(super) root: &'a Value,
    pub(super) converter: Converter<'a>,
}

impl<'a> Reader<'a> {
    /// Reads an operation of the path item `item`.
    pub(super) fn operation(&mut self, item: &'a Value, operation: &'a Value) -> Value {
        let original = &operation[ORIGINAL];
        let shared = self.converter.count(&item["parameters"]);
        let lists = match original.get("parameters") {
            Some(all) => [all, &Value::Null],
            None => [shared, &operation["parameters"]],
        };
        let mut written = IndexMap::new();
        for parameter in lists.into_iter().flat_map(items) {
            let parameter = self.converter.resolve(parameter);
            written.insert((text(&parameter["in"]), text(&parameter["name"])), parameter);
        }
        let written: Vec<&Value> = written.into_values().collect();
        let parameters: Vec<Value> = written.iter().filter_map(|it| self.parameter(it)).collect();
        let body = match original.get("requestBody").or(operation.get("requestBody")) {
            Some(body) => self.body(body),
            None => self.swagger_body(operation, &written),
        };
        let responses = members(&operation["responses"]).filter(|(status, _)| is_status(status));
        let responses = responses.map(|(status, response)| {
            (status.replace('x', "X"), self.response(operation, response))
        });
        let parts = Members::new()
            .unless_empty("parameters", parameters)
            .some("requestBody", body)
            .set("responses", responses.collect::<Map<_, _>>());
        joined(pick(operation, OPERATION_TEXTS), parts)
    }

    fn is_swagger(&self) -> bool {
        self.root.get("swagger").is_some()
    }

    fn parameter(&mut self, written: &'a Value) -> Option<Value> {
        let mut parameter = pick(written, "name in allowReserved allowEmptyValue");
        let is_known = ["path", "query", "header", "cookie"].contains(&text(&written["in"]));
        if !is_known || !parameter.contains_key("name") {
            return None;
        }
        parameter.extend(self.value(written));
        Some(parameter.into())
    }

    /// The description, the schema and the serialization of a parameter or a response header.
    fn value(&mut self, written: &'a Value) -> Map<String, Value> {
        let mut fields = pick(written, VALUE_FIELDS);
        self.add_examples(written, &mut fields);
        let mut set = |name: &str, value: Value| drop(fields.insert(name.to_owned(), value));
        if written["content"].is_object() {
            set("content", self.content(written).into());
        } else if written["schema"].is_object() {
            set("schema", self.converter.schema(&written["schema"]));
        } else if written.get("type").is_some() {
            let mut schema = self.converter.schema(written);
            turnpike_model::json::take(&mut schema, "description");
            set("schema", schema);
        } else {
            set("schema", json!({"type": "string"}));
        }
        if self.is_swagger() && written["type"] == "array" && written["in"] == "query" {
            let format = text(&written["collectionFormat"]);
            let style = match format {
                "ssv" => "spaceDelimited",
                "pipes" => "pipeDelimited",
                _ => "form",
            };
            set("style", style.into());
            set("explode", (format == "multi").into());
        }
        fields
    }

    /// OpenAPI allows either `example` or `examples`.
    fn add_examples(&mut self, written: &'a Value, into: &mut Map<String, Value>) {
        let examples = members(&written["examples"]).map(|(name, example)| {
            let example = self.converter.resolve(example);
            (name.clone(), Value::from(pick(example, "summary description value")))
        });
        let examples: Map<_, _> = examples.filter(|(_, it)| it.get("value").is_some()).collect();
        if !examples.is_empty() {
            into.shift_remove("example");
            into.insert("examples".to_owned(), examples.into());
        }
    }

    fn content(&mut self, owner: &'a Value) -> Map<String, Value> {
        let mut content = Map::new();
        for (media_type, written) in members(&owner["content"]) {
            let mut media = pick(written, "example");
            self.add_examples(written, &mut media);
            let encoding = members(&written["encoding"])
                .map(|(name, it)| (name.clone(), pick(it, "contentType style explode").into()));
            let parts = Members::new()
                .some("schema", written.get("schema").map(|it| self.converter.schema(it)))
                .unless_empty("encoding", encoding.collect::<Map<_, _>>());
            content.insert(concrete(media_type).to_owned(), joined(media, parts));
        }
        content
    }

    fn body(&mut self, written: &'a Value) -> Option<Value> {
        let written = self.converter.resolve(written);
        let content = Some(self.content(written)).filter(|content| !content.is_empty())?;
        Some(joined(pick(written, "description required"), Members::new().set("content", content)))
    }

    /// Swagger 2.0 describes a body as one parameter, or a form as one parameter for each field.
    fn swagger_body(&mut self, operation: &'a Value, parameters: &[&'a Value]) -> Option<Value> {
        if let Some(body) = parameters.iter().find(|it| it["in"] == "body") {
            let types = self.media_types(operation, "consumes");
            let content = Members::new().set("content", self.repeated(&body["schema"], &types));
            return Some(joined(pick(body, "description required"), content));
        }
        let fields: Vec<_> = parameters.iter().filter(|it| it["in"] == "formData").collect();
        if fields.is_empty() {
            return None;
        }
        let properties = fields.iter().map(|it| (text(&it["name"]).to_owned(), (**it).clone()));
        let required = fields.iter().filter(|it| it["required"] == true);
        let required: Vec<_> = required.map(|it| &it["name"]).collect();
        let schema = json!({
            "type": "object", "properties": properties.collect::<Map<_, _>>(), "required": required,
        });
        let mut types = self.media_types(operation, "consumes");
        types.retain(|media_type| FORMS.contains(media_type));
        if types.is_empty() {
            types.push(FORMS[usize::from(fields.iter().any(|it| it["type"] == "file"))]);
        }
        Some(json!({"required": !required.is_empty(), "content": self.repeated(&schema, &types)}))
    }

    fn response(&mut self, operation: &'a Value, written: &'a Value) -> Value {
        let written = self.converter.resolve(written);
        let mut headers = Map::new();
        for (name, header) in members(&written["headers"]) {
            let header = self.converter.resolve(header);
            headers.insert(name.clone(), self.value(header).into());
        }
        let mut content = self.content(written);
        if let Some(schema) = written.get("schema") {
            let types = self.media_types(operation, "produces");
            content = self.repeated(schema, &types);
        }
        for (media_type, example) in members(&written["examples"]) {
            if let Value::Object(media) = content.entry(media_type).or_insert_with(|| json!({})) {
                media.extend(pick(&json!({"example": example}), "example"));
            }
        }
        let parts =
            Members::new().unless_empty("headers", headers).unless_empty("content", content);
        joined(pick(written, "description"), parts)
    }

    fn media_types(&mut self, operation: &'a Value, list: &str) -> Vec<&'a str> {
        let listed = self.converter.count(operation.get(list).unwrap_or(&self.root[list]));
        let types: Vec<_> = items(listed).iter().filter_map(Value::as_str).map(concrete).collect();
        if types.is_empty() { vec![JSON] } else { types }
    }

    /// A content map with the same schema for each media type.
    fn repeated(&mut self, schema: &Value, types: &[&str]) -> Map<String, Value> {
        let media = types.iter().map(|media_type| {
            let schema = self.converter.count(schema);
            ((*media_type).to_owned(), json!({"schema": self.converter.schema(schema)}))
        });
        media.collect()
    }
}

/// Replaces API Gateway's `$default` with the media type that callers should send.
pub(crate) fn concrete(media_type: &str) -> &str {
    if media_type == turnpike_model::http::DEFAULT { JSON } else { media_type }
}

/// Returns `true` for a status code, a range such as `4XX`, or `default`.
fn is_status(key: &str) -> bool {
    match key.as_bytes() {
        [b'1'..=b'5', b'0'..=b'9', b'0'..=b'9'] => true,
        [b'1'..=b'5', rest @ ..] => rest.eq_ignore_ascii_case(b"XX"),
        _ => key == "default",
    }
}

fn joined(mut fields: Map<String, Value>, more: Members) -> Value {
    if let Value::Object(more) = more.into() {
        fields.extend(more);
    }
    fields.into()
}
