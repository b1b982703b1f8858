//! The errors of control plane calls. `turnpike_aws::protocol` encodes their response bodies.

use super::Answer;
use turnpike_aws::protocol::ServiceError;
use turnpike_identity::sigv4::Refusal;
use turnpike_model::work::{self, Exhausted};

/// Why a call fails.
#[derive(Clone, Debug, PartialEq)]
pub enum Error {
    /// What the caller is told: status, AWS's name of the error, its message.
    Told {
        /// The status.
        status: u16,
        /// `x-amzn-ErrorType`.
        code: &'static str,
        /// The message.
        message: String,
    },
    /// Another change came between reading and writing: the operation may be run again.
    Overtaken,
    /// An error whose code does not reveal its kind. Clients see only the inner error.
    Classified(ErrorKind, Box<Self>),
}

/// The class of an error, for code that reacts to it. Messages are for people, and may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The addressed resource does not exist.
    NotFound,
    /// The input refers to a resource that does not exist.
    MissingReference,
    /// Another resource refers to the one that is to be changed or deleted.
    InUse,
    /// The cluster failed, not the call: the same call may succeed later.
    Transient,
    /// Any other error.
    Other,
}

/// Turns the error for a missing resource into `None`.
pub fn if_found<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

impl Error {
    /// An error with this status and code.
    pub fn told(status: u16, code: &'static str, message: impl Into<String>) -> Self {
        Self::Told { status, code, message: message.into() }
    }

    /// The request is at fault.
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::told(400, "BadRequestException", message)
    }

    /// The caller's policies don't allow it.
    pub fn access_denied(message: impl Into<String>) -> Self {
        Self::told(403, "AccessDeniedException", message)
    }

    /// There is no such thing.
    pub fn not_found(message: impl Into<String>) -> Self {
        Self::told(404, "NotFoundException", message)
    }

    /// There is one already.
    pub fn conflict(message: impl Into<String>) -> Self {
        Self::told(409, "ConflictException", message)
    }

    /// There may be no more of these.
    pub fn limit_exceeded(message: impl Into<String>) -> Self {
        Self::told(429, "LimitExceededException", message)
    }

    /// The body is over the limit. Its size is known if the request's head has it.
    pub fn too_large(size: Option<u64>, limit: u64) -> Self {
        let size = size.map(|size| format!(" of {size} bytes")).unwrap_or_default();
        let message = format!("The request body{size} is too large: the limit is {limit} bytes.");
        Self::too_complex(message)
    }

    /// The body would take too much memory once it is decoded.
    pub(crate) fn too_complex(message: String) -> Self {
        Self::told(413, "RequestEntityTooLargeException", message)
    }

    /// The body did not come in time.
    pub fn too_slow() -> Self {
        Self::told(408, "RequestTimeoutException", "Timed out while reading the request body.")
    }

    /// Values that the service's model does not allow.
    pub fn validation(message: impl Into<String>) -> Self {
        Self::told(400, "ValidationException", message)
    }

    /// A body that is not JSON, or has something of a wrong type in it.
    pub fn serialization(message: impl Into<String>) -> Self {
        Self::told(400, "SerializationException", message)
    }

    /// Try again later.
    pub fn unavailable(message: String) -> Self {
        Self::told(503, "ServiceUnavailableException", message)
    }

    /// Something went wrong here; the log has it.
    pub fn internal() -> Self {
        Self::told(500, "InternalFailure", "Internal server error")
    }

    /// No operation has this verb and path.
    pub fn unknown_operation(message: impl Into<String>) -> Self {
        Self::told(404, "UnknownOperationException", message)
    }

    /// Marks the error as [`ErrorKind::InUse`].
    #[must_use]
    pub fn in_use(self) -> Self {
        Self::Classified(ErrorKind::InUse, self.into())
    }

    /// Marks the error as [`ErrorKind::MissingReference`].
    #[must_use]
    pub fn missing_reference(self) -> Self {
        Self::Classified(ErrorKind::MissingReference, self.into())
    }

    /// The kind that the error was marked with, or else the one that follows from its code.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Classified(kind, _) => *kind,
            Self::Overtaken | Self::Told { status: 503, .. } => ErrorKind::Transient,
            Self::Told { code, .. } if code.contains("NotFound") => ErrorKind::NotFound,
            Self::Told { status: 404, code, .. } if code.starts_with("NoSuch") => {
                ErrorKind::NotFound
            }
            Self::Told { .. } => ErrorKind::Other,
        }
    }

    /// The same in V2, which has one name for everything that there is too much of.
    #[must_use]
    pub fn in_v2(self) -> Self {
        match self {
            Self::Told { status: 429, message, .. } => {
                Self::told(429, "TooManyRequestsException", message)
            }
            other => other,
        }
    }

    /// Replaces the error if the call has used up its work budget. Work that was cut short fails
    /// with misleading errors, such as a denial.
    #[must_use]
    pub fn or_exhausted(self) -> Self {
        work::check().map_or_else(Self::from, |()| self)
    }

    /// Status, name and message.
    pub fn parts(&self) -> (u16, &'static str, &str) {
        match self {
            Self::Told { status, code, message } => (*status, *code, message.as_str()),
            Self::Classified(_, error) => error.parts(),
            Self::Overtaken => (
                409,
                "ConflictException",
                "Unable to complete operation due to concurrent modification. Please try again later.",
            ),
        }
    }

    /// The error's answer.
    pub fn answer(&self) -> Answer {
        let (status, code, message) = self.parts();
        ServiceError::new(status, code, message).rest_json().into()
    }
}

/// The message.
impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Told { message, .. } => f.write_str(message),
            Self::Classified(_, error) => error.fmt(f),
            Self::Overtaken => f.write_str("the resource was modified by a concurrent request"),
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::told(403, refusal.code(), refusal.to_string())
    }
}

impl From<Exhausted> for Error {
    fn from(exhausted: Exhausted) -> Self {
        Self::validation(exhausted.to_string())
    }
}
