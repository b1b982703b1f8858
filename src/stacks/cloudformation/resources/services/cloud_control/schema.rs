//! A type's schema from CloudFormation's registry, and the inputs of Cloud Control that need it.

use serde_json::{Value, json};

use super::CLOUD_CONTROL;
use super::support::is_at_aws;
use crate::client::Request;
use crate::handler::Step;
use crate::plan::changed;
use crate::resources::services::calls::{
    NOT_IMPLEMENTED, Service, has_code, is_throttled, is_unclear,
};
use crate::template::{items, members, scalar, text};
use turnpike_aws::client::{Endpoint, Retries};
use turnpike_control::wire::Error;
use turnpike_mapping::query;
use turnpike_model::json::pointer_segment;
use turnpike_model::text::is_within;

const REGISTRY: Service = Service {
    name: "cloudformation",
    actions: "cloudformation",
    setting: "AWS_ENDPOINT_URL_CLOUDFORMATION",
};
/// Maximum number of subschemas that are consulted for one value. References may form cycles.
const MAX_ALTERNATIVES: usize = 64;

/// The schema of a resource type.
pub(super) struct Schema(Value);

impl Schema {
    /// Calls `DescribeType` where Cloud Control is. Returns `None` if the schema is not available.
    pub(super) async fn of(step: &Step<'_>) -> Option<Self> {
        let (stacks, region) = (step.context.stacks, step.region());
        let own = CLOUD_CONTROL.endpoint_in(stacks, region).ok()?;
        let registry = stacks.control.aws.endpoint(REGISTRY.name, region).ok();
        let registry = registry.filter(|it| !it.is_aws || is_at_aws(&own));
        // An emulator may serve the registry at the same address as Cloud Control.
        let is_other =
            registry.as_ref().is_none_or(|it| it.origin.authority != own.origin.authority);
        let emulator = (is_other && !is_at_aws(&own)).then_some(own);
        for endpoint in registry.into_iter().chain(emulator) {
            match Self::at(step, &endpoint).await {
                Ok(schema) => return schema,
                Err(error) => tracing::warn!(kind = step.kind, %error, "DescribeType failed"),
            }
        }
        None
    }

    async fn at(step: &Step<'_>, endpoint: &Endpoint) -> Result<Option<Self>, Error> {
        let stacks = step.context.stacks;
        let name = query::encoded(&step.kind);
        let form = format!("Action=DescribeType&Version=2010-05-15&Type=RESOURCE&TypeName={name}");
        let request = Request { body: form.into(), ..Request::new("POST", "/") }
            .header("content-type", "application/x-www-form-urlencoded");
        let (mut failures, mut throttling) = (Retries::INTERACTIVE, Retries::BACKGROUND);
        loop {
            let mut delay = None;
            let error = match REGISTRY.attempt(stacks, endpoint, &request, &mut delay).await {
                Ok(found) => {
                    let schema = text(&found["DescribeTypeResult"]["Schema"]);
                    return Ok(serde_json::from_str(schema).ok().map(Self));
                }
                Err(error) => error,
            };
            let retries = if is_throttled(&error) { &mut throttling } else { &mut failures };
            let may_pass = is_unclear(&error) && !has_code(&error, NOT_IMPLEMENTED);
            if !((may_pass || is_throttled(&error)) && retries.wait(delay).await) {
                return Err(error);
            }
        }
    }

    /// Gives the properties their types. CloudFormation converts them, and Cloud Control does not.
    pub(super) fn typed(&self, properties: &Value) -> Value {
        self.convert(properties, vec![&self.0])
    }

    /// Adds the subschemas that these refer to or combine.
    fn alternatives<'a>(&'a self, mut all: Vec<&'a Value>) -> Vec<&'a Value> {
        let mut next = 0;
        while let Some(&schema) = all.get(next) {
            all.extend(text(&schema["$ref"]).strip_prefix('#').and_then(|it| self.0.pointer(it)));
            all.extend(["allOf", "anyOf", "oneOf"].iter().flat_map(|word| items(&schema[word])));
            all.truncate(MAX_ALTERNATIVES);
            next += 1;
        }
        all
    }

    fn convert<'a>(&'a self, value: &Value, schemas: Vec<&'a Value>) -> Value {
        let schemas = self.alternatives(schemas);
        let types: Vec<_> = schemas.iter().flat_map(|it| items(&it["type"])).map(text).collect();
        let allows = |value: &Value| match value {
            Value::Null => false,
            Value::Bool(_) => types.contains(&"boolean"),
            Value::Number(it) => {
                types.contains(&"number") || it.is_i64() && types.contains(&"integer")
            }
            Value::String(_) => types.contains(&"string"),
            Value::Array(_) => types.contains(&"array"),
            Value::Object(_) => types.contains(&"object"),
        };
        if !types.is_empty() && !allows(value) {
            let converted = match value.as_str() {
                Some(text) if text.eq_ignore_ascii_case("true") => Some(true.into()),
                Some(text) if text.eq_ignore_ascii_case("false") => Some(false.into()),
                Some(text) => serde_json::from_str(text).ok(),
                None => Some(scalar(value).unwrap_or_else(|| value.to_string()).into()),
            };
            // Cloud Control reports a value that cannot be converted.
            return converted.filter(allows).unwrap_or_else(|| value.clone());
        }
        match value {
            Value::Array(all) => {
                let inner: Vec<_> = schemas.iter().filter_map(|it| it.get("items")).collect();
                all.iter().map(|item| self.convert(item, inner.clone())).collect()
            }
            Value::Object(all) => {
                let inner = |name| schemas.iter().flat_map(|it| of_member(it, name)).collect();
                all.iter().map(|(name, it)| (name, self.convert(it, inner(name)))).collect()
            }
            other => other.clone(),
        }
    }

    /// Prepares what was `found` for drift detection. Properties with write-only parts are left out,
    /// and those that differ from the `declared` ones only by their types become equal.
    pub(super) fn comparable(&self, found: &Value, declared: &Value) -> Value {
        let (typed, hidden) = (self.typed(declared), self.pointers("writeOnlyProperties"));
        let is_readable = |name: &str| !hidden.iter().any(|it| is_within(it, &pointer(name)));
        members(found)
            .filter(|(name, _)| is_readable(name))
            .map(|(name, it)| (name, if *it == typed[name] { &declared[name] } else { it }.clone()))
            .collect()
    }

    /// The JSON pointers in one of the schema's lists, relative to the properties.
    fn pointers(&self, list: &str) -> Vec<&str> {
        items(&self.0[list]).iter().filter_map(|it| text(it).strip_prefix("/properties")).collect()
    }

    /// The pointers of the write-only values that each patch has to add again, because Cloud
    /// Control applies it to what it can read. A create-only value must not be in a patch.
    pub(super) fn write_only(&self, properties: &Value) -> Vec<String> {
        let fixed = self.pointers("createOnlyProperties");
        let is_free =
            |path: &&str| !fixed.iter().any(|it| is_within(it, path) || is_within(path, it));
        let mut paths = Vec::new();
        for pointer in self.pointers("writeOnlyProperties") {
            // Whole values are safer: what is read may lack the parent, or order a list differently.
            let ends = pointer.match_indices('/').skip(1).map(|(at, _)| at).chain([pointer.len()]);
            let path = ends.map(|end| &pointer[..end]).find(is_free);
            paths.extend(path.filter(|it| properties.pointer(it).is_some()).map(str::to_owned));
        }
        paths
    }
}

fn of_member<'a>(schema: &'a Value, name: &str) -> Vec<&'a Value> {
    match schema["properties"].get(name) {
        Some(own) => vec![own],
        None => {
            let patterns = members(&schema["patternProperties"]).map(|(_, it)| it);
            patterns.chain(schema.get("additionalProperties")).collect()
        }
    }
}

/// The JSON pointer of a property.
pub(super) fn pointer(name: &str) -> String {
    format!("/{}", pointer_segment(name))
}

/// The patch from `old` properties to `new` ones for a resource that reads as `now`. If anything
/// changes, the patch also adds the values at `write_only`.
pub(super) fn patch(old: &Value, new: &Value, now: &Value, write_only: &[String]) -> Vec<Value> {
    let is_due = |name: &&str| {
        let is_unreadable = write_only.iter().any(|it| is_within(it, &pointer(name)));
        is_unreadable || new.get(name) != now.get(name)
    };
    let mut paths: Vec<_> = changed(old, new).into_iter().filter(is_due).map(pointer).collect();
    for path in write_only {
        if !paths.is_empty() && !paths.iter().any(|outer| is_within(path, outer)) {
            paths.push(path.clone());
        }
    }
    let operation = |path: String| match new.pointer(&path) {
        Some(value) => json!({"op": "add", "path": path, "value": value}),
        None => json!({"op": "remove", "path": path}),
    };
    paths.into_iter().map(operation).collect()
}
