//! Evaluates the parameter mappings of HTTP APIs (docs/internals/aws/http-apis.md#parameter-mapping).

use std::borrow::Cow;

use super::body_search::in_body;
use crate::execute::state::Context;
use crate::message::Refusal;
use crate::stage::Mappings;
use turnpike_http::{Body, Headers, Known, Name};
use turnpike_mapping::http_parameters::{Action, Change, Piece};
use turnpike_mapping::jsonpath::Path;
use turnpike_mapping::parameters::BodyError;
use turnpike_mapping::{path, query};

/// The message that mappings read: a request, or an integration's response.
pub(crate) struct Message<'a> {
    pub(crate) context: &'a Context,
    /// The request's path within the stage.
    pub(crate) path: &'a str,
    pub(crate) headers: &'a Headers,
    /// It has been read whole, if a mapping needs it.
    pub(crate) body: &'a Body,
}

/// The JSONPath expressions of mapped values.
pub(crate) fn paths<T>(values: &[(T, Vec<Piece>)]) -> impl Iterator<Item = &Path> {
    values.iter().flat_map(|(_, pieces)| pieces).filter_map(|piece| match piece {
        Piece::Body(path) => path.as_ref(),
        _ => None,
    })
}

/// Removes the caller's headers that a backend could take for one that a mapping replaces or removes.
/// This step precedes the mappings, whose own results may resemble each other.
pub(crate) fn remove_lookalikes(mappings: &Mappings, headers: &mut Headers) {
    for (change, _) in &mappings.0 {
        if let Change::Header(Action::Overwrite | Action::Remove, name) = change {
            headers.remove_lookalikes(name);
        }
    }
}

/// Gives a response that no integration has made the headers of a service's route, or else of the service.
pub(crate) fn change_own_response(headers: &mut Headers, context: &Context) {
    let Some(service) = context.deployed().and_then(|it| it.service.as_ref()) else { return };
    let mappings = match context.method().and_then(|it| it.target()) {
        Some(target) => target.responses.last().map(|it| &it.1),
        None => Some(&service.response),
    };
    let mut changed = Changed { headers: std::mem::take(headers), ..Changed::default() };
    let message = Message { context, path: "", headers: &Headers::default(), body: &Body::Empty };
    // A file's header names are valid, and no other mapping can fail without a body.
    let _ = mappings.map(|it| message.apply(it, &mut changed));
    *headers = changed.headers;
}

/// What mappings change.
#[derive(Default)]
pub(crate) struct Changed<'a> {
    pub(crate) headers: Headers,
    /// Encoded.
    pub(crate) query: Cow<'a, str>,
    /// The path, not encoded, if it is overwritten.
    pub(crate) path: Option<String>,
    /// The status, if it is overwritten.
    pub(crate) status: Option<String>,
}

impl Message<'_> {
    /// Applies mappings. What is overwritten with a missing value is removed, so that the caller's
    /// own never passes for the gateway's.
    pub(crate) fn apply(
        &self,
        mappings: &Mappings,
        changed: &mut Changed<'_>,
    ) -> Result<(), Refusal> {
        for (change, pieces) in &mappings.0 {
            let value = String::from_utf8_lossy(&self.value(pieces)?).into_owned();
            let adds = |action: &Action| *action != Action::Remove && !value.is_empty();
            match change {
                Change::Path => changed.path = Some(value),
                Change::Status => changed.status = Some(value),
                Change::Header(action, name) => {
                    let name = Name::given(name.as_bytes()).map_err(Refusal::configuration)?;
                    if *action != Action::Append || name.is(Known::Host) {
                        changed.headers.remove(&name);
                    }
                    if adds(action) {
                        changed.headers.append_text(name, &value);
                    }
                }
                Change::Query(action, name) => {
                    if *action != Action::Append {
                        changed.query = query::without(&changed.query, name).into();
                    }
                    if adds(action) {
                        query::append(changed.query.to_mut(), name, &value);
                    }
                }
            }
        }
        Ok(())
    }

    /// A mapped value; variables without a value are empty.
    pub(crate) fn value(&self, pieces: &[Piece]) -> Result<Vec<u8>, Refusal> {
        let body: &[u8] = if let Body::Whole(bytes) = self.body { bytes } else { &[] };
        let mut value = Vec::new();
        for piece in pieces {
            let text: Cow<'_, str> = match piece {
                Piece::Body(None) => {
                    value.extend_from_slice(body);
                    continue;
                }
                Piece::Body(Some(path)) => match in_body(body, Some(path)) {
                    Err(BodyError::Limit(limit)) => return Err(Refusal::configuration(limit)),
                    found => found.ok().flatten().unwrap_or_default().into(),
                },
                Piece::Text(text) => text.into(),
                Piece::Header(name) => {
                    let values = self
                        .headers
                        .all(name)
                        .map(|value| String::from_utf8_lossy(value.as_bytes()));
                    values.collect::<Vec<_>>().join(",").into()
                }
                Piece::Query(name) => {
                    self.context.query().all(name).collect::<Vec<_>>().join(",").into()
                }
                Piece::Path => path::decoded(self.path),
                Piece::PathParameter(name) => {
                    path::decoded(self.context.path_parameter(name).unwrap_or_default())
                }
                Piece::Context(name) => self.context.variable(name).unwrap_or_default(),
            };
            value.extend_from_slice(text.as_bytes());
        }
        Ok(value)
    }
}
