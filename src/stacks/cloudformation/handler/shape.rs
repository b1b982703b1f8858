//! The properties of a resource type: checking them, and giving scalars their types.

use serde_json::{Map, Value, json};

use crate::template::{UNKNOWN, members, scalar};
use turnpike_control::wire::Error;
use turnpike_model::rest::Strings;
use turnpike_model::work;

/// What a value must be like. Members are written `Name`, `Name!` if required, `Name^` if a change
/// replaces the resource, and `Name:shape` if they are no texts; `*` allows any others.
///
/// Shapes are `text`, `bool`, `int`, `number`, `json`, `tags`, `[item]`, `<value>` and `{members}`:
/// `RestApiId!^ Quota:{Limit:int Period} Variables:<text>`.
#[derive(Debug)]
pub(crate) enum Shape {
    Text,
    Bool,
    Int,
    Number,
    Json,
    List(Box<Shape>),
    Map(Box<Shape>),
    Object(Vec<Member>),
}

/// A member of an object.
#[derive(Debug)]
pub(crate) struct Member {
    name: &'static str,
    is_required: bool,
    replaces: bool,
    shape: Shape,
}

/// The rest of a shape's notation.
struct Notation(&'static str);

impl Notation {
    fn takes(&mut self, mark: char) -> bool {
        self.0.trim_start().strip_prefix(mark).map(|rest| self.0 = rest).is_some()
    }

    fn word(&mut self) -> &'static str {
        let rest = self.0.trim_start();
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '*').unwrap_or(rest.len());
        self.0 = &rest[end..];
        &rest[..end]
    }

    fn object(&mut self) -> Option<Shape> {
        let mut all = Vec::new();
        while let Some(name) = Some(self.word()).filter(|name| !name.is_empty()) {
            let (is_required, replaces) = (self.takes('!'), self.takes('^'));
            let unwritten = if name == "*" { Shape::Json } else { Shape::Text };
            let shape = if self.takes(':') { self.shape()? } else { unwritten };
            all.push(Member { name, is_required, replaces, shape });
        }
        Some(Shape::Object(all))
    }

    fn shape(&mut self) -> Option<Shape> {
        let (shape, end) = match self.word() {
            "text" => return Some(Shape::Text),
            "bool" => return Some(Shape::Bool),
            "int" => return Some(Shape::Int),
            "number" => return Some(Shape::Number),
            "json" => return Some(Shape::Json),
            "tags" => return Self("[{Key! Value}]").shape(),
            "" if self.takes('[') => (Shape::List(self.shape()?.into()), ']'),
            "" if self.takes('<') => (Shape::Map(self.shape()?.into()), '>'),
            "" if self.takes('{') => (self.object()?, '}'),
            _ => return None,
        };
        self.takes(end).then_some(shape)
    }
}

impl Shape {
    /// Reads the properties of a type; `None` if they are miswritten.
    pub(crate) fn parse(properties: &'static str) -> Option<Self> {
        let mut notation = Notation(properties);
        notation.object().filter(|_| notation.0.is_empty())
    }

    fn members(&self) -> &[Member] {
        if let Self::Object(all) = self { all } else { &[] }
    }

    fn member(&self, name: &str) -> Option<&Member> {
        [name, "*"]
            .iter()
            .find_map(|name| self.members().iter().find(|member| member.name == *name))
    }

    /// The shape of a member.
    pub(crate) fn of(&self, name: &str) -> Option<&Self> {
        self.member(name).map(|member| &member.shape)
    }

    /// The names of an object's members.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.members().iter().map(|member| member.name)
    }

    /// Whether a change of this property replaces the resource.
    pub(crate) fn replaces(&self, property: &str) -> bool {
        self.member(property).is_some_and(|member| member.replaces)
    }

    /// The properties of the resource with this logical ID, with the types of this shape.
    pub(crate) fn conform_resource(&self, properties: &Value, name: &str) -> Result<Value, Error> {
        self.conform(properties, "#").map_err(|why| {
            Error::validation(format!(
                "Properties validation failed for resource {name} with message: {why}"
            ))
        })
    }

    /// The value with the types of this shape, or what is wrong at `path` or below.
    pub(crate) fn conform(&self, value: &Value, path: &str) -> Result<Value, String> {
        work::spend(1 + path.len() / 8).map_err(|exhausted| exhausted.to_string())?;
        let literal = || serde_json::from_str::<Value>(&scalar(value)?.to_ascii_lowercase()).ok();
        let (expected, found) = match (self, value) {
            _ if value == UNKNOWN => return Ok(value.clone()),
            (Self::Json, _) => return Ok(value.clone()),
            (Self::List(item), Value::Array(items)) => {
                return items
                    .iter()
                    .enumerate()
                    .map(|(at, one)| item.conform(one, &format!("{path}/{at}")))
                    .collect();
            }
            (Self::Map(_) | Self::Object(_), Value::Object(_) | Value::Null) => {
                return self.conform_members(value, path);
            }
            (Self::Text, _) => ("String", scalar(value).map(Value::from)),
            (Self::Bool, _) => ("Boolean", literal().filter(Value::is_boolean)),
            (Self::Int, _) => ("Integer", literal().filter(Value::is_i64)),
            (Self::Number, _) => ("Number", literal().filter(Value::is_number)),
            (Self::List(_), _) => ("JSONArray", None),
            (Self::Map(_) | Self::Object(_), _) => ("JSONObject", None),
        };
        found.ok_or_else(|| {
            format!("{path}: expected type: {expected}, found: {}", type_name(value))
        })
    }

    fn conform_members(&self, value: &Value, path: &str) -> Result<Value, String> {
        let mut all = Map::new();
        for (name, member) in members(value).filter(|(_, member)| !member.is_null()) {
            let shape = match self {
                Self::Map(shape) => shape,
                _ => {
                    &self
                        .member(name)
                        .ok_or_else(|| format!("{path}: extraneous key [{name}] is not permitted"))?
                        .shape
                }
            };
            all.insert(name.clone(), shape.conform(member, &format!("{path}/{name}"))?);
        }
        match self
            .members()
            .iter()
            .find(|member| member.is_required && !all.contains_key(member.name))
        {
            Some(member) => Err(format!("{path}: required key [{}] not found", member.name)),
            None => Ok(all.into()),
        }
    }

    /// Adds a stack's tags to conforming properties, if the type has `Tags`. Its own ones win.
    pub(crate) fn add_tags(&self, properties: &mut Value, tags: &Strings) {
        // A user pool has its own name for the property.
        let is_pool = matches!(self.member("UserPoolTags").map(|it| &it.shape), Some(Self::Map(_)));
        let name = if is_pool { "UserPoolTags" } else { "Tags" };
        let none = match self.member(name).map(|member| &member.shape) {
            Some(Self::List(_)) => json!([]),
            Some(Self::Map(_)) => json!({}),
            _ => return,
        };
        let Some(properties) = properties.as_object_mut() else { return };
        for (key, value) in tags {
            match properties.entry(name).or_insert_with(|| none.clone()) {
                Value::Array(own) if own.iter().all(|tag| tag["Key"] != *key) => {
                    own.push(json!({"Key": key, "Value": value}))
                }
                Value::Object(own) if !own.contains_key(key) => {
                    drop(own.insert(key.clone(), json!(value)))
                }
                _ => {}
            }
        }
    }
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "Null",
        Value::Bool(_) => "Boolean",
        Value::Number(_) => "Number",
        Value::String(_) => "String",
        Value::Array(_) => "JSONArray",
        Value::Object(_) => "JSONObject",
    }
}
