//! The fields of forms. In the browser a field's value is a text, a truth value or an object of
//! texts; [`Field::typed`] makes the member of a call of it.

use std::borrow::Cow;

use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};

use crate::failure::{Failure, Result};
use crate::text::Json;
use crate::visit::{Options, Visit};

/// Maximum length of a field with JSON or a list, in bytes. Parsed, it takes many times its length.
const MAX_OBJECT: usize = 256 << 10;

/// Lists the choices of a field, given the values of its form.
pub(crate) type Lookup = for<'v> fn(&'v Visit, &'v Value) -> LocalBoxFuture<'v, Vec<String>>;

/// A field.
#[derive(Clone, Default)]
pub(crate) struct Field {
    /// The path of its member.
    pub(super) name: &'static str,
    pub(super) label: &'static str,
    pub(super) kind: Kind,
    pub(super) hint: Cow<'static, str>,
    pub(super) is_required: bool,
    pub(super) options: Options,
    pub(super) condition: Option<(&'static str, &'static str)>,
    pub(super) patch_path: Option<String>,
    pub(super) removes: Option<&'static str>,
    pub(super) is_merged: bool,
    pub(super) lookup: Option<Lookup>,
    pub(super) section: Option<&'static str>,
    language: Option<&'static str>,
    preset: Value,
    /// Whether it can be set only at the creation.
    pub(crate) is_fixed: bool,
}

/// How a value is entered, and what it becomes.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Kind {
    /// A line.
    #[default]
    Line,
    /// A line that is not shown.
    Secret,
    /// A number.
    Number,
    /// A truth value.
    Flag,
    /// One of the options.
    Choice,
    /// A text of many lines.
    Code,
    /// The same, which may be loaded from a file.
    Document,
    /// JSON, which becomes a part of the input.
    Object,
    /// A list of texts, one a line.
    Lines,
    /// A map of texts.
    Pairs,
    /// A map of texts of many lines.
    Templates,
    /// A map that says of each name whether it is required.
    Parameters,
    /// A file, in base64.
    File,
}

impl Kind {
    /// A field of this kind for the member at a path.
    pub(crate) fn of(self, name: &'static str, label: &'static str) -> Field {
        Field { name, label, kind: self, ..Field::default() }
    }

    /// Whether its values are objects.
    pub(super) fn is_map(self) -> bool {
        matches!(self, Self::Pairs | Self::Templates | Self::Parameters)
    }
}

impl Field {
    /// It must not be empty.
    pub(crate) fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    /// With a sentence below its label.
    pub(crate) fn hint(self, hint: impl Into<Cow<'static, str>>) -> Self {
        Self { hint: hint.into(), ..self }
    }

    /// With the value that it has where there is no other.
    pub(crate) fn preset(self, value: impl Into<Value>) -> Self {
        Self { preset: value.into(), ..self }
    }

    /// With options, written as `value=Label|value`. For a line they are suggestions.
    pub(crate) fn among(self, options: &str) -> Self {
        let all = options.split('|').map(|it| it.split_once('=').unwrap_or((it, it)));
        self.options(all.map(|(value, label)| (value.to_owned(), label.to_owned())).collect())
    }

    /// With further options.
    pub(crate) fn options(mut self, options: Options) -> Self {
        self.options.extend(options);
        self
    }

    /// Sets choices that depend on other fields. If there are none, the value is typed.
    pub(crate) fn looked_up(self, lookup: Lookup) -> Self {
        Self { lookup: Some(lookup), ..self }
    }

    /// Sets the language of the editor, by its name in `assets/languages.js`.
    pub(crate) fn written_in(self, language: &'static str) -> Self {
        Self { language: Some(language), ..self }
    }

    /// Puts the field in a collapsed section, with adjacent fields that have the same heading.
    pub(crate) fn folded(self, heading: &'static str) -> Self {
        Self { section: Some(heading), ..self }
    }

    /// The language of the editor, if the field has an editor.
    pub(super) fn language(&self) -> Option<&'static str> {
        self.language.or(match self.kind {
            Kind::Code | Kind::Document | Kind::Object => Some("json"),
            Kind::Templates => Some("vtl"),
            _ => None,
        })
    }

    /// It is there only while another field has one of these values, written as `one|other`.
    pub(crate) fn when(self, field: &'static str, values: &'static str) -> Self {
        Self { condition: Some((field, values)), ..self }
    }

    /// With its path in patches. The items of a list are appended to one that ends with a slash.
    pub(crate) fn patched_at(self, path: &str) -> Self {
        Self { patch_path: Some(path.to_owned()), ..self }
    }

    /// With the path that a patch removes when the field is emptied.
    pub(crate) fn removing(self, path: &'static str) -> Self {
        Self { removes: Some(path), ..self }
    }

    /// As a map that is updated by setting its entries, where an empty text removes one.
    pub(crate) fn merged(self) -> Self {
        Self { is_merged: true, ..self }
    }

    /// It can be set only at the creation.
    pub(crate) fn fixed(self) -> Self {
        Self { is_fixed: true, ..self }
    }

    /// Whether it is there while the form has these values.
    pub(super) fn applies(&self, values: &Value) -> bool {
        self.condition
            .is_none_or(|(other, all)| all.split('|').any(|it| it == values[other].text("")))
    }

    /// Its value for something with these members, as a browser sends it back if nobody touches it.
    pub(super) fn initial(&self, current: &Value) -> Value {
        let value = Some(current.at(self.name)).filter(|it| !it.is_null()).unwrap_or(&self.preset);
        let text = |value: &Value| match value.as_bool() {
            Some(is_required) => if is_required { "required" } else { "optional" }.to_owned(),
            // An editor preserves line endings. Other controls normalize them.
            None if self.language().is_some() => value.text(""),
            None => value.text("").replace("\r\n", "\n").replace('\r', "\n"),
        };
        match self.kind {
            Kind::Flag => (value == true).into(),
            Kind::Choice if value.is_null() => self.options.first().map_or("", |it| &it.0).into(),
            Kind::Object if value.is_object() => format!("{value:#}").into(),
            Kind::Lines => value.list("").iter().map(text).collect::<Vec<_>>().join("\n").into(),
            kind if kind.is_map() => {
                value.entries("").into_iter().map(|(name, it)| (name, text(it))).collect()
            }
            _ => text(value).into(),
        }
    }

    /// The member for a value; an error that names the field if there is none.
    pub(super) fn typed(&self, value: &Value) -> Result<Value> {
        let (text, entries) = (value.str(""), value.entries("").into_iter());
        let wrong = |what: &str| Failure::invalid(format!("“{}” must be {what}.", self.label));
        Ok(match self.kind {
            Kind::Flag => (value == true).into(),
            Kind::Number | Kind::Object if text.trim().is_empty() => Value::Null,
            Kind::Number => Value::Number(text.trim().parse().map_err(|_| wrong("a number"))?),
            Kind::Object | Kind::Lines if text.len() > MAX_OBJECT => {
                return Err(wrong(&format!("at most {} KiB", MAX_OBJECT >> 10)));
            }
            Kind::Object => text.parse().map_err(|error| wrong(&format!("valid JSON: {error}")))?,
            Kind::Lines => text.lines().map(str::trim).filter(|line| !line.is_empty()).collect(),
            Kind::Pairs | Kind::Templates => entries.map(|(name, it)| (name, it.str(""))).collect(),
            Kind::Parameters => entries.map(|(name, it)| (name, it == "required")).collect(),
            Kind::Line => text.trim().into(),
            Kind::Secret | Kind::Choice | Kind::Code | Kind::Document | Kind::File => text.into(),
        })
    }
}

/// Whether a value says nothing.
pub(super) fn is_empty(value: &Value) -> bool {
    value.is_null() || value == "" || *value == json!([]) || *value == json!({})
}
