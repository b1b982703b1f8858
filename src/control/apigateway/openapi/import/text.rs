//! From a text, JSON or YAML, to a value: within limits, and with every key once.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use serde_saphyr::{DeserializeError, DuplicateKeyPolicy};

use super::Options;
use turnpike_control::bodies::{check_document, document_values};
use turnpike_control::text_file::{self, NO_BREAK_SPACE};

/// Maximum length of all scalars of a YAML document with its aliases expanded, in bytes for each
/// value that it may have.
const SCALAR_BYTES_PER_VALUE: usize = 64;
/// Maximum nesting of a YAML document; the JSON reader has the same limit.
const MAX_DEPTH: usize = 128;
/// Stack of the thread that reads YAML, in bytes. A level of a document takes up to 20 kB of it
/// where the code is not optimized.
const YAML_STACK: usize = 8 * 1024 * 1024;

/// Reads a document after the substitution of AWS's variables.
pub(super) fn parse(bytes: &[u8], options: &Options) -> Result<Value, String> {
    let text = text_file::decode(bytes).map_err(|error| error.to_string())?;
    let substituted =
        if text.contains("${AWS::") { Some(substitute(&text, options)) } else { None };
    parse_text(substituted.as_deref().unwrap_or(&text))
}

/// Reads a document and leaves AWS's variables in it.
pub(crate) fn parse_verbatim(bytes: &[u8]) -> Result<Value, String> {
    parse_text(&text_file::decode(bytes).map_err(|error| error.to_string())?)
}

fn parse_text(text: &str) -> Result<Value, String> {
    let start = text.trim_start();
    if start.starts_with("//") || start.starts_with("/*") {
        return Err("the document starts with a comment, which JSON does not allow".to_owned());
    }
    if start.starts_with('{') {
        check_document(text)?;
        let mut reader = serde_json::Deserializer::from_str(text);
        let value = Reader { place: Place::Root, as_written: false }.deserialize(&mut reader);
        return value
            .and_then(|value| reader.end().map(|()| value))
            .map_err(|error| error.to_string());
    }
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(YAML_STACK);
        let reading = thread.spawn_scoped(scope, || parse_yaml(text)).map_err(|e| e.to_string())?;
        reading.join().unwrap_or_else(|_| Err("the YAML parser failed".to_owned()))
    })
}

/// The limits for reading a YAML document. They grow with its length, like the memory that is
/// reserved for it.
fn yaml_budget(text: &str) -> Option<serde_saphyr::Budget> {
    let values = document_values(text.len());
    serde_saphyr::budget! {
        max_nodes: values,
        max_events: 4 * values,
        max_recorded_anchor_events: values,
        max_total_scalar_bytes: SCALAR_BYTES_PER_VALUE * values,
        max_depth: MAX_DEPTH,
    }
}

fn parse_yaml(text: &str) -> Result<Value, String> {
    // Keys that are there twice are the reader's own to tell.
    let limits = serde_saphyr::options! {
        budget: yaml_budget(text),
        duplicate_keys: DuplicateKeyPolicy::PassThrough,
        lowercase_radix_prefixes_only: true,
        with_snippet: false,
    };
    let reader = Reader { place: Place::Root, as_written: true };
    serde_saphyr::with_deserializer_from_str_with_options(text, limits, |yaml| {
        reader.deserialize(yaml)
    })
    .map_err(|error| match text_file::no_break_space(text) {
        Some(advice) => format!("{}; {advice}", told(&error, text)),
        None => told(&error, text),
    })
}

/// What is wrong with a YAML document, without words for programmers.
fn told(error: &DeserializeError, text: &str) -> String {
    match error {
        DeserializeError::AliasError { error, .. } => told(error, text),
        DeserializeError::Budget { .. }
        | DeserializeError::AliasReplayLimitExceeded { .. }
        | DeserializeError::AliasExpansionLimitExceeded { .. }
        | DeserializeError::AliasReplayStackDepthExceeded { .. } => format!(
            "the document is too large after its aliases are expanded, or nested too deeply: a \
             document of this length can have at most {} values and {MAX_DEPTH} levels",
            document_values(text.len())
        ),
        DeserializeError::MultipleDocuments { .. } => {
            "the file has more than one YAML document".to_owned()
        }
        other => other.to_string(),
    }
}

/// The variables that AWS knows in imported documents (docs/internals/aws/openapi.md#imports).
fn substitute(text: &str, options: &Options) -> String {
    // A service's document is read for no region, and its text is never a template.
    if options.region.is_empty() {
        return text.to_owned();
    }
    let partition = match options.region.split('-').next() {
        Some("cn") => "aws-cn",
        _ if options.region.starts_with("us-gov-") => "aws-us-gov",
        _ => "aws",
    };
    text.replace("${AWS::Region}", &options.region)
        .replace("${AWS::AccountId}", &options.account)
        .replace("${AWS::Partition}", partition)
}

/// Where in the document a value is, as far as that matters to its reading.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    Root,
    Info,
    Elsewhere,
}

/// Reads a value in which no object has a key twice.
#[derive(Clone, Copy)]
struct Reader {
    place: Place,
    /// Whether scalars can be had as they are written: a version 1.10 is no number in YAML either.
    as_written: bool,
}

impl Reader {
    fn of_member(self, name: &str) -> Self {
        let is_info = self.place == Place::Root && name == "info";
        Self { place: if is_info { Place::Info } else { Place::Elsewhere }, ..self }
    }
}

impl<'de> DeserializeSeed<'de> for Reader {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Reader {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    // As in JSON, a larger integer becomes a float.
    fn visit_i128<E>(self, value: i128) -> Result<Value, E> {
        Ok((value as f64).into())
    }

    fn visit_u128<E>(self, value: u128) -> Result<Value, E> {
        Ok((value as f64).into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_string<E>(self, value: String) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(self.of_member(""))? {
            list.push(item);
        }
        Ok(list.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut members = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            // Otherwise the members of an object would count as its neighbours, without a word.
            if self.as_written && key.starts_with(NO_BREAK_SPACE) {
                return Err(A::Error::custom(format!("the key '{}' is not indented", key.trim())));
            }
            let is_text = self.place == Place::Info && matches!(key.as_str(), "title" | "version");
            let value = if is_text && self.as_written {
                entries.next_value::<Option<String>>()?.into()
            } else {
                entries.next_value_seed(self.of_member(&key))?
            };
            if members.contains_key(&key) {
                return Err(A::Error::custom(format!("the key '{key}' is duplicated")));
            }
            members.insert(key, value);
        }
        Ok(members.into())
    }
}

#[cfg(test)]
mod tests {
    use super::parse_text;

    #[test]
    fn integers_beyond_64_bits_are_read_as_in_json() {
        for number in ["18446744073709551616", "-18446744073709551616"] {
            let json = parse_text(&format!(r#"{{"maximum": {number}}}"#)).expect("JSON");
            assert_eq!(parse_text(&format!("maximum: {number}")), Ok(json));
        }
    }

    #[test]
    fn an_uppercase_radix_prefix_makes_no_number() {
        assert_eq!(parse_text("[0X1F, 0B1, 0x1F]"), Ok(serde_json::json!(["0X1F", "0B1", 31])));
    }
}
