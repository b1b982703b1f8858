//! Writes values of a document, by copying their text wherever that gives the same.

use std::fmt::Write;

use super::{Container, Kind, Part, Span, numbers};
use crate::vtl::{Value, write_json_text};

impl Part<'_> {
    /// Writes the value as a template renders it, unless it is an array or object; returns whether
    /// it did.
    #[inline(always)]
    pub(crate) fn write_scalar(self, out: &mut String) -> bool {
        match self.node().kind {
            Kind::Text(span) => out.push_str(self.document.span(span)),
            Kind::Decimal(span) if numbers::is_as_in_java(self.document.bytes(span)) => {
                out.push_str(self.document.span(span))
            }
            Kind::Array(_) | Kind::Object(_) => return false,
            _ => self.scalar().unwrap_or(Value::Null).write(out),
        }
        true
    }

    /// Writes the value as compact JSON.
    #[inline(always)]
    pub(crate) fn write_json(self, out: &mut String) {
        match self.node().kind {
            Kind::Null => out.push_str("null"),
            Kind::Bool(flag) => out.push_str(if flag { "true" } else { "false" }),
            Kind::Int(number) => out.push_str(itoa::Buffer::new().format(number)),
            Kind::Large(_) | Kind::Double(_) => {
                write!(out, "{}", self.to_json()).expect("a string takes all that is written to it")
            }
            Kind::Decimal(span) => out.push_str(self.document.span(span)),
            Kind::Text(span) => self.write_quoted(span, out),
            Kind::Array(container) | Kind::Object(container) => {
                self.write_container(container, out)
            }
        }
    }

    #[inline(never)]
    fn write_container(self, container: Container, out: &mut String) {
        if container.compact.end != 0 {
            return out.push_str(self.document.span(container.compact));
        }
        let is_object = matches!(self.node().kind, Kind::Object(_));
        out.push(if is_object { '{' } else { '[' });
        for (at, child) in self.children().enumerate() {
            if at > 0 {
                out.push(',');
            }
            if is_object {
                self.write_quoted(child.node().name, out);
                out.push(':');
            }
            child.write_json(out);
        }
        out.push(if is_object { '}' } else { ']' });
    }

    #[inline(always)]
    fn write_quoted(self, span: Span, out: &mut String) {
        if span.start >= self.document.unescaped {
            return write_json_text(out, self.document.span(span));
        }
        // Strings without escapes in the text need none here, and have their quotes around them.
        out.push_str(self.document.span(Span { start: span.start - 1, end: span.end + 1 }));
    }
}
