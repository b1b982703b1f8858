//! The values that the phases of a request hand to each other, in the order of the phases.
//!
//! A phase takes the value of the one before and returns the next, so that none can run before its
//! input exists, and a test can start in the middle.

use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use http::StatusCode;

use super::endpoint::address::Form;
use super::transform::templates::Overrides;
use crate::integration::lambda::Invocation;
use crate::message::Request;
use crate::stage::{CompiledMethod, CompiledStage, Side};
use crate::usage::KeyAccess;
use turnpike_aws::client::Place;
use turnpike_http::client::http1;
use turnpike_http::{Body, Headers};
use turnpike_mapping::document::Document;

/// A request whose API and stage are known.
pub(super) struct Located {
    pub(super) request: Request,
    pub(super) stage: Arc<CompiledStage>,
    pub(super) side: Side,
    /// The path within the stage, with a leading slash.
    pub(super) path: Rc<str>,
    /// The form of the address that it came to.
    pub(super) form: Form,
}

/// A request whose method is known. The phases hand it on in a box, which is cheaper to move.
pub(super) struct Routed {
    pub(super) request: Request,
    pub(super) stage: Arc<CompiledStage>,
    pub(super) method: Arc<CompiledMethod>,
    /// The path within the stage, with a leading slash.
    pub(super) path: Rc<str>,
}

/// A request whose caller is authorized.
pub(super) struct Admitted(pub(super) Box<Routed>);

/// An authorized request with its API key's access to the stage, if the method requires a key.
pub(super) struct Keyed {
    pub(super) admitted: Admitted,
    pub(super) key: Option<Arc<KeyAccess>>,
}

/// A request that has passed the method request's validation.
pub(super) struct Accepted {
    pub(super) routed: Box<Routed>,
    /// The body as JSON, if a model has validated it. Templates use it as well: parsing the body a
    /// second time would add a quarter to the time of such a request.
    pub(super) document: Option<Rc<Document>>,
}

/// A request with the call of its integration, ready to be sent.
pub(super) struct Prepared {
    pub(super) routed: Box<Routed>,
    pub(super) call: Call,
    /// What the request template has written to `$context.requestOverride` and `responseOverride`.
    pub(super) overrides: Option<Overrides>,
}

/// The call of an integration.
pub(super) enum Call {
    /// To an HTTP endpoint.
    Http(Box<http1::Call>),
    /// To a function that gets the whole request (Lambda proxy integration), with the event as logs
    /// show it.
    Lambda(Box<Invocation>, Option<String>),
    /// To an AWS service, not yet signed.
    Aws(Box<ServiceCall>),
    /// No call: the status that the template gave, or none if nothing gave one.
    Mock(Option<i64>),
}

/// A call of an AWS service, not yet signed.
pub(super) struct ServiceCall {
    pub(super) call: http1::Call,
    /// The service and region to sign for.
    pub(super) place: Place,
    /// The name of the function, if the call invokes one.
    pub(super) function: Option<String>,
}

/// A request with the integration's answer.
pub(super) struct Answered {
    pub(super) routed: Box<Routed>,
    pub(super) answer: Answer,
    /// What the request template has written to the overrides.
    pub(super) overrides: Option<Overrides>,
}

impl Answered {
    /// Passes the answer on without mapping it, for integrations that have no responses.
    pub(super) fn unmapped(self) -> Mapped {
        let (status, body) = match self.answer {
            Answer::Http(answer) => (answer.status, answer.body),
            Answer::Lambda(payload) => (StatusCode::OK, Body::Whole(payload)),
            Answer::Streamed(mapped) => return *mapped,
            Answer::Mock(_) => (StatusCode::OK, Body::Empty),
        };
        Mapped {
            status,
            headers: Headers::default(),
            body,
            author: Author::Backend,
            is_bytes: false,
        }
    }
}

/// What an integration answered, by its type.
pub(super) enum Answer {
    Http(http1::Answer),
    /// The payload that a function returned.
    Lambda(Bytes),
    /// The response that a function streams.
    Streamed(Box<Mapped>),
    Mock(Option<i64>),
}

/// A mapped response, which the method response finishes.
pub(super) struct Mapped {
    pub(super) status: StatusCode,
    pub(super) headers: Headers,
    pub(super) body: Body,
    /// Who chose the headers.
    pub(super) author: Author,
    /// Whether the body was declared binary, so that a WebSocket client may be sent a binary
    /// message.
    pub(super) is_bytes: bool,
}

/// Who chose the headers of a response. The method response treats them differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Author {
    /// The API's mappings, one header at a time.
    Mapping,
    /// An HTTP backend.
    Backend,
    /// A function.
    Function,
}
