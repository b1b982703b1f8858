//! A resource of SAM as the template has it, and the checks of its shape.

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::json::{Json, is_alphanumeric, tag_list};
use crate::python;

/// What the types of SAM begin with.
pub(crate) const PREFIX: &str = "AWS::Serverless::";
/// Characters of a logical ID, as in CloudFormation.
pub(crate) const MAX_ID: usize = 255;

/// A resource to expand.
pub(crate) struct Resource {
    pub id: String,
    /// Its type without [`PREFIX`].
    pub kind: String,
    pub properties: Value,
    /// `Condition`, `DependsOn` and whatever else stands beside the properties.
    pub attributes: Value,
}

impl Resource {
    /// Takes a member of `Resources` apart.
    pub(crate) fn new(id: &str, kind: &str, mut attributes: Value) -> Result<Self> {
        let properties = attributes.remove("Properties");
        if !properties.is_object() && !properties.is_null() {
            refuse!("Attribute 'Properties' should be a map.");
        }
        if !is_alphanumeric(id) {
            refuse!("Logical ids must be alphanumeric.");
        }
        if id.len() > MAX_ID {
            refuse!("Logical ids may have at most {MAX_ID} characters.");
        }
        if !attributes["Condition"].is_string() && !attributes["Condition"].is_null() {
            refuse!("Attribute 'Condition' should be a string.");
        }
        Ok(Self { id: id.into(), kind: kind.into(), properties, attributes })
    }

    /// Refuses properties that are in none of the `shapes`, or don't fit: see [`check`].
    /// A function may stand for any of them.
    pub(crate) fn check(&self, shapes: &[&str]) -> Result {
        self.check_as(&format!("{PREFIX}{}", self.kind), shapes)
    }

    /// Like [`Self::check`], with the name of the type for messages.
    pub(crate) fn check_as(&self, kind: &str, shapes: &[&str]) -> Result {
        let shape = shapes.join(" ");
        if let Some(name) = unknown(&self.properties, &shape) {
            refuse!("property {name} not defined for resource of type {kind}");
        }
        for (name, kinds) in fields(&shape) {
            let value = &self.properties[name];
            if value.is_null() && kinds.contains('!') {
                refuse!("Missing required property '{name}'.");
            }
            match misfit(value, kinds).filter(|_| !value.is_function()) {
                Some(kind @ ("map" | "string")) => refuse!("Property '{name}' should be a {kind}."),
                Some(_) => refuse!("Type of property '{name}' is invalid."),
                None => {}
            }
        }
        Ok(())
    }

    /// Returns `true` for a function. The other owners of events are state machines.
    pub(crate) fn is_function(&self) -> bool {
        self.kind == "Function"
    }

    /// The generated resource that takes this one's place.
    pub(crate) fn main(&self, kind: &str, properties: Value) -> Value {
        let mut resource = self.part(kind, properties);
        resource.copy(&self.attributes, "DependsOn Metadata UpdatePolicy");
        resource
    }

    /// A generated resource that comes and goes with this one. `kind` lacks its `AWS::`.
    pub(crate) fn part(&self, kind: &str, properties: Value) -> Value {
        let mut resource = json!({"Type": format!("AWS::{kind}")});
        resource.copy(&self.attributes, "Condition DeletionPolicy UpdateReplacePolicy");
        resource.put("Properties", properties);
        resource
    }

    /// The list of tags that `PropagateTags` gives to generated resources, or null.
    pub(crate) fn propagated_tags(&self) -> Value {
        let propagates = self.properties["PropagateTags"].is_set();
        if propagates && self.properties["Tags"].is_set() { self.tags() } else { Value::Null }
    }

    /// Its list of tags. AWS reorders the tags of a REST API that the template declares.
    pub(crate) fn tags(&self) -> Value {
        let tags = &self.properties["Tags"];
        match self.kind == "Api" && !self.attributes["Type"].is_null() {
            true => tag_list(python::ordered(tags)),
            false => tag_list(tags.members()),
        }
    }

    /// Its list of tags behind the one that says who made it.
    pub(crate) fn signed_tags(&self) -> Result<Value> {
        let tags = &self.properties["Tags"];
        if tags.get("lambda:createdBy").is_some() {
            refuse!(
                "lambda:createdBy is a reserved Tag key name and cannot be set on your resource. \
                 Please change the tag key in the input."
            );
        }
        Ok(tag_list(json!({"lambda:createdBy": "SAM"}).members().chain(tags.members())))
    }

    /// The logical ID of an API's stage.
    pub(crate) fn stage_id(&self, name: &Value) -> String {
        match name.text() {
            "" => format!("{}Stage", self.id),
            text if is_alphanumeric(text) => format!("{}{text}Stage", self.id),
            _ => format!("{}Stage{}", self.id, python::suffix(name)),
        }
    }

    /// The property `name` as the `Code` of a function or the `Content` of a layer.
    pub(crate) fn code_location(&self, name: &str) -> Result<Value> {
        let mut code = json!({});
        code.copy(&self.s3_location(name)?, "Bucket>S3Bucket Key>S3Key Version>S3ObjectVersion");
        code.copy(&self.properties[name], "StorageMode>S3ObjectStorageMode");
        Ok(code)
    }

    /// The property `name`, an S3 URI or a map, as a map of `Bucket`, `Key` and `Version`.
    pub(crate) fn s3_location(&self, name: &str) -> Result<Value> {
        let given = &self.properties[name];
        let mut location = json!({});
        if given.is_object() {
            if !given["Bucket"].is_set() || !given["Key"].is_set() {
                refuse!("'{name}' requires Bucket and Key properties to be specified.");
            }
            location.copy(given, "Bucket Key Version");
            return Ok(location);
        }
        let (uri, query) = given.text().split_once('?').unwrap_or((given.text(), ""));
        let parts = uri.strip_prefix("s3://").and_then(|rest| rest.split_once('/'));
        let Some((bucket, key)) = parts.filter(|(bucket, _)| !bucket.is_empty()) else {
            refuse!(
                "'{name}' is not a valid S3 Uri of the form 's3://bucket/key' with optional \
                 versionId query parameter."
            );
        };
        location.put("Bucket", bucket);
        location.put("Key", key.trim_start_matches('/'));
        location.put("Version", query.split('&').find_map(|pair| pair.strip_prefix("versionId=")));
        Ok(location)
    }
}

/// Checks the map at `path`, if there is one, against a shape such as `Name:s! Tags:m Other`.
///
/// The letters allow a string, map, list, boolean or number; `!` marks what is required.
pub(crate) fn check(value: &Value, path: &str, shape: &str) -> Result {
    if misfit(value, "m").is_some() {
        refuse!("Property '{path}' should be a map.");
    }
    let dot = if path.is_empty() { "" } else { "." };
    for (name, kinds) in fields(shape).filter(|_| !value.is_null()) {
        if value[name].is_null() && kinds.contains('!') {
            refuse!("Property '{path}{dot}{name}' is required.");
        }
        if let Some(kind) = misfit(&value[name], kinds) {
            refuse!("Property '{path}{dot}{name}' should be a {kind}.");
        }
    }
    Ok(())
}

/// The first member that a shape does not list.
pub(crate) fn unknown<'a>(value: &'a Value, shape: &str) -> Option<&'a String> {
    value.members().map(|(key, _)| key).find(|key| fields(shape).all(|(name, _)| name != *key))
}

fn fields(shape: &str) -> impl Iterator<Item = (&str, &str)> {
    shape.split_whitespace().map(|field| field.split_once(':').unwrap_or((field, "")))
}

/// What the value should have been.
fn misfit(value: &Value, kinds: &str) -> Option<&'static str> {
    let letter = match value {
        Value::Null => return None,
        Value::Bool(_) => 'b',
        Value::Number(_) => 'n',
        Value::String(_) => 's',
        Value::Array(_) => 'l',
        Value::Object(_) => 'm',
    };
    let first = kinds.chars().next().filter(|_| !kinds.contains(letter))?;
    ["boolean", "number", "string", "list", "map"].into_iter().find(|kind| kind.starts_with(first))
}
