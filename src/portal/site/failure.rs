//! The failures of forms and account pages, and their responses.

use http::StatusCode;
use maud::{Markup, html};

use crate::layout;
use crate::limits::Limited;
use crate::response::Response;
use crate::session::csrf;
use crate::visit::Visit;
use turnpike_iam::PasswordError;

/// The wait that a client is told while a queue is full.
pub(crate) const BUSY: Limited = Limited { seconds: 5 };

pub(crate) type Result<T = Response> = std::result::Result<T, Failure>;

/// A failure, with a message for the reader.
pub(crate) struct Failure {
    status: StatusCode,
    message: String,
    limited: Option<Limited>,
    /// The fault of a sign-in provider, for the seller.
    pub(crate) cause: Option<String>,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), limited: None, cause: None }
    }

    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message)
    }

    pub(crate) fn forged() -> Self {
        Self::forbidden(csrf::FORGED)
    }

    pub(crate) fn suspended() -> Self {
        Self::forbidden(
            "Your account is suspended, and its keys do not work. Contact the API's provider.",
        )
    }

    pub(crate) fn is_conflict(&self) -> bool {
        self.status == StatusCode::CONFLICT
    }

    /// The message as a banner above a form.
    pub(crate) fn banner(&self) -> Markup {
        html! { p .notice.error role="alert" { (self.message) } }
    }

    /// Sets the status of a page that shows the banner.
    pub(crate) fn mark(&self, page: Response) -> Response {
        match self.limited {
            Some(limited) => limited.mark(page),
            None => page.with_status(self.status),
        }
    }

    /// A page with only the message and a link.
    pub(crate) fn page(&self, visit: &Visit<'_>, title: &str, link: (&str, &str)) -> Response {
        let content = html! {
            .narrow {
                h1 { (title) }
                (self.banner())
                p { a .button href=(link.0) { (link.1) } }
            }
        };
        self.mark(layout::page(visit, title, content))
    }
}

impl From<Limited> for Failure {
    fn from(limited: Limited) -> Self {
        Self {
            limited: Some(limited),
            ..Self::new(StatusCode::TOO_MANY_REQUESTS, limited.message())
        }
    }
}

impl From<PasswordError> for Failure {
    fn from(error: PasswordError) -> Self {
        match error {
            PasswordError::Wrong => Self::forbidden("The email address or password is incorrect."),
            PasswordError::Throttled => BUSY.into(),
        }
    }
}

impl From<turnpike_catalog::Error> for Failure {
    /// Strangers see the message, so the cause goes to the log.
    fn from(error: turnpike_catalog::Error) -> Self {
        tracing::warn!(%error, "a portal could not read or change an account");
        let message = "Accounts are temporarily unavailable. Try again in a minute.";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

impl From<turnpike_sales::Error> for Failure {
    fn from(error: turnpike_sales::Error) -> Self {
        match error {
            turnpike_sales::Error::Catalog(error) => error.into(),
            // Waiting does not help, so the status is not 429.
            turnpike_sales::Error::Limit(message) => Self::new(StatusCode::CONFLICT, message),
            other => {
                let status = StatusCode::from_u16(other.status());
                Self::new(status.unwrap_or(StatusCode::BAD_REQUEST), other.to_string())
            }
        }
    }
}
