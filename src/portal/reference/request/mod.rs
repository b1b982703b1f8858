//! Serializes an operation's parameters and body into a request, for code samples and try-it.
//!
//! Values are not validated against their schemas, and a required value outside the path may be
//! omitted. The API applies its own checks, and the reader sees its response.

mod body;
mod style;

mod error;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::Value;

use crate::document::{Location, Operation, Parameter, Shape, pieces};
pub use error::Error;
use style::{Style, encode};
use turnpike_model::json::written;
use turnpike_model::rest::Verb;
use turnpike_model::text::is_token;
use turnpike_model::work::Meter;

/// Characters that the literal parts of a path cannot contain.
const NOT_IN_PATH: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'#').add(b'<').add(b'>').add(b'?').add(b'\\').add(b'`');

/// The input of a request, as it is typed into a form.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Values {
    /// The method for an `ANY` operation; the default is `GET`. Other operations use their own.
    pub method: Option<Verb>,
    /// One string for each [`Parameter::key`], in the format of its [`Shape`]. An empty string
    /// omits the parameter. Keys that the operation does not declare are not used.
    pub parameters: BTreeMap<String, String>,
    /// One of [`crate::Body::media_types`]; the default is the first.
    pub media_type: Option<String>,
    /// The body, or an empty string for none. The fields of a form-urlencoded or multipart body
    /// are typed as a JSON object. Other bodies are sent as typed.
    pub body: String,
}

/// A request without credentials.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// The HTTP method, which is never `ANY`.
    pub method: Verb,
    /// The percent-encoded path and query, relative to the base URL.
    pub target: String,
    /// Valid header names and values, including `Content-Type` and `Cookie`.
    pub headers: Vec<(String, String)>,
    /// The body, which is empty if the request has none.
    pub body: String,
    /// The fields of a multipart body, which code samples pass to their HTTP library.
    pub(crate) fields: Vec<(String, String)>,
}

impl Request {
    /// Adds a header, a cookie or a query parameter, such as a credential.
    pub fn add(&mut self, location: Location, name: &str, value: &str) -> Result<(), Error> {
        match location {
            Location::Header => return self.set_header(name, value),
            Location::Path => return Err(Error::Path(name.to_owned())),
            _ => self.append(location, &format!("{}={}", encode(name), encode(value))),
        }
        Ok(())
    }

    /// Appends an encoded `name=value` to the query or to the cookies.
    fn append(&mut self, location: Location, pair: &str) {
        if location == Location::Query {
            self.target.push(if self.target.contains('?') { '&' } else { '?' });
            return self.target.push_str(pair);
        }
        match self.headers.iter_mut().find(|(name, _)| name.eq_ignore_ascii_case("cookie")) {
            Some((_, cookies)) => cookies.extend(["; ", pair]),
            None => self.headers.push(("Cookie".to_owned(), pair.to_owned())),
        }
    }

    fn set_header(&mut self, name: &str, value: &str) -> Result<(), Error> {
        if !is_token(name) {
            return Err(Error::HeaderName(name.to_owned()));
        }
        if !is_header_value(value) {
            return Err(Error::HeaderValue(name.to_owned()));
        }
        self.headers.retain(|(known, _)| !known.eq_ignore_ascii_case(name));
        self.headers.push((name.to_owned(), value.trim().to_owned()));
        Ok(())
    }
}

fn is_header_value(value: &str) -> bool {
    value.bytes().all(|byte| matches!(byte, b'\t' | b' '..=b'~'))
}

/// Builds the request for an operation. Its path always matches the operation's path template.
pub fn build(operation: &Operation<'_>, values: &Values) -> Result<Request, Error> {
    let method = match (operation.verb(), values.method) {
        (Verb::Any, None | Some(Verb::Any)) => Verb::Get,
        (Verb::Any, Some(method)) | (method, _) => method,
    };
    let mut given = Vec::new();
    for parameter in operation.parameters() {
        if let Some(typed) = values.parameters.get(&parameter.key()).filter(|it| !it.is_empty()) {
            given.push((parameter, parse(&parameter, typed)?));
        }
    }
    let target = path(operation.path(), &given)?;
    let mut request =
        Request { method, target, headers: Vec::new(), body: String::new(), fields: Vec::new() };
    for (parameter, value) in &given {
        let (name, location) = (parameter.name, parameter.location);
        let style = Style::of(parameter.definition, location);
        match location {
            Location::Path => {}
            Location::Header => request.set_header(name, &style.header(value))?,
            _ => style.pairs(name, value).iter().for_each(|pair| request.append(location, pair)),
        }
    }
    if !values.body.trim().is_empty() {
        let body = body::serialize(operation, values.media_type.as_deref(), &values.body)?;
        request.set_header("Content-Type", &body.content_type)?;
        (request.body, request.fields) = (body.text, body.fields);
    }
    Ok(request)
}

fn parse(parameter: &Parameter<'_>, typed: &str) -> Result<Value, Error> {
    let json = || serde_json::from_str::<Value>(typed).ok();
    let name = || parameter.name.to_owned();
    match parameter.shape() {
        Shape::Scalar => Ok(typed.into()),
        Shape::Array if typed.trim_start().starts_with('[') => {
            json().ok_or_else(|| Error::Array(name()))
        }
        Shape::Array => Ok(typed.split(',').map(str::trim).collect()),
        Shape::Object => json().filter(Value::is_object).ok_or_else(|| Error::Object(name())),
    }
}

fn path(template: &str, given: &[(Parameter<'_>, Value)]) -> Result<String, Error> {
    let mut path = String::new();
    for (literal, variable) in pieces(template) {
        path.extend(utf8_percent_encode(literal, NOT_IN_PATH));
        let Some(variable) = variable else { continue };
        let name = variable.trim_end_matches('+');
        let invalid = || Error::Path(name.to_owned());
        let (parameter, value) = given
            .iter()
            .find(|(it, _)| it.location == Location::Path && it.name == name)
            .ok_or_else(invalid)?;
        let expanded = match variable.ends_with('+') {
            true => written(value).split('/').map(encode).collect::<Vec<_>>().join("/"),
            false => Style::of(parameter.definition, Location::Path).path(name, value),
        };
        // A backend can decode an escaped separator before it resolves dot segments.
        let decoded = expanded.replace("%2F", "/").replace("%5C", "/");
        if expanded.split('/').any(str::is_empty)
            || decoded.split('/').any(|segment| matches!(segment, "." | ".."))
        {
            return Err(invalid());
        }
        path.push_str(&expanded);
    }
    Ok(path)
}

impl Operation<'_> {
    /// The values of the request in the code samples, which also suit a form's initial state.
    ///
    /// They include the required parameters, the parameters that have examples, and a body.
    pub fn example_request(&self) -> Values {
        let shown = self
            .parameters()
            .into_iter()
            .filter(|it| it.required || (it.has_example() && it.definition["deprecated"] != true));
        let body = self.body().filter(|_| !matches!(self.verb(), Verb::Get | Verb::Head));
        let media_type = body.and_then(|body| body.media_types().first().copied());
        let method = if body.is_some() { Verb::Post } else { Verb::Get };
        // A header with an example that cannot be sent is omitted, unless it is required.
        let entry = |it: Parameter<'_>| {
            let example = it.example();
            let is_valid = it.location != Location::Header || is_header_value(&example);
            (it.required || is_valid).then(|| (it.key(), example))
        };
        Values {
            method: (self.verb() == Verb::Any).then_some(method),
            parameters: Meter::default().run(|| shown.filter_map(entry).collect()),
            media_type: media_type.map(str::to_owned),
            body: body.zip(media_type).map(|(body, it)| body.example(it)).unwrap_or_default(),
        }
    }
}
