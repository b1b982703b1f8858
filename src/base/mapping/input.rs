//! `$input`: the body and parameters of a request in mapping templates
//! (docs/internals/aws/templates.md#input).

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::fmt::Write;
use std::rc::Rc;

use bytes::Bytes;
use serde_json::Value as Json;

use super::depth::TooDeep;
use super::document::{Document, Part, Unread};
use super::jsonpath::Path;
use super::vtl::{Entries, Found, LINEAR_SEARCH_MAX, Map, Object, Origin, Style, Value};

/// Maximum number of calls of [`Request::parameter`] in a rendering.
const MAX_SEARCHES: u8 = 4;

/// The parameters for `$input.params()`: decoded names and values in order; the last value of a
/// repeated name counts.
#[derive(Clone, Debug, Default)]
pub struct Parameters {
    /// Path parameters.
    pub path: Vec<(String, String)>,
    /// Query parameters.
    pub querystring: Vec<(String, String)>,
    /// Header fields.
    pub header: Vec<(String, String)>,
}

/// The request that a template is rendered for.
pub trait Request {
    /// The request's parameters, computed on demand because few templates use them.
    fn parameters(self: Rc<Self>) -> Rc<Parameters>;

    /// The last value of a name in the path, else in the query, if that is cheaper to find than all
    /// [`parameters`](Self::parameters). These are searched if it returns nothing.
    fn parameter(&self, name: &str) -> Option<Cow<'_, str>> {
        let _ = name;
        None
    }
}

impl Request for Parameters {
    fn parameters(self: Rc<Self>) -> Rc<Parameters> {
        self
    }
}

/// `$input`.
pub struct Input {
    body: Bytes,
    request: Rc<dyn Request>,
    /// Number of single parameters that were asked for.
    searches: Cell<u8>,
    /// The parameters, computed on first use.
    parameters: OnceCell<Rc<Parameters>>,
    /// The body as JSON, parsed on first use. One that is no JSON is a string
    /// (docs/internals/aws/templates.md#input).
    document: OnceCell<Result<Rc<Document>, TooDeep>>,
    /// The body as a serde_json value, for paths that search all of it.
    json: OnceCell<Json>,
    /// The result of `$input.params()`.
    all: OnceCell<Value>,
    /// The result of `$input.path('$')`, through which a template can change the body.
    root: OnceCell<Value>,
    /// The size of the changed body when it was last read, in bytes.
    changed_size: Cell<usize>,
}

impl Input {
    /// Creates the input of one rendering. `document` is the parsed body, if available; it is
    /// ignored if it belongs to another body.
    pub fn value(body: Bytes, document: Option<Rc<Document>>, request: Rc<dyn Request>) -> Value {
        Value::Object(Rc::new(Self::new(body, document, request)))
    }

    fn new(body: Bytes, document: Option<Rc<Document>>, request: Rc<dyn Request>) -> Self {
        let known = document.filter(|document| document.is_of(&body)).map(Ok);
        Self {
            body,
            request,
            searches: Cell::new(0),
            parameters: OnceCell::new(),
            document: known.map_or_else(OnceCell::new, OnceCell::from),
            json: OnceCell::new(),
            all: OnceCell::new(),
            root: OnceCell::new(),
            changed_size: Cell::new(0),
        }
    }

    fn parameters(&self) -> &Rc<Parameters> {
        self.parameters.get_or_init(|| Rc::clone(&self.request).parameters())
    }

    /// The body as text; an empty body counts as an empty object.
    fn body(&self) -> Cow<'_, str> {
        // The strict check is five times as fast as the lossy one.
        match simdutf8::basic::from_utf8(&self.body) {
            Ok("") => "{}".into(),
            Ok(text) => text.into(),
            Err(_) => String::from_utf8_lossy(&self.body),
        }
    }

    fn document(&self) -> Result<&Rc<Document>, String> {
        let body: &[u8] = if self.body.is_empty() { b"{}" } else { &self.body };
        let read = || match Document::read(body) {
            Ok(document) => Ok(Rc::new(document)),
            Err(Unread::NotJson) => Ok(Rc::new(Document::of_text(&self.body()))),
            Err(Unread::TooDeep(error)) => Err(error),
        };
        self.document.get_or_init(read).as_ref().map_err(TooDeep::to_string)
    }

    /// The result of a plain path.
    fn found(&self, path: &Path) -> Result<Option<Part<'_>>, String> {
        self.document()?.find(path).map_err(|error| error.to_string())
    }

    /// The result of any other path.
    fn computed(&self, path: &Path) -> Result<Option<Cow<'_, Json>>, String> {
        let document = self.document()?;
        let whole = document.whole().map_err(|error| error.to_string())?;
        let root = self.json.get_or_init(|| whole.to_json());
        path.find(root).map_err(|limit| limit.to_string())
    }

    /// The input with the template's changes to the body, if there are any.
    fn changed(&self) -> Option<Self> {
        let root = self.root.get().filter(|root| root.is_changed())?;
        let mut body = String::new();
        root.write_json(&mut body);
        self.changed_size.set(body.len());
        Some(Self::new(body.into(), None, Rc::clone(&self.request)))
    }

    /// Writes the result of a path as JSON; `""` if it finds nothing.
    fn write_json(&self, path: &Path, out: &mut String) -> Result<(), String> {
        if let Some(changed) = self.changed() {
            return changed.write_json(path, out);
        }
        if path.is_plain() {
            match self.found(path)? {
                Some(part) => part.write_json(out),
                None => out.push_str("\"\""),
            }
            return Ok(());
        }
        match self.computed(path)? {
            Some(found) => {
                write!(out, "{found}").expect("a string takes all that is written to it")
            }
            None => out.push_str("\"\""),
        }
        Ok(())
    }

    fn json(&self, path: &Path) -> Result<Value, String> {
        let mut out = String::new();
        self.write_json(path, &mut out)?;
        Ok(out.into())
    }

    fn path(&self, path: &Path) -> Result<Value, String> {
        if path.is_plain() {
            let (document, found) = (self.document()?, self.found(path)?);
            let Some(at) = found.map(Part::at) else { return Ok(Value::Null) };
            let value = document.value(at);
            // A list is iterated faster if nothing else refers to it.
            if matches!(value, Value::Map(_)) && document.whole().is_ok_and(|it| it.at() == at) {
                return Ok(self.root.get_or_init(|| value).clone());
            }
            return Ok(value);
        }
        Ok(self.computed(path)?.map_or(Value::Null, |found| Value::from(&*found)))
    }

    /// The parameter with this name, from the path, else the query, else the header; an empty
    /// string if there is none.
    fn parameter(&self, name: &str) -> Cow<'_, str> {
        // Each search reads the query again, so only the first few do without all parameters.
        let searches = self.searches.replace(self.searches.get().saturating_add(1));
        if searches < MAX_SEARCHES
            && self.parameters.get().is_none()
            && let Some(found) = self.request.parameter(name)
        {
            return found;
        }
        let Parameters { path, querystring, header } = &**self.parameters();
        let found = last(path, name).or_else(|| last(querystring, name));
        found.or_else(|| last_of_header(header, name)).unwrap_or_default().into()
    }
}

/// The last value of a name.
fn last<'p>(pairs: &'p [(String, String)], name: &str) -> Option<&'p str> {
    pairs.iter().rev().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
}

/// The last value of a header field, whose name may be spelled in any way; the same spelling wins.
fn last_of_header<'p>(fields: &'p [(String, String)], name: &str) -> Option<&'p str> {
    let other = || fields.iter().rev().find(|(known, _)| known.eq_ignore_ascii_case(name));
    last(fields, name).or_else(|| other().map(|(_, value)| value.as_str()))
}

fn parsed(path: &Value) -> Result<Path, String> {
    Path::parse(&path.to_text()).map_err(|error| error.to_string())
}

impl Object for Input {
    fn property(&self, name: &str) -> Value {
        match name {
            "body" => Value::from(&*self.body()),
            _ => Value::Null,
        }
    }

    fn write_property(&self, name: &str, out: &mut String) -> bool {
        if name == "body" {
            out.push_str(&self.body());
        }
        name == "body"
    }

    fn call(&self, name: &str, arguments: &[Value]) -> Result<Value, String> {
        match (name, arguments) {
            ("json", [path]) => self.json(&parsed(path)?),
            ("path", [path]) => self.path(&parsed(path)?),
            ("params", []) => {
                let all = || {
                    Value::Map(Map::waiting(
                        Rc::clone(self.parameters()) as Rc<dyn Origin>,
                        ALL,
                        Style::Java,
                    ))
                };
                Ok(self.all.get_or_init(all).clone())
            }
            ("params", [name]) => Ok(Value::from(&*self.parameter(&name.to_text()))),
            _ => Ok(Value::Null),
        }
    }

    fn write_call(
        &self,
        name: &str,
        arguments: &[Value],
        out: &mut String,
    ) -> Option<Result<(), String>> {
        match (name, arguments) {
            ("json", [path]) => Some(parsed(path).and_then(|path| self.write_json(&path, out))),
            ("params", [name]) => {
                out.push_str(&self.parameter(&name.to_text()));
                Some(Ok(()))
            }
            _ => None,
        }
    }

    fn find(&self, name: &str, path: &Path) -> Option<Result<Value, String>> {
        match name {
            "json" => Some(self.json(path)),
            "path" => Some(self.path(path)),
            _ => None,
        }
    }

    fn write_found(&self, name: &str, path: &Path, out: &mut String) -> Option<Result<(), String>> {
        match name {
            "json" => Some(self.write_json(path, out)),
            "path" if path.is_plain() => match self.found(path) {
                Ok(found) => found.is_none_or(|part| part.write_scalar(out)).then_some(Ok(())),
                Err(error) => Some(Err(error)),
            },
            _ => None,
        }
    }

    fn cost(&self, name: &str) -> usize {
        if matches!(name, "json" | "path") {
            self.body.len().max(self.changed_size.get())
        } else {
            0
        }
    }

    fn held(&self) -> Vec<Value> {
        self.all.get().into_iter().chain(self.root.get()).cloned().collect()
    }

    fn text(&self) -> String {
        String::new()
    }
}

/// Keys of the maps in the result of `$input.params()`.
const ALL: u32 = 0;
const PATH: u32 = 1;
const QUERYSTRING: u32 = 2;
const HEADER: u32 = 3;

impl Parameters {
    fn pairs(&self, place: u32) -> &[(String, String)] {
        match place {
            PATH => &self.path,
            QUERYSTRING => &self.querystring,
            HEADER => &self.header,
            _ => &[],
        }
    }
}

impl Origin for Parameters {
    fn size(&self, place: u32) -> usize {
        if place == ALL { 3 } else { self.pairs(place).len() }
    }

    fn entries(self: Rc<Self>, place: u32) -> Entries {
        let map = |place| Value::Map(Map::waiting(self.clone(), place, Style::Java));
        if place == ALL {
            let parts = [("path", PATH), ("querystring", QUERYSTRING), ("header", HEADER)];
            return parts.map(|(name, place)| (name.into(), map(place))).into_iter().collect();
        }
        self.pairs(place)
            .iter()
            .map(|(name, value)| (name.as_str().into(), Value::from(value.as_str())))
            .collect()
    }

    fn keys(&self, place: u32) -> Option<Vec<Value>> {
        let pairs = self.pairs(place);
        if place == ALL || pairs.len() > LINEAR_SEARCH_MAX {
            return None;
        }
        let first = |at: usize| pairs[..at].iter().all(|(name, _)| *name != pairs[at].0);
        Some(
            (0..pairs.len())
                .filter(|at| first(*at))
                .map(|at| pairs[at].0.as_str().into())
                .collect(),
        )
    }

    fn get(&self, place: u32, key: &str) -> Found {
        match (place, key) {
            (ALL, "path") => Found::Map(PATH, Style::Java),
            (ALL, "querystring") => Found::Map(QUERYSTRING, Style::Java),
            (ALL, "header") => Found::Map(HEADER, Style::Java),
            (HEADER, _) => {
                Found::Value(last_of_header(&self.header, key).map_or(Value::Null, Value::from))
            }
            _ if self.pairs(place).len() > LINEAR_SEARCH_MAX => Found::Unknown,
            _ => Found::Value(last(self.pairs(place), key).map_or(Value::Null, Value::from)),
        }
    }
}
