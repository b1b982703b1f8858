//! Evaluates selection expressions for an event, or for the integration's response to it.

use std::borrow::Cow;

use http::StatusCode;

use super::sources::Sources;
use crate::execute::state::Context;
use crate::message::Refusal;
use turnpike_http::{FieldValue, Headers};
use turnpike_mapping::document::Unread;
use turnpike_mapping::jsonpath::Limit;
use turnpike_mapping::parameters::{ResponseSource, Source};
use turnpike_mapping::selection::{Selection, Variable};

/// Evaluates an expression for an event.
pub(crate) fn of_event<'f>(
    selection: &'f Selection,
    context: &'f Context,
) -> Result<Cow<'f, str>, Refusal> {
    evaluated(selection, context, |_| None)
}

/// Evaluates an expression for an integration's response.
pub(crate) fn of_answer<'f>(
    selection: &'f Selection,
    context: &'f Context,
    (status, headers): (Option<StatusCode>, &'f Headers),
) -> Result<Cow<'f, str>, Refusal> {
    evaluated(selection, context, |variable| match variable {
        Variable::Status => status.map(|status| Cow::Owned(status.as_u16().to_string())),
        Variable::Response(ResponseSource::Header(name)) => {
            headers.last_text(name).map(Cow::Borrowed)
        }
        Variable::Response(ResponseSource::HeaderAll(name)) => {
            let values: Vec<&str> = headers.all(name).filter_map(FieldValue::text).collect();
            Some(Cow::Owned(values.join(",")))
        }
        // AWS has no expressions that select a template by the response's body.
        Variable::Response(_) | Variable::Request(_) => None,
    })
}

/// Evaluates an expression; `other` looks up variables that are not the request's. A path that
/// meets a limit is an error, and not a variable without a value.
fn evaluated<'f>(
    selection: &'f Selection,
    context: &'f Context,
    other: impl Fn(&'f Variable) -> Option<Cow<'f, str>>,
) -> Result<Cow<'f, str>, Refusal> {
    let mut met = None;
    let text = selection.evaluate(|variable| match variable {
        Variable::Request(source) => value(source, context).unwrap_or_else(|limit| {
            met = Some(limit);
            None
        }),
        variable => other(variable),
    });
    met.map_or(Ok(text), |limit| Err(Refusal::configuration(limit)))
}

fn value<'f>(source: &'f Source, context: &'f Context) -> Result<Option<Cow<'f, str>>, Limit> {
    let event = context.kind.event();
    Ok(match source {
        Source::Body(Some(path)) => match event.map(|event| event.document()) {
            Some(Ok(document)) => document.text(path)?,
            Some(Err(Unread::TooDeep(error))) => return Err(error.into()),
            Some(Err(Unread::NotJson)) | None => None,
        },
        Source::Body(None) => {
            event.and_then(|event| event.message()).map(|body| String::from_utf8_lossy(body))
        }
        Source::Context(name) => context.variable(name),
        Source::Constant(text) => Some(Cow::Borrowed(text)),
        _ => Sources::new(context).text(source).map(Cow::Owned),
    })
}
