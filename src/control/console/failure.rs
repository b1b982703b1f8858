//! Why a page can't be shown or a form can't be carried out.

/// A refusal of a control plane, or one of the console's own.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    /// The HTTP status.
    pub status: u16,
    /// AWS's error code, if a control plane sent one.
    pub code: Option<String>,
    /// What the person is told.
    pub message: String,
}

/// The result of nearly everything here.
pub(crate) type Result<T, E = Failure> = std::result::Result<T, E>;

impl Failure {
    /// A failure with this status.
    pub fn new(status: u16, message: impl ToString) -> Self {
        Self { status, code: None, message: message.to_string() }
    }

    /// The person has entered something that can't be.
    pub(crate) fn invalid(message: impl ToString) -> Self {
        Self::new(400, message)
    }

    /// Whether the operation belongs to a feature that is switched off on this node.
    pub(crate) fn is_disabled(&self) -> bool {
        self.code.as_ref().is_some_and(|code| code.starts_with("UnknownOperation"))
    }

    /// A heading for it.
    pub(crate) fn title(&self) -> &'static str {
        match self.status {
            _ if self.is_disabled() => "Not enabled",
            401 => "Not signed in",
            403 => "Access denied",
            404 | 410 => "Not found",
            500.. => "Service unavailable",
            _ => "Request failed",
        }
    }
}
