//! The protocols that several services share.

use serde_json::Value;

use crate::bodies::Format;
use crate::wire::query::{self, Form};
use crate::wire::{Answer, Call, Error, Input, Members, aws_json};
use crate::{Operation, Parsed, Protocol, Route};
use turnpike_model::json::without_nulls;

/// AWS's JSON protocol: the request head names the operation.
pub struct Json {
    /// The name of the operation that a call asks for, if the call is for this service.
    pub operation: fn(&Call) -> Option<&str>,
    /// The error for an operation that the service does not have.
    pub unknown: fn(&str) -> Error,
    /// Translates the error codes of shared code into the service's.
    pub rename: fn(&'static str) -> &'static str,
    /// The media type of responses.
    pub content_type: &'static str,
}

impl Json {
    /// The protocol with the usual media type.
    pub const fn new(
        operation: fn(&Call) -> Option<&str>,
        unknown: fn(&str) -> Error,
        rename: fn(&'static str) -> &'static str,
    ) -> Self {
        Self { operation, unknown, rename, content_type: "application/x-amz-json-1.1" }
    }
}

impl Protocol for Json {
    fn route(&self, operations: &'static [Operation], call: &Call) -> Result<Route, Error> {
        let name = (self.operation)(call).unwrap_or_default();
        Route::named(operations, name).ok_or_else(|| (self.unknown)(name))
    }

    fn parse(&self, _: &Operation, call: &Call) -> Result<Parsed, Error> {
        Ok(Parsed { members: Input::read(&call.body)?, ..Parsed::default() })
    }

    fn respond(&self, _: &Operation, _: &Call, members: Value) -> Answer {
        Answer { content_type: self.content_type, ..aws_json::answer(members) }
    }

    fn reject(&self, _: &Call, error: &Error) -> Answer {
        Answer { content_type: self.content_type, ..aws_json::refuse(error, self.rename) }
    }
}

/// AWS's REST protocol with JSON bodies: the method and the path select the operation.
pub struct Rest {
    /// The labels of names in paths, by the segment before them.
    pub labels: &'static [(&'static str, &'static str)],
    /// The error for an operation that the service does not have.
    pub unknown: fn(&Call) -> Error,
    /// See [`Protocol::reject`].
    pub reject: fn(&Error) -> Answer,
    /// See [`Protocol::translate`].
    pub translate: fn(Error) -> Error,
    /// See [`Protocol::nests_input`].
    pub nests_input: bool,
}

impl Rest {
    /// The names in `segments`, if they match the path of an operation.
    fn names(
        &self,
        path: &'static str,
        segments: &[String],
    ) -> Option<Vec<(&'static str, String)>> {
        let (mut names, mut rest, mut previous) = (Vec::new(), segments.iter(), "");
        for part in path.split('/').skip(1) {
            let segment = rest.next()?;
            if part == "{}" {
                let label = self.labels.iter().find(|(known, _)| *known == previous);
                names.push((label.map_or(previous, |(_, label)| label), segment.clone()));
            } else if part != segment {
                return None;
            }
            previous = part;
        }
        rest.next().is_none().then_some(names)
    }
}

impl Protocol for Rest {
    /// A path in the table may require a parameter, as in `/apikeys?mode=import`. The first match
    /// wins.
    fn route(&self, operations: &'static [Operation], call: &Call) -> Result<Route, Error> {
        let segments = call.segments();
        let found = operations.iter().filter(|it| it.verb == call.method).find_map(|operation| {
            let (path, query) = operation.path.split_once('?').unwrap_or((operation.path, ""));
            let names = self.names(path, &segments)?;
            let is_given = |(name, value)| call.parameter(name).as_deref() == Some(value);
            query.split_once('=').is_none_or(is_given).then_some(Route { operation, names })
        });
        found.ok_or_else(|| (self.unknown)(call))
    }

    fn parse(&self, operation: &Operation, call: &Call) -> Result<Parsed, Error> {
        let format = operation.body.map(|body| body.format);
        if call.method == "GET" || matches!(format, Some(Format::Document | Format::Opaque)) {
            return Ok(Parsed::default());
        }
        Ok(Parsed { members: Input::read(&call.body)?, ..Parsed::default() })
    }

    fn reject(&self, _: &Call, error: &Error) -> Answer {
        (self.reject)(error)
    }

    fn translate(&self, error: Error) -> Error {
        (self.translate)(error)
    }

    fn nests_input(&self) -> bool {
        self.nests_input
    }
}

/// AWS's query protocol: a form names the operation, and responses are XML.
pub struct Query {
    /// The namespace and version.
    pub xml: query::Protocol,
    /// Whether the form is reduced to [`Operation::parameters`].
    pub validates: bool,
}

impl Protocol for Query {
    fn route(&self, operations: &'static [Operation], call: &Call) -> Result<Route, Error> {
        let action = Form::single(call, "Action").unwrap_or_default();
        Route::named(operations, &action).ok_or_else(|| {
            self.xml.unknown_action(&action, Form::single(call, "Version").as_deref())
        })
    }

    fn parse(&self, operation: &Operation, call: &Call) -> Result<Parsed, Error> {
        let form = Form::read(call);
        let form = if self.validates { form.only(operation.parameters) } else { form };
        Ok(Parsed { form, ..Parsed::default() })
    }

    fn respond(&self, operation: &Operation, call: &Call, members: Value) -> Answer {
        let result = (!members.is_null()).then(|| Members::from(without_nulls(members)));
        self.xml.answer(call, operation.name, result)
    }

    fn reject(&self, call: &Call, error: &Error) -> Answer {
        self.xml.refuse(call, error)
    }
}
