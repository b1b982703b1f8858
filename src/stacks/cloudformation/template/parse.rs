//! Reads JSON, and YAML with the short forms of functions.

use std::collections::HashMap;

use granit_parser::{Event, Parser, ScalarStyle, StrInput, Tag};
use serde_json::{Map, Number, Value, json};

use super::{
    Budget, MAX_DEPTH, MAX_TEMPLATE, MAX_WEIGHT, format_error, items, members, scalar, weight,
};
use turnpike_control::text_file;
use turnpike_control::wire::Error;
use turnpike_model::json::children;
use turnpike_model::work;

/// Steps of the work budget for parsing one byte.
const STEPS_PER_BYTE: usize = 4;

/// Reads a template, or a file that one includes. Functions have their long forms afterwards.
pub(crate) fn parse(text: &str) -> Result<Value, Error> {
    if text.len() > MAX_TEMPLATE {
        return Err(Error::validation(format!(
            "Template may not exceed {MAX_TEMPLATE} bytes in size."
        )));
    }
    work::spend(STEPS_PER_BYTE * text.len())?;
    let text = text.trim_start_matches('\u{feff}');
    // No YAML template starts with `//` or `/*`: such a file is JSON with a comment.
    let is_json = ["{", "//", "/*"].iter().any(|start| text.trim_start().starts_with(start));
    let value = match is_json {
        true => serde_json::from_slice(&without_trailing_commas(text)).map_err(|error| {
            let cause = turnpike_identity::json::cause(text, &error);
            malformed("JSON", (error.line(), error.column()), &cause)
        })?,
        false => Yaml::new(text).document()?,
    };
    check_size(&value).map(|()| value)
}

/// Replaces trailing commas with spaces, because AWS accepts them
/// (docs/internals/aws/stacks.md#templates). Errors keep their positions.
fn without_trailing_commas(text: &str) -> Vec<u8> {
    let mut bytes = text.as_bytes().to_vec();
    let (mut is_quoted, mut is_escaped) = (false, false);
    // The last significant byte outside strings, and its index if it is a comma after a value.
    let (mut last, mut comma) = (b'{', None::<usize>);
    for (index, byte) in text.bytes().enumerate() {
        if is_quoted {
            is_quoted = is_escaped || byte != b'"';
            is_escaped = !is_escaped && byte == b'\\';
        } else if !byte.is_ascii_whitespace() {
            if let (Some(comma), b'}' | b']') = (comma, byte) {
                bytes[comma] = b' ';
            }
            comma = (byte == b',' && !b"{[,:".contains(&last)).then_some(index);
            (last, is_quoted) = (byte, byte == b'"');
        }
    }
    bytes
}

/// Refuses a template that is too deep or too large.
pub(crate) fn check_size(template: &Value) -> Result<(), Error> {
    check_depth(depth(template))?;
    Budget::new(MAX_WEIGHT).spend(weight(template))
}

fn depth(value: &Value) -> usize {
    1 + children(value).map(depth).max().unwrap_or(0)
}

fn check_depth(depth: usize) -> Result<(), Error> {
    match depth {
        ..=MAX_DEPTH => Ok(()),
        _ => {
            Err(format_error(format!("the template is nested more than {MAX_DEPTH} levels deep.")))
        }
    }
}

/// AWS's message ends before the cause.
fn malformed(language: &str, (line, column): (usize, usize), cause: &str) -> Error {
    format_error(format!("{language} not well-formed. (line {line}, column {column}): {cause}"))
}

struct Yaml<'a> {
    text: &'a str,
    parser: Parser<'a, StrInput<'a>>,
    anchors: HashMap<usize, Value>,
    budget: Budget,
    /// Line and column of the last event.
    place: (usize, usize),
}

impl<'a> Yaml<'a> {
    fn new(text: &'a str) -> Self {
        let parser = Parser::new_from_str(text);
        Self {
            text,
            parser,
            anchors: HashMap::new(),
            budget: Budget::new(MAX_WEIGHT),
            place: (1, 1),
        }
    }

    fn document(mut self) -> Result<Value, Error> {
        let first = self.value(0)?.unwrap_or_default();
        match self.value(0)? {
            None | Some(Value::Null) => Ok(first),
            Some(_) => Err(format_error("the file has more than one YAML document.")),
        }
    }

    /// The start of the next value; `None` at the end of a list, a mapping or the text.
    fn next(&mut self) -> Result<Option<Event<'a>>, Error> {
        for next in self.parser.by_ref() {
            let (event, span) = next.map_err(|error| {
                let cause = text_file::no_break_space(self.text).unwrap_or_else(|| error.info());
                malformed("YAML", (error.marker().line(), error.marker().col() + 1), &cause)
            })?;
            self.place = (span.start.line(), span.start.col() + 1);
            match event {
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => break,
                event if event.is_node() => return Ok(Some(event)),
                _ => {}
            }
        }
        Ok(None)
    }

    fn value(&mut self, level: usize) -> Result<Option<Value>, Error> {
        self.next()?.map(|event| self.begun(&event, level)).transpose()
    }

    fn begun(&mut self, event: &Event<'_>, level: usize) -> Result<Value, Error> {
        check_depth(level)?;
        let value = match event {
            Event::Scalar { value, style: ScalarStyle::Plain { .. }, tag: None, .. } => {
                plain(value)
            }
            Event::Scalar { value, .. } => value.as_ref().into(),
            Event::SequenceStart { .. } => std::iter::from_fn(|| self.value(level + 1).transpose())
                .collect::<Result<_, _>>()?,
            Event::MappingStart { .. } => self.mapping(level + 1)?,
            alias => {
                let found = alias.alias_id().and_then(|id| self.anchors.get(&id));
                let found = found.ok_or_else(|| {
                    malformed("YAML", self.place, "an alias refers to its own anchor")
                })?;
                self.budget.spend(weight(found))?;
                check_depth(level + depth(found))?;
                return Ok(found.clone());
            }
        };
        let value = tagged(event.tag(), value);
        if let Some(anchor) = event.anchor_id() {
            self.budget.spend(weight(&value))?;
            self.anchors.insert(anchor, value.clone());
        }
        Ok(value)
    }

    fn mapping(&mut self, level: usize) -> Result<Value, Error> {
        let mut all = Map::new();
        while let Some(event) = self.next()? {
            // A key stays as it was written: `On` and `Null` are names.
            let key = match event.scalar().filter(|_| event.tag().is_none()) {
                Some((text, _)) => Some(text.to_owned()),
                None => scalar(&self.begun(&event, level)?),
            };
            let key = key.ok_or_else(|| {
                format_error(format!("map keys must be strings. (line {})", self.place.0))
            })?;
            let value = self.value(level)?.unwrap_or_default();
            if key != "<<" {
                all.insert(key, value);
                continue;
            }
            for (name, value) in items(&value).iter().flat_map(members) {
                all.entry(name).or_insert_with(|| value.clone());
            }
        }
        Ok(all.into())
    }
}

/// A scalar of YAML 1.1. Numbers that would be written differently, as `1.10` and `012`, stay texts.
fn plain(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => true.into(),
        "false" | "False" | "FALSE" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => false.into(),
        _ => match text.parse::<Number>() {
            Ok(number) if number.to_string() == text => number.into(),
            _ => text.into(),
        },
    }
}

fn tagged(tag: Option<&Tag>, value: Value) -> Value {
    let Some(name) = tag.filter(|tag| tag.handle() == "!").map(Tag::suffix) else { return value };
    match (name, value.as_str().and_then(|text| text.split_once('.'))) {
        ("Ref" | "Condition", _) => json!({name: value}),
        ("GetAtt", Some(parts)) => json!({"Fn::GetAtt": parts}),
        _ => json!({format!("Fn::{name}"): value}),
    }
}
