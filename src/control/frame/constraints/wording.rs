//! The parts of a violation's message that depend on the service or on the value
//! (docs/internals/aws/constraints.md#messages).

use serde_json::Value;

use super::table::{Kind, Shape};

/// Maximum number of characters of a value that a message quotes.
const MAX_QUOTED: usize = 4096;
/// Maximum number of characters of a policy document that a message quotes.
const MAX_QUOTED_DOCUMENT: usize = 40;
/// The pattern of policy documents.
const DOCUMENT: &str = r"[\u0009\u000A\u000D\u0020-\u00FF]+";

/// How a message refers to a value, in the service with this action prefix.
pub(super) fn subject(service: &str, value: &Value, shape: Option<&Shape>) -> String {
    match (service, shape) {
        ("acm", _) => "Value of the input".to_owned(),
        ("iam", _) => "Value".to_owned(),
        (_, None) => "Value null".to_owned(),
        (_, Some(shape)) if is_sensitive(shape) => "Value".to_owned(),
        (_, Some(shape)) if shape.pattern.as_deref() == Some(DOCUMENT) => {
            format!("Value '{:.MAX_QUOTED_DOCUMENT$}...'", quoted(value, None))
        }
        (_, Some(shape)) => format!("Value '{:.MAX_QUOTED$}'", quoted(value, Some(shape))),
    }
}

fn is_sensitive(shape: &Shape) -> bool {
    let mut parts = [&shape.member, &shape.key, &shape.value].into_iter().filter_map(|it| it.get());
    shape.sensitive || shape.kind == Kind::Blob || parts.any(is_sensitive)
}

/// A value as Java prints it. Structures are only counted, because their members may be secrets.
fn quoted(value: &Value, shape: Option<&Shape>) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) if shape.is_some_and(|shape| shape.kind == Kind::Double) => {
            format!("{:?}", number.as_f64().unwrap_or_default())
        }
        Value::Array(items) if items.iter().any(Value::is_object) => {
            format!("[{} members]", items.len())
        }
        Value::Array(items) => {
            let items: Vec<_> = items.iter().map(|item| quoted(item, None)).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Object(entries) => {
            let shape = shape.and_then(|shape| shape.value.get());
            let entry = |(key, value): (&String, &Value)| format!("{key}={}", quoted(value, shape));
            format!("{{{}}}", entries.iter().map(entry).collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

/// One constraint of a shape.
#[derive(Clone, Copy)]
pub(super) enum Rule {
    Max,
    Min,
    Pattern,
    Enum,
    NotNull,
}

impl Rule {
    /// The order in which a message lists all constraints of an item.
    pub(super) const OF_ITEM: [Self; 5] =
        [Self::Max, Self::Min, Self::Pattern, Self::Enum, Self::NotNull];
    /// The order in which the violations of a member are reported.
    pub(super) const OF_MEMBER: [Self; 4] = [Self::Pattern, Self::Enum, Self::Max, Self::Min];

    /// The constraint in AWS's words, if the shape has it.
    pub(super) fn describe(self, service: &str, shape: &Shape) -> Option<String> {
        let measure =
            if matches!(shape.kind, Kind::Integer | Kind::Double) { "value" } else { "length" };
        let rule = match self {
            Self::Max => format!("have {measure} less than or equal to {}", shape.max.as_ref()?),
            Self::Min => format!("have {measure} greater than or equal to {}", shape.min.as_ref()?),
            Self::Pattern => {
                format!("satisfy regular expression pattern: {}", shape.pattern.as_ref()?)
            }
            Self::Enum if shape.allowed.is_empty() => return None,
            Self::Enum if service == "iam" => "satisfy enum value set".to_owned(),
            Self::Enum => format!("satisfy enum value set: [{}]", shape.allowed.join(", ")),
            Self::NotNull => shape.not_null.then(|| "not be null".to_owned())?,
        };
        Some(format!("Member must {rule}"))
    }
}

/// Turnpike's addition for a policy document: the position of the first forbidden character.
pub(super) fn cause(shape: &Shape, value: &Value) -> Option<String> {
    let is_document = shape.pattern.as_deref() == Some(DOCUMENT) && !shape.sensitive;
    value.as_str().filter(|_| is_document)?.split('\n').zip(1..).find_map(|(text, line)| {
        let is_allowed = |c: char| matches!(c, '\t' | '\r' | ' '..='\u{ff}');
        let (found, column) = text.chars().zip(1..).find(|(c, _)| !is_allowed(*c))?;
        let cause = match found {
            '\u{feff}' => "found a byte-order mark; save the file as UTF-8 without one".to_owned(),
            _ => format!("the character U+{:04X} is not allowed", u32::from(found)),
        };
        Some(format!(" (line {line}, column {column}: {cause})"))
    })
}
