//! What is wrong with a template, in AWS's words.

/// A template that can't be transformed. Its text names the first fault of each resource.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "Invalid Serverless Application Specification document. Number of errors found: {}. {}",
    .causes.len(),
    .causes.join(" ")
)]
pub struct Error {
    causes: Vec<String>,
}

impl Error {
    /// Takes whole sentences, in any order.
    pub(crate) fn new(mut causes: Vec<String>) -> Self {
        causes.sort();
        Self { causes }
    }
}

/// One fault of a template.
pub(crate) enum Fault {
    /// Of the resource or event that is being expanded, which the caller names.
    Here(String),
    /// With its place named.
    Placed(String),
}

/// The outcome of a step of the transform.
pub(crate) type Result<T = ()> = std::result::Result<T, Fault>;

impl Fault {
    /// A fault of the template as a whole.
    pub(crate) fn structure(text: &str) -> Self {
        Self::Placed(format!("Structure of the SAM template is invalid. {text}"))
    }

    /// The whole sentence, for a fault that was met in the resource `id`.
    pub(crate) fn sentence(self, id: &str) -> String {
        match self {
            Self::Here(text) => format!("Resource with id [{id}] is invalid. {text}"),
            Self::Placed(text) => text,
        }
    }

    /// Places the fault in an event of a function.
    pub(crate) fn in_event(self, function: &str, event: &str) -> Self {
        let Self::Here(text) = self else { return self };
        let text = format!("Event with id [{event}] is invalid. {text}");
        Self::Placed(Self::Here(text).sentence(function))
    }
}

/// Returns a fault of the current resource; the arguments are those of `format!`.
macro_rules! refuse {
    ($($text:tt)+) => {
        return Err($crate::error::Fault::Here(format!($($text)+)))
    };
}
pub(crate) use refuse;
