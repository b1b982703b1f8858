//! The values that the phases of a request hand to each other, in the order of the phases.
//!
//! A phase takes the value of the one before and returns the next, so that none can run before its
//! input exists, and a test can start in the middle.

use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use http::StatusCode;

use super::overrides::Overrides;
use crate::integration::lambda::Invocation;
use crate::message::Request;
use crate::stage::{CompiledMethod, CompiledStage, Side};
use crate::usage::KeyAccess;
use turnpike_aws::client::Place;
use turnpike_http::client::backend;
use turnpike_http::{Body, Headers};
use turnpike_mapping::document::Document;
use turnpike_observe::per_thread::Local;

/// A request whose API and stage are known.
pub(crate) struct Located {
    pub(crate) request: Request,
    pub(crate) stage: Local<CompiledStage>,
    pub(crate) side: Side,
    /// The path within the stage, with a leading slash.
    pub(crate) path: Rc<str>,
    /// The form of the address that it came to.
    pub(crate) form: Form,
}

/// The forms of addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// AWS's invoke URL, whose host names the API.
    ExecuteApi,
    /// An invoke URL that AWS does not have.
    Other,
    /// A custom domain name.
    DomainName,
    /// A host that names no API, if a service takes all such hosts. The caller may have chosen it.
    AnyHost,
    /// A host that names an API and a stage, which only transparent APIs have.
    StageHost,
}

impl Form {
    /// Whether it belongs to what AWS calls the default endpoint: the addresses without a custom
    /// domain name, which an API can have disabled.
    pub fn is_default_endpoint(self) -> bool {
        !matches!(self, Self::DomainName | Self::AnyHost)
    }
}

/// A request whose method is known. The phases hand it on in a box, which is cheaper to move.
pub(crate) struct Routed {
    pub(crate) request: Request,
    pub(crate) stage: Local<CompiledStage>,
    pub(crate) method: Local<CompiledMethod>,
    /// The path within the stage, with a leading slash.
    pub(crate) path: Rc<str>,
}

/// A request whose caller is authorized.
pub(crate) struct Admitted(pub(crate) Box<Routed>);

/// An authorized request with its API key's access to the stage, if the method requires a key.
pub(crate) struct Keyed {
    pub(crate) admitted: Admitted,
    pub(crate) key: Option<Arc<KeyAccess>>,
}

/// A request that has passed the method request's validation.
pub(crate) struct Accepted {
    pub(crate) routed: Box<Routed>,
    /// The body as JSON, if a model has validated it. Templates use it as well: parsing the body a
    /// second time would add a quarter to the time of such a request.
    pub(crate) document: Option<Rc<Document>>,
}

/// A request with the call of its integration, ready to be sent.
pub(crate) struct Prepared {
    pub(crate) routed: Box<Routed>,
    pub(crate) call: Call,
    /// What the request template has written to `$context.requestOverride` and `responseOverride`.
    pub(crate) overrides: Option<Overrides>,
}

/// The call of an integration.
pub(crate) enum Call {
    /// To an HTTP endpoint.
    Http(Box<backend::Call>),
    /// To a function that gets the whole request (Lambda proxy integration), with the event as logs
    /// show it.
    Lambda(Box<Invocation>, Option<String>),
    /// To an AWS service, not yet signed.
    Aws(Box<ServiceCall>),
    /// No call: the status that the template gave, or none if nothing gave one.
    Mock(Option<i64>),
}

/// A call of an AWS service, not yet signed.
pub(crate) struct ServiceCall {
    pub(crate) call: backend::Call,
    /// The service and region to sign for.
    pub(crate) place: Place,
    /// The name of the function, if the call invokes one.
    pub(crate) function: Option<String>,
}

/// A request with the integration's answer.
pub(crate) struct Answered {
    pub(crate) routed: Box<Routed>,
    pub(crate) answer: Answer,
    /// What the request template has written to the overrides.
    pub(crate) overrides: Option<Overrides>,
}

impl Answered {
    /// Passes the answer on without mapping it, for integrations that have no responses.
    pub(crate) fn unmapped(self) -> Mapped {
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
pub(crate) enum Answer {
    Http(backend::Answer),
    /// The payload that a function returned.
    Lambda(Bytes),
    /// The response that a function streams.
    Streamed(Box<Mapped>),
    Mock(Option<i64>),
}

/// A mapped response, which the method response finishes.
pub(crate) struct Mapped {
    pub(crate) status: StatusCode,
    pub(crate) headers: Headers,
    pub(crate) body: Body,
    /// Who chose the headers.
    pub(crate) author: Author,
    /// Whether the body was declared binary, so that a WebSocket client may be sent a binary
    /// message.
    pub(crate) is_bytes: bool,
}

/// Who chose the headers of a response. The method response treats them differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Author {
    /// The API's mappings, one header at a time.
    Mapping,
    /// An HTTP backend.
    Backend,
    /// A function.
    Function,
}

/// Where a request has reached its stage.
#[derive(Clone)]
pub(crate) struct Entrance {
    pub(crate) stage: Local<CompiledStage>,
    /// The path within the stage.
    pub(crate) path: Rc<str>,
    pub(crate) form: Form,
}
