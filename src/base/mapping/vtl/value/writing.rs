//! Formats values as Java does, and as JSON.

use std::fmt::Write;

use super::super::number;
use super::containers::{List, Map};
use super::{Object, Style, Value};
use crate::scan::end_of_plain;

/// Maximum depth to which values are rendered, which ends values that contain themselves.
const MAX_DEPTH: usize = 100;
/// Levels that an object counts as: its text is built separately and then copied.
const OBJECT_LEVELS: usize = 8;

/// The text of a value under construction. Values that contain themselves many times terminate as
/// well: each visited value writes something, and nothing is written behind `until`.
pub(in crate::vtl) struct Writing<'o> {
    pub(in crate::vtl) out: &'o mut String,
    pub(in crate::vtl) until: usize,
}

impl Writing<'_> {
    fn is_full(&self, depth: usize) -> bool {
        depth >= MAX_DEPTH || self.out.len() > self.until
    }

    pub(in crate::vtl) fn java(&mut self, value: &Value, depth: usize) {
        match value {
            Value::List(list) if list.style == Style::Json => self.json(value, depth),
            Value::List(List { style: Style::Silent, .. })
            | Value::Map(Map { style: Style::Silent, .. }) => {}
            Value::List(_) | Value::Map(_) if self.is_full(depth) => {}
            Value::List(list) => {
                self.out.push('[');
                for (at, item) in list.items().iter().enumerate() {
                    self.out.push_str(if at == 0 { "" } else { ", " });
                    self.element(item, depth + 1);
                }
                self.out.push(']');
            }
            Value::Map(map) => {
                self.out.push('{');
                for (at, (key, value)) in map.entries().iter().enumerate() {
                    self.out.push_str(if at == 0 { "" } else { ", " });
                    self.out.push_str(key);
                    self.out.push('=');
                    self.element(value, depth + 1);
                }
                self.out.push('}');
            }
            Value::Null | Value::Block(_) => {}
            Value::Bool(flag) => self.out.push_str(if *flag { "true" } else { "false" }),
            Value::Int(number) => self.out.push_str(itoa::Buffer::new().format(*number)),
            Value::Double(number) => number::write_double(self.out, *number),
            Value::Text(text) => self.out.push_str(text),
            Value::Object(_) if self.is_full(depth) => {}
            Value::Object(object) => {
                let text = self.text_of(object.as_ref(), depth);
                self.out.push_str(&text);
            }
        }
    }

    /// Inside lists and maps Java prints null as `null`.
    fn element(&mut self, value: &Value, depth: usize) {
        match value {
            Value::Null => self.out.push_str("null"),
            _ if self.out.len() > self.until => {}
            other => self.java(other, depth),
        }
    }

    pub(super) fn json(&mut self, value: &Value, depth: usize) {
        match value {
            Value::List(_) | Value::Map(_) | Value::Object(_) if self.is_full(depth) => {
                self.out.push_str("null")
            }
            Value::List(list) => {
                self.out.push('[');
                for (at, item) in list.items().iter().enumerate() {
                    self.out.push_str(if at == 0 { "" } else { "," });
                    self.json(item, depth + 1);
                }
                self.out.push(']');
            }
            Value::Map(map) => {
                self.out.push('{');
                for (at, (key, value)) in map.entries().iter().enumerate() {
                    self.out.push_str(if at == 0 { "" } else { "," });
                    write_json_text(self.out, key);
                    self.out.push(':');
                    self.json(value, depth + 1);
                }
                self.out.push('}');
            }
            Value::Null | Value::Block(_) => self.out.push_str("null"),
            Value::Bool(_) | Value::Int(_) | Value::Double(_) => self.java(value, depth),
            Value::Text(_) if self.out.len() > self.until => {}
            Value::Text(text) => write_json_text(self.out, text),
            Value::Object(object) => {
                let text = self.text_of(object.as_ref(), depth);
                write_json_text(self.out, &text);
            }
        }
    }

    /// An object's text, not much longer than the remaining space.
    fn text_of(&self, object: &dyn Object, depth: usize) -> String {
        let room = self.until.saturating_sub(self.out.len());
        let mut text = object.text_within(depth + OBJECT_LEVELS, room);
        text.truncate(text.floor_char_boundary(room.saturating_add(4)));
        text
    }
}

/// Appends a string as a quoted JSON string.
pub(crate) fn write_json_text(out: &mut String, text: &str) {
    out.push('"');
    let mut written = 0;
    loop {
        let at = end_of_plain(text.as_bytes(), written);
        let Some(byte) = text.as_bytes().get(at) else { break };
        out.push_str(&text[written..at]);
        written = at + 1;
        match byte {
            b'"' => out.push_str("\\\""),
            b'\\' => out.push_str("\\\\"),
            b'\n' => out.push_str("\\n"),
            b'\r' => out.push_str("\\r"),
            b'\t' => out.push_str("\\t"),
            8 => out.push_str("\\b"),
            12 => out.push_str("\\f"),
            other => {
                write!(out, "\\u{other:04x}").expect("a string takes all that is written to it")
            }
        }
    }
    out.push_str(&text[written..]);
    out.push('"');
}
