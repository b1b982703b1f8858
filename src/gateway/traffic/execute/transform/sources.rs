//! Reads the values that mapping expressions name: parameters, headers, `$context` variables, the
//! body.

use std::borrow::Cow;
use std::cell::OnceCell;

use bytes::Bytes;

use super::body_search::in_body;
use crate::execute::headers::is_taken_off;
use crate::execute::state::Context;
use turnpike_http::{FieldValue, Name};
use turnpike_mapping::jsonpath::Limit;
use turnpike_mapping::parameters::{BodyError, Source};
use turnpike_mapping::query::Query;

/// Reads values of one request.
pub(crate) struct Sources<'r> {
    context: &'r Context,
    /// The query, parsed when it is first needed.
    query: OnceCell<Query<'r>>,
    /// The request's body, if it has been read.
    body: Option<&'r Bytes>,
}

impl<'r> Sources<'r> {
    /// Reads values of a request without its body.
    pub(crate) fn new(context: &'r Context) -> Self {
        Self { context, query: OnceCell::new(), body: None }
    }

    /// Reads values of a request and its body.
    pub(crate) fn with_body(context: &'r Context, body: &'r Bytes) -> Self {
        Self { body: Some(body), ..Self::new(context) }
    }

    /// The parsed query.
    pub(crate) fn query(&self) -> &Query<'r> {
        self.query.get_or_init(|| self.context.query())
    }

    /// All non-empty values of a source.
    pub(crate) fn values<'s>(&'s self, source: &'s Source) -> Result<Vec<Cow<'s, str>>, BodyError> {
        let headers = &self.context.head().headers;
        let mut values: Vec<Cow<'s, str>> = match source {
            Source::Path(name) => {
                self.context.path_parameter(name).map(Cow::Borrowed).into_iter().collect()
            }
            Source::Query(name) => self.query().last(name).map(Cow::Borrowed).into_iter().collect(),
            Source::QueryAll(name) => self.query().all(name).map(Cow::Borrowed).collect(),
            Source::Header(name) | Source::HeaderAll(name) => {
                let name = Name::parsed(name.as_bytes());
                match source {
                    _ if is_taken_off(name.known()) => Vec::new(),
                    Source::Header(_) => {
                        headers.last_text(&name).map(Cow::Borrowed).into_iter().collect()
                    }
                    _ => {
                        headers.all(&name).filter_map(FieldValue::text).map(Cow::Borrowed).collect()
                    }
                }
            }
            Source::Context(name) => {
                let given = self.context.given(name).map(Cow::Borrowed);
                given.or_else(|| self.context.variable(name)).into_iter().collect()
            }
            Source::Constant(value) => vec![Cow::Borrowed(value.as_str())],
            Source::Body(path) => {
                match self.body.or_else(|| self.context.kind.event()?.message()) {
                    Some(body) => {
                        in_body(body, path.as_ref())?.map(Cow::Owned).into_iter().collect()
                    }
                    None => Vec::new(),
                }
            }
        };
        values.retain(|value| !value.is_empty());
        Ok(values)
    }

    /// The values of a source, joined by commas; `None` if there are none.
    pub(crate) fn text(&self, source: &Source) -> Option<String> {
        self.text_within_limits(source).ok().flatten()
    }

    /// The same, but a limit that is met is an error. A body that is not JSON has no values.
    pub(crate) fn text_within_limits(&self, source: &Source) -> Result<Option<String>, Limit> {
        let mut values = match self.values(source) {
            Ok(values) => values,
            Err(BodyError::NotJson) => return Ok(None),
            Err(BodyError::Limit(limit)) => return Err(limit),
        };
        Ok(if values.len() > 1 {
            Some(values.join(","))
        } else {
            values.pop().map(Cow::into_owned)
        })
    }
}
